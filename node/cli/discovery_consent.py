"""Asks for consent to public discovery during setup, and explains the setting when it changes."""

from __future__ import annotations

from typing import TYPE_CHECKING

import click

from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from passby.node.cli.framework import Session
    from passby.node.home.config import Config

public_discovery_option = click.option(
    "--public-discovery/--no-public-discovery",
    default=None,
    help="Let neighbours find you through the public IPFS network. Anyone can then learn your IP"
    " address and your area to about 250 km². Off unless you agree.",
)
discovery_server_option = click.option(
    "--discovery-server",
    "discovery_servers",
    multiple=True,
    metavar="MULTIADDR",
    help="A server for public discovery to use instead of the IPFS bootstrap nodes.",
)


def disclosure() -> list[str]:
    """Return the lines that accompany every offer to turn on public discovery."""
    return [
        _("Anyone can then learn your IP address and your area to about 250 km²."),
        _(
            "They can also see your name and your listings, which reveal your location more"
            " precisely."
        ),
    ]


def ask_public_discovery(
    session: Session, config: Config, *, flag: bool | None = None, yes: bool = False
) -> Config:
    """Return `config` with `public_discovery` set to the user's choice.

    The choice is `flag` if it was given, and otherwise the answer to a prompt. It is "off" if
    `yes` (the `--yes` option) is true or the session is not interactive.
    """
    from msgspec.structs import replace

    if flag is None and session.can_ask and not yes:
        click.echo(_("passby can find your neighbours through the public IPFS network."))
        click.echo("\n".join(disclosure()))
        click.echo(
            _(
                "If you say no, you can still connect through an invite or a community"
                " link. You can change this later."
            )
        )
        flag = click.confirm(_("Let neighbours find you?"), default=False)
    return replace(config, public_discovery=bool(flag))


def setting_notes(session: Session, key: str, config: Config) -> list[str]:
    """Return what the user should know after setting `key`. `config` has the new value."""
    turn_on = session.line("config set public_discovery true")
    if key == "public_discovery" and config.public_discovery:
        return [
            _("Neighbours can find you while your node is running."),
            *disclosure(),
            _("To check progress: {command}", command=session.line("status")),
        ]
    if key == "public_discovery":
        return [
            _("Records that your node has already published expire within 48 hours."),
            _(
                "Your current neighbours stay connected, and your listings still spread through"
                " them."
            ),
        ]
    if config.public_discovery or session.home.is_trip:
        return []
    if key == "dht" and config.dht:
        return [
            _("This is passby's own DHT, which works only once a neighbour is connected."),
            _("To find your first neighbour automatically: {command}", command=turn_on),
            *disclosure(),
        ]
    if key == "discovery_servers" and config.discovery_servers:
        return [_("Public discovery is off, so these servers are not contacted.")]
    return []
