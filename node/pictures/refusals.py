"""The errors that tell a user why a photo was refused."""

from __future__ import annotations

import re
from typing import Final

from passby.node.pictures.sandbox import OUT_OF_MEMORY, PHOTO_MAX, TOO_MANY_PIXELS
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

_SUPPORTED: Final = {
    "JPEG": rb"\xff\xd8\xff",
    "PNG": rb"\x89PNG",
    "WebP": rb"RIFF....WEBP",
    "GIF": rb"GIF8",
    "AVIF": rb"....ftypavi[fs]",
}
_UNSUPPORTED: Final = {
    "HEIC": rb"....ftyp(?:hei[cxms]|hev[cx]|m[is]f1)",
    "TIFF/RAW": rb"II[*+]\0|MM\0[*+]",
    "BMP": rb"BM....\0\0\0\0",
    "JPEG XL": rb"\xff\x0a|\0\0\0\x0cJXL ",
    "JPEG 2000": rb"\0\0\0\x0cjP  ",
    "PDF": rb"%PDF",
}


def too_many_bytes() -> UsageError:
    """Return the error for a file of more than `PHOTO_MAX` bytes."""
    return UsageError(
        _("Photos can be at most {size} MB.", size=PHOTO_MAX // 2**20), "Choose a smaller photo."
    )


def refusal(photo: bytes, report: bytes | None) -> UsageError:
    """Return the error for a photo that the decoding process rejected.

    Args:
        photo: the uploaded file.
        report: the output of the process, or None if it ran out of time.
    """
    smaller = _("Save it at a smaller size and try again.")
    if report is None:
        return UsageError(_("This photo took too long to process."), smaller)
    if report == OUT_OF_MEMORY:
        return UsageError(_("This photo needs too much memory to process."), smaller)
    if size := re.fullmatch(TOO_MANY_PIXELS + rb" (\d{1,10}) (\d{1,10})", report):
        width, height = map(int, size.groups())
        return UsageError(
            _("This photo has too many pixels ({width} by {height}).", width=width, height=height),
            smaller,
        )
    if name := _format_of(photo, _SUPPORTED):
        return UsageError(
            _(
                "This photo cannot be read: the {format} file is damaged or of an unusual type.",
                format=name,
            ),
            _("Export it again, or choose another photo."),
        )
    message = _("This photo cannot be read.")
    if name := _format_of(photo, _UNSUPPORTED):
        message = _("This photo cannot be read: {format} is not supported.", format=name)
    return UsageError(message, _("Use a JPEG, PNG, WebP, GIF or AVIF file."))


def _format_of(photo: bytes, signatures: dict[str, bytes]) -> str:
    matches = (name for name, start in signatures.items() if re.match(start, photo, re.DOTALL))
    return next(matches, "")
