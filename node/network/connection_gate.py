"""The connection gate, which decides who may connect, based on peer scores, bans and blocks.

Protocol violations lower a peer's score and lead to automatic bans. Scores and bans are persisted,
or a banned peer could simply wait for a restart. Blocks are added by the user and last until the
user removes them.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from enum import Enum, auto
from pathlib import Path
from typing import Final

import msgspec
import trio

from passby.node import _wakeups
from passby.node.callbacks import Callbacks
from passby.node.clock import Clock, machine_clock
from passby.node.home.atomic_files import PrivateFile
from passby.node.network import _capacity
from passby.node.network.blocklist import Blocklist
from passby.node.network.counts import NetworkCounts
from passby.node.network.subnets import Address, is_private_address, owner_of, subnet_of
from passby.protocol.errors import LocalError
from passby.protocol.i18n import gettext as _

SCORE_CUT: Final = -100
"""Peer score at or below which a peer is disconnected and banned: about ten violations."""
BAN_FIRST_S: Final = 3600
"""Duration of a first ban in seconds, equal to the half-life of a peer score."""
BAN_MAX_S: Final = 7 * 24 * 3600
"""Maximum duration of a ban in seconds. By then, an IP address probably has a new owner."""
BAN_REMEMBERED_S: Final = 30 * 24 * 3600
"""Seconds after a ban ends during which the next ban of the same target lasts twice as long."""
BANS_MAX: Final = 2048
"""Maximum number of bans remembered. At the limit, the ban with the earliest end is dropped."""
SUBNET_BANS: Final = 3
"""Number of banned peers from one subnet at which the whole subnet is banned."""

SCORE_MUTE: Final = -50
"""Peer score at or below which a peer's gossip is ignored and its new connections are refused."""
SCORE_HALF_LIFE_S: Final = 3600
"""Half-life of a peer's penalty in seconds.

A disconnected peer may return after an hour. A bug in an honest node is fixed by then or not at
all.
"""
SCORE_KEPT_S: Final = 24 * 3600
"""Seconds after a peer's last violation at which its score may be forgotten.

By then, a score of -100 has decayed to almost zero.
"""
SCORES_MAX: Final = 4096
"""Maximum number of peer scores in memory. Those older than SCORE_KEPT_S are evicted first."""

SCORES_SAVED_MAX: Final = 512
"""Maximum number of peer scores saved to disk, worst first. They take about 50 kB."""
GATE_SAVED_EVERY_S: Final = 5
"""Minimum seconds between saves of scores and bans, so that a flood causes few disk writes."""
SUBNET_BANS_WITHIN_S: Final = 24 * 3600
"""Window in seconds within which peer bans count towards a ban of their subnet.

Three bad peers over several months would say nothing about the rest of a large subnet.
"""
KNOCK_PAUSE_S: Final = 10
"""Seconds for which an IP address is throttled after a refused peer made a handshake from it."""
KNOCKS_LET_IN: Final = 16
"""One in this many connections from a throttled IP address is allowed to make a handshake.

A handshake costs far more than closing the socket. Other peers may share the address, though, and
an attacker who keeps dialling must not lock them out.
"""
KNOCKS_MAX: Final = 1024
"""Maximum number of throttled IP addresses remembered. The oldest is evicted first."""

# Penalties escalate from a decaying score to a ban of the peer, and then of its subnet.
#
# Violations lower a peer's score, and reconnecting does not reset it. A peer whose score falls far
# enough is disconnected and banned, for longer each time. A ban applies to a peer id, and new ids
# are free, so a subnet is banned once SUBNET_BANS of its peers have been banned within a day. A
# private subnet is never banned as a whole, because honest devices share it with everything else on
# the LAN.


@dataclass(frozen=True, slots=True)
class Ban:
    """A temporary ban of a peer or a subnet.

    Attributes:
        whom: a peer id, or a subnet such as 192.0.2.0/24.
        count: the number of bans so far, including this one. Each doubles the duration.
        since_s: the start of the ban, on the caller's monotonic clock.
        until_s: the end of the ban, on the same clock.
        subnet: the banned peer's subnet. None if it is private or unknown, and for subnet bans.
    """

    whom: str
    count: int
    since_s: float
    until_s: float
    subnet: str | None = None


@dataclass(slots=True)
class Bans:
    """Active bans, and expired bans that make a repeat ban longer.

    All `now_s` arguments must come from the same monotonic clock.

    Attributes:
        is_spared: returns whether an address is exempt from subnet bans.
    """

    is_spared: Callable[[Address], bool] = is_private_address
    _held: dict[str, Ban] = field(default_factory=dict)

    def ban(self, peer: str, address: Address | None, now_s: float) -> list[Ban]:
        """Ban a peer, and also its subnet once SUBNET_BANS peers in it have been banned.

        Returns the new bans.
        """
        spared = address is None or self.is_spared(address)
        subnet = None if address is None or spared else str(subnet_of(address))
        new_bans = [self._add(peer, subnet, now_s)]
        if subnet is not None and self._recent_bans_in(subnet, now_s) >= SUBNET_BANS:
            new_bans.append(self._add(subnet, None, now_s))
        return new_bans

    def _recent_bans_in(self, subnet: str, now_s: float) -> int:
        previous = self._held.get(subnet)
        # Count only peer bans that started after the subnet's last ban ended.
        since_s = max(now_s - SUBNET_BANS_WITHIN_S, previous.until_s if previous else float("-inf"))
        if previous is not None and now_s < previous.until_s:
            return 0
        return sum(ban.subnet == subnet and ban.since_s >= since_s for ban in self._held.values())

    def _add(self, target_name: str, subnet: str | None, now_s: float) -> Ban:
        previous = self._held.pop(target_name, None)
        recent = previous is not None and now_s - previous.until_s < BAN_REMEMBERED_S
        count = previous.count + 1 if previous is not None and recent else 1
        while len(self._held) >= BANS_MAX:
            # Drop the ban with the earliest end, which is an expired one if there is any.
            del self._held[min(self._held, key=lambda target: self._held[target].until_s)]
        duration_s = min(BAN_MAX_S, BAN_FIRST_S * 2 ** min(count - 1, 16))
        ban = self._held[target_name] = Ban(target_name, count, now_s, now_s + duration_s, subnet)
        return ban

    def until_s(self, peer: str | None, address: Address | None, now_s: float) -> float | None:
        """Return when the active bans on a peer or its subnet end, or None if there are none."""
        targets = [] if peer is None else [peer]
        if address is not None and not self.is_spared(address):
            targets.append(str(subnet_of(address)))
        end_times = [self._held[target].until_s for target in targets if target in self._held]
        return max((end for end in end_times if end > now_s), default=None)

    def lift(self, whom: str) -> bool:
        """Remove the ban of a peer or subnet and its history. Returns False if there was none.

        Lifting a subnet's ban also lifts the bans of the peers in that subnet.
        """
        if self._held.pop(whom, None) is None:
            return False
        for peer in [ban.whom for ban in self._held.values() if ban.subnet == whom]:
            del self._held[peer]
        return True

    def in_force(self, now_s: float) -> list[Ban]:
        """Return the active bans, oldest first."""
        return [ban for ban in self._held.values() if ban.until_s > now_s]

    def __iter__(self) -> Iterator[Ban]:
        return iter(list(self._held.values()))

    def restore(self, bans: Iterable[Ban]) -> None:
        """Load bans that were saved before a restart, up to BANS_MAX."""
        for ban in bans:
            if len(self._held) < BANS_MAX:
                self._held[ban.whom] = ban


@dataclass(slots=True)
class _ScoreRecord:
    score: float
    at_s: float


@dataclass(slots=True)
class PeerScores:
    """Peer scores, which violations lower and which decay to 0 with SCORE_HALF_LIFE_S.

    Scores survive disconnects, or a peer could clear its score by reconnecting. All `now_s`
    arguments must come from the same monotonic clock.
    """

    _faults: dict[str, _ScoreRecord] = field(default_factory=dict)

    def score(self, peer: str, now_s: float) -> float:
        """Return the peer's current score, which is 0 for a well-behaved peer and else negative."""
        record = self._faults.get(peer)
        if record is None:
            return 0.0
        elapsed_s = max(0.0, now_s - record.at_s)
        return float(record.score * 0.5 ** (elapsed_s / SCORE_HALF_LIFE_S))

    def penalise(self, peer: str, amount: float, now_s: float) -> float:
        """Subtract `amount` from the peer's score and return the new score."""
        score = self.score(peer, now_s) - amount
        self._faults.pop(peer, None)
        if len(self._faults) >= SCORES_MAX:
            self._evict(now_s)
        self._faults[peer] = _ScoreRecord(score, now_s)
        return score

    def is_muted(self, peer: str, now_s: float) -> bool:
        """Return whether the peer's score is so low that its gossip and dials are refused."""
        return self.score(peer, now_s) <= SCORE_MUTE

    def forgive(self, peer: str) -> bool:
        """Reset the peer's score to 0. Returns False if it had no recorded violations."""
        return self._faults.pop(peer, None) is not None

    def restore(self, peer: str, score: float, at_s: float) -> None:
        """Load a saved score, which had the value `score` at the time `at_s`."""
        if len(self._faults) < SCORES_MAX:
            self._faults[peer] = _ScoreRecord(min(score, 0.0), at_s)

    def worst(self, most: int, now_s: float) -> list[tuple[str, float]]:
        """Return up to `most` (peer, current score) pairs, lowest score first."""
        scores = [(peer, self.score(peer, now_s)) for peer in self._faults]
        return sorted(scores, key=lambda pair: pair[1])[:most]

    def _evict(self, now_s: float) -> None:
        stale = [
            peer_id
            for peer_id, record in self._faults.items()
            if now_s - record.at_s > SCORE_KEPT_S
        ]
        # The dict is ordered by last violation. If no score is stale, evict the oldest.
        for peer in stale or [next(iter(self._faults))]:
            del self._faults[peer]


log = logging.getLogger("passby.net")


class GateRefusal(Enum):
    """The reason why the connection gate refuses a peer or IP address."""

    BLOCKED = auto()
    BANNED = auto()
    MUTED = auto()

    @property
    def said(self) -> str:
        """The explanation for the user, worded to follow the peer id in an error message."""
        match self:
            case GateRefusal.BLOCKED:
                return "is blocked. To unblock them, run `passby neighbour unblock WHO`."
            case GateRefusal.BANNED:
                return (
                    "is banned for protocol violations. To lift the ban, run"
                    " `passby neighbour unban WHO`."
                )
            case GateRefusal.MUTED:
                return "is banned for protocol violations. Try again in an hour."

    def error(self, peer: str) -> LocalError:
        """Return the translated error for a refused dial to `peer`.

        Commands go in the hint, which the web app leaves out.
        """
        if self is GateRefusal.BLOCKED:
            return LocalError(
                "You have blocked this neighbour or their address.",
                "To unblock them, run `passby neighbour unblock WHO`.",
            )
        message = _("{peer} is banned for protocol violations.", peer=peer)
        if self is GateRefusal.MUTED:
            return LocalError(message, "Try again in an hour.")
        return LocalError(message, "To lift the ban, run `passby neighbour unban WHO`.")


class _SavedScore(msgspec.Struct, frozen=True):
    peer: str
    score: float
    at_ms: int


class _SavedBan(msgspec.Struct, frozen=True):
    whom: str
    count: int
    since_ms: int
    until_ms: int
    subnet: str | None = None


class _SavedGate(msgspec.Struct, frozen=True):
    scores: tuple[_SavedScore, ...] = ()
    bans: tuple[_SavedBan, ...] = ()


@dataclass(slots=True)
class _Throttle:
    """The throttling state of an IP address from which a banned or blocked peer has dialled."""

    until_s: float
    dials: int
    """Number of inbound connections from the address while it was throttled."""


class Gate:
    """Decides which peers and IP addresses may connect, and penalises protocol violations.

    Args:
        path: the file in which scores and bans are saved, or None to keep them in memory.
        blocked: the user's blocklist. Empty by default.
        clock: wall-clock time, used to carry scores and bans across a restart.
    """

    def __init__(
        self,
        path: Path | None = None,
        blocked: Blocklist | None = None,
        clock: Clock = machine_clock,
    ) -> None:
        self.standing = PeerScores()
        self.bans = Bans()
        self.counts = NetworkCounts()
        """Counters for the metrics endpoint, shared by everything that uses this network."""
        self.blocked = blocked or Blocklist()
        self.avoided: frozenset[str] = frozenset()
        """The peers that this node does not dial by itself. They may still dial in."""
        self.capacity = _capacity.Capacity()
        self.tunnel_peers: set[str] = set()
        """The other ends of this node's tunnels. They are never evicted, and never penalised for
        opening too many streams, because any visitor can make them do that."""
        self._clock = clock
        self._file: PrivateFile[_SavedGate] = PrivateFile(path, _SavedGate, _SavedGate())
        self._anchors: frozenset[str] = frozenset()
        self._dirty = trio.Event()
        self._changes = _wakeups.NetworkChanges()
        self.on_shut = Callbacks[Callable[[], None]]()
        """Callbacks to run after a new ban or a blocklist change, to drop refused peers."""
        self.on_opened = Callbacks[Callable[[], None]]()
        """Callbacks to run when the user lifts a ban or removes a block."""
        self._knocked: dict[str, _Throttle] = {}
        """Throttled sources, keyed by IPv4 address or IPv6 subnet."""
        self.blocked.on_changed(self._notify_shut)
        self.blocked.on_removed(self._notify_opened)

    # --- queries -----------------------------------------------------------------------

    def refuses(self, peer: str | None, address: Address | None) -> GateRefusal | None:
        """Return why a peer or IP address may not connect, or None if it may.

        Args:
            peer: the peer id, or None before the handshake has revealed it.
            address: the IP address, or None if it is unknown.
        """
        now_s = trio.current_time()
        if address is not None and self.blocked.has_address(address):
            return GateRefusal.BLOCKED
        if peer is not None and self.blocked.has_peer(peer):
            return GateRefusal.BLOCKED
        if peer in self._anchors:
            # Subnet bans do not apply to anchors.
            address = None
        if self.bans.until_s(peer, address, now_s) is not None:
            return GateRefusal.BANNED
        if peer is not None and self.standing.is_muted(peer, now_s):
            return GateRefusal.MUTED
        return None

    def avoids(self, address: str) -> bool:
        """Return whether a multiaddr leads to an avoided peer, or through one as a relay."""
        return not self.avoided.isdisjoint(address.split("/"))

    def lets_in(self, address: Address) -> bool:
        """Return whether an inbound connection from this address may start a handshake.

        Call this once per connection, because it counts connections from throttled addresses.
        """
        if self.refuses(None, address) is not None:
            return False
        throttle = self._knocked.get(owner_of(str(address)))
        if throttle is None or trio.current_time() >= throttle.until_s:
            return True
        throttle.dials += 1
        return throttle.dials % KNOCKS_LET_IN == 0

    def turn_away(self, address: Address) -> None:
        """Throttle an address from which a banned or blocked peer has made a handshake.

        A peer's id is known only after the handshake, which costs far more than closing the socket,
        and the peer can redial without limit. Private and loopback addresses are not throttled,
        because there the user knows which device to block.
        """
        if self.bans.is_spared(address):
            return
        owner = owner_of(str(address))
        previous = self._knocked.pop(owner, None)
        while len(self._knocked) >= KNOCKS_MAX:
            del self._knocked[next(iter(self._knocked))]
        dials = previous.dials if previous is not None else 0
        self._knocked[owner] = _Throttle(trio.current_time() + KNOCK_PAUSE_S, dials)

    def is_muted(self, peer: str) -> bool:
        """Return whether a peer's gossip is ignored because of its low score."""
        return self.standing.is_muted(peer, trio.current_time())

    # --- updates -----------------------------------------------------------------------

    def penalise(self, peer: str, amount: float, address: Address | None) -> bool:
        """Subtract `amount` from a peer's score, and return whether to disconnect the peer.

        A peer whose score falls to SCORE_CUT is also banned, unless it is an anchor (a
        long-standing peer). An anchor is refused only because of its score, which recovers within
        about an hour.
        """
        now_s = trio.current_time()
        previous_score = self.standing.score(peer, now_s)
        score = self.standing.penalise(peer, amount, now_s)
        self._dirty.set()
        if score > SCORE_CUT:
            return False
        # Messages that were in flight at the disconnect must not cause a second ban.
        if previous_score > SCORE_CUT and peer not in self._anchors:
            for ban in self.bans.ban(peer, address, now_s):
                self.counts.bans += 1
                log.warning(
                    "banned %s for %.0f h after repeated protocol violations",
                    ban.whom,
                    (ban.until_s - ban.since_s) / 3600,
                    extra={"kind": "banned", "peer": peer, "address": address and str(address)},
                )
            self._notify_shut()
        return True

    @property
    def anchors(self) -> frozenset[str]:
        """The long-standing peers that are exempt from new bans, as last set with `anchor`."""
        return self._anchors

    def anchor(self, peers: Iterable[str]) -> None:
        """Replace the set of anchors: long-standing peers that are exempt from new bans."""
        self._anchors = frozenset(peers)

    def lift(self, whom: str) -> bool:
        """Lift the ban of a peer or subnet, and reset the scores of the affected peers.

        Returns False if there was neither a ban nor a score.
        """
        peers = [ban.whom for ban in self.bans if ban.subnet == whom]
        lifted = self.bans.lift(whom)
        forgiven = [self.standing.forgive(peer) for peer in (whom, *peers)]
        if lifted or any(forgiven):
            self._dirty.set()
            self._notify_opened()
        return lifted or any(forgiven)

    def _notify_shut(self) -> None:
        for callback in self.on_shut:
            callback()

    def _notify_opened(self) -> None:
        self._knocked.clear()
        for callback in self.on_opened:
            callback()

    # --- persistence -------------------------------------------------------------------

    def restore(self) -> None:
        """Load the saved scores and bans. Call this once, from within trio."""
        now_s, now_ms = trio.current_time(), self._clock()
        saved = self._file.read()
        for score in saved.scores:
            age_s = (now_ms - score.at_ms) / 1000
            # If the clock was set back, the penalty must not last longer.
            if age_s <= SCORE_KEPT_S:
                self.standing.restore(score.peer, score.score, now_s - max(0.0, age_s))
        self.bans.restore(
            Ban(
                ban.whom,
                ban.count,
                now_s - (now_ms - ban.since_ms) / 1000,
                min(now_s + (ban.until_ms - now_ms) / 1000, now_s + BAN_MAX_S),
                ban.subnet,
            )
            for ban in saved.bans
            if now_ms - ban.until_ms < BAN_REMEMBERED_S * 1000
        )

    def save(self) -> None:
        """Write the worst peer scores and all bans to disk."""
        now_s, now_ms = trio.current_time(), self._clock()

        def at_ms(at_s: float) -> int:
            return now_ms + round((at_s - now_s) * 1000)

        self._file.write(
            _SavedGate(
                tuple(
                    _SavedScore(peer, score, now_ms)
                    for peer, score in self.standing.worst(SCORES_SAVED_MAX, now_s)
                ),
                tuple(
                    _SavedBan(
                        ban.whom, ban.count, at_ms(ban.since_s), at_ms(ban.until_s), ban.subnet
                    )
                    for ban in self.bans
                ),
            )
        )

    async def run(self) -> None:
        """Save changed scores and bans periodically, and once more when cancelled.

        A crash loses at most GATE_SAVED_EVERY_S seconds of changes.
        """
        try:
            while True:
                await self._dirty.wait()
                await trio.sleep(GATE_SAVED_EVERY_S)
                self._dirty = trio.Event()
                self._try_save()
        finally:
            if self._dirty.is_set():
                self._try_save()

    def _try_save(self) -> None:
        try:
            self.save()
        except LocalError as error:
            log.warning("could not save peer scores and bans: %s", error)

    # Deprecated alias.
    blame = penalise
