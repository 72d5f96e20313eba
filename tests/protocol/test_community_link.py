"""Community links are short and stable, and any damage to one is detected."""

from __future__ import annotations

import textwrap
from dataclasses import replace

import pytest

from passby.node.home.config import first_config, render, with_value
from passby.node.trust.invite_link import Invite
from passby.protocol.community_link import COMMUNITY_PREFIX, CommunityLink
from passby.protocol.errors import UsageError

COMMUNITY = CommunityLink(
    bytes(range(32)), ("/dns/market.example.org/tcp/4411",), 0x851969CBFFFFFFF, "Elm Street"
)
PRINTED = (
    "passby://join/c-lMQgAAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh-R2SAvZG5zL21hcmtl"
    "dC5leGFtcGxlLm9yZy90Y3AvNDQxMc8IUZacv____6pFbG0gU3RyZWV09zPdew"
)
"""A link that may have been printed on a poster, so every later version must read it."""


def test_a_community_link_parses_as_an_invite_without_a_token() -> None:
    assert COMMUNITY.text() == PRINTED
    invite = Invite.parse(Invite.link_in(f"Join us: {PRINTED}."))
    assert (invite.community, invite.token, invite.link()) == (COMMUNITY, None, PRINTED)
    assert invite.addresses == (f"/dns/market.example.org/tcp/4411/p2p/{COMMUNITY.peer_id}",)


def test_every_truncation_and_every_wrong_character_is_rejected() -> None:
    positions = range(len(COMMUNITY_PREFIX), len(PRINTED))
    truncated = [PRINTED[:end] for end in positions]
    mistyped = [
        PRINTED[:index] + wrong + PRINTED[index + 1 :]
        for index in positions[:-1]  # the last character has unused bits
        for wrong in "A9é "
        if wrong != PRINTED[index]
    ]
    for link in (*truncated, *mistyped):
        with pytest.raises(UsageError, match="incomplete or damaged"):
            Invite.parse(link)


@pytest.mark.parametrize(
    "addresses",
    [(), ("/ip4/192.0.2.7/tcp/1",) * 5, ("/ip4/192.0.2.7/tcp/1/p2p-circuit",), ("/dns/a,b/tcp/1",)],
)
def test_a_link_needs_one_to_four_direct_addresses(addresses: tuple[str, ...]) -> None:
    with pytest.raises(UsageError):
        CommunityLink.parse(replace(COMMUNITY, addresses=addresses).text())


def test_the_bootstrap_setting_accepts_only_an_intact_link() -> None:
    fields = {"name": "Bo", "cell": "881969c9b7fffff"}
    settings = render(first_config(fields))
    assert PRINTED in with_value(settings, "bootstrap", PRINTED)
    with pytest.raises(UsageError, match="incomplete or damaged"):
        with_value(settings, "bootstrap", PRINTED[:-5])
    with pytest.raises(UsageError, match="incomplete or damaged"):
        first_config(fields | {"bootstrap": [PRINTED[:-5]]})


@pytest.mark.parametrize(
    "pasted",
    [
        "\n".join(textwrap.wrap(PRINTED, 16)),
        "Join us:\r\n> " + "\r\n> ".join(textwrap.wrap(PRINTED, 72)) + "\r\n> See you",
        "\u00ad\u200b".join(textwrap.wrap(PRINTED, 40)),
        f"_{PRINTED}_",
        f"<{PRINTED}>--Anna",
        "P" + PRINTED[1:],
    ],
    ids=["poster", "quoted mail", "web page", "Markdown", "brackets", "phone keyboard"],
)
def test_a_link_is_recovered_from_pasted_text(pasted: str) -> None:
    assert Invite.link_in(pasted) == PRINTED


def test_the_first_link_in_pasted_text_wins_whether_it_is_personal_or_a_community_link() -> None:
    invite = Invite(COMMUNITY.multiaddrs(), "", "Anna").link()
    assert Invite.link_in(f"{invite} or {PRINTED}") == invite
    assert Invite.link_in(f"{PRINTED} or {invite}") == PRINTED
