"""Simulate random users on five real nodes: `python -m tests.soak --seconds 3600`.

After each pause, all nodes must agree. Inconsistencies are printed with the actions that led to
them, and the data directories are kept for inspection. `passby dev simulate people` runs the same
users in virtual time.
"""

from __future__ import annotations

import argparse
import random
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Callable
from pathlib import Path

import trio
from tests.soak.town import RealTown

from passby.node.lab.simulate.random_trading import RandomRun
from passby.node.lab.simulate.random_user import NAMES


def main() -> int:
    """Run the soak test. The exit code says whether an invariant was violated."""
    parser = argparse.ArgumentParser(prog="python -m tests.soak", description=__doc__)
    parser.add_argument("--seconds", type=float, default=3600)
    parser.add_argument("--people", type=int, default=len(NAMES))
    parser.add_argument("--seed", type=int, default=None, help="drawn from the clock when absent")
    asked = parser.parse_args()
    seed = time.time_ns() % 2**32 if asked.seed is None else asked.seed
    folder = Path(tempfile.mkdtemp(prefix="pb-"))
    until_s = time.monotonic() + asked.seconds
    play = trio.run(live, folder, seed, asked.people, lambda _play: time.monotonic() < until_s)
    done = Counter(move.name.split()[0] for move in play.moves)
    print(f"seed {seed}, {folder}: {len(play.moves)} moves, {play.trades} trades; {dict(done)}")
    print("things refused:", *(f"  {n} {what}" for what, n in play.refused.items()), sep="\n")
    print("what did not fit:", *(f"  {one.what}" for one in play.found), sep="\n")
    return bool(play.found)


async def live(
    folder: Path, seed: int, people: int, goes_on: Callable[[RandomRun], bool]
) -> RandomRun:
    """Simulate random user actions on real nodes while `goes_on` is true. Return the record."""
    town = RealTown(folder, NAMES[:people])
    try:
        await town.move_in()
        play = RandomRun(
            town, lambda text: print(f"{time.strftime('%H:%M:%S')} {text}", flush=True)
        )
        await play.at_random(random.Random(seed), lambda: goes_on(play))
        print(f"the longest that all took to agree: {town.slowest_s:.1f} s")
        return play
    finally:
        town.close()


if __name__ == "__main__":
    sys.exit(main())
