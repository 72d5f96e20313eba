"""Joining by invite: both sides vouch for each other."""

from __future__ import annotations

import base64
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import BRAKE_FLUID, Household, Street, street

from passby.node.market.listing import draft_of, read_listed
from passby.node.trust.invite_link import SCHEME, Invite
from passby.node.trust.invite_redemption import INVITE_FOR_S, InviteAnswer
from passby.protocol.errors import LocalError, UsageError


@pytest.fixture
async def here() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as made:
        yield made


def b64(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def invite_link(by: Household) -> str:
    return by.participant.joining.invite(by.home, by.name).link()


async def redeem(household: Household, link: str) -> InviteAnswer | None:
    _peer, answer = await household.participant.joining.join(link)
    return answer


def vouched(by: Household) -> list[bytes]:
    return by.participant.web_of_trust.vouched_for()


def test_an_invite_round_trips_through_its_link() -> None:
    made = Invite(("/ip4/192.0.2.7/tcp/4411/p2p/12D3Koo",), "85", "Anna", b"a" * 32, b"t" * 16)
    assert Invite.parse(made.link()) == made
    old = Invite(made.addresses, made.cell, made.name)
    assert Invite.parse(old.link()) == old


@pytest.mark.parametrize(
    ("author", "token"), [(b"a" * 31, b"t" * 16), (b"a" * 32, b"t" * 15), (b"", b"")]
)
def test_an_invite_with_an_incomplete_key_or_token_is_refused(author: bytes, token: bytes) -> None:
    with pytest.raises(UsageError, match="incomplete or invalid"):
        Invite.parse(Invite((), "85", "Anna", author, token).link())


@given(st.text(max_size=200) | st.binary(max_size=200).map(lambda b: SCHEME + b64(b)))
def test_arbitrary_text_parses_as_an_invite_or_raises_usage_error(text: str) -> None:
    try:
        made = Invite.parse(text)
    except UsageError:
        return
    assert Invite.parse(made.link()) == made


async def test_joining_by_invite_creates_mutual_vouches_and_raises_the_storage_quota(
    here: Street,
) -> None:
    ann, ben = await here.open("ann"), await here.open("ben")
    assert await redeem(ben, invite_link(ann)) is InviteAnswer.WELCOME
    assert vouched(ann) == [ben.author]
    assert vouched(ben) == [ann.author]
    draft = draft_of(read_listed(BRAKE_FLUID), ann.home, ann.clock())
    await ann.participant.say([draft] * 100)
    await eventually(lambda: ben.participant.chains.head_seq(ann.author) == 102)


async def test_a_bare_address_or_a_legacy_invite_creates_no_vouch(here: Street) -> None:
    ann, ben = await here.open("ann"), await here.open("ben")
    assert await redeem(ben, ann.address) is None
    assert await redeem(ben, Invite((ann.address,), "85", "ann").link()) is None
    assert vouched(ann) == vouched(ben) == []


async def test_redeeming_an_invite_twice_as_the_same_user_succeeds_and_adds_no_entry(
    here: Street,
) -> None:
    ann, ben = await here.open("ann"), await here.open("ben")
    link = invite_link(ann)
    assert await redeem(ben, link) is InviteAnswer.WELCOME
    seq = ann.participant.chains.head_seq(ann.author)
    assert await redeem(ben, link) is InviteAnswer.WELCOME
    assert ann.participant.chains.head_seq(ann.author) == seq


async def test_an_invite_is_spent_even_if_the_user_is_already_vouched_for(here: Street) -> None:
    ann, ben, cyd = [await here.open(name) for name in ("ann", "ben", "cyd")]
    await ann.vouch(ben)
    link = invite_link(ann)
    assert await redeem(ben, link) is InviteAnswer.WELCOME
    assert await redeem(cyd, link) is InviteAnswer.SPENT
    assert vouched(ann) == [ben.author]


async def test_an_invite_expires(here: Street) -> None:
    ann, ben = await here.open("ann"), await here.open("ben")
    link = invite_link(ann)
    here.pass_time((INVITE_FOR_S + 1) * 1000)
    assert await redeem(ben, link) is InviteAnswer.OVER
    assert vouched(ann) == vouched(ben) == []


@pytest.mark.slow
async def test_a_spent_invite_stays_spent_after_a_restart(tmp_path: Path) -> None:
    async with street(MemoryNetworkFactory(), tmp_path) as here:
        ann, ben, cyd = [await here.open(name) for name in ("ann", "ben", "cyd")]
        link = invite_link(ann)
        assert await redeem(ben, link) is InviteAnswer.WELCOME
        unused = invite_link(ann)
        await ann.restart()
        assert await redeem(cyd, link) is InviteAnswer.SPENT
        assert await redeem(cyd, unused) is InviteAnswer.WELCOME
        assert vouched(ann) == [ben.author, cyd.author]


async def test_reusing_an_invite_does_not_restore_a_withdrawn_vouch(here: Street) -> None:
    ann, ben = await here.open("ann"), await here.open("ben")
    link = invite_link(ann)
    await redeem(ben, link)
    await ann.participant.web_of_trust.vouch(ben.author, stands=False)
    assert await redeem(ben, link) is InviteAnswer.WELCOME
    assert vouched(ann) == []


async def test_using_your_own_invite_gives_a_hint_to_send_it_to_a_neighbour(here: Street) -> None:
    ann = await here.open("ann")
    with pytest.raises(UsageError, match="This is your own invite") as refused:
        await redeem(ann, invite_link(ann))
    assert "Send it to a neighbour" in refused.value.hint


async def test_an_unreachable_or_addressless_invite_is_an_error(here: Street) -> None:
    ann, ben = await here.open("ann"), await here.open("ben")
    link = invite_link(ann)
    await ann.stop()
    with pytest.raises(LocalError):
        await redeem(ben, link)
    with pytest.raises(UsageError, match="doesn't contain an address"):
        await redeem(ben, Invite((), "85", "ann").link())
    assert vouched(ben) == []
