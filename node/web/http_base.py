"""What every page that this node serves has in common: its headers, files, forms and bounds."""

from __future__ import annotations

import functools
import os
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any, Final, NamedTuple

import trio
from jinja2 import BaseLoader, Environment, FileSystemLoader, StrictUndefined
from markupsafe import Markup, escape
from starlette.requests import Request
from starlette.responses import FileResponse, Response
from starlette.staticfiles import StaticFiles
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from passby.node import installation
from passby.node.home.backup import BACKUP_MAX
from passby.node.manifest import manifests
from passby.node.web.security import HEADERS
from passby.protocol.errors import LocalError, UsageError
from passby.protocol.i18n import current_language, gettext_plural
from passby.protocol.i18n import gettext as _
from passby.protocol.limits import PICTURES_MAX

PHOTO_FORM_MAX: Final = 64 * 2**20
"""A form with photos as a browser without script sends them: four of a good phone."""
FORM_FIELDS_MAX: Final = 100
"""Fields of a form; the longest of ours has 20."""
RESTORE: Final = "/node/restore"
"""Where a form brings a backup, which is larger than any other."""

# Templates: what every one of them can say, and how it becomes a page.
# All values are escaped, whoever wrote them. Sentences stand in the templates as in the code,
# with `_()`; a value that is itself HTML, as a link, comes from a macro.

FOLDER: Final = Path(__file__).parent
_RIGHT_TO_LEFT: Final = frozenset({"ar", "fa", "he", "qps", "ur"})


class _Templates(BaseLoader):
    """Loads the templates of the web app and the features, unless an upgrade replaced them."""

    def get_source(
        self, environment: Environment, template: str
    ) -> tuple[str, str, Callable[[], bool]]:
        source, path, _is_current = self._now().get_source(environment, template)
        installation.require_unchanged(path)
        return source, path, lambda: True  # never reload: the file may be of a newer version

    def list_templates(self) -> list[str]:
        return self._now().list_templates()

    def _now(self) -> FileSystemLoader:
        return FileSystemLoader(
            [
                FOLDER / "templates",
                *(
                    manifest.path(manifest.templates)
                    for manifest in manifests()
                    if manifest.templates
                ),
            ]
        )


@functools.cache
def make_environment() -> Environment:
    """Return the templates of this folder and of the features, each read once."""
    # A page is served from this machine; the extra line breaks would be a tenth of it.
    found = Environment(
        loader=_Templates(),
        autoescape=True,
        auto_reload=False,
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
    )
    found.globals |= {
        "_": said,
        "gettext_plural": _said_number,
        "language": current_language,
        "direction": direction,
    }
    return found


def said(template: str, /, **values: Any) -> Markup:
    """Return a text for people with its values, of which only HTML from templates stays HTML."""
    text = escape(_(template))
    return text.format(**values) if values else text


def _said_number(number: int, one: str, many: str, /, **values: object) -> str:
    return gettext_plural(number, one, many, **values)


def direction() -> str:
    """Return how the language is written: "ltr" or "rtl"."""
    return "rtl" if current_language().split("-")[0] in _RIGHT_TO_LEFT else "ltr"


FOR_EVER: Final = "private, max-age=31536000, immutable"


class SentForm(NamedTuple):
    """The fields of a form; and what is wrong with a photo in it, which costs nobody the rest."""

    fields: dict[str, str]
    refused: LocalError | None = None
    copy: bytes = b""
    """The file of the form that brings a backup back."""


async def read_form(
    request: Request,
    hand_in: Callable[[bytes], Awaitable[str]] | None = None,
    read_code: Callable[[bytes], Awaitable[str]] | None = None,
) -> SentForm:
    """Return what a form says.

    Args:
        request: has the form.
        hand_in: takes each file named "photo", and returns what an offer says of it. The field
            "pictures" then names them all, with those that the form has had before, parted by
            blanks. None for forms without photos.
        read_code: reads the bar code in a file named "code-photo", which becomes the field "code".
    """
    size = request.headers.get("content-length", "")
    kind = request.headers.get("content-type", "")
    if request.url.path == RESTORE:
        return await _with_copy(request, size)
    has_photos = hand_in is not None and kind.startswith("multipart/form-data")
    if not size.isdigit() or int(size) > (PHOTO_FORM_MAX if has_photos else FORM_MAX):
        hint = _("Send fewer photos.") if has_photos else _("Say it in fewer words.")
        raise UsageError(_("That is too much for one form."), hint)
    files = FORM_FIELDS_MAX if has_photos else 0
    async with request.form(max_files=files, max_fields=FORM_FIELDS_MAX) as form:
        fields = {key: value for key, value in form.items() if isinstance(value, str)}
        if hand_in is None:
            return SentForm(fields)
        pictures = [value for value in form.getlist("pictures") if isinstance(value, str)]
        photos = [one for one in form.getlist("photo") if not isinstance(one, str) and one.size]
        refused = None
        for photo in photos[: max(PICTURES_MAX - len(pictures), 0)]:
            try:
                pictures.append(await hand_in(await photo.read()))
            except LocalError as error:
                refused = error
        if pictures:
            fields["pictures"] = " ".join(dict.fromkeys(pictures))
        shown = form.get("code-photo")
        if read_code is not None and shown and not isinstance(shown, str) and shown.size:
            try:
                fields["code"] = await read_code(await shown.read())
            except LocalError as error:
                refused = error
        return SentForm(fields, refused)


async def _with_copy(request: Request, size: str) -> SentForm:
    if not size.isdigit() or int(size) > BACKUP_MAX + FORM_MAX:
        raise UsageError(_("This file is no copy of a home."), _("It is too large for one."))
    async with request.form(max_files=1, max_fields=FORM_FIELDS_MAX) as form:
        fields = {key: value for key, value in form.items() if isinstance(value, str)}
        file = form.get("copy", "")
        return SentForm(fields, None, b"" if isinstance(file, str) else await file.read())


class _Files(StaticFiles):
    """Files of which a browser asks for most once. The look and the script change with passby."""

    def lookup_path(self, path: str) -> tuple[str, os.stat_result | None]:
        """Find a static file of the web app or of a feature."""
        self.all_directories = [
            FOLDER / "static",
            *(manifest.path(manifest.static) for manifest in manifests() if manifest.static),
        ]
        return super().lookup_path(path)

    async def get_response(self, path: str, scope: Scope) -> Response:
        """Return a file, and say for how long it can be kept."""
        response = await super().get_response(path, scope)
        theme = scope["query_string"].decode("latin-1")
        if path == "style.css" and theme in _IS_DARK and isinstance(response, FileResponse):
            text = in_theme(await trio.Path(response.path).read_text("utf-8"), theme)
            response = Response(text, 200, {"ETag": response.headers["ETag"]}, "text/css")
        response.headers["Cache-Control"] = FOR_EVER if "/" in path else "no-cache"
        return response


_IS_DARK: Final = {"light": "not all", "dark": "all"}
"""For each theme, the media query that stands for the question to the device."""


def in_theme(style: str, theme: str) -> str:
    """Return a style sheet that is "light" or "dark", however the device is set.

    So the colours stand in it once. Drawings follow the `color-scheme` of the page that shows them
    (Media Queries 5, "prefers-color-scheme").
    """
    asked = style.replace("(prefers-color-scheme: dark)", _IS_DARK[theme])
    return asked.replace("color-scheme: light dark", f"color-scheme: {theme}")


STATIC: Final = _Files(directory=FOLDER / "static")
"""What all pages share: their look, script, drawings and typeface; and the scripts of features."""


class WithHeaders:
    """Puts on every answer what it forbids the browser."""

    def __init__(self, app: ASGIApp) -> None:
        self._app = app

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Answer as the application does, with HEADERS."""

        async def with_headers(message: Message) -> None:
            if message["type"] == "http.response.start":
                message["headers"] = [
                    *message.get("headers", ()),
                    *((name.lower().encode(), value.encode()) for name, value in HEADERS.items()),
                ]
            await send(message)

        await self._app(scope, receive, with_headers)


# How much the pages take and show, each with its reason.

FORM_MAX: Final = 64 * 1024
"""A form without a photo, bytes: an offer with the longest text has a few thousand."""
PLACES_SHOWN: Final = 8
"""Places of one name to choose from; whoever lives in a ninth adds what it is near to."""
SHOWN_NEAR: Final = 60
"""Things on one page: a screen has some 1,500 elements at most. More come by searching."""
SHOWN_NEW: Final = 4
"""New things on the first page: one row."""
SHOWN_SOON: Final = 4
"""Things of the next days beside whose turn it is."""
SHOWN_THREADS: Final = 60
"""Conversations in one list; older ones come by searching."""
SHOWN_OWN: Final = 200
"""Own things on one page: a household has some twenty, a shop looks for them by name."""
SHOWN_ENDED: Final = 12
"""Things that ended and can be offered again by one tap: who wants an older one says it anew."""
SHARED_PER_MINUTE: Final = 300
"""Pages of shared offers that are opened, pictures included, by all callers together."""
SHARED_AT_ONCE: Final = 300
"""And at once: a chat group of a hundred looks at it, and each phone asks for the picture, too."""
