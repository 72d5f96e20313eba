"""Web UI for maker notices about the user's items: display, answering and muting.

Recalls come first, and each notice says how certain it is that it applies to the item.
"""

from __future__ import annotations

from typing import Final, NamedTuple

from markupsafe import Markup
from starlette.responses import Response

from passby.node.features.items.api import ItemsFeature
from passby.node.features.items.responses import ItemJson
from passby.node.features.items.timeline import kept_thing
from passby.node.features.makers import product_pages
from passby.node.features.makers.api import MakersFeature
from passby.node.features.makers.responses import AffectedItemJson, MakerNoticeJson
from passby.node.web import formatting
from passby.node.web.home_page_rows import HomeRow
from passby.node.web.request_context import Path, RequestContext, Slots
from passby.protocol.i18n import gettext as _

_ICONS: Final = {
    "recall": "triangle-alert",
    "take_back": "recycle",
    "part": "puzzle",
    "software": "smartphone",
    "manual": "book-open",
}
_SAFE_LINK: Final = "https://"


class MakerNoticeView(NamedTuple):
    """View model of one maker notice for one item.

    Attributes:
        id, maker: the notice ID and the maker's public key, in hex.
        sign: the name of the icon for the kind of notice.
        title: a heading that names the maker and the kind of notice.
        doubt: why the notice may not apply to this item, or "" if it certainly does.
        link: the maker's HTTPS link, or "" if there is none.
        answer: the user's answer, or "" if the user has not answered yet.
        replies: the maker's replies to that answer.
        is_open: whether this is a recall that the user has neither answered nor muted.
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


async def _render_notices(visit: RequestContext, thing: ItemJson) -> Markup:
    """Render the maker notices for the page of an inventory item, most urgent first."""
    views = [
        _word(visit, notice, item)
        for notice in await _notices(visit, thing["id"])
        for item in notice["things"]
        if item["id"] == thing["id"] and (notice["muted"] or not notice["refill"])
    ]
    return visit.piece(
        "maker_words", visit=visit, path=f"/at-home/{thing['id']}", maker_words=views
    )


async def _notices(visit: RequestContext, thing: str = "") -> list[MakerNoticeJson]:
    return (await visit.node.feature(MakersFeature).notices(thing))["notices"]


async def _open_recall_rows(visit: RequestContext) -> list[HomeRow]:
    """Return a home page row for each item with a recall that is not answered or muted."""
    rows = []
    for notice in await _notices(visit):
        for item in notice["things"]:
            notice_view = _word(visit, notice, item)
            if notice_view.is_open:
                thing = await visit.node.feature(ItemsFeature).get(item["id"])
                view = kept_thing(thing, visit.now_ms, visit.zone)
                heading = _(
                    "Recall from {maker}: {thing}", maker=notice_view.maker_name, thing=view.name
                )
                mark, button = _("Your turn"), _("View details")
                rows.append(
                    HomeRow(mark, heading, notice_view.text, view.path, view.picture, button)
                )
    return rows


def _word(
    visit: RequestContext, notice: MakerNoticeJson, about: AffectedItemJson
) -> MakerNoticeView:
    maker, answer, link = notice["maker_name"], about["answer"], notice["link"] or ""
    titles = {
        "recall": _("Recalled by {maker}", maker=maker)
        if about["is_makers_word"]
        else _("Warning from {maker}", maker=maker),
        "take_back": _("{maker} offers to take this item back", maker=maker),
        "part": _("Spare part from {maker}", maker=maker),
        "software": _("Software update from {maker}", maker=maker),
        "manual": _("User manual from {maker}", maker=maker),
    }
    doubt = (
        ""
        if about["sure"]
        else _("Your item may not be affected. Check its batch and serial number.")
    )
    if not about["is_makers_word"]:
        doubt = _("We couldn't verify that {maker} made this item.", maker=maker)
    is_recall = notice["kind"] == "recall"
    return MakerNoticeView(
        id=notice["id"],
        maker=notice["maker"],
        maker_name=maker,
        sign=_ICONS.get(notice["kind"], "bell"),
        title=titles.get(notice["kind"], maker),
        text=notice["text"],
        when=formatting.ago(notice["at_ms"], visit.now_ms, visit.zone),
        doubt=doubt,
        link=link if link.startswith(_SAFE_LINK) else "",
        answer=answer["text"] if answer else "",
        replies=tuple(reply["text"] for reply in answer["replies"]) if answer else (),
        takes_answers=notice["takes_answers"],
        is_recall=is_recall,
        is_open=is_recall and not answer and not notice["muted"],
        is_muted=notice["muted"],
    )


async def answer(visit: RequestContext) -> Response:
    """Handle the form that sends an anonymous answer to a maker notice."""
    notice = visit.form.get("notice", "-")
    body = {"thing": visit.part("id"), "text": visit.form.get("answer", "")}
    await visit.do(visit.node.feature(MakersFeature).answer, notice, **body)
    return visit.redirect(f"/at-home/{visit.part('id')}?done=answered")


async def mute(visit: RequestContext) -> Response:
    """Handle the form that mutes or unmutes a maker."""
    body = {"maker": visit.form.get("maker", ""), "muted": "again" not in visit.form}
    await visit.do(visit.node.feature(MakersFeature).mute, **body)
    return visit.redirect(f"/at-home/{visit.part('id')}?done=noted")


PATHS: Final[list[Path]] = [
    ("POST", "/at-home/{id}/answer", answer),
    ("POST", "/at-home/{id}/mute", mute),
    *product_pages.PATHS,
]
SLOTS: Final[Slots] = {
    "home": _open_recall_rows,
    "thing-told": _render_notices,
    "things": product_pages.link,
}
