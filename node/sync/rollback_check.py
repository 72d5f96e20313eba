"""Whether a neighbour holds newer entries of this device than the ledger here does.

A disk or a virtual machine that is set back takes the ledger and the head guard with it, so
that the two agree. What gives it away is a neighbour: each is asked, when its session begins,
for the entry behind the own head. To go on appending would sign a second entry with a number
already used, which is a fork. So an append waits, or is refused:

    a neighbour came just now and has not answered     wait, OWN_HEAD_WAIT_S at most
    a neighbour names more than is held here           refuse; the missing entries are fetched
    it has named more and does not show it             append: it has lied, see `head_claims`
    nobody names more                                  append

Entries of the own chain that come back are checked as anybody's, and only this device can have
signed them. Callers, the peers that dialled us, may be as many as somebody likes: all of them
together are waited for no longer than one liar is.
"""

from __future__ import annotations

import logging
from collections import OrderedDict
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass
from typing import Final, Protocol

import trio

from passby.ledger.entry_drafts import Draft
from passby.ledger.sync import SyncSession
from passby.ledger.verdicts import Head
from passby.node.home.rollback_guard import CopiedError, MovedError, RestoredError
from passby.node.network.interface import Network, PeerId
from passby.node.network.limits import SCORE_REJECT
from passby.node.network.rpc import Bucket
from passby.node.storage.chains import Chains
from passby.protocol.errors import LocalError, RefusedError

OWN_HEAD_WAIT_S: Final = 3
"""A neighbour that came just now is given so long to say whether it holds newer own entries."""
OWN_HEAD_GIVEN_WITHIN_S: Final = 60
"""A neighbour that names newer own entries and gives none for so long has none. All callers, who
came by themselves, have so long between them, of each OWN_HEAD_DOUBTED_S: peer ids are free."""
OWN_HEAD_DOUBTED_S: Final = 3600
"""And is not believed for so long: a liar holds up a minute of each hour, not all of it."""
OWN_HEAD_CLAIMS_MAX: Final = 1024
"""Peers of whom it is remembered since when they have named such, whether they come back or not."""
MOVED_LOOK_S: Final = 1
"""How often a home that has moved to another machine looks whether neighbours have answered."""

# Who claims to hold newer entries of this device than the ledger here, and who is believed.
#
# A claim holds up every append, so a liar must not be able to repeat it for ever. Each peer has
# OWN_HEAD_GIVEN_WITHIN_S to show what it names, and is then not believed until OWN_HEAD_DOUBTED_S
# after it began, though it goes and comes back. Peer ids are free, though: so callers, the peers
# that dialled us, are also taken together for one, whatever they are called. What comes of the own
# chain meanwhile was true, and the time begins anew.


@dataclass(slots=True)
class _HeadClaim:
    """Newer entries that somebody names and has not shown."""

    own_seq: int
    """The own head when it named them."""
    since_s: float
    has_lied: bool = False


class HeadClaims:
    """Claims of peers, kept beyond their sessions. `now_s` is any clock that runs on."""

    def __init__(self) -> None:
        self._by_peer: OrderedDict[PeerId, _HeadClaim] = OrderedDict()
        self._callers: _HeadClaim | None = None
        self.appended_s = 0.0
        """When an append was last let go on."""

    def note(self, peer: PeerId, held: int, now_s: float) -> bool:
        """Note that a peer names more than the `held` own entries; False if its time is over."""
        return now_s - self._of(peer, held, now_s).since_s <= OWN_HEAD_GIVEN_WITHIN_S

    def has_lied(self, peer: PeerId) -> bool:
        """Tell whether the peer has named own entries that it did not show."""
        claim = self._by_peer.get(peer)
        return claim is not None and claim.has_lied

    def disbelieve(self, peer: PeerId, held: int, now_s: float) -> bool:
        """Note that a peer does not show what it named; False if that is known."""
        claim = self._of(peer, held, now_s)
        if claim.has_lied:
            return False
        claim.has_lied = True
        return True

    def _of(self, peer: PeerId, held: int, now_s: float) -> _HeadClaim:
        claim = self._by_peer.get(peer)
        if claim is None or now_s - claim.since_s > OWN_HEAD_DOUBTED_S:
            while len(self._by_peer) >= OWN_HEAD_CLAIMS_MAX:
                self._by_peer.popitem(last=False)
            claim = self._by_peer[peer] = _HeadClaim(held, now_s)
        elif claim.own_seq < held and not claim.has_lied:
            # Some of what it named has come.
            claim.own_seq, claim.since_s = held, now_s
        return claim

    def note_caller(self, held: int, now_s: float) -> bool:
        """Note that a caller names more than is held; False if the time of all callers is over."""
        callers = self._callers
        if callers is None or now_s - callers.since_s > OWN_HEAD_DOUBTED_S:
            self._callers = _HeadClaim(held, now_s)
        elif callers.own_seq < held and self.appended_s < callers.since_s:
            # Nothing was appended here meanwhile: some of what they named has come.
            callers.own_seq, callers.since_s = held, now_s
        return self.are_callers_believed(now_s)

    def are_callers_believed(self, now_s: float) -> bool:
        """Tell whether what callers name is waited for."""
        if self._callers is None:
            return True
        since_s = now_s - self._callers.since_s
        return not OWN_HEAD_GIVEN_WITHIN_S < since_s <= OWN_HEAD_DOUBTED_S


log = logging.getLogger(__name__)


class OwnAsked:
    """What became of asking one neighbour."""

    def __init__(self) -> None:
        self.is_answered = False
        self.asked_from: int | None = None
        """The own seq that was asked for last, until that is over."""


class OwnHeadNeighbour(Protocol):
    """A session with what was asked in it."""

    peer: PeerId
    session: SyncSession
    own: OwnAsked

    def wake_writer(self) -> None:
        """Let what the session has to say be written."""


class RollbackCheck:
    """Asks neighbours for the own head, and says whether appends may go on.

    Args:
        chains: the own chain, and whose appends are held up.
        network: who is connected, and who is to be penalised.
        links: sessions by peer, a live view.
    """

    def __init__(
        self,
        chains: Chains,
        network: Network,
        links: Callable[[], Mapping[PeerId, OwnHeadNeighbour]],
    ) -> None:
        self._chains = chains
        self._network = network
        self._links = links
        self._changed = trio.Event()
        """Set when a neighbour has answered or gone."""
        self._claims = HeadClaims()
        self._patience = Bucket(
            OWN_HEAD_GIVEN_WITHIN_S / OWN_HEAD_DOUBTED_S,
            OWN_HEAD_GIVEN_WITHIN_S,
            trio.current_time(),
        )
        """Seconds for which callers that have not answered may yet be waited for."""
        self.is_confirmed = False
        """Whether any neighbour has been asked and answered since the start."""
        chains.before_appending(self.certain)

    @property
    def _held(self) -> int:
        return self._chains.head_seq(self._chains.author)

    # --- asking ------------------------------------------------------------------------

    def ask(self, link: OwnHeadNeighbour) -> None:
        """Ask for the entry behind the own head, in a session that has begun."""
        session, author = link.session, self._chains.author
        if session.is_asking(author) or not session.can_ask:
            # The chain is being fetched; what is named says how far.
            self._answered(link)
            return
        following = self._held + 1
        link.own.asked_from = following
        session.want(author, following, following)
        link.wake_writer()

    def ended(self, link: OwnHeadNeighbour, *, complete: bool) -> None:
        """Take the answer, or ask again where it says nothing.

        Args:
            link: the neighbour that was asked for something of the own chain.
            complete: whether all came that it was asked for.
        """
        own, held = link.own, self._held
        names_more = link.session.named_seq(self._chains.author) > held
        asked_from, own.asked_from = own.asked_from, None
        if (
            names_more
            and not self.has_lied(link.peer)
            and (asked_from is None or held >= asked_from)
        ):
            # More is there; or somebody else's reasons ended it, and this one must say.
            self.ask(link)
            return
        if asked_from is not None and not complete and names_more and not self._is_forked():
            self._lied(link)
        self._answered(link)

    def gone(self) -> None:
        """Wait no more for a session that has ended."""
        self._changed.set()

    def _answered(self, link: OwnHeadNeighbour) -> None:
        link.own.is_answered = True
        self.is_confirmed = True
        self._changed.set()

    # --- appending ---------------------------------------------------------------------

    async def certain(self) -> None:
        """Return when the own head here is the newest that any neighbour knows.

        Raises:
            RestoredError: a neighbour names newer entries; they are being fetched.
        """
        now_s = trio.current_time()
        waits_for_callers = (
            self._awaited_until_s(callers=True) is not None
            and self._claims.are_callers_believed(now_s)
            and self._patience.take(now_s, OWN_HEAD_WAIT_S)
        )
        if self._awaited_until_s(callers=waits_for_callers) is not None:
            await self._wait_for_answers(callers=waits_for_callers)
        held = self._held
        named = max((self._claimed(link, held) for link in self._links().values()), default=0)
        if named > held:
            raise RestoredError(
                f"This ledger is not the newest: your own chain ends at entry {held} here, and a"
                f" neighbour holds {named}.",
                "The disk or the machine was set back to an earlier state. The missing entries are"
                " being fetched; try again in a moment.",
            )
        self._claims.appended_s = trio.current_time()

    async def _wait_for_answers(self, *, callers: bool) -> None:
        with trio.move_on_after(OWN_HEAD_WAIT_S):
            while (until_s := self._awaited_until_s(callers=callers)) is not None:
                self._changed = trio.Event()
                with trio.move_on_at(until_s):
                    await self._changed.wait()

    def _awaited_until_s(self, *, callers: bool) -> float | None:
        """Return until when somebody who came just now may still answer.

        Args:
            callers: whether those count who dialled us.
        """
        now_s, links = trio.current_time(), self._links()
        awaited = {
            peer: until_s
            for peer, since_s in self._network.connected_since().items()
            if (until_s := since_s + OWN_HEAD_WAIT_S) > now_s
            and (peer not in links or not links[peer].own.is_answered)
        }
        if awaited and not callers:
            known = self._network.peers()
            awaited = {
                peer: until_s
                for peer, until_s in awaited.items()
                if peer in known and known[peer].outbound
            }
        return max(awaited.values(), default=None)

    # --- who is believed ---------------------------------------------------------------

    def _claimed(self, link: OwnHeadNeighbour, held: int) -> int:
        """Return how much of the own chain a neighbour names, 0 where it is not believed."""
        named, now_s = link.session.named_seq(self._chains.author), trio.current_time()
        if named <= held or self._is_forked():
            return 0
        if not self._claims.note(link.peer, held, now_s):
            self._lied(link)
        if self.has_lied(link.peer):
            return 0
        found = self._network.peers().get(link.peer)
        is_caller = found is not None and not found.outbound
        return 0 if is_caller and not self._claims.note_caller(held, now_s) else named

    def has_lied(self, peer: PeerId) -> bool:
        """Tell whether the peer has named own entries that it did not show."""
        return self._claims.has_lied(peer)

    def _lied(self, link: OwnHeadNeighbour) -> None:
        if self._claims.disbelieve(link.peer, self._held, trio.current_time()):
            log.warning(
                "%s claims to hold newer entries of this device, but does not send them", link.peer
            )
            self._network.penalise(link.peer, SCORE_REJECT)

    def _is_forked(self) -> bool:
        # Too late; the chain is refused for that already, and nobody need be doubted.
        return self._chains.is_frozen(self._chains.author)


# A node that only reads, and how it comes to write again.
#
# The head guard forbids every own entry where the home may be a copy: two nodes with one key would
# sign two histories. A copy and the only one left look the same from within, so others must say:
#
#     the very file, on another machine     neighbours: none of them knows a newer own entry
#     a copied file, or no guard at all     the person, with the 24 words: no other one is in use
#     own entries are missing               nobody; they have to come back first


class ReadingOnly:
    """Whether this device only reads, and what ends that.

    Args:
        refusal: why nothing may be appended to the own chain; None if something may.
        vouch: tells the head guard that an own head is the newest there is.
        chains: the own chain.
        own_head: what neighbours know of it.
        genesis: gives its first entry, where there is none yet.
    """

    def __init__(
        self,
        refusal: Callable[[], LocalError | None],
        vouch: Callable[[Head | None], Awaitable[None]],
        chains: Chains,
        own_head: RollbackCheck,
        genesis: Callable[[], Draft],
    ) -> None:
        self._refusal = refusal
        self._vouch = vouch
        self._chains = chains
        self._own_head = own_head
        self._genesis = genesis

    async def end(self) -> None:
        """Write again: it is certain that no other node uses this home.

        Raises:
            RefusedError: own entries are missing here, or nothing forbids to write.
        """
        refusal = self._refusal()
        if refusal is None:
            raise RefusedError("This device can write already.", "`passby status` shows how it is.")
        if not isinstance(refusal, CopiedError):
            raise refusal
        await self._own_head.certain()
        await self._vouch(self._chains.heads.get(self._chains.author))
        if not self._chains.head_seq(self._chains.author):
            await self._chains.say(lambda _at_ms: [self._genesis()])

    async def run(self) -> None:
        """Write again once neighbours have said that no newer own entry is known."""
        while isinstance(self._refusal(), MovedError):
            if self._own_head.is_confirmed:
                try:
                    await self.end()
                    log.info("this home is on another machine now, and goes on there")
                except LocalError as error:
                    log.info("nothing is written yet: %s", error)
            await trio.sleep(MOVED_LOOK_S)
