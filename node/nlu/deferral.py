"""Detects a future time in a command that would run now, as in "remove the bike on friday"."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from passby.node.nlu.keyword_intents import times_in
from passby.node.nlu.phrase_matcher import plain
from passby.node.nlu.time_slots import when
from passby.node.parsing.calendar_words import AT
from passby.node.parsing.epoch_ms import from_ms
from passby.node.parsing.word_table_loader import words as listed

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from passby.node.parsing.datetime_grammar import Now

_IMMEDIATE: Final = listed("close refund resume move")
"""Commands that take effect immediately and cannot be scheduled."""


def line_for_then(line: Sequence[str], said: Sequence[str], now: Now) -> list[str] | None:
    """Return a command to suggest if an immediate command was given a future time.

    If the time is unambiguous, `close` becomes `edit ... until` and `resume` becomes `pause ...
    until`. Otherwise the result is the same command without the time, to be run again on that day.
    Returns None if the command is not an immediate one, the sentence names no future time, or the
    sentence reports a past event.

    Args:
        line: the command that would run.
        said: the words of the sentence.
        now: the current time.
    """
    # "sold the bike on friday"
    is_past_event = "--ask" in line and plain(said[0]) not in _REMOVAL_VERBS
    if not line or line[0] not in _IMMEDIATE or is_past_event:
        return None
    time_words, moment = _future_time(said, now)
    if not time_words:
        return None
    rest = _without([word for word in line[1:] if word != "--ask"], time_words)
    if line[0] in _LATER and moment:
        return [
            _LATER[line[0]],
            *rest,
            f"--until={moment}",
        ]
    return [line[0], *rest]


_REMOVAL_VERBS: Final = listed("take pull withdraw nimm haal")
_LATER: Final = {"close": "edit", "resume": "pause"}


def _future_time(tokens: Sequence[str], now: Now) -> tuple[Sequence[str], str]:
    """Return the words of the first future or ambiguous time, and that time in ISO form.

    The time has a space instead of "T", and can be empty if it is ambiguous. Returns `((), "")` if
    there is no such time.
    """
    present = from_ms(now.ms, now.tz).isoformat()
    for start, end in _time_ranges(tokens):
        parsed = when(" ".join(tokens[start:end]).rstrip(",.;!?"), now)
        if parsed is None:
            continue
        moment = str(next((parsed.fields[key] for key in _TIME_FIELDS if key in parsed.fields), ""))
        if parsed.doubt or moment > present[: len(moment)]:
            return tokens[start:end], moment.replace("T", " ")
    return (), ""


_TIME_FIELDS: Final = ("at", "from", "until")


def _time_ranges(tokens: Sequence[str]) -> Iterator[tuple[int, int]]:
    """Yield the index ranges of possible time expressions.

    First come the runs of time words, then the rest of the sentence from each "at", starting with
    the last.
    """
    yield from times_in(tokens)
    for start in range(len(tokens) - 1, 0, -1):
        if tokens[start].casefold() in AT:
            yield start, len(tokens)


def _without(line: Sequence[str], removed: Sequence[str]) -> list[str]:
    """Return `line` without the first occurrence of the given run of words, if any."""
    for index in range(len(line)):
        if list(line[index : index + len(removed)]) == list(removed):
            return [*line[:index], *line[index + len(removed) :]]
    return list(line)
