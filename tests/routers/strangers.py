"""Two homes behind NAT that have no invite, and meet through kubo servers by public discovery.

    python -m tests.routers.strangers --runs 20
    python -m tests.routers.strangers --runs 20 --symmetric --backlog 1500

Each run has a new network of five servers and two new homes, which know one server's address. The
clock starts before the first `passby up`. Prints a line of JSON for each run and a summary, and
exits with 1 if a run failed or took over 60 seconds to show both listings. Needs Linux and root.
"""

from __future__ import annotations

import argparse
import json
import sys
import tempfile
import time
import traceback
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from statistics import median
from typing import Any

from tests.polling import until
from tests.routers.kubo import Kubo, kubo_network
from tests.routers.lab import House, Lab, Node, lab

_TARGET_S = 60
_PATIENCE_S = 180
_HOLE_PUNCH_S = 20


@dataclass(frozen=True)
class Strangers:
    """Two nodes behind NAT in one area that have never met, and the kubo DHT servers."""

    servers: list[Kubo]
    anna: Node
    bo: Node
    annas_house: House
    bos_house: House


def new_home(house: House, path: Path, name: str, server: Kubo) -> Node:
    """Create a node that has opted in to public discovery, with `server` as its only contact."""
    return house.node(path, name, "--public-discovery", "--discovery-server", server.address)


def set_up(net: Lab, folder: Path, *, symmetric: bool = False) -> Strangers:
    """Start the servers and create both homes. With `symmetric`, Bo's NAT defeats hole punching."""
    servers = kubo_network(net, folder)
    here, there = net.house(), net.house(random_ports=symmetric)
    anna = new_home(here, folder / "anna", "Anna", servers[0])
    bo = new_home(there, folder / "bo", "Bo", servers[0])
    return Strangers(servers, anna, bo, here, there)


def import_backlog(node: Node, count: int) -> None:
    """Publish `count` listings from a node that is then stopped again, with discovery off."""
    stock = node.path.parent / "stock.csv"
    rows = (f"chair number {number},3,3EUR" for number in range(count))
    stock.write_text("\n".join(["name,amount,price", *rows]))
    node.run_json("config", "set", "public_discovery", "false")
    node.up()
    node.run_json("import", str(stock), "--yes")
    node.run_json("down")
    node.run_json("config", "set", "public_discovery", "true")


def find_listing(node: Node, name: str) -> str:
    """Wait until `node` shows a listing with this name, and return its id."""
    return until(lambda: node.run_json("book", name)["lots"], _PATIENCE_S)[0]["id"]


def complete_trade(buyer: Node, seller: Node, listing: str) -> None:
    """Complete a trade for a free listing by CLI, and wait until both nodes show it settled."""
    trade = buyer.run_json("propose", listing)["id"]

    def when_possible(node: Node, *words: str) -> None:
        until(lambda: node.run(*words, "--json").returncode == 0, _PATIENCE_S)

    def shown(node: Node) -> Any:
        return node.run_json("trade", "show", trade)

    when_possible(seller, "accept", trade)
    code = until(lambda: shown(buyer)["code"], _PATIENCE_S)
    when_possible(seller, "handover", trade, "--code", code)
    when_possible(buyer, "receive", trade)
    until(lambda: shown(buyer)["state"] == shown(seller)["state"] == "SETTLED", _PATIENCE_S)


def is_direct(node: Node, name: str) -> bool:
    """Return whether `node` has a connection without a relay to the neighbour with this name."""
    peers = [peer for peer in node.run_json("peers")["peers"] if peer["name"] == name]
    return any("/p2p-circuit" not in address for peer in peers for address in peer["addresses"])


def chain_length(node: Node, author: str) -> int:
    """Return the sequence number up to which `node` stores the chain of `author`."""
    heads = map(json.loads, node.run_text("ledger", "heads", "--json").splitlines())
    return next((head["seq"] for head in heads if head["author"] == author), 0)


def fetch_backlog(reader: Node, author: Node, listing: str, count: int) -> None:
    """Follow the author of `listing`, and wait until `reader` stores all of their offers."""
    reader.run_json("follow", listing)

    def offers() -> int:
        lines = reader.run_text("ledger", "export").splitlines()
        return sum("chair number" in line for line in lines)

    own = author.run_json("id")["author"]
    until(lambda: chain_length(reader, own) > count and offers() >= count, _PATIENCE_S)


def _run(folder: Path, *, symmetric: bool, backlog: int) -> dict[str, Any]:
    with lab(folder) as net:
        pair = set_up(net, folder, symmetric=symmetric)
        anna, bo = pair.anna, pair.bo
        if backlog:
            import_backlog(anna, backlog)
        result: dict[str, Any] = {}
        started_s = time.monotonic()

        def note(step: str) -> None:
            result[step] = round(time.monotonic() - started_s, 1)

        for node, gift in ((anna, "ladder"), (bo, "kettle")):
            node.up()
            node.run_json("give", gift)
        ladder = find_listing(bo, "ladder")
        find_listing(anna, "kettle")
        note("seen_s")
        if backlog:
            fetch_backlog(bo, anna, ladder, backlog)
            note("backlog_s")
        complete_trade(bo, anna, ladder)
        note("settled_s")
        if not symmetric:
            with suppress(AssertionError):  # a failed hole punch is reported, but is not an error
                until(lambda: is_direct(bo, "Anna"), _HOLE_PUNCH_S)
        result["direct"] = is_direct(bo, "Anna")
        result["circuits"] = sum(one.log().count("relaying connection") for one in pair.servers)
        return result


def main() -> int:
    """Repeatedly time public discovery and a trade. Return 1 if a run fails or is too slow."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.formatter_class = argparse.RawDescriptionHelpFormatter
    parser.add_argument("--runs", type=int, default=20)
    parser.add_argument("--symmetric", action="store_true", help="symmetric NAT on one side")
    parser.add_argument("--backlog", type=int, default=0, help="listings published beforehand")
    options = parser.parse_args()
    results = []
    for _ in range(options.runs):
        with tempfile.TemporaryDirectory(prefix="pb-") as folder:
            try:
                result = _run(Path(folder), symmetric=options.symmetric, backlog=options.backlog)
            except AssertionError:
                traceback.print_exc()
                for log in Path(folder).glob("*/log"):
                    print(log.parent.name, log.read_text()[-4000:], sep="\n", file=sys.stderr)
                continue
        results.append(result)
        print(json.dumps(result), flush=True)
    passed = sum(result["seen_s"] <= _TARGET_S for result in results)
    summary: dict[str, Any] = {"runs": options.runs, "passed": passed}
    summary["direct"] = sum(result["direct"] for result in results)
    for step in ("seen_s", "backlog_s", "settled_s"):
        if times := [result[step] for result in results if step in result]:
            summary[step] = {"median": round(median(times), 1), "max": max(times)}
    print(json.dumps(summary))
    return 0 if passed == options.runs else 1


if __name__ == "__main__":
    sys.exit(main())
