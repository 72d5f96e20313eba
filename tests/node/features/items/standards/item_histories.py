"""Hypothesis strategies for valid item histories."""

from __future__ import annotations

from typing import Final

from hypothesis import strategies as st

from passby.protocol.item_event_payloads import Detail, Material, Product
from passby.protocol.item_events import (
    BEGINNINGS,
    DESCRIBING,
    LEAVING,
    ItemEventKind,
    LifeStep,
    next_step,
    replay_item_events,
)
from passby.protocol.limits import AT_MS_MAX
from passby.protocol.units import Unit

_HASHES: Final = st.binary(min_size=32, max_size=32)
_WORDS: Final = st.sampled_from(
    ["DOT 4", "7", "AB/12", "007", "Ürün №5", "<b>x</b>", '"', "a" * 64, "urn:epc:id:x", "1e5"]
)
_SOME: Final = st.none() | _WORDS
_TIMES: Final = st.integers(0, 2 * 10**12) | st.integers(0, AT_MS_MAX)

products: Final = st.builds(
    Product,
    name=_WORDS,
    unit=st.sampled_from(Unit),
    brand=_SOME,
    gtin=st.none() | st.sampled_from(["4006381333931", "96385074", "14006381333938"]),
    batch=_SOME,
    serial=_SOME,
    made_ms=st.none() | _TIMES,
    best_before_ms=st.none() | _TIMES,
    opened_for_s=st.none() | st.integers(1, 10**10),
    grams=st.none() | st.integers(1, 10**6),
    materials=st.lists(
        st.builds(Material, name=_WORDS, grams=st.integers(1, 10**6)), max_size=2
    ).map(tuple),
    take_back=_SOME,
    maker=st.none() | _HASHES,
)
details: Final = st.builds(
    Detail,
    text=_SOME,
    what=_SOME,
    value=st.none() | st.integers(-(2**53), 2**53),
    unit=st.none() | st.sampled_from(["CEL", "KMT", "%", "bar"]),
    thing=st.none() | _HASHES,
)


@st.composite
def item_histories(draw: st.DrawFn) -> list[LifeStep]:
    """Draw the steps of a finished or unfinished history, some with details withheld."""
    salts = st.binary(min_size=16, max_size=16)
    kind = draw(st.sampled_from(sorted(BEGINNINGS)))
    amount = draw(st.integers(1, 10**6))
    steps = [next_step(None, draw(_TIMES), kind, draw(products), draw(salts), amount=amount)]
    for kind in draw(
        st.lists(st.sampled_from(sorted(set(ItemEventKind) - BEGINNINGS)), max_size=12)
    ):
        left = replay_item_events(steps).amount
        if not left:
            break
        moves = kind in LEAVING or kind in {ItemEventKind.RECEIVED, ItemEventKind.SPLIT_OFF}
        amount = draw(st.integers(1, left)) if moves else int(kind is ItemEventKind.MERGED)
        said = draw(products if kind in DESCRIBING else details)
        refs = draw(st.lists(_HASHES, max_size=2))
        steps.append(
            next_step(steps[-1].id, draw(_TIMES), kind, said, draw(salts), amount=amount, refs=refs)
        )
    hidden = draw(st.sets(st.integers(0, len(steps) - 1), max_size=2))
    return [step.withheld() if at in hidden else step for at, step in enumerate(steps)]
