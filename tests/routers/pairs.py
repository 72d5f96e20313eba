"""Measure the time from an invite to a confirmed trade between two homes behind NAT.

    python -m tests.routers.pairs --pairs 20

Both homes are behind routers that block inbound connections, and know one neighbour with an open
port. The clock runs from just before `passby join LINK` until both nodes show the trade as
confirmed. Users respond instantly. Prints a line of JSON for each pair, and a summary. Needs Linux
and root.
"""

from __future__ import annotations

import argparse
import json
import tempfile
import time
from pathlib import Path
from statistics import median
from typing import Any

from tests.polling import until
from tests.routers.lab import Lab, Node, lab
from tests.routers.test_invites import invite_by_relay, neighbour_with_an_open_port

AT_ONCE = 5
"""Pairs that run concurrently, since each takes 15 seconds to detect its reachability.

They are still measured one at a time.
"""


def agree(asker: Node, owner: Node, since_s: float) -> dict[str, float]:
    """Have one user request the other's ladder and the other accept. Return each step's time."""
    when = {}

    def note(step: str) -> None:
        when[step] = round(time.monotonic() - since_s, 2)

    offers = until(lambda: asker.run_json("book")["lots"])
    note("seen_s")
    trade = asker.run_json("propose", offers[0]["id"])["id"]
    note("asked_s")
    until(lambda: owner.run("accept", trade, "--json").returncode == 0)
    note("accepted_s")
    until(lambda: asker.run_json("trade", "show", trade)["state"] == "CONFIRMED")
    note("agreed_s")
    return when


def move_in(net: Lab, folder: Path, rita: Node, *, random_ports: bool) -> tuple[Node, Node]:
    """Return two nodes: one that offers a ladder and knows Rita, and one that knows nobody."""
    here, there = (net.house(random_ports=random_ports) for _ in range(2))
    anna, bo = here.node(folder / "anna", "Anna"), there.node(folder / "bo", "Bo")
    anna.up()
    bo.up()
    anna.run_json("give", "ladder")
    anna.run_json("join", rita.run_json("invite", "--no-qr")["link"])
    return anna, bo


def measure(anna: Node, bo: Node) -> dict[str, Any]:
    """Return a pair's time for each step, and how the two end up connected."""
    link = invite_by_relay(anna)["link"]
    began_s = time.monotonic()
    bo.run_json("join", link)
    joined_s = time.monotonic() - began_s
    when = agree(bo, anna, began_s)
    until(lambda: "connected directly with" in anna.log() or "through a relay" in anna.log())
    by = "hole" if "connected directly with" in anna.log() else "relay"
    for node in (anna, bo):
        node.run("down")
    return {"joined_s": round(joined_s, 2), **when, "by": by}


def main() -> None:
    """Time each pair of nodes from invite to confirmed trade, and print the results."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--pairs", type=int, default=20)
    parser.add_argument("--random-ports", action="store_true", help="routers that defy punching")
    asked = parser.parse_args()
    all_s = []
    with tempfile.TemporaryDirectory() as path, lab(Path(path)) as net:
        rita = neighbour_with_an_open_port(net, Path(path) / "rita")
        for first in range(0, asked.pairs, AT_ONCE):
            pairs = []
            for number in range(first, min(first + AT_ONCE, asked.pairs)):
                folder = Path(path) / str(number)
                folder.mkdir()
                pairs.append(move_in(net, folder, rita, random_ports=asked.random_ports))
            for pair in pairs:
                found = measure(*pair)
                all_s.append(found["agreed_s"])
                print(json.dumps(found), flush=True)
    print(json.dumps({"pairs": len(all_s), "median_s": median(all_s), "longest_s": max(all_s)}))


if __name__ == "__main__":
    main()
