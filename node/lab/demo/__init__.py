"""`dev demo`: real nodes on this machine play passby's main story, with the user as the driver.

`demo_script` is the script. It plays `founding_story`, then short scenes from `trade_scenes` and
`inventory_scenes`. Afterwards, `scripted_sellers` answers the user's own requests. `local_cluster`
starts and controls the daemons, and `_runner` prints the narration and cleans up.
"""

from __future__ import annotations

import threading
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any, Final

from passby.geo.cells import cell_at, cell_text
from passby.node.cli.web_ui_launch import has_browser, show_page  # noqa: F401 - public
from passby.node.clock import machine_clock
from passby.node.lab.demo import _runner
from passby.node.lab.demo.demo_script import AMSTERDAM, DemoGuard, Story  # noqa: F401 - public
from passby.node.lab.demo.local_cluster import LocalNode, Tell, free_ports
from passby.node.lab.demo.scripted_sellers import ScriptedSellers  # noqa: F401 - public
from passby.node.lab.demo.trade_scenes import offer_with_photos
from passby.node.lab.signal_cleanup import cleanup_on_signal, spare_new_children  # noqa: F401 - public
from passby.protocol.errors import Exit, LocalError  # noqa: F401 - public
from passby.protocol.trade_model import OPEN_STATES


def play(*, stay: bool, as_json: bool, data: Path | None, track: Path | None) -> int:
    """Run the demo and return its exit code.

    Args:
        stay: keep the nodes running until Ctrl-C or SIGTERM, with a new match for the user to
            request. Ignored unless stdin is a terminal. The driver's web app opens if a browser is
            available and `as_json` is false.
        as_json: print the result to stdout as one JSON object, and the narration to stderr.
        data: a file of additional listings.
        track: a file with a recorded trip for the GPS track scene, instead of the built-in trip.

    Raises:
        LocalError: a step of the demo failed. The data directories are kept for inspection.
    """
    return _runner.run(stay=stay, as_json=as_json, data=data, track=track, story_only=False)


# --- A stand-alone interactive trade -------------------------------------------------------------
#
# Deprecated: `passby dev demo` uses `ScriptedSellers` instead. This remains for existing callers.

STEP_S: Final = 4.0
"""Seconds between scripted steps of the user's trade, so the user can read each page."""
_POLL_INTERVAL_S: Final = 0.25
_JAM: Final[dict[str, Any]] = {
    "side": "offer",
    "name": "Plum jam",
    "unit": "H87",
    "amount": 3,
    "price": {"minor": 200, "per_amount": 1, "currency": "EUR"},
    "pay": ["cash"],
}


class InteractiveTrade:
    """A trade in which the user plays Robin, whose jam the scripted Bo wants to buy.

    Args:
        folder: the directory in which to create the two data directories.
        tell: the callback that receives a line of narration for each step.
        step_s: the seconds to wait between steps of the trade.
    """

    def __init__(self, folder: Path, tell: Tell, step_s: float = STEP_S) -> None:
        cell = cell_text(cell_at(*AMSTERDAM))
        self.robin, self.bo = self.nodes = [
            LocalNode(folder / name.lower(), name, cell, port, machine_clock())
            for name, port in zip(("Robin", "Bo"), free_ports(2), strict=True)
        ]
        self._narrate = tell
        self._step_s = step_s
        self._stopping = threading.Event()
        self._thread: threading.Thread | None = None

    def ask(self) -> str:
        """List jam for the user, have the scripted buyer Bo propose a trade and return its ID.

        Both nodes must have been started. A background thread completes the trade once the user
        accepts.
        """
        for node in self.nodes:
            node.wait_until_up()
        self.bo.post("/v1/join", {"address": self.robin.get("/v1/invite")["link"]})
        jam = _publish(self.robin, _JAM)
        self.bo.wait_for_offer(jam)
        proposal = {
            "lot": jam,
            "amount": 1,
            "text": "For Sunday’s breakfast. I can come right now.",
        }
        trade = str(self.bo.post("/v1/trades", proposal)["id"])
        self.robin.wait_for_trade(trade)
        self._thread = threading.Thread(target=self._drive_trade, args=[trade], daemon=True)
        self._thread.start()
        return trade

    def meet(self, street: LocalNode) -> None:
        """Connect the user's and the scripted buyer's nodes to the demo node `street`.

        They then see that node's offers.
        """
        for node in self.nodes:
            node.post("/v1/join", {"address": street.get("/v1/invite")["link"]})

    def end(self) -> None:
        """Stop the background thread that advances the trade."""
        self._stopping.set()
        if self._thread is not None:
            self._thread.join()

    def _drive_trade(self, trade: str) -> None:
        with suppress(LocalError):  # these offers are decoration
            offer_with_photos([self.bo], _publish)
        read_state = partial(self._state, trade)
        while (current := read_state()) in OPEN_STATES:
            is_waiting = current in ("PROPOSED", "RESERVED")
            if self._stopping.wait(_POLL_INTERVAL_S if is_waiting else self._step_s):
                return
            if read_state() == current:
                with suppress(LocalError):  # the user took this step meanwhile
                    self._step(trade, current)
        if current == "SETTLED":
            self._narrate("Your trade with Bo is settled: both of you have signed a receipt.")

    def _state(self, trade: str) -> str:
        """Return the trade's state on the scripted buyer's node, or "" if that node has stopped."""
        with suppress(LocalError):
            return str(self.bo.get(f"/v1/trades/{trade}")["state"])
        return ""

    def _step(self, trade: str, state: str) -> None:
        path = f"/v1/trades/{trade}"
        if state == "CONFIRMED":
            code = self.bo.get(path)["code"]
            self.robin.post(f"{path}/handover", {"code": code})
            self._narrate(f"Bo is at your door, and says the four words for the jam: {code}")
        elif state == "IN_CUSTODY":
            self.bo.post(f"{path}/receive")
        elif state == "DELIVERED":
            self.robin.post(f"{path}/paid")


def _publish(node: LocalNode, lot: dict[str, Any]) -> str:
    return str(node.post("/v1/lots", {"lots": [lot]})["results"][0]["id"])
