"""Regenerate the sample of data format 3 with the code of c55145d3.

Real nodes play scenario.txt. The release then reopens the stored sample, and its responses become
the expected ones. This needs the Git history, and Linux with `unshare` and `ip`.
"""

from __future__ import annotations

import argparse
import json
import lzma
import socket
import sys
import tarfile
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

from tests.compatibility.sandbox import read_lines, run_isolated
from tests.data_formats.sample import ARCHIVE, HERE, RESPONSES, SampleNode
from tests.mixed_versions.releases import ROOT, extract

from passby.node.lab.demo.local_cluster import wait_for

_RELEASE: Final = "c55145d3"
_NEUTRAL_PATH: Final = Path("/srv")
"""Where the nodes see their files, because they store the paths of imports and sensors."""
_BACKED_UP: Final = """
    away blocked book?own=1 book?side=request commutes drafts ended followed garage mints places
    reminders routes rules sensors settings things?gone=1 threads wishes refills
    understand#{"words":"Zorbel"} imports#{"source":"/srv/stock.csv","keys":["offer:kettle||h87"]}
"""
"""Routes whose data a backup of this release contains. `SampleNode.get` has the syntax."""
_OTHER_ROUTES: Final = """
    board board/own book book?text=kettle code?text=4012345678901 communities devices everything
    flags hosting id invitation learned ledger/heads mailbox maker-notices news owed own-notices
    passes peers phones pickups position/tokens price-offers repairs reviews rides shared status
    quotes street totals trades vouches witnesses words
"""
_DETAILS: Final = ("mints", "sensors", "things", "threads", "trades")
"""Collections whose members have a route of their own."""
_STABLE_ROUNDS: Final = 10
_DISTINCTIVE_LENGTH: Final = 5
"""A shorter host name would occur by chance in the keys and ciphertexts."""
_VOLATILE: Final = {
    "/v1/id": "addresses",
    "/v1/invitation": "addresses link message url",
    "/v1/peers": "until_ms",
    "/v1/status": "addresses neighbour_search notes router text uptime_s version",
    "/v1/street": "disk_bytes",
    "/v1/witnesses": "vkey",
    "/v1/words": "asked",
}
"""Fields that describe the process or the machine instead of the stored data."""


def _play(sources: Path, work: Path) -> None:
    steps = read_lines(HERE / "scenario.txt")
    (work / "steps.txt").write_text("\n".join(steps), encoding="utf-8")
    recorder = HERE.parent / "compatibility/recorder.py"
    run_isolated(sources, work, recorder, "steps.txt", "recording.json", mounted_at=_NEUTRAL_PATH)
    for step, outcome in zip(
        steps, json.loads((work / "recording.json").read_bytes()), strict=True
    ):
        if outcome and not outcome["succeeded"]:
            sys.exit(f"This step failed: {step}\n{outcome['output']}")
    run_isolated(sources, work, HERE / "supplement.py", "anna")


def _pack(work: Path) -> None:
    now_s = int(time.time()) + 1

    def anonymise(member: tarfile.TarInfo) -> tarfile.TarInfo | None:
        member.uid, member.gid, member.uname, member.gname, member.mtime = 0, 0, "", "", now_s
        return None if Path(member.name).name == "log" else member

    with tarfile.open(ARCHIVE, "w:xz") as archive:
        for name in ("anna", "anna.backup"):
            archive.add(work / name, name, filter=anonymise)
        archive.add(work / "anna/unwritten", "anna.words", filter=anonymise)


def _paths(node: SampleNode, routes: str) -> Iterator[str]:
    for route in routes.split():
        yield f"/v1/{route}"
        if (name := route.partition("?")[0]) in _DETAILS:
            yield from (f"/v1/{name}/{member['id']}" for member in node.get(f"/v1/{route}")[name])


def _without(value: Any, keys: list[str]) -> Any:
    if isinstance(value, dict):
        return {key: _without(member, keys) for key, member in value.items() if key not in keys}
    return [_without(member, keys) for member in value] if isinstance(value, list) else value


def _responses(node: SampleNode, routes: str) -> dict[str, Any]:
    """Return the node's responses once they have stopped changing after its start."""
    rounds: list[dict[str, Any]] = []

    def is_stable() -> bool:
        rounds.append(
            {
                path: _without(node.get(path), _VOLATILE.get(path, "").split())
                for path in _paths(node, routes)
            }
        )
        return rounds[-_STABLE_ROUNDS:].count(rounds[-1]) == _STABLE_ROUNDS

    wait_for("stable responses", is_stable, within_s=300)
    return rounds[-1]


def _record(sources: Path, folder: Path) -> None:
    node = SampleNode(folder, sources)
    with node.running():
        node.unlock()
        directory = _responses(node, _BACKED_UP + _OTHER_ROUTES)
        for listing in directory["/v1/book?own=1"]["lots"]:
            for picture in listing.get("pictures", ()):
                directory[f"/v1/pictures/{picture}"] = node.get(f"/v1/pictures/{picture}")
    node.restore()
    with node.running():
        backup = _responses(node, _BACKED_UP)
    text = json.dumps({"directory": directory, "backup": backup}, separators=(",", ":"))
    RESPONSES.write_text(text.replace(',"/v1/', ',\n"/v1/') + "\n", encoding="utf-8")


def _check_anonymous(folder: Path) -> None:
    stored = lzma.decompress(ARCHIVE.read_bytes()) + RESPONSES.read_bytes()
    for text in (str(folder), str(ROOT), sys.prefix, socket.gethostname()):
        if len(text) >= _DISTINCTIVE_LENGTH and text.encode() in stored:
            sys.exit(f"The sample contains {text!r}. Do not commit it.")


def _main() -> None:
    parser = argparse.ArgumentParser("python -m tests.data_formats.generate", description=__doc__)
    parser.add_argument(
        "--responses-only", action="store_true", help="keep the data directory and the backup"
    )
    args = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="pb-") as name:
        folder = Path(name)
        sources = extract(_RELEASE, folder / "sources")
        if not args.responses_only:
            _play(sources, folder)
            _pack(folder)
        _record(sources, folder / "copy")
        _check_anonymous(folder)


if __name__ == "__main__":
    _main()
