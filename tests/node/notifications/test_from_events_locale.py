"""Notifications use the node's language and formats, whichever request causes them."""

from contextlib import contextmanager

import pytest
from tests.node.strangers import online_session, requested_trade, simulated_test
from tests.node.trade.devices import CHAIR, handed_over_trade, take_step

from passby.node.api.context import RunningNode
from passby.node.home.config import Config
from passby.node.i18n.catalogue import catalogue
from passby.node.notifications.from_events import NotificationProducer
from passby.node.notifications.notice_store import NoticeStore
from passby.node.parsing.display_formatting import money_with_sign
from passby.node.parsing.region import Region
from passby.protocol.i18n import use_catalogue, use_formats


class SettingsOnly(RunningNode):
    """A `RunningNode` stub that provides only the settings, language and regional formats."""

    def __init__(self, home, country):
        self.home, self.country = home, country
        self.__post_init__()

    def config(self):
        return Config(name="Ann", cell="871969c9bffffff", country=self.country)


@contextmanager
def german_cli_request():
    with use_catalogue(catalogue("de")), use_formats(Region("DE", uses_currency_codes=True)):
        yield


def test_the_nodes_money_format_follows_its_settings_independently_of_a_requests_locale(tmp_path):
    running = SettingsOnly(tmp_path, "GB")
    with german_cli_request():
        with use_catalogue(running.spoken):
            assert money_with_sign(2000, "USD") == "US$20"
        running.country = "US"
        running.heed_settings()
        with use_catalogue(running.spoken):
            assert money_with_sign(2000, "USD") == "$20"
        assert money_with_sign(2000, "USD") == "20,00 USD"


@pytest.mark.slow
@simulated_test
async def test_a_notification_shows_a_currency_symbol_even_if_triggered_by_a_cli_request(
    world, ann, ben
):
    """The CLI formats money with currency codes, which must not leak into notifications."""
    trade = await requested_trade(ann, ben, **CHAIR)
    async with online_session(ann) as node:
        notices = NoticeStore(None, node.clock)
        producer = NotificationProducer(node, notices, SettingsOnly(world.folder, "GB").spoken)
        with german_cli_request():
            producer.see_trade(node.trading.trade_service.trade(trade))
        (notice,) = notices.latest()
        assert "€40" in notice.text


@pytest.mark.slow
@simulated_test
async def test_a_failed_trade_is_described_in_the_nodes_language_and_not_the_cli_callers(
    world, ann, ben
):
    trade = await requested_trade(ann, ben, **CHAIR)
    async with online_session(ann):
        await take_step(ann, trade, "cancel")
    async with online_session(ben) as node:
        failures = node.trading.failed_trades
        (before,) = failures.lately()
        with german_cli_request():
            failures.see_trade(node.trading.trade_service.trade(trade))
        assert failures.lately() == [before]


@pytest.mark.slow
@simulated_test
async def test_a_payment_reported_from_the_cli_reaches_the_other_party_with_a_currency_symbol(
    world, ann, ben
):
    trade = await handed_over_trade(ann, ben)
    as_cli = Region("GB", uses_currency_codes=True)
    async with online_session(ben):
        with use_formats(as_cli):
            await take_step(ben, trade, "pay")
    async with online_session(ann):
        assert any("I have paid €40." in notice.text for notice in ann.notices.latest())
        with use_formats(as_cli):
            await take_step(ann, trade, "paid")
            await take_step(ann, trade, "refund", amount_minor=1000)
    async with online_session(ben):
        assert any("refunded €10." in notice.text for notice in ben.notices.latest())
