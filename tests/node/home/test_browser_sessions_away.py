"""Browser sessions for remote access through a tunnel, and the URLs that notifications use."""

from __future__ import annotations

import pytest

from passby.node.home.browser_sessions import BrowserSessions, Scope

TUNNEL, LAN = "https://abc.market.example.org", "http://192.168.1.2:4481"


@pytest.fixture
def sessions() -> BrowserSessions:
    sessions = BrowserSessions(None, lambda: 0)
    sessions.home_address = lambda: LAN.removeprefix("http://")
    sessions.away_origin = lambda: TUNNEL
    return sessions


@pytest.mark.parametrize("scope", ["whole", "door", "look", "away"])
def test_remote_sessions_work_only_through_the_tunnel_and_other_sessions_only_outside_it(
    sessions: BrowserSessions, scope: Scope
) -> None:
    token = sessions.give(scope)
    assert (sessions.holder(token, is_away=True) is not None) == (scope == "away")
    assert (sessions.holder(token) is not None) == (scope != "away")


def test_notification_links_use_an_origin_at_which_a_phone_is_signed_in(
    sessions: BrowserSessions,
) -> None:
    origins = []
    scopes: tuple[Scope, ...] = ("whole", "look", "door", "away")
    for scope in scopes:
        sessions.give(scope)
        origins.append(sessions.phone_origin())
    assert origins == [None, None, LAN, TUNNEL]
    assert sessions.origin_outside() == TUNNEL
