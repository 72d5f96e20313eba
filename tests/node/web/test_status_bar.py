"""The source of the status bar's state."""

import random

import pytest
from tests.ledger.people import Person

from passby.ledger.ingest import SignatureCheck
from passby.node.lab.simulate.memory_network import MemoryWorld, NetworkFaults
from passby.node.lab.simulate.random_trading import VirtualHome
from passby.node.web.status_bar import StatusCache


@pytest.fixture
async def service(tmp_path, nursery, autojump_clock):
    services = []
    world, rng = MemoryWorld(1, NetworkFaults()), random.Random(1)
    home = VirtualHome(
        "Ann", tmp_path, world, rng, nursery, tasks=lambda made: services.append(made) or ()
    )
    await home.start()
    yield services[0]
    await home.stop()


async def test_connectivity_agrees_with_the_full_status(service):
    chains = service.participant.chains
    await chains.admit(Person("bob").device("phone").records, SignatureCheck.RUNS)
    connectivity = service.health.connectivity()
    assert connectivity["chains"] == 2
    assert connectivity.items() <= service.health.status().items()


async def test_the_status_bar_reports_missing_peers_without_counting_entries(service, monkeypatch):
    chains = service.participant.chains
    with monkeypatch.context() as patch:
        patch.setattr(chains.reader, "counts", lambda: pytest.fail("counted the entries"))
        assert await StatusCache(service).gravest() is None
        await chains.admit(Person("bob").device("phone").records, SignatureCheck.RUNS)
        assert await StatusCache(service).gravest() is not None
