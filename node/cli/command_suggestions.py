"""Command aliases, and "did you mean" suggestions for input that no command can handle.

Suggestions come from two sources. A sentence is matched against the keyword intents in
`node/nlu/keyword_intents.py`. A single unknown word is looked up in the tables in
`command_suggestions.txt`, with fuzzy matching for typos.
"""

from __future__ import annotations

import shlex
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from passby.node.cli.command_tree import TOP_LEVEL, documented
from passby.node.manifest import manifests
from passby.node.parsing.word_table_loader import meanings_of, tables
from passby.protocol.errors import Exit, LocalError, UsageError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

    from passby.node.nlu.keyword_intents import KeywordIntent

WORDLESS: Final = frozenset(
    {"leave", "import", "news", "status", "owed", "quotes", "peers", "invite", "notify"}
)
"""Commands that take no free-form sentence, so a sentence after one may mean another command."""
VAGUE: Final = frozenset({"want", "my", "no", "change", "stop", "start", "get"})
"""Ambiguous first words, which count as a command or alias only if no other intent fits."""
INFORMING: Final = frozenset({"totals", "news", "messages", "owed"})
"""Read-only commands that can replace a `book` search when a sentence matches their intent."""
SENTENCE_MIN: Final = 3
"""Minimum number of words, including the command, for a command to be read as a sentence.

Shorter input is treated as a command followed by a name. Input without a command needs only two
words.
"""
TOLD_MIN: Final = 2
"""Minimum number of required keywords in an intent for it to be suggested after an error."""


def deed_instead(command: str | None, words: Sequence[str]) -> list[str] | None:
    """Guess the intended command line from a typed sentence's keywords, or return None.

    Guessing applies only if the sentence has no command, is a search of listings (`passby search`),
    or begins with a command in `WORDLESS`.

    Args:
        command: the command that the sentence would otherwise run, or None if there is none.
        words: the typed arguments up to the first option.

    Raises:
        CommandSuggestionError: the guess is uncertain or its action cannot be undone. The hint
            contains the suggested command line.
    """
    tokens = " ".join(words).split()
    if command not in {None, "book", *WORDLESS} or len(tokens) < (SENTENCE_MIN if command else 2):
        return None
    intent = _nearest_intent(tokens)
    if intent is None or (command == "book" and intent.line[0] not in INFORMING):
        return None
    if intent.is_sure:
        return intent.line
    raise CommandSuggestionError(intent.line)


def _plain(word: str) -> str:
    from passby.node.nlu.phrase_matcher import plain  # loads the tokenizer

    return plain(word)


def is_rule(words: Sequence[str], currency: str = "EUR") -> bool:
    """Return whether a sentence is an automation rule, like "when the oil runs out, buy more"."""
    sentence = " ".join(words)
    if _CONDITION_WORDS.isdisjoint(map(_plain, sentence.split())) and "," not in sentence:
        return False  # a comma can replace "when": "coffee under 200 g, ask for more"
    for manifest in manifests():
        if manifest.parse_rule:
            with suppress(UsageError):
                manifest.parse_rule(sentence, currency)
                return True
    return False


_CONDITION_WORDS: Final = frozenset({"when", "whenever", "if", "once", "wenn", "sobald", "falls"})


def words_end(args: Sequence[str]) -> int:
    """Return the index of the first argument that starts with "-", or `len(args)` if none."""
    return next((index for index, word in enumerate(args) if word.startswith("-")), len(args))


def describes_route(args: Sequence[str]) -> bool:
    """Return whether a command's arguments name a destination, in words or with `--to`."""
    words = " ".join(args[: words_end(args)]).casefold().split()
    has_option = any(word.partition("=")[0] == "--to" for word in args)
    return has_option or not {"to", "nach", "zur", "zum"}.isdisjoint(words)


def or_list(args: list[str]) -> list[str]:
    """Prepend "list" to a group's arguments if they are empty or start with an option.

    Arguments that contain `-h` or `--help` are returned unchanged.
    """
    has_subcommand = words_end(args) or {"-h", "--help"}.intersection(args)
    return args if has_subcommand else ["list", *args]


def own_list(line: Sequence[str]) -> list[str] | None:
    """Translate input like "request list" into the command that lists the user's own listings.

    Returns None unless `line` is a publishing command followed only by words such as "list" or
    "my".
    """
    command, *words = " ".join(line).casefold().split()
    if (
        command not in _OWN_LIST_COMMANDS
        or not words
        or not _LIST_WORDS.issuperset(map(_plain, words))
    ):
        return None
    return _OWN_LIST_COMMANDS[command].split()


_LIST_WORDS: Final = frozenset(
    {"list", "ls", "show", "all", "mine", "my", "liste", "alle", "meine", "zeigen", "lijst"}
    | {"mijn", "toon", "tous", "toutes", "lista", "todo", "todos", "todas"}
)


def better_hint(error: LocalError, args: Sequence[str], command: str | None) -> LocalError:
    """Replace a command's error with a suggestion if the sentence clearly means another command.

    Only a usage error or a refusal is replaced, and only if the sentence has more than
    `SENTENCE_MIN` words, the command is not `rule` and the hint does not already start with a
    `passby` command. An error that is already a suggestion gets the typed `--home` option appended.
    In all other cases `error` is returned unchanged.

    Args:
        error: the error that the command raised.
        args: all command-line arguments.
        command: the name of the command that failed, or None if unknown.
    """
    home_index = args.index("--home") if "--home" in args else len(args)
    home_args, typed = (
        args[home_index : home_index + 2],
        [*args[:home_index], *args[home_index + 2 :]],
    )
    if isinstance(error, CommandSuggestionError):
        return CommandSuggestionError(
            [*error.line, *home_args], error.question, error.other and [*error.other, *home_args]
        )
    tokens = " ".join(typed[: words_end(typed)]).split()
    if command == "rule":
        return error  # a rule's text naturally mentions other actions
    suggests_command = error.hint.startswith("passby ")
    if (
        suggests_command
        or error.exit_code not in {Exit.USAGE, Exit.REFUSED}
        or len(tokens) <= SENTENCE_MIN
    ):
        return error
    intent = _nearest_intent(tokens)
    if intent is None or intent.told < TOLD_MIN or intent.line[0] == command:
        return error
    return CommandSuggestionError([*intent.line, *home_args])


class OpenSentenceError(UsageError):
    """A typed sentence is too ambiguous or incomplete to run, and the user must rephrase it."""


class CommandSuggestionError(UsageError):
    """A typed sentence probably means the command `line`, which the error's hint suggests.

    If `question` is set, the sentence contains an ambiguous time of day. The error then shows that
    question, and its hint explains how to write the time. `other` is a second possible meaning.
    """

    def __init__(self, line: Sequence[str], question: str = "", other: Sequence[str] = ()) -> None:
        lines = "\n".join(f"passby {documented(shlex.join(one))}" for one in (line, other) if one)
        message = _("Which of these did you mean?") if other else _("Did you mean this?")
        super().__init__(
            question or message, _("Enter a time such as 7:30 or 19:30.") if question else lines
        )
        self.other = other
        self.line = line
        self.question = question


def _nearest_intent(tokens: Sequence[str]) -> KeywordIntent | None:
    # Imported lazily because these modules load large word lists.
    from passby.node.nlu.keyword_intents import nearest_deed
    from passby.node.nlu.phrase_commands import day_last

    return nearest_deed(day_last(list(tokens)))


# Aliases, likely misnomers and typo suggestions, for users who do not know the commands yet.


_TABLES: Final = tables(__file__)

ALIASES: Final = {
    word: tuple(line.split()) for word, line in meanings_of(_TABLES["aliases"]).items()
}

NO_SENTENCE: Final = frozenset(
    {"mine", "mint", "recall", "ls", "inventory", "belongings", "trades", "scan", "debts"}
    | {"routes", "commutes", "routen", "warranties", "garantien"}
)
"""Aliases whose arguments go straight to their command and are never parsed as a sentence."""

MEANT: Final = meanings_of(_TABLES["meant"])

SEVERAL: Final = {
    "undo": ("cancel", "close", "resume"),
    "serve": ("up", "street"),
    "server": ("up", "street"),
}
"""Words that could mean several commands, mapped to the commands to suggest."""

OPTIONS: Final = meanings_of(_TABLES["options"])

_OWN_LIST_COMMANDS: Final = meanings_of(_TABLES["own"])


def no_command(word: str) -> LocalError:
    """Return the usage error for an unknown command, with any "Did you mean" suggestions."""
    from passby.node.cli import COMMANDS

    suggestions = [
        f"`passby {documented(line)}`" for line in meant_by(word, [*COMMANDS, *TOP_LEVEL])
    ]
    alternatives = (
        ", ".join(suggestions[:-1])
        + (" or " if suggestions[1:] else "")
        + "".join(suggestions[-1:])
    )
    hint = (
        _("Did you mean {likely}?", likely=alternatives)
        if suggestions
        else "See all commands: passby --help"
    )
    return LocalError(_("Unknown command {word!r}.", word=word), hint, Exit.USAGE)


def meant_by(word: str, commands: Collection[str]) -> list[str]:
    """Return the commands to suggest for an unknown command name, or an empty list.

    `word` is looked up among `commands`, their aliases and commonly guessed names, first exactly
    and then by fuzzy matching.
    """
    import difflib

    plain = word.casefold()
    suggestions_by_word = {
        **{name: [name] for name in commands},
        **{name: [" ".join(line)] for name, line in ALIASES.items()},
        **{name: [line] for name, line in MEANT.items()},
        **{name: list(lines) for name, lines in SEVERAL.items()},
    }
    if plain in suggestions_by_word:
        return suggestions_by_word[plain]
    # With a lower cutoff, "erase" would match `pause`.
    similar = difflib.get_close_matches(plain, suggestions_by_word, n=1, cutoff=0.7)
    return suggestions_by_word[similar[0]] if similar else []
