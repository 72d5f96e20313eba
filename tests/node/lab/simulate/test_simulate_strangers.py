"""The simulated neighbourhood of strangers keeps its guarantees, and notices when it does not."""

from __future__ import annotations

import pytest

from passby.node.features.mailbox._admission import Admission
from passby.node.lab.simulate._strangers.trading import run
from passby.node.lab.simulate._strangers.world import Setup

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("setup", Setup)
def test_a_small_neighbourhood_keeps_the_guarantees(setup):
    report = run(setup, seed=1, households=8, days=6)
    assert report.holds, report.lines()
    assert report.delivered > 0


def test_the_report_fails_if_nobody_holds_mail(monkeypatch):
    monkeypatch.setattr(Admission, "accepts", lambda _self, _owner: False)
    monkeypatch.setattr("passby.node.messages.messenger.TALK_RETRY_S", 3600)
    report = run(Setup.NEIGHBOUR, seed=1, households=5, days=5)
    assert report.delivered < report.messages
    assert not report.holds
