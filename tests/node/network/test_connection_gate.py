"""The connection gate: peer scores, bans, subnets, the user's blocklist and their persistence."""

from __future__ import annotations

from contextlib import suppress
from hashlib import sha256
from ipaddress import ip_address
from pathlib import Path

import pytest
import trio
import trio.testing
from tests.attacks.village import new_network
from tests.node.networks import eventually

from passby.node.net_libp2p import Libp2pNetwork
from passby.node.network.blocklist import BLOCKED_MAX, BLOCKED_PEERS_MAX, Block, Blocklist
from passby.node.network.connection_gate import (
    BAN_FIRST_S,
    BAN_MAX_S,
    BAN_REMEMBERED_S,
    BANS_MAX,
    KNOCK_PAUSE_S,
    KNOCKS_LET_IN,
    KNOCKS_MAX,
    SUBNET_BANS,
    Bans,
    Gate,
    GateRefusal,
)
from passby.node.network.subnets import (
    distance_of_dial,
    ip_in,
    is_private_address,
    owner_of,
    read_ip,
    read_subnet,
    subnet_of,
)
from passby.protocol.errors import LocalError, RefusedError

OUTSIDE = ip_address("203.0.113.7")
LATER_MS = 3_600_000


class Clock:
    def __init__(self) -> None:
        self.now_ms = 1_800_000_000_000

    def __call__(self) -> int:
        return self.now_ms


def test_an_ip_address_is_extracted_only_from_a_valid_ip_multiaddr() -> None:
    assert str(ip_in("/ip4/192.0.2.7/tcp/4411/p2p/x")) == "192.0.2.7"
    assert str(ip_in("/ip6/2001:db8::1/tcp/4411")) == "2001:db8::1"
    assert ip_in("/dns4/example.org/tcp/4411") is None
    assert ip_in("/ip4/999.0.2.7/tcp/1") is None
    assert read_ip("::ffff:192.0.2.7") == ip_address("192.0.2.7")


def test_subnets_are_24_bits_for_ipv4_and_48_bits_for_ipv6() -> None:
    assert str(subnet_of(OUTSIDE)) == "203.0.113.0/24"
    assert str(subnet_of(ip_address("2001:db8:1:2:3:4:5:6"))) == "2001:db8:1::/48"
    assert str(read_subnet("10.0.0.7/24")) == "10.0.0.0/24"
    assert read_subnet("10.0.0.7") is None
    assert read_subnet("Ben/24") is None
    assert [
        is_private_address(ip_address(text)) for text in ("192.168.1.4", "fe80::1", "203.0.113.7")
    ] == [
        True,
        True,
        False,
    ]


def test_a_carrier_grade_nat_address_is_not_public() -> None:
    first, last, after = (ip_address(f"100.{end}") for end in ("64.0.1", "127.255.254", "128.0.1"))
    assert [is_private_address(address) for address in (first, last, after)] == [True, True, False]
    shared, public = "/ip4/100.64.0.1/tcp/4411/p2p/me", "/ip4/203.0.113.7/tcp/4411/p2p/me"
    assert distance_of_dial(shared) > distance_of_dial(public)


def test_dial_order_is_public_then_lan_then_relay_then_loopback() -> None:
    best_first = [
        "/ip4/203.0.113.7/tcp/4411/p2p/me",
        "/ip4/192.168.1.4/tcp/4411/p2p/me",
        "/ip4/198.51.100.1/tcp/4411/p2p/relay/p2p-circuit/p2p/me",
        "/ip4/127.0.0.1/tcp/4411/p2p/me",
    ]
    assert [distance_of_dial(address) for address in best_first] == [0, 1, 2, 3]


def test_ipv6_addresses_are_grouped_by_their_48_bit_prefix() -> None:
    assert owner_of("2001:db8:1:2::1") == owner_of("2001:db8:1:ffff::9") == "2001:db8:1::/48"
    assert owner_of("192.0.2.7") != owner_of("192.0.2.8")
    assert owner_of("") == ""


def test_each_further_ban_doubles_in_length_up_to_a_limit() -> None:
    bans, now_s, lengths = Bans(), 0.0, []
    for _ in range(12):
        (ban,) = bans.ban("peer", None, now_s)
        lengths.append(ban.until_s - now_s)
        assert bans.until_s("peer", None, now_s) == ban.until_s
        now_s = ban.until_s
        assert bans.until_s("peer", None, now_s) is None
    assert lengths[:3] == [BAN_FIRST_S, 2 * BAN_FIRST_S, 4 * BAN_FIRST_S]
    assert lengths[-1] == BAN_MAX_S
    (ban,) = bans.ban("peer", None, now_s + BAN_REMEMBERED_S + 1)
    assert ban.count == 1


def test_the_number_of_stored_bans_is_limited() -> None:
    bans = Bans()
    for n in range(BANS_MAX + 50):
        bans.ban(f"peer {n}", None, float(n))
    assert len(list(bans)) == BANS_MAX
    assert bans.until_s(f"peer {BANS_MAX + 49}", None, 0.0) is not None


def test_banning_several_peers_in_one_ipv6_prefix_bans_the_whole_prefix() -> None:
    bans = Bans()
    for number in range(SUBNET_BANS):
        bans.ban(f"made up {number}", ip_address(f"2001:db8:1:{number}::1"), 0)
    assert bans.until_s("another", ip_address("2001:db8:1:ffff::1"), 1) is not None
    assert bans.until_s("neighbour", ip_address("2001:db8:2::1"), 1) is None


def test_lifting_a_subnets_ban_lets_its_peers_in_again() -> None:
    bans = Bans()
    for n in range(SUBNET_BANS):
        made = bans.ban(f"peer {n}", OUTSIDE, 0.0)
    assert [ban.whom for ban in made] == ["peer 2", "203.0.113.0/24"]
    assert bans.until_s(None, ip_address("203.0.113.99"), 1.0) is not None
    assert bans.lift("203.0.113.0/24")
    assert bans.in_force(1.0) == []
    assert not bans.lift("203.0.113.0/24")


async def test_scores_and_bans_survive_a_restart(tmp_path: Path) -> None:
    clock, path = Clock(), tmp_path / "standing.json"
    gate = Gate(path, clock=clock)
    gate.blame("faulty", 60, None)
    for n in range(SUBNET_BANS):
        assert gate.blame(f"cut {n}", 100, OUTSIDE)
    gate.save()
    clock.now_ms += 60_000

    again = Gate(path, clock=clock)
    again.restore()
    assert again.refuses("faulty", None) is GateRefusal.MUTED
    assert again.refuses("cut 0", None) is GateRefusal.BANNED
    assert again.refuses("new", OUTSIDE) is GateRefusal.BANNED
    assert again.refuses("new", ip_address("198.51.100.1")) is None
    again.save()
    clock.now_ms += 24 * LATER_MS + 1

    much_later = Gate(path, clock=clock)
    much_later.restore()
    assert much_later.refuses("faulty", None) is None
    assert much_later.refuses("cut 0", OUTSIDE) is None
    assert {ban.count for ban in much_later.bans} == {1}


async def test_unsaved_state_is_saved_on_shutdown(tmp_path: Path) -> None:
    path = tmp_path / "standing.json"
    gate = Gate(path)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(gate.run)
        await trio.testing.wait_all_tasks_blocked()
        gate.blame("cut", 100, None)
        nursery.cancel_scope.cancel()
    again = Gate(path)
    again.restore()
    assert again.refuses("cut", None) is GateRefusal.BANNED


async def test_setting_the_clock_back_does_not_lengthen_a_ban(tmp_path: Path) -> None:
    clock, path = Clock(), tmp_path / "standing.json"
    gate = Gate(path, clock=clock)
    gate.blame("cut", 100, None)
    gate.save()
    clock.now_ms -= 10 * 365 * 24 * LATER_MS
    again = Gate(path, clock=clock)
    again.restore()
    until_s = again.bans.until_s("cut", None, trio.current_time())
    assert until_s is not None
    assert until_s - trio.current_time() <= BAN_MAX_S


async def test_a_misbehaving_anchor_peer_is_disconnected_but_exempt_from_bans() -> None:
    gate = Gate()
    gate.anchor(["anchor"])
    assert gate.blame("anchor", 100, OUTSIDE)
    assert gate.bans.in_force(trio.current_time()) == []
    assert gate.refuses("anchor", OUTSIDE) is GateRefusal.MUTED
    gate.lift("anchor")
    for n in range(SUBNET_BANS):
        gate.blame(f"cut {n}", 100, OUTSIDE)
    assert gate.refuses("anchor", OUTSIDE) is None
    assert gate.refuses("other", OUTSIDE) is GateRefusal.BANNED


async def test_lifting_a_ban_also_resets_the_peers_score() -> None:
    gate = Gate()
    gate.blame("cut", 100, None)
    assert gate.lift("cut")
    assert gate.refuses("cut", None) is None
    assert not gate.lift("cut")


@pytest.mark.slow
def test_the_blocklist_is_persisted_and_limited_in_size(tmp_path: Path) -> None:
    blocked = Blocklist(tmp_path / "blocked.json")
    ben = Block("author", "ab" * 32, 1, "Ben")
    assert blocked.add(ben)
    assert not blocked.add(Block("author", "ab" * 32, 2))
    blocked.add(Block("subnet", "10.0.0.0/24", 1))
    for n in range(BLOCKED_PEERS_MAX + 3):
        blocked.note_peer(blocked.all()[0], f"peer {n}")
    again = Blocklist(tmp_path / "blocked.json")
    assert again.has_peer(f"peer {BLOCKED_PEERS_MAX + 2}")
    assert not again.has_peer("peer 0")
    assert again.has_address(ip_address("10.0.0.7"))
    assert not again.has_address(ip_address("10.0.1.7"))
    again.remove(again.all()[0])
    assert [block.kind for block in Blocklist(tmp_path / "blocked.json").all()] == ["subnet"]
    for n in range(BLOCKED_MAX - 1):
        again.add(Block("peer", str(n), 1))
    with pytest.raises(RefusedError):
        again.add(Block("peer", "one more", 1))


def test_an_invalid_blocklist_file_raises_an_error_that_names_it(tmp_path: Path) -> None:
    path = tmp_path / "blocked.json"
    path.write_text('[{"kind": "planet", "value": "x", "since_ms": 1}]')
    with pytest.raises(LocalError, match=r"blocked\.json"):
        Blocklist(path).all()


@pytest.mark.long
@pytest.mark.slow
async def test_a_banned_peer_that_keeps_dialling_does_not_lock_out_others_at_its_address(
    autojump_clock: trio.testing.MockClock,
) -> None:
    gate, house, other = Gate(), ip_address("192.0.2.1"), ip_address("192.0.2.2")
    gate.turn_away(house)
    assert not gate.lets_in(house)
    assert gate.lets_in(other)
    assert gate.refuses("somebody that this node dials", house) is None
    # It dials ten times a second, and each of its handshakes restarts the pause. An honest peer
    # behind the same router tries twice a minute.
    handshakes = honest = 0
    for moment in range(60 * 60 * 10):
        if gate.lets_in(house):
            if moment % 301 == 0:
                honest += 1
            else:
                handshakes += 1
                gate.turn_away(house)
        await trio.sleep(0.1)
    assert handshakes <= 60 * 60 * 10 // KNOCKS_LET_IN + 1
    assert honest >= 3
    await trio.sleep(KNOCK_PAUSE_S)
    assert gate.lets_in(house)
    for number in range(2 * KNOCKS_MAX):
        gate.turn_away(ip_address(number))
    assert len(gate._knocked) == KNOCKS_MAX


async def test_a_banned_peer_is_disconnected_and_refused_until_the_ban_is_lifted() -> None:
    victim, attacker = new_network("victim"), new_network("attacker")
    async with victim.run(), attacker.run():
        address = victim.addresses()[0]
        await attacker.connect(address)
        await eventually(lambda: attacker.peer_id in victim.peers())
        await attacker.disconnect(victim.peer_id)
        await eventually(lambda: attacker.peer_id not in victim.peers())
        victim.penalise(attacker.peer_id, 100)
        assert victim.gate.refuses(attacker.peer_id, None) is GateRefusal.BANNED
        with pytest.raises(LocalError, match="is banned"):
            await victim.connect(attacker.addresses()[0])
        with suppress(LocalError):  # the victim may close the connection before it is established
            await attacker.connect(address, keep=False)
        await eventually(lambda: victim.peer_id not in attacker.peers())
        assert victim.gate.lift(attacker.peer_id)
        await attacker.connect(address)
        await eventually(lambda: attacker.peer_id in victim.peers())


async def test_a_blocked_subnet_is_refused_before_the_handshake() -> None:
    blocked = Blocklist()
    victim = Libp2pNetwork(
        sha256(b"victim").digest(), ["/ip4/127.0.0.1/tcp/0"], gate=Gate(blocked=blocked)
    )
    friend = new_network("friend")
    async with victim.run(), friend.run():
        await friend.connect(victim.addresses()[0])
        await eventually(lambda: friend.peer_id in victim.peers())
        blocked.add(Block("subnet", "127.0.2.0/24", 1))
        port = int(victim.addresses()[0].split("/")[4])
        from_there = await trio.open_tcp_stream("127.0.0.1", port, local_address="127.0.2.9")
        async with from_there:
            with trio.fail_after(60), suppress(trio.BrokenResourceError):
                assert await from_there.receive_some() == b""
        assert friend.peer_id in victim.peers()
        blocked.add(Block("subnet", "127.0.0.0/24", 1))
        await eventually(lambda: friend.peer_id not in victim.peers())
