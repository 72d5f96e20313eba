"""Sharing: own offers with a page for everybody, as for a street's chat group or a stairwell.

None has one until that is asked for; which have stands in `shared.json` of the home.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from passby.node.feature import NodeFeature, route
from passby.protocol.errors import LocalError, RefusedError, UsageError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from passby.node.api.lots import LotsApi
    from passby.node.api.service import Service
    from passby.node.parsing.json_value import Json

SHARED_MAX: Final = 200
"""Own offers with a page for everybody: as many as one page of own things shows."""
_NAMED: Final = 12
"""Digits of an offer's id in its address: 48 bits, among some twenty offers."""


class PublicOffersFeature(NodeFeature):
    """Which own offers everybody may see who has their address."""

    def __init__(self, running: Service, lots: LotsApi | None = None) -> None:
        from passby.node.home.atomic_files import PrivateFile
        from passby.node.home.data_directory import Home

        self._running, self._node = running, running.participant
        self._lots = lots or running.lots
        vars(running).setdefault("sharing", self)  # where programs of before look for it
        path = Home(running.home).shared_path
        self._shared = PrivateFile[tuple[str, ...]](path, tuple[str, ...], ())
        """The first ids of these offers, hex, the newest last."""

    @route("GET /v1/shared")
    def all(self) -> Json:
        """Return these offers, the newest first; those that have ended are left out."""
        found = ((each, self._lot(each)) for each in reversed(self._shared.read()))
        return {
            "offers": [
                {"id": each, "name": lot["name"], "link": self._link(each)}
                for each, lot in found
                if lot is not None
            ],
            "from_afar": self._is_open_to_all(),
        }

    @route("POST /v1/lots/{id}/share")
    def share(self, id: str, *, on: bool = True) -> Json:
        """Give an own offer a page for everybody, or take it away."""
        found = self._lots.lot(id)
        first: str = found["id"]
        if found["side"] != "offer" or not (found["own"] or found["other_device"]):
            raise UsageError(_("Only what you offer yourself can have a page for everybody."))
        if on and self._running.passes.origin_outside() is None:
            raise RefusedError(
                _("Nobody else can open this node’s pages yet."),
                _("Have it show them: passby config set page_home 0.0.0.0:4481"),
            )
        others = tuple(each for each in self._shared.read() if each != first)
        self._shared.write((*others, first)[-SHARED_MAX:] if on else others)
        link = self._link(first) if on else None
        return {"id": first, "link": link, "from_afar": self._is_open_to_all()}

    def _is_open_to_all(self) -> bool:
        """Tell whether these pages can be opened from elsewhere than this home."""
        return (self._running.passes.origin_outside() or "").startswith("https:")

    @route("GET /v1/shared/{id}")
    def shown(self, id: str) -> Json:
        """Return an offer by what its address says; null if it has no page, or has ended.

        Beside it stands where somebody without a node gets one; null if this one takes no guests.
        """
        is_name = len(id) == _NAMED
        first = next((one for one in self._shared.read() if is_name and one.startswith(id)), "")
        link = self._link(first)
        return {
            "offer": self._lot(first) if first and link else None,
            "link": link,
            "come": self.come(),
        }

    def come(self) -> str | None:
        """Return where somebody becomes a guest here whom nobody has invited; None for nowhere."""
        from passby.node.home.tls_certificate import guests_origin

        config = self._running.config()
        origin = guests_origin(config) if config.guests_open else None
        return f"{origin}/come" if origin else None

    def _lot(self, first: str) -> Json | None:
        try:
            found = self._lots.lot(first)
        except LocalError:
            return None
        return found if found["remaining"] and found["until_ms"] > self._node.clock() else None

    def _link(self, first: str) -> str | None:
        origin = self._running.passes.origin_outside()
        if origin is None:
            return None
        return f"{origin}/see/{self._node.chains.author.hex()[:8]}/{first[:_NAMED]}"
