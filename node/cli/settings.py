"""The `config`, `name` and `move` commands, which manage settings."""

from __future__ import annotations

import sys
import time
from contextlib import suppress
from typing import TYPE_CHECKING, Final

import click

from passby.node.api import admin_endpoints
from passby.node.cli import formatting
from passby.node.cli.daemon import LOOK_EVERY_S
from passby.node.cli.discovery_consent import setting_notes
from passby.node.cli.framework import CommandGroup, Session, clean, command, command_hooks
from passby.node.cli.option_parsers import change
from passby.node.home import _setting_names
from passby.protocol.errors import LocalError, UsageError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from passby.node.home.config import Config

# `name`, `move`: change the display name or location, restarting the node if it is running.


AGAIN_WITHIN_S: Final = 60.0
"""Seconds to wait for the node to restart after a setting has changed.

A restart takes under a second on a fast machine, and longer with a large ledger.
"""


@command("name", "passby name Bobby")
@click.argument("words", nargs=-1, metavar="NAME")
def name_command(session: Session, *, words: tuple[str, ...]) -> None:
    """Change your name, as neighbours read it."""
    name = " ".join(words)
    if not name:
        raise UsageError("Enter your new name.", session.line("config set name Bobby"))
    change(session, "name", name)
    _take_up(session, "name", session.home.config().name)
    result = {"name": session.home.config().name}
    session.out(result, lambda: [_("Your name is now {name}.", name=clean(result["name"]))])


@command("move", "passby node move Zandvoort")
@click.argument("words", nargs=-1, metavar="PLACE")
def move_command(session: Session, *, words: tuple[str, ...]) -> None:
    """Change your home location, and move your offers with it."""
    from passby.geo.cells import centre_of, parse_cell
    from passby.geo.places.regions import full_name
    from passby.geo.places.reverse_geocode import nearest_place

    place = " ".join(words)
    if not place:
        raise UsageError("Enter your new location.", session.line("node move Zandvoort"))
    change(session, "cell", place)
    cell = session.home.config().cell
    _take_up(session, "cell", cell)
    nearest = nearest_place(centre_of(parse_cell(cell)))
    town = clean(formatting.place(cell) if nearest is None else full_name(nearest))
    session.out(
        {"cell": cell},
        lambda: [
            _("Your location is now in or near {place}. Your offers move with you.", place=town)
        ],
    )
    session.note(_("Routes move too if they start or end at “home”. Others stay as they are."))
    if pickup_address := session.home.config().place:
        session.note(
            _(
                "Your pickup address is still {address}. To change it: {command}",
                address=clean(pickup_address),
                command=session.line('config set pickup_address "ADDRESS"'),
            )
        )


def _take_up(session: Session, key: str, value: str) -> None:
    """Restart the node, if it is running, and wait until its status shows `value` for `key`.

    Raises:
        LocalError: the node did not report the new value within `AGAIN_WITHIN_S`.
    """
    if session.home.daemon_pid() is None:
        return
    admin_endpoints.restart(session)
    # The API socket disappears during the restart, so poll instead of waiting for an event.
    deadline = time.monotonic() + AGAIN_WITHIN_S
    has_restarted = False
    while time.monotonic() < deadline:
        with suppress(LocalError):
            status = admin_endpoints.get_status(session)
            has_restarted = status.get(key) == value
            # Until the node has reloaded its listings, it would not find the user's offers.
            if has_restarted and status["is_read"]:
                return
        time.sleep(LOOK_EVERY_S)
    if has_restarted:
        return  # restarted, but incoming data keeps the listings from finishing loading
    raise LocalError(
        "Your node is not responding yet.",
        _("Wait a moment, then run: {command}", command=session.line("status")),
    )


# `config`: read, change and validate the settings in config.toml.

config_command = CommandGroup("config", help="View and change your settings (config.toml).")
config_command.examples = ("passby config set currency GBP",)


def _complete_key(_ctx: click.Context, _parameter: click.Parameter, prefix: str) -> list[str]:
    from passby.node.home.config import KEYS

    return [name for name in map(_setting_names.name_of, KEYS) if name.startswith(prefix)]


@config_command.add("get", "passby config get", "passby config get listen")
@click.argument("key", required=False, shell_complete=_complete_key)
def config_get(session: Session, *, key: str | None) -> None:
    """Show one setting, or all of them."""
    from passby.node.home.config import KEYS, shown_value

    config = session.home.chosen()  # not the fallback to the last working settings
    if key is not None:
        session.out({key: _value(config, key)}, lambda: [_value_text(config, key)])
        return
    names = map(_setting_names.name_of, KEYS)
    session.out(
        {field: shown_value(config, field) for field in KEYS},
        lambda: formatting.facts([(name, _value_text(config, name) or "-") for name in names]),
    )


def _field(key: str) -> str:
    """Return the field of `Config` for a typed key. Raises `UsageError` if there is none."""
    from passby.node.home.config import KEYS, nearest

    if (field := _setting_names.field_of(key)) not in KEYS:
        raise UsageError(_("Unknown setting {key!r}.", key=key), nearest(key))
    return field


def _value(config: Config, key: str) -> object:
    """Return a setting's value in the spelling that goes with the name `key`."""
    from passby.node.home.config import shown_value

    field = _field(key)
    value = shown_value(config, field)
    return value if key == field else _setting_names.documented_value(field, value)


def _value_text(config: Config, key: str) -> str:
    from passby.node.home.config import typed_value

    return typed_value(_value(config, key))


@config_command.add(
    "set", "passby config set currency GBP", "passby config set listen /ip4/0.0.0.0/tcp/4412"
)
@click.argument("key", shell_complete=_complete_key)
@click.argument("value")
def config_set(session: Session, *, key: str, value: str) -> None:
    """Change one setting.

    Separate several values with commas; `none` removes the setting. For `ntfy_auth` and
    `smtp_password`, the value `-` reads the secret from standard input.
    """
    prompts = {"ntfy_auth": _("Access token or USER:PASSWORD"), "smtp_password": _("Password")}
    if key in prompts and value == "-":  # keeps the secret out of the shell's history
        value = (
            click.prompt(prompts[key], hide_input=True, err=True)
            if session.can_ask
            else sys.stdin.readline().rstrip("\r\n")
        )
    if key == "radius_m":
        from passby.node.cli.option_parsers import radius_option

        with suppress(UsageError):  # the setting's own validation reports it
            value = str(radius_option(value))
    _set(session, key, value)


def _set(session: Session, key: str, value: str) -> None:
    from passby.node.home.config import AT_ONCE

    home, field = session.home, _field(key)
    change(session, field, value)
    if field in AT_ONCE and home.daemon_pid() is not None:
        with suppress(LocalError):  # a starting or stopping node reads the file at startup
            admin_endpoints.change_setting(session, key=field, value=value)
    config = home.config()
    hooks = command_hooks("setting_warnings") if field.startswith(("guests", "certificate")) else ()
    for warning in (line for hook in hooks for line in hook(session)):
        session.note(warning)
    shown = _value_text(config, key) or _("not set")
    session.out(
        {key: _value(config, key)}, lambda: [_("{key} is now {value}.", key=key, value=shown)]
    )
    for note in setting_notes(session, field, config):
        session.note(f"  {note}")
    if home.daemon_pid() is not None and field not in AT_ONCE:
        restart = session.line("node restart")
        session.note(_("  Restart your node to apply this change: {restart}", restart=restart))


# Treat a negative number as an (invalid) value rather than as an option.
config_set.context_settings["ignore_unknown_options"] = True


@config_command.add("unset", "passby config unset ntfy")
@click.argument("key", shell_complete=_complete_key)
def _config_unset(session: Session, *, key: str) -> None:
    """Reset one setting to its default."""
    import msgspec

    from passby.node.home.config import Config, typed_value

    fields = {field.name: field for field in msgspec.structs.fields(Config)}
    field = fields[_field(key)]
    if field.required:
        raise UsageError(
            _("{key} has no default.", key=key), session.line(f"config set {key} VALUE")
        )
    _set(session, key, typed_value(field.default) or "none")


@config_command.add("path", "passby config path")
def config_path(session: Session) -> None:
    """Show the path of config.toml."""
    path = str(session.home.config_path)
    session.out({"path": path}, lambda: [path])


@config_command.add("check", "passby config check")
def config_check(session: Session) -> None:
    """Check config.toml for errors.

    The exit code is 78 if there are errors, and 0 otherwise.
    """
    from passby.node.home.config import load

    path = session.home.config_path
    load(path, strict=True)
    session.out({"ok": True, "path": str(path)}, lambda: [_("{path} is valid.", path=path)])
