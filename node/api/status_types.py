"""The responses of the routes for the node's identity, status and health."""

from __future__ import annotations

from typing import Literal, TypedDict

from passby.node.api.common_types import PersonJson
from passby.node.api.ledger_types import HeadRef, LedgerCondition
from passby.node.api.trade_types import LateLoan
from passby.node.network.neighbour_search import NeighbourSearch
from passby.node.trade.json_types import ReceivedGoods


class Accepted(TypedDict):
    """An empty object, which confirms that the node has accepted the request."""


class Liveness(TypedDict):
    """The result of a liveness probe.

    Attributes:
        ok: Always true.
    """

    ok: bool


class ReadinessJson(TypedDict):
    """The result of a readiness probe.

    Attributes:
        ok: True if `store`, `clock` and `neighbour` are true and `ledger` is not `damaged`.
        store: True if the node can write to its storage.
        clock: True if the node's clock appears to be correct.
        neighbour: True if the node has been connected to a peer since it started.
        clock_note: Why the clock check failed, or an empty string.
        ledger: The `state` of `GET /v1/repairs/ledger`, or `incomplete` if this device's newest
            entries are lost.
        scanning: True while a check of the whole ledger is running or due.
        scanned_ms: When the last such check ended, or null if none has.
        read_only: True if the node refuses to publish. `GET /v1/status` has the reason.
    """

    ok: bool
    store: bool
    clock: bool
    neighbour: bool
    clock_note: str
    ledger: LedgerCondition
    scanning: bool
    scanned_ms: int | None
    read_only: bool


class _NodeFields(TypedDict):
    """The fields that identify a node.

    Attributes:
        name: Your display name.
        author: This device's public key.
        peer_id: The node's libp2p peer id.
        cell: The H3 cell of your home location.
        addresses: The node's network addresses, as multiaddrs.
    """

    name: str
    author: str
    peer_id: str
    cell: str
    addresses: list[str]


class IdentityJson(_NodeFields):
    """The node's identity.

    Attributes:
        root: The public part of your root key, which identifies you as a person and certifies the
            keys of all your devices.
    """

    root: str


class ClockStatus(TypedDict):
    """The result of the node's check of the system clock.

    Attributes:
        ok: True if the clock appears to be correct.
        note: Why the node considers the clock wrong, or an empty string.
    """

    ok: bool
    note: str


class ForwardedPort(TypedDict):
    """A port that the router forwards to the node.

    Attributes:
        address, port: The external IP address and port.
    """

    address: str
    port: int


class RouterStatus(TypedDict):
    """The state of automatic port forwarding on your router.

    Attributes:
        state: `unneeded` if the node listens only on this machine or has a public address, `left`
            if port forwarding is turned off, `asking` until the router responds, `open` if it
            forwards a port, `behind` if it is itself behind another router, `refused` if it
            declined, or `silent` if it did not respond.
        open: The forwarded ports.
        text: A description of the state for display.
    """

    state: Literal["unneeded", "left", "asking", "open", "behind", "refused", "silent"]
    open: list[ForwardedPort]
    text: str


class SyncCounters(TypedDict):
    """Counters for the replication of ledger entries from peers.

    Attributes:
        entries_received: The number of entries received.
        entries_repeated: The number of received entries that your node already had.
        entries_waiting: The number of entries that have arrived and are not stored yet.
        delay_s: The time for which the oldest of them has waited.
        is_behind: True if `delay_s` is at least two seconds. Searches may miss new listings.
    """

    entries_received: int
    entries_repeated: int
    entries_waiting: int
    delay_s: int
    is_behind: bool


class FailedRun(TypedDict):
    """An occasion on which the node crashed or otherwise stopped abnormally.

    Attributes:
        ended_ms, why: When and why the node stopped.
    """

    ended_ms: int
    why: str


class BackupLocation(PersonJson):
    """A node that stores a backup of this device.

    Attributes:
        own: True if that node is another of your devices.
        made_at_ms: When the backup was made.
    """

    own: bool
    made_at_ms: int


class BackupStatus(TypedDict):
    """The state of this device's backups.

    Attributes:
        kept: The nodes that store a backup, newest backup first.
        text: A summary for display.
        copied_ms: When you last exported a backup yourself, or null.
    """

    kept: list[BackupLocation]
    text: str
    copied_ms: int | None


class ConnectivityStatus(TypedDict):
    """The fields of `StatusJson` that show whether the node can exchange entries with peers."""

    peers: int
    chains: int
    addresses: list[str]
    clock: ClockStatus
    read_only: str | None


class StatusFigures(TypedDict, total=False):
    """The fields that features and other components add to the status.

    Attributes:
        chains_partial: The number of chains that your node stores only in part.
        wishes: The number of saved searches.
        wishes_met: The number of saved searches that match at least one offer.
        neighbour_search: Who is connected, and the progress of public discovery.
    """

    chains_partial: int
    wishes: int
    wishes_met: int
    neighbour_search: NeighbourSearch


class StatusJson(_NodeFields, StatusFigures):
    """A summary of the node's state.

    Attributes:
        version: The version of passby that the node runs.
        uptime_s: The time since the node started.
        peers: The number of connected peers.
        chains, entries: The number of chains (one per device) and entries that your node stores.
        is_read: False while the node is still loading its ledger or catching up with peers.
            Searches may miss offers during that time.
        lots_open, requests_open, trades_open: The number of open offers, requests and trades.
        bids: The number of bids from buyers that you have not responded to.
        quotes: The number of quotes from sellers that you can still accept.
        your_turn: The number of trades that need your action.
        recalled: The ids of your open trades whose goods have been recalled.
        late: The loans whose goods are overdue for return.
        keep: The goods that you most recently received and have not added to your inventory, or
            null.
        unanswered: The ids of the open trades in which another party sent the last message.
        head: The newest entry in this device's chain, or null if it has none.
        router: The state of automatic port forwarding.
        clock: The result of the node's check of the system clock.
        sync: Counters for the replication of ledger entries.
        read_only: The reason why the node refuses to sign new entries, or null.
        sealed_at: If this device is revoked, the sequence number of its last valid entry.
        frozen_from: If this device's chain is proven to break a protocol rule, for example by a
            fork, the sequence number of its first invalid entry.
        head_confirmed: True once a peer has confirmed that it has no newer entry by this device.
        failed_runs: The earlier runs that ended abnormally.
        notes: Advice for the user about the node's current state.
        backup: The state of this device's backups.
    """

    version: str
    uptime_s: int
    peers: int
    chains: int
    entries: int
    is_read: bool
    lots_open: int
    requests_open: int
    bids: int
    quotes: int
    trades_open: int
    your_turn: int
    recalled: list[str]
    late: list[LateLoan]
    keep: ReceivedGoods | None
    unanswered: list[str]
    head: HeadRef | None
    router: RouterStatus
    clock: ClockStatus
    sync: SyncCounters
    read_only: str | None
    sealed_at: int | None
    frozen_from: int | None
    head_confirmed: bool
    failed_runs: list[FailedRun]
    notes: list[str]
    backup: BackupStatus


class DoctorCheck(TypedDict):
    """The result of one diagnostic check.

    Attributes:
        name: The name of the check.
        ok: True if the check passed.
        detail: A description of the result.
        mend: Advice on fixing a failed check, or an empty string.
    """

    name: str
    ok: bool
    detail: str
    mend: str


class DoctorReport(TypedDict):
    """The results of the node's diagnostic checks.

    Attributes:
        checks: One result per check.
    """

    checks: list[DoctorCheck]
