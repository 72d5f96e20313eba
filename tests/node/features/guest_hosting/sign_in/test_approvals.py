"""Approval codes are single-use, and only the ticket collects the approval."""

from passby.node.features.guest_hosting._sign_in.accounts import Account
from passby.node.features.guest_hosting._sign_in.approvals import VALID_S, Approvals


def test_a_code_is_approved_once_and_collected_only_with_its_ticket():
    approvals = Approvals()
    request = approvals.request("Safari, iPhone", "192.0.2.1", 0)
    approvals.with_code(" ".join(request.code.lower()), 1).grant(Account("Eva", bytes(32)))
    assert approvals.with_code(request.code, 2) is None
    assert approvals.with_ticket(request.code, 2) is None
    assert approvals.with_ticket(request.ticket, 2).account.name == "Eva"


def test_a_request_expires():
    approvals = Approvals()
    request = approvals.request("Safari, iPhone", "192.0.2.1", 0)
    assert approvals.with_code(request.code, VALID_S) is None
    assert approvals.with_ticket(request.ticket, VALID_S) is None
