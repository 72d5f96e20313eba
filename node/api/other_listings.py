"""Other people's listings as candidates for a typed name: the nearest, and any with that name."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from passby.geo.book_lots import Side
from passby.node.api.fuzzy_name_matching import Candidate, required_words
from passby.node.api.limits import API_LIST_MAX
from passby.node.api.own_listing_index import brief_candidate
from passby.node.idle_scheduling import collect_in_slices
from passby.node.participant import Participant

ANYWHERE_M: Final = 20_000_000
_SEARCHED_MAX: Final = 100
"""Maximum number of search results per side to compare with a name. The best matches come first."""


class OtherListings:
    """Finds other people's listings without reading all of them."""

    def __init__(self, node: Participant) -> None:
        self._node = node
        self._nearest: dict[Side, dict[bytes, Candidate]] = {side: {} for side in Side}
        """The last result of `nearest` by entry ID, which saves decoding the listings again."""

    def nearest(self, sides: Iterable[Side]) -> Iterator[Candidate]:
        """Yield the `API_LIST_MAX` nearest listings of each side."""
        node = self._node
        for side in sides:
            previous, current = self._nearest[side], dict[bytes, Candidate]()
            found = node.market.near(side, own=False, radius_m=ANYWHERE_M, limit=API_LIST_MAX)
            names = {author: node.names.shown(author) for author in {x.author for x, _m in found}}
            for lot, _m in found:
                candidate = previous.get(lot.id)
                if candidate is None or candidate.who != names[lot.author]:
                    candidate = brief_candidate(node, lot)
                current[lot.id] = candidate
                yield candidate
            self._nearest[side] = current

    async def farther(self, sides: Iterable[Side], words: Sequence[str]) -> list[Candidate]:
        """Return the search results for `words` that the last call of `nearest` has cut off."""
        node, candidates = self._node, list[Candidate]()
        text = " ".join(required_words(words))
        for side in sides:
            nearest = self._nearest[side]
            if text and len(nearest) == API_LIST_MAX:
                found = await node.market.search(
                    side, text, own=False, radius_m=ANYWHERE_M, limit=_SEARCHED_MAX
                )
                candidates += await collect_in_slices(
                    brief_candidate(node, lot) for lot, _m in found if lot.id not in nearest
                )
        return candidates
