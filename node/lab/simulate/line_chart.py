"""Small SVG line charts, in a fixed layout that keeps labels from overlapping."""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import Any, Final

import msgspec
from markupsafe import Markup

from passby.node.web.http_base import make_environment

WIDTH_PX: Final = 380
HEIGHT_PX: Final = 250
_LEFT_PX: Final = 62
_RIGHT_PX: Final = 22
_TOP_PX: Final = 58
_BOTTOM_PX: Final = 44
_TICKS: Final = 4
_LETTER_PX: Final = 6.6
"""Upper estimate of the average width of a character in the 12 px font, in pixels."""
_COLOURS: Final = ("#1f5fa8", "#c2571a", "#2f7d4f", "#8a3ea8", "#6b6b6b")


class Curve(msgspec.Struct, frozen=True):
    """A named series of (x, y) points in a chart, sorted by x."""

    name: str
    points: Sequence[tuple[float, float]]


class Chart(msgspec.Struct, frozen=True, kw_only=True):
    """A line chart of up to five curves that share their axes. Further curves are not drawn.

    Attributes:
        title: the chart title, including the unit of the y axis.
        across: the label of the x axis, including its unit.
        marks: the x values that get tick labels. They also determine the range of the axis.
        is_log: whether the x axis is logarithmic.
    """

    title: str
    across: str
    curves: Sequence[Curve]
    marks: Sequence[float]
    is_log: bool = True


def picture(charts: Sequence[Chart], columns: int = 2) -> Markup:
    """Render charts as one SVG document, in a grid that is `columns` charts wide."""
    svg = (
        make_environment()
        .get_template("charts.html")
        .render(
            bottom=HEIGHT_PX - _BOTTOM_PX,
            charts=[
                {
                    "x": index % columns * WIDTH_PX,
                    "y": index // columns * HEIGHT_PX,
                    **_chart_layout(chart),
                }
                for index, chart in enumerate(charts)
            ],
            height=math.ceil(len(charts) / columns) * HEIGHT_PX,
            label="; ".join(f"{chart.title} over {chart.across}" for chart in charts),
            left=_LEFT_PX,
            right=WIDTH_PX - _RIGHT_PX,
            width=columns * WIDTH_PX,
        )
    )
    return Markup(svg)  # noqa: S704 - the template escapes its values


def _chart_layout(chart: Chart) -> dict[str, Any]:
    """Return the pixel positions and labels of a chart's legend, ticks and curves."""
    right, bottom = WIDTH_PX - _RIGHT_PX, HEIGHT_PX - _BOTTOM_PX
    step = nice_step(max((y for curve in chart.curves for _, y in curve.points), default=1))
    low, high = _scaled(chart, min(chart.marks)), _scaled(chart, max(chart.marks))

    def x_pixel(x: float) -> float:
        share = (_scaled(chart, x) - low) / (high - low) if high > low else 0.5
        return round(_LEFT_PX + share * (right - _LEFT_PX), 1)

    def y_pixel(y: float) -> float:
        return round(bottom - y / (step * _TICKS) * (bottom - _TOP_PX), 1)

    legend, x = [], float(_LEFT_PX)
    for curve, colour in zip(chart.curves, _COLOURS, strict=False):
        legend.append((x, curve.name, colour))
        x += 36 + _LETTER_PX * len(curve.name)
    return {
        "title": chart.title,
        "across": chart.across,
        "legend": legend if len(legend) > 1 else [],
        "rows": [(y_pixel(tick * step), _number(tick * step)) for tick in range(_TICKS + 1)],
        "marks": [(x_pixel(mark), _number(mark)) for mark in chart.marks],
        "curves": [
            (colour, [(x_pixel(x), y_pixel(y)) for x, y in curve.points])
            for curve, colour in zip(chart.curves, _COLOURS, strict=False)
        ],
    }


def _scaled(chart: Chart, x: float) -> float:
    return math.log(x) if chart.is_log else x


def _number(value: float) -> str:
    return f"{value:,.10g}"


def nice_step(most: float) -> float:
    """Return the smallest round tick interval for a four-interval axis that reaches `most`.

    Round intervals are 1, 2, 2.5 or 5 times a power of ten. Returns 0.25 if `most` is not positive.
    """
    if most <= 0:
        return 0.25
    minimum = most / _TICKS
    power = 10.0 ** math.floor(math.log10(minimum))
    steps = (round(power * factor, 10) for factor in (1, 2, 2.5, 5, 10))
    return next(step for step in steps if step >= minimum * (1 - 1e-9))


def document(drawn: Markup) -> str:
    """Return rendered SVG markup as file contents, with a final newline."""
    return f"{drawn}\n"
