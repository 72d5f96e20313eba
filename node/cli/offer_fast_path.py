"""A fast path that publishes an offer such as `passby sell ...` without loading the full CLI.

The running node parses the sentence, and this module publishes and prints the result. It imports
nothing slow, not even click. Anything that needs more, such as a prompt, falls back to the full
CLI, which parses the sentence again.
"""

from __future__ import annotations

import re
import sys
from functools import cache
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from pathlib import Path


_SELLING: Final = frozenset({"sell", "selling", "verkaufe", "verkauf", "verkoop", "vends", "vendo"})
"""First words that always mean a new offer and never a reply, and so enable the fast path."""
_SENTENCE_MIN: Final = 3


@cache
def program() -> str:
    """Return the program name for hints: "passby", or its path if the shell would not find it."""
    import shlex
    import shutil
    from pathlib import Path

    typed = Path(sys.argv[0])
    found = shutil.which("passby")
    if typed.name != "passby" or (found and Path(found).absolute() == typed.absolute()):
        return "passby"
    return shlex.quote(str(typed))


def offered_at_once(args: list[str]) -> int | None:
    """Try to publish a sentence such as "sell chair for 5 euro" without loading the full CLI.

    Returns:
        The exit code, or None if the full CLI must handle `args`, for example because the node is
        not running or the sentence has no price.
    """
    told = args[args.index("--home") + 1 :][:1] if "--home" in args else []
    at = args.index("--home") if told else len(args)
    words = " ".join([*args[:at], *args[at + 2 :]]).split()
    is_said = len(words) >= _SENTENCE_MIN and words[0].casefold() in _SELLING
    if not is_said or any(word.startswith("--") for word in words):
        return None
    from pathlib import Path

    from passby.node.api.client import Client
    from passby.node.home.data_directory import Home, default_path
    from passby.protocol.errors import LocalError

    path = Path(told[0]) if told else default_path()
    try:
        node = Client(Home.open(path), "", args)
        said = node.call("POST", "/v1/read", body={"words": " ".join(words)})
        lot = said.get("lot")
        if not lot or "price" not in lot or said["has_borrowed"]:
            return None
        (result,) = node.call("POST", "/v1/lots", body={"lots": [lot]})["results"]
    except LocalError:
        return None  # the full CLI will report the error
    if "error" in result:
        return None
    if every_s := said["every_s"]:
        node.call("POST", f"/v1/lots/{result['id']}/repeat", body={"every_s": every_s})
    _tell(path, said, result, is_told=bool(told))
    return 0


def _tell(path: Path, said: dict[str, Any], result: dict[str, Any], *, is_told: bool) -> None:
    """Print the published offer as the node parsed it, with a hint on how to edit it."""
    from passby.node.i18n.catalogue import catalogue, system_language
    from passby.protocol.i18n import gettext as _
    from passby.protocol.i18n import use_catalogue

    text = (path / "config.toml").read_text("utf-8")
    found = re.search(r'(?m)^language *= *"([^"]+)"', text)
    home = f" --home {path}" if is_told else ""
    change = f"{program()} edit {result['id'][:8]} {{}}{home}"
    with use_catalogue(catalogue(found[1] if found else system_language())):
        lines = [
            _("On offer: {what}.", what=", ".join(said["understood"])),
            *said["notes"],
            f"  {_('to change it')}  {change.format(_('10% cheaper'))}",
        ]
    sys.stdout.write("".join(f"{line}\n" for line in lines))
