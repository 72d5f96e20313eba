"""Detection of a mistyped subcommand, which must not be run as a free-form sentence.

Some group names are ordinary words that can start a sentence: "item arrived", "alert me about
ladders", "community garden needs a spade". The sentence parser finds some meaning in almost any
input, and its last resort is a chat message to the person who wrote last.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

_SYNONYMS: Final = {
    guess: names.split()
    for guesses, names in {
        "run start enable up serve setup init restart": "on resume add",
        "stop disable down": "off pause remove",
        "ls all": "list get",
        "info get view state": "show status list",
        "status": "show list",
        "create new": "add send on",
        "rm del delete drop": "remove cancel",
        "update set change": "edit set",
    }.items()
    for guess in guesses.split()
}
"""Verbs known from other programs, with the subcommands to suggest in order of preference."""
_SERVICE_VERBS: Final = frozenset(
    {"run", "start", "stop", "restart", "enable", "disable", "serve", "setup", "init"}
)
"""Verbs that the sentence parser would apply to the user's listings, whatever the group."""
_SIMILARITY_MIN: Final = 0.65
"""The lowest `difflib` ratio for a suggestion. "pya" and "pay" have 0.67."""


def no_such_command(group: str, word: str, names: Collection[str]) -> UsageError:
    """Return the error for `passby GROUP WORD`, with a suggestion from the subcommands `names`."""
    from difflib import get_close_matches

    synonyms = [name for name in _SYNONYMS.get(word, ()) if name in names]
    likely = synonyms or get_close_matches(word, names, n=1, cutoff=_SIMILARITY_MIN)
    hints = [_("Did you mean {likely}?", likely=f"`passby {group} {name}`") for name in likely[:1]]
    hints.append(_("Run `passby {group} --help` to see its commands.", group=group))
    message = _("No such command: `passby {group} {name}`.", group=group, name=word)
    return UsageError(message, "\n".join(hints))


def is_command_verb(word: str) -> bool:
    """Return whether `word` is a subcommand in many other programs, such as "start"."""
    return word in _SYNONYMS


def is_surely_command(words: Sequence[str], names: Collection[str]) -> bool:
    """Return whether the word after a group's name is meant as a subcommand, not as text."""
    group, word, *rest = words
    if group == "community" and is_command_verb(word):
        return True
    if not rest and word in _SERVICE_VERBS and group != "listing":
        return True
    return any(
        word in _transpositions(name) or (not rest and word in _omissions(name)) for name in names
    )


def may_be_command(words: Sequence[str]) -> bool:
    """Return whether words that start with a group's name have the form of a command line."""
    return len(words) == 2 or is_command_verb(words[1])


def is_fallback(line: Sequence[str]) -> bool:
    """Return whether `line` is what the sentence parser makes of words that it doesn't know."""
    return not line or line[0] in {"say", "answer", "ask"} or "--said" in line


def _transpositions(name: str) -> set[str]:
    pairs = range(len(name) - 1)
    return {name[:at] + name[at + 1] + name[at] + name[at + 2 :] for at in pairs} - {name, "no"}


def _omissions(name: str) -> set[str]:
    return {name[:at] + name[at + 1 :] for at in range(1, len(name) - 1) if len(name) > 3}
