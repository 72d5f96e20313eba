"""Monitoring endpoints: OpenMetrics at /metrics, and the health checks /livez and /readyz.

They are off by default and expose no personal data. The format is specified at
https://prometheus.io/docs/specs/om/open_metrics_spec/
"""

from __future__ import annotations

import logging
import os
from collections.abc import Awaitable, Callable, Iterator, Mapping
from dataclasses import dataclass
from typing import Final, cast

import trio
from hypercorn.config import Config
from hypercorn.trio import serve
from hypercorn.typing import ASGIFramework
from prometheus_client import CollectorRegistry, Metric
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, InfoMetricFamily
from prometheus_client.openmetrics.exposition import CONTENT_TYPE_LATEST, generate_latest
from starlette.applications import Starlette
from starlette.requests import Request
from starlette.responses import JSONResponse, Response
from starlette.routing import Route

from passby.node.api.service import Service
from passby.node.version import own_version
from passby.node.web.server import listen

log = logging.getLogger(__name__)


async def show_metrics(
    address: str, service: Service, stop: Callable[[], Awaitable[None]] = trio.sleep_forever
) -> None:
    """Serve the monitoring endpoints at `address`, or the next free port, until `stop` returns."""
    listener = listen(address)
    if listener is None:
        log.warning("no port from %s on is free, so there are no metrics", address)
        return
    log.info("metrics are at http://%s:%d/metrics", *listener.getsockname())
    with listener:
        config = Config()
        config.bind = [f"fd://{os.dup(listener.fileno())}"]
        config.accesslog = None
        config.errorlog = logging.getLogger("hypercorn.error")
        app = cast("ASGIFramework", metrics_app(service))
        await serve(app, config, mode="asgi", shutdown_trigger=stop)


def metrics_app(service: Service) -> Starlette:
    """Return the ASGI app that serves /metrics, /livez and /readyz."""

    async def metrics(_: Request) -> Response:
        node = service.participant
        backup_times_ms = [place.made_at_ms for place in service.daily_backup.places()]
        snapshot = Monitored(
            version=own_version(),
            peers=len(node.network.peers()),
            open_trades=len(node.desk.open_trades()),
            entries_received=node.replication.counts.received,
            pushes=service.pushes,
            last_backup_ms=max(backup_times_ms, default=0),
        )
        return Response(openmetrics(snapshot), headers={"Content-Type": CONTENT_TYPE})

    async def live(_: Request) -> Response:
        return JSONResponse({"ok": True})

    async def ready(_: Request) -> Response:
        readiness = await service.readiness.look()
        return JSONResponse(readiness, 200 if readiness["ok"] else 503)

    return Starlette(
        routes=[Route("/metrics", metrics), Route("/livez", live), Route("/readyz", ready)]
    )


CONTENT_TYPE: Final = CONTENT_TYPE_LATEST


@dataclass(eq=False)  # the Prometheus registry hashes collectors by identity
class Monitored:
    """A snapshot of the node's metrics, which acts as a Prometheus collector."""

    version: str
    peers: int
    open_trades: int
    entries_received: int
    """Number of ledger entries received from peers since the node started."""
    pushes: Mapping[str, int]
    """Number of push notifications since the node started, by result."""
    last_backup_ms: int
    """Time of the newest off-site backup in Unix milliseconds, or 0 if there is none."""

    def collect(self) -> Iterator[Metric]:
        """Yield the metric families. Called by the Prometheus registry."""
        yield InfoMetricFamily("passby_build", "What runs here", {"version": self.version})
        yield GaugeMetricFamily("passby_peers", "Neighbours connected now", self.peers)
        yield GaugeMetricFamily("passby_open_trades", "Own trades under way", self.open_trades)
        yield CounterMetricFamily(
            "passby_entries_received", "Entries that neighbours brought", self.entries_received
        )
        pushes = CounterMetricFamily("passby_pushes", "Notices pushed to phones", labels=["result"])
        for result, count in sorted(self.pushes.items()):
            pushes.add_metric([result], count)
        yield pushes
        yield GaugeMetricFamily(
            "passby_last_backup_timestamp_seconds",
            "When the newest backup was made that is kept elsewhere; 0 for none",
            self.last_backup_ms / 1000,
        )


def openmetrics(figures: Monitored) -> bytes:
    """Render the metrics in the OpenMetrics text format."""
    registry = CollectorRegistry(auto_describe=False)
    registry.register(figures)
    # the library lacks annotations here
    exposition: bytes = generate_latest(registry)  # type: ignore[no-untyped-call]
    return exposition
