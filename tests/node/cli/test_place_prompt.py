"""An ambiguous town name opens a menu on a terminal, and is an error with choices in a script."""

from __future__ import annotations

import io
from types import SimpleNamespace
from typing import cast

import pytest

from passby.geo.places.geocode import AmbiguousPlaceError, find_place
from passby.geo.places.reverse_geocode import country_at
from passby.node.cli.framework import Session
from passby.node.cli.place_prompt import ask_for_place
from passby.node.home.named_places import OwnPlaces


def _ask(*, can_ask: bool) -> str:
    with pytest.raises(AmbiguousPlaceError) as ambiguous:
        find_place("Hyderabad", None)
    return ask_for_place(cast("Session", SimpleNamespace(can_ask=can_ask)), ambiguous.value)


@pytest.mark.parametrize(("answer", "country"), [("1", "IN"), ("2", "PK"), ("Leeds, UK", "GB")])
def test_the_ambiguous_place_menu_accepts_a_number_or_another_place_name(
    answer: str, country: str, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr("sys.stdin", io.StringIO(f"{answer}\n"))
    assert country_at(OwnPlaces(None, None).find(_ask(can_ask=True)).at) == country
    assert "2. Hyderabad, Sindh, Pakistan" in capsys.readouterr().out


def test_an_ambiguous_place_raises_an_error_without_a_terminal() -> None:
    with pytest.raises(AmbiguousPlaceError, match="Which Hyderabad"):
        _ask(can_ask=False)
