"""The gate: who may connect. Scores, bans that follow from them, and whom the person has blocked.

Scores and bans outlive a restart, or whoever is banned would wait for one. Blocks are made by the
person, and last until the person ends them.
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

from passby.node.callbacks import Callbacks
from passby.node.clock import Clock, machine_clock
from passby.node.home.atomic_files import PrivateFile
from passby.node.network.blocklist import Blocklist
from passby.node.network.subnets import Address, is_at_home, owner_of, subnet_of
from passby.protocol.errors import LocalError

SCORE_CUT: Final = -100
"""Ten faults within the hour: the connection is closed."""
BAN_FIRST_S: Final = 3600
"""The first time off: as long as a score takes to heal by half."""
BAN_MAX_S: Final = 7 * 24 * 3600
"""The longest: an address has another owner by then."""
BAN_REMEMBERED_S: Final = 30 * 24 * 3600
"""A ban within so long after the last one lasts twice as long."""
BANS_MAX: Final = 2048
"""Bans remembered; of more the one that ends first goes."""
SUBNET_BANS: Final = 3
"""Different peers of one subnet that are banned before the subnet is."""

SCORE_MUTE: Final = -50
"""From here on a peer's gossip is ignored, and it is not let in again."""
SCORE_HALF_LIFE_S: Final = 3600
"""A cut peer may come back after an hour; an honest node's bug is mended by then or never."""
SCORE_KEPT_S: Final = 24 * 3600
"""After a day without a fault a score of -100 has healed to almost nothing, and is forgotten."""
SCORES_MAX: Final = 4096
"""Peers whose score is remembered, for SCORE_KEPT_S after the last fault."""

SCORES_SAVED_MAX: Final = 512
"""The worst scores, written down for the next start: 50 kB."""
GATE_SAVED_EVERY_S: Final = 5
"""A flood of faults is one small write each so often."""
SUBNET_BANS_WITHIN_S: Final = 24 * 3600
"""In that time: over months, three bad peers of a large subnet say nothing about the others."""
KNOCK_PAUSE_S: Final = 10
"""How long few are let in from where somebody who is kept out has just shaken hands."""
KNOCKS_LET_IN: Final = 16
"""Of so many who dial from there meanwhile one is let in. A handshake costs far more than hanging
up; but others may share the address, and must not be shut out by whoever dials without end."""
KNOCKS_MAX: Final = 1024
"""Addresses that such a pause is remembered for; the oldest goes first."""

# What breaking the rules costs a peer: a score that time heals, then a ban, then its subnet's.
#
# Faults lower a score; a disconnect does not heal it. Whoever falls low enough is disconnected and
# banned, longer each time. A ban is of a peer id, and ids are free: so when SUBNET_BANS different
# ids of one subnet were banned within a day, the subnet is. A home network is never banned as a
# whole: a neighbour's phone shares it with whatever else is in the house.


@dataclass(frozen=True, slots=True)
class Ban:
    """Who is kept out: a peer id, or a subnet as 192.0.2.0/24.

    Attributes:
        count: how many times so far; each doubles the time.
        until_s: its end, by the clock of whoever asks.
        subnet: where a banned peer was last seen; None for at home, and for a subnet.
    """

    whom: str
    count: int
    since_s: float
    until_s: float
    subnet: str | None = None


@dataclass(slots=True)
class Bans:
    """Bans in force, and former ones that make the next one longer. Any clock that runs on.

    Attributes:
        is_spared: whether an address never pays for who else is there.
    """

    is_spared: Callable[[Address], bool] = is_at_home
    _held: dict[str, Ban] = field(default_factory=dict)

    def ban(self, peer: str, address: Address | None, now_s: float) -> list[Ban]:
        """Ban a peer, and its subnet if that was one too many of it; return the new bans."""
        spared = address is None or self.is_spared(address)
        subnet = None if address is None or spared else str(subnet_of(address))
        made = [self._add(peer, subnet, now_s)]
        if subnet is not None and self._banned_of(subnet, now_s) >= SUBNET_BANS:
            made.append(self._add(subnet, None, now_s))
        return made

    def _banned_of(self, subnet: str, now_s: float) -> int:
        former = self._held.get(subnet)
        # After the end of a subnet's ban its peers are counted anew.
        since_s = max(now_s - SUBNET_BANS_WITHIN_S, former.until_s if former else float("-inf"))
        if former is not None and now_s < former.until_s:
            return 0
        return sum(ban.subnet == subnet and ban.since_s >= since_s for ban in self._held.values())

    def _add(self, whom: str, subnet: str | None, now_s: float) -> Ban:
        former = self._held.pop(whom, None)
        recent = former is not None and now_s - former.until_s < BAN_REMEMBERED_S
        count = former.count + 1 if former is not None and recent else 1
        while len(self._held) >= BANS_MAX:
            # Of those that are over the oldest goes, else the one that ends first.
            del self._held[min(self._held, key=lambda held: self._held[held].until_s)]
        length_s = min(BAN_MAX_S, BAN_FIRST_S * 2 ** min(count - 1, 16))
        ban = self._held[whom] = Ban(whom, count, now_s, now_s + length_s, subnet)
        return ban

    def until_s(self, peer: str | None, address: Address | None, now_s: float) -> float | None:
        """Return until when the peer, or whoever is at that address, is kept out; or None."""
        names = [] if peer is None else [peer]
        if address is not None and not self.is_spared(address):
            names.append(str(subnet_of(address)))
        ends = [self._held[name].until_s for name in names if name in self._held]
        return max((end for end in ends if end > now_s), default=None)

    def lift(self, whom: str) -> bool:
        """Forget a ban and those before it; False if there was none.

        With a subnet's go those of the peers that brought it.
        """
        if self._held.pop(whom, None) is None:
            return False
        for peer in [ban.whom for ban in self._held.values() if ban.subnet == whom]:
            del self._held[peer]
        return True

    def in_force(self, now_s: float) -> list[Ban]:
        """Return the bans that keep somebody out, the newest last."""
        return [ban for ban in self._held.values() if ban.until_s > now_s]

    def __iter__(self) -> Iterator[Ban]:
        return iter(list(self._held.values()))

    def restore(self, bans: Iterable[Ban]) -> None:
        """Remember what was held before a restart."""
        for ban in bans:
            if len(self._held) < BANS_MAX:
                self._held[ban.whom] = ban


@dataclass(slots=True)
class _PeerFaults:
    score: float
    at_s: float


@dataclass(slots=True)
class PeerScores:
    """Peers' scores: lowered by faults, halved towards 0 every SCORE_HALF_LIFE_S.

    Kept across disconnects, or who reconnects would have no faults. `now_s` is any
    clock that does not run backwards.
    """

    _faults: dict[str, _PeerFaults] = field(default_factory=dict)

    def score(self, peer: str, now_s: float) -> float:
        """Return the peer's score, 0 at best."""
        fault = self._faults.get(peer)
        if fault is None:
            return 0.0
        elapsed_s = max(0.0, now_s - fault.at_s)
        return float(fault.score * 0.5 ** (elapsed_s / SCORE_HALF_LIFE_S))

    def penalise(self, peer: str, amount: float, now_s: float) -> float:
        """Take `amount` off the peer's score and return what is left."""
        score = self.score(peer, now_s) - amount
        self._faults.pop(peer, None)
        if len(self._faults) >= SCORES_MAX:
            self._forget(now_s)
        self._faults[peer] = _PeerFaults(score, now_s)
        return score

    def is_muted(self, peer: str, now_s: float) -> bool:
        """Whether the peer's gossip is ignored and its connections are refused."""
        return self.score(peer, now_s) <= SCORE_MUTE

    def forgive(self, peer: str) -> bool:
        """Forget what the peer did; False if there was nothing."""
        return self._faults.pop(peer, None) is not None

    def restore(self, peer: str, score: float, at_s: float) -> None:
        """Take over a score as it was at `at_s`."""
        if len(self._faults) < SCORES_MAX:
            self._faults[peer] = _PeerFaults(min(score, 0.0), at_s)

    def worst(self, most: int, now_s: float) -> list[tuple[str, float]]:
        """Return at most so many peers with their scores as of now, the worst first."""
        held = [(peer, self.score(peer, now_s)) for peer in self._faults]
        return sorted(held, key=lambda found: found[1])[:most]

    def _forget(self, now_s: float) -> None:
        old = [p for p, fault in self._faults.items() if now_s - fault.at_s > SCORE_KEPT_S]
        # The dict is in order of the last fault: without old ones the oldest goes.
        for peer in old or [next(iter(self._faults))]:
            del self._faults[peer]


log = logging.getLogger("passby.net")


class GateRefusal(Enum):
    """Why somebody is not let in."""

    BLOCKED = auto()
    BANNED = auto()
    MUTED = auto()

    @property
    def said(self) -> str:
        """What a person is told who wants to connect with such a peer, behind its id."""
        match self:
            case GateRefusal.BLOCKED:
                return "is blocked here. Let it in: `passby unblock WHO`."
            case GateRefusal.BANNED:
                return "broke the rules and is kept out. Let it in: `passby unban WHO`."
            case GateRefusal.MUTED:
                return "broke the rules and is kept out. Try again in an hour."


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
class _Knocked:
    """An address from which somebody dialled who is kept out: for a while few are let in there."""

    until_s: float
    dials: int
    """From there, since."""


class Gate:
    """Who is let in, and what a fault costs.

    Args:
        path: the private file for scores and bans; None keeps them in memory.
        blocked: whom the person has blocked; nobody by default.
        clock: the time of day, for what is kept over a restart.
    """

    def __init__(
        self,
        path: Path | None = None,
        blocked: Blocklist | None = None,
        clock: Clock = machine_clock,
    ) -> None:
        self.standing = PeerScores()
        self.bans = Bans()
        self.blocked = blocked or Blocklist()
        self._clock = clock
        self._file: PrivateFile[_SavedGate] = PrivateFile(path, _SavedGate, _SavedGate())
        self._anchors: frozenset[str] = frozenset()
        self._dirty = trio.Event()
        self.on_shut = Callbacks[Callable[[], None]]()
        """Called when somebody who may be connected is refused from now on."""
        self.on_opened = Callbacks[Callable[[], None]]()
        """Called when the person has let somebody in again."""
        self._knocked: dict[str, _Knocked] = {}
        """By address, or the net that one owner has."""
        self.blocked.on_changed(self._shut)
        self.blocked.on_removed(self._open)

    # --- asking ------------------------------------------------------------------------

    def refuses(self, peer: str | None, address: Address | None) -> GateRefusal | None:
        """Return why a peer, or whoever is at an address, may not connect; None if it may.

        Args:
            peer: None before the handshake, when nobody knows.
            address: None for one that is not known by IP.
        """
        now_s = trio.current_time()
        if address is not None and self.blocked.has_address(address):
            return GateRefusal.BLOCKED
        if peer is not None and self.blocked.has_peer(peer):
            return GateRefusal.BLOCKED
        if peer in self._anchors:
            # An anchor is judged by what it does, not by its subnet.
            address = None
        if self.bans.until_s(peer, address, now_s) is not None:
            return GateRefusal.BANNED
        if peer is not None and self.standing.is_muted(peer, now_s):
            return GateRefusal.MUTED
        return None

    def lets_in(self, address: Address) -> bool:
        """Tell whether somebody who dials from an address may do a handshake; call it once each."""
        if self.refuses(None, address) is not None:
            return False
        knocked = self._knocked.get(owner_of(str(address)))
        if knocked is None or trio.current_time() >= knocked.until_s:
            return True
        knocked.dials += 1
        return knocked.dials % KNOCKS_LET_IN == 0

    def turn_away(self, address: Address) -> None:
        """Note that somebody who is kept out has made a handshake from an address.

        Who it is shows only then, so that few are let in from there for a while: it may dial
        without end, and a handshake costs far more than hanging up. At home, and on this machine,
        the person knows whom to block.
        """
        if self.bans.is_spared(address):
            return
        owner = owner_of(str(address))
        before = self._knocked.pop(owner, None)
        while len(self._knocked) >= KNOCKS_MAX:
            del self._knocked[next(iter(self._knocked))]
        dials = before.dials if before is not None else 0
        self._knocked[owner] = _Knocked(trio.current_time() + KNOCK_PAUSE_S, dials)

    def is_muted(self, peer: str) -> bool:
        """Tell whether the gossip of a peer, which may be connected still, is ignored."""
        return self.standing.is_muted(peer, trio.current_time())

    # --- what changes it ---------------------------------------------------------------

    def blame(self, peer: str, amount: float, address: Address | None) -> bool:
        """Take `amount` off a peer's score; True if it is to be disconnected.

        It is banned as well, unless it is an anchor: that is kept out by its score alone, which
        heals in an hour.
        """
        now_s = trio.current_time()
        was = self.standing.score(peer, now_s)
        score = self.standing.penalise(peer, amount, now_s)
        self._dirty.set()
        if score > SCORE_CUT:
            return False
        # What was under way when it was disconnected is no second fault.
        if was > SCORE_CUT and peer not in self._anchors:
            for ban in self.bans.ban(peer, address, now_s):
                log.warning(
                    "%s is banned for %.0f hours", ban.whom, (ban.until_s - ban.since_s) / 3600
                )
            self._shut()
        return True

    @property
    def anchors(self) -> frozenset[str]:
        """The peers that `anchor` was last called with."""
        return self._anchors

    def anchor(self, peers: Iterable[str]) -> None:
        """Treat these peers, and no others, as anchors."""
        self._anchors = frozenset(peers)

    def lift(self, whom: str) -> bool:
        """End a ban of a peer or subnet and forgive what led to it; False if there was none."""
        peers = [ban.whom for ban in self.bans if ban.subnet == whom]
        lifted = self.bans.lift(whom)
        forgiven = [self.standing.forgive(peer) for peer in (whom, *peers)]
        if lifted or any(forgiven):
            self._dirty.set()
            self._open()
        return lifted or any(forgiven)

    def _shut(self) -> None:
        for tell in self.on_shut:
            tell()

    def _open(self) -> None:
        self._knocked.clear()
        for tell in self.on_opened:
            tell()

    # --- over a restart ----------------------------------------------------------------

    def restore(self) -> None:
        """Take over what was saved; within trio, once."""
        now_s, now_ms = trio.current_time(), self._clock()
        saved = self._file.read()
        for score in saved.scores:
            age_s = (now_ms - score.at_ms) / 1000
            # A clock that was set back must not make a fault last longer.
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
        """Write down the worst scores and the bans."""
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
        """Save what changes, until cancelled; a crash loses GATE_SAVED_EVERY_S at most."""
        try:
            while True:
                await self._dirty.wait()
                await trio.sleep(GATE_SAVED_EVERY_S)
                self._dirty = trio.Event()
                self._save()
        finally:
            if self._dirty.is_set():
                self._save()

    def _save(self) -> None:
        try:
            self.save()
        except LocalError as error:
            log.warning("scores and bans cannot be saved: %s", error)
