"""Benchmark of how commands and pages slow down as a shop grows (`passby dev bench growth`).

Two shops run side by side: one of the size `SMALL`, and one `FACTOR` times as large. Each run plays
every scenario of `growth_workload` on one shop and then on the other, so each action is timed once
per run, between the others, and a change in the machine's speed affects both sizes. An action
that has failed is not tried again, and an overview that took over `_REPEAT_MAX_S` is not repeated.

For each release, the actions are reported in two groups: `single` for those that handle one listing
or trade, and `overview` for the rest. An action has these fields, or only `failed` or `skipped`
with the reason:

- `runs`: how often it was timed at each size.
- `small_ms`, `large_ms`: the median ("p50") and "worst" time. For a command, this is the lifetime
  of its process. For a page or form, it lasts until the last byte, without following redirects.
- `ratio`: the large median divided by the small one. `worst_ratio` is the highest in any one run.
- `request_small_ms`, `request_large_ms`, `request_ratio`: the same for the time spent in requests
  to the daemon, which excludes interpreter start-up. `route` is a command's slowest API request.
- `stall_ms`: the large shop's longest event loop stall during the action and the background work
  that follows it, as the median and worst of the runs. Stalls under 10 ms count as 0. `stall_by`
  names the functions that caused the worst.

`start_s` is the time from the large shop's launch until it opens its API socket. `start_stall` is
its longest stall from the launch until it is idle, and `serving_stall` the longest of those that
began with the socket open. The lists `too_slow`, `stalling` and `failed` name the single actions
above `RATIO_MAX`, all actions with a stall above `STALL_MAX_MS`, and all failures.
"""

from __future__ import annotations

import http.client
import statistics
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from operator import truediv
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

import msgspec

from passby.node.cli.formatting import table
from passby.node.lab.bench.event_loop_monitor import LoopStall, holds
from passby.node.lab.bench.growth_clients import timing_relay
from passby.node.lab.bench.growth_ledger import Size
from passby.node.lab.bench.growth_nodes import (
    Daemon,
    Release,
    prepare,
    started_copy,
    wait_until_idle,
)
from passby.node.lab.bench.growth_user import ActionError, Sample, ScenarioStoppedError, ShopUser
from passby.node.lab.bench.growth_workload import SCENARIOS, Scenario
from passby.node.lab.bench.harness import Progress, as_ms
from passby.protocol.errors import LocalError, UsageError

SMALL: Final = Size(own_listings=1_000, foreign_listings=10_000, trades=500)
FACTOR: Final = 10
RUNS: Final = 3
RATIO_MAX: Final = 1.5
STALL_MAX_MS: Final = 50
_REPEAT_MAX_S: Final = 10.0
_GROUPS: Final = ("single", "overview")
_NO_STALL: Final = LoopStall(0, 0, 0, "")


def run(
    progress: Progress,
    *,
    runs: int = RUNS,
    only: Sequence[str] = (),
    keep: Path | None = None,
    other_python: Path | None = None,
    small: Size = SMALL,
) -> dict[str, Any]:
    """Run the benchmark and return its results, with one entry in `releases` for each release.

    Args:
        progress: receives a line at the start of each phase.
        runs: how often each action is timed at each size.
        only: play only the scenarios whose group or name contains one of these texts.
        keep: a folder in which to keep the prepared data directories, and from which to reuse them.
        other_python: the interpreter or `passby` executable of another release to measure.
        small: the size of the small shop.

    Raises:
        UsageError: `only` matches no scenario, or the other release has no interpreter.
        LocalError: a node does not start.
    """
    scenarios = _select(only)
    releases = [Release.current(), *([Release.of_executable(other_python)] if other_python else [])]
    sizes = (small, small.times(FACTOR))
    results: dict[str, Any] = {}
    with TemporaryDirectory(prefix="passby-bench-") as name:
        folder = Path(name)
        data = keep.absolute() if keep else folder / "data"
        for label, release in zip(("current", "other"), releases, strict=False):
            prepared = {size: prepare(data, release, size, progress) for size in sizes}
            progress(f"starting the nodes ({label})")
            with _shops(prepared, release, folder) as users:
                results[label] = _measure(users, scenarios, runs, progress)
    return {"runs": runs, "sizes": msgspec.to_builtins(sizes), "releases": results}


def _select(only: Sequence[str]) -> list[Scenario]:
    scenarios = [
        scenario
        for scenario in SCENARIOS
        if not only or any(text in f"{scenario.group} {scenario.name}" for text in only)
    ]
    if not scenarios:
        names = ", ".join(scenario.name for scenario in SCENARIOS)
        raise UsageError("No scenario matches --only.", f"The scenarios are: {names}.")
    return scenarios


@contextmanager
def _shops(prepared: dict[Size, Path], release: Release, folder: Path) -> Iterator[list[ShopUser]]:
    """Start a shop of each size, connect it to its customer, and yield the shops' users."""
    with ExitStack() as stack:
        nodes = {
            size: stack.enter_context(started_copy(source, folder / str(number), release))
            for number, (size, source) in enumerate(prepared.items())
        }
        users = []
        for size, (shop, customer) in nodes.items():
            for node in (shop, customer):
                node.wait_until_loaded(size)
            customer.post("/v1/join", {"address": shop.get("/v1/id")["addresses"][0]})
            requests = stack.enter_context(timing_relay(shop.home.socket_path))
            users.append(ShopUser(shop, customer, requests))
        wait_until_idle(*(node for pair in nodes.values() for node in pair))
        yield users


def _measure(
    users: Sequence[ShopUser], scenarios: Sequence[Scenario], runs: int, progress: Progress
) -> dict[str, Any]:
    small, large = users
    start = _start_figures(large.shop)
    groups, errors = _play_runs(users, scenarios, runs, progress)
    stalls = holds(large.shop.stall_log, 0)
    results: dict[str, Any] = {group: {} for group in _GROUPS}
    for action, group in groups.items():
        if error := errors.get(action):
            figures = {"skipped" if error.is_skipped else "failed": error.reason}
        elif len(small.samples[action]) == len(large.samples[action]):
            figures = _figures(small.samples[action], large.samples[action], stalls)
        else:
            figures = {"failed": "an earlier step of its scenario failed in some runs"}
        results[group][action] = figures
    actions = results["single"] | results["overview"]
    return results | {
        **start,
        "too_slow": [
            action
            for action, figures in results["single"].items()
            if figures.get("ratio", 0) > RATIO_MAX
        ],
        "stalling": [
            action
            for action, figures in actions.items()
            if "stall_ms" in figures and figures["stall_ms"]["worst"] > STALL_MAX_MS
        ],
        "failed": [action for action, figures in actions.items() if "failed" in figures],
    }


def _start_figures(shop: Daemon) -> dict[str, Any]:
    figures: dict[str, Any] = {"start_s": round(shop.serving_s - shop.launched_s, 1)}
    for name, since_s in (("start_stall", 0), ("serving_stall", shop.serving_s)):
        stall = _longest(holds(shop.stall_log, since_s))
        figures[name] = {"ms": as_ms(stall.took_s), "by": stall.by}
    return figures


def _play_runs(
    users: Sequence[ShopUser], scenarios: Sequence[Scenario], runs: int, progress: Progress
) -> tuple[dict[str, str], dict[str, ActionError]]:
    """Play all runs. Return the group of each action, and the error of each that failed."""
    groups: dict[str, str] = {}
    errors: dict[str, ActionError] = {}
    action_limits: dict[Scenario, int] = {}
    for number in range(runs):
        progress(f"run {number + 1} of {runs}")
        for scenario in scenarios:
            slowest_s = 0.0
            for user in users:
                if error := _play(scenario, user, action_limits.get(scenario)):
                    errors.setdefault(error.action, error)
                    action_limits[scenario] = len(user.played)
                slowest_s = max([slowest_s, *(sample.took_s for sample in user.played)])
                for action in (*user.samples, *errors):
                    groups.setdefault(action, scenario.group)
            if scenario.group == "overview" and slowest_s > _REPEAT_MAX_S:
                action_limits[scenario] = 0
    return groups, errors


def _play(scenario: Scenario, user: ShopUser, limit: int | None = None) -> ActionError | None:
    """Play a scenario, or only its first `limit` actions.

    Returns its failure, under the scenario's name if no action caused it.
    """
    try:
        user.begin_scenario(limit)
        scenario.play(user)
    except ScenarioStoppedError:
        return None
    except ActionError as error:
        return error
    except LocalError as error:
        return ActionError(scenario.name, error.message)
    except (OSError, http.client.HTTPException, subprocess.TimeoutExpired) as error:
        return ActionError(scenario.name, repr(error))
    return None


def _longest(stalls: Sequence[LoopStall]) -> LoopStall:
    return max(stalls, key=lambda stall: stall.took_s, default=_NO_STALL)


def _figures(
    small: Sequence[Sample], large: Sequence[Sample], stalls: Sequence[LoopStall]
) -> dict[str, Any]:
    longest = [
        _longest(
            [
                stall
                for stall in stalls
                if stall.began_s < sample.quiet_s and stall.began_s + stall.took_s > sample.began_s
            ]
        )
        for sample in large
    ]
    small_s, large_s = ([sample.took_s for sample in size] for size in (small, large))
    small_request_s, large_request_s = (
        [sample.request_s for sample in size] for size in (small, large)
    )
    return {
        "runs": len(large),
        "small_ms": _spread_ms(small_s),
        "large_ms": _spread_ms(large_s),
        "ratio": _ratio(small_s, large_s),
        "worst_ratio": round(max(map(truediv, large_s, small_s)), 2),
        "request_small_ms": _spread_ms(small_request_s),
        "request_large_ms": _spread_ms(large_request_s),
        "request_ratio": _ratio(small_request_s, large_request_s),
        "route": max(large, key=lambda sample: sample.request_s).route,
        "stall_ms": _spread_ms([stall.took_s for stall in longest]),
        "stall_by": _longest(longest).by,
    }


def _spread_ms(times_s: Sequence[float]) -> dict[str, float]:
    return {"p50": as_ms(statistics.median(times_s)), "worst": as_ms(max(times_s))}


def _ratio(small_s: Sequence[float], large_s: Sequence[float]) -> float | None:
    """Return the ratio of the medians, or None for a command that sends no request."""
    baseline_s = statistics.median(small_s)
    return round(statistics.median(large_s) / baseline_s, 2) if baseline_s else None


def lines(results: dict[str, Any]) -> list[str]:
    """Format the results of `run` as one table for each release and group."""
    output = []
    for label, release in results["releases"].items():
        for group in _GROUPS:
            head = (f"{label}: {group}", "small ms", "large ms", "ratio", "in requests", "stall ms")
            actions = release[group].items()
            rows = [_row(action, figures) for action, figures in actions if "ratio" in figures]
            output += table(head, rows) if rows else []
            output += [
                f"{action}: {outcome}: {figures[outcome]}"
                for action, figures in actions
                for outcome in ("failed", "skipped")
                if outcome in figures
            ]
        output.append(
            f"{label}: {len(release['too_slow'])} single actions above {RATIO_MAX} times,"
            f" {len(release['stalling'])} with a stall above {STALL_MAX_MS} ms,"
            f" {len(release['failed'])} failed."
            f" Serving after {release['start_s']} s."
            f" Longest stall at start-up: {release['start_stall']['ms']:.0f} ms,"
            f" and {release['serving_stall']['ms']:.0f} ms while serving."
        )
    return output


def _row(action: str, figures: dict[str, Any]) -> list[str]:
    requests = (figures[f"request_{size}_ms"]["p50"] for size in ("small", "large"))
    return [
        action,
        f"{figures['small_ms']['p50']:.0f}",
        f"{figures['large_ms']['p50']:.0f}",
        f"{figures['ratio']:.2f}",
        "{:.0f} to {:.0f}".format(*requests),
        "{p50:.0f}, worst {worst:.0f}".format(**figures["stall_ms"]),
    ]
