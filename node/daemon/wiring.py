"""What a daemon runs, made from the files and the settings of its home.

The participant is what neighbours meet. Beside it stand things that only the person sees: rides,
saved wishes, own things. The API serves them all, so its `Service` is the one record
that holds them.
"""

from __future__ import annotations

import hashlib
import logging
import os
from collections.abc import Awaitable, Callable, Sequence
from typing import Final

import trio

from passby.geo.cells import parse_cell
from passby.ledger.witness_policy import Policy
from passby.node.api.service import Service
from passby.node.clock import Clock, machine_clock
from passby.node.events import person_told
from passby.node.feature import features
from passby.node.home.backup import Backup
from passby.node.home.browser_sessions import BrowserSessions
from passby.node.home.config import Config
from passby.node.home.crash_log import DaemonRuns
from passby.node.home.data_directory import Home
from passby.node.home.follow_list import FollowedAuthors
from passby.node.messages.backup_host import BackupKeeper, BackupStore
from passby.node.messages.daily_backup import DailyBackup
from passby.node.net_libp2p import Libp2pNetwork
from passby.node.network.blocklist import Blocklist
from passby.node.network.connection_gate import Gate
from passby.node.network.find_peers import PeerFinder
from passby.node.network.interface import Network, PeerId, RelayingNetwork
from passby.node.network.known_peers import KnownPeers, PastNeighbours, to_call
from passby.node.network.limits import REDIAL_FIRST_S
from passby.node.network.reachability import RelayFinder
from passby.node.notifications.from_events import News
from passby.node.notifications.notice_store import NoticeStore
from passby.node.notifications.notifier import Notifier
from passby.node.parsing.bank_transfer import parse_iban
from passby.node.participant import Participant, Private
from passby.node.pictures.exchange import Pictures
from passby.node.pictures.store import PictureStore
from passby.node.storage.prune import DAY_MS
from passby.node.storage.writer_thread import InlineStorage, SqliteStorage, Storage
from passby.node.sync.rollback_check import ReadingOnly
from passby.node.trust.display_names import Identity
from passby.node.trust.invite_redemption import InviteAnswer
from passby.node.trust.witness_key import WitnessGuard
from passby.protocol.direct_messages import Payment
from passby.protocol.errors import LocalError
from passby.protocol.keys import Certificate, SigningKey


def make_participant(
    home: Home,
    config: Config,
    storage: Storage,
    network: Network,
    policy: Callable[[], Policy],
    guard: WitnessGuard,
    clock: Clock = machine_clock,
    chance: Callable[[int], bytes] = os.urandom,
) -> Participant:
    """Return the home's participant, not yet running."""
    identity = Identity(
        home.ledger_key(),
        config.name,
        home.certificate,
        home.certificate_salt,
        code_key=hashlib.blake2b(home.ledger_seed, person=b"passby codes").digest()[:32],
        trip=home.is_trip,
        box_seed=home.box_seed,
        witness_seed=guard.seed,
        former_box_seeds=home.former_box_seeds,
    )
    private = Private(
        talk_path=home.talk_path,
        queue_path=home.queue_path,
        rules_path=home.rules_path,
        lowest_path=home.lowest_path,
        names_path=home.names_path,
        mail_path=home.mail_path,
        served_path=home.served_path,
        fulfilled_path=home.fulfilled_path,
        ratings_path=home.ratings_path,
        offers_path=home.offers_path,
        repeats_path=home.repeats_path,
        codes_path=home.codes_path,
        makers_path=home.makers_path,
        place=config.place,
        payment=_payment(config),
    )
    known, past = KnownPeers(home.known_path), PastNeighbours(home.neighbours_path)
    past.begin_with(known.candidates((), 0.0))
    return Participant(
        identity,
        parse_cell(config.cell),
        storage,
        network,
        clock,
        chance,
        policy=policy,
        note_cosigned=guard.note,
        keep_ms=config.retention_days * DAY_MS,
        following=FollowedAuthors(home.followed_path),
        private=private,
        words_path=home.words_path,
        known=known,
        past=past,
        wide=config.wide,
        crowd=config.crowd,
        transport_key=SigningKey(home.transport_seed),
    )


def _payment(config: Config) -> Payment | None:
    return Payment(config.name[:70], parse_iban(config.pay_to)) if config.pay_to else None


def make_service(
    home: Home,
    config: Config,
    node: Participant,
    storage: SqliteStorage | InlineStorage,
    runs: DaemonRuns,
    stop: Callable[[], None],
    restart: Callable[[], None],
    network: RelayingNetwork,
    others_backups: BackupStore,
) -> Service:
    """Return what the API serves: the participant, and what only the person sees."""
    node.messenger.has_guests = config.guests != "off"
    photos = PictureStore(home.pictures_path, node.clock)
    notices = NoticeStore(home.news_path, node.clock)

    async def serve_anew() -> None:
        serve_others(node, network, home.config())
        await network.turn_away()

    def tell_anew(now: Config) -> None:
        node.contact_details.come_to(now.place)
        node.contact_details.pay_to(_payment(now))
        node.desk.look()

    notices.on_added(
        lambda new: node.events.tell(person_told(new.id, new.kind, new.text, new.lot, new.trade))
    )
    service = Service(
        node,
        home.path,
        config.radius_m,
        stop,
        restart,
        refusal=lambda: storage.refusal,
        runs=runs,
        reading_only=ReadingOnly(
            lambda: storage.refusal,
            storage.vouch,
            node.chains,
            node.replication.own_head,
            node.identity.genesis,
        ),
        daily_backup=make_daily_backup(home, node),
        notices=notices,
        teller=Notifier(notices, home.path, home.config),
        passes=BrowserSessions(home.passes_path, node.clock),
        pictures=Pictures(node.network, node.chains, node.peer_identities, photos),
        others_backups=others_backups,
        relay_use=network.relay_use,
        serve_anew=serve_anew,
        offers_max=config.offers_max,
    )
    service.on_settings.append(tell_anew)
    return service


def keep_backups(home: Home, node: Participant) -> BackupKeeper:
    """Keep the backups of those whose mail is held here, and of the person's other devices."""
    person = None if home.is_trip else Certificate.parse(home.certificate).root
    store = BackupStore(home.backups_path, node.clock)
    return BackupKeeper(node.network, node.chains, store, node.holds_for, person)


def make_daily_backup(home: Home, node: Participant) -> DailyBackup:
    """Return what leaves a backup of this home with others every day."""

    def whole(peers: Sequence[str], now_ms: int) -> Backup:
        # Read from the file: this runs in a thread, and the node's own list moves meanwhile.
        return Backup.of(home, [*peers, *to_call(home)], now_ms)

    def sealed_backup(peers: Sequence[str], now_ms: int) -> bytes:
        return whole(peers, now_ms).seal()

    def small_backup(peers: Sequence[str], now_ms: int) -> bytes:
        return whole(peers, now_ms).without_things().seal()

    return DailyBackup(
        node.network,
        node.chains,
        node.peer_identities,
        node.circle,
        node.mailbox_client,
        None if home.is_trip else Certificate.parse(home.certificate),
        node.identity.key,
        sealed_backup,
        home.kept_path,
        small_backup,
    )


def make_news(config: Config, service: Service) -> News:
    """Return what makes notices for the person of what happens in the node."""
    service.spoken.become(config.language)
    return News(service.participant, service.notices, service.spoken)


# How a daemon gets neighbours: its network, whom it dials, and what it does for others.

BOOTSTRAP_RETRY_MAX_S: Final = 30
"""The longest pause between two tries of an address that has not answered yet."""

log = logging.getLogger(__name__)


def make_network(home: Home, listen: Sequence[str], relays: Sequence[str]) -> Libp2pNetwork:
    """Return the home's door to others, not yet open; who was kept out still is."""
    gate = Gate(home.standing_path, Blocklist(home.blocked_path))
    gate.restore()
    return Libp2pNetwork(home.transport_seed, list(listen), gate=gate, relays=relays)


def serve_others(node: Participant, network: RelayingNetwork, config: Config) -> None:
    """Do for others what the person has chosen: cosign, pass addresses on, relay."""
    node.own_witness.is_on = config.witness
    node.is_told_of = config.tell

    def is_trusted(peer: PeerId) -> bool:
        author = node.peer_identities.of(peer)
        return author is not None and node.circle.has(author)

    def may_use_relay(peer: PeerId) -> bool:
        return config.relay_for == "anybody" or is_trusted(peer)

    node.own_witness.is_known = node.circle.has
    node.mailbox_client.may_hold = is_trusted

    if config.relay_for != "nobody":
        network.relay_for(may_use_relay)
    else:
        network.relay_for(lambda _peer: False)


def searches(
    node: Participant, network: Libp2pNetwork, config: Config, listen: Sequence[str]
) -> list[tuple[str, Callable[[], Awaitable[None]]]]:
    """Return (name for the log, task) of each way to find neighbours and to know them."""

    def tell_known(peer: PeerId) -> None:
        node.events.tell({"kind": "peer-known", "peer": peer})

    node.peer_identities.on_known = tell_known
    found: list[tuple[str, Callable[[], Awaitable[None]]]] = [
        ("the question who the neighbours are", node.peer_identities.run),
        ("the search for lost neighbours", node.reconnector.run),
    ]
    if config.seek:
        finder = PeerFinder(
            network, node.known, node.peer_exchange, node.reachability, machine_clock
        )
        found.append(("the search for more neighbours", finder.run))
    relays = RelayFinder(network, node.reachability, network.ask_relay)
    found.append(("the search for relays", relays.run))
    for feature in features():
        found += feature.searches(node, config, listen)
    return found


async def join(node: Participant, address: str) -> None:
    """Dial until it has answered once; from then on the network keeps the connection."""
    wait_s = REDIAL_FIRST_S
    while True:
        try:
            _peer, answer = await node.joining.join(address)
        except LocalError as error:
            log.info("cannot connect to %s: %s", address, error)
        else:
            # An invite that was given at an earlier start has expired by now: the peer is
            # connected all the same.
            if answer is not InviteAnswer.NOT_NOW:
                return
        await trio.sleep(wait_s)
        wait_s = min(2 * wait_s, BOOTSTRAP_RETRY_MAX_S)
