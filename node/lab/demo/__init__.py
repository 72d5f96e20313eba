"""`passby demo`: five real nodes on this machine act out a scripted series of trades.

`story` is the script, with further scenes in `trade_scenes` and `inventory_scenes`. `local_cluster`
starts and controls the daemons.
"""

from __future__ import annotations

import json
import shutil
import signal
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
from passby.node.lab.demo.trade_scenes import offer_with_photos
from passby.node.lab.signal_cleanup import cleanup_on_signal, spare_new_children
from passby.protocol.errors import Exit, LocalError
from passby.protocol.trade_model import OPEN_STATES

_BROWSER_HEAD_START_S: Final = 3
"""Seconds to let the browser open the first page before five more nodes compete for the CPU."""


def play(*, stay: bool, as_json: bool, data: Path | None, track: Path | None) -> int:
    """Run the demo and return its exit code.

    Args:
        stay: keep the nodes running until Ctrl-C or SIGTERM, and print commands to try. Ignored
            unless stdin is a terminal. If a browser is available and `as_json` is false, the demo
            first opens a page on which the user can take part in a trade.
        as_json: print the result to stdout as one JSON object, and the narration to stderr.
        data: a file of additional listings.
        track: a file with a recorded trip for the route scene, instead of the built-in trip.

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
        print(f"{time.monotonic() - started_s:6.1f} s  {message}", file=out, flush=True)

    guard = DemoGuard(folder)
    story = Story(folder, tell, guard, data, track)
    keep, stay = False, stay and sys.stdin.isatty()
    newcomer = InteractiveTrade(folder, tell) if stay and not as_json and has_browser() else None
    try:
        if newcomer is not None:
            _welcome(story, newcomer, tell)
        tell("Five nodes start on this machine.")
        story.play()
        story.result["seconds"] = round(time.monotonic() - started_s, 1)
        if as_json:
            print(json.dumps(story.result), flush=True)  # noqa: T201
        if newcomer is not None:
            newcomer.meet(story.nodes[0])
        if stay:
            _wait_interactively(story)
    except LocalError as error:
        keep = True
        raise LocalError(
            error.message, f"{error.hint} The homes are in {folder}.".strip()
        ) from None
    finally:
        if newcomer is not None:
            newcomer.end()
        codes = story.stop()
        guard.dismiss()
        if not keep and (all(code == 0 for code in codes) or sys.exc_info()[0] is not None):
            shutil.rmtree(folder)
    if any(code != 0 for code in codes):
        raise LocalError(f"The nodes ended with {codes}.", f"Their logs are in {folder}.")
    succeeded = (
        story.result["audit"]["exit"] == 0
        and story.result["trade"]["state"] == "SETTLED"
        and story.result["delivery"]["state"] == "SETTLED"
        and story.result["no_show"]["backup"] == "SETTLED"
        and story.result["passing_by"]["state"] == "SETTLED"
        and story.result["restart"]["acknowledged_lost"] == 0
    )
    return Exit.DONE if succeeded else Exit.FAILED


def _welcome(story: Story, newcomer: InteractiveTrade, tell: Tell) -> None:
    """Start the user's node, have the scripted buyer Bo propose a trade and open the web app."""
    story.start_beside(newcomer.nodes)
    newcomer.ask()
    robin = newcomer.robin
    with spare_new_children():
        show_page(robin.post("/v1/page")["link"], robin.home.path)
    tell("In your browser you are Robin, and Bo asks for a jar of your jam. Say yes!")
    tell(f"If no page has opened: {robin.post('/v1/page')['link']}")
    time.sleep(_BROWSER_HEAD_START_S)


def _wait_interactively(story: Story) -> None:
    """Print links and commands to try on the running nodes, then wait for Ctrl-C or SIGTERM."""
    passby = Path(sys.argv[0])
    program = str(passby) if passby.name == "passby" else "passby"
    first, third = story.nodes[0], story.nodes[2]
    story.leave_half_done()
    lines = (
        "",
        "The nodes keep running. Open their pages; each link works once, within ten minutes:",
        *(f"  {node.name:8} {node.post('/v1/page')['link']}" for node in story.nodes),
        "In another terminal:",
        f"  {program} --home {first.home.path} book",
        f"  {program} --home {third.home.path} matches",
        f"  {program} --home {third.home.path} trade show {story.result['trade']['id'][:8]}",
        f"  {program} --home {first.home.path} give Compost --category garden --amount 10kg",
        f"  {program} --home {third.home.path} audit",
        "Ctrl-C here stops them and removes their homes.",
    )
    print("\n".join(lines), flush=True)  # noqa: T201
    with suppress(KeyboardInterrupt):
        signal.pause()


# --- The interactive trade -----------------------------------------------------------------------
#
# The user gets a node of their own, and a scripted neighbour who proposes a trade. These two nodes
# stay disconnected from the story's nodes until the story ends, so that no click can disturb it.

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
    """The demo's interactive trade: the user plays Robin, whose jam the scripted Bo wants to buy.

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
