"""The simulation of strangers delivers their messages, and reports failure if any are lost."""

from __future__ import annotations

import pytest

from passby.node.features.mailbox._admission import Admission
from passby.node.lab.simulate._strangers.trading import run
from passby.node.lab.simulate._strangers.world import Setup

pytestmark = [pytest.mark.slow, pytest.mark.long]


@pytest.mark.parametrize("setup", Setup)
def test_a_simulation_of_eight_households_delivers_messages_and_violates_no_invariant(setup):
    report = run(setup, seed=1, households=8, days=6)
    assert report.holds, report.lines()
    assert report.delivered > 0


def test_the_simulation_reports_failure_if_no_node_stores_mail_for_offline_users(monkeypatch):
    monkeypatch.setattr(Admission, "accepts", lambda _self, _owner: False)
    monkeypatch.setattr("passby.node.messages.messenger.TALK_RETRY_S", 3600)
    report = run(Setup.NEIGHBOUR, seed=1, households=5, days=5)
    assert report.delivered < report.messages
    assert not report.holds
