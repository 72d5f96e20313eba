"""Reading files that are appended to or overwritten, and the rules file."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from passby.node.features.sensors.file_sources import FileLines
from passby.node.features.sensors.rule_parser import add_when
from passby.node.trade.automation_rules import read_rules


def write_file(path: Path, text: str, at_s: int) -> None:
    """Write a file with a given mtime, because two quick writes may share one."""
    path.write_text(text, "utf-8")
    os.utime(path, (at_s, at_s))


def read(file: FileLines) -> list[str]:
    return file.lines if file.read_on() else []


@pytest.mark.parametrize("end", ["\n", ""])
def test_an_overwritten_value_is_read_each_time(tmp_path: Path, end: str) -> None:
    path = tmp_path / "level"
    file = FileLines(path)
    for at_s, value in enumerate(["42", "43", "43", "7"], 1):
        write_file(path, value + end, at_s)
        looks = [read(file) for _ in range(3)]
        assert [line for look in looks for line in look] == [value], at_s


def test_a_growing_log_is_read_once_and_a_replaced_log_from_the_start(tmp_path: Path) -> None:
    path = tmp_path / "log.jsonl"
    file = FileLines(path)
    write_file(path, "1\n2\n", 1)
    assert read(file) == ["1", "2"]
    write_file(path, "1\n2\n3\n4", 2)
    assert (read(file), read(file)) == (["3"], [])
    write_file(path, "1\n2\n3\n4\n", 3)
    assert read(file) == ["4"]
    write_file(path, "5\n6\n7\n8\n9\n", 4)
    assert read(file) == ["5", "6", "7", "8", "9"]


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ("4", "42"),
        ("4", "42\n"),
        ("4\n", "\ufeff5\n"),
        ('{"level": 4}\n' + '{"battery": 90}\n' * 40, '{"level": 5}\n' + '{"battery": 90}\n' * 40),
    ],
    ids=["longer", "longer with an end", "with a mark", "the same at its end"],
)
def test_a_file_overwritten_with_similar_content_is_read_again(
    tmp_path: Path, before: str, after: str
) -> None:
    file = FileLines(tmp_path / "level")
    for at_s, text in enumerate((before, after), 1):
        write_file(file.path, text, at_s)
        lines = [line for _ in range(3) for line in read(file)]
        assert lines == text.removeprefix("\ufeff").splitlines()


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_rules_file_is_read_in_the_encoding_that_an_editor_saved(
    tmp_path: Path, encoding: str
) -> None:
    path = tmp_path / "rules.toml"
    first = add_when(path, "low", "EUR")
    path.write_text(path.read_text("utf-8").lstrip(), encoding, newline="\r\n")
    second = add_when(path, "when milk expires in 2 days, give it away", "EUR")
    assert read_rules(path).when == (first, second)
