"""Finding the models that a title says it fits, and comparing them with owned items."""

from __future__ import annotations

from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from passby.node.parsing.compatibility import (
    TARGETS_MAX,
    compatible_models,
    is_same_item,
    is_same_model,
    targets_in,
)


def title_fits(title: str, owned: str) -> bool:
    return any(is_same_model(target, owned) for target in targets_in(title))


@pytest.mark.parametrize(
    ("title", "models"),
    [
        ("DOT 5.1 brake fluid for Volvo V70", ["Volvo V70"]),
        ("brake fluid for my volvo v70, unopened", ["volvo v70"]),
        ("bags, fits Miele S5", ["Miele S5"]),
        ("Wischer passend für Golf 5", ["Golf 5"]),
        ("case compatible with iPhone 12", ["iPhone 12"]),
        ("belt for Zorblax ZX200", ["Zorblax ZX200"]),
        ("mats, fits Dacia Sandero", ["Dacia Sandero"]),
        ("mats for Ford Focus", ["Ford Focus"]),
        ("rack for Volvo V70, S60 and XC70", ["Volvo V70", "Volvo S60", "Volvo XC70"]),
        ("Matten für Golf 5/6", ["Golf 5", "Golf 6"]),
        ("mats for VW Golf 2003 - 2009 in black", ["VW Golf 2003-2009"]),
        ("ink for Canon MG5750 2 packs", ["Canon MG5750"]),
        ("Roof bars, came off my 2014 Toyota Yaris", ["2014 Toyota Yaris"]),
        ("wheels from my old Ford Focus", ["Ford Focus"]),
        ("iPhone 12 from my sister", []),
        ("mug, the handle came off", []),
        ("calendar for 2027 Harry Potter", []),
        ("bike for sale", []),
        ("books for kids", []),
        ("jam for 5 euro", []),
        ("cake for Jonas", []),
        ("cake for Jonas Meier", []),
        ("boots, fits size 38", []),
        ("Spiel passend für Kinder ab 3", []),
        ("bags for vacuum cleaner", []),
        ("mats, doesn't fit Golf 5", []),
        ("swapping a roof box for iPhone 12", []),
        ("exercise bike, keeps you fit", []),
    ],
)
def test_compatible_models_are_extracted_from_a_listing_title(
    title: str, models: list[str]
) -> None:
    assert list(compatible_models(title)) == models


@pytest.mark.parametrize(
    ("title", "owned", "expected"),
    [
        ("fluid for Volvo V70", "Volvo V70 2012", True),
        ("Roof bars, came off my 2014 Toyota Yaris", "Toyota Yaris 2014", True),
        ("Roof bars, came off my 2014 Toyota Yaris", "Toyota Yaris 2015", False),
        ("Roof bars, came off my 2014 Toyota Yaris", "Toyota Auris 2014", False),
        ("fluid for volvo v 70 lightly scuffed", "my car Volvo V70", True),
        ("fluid for V70", "Volvo V70", True),
        ("coolant for Volvo", "Volvo V70", True),
        ("mats for dacia sandero", "Dacia Sandero 2019", True),
        ("Wischer passend für Golf 5", "VW Golf 2009", True),
        ("mats for Volkswagen Golf V", "Golf 5", True),
        ("mats for VW Golf and Polo", "VW Polo", True),
        ("grille for Peugeot 2008", "Peugeot 2008 2015", True),
        ("grille for Peugeot 2008", "Peugeot 208", False),
        ("fluid for Volvo XC90", "Volvo V70", False),
        ("mats for Volvo V70 2000-2007", "Volvo V70 2012", False),
        ("mats for Audi S5", "Miele S5", False),
        ("mats for Golf 5", "VW Golf 4", False),
        ("mats for Mazda 3", "Mazda Demio", False),
        ("case for iPhone 12 Pro", "iPhone 12", False),
        ("gloves for golf", "Golf 5", False),
        ("bags for vacuum cleaner", "Miele vacuum cleaner", False),
        ("Volvo V70 for sale", "Volvo V70", False),
    ],
)
def test_a_listing_is_compatible_only_with_the_model_named_in_its_title(
    title: str, owned: str, expected: bool
) -> None:
    assert title_fits(title, owned) is expected


def test_two_names_refer_to_the_same_item_if_one_only_omits_details() -> None:
    assert is_same_item("Volvo V70 2012", "my volvo")
    assert not is_same_item("Volvo V70 2012", "Volvo V70 1999")
    assert not is_same_item("iPhone 12", "iPhone 12 Pro")
    assert not is_same_item("Volvo V70", "car")


_WORDS = ["for", "fits", "Golf", "5", "V70", "2009", "2003-", ",", "/", "and", "car", "(", "é" * 70]
_TEXTS = st.lists(st.sampled_from(_WORDS) | st.text(max_size=3), max_size=40).map(" ".join)


@given(_TEXTS, _TEXTS)
def test_any_title_gives_a_valid_list_of_compatible_models(title: str, owned: str) -> None:
    models = compatible_models(title)
    assert len(models) <= TARGETS_MAX
    assert all(1 <= len(model) <= 64 for model in models)
    title_fits(title, owned)
    is_same_model(title, owned)


def test_precision_and_recall_on_held_out_titles() -> None:
    """Measure how well compatible models are found in titles. `pytest -s` prints the figures."""
    lines = Path(__file__).with_name("compatibility_held_out.txt").read_text("utf-8").splitlines()
    rows = [line.split(" | ") for line in lines if not line.startswith("#")]
    published = [(bool(compatible_models(title)), label == "y") for title, label, _, _ in rows]
    matched = [(title_fits(title, owned), True) for title, _, owned, _ in rows if owned != "-"]
    matched += [(title_fits(title, other), False) for title, _, _, other in rows]
    for name, results, least_recall in (("published", published, 0.7), ("matched", matched, 0.85)):
        correct = sum(found and expected for found, expected in results)
        found_count, expected_count = map(sum, zip(*results, strict=True))
        print(f"{name}: precision {correct}/{found_count}, recall {correct}/{expected_count}")
        assert correct / found_count >= 0.85
        assert correct / expected_count >= least_recall
