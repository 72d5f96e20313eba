"""Post-processing of the forms in rendered pages.

Forms that a session may not submit are removed. A rejected form is shown again with its error
message and the submitted values. Both changes are applied to the finished HTML, so that no template
can forget them. Regular expressions are sufficient because all the markup is our own: attributes
use double quotes, and all user content is escaped.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from html import unescape
from typing import Final

from markupsafe import escape

_FORM: Final = re.compile(r"<form\b.*?</form>", re.DOTALL)
_BUTTON: Final = re.compile(r"<button\b.*?</button>", re.DOTALL)
_LINK: Final = re.compile(r'<a\b[^>]*? href="(/[^"]*)".*?</a>', re.DOTALL)
_EMPTY_ELEMENT: Final = re.compile(
    r"<(li|p|ul)\b[^>]*>\s*(?:<svg\b(?:(?!</svg>).)*</svg>\s*<span>\s*</span>\s*)?</\1>"
)
"""Matches an empty list, list item or paragraph, including one that contains only an icon."""
_EMPTY_DETAILS: Final = re.compile(
    r"<details\b[^>]*>\s*<summary\b(?:(?!</summary>).)*</summary>(?:\s|</?div\b[^>]*>)*</details>",
    re.DOTALL,
)
_INPUT: Final = re.compile(r"<input\b[^>]*>")
_TEXTAREA: Final = re.compile(r"(<textarea\b[^>]*>)[^<]*")
_SELECT: Final = re.compile(r"<select\b.*?</select>", re.DOTALL)
_OPTION: Final = re.compile(r"<option\b[^>]*>")
_DETAILS: Final = re.compile(r"<details\b.*?</details>", re.DOTALL)
_MAIN: Final = '<main id="content">'
_CHECKABLE_TYPES: Final = frozenset({"checkbox", "radio"})
_UNRESTORED_TYPES: Final = frozenset({"hidden", "file"})


def without_forbidden(page: str, may: Callable[[str, str], bool]) -> str:
    """Remove the forms, buttons and links that the session may not use from a page.

    Args:
        page: the rendered HTML.
        may: returns whether the session may use an HTTP method on a path.
    """

    def filter_form(form_match: re.Match[str]) -> str:
        text = form_match[0]
        method, action = (_of(text, "method") or "get").upper(), _of(text, "action") or ""
        buttons = _BUTTON.findall(text)
        forbidden = [
            button
            for button in buttons
            if not may(method, _path(_of(button, "formaction") or action or "/"))
        ]
        if len(forbidden) == len(buttons):
            return ""
        for button in forbidden:
            text = text.replace(button, "")
        return text

    def filter_link(link_match: re.Match[str]) -> str:
        return link_match[0] if may("GET", _path(unescape(link_match[1]))) else ""

    return _EMPTY_DETAILS.sub(
        "", _EMPTY_ELEMENT.sub("", _LINK.sub(filter_link, _FORM.sub(filter_form, page)))
    )


def refill_rejected_form(page: str, path: str, typed: Mapping[str, str], refusal: str) -> str:
    """Insert an error message into a rejected form, and restore the submitted values.

    Args:
        page: the rendered HTML.
        path: the path to which the form was submitted. If no form on the page targets it, the
            message goes at the top of the page's content.
        typed: the submitted form fields.
        refusal: the error message, as HTML.
    """
    forms = [candidate for candidate in _FORM.finditer(page) if path in _form_targets(candidate[0])]
    if not forms:
        return page.replace(_MAIN, _MAIN + refusal, 1)
    # Several forms may target the same path, so pick the one that best matches the submission. A
    # matching fixed value, in a button or hidden field, counts for more than a free-text field.
    name_attributes = {name: f' name="{name}"' for name in typed}
    submitted = max(
        forms,
        key=lambda form: sum(
            2 * (f'{attribute} value="{escape(typed[name])}"' in form[0])
            + (attribute in _BUTTON.sub("", form[0]))
            for name, attribute in name_attributes.items()
        ),
    )
    start_tag, _, fields = submitted[0].partition(">")
    fields = _DETAILS.sub(
        lambda details: _open_if_filled(details[0], typed), _fill_fields(fields, typed)
    )
    prefix = _open_enclosing_details(page[: submitted.start()])
    return f"{prefix}{start_tag}>{refusal}{fields}{page[submitted.end() :]}"


def _of(tag: str, name: str) -> str | None:
    """Return an attribute of the HTML tag at the start of `tag`, or None if it is absent."""
    attribute = re.match(rf'<[^>]*? {name}(?:="([^"]*)"|(?=[ >]))', tag)
    return None if attribute is None else unescape(attribute[1] or "")


def _path(address: str) -> str:
    return re.split("[?#]", address, maxsplit=1)[0]


def _form_targets(form: str) -> set[str]:
    """Return the paths to which the buttons of a form submit it."""
    action = _of(form, "action") or ""
    return {_path(_of(button, "formaction") or action) for button in _BUTTON.findall(form)}


def _fill_fields(fields: str, typed: Mapping[str, str]) -> str:
    """Return a form's HTML with its inputs, text areas and selects set to the `typed` values."""

    def fill_input(element: re.Match[str]) -> str:
        tag = element[0]
        name, input_type = _of(tag, "name") or "", _of(tag, "type") or "text"
        if input_type in _CHECKABLE_TYPES:
            is_on = (_of(tag, "value") or "on") in typed.get(name, "").split()
            return _set_boolean_attribute(tag, "checked", is_on=is_on)
        if input_type in _UNRESTORED_TYPES or name not in typed:
            return tag
        return re.sub(r' value="[^"]*"|>$', "", tag) + f' value="{escape(typed[name])}">'

    def fill_textarea(element: re.Match[str]) -> str:
        name = _of(element[1], "name") or ""
        return f"{element[1]}\n{escape(typed[name])}" if name in typed else element[0]

    def fill_select(element: re.Match[str]) -> str:
        chosen = typed.get(_of(element[0], "name") or "")
        if chosen is None:
            return element[0]
        return _OPTION.sub(
            lambda option: _set_boolean_attribute(
                option[0], "selected", is_on=_of(option[0], "value") == chosen
            ),
            element[0],
        )

    return _SELECT.sub(fill_select, _TEXTAREA.sub(fill_textarea, _INPUT.sub(fill_input, fields)))


def _set_boolean_attribute(tag: str, attribute: str, *, is_on: bool) -> str:
    """Add or remove a boolean attribute, such as `checked`, on an HTML tag."""
    stripped = re.sub(rf" {attribute}(?=[ >])", "", tag)
    return f"{stripped[:-1]} {attribute}>" if is_on else stripped


def _open_enclosing_details(prefix: str) -> str:
    """Expand every `<details>` element that encloses a form, given the HTML before the form."""
    enclosing: list[int] = []
    for tag in re.finditer(r"<(/?)details\b", prefix):
        if tag[1]:
            enclosing.pop()
        else:
            enclosing.append(tag.end())
    for end in reversed(enclosing):
        if _of(prefix[end - len("<details") :], "open") is None:
            prefix = f"{prefix[:end]} open{prefix[end:]}"
    return prefix


def _open_if_filled(details: str, typed: Mapping[str, str]) -> str:
    """Expand a `<details>` element if the user filled in any of the fields inside it."""
    names = {_of(tag, "name") for tag in re.findall(r"<(?:input|textarea)\b[^>]*>", details)}
    needs_opening = any(typed.get(name or "") for name in names) and _of(details, "open") is None
    return details.replace("<details", "<details open", 1) if needs_opening else details
