"""A node after years of use: hundreds of neighbours, unusual names and many pending tasks.

To look at it yourself, until Ctrl-C:

    python -m tests.browser.full_home FOLDER
"""

from __future__ import annotations

import signal
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Any, Final

from passby.geo.cells import cell_at, cell_text
from passby.node.lab.bench.large_ledger_startup import CENTRE, bulk_ingest, listed_records
from passby.node.lab.demo.local_cluster import LocalNode, free_ports, wait_for
from passby.node.lab.demo.trade_scenes import leave_half_done, offer_with_photos

LISTERS: Final = 300
LISTED: Final = 3
NAMES: Final = (
    "Donaudampfschifffahrtsgesellschaftskapitänsmützenhalterung",
    "دراجة هوائية للأطفال مع عجلات تدريب إضافية وسلة أمامية",
    "🪴🪴 Monstera deliciosa 🌿 (huge!!) 🪴",
    "Kindersicherheitsgurtbefestigungsschrauben für Fahrradanhänger, ungebraucht, 4 Stück",
    "Jam",
    "Crate of apples",
    "Hammer drill",
    "👨‍👩‍👧‍👦🚲",
    "Bookshelf, solid oak, has to be carried down from the fourth floor without a lift",
    "Eggs",
    "كتب",
    "Garden hose",
)
"""Listing titles of up to about 80 characters."""
MINUTE_MS: Final = 60_000
NOBODYS_PHOTO: Final = "5a" * 32 + "c98f4be3b9789a6b3f6f8e57"
"""A reference to a photo that no node has: its hash and four placeholder colours."""


def offer(home: LocalNode, lot: dict[str, Any]) -> str:
    """Publish an offer and return its id."""
    price = {"minor": 0, "per_amount": 1, "currency": "EUR"}
    whole = {"side": "offer", "unit": "H87", "amount": 1, "price": price, **lot}
    (listed,) = home.post("/v1/lots", {"lots": [whole]})["results"]
    return str(listed["id"])


@contextmanager
def full_home(folder: Path) -> Iterator[LocalNode]:
    """Run a node with many listings and trades, and two connected peers, during the block."""
    place, now_ms = cell_text(cell_at(*CENTRE)), time.time_ns() // 1_000_000
    people = ("Anna", "Bo", "Maximiliane-Sophie von Hohenlohe-Waldenburg")
    with ExitStack() as ends:
        anna, bo, max_ = (
            LocalNode(folder / name[:4].lower(), name, place, port, now_ms)
            for name, port in zip(people, free_ports(len(people)), strict=True)
        )
        named = [(None, name) for name in NAMES]
        bulk_ingest(
            anna.home.database_path, listed_records(LISTERS * LISTED, now_ms, named, LISTED)
        )
        for each in (anna, bo, max_):
            each.start()
            ends.callback(each.stop)
        for each in (anna, bo, max_):
            each.wait_until_up()
        for each in (bo, max_):
            each.post("/v1/join", {"address": anna.get("/v1/invite")["link"]})
        wait_for("all offers", lambda: anna.get("/v1/status")["lots_open"] >= LISTERS * LISTED)
        _fill(anna, bo, max_)
        yield anna


def _fill(anna: LocalNode, bo: LocalNode, max_: LocalNode) -> None:
    """Create trades in various states, many messages, and offers that end soon."""
    now_ms = time.time_ns() // 1_000_000
    offer_with_photos([bo, max_], offer)
    offer(bo, {"name": NAMES[0], "pictures": [NOBODYS_PHOTO]})
    offer(max_, {"name": NAMES[1]})
    leave_half_done(anna, bo, offer)
    for name, minutes in ((NAMES[3], 7), ("Soup, still hot 🍲", 25)):
        offer(anna, {"name": name, "until_ms": now_ms + minutes * MINUTE_MS})
    # Each side has one overdue loan, which was due a second after pickup.
    for giver, taker, name in ((anna, max_, "Steam cleaner"), (bo, anna, NAMES[8])):
        _handed_over(giver, taker, offer(giver, {"name": name, "lent_s": 1}))
    price = {"minor": 50, "per_amount": 1, "currency": "EUR"}
    jars = offer(anna, {"name": "Preserving jars with rubber rings", "amount": 12, "price": price})
    trade = _handed_over(anna, max_, jars, amount=12, received=9)
    anna.wait_for_state(trade, "DISPUTED")
    _agreed(max_, anna, offer(max_, {"name": NAMES[2]}))
    for number, words in enumerate(("هل ما زال متاحًا؟", "Donaudampfschifffahrt" * 6, "🙏")):
        lot = offer(anna, {"name": f"Box {number + 1} of the cellar clearance"})
        max_.wait_for_offer(lot)
        max_.post("/v1/questions", {"lot": lot, "text": words})
    wait_for("all messages", lambda: anna.get("/v1/threads")["unread"] >= 4)


def _agreed(giver: LocalNode, taker: LocalNode, lot: str, amount: int = 1) -> str:
    taker.wait_for_offer(lot)
    trade = str(taker.post("/v1/trades", {"lot": lot, "amount": amount})["id"])
    giver.wait_for_trade(trade)
    giver.post(f"/v1/trades/{trade}/accept")
    for one in (giver, taker):
        one.wait_for_state(trade, "CONFIRMED")
    return trade


def _handed_over(
    giver: LocalNode, taker: LocalNode, lot: str, amount: int = 1, received: int = 1
) -> str:
    trade = _agreed(giver, taker, lot, amount)
    code = taker.get(f"/v1/trades/{trade}")["code"]
    giver.post(f"/v1/trades/{trade}/handover", {"code": code})
    taker.wait_for_state(trade, "IN_CUSTODY")
    taker.post(f"/v1/trades/{trade}/receive", {"amount": received})
    return trade


def _main() -> None:
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with full_home(Path(sys.argv[1])) as home, suppress(KeyboardInterrupt):
        print(home.home.path, home.post("/v1/page")["link"], flush=True)
        signal.pause()


if __name__ == "__main__":
    _main()
