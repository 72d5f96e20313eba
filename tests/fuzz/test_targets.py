"""The list of fuzz targets is complete, and each target is run briefly."""

from __future__ import annotations

import ast
import re
from collections.abc import Callable
from pathlib import Path

import pytest
from tests.fuzz.fuzzer import FuzzStats, fuzz, mutate, normalised_response
from tests.fuzz.registry import all_targets
from tests.fuzz.target import Target

from passby.node.features.rides.tracks import read_trips
from passby.node.home.config import parse, with_value
from passby.node.trade.automation_rules import parse_rules
from passby.protocol.errors import ConfigError, LocalError, UsageError

ROOT = Path(__file__).resolve().parents[2]
RUNS = 150
"""Inputs per target in a test run. `python -m tests.fuzz` fuzzes for minutes instead."""
SLOW = frozenset({"code"})
_READS = re.compile(r"(decode|parse|read)(_\w+)?")
_RAW = {"bytes", "str", "bytes | bytearray", "bytearray"}
_WRAPPERS = {
    "node.parsing.shelf_life.parse_future_best_before",
    "node.api.sentence_preview.parse_field",
    "node.features.discovery.port_mapping.parse_if_ours",
}
"""Functions that only pass their input to a parser that has its own target."""
_REQUESTS = {"ledger.sync.read", "ledger.sync_fetch.read"}
"""Methods that request a chain by its author's key, and parse nothing."""


def parser_names() -> set[str]:
    """Return the name of every function in the package that parses raw bytes or text."""
    found = set()
    for storey in ("protocol", "ledger", "geo", "node"):
        for path in sorted((ROOT / storey).rglob("*.py")):
            # These parse only the user's own terminal input.
            of_terminal = path.stem.endswith("commands")
            if of_terminal or {"cli", "lab"} & set(path.relative_to(ROOT).parts):
                continue
            module = ".".join(path.relative_to(ROOT).with_suffix("").parts)
            for at in ast.walk(ast.parse(path.read_text(encoding="utf-8"))):
                if isinstance(at, ast.FunctionDef) and _READS.fullmatch(at.name):
                    given = [arg for arg in at.args.args if arg.arg not in {"self", "cls"}]
                    kind = given and given[0].annotation
                    if kind and ast.unparse(kind) in _RAW:
                        found.add(f"{module.removesuffix('.__init__')}.{at.name}")
    return found


@pytest.mark.slow
def test_every_decoder_and_parser_is_fuzzed() -> None:
    covered = {name for target in all_targets() for name in target.covers}
    missing = parser_names() - covered - _WRAPPERS - _REQUESTS
    assert not missing, "give each a Target in tests/fuzz"


def test_no_fuzz_target_names_a_parser_that_no_longer_exists() -> None:
    for name in {name for target in all_targets() for name in target.covers}:
        module, _, function = name.rpartition(".")
        path = ROOT.joinpath(*module.split("."))
        file = path.with_suffix(".py") if path.with_suffix(".py").exists() else path / "__init__.py"
        assert f"def {function}(" in file.read_text(encoding="utf-8"), name


def test_fuzz_target_names_are_unique() -> None:
    names = [target.name for target in all_targets()]
    assert len(names) == len(set(names))


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.parametrize("target", all_targets(), ids=[one.name for one in all_targets()])
def test_mutated_input_is_parsed_or_refused_with_a_readable_error(target: Target) -> None:
    runs = RUNS // 30 if target.name in SLOW else RUNS
    tally = fuzz(target, 1, up_to(runs))
    assert tally.runs == runs
    assert any(said.startswith("ok") for said in tally.answers), "no valid case is read"


def up_to(runs: int) -> Callable[[FuzzStats], bool]:
    return lambda tally: tally.runs < runs


def test_the_fuzzer_finds_a_bug_in_a_fragile_parser() -> None:
    def fragile(data: bytes) -> int:
        return data.index(b"k")

    target = Target("fragile", fragile, None, (b"broken",))
    assert normalised_response(target, b"k").startswith("ok")
    with pytest.raises(Exception, match="fragile"):
        fuzz(target, 1, up_to(5000))


def test_the_fuzzer_generates_the_same_mutations_for_the_same_seed() -> None:
    import random

    (target,) = [one for one in all_targets() if one.name == "payload-offer"]
    tried = [
        [mutate(target.cases[0], target, list(target.cases), random.Random(n)) for n in range(50)]
        for _ in range(2)
    ]
    assert tried[0] == tried[1]


# --- regressions that the fuzzer found ------------------------------------------------------


@pytest.mark.parametrize("text", ["name = " + "1" * 5000, "name = " + "[" * 5000])
def test_huge_numbers_and_deep_nesting_in_a_toml_file_raise_config_error(text: str) -> None:
    with pytest.raises(ConfigError):
        parse(text)
    with pytest.raises(ConfigError):
        parse_rules(text, "rules.toml")


def test_a_setting_that_is_not_valid_unicode_gives_a_readable_error() -> None:
    with pytest.raises(UsageError, match="is not a valid value"):
        with_value('name = "Ann"\ncell = "8919695322fffff"\n', "name", "B\udc80")


def test_a_damaged_gzipped_track_gives_a_readable_error(tmp_path: Path) -> None:
    path = tmp_path / "tracks.csv.gz"
    path.write_bytes(b"\x1f\x8b\x08\x00\x00\x00\x00\x00\x02\xff" + b"\x01\x05\x00\x00\x00" * 9)
    with pytest.raises(LocalError, match="not a valid GPS track"):
        read_trips(path)
