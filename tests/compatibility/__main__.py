"""Compare the commands and routes of the working tree with those of a baseline commit.

Both versions play the same scenario on real nodes. Each step must give the same exit code or HTTP
status, and the working tree's JSON must have every field of the baseline's, with the same type.
Exits with 1 if there is an unexplained difference, or if the scenario omits a command or route.

Each version runs in its own user, network and PID namespace with a scratch home directory, so this
needs Linux with `unshare` and `ip`.
"""

from __future__ import annotations

import argparse
import json
import re
import resource
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from tests.compatibility.json_shapes import count_fields, lost_fields
from tests.mixed_versions.former_node import ROOT, SOURCES, take_out

if TYPE_CHECKING:
    from tests.compatibility.recorder import Outcome

_BASELINE: Final = "104725b2"
_HERE: Final = Path(__file__).parent
_RUN_WITHIN_S: Final = 3600
_GENERATED_STEPS: Final = "include: generated steps"
_SCENARIO_ONLY: Final = re.compile(
    r"(start|up|down|leave|move|name|open|autostart|demo|simulate|bench"
    r"|sensor watch|maker mint --serials|(street|host) (on|off))\b"
)
"""Commands that start, stop or restart a node, or run for long. Only the scenario runs them."""
_NOT_LITERAL: Final = re.compile(r"://|\d+\.\d+\.\d+\.\d+|[\s:][/~]|[<>*]|\.\.\.| -$")
"""Marks an example that names a host or an outside file, has a placeholder, or needs a shell."""
_ISOLATED: Final = (
    *("unshare", "--map-root-user", "--net", "--pid", "--fork", "--mount-proc", "--kill-child"),
    # The shell stays as PID 1 and reaps detached nodes. Without PATH, passby finds no systemctl.
    *("sh", "-c", 'ip link set lo up && PATH=/nonexistent "$@"; exit $?', "sh"),
)


class _Step(NamedTuple):
    """A line for the recorder, its section in the report, and the command or route it tests."""

    line: str
    section: str
    subject: str


def _lines(path: Path) -> list[str]:
    """Return the lines of a file without comments, with indented lines joined to the one before."""
    text = re.sub(r"\n +", " ", path.read_text("utf-8"))
    return [line for line in text.splitlines() if line and not line.startswith("#")]


def _classify(line: str, inventory: dict[str, Any]) -> _Step:
    action = line.partition(": ")[2].partition(" | ")[0]
    if line.startswith("setup: "):
        return _Step(line, "setup", "")
    if action.startswith(("GET ", "POST ")):
        request = " ".join(action.split()[:2]).partition("?")[0]
        # Sorted order puts /things/account before /things/{id}.
        for route in inventory["routes"]:
            if re.fullmatch(re.sub(r"{\w+}", "[^/]+", route), request):
                return _Step(line, "routes", route)
    for command in inventory["commands"]:
        if not command["is_group"] and f"{action} ".startswith(f"{command['name']} "):
            return _Step(line, "commands", command["name"])
    return _Step(line, "other lines", action)


def _generated_steps(inventory: dict[str, Any]) -> Iterator[_Step]:
    """Yield a step for each help page, option, alias and help example of the baseline."""
    for command in inventory["commands"]:
        name = command["name"]
        yield _Step(f"anna: {name} --help | text", "help pages", name)
        for option in command["options"]:
            # click rejects an unknown option before it shows the help.
            yield _Step(f"anna: {name} {option} --help | text", "options", f"{name} {option}")
    for alias, target in inventory["aliases"].items():
        yield _Step(f"anna: {alias} --help | text", "aliases", alias)
        if not _SCENARIO_ONLY.match(target):
            yield _Step(f"anna: {alias}", "aliases", alias)
    examples = (
        re.sub(r"\\\n *", "", "\n".join(command["examples"])).splitlines()
        for command in inventory["commands"]
    )
    for example in dict.fromkeys(line for lines in examples for line in lines):
        words = " ".join(example.split()[1:])
        if not _SCENARIO_ONLY.match(words) and not _NOT_LITERAL.search(words):
            yield _Step(f"anna: {words} | text", "help examples", words)


def _steps(inventory: dict[str, Any]) -> Iterator[_Step]:
    for line in _lines(_HERE / "scenario.txt"):
        if line == _GENERATED_STEPS:
            yield from _generated_steps(inventory)
        else:
            yield _classify(line, inventory)


def _copy_working_tree(folder: Path) -> Path:
    """Copy the sources, so that both versions run outside a checkout. Return their PYTHONPATH."""
    for name in SOURCES:
        shutil.copytree(ROOT / name, folder / name, symlinks=True)
    return folder / "src"


def _run(sources: Path, work: Path, program: str, *args: Path) -> Path:
    """Run a program of this folder against `sources`. Return the file that has its output."""
    (work / "home").mkdir(mode=0o700, parents=True, exist_ok=True)
    environment = {
        "PATH": "/usr/sbin:/usr/bin:/sbin:/bin",
        "PYTHONPATH": str(sources),
        "LANG": "C.UTF-8",
        "HF_HUB_OFFLINE": "1",
        **dict.fromkeys(("HOME", "XDG_RUNTIME_DIR", "TMPDIR"), str(work / "home")),
    }
    log = work / f"{program}.log"
    with log.open("wb") as output:
        result = subprocess.run(
            [*_ISOLATED, sys.executable, "-P", _HERE / f"{program}.py", *args],
            cwd=work,
            env=environment,
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
            timeout=_RUN_WITHIN_S,
            check=False,
        )
    if result.returncode:
        sys.exit(f"{program}.py failed:\n" + "\n".join(log.read_text("utf-8").splitlines()[-20:]))
    return log


def _record(sources: Path, work: Path, scenario: Path) -> list[Outcome]:
    print(f"Running the {work.name} version in {work} ...", flush=True)
    _run(sources, work, "recorder", scenario, work / "recording.json")
    outcomes: list[Outcome] = json.loads((work / "recording.json").read_text("utf-8"))
    return outcomes


def _differences(old: Outcome, new: Outcome) -> list[str]:
    if old["code"] != new["code"]:
        return [f"code was {old['code']}, is {new['code']}"]
    if old["succeeded"] and not new["succeeded"]:
        return ["the awaited state was not reached"]
    return list(lost_fields(old["values"], new["values"]))


def _report_coverage(
    inventory: dict[str, Any], results: list[tuple[_Step, Outcome, Outcome]]
) -> int:
    """Print what was compared. Return the number of commands and routes without a step."""
    required = {
        "commands": {entry["name"] for entry in inventory["commands"] if not entry["is_group"]},
        "routes": set(inventory["routes"]),
    }
    omitted = 0
    print(f"\n{'':14}{'steps':>7}{'compared':>10}{'succeeded (old)':>17}{'succeeded (new)':>17}")
    notes = []
    for section in dict.fromkeys(step.section for step, _, _ in results):
        rows = [(step.subject, old, new) for step, old, new in results if step.section == section]
        compared = {subject for subject, _, _ in rows}
        old_ok = {subject for subject, old, _ in rows if old["succeeded"]}
        new_ok = {subject for subject, _, new in rows if new["succeeded"]}
        print(f"{section:14}{len(rows):7}{len(compared):10}{len(old_ok):17}{len(new_ok):17}")
        if section in required:
            if failing := compared - old_ok:
                notes.append(f"Compared only as errors: {', '.join(sorted(failing))}")
            if missing := required[section] - compared:
                notes.append(f"MISSING from scenario.txt: {', '.join(sorted(missing))}")
                omitted += len(missing)
    fields = sum(count_fields(old["values"]) for _, old, _ in results)
    print(f"JSON fields compared, summed over all steps: {fields}", *notes, sep="\n")
    return omitted


def _report_differences(results: list[tuple[_Step, Outcome, Outcome]]) -> int:
    """Print each difference. Return the number that `known_differences.txt` does not explain."""
    known = [line.split(" :: ") for line in _lines(_HERE / "known_differences.txt")]
    explained: dict[str, list[str]] = {}
    unexplained = 0
    for step, old, new in results:
        for difference in _differences(old, new):
            text = f"{step.line.partition(' | ')[0][:100]} => {difference}"
            if reason := next((why for pattern, why in known if re.search(pattern, text)), None):
                explained.setdefault(reason, []).append(text)
                continue
            unexplained += 1
            print(f"\nDIFFERENT {text}")
            if old["succeeded"] != new["succeeded"] or old["code"] != new["code"]:
                print(f"  old: {old['output']!r}\n  new: {new['output']!r}")
    for reason, texts in explained.items():
        print(f"\nKnown: {reason}", *texts, sep="\n  ")
    print(f"\nDifferences: {unexplained} unexplained, {sum(map(len, explained.values()))} known.")
    return unexplained


def _compare(folder: Path) -> int:
    old_sources = take_out(_BASELINE, folder / "old-sources")
    new_sources = _copy_working_tree(folder / "new-sources")
    inventory = json.loads(_run(old_sources, folder / "old", "inventory").read_text("utf-8"))
    steps = list(_steps(inventory))
    scenario = folder / "steps.txt"
    scenario.write_text("\n".join(step.line for step in steps), encoding="utf-8")
    with ThreadPoolExecutor() as pool:
        old, new = pool.map(
            _record, (old_sources, new_sources), (folder / "old", folder / "new"), (scenario,) * 2
        )
    results = [row for row in zip(steps, old, new, strict=True) if row[0].section != "setup"]
    problems = _report_coverage(inventory, results) + _report_differences(results)
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    print(f"CPU time: {usage.ru_utime + usage.ru_stime:.0f} s")
    return 1 if problems else 0


def _main() -> int:
    parser = argparse.ArgumentParser("python -m tests.compatibility", description=__doc__)
    parser.add_argument(
        "--keep", action="store_true", help="keep the recordings, logs and data directories"
    )
    keep = parser.parse_args().keep
    # A short name, because the path of a Unix socket is limited to about 100 bytes.
    folder = Path(tempfile.mkdtemp(prefix="pb-"))
    try:
        return _compare(folder)
    finally:
        if not keep:
            shutil.rmtree(folder)


if __name__ == "__main__":
    sys.exit(_main())
