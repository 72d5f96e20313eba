"""`passby dev simulate`: scenarios, topology, the verdict, and the command's output.

The verdict is the report of which guarantees held at the end of a simulation.
"""

from __future__ import annotations

import itertools
import json
import random
import re
import time
from collections.abc import Sequence
from pathlib import Path

import msgspec
import pytest
from tests.ledger.authors import Author

from passby.geo.cells import topic_cell
from passby.ledger.ingest import SignatureCheck
from passby.node.cli import run as passby
from passby.node.lab.simulate import parameter_sweep
from passby.node.lab.simulate.line_chart import WIDTH_PX, Chart, Curve, nice_step, picture
from passby.node.lab.simulate.memory_network import MemoryWorld
from passby.node.lab.simulate.metrics import TownVerdict, check_properties
from passby.node.lab.simulate.node_cluster import (
    SimulatedCluster,
    SimulatedNode,
    hears,
    homes,
    neighbours,
    topic_cells,
)
from passby.node.lab.simulate.parameter_sweep import CELLS, NODES, RATES, line, power
from passby.node.lab.simulate.scenario import KEYS, SHIPPED, Scenario, drawn, find_scenario
from passby.node.lab.simulate.scenario_runner import SeedRun, run
from passby.node.storage.batching import HEADS_EVERY_S
from passby.node.storage.writer_thread import InlineStorage
from passby.protocol.errors import UsageError

SMALL = Scenario(nodes=6, duration_s=5, rate_per_s=2)
BY_CHANCE = {"cpu_ms_per_node_s", "cpu_us_per_delivery", "real_s", "start_cpu_s"}


def figures(found: SeedRun) -> dict[str, object]:
    """Return the parts of a result that are determined by the seed."""
    told: dict[str, object] = msgspec.to_builtins(found)
    told["figures"] = {
        key: value
        for key, value in msgspec.to_builtins(found.figures).items()
        if key not in BY_CHANCE
    }
    return told


def test_every_scenario_key_is_documented() -> None:
    assert list(KEYS) == list(Scenario.__struct_fields__)


def test_every_shipped_scenario_is_in_the_documentation() -> None:
    page = Path(__file__).parents[4] / "docs" / "reference" / "simulator.md"
    text = page.read_text(encoding="utf-8")
    assert [name for name in (*SHIPPED, *KEYS) if f"\n| `{name}` " not in text] == []


@pytest.mark.long
@pytest.mark.slow
def test_simulation_results_depend_on_the_seed_and_not_on_the_machines_speed(monkeypatch) -> None:
    rough = msgspec.structs.replace(
        SMALL, loss=0.2, stream_break=0.01, crashes_per_min=20, forkers=1, spammers=1
    )
    first, other = run(rough, 3), run(rough, 4)
    # Simulate a slow machine: the real clock advances by a second each time it is read.
    seconds = itertools.count()
    monkeypatch.setattr(time, "perf_counter", lambda: float(next(seconds)))
    second = run(rough, 3)
    assert figures(first) == figures(second)
    assert figures(first)["figures"] != figures(other)["figures"]


def test_random_faults_stay_within_the_scenarios_limits() -> None:
    most = SHIPPED["village"]
    found = [drawn(most, random.Random(seed)) for seed in range(50)]
    assert {one.withholders for one in found} == set(range(most.withholders + 1))
    assert all(0 <= one.loss <= most.loss for one in found)
    assert {one.nodes for one in found} == {most.nodes}
    assert drawn(SMALL, random.Random(1)) is SMALL


@pytest.mark.long
@pytest.mark.slow
def test_entries_over_the_gossip_rate_limit_arrive_without_waiting_for_periodic_sync() -> None:
    busy = msgspec.structs.replace(SMALL, nodes=8, duration_s=3, rate_per_s=40)
    strangers = run(busy, 1).figures.p99_ms
    followed = run(msgspec.structs.replace(busy, followed=7), 1).figures.p99_ms
    assert strangers is not None
    assert followed is not None
    assert max(followed, strangers) < 1000 * HEADS_EVERY_S / 2


@pytest.mark.slow
@pytest.mark.parametrize("cells", [1, 2, 7, 19, 40])
def test_all_subscribers_of_a_cell_form_a_connected_graph(cells: int) -> None:
    for seed in range(10):
        dice = random.Random(seed)
        at = homes(cells * 3, cells, dice)
        assert {topic_cell(home) for home in at} == set(topic_cells(cells))
        dialled = neighbours(at, 2, dice)
        for cell in topic_cells(cells):
            within = {number for number, home in enumerate(at) if cell in hears(home)}
            reached = {min(within)}
            for _ in within:
                reached |= {
                    end
                    for one, others in enumerate(dialled)
                    for other in others
                    for end in (one, other)
                    if {one, other} <= within and {one, other} & reached
                }
            assert reached == within


async def street() -> tuple[list[SimulatedNode], Author]:
    """Return two simulated nodes, and an author whose three ledger entries both nodes store."""
    village = SimulatedCluster(MemoryWorld(1), random.Random(1), 2)
    author = Author("anna")
    author.genesis()
    author.offer(3)
    author.note()
    village.villagers[0].key = author.key
    for villager in village.villagers:
        await store_entries(villager, author)
    return village.villagers, author


async def store_entries(villager: SimulatedNode, author: Author, count: int | None = None) -> None:
    storage = InlineStorage(villager.store, villager.key.public)
    await storage.admit(author.records[:count], SignatureCheck.EACH)


def check_guarantees(
    villagers: list[SimulatedNode], author: Author, *liars: SimulatedNode
) -> TownVerdict:
    """Check the simulator's guarantees on these nodes. `liars` are the nodes known to fork."""
    said = {author.public: [record.entry.id for record in author.records]}
    return check_properties(villagers, lambda _: [one.name for one in villagers], said, liars)


async def test_the_verdict_holds_if_all_nodes_have_the_same_entries() -> None:
    villagers, author = await street()
    assert check_guarantees(villagers, author).holds


async def test_the_verdict_names_lagging_nodes_and_lost_entries() -> None:
    villagers, author = await street()
    author.note()
    await store_entries(villagers[0], author)
    verdict = check_guarantees(villagers, author)
    assert verdict.heads_converged == ["v01 has 3 of v00, not 4"]
    lost = author.records[-1].entry.id.hex()[:12]
    assert verdict.nothing_acknowledged_lost == [f"v01 lacks {lost} of v00"]
    assert not verdict.holds


async def test_the_verdict_names_an_honest_author_whose_chain_a_node_treats_as_forked() -> None:
    villagers, author = await street()
    other = author.fork(3)
    other.append_entry(201)
    await store_entries(villagers[1], other)
    verdict = check_guarantees(villagers, author)
    assert verdict.no_honest_author_frozen == ["v01 holds v00 for false"]


async def test_the_verdict_names_nodes_that_have_not_detected_a_fork() -> None:
    villagers, author = await street()
    liar, honest = villagers
    assert check_guarantees([honest], author, liar).forks_proven == ["v01 believes v00"]
    other = author.fork(3)
    other.append_entry(201)
    await store_entries(honest, other)
    assert not check_guarantees([honest], author, liar).forks_proven


def test_the_command_exits_with_1_if_a_guarantee_fails(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    slow = tmp_path / "slow.toml"
    slow.write_text("nodes = 4\nduration_s = 2\nsettle_s = 0.5\ndelay_ms = [5000, 9000]\n")
    assert passby(["simulate", str(slow)]) == 1
    shown = capsys.readouterr().out
    assert "FAILS  all hold the same heads" in shown
    assert "agreed never" in shown


@pytest.mark.slow
def test_the_command_runs_several_seeds_and_prints_one_line_of_json_for_each(
    capsys: pytest.CaptureFixture[str],
) -> None:
    given = ["--nodes", "5", "--cells", "2", "--duration", "3", "--rate", "2"]
    assert passby(["simulate", "village", *given, "--seed", "8", "--seeds", "2", "--json"]) == 0
    told = [json.loads(line) for line in capsys.readouterr().out.splitlines()]
    assert [one["seed"] for one in told] == [8, 9]
    assert all(len(one["nodes"]) == 5 for one in told)
    assert all(one["scenario"]["cells"] == 2 for one in told)


@pytest.mark.parametrize(
    ("text", "why"),
    [
        ("nodes = 1", "nodes"),
        ("noddes = 20", "no key 'noddes'"),
        ("delay_ms = [50, 5]", "shortest first.*delay_ms"),
        ("away_s = [2, 1]", "shortest first.*away_s"),
        ("nodes = [", "no TOML"),
        ('loss = "much"', "loss"),
    ],
)
def test_an_invalid_scenario_file_is_refused_with_the_reason(
    tmp_path: Path, text: str, why: str
) -> None:
    path = tmp_path / "scenario.toml"
    path.write_text(text)
    with pytest.raises(UsageError, match=why):
        find_scenario(str(path))


def test_an_unknown_scenario_name_is_refused() -> None:
    with pytest.raises(UsageError, match="no scenario 'metropolis'"):
        find_scenario("metropolis")


# --- charts ----------------------------------------------------------------------------

TEXT = re.compile(r'<text[^>]*?x="([\d.]+)" y="([\d.]+)"(?: class="(\w+)")?>([^<]*)</text>')


def boxes(drawn: str) -> list[tuple[float, float, float, float]]:
    """Return the estimated bounding box (left, top, right, bottom) of each chart label."""
    found = []
    for x, y, anchor, text in TEXT.findall(drawn):
        wide = 7.5 * len(text)
        left = float(x) - {"end": wide, "middle": wide / 2}.get(anchor, 0)
        found.append((left, float(y) - 11, left + wide, float(y) + 3))
    return found


def chart_of(*curves: Curve, marks: Sequence[float]) -> Chart:
    return Chart(title="Latency, ms", across="nodes", curves=curves, marks=marks)


@pytest.mark.parametrize("most", [0.003, 1, 9.99, 2_500, 88_000])
@pytest.mark.parametrize("marks", [NODES, CELLS, RATES])
def test_chart_labels_do_not_overlap(marks: Sequence[float], most: float) -> None:
    points = [(mark, most / number) for number, mark in enumerate(marks, 1)]
    drawn = str(picture([chart_of(Curve("mean", points), Curve("busiest", points), marks=marks)]))
    placed = boxes(drawn)
    assert len(placed) == len(marks) + 9
    for at, one in enumerate(placed):
        assert one[0] >= 0
        assert one[2] <= WIDTH_PX
        for other in placed[at + 1 :]:
            beside = one[2] <= other[0] or other[2] <= one[0]
            assert beside or one[3] <= other[1] or other[3] <= one[1], (one, other)


def test_a_curve_spans_the_outer_ticks_and_stays_inside_the_chart() -> None:
    drawn = str(picture([chart_of(Curve("p50", [(1, 0), (10, 7), (100, 30)]), marks=(1, 10, 100))]))
    (way,) = re.findall(r'points="([^"]*)"', drawn)
    points = [tuple(map(float, point.split(","))) for point in way.split()]
    xs, ys = [x for x, _ in points], [y for _, y in points]
    assert xs[1] - xs[0] == xs[2] - xs[1]
    assert 0 < xs[0] < xs[2] < WIDTH_PX
    assert ys[0] > ys[1] > ys[2] > 0


def test_the_chart_axis_step_is_a_round_number_and_four_steps_cover_the_maximum() -> None:
    for most in (0.003, 0.4, 1, 3.9, 17, 99, 101, 2_400, 88_000):
        step = nice_step(most)
        assert most <= 4 * step <= 2.6 * most
        assert f"{step:e}"[:3] in {"1.0", "2.0", "2.5", "5.0"}


def test_linear_and_power_fits_are_correct() -> None:
    assert line([(1, 5), (2, 7), (4, 11)]) == (3, 2)
    assert line([(0, 0), (0, 2), (2, 2), (2, 4)]) == (1, 1)
    assert line([(3, 8), (3, 10)]) == (9, 0)
    assert power([(1, 3), (4, 6), (9, 9)]) == pytest.approx((3, 0.5))


@pytest.mark.slow
def test_a_parameter_sweep_writes_charts_and_json(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    for name, few in (("NODES", (4, 6)), ("CELLS", (1, 2)), ("RATES", (1.0, 2.0))):
        monkeypatch.setattr(parameter_sweep, name, few)
    monkeypatch.setattr(parameter_sweep, "PER_CELL", 3)
    monkeypatch.setattr(parameter_sweep, "RATE_NODES", 4)
    given = ["--duration", "2", "--rate", "2", "--nodes", "6", "--plots", str(tmp_path)]
    assert passby(["simulate", "town", *given]) == 0
    written = {"scale.json", "latency.svg", "over-nodes.svg", "over-cells.svg", "over-rate.svg"}
    assert {path.name for path in tmp_path.iterdir()} == written
    assert set(capsys.readouterr().out.split()) == {str(tmp_path / name) for name in written}
    found = json.loads((tmp_path / "scale.json").read_text())
    points, model = found["points"], found["model"]
    assert 0 < model["idle_cpu_ms"] < model["cpu_ms"]
    assert model["bytes_sent"] > 200
    assert [(point["over"], point["nodes"]) for point in points] == [
        *(
            ("rate", 4),
            ("rate", 4),
            ("idle", 4),
            ("cells", 3),
            ("cells", 6),
            ("nodes", 4),
            ("nodes", 6),
        )
    ]
    assert all(point["holds"] for point in points)
