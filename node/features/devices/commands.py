"""The `device` commands, which list, add, revoke (`seal`), take over and repair devices."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import click

from passby.node.api import admin_endpoints
from passby.node.cli import formatting
from passby.node.cli.backup import open_ledger, words_option
from passby.node.cli.framework import CommandGroup, Session
from passby.node.features.devices.recovery_commands import (
    own_certificate,
    own_device_key,
    own_devices,
    own_root_key,
    publish_statement,
    take_over_from,
)
from passby.node.parsing.ids import is_id
from passby.protocol.errors import RefusedError, RemoteError, UsageError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from passby.ledger.device_chain_status import Device
    from passby.ledger.reader_sqlite import SqliteReader
    from passby.protocol.entry import Entry, Record
    from passby.protocol.keys import Certificate

device_command = CommandGroup("device", help="Add a device of yours, or block one that you lost.")
device_command.examples = ("passby device list", "passby device seal 4be1f09c")


@device_command.add("list", "passby device list", "passby device list --json")
def device_list(session: Session) -> None:
    """List your devices, as far as your node knows them."""
    certificate = own_certificate(session)
    with open_ledger(session) as reader:
        devices = [
            _device_json(reader, device) | {"here": device.key == certificate.device}
            for device in own_devices(reader, certificate)
        ]

    def lines() -> list[str]:
        rows = [
            [
                formatting.short(device["device"]),
                formatting.moment(device["certified_at_ms"]),
                str(device["entries"]),
                _device_state(device),
            ]
            for device in devices
        ]
        return formatting.table(["device", "since", ">entries", ""], rows, squeeze=3)

    session.out_each(devices, lines)


def _device_json(reader: SqliteReader, device: Device) -> dict[str, Any]:
    head = reader.head(device.key)
    return {
        "device": device.key.hex(),
        "certified_at_ms": device.certified_at_ms,
        "entries": head.seq if head else 0,
        "sealed_at": device.seal.seq if device.seal else None,
        "frozen_from": reader.frozen().get(device.key),
    }


def _device_state(device: dict[str, Any]) -> str:
    if device["sealed_at"] is not None:
        return _("blocked behind entry {sealed_at}", sealed_at=device["sealed_at"])
    if device["frozen_from"] is not None:
        return _("forked at entry {frozen_from}", frozen_from=device["frozen_from"])
    return (
        _("this one")
        if device["here"]
        else ""
        if device["entries"]
        else _("has written nothing yet")
    )


@device_command.add(
    "add", "passby device add 4be1f09c...", "passby device add 4be1f09c... --words-file words.txt"
)
@click.argument("key")
@click.option("--trip", is_flag=True, help="It was made with `init --trip`: tell nobody of it.")
@words_option
def device_add(session: Session, *, key: str, trip: bool, words_file: Path | None) -> None:
    """Add a new device of yours, with your 24 words.

    On the new device, `passby init --for ROOT` shows its KEY. This command prints a certificate.
    Take it to the new device: passby device accept CERTIFICATE
    """
    device = _parse_device_key(key)
    root = own_root_key(session, own_certificate(session), words_file)
    from passby.node.home.initialize import trip_certificate
    from passby.protocol.keys import Certificate

    issue = trip_certificate if trip else Certificate.issue
    certificate = issue(root, device, formatting.now_ms())
    entry = None if trip else publish_statement(session, certificate.raw)
    result = {
        "device": device.hex(),
        "certificate": certificate.raw.hex(),
        "entry": entry,
    }
    session.out(
        result,
        lambda: [
            _(
                "Device {device} is yours as soon as it has this certificate:",
                device=formatting.short(device.hex()),
            ),
            "",
            certificate.raw.hex(),
            "",
            _("Type on that device: passby device accept CERTIFICATE"),
        ],
    )


def _parse_device_key(text: str) -> bytes:
    from passby.protocol.keys import is_point

    try:
        key = bytes.fromhex("".join(text.split()))
    except ValueError:
        key = b""
    if not is_point(key):
        raise UsageError(
            _("{text!r} is no device's key.", text=text),
            "Copy all 64 characters that `passby init --for` showed.",
        )
    return key


@device_command.add("accept", "passby device accept 7f03ab...")
@click.argument("certificate")
def device_accept(session: Session, *, certificate: str) -> None:
    """Make this device yours.

    On your other device, `passby device add` prints the CERTIFICATE.
    """
    from passby.node.home.initialize import accept_certificate
    from passby.protocol.keys import Certificate

    try:
        parsed = Certificate.parse(bytes.fromhex("".join(certificate.split())))
    except (ValueError, RemoteError):
        raise UsageError(
            "This is no certificate.",
            "Copy all the characters that `passby device add` printed.",
        ) from None
    accept_certificate(session.home, parsed)
    session.out(
        {"device": parsed.device.hex(), "root": parsed.root.hex()},
        lambda: [
            _("This device is yours now."),
            _("Next: {command}", command=session.line("up")),
        ],
    )


@device_command.add(
    "seal",
    "passby device seal 4be1f09c",
    "passby device seal 4be1f09c --at 118 --words-file words.txt",
)
@click.argument("device", nargs=-1, required=True, metavar="DEVICE|LINK")
@click.option(
    "--at",
    type=click.IntRange(1),
    metavar="SEQ",
    help="The last entry that you wrote on it; without it, the last one held here.",
)
@words_option
def device_seal(
    session: Session, *, device: tuple[str, ...], at: int | None, words_file: Path | None
) -> None:
    """Block a lost DEVICE for good.

    For yours you need your 24 words, for a neighbour's the LINK that its person shows. Nothing
    that the device writes afterwards counts. What was agreed before stays binding. If it was made
    with `init --trip`, everybody can see now whose it was.
    """
    certificate, device_name = own_certificate(session), " ".join(device)
    if "passby://" in device_name:
        _revoke_from_link(session, device_name)
        return
    with open_ledger(session) as reader:
        trip_genesis = _trip_genesis(session, reader, device_name)
        key = (
            trip_genesis.author
            if trip_genesis is not None
            else own_device_key(session, reader, certificate, device_name)
        )
        head = reader.head(key)
        seq = at if at is not None else head.seq if head else 0
        last_record = reader.record_at(key, seq)
        statements = reader.statements(key)
    if head is None or last_record is None:
        raise RefusedError(
            _("Entry {seq} of that device is not held here.", seq=seq),
            "Wait until your neighbours have sent its entries, or choose a lower --at.",
        )
    root = own_root_key(session, certificate, words_file)
    from passby.node.home.initialize import opening_of
    from passby.protocol.keys import Certificate
    from passby.protocol.root_statements import Revocation

    opening = None
    if trip_genesis is not None:
        certificates = [statement for statement in statements if isinstance(statement, Certificate)]
        opening = opening_of(root, trip_genesis, certificates)
        if opening is None:
            raise RefusedError(
                "That chain does not show whose it is, and your words do not open it.",
                _("See your devices: {command}", command=session.line("device list")),
            )
    revocation = Revocation.issue(
        root, key, seq, last_record.entry.id, formatting.now_ms(), opening
    )
    entry = publish_statement(session, revocation.raw, must=True)
    result = {
        "device": key.hex(),
        "sealed_at": seq,
        "id": last_record.entry.id.hex(),
        "statement": revocation.raw.hex(),
        "entry": entry,
    }
    session.out(
        result,
        lambda: [
            _(
                "Device {key} is blocked behind entry {seq}.",
                key=formatting.short(key.hex()),
                seq=seq,
            ),
            _("Nothing that it writes after that counts as yours."),
        ],
    )


def _revoke_from_link(session: Session, link: str) -> None:
    """Publish a revocation of another person's device, taken from a link that they shared."""
    from passby.node.trust.invite_link import shown_seal

    revocation = shown_seal(link)
    key = revocation.device.hex()
    result = {
        "device": key,
        "sealed_at": revocation.seq,
        "id": revocation.id.hex(),
        "statement": revocation.raw.hex(),
        "entry": publish_statement(session, revocation.raw, must=True),
    }
    line = _(
        "Device {key} is blocked behind entry {seq}.",
        key=formatting.short(key),
        seq=revocation.seq,
    )
    session.out(result, lambda: [line])


def _trip_genesis(session: Session, reader: SqliteReader, device: str) -> Entry | None:
    """Return the first entry of the chain with this key prefix, if it is a trip device's.

    A trip device is a pseudonymous device for travel, whose first (genesis) entry does not reveal
    its owner. Returns None in all other cases.
    """
    from passby.ledger.device_chain_status import certificate_in

    if not is_id(device):
        return None
    prefix = session.identity(device)
    authors = [author for author, _ in reader.heads() if author.hex().startswith(prefix)]
    genesis = reader.record_at(authors[0], 1) if len(authors) == 1 else None
    return None if genesis is None or certificate_in(genesis) is not None else genesis.entry


@device_command.add(
    "take-over",
    "passby device take-over old phone",
    "passby device take-over 4be1f09c --yes --words-file words.txt",
)
@click.argument("device", nargs=-1, required=True)
@click.option("--yes", is_flag=True, help="Do not ask whether the list is right.")
@words_option
def device_take_over(
    session: Session, *, device: tuple[str, ...], yes: bool, words_file: Path | None
) -> None:
    """Go on here with what a lost DEVICE has left.

    You see what it still offers and has agreed. With your 24 words it is blocked for good, as by
    `device seal`. Then this device lists the same again, and asks the others to agree again.
    """
    take_over_from(session, " ".join(device), words_file, yes=yes)


@device_command.add("unlock", "passby device unlock", "passby device unlock --words-file words.txt")
@words_option
def device_unlock(session: Session, *, words_file: Path | None) -> None:
    """Write again here, after the home was copied.

    With your 24 words you say that no other copy of this home is in use, or ever will be. Two
    copies that write would end this device for good.
    """
    from passby.protocol.keys import Certificate

    certificate = own_certificate(session)
    root = own_root_key(session, certificate, words_file)
    fresh_certificate = Certificate.issue(root, certificate.device, formatting.now_ms())
    response = admin_endpoints.unlock(session, certificate=fresh_certificate.raw.hex())
    session.out(
        response,
        lambda: [
            _("This device writes again, behind its entry {seq}.", seq=response["head"]["seq"]),
            _("Make sure that no other copy of its home is ever started."),
        ],
    )


@device_command.add("words", "passby device words")
def device_words(session: Session) -> None:
    """Show the 24 words that your home still keeps.

    Two of them, typed from paper, show that you have them; then the home forgets them.
    """
    from passby.node.cli.init import word_rows
    from passby.node.home.pending_recovery_phrase import StoredRecoveryPhrase

    stored_phrase = StoredRecoveryPhrase(session.home.unwritten_path)
    words = stored_phrase.read()
    session.out({"words": list(words)}, lambda: word_rows(words))
    if not session.can_ask:
        return
    click.pause(_("Press any key when you have written the words on paper ..."))
    click.clear()
    stored_phrase.confirm(
        [click.prompt(_("Word {number}", number=number)) for number in stored_phrase.asked()]
    )
    click.echo(_("Your home has forgotten them: they are on your paper alone."))


@device_command.add(
    "heal",
    "passby device heal 4be1f09c",
    "passby device heal 4be1f09c --keep 77ab02 --words-file words.txt",
)
@click.argument("device", nargs=-1, required=True)
@click.option(
    "--keep",
    metavar="ID",
    help="The first entry of the branch you keep; without it, the branch held here.",
)
@words_option
def device_heal(
    session: Session, *, device: tuple[str, ...], keep: str | None, words_file: Path | None
) -> None:
    """Repair a DEVICE of yours whose home was copied.

    Both copies have written, so its chain has two branches: it forked. With your 24 words you say
    which branch counts, once and in public. Everybody then gives up the other one, so it must hold
    no step of a trade. First stop the copy, for good.
    """
    certificate = own_certificate(session)
    with open_ledger(session) as reader:
        key = own_device_key(session, reader, certificate, " ".join(device))
        branch_start = branch_to_keep(
            reader, certificate, key, session.identity(keep) if keep else None
        )
    root = own_root_key(session, certificate, words_file)
    from passby.protocol.root_statements import ForkResolution

    resolution = ForkResolution.issue(
        root, key, branch_start.seq, branch_start.id, formatting.now_ms()
    )
    entry = publish_statement(session, resolution.raw, must=True)
    result = {
        "device": key.hex(),
        "healed_at": branch_start.seq,
        "id": branch_start.id.hex(),
        "statement": resolution.raw.hex(),
        "entry": entry,
    }
    session.out(
        result,
        lambda: [
            _("Device {key} is repaired.", key=formatting.short(key.hex())),
            _(
                "From entry {seq} on, the branch with {id} counts.",
                seq=branch_start.seq,
                id=formatting.short(branch_start.id.hex()),
            ),
            _("This works only once. Make sure that no copy of its home is ever started."),
        ],
    )


# Fork resolution: choosing the branch to keep, and checking that the other may be abandoned.


def branch_to_keep(
    reader: SqliteReader, mine: Certificate, key: bytes, prefix: str | None
) -> Entry:
    """Return the first entry of the fork's branch to keep, checking that peers would accept it.

    Args:
        reader: the ledger.
        mine: this device's certificate.
        key: the key of the forked device.
        prefix: a hex prefix of that entry's id, or None to keep the locally stored branch.

    Raises:
        RefusedError: no fork point is known, the device's fork was resolved before, or the other
            branch contains a trade entry.
        UsageError: `prefix` does not select exactly one branch.
    """
    from passby.ledger.validation_verdicts import ProofTopic
    from passby.protocol.root_statements import ForkResolution, may_be_abandoned

    proof = next(iter(reader.evidence(key)), None)
    if proof is None or key not in reader.frozen():
        raise RefusedError("No fork of that device is known here.", "There is nothing to repair.")
    if any(
        isinstance(statement, ForkResolution) and statement.root == mine.root
        for statement in reader.statements(key)
    ):
        raise RefusedError(
            "That device was repaired before, and that works only once.",
            "Go on with another device: `passby device list` shows them.",
        )
    branches = [element for element in proof.elements if element]
    parents = {branch[0].body.prev for branch in branches}
    if proof.proof is not ProofTopic.FORK or len(parents) != 1:
        raise RefusedError(
            "Your node does not know yet where that chain forked, or something else is wrong.",
            "Connect to a neighbour who has the other branch, and try again.",
        )
    local_record = reader.record_at(key, proof.seq)
    local_id = local_record.entry.id if local_record is not None else b""
    chosen = [
        branch[0]
        for branch in branches
        if (branch[0].id.hex().startswith(prefix) if prefix else branch[0].id == local_id)
    ]
    if len(chosen) != 1:
        ids = _(" and ").join(branch[0].id.hex()[:12] for branch in branches)
        raise UsageError(
            _("The branches begin with {ids}.", ids=ids), "Say which one you keep: --keep ID"
        )
    branch_start = chosen[0]
    abandoned = [
        entry for branch in branches if branch[0].id != branch_start.id for entry in branch
    ]
    if branch_start.id != local_id:
        abandoned += [record.entry for record in _records_from(reader, key, proof.seq)]
    if not may_be_abandoned(entry.body.type for entry in abandoned):
        raise RefusedError(
            "The other branch holds a step of a trade. That binds others: you cannot give it up.",
            "Keep that branch, or go on with another device.",
        )
    return branch_start


def _records_from(reader: SqliteReader, key: bytes, seq: int) -> Iterator[Record]:
    while (record := reader.record_at(key, seq)) is not None:
        yield record
        seq += 1
