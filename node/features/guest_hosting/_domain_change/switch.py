"""Applies a new address for guests in the operator's node, however the setting was changed."""

from __future__ import annotations

import logging
import re
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Final

from passby.node.features.guest_hosting._domain_change.history import Address, AddressHistory
from passby.node.features.guest_hosting._domain_change.impact import address_change
from passby.node.features.guest_hosting._domain_change.responses import FormerAddress
from passby.node.home.config import Config
from passby.node.home.data_directory import Home
from passby.node.home.guest_address import certificate_path, validity_of
from passby.node.notifications.notice_store import Notice, notice_id, shortened
from passby.protocol.errors import LocalError, UsageError
from passby.protocol.i18n import use_catalogue

if TYPE_CHECKING:
    from passby.node.api.service import Service

log = logging.getLogger(__name__)
_ADDRESSES_MAX: Final = 4
"""The limit of the setting `public_addresses`."""
_DAY_MS: Final = 24 * 3_600_000


def follow_address(node: Service) -> None:
    """Record the address with which the node starts, and warn of this and any later change.

    Call this before the gateway starts, which reads the former addresses once.
    """
    history, current = AddressHistory(node.home), Address.of(node.settings)
    try:
        _notify(node, node.settings)
        if current is not None:
            # The link comes first, because a crash before `record` repeats both steps.
            for previous in history.configured()[:1]:
                _rename_in_community_link(node, previous.name, current.name)
            history.record(current)
    except LocalError as error:
        log.warning("could not record the guests' address: %s", error)
    node.on_settings.append(partial(_notify, node))


def _notify(node: Service, config: Config) -> None:
    with use_catalogue(node.spoken):
        change = address_change(node.home, config)
    if change and change["locked_out"]:
        now_ms = node.participant.clock()
        key = notice_id("address change", change["new_url"] or "", str(now_ms // _DAY_MS))
        text, command = shortened(change["warnings"][0]), "passby community host status"
        node.notices.add(Notice(key, "hosting", text, now_ms, link="/hosting", command=command))


def _rename_in_community_link(node: Service, old: str, new: str) -> None:
    addresses = node.settings.public_addresses
    pattern = re.compile(rf"(/(?:dns[46]?|sni)/){re.escape(old)}(?=/)", re.IGNORECASE)
    # The old name stays as far as there is room, because the new one may be mistyped.
    moved = (pattern.sub(rf"\g<1>{new}", address) for address in addresses)
    renamed = tuple(dict.fromkeys((*moved, *addresses)))[:_ADDRESSES_MAX]
    if old == new or renamed == addresses:
        return
    try:
        Home(node.home).change_setting("public_addresses", ",".join(renamed))
    except UsageError as error:  # the name is too long for a link
        log.warning("the community link still names %s: %s", old, error)
    else:
        node.heed_settings()


def former_addresses(operator: Path, config: Config) -> list[FormerAddress]:
    """Return the former addresses with the state of their certificates, newest first."""
    history, now = AddressHistory(operator), datetime.now(UTC)
    is_valid = {
        name: bool((valid := validity_of(certificate_path(operator, order))) and now < valid.ends)
        for name, order in history.former_domains(config).items()
    }
    return [
        {"url": address.origin, "certificate_valid": is_valid.get(address.host)}
        for address in history.former(config)
    ]
