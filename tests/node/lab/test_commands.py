"""The options of `passby dev bench` and `passby dev demo`."""

from __future__ import annotations

from unittest.mock import create_autospec

import pytest

from passby.node.cli import run
from passby.node.lab.bench import matching_speed_and_quality, mesh, mesh_churn, route_notifications


@pytest.mark.parametrize(
    ("options", "module", "name"),
    [([], mesh, "run"), (["--rate", "5"], mesh, "run_at"), (["--churn"], mesh_churn, "run")],
    ids=["search", "rate", "churn"],
)
def test_the_seconds_option_overrides_the_duration_of_each_mesh_benchmark(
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


@pytest.mark.parametrize(
    ("name", "file"),
    [
        ("import", "products.csv"),
        ("learn", "tracks.csv.gz"),
        ("photos", "photos.csv"),
        ("routes", "tracks.csv.gz"),
    ],
)
def test_a_benchmark_that_needs_data_names_the_option_and_file(
    capsys, tmp_path, name, file
) -> None:
    assert run(["--home", str(tmp_path), "dev", "bench", name]) == 2
    error = capsys.readouterr().err
    assert "needs --data FOLDER" in error
    assert file in error


def test_the_data_folder_is_passed_to_the_benchmark(monkeypatch, tmp_path) -> None:
    benchmark = create_autospec(route_notifications.run, return_value={})
    monkeypatch.setattr(route_notifications, "run", benchmark)

    assert run(["--home", str(tmp_path), "dev", "bench", "routes", "--data", str(tmp_path)]) == 0
    assert benchmark.call_args.kwargs["data"] == tmp_path


@pytest.mark.parametrize("has_empty_folder", [False, True])
def test_the_market_benchmark_runs_without_data(
    monkeypatch, capsys, tmp_path, has_empty_folder
) -> None:
    monkeypatch.setattr(matching_speed_and_quality, "matching_figures", dict)
    monkeypatch.setattr(matching_speed_and_quality, "name_figures", dict)
    options = ["--data", str(tmp_path)] if has_empty_folder else []

    assert run(["--home", str(tmp_path), "dev", "bench", "market", *options]) == 0
    output = capsys.readouterr()
    assert "by_name" in output.out
    assert "--data" in output.err


@pytest.mark.parametrize("option", ["--data", "--track"])
def test_the_story_only_demo_rejects_options_that_apply_only_to_the_full_demo(
    capsys, tmp_path, option
) -> None:
    assert run(["--home", str(tmp_path), "dev", "demo", "--story-only", option, __file__]) == 2
    assert "without --story-only" in capsys.readouterr().err
