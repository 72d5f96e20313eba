"""Which one is meant: what a person types for an offer, a trade or a person becomes its id.

An id goes through as it is. Words go to the node, which decides for all commands in the same way.
If several fit, a terminal asks, and elsewhere the refusal shows a command for each.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterable, Sequence
from typing import Any, Final, NamedTuple

import click

from passby.node.cli.framework import TYPED, Session, clean
from passby.node.nlu.phrase_commands import is_question
from passby.node.parsing.ids import is_id
from passby.protocol.errors import Exit, LocalError, UsageError
from passby.protocol.i18n import gettext as _

_MARKS: Final = frozenset({"--ask", "--said", "--moved", "--lent"})
"""Options that no person types: a command that says which one is meant needs them no more."""
_SHOWN_MAX: Final = 9
"""Choices that a person can look over."""


def which(session: Session, purpose: str, typed: Sequence[str] | str | None) -> str:
    """Return the id of what the words mean.

    Args:
        session: this call.
        purpose: what is to be done with it, as `GET /v1/which` takes it.
        typed: an id, words of a name, or nothing if there is only one.

    Raises:
        RefusedError: nothing is called so.
        UsageError: several are, and nobody can be asked.
    """
    words = [typed] if isinstance(typed, str) else list(typed or ())
    text = " ".join(words).strip()
    if is_id(text):
        return session.identity(text)
    answer = session.get("/v1/which", **{"for": purpose}, words=text)
    found: list[dict[str, Any]] = answer["found"]
    one = found[0] if answer["question"] is None else chosen(session, answer, words)
    return str(one["id"])


class NamedThing(NamedTuple):
    """Something that a sentence begins with.

    Attributes:
        id: what the API takes.
        name: the words that name it.
        rest: what is said about it.
    """

    id: str
    name: list[str]
    rest: list[str]


def thing_in(
    session: Session, purpose: str, typed: Sequence[str], name_max: int = 100
) -> NamedThing:
    """Return what a sentence begins with, "the ladder for 3 euro", and the words behind its name.

    The name is as long as it surely is one, and has at most `name_max` words.
    """
    words = " ".join(typed).split()
    if words and is_id(words[0]):
        return NamedThing(session.identity(words[0]), words[:1], words[1:])
    answer = session.get("/v1/which", **{"for": purpose}, words=" ".join(words), name_max=name_max)
    rest = answer["rest"].split()
    name = words[: len(words) - len(rest)]
    one = answer["found"][0] if answer["question"] is None else chosen(session, answer, name)
    return NamedThing(str(one["id"]), name, rest)


def is_named(session: Session, purpose: str, typed: Sequence[str]) -> bool:
    """Return whether a sentence surely begins with the name of something."""
    try:
        answer = session.get(
            "/v1/which", **{"for": purpose}, words=" ".join(typed), name_max=len(typed)
        )
    except LocalError:
        return False
    return answer["question"] is None or len(answer["found"]) > 1


def can_be_done(session: Session, purpose: str, typed: Sequence[str]) -> bool:
    """Return whether something can be done now with what the words may mean."""
    if len(typed) == 1 and is_id(typed[0]):
        return True
    try:
        answer = session.get("/v1/which", **{"for": purpose}, words=" ".join(typed))
    except LocalError as error:
        if error.exit_code != Exit.REFUSED:
            raise
        return False
    return bool(answer["now"])


def which_person(session: Session, typed: Sequence[str] | str) -> str:
    """Return the key of whom the words mean; the words themselves if they may mean a node."""
    text = typed if isinstance(typed, str) else " ".join(typed)
    if is_id(text) or any(not letter.isalpha() and letter not in " '’-" for letter in text):
        return text
    try:
        return which(session, "person", text)
    except LocalError as error:
        if error.exit_code != Exit.REFUSED:
            raise
        return text  # the command says what else it takes


def chosen(session: Session, answer: dict[str, Any], words: Sequence[str]) -> dict[str, Any]:
    """Return the one that the person chooses.

    Raises:
        UsageError: nobody can be asked.
    """
    found: list[dict[str, Any]] = answer["found"][:_SHOWN_MAX]
    question = clean(answer["question"])
    if not session.can_ask:
        lines = [retyped(session, words, [one["id"][:8]]) for one in found]
        wide = max(map(len, lines))
        shown = [f"{line:<{wide}}  {_said(one)}" for line, one in zip(lines, found, strict=True)]
        raise UsageError(question, "\n".join(shown))
    if len(found) == 1:
        click.confirm(question, abort=True)
        return found[0]
    click.echo(question)
    for number, one in enumerate(found, 1):
        click.echo(f"  {number}  {_said(one)}")
    return found[number_chosen(len(found)) - 1]


def number_chosen(most: int) -> int:
    """Return the number that the person chooses.

    Raises:
        Abort: they choose none, by Enter or "n".
    """
    from passby.node.nlu.reply_words import NO

    question = _("Number; Enter leaves it")
    while True:
        typed: str = click.prompt(question, default="", show_default=False)
        said = typed.strip(" .").casefold()
        if said.isdecimal() and 1 <= int(said) <= most:
            return int(said)
        if not said or said == "n" or said in NO:
            raise click.Abort
        click.echo(_("Type a number from 1 to {most}.", most=most))


def chosen_line(
    session: Session, question: str, found: Sequence[tuple[str, list[str]]]
) -> list[str]:
    """Return which of several command lines the person chooses, each shown with what it is about.

    Raises:
        UsageError: nobody can be asked.
    """
    shown = [(clean(about), line) for about, line in found[:_SHOWN_MAX]]
    if not session.can_ask:
        raise UsageError(question, "\n".join(choice_lines(session, shown)))
    click.echo(question)
    for at, (about, __) in enumerate(shown, 1):
        click.echo(f"  {at}  {about}")
    return shown[number_chosen(len(shown)) - 1][1]


def choice_lines(session: Session, found: Iterable[tuple[str, list[str]]]) -> list[str]:
    """Return command lines to copy, each with what it is about."""
    return [
        session.line(shlex.join(w[:8] if is_id(w) else w for w in line)) + f"  {clean(about)}"
        for about, line in found
    ]


def _said(one: dict[str, Any]) -> str:
    who = f"{_('for' if one['gives'] else 'from')} {one['who']}" if one["who"] else ""
    return clean(", ".join(part for part in (one["name"], who, one["detail"]) if part))


def retyped(session: Session, words: Sequence[str], better: Sequence[str]) -> str:
    """Return the command that was typed, with better words in place of some."""
    ctx = click.get_current_context()
    typed = [word for word in ctx.meta.get(TYPED, ()) if word not in _MARKS]
    for at, one in enumerate(typed):
        is_within = f" {' '.join(words)} " in f" {one} " and one not in words
        if is_within and not one.startswith("-") and " " in one:
            typed[at : at + 1] = one.split()  # the name is a part of what stood in quotes
            break
    for at in range(len(typed)):
        if words and typed[at : at + len(words)] == list(words):
            typed[at : at + len(words)] = better
            break
        if len(words) == 1 and typed[at].endswith(f"={words[0]}"):
            typed[at] = typed[at].removesuffix(words[0]) + " ".join(better)
            break
    else:
        for word in set(words).intersection(typed):
            typed.remove(word)
        typed[:0] = better
    return session.line(shlex.join([*ctx.command_path.split()[1:], *typed]))


# A thing and what is said about it, typed in one go: `ask kommode is it still there`.


_JOINING: Final = frozenset(
    {"a", "about", "an", "at", "for", "from", "in", "my", "of", "on", "over", "regarding", "that"}
    | {"the", "this", "to", "with", "your", "das", "dem", "den", "der", "die", "für", "mein"}
    | {"meine", "meinen", "über", "vom", "von", "wegen", "zu", "zum", "zur", "het", "van", "voor"}
)
"""Words that may stand before the name of a thing or a person."""


class SpokenOf(NamedTuple):
    """What a longer line is about, and what it says.

    Attributes:
        id: of the thing or the trade.
        text: all that was said, without the name at its beginning; empty if that was all.
    """

    id: str
    text: str


def spoken_of(session: Session, purpose: str, typed: Sequence[str]) -> SpokenOf:
    """Return what is meant, and what is said about it.

    Quotes and a colon part the two. Otherwise the thing may be named anywhere.

    Args:
        session: this call.
        purpose: as `which` takes it.
        typed: all words.
    """
    *before, last = typed
    if before and (" " in last or is_id(typed[0])):
        named, text = (before, last) if " " in last else (typed[:1], " ".join(typed[1:]))
        return SpokenOf(which(session, purpose, named), text)
    said = " ".join(typed)
    named_as, colon, text = said.partition(": ")
    if colon:
        return SpokenOf(which(session, purpose, named_as.split()), text.strip())
    from passby.node.api.resolve_matching import Candidate, mentioned, question

    there = [Candidate(**one) for one in _all(session, purpose)]
    found = mentioned(said, there)
    if not found:
        # It may be known by another word, or not be there; the node says which.
        name, *rest = without_joining(said.split())
        if is_question(typed):
            return SpokenOf(_asked_about(session, purpose, [name, *rest]), said)
        return SpokenOf(which(session, purpose, name), " ".join(rest))
    text = behind(said.split(), f"{found[0].name} {found[0].who}")
    if len(found) == 1:
        return SpokenOf(found[0].id, text)
    asked = {"question": question(found, ""), "found": [one._asdict() for one in found]}
    words = typed[: len(typed) - len(text.split())]
    return SpokenOf(str(chosen(session, asked, words)["id"]), text)


def _asked_about(session: Session, purpose: str, said: Sequence[str]) -> str:
    """Return what a question is about whose words are no names here: “Leiter” for a ladder."""
    for word in reversed(said):  # the thing comes last
        name = word.strip(" ,.;:!?")
        if len(name) > _SHORT and can_be_done(session, purpose, [name]):
            return which(session, purpose, name)
    text = " ".join(said)
    raise UsageError(
        _("What do you ask about?"),
        "\n".join(session.line(line) for line in (f"ask LADDER {text}", f"say {text}")),
    )


_SHORT: Final = 3
"""Letters of words that say how things belong together: in, the, can."""


def _all(session: Session, purpose: str) -> list[dict[str, Any]]:
    found: list[dict[str, Any]] = session.get("/v1/which", **{"for": purpose}, words="")["found"]
    return found


def without_joining(words: list[str]) -> list[str]:
    """Return the words from the first one on that may be a name."""
    at = 0
    while at < len(words) - 1 and words[at].casefold() in _JOINING:
        at += 1
    return words[at:]


def behind(words: list[str], name: str) -> str:
    """Return what stands behind a name at the beginning; all of it where no name stands there."""
    from passby.node.api.resolve_matching import plain_words

    named = plain_words(name)
    while words:
        rest = without_joining(words)
        said = plain_words(re.sub(r"['’]s$", "", rest[0]))
        if not said or not all(any(_is_form(word, each) for each in named) for word in said):
            break
        words = rest[1:]
    return " ".join(words).lstrip(",:;- ")


def _is_form(word: str, other: str) -> bool:
    return word.rstrip("se") == other.rstrip("se")
