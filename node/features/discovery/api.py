"""Peer discovery and reachability beyond invites and peer exchange.

This feature requests a port mapping from the router (`port_mapping.py`), finds peers on the LAN
(`mdns.py`) and along the user's routes (`route_peers.py`, `route_sellers.py`), takes part in
passby's own DHT (`dht.py`), and makes first contact through the IPFS DHT (`public/`). The settings
`ports`, `mdns`, `seek`, `dht` and `public_discovery` control them.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING

from passby.node.callbacks import Callbacks
from passby.node.feature import NodeFeature, route
from passby.node.home.data_directory import Home
from passby.node.network.discovery_progress import DiscoveryProgress, discovery_off
from passby.protocol.errors import ConfigError, UsageError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from collections.abc import Awaitable, Iterator, Sequence

    import trio

    from passby.node.api.service import Service
    from passby.node.features.discovery.public.service import PublicDiscovery
    from passby.node.home.config import Config
    from passby.node.participant import Participant


class DiscoveryFeature(NodeFeature):
    """Starts the background tasks for port mapping, mDNS, the DHT and public discovery."""

    def __init__(self, node: Service) -> None:
        self._service = node
        self._public: PublicDiscovery | None = None
        self._scope: trio.CancelScope | None = None
        """Ends the run of public discovery, or the wait for it. None if the node is stopped."""
        self._bootstrap: tuple[str, ...] | None = None
        """The `discovery_servers` of the current run, or None while public discovery is off."""
        self._on_progress = Callbacks[Callable[[], None]]()
        """Called when the result of `snapshot` may have changed."""
        node.on_settings.append(self._apply_settings)
        node.tasks["public discovery"] = self._run_public_discovery

    @route("GET /v1/discovery")
    async def progress(self) -> DiscoveryProgress:
        """Return the progress of the search for neighbours on the public IPFS network."""
        return self.snapshot()

    def snapshot(self) -> DiscoveryProgress:
        """Return the same as `progress`, for synchronous callers."""
        progress = discovery_off()
        if self._scope is None or self._wanted_bootstrap() is None:
            return progress
        if self._public is None or self._scope.cancel_called:
            progress["state"] = "connecting"
            return progress
        return self._public.progress()

    @route("POST /v1/discovery/search")
    async def search(self) -> DiscoveryProgress:
        """Search for neighbours now, or as soon as the rate limit allows.

        Raises:
            UsageError: public discovery is off.
        """
        if self._wanted_bootstrap() is None:
            raise UsageError(
                _("Public discovery is off."), "passby config set public_discovery true"
            )
        if self._public is not None:
            self._public.search_soon()
        return self.snapshot()

    def _wanted_bootstrap(self) -> tuple[str, ...] | None:
        settings, is_trip = self._service.settings, self._service.participant.identity.trip
        return settings.discovery_servers if settings.public_discovery and not is_trip else None

    def _apply_settings(self, _config: Config) -> None:
        if self._scope is not None and self._wanted_bootstrap() != self._bootstrap:
            self._scope.cancel()

    def _report_progress(self) -> None:
        for callback in self._on_progress:
            callback()

    async def _run_public_discovery(self) -> None:
        """Run public discovery while its setting is on, and restart it if its servers change."""
        import trio

        while True:
            self._bootstrap = self._wanted_bootstrap()
            self._report_progress()
            with trio.CancelScope() as self._scope:
                if self._bootstrap is None:
                    await trio.sleep_forever()
                from passby.node.features.discovery.public.service import PublicDiscovery

                path = self._service.home / "discovery-servers.json"
                self._public = PublicDiscovery.of(self._service.participant, path, self._bootstrap)
                self._public._on_progress = self._report_progress  # noqa: SLF001 - same package
                try:
                    async with trio.open_nursery() as nursery:
                        nursery.start_soon(self._watch_consent)
                        await self._public.run()
                finally:
                    self._public = None

    async def _watch_consent(self) -> None:
        """Stop public discovery if config.toml turns it off and the API was not notified.

        That happens after an edit by hand, or a `passby config set` while the node is starting.
        """
        from passby.node._wakeups import Wakeup
        from passby.node._wakeups.subscriptions import subscribed

        service, edited = self._service, Wakeup()
        with subscribed(edited.set, [service._on_files_edited]):  # noqa: SLF001 - not public
            while True:
                with suppress(ConfigError):  # for example, the file is being edited
                    if not Home(service.home).chosen().public_discovery:
                        service.heed_settings()
                await edited.wait()

    @staticmethod
    def take_part(node: Participant) -> None:
        from passby.node import _wakeups
        from passby.node.features.discovery.port_mapping import RouterPorts

        ports = RouterPorts(node.network.addresses, node.identity.code_key, node.clock)
        ports.on_opened = node.reachability.forget
        ports.connected_since = node.network.connected_since
        ports._follow(_wakeups.network_changes(node.network))  # noqa: SLF001 - same package
        node.router_ports = ports

    @staticmethod
    def searches(
        node: Participant, config: Config, listen: Sequence[str]
    ) -> Iterator[tuple[str, Callable[[], Awaitable[None]]]]:
        from passby.node.features.discovery.dht import Dht
        from passby.node.features.discovery.port_mapping import RouterPorts
        from passby.node.features.discovery.route_peers import RoutePeerFinder
        from passby.node.features.discovery.route_sellers import RouteSellerFinder

        dht = None
        if config.dht:
            cell = node.location_privacy.topic
            dht = Dht(
                node.network, node.known, node.network_id, cell, node.told_addresses, node.clock
            )
            dht.missed = lambda: [lost_peer.peer for lost_peer in node.reconnector.missed()]
            yield "the shared table of addresses", dht.run
        if config.seek:
            finder = RoutePeerFinder(node, None if dht is None else dht.nodes_in)
            yield "the search for peers along routes", finder.run
            yield "the search for sellers along routes", RouteSellerFinder(node).run
        if config.ports == "ask":
            yield "the question to the router", partial(node.part(RouterPorts).keep, listen)
        else:
            node.router_ports.leave()
        if config.mdns:
            yield "the search on the home network (mDNS)", partial(_discover_on_lan, node)


async def _discover_on_lan(node: Participant) -> None:
    """Run mDNS discovery, and connect to peers on the LAN as they are found."""
    from passby.node.features.discovery.mdns import MdnsDiscovery, connect_found
    from passby.protocol.gossip_topics import topic_for

    network, topic = node.network, topic_for(node.location_privacy.topic)
    discovery = MdnsDiscovery(network.peer_id, network.addresses, topic)
    async with discovery.run():
        await connect_found(network, discovery.found)
