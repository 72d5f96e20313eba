"""Name lookups for which finding nothing is not an error.

The market changes while a command runs. A command that checked for a match and then fetched it
would fail if the listing sold out in between, so each lookup here is a single request.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from passby.node.api import market_endpoints as api
from passby.protocol.errors import Exit, LocalError

if TYPE_CHECKING:
    from collections.abc import Sequence

    from passby.node.api.parsing_types import NameMatch
    from passby.node.cli.framework import Session


def available(session: Session, purpose: str, typed: Sequence[str] = ()) -> list[NameMatch]:
    """Return the matches of `typed` for which the action `purpose` is possible now."""
    try:
        response = api.resolve_name(session, for_=purpose, words=" ".join(typed))
    except LocalError as error:
        if error.exit_code != Exit.REFUSED:
            raise
        return []
    return response["found"] if response["now"] else []
