"""Tells a guest, once, that their account exists only on this server."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from passby.node.features.guest_hosting._failover.files import CommunityFiles
from passby.node.notifications.notice_store import Notice, notice_id
from passby.node.storage._parties import set_up_at_ms
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from passby.node.api.service import Service

_FIRST_COPY_MS: Final = 120_000
"""Time in which a new guest's first backup is expected to reach another node."""


def update_backup_notice(node: Service) -> None:
    """Add the notification to a guest's node, or delete it for good once it no longer applies.

    It appears only in the list of notifications: not on Home, and not by push or email.
    """
    chains, files = node.participant.chains, CommunityFiles(node.home.parents[1])
    key, now_ms = notice_id("no second copy", chains.author), node.participant.clock()
    if files.guest(chains.author).is_safe or chains.author in chains.sealed:
        node.notices.delete(key)
    elif not files.partners() or now_ms - set_up_at_ms(chains) >= _FIRST_COPY_MS:
        text = _(
            "No other server has a current backup of your account. You can download your own in"
            " Settings."
        )
        node.notices.add(Notice(key, "reminder", text, now_ms, told=True))
