"""Differentially private counts of the owners that a maker notice affects.

The maker gets an estimate of how many nodes own an affected item, protected by differential
privacy. Every node contributes, whether or not it owns such an item: 1 or 0, plus its own noise. A
node collects the sums of its downstream peers for a while, adds its contribution and sends one
total upstream. The noise mostly cancels out, and the remaining error grows with the square root of
the number of nodes. This protects a node from the maker, who sees only the overall sum, and from
its peers, who see noise as large as the signal. It does not protect the sum: a dishonest node can
report any value.
"""

from __future__ import annotations

import logging
import math
from collections import OrderedDict
from collections.abc import Callable
from typing import Final

import msgspec
import trio

from passby.node.features.items.persistent_maps import PersistentMaps
from passby.node.features.makers.notice_replication import (
    NOTICES_OF_MAKER_MAX,
    NoticeReplicator,
    NoticeSet,
)
from passby.protocol.errors import RemoteError
from passby.protocol.limits import COUNT_HOMES_MAX, COUNT_NOISE_MAX
from passby.protocol.maker_notice import (
    CountReport,
    NoticeStatus,
)

log = logging.getLogger(__name__)

_REPORT_ID_BYTES = 8

COUNT_EPSILON: Final = 1.0
"""Differential privacy parameter (epsilon) for a node's contribution to an owner count.

Any reported value is at most e**epsilon = 2.7 times as likely if the node owns the item as if it
does not. With 1, the sum over 10,000 nodes is off by about 140, which is accurate enough for a
maker. With 0.1 it would be off by 1,400, and with 5 a single report would almost reveal the true
value.
"""
COUNT_GATHER_S: Final = 120
"""Seconds to collect count reports from downstream peers before forwarding their sum.

Most nodes receive a notice within seconds, and a sum travels twenty hops within an hour.
"""
COUNTS_MAX: Final = 4096
"""Maximum number of notices for which count reports are being summed (100 bytes each)."""
REPORTS_KNOWN_MAX: Final = 16_384
"""Maximum number of count report IDs remembered to detect duplicates (1 MB)."""


class HomesCounted(msgspec.Struct, frozen=True):
    """A noisy count of the nodes that own an item affected by a maker notice.

    `homes` is the number of contributing nodes. Because of the noise, `sum` may be negative or
    greater than `homes`.
    """

    sum: int
    homes: int

    @property
    def off_by(self) -> int:
        """The 95% margin of error of `sum`, which is twice the standard deviation of the noise."""
        return round(2 * math.sqrt(self.homes * noise_variance()))


def noise_variance(epsilon: float = COUNT_EPSILON) -> float:
    """Return the variance of one node's noise: 2a / (1 - a)**2, where a = e**-epsilon."""
    a = math.exp(-epsilon)
    return 2 * a / (1 - a) ** 2


def noise(draw: Callable[[int], bytes], epsilon: float = COUNT_EPSILON) -> int:
    """Sample two-sided geometric noise for differential privacy.

    The probability of k is proportional to e**(-epsilon * abs(k)). `draw(n)` must return n random
    bytes.

    Source: Ghosh, Roughgarden, Sundararajan, "Universally Utility-Maximizing Privacy Mechanisms"
    (2009). The result is the difference of two geometric variables.
    """

    def geometric() -> int:
        # Uniform in (0, 1], built from 53 random bits (the precision of a float).
        uniform = ((int.from_bytes(draw(8), "big") >> 11) + 1) / 2**53
        return min(COUNT_NOISE_MAX, int(math.log(uniform) / -epsilon))

    return geometric() - geometric()


class OwnerCounter:
    """Sums noisy counts of the owners affected by a notice, and relays them towards its maker."""

    def __init__(
        self, notices: NoticeSet, kept: PersistentMaps, draw: Callable[[int], bytes]
    ) -> None:
        self._notices = notices
        self._random_bytes = draw
        self._totals = kept.map("counts", HomesCounted, NOTICES_OF_MAKER_MAX)
        self._gathered: OrderedDict[bytes, HomesCounted] = OrderedDict()
        """Partial sums that are waiting to be forwarded, by notice ID.

        They are stored only in memory, so a restart loses them. That is two minutes of reports, or
        more if the upstream peer is offline.
        """
        self._sent: dict[bytes, CountReport] = {}
        """Outgoing count reports that the upstream peer has not acknowledged yet, by report ID."""
        self._seen_reports: OrderedDict[bytes, None] = OrderedDict()
        self._wakeup = trio.Event()

    def total(self, notice: bytes) -> HomesCounted:
        """Return the noisy count of affected owners so far, for one of our own maker notices."""
        return self._totals.get(notice) or HomesCounted(0, 0)

    def add_own(self, notice: bytes, *, has_one: bool) -> None:
        """Add `has_one` plus privacy noise to the count of owners that a maker notice affects."""
        self._add(notice, HomesCounted(has_one + noise(self._random_bytes), 1))

    def take(self, report: CountReport) -> NoticeStatus:
        """Add a peer's count of affected owners to the sum for its maker notice.

        Duplicates are ignored. Returns `NO_WAY` (no route) if the notice is unknown.
        """
        if self._notices.brought_by(report.notice) is None:
            return NoticeStatus.NO_WAY
        if report.id not in self._seen_reports:
            self._seen_reports[report.id] = None
            if len(self._seen_reports) > REPORTS_KNOWN_MAX:
                self._seen_reports.popitem(last=False)
            self._add(report.notice, HomesCounted(report.sum, report.homes))
        return NoticeStatus.TAKEN

    def _add(self, notice: bytes, count: HomesCounted) -> None:
        if self._notices.brought_by(notice) == "":
            self._totals.put(notice, _sum(self.total(notice), count))
            return
        self._gathered[notice] = _sum(self._gathered.get(notice, HomesCounted(0, 0)), count)
        if len(self._gathered) > COUNTS_MAX:
            self._gathered.popitem(last=False)
        self._wakeup.set()

    async def run(self, spreading: NoticeReplicator) -> None:
        """Periodically forward the summed owner counts towards the makers, until cancelled."""
        while True:
            if not self._gathered and not self._sent:
                await self._wakeup.wait()
            await trio.sleep(COUNT_GATHER_S)
            self._wakeup = trio.Event()
            connected = spreading.neighbours()
            in_flight = {report.notice for report in self._sent.values()}
            for notice, count in list(self._gathered.items()):
                upstream = self._notices.brought_by(notice)
                if upstream is None:
                    del self._gathered[notice]
                elif upstream in connected and notice not in in_flight:
                    del self._gathered[notice]
                    report = CountReport(
                        self._random_bytes(_REPORT_ID_BYTES), notice, count.sum, count.homes
                    )
                    self._sent[report.id] = report
            for report in list(self._sent.values()):
                await self._send_report(spreading, report)

    async def _send_report(self, spreading: NoticeReplicator, report: CountReport) -> None:
        """Send a count of affected owners to the peer that delivered the notice, if connected.

        An unacknowledged report is later resent with the same ID, so the receiver counts it once.
        """
        upstream = self._notices.brought_by(report.notice)
        if upstream is None:
            del self._sent[report.id]
        elif upstream in spreading.neighbours():
            try:
                status = await spreading.send(upstream, report)
            except RemoteError as error:
                log.debug("%s takes no count: %s", upstream, error)
                return
            if status is not NoticeStatus.NOT_NOW:
                del self._sent[report.id]


def _sum(first: HomesCounted, second: HomesCounted) -> HomesCounted:
    return HomesCounted(first.sum + second.sum, min(COUNT_HOMES_MAX, first.homes + second.homes))
