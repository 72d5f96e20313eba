"""The `place` commands, which manage the user's named places, such as "school"."""

from __future__ import annotations

from typing import TYPE_CHECKING

import click

from passby.node.cli import formatting
from passby.node.cli.framework import CommandGroup, Session, clean
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from passby.node.home.named_places import Landmark, OwnPlaces


place_command = CommandGroup(
    "place", help="Save named places, to use wherever a command needs a place."
)
place_command.examples = ("passby config place add school 52.37,4.88",)


@place_command.add(
    "add", "passby config place add school 52.37,4.88", 'passby config place add mum "1012 AB"'
)
@click.argument("name")
@click.argument("place")
def place_add(session: Session, *, name: str, place: str) -> None:
    """Save a place under a name.

    Saved places are private. They are stored only in your data directory and your backups.
    """
    from passby.geo.places.geocode import AmbiguousPlaceError
    from passby.node.cli.place_prompt import ask_for_place

    places = _places(session)
    landmark = None
    while landmark is None:
        try:
            landmark = places.add(name, place)
        except AmbiguousPlaceError as error:
            place = ask_for_place(session, error)
    session.out(
        _record(landmark),
        lambda: [
            _(
                "Saved {name}, in or near {town}. Only you can see this name.",
                name=clean(landmark.name),
                town=_town(landmark),
            )
        ],
    )


@place_command.add("list", "passby config place list")
def place_list(session: Session) -> None:
    """List your saved places."""
    landmarks = _places(session).landmarks()
    session.out(
        {"places": [_record(landmark) for landmark in landmarks]},
        lambda: formatting.table(
            ["name", "in or near"],
            [
                [_("home") if landmark.name == "home" else clean(landmark.name), _town(landmark)]
                for landmark in landmarks
            ],
        ),
    )


@place_command.add("remove", "passby config place remove school")
@click.argument("name")
def place_remove(session: Session, *, name: str) -> None:
    """Remove a saved place."""
    removed = _places(session).remove(name)
    session.out(_record(removed), lambda: [_("Removed {name}.", name=clean(removed.name))])


def _places(session: Session) -> OwnPlaces:
    from passby.node.home.named_places import OwnPlaces

    return OwnPlaces.of(session.home)


def _town(landmark: Landmark) -> str:
    from passby.geo.places.regions import full_name
    from passby.geo.places.reverse_geocode import nearest_place

    town = nearest_place((landmark.latitude, landmark.longitude))
    return full_name(town) if town else f"{landmark.latitude:.3f},{landmark.longitude:.3f}"


def _record(landmark: Landmark) -> dict[str, object]:
    return {
        "name": landmark.name,
        "latitude": landmark.latitude,
        "longitude": landmark.longitude,
    }
