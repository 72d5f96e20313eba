"""Names a listing's area without claiming more than the place tables can tell."""

from __future__ import annotations

from passby.geo.places.reverse_geocode import place_containing, place_near
from passby.protocol.i18n import gettext as _


def area_label(cell: int) -> str:
    """Return "Kreuzberg", "Berlin" or "Near Heemstede" for a cell, or "" if it is uninhabited."""
    if name := place_containing(cell):
        return name
    nearest = place_near(cell)
    return nearest and _("Near {place}", place=nearest)
