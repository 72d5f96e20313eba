"""The connectivity data that the web app's status bar displays."""

import pytest
from tests.ledger.people import Person
from tests.node.virtual_service import virtual_service

from passby.ledger.ingest import SignatureCheck
from passby.node.web.status_bar import StatusCache


@pytest.fixture
async def service(tmp_path, nursery, autojump_clock):
    async with virtual_service(tmp_path, nursery) as started:
        yield started


async def test_the_connectivity_status_reports_the_number_of_stored_chains(service):
    chains = service.participant.chains
    await chains.admit(Person("bob").device("phone").records, SignatureCheck.RUNS)
    assert service.health.connectivity()["chains"] == chains.reader.counts().authors == 2


@pytest.mark.parametrize(
    ("address", "warning"),
    [
        ("/ip4/192.0.2.7/tcp/4411", "No neighbours are online."),
        ("/ip4/127.0.0.1/tcp/4411", "Can't reach your neighbours."),
    ],
)
async def test_the_status_bar_warns_that_there_are_no_peers_without_running_a_ledger_count(
    service, monkeypatch, address, warning
):
    chains = service.participant.chains
    with monkeypatch.context() as patch:
        patch.setattr(service.participant, "addresses", lambda: [address])
        patch.setattr(chains.reader, "counts", lambda: pytest.fail("counted the entries"))
        assert await StatusCache(service).gravest() is None
        await chains.admit(Person("bob").device("phone").records, SignatureCheck.RUNS)
        state = await StatusCache(service).gravest()
        assert state is not None
        assert state.what == warning
