"""What neighbours looked for in the last season: asked of each once, and pooled.

asker     nothing
answerer  what `encode_searches` says of its last season, behind its length; nothing if it has
not counted one, or does not tell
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
"""A season lasts twelve weeks: whoever is missed today is asked tomorrow."""
POOL_HOMES_MAX: Final = 500
"""Those that came last: more say nothing new of an ordinary home."""
POOL_HOMES_MIN: Final = 5
"""Of fewer the noise tells more than the homes."""

# What a home has looked for in a season, by category, as it tells its neighbours.
#
#     signature[64] ‖ 0x01 'P' 'S' '1' ‖ msgpack [author, season u16, [[category, count], ...]]
#
# `count` was cut off and has noise on it before it is signed, so it may be below zero. Categories
# are in order, each once. A season has SEASON_DAYS days and is numbered from 1970.

PREFIX: Final = b"\x01PS1"
SEASON_DAYS: Final = 84
"""Twelve weeks: a shorter time would need as much noise for fewer counts."""
_SEASON_MS: Final = SEASON_DAYS * 86_400_000
_CATEGORY_MAX: Final = 64


@dataclass(frozen=True, slots=True)
class HomeSearches:
    """What a home says of a season."""

    author: bytes
    season: int
    counts: Mapping[str, int]


def season_at(at_ms: int) -> int:
    """Return the number of the season in which a moment lies."""
    return at_ms // _SEASON_MS


def encode_searches(key: SigningKey, season: int, counts: Mapping[str, int]) -> bytes:
    """Return what a home says, signed."""
    said: list[Value] = [[category, counts[category]] for category in sorted(counts)]
    packed = PREFIX + encode([key.public, season, said])
    return key.sign(packed) + packed


def parse_searches(data: bytes) -> HomeSearches:
    """Read what a home says."""
    signed = data[SIGNATURE_BYTES:]
    if len(data) > SEARCHES_MAX or not signed.startswith(PREFIX):
        raise RemoteError(Code.MALFORMED, "no searches of a season")
    match decode(signed[len(PREFIX) :], SEARCHES_MAX):
        case [bytes(author), int(season), list(said)] if (
            len(author) == KEY_BYTES
            and not isinstance(season, bool)
            and 0 <= season < 2**16
            and len(said) <= SEARCH_CATEGORIES_MAX
        ):
            counts = dict(map(_counted, said))
        case _:
            raise RemoteError(Code.BAD_FIELD, "searches that are none")
    if list(counts) != sorted(counts) or len(counts) != len(said):
        raise RemoteError(Code.BAD_FIELD, "categories out of order")
    if not verify(author, data):
        raise RemoteError(Code.BAD_SIGNATURE, "searches that nobody has signed")
    return HomeSearches(author, season, counts)


def _counted(said: Value) -> tuple[str, int]:
    match said:
        case [str(category), int(count)] if (
            0 < len(category) <= _CATEGORY_MAX
            and not isinstance(count, bool)
            and abs(count) <= SEARCH_COUNT_MAX
        ):
            return category, count
        case _:
            raise RemoteError(Code.BAD_FIELD, "a category that is none")


log = logging.getLogger(__name__)

# What neighbours look for, pooled without telling what anybody looked for.
#
# Each node counts at home what its person searches, misses and runs out of, by category. Once a
# season it gives its neighbours these counts, cut off at COUNT_CAP and with noise on each: one
# search more or less changes the chance of what is seen by a factor of e at most (differential
# privacy with epsilon 1, by the two-sided geometric mechanism of Ghosh, Roughgarden and
# Sundararajan, 2012).
#
# Who lies can only lie up to the cap. A node that says much of everything is left out, and so is
# a count far from what all others say of that category.

Reports = NDArray[np.int64]

COUNT_CAP: Final = 24
"""Twice a week; who looks more often for the same is one person all the same."""
EPSILON: Final = 1.0
_NOISE_VARIANCE: Final = 2 * np.exp(-EPSILON) / (1 - np.exp(-EPSILON)) ** 2
_MUCH: Final = 0.6 * COUNT_CAP
_OF_EVERYTHING: Final = 1 / 3
_FAR: Final = 4.0
"""Standard deviations from what others say."""
_UNLIKE: Final = 1.0
"""Homes differ in what they want by as much as their mean."""
_ROUNDS: Final = 4


def noised(counts: Reports, dice: np.random.Generator) -> Reports:
    """Return counts as neighbours may see them.

    Args:
        counts: of a season, by category.
        dice: must be seeded by the system's chance: whoever can guess it takes the noise off.
    """
    stop = 1 - np.exp(-EPSILON)
    noise = dice.geometric(stop, counts.shape) - dice.geometric(stop, counts.shape)
    told: Reports = np.clip(counts, 0, COUNT_CAP) + noise
    return told


def pooled(reports: Reports) -> NDArray[np.float64]:
    """Return what an ordinary home looks for in a season, by category.

    Args:
        reports: (homes, categories), as `noised` makes them; any number may stand there.
    """
    said = np.clip(reports, -COUNT_CAP, 2 * COUNT_CAP).astype(float)
    said = said[(said > _MUCH).mean(axis=1) < _OF_EVERYTHING]
    if not len(said):
        return np.zeros(reports.shape[1])
    mean = np.maximum(np.median(said, axis=0), 0)
    for _ in range(_ROUNDS):
        spread = np.sqrt(mean + _NOISE_VARIANCE + (_UNLIKE * mean) ** 2)
        counts = np.abs(said - mean) <= _FAR * spread
        mean = np.maximum((said * counts).sum(axis=0) / np.maximum(counts.sum(axis=0), 1), 0)
    ordinary: NDArray[np.float64] = mean
    return ordinary


# What this person looks for, counted by category and season; it is told only with noise on it.


class _KeptSearches(msgspec.Struct, frozen=True, omit_defaults=True):
    """Attributes: the season of now with its counts; the last one, signed, as it is told."""

    season: int = 0
    counts: dict[str, int] = {}
    told: bytes = b""


class OwnSearches:
    """Counts searches.

    Args:
        path: the private file; None keeps them in memory.
        key: signs what is told.
        categories: gives those that are counted.
        clock: returns Unix milliseconds.
        draw: gives so many random bytes.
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
        self._file = PrivateFile[_KeptSearches](path, _KeptSearches, _KeptSearches())
        self._key = key
        self._meanings = meanings
        self._categories = categories
        self._clock = clock
        self._draw = draw

    def note(self, text: str) -> None:
        """Count a search; one that cannot be kept is lost."""
        category = self._meanings.category(text).partition(SEPARATOR)[0]
        if category == OTHER or category not in self._categories():
            return
        kept = self._now()
        counts = {**kept.counts, category: kept.counts.get(category, 0) + 1}
        self._write(msgspec.structs.replace(kept, counts=counts))

    @property
    def counts(self) -> dict[str, int]:
        """What was looked for in this season."""
        return self._now().counts

    def told(self) -> bytes:
        """Return what neighbours are told of the last season; b"" for nothing.

        It is the same whoever asks, and however often: whoever could ask again for other noise
        would take it off.
        """
        return self._now().told

    def _now(self) -> _KeptSearches:
        """Return what is kept; at the end of a season its counts get their noise, and go."""
        kept, season = self._file.read(), season_at(self._clock())
        if kept.season == season:
            return kept
        told = b""
        if kept.season == season - 1:
            names = self._categories()
            dice = np.random.default_rng(int.from_bytes(self._draw(32), "big"))
            counts = noised(np.array([kept.counts.get(name, 0) for name in names]), dice)
            said = dict(zip(names, counts.tolist(), strict=True))
            told = encode_searches(self._key, kept.season, said)
        fresh = _KeptSearches(season=season, told=told)
        self._write(fresh)
        return fresh

    def _write(self, kept: _KeptSearches) -> None:
        try:
            self._file.write(kept)
        except LocalError as error:
            log.warning("a search is not counted: %s", error)


SEARCHES_PROTOCOL: Final = "/passby/searches/1"


class _KeptHomes(msgspec.Struct, frozen=True, omit_defaults=True):
    season: int = 0
    homes: dict[str, dict[str, int]] = {}
    """Author, hex -> its counts by category."""


class SearchPool:
    """Tells neighbours what was looked for here, and asks them.

    Args:
        path: the private file of what they said; None keeps it in memory.
        network: carries the streams; its handler is set at once.
        told: gives what this home says, b"" for nothing.
        clock: returns Unix milliseconds.
        author_of: returns whose node a neighbour has proven to be: it speaks for that home alone,
            and not for ever new ones.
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
        self._file = PrivateFile[_KeptHomes](path, _KeptHomes, _KeptHomes())
        self._network = network
        self._told = told
        self._clock = clock
        network.handle(SEARCHES_PROTOCOL, self._serve)

    async def _serve(self, stream: Stream) -> None:
        said = self._told()
        await stream.send_all(encode_uvarint(len(said)) + said)

    async def run(self) -> None:
        """Ask neighbours now and then, until cancelled."""
        while True:
            await trio.sleep(POOL_ASKED_EVERY_S)
            await self.ask()

    async def ask(self) -> None:
        found: dict[str, dict[str, int]] = {}
        season, listed = season_at(self._clock()) - 1, set(listed_categories())
        for peer in list(self._network.connected_since()):
            try:
                said = await ask(self._network, peer, SEARCHES_PROTOCOL, b"", SEARCHES_MAX)
                if not said:
                    continue
                home = parse_searches(said)
            except RemoteError as error:
                log.debug("%s does not say what was looked for there: %s", peer, error)
                if error.penalty:
                    self._network.penalise(peer, error.penalty)
                continue
            if home.season == season and home.author == self._author_of(peer):
                found[home.author.hex()] = {
                    name: count for name, count in home.counts.items() if name in listed
                }
        kept = self._of(season)
        if found.items() <= kept.items():
            return
        homes = dict(list({**kept, **found}.items())[-POOL_HOMES_MAX:])
        try:
            self._file.write(_KeptHomes(season, homes))
        except LocalError as error:
            log.warning("what neighbours look for is not kept: %s", error)

    def _of(self, season: int) -> dict[str, dict[str, int]]:
        kept = self._file.read()
        return kept.homes if kept.season == season else {}

    def wanted(self) -> dict[str, float]:
        """Return how often an ordinary home looked for each category in the last season.

        Empty while fewer than POOL_HOMES_MIN have said so.
        """
        homes = list(self._of(season_at(self._clock()) - 1).values())
        if len(homes) < POOL_HOMES_MIN:
            return {}
        names = sorted({name for home in homes for name in home})
        reports = np.array([[home.get(name, 0) for name in names] for home in homes])
        return dict(zip(names, pooled(reports).round(2).tolist(), strict=True))
