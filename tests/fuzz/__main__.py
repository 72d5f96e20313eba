"""Fuzz decoders and parsers in turn: `python -m tests.fuzz TARGET... --seconds 600`.

Without a target, this lists the targets. `all` selects every target. A failing input is saved in
the working directory as fuzz-TARGET-DIGEST.bin. Replay it with
`python -m tests.fuzz TARGET --again FILE`.
"""

from __future__ import annotations

import argparse
import hashlib
import sys
import time
from pathlib import Path

from tests.fuzz.fuzzer import Finding, fuzz, normalised_response, time_limit
from tests.fuzz.registry import all_targets


def main() -> int:
    """Run the fuzzer. The exit code says whether it found anything."""
    parser = argparse.ArgumentParser(prog="python -m tests.fuzz", description=__doc__)
    parser.add_argument("targets", nargs="*", metavar="TARGET")
    parser.add_argument("--seconds", type=float, default=600, help="for each target")
    parser.add_argument("--seed", type=int, default=None, help="drawn from the clock when absent")
    parser.add_argument("--again", type=Path, help="read what was found once more")
    asked = parser.parse_args()
    known = {target.name: target for target in all_targets()}
    if not asked.targets or not set(asked.targets) <= {*known, "all"}:
        print("targets:", *known, "all", sep="\n  ")
        return 2
    names = list(known) if "all" in asked.targets else asked.targets
    seed = time.time_ns() % 2**32 if asked.seed is None else asked.seed
    found = 0
    for name in names:
        if asked.again is not None:
            print(name, normalised_response(known[name], asked.again.read_bytes()))
            continue
        started_s = time.monotonic()
        try:
            tally = fuzz(known[name], seed, time_limit(asked.seconds))
        except Finding as finding:
            found += 1
            digest = hashlib.sha256(finding.data).hexdigest()[:12]
            path = Path(f"fuzz-{name}-{digest}.bin")
            path.write_bytes(finding.data)
            print(f"{name}: FOUND, see {path}: {finding} (seed {seed})", flush=True)
            continue
        rate = tally.runs / max(time.monotonic() - started_s, 1e-9)
        print(
            f"{name}: {tally.runs} inputs, {rate:.0f} a second,"
            f" {len(tally.answers)} answers, {len(tally.corpus)} kept, nothing found",
            flush=True,
        )
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
