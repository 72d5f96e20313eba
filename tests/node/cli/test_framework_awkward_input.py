"""Commands with awkward paths, locales and text, and the hints that they print."""

from __future__ import annotations

import json
import os
import re
import shlex
import subprocess
import sys
import zipfile
from collections.abc import Iterator
from pathlib import Path

import pytest
from tests.node.cli.neighbours import Capture, Neighbour
from tests.polling import until

from passby.node.cli import run
from passby.node.parsing.limits import FREE_TEXT_MAX

pytestmark = [
    pytest.mark.e2e,
    pytest.mark.skipif(sys.platform == "darwin", reason="APFS takes only UTF-8 file names"),
    pytest.mark.long,
]
LATIN_1 = os.fsdecode(b"Vorr\xe4te")
PASSBY = [sys.executable, "-m", "passby.node.cli"]


@pytest.fixture(scope="module")
def ann(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Neighbour]:
    """A running node whose data directory's name has a space, an apostrophe and a Latin-1 byte."""
    node = Neighbour(tmp_path_factory.mktemp("a") / f"Ann's $x & {LATIN_1}", "Ann", "52.375,4.884")
    try:
        started = run_cli(node, "up", "--detach")
        assert started.returncode == 0, started.stderr
        assert node.code("offer", "Łóżko", "--price", "20EUR") == 0
        yield node
    finally:
        node.down()


def run_cli(node: Neighbour, *words: str, **env: str) -> subprocess.CompletedProcess[bytes]:
    command = [*PASSBY, *words, "--home", str(node.path)]
    return subprocess.run(
        command, capture_output=True, stdin=subprocess.DEVNULL, env=os.environ | env, check=False
    )


def hints(node: Neighbour, capsys: Capture, *words: str) -> list[str]:
    """Run a command, and return the follow-up commands that its output suggests."""
    capsys.readouterr()
    run([*words, "--home", str(node.path)])
    return re.findall(r"(?m)\bpassby [a-z].* --home .*", "".join(capsys.readouterr()))


def paste(line: str) -> str:
    script = f'passby() {{ {shlex.join(PASSBY)} "$@"; }}; {line}'
    done = subprocess.run(
        ["/bin/sh", "-c", script], capture_output=True, stdin=subprocess.DEVNULL, check=False
    )
    assert done.returncode == 0, (line, done.stderr)
    return done.stdout.decode()


def names(node: Neighbour, capsys: Capture, *options: str) -> set[str]:
    return {lot["name"] for lot in node.run_json(capsys, "book", "--own", *options)["lots"]}


def test_the_command_suggested_after_publishing_an_offer_works_when_pasted(
    ann: Neighbour, capsys: Capture
) -> None:
    assert "10.00 EUR" in paste(hints(ann, capsys, "offer", "Lamp", "--price", "10EUR")[0])
    assert ann.run_json(capsys, "find", "Lamp", "--own")["lots"][0]["total_minor"] == 1000


def test_the_details_command_printed_by_sell_works_when_pasted_into_a_shell(ann: Neighbour) -> None:
    printed = run_cli(ann, "sell", "kettle", "for", "5", "euro").stdout.decode()
    assert "5.00 EUR" in paste(printed.partition("  details")[2].splitlines()[0])


def test_a_suggested_command_preserves_apostrophes_and_ampersands_in_the_search_text(
    ann: Neighbour, capsys: Capture
) -> None:
    printed = hints(ann, capsys, "find", "Rock'n'Roll R&B records")
    (request,) = (line for line in printed if line.startswith("passby request"))
    paste(request)
    assert names(ann, capsys, "--wanted") == {"Rock'n'Roll R&B records"}


def test_the_chmod_hint_works_when_pasted(ann: Neighbour) -> None:
    ann.path.chmod(0o755)
    try:
        paste(run_cli(ann, "status").stderr.decode().splitlines()[-1])
        assert ann.path.stat().st_mode & 0o777 == 0o700
    finally:
        ann.path.chmod(0o700)


@pytest.mark.parametrize(("encoding", "name"), [("latin-1", "Lózko"), ("shift_jis", "Lozko")])
def test_output_is_transliterated_to_the_terminal_encoding_but_exports_stay_utf_8(
    ann: Neighbour, encoding: str, name: str
) -> None:
    assert name in run_cli(ann, "book", "--own", PYTHONIOENCODING=encoding).stdout.decode(encoding)
    assert "Łóżko" in run_cli(ann, "export", "--csv", PYTHONIOENCODING=encoding).stdout.decode()
    exported = json.loads(run_cli(ann, "export", PYTHONIOENCODING=encoding).stdout.decode())
    assert "Łóżko" in json.dumps(exported, ensure_ascii=False)


def test_import_export_and_watch_accept_file_names_that_are_not_utf_8(
    ann: Neighbour, capsys: Capture, tmp_path: Path
) -> None:
    folder = tmp_path / LATIN_1
    folder.mkdir()
    table = folder / f"{LATIN_1}.csv"
    table.write_text("name,amount,price\nSoap,2,1EUR\n")
    ann.run_json(capsys, "import", str(table), "--yes")
    assert "Soap" in names(ann, capsys)
    assert ann.run_json(capsys, "thing", "import", str(table))["things"]
    ann.run_json(capsys, "export", "everything", str(folder / f"{LATIN_1}.zip"))
    with zipfile.ZipFile(folder / f"{LATIN_1}.zip") as archive:
        assert archive.testzip() is None
    table.write_text("name,amount,price\nSoap,2,1EUR\nBrush,1,2EUR\n")
    ann.run_json(capsys, "watch", str(folder), "--yes")
    until(lambda: "Brush" in names(ann, capsys))


@pytest.mark.parametrize(
    "line", ["sell {} for 3 euro", "I need {}", "find {}", "offer jam --text {}", "name {}"]
)
def test_undecodable_text_is_refused(ann: Neighbour, capsys: Capture, line: str) -> None:
    assert '"Vorr\\xe4te" is not valid' in ann.run_failing(capsys, 2, *line.format(LATIN_1).split())


@pytest.mark.parametrize("command", ["sell", "find", "thing add", "rule add", "route add", "read"])
def test_overlong_text_is_refused(ann: Neighbour, capsys: Capture, command: str) -> None:
    text = ["oak"] * FREE_TEXT_MAX
    assert "too long" in ann.run_failing(capsys, 2, *command.split(), *text)
