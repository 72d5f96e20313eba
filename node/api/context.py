"""The state and services of a running node, shared by all API components."""

from __future__ import annotations

from collections import Counter
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

from passby.node._wakeups import directories as _directories
from passby.node.api.route_registration import ApiComponent
from passby.node.callbacks import Callbacks
from passby.node.home.atomic_files import PrivateFile
from passby.node.home.browser_sessions import BrowserSessions
from passby.node.home.config import Config
from passby.node.home.crash_log import DaemonRuns
from passby.node.home.data_directory import Home
from passby.node.i18n import _node_catalogue
from passby.node.messages.backup_host import BackupStore
from passby.node.messages.daily_backup import DailyBackup
from passby.node.network.interface import RelayUse
from passby.node.notifications.notice_store import NoticeStore
from passby.node.notifications.notifier import Notifier
from passby.node.parsing._time_zones import account as _account_zone
from passby.node.parsing.region import Region
from passby.node.participant import Participant
from passby.node.pictures.peer_transfer import Pictures
from passby.node.sync.rollback_check import ReadOnlyMode
from passby.protocol.errors import LocalError


@dataclass(eq=False, repr=False)
class RunningNode:
    """The services of a running node on which the API is built.

    The daemon creates one instance and starts the tasks of its services.
    """

    participant: Participant
    home: Path
    """Path of the node's data directory."""
    radius_m: int
    """Default search radius of `passby search`, in metres around the user's location."""
    stop: Callable[[], None]
    """Shuts down the daemon."""
    restart: Callable[[], None]
    """Stops the node and starts it again with the current settings."""
    refusal: Callable[[], LocalError | None]
    """Returns the error that prevents this device from appending entries, or None if it can append.
    """
    runs: DaemonRuns
    """Record of how the daemon's recent runs ended, including crashes."""
    reading_only: ReadOnlyMode
    """Lifts the read-only mode that a device enters when its data directory was copied or moved."""
    daily_backup: DailyBackup
    """Uploads an encrypted backup of this device to other nodes once a day."""
    notices: NoticeStore
    """The stored notifications for the user."""
    teller: Notifier
    """Delivers notifications to the user through the configured channels."""
    passes: BrowserSessions
    """The session tokens of browsers that are signed in to the web UI."""
    pictures: Pictures
    """Stores the photos of offers and exchanges them with peers."""
    others_backups: BackupStore
    """The backups that this node stores for other devices."""
    relay_use: Callable[[], RelayUse]
    """Returns usage statistics of the relay that this node runs for its peers."""
    serve_anew: Callable[[], Awaitable[None]]
    """Reloads the settings for the services that this node provides to peers, and applies them."""
    pushes: Counter[str] = field(default_factory=Counter)
    """Number of Web Push notifications sent, by outcome. Updated by the push feature."""
    offers_max: int = 0
    """Maximum number of listings that this device may have open at once, or 0 for no limit."""
    tasks: dict[str, Callable[[], Awaitable[None]]] = field(default_factory=dict)
    """Background tasks of features, keyed by the name used in the log.

    A task that fails is restarted.
    """
    at_end: list[Callable[[], None]] = field(default_factory=list)
    """Cleanup callbacks that features register to run after the node stops, such as closing files.
    """
    on_look: list[Callable[[str], None]] = field(default_factory=list)
    """Callbacks that receive the query text when the user searches the listings."""

    def __post_init__(self) -> None:
        self.copied = PrivateFile(Home(self.home).copied_path, int, 0)
        """When the user last exported a backup, in Unix milliseconds, or 0 if never."""
        self.settings = self.config()
        """Cached settings for frequent readers. `heed_settings` refreshes the cache."""
        self.spoken = _node_catalogue.NodeCatalogue(self.settings.language)
        """The node's configured language and formats. Updated in place when they change."""
        self.spoken.node_formats = Region(self.settings.country, self.settings.measure)
        self._time_zone = _account_zone.current()
        self._time_zone.change(self.settings.time_zone)
        self.on_settings: list[Callable[[Config], None]] = []
        """Callbacks that receive the new settings after each change."""
        self._on_files_edited = Callbacks[Callable[[], None]]()
        """Called when any program has changed config.toml or rules.toml. Never on a guest."""

    async def _report_file_edits(self) -> None:
        def report() -> None:
            # Commands read the zone from the file, and the node must agree with them.
            with suppress(LocalError):  # for example, the file is being edited
                if self.config().time_zone != self.settings.time_zone:
                    self.heed_settings()
            for callback in self._on_files_edited:
                callback()

        home = Home(self.home)
        await _directories.watch_files((home.config_path, home.rules_path), report)

    def heed_settings(self) -> None:
        """Reload the settings and apply those that need no restart (see `config.AT_ONCE`)."""
        self.settings = self.config()
        self.spoken.become(self.settings.language)
        self.spoken.node_formats = Region(self.settings.country, self.settings.measure)
        self._time_zone.change(self.settings.time_zone)
        for callback in self.on_settings:
            callback(self.settings)

    def config(self) -> Config:
        return Home(self.home).config()


class RunningApiComponent(ApiComponent):
    """An API component that needs the whole `RunningNode`, not only its `Participant`."""

    def __init__(self, running: RunningNode) -> None:
        super().__init__(running.participant)
        self._running = running
