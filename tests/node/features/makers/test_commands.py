"""A maker and an owner in the CLI: serial numbers, a recall, an answer and a reply."""

from __future__ import annotations

import csv
import shlex
from collections.abc import Iterator
from pathlib import Path

import pytest
from tests.node.cli.neighbours import Capture, Pair, connected_pair
from tests.polling import until

pytestmark = pytest.mark.e2e

FLUID = ["--gtin", "4012345678901", "--batch", "L7"]


def test_a_maker_registers_serial_numbers_and_reaches_their_owners(
    pair: Pair, capsys: Capture, tmp_path: Path
) -> None:
    anna, bo = pair
    codes = tmp_path / "codes.csv"
    mint = ["maker", "mint", "--serials", "A0001..A0300", "--name", "Brake fluid", *FLUID]
    said = anna.run_text(capsys, *mint, "--out", str(codes))
    assert "Registered 300 serial numbers" in said
    with codes.open(newline="") as file:
        rows = list(csv.DictReader(file))
    assert len(rows) == 300
    assert rows[41]["link"] == "https://id.gs1.org/01/04012345678901/10/L7/21/A0042"
    assert "Brake fluid" in anna.run_text(capsys, "maker", "mint", "--list")

    bottle = bo.run_json(capsys, "thing", "add", rows[41]["code"])
    assert (bottle["product"]["name"], bottle["product"]["serial"]) == ("Brake fluid", "A0042")
    broken = rows[41]["code"][:-9]
    assert "is incomplete" in bo.run_failing(capsys, 2, "thing", "add", broken)
    assert "no maker notices" in bo.run_text(capsys, "thing", "notices")

    assert "Which items" in anna.run_failing(capsys, 2, "maker", "notice", "recall", "It boils.")
    anna.run_text(capsys, "maker", "notice", "recall", *FLUID, "It boils too soon.")
    until(lambda: bo.run_json(capsys, "thing", "notices")["notices"])
    assert "It boils too soon." in bo.run_text(capsys, "thing", "notices", "brake", "fluid")
    until(lambda: "has recalled Brake fluid: It boils too soon." in bo.run_text(capsys, "news"))
    bo.run_text(capsys, "thing", "answer", "brake", "fluid", "Where can I return it?")
    (answer,) = until(lambda: anna.run_json(capsys, "maker", "answers")["notices"][0]["answers"])
    assert "Where can I return it?" in anna.run_text(capsys, "maker", "answers")
    anna.run_text(capsys, "maker", "answers", answer["id"], "To any garage.")
    until(lambda: "To any garage." in bo.run_text(capsys, "thing", "notices"))
    assert "You have already answered" in bo.run_failing(
        capsys, 2, "thing", "answer", "brake", "fluid", "And when?"
    )
    assert "maker named Zoe" in bo.run_failing(capsys, 2, "thing", "mute", "Zoe")
    assert "including recalls" in bo.run_text(capsys, "thing", "mute", "Anna")
    assert "no maker notices" in bo.run_text(capsys, "thing", "notices")
    assert "again" in bo.run_text(capsys, "thing", "mute", "Anna", "--off")


def test_free_text_commands_create_serial_codes_for_a_batch_and_recall_it(
    pair: Pair, capsys: Capture, tmp_path: Path
) -> None:
    anna, bo = pair
    codes = tmp_path / "codes.csv"
    assert anna.run_json(capsys, "mint", "50 jars of honey", "--out", str(codes))["count"] == 50
    with codes.open(newline="") as file:
        code = list(csv.DictReader(file))[6]["code"]
    (seen,) = bo.run_json(capsys, "thing", "scan", code)["codes"]
    assert (seen["name"], seen["serial"], seen["things"]) == ("honey", "7", [])
    (jar,) = bo.run_json(capsys, "thing", "scan", code, "--keep")["things"]
    (seen,) = bo.run_json(capsys, "thing", "scan", code)["codes"]
    assert seen["things"] == [jar["id"]]
    bo.run_text(capsys, "thing", "mute", "Anna", "--off")
    assert "Which items" in anna.run_failing(capsys, 2, "maker", "recall", "soap", "It burns.")
    anna.run_text(capsys, "maker", "recall", "honey:", "The lid leaks.")
    until(lambda: "The lid leaks." in bo.run_text(capsys, "thing", "notices", "honey"))


def test_serial_numbers_are_read_from_a_file_and_formulas_are_escaped(
    pair: Pair, capsys: Capture, tmp_path: Path
) -> None:
    anna, _ = pair
    numbers, codes = tmp_path / "numbers.txt", tmp_path / "codes.csv"
    numbers.write_text("Serial number\n=1+1\nStool 7\n", encoding="utf-8")
    mint = ["maker", "mint", str(numbers), "--name", "Oak stool", "--out", str(codes)]
    assert anna.run_json(capsys, *mint)["count"] == 2
    assert codes.read_text(encoding="utf-8").splitlines()[1].startswith("'=1+1,passby://thing/")
    numbers.write_text("7\n7\n", encoding="utf-8")
    assert "duplicate serial number" in anna.run_failing(capsys, 2, *mint)


def test_maker_mint_reads_a_leading_number_as_the_count_however_the_name_is_quoted(
    pair: Pair, capsys: Capture, tmp_path: Path
) -> None:
    anna, _ = pair
    mint = ["maker", "mint", "--out", str(tmp_path / "codes.csv")]
    for name in ("Marella water filter jug", "Marella water filter jugs"):
        for words in (["20", name], ["20", *name.split()], [f"20 {name}"]):
            minted = anna.run_json(capsys, *mint, *words)
            mints = anna.run_json(capsys, "maker", "mint", "--list")["mints"]
            (product,) = (known["product"] for known in mints if known["id"] == minted["id"])
            assert (minted["count"], product["name"]) == (20, name)
    assert anna.run_json(capsys, *mint, "1", "oak stool")["count"] == 1
    assert "serial numbers" in anna.run_failing(capsys, 2, *mint, "12 V battery")


@pytest.fixture
def pair_without_products(tmp_path: Path) -> Iterator[Pair]:
    with connected_pair(tmp_path, "Anna", "Bo") as both:
        yield both


def test_maker_refill_says_which_owners_get_the_offer_and_how_to_reach_other_owners(
    pair_without_products: Pair, capsys: Capture, tmp_path: Path
) -> None:
    anna, bo = pair_without_products
    jug, cartridges = "Marella water filter jug", "Marella water filter cartridges"
    refill = ["maker", "refill", f"{cartridges} for 14.90 euro every 4 weeks"]
    codes = tmp_path / "codes.csv"

    def jug_hint(output: str) -> list[str]:
        (line,) = (line for line in output.splitlines() if f"{jug}: " in line)
        words = shlex.split(line.partition(f"{jug}: ")[2])
        return words[words.index("maker") : words.index("--home")]

    refusal = anna.run_failing(capsys, 2, *refill)
    assert "the product that your customers own" in refusal
    assert "cartridges" not in refusal

    anna.run_json(capsys, "maker", "mint", "20", jug, "--out", str(codes))
    with codes.open(newline="") as file:
        bo.run_json(capsys, "thing", "add", next(csv.DictReader(file))["code"])
    only_jug = jug_hint(anna.run_failing(capsys, 2, *refill))

    anna.run_json(capsys, "maker", "mint", "20", cartridges, "--out", str(codes))
    published = anna.run_text(capsys, *refill)
    assert f"Audience: owners of {cartridges}." in published
    assert f"Audience: owners of {jug}." in anna.run_text(capsys, *jug_hint(published))
    (offer,) = until(lambda: bo.run_json(capsys, "refill", "list")["refills"])
    assert (offer["name"], offer["price_minor"]) == (cartridges, 1490)
    assert f"Audience: owners of {jug}." in anna.run_text(capsys, *only_jug)

    published = anna.run_text(capsys, *refill, "--all")
    assert "Audience: owners of all your products." in published
    assert "other products" not in published
