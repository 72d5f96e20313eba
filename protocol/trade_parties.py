"""Who takes part in a trade, and which of their entries count: the fold's working parts.

`protocol.trade` fills these in, `protocol.breach` reads faults from them, `protocol.turns`
what comes next.
"""

from __future__ import annotations

import hashlib
from collections.abc import Container, Iterator
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Final, NamedTuple

from passby.protocol.entry import Entry
from passby.protocol.entry_types import EntryType
from passby.protocol.limits import DELIVERED_AFTER_S, DISPUTE_WITHIN_S

TAKER: Final = 0


class TradeState(StrEnum):
    """Where a trade stands."""

    PROPOSED = "PROPOSED"
    RESERVED = "RESERVED"
    CONFIRMED = "CONFIRMED"
    IN_CUSTODY = "IN_CUSTODY"
    DELIVERED = "DELIVERED"
    SETTLED = "SETTLED"
    DECLINED = "DECLINED"
    LAPSED = "LAPSED"
    WITHDRAWN = "WITHDRAWN"
    CANCELLED = "CANCELLED"
    RETURNED = "RETURNED"
    NO_SHOW = "NO_SHOW"
    DISPUTED = "DISPUTED"


OPEN_STATES: Final = frozenset(
    {
        TradeState.PROPOSED,
        TradeState.RESERVED,
        TradeState.CONFIRMED,
        TradeState.IN_CUSTODY,
        TradeState.DELIVERED,
    }
)


class TradeFault(NamedTuple):
    """A breach by `accused` that the entries of `evidence` prove by themselves."""

    accused: bytes
    rule: str
    evidence: tuple[bytes, ...]


class CallOff(NamedTuple):
    """A party that stepped back after its yes, and said so: no breach, and seen by all.

    `before_ms` is how long before the hand-over was due; `entry` is the cancel or release.
    """

    party: bytes
    entry: bytes
    before_ms: int


@dataclass(slots=True)
class Leg:
    """One lot of the propose: every entry of its lister, and those that count.

    The lists are in the order of the lister's chain (`refusals` are its cancels, `handovers`
    and `returns` those that a secret proves); the single entries are what the state is made of.
    """

    number: int
    lot: bytes
    amount: int
    to: int
    handover_until_ms: int
    offer: Entry | None = None
    refusals: list[Entry] = field(default_factory=list)
    reserves: list[Entry] = field(default_factory=list)
    commits: list[Entry] = field(default_factory=list)
    releases: list[Entry] = field(default_factory=list)
    handovers: list[Entry] = field(default_factory=list)
    returns: list[Entry] = field(default_factory=list)
    declined: Entry | None = None
    reserve: Entry | None = None
    commit: Entry | None = None
    release: Entry | None = None
    handover: Entry | None = None
    returned: Entry | None = None
    put_back: Entry | None = None
    goods_receipt: Entry | None = None
    money_receipt: Entry | None = None
    disputed: bool = False

    @property
    def lister(self) -> bytes | None:
        """The lot's author, or None while the offer has not arrived."""
        return self.offer.author if self.offer else None

    @property
    def delivered_after_ms(self) -> int:
        """When silence of the receiver counts as delivery."""
        handed_at = self.handover.at_ms if self.handover else 0
        return max(handed_at, self.handover_until_ms) + DELIVERED_AFTER_S * 1000

    @property
    def kept_until_ms(self) -> int:
        """From when on a lister may release although it holds the goods of others."""
        return self.handover_until_ms + DISPUTE_WITHIN_S * 1000

    @property
    def received(self) -> bool:
        """Whether the receiver's newest word is that goods came."""
        return self.goods_receipt is not None and (
            self.handover is not None or uint_fact(self.goods_receipt, 1) > 0
        )


@dataclass(slots=True)
class Trade:
    """The fold's result.

    `confirm` and each leg's `commit` are those that count; `confirms` and `cancels` are all
    of the taker's. `unshown` holds the ids that releases and cancels name as their causes
    and that nobody has shown: a fault may hang on them.
    """

    propose: Entry
    legs: list[Leg]
    state: TradeState = TradeState.PROPOSED
    confirms: list[Entry] = field(default_factory=list)
    cancels: list[Entry] = field(default_factory=list)
    confirm: Entry | None = None
    cancel: Entry | None = None
    commit_by_ms: int | None = None
    faults: list[TradeFault] = field(default_factory=list)
    called_off: list[CallOff] = field(default_factory=list)
    unshown: frozenset[bytes] = frozenset()

    @property
    def id(self) -> bytes:
        """The propose's id, which names the trade."""
        return self.propose.id

    @property
    def taker(self) -> bytes:
        """The author of the propose."""
        return self.propose.author

    @property
    def respond_by_ms(self) -> int:
        """Until when listers may reserve."""
        return uint_fact(self.propose, 1)

    def party(self, number: int) -> bytes | None:
        """Return the key of party `number`, or None while its offer is unknown."""
        return self.taker if number == TAKER else self.legs[number - 1].lister

    def parties(self) -> set[bytes]:
        """Return every known party's key."""
        return {self.taker, *(leg.lister for leg in self.legs if leg.lister)}

    def called_off_freely(self, sealed: Container[bytes]) -> list[CallOff]:
        """Return who called off a trade that all could still have kept.

        A party whose device was lost, and its chain `sealed`, could not.
        """
        lost = {party for party in self.parties() if party in sealed}
        return [mark for mark in self.called_off if not lost - {mark.party}]

    def bringing_to(self, leg: Leg) -> list[Leg]:
        """Return the legs whose goods go to this one's lister."""
        return [up for up in self.legs if up.to == leg.number]

    def givers_to(self, number: int) -> tuple[int, ...]:
        """Return who may hand goods to party `number`, in number order, returns included.

        That is every lot that goes to it, and for a lot also the party its goods go to.
        """
        givers = {leg.number for leg in self.legs if leg.to == number}
        if number != TAKER:
            givers.add(self.legs[number - 1].to)
        return tuple(sorted(givers))


def uint_fact(entry: Entry, place: int) -> int:
    """Return the number among the facts at `place`, 0 where that is a hash."""
    value = entry.body.facts[place]
    return value if isinstance(value, int) else 0


def causes(entry: Entry) -> tuple[bytes, ...]:
    """Return the entries that a release or cancel names to justify itself."""
    tag = call_off_tag(entry.body.refs[0], entry.author)
    named = entry.body.refs[2 if entry.body.type == EntryType.RELEASE else 1 :]
    return tuple(cause for cause in named if cause != tag)


def call_off_tag(trade: bytes, author: bytes) -> bytes:
    """Return what an author names as the cause where it steps back after its yes.

    It is no entry's id, and must never become one: a participant that does not know it takes it for
    a cause that nobody has shown yet, and so accuses nobody. It would look up the id of a real
    entry, and accuse whoever named that.
    """
    return hashlib.sha256(b"passby call off" + trade + author).digest()


def says_call_off(entry: Entry) -> bool:
    """Tell whether a release or cancel owns up to stepping back."""
    return call_off_tag(entry.body.refs[0], entry.author) in entry.body.refs


def kept_goods(trade: Trade, leg: Leg) -> Entry | None:
    """Return a handover to this lot's lister that was neither passed on nor returned."""
    if leg.handover is not None:
        return None
    for up in trade.bringing_to(leg):
        if up.handover is not None and up.returned is None:
            return up.handover
    return None


# Breaches of a trade: what two or three entries of the accused prove by themselves.
#
# A fault, once found, stays whatever else arrives. So nothing here asks which of two reserves
# or confirms counts, nor what is missing so far: where the accused names as its cause an entry
# that nobody has shown, or one that cannot be judged yet, the fault waits for it. A cause that
# is never shown clears nobody; `Trade.unshown` lists it.
#
# Whoever steps back after its yes and says so breaks nothing: what would be a fault is then a
# `CallOff`, a mark that everybody sees.

Mine = dict[int, list[Entry]]
"""The entries of one trade by type, each list ordered by author and then by chain."""


def unshown(trade: Trade, known: dict[bytes, Entry]) -> frozenset[bytes]:
    """Return the causes of releases and cancels that are missing, or hang on what is missing."""
    missing: set[bytes] = set()
    ending = [*trade.cancels, *(entry for leg in trade.legs for entry in leg.releases)]
    for cause in {cause for entry in ending for cause in causes(entry)}:
        entry = known.get(cause)
        # A return can be judged only beside the reserve it opens and the handover it undoes.
        if entry is None or (
            entry.body.type == EntryType.HANDOVER
            and not all(ref in known for ref in entry.body.refs[2:])
        ):
            missing.add(cause)
    return frozenset(missing)


def faults(trade: Trade, mine: Mine) -> list[TradeFault]:
    """Return one fault for each (accused, rule) that the gathered entries prove."""
    found: dict[tuple[bytes, str], TradeFault] = {}
    for fault in _all_faults(trade, mine):
        if isinstance(fault, TradeFault):
            found.setdefault((fault.accused, fault.rule), fault)
    return [found[key] for key in sorted(found)]


def call_offs(trade: Trade, mine: Mine) -> list[CallOff]:
    """Return for each party that stepped back after its yes how it first did."""
    found: dict[bytes, CallOff] = {}
    for fault in _all_faults(trade, mine):
        if isinstance(fault, CallOff):
            found.setdefault(fault.party, fault)
    return [found[key] for key in sorted(found)]


def _all_faults(trade: Trade, mine: Mine) -> Iterator[TradeFault | CallOff]:
    yield from _twice("confirmed twice", trade.confirms)
    yield from _after("confirmed after cancelling", trade.cancels, trade.confirms)
    for leg in trade.legs:
        yield from _twice("reserved twice", leg.reserves)
        yield from _twice("committed twice", leg.commits)
        yield from _after("reserved after declining", leg.refusals, leg.reserves)
    yield from _of_cancels(trade, mine)
    yield from _of_releases(trade, mine)


def _twice(rule: str, entries: list[Entry]) -> Iterator[TradeFault]:
    if len(entries) > 1:
        yield TradeFault(entries[0].author, rule, (entries[0].id, entries[1].id))


def _after(rule: str, earlier: list[Entry], later: list[Entry]) -> Iterator[TradeFault]:
    """Accuse who wrote one of `later` after one of `earlier`, both lists of one chain."""
    if earlier and later and earlier[0].seq < later[-1].seq:
        yield TradeFault(later[-1].author, rule, (earlier[0].id, later[-1].id))


def _of_cancels(trade: Trade, mine: Mine) -> Iterator[TradeFault | CallOff]:
    """Accuse a taker who cancels after its confirm without having waited, and without cause.

    It may cancel when dated after commit_by and not naming a timely commit of every lister,
    or naming a lister's release.
    """
    releases = _others_releases(trade, mine, trade.taker)
    for cancel in trade.cancels:
        named = set(causes(cancel))
        if named & releases or _must_wait(trade, named):
            continue
        for confirm in trade.confirms:
            commit_by_ms = uint_fact(confirm, 0)
            commits = [_named_commit(leg, named, confirm.id, commit_by_ms) for leg in trade.legs]
            seen = tuple(commit for commit in commits if commit)
            early = cancel.at_ms <= commit_by_ms
            if confirm.seq < cancel.seq and (early or len(seen) == len(trade.legs)):
                if says_call_off(cancel):
                    due_ms = min(leg.handover_until_ms for leg in trade.legs)
                    yield CallOff(trade.taker, cancel.id, due_ms - cancel.at_ms)
                    continue
                rule = "cancelled after confirming"
                yield TradeFault(trade.taker, rule, (confirm.id, cancel.id, *seen))


def _named_commit(leg: Leg, named: set[bytes], confirm: bytes, commit_by_ms: int) -> bytes | None:
    for commit in leg.commits:
        if commit.id in named and commit.body.refs[1] == confirm and commit.at_ms <= commit_by_ms:
            return commit.id
    return None


def _others_releases(trade: Trade, mine: Mine, author: bytes) -> set[bytes]:
    """Return the ids of other listers' releases.

    A stranger's release is no cause, or a second identity would be the way out of any commit.
    """
    listers = {leg.lister for leg in trade.legs}
    return {
        entry.id
        for entry in mine.get(EntryType.RELEASE, ())
        if entry.author != author and entry.author in listers
    }


def _must_wait(trade: Trade, named: set[bytes]) -> bool:
    """Tell whether a cause cannot be judged yet, it or the offer of its author being missing."""
    return bool(named & trade.unshown) or (bool(named) and any(not leg.offer for leg in trade.legs))


def _of_releases(trade: Trade, mine: Mine) -> Iterator[TradeFault | CallOff]:
    """Accuse listers who release what they committed, commit what they released, or keep goods.

    After its commit a lister releases once handover_until has passed by its own clock, or
    naming the taker's cancel, another lister's release or its own return of the goods.
    """
    cancels = {entry.id for entry in trade.cancels}
    for leg in trade.legs:
        if not leg.releases:
            continue
        returns = {entry.id for up in trade.bringing_to(leg) for entry in up.returns}
        allowed = cancels | returns | _others_releases(trade, mine, leg.releases[0].author)
        first_commits = {entry.body.refs[2]: entry for entry in reversed(leg.commits)}
        last_commits = {entry.body.refs[2]: entry for entry in leg.commits}
        for release in leg.releases:
            reserve = release.body.refs[1]
            last = last_commits.get(reserve)
            if last is not None and release.seq < last.seq:
                rule = "committed after releasing"
                yield TradeFault(release.author, rule, (release.id, last.id))
            named = set(causes(release))
            if _must_wait(trade, named):
                continue
            first = first_commits.get(reserve)
            if (
                first is not None
                and first.seq < release.seq
                and release.at_ms <= leg.handover_until_ms
                and not named & allowed
            ):
                if says_call_off(release):
                    before_ms = leg.handover_until_ms - release.at_ms
                    yield CallOff(release.author, release.id, before_ms)
                else:
                    rule = "released after commit"
                    yield TradeFault(release.author, rule, (first.id, release.id))
            if release.at_ms < leg.kept_until_ms:
                yield from _of_custody(trade, leg, release, named)


def _of_custody(trade: Trade, leg: Leg, release: Entry, named: set[bytes]) -> Iterator[TradeFault]:
    reserve = release.body.refs[1]
    for up in trade.bringing_to(leg):
        # One return answers every handover of a leg: a giver who writes two, revealing the same
        # secret, must not leave the second standing against who gave the goods back.
        if any(entry.id in named for entry in up.returns):
            continue
        for brought in up.handovers:
            if brought.body.refs[2] == reserve:
                rule = "released with goods in custody"
                yield TradeFault(release.author, rule, (brought.id, reserve, release.id))


# Who has the goods of a trade in hand, as the signed hand-overs show it.


class Custody(NamedTuple):
    """Where the goods of one lot are.

    Attributes:
        number: the leg under which the goods were offered.
        holder: the number of the party that has them.
        by: the hand-over or return that brought them there, signed with the holder's secret; None
            if they never moved.
    """

    number: int
    holder: int
    by: Entry | None

    @property
    def is_back(self) -> bool:
        """Whether the goods came back to the holder."""
        return self.by is not None and not self.by.body.stock


def custody_of(trade: Trade) -> list[Custody]:
    """Return where the goods of each giver's lot are, as far as hand-overs show it."""
    return [_follow(trade, leg) for leg in trade.legs if not brought_to(trade, leg)]


def brought_to(trade: Trade, leg: Leg) -> list[Leg]:
    """Return the legs whose goods this leg's lister carries onwards.

    What the taker gives in a swap is not among them: nobody carries it back to the taker.
    """
    return [up for up in trade.bringing_to(leg) if up.lister != trade.taker]


def _follow(trade: Trade, goods: Leg) -> Custody:
    leg, by = goods, None
    # Each hand-over leads one party further. A valid proposal has no circles, so this ends.
    for _ in trade.legs:
        if leg.returned is not None:
            return Custody(goods.number, leg.number, leg.returned)
        if leg.handover is None:
            break
        by = leg.handover
        if leg.to == TAKER or leg.lister == trade.taker:
            return Custody(goods.number, leg.to, by)
        leg = trade.legs[leg.to - 1]
    return Custody(goods.number, leg.number, by)


def carried(trade: Trade, leg: Leg) -> tuple[list[Entry], int]:
    """Return the hand-overs that brought goods to this leg's lister, and how much in all."""
    brought = [up.handover for up in brought_to(trade, leg) if up.handover and not up.returned]
    return brought, sum(uint_fact(entry, 1) for entry in brought)


def may_hold_goods(trade: Trade, leg: Leg, now_ms: int) -> bool:
    """Tell whether this leg's lister may have the goods although no hand-over has arrived yet.

    Once all have committed, it may have told the giver its code, and the giver's entry may be on
    its way. If it released its lot then, with the goods in hand, it would break its promise. The
    doubt ends when the giver releases, or after 72 hours.
    """
    return (
        now_ms <= leg.kept_until_ms
        and trade.confirm is not None
        and all(each.commits for each in trade.legs)
        and any(not up.releases and not up.handovers for up in trade.bringing_to(leg))
    )
