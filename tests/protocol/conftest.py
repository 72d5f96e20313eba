"""Trade fixtures."""

from __future__ import annotations

import pytest
from tests.protocol.chains import HANDOVER_UNTIL, HOUR, Deal, Party

from passby.protocol.trade import TAKER


@pytest.fixture
def deal() -> Deal:
    """Return a proposed trade in which Anna sells to Ben."""
    return Deal.between(Party("ben"), [Party("anna")])


@pytest.fixture
def two_seller_deal() -> Deal:
    """Return a proposed trade in which Anna and Cleo both sell to Ben."""
    return Deal.between(Party("ben"), [Party("anna"), Party("cleo")])


@pytest.fixture
def delivery_deal() -> Deal:
    """Return a proposed trade in which Carl delivers Anna's goods to Ben."""
    until = [HANDOVER_UNTIL, HANDOVER_UNTIL + HOUR]
    return Deal.between(Party("ben"), [Party("anna"), Party("carl")], [2, TAKER], until)
