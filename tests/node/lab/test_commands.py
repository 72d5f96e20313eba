"""The options of `passby dev bench`."""

from __future__ import annotations

from unittest.mock import create_autospec

import pytest

from passby.node.cli import run
from passby.node.lab.bench import mesh, mesh_churn


@pytest.mark.parametrize(
    ("options", "module", "name"),
    [([], mesh, "run"), (["--rate", "5"], mesh, "run_at"), (["--churn"], mesh_churn, "run")],
    ids=["search", "rate", "churn"],
)
def test_seconds_overrides_the_duration_of_each_mesh_benchmark(
    monkeypatch, tmp_path, options, module, name
) -> None:
    benchmark = create_autospec(getattr(module, name), return_value={})
    monkeypatch.setattr(module, name, benchmark)
    command = ["--home", str(tmp_path), "dev", "bench", "mesh", *options]

    assert run(command) == 0
    assert "seconds" not in benchmark.call_args.kwargs
    assert run([*command, "--seconds", "7"]) == 0
    assert benchmark.call_args.kwargs["seconds"] == 7


def test_mesh_processes_are_limited_to_the_node_count(monkeypatch, tmp_path) -> None:
    benchmark = create_autospec(mesh.run, return_value={})
    monkeypatch.setattr(mesh, "run", benchmark)

    assert run(["--home", str(tmp_path), "dev", "bench", "mesh", "--nodes", "4"]) == 0
    assert benchmark.call_args.kwargs["processes"] == 4
