"""`dev demo`: real nodes on this machine play passby's main story, with the user as the driver.

`demo_script` is the script. It plays `founding_story`, then short scenes from `trade_scenes` and
`inventory_scenes`. Afterwards, `scripted_sellers` answers the user's own requests. `local_cluster`
starts and controls the daemons.
"""

from __future__ import annotations

import json
import shlex
import shutil
import sys
import tempfile
import threading
import time
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any, Final

from passby.geo.cells import cell_at, cell_text
from passby.node.cli.web_ui_launch import has_browser, show_page
from passby.node.clock import machine_clock
from passby.node.lab.demo.demo_script import AMSTERDAM, DemoGuard, Story
from passby.node.lab.demo.local_cluster import LocalNode, Tell, free_ports
from passby.node.lab.demo.scripted_sellers import ScriptedSellers
from passby.node.lab.demo.trade_scenes import offer_with_photos
from passby.node.lab.signal_cleanup import cleanup_on_signal, spare_new_children
from passby.protocol.errors import Exit, LocalError
from passby.protocol.trade_model import OPEN_STATES

_RESPOND_EVERY_S: Final = 1.0
"""Seconds between the sellers' checks for requests from the user."""
_CONTINUATION: Final = "\n" + " " * 14
"""Starts a further line of one step of the narration, indented past the timestamp."""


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
    folder = Path(tempfile.mkdtemp(prefix="passby-demo-"))
    with cleanup_on_signal(folder):
        return _play(folder, stay=stay, as_json=as_json, data=data, track=track)


def _play(folder: Path, *, stay: bool, as_json: bool, data: Path | None, track: Path | None) -> int:
    started_s = time.monotonic()
    out = sys.stderr if as_json else sys.stdout

    def tell(message: str) -> None:
        text = message.replace("\n", _CONTINUATION)
        print(f"{time.monotonic() - started_s:6.1f} s  {text}", file=out, flush=True)

    guard = DemoGuard(folder)
    story = Story(folder, tell, guard, data, track)
    keep, stay = False, stay and sys.stdin.isatty()
    try:
        story.play()
        story.result["seconds"] = round(time.monotonic() - started_s, 1)
        if as_json:
            print(json.dumps(story.result), flush=True)  # noqa: T201
        if stay:
            _wait_interactively(story, tell, open_browser=not as_json and has_browser())
    except LocalError as error:
        keep = True
        raise LocalError(
            error.message, f"{error.hint} The data directories are in {folder}.".strip()
        ) from None
    finally:
        codes = story.stop()
        guard.dismiss()
        if not keep and (all(code == 0 for code in codes) or sys.exc_info()[0] is not None):
            shutil.rmtree(folder)
    if any(code != 0 for code in codes):
        raise LocalError(f"The nodes exited with codes {codes}.", f"Their logs are in {folder}.")
    succeeded = (
        story.result["audit"]["exit"] == 0
        and story.result["trade"]["state"] == "SETTLED"
        and story.result["story"]["refill_state"] == "due"
        and story.result["proof"]["exit"] == 0
        and story.result["proof"]["forged_exit"] != 0
        and story.result["delivery"]["state"] == "SETTLED"
        and story.result["no_show"]["backup"] == "SETTLED"
        and story.result["passing_by"]["state"] == "SETTLED"
        and story.result["restart"]["acknowledged_lost"] == 0
    )
    return Exit.DONE if succeeded else Exit.FAILED


def _wait_interactively(story: Story, tell: Tell, *, open_browser: bool) -> None:
    """Hand the driver's node over to the user, and answer their requests until Ctrl-C."""
    passby, driver = Path(sys.argv[0]), story.cast.driver
    program = str(passby) if passby.name == "passby" else "passby"
    command = shlex.join((program, "--home", str(driver.home.path)))
    others = [node for node in story.all_nodes if node is not driver]
    notification = story.leave_half_done()
    lines = (
        "",
        "Your turn. You have also saved a search for a frying pan, and there is a new match:",
        f"  {notification}",
        "Tap “Request” in your web app, and the seller will answer:",
        f"  {driver.post('/v1/page')['link']}",
        "Or use another terminal:",
        f"  {command} route request frying pan",
        f"  {command} refill",
        f"  {command} trade show {story.result['trade']['id'][:8]}",
        f"  {command} audit",
        "The other people's web apps (each link works once, within ten minutes):",
        *(f"  {node.name:8} {node.post('/v1/page')['link']}" for node in others),
        "Press Ctrl-C to stop the nodes and delete their data.",
    )
    sellers = ScriptedSellers(driver, others, tell)
    with suppress(KeyboardInterrupt):
        print("\n".join(lines), flush=True)  # noqa: T201
        if open_browser:
            with spare_new_children():
                show_page(driver.post("/v1/page")["link"], driver.home.path)
        while True:
            sellers.respond()
            time.sleep(_RESPOND_EVERY_S)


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
