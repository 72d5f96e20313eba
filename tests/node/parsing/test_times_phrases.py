"""Colloquial times, parsed on Monday 21 December 2026 at 10:00 in Amsterdam."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

import pytest
from hypothesis import given
from hypothesis import strategies as st

from passby.node.parsing.ambiguity import AmbiguousInput
from passby.node.parsing.times import (
    local_zone,
    parse_moment,
    parse_until,
    parse_window,
    show_moment,
    show_until,
    show_window,
    to_ms,
)
from passby.protocol.errors import UsageError
from passby.protocol.payloads import Window

TZ = ZoneInfo("Europe/Amsterdam")
NOW = to_ms(datetime(2026, 12, 21, 10, tzinfo=TZ))


def parse_and_format(text: str) -> str:
    return show_until(parse_until(text, NOW, TZ), TZ)


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("tonight", "2026-12-21"),
        ("tomorrow at noon", "2026-12-22 12:00"),
        ("tomorrow noon", "2026-12-22 12:00"),
        ("noon tomorrow", "2026-12-22 12:00"),
        ("18.00", "2026-12-21 18:00"),
        ("18h30", "2026-12-21 18:30"),
        ("18 Uhr", "2026-12-21 18:00"),
        ("18 Uhr 30", "2026-12-21 18:30"),
        ("7pm", "2026-12-21 19:00"),
        ("7 p.m.", "2026-12-21 19:00"),
        ("24 December", "2026-12-24"),
        ("December 24", "2026-12-24"),
        ("Dec 24th, 2026", "2026-12-24"),
        ("24th of December", "2026-12-24"),
        ("24 Dec 18:00", "2026-12-24 18:00"),
        ("5 January", "2027-01-05"),
        ("24-12-2026", "2026-12-24"),
        ("24/12/2026", "2026-12-24"),
        ("12/24/2026", "2026-12-24"),
        ("24/12", "2026-12-24"),
        ("24.12.2026", "2026-12-24"),
        ("24.12.", "2026-12-24"),
        ("24.12.26", "2026-12-24"),
        ("18.01", "2027-01-18"),
        ("Thursday 24 December", "2026-12-24"),
        ("next week", "2027-01-03"),
        ("this weekend", "2026-12-27"),
        ("a weekend", "2026-12-23 10:00"),
        ("for 3 days", "2026-12-24 10:00"),
        ("3 days", "2026-12-24 10:00"),
        ("in two hours", "2026-12-21 12:00"),
        ("in half an hour", "2026-12-21 10:30"),
        ("an hour and a half", "2026-12-21 11:30"),
        ("2 h 30 min", "2026-12-21 12:30"),
        ("a fortnight", "2027-01-04 10:00"),
        ("until Friday", "2026-12-25"),
        ("by friday", "2026-12-25"),
        ("friday at seven", "2026-12-25 19:00"),
        ("friday evening at seven", "2026-12-25 19:00"),
        ("seven in the evening on friday", "2026-12-25 19:00"),
        ("half past seven", "2026-12-21 19:30"),
        ("monday 18:00", "2026-12-21 18:00"),
        ("monday 9:00", "2026-12-28 09:00"),
        ("monday", "2026-12-28"),
        ("the day after tomorrow", "2026-12-23"),
        ("christmas", "2026-12-25"),
        ("heute Abend", "2026-12-21 23:00"),
        ("heute Abend um 7", "2026-12-21 19:00"),
        ("morgen um 12", "2026-12-22 12:00"),
        ("morgen Abend", "2026-12-22 23:00"),
        ("morgen früh", "2026-12-22 12:00"),
        ("übermorgen", "2026-12-23"),
        ("bis Freitag", "2026-12-25"),
        ("bis zum 24.12.", "2026-12-24"),
        ("Freitag um halb acht", "2026-12-25 19:30"),
        ("friday at eight", "2026-12-25 08:00"),
        ("at eight", "2026-12-21 20:00"),
        ("friday at 7:00", "2026-12-25 07:00"),
        ("Freitag um 7 Uhr", "2026-12-25 07:00"),
        ("friday morning at seven", "2026-12-25 07:00"),
        ("until tonight 10:45", "2026-12-21 22:45"),
        ("tonight at 2", "2026-12-22 02:00"),
        ("tonight 00:30", "2026-12-22 00:30"),
        ("am Wochenende", "2026-12-27"),
        ("nächste Woche", "2027-01-03"),
        ("24. Dezember", "2026-12-24"),
        ("5. März", "2027-03-05"),
        ("für 3 Tage", "2026-12-24 10:00"),
        ("in zwei Stunden", "2026-12-21 12:00"),
        ("vanavond", "2026-12-21 23:00"),
        ("tot vrijdag", "2026-12-25"),
        ("morgen om 12 uur", "2026-12-22 12:00"),
        ("24 december", "2026-12-24"),
        ("demain à 18h", "2026-12-22 18:00"),
        ("24 décembre", "2026-12-24"),
        ("mañana", "2026-12-22"),
        ("24 de diciembre", "2026-12-24"),
    ],
)
def test_colloquial_times_are_parsed(text: str, expected: str) -> None:
    assert parse_and_format(text) == expected
    assert parse_and_format(text.upper()) == expected


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("fri 19:00-23:00", "2026-12-25 19:00-23:00"),
        ("19:00-23:00 fri", "2026-12-25 19:00-23:00"),
        ("7pm-11pm", "2026-12-21 19:00-23:00"),
        ("7-11pm", "2026-12-21 19:00-23:00"),
        ("11-1pm", "2026-12-21 11:00-13:00"),
        ("7-20:00", "2026-12-21 07:00-20:00"),
        ("tomorrow 9-5", "2026-12-22 09:00-17:00"),
        ("7pm-9", "2026-12-21 19:00-21:00"),
        ("tomorrow evening 9-1", "2026-12-22 21:00 - 2026-12-23 01:00"),
        ("18.00-20.00", "2026-12-21 18:00-20:00"),
        ("18-20 Uhr", "2026-12-21 18:00-20:00"),
        ("between 18:00 and 20:00", "2026-12-21 18:00-20:00"),
        ("tomorrow from 9 to 12", "2026-12-22 09:00-12:00"),
        ("morgen von 18 bis 20 Uhr", "2026-12-22 18:00-20:00"),
        ("zaterdag van 10 tot 12 uur", "2026-12-26 10:00-12:00"),
        ("monday 18:00-20:00", "2026-12-21 18:00-20:00"),
        ("monday 8:00-9:00", "2026-12-28 08:00-09:00"),
        ("monday 9:00-11:00", "2026-12-21 09:00-11:00"),
        ("friday evening 7-9", "2026-12-25 19:00-21:00"),
        ("tonight", "2026-12-21 18:00-24:00"),
        ("tomorrow morning", "2026-12-22 06:00-12:00"),
        ("saturday afternoon", "2026-12-26 12:00-18:00"),
        ("saturday", "2026-12-26"),
        ("24/12/2026", "2026-12-24"),
        ("24/12/2026 18:00-20:00", "2026-12-24 18:00-20:00"),
        ("24 December 18:00 to 20:00", "2026-12-24 18:00-20:00"),
        ("this weekend", "2026-12-26 - 2026-12-27"),
        ("am Wochenende", "2026-12-26 - 2026-12-27"),
        ("next week", "2026-12-28 - 2027-01-03"),
        ("24-26 December", "2026-12-24 - 2026-12-26"),
        ("24.12.-26.12.", "2026-12-24 - 2026-12-26"),
        ("fri-sun", "2026-12-25 - 2026-12-27"),
        ("from friday to sunday", "2026-12-25 - 2026-12-27"),
        ("tomorrow after 18:00", "2026-12-22 18:00-24:00"),
        ("22:00-2:00", "2026-12-21 22:00 - 2026-12-22 02:00"),
    ],
)
def test_colloquial_time_ranges_are_parsed(text: str, expected: str) -> None:
    assert show_window(parse_window(text, NOW, TZ), TZ) == expected
    assert show_window(parse_window(text.upper(), NOW, TZ), TZ) == expected


@pytest.mark.parametrize(
    ("text", "readings"),
    [
        ("12/11/2027", ("12 November 2027", "11 December 2027")),
        ("Next Friday", ("25 December 2026", "1 January 2027")),
    ],
)
def test_an_ambiguous_date_raises_an_error_that_offers_both_interpretations(
    text: str, readings: tuple[str, str]
) -> None:
    with pytest.raises(AmbiguousInput) as asked:
        parse_until(f"until {text} 18:00", NOW, TZ)
    assert asked.value.readings == readings
    answers = [asked.value.answered(f"until {text} 18:00", one) for one in readings]
    assert [parse_until(one, NOW, TZ) for one in answers] == [
        parse_until(f"{one} 18:00", NOW, TZ) for one in readings
    ]


def test_context_decides_between_day_first_and_month_first() -> None:
    assert show_until(parse_until("12/11/2027", NOW, TZ, month_first=True), TZ) == "2027-12-11"
    assert show_until(parse_until("12/11/2027", NOW, TZ, month_first=False), TZ) == "2027-11-12"
    assert parse_and_format("12-11-2027") == parse_and_format("12.11.2027") == "2027-11-12"
    earlier = to_ms(datetime(2026, 11, 22, tzinfo=TZ))
    assert show_until(parse_until("12/11/2026", earlier, TZ), TZ) == "2026-12-11"


@pytest.mark.parametrize("text", ["monday 25 December", "31 February", "31.2.", "golf 5", "soon"])
def test_an_impossible_date_is_rejected(text: str) -> None:
    with pytest.raises(UsageError):
        parse_until(text, NOW, TZ)


def test_an_unusual_tz_value_still_gives_a_usable_zone(monkeypatch: pytest.MonkeyPatch) -> None:
    summer, winter = datetime(2026, 7, 1, tzinfo=UTC), datetime(2026, 12, 1, tzinfo=UTC)
    for name in ("CET-1CEST,M3.5.0,M10.5.0/3", '"Europe/Berlin"', ":Europe/Berlin"):
        monkeypatch.setenv("TZ", name)
        zone = local_zone()
        assert summer.astimezone(zone).utcoffset() == timedelta(hours=2)
        assert winter.astimezone(zone).utcoffset() == timedelta(hours=1)
    for name in ("Nowhere/Atall", "x" * 5000, "/etc/passwd", "M", "<>", "\x01", "CET-1CEST,M99"):
        monkeypatch.setenv("TZ", name)
        assert summer.astimezone(local_zone()).utcoffset() is not None


@given(st.integers(NOW // 60_000, NOW // 60_000 + 10**7), st.integers(1, 10**5))
def test_formatted_times_and_ranges_round_trip(start: int, minutes: int) -> None:
    at_ms = start * 60_000
    assert parse_moment(show_moment(at_ms, UTC), NOW, UTC) == at_ms
    assert parse_until(show_until(at_ms + 60_000, UTC, NOW), NOW, UTC) == at_ms + 60_000
    window = Window(at_ms, at_ms + minutes * 60_000)
    assert parse_window(show_window(window, UTC), NOW, UTC) == window
