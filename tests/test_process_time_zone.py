"""No code uses the process's time zone, which is not that of the guests who share the process.

Ruff's DTZ rules reject the ways of creating a naive datetime. This covers what they miss.
"""

import re
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parent.parent
PATTERNS = (
    # Any other argument could be None, which means the process's zone.
    r"\.astimezone\((?!UTC\)|(?:_times\.)?local_zone\(\)|visit\.zone\))",
    r"time\.(?<!\wtime\.)(?:localtime|mktime|strftime|ctime|asctime|tzname|timezone|altzone|tzset)",
    r"from time import .*(?:localtime|mktime|strftime|ctime|tzname|zone|tzset)",
    r"fromisoformat\(.*\)\.(?:timestamp|astimezone)\(",
    r"localtime=True",
    r"_system_zone\(",
)
ALLOWED = {
    "node/home/restore.py": 1,  # names a folder before the restored settings apply
    "node/parsing/epoch_ms.py": 1,  # the zone is a required argument
    "node/parsing/times.py": 3,  # the default for an account without a zone
    "node/trade/_pickup_note.py": 1,  # the text has an offset
    "node/version.py": 1,  # formats `gmtime`
    "node/web/_time_zones/pages.py": 3,  # shows the default, and compares with it
}


def uses(source: str) -> int:
    return sum(len(re.findall(pattern, source)) for pattern in PATTERNS)


def test_only_reviewed_code_uses_the_time_zone_of_the_process():
    found = {
        path.relative_to(ROOT).as_posix(): count
        for package in ("protocol", "ledger", "geo", "node")
        for path in (ROOT / package).rglob("*.py")
        if (count := uses(path.read_text("utf-8"))) and not path.is_relative_to(ROOT / "node/lab")
    }
    assert found == ALLOWED, "use local_zone() or visit.zone"


@pytest.mark.parametrize(
    "source",
    [
        "at.astimezone()",
        "at.astimezone(self._zone)",
        "time.strftime('%H')",
        "from time import monotonic, localtime",
        "datetime.fromisoformat(text).timestamp()",
    ],
)
def test_a_use_of_the_process_time_zone_is_found(source):
    assert uses(source) == 1
