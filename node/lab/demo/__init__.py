"""passby demo: a street of five nodes on this machine plays one trade, for real."""

from __future__ import annotations

import json
import shutil
import signal
import sys
import tempfile
import time
from contextlib import suppress
from pathlib import Path
from types import FrameType
from typing import Final

from passby.node.cli.start import has_browser, show_page
from passby.node.lab.demo.newcomer import Newcomer
from passby.node.lab.demo.story import DemoGuard, Story
from passby.node.lab.demo.street import Tell
from passby.protocol.errors import Exit, LocalError

_PAGE_FIRST_S: Final = 3
"""The browser has the processor to itself, before five more nodes start."""


def play(*, stay: bool, as_json: bool, data: Path | None, track: Path | None) -> int:
    """Play the story, on stderr if the result is printed as JSON; return the exit code.

    Args:
        stay: keep the nodes running until Ctrl-C or SIGTERM, and say what to try with them; without
            a terminal nobody could, so it ends all the same. With a browser, a page opens first.
        as_json: print the result on stdout as one JSON object.
        data: a file of further lots.
        track: a recorded trip for the passer-by, instead of the one that comes with passby.

    Raises:
        LocalError: something did not happen as it should; the homes are kept for a look.
    """
    folder = Path(tempfile.mkdtemp(prefix="passby-demo-"))
    started_s = time.monotonic()
    out = sys.stderr if as_json else sys.stdout

    def tell(words: str) -> None:
        print(f"{time.monotonic() - started_s:6.1f} s  {words}", file=out, flush=True)

    guard = DemoGuard(folder)
    story = Story(folder, tell, guard, data, track)
    # The nodes have sessions of their own: whoever ends the demo must not leave them behind.
    signal.signal(signal.SIGTERM, _interrupt)
    keep, stay = False, stay and sys.stdin.isatty()
    newcomer = Newcomer(folder, tell) if stay and not as_json and has_browser() else None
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
            _stay(story)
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
    good = (
        story.result["audit"]["exit"] == 0
        and story.result["trade"]["state"] == "SETTLED"
        and story.result["delivery"]["state"] == "SETTLED"
        and story.result["no_show"]["backup"] == "SETTLED"
        and story.result["passing_by"]["state"] == "SETTLED"
        and story.result["restart"]["acknowledged_lost"] == 0
    )
    return Exit.DONE if good else Exit.FAILED


def _welcome(story: Story, newcomer: Newcomer, tell: Tell) -> None:
    """Open the page on which a neighbour asks for something."""
    story.start_beside(newcomer.nodes)
    newcomer.ask()
    robin = newcomer.robin
    show_page(robin.post("/v1/page")["link"], robin.home.path)
    tell("In your browser you are Robin, and Bo asks for a jar of your jam. Say yes!")
    tell(f"If no page has opened: {robin.post('/v1/page')['link']}")
    time.sleep(_PAGE_FIRST_S)


def _interrupt(_signal: int, _frame: FrameType | None) -> None:
    raise KeyboardInterrupt


def _stay(story: Story) -> None:
    """Say what to try with the nodes, then wait for Ctrl-C or SIGTERM."""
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
