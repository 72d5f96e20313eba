"""The `doctor` command, which runs health checks and repairs a corrupt ledger.

It also works while the node is stopped.
"""

from __future__ import annotations

import errno
import shutil
import socket
import time
from contextlib import closing
from datetime import datetime
from typing import TYPE_CHECKING, Final

import click

from passby.node.api import admin_endpoints
from passby.node.api.status_types import DoctorCheck
from passby.node.cli import formatting
from passby.node.cli.framework import Session, clean, command
from passby.node.cli.ledger_findings import report_to_node
from passby.node.features.diagnostics.ledger_repair_command import SENT_BACK, repair_ledger
from passby.node.home.port_owner import explain_listen_port_in_use
from passby.node.home.rollback_guard import own_loss
from passby.node.parsing import times as _times
from passby.protocol.errors import (
    DamagedError,
    Exit,
    LocalError,
    NotRunningError,
    RemoteError,
    UsageError,
)
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from collections.abc import Iterator

    from passby.ledger.damage_scan import LedgerState
    from passby.node.home.data_directory import Home


@command(
    "doctor",
    "passby doctor",
    "passby doctor --json",
    "passby doctor --repair",
    "passby doctor --accept-clock",
)
@click.option(
    "--repair",
    "--mend",
    "mend",
    is_flag=True,
    help="Check the whole ledger and repair any damage. This works while the node is running.",
)
@click.option(
    "--accept-clock",
    is_flag=True,
    help="Trust this computer's clock even if peers disagree with it.",
)
def doctor_command(session: Session, *, mend: bool, accept_clock: bool) -> int:
    """Check your node for problems and suggest fixes.

    The exit code is 0 if all checks pass, and 1 if one fails.
    """
    if mend and accept_clock:
        raise UsageError("Use either --repair or --accept-clock, not both.")
    if mend:
        return repair_ledger(session)
    if accept_clock:
        return _accept_clock(session)
    results: dict[str, CheckResult] = {}
    for result in all_checks(session):
        # The running node repeats some checks. If either result is a failure, show that one.
        if result["name"] not in results or results[result["name"]]["ok"]:
            results[result["name"]] = result
    checks = list(results.values())
    ok = all(check["ok"] for check in checks)
    session.out({"ok": ok, "checks": checks}, lambda: _check_lines(session, checks))
    return Exit.DONE if ok else Exit.FAILED


def _check_lines(session: Session, checks: list[CheckResult]) -> list[str]:
    lines = []
    names = [clean(_(check["name"])) for check in checks]
    name_width, marks = max(map(formatting.width, names)), {True: _("ok"), False: _("bad")}
    mark_width = max(4, *map(len, marks.values()))
    for name, check in zip(names, checks, strict=True):
        mark = click.style(
            marks[check["ok"]].ljust(mark_width), fg="green" if check["ok"] else "red"
        )
        lines.append(f"{mark} {name:<{name_width}}  {clean(_(check['detail']))}")
        if not check["ok"] and check.get("mend"):
            fix = _("fix: {what}", what=clean(session.addressed(_(check["mend"]))))
            lines.append(f"{'':<{mark_width + 1 + name_width}}  {fix}")
    return lines


def _accept_clock(session: Session) -> int:
    clock = admin_endpoints.accept_clock(session)
    session.out(
        {"clock": clock},
        lambda: [
            _(
                "Until it restarts, your node will sign with this computer's time, even if"
                " peers disagree."
            )
        ],
    )
    return Exit.DONE


# The checks of `passby doctor`. Each reports its result and how to fix a failure.


DISK_MIN_BYTES: Final = 256 * 1024 * 1024
"""Minimum free disk space in bytes, enough for a neighbourhood's ledger and its WAL file.

With less, the node may fail to write.
"""
CLOCK_BEHIND_MAX_S: Final = 120
"""Seconds by which a file may be dated in the future before the clock counts as set back."""
_ALL_SIGNATURES_BYTES_MAX: Final = 32 * 1024 * 1024
"""Size up to which `doctor` verifies every signature in the ledger, which takes a few seconds."""

CheckResult = DoctorCheck


def all_checks(session: Session) -> Iterator[CheckResult]:
    """Yield the results of the checks on the data directory, then those of the running node.

    If the node does not respond, its listening ports are checked instead.
    """
    try:
        home = session.home
    except LocalError as error:
        yield _failed("home", error)
        return
    yield _passed("home", _("{path}, private", path=home.path))
    listen: tuple[str, ...] = ()
    relays: tuple[str, ...] = ()
    try:
        config = home.config()
    except LocalError as error:
        yield _failed("config", error)
    else:
        listen, relays = config.listen, config.relay
        yield _check_config(home, _("{name}, cell {cell}", name=config.name, cell=config.cell))
    yield _check_keys(home)
    if home.policy_path.exists():
        yield _check_policy(home)
    yield _check_disk(home)
    yield _check_clock(home)
    database, ledger_state = _check_database(home)
    yield database
    yield _check_files(home)
    if home.things_path.exists():
        yield _check_items(home)
    daemon = _check_daemon(session, home)
    yield daemon
    if not daemon["ok"]:
        yield from (_check_port(session, address) for address in listen)
        return
    try:
        yield from admin_endpoints.run_doctor(session)["checks"]
        if relays:
            yield _check_relays(relays, admin_endpoints.get_status(session)["addresses"])
    except LocalError as error:
        yield _failed(_("daemon's checks"), error)
    if ledger_state is not None:
        # Last, or the node's checks would repeat the finding.
        report_to_node(session, ledger_state)


def _check_config(home: Home, detail: str) -> CheckResult:
    from passby.node.home.config import load

    try:
        load(home.config_path, strict=True)
    except LocalError as error:
        return _failed("config", error)
    return _passed("config", detail)


def _passed(name: str, detail: str) -> CheckResult:
    return {"name": name, "ok": True, "detail": detail, "mend": ""}


def _failed(name: str, error: LocalError) -> CheckResult:
    return _problem(name, error.message, error.hint)


def _problem(name: str, detail: str, fix: str) -> CheckResult:
    return {"name": name, "ok": False, "detail": detail, "mend": fix}


# --- checks of the data directory ----------------------------------------------------------


def _check_keys(home: Home) -> CheckResult:
    from passby.protocol.keys import Certificate

    try:
        public = home.ledger_key().public
        __ = home.transport_seed
        certificate = Certificate.parse(home.certificate)
    except LocalError as error:
        return _failed("keys", error)
    except RemoteError as error:
        return _problem(
            "keys",
            _("{path} is damaged: {error}", path=home.path / "certificate", error=error),
            _("restore it from a copy of your data directory"),
        )
    if certificate.device != public:
        return _problem(
            "keys",
            _("the certificate doesn't match keys/ledger.key"),
            _("restore both from the same copy of your data directory"),
        )
    return _passed(
        "keys",
        _(
            "chain {public}, certified by root key {root}",
            public=public.hex()[:12],
            root=certificate.root.hex()[:12],
        ),
    )


def _check_policy(home: Home) -> CheckResult:
    from passby.ledger.witness_policy import parse_policy
    from passby.node.trust.witness_policy_file import read_policy

    try:
        policy = parse_policy(read_policy(home.policy_path))
    except (LocalError, OSError) as error:
        return _problem(
            "policy",
            _("your node can't confirm trades: {fault}", fault=getattr(error, "message", error)),
            _(
                "Fix {policy_path}, then run `passby ledger policy check`.",
                policy_path=home.policy_path,
            ),
        )
    return _passed(
        "policy",
        _(
            "{count} configured",
            count=formatting.count(len(policy.witnesses), "witness", "witnesses"),
        ),
    )


def _check_disk(home: Home) -> CheckResult:
    free = shutil.disk_usage(home.path).free
    detail = _("{free:.1f} GB free", free=free / 1e9)
    if free >= DISK_MIN_BYTES:
        return _passed("disk", detail)
    minimum = _("at least {megabytes} MB", megabytes=DISK_MIN_BYTES // 1_000_000)
    return _problem(
        "disk",
        detail,
        _("free up space on the disk that holds {path}: {least}", path=home.path, least=minimum),
    )


def _check_clock(home: Home) -> CheckResult:
    latest = max(
        (entry.stat().st_mtime for entry in home.path.iterdir() if entry.is_file()), default=0.0
    )
    ahead_s = latest - time.time()
    if ahead_s <= CLOCK_BEHIND_MAX_S:
        return _passed("clock", datetime.now(_times.local_zone()).strftime("%Y-%m-%d %H:%M:%S %z"))
    return _problem(
        "clock",
        _(
            "the system time is {now}, but files in your data directory are dated"
            " {hours:.1f} h later",
            now=datetime.now(_times.local_zone()).strftime("%Y-%m-%d %H:%M"),
            hours=ahead_s / 3600,
        ),
        _("correct the clock; `timedatectl set-ntp true` keeps it in sync"),
    )


def _check_database(home: Home) -> tuple[CheckResult, LedgerState | None]:
    """Return the result, and the state of the ledger if it needs a repair."""
    if not home.database_path.exists():
        return _passed("database", _("not created yet; `passby up` will create it")), None
    from passby.ledger.damage_scan import LedgerState, database_bytes, scan_ledger, state_of
    from passby.ledger.reader_sqlite import SqliteReader
    from passby.ledger.schema import open_reader, translate_errors
    from passby.node.storage.repair import describe

    try:
        with closing(open_reader(home.database_path)) as connection:
            reader = SqliteReader(home.database_path, connection)
            with translate_errors(home.database_path):
                (version,) = connection.execute("SELECT sqlite_version()").fetchone()
            is_small = database_bytes(reader) <= _ALL_SIGNATURES_BYTES_MAX
            problems = scan_ledger(reader, signatures=is_small)
            loss = own_loss(home, reader)
    except LocalError as error:
        is_damaged = isinstance(error, DamagedError)
        return _failed("database", error), LedgerState.DAMAGED if is_damaged else None
    state = state_of(problems)
    if problems:
        worst = next(problem for problem in problems if problem.state is state)
        fix = "`passby doctor --repair`" if state is LedgerState.DAMAGED else SENT_BACK
        return _problem("database", describe(worst), fix), state
    if loss is not None:
        return _problem("database", loss.text, SENT_BACK), LedgerState.INCOMPLETE
    return _passed("database", _("healthy, SQLite {version}", version=version)), None


def _check_files(home: Home) -> CheckResult:
    """Check that no files have been moved aside as corrupt."""
    from passby.node.features.diagnostics.corrupt_file_report import check_files

    ok, detail, fix = check_files(home)
    return _passed("files", detail) if ok else _problem("files", detail, fix)


def _check_items(home: Home) -> CheckResult:
    """Check that the database of the user's items is readable."""
    from passby.ledger.item_events_sqlite import ItemHistoryStore

    item_count, damage = 0, ""
    try:
        with closing(ItemHistoryStore(home.things_path, is_read=True)) as store:
            item_count, verdict = sum(1 for _ in store.every()), store.structure()
        damage = "" if verdict == "ok" else verdict
    except DamagedError as error:
        damage = error.message
    except LocalError as error:
        return _failed("things", error)
    if damage:
        return _problem(
            "things",
            _("{path} is damaged: {what}", path=home.things_path, what=damage),
            _("restart your node: it recovers the readable data and moves the damaged file aside"),
        )
    return _passed(
        "things", _("{count} in your inventory", count=formatting.count(item_count, "item"))
    )


# --- checks of the node --------------------------------------------------------------------


def _check_daemon(session: Session, home: Home) -> CheckResult:
    """Check that the node is running and responds to API requests."""
    try:
        admin_endpoints.get_status(session)
    except NotRunningError as error:
        pid = home.daemon_pid()
        if pid is None:
            return _failed("daemon", error)
        return _problem(
            "daemon",
            _("the node is running as process {pid}, but isn't responding", pid=pid),
            _("wait a minute; if it still doesn't respond, stop it with: kill {pid}", pid=pid),
        )
    except LocalError as error:
        return _failed("daemon", error)
    return _passed("daemon", _("responding, process {pid}", pid=home.daemon_pid() or "?"))


def _check_relays(configured: tuple[str, ...], addresses: list[str]) -> CheckResult:
    """Check that the node has a relayed address through each of the configured relays."""
    peers = [address.rpartition("/")[2] for address in configured]
    unreachable = [
        peer
        for peer in peers
        if not any(f"/{peer}/p2p-circuit/" in own_address for own_address in addresses)
    ]
    if not unreachable:
        return _passed("relay", _("others can reach you through {relays}", relays=", ".join(peers)))
    return _problem(
        "relay",
        _("others cannot reach you through {relays}", relays=", ".join(unreachable)),
        _(
            "Check that the relay is running and that its owner has vouched for you. Your"
            " node retries automatically. If you changed this setting while your node was"
            " running, restart it."
        ),
    )


def _check_port(session: Session, address: str) -> CheckResult:
    """Check that the stopped node could listen on the multiaddr `address`."""
    parts = address.split("/")
    name = _("port {port}", port=parts[4] if len(parts) > 4 else "?")
    if len(parts) < 5 or parts[1] not in {"ip4", "ip6"} or parts[3] != "tcp":
        return _problem(
            name,
            _("{address} is not a valid listen address", address=address),
            session.line("config set listen /ip4/0.0.0.0/tcp/4411"),
        )
    family = socket.AF_INET6 if parts[1] == "ip6" else socket.AF_INET
    try:
        with socket.socket(family, socket.SOCK_STREAM) as probe:
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            probe.bind((parts[2], int(parts[4])))
    except (OSError, ValueError, OverflowError) as error:
        if isinstance(error, OSError) and error.errno == errno.EADDRINUSE:
            message, hint = explain_listen_port_in_use(parts[2], int(parts[4]))
            return _problem(name, message, session.addressed(hint))
        return _problem(
            name,
            _("your node cannot listen on {address}: {error}", address=address, error=error),
            _("stop the program that uses this port, or choose another: ")
            + session.line("config set listen /ip4/0.0.0.0/tcp/N"),
        )
    return _passed(name, _("{address} is free", address=address))
