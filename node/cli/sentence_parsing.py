"""Parsing of free-form sentences for the CLI, and the `read` command that shows the result.

A running node parses the sentence, because it knows the names of people and listings. Otherwise the
parser runs in this process, without those names.
"""

from __future__ import annotations

import shlex
import time
from typing import TYPE_CHECKING, Any, NamedTuple

import click

from passby.node.cli.framework import Session, command
from passby.node.cli.resolve_names import choice_lines
from passby.protocol.errors import LocalError, UsageError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

    from passby.node.nlu.parser import KnownHere
    from passby.node.parsing.datetime_grammar import Now


class InterpretedLine(NamedTuple):
    """The result of parsing a sentence: a command line, or a question for the user.

    Args:
        line: the arguments of the intended command, or an empty list if there is none.
        question: the parser's clarifying question, or "".
        is_left: true if the question is about unrecognised words, and false if it is about
            ambiguous ones.
        is_sure: whether `line` can be run. If false, it should only be suggested.
        do: the recognised intent if no command implements it and the sentence is not an ad, else
            "".
        about: the words that the question refers to.
    """

    line: list[str]
    question: str = ""
    is_left: bool = False
    is_sure: bool = True
    do: str = ""
    about: str = ""


def heard_line(
    session: Session, words: Sequence[str], commands: Collection[str]
) -> InterpretedLine:
    """Parse a sentence and return the intended command line or a clarifying question.

    `commands` are the names that count as a command at the start of the sentence.
    """
    parsed = heard(session, words, commands)
    return InterpretedLine(
        parsed.get("line", []),
        parsed.get("question", ""),
        parsed.get("left_over", False),
        parsed.get("sure", True),
        "" if "line" in parsed or parsed.get("is_ad") else parsed.get("do", ""),
        " ".join(parsed.get("about", ())),
    )


def heard(
    session: Session,
    words: Sequence[str],
    commands: Collection[str] = (),
    now: Now | None = None,
    *,
    steps: bool = False,
) -> dict[str, Any]:
    """Parse a sentence and return the result in the format of `POST /v1/read`.

    The node does the parsing if it is running and `now` (the reference time for relative dates) is
    None. Otherwise, or if the request fails, the sentence is parsed in this process. `steps` also
    asks for the sentence's individual actions, which only the node can provide.
    """
    if now is None and session.is_running:
        body: dict[str, Any] = {"words": " ".join(words), "commands": sorted(commands)}
        body |= {"steps": True} if steps else {}
        try:
            response: dict[str, Any] = session.post("/v1/read", body)
        except LocalError:
            pass  # the node is shutting down or is an older version, so parse locally
        else:
            return response
    from passby.node.nlu.dispatch import as_json, meant

    reference_time = now or _now()
    return as_json(meant(words, commands, reference_time, _parser_context(session)))


def choices_of(part: dict[str, Any]) -> list[tuple[str, list[str]]]:
    """Return `(description, command line)` for each meaning of one action in a typed sentence.

    `part` is that action: an element of `steps` in the response of `POST /v1/read`. A meaning
    without a command line gets the words typed for the action instead.
    """
    return [
        (choice["about"], choice["line"] or part["words"].split()) for choice in part["choices"]
    ]


def _now() -> Now:
    from passby.node.parsing.datetime_grammar import Now
    from passby.node.parsing.times import local_zone

    return Now(time.time_ns() // 1_000_000, local_zone())


def _parser_context(session: Session) -> KnownHere:
    """Return the parser's currency and locale context from the settings, or else its defaults."""
    from passby.node.nlu.parser import KnownHere
    from passby.node.parsing.ambiguity import habits_of

    if not (session.path / "config.toml").exists():
        return KnownHere()
    config = session.home.config()
    return KnownHere(config.currency, habits_of(config.language, config.currency))


# `read`: show how a sentence is parsed, without acting on it.


@command(
    "read",
    "passby read sell three folding chairs, 4 euro each",
    "passby read --json buy 2 jars of jam from anna",
)
@click.argument("words", nargs=-1, required=True)
@click.option("--now", metavar="TIME", help="From when to count, as 2026-12-24T18:00.")
def read_command(session: Session, *, words: tuple[str, ...], now: str | None) -> None:
    """Show what passby understands of a sentence. Nothing is done.

    You see what you want to do, and which of your words stand for what. If a word is left over that
    may change something, or a sentence may mean two things, it is a question.
    """
    parsed = heard(
        session, words, now=None if now is None else _parse_reference_time(now), steps=True
    )
    session.out(parsed, lambda: _lines(session, parsed))


def _parse_reference_time(typed: str) -> Now:
    from datetime import datetime

    from passby.node.parsing.datetime_grammar import Now
    from passby.node.parsing.epoch_ms import to_ms
    from passby.node.parsing.times import local_zone

    zone = local_zone()
    try:
        parsed_time = datetime.fromisoformat(typed)
    except ValueError:
        raise UsageError(
            _('"{text}" is not a time.', text=typed), "Write it like 2026-12-24T18:00."
        ) from None
    return Now(to_ms(parsed_time if parsed_time.tzinfo else parsed_time.replace(tzinfo=zone)), zone)


_METADATA_KEYS = frozenset(
    {
        "do",
        "words",
        "unused",
        "line",
        "sure",
        "lot",
        "every_s",
        "notes",
        "understood",
        "steps",
        "besides",
    }
)


def _lines(session: Session, parsed: dict[str, Any]) -> list[str]:
    if parts := parsed.get("steps"):
        return [line for part in parts for line in choice_lines(session, choices_of(part))]
    line = session.line(shlex.join(parsed["line"])) if "line" in parsed else ""
    if "do" not in parsed:
        return [parsed["question"]] if not line else [line]
    values = {key: value for key, value in parsed.items() if key not in _METADATA_KEYS}
    key_width = max(map(len, values), default=0)
    source_words = parsed["words"]
    value_lines = [
        f"  {key:<{key_width}}  {value}"
        + (f'  "{source_words[key]}"' if key in source_words else "")
        for key, value in values.items()
    ]
    if parsed["unused"]:
        value_lines.append(_("Without a meaning here: {words}", words=" ".join(parsed["unused"])))
    return [parsed["do"].replace("_", " "), *value_lines, *([line] if line else [])]
