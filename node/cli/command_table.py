"""Every top-level command, with its help section and the module that defines it.

A command NAME is the object `NAME_command` in its module. A module without a dot is in this
package. Nothing here imports those modules, so that `passby --help` and each command start quickly.
"""

from __future__ import annotations

from typing import Final

from passby.node.manifest import manifests

DAILY: Final = {
    "Begin": {"start": "web_ui_launch", "up": "daemon", "status": "daemon"},
    "Offer and find": {
        "offer": "lots",
        "give": "lots",
        "lend": "lots",
        "request": "lots",
        "book": "search_listings",
    },
    "Trade": {
        "buy": "buy",
        "accept": "trade_steps",
        "handover": "trade_steps",
        "receive": "trade_steps",
        "messages": "messages",
    },
}
"""The everyday commands, by help section."""

SUMMARIES: Final = {
    "start": "Start your node and open its pages.",
    "up": "Run your node, until Ctrl-C or `passby down`.",
    "status": "Show how your node is doing, and what waits for you.",
    "offer": "Sell something.",
    "give": "Give something away.",
    "lend": "Lend something.",
    "request": "Ask your neighbours for something you need.",
    "book": "See what is on offer near you, or find something.",
    "buy": "Find something, and ask for it once you have seen the price.",
    "accept": "Say yes to somebody who wants your offer.",
    "handover": "Hand the goods over.",
    "receive": "Confirm that you got the goods, or the money with --money.",
    "messages": "Show your messages, the unread ones first.",
}
"""The first sentence of each everyday command's help. A test keeps the two equal."""

FURTHER: Final = {
    "Your node": {
        "open": "web_ui_launch",
        "down": "daemon",
        "id": "daemon",
        "config": "settings",
        "logs": "logs",
        "place": "named_places",
        "notify": "notifications",
    },
    "Neighbours": {
        "peers": "peers",
        "join": "peers",
        "invite": "peers",
        "follow": "peers",
        "unfollow": "peers",
        "block": "peers",
        "unblock": "peers",
        "unban": "peers",
    },
    "Devices, backup": {"init": "init", "backup": "backup", "restore": "backup"},
    "Things and wishes": {
        "matches": "search_listings",
        "edit": "edit_offers",
        "pause": "edit_offers",
        "resume": "edit_offers",
        "repeat": "edit_offers",
        "share": "edit_offers",
        "close": "lots",
    },
    "Words and money": {
        "news": "notifications",
        "ask": "messages",
        "say": "messages",
        "answer": "reply",
        "bid": "quotes",
        "quote": "quotes",
        "quotes": "quotes",
    },
    "Trades": {
        "propose": "trade_steps",
        "trade": "trades",
        "later": "trade_steps",
        "cancel": "trade_steps",
        "return": "trade_steps",
        "putback": "trade_steps",
        "dispute": "trades",
        "rate": "trades",
    },
    "Trust and ledger": {"vouch": "peers", "reputation": "trades"},
    "This program": {"read": "read_command", "version": "daemon", "health": "daemon"},
}
"""The commands that `passby --help` lists without a summary, including those of features."""

UNLISTED: Final = {
    "name": "settings",
    "move": "settings",
    "hide": "hide",
    "unhide": "hide",
    "remind": "notifications",
    "leave": "backup",
    "counter": "counter",
    "pay": "pay",
    "refund": "pay",
    "swap": "buy",
    "carriers": "search_listings",
}
"""Commands that work but are left out of the help, because others do the same job."""

PREVIEWED: Final = frozenset(
    {"offer", "give", "lend", "request", "swap", "edit", "close", "pause", "resume", "repeat"}
    | {"buy", "bid", "quote", "counter", "accept", "cancel", "later", "handover", "receive"}
    | {"return", "pay", "refund", "dispute", "rate", "propose", "vouch"}
)
"""Commands that publish or commit. Given free text, they show a preview first, unless `--yes`."""


def _add_feature_commands() -> None:
    for manifest in manifests():
        for command in manifest.commands:
            module = f"{manifest.package}.{command.module}"
            if command.section is None:
                UNLISTED[command.name] = module
                continue
            section = list(FURTHER[command.section].items())
            names = list(FURTHER[command.section])
            position = names.index(command.after) + 1 if command.after in names else 0
            section.insert(position, (command.name, module))
            FURTHER[command.section] = dict(section)


_add_feature_commands()

COMMANDS: Final[dict[str, str]] = {
    name: module
    for section in (*DAILY.values(), *FURTHER.values())
    for name, module in section.items()
}
"""Every listed command and its module, in the order of the help."""
