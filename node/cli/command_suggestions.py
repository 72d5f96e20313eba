"""What a whole sentence means that begins with no command, or with one that cannot use it."""

from __future__ import annotations

import shlex
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from passby.node.manifest import manifests
from passby.node.nlu.phrase_matcher import plain
from passby.node.parsing.table_loader import meanings_of, tables
from passby.protocol.errors import Exit, LocalError, UsageError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

    from passby.node.nlu.keyword_intents import KeywordIntent

WORDLESS: Final = frozenset(
    {"leave", "import", "news", "status", "owed", "quotes", "peers", "invite", "notify"}
)
"""Commands that take no sentence."""
VAGUE: Final = frozenset({"want", "my", "no", "change", "stop", "start", "get"})
"""First words that are a command only where the sentence tells of no deed."""
INFORMING: Final = frozenset({"totals", "news", "messages", "owed"})
"""What somebody wants to see who says "show", and finds no goods."""
SENTENCE_MIN: Final = 3
"""Words that make a sentence: fewer are a command with a name."""
TOLD_MIN: Final = 2
"""Telling words of another deed that a refused sentence must have."""


def deed_instead(command: str | None, words: Sequence[str]) -> list[str] | None:
    """Return the line that is meant where a command is none, or cannot use the words.

    Args:
        command: what the line would call; None if it begins with no command.
        words: all that was typed, up to the first option.

    Raises:
        UsageError: it is less sure, or cannot be undone: it has the line to copy.
    """
    said = " ".join(words).split()
    if command not in {None, "book", *WORDLESS} or len(said) < (SENTENCE_MIN if command else 2):
        return None
    near = _nearest(said)
    if near is None or (command == "book" and near.line[0] not in INFORMING):
        return None
    if near.is_sure:
        return near.line
    raise CommandSuggestionError(near.line)


def is_rule(words: Sequence[str], currency: str = "EUR") -> bool:
    """Tell whether a sentence says when to do what: "when the oil runs out, ask for more"."""
    said = " ".join(words)
    if _WHEN.isdisjoint(map(plain, said.split())) and "," not in said:
        return False  # "coffee under 200 g, ask for more" has no need of a "when"
    for manifest in manifests():
        if manifest.parse_rule:
            with suppress(UsageError):
                manifest.parse_rule(said, currency)
                return True
    return False


_WHEN: Final = frozenset({"when", "whenever", "if", "once", "wenn", "sobald", "falls"})


def words_end(args: Sequence[str]) -> int:
    """Return how many words stand before the first option."""
    return next((at for at, word in enumerate(args) if word.startswith("-")), len(args))


def or_list(args: list[str]) -> list[str]:
    """Return what stands behind a group of commands; without any, it is to list what is there."""
    is_named = words_end(args) or {"-h", "--help"}.intersection(args)
    return args if is_named else ["list", *args]


def own_list(line: Sequence[str]) -> list[str] | None:
    """Return the line that shows what somebody has published who types "request list"."""
    command, *words = " ".join(line).casefold().split()
    if command not in _OWN or not words or not _LISTING.issuperset(map(plain, words)):
        return None
    return _OWN[command].split()


_LISTING: Final = frozenset(
    {"list", "ls", "show", "all", "mine", "my", "liste", "alle", "meine", "zeigen", "lijst"}
    | {"mijn", "toon", "tous", "toutes", "lista", "todo", "todos", "todas"}
)


def better_hint(error: LocalError, args: Sequence[str], command: str | None) -> LocalError:
    """Return what to say where a command refuses a sentence that is clearly another deed.

    Args:
        error: the refusal.
        args: all that was typed.
        command: what refused it.
    """
    at = args.index("--home") if "--home" in args else len(args)
    home, typed = args[at : at + 2], [*args[:at], *args[at + 2 :]]
    if isinstance(error, CommandSuggestionError):
        return CommandSuggestionError([*error.line, *home], error.question)
    said = " ".join(typed[: words_end(typed)]).split()
    if command == "rule":
        return error  # it speaks of other deeds by its nature
    has_line = error.hint.startswith("passby ")
    if has_line or error.exit_code not in {Exit.USAGE, Exit.REFUSED} or len(said) <= SENTENCE_MIN:
        return error
    near = _nearest(said)
    if near is None or near.told < TOLD_MIN or near.line[0] == command:
        return error
    return CommandSuggestionError([*near.line, *home])


class OpenSentenceError(UsageError):
    """A sentence leaves something open, which must be said first."""


class CommandSuggestionError(UsageError):
    """A sentence probably means this line, which is there to copy."""

    def __init__(self, line: Sequence[str], question: str = "") -> None:
        hint = _("Say it like 7:30 or 19:30.") if question else f"passby {shlex.join(line)}"
        super().__init__(question or _("Did you mean this?"), hint)
        self.line = line
        self.question = question


def _nearest(said: Sequence[str]) -> KeywordIntent | None:
    # Many words: only when they are needed.
    from passby.node.nlu.keyword_intents import nearest_deed
    from passby.node.nlu.phrase_commands import day_last

    return nearest_deed(day_last(list(said)))


# What people type who do not know the commands yet: other names, near misses, and hints.


_TABLES: Final = tables(__file__)

ALIASES: Final = {
    word: tuple(line.split()) for word, line in meanings_of(_TABLES["aliases"]).items()
}

NO_SENTENCE: Final = frozenset(
    {"mine", "mint", "recall", "ls", "inventory", "belongings", "trades", "scan", "debts"}
)
"""Those of them with which no sentence begins: what stands behind is for the command."""

MEANT: Final = meanings_of(_TABLES["meant"])

SEVERAL: Final = {
    "undo": ("cancel", "close", "resume"),
}
"""Words that mean one of several things."""

OPTIONS: Final = meanings_of(_TABLES["options"])

_OWN: Final = meanings_of(_TABLES["own"])


def no_command(word: str) -> LocalError:
    """Return the error for a command that does not exist, with those that were probably meant."""
    from passby.node.cli import COMMANDS

    meant = [f"`passby {line}`" for line in meant_by(word, COMMANDS)]
    likely = ", ".join(meant[:-1]) + (" or " if meant[1:] else "") + "".join(meant[-1:])
    hint = (
        _("Did you mean {likely}?", likely=likely) if meant else "See all commands: passby --help"
    )
    return LocalError(_("There is no command {word!r}.", word=word), hint, Exit.USAGE)


def meant_by(word: str, commands: Collection[str]) -> list[str]:
    """Return the commands that were probably meant by one that does not exist."""
    import difflib

    plain = word.casefold()
    known = {
        **{one: [one] for one in commands},
        **{one: [" ".join(line)] for one, line in ALIASES.items()},
        **{one: [line] for one, line in MEANT.items()},
        **{one: list(lines) for one, lines in SEVERAL.items()},
    }
    if plain in known:
        return known[plain]
    # Any less alike, and `pause` would be taken for `erase`.
    similar = difflib.get_close_matches(plain, known, n=1, cutoff=0.7)
    return known[similar[0]] if similar else []
