"""Parses a page into its links, visible text and forms."""

from __future__ import annotations

import re
from html.parser import HTMLParser
from typing import Any, Final, NamedTuple
from urllib.parse import urljoin, urlsplit

from starlette.routing import compile_path

from passby.node.web.pages import PATHS

ROUTES: Final = [(method, path, compile_path(path)[0]) for method, path, _ in PATHS]
ID: Final = re.compile(r"[0-9a-f]{6,}|[0-9]+")
WITHOUT_END: Final = frozenset({"img", "input", "link", "meta", "br", "use", "path", "option"})
TYPED_INPUTS: Final = frozenset({"text", "search", "number", "date", "time"})
UNSAID: Final = frozenset({"script", "style", "svg", "title"})


class Field(NamedTuple):
    """A form field, as a user sees it."""

    kind: str
    name: str
    value: str
    example: str
    is_on: bool
    is_needed: bool


class Form(NamedTuple):
    """A submit button and the fields that are sent with it."""

    page: str
    action: str
    fields: tuple[Field, ...]
    button: tuple[str, str]
    is_by_key: bool
    """Whether this is the hidden default button, which pressing Enter in a field triggers."""

    @property
    def key(self) -> tuple[str, ...]:
        """A key that identifies this form across all pages of one kind."""
        names = sorted({one.name for one in self.fields if one.kind != "once"})
        is_picker = self.button[0].endswith("-do")  # one button of each place picker is enough
        named = "" if is_picker else ID.sub("…", self.button[1])
        return (route("GET", self.page), ID.sub("…", self.action), self.button[0], named, *names)

    @property
    def texts(self) -> list[Field]:
        return [one for one in self.fields if one.kind in TYPED_INPUTS | {"textarea"}]


class Page(HTMLParser):
    """The links, text and forms of a page."""

    def __init__(self, address: str, html: str) -> None:
        super().__init__()
        self.address, self.links, self.images = address, [], []  # type: ignore[var-annotated]
        self.forms: list[Form] = []
        self.said: list[str] = []
        self.filled: set[str] = set()
        self.alerts: list[str] = []
        self.icons: set[str] = set()
        self._open: list[tuple[str, dict[str, str]]] = []
        self._form: dict[str, Any] | None = None
        self._is_first_option = False
        self.feed(html)

    @property
    def state(self) -> tuple[str, ...]:
        """A key that identifies this page's state, regardless of the names of the items on it."""
        asked = urlsplit(self.address).query.partition("=")[0]
        forms = {" ".join(one.key) for one in self.forms}
        return (route("GET", self.address), asked, *sorted(forms))

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        """Record the link, image, icon, form, field or button that an HTML start tag opens."""
        said = {name: value or "" for name, value in attrs}
        self.said += [said[name] for name in ("aria-label", "placeholder", "alt") if name in said]
        if tag == "a" and said.get("href", "").startswith(("/", "?")):
            self.links.append(urljoin(self.address, said["href"]).partition("#")[0])
        elif tag in {"img", "image"} and (shown := said.get("src") or said.get("href")):
            self.images.append(shown)
        elif tag == "use":
            self.icons.add(said["href"].partition("#")[2])
        elif tag == "form":
            self._form = {"said": said, "fields": [], "buttons": []}
        elif tag in {"input", "textarea", "select"} and "name" in said:
            self._note(tag, said)
        elif tag == "option" and self._form and (self._is_first_option or "selected" in said):
            self._is_first_option = False  # browsers submit the first option if none is selected
            held = self._form["fields"][-1]
            self._form["fields"][-1] = held._replace(value=said.get("value", ""))
        elif tag == "button" and self._form and is_sent_by(said):
            self._form["buttons"].append(said)
        if tag not in WITHOUT_END:
            self._open.append((tag, said))

    def _note(self, tag: str, said: dict[str, str]) -> None:
        kind = said.get("type", "text") if tag == "input" else tag
        value = said.get("value", "on" if kind in {"checkbox", "radio"} else "")
        kind = "once" if said["name"] == "once" else kind
        self._is_first_option = tag == "select"
        if kind in TYPED_INPUTS:
            self.filled.add(value)
        if self._form is not None:
            # The chat's text is not marked as required, because a photo can replace it.
            is_chat = said.get("id") == "say"
            needed = "required" in said or is_chat or said["name"] in {"what", "words"}
            example = said.get("placeholder", "")
            if example == said.get("aria-label"):  # the placeholder is a label, not an example
                example = ""
            field = Field(kind, said["name"], value, example, "checked" in said, needed)
            self._form["fields"].append(field)

    def handle_startendtag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        """Handle a self-closing tag."""
        self.handle_starttag(tag, attrs)
        if tag not in WITHOUT_END:
            self._open.pop()

    def handle_endtag(self, tag: str) -> None:
        """Close open elements. At the end of a form, record one `Form` per button."""
        while self._open and self._open.pop()[0] != tag:
            pass
        if tag == "form" and self._form is not None:
            said, form = self._form["said"], self._form
            self._form = None
            if said.get("method") != "post":
                return
            for button in form["buttons"]:
                action = button.get("formaction") or said.get("action") or self.address
                pressed = (button.get("name", ""), button.get("value", ""))
                is_by_key = "aria-hidden" in button
                fields = tuple(form["fields"])
                self.forms.append(Form(self.address, action, fields, pressed, is_by_key))

    def handle_data(self, data: str) -> None:
        """Record visible text and the contents of textareas."""
        if any(tag in UNSAID for tag, _ in self._open) or not data.strip():
            return
        if any(tag == "textarea" for tag, _ in self._open):
            text = data.removeprefix("\n")
            self.filled.add(text)
            if self._form and self._form["fields"]:
                self._form["fields"][-1] = self._form["fields"][-1]._replace(value=text)
        elif any(
            said.get("role") == "alert" or "wrong" in said.get("class", "").split()
            for _, said in self._open
        ):
            self.alerts.append(data.strip())
        self.said.append(data.strip())


def route(method: str, address: str) -> str:
    """Return the route in `PATHS` that matches a URL, or "" if there is none."""
    path = urlsplit(address).path
    return next((known for way, known, one in ROUTES if way == method and one.fullmatch(path)), "")


def matching_form(page: Page, form: Form) -> Form | None:
    """Return the matching form on a page, or None if it is not there."""
    known = (form.key, form.action, form.button)
    return next((one for one in page.forms if (one.key, one.action, one.button) == known), None)


def is_sent_by(button: dict[str, str]) -> bool:
    """Return whether a button submits its form, as opposed to requesting a preview."""
    sends = button.get("type", "submit") == "submit" and "disabled" not in button
    return sends and button.get("formmethod") != "get"


def examples(shown: str) -> list[str]:
    """Split a form field's placeholder into example inputs. "When: friday, 1 May …" has two."""
    said = shown.partition(": ")[2] or shown
    if not said or said.endswith("/…"):  # only a prefix, not a full example
        return []
    parts = said.removesuffix("…").strip() if said.endswith("…") else said
    return re.split(r", (?:or|oder) |, " if said.endswith("…") else r", (?:or|oder) ", parts)
