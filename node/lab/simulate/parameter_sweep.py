"""Scaling charts: runs a scenario with varying node counts, cell counts and entry rates.

This implements `passby dev simulate --plots`. It also fits a simple cost model to the results and
draws them with `line_chart`.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Final

import msgspec

from passby.node.lab.simulate.line_chart import Chart, Curve, document, nice_step, picture
from passby.node.lab.simulate.metrics import Figures
from passby.node.lab.simulate.scenario import Scenario
from passby.node.lab.simulate.scenario_runner import run

NODES: Final = (50, 100, 200, 500, 1000)
"""Node counts for the sweep over nodes, all in one cell and at the scenario's total rate."""
CELLS: Final = (1, 7, 19, 37)
PER_CELL: Final = 10
"""Number of nodes per cell in the sweep over cells."""
RATE_CELL: Final = 1.0
"""Entries per second per cell in the sweep over cells."""
RATES: Final = (0.5, 1.0, 2.0, 5.0, 10.0, 20.0)
"""Total entries per second for the sweep over rates, with `RATE_NODES` nodes in one cell."""
RATE_NODES: Final = 50
NOTHING_PER_S: Final = 1e-9
_PERCENTILES_SHOWN: Final = 100
"""Number of latency percentiles to plot, from 0. The 100th is omitted as a single outlier."""


class Sweep(msgspec.Struct, frozen=True, kw_only=True):
    """The contents of scale.json: the fitted cost model, if any, and the runs of the sweep."""

    model: Model | None
    points: list[SweepPoint]


def planned(scenario: Scenario, most_nodes: int) -> list[tuple[str, float, Scenario]]:
    """Return (varied parameter, its value, scenario) for each run with up to `most_nodes` nodes."""

    def variant(nodes: int, cells: int, rate_per_s: float) -> Scenario:
        return msgspec.structs.replace(scenario, nodes=nodes, cells=cells, rate_per_s=rate_per_s)

    rate = scenario.rate_per_s
    runs = [("rate", rate_value, variant(RATE_NODES, 1, rate_value)) for rate_value in RATES]
    # The idle run has a rate so low that no entry is written.
    runs.append(("idle", float(RATE_NODES), variant(RATE_NODES, 1, NOTHING_PER_S)))
    runs += [
        ("cells", float(cells), variant(PER_CELL * cells, cells, RATE_CELL * cells))
        for cells in CELLS
    ]
    runs += [("nodes", float(nodes), variant(nodes, 1, rate)) for nodes in NODES]
    return [planned_run for planned_run in runs if planned_run[2].nodes <= most_nodes]


def sweep(
    scenario: Scenario, seed: int, most_nodes: int, note: Callable[[str], None]
) -> list[SweepPoint]:
    """Run the scenario for each planned node count, cell count and rate, and return the results.

    This takes minutes, mostly for the run with 1,000 nodes. `note` receives progress messages.
    """
    points: list[SweepPoint] = []
    for over, at, variant in planned(scenario, most_nodes):
        note(f"{variant.nodes} nodes, {variant.cells} cells, {variant.rate_per_s:g} entries/s")
        result = run(variant, seed)
        points.append(
            SweepPoint(
                over=over,
                at=at,
                nodes=variant.nodes,
                cells=variant.cells,
                rate_per_s=variant.rate_per_s,
                holds=result.verdict.holds,
                figures=result.figures,
            )
        )
    return points


def draw(points: Sequence[SweepPoint], folder: Path) -> list[str]:
    """Write the SVG charts and scale.json to `folder`, and return the file names."""
    folder.mkdir(parents=True, exist_ok=True)
    encoded = msgspec.json.encode(Sweep(model=fitted(points), points=list(points)))
    files = {"scale.json": msgspec.json.format(encoded, indent=1).decode() + "\n"}
    axis_labels = {
        "nodes": "nodes in one cell",
        "cells": "cells, 10 nodes in each",
        "rate": "entries/s",
    }
    for over, label in axis_labels.items():
        series = [point for point in points if point.over == over]
        if len(series) > 1:
            files[f"over-{over}.svg"] = document(
                picture(_scaling_charts(series, label, by_entry=over != "rate"))
            )
    sizes = [point for point in points if point.over == "nodes"]
    if sizes:
        files["latency.svg"] = document(picture([_latency_chart(sizes)], columns=1))
    for name, text in files.items():
        (folder / name).write_text(text, encoding="utf-8")
    return sorted(files)


def _scaling_charts(
    points: Sequence[SweepPoint], axis_label: str, *, by_entry: bool
) -> list[Chart]:
    marks = [point.at for point in points]

    def curve(name: str, value: Callable[[SweepPoint], float | None]) -> Curve:
        return Curve(name, [(point.at, value(point) or 0.0) for point in points])

    def chart(title: str, *curves: Curve) -> Chart:
        return Chart(title=title, across=axis_label, curves=curves, marks=marks)

    def cost(value: Callable[[Figures], float]) -> Callable[[SweepPoint], float]:
        return lambda point: value(point.figures) / (point.heard_per_s if by_entry else 1)

    unit = "for an entry heard" if by_entry else "in a second"
    return [
        chart(
            "Delivered within 5 s, %", curve("in time", lambda point: 100 * point.figures.in_time)
        ),
        chart(
            "Latency, ms",
            curve("p50", lambda point: point.figures.p50_ms),
            curve("p99", lambda point: point.figures.p99_ms),
        ),
        chart(
            f"Bytes a node sends {unit}",
            curve("mean", cost(lambda figures: figures.bytes_per_node_s)),
            curve("busiest node", cost(lambda figures: figures.busiest_bytes_per_s)),
        ),
        chart(f"CPU of a node {unit}, ms", curve("mean", cost(lambda f: f.cpu_ms_per_node_s))),
    ]


def _latency_chart(points: Sequence[SweepPoint]) -> Chart:
    curves = [
        Curve(
            f"{point.nodes:,}",
            list(
                zip(
                    point.figures.percentiles_ms[:_PERCENTILES_SHOWN],
                    range(_PERCENTILES_SHOWN),
                    strict=True,
                )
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


# --- A cost model fitted to the sweep, for extrapolating to larger networks ----------------------


class SweepPoint(msgspec.Struct, frozen=True, kw_only=True):
    """The result of one run of a sweep, in which the parameter `over` had the value `at`."""

    over: str
    at: float
    nodes: int
    cells: int
    rate_per_s: float
    holds: bool
    figures: Figures

    @property
    def heard_per_s(self) -> float:
        """The average number of entries per second that a node should receive from others."""
        figures = self.figures
        return figures.concerned / self.nodes / figures.busy_s


class Model(msgspec.Struct, frozen=True, kw_only=True):
    """A fitted model of a node's cost and latency when it receives E entries per second.

    Each cost is `coefficient * E ** exponent`. An exponent below 1 shows that entries share frames
    at higher rates.

    Attributes:
        idle_cpu_ms: CPU milliseconds per second of an idle node, on this machine.
        cpu_ms: additional CPU milliseconds per second at E = 1.
        cpu_exponent: the exponent for `cpu_ms`.
        bytes_sent: bytes that a node sends per second at E = 1.
        bytes_exponent: the exponent for `bytes_sent`.
        messages_sent: gossip messages and stream chunks that a node sends per second at E = 1.
        messages_exponent: the exponent for `messages_sent`.
        p50_ms: the median latency with the smallest number of nodes.
        p50_ms_per_doubling: the increase in median latency each time the number of nodes doubles.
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
    """Return (intercept, slope) of the least-squares line through two or more points."""
    count = len(points)
    mean_x = sum(x for x, _ in points) / count
    mean_y = sum(y for _, y in points) / count
    spread_x = sum((x - mean_x) ** 2 for x, _ in points)
    slope = sum((x - mean_x) * (y - mean_y) for x, y in points) / spread_x if spread_x else 0.0
    return mean_y - slope * mean_x, slope


def power(points: Sequence[tuple[float, float]]) -> tuple[float, float]:
    """Fit `y = a * x ** b` to positive points by log-log regression, and return (a, b)."""
    intercept, slope = line([(math.log(x), math.log(y)) for x, y in points])
    return math.exp(intercept), slope


def fitted(points: Sequence[SweepPoint]) -> Model | None:
    """Fit a cost and latency `Model` to the results of a parameter sweep.

    Costs come from the runs that vary the entry rate, and latency from those that vary the node
    count. Returns None if the sweep has fewer than two runs of either kind.
    """
    rates = [point for point in points if point.over == "rate"]
    sizes = [point for point in points if point.over == "nodes"]
    if len(rates) < 2 or len(sizes) < 2:
        return None
    idle_costs = [point.figures.cpu_ms_per_node_s for point in points if point.over == "idle"]
    idle = min(idle_costs, default=0.0)

    def cost(value: Callable[[Figures], float]) -> tuple[float, float]:
        return power([(point.heard_per_s, value(point.figures)) for point in rates])

    cpu = cost(lambda figures: max(figures.cpu_ms_per_node_s - idle, 1e-6))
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
