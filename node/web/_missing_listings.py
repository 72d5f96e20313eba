"""Tells a user who searches whose listings are only partly stored, and loads them on request."""

from __future__ import annotations

from typing import Final, NamedTuple

from starlette.responses import RedirectResponse, Response

from passby.node.api.ledger_types import PartialChainJson
from passby.node.sync._grants import Grants, Reason
from passby.node.web.request_context import RequestContext
from passby.node.web.search_form import SearchForm
from passby.protocol.i18n import gettext as _

_NAMED_MAX: Final = 3
"""Number of sellers that are named, and that one click loads. The others are offered next."""


class MissingListings(NamedTuple):
    """The names of some sellers whose listings can be loaded, and of some that no peer has yet."""

    loadable: str
    pending: str


def _partial(visit: RequestContext) -> tuple[list[PartialChainJson], list[PartialChainJson]]:
    """Return the chains that a grant would extend, and the other incomplete ones."""
    quotas = visit.node.participant.quotas
    loadable: list[PartialChainJson] = []
    pending: list[PartialChainJson] = []
    for chain in visit.node.partial_chains.all()["chains"]:
        if share := quotas.share(bytes.fromhex(chain["author"])):
            is_limited = share < Reason.LOADED.entries and not chain["outdated"]
            (loadable if is_limited else pending).append(chain)
    return loadable[:_NAMED_MAX], pending[:_NAMED_MAX]


def describe(visit: RequestContext) -> MissingListings:
    loadable, pending = (
        ", ".join(chain["name"] or _("a neighbour") for chain in chains)
        for chains in _partial(visit)
    )
    return MissingListings(loadable, pending)


async def load(visit: RequestContext) -> Response:
    """Fetch the listings of the sellers that the search page has named, and return to it."""
    authors = [bytes.fromhex(chain["author"]) for chain in _partial(visit)[0]]
    visit.node.participant.part(Grants).give(Reason.LOADED, authors)
    return RedirectResponse(f"/near?{SearchForm.read(visit.request.query_params).query()}", 303)
