"""The `passby dev demo`, `passby dev simulate` and `passby dev bench` commands."""

from __future__ import annotations

import json
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import click

from passby.node.cli import formatting
from passby.node.cli.file_arguments import EXISTING_FILE, FOLDER
from passby.node.cli.formatting import count
from passby.node.cli.framework import Session, clean, command
from passby.node.lab.signal_cleanup import with_cleanup
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from passby.node.lab.simulate.product_recall import RecallRun
    from passby.node.lab.simulate.scenario import Scenario
    from passby.node.lab.simulate.scenario_runner import SeedRun


@command(
    "demo",
    "passby dev demo",
    "passby dev demo --story-only",
    "passby dev demo --exit --json",
    "passby dev demo --data mine.jsonld",
)
@click.option(
    "--exit", "end", is_flag=True, help="Exit after the demo instead of opening the web app."
)
@click.option(
    "--story-only",
    is_flag=True,
    help="Play only the main story and the audit, without the side scenes.",
)
@click.option(
    "--data",
    type=EXISTING_FILE,
    metavar="FILE",
    help="File with extra offers, as schema.org JSON-LD.",
)
@click.option(
    "--track",
    type=EXISTING_FILE,
    metavar="FILE",
    help="CSV file with lat, lon and time columns. Its first trip is used in the GPS track scene.",
)
def demo_command(
    session: Session, *, end: bool, data: Path | None, track: Path | None, story_only: bool = False
) -> int:
    """Run a local demo in which you find an item along your commute."""
    from passby.node.lab.demo import _runner

    if story_only and (data or track):
        raise UsageError(
            _("--data and --track apply to the side scenes, which --story-only skips."),
            _("Run `passby dev demo` without --story-only."),
        )
    return _runner.run(
        stay=not end, as_json=session.as_json, data=data, track=track, story_only=story_only
    )


_REQUIRED_FILES: Final = {
    "import": "products.csv with the columns gtin and name",
    "learn": "tracks.csv.gz with the columns trip, user, lat, lon and time",
    "photos": "JPEG photos, and photos.csv with the columns file and things",
    "routes": "REGION.osm.pbf with OSRM's detours in REGION-car.json.gz, or tracks.csv.gz",
}
"""The files, with their columns, of each benchmark that cannot run without `--data`."""


@command(
    "bench", "passby dev bench", "passby dev bench ledger --json", "passby dev bench mesh --json"
)
@click.argument(
    "what",
    type=click.Choice(
        [
            "answers",
            "growth",
            "guests",
            "import",
            "ledger",
            "learn",
            "sync",
            "market",
            "mesh",
            "pages",
            "photos",
            "restart",
            "routes",
            "sensors",
            "small",
            "soak",
            "things",
            "words",
        ]
    ),
    default="ledger",
)
@click.option(
    "--data",
    type=FOLDER,
    metavar="FOLDER",
    help="Data folder. Required for `import` (products.csv), `learn` (tracks.csv.gz), `routes`"
    " (an OpenStreetMap extract with OSRM's detours, or tracks.csv.gz)"
    " and `photos` (photos.csv). With products.csv and tracks.csv.gz, `market` runs more tests.",
)
@click.option(
    "--nodes",
    type=click.IntRange(2),
    default=30,
    show_default=True,
    help="For `mesh`: number of nodes.",
)
@click.option(
    "--processes",
    type=click.IntRange(1),
    default=6,
    show_default=True,
    help="For `mesh`: number of processes to run the nodes in, at most one per node.",
)
@click.option(
    "--guests",
    "guest_count",
    type=click.IntRange(2, 500),
    default=50,
    show_default=True,
    help="For `guests`: number of guests hosted on one machine.",
)
@click.option(
    "--things",
    type=EXISTING_FILE,
    metavar="FILE",
    help="For `words`: file of everyday items and the ways people write their names.",
)
@click.option(
    "--rate",
    type=click.IntRange(1),
    metavar="N",
    help="For `mesh`: run once, at this many entries per second.",
)
@click.option(
    "--seconds",
    type=click.IntRange(1, 3_600),
    metavar="N",
    help="For `mesh`: duration of each load (default: 10; 15 with --rate; 300 with --churn).",
)
@click.option(
    "--compare",
    "other_python",
    type=click.Path(exists=True, dir_okay=False, executable=True, path_type=Path),
    metavar="PYTHON",
    help="For `mesh`, `growth`, `guests` and `import`: also measure the passby release that is"
    " installed for this Python.",
)
@click.option(
    "--no-js",
    is_flag=True,
    help="For `mesh`: skip js-libp2p, whose npm packages are otherwise downloaded on first use.",
)
@click.option(
    "--runs",
    type=click.IntRange(1),
    default=3,
    show_default=True,
    help="For `growth`, `import` and `restart`: how often to time each action.",
)
@click.option(
    "--only",
    multiple=True,
    metavar="TEXT",
    help="For `growth`, `mesh` and `routes`: run only the scenarios whose name or group"
    " contains TEXT.",
)
@click.option(
    "--keep",
    type=click.Path(path_type=Path, file_okay=False),
    metavar="FOLDER",
    help="For `growth` and `restart`: keep the prepared data in this folder for the next run.",
)
@click.option("--churn", is_flag=True, help="For `mesh`: stop and freeze nodes, for five minutes.")
@click.option(
    "--overload",
    "sustained_rate",
    type=click.IntRange(1),
    metavar="N",
    help="For `mesh`: run for a minute at four times the sustained rate N, and measure recovery.",
)
@with_cleanup
def bench_command(
    session: Session,
    *,
    what: str,
    data: Path | None,
    nodes: int,
    processes: int,
    guest_count: int,
    things: Path | None,
    rate: int | None,
    seconds: int | None,
    other_python: Path | None,
    no_js: bool,
    runs: int,
    only: tuple[str, ...],
    keep: Path | None,
    churn: bool,
    sustained_rate: int | None = None,
) -> None:
    """Measure how fast passby is on this computer."""
    if data is None and what in _REQUIRED_FILES:
        raise UsageError(
            _("The `{name}` benchmark needs --data FOLDER.", name=what),
            _("The folder must contain {files}.", files=_(_REQUIRED_FILES[what])),
        )
    if sustained_rate is not None and (churn or rate is not None):
        raise UsageError(_("--overload can't be combined with --rate or --churn."))
    from passby.node.lab.bench import (
        _mesh_overload,
        _restart,
        api_latency,
        growth,
        guest_hosting,
        item_histories,
        learn,
        ledger,
        listing_import,
        matching_speed_and_quality,
        mesh,
        mesh_churn,
        name_classification,
        photo_recognition,
        route_notifications,
        sensor_readings,
        soak,
        startup_time_and_memory,
        sync,
        web_latency,
    )

    processes = min(processes, nodes)
    benchmarks: dict[str, Callable[..., dict[str, Any]]] = {
        "answers": api_latency.run,
        "growth": partial(growth.run, runs=runs, only=only, keep=keep, other_python=other_python),
        "guests": partial(guest_hosting.run, count=guest_count, _other_python=other_python),
        "ledger": ledger.run,
        "restart": partial(_restart.run, runs=runs, keep=keep),
        "sync": sync.run,
        "market": partial(matching_speed_and_quality.run, data=data),
        "pages": web_latency.run,
        "sensors": sensor_readings.run,
        "things": item_histories.run,
        "small": startup_time_and_memory.run,
        "soak": soak.run,
        "words": partial(name_classification.run, things=things),
        "mesh": partial(mesh_churn.run, nodes=nodes)
        if churn
        else partial(
            mesh.run,
            nodes=nodes,
            processes=processes,
            other_python=other_python,
            with_js=not no_js,
            _only=only,
        )
        if rate is None
        else partial(
            mesh.run_at, rate, nodes=nodes, processes=processes, other_python=other_python
        ),
    }
    if data is not None:
        benchmarks |= {
            "import": partial(listing_import.run, data=data, runs=runs, other_python=other_python),
            "learn": partial(learn.run, data=data),
            "photos": partial(photo_recognition.run, data=data, home=session.path),
            "routes": partial(route_notifications.run, data=data, _only=only),
        }
    if sustained_rate is not None:
        benchmarks["mesh"] = partial(
            _mesh_overload.run,
            sustained_rate,
            nodes=nodes,
            processes=processes,
            other_python=other_python,
        )
    if seconds is not None:
        benchmarks["mesh"] = partial(benchmarks["mesh"], seconds=seconds)
    figures = benchmarks[what](lambda part: session.note(f"measuring: {part}"))
    if what == "growth":
        session.out(figures, partial(growth.lines, figures))
        return
    session.out(
        figures,
        lambda: [f"{clean(key)}  {_format_figure(value)}" for key, value in figures.items()],
    )


def _format_figure(value: object) -> str:
    return f"{value:.3g}" if isinstance(value, float) else clean(json.dumps(value))


@command(
    "simulate",
    "passby dev simulate village --seeds 20",
    "passby dev simulate city --nodes 1000 --duration 60 --json",
    "passby dev simulate mine.toml --seed 7",
    "passby dev simulate recall --nodes 50",
    "passby dev simulate market --seeds 5",
    "passby dev simulate people --seeds 100",
    "passby dev simulate strangers --seeds 5",
    "passby dev simulate town --plots plots --nodes 200",
)
@click.argument("scenario", default="village")
@click.option(
    "--nodes",
    type=int,
    metavar="N",
    help="Number of honest nodes. The default depends on the scenario.",
)
@click.option("--cells", type=int, metavar="N", help="Number of areas to spread the nodes over.")
@click.option(
    "--seed",
    type=int,
    default=1,
    show_default=True,
    help="Random seed. The same seed reproduces the same run.",
)
@click.option(
    "--seeds",
    type=click.IntRange(1, 100_000),
    default=1,
    show_default=True,
    help="Number of runs, using consecutive seeds.",
)
@click.option("--duration", type=float, metavar="SECONDS", help="How long the nodes write entries.")
@click.option("--rate", type=float, metavar="PER_S", help="Entries per second, across all nodes.")
@click.option(
    "--plots",
    type=click.Path(path_type=Path, file_okay=False),
    metavar="DIR",
    help="Instead, plot how load scales with nodes (up to --nodes), areas and rate. This takes"
    " many minutes.",
)
@with_cleanup
def simulate_command(
    session: Session,
    *,
    scenario: str,
    nodes: int | None,
    cells: int | None,
    seed: int,
    seeds: int,
    duration: float | None,
    rate: float | None,
    plots: Path | None,
) -> int:
    """Simulate a neighbourhood and check that passby's guarantees hold.

    The exit code is 1 if a guarantee is violated.
    """
    if scenario == "recall":
        return _simulate_recall(session, nodes or RECALL_NODES, range(seed, seed + seeds))
    if scenario == "market":
        return _simulate_market(session, nodes, range(seed, seed + seeds))
    if scenario == "strangers":
        return _simulate_strangers(session, nodes, range(seed, seed + seeds))
    if scenario == "people":
        return _simulate_people(session, nodes, range(seed, seed + seeds))
    import msgspec

    from passby.node.lab.simulate.parameter_sweep import NODES
    from passby.node.lab.simulate.scenario import find_scenario, with_given
    from passby.node.lab.simulate.scenario_runner import run as play

    chosen = with_given(
        find_scenario(scenario), nodes=nodes, cells=cells, duration_s=duration, rate_per_s=rate
    )
    if plots is not None:
        return _draw_plots(session, chosen, seed, nodes or NODES[-1], plots)
    failed = 0
    for run_seed in range(seed, seed + seeds):
        result = play(chosen, run_seed, session.note if seeds == 1 else lambda _text: None)
        failed += not result.verdict.holds
        session.out(
            msgspec.to_builtins(result), partial(_run_lines, result, chosen, short=seeds > 1)
        )
    if seeds > 1:
        session.note(f"passby kept its promises in {seeds - failed} of {seeds} runs")
    return 1 if failed else 0


RECALL_NODES: Final = 200
_ITEMS_PER_HOUSEHOLD: Final = 50


def _simulate_recall(session: Session, nodes: int, seeds: Iterable[int]) -> int:
    """Run the product recall scenario for each seed, and return 1 if any run fails its checks."""
    import msgspec

    from passby.node.lab.simulate.product_recall import recall

    failed = 0
    for seed in seeds:
        result = recall(nodes, _ITEMS_PER_HOUSEHOLD * nodes, seed, session.note)
        failed += not result.holds
        output = {**msgspec.to_builtins(result), "holds": result.holds}
        session.out(output, partial(_recall_lines, result))
    return 1 if failed else 0


def _simulate_market(session: Session, nodes: int | None, seeds: Iterable[int]) -> int:
    """Run the second-hand fraud scenario for each seed, and return 1 if any run fails."""
    import msgspec

    from passby.node.lab.simulate.counterfeit_market import HOMES, HOMES_LEAST, market_day

    failed = 0
    for seed in seeds:
        result = market_day(max(nodes or HOMES, HOMES_LEAST), seed, session.note)
        failed += not result.holds
        session.out({**msgspec.to_builtins(result), "holds": result.holds}, result.lines)
    return 1 if failed else 0


def _simulate_strangers(session: Session, nodes: int | None, seeds: Iterable[int]) -> int:
    """Run the mostly offline neighbourhood for each seed and set-up. Return 1 if any run fails."""
    import msgspec

    from passby.node.lab.simulate._strangers import trading, world

    failed = 0
    for seed in seeds:
        for setup in world.Setup:
            result = trading.run(setup, seed, max(nodes or trading.HOUSEHOLDS, 2))
            failed += not result.holds
            session.out({**msgspec.to_builtins(result), "holds": result.holds}, result.lines)
    return 1 if failed else 0


def _simulate_people(session: Session, nodes: int | None, seeds: Iterable[int]) -> int:
    """Run the random trading scenario for each seed, and return 1 if users' views disagree.

    Each disagreement is reduced to a short sequence of steps before it is printed.
    """
    from passby.node.lab.simulate.random_trading import PEOPLE, live, shortened

    people = PEOPLE if nodes is None else nodes
    failed = 0
    for seed in seeds:
        play = live(seed, people=people)
        failed += bool(play.found)
        failures = []
        for disagreement in play.found:
            session.note(f"seed {seed}: {disagreement.what}; looking for the shortest way there")
            minimal = shortened(seed, disagreement, people=people)
            steps = [f"{move.who}: {move.name}" for move in minimal.moves]
            failures.append({"what": minimal.what, "steps": steps})
        output = {"seed": seed, "moves": len(play.moves), "trades": play.trades, "found": failures}
        session.out(output, partial(_people_lines, output))
    return 1 if failed else 0


def _people_lines(run: dict[str, Any]) -> list[str]:
    verdict = "FAILS" if run["found"] else "holds"
    lines = [
        f"seed {run['seed']:<6} {verdict}  {run['moves']} moves, {count(run['trades'], 'trade')}"
    ]
    for failure in run["found"]:
        lines += [f"    {failure['what']}", *(f"        {step}" for step in failure["steps"])]
    return lines


def _recall_lines(result: RecallRun) -> list[str]:
    rows = [
        (f"{result.owners} owners", f"{result.missed} of them missed it or heard it twice"),
        ("online owners", f"all had heard after {result.slowest_s:.1f} s"),
        (f"{result.asleep} asleep", f"after {result.slowest_woken_s:.1f} s, once awake"),
        ("others", f"{result.others} were told for nothing"),
        ("the maker", f"counts {result.counted} ± {result.off_by} of {result.homes} homes"),
        ("", f"and holds {', '.join(result.found) or 'no key, cell or address of an owner'}"),
    ]
    heading = f"{result.nodes} homes with {result.things:,} things, seed {result.seed}:"
    return [f"{heading} {'holds' if result.holds else 'FAILS'}", *formatting.facts(rows)]


def _draw_plots(
    session: Session, scenario: Scenario, seed: int, max_nodes: int, folder: Path
) -> int:
    from passby.node.lab.simulate.parameter_sweep import draw, sweep

    points = sweep(scenario, seed, max_nodes, session.note)
    files = draw(points, folder)
    session.out({"files": files}, lambda: [str(folder / name) for name in files])
    return 0 if all(point.holds for point in points) else 1


def _run_lines(result: SeedRun, scenario: Scenario, *, short: bool) -> list[str]:
    figures, event_counts = result.figures, result.happened
    if short:
        verdict = "holds" if result.verdict.holds else "FAILS"
        failed = [
            f"    {reason}" for _name, violations in result.verdict.each() for reason in violations
        ]
        summary = f"{figures.entries} entries, {_fault_summary(event_counts)}"
        agreed = f"agreed {_seconds(figures.agreed_after_s)}"
        return [f"seed {result.seed:<6} {verdict}  {summary}, {agreed}", *failed]
    nodes = result.nodes
    rows = [
        ("delivered in time", f"{figures.in_time:.2%}", "within 5 s"),
        ("delivered", f"{figures.delivery:.2%}", f"{figures.concerned} deliveries"),
        ("latency p50", _ms(figures.p50_ms), _latency_range([node.p50_ms for node in nodes])),
        ("latency p99", _ms(figures.p99_ms), _latency_range([node.p99_ms for node in nodes])),
        ("messages sent", f"{figures.messages_per_node_s:.1f}/s", "average per node"),
        (
            "bytes sent",
            f"{figures.bytes_per_node_s:.0f}/s",
            f"by each node on average; the busiest {figures.busiest_bytes_per_s:.0f}/s",
        ),
        ("CPU", f"{figures.cpu_ms_per_node_s:.2f} ms/s", "per node, on this computer"),
    ]
    heading = (
        f"{count(scenario.nodes, 'node')} in {count(scenario.cells, 'cell')}, seed {result.seed}"
    )
    summary = (
        f"{figures.entries} entries in {result.scenario.duration_s:.0f} s,"
        f" {_fault_summary(event_counts)}"
    )
    lines = [
        f"{heading}: {summary}",
        f"{figures.virtual_s:.0f} simulated seconds took {figures.real_s:.0f} s",
        "",
        *(f"  {name:<18}{value:>12}  {remark}" for name, value, remark in rows),
        "",
    ]
    for description, violations in result.verdict.each():
        lines.append(f"  {'FAILS' if violations else 'holds'}  {description}")
        lines += [f"         {reason}" for reason in violations]
    lines.append(f"  agreed {_seconds(figures.agreed_after_s)} after the last entry")
    return lines


def _fault_summary(event_counts: dict[str, int]) -> str:
    labels = {
        "crashes": ("crash", "crashes"),
        "partitions": ("partition", ""),
        "forks": ("fork", ""),
        "lies_sent": ("malicious message sent", "malicious messages sent"),
    }
    phrases = [
        count(event_counts[key], *forms) for key, forms in labels.items() if event_counts[key]
    ]
    return ", ".join(phrases) or "no crashes, partitions or malicious messages"


def _ms(value: float | None) -> str:
    return "-" if value is None else f"{value:.0f} ms"


def _seconds(value: float | None) -> str:
    return "never" if value is None else f"{value:.1f} s"


def _latency_range(values: list[float | None]) -> str:
    known = sorted(value for value in values if value is not None)
    return (
        f"from {_ms(known[0])} to {_ms(known[-1])}, by node"
        if known
        else "no node received anything"
    )
