"""The documented command tree, and the translation between its paths and the internal ones.

Every command has an internal path, such as `wish save`. Its module, the sentence parser and the
JSON of `passby read` use that path. Help, hints and the manual use the documented path, such as
`alert add`. Both can be typed, and they behave alike, because a documented path is replaced with
the internal one before anything else happens.

This module imports no command, so that `passby --help` and each command start quickly.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

from passby.node.cli.command_table import COMMANDS, FURTHER, UNLISTED

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

SECTIONS: Final = {
    "Getting started": {
        "start": "Open the app, setting up and starting your node if needed",
        "init": "Create your keys and settings, without starting the node",
        "up": "Start your node",
        "down": "Stop your node",
        "status": "Show your node's status and what needs your attention",
        "join": "Connect to a neighbour with their invite link or address",
        "invite": "Create an invite link for a neighbour",
    },
    "Everyday commands": {
        "offer": "Sell something",
        "give": "Give something away",
        "lend": "Lend something",
        "request": "Post a wanted ad for something you need",
        "search": "Browse or search the listings near you",
        "buy": "Ask to buy or borrow something that is on offer",
        "accept": "Accept a request for one of your offers",
        "handover": "Hand over an item with the buyer's pickup code",
        "receive": "Confirm that you received an item or a payment",
        "notifications": "Show what has happened since you last checked",
    },
    "Marketplace": {
        "listing": "List, edit, pause, remove, import and export your listings",
        "trade": "Track, negotiate, pay for, cancel and rate trades",
        "message": "Ask about a listing, and read and send messages",
        "alert": "Get notified when something you want is listed",
        "item": "Track what you own: history, warranties, sensors, refills",
        "route": "Save your commute and find wanted items along it",
        "ride": "Offer seats or deliveries, or find pickups for a single trip",
        "maker": "Register products you make, send recalls, offer refills",
    },
    "Network and trust": {
        "neighbour": "List, follow, vouch for and block neighbours",
        "community": "Turn a relay and mailbox for your area on or off, or use one",
        "audit": "Verify a ledger or proof: no tampering, nothing sold twice",
        "ledger": "Inspect, export and prune the ledger, and create proofs",
    },
    "Setup and maintenance": {
        "config": "Change settings, such as your name, places and language",
        "device": "Add or remove devices, back up and restore your data",
        "node": "Show logs and addresses, set up autostart, upgrade",
        "doctor": "Diagnose problems and suggest fixes",
        "completion": "Print a tab completion script for bash, zsh or fish",
        "dev": "Run the demo, the simulator and benchmarks",
    },
}
"""The entries of `passby --help` with their summaries, by section."""

TOP_LEVEL: Final = {
    name: summary for section in SECTIONS.values() for name, summary in section.items()
}

CONTAINERS: Final = {
    "listing": ("passby listing list", "passby listing edit bike --price 40EUR"),
    "message": ("passby message list", 'passby message send Ben "See you at six"'),
    "neighbour": ("passby neighbour list", "passby neighbour block Ben"),
    "node": ("passby node logs -f", "passby node autostart on"),
    "dev": ("passby dev demo", "passby dev read sell my bike for 20 euro"),
}
"""The groups that have no internal path and only collect other commands, with their examples."""

_ITEM_VERBS: Final = (
    "list show add keep note open use measure put take lose find recycle throw-away sold split "
    "merge undo offer give lend link history account scan label import export notices answer mute"
)
_COMMUNITY_VERBS: Final = "on off status open link leave nodes add-node remove-node"

_MOVES: Final = {
    "search": "book",
    "notifications": "news",
    "listing list": "book --own",
    "listing show": "book --show",
    "listing edit": "edit",
    "listing remove": "close",
    "listing pause": "pause",
    "listing resume": "resume",
    "listing repeat": "repeat",
    "listing share": "share",
    "listing favourite": "favourite",
    "listing matches": "matches",
    "listing import": "import",
    "listing export": "export",
    "listing watch": "watch",
    "listing carriers": "carriers",
    "listing stats": "learn",
    "listing report": "report",
    "trade propose": "propose",
    "trade swap": "swap",
    "trade bid": "bid",
    "trade counter": "counter",
    "trade quote": "quote",
    "trade quotes": "quotes",
    "trade reschedule": "later",
    "trade remind": "remind",
    "trade cancel": "cancel",
    "trade pay": "pay",
    "trade refund": "refund",
    "trade return": "return",
    "trade relist": "putback",
    "trade dispute": "dispute",
    "trade rate": "rate",
    "trade owed": "owed",
    "trade totals": "totals",
    "message list": "messages",
    "message send": "say",
    "message reply": "answer",
    "message ask": "ask",
    "message delete": "deletechat",
    "alert": "wish",
    "alert list": "wish list",
    "alert add": "wish save",
    "alert remove": "wish drop",
    "alert reminder": "reminder",
    "alert reminder remove": "reminder drop",
    "item": "thing",
    **{f"item {verb}": f"thing {verb}" for verb in _ITEM_VERBS.split()},
    "item edit": "thing describe",
    "item remove": "thing forget",
    "item repair": "thing mend",
    "item garage": "garage",
    "item garage remove": "garage drop",
    "item refill": "refill",
    "item sensor": "sensor",
    "item rule": "rule",
    "route frequent": "commute",
    "route position": "position",
    "route map": "roadmap",
    "neighbour list": "peers",
    "neighbour show": "reputation",
    "neighbour reviews": "reviews",
    "neighbour follow": "follow",
    "neighbour unfollow": "unfollow",
    "neighbour vouch": "vouch",
    "neighbour block": "block",
    "neighbour unblock": "unblock",
    "neighbour unban": "unban",
    "community": "street",
    **{f"community {verb}": f"street {verb}" for verb in _COMMUNITY_VERBS.split()},
    "community mailbox": "mailbox",
    "community witness": "witness",
    "community host": "host",
    "community board": "board",
    "ledger proof": "proof",
    "ledger erase": "erase",
    "ledger policy": "policy",
    "config place": "place",
    "config notify": "notify",
    "config test-email": "testmail",
    "device remove": "device seal",
    "device phrase": "device words",
    "device repair": "device heal",
    "device backup": "backup",
    "device restore": "restore",
    "device rotate": "trip new",
    "node open": "open",
    "node restart": "_restart",
    "node id": "id",
    "node logs": "logs",
    "node health": "health",
    "node autostart": "autostart",
    "node version": "version",
    "node upgrade": "upgrade",
    "node repair": "repair",
    "node move": "move",
    "node leave": "leave",
    "dev demo": "demo",
    "dev simulate": "simulate",
    "dev bench": "bench",
    "dev read": "read",
}
"""Documented paths and their internal ones, where they differ.

A group that moves into another group takes its subcommands along. A renamed top-level group lists
them, because any other word after its name makes a sentence: "alert me about ladders".
"""

_GUESSES: Final = {
    "listing add": "offer",
    "listing close": "close",
    "listing delete": "close",
    "item gave": "thing gave",
    "alert delete": "wish drop",
    "trade accept": "accept",
    "trade export": "export sales",
    "trade handover": "handover",
    "trade receive": "receive",
    "message show": "messages",
    "notifications list": "news",
    "restart": "_restart",
    "node start": "up",
    "node stop": "down",
    "node up": "up",
    "node down": "down",
    "node status": "status",
    **{
        path.replace("neighbour", "neighbor"): target
        for path, target in _MOVES.items()
        if path.startswith("neighbour ")
    },
}
"""Paths that users may expect in a group. They work, but the help lists each command only once."""

_GROUP_OF_SECTION: Final = {
    "Your node": "node",
    "Neighbours": "neighbour",
    "Devices, backup": "device",
    "Things and wishes": "item",
    "Words and money": "trade",
    "Trades": "trade",
    "Trust and ledger": "ledger",
    "This program": "dev",
}
"""The group that takes a command which these tables do not mention, by its `HelpSection`."""

_Path = tuple[str, ...]


def _paths(table: Mapping[str, str]) -> dict[_Path, _Path]:
    """Split a table's paths into words, leaving out the commands of disabled features."""
    pairs = ((tuple(path.split()), tuple(target.split())) for path, target in table.items())
    return {
        path: target for path, target in pairs if target[0] in COMMANDS or target[0] in UNLISTED
    }


def _default_moves() -> dict[str, str]:
    placed = {*TOP_LEVEL, *(target.split()[0] for target in _MOVES.values())}
    return {
        f"{_GROUP_OF_SECTION[section]} {name}": name
        for section, names in FURTHER.items()
        for name in names
        if name not in placed
    }


MOVED: Final = _paths(_MOVES | _default_moves())
"""The documented path and the internal path of each command for which they differ."""
SUPERSEDED: Final = frozenset({("trade", "dispute")})
"""Paths that still work, but that the help omits because another command does their job."""
_TO_INTERNAL: Final = MOVED | _paths(_GUESSES)
_SHOW_LISTING: Final = ("listing", "show")
_TO_DOCUMENTED: Final = {target: path for path, target in MOVED.items()}
_PATH_WORDS_MAX: Final = 3
_SEARCH: Final = re.compile(
    r"(?:book|search)(?= (?!--(?:own|show)\b)((?=[a-f]*[0-9])[0-9a-f]{6,64}\b)?)"
)
"""Matches a search other than for the user's own listings. Group 1 is a listing's id, if given."""


def _replace_prefix(words: Sequence[str], table: Mapping[_Path, _Path]) -> list[str]:
    """Replace the longest path in `table` that `words` start with.

    A top-level command is not replaced with another if the next word may make it a sentence.
    """
    has_more_words = len(words) > 1 and not words[1].startswith("-")
    for length in range(min(len(words), _PATH_WORDS_MAX), 0, -1):
        replacement = table.get(tuple(words[:length]))
        if replacement and not (length == len(replacement) == 1 and has_more_words):
            return [*replacement, *words[length:]]
    return list(words)


def internal_path(words: Sequence[str]) -> list[str]:
    """Replace a documented path at the start of `words` with the internal one.

    The first word may be in any case. A sentence is returned unchanged.
    """
    lowered = [word.casefold() for word in words[:1]] + list(words[1:])
    replaced = _replace_prefix(lowered, _TO_INTERNAL)
    return list(words) if replaced == lowered else replaced


def documented(line: str) -> str:
    """Return a command line, given without the program name, in its documented spelling."""
    if match := _SEARCH.match(line):
        return (" ".join(_SHOW_LISTING) if match[1] else "search") + line[match.end() :]
    return " ".join(_replace_prefix(line.split(" "), _TO_DOCUMENTED))
