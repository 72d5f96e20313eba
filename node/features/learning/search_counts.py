"""Counts the user's searches by category, and pools noised counts with peers.

Counts are reported per *season*, a fixed period of twelve weeks. A node polls each peer for its
report on the previous season, over `SEARCHES_PROTOCOL`:

    request   empty
    response  a uvarint length, then the report from `encode_searches`

The length is zero if the peer has no report for that season or does not share its counts.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import msgspec
import numpy as np
import trio
from numpy.typing import NDArray

from passby.geo.categories import SEPARATOR
from passby.geo.lexicon.classify import listed_categories
from passby.node.clock import Clock
from passby.node.home.atomic_files import PrivateFile
from passby.node.market.name_classifier import OTHER, NameClassifier
from passby.node.network.interface import Network, PeerId, Stream
from passby.node.network.rpc import ask
from passby.protocol.codec import Value, decode, encode, encode_uvarint
from passby.protocol.errors import Code, LocalError, RemoteError
from passby.protocol.keys import KEY_BYTES, SIGNATURE_BYTES, SigningKey, verify
from passby.protocol.limits import SEARCH_CATEGORIES_MAX, SEARCH_COUNT_MAX, SEARCHES_MAX

POOL_ASKED_EVERY_S: Final = 12 * 3600
"""Seconds between polls of peers for search counts. A season is long, so misses can wait."""
POOL_HOMES_MAX: Final = 500
"""Maximum number of nodes' search reports to store. More would not improve the estimate.

The reports that were received first are dropped first.
"""
POOL_HOMES_MIN: Final = 5
"""Minimum number of search reports needed for an estimate. With fewer, the noise dominates."""

# Wire format of a node's search report for one season:
#
#     signature[64] ‖ 0x01 'P' 'S' '1' ‖ msgpack [author, season u16, [[category, count], ...]]
#
# `count` is capped and noised before signing, so it can be negative. Categories are sorted and
# unique. A season lasts `SEASON_DAYS` days, and seasons are numbered from 1970.

PREFIX: Final = b"\x01PS1"
SEASON_DAYS: Final = 84
"""Days in one reporting period. A shorter one would need the same noise for smaller counts."""
_SEASON_MS: Final = SEASON_DAYS * 86_400_000
_CATEGORY_LENGTH_MAX: Final = 64


@dataclass(frozen=True, slots=True)
class SearchReport:
    """One node's search counts per category for twelve weeks, with noise added for privacy."""

    author: bytes
    season: int
    counts: Mapping[str, int]


def season_at(at_ms: int) -> int:
    """Return the number of the season (twelve-week reporting period) that contains `at_ms`."""
    return at_ms // _SEASON_MS


def encode_searches(key: SigningKey, season: int, counts: Mapping[str, int]) -> bytes:
    """Encode and sign a report of search counts, which must already include privacy noise."""
    pairs: list[Value] = [[category, counts[category]] for category in sorted(counts)]
    packed = PREFIX + encode([key.public, season, pairs])
    return key.sign(packed) + packed


def parse_searches(data: bytes) -> SearchReport:
    """Parse a peer's report of its search counts, and verify the signature.

    Raises:
        RemoteError: the report is malformed or its signature is invalid.
    """
    signed = data[SIGNATURE_BYTES:]
    if len(data) > SEARCHES_MAX or not signed.startswith(PREFIX):
        raise RemoteError(Code.MALFORMED, "invalid period in search counts")
    match decode(signed[len(PREFIX) :], SEARCHES_MAX):
        case [bytes(author), int(season), list(pairs)] if (
            len(author) == KEY_BYTES
            and not isinstance(season, bool)
            and 0 <= season < 2**16
            and len(pairs) <= SEARCH_CATEGORIES_MAX
        ):
            counts = dict(map(_parse_count, pairs))
        case _:
            raise RemoteError(Code.BAD_FIELD, "invalid search counts")
    if list(counts) != sorted(counts) or len(counts) != len(pairs):
        raise RemoteError(Code.BAD_FIELD, "categories out of order")
    if not verify(author, data):
        raise RemoteError(Code.BAD_SIGNATURE, "search counts are not signed")
    return SearchReport(author, season, counts)


def _parse_count(pair: Value) -> tuple[str, int]:
    match pair:
        case [str(category), int(count)] if (
            0 < len(category) <= _CATEGORY_LENGTH_MAX
            and not isinstance(count, bool)
            and abs(count) <= SEARCH_COUNT_MAX
        ):
            return category, count
        case _:
            raise RemoteError(Code.BAD_FIELD, "invalid category")


log = logging.getLogger(__name__)

# Differential privacy and robust pooling of search counts.
#
# Each node counts its user's searches by category. Once per season, it caps the counts at
# `COUNT_CAP` and adds noise to each before sharing them. One search more or fewer changes the
# probability of any report by at most a factor of e. This is differential privacy with epsilon 1,
# using the two-sided geometric mechanism of Ghosh, Roughgarden and Sundararajan (2012).
#
# Clipping limits the influence of a dishonest peer. Pooling also discards reports with high counts
# in many categories, and single counts that are far from the other reports for their category.

Reports = NDArray[np.int64]

COUNT_CAP: Final = 24
"""Cap on a category's search count per season, which equals two searches a week.

Someone who searches more often is still only one person.
"""
EPSILON: Final = 1.0
_NOISE_VARIANCE: Final = 2 * np.exp(-EPSILON) / (1 - np.exp(-EPSILON)) ** 2
_HIGH_COUNT: Final = 0.6 * COUNT_CAP
_HIGH_FRACTION_MAX: Final = 1 / 3
_OUTLIER_DEVIATIONS: Final = 4.0
"""Standard deviations from the pooled mean beyond which a reported count is discarded."""
_HOUSEHOLD_VARIATION: Final = 1.0
"""Assumed standard deviation of true search counts between households, relative to their mean."""
_ROUNDS: Final = 4


def noised(counts: Reports, dice: np.random.Generator) -> Reports:
    """Cap search counts and add two-sided geometric noise, so that they can be shared.

    Args:
        counts: the search counts of one season, by category.
        dice: the random generator. Seed it from the operating system's entropy, because anyone who
            can guess the seed can remove the noise.
    """
    success_probability = 1 - np.exp(-EPSILON)
    noise = dice.geometric(success_probability, counts.shape) - dice.geometric(
        success_probability, counts.shape
    )
    noisy_counts: Reports = np.clip(counts, 0, COUNT_CAP) + noise
    return noisy_counts


def pooled(reports: Reports) -> NDArray[np.float64]:
    """Return a robust estimate of a typical household's searches per season in each category.

    Args:
        reports: noised counts of shape (nodes, categories). They are untrusted, so any value may
            occur.
    """
    values = np.clip(reports, -COUNT_CAP, 2 * COUNT_CAP).astype(float)
    values = values[(values > _HIGH_COUNT).mean(axis=1) < _HIGH_FRACTION_MAX]
    if not len(values):
        return np.zeros(reports.shape[1])
    mean = np.maximum(np.median(values, axis=0), 0)
    for _ in range(_ROUNDS):
        deviation = np.sqrt(mean + _NOISE_VARIANCE + (_HOUSEHOLD_VARIATION * mean) ** 2)
        is_inlier = np.abs(values - mean) <= _OUTLIER_DEVIATIONS * deviation
        mean = np.maximum(
            (values * is_inlier).sum(axis=0) / np.maximum(is_inlier.sum(axis=0), 1), 0
        )
    estimate: NDArray[np.float64] = mean
    return estimate


# The user's own search counts, which leave the node only with noise added.


class _StoredSearches(msgspec.Struct, frozen=True, omit_defaults=True):
    """The stored exact search counts of this twelve-week season, and the previous report."""

    season: int = 0
    counts: dict[str, int] = {}
    told: bytes = b""


class OwnSearches:
    """Counts the user's searches by category and produces one noised report per season.

    Args:
        path: the private file that stores the counts, or None to keep them in memory.
        key: the device key that signs the reports.
        meanings: maps the text of a search to a category.
        categories: returns the top-level categories that are counted.
        clock: returns the current time in Unix milliseconds.
        draw: returns the given number of random bytes, which seed the noise.
    """

    def __init__(
        self,
        path: Path | None,
        key: SigningKey,
        meanings: NameClassifier,
        categories: Callable[[], tuple[str, ...]],
        clock: Clock,
        draw: Callable[[int], bytes],
    ) -> None:
        self._file = PrivateFile[_StoredSearches](path, _StoredSearches, _StoredSearches())
        self._key = key
        self._classifier = meanings
        self._categories = categories
        self._clock = clock
        self._random_bytes = draw

    def note(self, text: str) -> None:
        """Count a search under its top-level category, or ignore it if it has no listed category.

        If saving fails, the search is lost.
        """
        category = self._classifier.category(text).partition(SEPARATOR)[0]
        if category == OTHER or category not in self._categories():
            return
        state = self._current_state()
        counts = {**state.counts, category: state.counts.get(category, 0) + 1}
        self._write(msgspec.structs.replace(state, counts=counts))

    @property
    def counts(self) -> dict[str, int]:
        """The user's exact search counts per category in the current twelve-week season."""
        return self._current_state().counts

    def told(self) -> bytes:
        """Return the signed, noised search counts of the previous twelve-week season, or b"".

        Once this report has been saved, every call in a season returns the same one. A peer that
        could get fresh noise by asking again could average the noise away.
        """
        return self._current_state().told

    def _current_state(self) -> _StoredSearches:
        """Return the stored search counts, first starting a new twelve-week season if due.

        If the stored counts are of the previous season, they become a report with privacy noise.
        Older counts produce none. The exact counts are discarded in either case.
        """
        state, season = self._file.read(), season_at(self._clock())
        if state.season == season:
            return state
        report = b""
        if state.season == season - 1:
            categories = self._categories()
            generator = np.random.default_rng(int.from_bytes(self._random_bytes(32), "big"))
            counts = noised(np.array([state.counts.get(name, 0) for name in categories]), generator)
            noisy_counts = dict(zip(categories, counts.tolist(), strict=True))
            report = encode_searches(self._key, state.season, noisy_counts)
        new_state = _StoredSearches(season=season, told=report)
        self._write(new_state)
        return new_state

    def _write(self, state: _StoredSearches) -> None:
        try:
            self._file.write(state)
        except LocalError as error:
            log.warning("could not count a search: %s", error)


SEARCHES_PROTOCOL: Final = "/passby/searches/1"


class _StoredReports(msgspec.Struct, frozen=True, omit_defaults=True):
    season: int = 0
    homes: dict[str, dict[str, int]] = {}
    """Maps each author's public key, in hex, to their reported search counts per category."""


class SearchPool:
    """Serves this node's search report to peers, and collects and pools their reports.

    Args:
        path: the private file that stores peers' reports, or None to keep them in memory.
        network: the network, on which the protocol handler is registered immediately.
        told: returns this node's report, or b"" if there is none to share.
        clock: returns the current time in Unix milliseconds.
        author_of: returns the device key that a peer has proven to own. Only a report signed by
            that key is accepted, so one peer cannot submit reports under many keys.
    """

    def __init__(
        self,
        path: Path | None,
        network: Network,
        told: Callable[[], bytes],
        clock: Clock,
        author_of: Callable[[PeerId], bytes | None],
    ) -> None:
        self._author_of = author_of
        self._file = PrivateFile[_StoredReports](path, _StoredReports, _StoredReports())
        self._network = network
        self._own_report = told
        self._clock = clock
        network.handle(SEARCHES_PROTOCOL, self._serve)

    async def _serve(self, stream: Stream) -> None:
        report = self._own_report()
        await stream.send_all(encode_uvarint(len(report)) + report)

    async def run(self) -> None:
        """Poll peers for their search counts every `POOL_ASKED_EVERY_S` s, until cancelled."""
        while True:
            await trio.sleep(POOL_ASKED_EVERY_S)
            await self.ask()

    async def ask(self) -> None:
        received: dict[str, dict[str, int]] = {}
        season, categories = season_at(self._clock()) - 1, set(listed_categories())
        for peer in list(self._network.connected_since()):
            try:
                response = await ask(self._network, peer, SEARCHES_PROTOCOL, b"", SEARCHES_MAX)
                if not response:
                    continue
                report = parse_searches(response)
            except RemoteError as error:
                log.debug("could not fetch search counts from %s: %s", peer, error)
                if error.penalty:
                    self._network.penalise(peer, error.penalty)
                continue
            if report.season == season and report.author == self._author_of(peer):
                received[report.author.hex()] = {
                    name: count for name, count in report.counts.items() if name in categories
                }
        stored = self._of(season)
        if received.items() <= stored.items():
            return
        merged = dict(list({**stored, **received}.items())[-POOL_HOMES_MAX:])
        try:
            self._file.write(_StoredReports(season, merged))
        except LocalError as error:
            log.warning("could not save the neighbours' search counts: %s", error)

    def _of(self, season: int) -> dict[str, dict[str, int]]:
        stored = self._file.read()
        return stored.homes if stored.season == season else {}

    def wanted(self) -> dict[str, float]:
        """Return a typical household's searches per category in the last twelve-week season.

        The result is empty while there are fewer than `POOL_HOMES_MIN` reports of search counts.
        """
        node_counts = list(self._of(season_at(self._clock()) - 1).values())
        if len(node_counts) < POOL_HOMES_MIN:
            return {}
        categories = sorted({name for counts in node_counts for name in counts})
        reports = np.array([[counts.get(name, 0) for name in categories] for counts in node_counts])
        return dict(zip(categories, pooled(reports).round(2).tolist(), strict=True))
