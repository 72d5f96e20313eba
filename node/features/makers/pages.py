"""What makers say about things at home: recalls first, in words that tell how sure it is."""

from __future__ import annotations

from typing import Any, Final, NamedTuple

from markupsafe import Markup
from starlette.responses import Response

from passby.node.features.items.api import ItemsFeature
from passby.node.features.items.timeline import kept_thing
from passby.node.features.makers.api import MakersFeature
from passby.node.web import formatting
from passby.node.web.request_context import HomeRow, Path, RequestContext, Slots
from passby.protocol.i18n import gettext as _

_SIGNS: Final = {
    "recall": "triangle-alert",
    "take_back": "recycle",
    "part": "puzzle",
    "software": "smartphone",
    "manual": "book-open",
}
_SAFE_LINK: Final = "https://"


class MakerWord(NamedTuple):
    """A notice about one thing.

    Attributes:
        id, maker: hex.
        sign: an icon for its kind.
        title: what kind of notice it is, and whose.
        doubt: why it may not be true of this thing; "" if it is sure.
        link: the maker's page, "" for none.
        answer: what was answered; "" for nothing yet.
        replies: what the maker has said to that.
        is_open: it is a recall that waits for this person.
    """

    id: str
    maker: str
    maker_name: str
    sign: str
    title: str
    text: str
    when: str
    doubt: str
    link: str
    answer: str
    replies: tuple[str, ...]
    takes_answers: bool
    is_recall: bool
    is_open: bool
    is_muted: bool


async def _words(visit: RequestContext, thing: dict[str, Any]) -> Markup:
    """Show what makers say about a thing at home, the most urgent first."""
    told = [
        _word(visit, one, about)
        for one in await _notices(visit, thing["id"])
        for about in one["things"]
        if about["id"] == thing["id"]
    ]
    return visit.piece("maker_words", visit=visit, path=f"/at-home/{thing['id']}", maker_words=told)


async def _notices(visit: RequestContext, thing: str = "") -> list[dict[str, Any]]:
    found: list[dict[str, Any]] = (await visit.node.feature(MakersFeature).notices(thing))[
        "notices"
    ]
    return found


async def _recalled(visit: RequestContext) -> list[HomeRow]:
    """Return the things at home that their makers call back, as long as nobody has answered."""
    found = []
    for notice in await _notices(visit):
        for about in notice["things"]:
            word = _word(visit, notice, about)
            if word.is_open:
                thing = await visit.node.feature(ItemsFeature).get(about["id"])
                view = kept_thing(thing, visit.now_ms, visit.zone)
                heading = _("{maker} recalls: {thing}", maker=word.maker_name, thing=view.name)
                mark, button = _("Your turn"), _("See what to do")
                found.append(HomeRow(mark, heading, word.text, view.path, view.picture, button))
    return found


def _word(visit: RequestContext, notice: dict[str, Any], about: dict[str, Any]) -> MakerWord:
    maker, answer, link = notice["maker_name"], about["answer"], notice["link"] or ""
    titles = {
        "recall": _("{maker} recalls it", maker=maker)
        if about["is_makers_word"]
        else _("{maker} warns of it", maker=maker),
        "take_back": _("{maker} takes it back", maker=maker),
        "part": _("{maker} has a part for it", maker=maker),
        "software": _("{maker} has new software for it", maker=maker),
        "manual": _("{maker} has a manual for it", maker=maker),
    }
    doubt = "" if about["sure"] else _("It may not be about yours: compare the batch and number.")
    if not about["is_makers_word"]:
        doubt = _("Only {maker} says so: nothing proves who made it.", maker=maker)
    is_recall = notice["kind"] == "recall"
    return MakerWord(
        id=notice["id"],
        maker=notice["maker"],
        maker_name=maker,
        sign=_SIGNS.get(notice["kind"], "bell"),
        title=titles.get(notice["kind"], maker),
        text=notice["text"],
        when=formatting.ago(notice["at_ms"], visit.now_ms, visit.zone),
        doubt=doubt,
        link=link if link.startswith(_SAFE_LINK) else "",
        answer=answer["text"] if answer else "",
        replies=tuple(one["text"] for one in answer["replies"]) if answer else (),
        takes_answers=notice["takes_answers"],
        is_recall=is_recall,
        is_open=is_recall and not answer and not notice["muted"],
        is_muted=notice["muted"],
    )


async def answer(visit: RequestContext) -> Response:
    """Answer a maker, who does not learn whose the thing is."""
    notice = visit.form.get("notice", "-")
    body = {"thing": visit.part("id"), "text": visit.form.get("answer", "")}
    await visit.do(visit.node.feature(MakersFeature).answer, notice, **body)
    return visit.go(f"/at-home/{visit.part('id')}?done=answered")


async def mute(visit: RequestContext) -> Response:
    """Hear nothing more of a maker, or hear it again."""
    body = {"maker": visit.form.get("maker", ""), "muted": "again" not in visit.form}
    await visit.do(visit.node.feature(MakersFeature).mute, **body)
    return visit.go(f"/at-home/{visit.part('id')}?done=noted")


PATHS: Final[list[Path]] = [
    ("POST", "/at-home/{id}/answer", answer),
    ("POST", "/at-home/{id}/mute", mute),
]
SLOTS: Final[Slots] = {"home": _recalled, "thing-told": _words}
