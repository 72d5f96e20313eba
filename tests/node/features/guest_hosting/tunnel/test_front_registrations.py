"""A registration ends when its status changes, on virtual time."""

import pytest
import trio
from tests.node.features.community_node.town import Machine, simulated_test

from passby.node.features.guest_hosting._tunnel import wire
from passby.node.features.guest_hosting._tunnel.front import Decision, Front, Policy, Registration
from passby.protocol.keys import Certificate, SigningKey


@pytest.mark.slow
@pytest.mark.parametrize("change", ["vouches", "blocked"])
@simulated_test
async def test_a_registration_ends_when_the_operator_vouches_for_or_blocks_the_member(town, change):
    elm, ann = [await Machine(town, town.folder / name, "80").start() for name in ("Elm", "Ann")]
    front = Front(elm.node, elm.home.path, "elm.example")
    town.nursery.start_soon(front.run)
    approved = ann.root if change == "blocked" else SigningKey(bytes(32))
    front.change(Policy(is_on=True, decisions=(Decision(approved.public, "", is_approved=True),)))
    await ann.node.network.connect(elm.node.network.addresses()[0])
    stream = await ann.node.network.open_stream(elm.peer, wire.REGISTER_PROTOCOL)
    await stream.send_all(wire.framed(ann.home.certificate))
    await trio.sleep(100)
    status = wire.Status.OPEN if change == "blocked" else wire.Status.PENDING
    assert front.registrations[ann.peer].status is status
    await elm.api.post(
        f"/v1/{change}", {"who" if change == "blocked" else "author": ann.device.hex()}
    )
    await trio.sleep(2)
    assert not front.registrations


def _register(front, machine):
    registration = Registration(
        machine.peer, Certificate.parse(machine.home.certificate), machine.ip
    )
    front._add(registration)
    return registration.status.name


async def _vouch(voucher, *machines, stands=True):
    for machine in machines:
        await voucher.node.web_of_trust.vouch(machine.device, stands=stands)
    await trio.sleep(60)


@pytest.mark.slow
@simulated_test
async def test_only_the_operators_own_vouch_gives_a_new_address_and_existing_ones_stay(
    town, monkeypatch
):
    monkeypatch.setattr(f"{Front.__module__}._CLAIM_WITHIN_MS", 200_000)
    elm = await town.host("Elm")
    guest = await town.guest("Ina", elm)
    existing, late, new = [await town.member(name, elm.link) for name in ("Ann", "Bo", "Cy")]
    await _vouch(elm, guest)
    await _vouch(guest, existing, late)
    front = Front(elm.node, elm.home.path, "elm.example")
    front.policy.write(Policy(is_on=True))  # as an earlier release left it
    town.nursery.start_soon(front.run)
    await trio.sleep(1)
    await _vouch(guest, new)
    assert all(elm.node.web_of_trust.has(each.device) for each in (guest, late, new))
    assert [_register(front, each) for each in (existing, guest, new)] == ["OPEN", *["PENDING"] * 2]

    await trio.sleep(200)
    front = Front(elm.node, elm.home.path, "elm.example")
    front._upgrade_policy()
    assert [_register(front, each) for each in (existing, late, new)] == ["OPEN", *["PENDING"] * 2]
    await _vouch(elm, new)
    assert _register(front, new) == "OPEN"
    await _vouch(elm, new, stands=False)
    await _vouch(guest, existing, stands=False)
    assert [_register(front, each) for each in (existing, new)] == ["PENDING"] * 2
