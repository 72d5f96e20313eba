"""Runs the demo in a temporary directory, prints its narration and hands over to the user."""

from __future__ import annotations

import json
import shlex
import shutil
import sys
import tempfile
import time
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

from passby.node.cli.web_ui_launch import has_browser, show_page
from passby.node.lab.demo.demo_script import DemoGuard, Story
from passby.node.lab.demo.local_cluster import Tell
from passby.node.lab.demo.scripted_sellers import ScriptedSellers
from passby.node.lab.signal_cleanup import cleanup_on_signal, spare_new_children
from passby.protocol.errors import Exit, LocalError

_RESPOND_EVERY_S: Final = 1.0
"""Seconds between the sellers' checks for requests from the user."""
_CONTINUATION: Final = "\n" + " " * 14
"""Starts a further line of one step of the narration, indented past the timestamp."""


class _MainStory(Story):
    """The demo without its side scenes, and without the households that only they need."""

    _households = ("Noor", "Milan", "Famke")

    def play(self) -> None:
        """Start the nodes, play the main story and finish with an audit."""
        self.start()
        self._play_main_story()
        self._audit("Finally, ")


def run(
    *, stay: bool, as_json: bool, data: Path | None, track: Path | None, story_only: bool
) -> int:
    """Run the demo as `demo.play` describes, but skip the side scenes if `story_only` is true."""
    folder = Path(tempfile.mkdtemp(prefix="passby-demo-"))
    with cleanup_on_signal(folder):
        return _play(
            folder, stay=stay, as_json=as_json, data=data, track=track, story_only=story_only
        )


def _play(
    folder: Path,
    *,
    stay: bool,
    as_json: bool,
    data: Path | None,
    track: Path | None,
    story_only: bool,
) -> int:
    started_s = time.monotonic()
    out = sys.stderr if as_json else sys.stdout

    def tell(message: str) -> None:
        text = message.replace("\n", _CONTINUATION)
        print(f"{time.monotonic() - started_s:6.1f} s  {text}", file=out, flush=True)

    guard = DemoGuard(folder)
    story = (_MainStory if story_only else Story)(folder, tell, guard, data, track)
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
        and (story_only or _side_scenes_succeeded(story.result))
    )
    return Exit.DONE if succeeded else Exit.FAILED


def _side_scenes_succeeded(result: dict[str, Any]) -> bool:
    return bool(
        result["proof"]["exit"] == 0
        and result["proof"]["forged_exit"] != 0
        and result["delivery"]["state"] == "SETTLED"
        and result["no_show"]["backup"] == "SETTLED"
        and result["passing_by"]["state"] == "SETTLED"
        and result["restart"]["acknowledged_lost"] == 0
    )


def _wait_interactively(story: Story, tell: Tell, *, open_browser: bool) -> None:
    """Hand the driver's node over to the user, and answer their requests until Ctrl-C."""
    passby, driver = Path(sys.argv[0]), story.cast.driver
    program = str(passby) if passby.name == "passby" else "passby"
    command = shlex.join((program, "--home", str(driver.home.path)))
    others = [node for node in story.all_nodes if node is not driver]
    notification = story.leave_half_done()
    lines = (
        "",
        "The demo has now added sample listings and trades, so the ledgers have grown.",
        "Your turn. You have also saved a search for a frying pan, and there is a new match:",
        f"  {notification}",
        "Tap “Request” in your web app, and the seller will answer:",
        f"  {driver.post('/v1/page')['link']}",
        "Or use another terminal:",
        f"  {command} route request frying pan",
        f"  {command} item refill",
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
