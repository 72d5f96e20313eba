"""What a running node consists of: the parts of the API take from it what they speak of."""

from __future__ import annotations

from collections import Counter
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from pathlib import Path

from passby.node.api.routing import ApiComponent
from passby.node.home.atomic_files import PrivateFile
from passby.node.home.browser_sessions import BrowserSessions
from passby.node.home.config import Config
from passby.node.home.crash_log import DaemonRuns
from passby.node.home.data_directory import Home
from passby.node.i18n.catalogue import HomeLanguage
from passby.node.messages.backup_host import BackupStore
from passby.node.messages.daily_backup import DailyBackup
from passby.node.network.interface import RelayUse
from passby.node.notifications.notice_store import NoticeStore
from passby.node.notifications.notifier import Notifier
from passby.node.participant import Participant
from passby.node.pictures.exchange import Pictures
from passby.node.sync.rollback_check import ReadingOnly
from passby.protocol.errors import LocalError


@dataclass(eq=False, repr=False)
class RunningNode:
    """The parts of a node below its API. The daemon makes them once, and starts their tasks."""

    participant: Participant
    home: Path
    """The node's folder, for what `passby doctor` looks at."""
    radius_m: int
    """How far around the home `passby book` looks unless told."""
    stop: Callable[[], None]
    """Ends the daemon."""
    restart: Callable[[], None]
    """Ends the node, and begins anew with the settings of then."""
    refusal: Callable[[], LocalError | None]
    """Tells why own entries cannot be appended, or None."""
    runs: DaemonRuns
    """How the daemon's last runs ended."""
    reading_only: ReadingOnly
    """Ends what keeps this device from writing."""
    daily_backup: DailyBackup
    """Leaves a backup with others every day."""
    notices: NoticeStore
    """What the person is told."""
    teller: Notifier
    """Tells it."""
    passes: BrowserSessions
    """Who may see the pages."""
    pictures: Pictures
    """Photos of offers."""
    others_backups: BackupStore
    """Backups that are kept for others."""
    relay_use: Callable[[], RelayUse]
    """Tells what is relayed."""
    serve_anew: Callable[[], Awaitable[None]]
    """Does for others what the settings say now."""
    pushes: Counter[str] = field(default_factory=Counter)
    """What came of notices that were pushed to phones, by result; whoever pushes counts here."""
    offers_max: int = 0
    """How many offers and requests may be open at a time; 0 sets no bound."""
    tasks: dict[str, Callable[[], Awaitable[None]]] = field(default_factory=dict)
    """What features do all the time, by its name in the log; each is begun anew if it fails."""
    at_end: list[Callable[[], None]] = field(default_factory=list)
    """What features do when the node has stopped, as closing their files."""
    on_look: list[Callable[[str], None]] = field(default_factory=list)
    """Called with what the person looks for among offers."""

    def __post_init__(self) -> None:
        self.copied = PrivateFile(Home(self.home).copied_path, int, 0)
        """When the person last took a copy of the home away, Unix milliseconds."""
        self.settings = self.config()
        """The settings as the node last heard of them, for who asks often."""
        self.spoken = HomeLanguage(self.settings.language)
        """The language of the home, whichever that is by then."""
        self.on_settings: list[Callable[[Config], None]] = []
        """Called with the settings after each change."""

    def heed_settings(self) -> None:
        """Go on by the settings as they are now, as far as they are `AT_ONCE`."""
        self.settings = self.config()
        self.spoken.become(self.settings.language)
        for heed in self.on_settings:
            heed(self.settings)

    def config(self) -> Config:
        return Home(self.home).config()


class RunningApiComponent(ApiComponent):
    """A part of the API that speaks of more than the participant."""

    def __init__(self, running: RunningNode) -> None:
        super().__init__(running.participant)
        self._running = running
