"""How figures grow with nodes, cells and rate: the runs, and the pictures of them."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, Final

import msgspec
from markupsafe import Markup

from passby.node.lab.simulate.metrics import Figures
from passby.node.lab.simulate.scenario import Scenario
from passby.node.lab.simulate.scenario_runner import run
from passby.node.web.http_base import make_environment

NODES: Final = (50, 100, 200, 500, 1000)
"""In one cell, at the scenario's rate in all."""
CELLS: Final = (1, 7, 19, 37)
PER_CELL: Final = 10
"""Nodes of each cell where cells are varied,"""
RATE_CELL: Final = 1.0
"""and the entries a second of each."""
RATES: Final = (0.5, 1.0, 2.0, 5.0, 10.0, 20.0)
"""Entries a second that concern each of `RATE_NODES` nodes."""
RATE_NODES: Final = 50
NOTHING_PER_S: Final = 1e-9
_SHARES_SHOWN: Final = 100
"""Of the percentiles from 0 on: the last is one unlucky message."""


class Sweep(msgspec.Struct, frozen=True, kw_only=True):
    """What a sweep found: the model and the runs it was made from."""

    model: Model | None
    points: list[SweepPoint]


def planned(scenario: Scenario, most_nodes: int) -> list[tuple[str, float, Scenario]]:
    """Return (what is varied, its value, the scenario) of each run, small ones first."""

    def made(nodes: int, cells: int, rate_per_s: float) -> Scenario:
        return msgspec.structs.replace(scenario, nodes=nodes, cells=cells, rate_per_s=rate_per_s)

    rate = scenario.rate_per_s
    runs = [("rate", each, made(RATE_NODES, 1, each)) for each in RATES]
    # So few that none is made.
    runs.append(("idle", float(RATE_NODES), made(RATE_NODES, 1, NOTHING_PER_S)))
    runs += [
        ("cells", float(cells), made(PER_CELL * cells, cells, RATE_CELL * cells)) for cells in CELLS
    ]
    runs += [("nodes", float(nodes), made(nodes, 1, rate)) for nodes in NODES]
    return [one for one in runs if one[2].nodes <= most_nodes]


def sweep(
    scenario: Scenario, seed: int, most_nodes: int, note: Callable[[str], None]
) -> list[SweepPoint]:
    """Run the scenario over nodes, cells and rate; minutes, most of them for 1,000 nodes."""
    found: list[SweepPoint] = []
    for over, at, told in planned(scenario, most_nodes):
        note(f"{told.nodes} nodes, {told.cells} cells, {told.rate_per_s:g} entries/s")
        one = run(told, seed)
        found.append(
            SweepPoint(
                over=over,
                at=at,
                nodes=told.nodes,
                cells=told.cells,
                rate_per_s=told.rate_per_s,
                holds=one.verdict.holds,
                figures=one.figures,
            )
        )
    return found


def draw(points: Sequence[SweepPoint], folder: Path) -> list[str]:
    """Write the pictures, and the figures they show as JSON; return the files' names."""
    folder.mkdir(parents=True, exist_ok=True)
    found = msgspec.json.encode(Sweep(model=fitted(points), points=list(points)))
    files = {"scale.json": msgspec.json.format(found, indent=1).decode() + "\n"}
    across = {"nodes": "nodes in one cell", "cells": "cells, 10 nodes in each", "rate": "entries/s"}
    for over, words in across.items():
        some = [point for point in points if point.over == over]
        if len(some) > 1:
            files[f"over-{over}.svg"] = document(
                picture(_growth(some, words, by_entry=over != "rate"))
            )
    sizes = [point for point in points if point.over == "nodes"]
    if sizes:
        files["latency.svg"] = document(picture([_spread(sizes)], columns=1))
    for name, text in files.items():
        (folder / name).write_text(text, encoding="utf-8")
    return sorted(files)


def _growth(points: Sequence[SweepPoint], across: str, *, by_entry: bool) -> list[Chart]:
    marks = [point.at for point in points]

    def curve(name: str, value: Callable[[SweepPoint], float | None]) -> Curve:
        return Curve(name, [(point.at, value(point) or 0.0) for point in points])

    def chart(title: str, *curves: Curve) -> Chart:
        return Chart(title=title, across=across, curves=curves, marks=marks)

    def cost(value: Callable[[Figures], float]) -> Callable[[SweepPoint], float]:
        return lambda point: value(point.figures) / (point.heard_per_s if by_entry else 1)

    unit = "for an entry heard" if by_entry else "in a second"
    return [
        chart("Delivered within 5 s, %", curve("in time", lambda one: 100 * one.figures.in_time)),
        chart(
            "Latency, ms",
            curve("p50", lambda one: one.figures.p50_ms),
            curve("p99", lambda one: one.figures.p99_ms),
        ),
        chart(
            f"Bytes a node sends {unit}",
            curve("mean", cost(lambda found: found.bytes_per_node_s)),
            curve("busiest node", cost(lambda found: found.busiest_bytes_per_s)),
        ),
        chart(f"CPU of a node {unit}, ms", curve("mean", cost(lambda f: f.cpu_ms_per_node_s))),
    ]


def _spread(points: Sequence[SweepPoint]) -> Chart:
    curves = [
        Curve(
            f"{point.nodes:,}",
            list(
                zip(point.figures.percentiles_ms[:_SHARES_SHOWN], range(_SHARES_SHOWN), strict=True)
            ),
        )
        for point in points
    ]
    step = nice_step(max(x for curve in curves for x, _ in curve.points))
    return Chart(
        title="Delivered after so long, %, by number of nodes",
        across="ms since the entry was said",
        curves=curves,
        marks=[number * step for number in range(5)],
        is_log=False,
    )


# --- The model: simple curves through what a sweep measured, to be drawn on to larger places -----


class SweepPoint(msgspec.Struct, frozen=True, kw_only=True):
    """One run of a sweep."""

    over: str
    at: float
    nodes: int
    cells: int
    rate_per_s: float
    holds: bool
    figures: Figures

    @property
    def heard_per_s(self) -> float:
        """Entries of others that concern a node, each second, on average."""
        found = self.figures
        return found.concerned / self.nodes / found.busy_s


class Model(msgspec.Struct, frozen=True, kw_only=True):
    """What a node costs where it hears of E entries a second, and how long they take to it.

    A cost is `at_one * E ** exponent`: an exponent below one says how far news share frames.

    Attributes:
        idle_cpu_ms: CPU of this machine for a second in which nobody says anything.
        cpu_ms: and, beyond that, what a node takes each second at one entry a second.
        cpu_exponent: of it.
        bytes_sent: by a node each second at one entry a second.
        bytes_exponent: of it.
        messages_sent: gossip and pieces of streams, likewise.
        messages_exponent: of it.
        p50_ms: median latency in the smallest cell.
        p50_ms_per_doubling: what each doubling of its nodes adds.
    """

    idle_cpu_ms: float
    cpu_ms: float
    cpu_exponent: float
    bytes_sent: float
    bytes_exponent: float
    messages_sent: float
    messages_exponent: float
    p50_ms: float
    p50_ms_per_doubling: float


def line(points: Sequence[tuple[float, float]]) -> tuple[float, float]:
    """Return (at zero, slope) of the line with the least squares of distances; of two or more."""
    count = len(points)
    middle_x = sum(x for x, _ in points) / count
    middle_y = sum(y for _, y in points) / count
    wide = sum((x - middle_x) ** 2 for x, _ in points)
    slope = sum((x - middle_x) * (y - middle_y) for x, y in points) / wide if wide else 0.0
    return middle_y - slope * middle_x, slope


def power(points: Sequence[tuple[float, float]]) -> tuple[float, float]:
    """Return (at one, exponent) of the power through points above zero: a line of logarithms."""
    at_zero, slope = line([(math.log(x), math.log(y)) for x, y in points])
    return math.exp(at_zero), slope


def fitted(points: Sequence[SweepPoint]) -> Model | None:
    """Return the model of a sweep: costs from the runs over rate, latency from those over nodes.

    None where a sweep was too small to have two of each.
    """
    rates = [point for point in points if point.over == "rate"]
    sizes = [point for point in points if point.over == "nodes"]
    if len(rates) < 2 or len(sizes) < 2:
        return None
    still = [point.figures.cpu_ms_per_node_s for point in points if point.over == "idle"]
    idle = min(still, default=0.0)

    def cost(value: Callable[[Figures], float]) -> tuple[float, float]:
        return power([(point.heard_per_s, value(point.figures)) for point in rates])

    cpu = cost(lambda found: max(found.cpu_ms_per_node_s - idle, 1e-6))
    sent, messages = cost(lambda f: f.bytes_per_node_s), cost(lambda f: f.messages_per_node_s)
    p50_ms, doubling = line(
        [(math.log2(point.nodes / sizes[0].nodes), point.figures.p50_ms or 0.0) for point in sizes]
    )
    return Model(
        idle_cpu_ms=idle,
        cpu_ms=cpu[0],
        cpu_exponent=cpu[1],
        bytes_sent=sent[0],
        bytes_exponent=sent[1],
        messages_sent=messages[0],
        messages_exponent=messages[1],
        p50_ms=p50_ms,
        p50_ms_per_doubling=doubling,
    )


# Small line charts as SVG, several to a picture; nothing is placed where other text may be.

WIDTH_PX: Final = 380
HEIGHT_PX: Final = 250
_LEFT_PX: Final = 62
_RIGHT_PX: Final = 22
_TOP_PX: Final = 58
_BOTTOM_PX: Final = 44
_TICKS: Final = 4
_LETTER_PX: Final = 6.6
"""A letter at 12 px is at most this wide, on average."""
_COLOURS: Final = ("#1f5fa8", "#c2571a", "#2f7d4f", "#8a3ea8", "#6b6b6b")


class Curve(msgspec.Struct, frozen=True):
    """Points under one name; x ascending."""

    name: str
    points: Sequence[tuple[float, float]]


class Chart(msgspec.Struct, frozen=True, kw_only=True):
    """Curves over one axis.

    Attributes:
        title: with the unit of what goes up.
        across: what goes to the right, with its unit.
        marks: values of x that are written below; x is drawn by its logarithm if `is_log`.
    """

    title: str
    across: str
    curves: Sequence[Curve]
    marks: Sequence[float]
    is_log: bool = True


def picture(charts: Sequence[Chart], columns: int = 2) -> Markup:
    """Return a whole SVG document of charts, row by row."""
    drawn = (
        make_environment()
        .get_template("charts.html")
        .render(
            bottom=HEIGHT_PX - _BOTTOM_PX,
            charts=[
                {
                    "x": at % columns * WIDTH_PX,
                    "y": at // columns * HEIGHT_PX,
                    **_placed(chart),
                }
                for at, chart in enumerate(charts)
            ],
            height=math.ceil(len(charts) / columns) * HEIGHT_PX,
            label="; ".join(f"{chart.title} over {chart.across}" for chart in charts),
            left=_LEFT_PX,
            right=WIDTH_PX - _RIGHT_PX,
            width=columns * WIDTH_PX,
        )
    )
    return Markup(drawn)  # noqa: S704  # the template has escaped what is written in it


def _placed(chart: Chart) -> dict[str, Any]:
    """Return what is drawn of a chart, and where within it."""
    right, bottom = WIDTH_PX - _RIGHT_PX, HEIGHT_PX - _BOTTOM_PX
    step = nice_step(max((y for curve in chart.curves for _, y in curve.points), default=1))
    low, high = _scaled(chart, min(chart.marks)), _scaled(chart, max(chart.marks))

    def across(x: float) -> float:
        share = (_scaled(chart, x) - low) / (high - low) if high > low else 0.5
        return round(_LEFT_PX + share * (right - _LEFT_PX), 1)

    def up(y: float) -> float:
        return round(bottom - y / (step * _TICKS) * (bottom - _TOP_PX), 1)

    legend, x = [], float(_LEFT_PX)
    for curve, colour in zip(chart.curves, _COLOURS, strict=False):
        legend.append((x, curve.name, colour))
        x += 36 + _LETTER_PX * len(curve.name)
    return {
        "title": chart.title,
        "across": chart.across,
        "legend": legend if len(legend) > 1 else [],
        "rows": [(up(at * step), _number(at * step)) for at in range(_TICKS + 1)],
        "marks": [(across(mark), _number(mark)) for mark in chart.marks],
        "curves": [
            (colour, [(across(x), up(y)) for x, y in curve.points])
            for curve, colour in zip(chart.curves, _COLOURS, strict=False)
        ],
    }


def _scaled(chart: Chart, x: float) -> float:
    return math.log(x) if chart.is_log else x


def _number(value: float) -> str:
    return f"{value:,.10g}"


def nice_step(most: float) -> float:
    """Return the least of 1, 2, 2.5 or 5 times a power of ten of which four reach `most`."""
    if most <= 0:
        return 0.25
    least = most / _TICKS
    power = 10.0 ** math.floor(math.log10(least))
    steps = (round(power * times, 10) for times in (1, 2, 2.5, 5, 10))
    return next(step for step in steps if step >= least * (1 - 1e-9))


def document(drawn: Markup) -> str:
    """Return a picture as the text of a file."""
    return f"{drawn}\n"
