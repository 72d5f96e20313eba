"""Render QR codes as a single SVG path, which needs no inline styles."""

from __future__ import annotations

from typing import NamedTuple

import segno

_QUIET: int = 4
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
    for row, squares in enumerate(code.matrix):
        column = 0
        while column < len(squares):
            run = column
            while run < len(squares) and squares[run]:
                run += 1
            if run > column:
                path += f"M{column + _QUIET} {row + _QUIET}.5h{run - column}"
            column = run + 1
    return QrCode(len(code.matrix) + 2 * _QUIET, path)


def as_svg(text: str) -> str:
    """Encode text as a QR code, and return it as a standalone SVG image."""
    code = drawn(text, error="l")
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {code.size} {code.size}">'
        f'<path fill="#fff" d="M0 0h{code.size}v{code.size}H0z"/>'
        f'<path stroke="#24272c" d="{code.path}"/></svg>'
    )
