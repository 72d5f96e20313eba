"""The `read` command, which shows what a sentence would do.

If the node is running, the sentence's command is run up to its first request that would change
anything. That request is shown with the preview that the command would have shown.
"""

from __future__ import annotations

import io
import shlex
from contextlib import redirect_stderr, redirect_stdout
from typing import TYPE_CHECKING, Any, Final

import click

from passby.node.cli.command_table import PREVIEWED
from passby.node.cli.command_tree import internal_path
from passby.node.cli.framework import Session, clean, command, dry_run, run_line
from passby.node.cli.listing_preview import listing_arguments
from passby.node.cli.resolve_names import choice_lines
from passby.node.cli.sentence_confirmation import listings_preview, preview_of
from passby.node.cli.sentence_parsing import choices_of, heard
from passby.protocol.errors import LocalError, UsageError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from passby.node.parsing.datetime_grammar import Now

_LISTING_KEYS: Final = frozenset({"lot", "more"})
_DRY_RUN_COMMANDS: Final = PREVIEWED | {"say", "ask", "answer", "ride"}
"""The commands that change nothing except through the API, and so can be stopped in time."""


@command(
    "read",
    "passby dev read sell three folding chairs, 4 euro each",
    "passby dev read --json buy 2 jars of jam from anna",
)
@click.argument("words", nargs=-1, required=True)
@click.option(
    "--now", metavar="TIME", help="Use this as the current time, such as 2026-12-24T18:00."
)
def read_command(session: Session, *, words: tuple[str, ...], now: str | None) -> None:
    """Show what a sentence would do, without doing it.

    If the sentence is ambiguous, or has a word that could change its meaning but fits no field,
    you see the question that passby would ask.
    """
    if not "".join(words).strip():
        context = click.get_current_context()
        raise click.MissingParameter(ctx=context, param=context.command.params[0])
    words = tuple(internal_path(words))
    reference = None if now is None else _reference_time(now)
    parsed: dict[str, Any] = dict(heard(session, words, now=reference, steps=True))
    if parsed.get("steps", ())[1:]:  # each step is run by itself, not the sentence as one listing
        parsed = {key: value for key, value in parsed.items() if key not in _LISTING_KEYS}
    if now is None and session.is_running:
        parsed |= _planned(session, list(words))
    session.out(parsed, lambda: _lines(session, parsed))


def _planned(session: Session, words: list[str]) -> dict[str, Any]:
    """Return the `request` and `preview` that a sentence leads to, or the `error` that stops it."""
    from passby.node.api.dry_run_client import PlannedRequestError

    root = click.get_current_context().find_root()
    assert isinstance(root.command, click.Group)
    home = ["--home", str(session.told)] if session.told else []
    if words[0] == "read":
        return {}
    line = words  # a sentence with several steps runs them while it is being resolved
    try:
        silent = io.StringIO()
        with dry_run(), root.scope(cleanup=False), redirect_stdout(silent), redirect_stderr(silent):
            name, __, arguments = root.command.resolve_command(root, [*words, "--yes", *home])
            if name in _DRY_RUN_COMMANDS:
                line = [name, *arguments]
                run_line(session, line)
    except PlannedRequestError as planned:
        result: dict[str, Any] = {"request": {"path": planned.path, "body": planned.body}}
        result["command"] = [word for word in line if word not in ("--yes", *home)]
        if shown := preview_of(session, planned.path, planned.body):
            fields = [[label, value] for label, value in shown.fields if value]
            result["preview"] = {"question": shown.question, "fields": fields}
        return result
    except LocalError as error:
        return {"error": {"message": _(error.message), "hint": session.addressed(_(error.hint))}}
    except (click.ClickException, click.exceptions.Exit):
        pass  # such as `help`
    return {}


def _reference_time(typed: str) -> Now:
    from datetime import datetime

    from passby.node.parsing.datetime_grammar import Now
    from passby.node.parsing.epoch_ms import to_ms
    from passby.node.parsing.times import local_zone

    zone = local_zone()
    try:
        parsed_time = datetime.fromisoformat(typed)
    except ValueError:
        raise UsageError(
            _('"{text}" is not a valid time.', text=typed), "Use the format 2026-12-24T18:00."
        ) from None
    return Now(to_ms(parsed_time if parsed_time.tzinfo else parsed_time.replace(tzinfo=zone)), zone)


def _lines(session: Session, parsed: dict[str, Any]) -> list[str]:
    from passby.node.cli.formatting import facts

    if (parts := parsed.get("steps", ()))[1:]:
        return [line for part in parts for line in choice_lines(session, choices_of(part))]
    request = parsed.get("request", {})
    is_listing = request.get("path") == "/v1/lots" or not (request or "error" in parsed)
    if "lot" in parsed and is_listing:
        return _listing_lines(session, parsed)
    if preview := parsed.get("preview"):
        return [
            *facts(preview["fields"]),
            _("passby would ask: {question}", question=preview["question"]),
        ]
    if error := parsed.get("error"):
        return [clean(line) for line in (error["message"], *error["hint"].splitlines())]
    if request:
        return [
            _("passby would run: {command}", command=session.line(shlex.join(parsed["command"])))
        ]
    if parts:
        return [line for part in parts for line in choice_lines(session, choices_of(part))]
    if "question" in parsed and (parsed.get("hint") or "line" not in parsed):
        return [clean(line) for line in (parsed["question"], *parsed.get("hint", "").splitlines())]
    line = [session.line(shlex.join(parsed["line"]))] if "line" in parsed else []
    return [*(_value_lines(parsed) if "do" in parsed else ()), *line]


def _listing_lines(session: Session, parsed: dict[str, Any]) -> list[str]:
    listings = [(one["lot"], one["every_s"]) for one in (parsed, *parsed.get("more", ()))]
    preview = listings_preview(listings)
    commands = filter(None, (listing_arguments(*listing) for listing in listings))
    return [
        *preview.lines(),
        *parsed["notes"],
        _("passby would ask: {question}", question=preview.question),
        *(session.line(shlex.join(arguments)) for arguments in commands),
    ]


_METADATA_KEYS: Final = frozenset(
    {"do", "words", "unused", "line", "sure", "step", "steps", "besides", "request", "is_ad"}
)


def _value_lines(parsed: dict[str, Any]) -> list[str]:
    values = {key: value for key, value in parsed.items() if key not in _METADATA_KEYS}
    width, typed = max(map(len, values), default=0), parsed["words"]
    lines = [
        f"  {key:<{width}}  {value}" + (f'  "{typed[key]}"' if key in typed else "")
        for key, value in values.items()
    ]
    if parsed["unused"]:
        lines.append(_("Not used: {words}", words=" ".join(parsed["unused"])))
    return [parsed["do"].replace("_", " "), *lines]
