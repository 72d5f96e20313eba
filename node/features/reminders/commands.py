"""The `reminder` commands, which add, list and delete the user's private reminders."""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING, Final

import click

from passby.node.cli import formatting
from passby.node.cli.framework import CommandGroup, Session, clean
from passby.node.cli.option_parsers import moment_option
from passby.node.features.reminders.api import RemindersFeature
from passby.node.parsing.times import from_ms, local_zone, to_ms
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from passby.node.features.reminders.api import ReminderJson

reminder_command = CommandGroup("reminder", help="Set and manage reminders.")
reminder_command.examples = (
    'passby alert reminder add bring back the ladder --when "friday 18:00"',
)


@reminder_command.add(
    "add", 'passby alert reminder add bring back the ladder --when "friday 18:00"'
)
@click.argument("words", nargs=-1, required=True)
@click.option(
    "--when",
    metavar="TIME",
    help="When to remind you. Without a time of day, you are reminded in the morning.",
)
def reminder_add(session: Session, *, words: tuple[str, ...], when: str | None) -> None:
    """Set reminders, which arrive as notifications."""
    text, time_text = (" ".join(words), when) if when else _split_time(words)
    time_text = time_text or session.ask("Reminder time", '--when "friday 18:00"')
    reminder = session.call(RemindersFeature.add, text, _in_daytime(moment_option(time_text)))
    session.out(
        reminder,
        lambda: [
            _line(reminder),
            f"  {_('to delete it')}  {session.line('alert reminder remove ' + reminder['id'])}",
        ],
    )


@reminder_command.add("list", "passby alert reminder list")
def reminder_list(session: Session) -> None:
    """List your reminders, soonest first."""
    response = session.call(RemindersFeature.every)
    session.out(
        response,
        lambda: (
            [f"{reminder['id']}  {_line(reminder)}" for reminder in response["reminders"]]
            or [_("You have no reminders.")]
        ),
    )


@reminder_command.add("drop", "passby alert reminder remove 3f2a")
@click.argument("reminder")
def reminder_drop(session: Session, *, reminder: str) -> None:
    """Delete a reminder."""
    dropped = session.call(RemindersFeature.drop, id=reminder)
    session.out(dropped, lambda: [_("Deleted reminder: {text}", text=clean(dropped["text"]))])


def _split_time(words: tuple[str, ...]) -> tuple[str, str | None]:
    """Split the words into the reminder's text and a trailing time phrase, or None."""
    for split in range(1, len(words)):
        with suppress(UsageError):
            when = " ".join(words[split:])
            moment_option(when)
            return " ".join(words[:split]), when
    return " ".join(words), None


def _in_daytime(at_ms: int) -> int:
    """Move a time of 23:59, which stands for a whole day, to that day's next daytime hour.

    Any other time is returned unchanged, as is 23:59 once all of `_DAYTIME_HOURS` have passed.
    """
    end = from_ms(at_ms, local_zone())
    if (end.hour, end.minute) != (23, 59):
        return at_ms
    candidates_ms = (
        to_ms(end.replace(hour=hour, minute=0, second=0, microsecond=0)) for hour in _DAYTIME_HOURS
    )
    return next((hour_ms for hour_ms in candidates_ms if hour_ms > formatting.now_ms()), at_ms)


_DAYTIME_HOURS: Final = (9, 13, 18)


def _line(one: ReminderJson) -> str:
    values = {"moment": formatting.hour(one["at_ms"]), "text": clean(one["text"])}
    return _("Reminder for {moment}: {text}", **values)
