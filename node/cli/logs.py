"""The `logs` command, which shows the node's log files whether or not the node is running."""

from __future__ import annotations

import json
import re
from collections import deque
from collections.abc import Iterable, Iterator
from contextlib import closing, suppress
from datetime import datetime
from typing import Any, Final, TypeAlias

import click

from passby.node.api import admin_endpoints
from passby.node.cli.framework import Session, clean, command
from passby.node.daemon.log_files import LogReader
from passby.node.parsing import times as _times
from passby.protocol.errors import Exit, LocalError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.text_folding import folded

_LEVELS: Final = ("debug", "info", "warning", "error", "critical")
_PEER_ID_PREFIX: Final = re.compile(r"(12D3|Qm)[1-9A-HJ-NP-Za-km-z]*")
_LINES_MAX: Final = 1_000_000
"""Maximum value of `--lines`, far more than the log files hold."""
_TRACES: Final = ["exception", "stack_info"]
_NOT_SHOWN_AS_FIELDS: Final = {"event", "level", "logger", "timestamp", "kind", *_TRACES}

_Record: TypeAlias = dict[str, Any]


@command(
    "logs",
    "passby node logs",
    "passby node logs --follow --level warning",
    "passby node logs --peer 12D3KooWCq9D --lines 0 --json",
)
@click.option("-f", "--follow", is_flag=True, help="Keep printing new records until Ctrl-C.")
@click.option(
    "-n",
    "--lines",
    "count",
    type=click.IntRange(0, _LINES_MAX),
    default=100,
    metavar="N",
    help="Show the last N matching records, or all with 0. The default is 100.",
)
@click.option(
    "--level",
    type=click.Choice(_LEVELS[:-1], case_sensitive=False),
    default="debug",
    help="Show only records of this level or higher.",
)
@click.option(
    "--peer",
    metavar="PEER",
    help="Show only records about this peer: its ID, the start of its ID, or its name.",
)
def logs_command(
    session: Session, *, follow: bool, count: int, level: str, peer: str | None
) -> None:
    """Show your node's log. This also works while the node is stopped."""
    path = session.home.log_path
    peer_ids = [] if peer is None else _resolve_peer(session, peer)
    with closing(LogReader(path)) as reader:
        records = _matching(_read(reader.existing_lines()), level, peer_ids)
        has_printed = _print(session, deque(records, count) if count else records)
        if follow:
            with suppress(KeyboardInterrupt):
                _print(session, _matching(_read(reader.follow()), level, peer_ids))
        elif not has_printed:
            session.note(_("No matching log records in {path}.", path=path))


def _resolve_peer(session: Session, text: str) -> list[str]:
    """Return the peer IDs, or the ID prefix, that `--peer` selects."""
    if _PEER_ID_PREFIX.fullmatch(text):
        return [text]
    if session.home.daemon_pid() is not None:
        response = admin_endpoints.list_peers(session)
        if peer_ids := [
            peer["peer_id"]
            for peer in (*response["peers"], *response["missed"])
            if peer["name"] and folded(peer["name"]) == folded(text)
        ]:
            return peer_ids
    raise UsageError(
        _("{text!r} is not a peer ID or the name of a current peer.", text=text),
        _(
            "Peer IDs start with 12D3KooW. To see them: {command}",
            command=session.line("node logs"),
        ),
    )


def _read(lines: Iterable[str]) -> Iterator[_Record]:
    try:
        yield from (_parse(line) for line in lines if line.strip())
    except OSError as error:
        raise LocalError(_("Could not read the log: {error}", error=error), "", Exit.IO) from error


def _parse(line: str) -> _Record:
    """Parse a log line. Other output, such as the traceback of a crash, counts as an error."""
    try:
        record = json.loads(line)
    except (ValueError, RecursionError):
        record = None
    match record:
        case {"event": str(), "level": str(level)} if level in _LEVELS:
            return dict(record)
        case {"error": {"message": str(message), "hint": str(hint)}}:  # a failed start
            return {"event": f"{message} {hint}".strip(), "level": "error"}
        case _:
            return {"event": line, "level": "error"}


def _matching(records: Iterable[_Record], level: str, peer_ids: list[str]) -> Iterator[_Record]:
    levels = _LEVELS[_LEVELS.index(level) :]
    for record in records:
        # Some messages name a peer only in their text.
        subject = f"{record.get('peer', '')} {record['event']}"
        if record["level"] in levels and (
            not peer_ids or any(peer_id in subject for peer_id in peer_ids)
        ):
            yield record


def _print(session: Session, records: Iterable[_Record]) -> bool:
    """Print records as text or JSON lines, and return whether there were any."""
    has_printed = False
    for record in records:
        has_printed = True
        if session.as_json:
            session.emit(record)
        else:
            click.echo(_format(record))
    return has_printed


def _format(record: _Record) -> str:
    colours = {"warning": "yellow", "error": "red", "critical": "red"}
    level = click.style(f"{record['level'].upper():7}", fg=colours.get(record["level"]))
    fields = [
        click.style(clean(f"{name}={value}"), dim=True)
        for name, value in record.items()
        if name not in _NOT_SHOWN_AS_FIELDS
    ]
    traces = [
        f"    {clean(line)}" for name in _TRACES for line in str(record.get(name, "")).splitlines()
    ]
    summary = " ".join([f"{_local_time(record):19}", level, clean(record["event"]), *fields])
    return "\n".join([summary, *traces])


def _local_time(record: _Record) -> str:
    try:
        at = datetime.fromisoformat(record["timestamp"])
        return f"{at.astimezone(_times.local_zone()):%Y-%m-%d %H:%M:%S}"
    except (KeyError, TypeError, ValueError, OverflowError):
        return ""
