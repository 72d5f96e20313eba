"""What holds for the forms of every page.

Who may not send a form does not see it. What was refused stands in the form, with all that was
typed there. Both are done to the finished page, so that no template can forget them. Its markup is
ours alone: attributes stand in double quotes, and whatever people wrote is escaped.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from html import unescape
from typing import Any, Final

import msgspec
from markupsafe import escape

from passby.node.api.terms_snapshot import seen_in_lot, seen_in_trade
from passby.node.market.listing import ListingPrice, ListingWindow
from passby.node.parsing.json_value import Json
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

_FORM: Final = re.compile(r"<form\b.*?</form>", re.DOTALL)
_BUTTON: Final = re.compile(r"<button\b.*?</button>", re.DOTALL)
_LINK: Final = re.compile(r'<a\b[^>]*? href="(/[^"]*)".*?</a>', re.DOTALL)
_EMPTY: Final = re.compile(
    r"<(li|p|ul)\b[^>]*>\s*(?:<svg\b(?:(?!</svg>).)*</svg>\s*<span>\s*</span>\s*)?</\1>"
)
"""Also a line of which only the icon is left."""
_FOLDED_NOTHING: Final = re.compile(
    r"<details\b[^>]*>\s*<summary\b(?:(?!</summary>).)*</summary>(?:\s|</?div\b[^>]*>)*</details>",
    re.DOTALL,
)
_INPUT: Final = re.compile(r"<input\b[^>]*>")
_TEXTAREA: Final = re.compile(r"(<textarea\b[^>]*>)[^<]*")
_SELECT: Final = re.compile(r"<select\b.*?</select>", re.DOTALL)
_OPTION: Final = re.compile(r"<option\b[^>]*>")
_DETAILS: Final = re.compile(r"<details\b.*?</details>", re.DOTALL)
_MAIN: Final = '<main id="content">'
_TICKED: Final = frozenset({"checkbox", "radio"})
_NOT_TYPED: Final = frozenset({"hidden", "file"})


def without_forbidden(page: str, may: Callable[[str, str], bool]) -> str:
    """Return a page without the forms, buttons and links that its visitor may not use.

    Args:
        page: HTML.
        may: tells whether the visitor may send a method of HTTP to a path.
    """

    def form(found: re.Match[str]) -> str:
        text = found[0]
        method, own = (_of(text, "method") or "get").upper(), _of(text, "action") or ""
        buttons = _BUTTON.findall(text)
        refused = [
            one for one in buttons if not may(method, _path(_of(one, "formaction") or own or "/"))
        ]
        if len(refused) == len(buttons):
            return ""
        for button in refused:
            text = text.replace(button, "")
        return text

    def link(found: re.Match[str]) -> str:
        return found[0] if may("GET", _path(unescape(found[1]))) else ""

    return _FOLDED_NOTHING.sub("", _EMPTY.sub("", _LINK.sub(link, _FORM.sub(form, page))))


def typed_again(page: str, path: str, typed: Mapping[str, str], refusal: str) -> str:
    """Return a page with a refusal in the form that was refused, and there all that was typed.

    Args:
        page: HTML.
        path: to which the form was sent. If none on the page goes there, the refusal stands first.
        typed: the form's fields.
        refusal: HTML.
    """
    forms = [one for one in _FORM.finditer(page) if path in _goes_to(one[0])]
    if not forms:
        return page.replace(_MAIN, _MAIN + refusal, 1)
    # Several may go to one path: the one that could have sent most of this. What it has itself, in
    # a button or a hidden field, tells more than a field into which anything can be typed.
    named = {name: f' name="{name}"' for name in typed}
    sent = max(
        forms,
        key=lambda form: sum(
            2 * (f'{mark} value="{escape(typed[name])}"' in form[0])
            + (mark in _BUTTON.sub("", form[0]))
            for name, mark in named.items()
        ),
    )
    begin, _, fields = sent[0].partition(">")
    fields = _DETAILS.sub(lambda one: _opened_if_typed(one[0], typed), _filled(fields, typed))
    return f"{_opened(page[: sent.start()])}{begin}>{refusal}{fields}{page[sent.end() :]}"


def _of(tag: str, name: str) -> str | None:
    """Return an attribute of the tag with which a text begins; None if it has none of this name."""
    found = re.match(rf'<[^>]*? {name}(?:="([^"]*)"|(?=[ >]))', tag)
    return None if found is None else unescape(found[1] or "")


def _path(address: str) -> str:
    return re.split("[?#]", address, maxsplit=1)[0]


def _goes_to(form: str) -> set[str]:
    """Return the paths to which the buttons of a form send it."""
    own = _of(form, "action") or ""
    return {_path(_of(button, "formaction") or own) for button in _BUTTON.findall(form)}


def _filled(fields: str, typed: Mapping[str, str]) -> str:
    """Return the fields of a form as somebody had filled them."""

    def field(found: re.Match[str]) -> str:
        tag = found[0]
        name, kind = _of(tag, "name") or "", _of(tag, "type") or "text"
        if kind in _TICKED:
            is_on = (_of(tag, "value") or "on") in typed.get(name, "").split()
            return _with(tag, "checked", is_on=is_on)
        if kind in _NOT_TYPED or name not in typed:
            return tag
        return re.sub(r' value="[^"]*"|>$', "", tag) + f' value="{escape(typed[name])}">'

    def text(found: re.Match[str]) -> str:
        name = _of(found[1], "name") or ""
        return f"{found[1]}\n{escape(typed[name])}" if name in typed else found[0]

    def choice(found: re.Match[str]) -> str:
        chosen = typed.get(_of(found[0], "name") or "")
        if chosen is None:
            return found[0]
        return _OPTION.sub(
            lambda one: _with(one[0], "selected", is_on=_of(one[0], "value") == chosen), found[0]
        )

    return _SELECT.sub(choice, _TEXTAREA.sub(text, _INPUT.sub(field, fields)))


def _with(tag: str, mark: str, *, is_on: bool) -> str:
    """Return a tag with or without an attribute that has no value."""
    plain = re.sub(rf" {mark}(?=[ >])", "", tag)
    return f"{plain[:-1]} {mark}>" if is_on else plain


def _opened(before: str) -> str:
    """Return what stands before a form, with all open that the form stands in."""
    around: list[int] = []
    for one in re.finditer(r"<(/?)details\b", before):
        if one[1]:
            around.pop()
        else:
            around.append(one.end())
    for end in reversed(around):
        if _of(before[end - len("<details") :], "open") is None:
            before = f"{before[:end]} open{before[end:]}"
    return before


def _opened_if_typed(details: str, typed: Mapping[str, str]) -> str:
    """Return a part of a form that can be folded; open, if somebody has written in it."""
    names = {_of(one, "name") for one in re.findall(r"<(?:input|textarea)\b[^>]*>", details)}
    is_written = any(typed.get(name or "") for name in names) and _of(details, "open") is None
    return details.replace("<details", "<details open", 1) if is_written else details


# What a page has shown, as a hidden field of its forms: it comes back with the yes.
#
# It is compared with what is true then, and used for nothing else: whoever changes it fools
# himself.

COMPARED: Final = ("accept", "cancel", "later", "receive", "paid")
"""The steps of a trade that are taken only if it is as it was seen."""
_DIGITS_MAX: Final = 15
"""No amount has more."""


class ShownLot(msgspec.Struct, frozen=True):
    """What the page of an offer has shown, by the names of the API; `at_ms`: when."""

    id: str
    name: str | None
    text: str | None
    unit: str
    remaining: int
    price: ListingPrice
    window: ListingWindow | None
    lent_s: int | None
    cell: str
    carry_to: str | None
    at_ms: int

    def lot(self) -> Json:
        found: Json = msgspec.to_builtins(self)
        return found

    def seen(self, typed: str) -> list[Json]:
        """Return what was seen of the amount that was `typed`; of all of it, if that is none."""
        is_number = typed.isascii() and typed.isdigit() and len(typed) <= _DIGITS_MAX
        return seen_in_lot(self.lot(), int(typed) if is_number else self.remaining, self.at_ms)


def shown_lot(lot: Json, now_ms: int) -> str:
    """Return the field for a form that asks for an offer of the API."""
    return msgspec.json.encode(msgspec.convert({**lot, "at_ms": now_ms}, ShownLot)).decode()


def lot_in(form: Mapping[str, str]) -> ShownLot | None:
    """Return what was shown to whoever has sent a form; None where its page kept nothing."""
    return _field(form, ShownLot) if form.get("seen") else None


def shown_trade(trade: Json) -> dict[str, str]:
    """Return the field for each form of a trade, by the step of the API that it takes."""
    if trade["other_device"]:
        return {}  # it takes the step, and may be of a version that does not compare
    return {step: msgspec.json.encode(seen_in_trade(trade, step)).decode() for step in COMPARED}


def trade_in(form: Mapping[str, str]) -> dict[str, Any]:
    """Return what a step of the API takes along, of what was shown."""
    return {"seen": _field(form, list[dict[str, Any]])} if form.get("seen") else {}


def _field(form: Mapping[str, str], kind: Any) -> Any:
    try:
        return msgspec.json.decode(form["seen"], type=kind)
    except (msgspec.DecodeError, RecursionError):
        raise UsageError(_("This page is out of date: open it again.")) from None
