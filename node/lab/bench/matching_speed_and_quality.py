"""Benchmarks of matching speed and quality (`passby dev bench market`).

This module times order book queries, matching by product name and full-text search, each against a
baseline in the same run. `run` also runs the `restart`, `route_matching` and `market_efficiency`
benchmarks.
"""

from __future__ import annotations

import gc
import math
import os
import random
import re
import statistics
import time
from collections.abc import Callable, Sequence
from importlib.resources import files
from importlib.util import find_spec
from itertools import islice
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final, NamedTuple

import numpy as np
from msgspec import structs

from passby.geo.book_lots import BookLot, Side
from passby.geo.cells import cell_at
from passby.geo.lexicon.classify import shipped_names
from passby.geo.lexicon.name_index import ThingLine, read_lines
from passby.geo.match import best_for
from passby.geo.order_book import Book
from passby.geo.product_kinds import kind_of
from passby.ledger.fulltext_sqlite import LotText, TextIndex
from passby.node.lab.bench import large_ledger_startup, market_efficiency, route_matching
from passby.node.lab.bench.harness import as_us, memory_mib, spread_us
from passby.node.lab.bench.large_ledger_startup import products
from passby.node.market.fulltext import ranked
from passby.node.market.limits import TEXT_BATCH
from passby.protocol.price import Price
from passby.protocol.units import Unit


def run(progress: Callable[[str], None], data: Path | None) -> dict[str, Any]:
    """Run the market benchmarks and return their results.

    `data` is the directory with `products.csv` and `tracks.csv.gz`. If it is None or has no
    `products.csv`, only the benchmarks that need no data files run. The allocation benchmark is
    skipped if SciPy is missing.
    """
    figures: dict[str, Any] = {}
    if data is not None and not (data / "products.csv").exists():
        progress(f"matching speed only, because the --data folder {data} has no products.csv")
        data = None
    elif data is None:
        progress("matching speed only; the rest needs --data with products.csv and tracks.csv.gz")
    progress("a million open lots")
    figures |= matching_figures()
    progress("wishes by name among a hundred thousand offers")
    figures["by_name"] = name_figures()
    if data is None:
        return figures
    progress("a million lots, found by their words")
    figures |= word_figures(data)
    progress("a restart with a million lots, and wishes to a node")
    figures |= large_ledger_startup.figures(data)
    progress("meetings along real trips")
    figures["passing_by"] = route_matching.figures(data)
    if find_spec("scipy") is None:
        progress("skipping the allocation, which needs a solver: pip install scipy")
        return figures
    progress("who gets what in a town of two hundred")
    figures |= market_efficiency.figures(data)
    return figures


# --- Order book queries with a million open offers in one city -----------------------------------
#
# The city covers LOTS / DENSITY_KM2 square kilometres. Its offers fall into CATEGORIES categories
# of decreasing frequency. Each query applies all hard constraints and the ranking in process, and
# returns the IDs of the TOP best offers. Of ROUNDS rounds, the one with the lowest median counts.
# The baseline is one numpy pass over one column of all offers. `growth` is the median query time
# divided by that of a city with a tenth of the offers.

LOTS: Final = 1_000_000
DENSITY_KM2: Final = 1_000
CATEGORIES: Final = 25
PER_AUTHOR: Final = 50
TOP: Final = 20
WISHES: Final = 500
ROUNDS: Final = 5
INSERTS: Final = 20_000
CENTRE: Final = (52.52, 13.4)
RESOLUTIONS: Final = (8, 9)
NOW_MS: Final = 1_750_000_000_000
DAY_MS: Final = 86_400_000
_DEGREE_M: Final = 111_195


class City(NamedTuple):
    """Generates random listings in a square city of side `side_m` metres around `CENTRE`."""

    dice: random.Random
    side_m: float
    authors: list[bytes]
    resolution: int

    def lot(self, side: Side) -> BookLot:
        """Return a random offer or request, depending on `side`, located anywhere in the city."""
        rng = self.dice
        side_deg = self.side_m / _DEGREE_M
        latitude = CENTRE[0] + (rng.random() - 0.5) * side_deg
        longitude = CENTRE[1] + (rng.random() - 0.5) * side_deg / math.cos(math.radians(CENTRE[0]))
        is_offer = side is Side.OFFER
        return BookLot(
            side=side,
            id=rng.randbytes(32),
            author=rng.choice(self.authors),
            at_ms=NOW_MS - rng.randrange(30 * DAY_MS),
            until_ms=NOW_MS + rng.randrange(DAY_MS, 30 * DAY_MS),
            category=rng.choices(_CATEGORIES, _WEIGHTS)[0],
            unit=Unit.PIECE if rng.random() < 0.7 else Unit.GRAM,
            remaining=rng.randint(1, 40),
            price=Price(rng.randrange(2_000) if is_offer else 1_000, 1, "EUR"),
            cell=cell_at(latitude, longitude, self.resolution),
            best_before_ms=NOW_MS + rng.randrange(40 * DAY_MS)
            if is_offer and rng.random() < 0.5
            else None,
        )


_CATEGORIES: Final = [f"goods-{at % 8}/kind-{at}" for at in range(CATEGORIES)]
_WEIGHTS: Final = [1 / (at + 2) for at in range(CATEGORIES)]


def matching_figures() -> dict[str, Any]:
    """Return order book query times, insert times and memory use for `LOTS` offers.

    The top-level fields are for the first H3 resolution in `RESOLUTIONS`, and `by_resolution` has
    the results for all of them.
    """
    by_resolution = {str(resolution): _book_figures(LOTS, resolution) for resolution in RESOLUTIONS}
    small = _book_figures(LOTS // 10, RESOLUTIONS[0])
    headline = by_resolution[str(RESOLUTIONS[0])]
    return {
        **headline,
        "growth": round(headline["query_us"]["p50"] / small["query_us"]["p50"], 2),
        "by_resolution": by_resolution,
    }


def city_of(lots: int, dice: random.Random, resolution: int = RESOLUTIONS[0]) -> City:
    """Return a `City` sized so that `lots` listings have a density of `DENSITY_KM2`."""
    side_m = math.sqrt(lots / DENSITY_KM2) * 1000
    authors = [dice.randbytes(32) for _ in range(lots // PER_AUTHOR)]
    return City(dice, side_m, authors, resolution)


def _book_figures(lots: int, resolution: int) -> dict[str, Any]:
    rng = random.Random(lots + resolution)  # noqa: S311  # a workload, not a secret
    city = city_of(lots, rng, resolution)
    gc.collect()
    initial_mib = memory_mib(os.getpid())
    book = Book(Side.OFFER)
    insert_times: list[float] = []
    update_times: list[float] = []
    for start in range(0, lots, INSERTS):
        batch = [city.lot(Side.OFFER) for _ in range(min(INSERTS, lots - start))]
        started = time.perf_counter()
        for lot in batch:
            book.insert(lot)
        insert_times.append((time.perf_counter() - started) / len(batch))
        started = time.perf_counter()
        for lot in batch:
            book.set_remaining(lot.id, lot.remaining)
        update_times.append((time.perf_counter() - started) / len(batch))
        del batch
    gc.collect()
    growth_mib = memory_mib(os.getpid()) - initial_mib
    wishes = [city.lot(Side.REQUEST) for _ in range(2 * WISHES)]
    for wish in wishes[:WISHES]:
        best_for(book, wish, NOW_MS, TOP)
    query_times = min(
        (_query_times(book, wishes[WISHES:]) for _ in range(ROUNDS)),
        key=statistics.median,
    )
    column = np.arange(lots, dtype=np.float32)
    baseline_times = []
    for _ in range(50):
        started = time.perf_counter()
        np.flatnonzero(column < 0)
        baseline_times.append(time.perf_counter() - started)
    return {
        "lots": lots,
        "query_us": spread_us(query_times),
        "reference_pass_us": as_us(statistics.median(baseline_times)),
        "insert_us": as_us(statistics.median(insert_times)),
        "partial_us": as_us(statistics.median(update_times)),
        "memory_mib": round(growth_mib),
    }


def _query_times(book: Book, wishes: Sequence[BookLot]) -> list[float]:
    """Return the seconds that each query took. The queries differ, to keep caches cold."""
    times = []
    for wish in wishes:
        started = time.perf_counter()
        best_for(book, wish, NOW_MS, TOP)
        times.append(time.perf_counter() - started)
    return times


# --- Matching by product name among NAMED_LOTS offers in one city --------------------------------
#
# Each offer is named with a synonym from the product lexicon, in any of its five languages. One in
# UNKNOWN_ONE_IN has a made-up name instead. A query classifies the name of a request, which is
# drawn in the same way, and returns the IDs of the TOP best offers. The baseline matches the same
# requests against the same offers by category alone.

NAMED_LOTS: Final = 100_000
UNKNOWN_ONE_IN: Final = 5


def name_figures(lots: int = NAMED_LOTS) -> dict[str, Any]:
    """Return the latency of matching a request by product name, and by category as a baseline.

    The result's `name_us` is the time in microseconds to classify the name of one offer.
    """
    rng = random.Random(lots)  # noqa: S311  # a workload, not a secret
    city, lines, names = city_of(lots, rng), _lexicon_lines(), shipped_names()

    def lot(side: Side) -> tuple[BookLot, str]:
        line = rng.choice(lines)
        name = rng.choice([synonym for synonyms in line.ways for synonym in synonyms])
        if rng.randrange(UNKNOWN_ONE_IN) == 0:
            name = f"{rng.choice(_SYLLABLES)}{rng.choice(_SYLLABLES)} {rng.randrange(100)}"
        category = line.thing.partition("/")[0]
        return structs.replace(city.lot(side), category=category), name

    by_name, by_category = Book(Side.OFFER), Book(Side.OFFER)
    classify_times = []
    for _ in range(lots):
        offer, name = lot(Side.OFFER)
        started = time.perf_counter()
        kind = kind_of(Side.OFFER, name, offer.category, names)
        classify_times.append(time.perf_counter() - started)
        by_name.insert(structs.replace(offer, kind=kind))
        by_category.insert(offer)
    wishes = [lot(Side.REQUEST) for _ in range(WISHES)]

    def match_by_name(wish: BookLot, name: str) -> None:
        kind = kind_of(Side.REQUEST, name, wish.category, names)
        best_for(by_name, structs.replace(wish, kind=kind), NOW_MS, TOP)

    query_times = _timed(match_by_name, wishes)
    reference = _timed(lambda wish, _: best_for(by_category, wish, NOW_MS, TOP), wishes)
    return {
        "lots": lots,
        "wish_us": spread_us(query_times),
        "reference_wish_us": spread_us(reference),
        "name_us": spread_us(classify_times),
    }


_SYLLABLES: Final = (
    "zor",
    "gle",
    "plim",
    "tak",
    "vex",
    "umbo",
    "rill",
    "ost",
    "quan",
    "dwe",
    "fip",
)


def _timed(
    query: Callable[[BookLot, str], object], wishes: list[tuple[BookLot, str]]
) -> list[float]:
    times = []
    for wish, name in wishes:
        started = time.perf_counter()
        query(wish, name)
        times.append(time.perf_counter() - started)
    return times


def _lexicon_lines() -> list[ThingLine]:
    things = files("passby.geo.lexicon") / "things"
    return [
        line
        for file in sorted(things.iterdir(), key=lambda resource: resource.name)
        for line in read_lines(file.read_text("utf-8"), file.name.removesuffix(".txt"))
    ]


# --- Full-text search among LOTS offers ----------------------------------------------------------
#
# Offers with real product names are written to an on-disk index, in batches of the size that a node
# uses. Each search consists of two words from a product name, the second usually truncated. The
# timing covers ranking by relevance and distance and looking up the IDs of the TOP best offers. The
# baseline is one substring scan over all names.

WIDE_DEG: Final = 0.28
SEARCHES: Final = 300
RESOLUTION: Final = 8


def word_figures(data: Path, lots: int = LOTS) -> dict[str, Any]:
    """Return the query time, insert time and file size of a full-text index of `lots` offers.

    `data` is the directory that contains `products.csv`.
    """
    rng = random.Random(lots)  # noqa: S311  # a workload, not a secret
    names = [name for _, name in products(data)]
    with TemporaryDirectory(prefix="passby-bench-") as folder:
        index = TextIndex(Path(folder) / "words.db")
        try:
            insert_times = []
            offers = (_lot(rng, names[position % len(names)]) for position in range(lots))
            while batch := list(islice(offers, TEXT_BATCH)):
                started = time.perf_counter()
                index.put(batch)
                insert_times.append((time.perf_counter() - started) / len(batch))
            size = (Path(folder) / "words.db").stat().st_size
            query_times = []
            home = cell_at(*CENTRE, RESOLUTION)
            for query in _search_queries(rng, names):
                started = time.perf_counter()
                matches = ranked(index, Side.OFFER, query, home)
                ids = index.ids_of([number for number, _ in matches[:TOP]])
                query_times.append(time.perf_counter() - started)
                if not ids:
                    raise AssertionError(f"nothing was found for {query}")
        finally:
            index.close()
    all_names = [names[position % len(names)] for position in range(lots)]
    started = time.perf_counter()
    sum("peppermint" in name for name in all_names)
    baseline_s = time.perf_counter() - started
    return {
        "text_query_us": spread_us(query_times),
        "text_reference_pass_us": as_us(baseline_s),
        "text_insert_us": as_us(statistics.median(insert_times)),
        "text_file_mib": round(size / 2**20),
    }


def _lot(dice: random.Random, name: str) -> LotText:
    latitude, longitude = (degrees + (dice.random() - 0.5) * WIDE_DEG for degrees in CENTRE)
    kind = dice.randrange(25)
    return LotText(
        dice.randbytes(32),
        Side.OFFER,
        cell_at(latitude, longitude, RESOLUTION),
        name,
        "",
        f"goods-{kind % 8}/kind-{kind}",
        "",
    )


def _search_queries(rng: random.Random, names: list[str]) -> list[str]:
    queries: list[str] = []
    while len(queries) < SEARCHES:
        words = [word for word in re.findall(r"[^\W_]+", rng.choice(names)) if len(word) > 2]
        if len(words) > 1:
            first, last = rng.sample(words, 2)
            queries.append(f"{first} {last[: max(3, len(last) - 2)]}")
    return queries
