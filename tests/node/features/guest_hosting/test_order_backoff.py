"""Backoff between retries of a failed ACME certificate order."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta

from msgspec.structs import replace
from tests.node.web.browsers import CELL

from passby.node.features.guest_hosting._order_backoff import OrderBackoff
from passby.node.features.guest_hosting.acme_order import Cause, OrderError
from passby.node.home.config import Config

NOW = datetime(2027, 1, 1, tzinfo=UTC)


def test_the_retry_delay_after_a_failed_certificate_order_doubles_up_to_six_hours() -> None:
    backoff, delays = OrderBackoff(), []
    for _ in range(7):
        backoff = backoff.after(OrderError(Cause.UNREACHABLE), NOW)
        assert backoff.next_attempt(NOW, is_requested=True) is None
        delays.append(backoff.next_attempt(NOW, is_requested=False))
    assert delays == [NOW + timedelta(minutes=wait) for wait in (15, 30, 60, 120, 240, 360, 360)]


def test_manual_certificate_retries_stop_before_the_acme_limit_of_five_failures_an_hour() -> None:
    backoff = OrderBackoff()
    for minute in range(4):
        now = NOW + timedelta(minutes=minute)
        assert backoff.next_attempt(now, is_requested=True) is None
        backoff = backoff.after(OrderError(Cause.CONNECTION), now)
    assert backoff.next_attempt(now, is_requested=True) == NOW + timedelta(hours=1)


def test_retry_after_delays_both_manual_and_automatic_orders_until_the_settings_change() -> None:
    config = Config(name="Ada", cell=CELL, guests_domain="market.example.org")
    error = OrderError(Cause.RATE_LIMIT)
    error.retry_after = timedelta(days=2)
    backoff = OrderBackoff().under(config).after(error, NOW)
    for is_requested in (False, True):
        next_attempt = backoff.under(config).next_attempt(NOW, is_requested=is_requested)
        assert next_attempt == NOW + timedelta(days=2)
    moved = backoff.under(replace(config, guests_domain="shop.example.org"))
    assert (moved.next_attempt(NOW, is_requested=False), moved.error()) == (None, None)
