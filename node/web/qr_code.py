"""Render QR codes as a single SVG path, which needs no inline styles."""

from __future__ import annotations

from typing import NamedTuple

import segno

_QUIET_ZONE: int = 4
"""Width of the quiet zone around a QR code, in modules (ISO/IEC 18004, 9.1)."""


class QrCode(NamedTuple):
    """A QR code for SVG: its side length in modules, and a path with one line per dark run."""

    size: int
    path: str


def drawn(text: str, *, error: str = "m") -> QrCode:
    """Encode text as a QR code, and return its size and SVG path.

    Args:
        text: the content, up to about 2,000 characters.
        error: the error correction level. Banks require "m" (EPC069-12, section 2).
    """
    code = segno.make(text, error=error, boost_error=False, micro=False, encoding="utf-8")
    path = ""
    for row, modules in enumerate(code.matrix):
        column = 0
        while column < len(modules):
            run_end = column
            while run_end < len(modules) and modules[run_end]:
                run_end += 1
            if run_end > column:
                path += f"M{column + _QUIET_ZONE} {row + _QUIET_ZONE}.5h{run_end - column}"
            column = run_end + 1
    return QrCode(len(code.matrix) + 2 * _QUIET_ZONE, path)


def as_svg(text: str) -> str:
    """Encode text as a QR code, and return it as a standalone SVG image."""
    code = drawn(text, error="l")
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {code.size} {code.size}">'
        f'<path fill="#fff" d="M0 0h{code.size}v{code.size}H0z"/>'
        f'<path stroke="#24272c" d="{code.path}"/></svg>'
    )
