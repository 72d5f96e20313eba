"""Compare the commands and routes of the working tree with those of earlier commits.

Each baseline and the working tree play the same scenario on real nodes. Each step must give the
same exit code or HTTP status, and every JSON field of the baseline must remain, with the same type.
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
import sys
import tempfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from tests.compatibility.json_shapes import count_fields, lost_fields
from tests.compatibility.sandbox import read_lines, run_isolated
from tests.mixed_versions.releases import ROOT, SOURCES, MissingHistoryError, extract

if TYPE_CHECKING:
    from tests.compatibility.recorder import Outcome

_BASELINES: Final = {
    "104725b2": ("scenario.txt",),
    "c55145d3": ("scenario.txt", "scenario_c55145d3.txt"),
    "d79ec5fe": ("scenario.txt", "scenario_c55145d3.txt", "scenario_d79ec5fe.txt"),
}
"""The commits to compare with, and the files that make up the scenario of each."""
_HERE: Final = Path(__file__).parent
_GENERATED_STEPS: Final = "include: generated steps"
_SCENARIO_ONLY: Final = re.compile(
    r"(start|up|down|leave|move|name|open|autostart|demo|simulate|bench"
    r"|sensor watch|logs --follow|maker mint --serials|(street|host) (on|off|open))\b"
)
"""Commands that start, stop or restart a node, or run for long. Only the scenario runs them."""
_NOT_LITERAL: Final = re.compile(r"://|\d+\.\d+\.\d+\.\d+|[\s:][/~]|[<>*]|\.\.\.| -$")
"""Marks an example that names a host or an outside file, has a placeholder, or needs a shell."""


class _Step(NamedTuple):
    """A line for the recorder, its section in the report, and the command or route it tests."""

    line: str
    section: str
    subject: str


def _classify(line: str, inventory: dict[str, Any]) -> _Step:
    action = line.partition(": ")[2].partition(" | ")[0]
    if line.startswith("setup: "):
        return _Step(line, "setup", "")
    if action.startswith(("GET ", "POST ")):
        request = " ".join(action.split()[:2]).partition("?")[0]
        # Routes are sorted, so /things/account is tried before /things/{id}.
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
    for path in inventory["documented_paths"]:
        yield _Step(f"anna: {path} --help | text", "help pages", path)
    for words, internal in inventory["examples"].items():
        if not _SCENARIO_ONLY.match(internal) and not _NOT_LITERAL.search(words):
            yield _Step(f"anna: {words} | text", "help examples", words)


def _steps(baseline: str, inventory: dict[str, Any]) -> Iterator[_Step]:
    for name in _BASELINES[baseline]:
        for line in read_lines(_HERE / name):
            if line == _GENERATED_STEPS:
                yield from _generated_steps(inventory)
            else:
                yield _classify(line, inventory)


def _copy_working_tree(folder: Path) -> Path:
    """Copy the sources, so that both versions run outside a checkout. Return their PYTHONPATH."""
    for name in SOURCES:
        shutil.copytree(ROOT / name, folder / name, symlinks=True)
    return folder / "src"


def _record(sources: Path, work: Path, scenario: Path) -> list[Outcome]:
    print(f"Running the {work.name} version in {work} ...", flush=True)
    run_isolated(sources, work, _HERE / "recorder.py", scenario, work / "recording.json")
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
    """Print what was compared. Return how many commands and API routes the scenario omits."""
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
                notes.append(f"MISSING from the scenario: {', '.join(sorted(missing))}")
                omitted += len(missing)
    fields = sum(count_fields(old["values"]) for _, old, _ in results)
    print(f"JSON fields compared, summed over all steps: {fields}", *notes, sep="\n")
    return omitted


def _report_differences(baseline: str, results: list[tuple[_Step, Outcome, Outcome]]) -> int:
    """Print each difference. Return the number that `known_differences.txt` does not explain."""
    rows = (line.split(" :: ") for line in read_lines(_HERE / "known_differences.txt"))
    known = [(pattern, why) for commits, pattern, why in rows if baseline in commits.split()]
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


def _compare(baseline: str, new_sources: Path, folder: Path) -> int:
    """Print the report for one baseline. Return the number of problems."""
    print(f"\nComparing with {baseline}")
    old_sources = extract(baseline, folder / "sources")
    listing = run_isolated(old_sources, folder / "old", _HERE / "inventory.py")
    inventory = json.loads(listing.read_text("utf-8"))
    steps = list(_steps(baseline, inventory))
    scenario = folder / "steps.txt"
    scenario.write_text("\n".join(step.line for step in steps), encoding="utf-8")
    with ThreadPoolExecutor() as pool:
        old, new = pool.map(
            _record, (old_sources, new_sources), (folder / "old", folder / "new"), (scenario,) * 2
        )
    results = [row for row in zip(steps, old, new, strict=True) if row[0].section != "setup"]
    return _report_coverage(inventory, results) + _report_differences(baseline, results)


def _main() -> int:
    parser = argparse.ArgumentParser("python -m tests.compatibility", description=__doc__)
    parser.add_argument(
        "--keep", action="store_true", help="keep the recordings, logs and data directories"
    )
    parser.add_argument("--baseline", choices=_BASELINES, help="compare with this commit only")
    args = parser.parse_args()
    # A short name, because the path of a Unix socket is limited to about 100 bytes.
    folder = Path(tempfile.mkdtemp(prefix="pb-"))
    try:
        new_sources = _copy_working_tree(folder / "sources")
        baselines = [args.baseline] if args.baseline else _BASELINES
        problems = sum(_compare(commit, new_sources, folder / commit) for commit in baselines)
    except MissingHistoryError as error:
        sys.exit(str(error))
    finally:
        if not args.keep:
            shutil.rmtree(folder)
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    print(f"CPU time: {usage.ru_utime + usage.ru_stime:.0f} s")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(_main())
