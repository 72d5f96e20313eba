"""The result of interpreting a sentence, and its JSON form."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, NamedTuple

from passby.node.nlu.parse_result import Question, ReadSentence
from passby.protocol.errors import UsageError

if TYPE_CHECKING:
    from collections.abc import Callable

    from passby.node.nlu.listing import Listing


class ResolvedAction(NamedTuple):
    """The context-free interpretation of a sentence: a command line, a question or both.

    Args:
        line: the command's arguments. Empty if the sentence yields no command.
        question: the parser's clarifying question, if it has one.
        reading: the parser's result, if it is available.
        is_sure: the command can run immediately. If false, it is only suggested, for example
            because it is irreversible.
        step: the parser's command line, if `line` comes from a phrase pattern and differs from it.
        listings: the offers or the request that the sentence publishes.
    """

    line: tuple[str, ...] = ()
    question: Question | None = None
    reading: ReadSentence | None = None
    is_sure: bool = True
    step: tuple[str, ...] = ()
    listings: tuple[Listing, ...] = ()


def as_json(
    found: ResolvedAction, listing_json: Callable[[Listing], dict[str, Any]] | None = None
) -> dict[str, Any]:
    """Return the interpretation of a typed sentence as JSON, for the API and `--json` output.

    `listing_json` adds the fields of a listing, such as `lot`. If a sentence has several listings,
    those after the first are under `more`.
    """
    result: dict[str, Any] = {}
    if found.listings and listing_json is not None:
        try:
            result, *more = map(listing_json, found.listings)
        except UsageError as error:  # such as an unknown place
            found = found._replace(reading=None, question=Question.of_error(error))
        else:
            result |= {"more": more} if more else {}
    if found.reading is not None:
        result |= found.reading.as_json() | ({"is_ad": True} if found.reading.is_ad else {})
    elif found.question is not None:
        result = found.question.as_json()
    if found.line:
        result |= {"line": list(found.line), "sure": found.is_sure}
    if found.step:
        result["step"] = list(found.step)
    return result
