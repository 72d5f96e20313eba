"""API routes for connected peers, temporary bans and the user's block list."""

from __future__ import annotations

import re
from typing import Annotated, Final

import trio
from msgspec import Meta

from passby.node.api.people import PeopleApi, keeps_out, router_words, what_helps
from passby.node.api.routing import ApiComponent
from passby.node.feature import route
from passby.node.network.blocklist import Block, BlockKind
from passby.node.network.reachability import ReachResult
from passby.node.network.subnets import read_ip, read_subnet, subnet_of
from passby.node.parsing.json_value import Json
from passby.node.parsing.times import show_span
from passby.node.participant import Participant
from passby.protocol.errors import RefusedError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.keys import KEY_BYTES
from passby.protocol.text_folding import folded

REACH_ALL_S: Final = 8
"""Timeout in seconds for the whole reachability check, during which `passby doctor` waits."""


_NAMED_MAX = 3
"""Maximum number of unreachable people named in the summary. `passby peers` lists them all."""
_AWAY_MS = 24 * 3600 * 1000
"""Time for which a person must be unreachable to be reported while other peers are connected.

A shorter absence may just mean that their computer is asleep.
"""


def missed_people(node: Participant) -> list[Json]:
    """Return the contacts whose nodes we have failed to reconnect to, most recently seen first.

    Contacts are people whom the user vouches for, follows or trades with.
    """
    found: list[Json] = []
    for one in node.reconnector.missed():
        author = bytes.fromhex(one.author)
        if node.circle.is_near(author) or node.circle.is_bound_to(author):
            found.append(
                {
                    "peer_id": one.peer,
                    "author": one.author,
                    "name": node.names.of(author) or one.author[:8],
                    "since_ms": one.seen_ms,
                }
            )
    return found


def missed_words(node: Participant) -> str:
    """Return a message that names unreachable contacts and gives advice, or "" if there are none."""
    is_alone, now_ms = not node.network.connected_since(), node.clock()
    people = [
        _("{name} for {span}", name=one["name"], span=show_span(now_ms - one["since_ms"]))
        for one in missed_people(node)
        if is_alone or now_ms - one["since_ms"] >= _AWAY_MS
    ]
    if not people:
        return ""
    return _(
        "Away: {people}. Perhaps their computers are off: your node goes on looking. Who has moved"
        " comes back by a new invite, from either side: `passby invite`",
        people=", ".join(people[:_NAMED_MAX]),
    )


_PEER_ID: Final = re.compile(r"(12D3Koo|Qm)[1-9A-HJ-NP-Za-km-z]{39,50}", re.ASCII)
_LOOKS_LIKE_AN_ADDRESS: Final = re.compile(r"[0-9]{1,3}(\.[0-9]{1,3}){3}(/[0-9]*)?", re.ASCII)
_BROADEST_V4: Final = 8
_BROADEST_V6: Final = 16
"""Shortest IPv6 prefix, in bits, that can be blocked. A wider subnet is probably a typo."""
_BEGINNING_MIN: Final = 4
"""Minimum number of characters in an ID prefix that selects a block list entry."""


_Who = Annotated[str, Meta(max_length=128)]


class NeighboursApi(ApiComponent):
    """Routes for connected peers, temporary bans and the user's block list."""

    def __init__(self, participant: Participant, people: PeopleApi) -> None:
        super().__init__(participant)
        self._people = people

    @route("GET /v1/peers")
    def peers(self) -> Json:
        """Return the connected peers with their sync status, unreachable contacts, and bans."""
        node = self._node
        now_s, now_ms = trio.current_time(), node.clock()
        synced = node.replication.synced_peers
        shown = []
        for peer, found in sorted(node.network.peers().items()):
            author = node.peer_identities.of(peer)
            shown.append(
                {
                    "peer_id": peer,
                    "author": None if author is None else author.hex(),
                    "name": None if author is None else node.names.of(author),
                    "anchor": peer in node.network.gate.anchors,
                    "addresses": list(found.addresses),
                    "direction": "out" if found.outbound else "in",
                    "since_ms": now_ms - round((now_s - found.since_s) * 1000),
                    "rtt_ms": found.rtt_ms,
                    "score": found.score,
                    "synced": synced.get(peer, False),
                    "chains_behind": node.replication.behind(peer),
                }
            )
        bans = [
            {
                "whom": ban.whom,
                "kind": "peer" if read_subnet(ban.whom) is None else "subnet",
                "subnet": ban.subnet,
                "times": ban.count,
                "until_ms": now_ms + round((ban.until_s - now_s) * 1000),
            }
            for ban in node.network.gate.bans.in_force(now_s)
        ]
        return {"peers": shown, "missed": missed_people(node), "bans": bans}

    @route("POST /v1/bans/lift")
    def unban(self, whom: _Who) -> Json:
        """Lift the ban on a subnet, or on a peer given by its peer ID or a unique prefix."""
        gate = self._node.network.gate
        subnet = read_subnet(whom)
        wanted = whom.strip() if subnet is None else str(subnet)
        names = {ban.whom for ban in gate.bans.in_force(trio.current_time())}
        close = [name for name in names if name == wanted] or [
            name for name in names if len(wanted) >= len("12D3Koo") and name.startswith(wanted)
        ]
        if len(close) > 1:
            raise RefusedError(
                _("{number} banned peers have an id that begins so.", number=len(close)),
                "Give more of it.",
            )
        found = close[0] if close else wanted
        if not gate.lift(found):
            raise RefusedError("Nobody of that name is banned.", "`passby peers` shows who is.")
        return {"whom": found}

    async def reach(self) -> tuple[bool, str, str]:
        """Check whether the node is reachable from the internet: `(ok, detail, repair hint)`.

        Asks peers outside the LAN to dial back, which takes several seconds. A node that is
        reachable through a relay passes the check.
        """
        with trio.move_on_after(REACH_ALL_S):
            await self._node.reachability.ask()
        found = self._node.reachability.found
        ok, detail = True, _("nobody has looked yet")
        if found is not None:
            ok, detail = _reach(found, is_connected=bool(self._node.network.connected_since()))
        through = [text for text in self._node.network.addresses() if "/p2p-circuit/" in text]
        ports = self._node.router_ports
        if found is None or not found.reached:
            if words := router_words(ports):
                detail = f"{detail}; {words}"
            ok = ok and not keeps_out(ports)
        if not ok and through:
            ok, detail = True, _("{detail}; neighbours reach it through a relay", detail=detail)
        return ok, detail, what_helps(self._node, found.port if found else 0)

    # --- blocking ----------------------------------------------------------------------

    @route("GET /v1/blocked")
    def blocked(self) -> Json:
        """Return the user's block list, in the order in which the entries were added."""
        return {"blocked": [_shown(block) for block in self._node.network.gate.blocked.all()]}

    @route("POST /v1/blocked")
    def change(self, who: _Who, *, device: bool = False, blocks: bool = True) -> Json:
        """Block `who`, or unblock them if `blocks` is false. See `block` for the parameters."""
        return self.block(who, device=device) if blocks else self.unblock(who)

    def block(self, who: str, *, device: bool) -> Json:
        """Block a person, device, peer or subnet, so that the node rejects their data.

        The response reports any remaining ties: whether the user vouches for them, and whether they
        host the user's mailbox.

        Args:
            who: a device key or name, a root key, a peer ID, an IP address, or a subnet such as
                192.0.2.0/24.
            device: block only the named device instead of all devices of its owner.
        """
        node = self._node
        kind, value = self._find(who, device=device)
        authors = [bytes.fromhex(value)] if kind == "author" else []
        if kind == "person":
            authors = [one.key for one in node.chains.reader.devices(bytes.fromhex(value))]
        name = next((found for author in authors if (found := node.names.of(author))), None)
        block = Block(kind, value, node.clock(), name and name[:120])
        mailbox = node.mailbox_client.named_by(node.chains.author)
        holder = None if mailbox is None else node.peer_identities.of(mailbox.peer)
        changed = node.network.gate.blocked.add(block)
        return {
            **_shown(block),
            "changed": changed,
            "vouched": [one.hex() for one in authors if one in node.circle.vouched_for()],
            "holds_mail": mailbox is not None and (mailbox.peer == value or holder in authors),
        }

    def unblock(self, who: str) -> Json:
        """Remove an entry from the block list and return it.

        Args:
            who: any value that `block` accepts, or the entry's name or value as listed by
                `blocked`.
        """
        found = self._blocked_as(who.strip())
        if len(found) != 1:
            name = who.strip()[:20]
            raise RefusedError(
                _(
                    "{number} of those you have blocked are called “{who}”.",
                    number=len(found),
                    who=name,
                )
                if found
                else _("You have blocked nobody called “{who}”.", who=name),
                "`passby block --list` shows whom you have blocked.",
            )
        self._node.network.gate.blocked.remove(found[0])
        return _shown(found[0])

    def _blocked_as(self, text: str) -> list[Block]:
        """Return the block list entries that match `text`.

        Tries an exact name or value first, then a prefix of a value, then the forms that `block`
        accepts.
        """
        subnet = read_subnet(text)
        wanted = folded(text if subnet is None else str(subnet))
        held = self._node.network.gate.blocked.all()
        exact = [
            block
            for block in held
            if wanted in [folded(name) for name in (block.value, block.name) if name]
        ]
        if exact:
            return exact
        begun = [block for block in held if block.value.lower().startswith(wanted)]
        if begun and len(wanted) >= _BEGINNING_MIN:
            return begun
        try:
            meant = self._find(text, device=False)
        except (RefusedError, UsageError):
            return []
        return [block for block in held if (block.kind, block.value) == meant]

    def _find(self, who: str, *, device: bool) -> tuple[BlockKind, str]:
        text, node = who.strip(), self._node
        subnet, address = read_subnet(text), read_ip(text)
        if address is not None:
            subnet = read_subnet(f"{address}/{address.max_prefixlen}")
        if subnet is not None:
            if subnet.prefixlen < (_BROADEST_V4 if subnet.version == 4 else _BROADEST_V6):
                raise UsageError(
                    _("{subnet} is far too many addresses.", subnet=subnet),
                    _(
                        "Block a smaller one, as in: passby block {subnet_of}",
                        subnet_of=subnet_of(subnet[0]),
                    ),
                )
            return "subnet", str(subnet)
        if _PEER_ID.fullmatch(text):
            if text == node.network.peer_id:
                raise UsageError("That is this node itself.")
            return "peer", text
        if len(text) == 2 * KEY_BYTES and (root := _hex(text)) is not None:
            if node.chains.reader.person_of(node.chains.author) == root:
                raise UsageError("That is you.", "`passby device seal` ends a lost device.")
            if node.chains.reader.devices(root):
                return "person", text.lower()
        if _LOOKS_LIKE_AN_ADDRESS.fullmatch(text):
            raise UsageError(
                _("{text!r} is no address and no subnet.", text=text),
                "They look like 192.0.2.7 and 192.0.2.0/24.",
            )
        author = self._people.author(text)
        if author in node.circle.own:
            raise UsageError("That is you.", "`passby device seal` ends a lost device.")
        person = node.chains.reader.person_of(author)
        if device or person == author:
            return "author", author.hex()
        return "person", person.hex()


def _reach(found: ReachResult, *, is_connected: bool) -> tuple[bool, str]:
    """Return whether a reachability result passes the check, and a description of the result."""
    if not found.port:
        return True, _("others cannot connect to this node: it is set to listen nowhere")
    if found.reached:
        return True, _(
            "strangers reach this node at {address}, port {port}",
            address=found.address,
            port=found.port,
        )
    if found.reached is False:
        return False, (
            _(
                "strangers see this node at {address}, but cannot reach port {port} there",
                address=found.address,
                port=found.port,
            )
        )
    if found.from_home:
        return (
            True,
            _(
                "unknown: all connected neighbours are in your own network; only one outside can"
                " tell"
            ),
        )
    if is_connected:
        return True, _("not known yet: your node goes on asking neighbours to try")
    return True, _("unknown: no neighbour could try; connect to one outside your own network")


def _hex(text: str) -> bytes | None:
    try:
        return bytes.fromhex(text)
    except ValueError:
        return None


def _shown(block: Block) -> Json:
    return {
        "kind": block.kind,
        "value": block.value,
        "name": block.name,
        "since_ms": block.since_ms,
    }
