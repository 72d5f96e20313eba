"""The cache of device owners that name lookups and reputations share."""

import pytest
from tests.ledger.people import Person
from tests.node.networks import MemoryNetworkFactory
from tests.node.street import street

from passby.ledger.ingest import SignatureCheck


@pytest.fixture
async def node():
    async with street(MemoryNetworkFactory()) as lane:
        yield (await lane.open("ann")).participant


async def test_grouping_devices_by_owner_reads_no_certificates_after_preloading(node, monkeypatch):
    bob = Person("bob")
    devices = [bob.device("phone"), bob.device("laptop"), Person("cem").device("phone")]
    for device in devices:
        await node.chains.admit(device.records, SignatureCheck.RUNS)
    await node.names.owners.preload()
    with monkeypatch.context() as patch:
        patch.setattr(node.chains.reader, "person_of", lambda _: pytest.fail("read the ledger"))
        assert len(node.names.one_of_each(device.public for device in devices)) == 2


async def test_a_revocation_reveals_the_owner_of_a_device_whose_chain_has_already_forked(node):
    bob = Person("bob")
    phone, private = bob.device("phone"), bob.device("laptop", private=True)
    private.note()
    fork = private.fork(2)
    fork.note(b"\x81\x01\x02")
    for device in (phone, private, fork):
        await node.chains.admit(device.records, SignatureCheck.RUNS)
    assert node.chains.is_frozen(private.public)
    assert len(node.names.one_of_each([phone.public, private.public])) == 2
    await node.chains.add_statement(bob.revocation(private.records[0], bob.opening(private)))
    assert len(node.names.one_of_each([phone.public, private.public])) == 1
