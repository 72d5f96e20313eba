"""place: own names for places, such as "school"."""

from __future__ import annotations

import time
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final

import click

from passby.node.cli import formatting
from passby.node.cli.daemon import LOOK_EVERY_S
from passby.node.cli.edit_offers import pause_command, resume_command
from passby.node.cli.framework import CommandGroup, Session, clean, command, run_instead
from passby.node.cli.options import change
from passby.node.cli.peers import block_command, unblock_command
from passby.protocol.errors import Exit, LocalError, RefusedError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.text_folding import folded

if TYPE_CHECKING:
    from collections.abc import Sequence

    from passby.node.home.named_places import Landmark, OwnPlaces


place_command = CommandGroup(
    "place", help="Name the places of your days. You can then type them wherever a place is asked."
)
place_command.examples = ("passby place add school 52.37,4.88",)


@place_command.add("add", "passby place add school 52.37,4.88", 'passby place add mum "1012 AB"')
@click.argument("name")
@click.argument("place")
def place_add(session: Session, *, name: str, place: str) -> None:
    """Give a place a name. Only you see it: it stays in your home folder and in your backups."""
    places = _places(session)
    added = places.add(name, place)
    session.out(
        _record(added),
        lambda: [
            _(
                "{name} is in or near {town}. Nobody else learns this name.",
                name=clean(added.name),
                town=_town(added),
            )
        ],
    )


@place_command.add("list", "passby place list")
def place_list(session: Session) -> None:
    """Show the places that you have named."""
    held = _places(session).landmarks()
    session.out(
        {"places": [_record(one) for one in held]},
        lambda: formatting.table(
            ["name", "in or near"],
            [[_("home") if one.name == "home" else clean(one.name), _town(one)] for one in held],
        ),
    )


@place_command.add("remove", "passby place remove school")
@click.argument("name")
def place_remove(session: Session, *, name: str) -> None:
    """Forget a name."""
    gone = _places(session).remove(name)
    session.out(_record(gone), lambda: [_("{name} is removed.", name=clean(gone.name))])


def _places(session: Session) -> OwnPlaces:
    from passby.node.home.named_places import OwnPlaces

    return OwnPlaces.of(session.home)


def _town(landmark: Landmark) -> str:
    from passby.geo.places.reverse_geocode import nearest_place

    town = nearest_place((landmark.latitude, landmark.longitude))
    return town.name if town else f"{landmark.latitude:.3f},{landmark.longitude:.3f}"


def _record(landmark: Landmark) -> dict[str, object]:
    return {
        "name": landmark.name,
        "latitude": landmark.latitude,
        "longitude": landmark.longitude,
    }


# name and move: what you are called and where you live. A running node takes it at once.


AGAIN_WITHIN_S: Final = 60.0
"""A node begins anew within a second on a fast machine, and takes longer with a large ledger."""


@command("name", "passby name Bobby")
@click.argument("words", nargs=-1, metavar="NAME")
def name_command(session: Session, *, words: tuple[str, ...]) -> None:
    """Change your name, as neighbours read it."""
    name = " ".join(words)
    if not name:
        raise UsageError("What are you called?", session.line("name Bobby"))
    change(session, "name", name)
    _take_up(session, "name", session.home.config().name)
    answer = {"name": session.home.config().name}
    session.out(answer, lambda: [_("You are called {name} now.", name=clean(answer["name"]))])


@command("move", "passby move Zandvoort")
@click.argument("words", nargs=-1, metavar="PLACE")
def move_command(session: Session, *, words: tuple[str, ...]) -> None:
    """Move house: your offers there come along, and you see the neighbours of the new place."""
    place = " ".join(words)
    if not place:
        raise UsageError("Where do you live now?", session.line("move Zandvoort"))
    change(session, "cell", place)
    cell = session.home.config().cell
    _take_up(session, "cell", cell)
    near = clean(formatting.place(cell))
    session.out(
        {"cell": cell},
        lambda: [_("You live in or near {place} now. Your offers come along.", place=near)],
    )


def _take_up(session: Session, key: str, value: str) -> None:
    """Have a running node begin anew with a changed setting, and wait until it has."""
    if session.home.daemon_pid() is None:
        return
    session.post("/v1/restart")
    # Its socket goes with it, so there is nothing to listen to until it is back.
    deadline = time.monotonic() + AGAIN_WITHIN_S
    has_begun = False
    while time.monotonic() < deadline:
        with suppress(LocalError):
            status = session.get("/v1/status")
            has_begun = status[key] == value
            # Until its book is read once more, it would not find one's own offers.
            if has_begun and status["is_read"]:
                return
        time.sleep(LOOK_EVERY_S)
    if has_begun:
        return  # neighbours send it so much that it is never done
    raise LocalError(
        "Your node does not answer yet.",
        _("Wait a little, then: {command}", command=session.line("status")),
    )


# hide and unhide: a person or an offer of yours, whichever is called so.


@command("hide", "passby hide Cem", "passby hide ladder")
@click.argument("words", nargs=-1, required=True, metavar="NAME")
def hide_command(session: Session, *, words: tuple[str, ...]) -> None:
    """Hide somebody whom you do not want to see, or an offer of yours that others shall not see."""
    if _is_person(session, words, "pause"):
        run_instead(session, block_command, who=words)
    else:
        run_instead(session, pause_command, lot=words)


@command("unhide", "passby unhide Cem", "passby unhide ladder")
@click.argument("words", nargs=-1, required=True, metavar="NAME")
def unhide_command(session: Session, *, words: tuple[str, ...]) -> None:
    """Show again whom or what you have hidden."""
    if _is_person(session, words, "resume"):
        run_instead(session, unblock_command, who=words)
    else:
        run_instead(session, resume_command, lot=words)


def _is_person(session: Session, words: Sequence[str], step: str) -> bool:
    """Return whether a person is called so, and no offer of yours."""
    person, offer = (_found(session, purpose, words) for purpose in ("person", step))
    if not person and not offer:
        raise RefusedError(
            _("Neither a person nor an offer of yours is called “{name}”.", name=" ".join(words)),
            "`passby peers` lists neighbours, and `passby book --own` what you offer.",
        )
    if not person or not offer:
        return bool(person)
    is_person, is_offer = (
        folded(str(one["name"])) == folded(" ".join(words)) for one in (person, offer)
    )
    if is_person != is_offer:
        return is_person
    question = _("Is {name} the person whom you mean, and not your offer?", name=person["name"])
    if session.can_ask:
        return click.confirm(question)
    raise UsageError(
        question,
        "\n".join(
            session.line(f"{name} {one['id'][:8]}")
            for name, one in (("block" if step == "pause" else "unblock", person), (step, offer))
        ),
    )


def _found(session: Session, purpose: str, words: Sequence[str]) -> dict[str, Any] | None:
    try:
        answer = session.get("/v1/which", **{"for": purpose}, words=" ".join(words))
    except LocalError as error:
        if error.exit_code == Exit.REFUSED:
            return None
        raise
    found: dict[str, Any] = answer["found"][0]
    return found


# config: read, change and check the settings in config.toml.

config_command = CommandGroup("config", help="Read and change your settings, the file config.toml.")
config_command.examples = ("passby config set currency GBP",)


@config_command.add("get", "passby config get", "passby config get listen")
@click.argument("key", required=False)
def config_get(session: Session, *, key: str | None) -> None:
    """Show one setting, or all of them."""
    from passby.node.home.config import KEYS, nearest, typed_value

    config = session.home.chosen()  # and not those that worked last
    if key is not None and key not in KEYS:
        raise UsageError(_("There is no setting {key!r}.", key=key), nearest(key))
    values = {name: getattr(config, name) for name in ([key] if key else KEYS)}
    session.out(
        values,
        lambda: (
            [typed_value(value) for value in values.values()]
            if key
            else formatting.facts(
                [(name, typed_value(value) or "-") for name, value in values.items()]
            )
        ),
    )


@config_command.add(
    "set", "passby config set currency GBP", "passby config set listen /ip4/0.0.0.0/tcp/4412"
)
@click.argument("key")
@click.argument("value")
def config_set(session: Session, *, key: str, value: str) -> None:
    """Change one setting.

    Separate several values with commas; `none` removes the setting.
    """
    from passby.node.home.config import AT_ONCE, typed_value

    home = session.home
    change(session, key, value)
    if key in AT_ONCE and home.daemon_pid() is not None:
        with suppress(LocalError):  # it starts or stops just now, and reads the file then
            session.post("/v1/settings", {"key": key, "value": value})
    session.out(
        {key: getattr(home.config(), key)},
        lambda: [
            _(
                "{key} is {value} now.",
                key=key,
                value=typed_value(getattr(home.config(), key)) or _("not set"),
            )
        ],
    )
    if home.daemon_pid() is not None and key not in AT_ONCE:
        restart = _("{stop}, then {start}", stop=session.line("down"), start=session.line("up"))
        session.note(_("  Your node uses it from its next start on: {restart}", restart=restart))


# A number below 0 is a wrong value, and no option.
config_set.context_settings["ignore_unknown_options"] = True


@config_command.add("path", "passby config path")
def config_path(session: Session) -> None:
    """Show where config.toml is."""
    path = str(session.home.config_path)
    session.out({"path": path}, lambda: [path])


@config_command.add("check", "passby config check")
def config_check(session: Session) -> None:
    """Check config.toml for mistakes.

    The exit code is 78 if there is one, and 0 if there is none.
    """
    from passby.node.home.config import load

    path = session.home.config_path
    load(path, strict=True)
    session.out({"ok": True, "path": str(path)}, lambda: [_("{path} is in order.", path=path)])
