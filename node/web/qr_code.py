"""QR codes as one SVG path, which needs no inline style."""

from __future__ import annotations

from typing import NamedTuple

import segno

_QUIET: int = 4
"""Free squares around the code (ISO/IEC 18004, 9.1)."""


class QrCode(NamedTuple):
    """Squares a side, and the path of the dark ones, a line for each run."""

    size: int
    path: str


def drawn(text: str, *, error: str = "m") -> QrCode:
    """Return the code of a text.

    Args:
        text: as long as fits, some 2,000 characters.
        error: the level of correction; banks ask for "m" (EPC069-12, section 2).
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
    """Return the code of a text as a picture of its own."""
    code = drawn(text, error="l")
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {code.size} {code.size}">'
        f'<path fill="#fff" d="M0 0h{code.size}v{code.size}H0z"/>'
        f'<path stroke="#24272c" d="{code.path}"/></svg>'
    )
