"""User notifications for maker notices: one per notice, however many items it applies to."""

from __future__ import annotations

from collections.abc import Callable
from datetime import datetime
from typing import Final

from passby.node.clock import Clock
from passby.node.features.makers.notice_matching import NoticeMatch
from passby.node.features.makers.owner_answers import GivenAnswer
from passby.node.features.makers.owner_contact import MakerContact
from passby.node.notifications.notice_store import Kind, Notice, NoticeStore, notice_id, shortened
from passby.node.parsing.times import local_zone
from passby.protocol.i18n import Catalogue, use_catalogue
from passby.protocol.i18n import gettext as _
from passby.protocol.maker_notice import (
    MakerNotice,
    NoticeFit,
    NoticeKind,
)

_NOTIFICATION_TEXTS: Final[dict[NoticeKind, Callable[..., str]]] = {
    NoticeKind.RECALL: lambda **told: _("{who} has recalled {thing}: {text}", **told),
    NoticeKind.TAKE_BACK: lambda **told: _("{who} offers to take back {thing}: {text}", **told),
    NoticeKind.PART: lambda **told: _("{who} has a spare part for {thing}: {text}", **told),
    NoticeKind.SOFTWARE: lambda **told: _("{who} has new software for {thing}: {text}", **told),
    NoticeKind.MANUAL: lambda **told: _("{who} has instructions for {thing}: {text}", **told),
}

THINGS_NOTICED_MAX: Final = 100
"""Maximum number of items per maker notice that are recorded as already notified.

A shop with more affected items still gets only one notification.
"""


def tell_of_makers(
    makers: MakerContact, book: NoticeStore, clock: Clock, language: Catalogue | None = None
) -> None:
    """Register callbacks that notify the user of matching notices and of makers' replies.

    The notifications are translated into `language` and added to the store `book`.
    """

    def on_concern(concern: NoticeMatch) -> None:
        with use_catalogue(language):
            tell_concern(book, concern, clock())

    def on_reply(notice: bytes, answer: GivenAnswer) -> None:
        with use_catalogue(language):
            tell_reply(book, makers, notice, answer)

    makers.concerned.on_concerned(on_concern)
    makers.answers.on_reply(on_reply)


def tell_concern(book: NoticeStore, concern: NoticeMatch, now_ms: int) -> None:
    """Add a user notification for a maker notice that applies to the user's items.

    Items that an earlier notification covered are skipped, so the user is notified again only for
    items added since. Only the first `THINGS_NOTICED_MAX` affected items are considered.
    """
    notice, content = concern.notice, concern.notice.said
    if content.refill is not None:
        return  # the refills feature sends its own notification
    affected = list(concern.things.values())[:THINGS_NOTICED_MAX]
    unreported = [
        (item_label, fit)
        for item_label, fit in affected
        if not book.knows(_notification_id(notice.id, item_label.id))
    ]
    if not unreported:
        return
    unreported.sort(key=lambda pair: not (pair[0].life.product and pair[0].life.product.maker))
    (first, fit), product = unreported[0], unreported[0][0].life.product
    item_label = product.name if product else "?"
    if len(unreported) > 1:
        item_label = _("{thing} and {number} more", thing=item_label, number=len(unreported) - 1)
    if fit is NoticeFit.MAYBE:
        item_label = _("{thing} (if it is {which})", thing=item_label, which=which_ones(content))
    sender = content.maker
    if product is None or product.maker not in notice.makers:
        sender = _("{who} (may not be the real maker)", who=sender)
    text = shortened(
        _NOTIFICATION_TEXTS[content.kind](who=sender, thing=item_label, text=content.text)
    )
    kind: Kind = "recall" if content.kind is NoticeKind.RECALL else "maker"
    ids = [_notification_id(notice.id, item.id) for item, _ in unreported]
    book.add(
        Notice(ids[0], kind, text, now_ms, who=notice.author.hex(), thing=first.id.hex()), ids[1:]
    )


def tell_reply(book: NoticeStore, makers: MakerContact, notice: bytes, answer: GivenAnswer) -> None:
    """Notify the user of a maker's latest reply to the user's answer to a maker notice."""
    stored_notice, reply = makers.notices.get(notice), answer.replies[-1]
    maker_name = "?" if stored_notice is None else stored_notice.said.maker
    text = shortened(_("{who} replied: {text}", who=maker_name, text=reply.text))
    author = "" if stored_notice is None else stored_notice.author.hex()
    notification_id = notice_id("reply", reply.id)
    book.add(
        Notice(notification_id, "maker", text, reply.at_ms, who=author, thing=answer.thing.hex())
    )


def which_ones(said: MakerNotice) -> str:
    """Describe which items a maker notice affects: batch, serial numbers, dates and age."""
    parts = []
    if said.batch is not None:
        parts.append(_("from batch {batch}", batch=said.batch))
    if said.serials is not None:
        first, last = said.serials
        parts.append(_("numbered {first} to {last}", first=first, last=last))
    if said.made_ms is not None:
        first, last = map(_format_date, said.made_ms)
        parts.append(_("made between {first} and {last}", first=first, last=last))
    if said.older_than_s is not None:
        parts.append(_("older than {days} days", days=said.older_than_s // 86_400))
    return ", ".join(parts)


def _format_date(at_ms: int) -> str:
    return f"{datetime.fromtimestamp(at_ms / 1000, local_zone()):%Y-%m-%d}"


def _notification_id(notice: bytes, thing: bytes) -> str:
    return notice_id("maker", notice, thing)
