"""API routes for using and running a mailbox, which stores messages for offline nodes."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Literal

from passby.node import _community
from passby.node.feature import NodeFeature, route
from passby.node.features.mailbox.responses import Mailboxes
from passby.protocol.errors import RefusedError
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import use_catalogue

if TYPE_CHECKING:
    from passby.node.api.service import Service
    from passby.node.participant import Participant


class MailboxFeature(NodeFeature):
    """Shows and configures this node's `MailboxClient` and `MailboxServer`."""

    def __init__(self, node: Service) -> None:
        from passby.node.features.mailbox._admission import Admission
        from passby.node.features.mailbox.client import MailboxClient
        from passby.node.features.mailbox.server import MailboxServer

        self._node, self._people = node.participant, node.people
        self._client, self.server = self._node.part(MailboxClient), self._node.part(MailboxServer)
        self._admission = self._node.part(Admission)
        self._notices, self._language = node.notices, node.spoken
        node.health.checks["mailbox"] = self.check
        self._client.on_moved(self._notify_moved)

    @staticmethod
    def take_part(node: Participant) -> None:
        from passby.node.features.mailbox._admission import Admission
        from passby.node.features.mailbox._enrolment import Enrolment
        from passby.node.features.mailbox._holders import Holders
        from passby.node.features.mailbox._push import Pusher
        from passby.node.features.mailbox.client import MailboxClient
        from passby.node.features.mailbox.server import MailboxServer
        from passby.node.messages._peer_prekeys import PeerPrekeys

        network, chains, private = node.network, node.chains, node.private
        admission = Admission(node)
        node.add("_mail_admission", admission)
        server = MailboxServer(
            network,
            chains,
            node.clock,
            node.web_of_trust.has,
            private.mail_path,
            private.served_path,
            _admission=admission,
            _partners=node.part(_community.Community),
        )
        server.addresses, node.holds_for = node.addresses, server.holds_for
        node.add("mailbox_server", server, Pusher(node, server.room).run)
        client = MailboxClient(
            network,
            chains,
            node.trade_encryption,
            node.joining,
            node.identity.key,
            node.messenger,
            _keys=node.part(PeerPrekeys),
        )
        node.messenger.post = holders = Holders(node, client.post)
        node.add("mailbox_client", client, client.run, holders.run, Enrolment(node, client).run)

    @route("GET /v1/mailbox")
    async def show(self) -> Mailboxes:
        """Show which node stores your messages, and whose messages your node stores."""
        return self._status()

    @route("POST /v1/mailbox/use")
    async def use(self, at: str = "") -> Mailboxes:
        """Choose the node that stores your messages while you are offline.

        Args:
            at: An invite link, a multiaddr, or the name or peer id of a connected peer. With an
                empty value, you stop using a mailbox.

        Raises:
            RefusedError: that node is unreachable or does not run a mailbox for this device.
        """
        if at:
            await self._client.use(self._resolve_peer(at.strip()))
        else:
            await self._client.leave()
        return self._status()

    @route("POST /v1/mailbox/serve")
    async def serve(
        self, whom: Literal["nobody", "vouched"] = "vouched", author: str | None = None
    ) -> Mailboxes:
        """Choose the people whose messages your node stores while they are offline.

        Args:
            whom: `vouched` serves everyone in your web of trust. `nobody` stops serving, and also
                stops holding messages for community members and other neighbours.
            author: The key or name of a person to serve in addition. `whom` is then ignored.

        Raises:
            RefusedError: `author` is unknown or ambiguous, or too many devices are served.
        """
        from passby.node.home._state.transactions import atomic
        from passby.node.messages.retention_limits import MAIL_OWNERS_MAX

        server = self.server
        if author is None:
            with atomic():
                self._admission.turn(on=whom == "vouched")
                server.serve_all(on=whom == "vouched")
        elif not server.serve_also(self._people.author(author)):
            raise RefusedError(
                _(
                    "A node can host mailboxes for at most {mail_owners_max} devices.",
                    mail_owners_max=MAIL_OWNERS_MAX * self._node.part(_community.Community).scale,
                )
            )
        return self._status()

    def _status(self) -> Mailboxes:
        from passby.node.api.limits import API_LIST_MAX

        node, server = self._node, self.server
        mailbox, state = self._client.named_by(node.chains.author), self._client.fetched
        message_counts, byte_counts = Counter[bytes](), Counter[bytes]()
        for mail in server.room.all():
            message_counts[mail.owner] += 1
            byte_counts[mail.owner] += mail.size
        owners = list(dict.fromkeys((*map(bytes.fromhex, server.served.authors), *message_counts)))
        return {
            "uses": None
            if mailbox is None
            else {
                "peer": mailbox.peer,
                "addresses": list(mailbox.at),
                "connected": state.connected,
                "fetched": state.messages,
                "note": state.said,
            },
            "serves": server.served.whom,
            "serves_members": self._admission.is_open(),
            "holds_for_neighbours": bool(self._admission.availability()),
            "held": [
                {
                    "author": owner.hex(),
                    "name": node.names.of(owner),
                    "messages": message_counts[owner],
                    "bytes": byte_counts[owner],
                    "served": server.holds_for(owner) or self._admission.is_member(owner),
                }
                for owner in owners[:API_LIST_MAX]
            ],
        }

    def _resolve_peer(self, text: str) -> str:
        node = self._node
        matches = [
            peer
            for peer in node.network.peers()
            if (author := node.peer_identities.of(peer)) is not None
            and node.names.of(author) == text
        ]
        return matches[0] if len(matches) == 1 else text

    def check(self) -> tuple[bool, str, str]:
        """Return the health check result for our mailbox: (ok, description, suggested fix)."""
        mailbox = self._status()["uses"]
        if mailbox is None:
            return True, _("none, so neighbours who are online hold your messages"), ""
        if mailbox["connected"]:
            return True, _("hosted by {peer}", peer=mailbox["peer"]), ""
        detail = _(
            "{peer} is unreachable. {note}", peer=mailbox["peer"], note=mailbox["note"]
        ).rstrip()
        return (
            False,
            detail,
            _(
                "Check that the mailbox node is running, or choose another: `passby"
                " community mailbox"
                " use PEER`."
            ),
        )

    def _notify_moved(self, old_peer: str, new_peer: str | None) -> None:
        """Notify the user that their mailbox has stopped serving them, and of any replacement."""
        from passby.node.notifications.notice_store import Notice, notice_id, shortened

        now_ms = self._node.clock()
        with use_catalogue(self._language):
            old_name, new_name = (self._peer_name(peer) for peer in (old_peer, new_peer))
            text = _("{who} no longer stores your messages while you're offline.", who=old_name)
            next_step = (
                _("{other} stores them now.", other=new_name)
                if new_peer
                else _(
                    "Choose another neighbour as your mailbox: `passby community mailbox use NAME`"
                )
            )
        notification_id = notice_id("mailbox", old_peer, new_peer or "", str(now_ms // 86_400_000))
        self._notices.add(
            Notice(notification_id, "mailbox", shortened(f"{text} {next_step}"), now_ms)
        )

    def _peer_name(self, peer: str | None) -> str:
        author = None if peer is None else self._node.peer_identities.of(peer)
        return _("Your mailbox") if author is None else self._node.names.shown(author)
