"""Build the daemon's components from the data directory and the settings.

The `Participant` contains the components that interact with peers. Other components, such as
routes, saved searches and the inventory, are visible only to the user. The API serves both kinds,
so its `Service` object references all of them.
"""

from __future__ import annotations

import logging
import os
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import replace
from typing import Final

import trio

from passby.geo.cells import parse_cell
from passby.ledger.witness_policy import Policy
from passby.node import _community, _machine
from passby.node.api.service import Service
from passby.node.clock import Clock, machine_clock
from passby.node.daemon import _photo_wiring
from passby.node.events import person_told
from passby.node.feature import features
from passby.node.home import _backup
from passby.node.home._backup import advice as _backup_advice
from passby.node.home._backup import parts as _backup_parts
from passby.node.home.backup import Backup
from passby.node.home.browser_sessions import BrowserSessions
from passby.node.home.config import Config
from passby.node.home.crash_log import DaemonRuns
from passby.node.home.data_directory import Home
from passby.node.home.follow_list import FollowedAuthors
from passby.node.messages import _own_prekeys
from passby.node.messages.backup_host import BackupKeeper, BackupStore
from passby.node.messages.daily_backup import DailyBackup
from passby.node.net_libp2p import Libp2pNetwork
from passby.node.net_libp2p.peer_versions import announce_version
from passby.node.network.blocklist import Blocklist
from passby.node.network.connection_gate import Gate
from passby.node.network.interface import (
    DialError,
    Network,
    NotPassbyError,
    PeerId,
    RelayingNetwork,
)
from passby.node.network.known_peers import (
    KnownPeers,
    PastNeighbours,
    bootstrap_addresses_for_backup,
)
from passby.node.network.limits import REDIAL_FIRST_S
from passby.node.network.peer_selection import PeerFinder
from passby.node.network.reachability import RelayFinder
from passby.node.network.websocket_address import websocket_address
from passby.node.notifications.from_events import NotificationProducer
from passby.node.notifications.notice_store import NoticeStore
from passby.node.notifications.notifier import Notifier
from passby.node.parsing.bank_transfer import parse_iban
from passby.node.participant import Participant, PrivateData
from passby.node.storage.prune import DAY_MS
from passby.node.storage.writer_thread import InlineStorage, SqliteStorage, Storage
from passby.node.sync.rollback_check import ReadOnlyMode
from passby.node.trust import _code_key
from passby.node.trust.invite_link import Invite
from passby.node.trust.invite_redemption import InviteAnswer
from passby.node.trust.own_device_identity import Identity
from passby.node.trust.witness_key import WitnessGuard
from passby.node.version import own_version
from passby.protocol.direct_messages import Payment
from passby.protocol.errors import LocalError
from passby.protocol.i18n import gettext as _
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
    """Build the node's core, the `Participant`, for a data directory without starting it.

    `chance` is the source of randomness: it returns the requested number of random bytes.
    """
    identity = Identity(
        home.ledger_key(),
        config.name,
        home.certificate,
        home.certificate_salt,
        code_key=_code_key.from_ledger_seed(home.ledger_seed),
        trip=home.is_trip,
        box_seed=home.box_seed,
        witness_seed=guard.seed,
        former_box_seeds=home.former_box_seeds,
    )
    private = PrivateData(
        talk_path=home.talk_path,
        queue_path=home.queue_path,
        rules_path=home.rules_path,
        lowest_path=home.lowest_path,
        names_path=home.names_path,
        mail_path=home.mail_path,
        delivery_path=home.delivery_path,
        served_path=home.served_path,
        fulfilled_path=home.fulfilled_path,
        ratings_path=home.ratings_path,
        recalls_path=home.recalls_path,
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
    """Build the `Service` behind the API, which adds user-facing components to the participant."""
    node.messenger.has_guests = config.guests != "off"
    notices = NoticeStore(home.news_path, node.clock)

    async def reapply_service_settings() -> None:
        serve_others(node, network, home.config())
        await network.turn_away()

    def update_contact_details(new_config: Config) -> None:
        node.trading.contact_details.come_to(new_config.place)
        node.trading.contact_details.pay_to(_payment(new_config))
        node.trading.trade_service.recheck_all()

    notices.on_added(
        lambda notice: node.events.emit(
            person_told(notice.id, notice.kind, notice.text, notice.lot, notice.trade)
        )
    )
    service = Service(
        node,
        home.path,
        config.radius_m,
        stop,
        restart,
        refusal=lambda: storage.refusal,
        runs=runs,
        reading_only=ReadOnlyMode(
            lambda: storage.refusal,
            storage.vouch,
            node.chains,
            node.replication.own_head,
            node.identity.genesis,
        ),
        daily_backup=make_daily_backup(
            home, node, _is_read_only=lambda: storage.refusal is not None
        ),
        notices=notices,
        teller=Notifier(notices, home.path, home.config),
        passes=BrowserSessions(home.passes_path, node.clock),
        pictures=_photo_wiring.make_pictures(node, home.pictures_path),
        others_backups=others_backups,
        relay_use=network.relay_use,
        serve_anew=reapply_service_settings,
        offers_max=config.offers_max,
    )
    service.on_settings.append(update_contact_details)
    recheck_quiet = service.teller._recheck_quiet  # noqa: SLF001 - not public
    service.on_settings.append(recheck_quiet)
    service._on_files_edited(recheck_quiet)  # noqa: SLF001 - not public
    return service


def keep_backups(home: Home, node: Participant) -> BackupKeeper:
    """Store backups for the user's other devices and peers whose mailbox this node hosts."""
    root_key = None if home.is_trip else Certificate.parse(home.certificate).root
    community = node.part(_community.Community)
    store = BackupStore(
        home.backups_path,
        node.clock,
        _partners=community,
        _is_revoked=lambda device: device in node.chains.sealed,
    )
    return BackupKeeper(
        node.network, node.chains, store, node.holds_for, root_key, _partners=community
    )


def make_daily_backup(
    home: Home, node: Participant, *, _is_read_only: Callable[[], bool] = bool
) -> DailyBackup:
    """Build the component that uploads an encrypted backup of this node to peers every day."""
    hosted = node.part(_community.Hosted)

    def fit(
        peers: Sequence[str], now_ms: int, bytes_max: int | None, *extra: tuple[str, bytes]
    ) -> tuple[bytes, tuple[str, ...]]:
        # This runs in a thread while the node modifies its peer list, so read the list from disk.
        addresses = [*peers, *bootstrap_addresses_for_backup(home)]
        backup = Backup.of(home, addresses, now_ms, _bytes_max=bytes_max)
        notes = _backup_parts.notes_in(backup.files)
        return replace(backup, files=backup.files + extra).seal(), notes.left_out if notes else ()

    def fit_upload(
        peers: Sequence[str], now_ms: int, bytes_max: int
    ) -> tuple[bytes, tuple[str, ...]]:
        if not hosted.has_partners():
            return fit(peers, now_ms, bytes_max)
        # The next device needs them to read the mail that the host's partners hold.
        prekeys = node.part(_own_prekeys.OwnPrekeys).for_backup()
        return fit(peers, now_ms, bytes_max - len(prekeys[1]), prekeys)

    def sealed_backup(peers: Sequence[str], now_ms: int) -> bytes:
        is_guest = home.path.parent.name == "guests"
        return fit(peers, now_ms, _backup.GUEST_BYTES_MAX if is_guest else None)[0]

    def obstacle() -> str:
        if _is_read_only() or node.chains.author in node.chains.gaps:
            return _("Backups are paused, because some of your own entries may be missing.")
        return _backup_advice.paused_by_damage(home)

    return DailyBackup(
        node.network,
        node.chains,
        node.peer_identities,
        node.web_of_trust,
        node.mailbox_client,
        None if home.is_trip else Certificate.parse(home.certificate),
        node.identity.key,
        sealed_backup,
        home.kept_path,
        _fit=fit_upload,
        _hosted=hosted,
        _obstacle=obstacle,
    )


def make_news(config: Config, service: Service) -> NotificationProducer:
    """Build the component that turns node events into notifications for the user.

    Also switches the service's translation catalogue to the configured language.
    """
    service.spoken.become(config.language)
    return NotificationProducer(service.participant, service.notices, service.spoken)


# Networking: the libp2p host, services for other nodes, and peer discovery.

BOOTSTRAP_RETRY_MAX_S: Final = 30
"""Maximum backoff in seconds between attempts to connect to a bootstrap address."""
_SERVER_FILES_MAX: Final = 4096
"""Open files of a community node, whose connections alone can exceed the usual 1,024."""

log = logging.getLogger(__name__)


def make_network(home: Home, listen: Sequence[str], relays: Sequence[str]) -> Libp2pNetwork:
    """Build the libp2p network without starting it, and restore saved bans and blocks."""
    gate = Gate(home.standing_path, Blocklist(home.blocked_path))
    gate.restore()
    return Libp2pNetwork(home.transport_seed, list(listen), gate=gate, relays=relays)


def serve_others(node: Participant, network: RelayingNetwork, config: Config) -> None:
    """Apply the settings for witnessing, address sharing and relaying.

    Also restricts the choice of a replacement mailbox to peers in the user's web of trust.
    """
    node.own_witness.is_on = config.witness
    node.is_told_of = config.tell
    is_server = config.relay_for == "anybody" or config.guests != "off"
    network.gate.capacity.update(scale=_machine.scale() if is_server else 1)
    if is_server:
        _machine.allow_open_files(_SERVER_FILES_MAX)

    def is_trusted(peer: PeerId) -> bool:
        author = node.peer_identities.of(peer)
        return author is not None and node.web_of_trust.has(author)

    def may_use_relay(peer: PeerId) -> bool:
        return config.relay_for == "anybody" or is_trusted(peer)

    node.own_witness.is_known = node.web_of_trust.has
    node.mailbox_client.may_hold = is_trusted

    if config.relay_for != "nobody":
        network.relay_for(may_use_relay)
    else:
        network.relay_for(lambda _peer: False)


def discovery_tasks(
    node: Participant, network: Libp2pNetwork, config: Config, listen: Sequence[str]
) -> list[tuple[str, Callable[[], Awaitable[None]]]]:
    """Return (name for the log, task) for each task that discovers or identifies peers."""

    def emit_peer_known(peer: PeerId) -> None:
        node.events.emit({"kind": "peer-known", "peer": peer})

    node.peer_identities.on_known = emit_peer_known
    if not node.identity.trip:  # the exact version could link a trip device to its owner
        announce_version(own_version())
    node.reachability.accepts_websocket = any(map(websocket_address, listen))
    network.shares_addresses = config.tell and not node.identity.trip
    if network.shares_addresses:
        network.public_addresses = lambda: node.reachability.outside(node.router_ports.outside())
    tasks: list[tuple[str, Callable[[], Awaitable[None]]]] = [
        ("peer identification", node.peer_identities.run),
        ("peer reconnection", node.reconnector.run),
    ]
    if config.seek:
        finder = PeerFinder(
            network, node.known, node.peer_exchange, node.reachability, machine_clock
        )
        tasks.append(("peer discovery", finder.run))
        node.replication.on_introduced(lambda _peer, _author: finder.greet())
        tasks.append(("peer exchange with new peers", finder.run_greetings))
    relays = RelayFinder(network, node.reachability, network.ask_relay)
    tasks.append(("relay discovery", relays.run))
    for feature in features():
        tasks += feature.searches(node, config, listen)
    return tasks


async def join(node: Participant, address: str) -> None:
    """Connect to a bootstrap address or invite, retrying with backoff until it responds.

    After the first success, the network itself keeps the connection alive.
    """
    backoff_s = REDIAL_FIRST_S
    while address not in node.joining.abandoned:
        try:
            _peer, response = await node.joining.join(address)
        except NotPassbyError as error:
            log.warning("ignoring a bootstrap address: %s %s", error.message, error.hint)
            return
        except DialError:
            pass  # the network has logged each address with its cause
        except LocalError as error:
            # An invite link contains a secret token.
            log.info(
                "could not join %s: %s", "an invite" if Invite.is_link(address) else address, error
            )
        else:
            # An invite from an earlier run may have expired. The peer is connected anyway, so stop
            # retrying.
            if response is not InviteAnswer.NOT_NOW:
                return
        await trio.sleep(backoff_s)
        backoff_s = min(2 * backoff_s, BOOTSTRAP_RETRY_MAX_S)
