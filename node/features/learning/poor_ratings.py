"""The sellers whom the user has rated poorly, and whose offers are therefore not recommended."""

from __future__ import annotations

from typing import Final

from passby.node.participant import Participant
from passby.protocol.entry_types import EntryType

POOR_STARS_MAX: Final = 2
"""The highest rating that counts as poor."""
_PURCHASES_MAX: Final = 200
"""Number of the user's latest trade proposals whose ratings are looked up."""
_UNRATED_MAX: Final = 10
"""Number of the latest proposals that are also checked for a rating that is not published yet."""


def poorly_rated_sellers(node: Participant) -> set[bytes]:
    """Return the people (see `reader.person_of`) whose latest rating by this device is poor."""
    reader, me = node.chains.reader, node.chains.author
    latest: dict[bytes, int] = {}
    for age, proposal in enumerate(reader.latest_proposals_by(me, _PURCHASES_MAX)):
        stars: object = None
        if published := reader.noted(EntryType.RATING, proposal.entry.id, me):
            stars = published[0].entry.body.facts[0]
        elif age < _UNRATED_MAX:
            pending = node.kept_ratings.shown(node.desk.trade(proposal.entry.id))
            stars = pending["stars"] if pending else None
        if isinstance(stars, int):
            for offer in filter(None, map(reader.record, proposal.entry.body.refs)):
                latest.setdefault(reader.person_of(offer.entry.author), stars)
    return {person for person, stars in latest.items() if stars <= POOR_STARS_MAX}
