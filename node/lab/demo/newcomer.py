"""Whoever has started the demo gets a home, and a neighbour who asks for something.

The two keep apart from the story until it is over: no click can then get in its way.
"""

from __future__ import annotations

import threading
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any, Final

from passby.geo.cells import cell_at, cell_text
from passby.node.clock import machine_clock
from passby.node.lab.demo.deals import offer_with_photos
from passby.node.lab.demo.story import AMSTERDAM
from passby.node.lab.demo.street import Household, Tell, free_ports
from passby.protocol.errors import LocalError
from passby.protocol.trade_legs import OPEN_STATES

STEP_S: Final = 4.0
"""From one step of the trade to the next: time to read what the page says of it."""
_LOOK_S: Final = 0.25
_JAM: Final[dict[str, Any]] = {
    "side": "offer",
    "name": "Plum jam",
    "unit": "H87",
    "amount": 3,
    "price": {"minor": 200, "per_amount": 1, "currency": "EUR"},
    "pay": ["cash"],
}


class Newcomer:
    """Robin, whom the person plays, and Bo, who wants a jar of Robin's jam.

    Args:
        folder: where the two homes are made.
        tell: is told each step as it happens, in words.
        step_s: seconds between two steps.
    """

    def __init__(self, folder: Path, tell: Tell, step_s: float = STEP_S) -> None:
        cell = cell_text(cell_at(*AMSTERDAM))
        self.robin, self.bo = self.nodes = [
            Household(folder / name.lower(), name, cell, port, machine_clock())
            for name, port in zip(("Robin", "Bo"), free_ports(2), strict=True)
        ]
        self._tell = tell
        self._step_s = step_s
        self._is_over = threading.Event()
        self._thread: threading.Thread | None = None

    def ask(self) -> str:
        """Have Bo ask, once both nodes were started; return the trade. Bo then waits for a yes."""
        for node in self.nodes:
            node.wait_until_up()
        self.bo.post("/v1/join", {"address": self.robin.get("/v1/invite")["link"]})
        jam = _list(self.robin, _JAM)
        self.bo.wait_for_offer(jam)
        asked = {"lot": jam, "amount": 1, "text": "For Sunday’s breakfast. I can come right now."}
        trade = str(self.bo.post("/v1/trades", asked)["id"])
        self.robin.wait_for_trade(trade)
        self._thread = threading.Thread(target=self._follow, args=[trade], daemon=True)
        self._thread.start()
        return trade

    def meet(self, street: Household) -> None:
        """Let the two see all that is on offer in the street."""
        for node in self.nodes:
            node.post("/v1/join", {"address": street.get("/v1/invite")["link"]})

    def end(self) -> None:
        """Take no further step."""
        self._is_over.set()
        if self._thread is not None:
            self._thread.join()

    def _follow(self, trade: str) -> None:
        with suppress(LocalError):  # they are only to look at
            offer_with_photos([self.bo], _list)
        state = partial(self._state, trade)
        while (now := state()) in OPEN_STATES:
            is_waiting = now in ("PROPOSED", "RESERVED")
            if self._is_over.wait(_LOOK_S if is_waiting else self._step_s):
                return
            if state() == now:
                with suppress(LocalError):  # the person has taken this step meanwhile
                    self._step(trade, now)
        if now == "SETTLED":
            self._tell("Your trade with Bo is settled: both of you have signed a receipt.")

    def _state(self, trade: str) -> str:
        """Return where the trade stands; "" once the person has stopped one of the nodes."""
        with suppress(LocalError):
            return str(self.bo.get(f"/v1/trades/{trade}")["state"])
        return ""

    def _step(self, trade: str, state: str) -> None:
        path = f"/v1/trades/{trade}"
        if state == "CONFIRMED":
            code = self.bo.get(path)["code"]
            self.robin.post(f"{path}/handover", {"code": code})
            self._tell(f"Bo is at your door, and says the four words for the jam: {code}")
        elif state == "IN_CUSTODY":
            self.bo.post(f"{path}/receive")
        elif state == "DELIVERED":
            self.robin.post(f"{path}/paid")


def _list(node: Household, lot: dict[str, Any]) -> str:
    return str(node.post("/v1/lots", {"lots": [lot]})["results"][0]["id"])
