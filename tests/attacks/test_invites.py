"""Attacks on invites: forged, replayed, stolen and expired tokens are refused."""

from __future__ import annotations

from collections.abc import AsyncIterator

import pytest
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import Household, Street, street

from passby.node.network.connection_gate import SCORE_CUT
from passby.node.network.interface import Network
from passby.node.trust.invite_link import TOKEN_BYTES, Invite
from passby.node.trust.invite_redemption import INVITE_FOR_S, JOIN_PROTOCOL, InviteAnswer
from passby.protocol.errors import LocalError, RemoteError
from passby.protocol.keys import SigningKey

MALLORY = SigningKey(b"mallory" + bytes(25)).public


@pytest.fixture
async def here() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as made:
        yield made


async def present(to: Household, said: bytes, by: Network) -> bytes:
    """Send raw bytes to the inviter. Return the response, which is empty after a stream reset."""
    await by.connect(to.address)
    stream = await by.open_stream(to.network.peer_id, JOIN_PROTOCOL)
    try:
        await stream.send_all(said)
        await stream.close()
        return await stream.receive_some()
    except RemoteError:
        return b""


def token_of(ann: Household) -> bytes:
    token = Invite.parse(ann.participant.joining.invite(ann.home, "ann").link()).token
    assert token is not None
    return token


async def test_a_forged_token_is_refused_and_penalised(here: Street) -> None:
    ann, mallory = await here.open("ann"), await here.open("mallory")
    good = token_of(ann)
    late = (int.from_bytes(good[:4], "big") + 1).to_bytes(4, "big") + good[4:]
    flipped = [bytes(b ^ (at == n) for at, b in enumerate(good)) for n in range(TOKEN_BYTES)]
    for token in (bytes(TOKEN_BYTES), late, *flipped[:3]):
        assert await present(ann, MALLORY + token, mallory.network) == b""
    assert ann.participant.web_of_trust.vouched_for() == []
    (score,) = [each.score for each in ann.network.peers().values()]
    assert SCORE_CUT < score < 0


async def test_a_peer_that_keeps_guessing_tokens_is_disconnected(here: Street) -> None:
    ann, mallory = await here.open("ann"), await here.open("mallory")

    async def guess_on() -> None:
        for guess in range(50):
            await present(ann, MALLORY + guess.to_bytes(TOKEN_BYTES, "big"), mallory.network)

    with pytest.raises((LocalError, RemoteError)):
        await guess_on()
    await eventually(lambda: mallory.network.peer_id not in ann.network.peers())
    assert ann.participant.web_of_trust.vouched_for() == []


async def test_a_used_token_cannot_be_replayed_by_another_peer(here: Street) -> None:
    ann, ben, mallory = [await here.open(name) for name in ("ann", "ben", "mallory")]
    token = token_of(ann)
    assert await present(ann, ben.author + token, ben.network) == bytes([InviteAnswer.WELCOME])
    # The token is now public, because it is in the vouch.
    assert await present(ann, MALLORY + token, mallory.network) == bytes([InviteAnswer.SPENT])
    assert ann.participant.web_of_trust.vouched_for() == [ben.author]


async def test_an_expired_token_is_refused(here: Street) -> None:
    ann, mallory = await here.open("ann"), await here.open("mallory")
    token = token_of(ann)
    here.pass_time((INVITE_FOR_S + 1) * 1000)
    assert await present(ann, MALLORY + token, mallory.network) == bytes([InviteAnswer.OVER])
    assert ann.participant.web_of_trust.vouched_for() == []


async def test_a_token_from_another_inviter_is_refused(here: Street) -> None:
    ann, ben, mallory = [await here.open(name) for name in ("ann", "ben", "mallory")]
    assert await present(ann, MALLORY + token_of(ben), mallory.network) == b""
    assert ann.participant.web_of_trust.vouched_for() == []


async def test_a_valid_token_cannot_make_a_node_vouch_for_itself_or_an_invalid_key(
    here: Street,
) -> None:
    ann, mallory = await here.open("ann"), await here.open("mallory")
    for key in (ann.author, bytes(32), b"\xff" * 32):
        assert await present(ann, key + token_of(ann), mallory.network) == b""
    assert ann.participant.web_of_trust.vouched_for() == []


async def test_a_truncated_token_does_not_block_other_joins(here: Street) -> None:
    ann, ben, mallory = [await here.open(name) for name in ("ann", "ben", "mallory")]
    assert await present(ann, MALLORY + token_of(ann)[:-1], mallory.network) == b""
    assert await present(ann, ben.author + token_of(ann), ben.network) == bytes(
        [InviteAnswer.WELCOME]
    )
