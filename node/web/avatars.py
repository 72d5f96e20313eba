"""SVG avatars: a small house for each person, derived from their key, and rows of houses.

The width, storeys, roof, colours, windows and door are chosen by a hash of the key, which gives
about 40,000 different houses. In a row, the windows are lit for people who are online.
"""

from __future__ import annotations

import hashlib
from collections.abc import Collection, Sequence
from typing import Final, NamedTuple

STREET_MAX: Final = 20
"""Maximum number of houses in one image: as many as fit in a row on a wide screen."""
_STOREY: Final = 24
_GROUND: Final = 118
_VACANT_WIDTH: Final = 54
_SIZES: Final = ((40, 2), (34, 3), (40, 3), (52, 2), (52, 3), (52, 4))
"""The possible house sizes, as (width, number of storeys)."""
_THREE_COLUMNS_FROM: Final = 44
_WALLS: Final = (
    "#b4573f",
    "#d6a04a",
    "#86a08b",
    "#7f9aa8",
    "#dccba6",
    "#8f7184",
    "#c97b55",
    "#5f8580",
    "#a9b08c",
    "#c4907a",
)
_DOORS: Final = ("#2d4a63", "#7a2b23", "#2f544f", "#5b3b62", "#3a3d42", "#8a5a1c")
_ROOFS: Final = ("step", "neck", "bell", "peak", "flat", "barn", "hip", "slope", "twin")
_TILED: Final = frozenset({"peak", "flat", "barn", "hip", "slope"})
_WITH_ATTIC: Final = frozenset({"step", "neck", "bell", "peak", "barn"})
_PANES: Final = ("plain", "arch", "round", "band")
_STYLE: Final = (
    "<style>.l{fill:#ffe3a0}.d{fill:#4b565f}.g{stroke:#8a857a}"
    ".you{fill:none;stroke:#1f6f66;stroke-width:2.5;stroke-dasharray:5 4;stroke-linejoin:round}"
    "@media(prefers-color-scheme:dark){.w{filter:brightness(.72)}.l{fill:#ffd27a}.d{fill:#22282d}"
    ".you{stroke:#62bdb0}.g{stroke:#767c85}}</style>"
)


class _Facade(NamedTuple):
    width: int
    storeys: int
    roof: str
    wall: str
    panes: str
    door: str
    is_door_right: bool
    has_attic: bool

    @property
    def height(self) -> int:
        return self.storeys * _STOREY + 2


def house(key: bytes) -> str:
    """Return the SVG avatar for a key. Set the image's height, and the width will follow."""
    facade = _facade_for(key)
    ground = facade.height + 22
    return _svg(
        f"-2 0 {facade.width + 4} {ground + 1}",
        _draw_house(facade, is_lit=True, x=0, ground=ground),
    )


def street(keys: Sequence[bytes | None], lit: Collection[bytes]) -> str:
    """Return an SVG image of house avatars in a row.

    Args:
        keys: the key of each resident. None draws the outline of a vacant house.
        lit: the keys of the residents who are online, whose windows are lit.
    """
    x, row, previous_wall = 6, "", ""
    for key in keys[:STREET_MAX]:
        if key is None:
            row += (
                f'<path class="you" d="M{x + 3} {_GROUND}V62L{x + 25} 42 {x + 47} 62V{_GROUND}'
                f'M{x + 19} {_GROUND}V98h12v20"/>'
            )
            x += _VACANT_WIDTH
            continue
        facade = _facade_for(key)
        garden_byte = hashlib.blake2b(key, digest_size=1, person=b"garden").digest()[0]
        x += 5 if facade.wall == previous_wall else 0
        previous_wall = facade.wall
        row += _draw_house(facade, is_lit=key in lit, x=x, ground=_GROUND)
        x += facade.width + (0, 0, 1, 9)[garden_byte % 4]
        if garden_byte > 200:
            row += (
                f'<g class="w"><path fill="#6d5132" d="M{x + 9} {_GROUND}v-26h3v26z"/>'
                f'<circle cx="{x + 10.5}" cy="84" r="12" fill="#6f9070"/></g>'
            )
            x += 22
    ground_line = f'<path class="g" d="M0 {_GROUND + 1}H{x + 6}" stroke-width="2"/>'
    return _svg(f"0 0 {x + 6} {_GROUND + 4}", row + ground_line)


def _svg(view: str, body: str) -> str:
    return f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="{view}">{_STYLE}{body}</svg>'


def _facade_for(key: bytes) -> _Facade:
    """Derive a house's appearance from a key. Each trait consumes a part of the key's hash."""
    number = int.from_bytes(hashlib.blake2b(key, digest_size=16).digest(), "big")

    def pick(count: int) -> int:
        nonlocal number
        number, index = divmod(number, count)
        return index

    width, storeys = _SIZES[pick(len(_SIZES))]
    return _Facade(
        width,
        storeys,
        _ROOFS[pick(len(_ROOFS))],
        _WALLS[pick(len(_WALLS))],
        _PANES[pick(len(_PANES))],
        _DOORS[pick(len(_DOORS))],
        bool(pick(2)),
        bool(pick(2)),
    )


def _draw_house(facade: _Facade, *, is_lit: bool, x: int, ground: int) -> str:
    """Return the SVG elements of a house whose left wall is at `x`."""
    top = ground - facade.height
    outline = _roof_path(facade.roof, facade.width, x, top)
    columns = 2 if facade.width < _THREE_COLUMNS_FROM else 3
    centres = [
        x + facade.width / (columns + 1) * (column + 1) + (column - (columns - 1) / 2) * 2
        for column in range(columns)
    ]
    door, window_x = centres[-1], centres[0]
    if not facade.is_door_right:
        door, window_x = window_x, door
    panes = ""
    for storey in range(facade.storeys):
        y = top + 6 + storey * _STOREY
        if storey == facade.storeys - 1:
            panes += _window_path(facade.panes, window_x, y)
        elif facade.panes == "band":
            panes += f"M{x + 7} {y + 1}h{facade.width - 14}v9h-{facade.width - 14}z"
        else:
            panes += "".join(_window_path(facade.panes, centre, y) for centre in centres)
    if facade.has_attic and facade.roof in _WITH_ATTIC:
        panes += f"M{x + facade.width / 2 - 3} {top - 6}a3 3 0 0 1 6 0a3 3 0 0 1-6 0z"
    wall = f"M{x} {top - 0.5}h{facade.width}v{facade.height + 0.5}h-{facade.width}z"
    shade = f'<path fill="#000" opacity=".22" d="{outline}"/>' if facade.roof in _TILED else ""
    return (
        f'<g class="w"><path fill="{facade.wall}" d="{outline}{wall}"/>{shade}'
        f'<path fill="{facade.door}" d="M{door - 6:.1f} {ground}v-17q6-5 12 0v17z"/></g>'
        f'<path class="{"l" if is_lit else "d"}" d="{panes}"/>'
    )


def _roof_path(kind: str, width: int, x: int, y: int) -> str:
    """Return the SVG path data of a roof on a wall whose top left corner is at (x, y)."""

    def span(percent: int) -> str:
        return f"{width * percent / 100:.1f}"

    match kind:
        case "step":
            side, step = span(18), span(16)
            return f"M{x} {y}v-6h{side}v-6h{step}v-7h{span(32)}v7h{step}v6h{side}v6z"
        case "neck":
            curve = f"c{span(10)}-2 {span(24)}-6 {span(26)}-18"
            return f"M{x} {y}{curve}h{span(48)}c{span(2)} 12 {span(16)} 16 {span(26)} 18z"
        case "bell":
            half = span(50)
            return f"M{x} {y}c0-14 {span(20)}-20 {half}-20s{half} 6 {half} 20z"
        case "peak":
            return f"M{x - 1} {y}l{width / 2 + 1}-20 {width / 2 + 1} 20z"
        case "flat":
            return f"M{x - 2} {y}v-6h{width + 4}v6z"
        case "barn":
            low, high = span(14), span(36)
            return f"M{x - 1} {y}l{low}-12 {high}-8h2l{high} 8 {low} 12z"
        case "hip":
            return f"M{x - 1} {y}l{span(16)}-16h{span(68)}l{span(16)} 16h2z"
        case "slope":
            return f"M{x - 1} {y}v-18l{width + 2} 13v5z"
        case _:
            side = span(25)
            return f"M{x} {y}l{side}-16 {side} 16 {side}-16 {side} 16z"


def _window_path(kind: str, x: float, y: float) -> str:
    """Return the SVG path data of a window whose centre is at `x` and whose top is at `y`."""
    if kind == "arch":
        return f"M{x - 4.5:.1f} {y + 12}v-8q4.5-7 9 0v8z"
    if kind == "round":
        return f"M{x - 5:.1f} {y + 6}a5 5 0 0 1 10 0a5 5 0 0 1-10 0z"
    return f"M{x - 4.5:.1f} {y}h9v12h-9z"
