"""System lines, times and day separators in a conversation."""

from __future__ import annotations

from datetime import UTC, datetime
from types import SimpleNamespace
from typing import Any

import pytest

from passby.node.i18n.catalogue import catalogue
from passby.node.parsing.display_formatting import named_day, show_money
from passby.node.parsing.times import local_zone
from passby.node.trade._model.wording import date_text
from passby.node.web import formatting
from passby.node.web.chat import ChatLine, chat_of
from passby.protocol.i18n import gettext, use_catalogue

HOUR_MS = 3_600_000
NOON_MS = int(datetime(2030, 5, 7, 12, tzinfo=UTC).timestamp()) * 1000


async def _lines(*messages: dict[str, Any]) -> list[ChatLine]:
    defaults = {"id": "", "kind": "say", "state": "in", "at_ms": NOON_MS}
    thread: Any = {"other_name": "Bo", "name": "Drill", "trade": None}
    thread["messages"] = [defaults | message for message in messages]
    clock: Any = SimpleNamespace(now_ms=NOON_MS, zone=UTC)
    return await chat_of(clock, thread, None)


async def test_each_message_has_its_time_and_each_day_one_separator() -> None:
    times = (NOON_MS - 26 * HOUR_MS, NOON_MS - 25 * HOUR_MS, NOON_MS - HOUR_MS, 2**63)
    lines = await _lines(*({"text": "Hi", "at_ms": at_ms} for at_ms in times))
    assert [(line.day, line.time) for line in lines] == [
        *(("Yesterday", "10:00"), ("", "11:00"), ("Today", "11:00"), ("", "12:00"))
    ]


@pytest.mark.parametrize("language", ["en", "de"])
@pytest.mark.parametrize(("is_yes", "is_loan"), [(True, False), (False, False), (False, True)])
async def test_rescheduling_appears_in_the_chat_as_a_system_message_in_the_readers_language(
    language: str, *, is_yes: bool, is_loan: bool
) -> None:
    with use_catalogue(catalogue(language)):
        generated = date_text(NOON_MS, UTC, is_yes=is_yes, is_loan=is_loan)
    event, added = await _lines({"text": f"{generated} I'm ill. OK?", "until_ms": NOON_MS})
    action = "accepted the" if is_yes else "suggested a"
    assert event.text == f"Bo {action} new time: {named_day(NOON_MS, local_zone())}"
    assert (event.is_system, added.is_system, added.text) == (True, False, "I'm ill. OK?")


@pytest.mark.parametrize("language", ["en", "de"])
@pytest.mark.parametrize("currency", ["EUR", "CHF", "JPY", "SEK"])
async def test_a_payment_appears_in_the_chat_as_a_system_message_in_the_readers_language(
    language: str, currency: str
) -> None:
    with use_catalogue(catalogue(language)):
        texts = (
            gettext("I have paid {money} in cash.", money=formatting.money(123_450, currency)),
            gettext("I have paid {money}.", money=show_money(4000, currency)),
        )
    lines = await _lines(*({"text": text, "paid_minor": 1} for text in texts))
    assert [line.text for line in lines] == [
        *("Bo marked this as paid in cash", "Bo marked this as paid")
    ]


async def test_a_users_chat_text_is_never_replaced_by_a_system_message() -> None:
    for message in (
        {"text": "I have paid 5 more for the cake.", "paid_minor": 1},
        {"text": "Tuesday then", "until_ms": NOON_MS},
        {"text": "I have paid €4."},
    ):
        line = (await _lines(message))[-1]
        assert (line.text, line.is_system) == (message["text"], False)
