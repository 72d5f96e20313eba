"""Fuzz targets for peer input: each decoder, with valid seed inputs."""

from __future__ import annotations

import contextlib
import io
import json
import os
import zlib
from collections.abc import Callable
from hashlib import sha256
from typing import Any

import msgspec
from PIL import Image
from tests.fuzz.target import Target
from tests.vectors.make import FOLDER

from passby.ledger.checkpoint import (
    encode_claim,
    parse_checkpoint,
    parse_note,
    parse_vkey,
    read_claim,
)
from passby.ledger.fraud_proof import (
    ProofParts,
    decode_proof,
    encode_proof,
    evidence_of,
    pack_elements,
    unpack_evidence,
    verify_proof,
)
from passby.ledger.item_provenance import encode_history, read_history
from passby.ledger.validation_verdicts import ProofTopic as EvidenceKind
from passby.ledger.witness import (
    AskNewest,
    encode_question,
    parse_key_answer,
    parse_newest_answer,
    parse_question,
    parse_reply,
    parse_request,
)
from passby.ledger.witness_policy import parse_policy
from passby.node.features.audit.proof_bundle import check_bundle, decode_bundle, encode_bundle
from passby.node.features.items.standards.gs1_barcodes import read_minted_code
from passby.node.features.learning.search_counts import encode_searches, parse_searches
from passby.protocol import (
    _chat_photos,
    _copies,
    _prekeys,
    direct_messages,
    discovery_messages,
    forwarded_messages,
)
from passby.protocol._hold_requests import parse_deposit, unframed
from passby.protocol._retraction import RETRACT, RETRACT_SUFFIX, retracted_ids
from passby.protocol.backup_messages import (
    FetchBackup,
    KeepBackup,
    parse_fetched,
    parse_keeper_request,
)
from passby.protocol.codec import Value, decode, encode, read_uvarint
from passby.protocol.direct_messages import TALK_PREFIX
from passby.protocol.discovery_messages import (
    RECORD_PREFIX,
    PeerRecord,
    parse_address_news,
    parse_seen_address,
)
from passby.protocol.entry import (
    Body,
    Record,
    encode_record,
    parse_entry,
    payload_hash,
    read_records,
    sign,
)
from passby.protocol.entry_types import SHAPES, EntryType, check_shape
from passby.protocol.errors import Code, LocalError, RemoteError
from passby.protocol.gossip_topics import topic_cell, topic_for
from passby.protocol.gossip_validation import Reject, validate_gossip
from passby.protocol.item_event_payloads import (
    Material,
    Product,
    decode_detail,
    encode_detail,
    read_short_code,
)
from passby.protocol.item_events import read_steps, replay_item_events
from passby.protocol.keys import Certificate, SigningKey, certificate_commitment
from passby.protocol.mailbox_requests import (
    MailStatus,
    encode_answer,
    encode_ask,
    encode_back,
    encode_fetch,
    encode_named,
    encode_put,
    parse_answer,
)
from passby.protocol.mailbox_requests import parse_request as parse_mail
from passby.protocol.maker_notice import parse_notice_message
from passby.protocol.payloads import (
    Adjust,
    Genesis,
    LotTerms,
    Note,
    Offer,
    Payload,
    Posted,
    Propose,
    Request,
    Stated,
    Terms,
    decode_payload,
    encode_payload,
)
from passby.protocol.picture import (
    PictureRequest,
    PictureSize,
    check_jpeg,
    encode_picture_asked,
    parse_picture_asked,
    picture_hash,
)
from passby.protocol.price import Price
from passby.protocol.root_statements import ForkResolution, Opening, Revocation, parse_statement
from passby.protocol.sealed_box import BoxKey, seal, unseal
from passby.protocol.sync_messages import (
    Ask,
    Credit,
    Done,
    End,
    EntryCopy,
    Frame,
    FrameKind,
    FrameReader,
    Heads,
    Hello,
    Listed,
    NamedHead,
    Payloads,
    ProofPart,
    Statements,
    Want,
    Wants,
    decode_message,
    encode_message,
    frame,
)
from passby.protocol.units import Unit

KEY = SigningKey(b"k" * 32)
SALT = b"s" * 16
ID = b"\x11" * 32
CELL = 0x851FA447FFFFFFF
"""An arbitrary H3 cell at resolution 5."""
HOLDER = "12D3KooWEuah3CPWZj3mxv4w4mG9cgnRqf2jU1SRyQCdwh9F9TuH"
ROOT = SigningKey(b"r" * 32)
CERTIFICATE = Certificate.issue(ROOT, KEY.public, 1_000)
BACKUP = b"passby backup 1\n" + bytes(100)
KEEP = KeepBackup.sign(CERTIFICATE, KEY, 2_000, BACKUP).encode()


PRICE = Price(130, 750, "EUR", ((1, 130), (1_000, 20)))
PAYLOADS: dict[type[Payload], Payload] = {
    Genesis: Genesis("Ada", CERTIFICATE.raw, SALT),
    Stated: Stated(CERTIFICATE.raw),
    Offer: Offer(name="Milk", category="food", unit=Unit.MILLILITRE, price=PRICE, cell=7, text="é"),
    Request: Request(
        name="Milk", category="food", unit=Unit.MILLILITRE, amount=5, price=PRICE, cell=2**62
    ),
    Adjust: Adjust("spilt"),
    Propose: Propose(Terms((LotTerms(ID, 5, Unit.PIECE, 9, "EUR"),), "now"), SALT),
    Note: Note("thanks"),
    Posted: Posted(HOLDER, (f"/ip4/192.0.2.7/tcp/1/p2p/{HOLDER}",)),
}


def photos() -> tuple[bytes, ...]:
    """Return small photos, grey and in colour."""
    found = []
    for mode in ("L", "RGB"):
        made = io.BytesIO()
        Image.linear_gradient("L").resize((24, 16)).convert(mode).save(made, "JPEG")
        found.append(made.getvalue())
    return tuple(found)


def bodies() -> list[Body]:
    """Return an entry body of every known type, and one of an unknown type."""
    key, at = KEY.public, 1_700_000_000_000
    refs = tuple(bytes([number]) * 32 for number in range(1, 9))
    lot = (2, 2, 0, 5, 5, 0)
    shaped: dict[int, tuple[tuple[bytes, ...], tuple[int, ...], tuple[int | bytes, ...]]] = {
        EntryType.GENESIS: ((), (), (certificate_commitment(SALT, CERTIFICATE.raw),)),
        EntryType.OFFER: ((), (3, 0, 0, 5, 5, 0), (1, 2**63)),
        EntryType.REQUEST: (refs[:1], (), (1, 2)),
        EntryType.ADJUST: (refs[:2], lot, ()),
        EntryType.CLOSE: (refs[:1], lot, ()),
        EntryType.PROPOSE: (refs[:2], (), (ID, 9, 5, 2, 9, 5, 0, 9)),
        EntryType.RESERVE: (refs[:2], lot, (9, ID)),
        EntryType.CONFIRM: (refs[:7], (), (9, *refs[:6])),
        EntryType.COMMIT: (refs[:3], (), ()),
        EntryType.HANDOVER: (refs, lot, (SALT, 5)),
        EntryType.RECEIPT: (refs[:2], (), (1, 0)),
        EntryType.RELEASE: (refs[:3], lot, (4,)),
        EntryType.CANCEL: (refs[:3], (), (4,)),
        EntryType.STATEMENT: ((), (), ()),
        EntryType.WITHDRAW: (refs[:1], (), (2,)),
        EntryType.MAILBOX: (refs[:1], (), ()),
        EntryType.NAME: (refs[:1], (), ()),
        EntryType.RATING: (refs[:1], (), (5,)),
        EntryType.FLAG: (refs[:1], (), (1,)),
        EntryType.THING: (refs[:1], (), (ID, ID, 946)),
        EntryType.MINT: ((), (), (ID, 100)),
        EntryType.MAKER_NOTICE: (refs[:2], (), (9,)),
        EntryType.VOUCH: ((), (), (ID, 1)),
        RETRACT: (refs, (), ()),
        200: (refs[:1], (), (SALT, 2**64 - 1)),
    }
    assert set(SHAPES) <= set(shaped)
    return [
        Body(key, 1 if kind == 1 else 3, None if kind == 1 else ID, at, kind, refs, stock, facts)
        for kind, (refs, stock, facts) in shaped.items()
    ]


def records() -> list[Record]:
    found = [Record(sign(KEY, body)) for body in bodies()]
    for payload in PAYLOADS.values():
        packed = encode_payload(payload)
        body = msgspec.structs.replace(
            bodies()[1], payload_len=len(packed), payload_hash=payload_hash(SALT, packed)
        )
        found.append(Record(sign(KEY, body), SALT, packed))
    return found


def read_frames(data: bytes) -> list[Frame]:
    """Decode the complete frames of a sync stream, ignoring an incomplete one at the end."""
    reader = FrameReader()
    reader.feed(data)
    found = []
    while (taken := reader.take()) is not None:
        found.append(decode_message(*taken))
    return found


def read_shape(data: bytes) -> Body:
    body = parse_entry(data).body
    check_shape(body)
    assert not retracted_ids(body) or data.endswith(RETRACT_SUFFIX)
    return body


def bundles() -> list[bytes]:
    """Return well-formed gossip messages with offers and requests, singly and combined."""
    found = []
    for at in (1, 2):
        payload = encode_payload(tuple(PAYLOADS.values())[at])
        body = msgspec.structs.replace(
            bodies()[at],
            facts=(CELL, 2**60),
            payload_len=len(payload),
            payload_hash=payload_hash(SALT, payload),
        )
        found.append(encode_record(Record(sign(KEY, body), SALT, payload)))
    return [*found, b"".join(found)]


def judged(data: bytes) -> object:
    """Return the verdict on a gossip message, or raise its error if the message is rejected."""
    match validate_gossip(data, topic_for(CELL), 1_700_000_000_000):
        case Reject(error=error):
            raise error
        case verdict:
            return verdict


def encoded_entry(value: Any) -> bytes:
    return bytes(value.raw)


def proofs() -> tuple[bytes, ...]:
    """Return encoded fraud proofs of every kind from the test vectors."""
    found = read("proofs") + read("checkpoints")["forks"]
    return tuple(bytes.fromhex(case["proof"]) for case in found)


_FORWARDED = forwarded_messages.ForwardRequest(
    0, forwarded_messages.hash_receipt(bytes(16), b""), b""
)


def mail() -> tuple[bytes, ...]:
    """Return one mailbox request of each type, without its length prefix."""
    sealed = bytes(200)
    return (
        encode_put(KEY.public, sealed)[2:],
        encode_ask(KEY.public, ID)[1:],
        encode_named(KEY.public, sealed, ROOT, HOLDER)[2:],
        encode_fetch(KEY.public)[1:],
        encode_back(KEY.public, ID)[1:],
    )


def read(name: str) -> Any:
    return json.loads((FOLDER / f"{name}.json").read_text(encoding="ascii"))


MESSAGES: tuple[Frame, ...] = (
    Hello(b"n" * 32, 7),
    Heads((NamedHead(ID, 1, b"12345678"), NamedHead(ID, 2**32 - 1, b"87654321"))),
    Listed(),
    Wants((Want(ID, 1, 9), Want(ID, 9, 2**32 - 1), Want(ID, 0, 0))),
    End(ID, 4),
    Credit(65_536),
    Statements((b"said",)),
    Ask((ID, ID)),
    ProofPart(b"\x01\x01whatever"),
    Payloads((EntryCopy(ID, ID * 2, SALT + b"\x80"), EntryCopy(ID))),
    Done(),
)
FRAMES = (
    *(encode_message(message) for message in MESSAGES),
    *(frame(FrameKind.ENTRIES, encode_record(record)) for record in records()),
    frame(99, b"a hint"),
)
VALUES: tuple[Value, ...] = (
    None,
    0,
    2**64 - 1,
    -1,
    True,
    b"",
    "é",
    [1, [b"x", {}]],
    {"a": [None], "b": {"c": "d"}},
)


def accepted(read_one: Callable[[bytes], object], cases: tuple[bytes, ...]) -> tuple[bytes, ...]:
    """Return the test vectors that this decoder accepts. There must be at least one."""
    found = []
    for case in cases:
        with contextlib.suppress(RemoteError):
            read_one(case)
            found.append(case)
    assert found
    return tuple(found)


def judged_proof(data: bytes) -> object:
    return verify_proof(decode_proof(data))


def newest_answer(data: bytes) -> object:
    return parse_newest_answer(data, ASKED)


STATEMENTS = (
    CERTIFICATE,
    Revocation.issue(ROOT, KEY.public, 3, bytes(32), 1_000),
    Revocation.issue(ROOT, KEY.public, 3, bytes(32), 1_000, Opening(SALT, CERTIFICATE)),
    ForkResolution.issue(ROOT, KEY.public, 3, bytes(32), 1_000),
)


def claims() -> tuple[bytes, ...]:
    """Return the encoded evidence about signed checkpoints from the sample fraud proofs."""
    return tuple(encode_claim(claim) for proof in proofs() for claim in decode_proof(proof).claims)


def policies() -> tuple[bytes, ...]:
    return tuple(case["policy"].encode() for case in read("checkpoints")["policies"])


TALK = read("talk")
WHEREABOUTS = read("whereabouts")
TRANSPORT = SigningKey(bytes.fromhex(WHEREABOUTS["transport_seed"]))
NOTES = read("checkpoints")
TALK_INSIDE = tuple(
    bytes.fromhex(said["signed"])[64 + len(TALK_PREFIX) :] for said in TALK["messages"]
)
ASKED = AskNewest(SigningKey(bytes.fromhex(NOTES["notes"]["author_seed"])).public, 1)
_OPENED = (direct_messages.Status.TAKEN, direct_messages.Status.REFUSED)
SPEAKER = SigningKey(b"\x31" * 32)
READER = BoxKey(bytes.fromhex(TALK["box_seed"]))
SPOKEN = direct_messages.parse(bytes.fromhex(TALK["messages"][0]["signed"]))
VKEYS = (NOTES["notes"]["author_vkey"], *NOTES["notes"]["witness_vkeys"])
FRAMES_SEEN = (*FRAMES, *(bytes.fromhex(case["frame"]) for case in read("frames")))


def re_signed(prefix: bytes, inside: bytes, key: SigningKey = KEY) -> bytes:
    """Sign mutated input, so that fuzzing reaches the code after the signature check."""
    return key.sign(prefix + inside) + prefix + inside


def attachments() -> tuple[bytes, ...]:
    """Return chat photo inputs: a length prefix, an unsigned message, a hash and a JPEG."""
    cases = []
    for jpeg in photos():
        body = _chat_photos.photo_text(picture_hash(b"", jpeg), "The label", "A photo")
        kind = direct_messages.MessageKind.SAY
        array = direct_messages.compose(KEY, ID, 1, bytes(16), kind, ID, body).raw[68:]
        cases.append(len(array).to_bytes(2) + array + sha256(b"").digest() + jpeg)
    return tuple(cases)


def read_attachment(data: bytes) -> object:
    """Sign the chat message in a fuzzed photo attachment, and decode it as a recipient does."""
    end = 2 + int.from_bytes(data[:2])
    chat = re_signed(direct_messages.TALK_PREFIX, data[2:end])
    body = direct_messages.Attachment(chat, data[end:], bytes(4096))
    kind = direct_messages.MessageKind.PHOTO
    return _chat_photos.open_attachment(
        direct_messages.compose(KEY, ID, 1, bytes(16), kind, ID, body).body
    )


def without_length(data: str) -> bytes:
    whole = bytes.fromhex(data)
    _, start = read_uvarint(whole, 0, 2**32)
    return whole[start:]


def read_body(data: bytes) -> Frame:
    """Decode a frame body whose first byte is the frame kind."""
    return decode_message(data[0] if data else 0, data[1:])


def opened(data: bytes) -> object:
    """Decode a payload and decrypt its sealed box."""
    sealed = getattr(decode_payload(data, Note), "sealed", None)
    return None if sealed is None else unseal(sealed, BOX, SEALED_BY, CONTEXT)


def sealed_payloads() -> tuple[bytes, ...]:
    made = seal(encode_payload(Note("between us")), [BOX.public], SEALED_BY, CONTEXT, os.urandom)
    return (encode_payload(Note(sealed=made)),)


BOX = BoxKey(b"b" * 32)
SEALED_BY = KEY.public
CONTEXT = ID


def gathered(data: bytes) -> object:
    """Reassemble a fraud proof from delimited fragments. The first byte gives their number."""
    parts, found = ProofParts(), None
    for piece in data[1:].split(b"\xff\x00\xff")[: data[0] if data else 0]:
        found = parts.take(piece)
    return found


def evidence_rows() -> tuple[bytes, ...]:
    """Return the valid sample fraud proofs, encoded as the ledger database stores them."""
    rows = []
    for proof in proofs():
        with contextlib.suppress(RemoteError):
            if (evidence := evidence_of(decode_proof(proof))) is not None:
                rows.append(pack_elements(evidence))
    return tuple(rows)


def stored_evidence(row: bytes) -> object:
    """Decode fraud evidence from a database row, and report a decoding error as RemoteError."""
    try:
        return unpack_evidence(KEY.public, 1, EvidenceKind.CHECKPOINT, "roots", row)
    except msgspec.DecodeError as error:
        raise RemoteError(Code.MALFORMED, str(error)) from None


ANSWERS = tuple(without_length(one["answer"]) for one in NOTES["questions"])

THINGS = read("things")
NOTICES = read("notices")

TARGETS = [
    Target(
        "codec",
        lambda data: decode(data, 4096),
        encode,
        (*map(encode, VALUES), *map(encode_payload, PAYLOADS.values())),
        ("protocol.codec.decode",),
        packed_at=0,
    ),
    Target(
        "searches",
        parse_searches,
        None,
        (encode_searches(SigningKey(bytes(32)), 230, {"tools": 3, "baby": -1}),),
        ("node.features.learning.search_counts.parse_searches",),
        packed_at=68,
    ),
    Target(
        "uvarint",
        lambda data: read_uvarint(data, 0, 2**63),
        None,
        (b"\x00", b"\x7f", b"\x80\x01"),
        ("protocol.codec.read_uvarint", "protocol.codec.read_bytes"),
    ),
    Target(
        "entry",
        parse_entry,
        encoded_entry,
        tuple(record.entry.raw for record in records()),
        ("protocol.entry.parse_entry",),
        packed_at=68,
    ),
    Target(
        "shape",
        read_shape,
        None,
        tuple(record.entry.raw for record in records()),
        packed_at=68,
    ),
    Target(
        "records",
        lambda data: read_records(data, 16),
        lambda found: b"".join(map(encode_record, found)),
        tuple(encode_record(record) for record in records()),
        ("protocol.entry.read_record", "protocol.entry.read_records"),
    ),
    Target(
        "certificate",
        Certificate.parse,
        lambda found: bytes(found.raw),
        (CERTIFICATE.raw,),
        ("protocol.keys.parse",),
    ),
    Target(
        "certificate-inside",
        lambda inside: Certificate.parse(re_signed(b"\x01PS1", inside, ROOT)),
        None,
        (CERTIFICATE.raw[68:],),
        packed_at=0,
    ),
    Target(
        "statement",
        parse_statement,
        lambda found: bytes(found.raw),
        tuple(made.raw for made in STATEMENTS),
        ("protocol.root_statements.parse_statement",),
    ),
    Target(
        "statement-inside",
        lambda inside: parse_statement(re_signed(b"\x01PS1", inside, ROOT)),
        None,
        tuple(made.raw[68:] for made in STATEMENTS),
        packed_at=0,
    ),
    Target("proof", decode_proof, encode_proof, proofs(), ("ledger.fraud_proof.decode_proof",)),
    Target(
        "proof-judged",
        judged_proof,
        None,
        accepted(judged_proof, proofs()),
        ("ledger.fraud_proof.read_body",),
    ),
    Target("proof-parts", gathered, None, tuple(b"\x01\x01\x01" + one for one in proofs())),
    Target(
        "evidence",
        stored_evidence,
        None,
        accepted(stored_evidence, evidence_rows()),
        ("ledger.fraud_proof.unpack_evidence",),
    ),
    Target(
        "bundle",
        decode_bundle,
        encode_bundle,
        tuple(bytes.fromhex(case["bundle"]) for case in read("bundles")),
        ("node.features.audit.proof_bundle.decode_bundle",),
    ),
    Target(
        "bundle-judged",
        lambda data: check_bundle(data + sha256(data).digest(), 1_700_000_000_000),
        None,
        tuple(bytes.fromhex(case["bundle"])[:-32] for case in read("bundles")),
    ),
    Target(
        "claim",
        lambda data: read_claim(data, 0),
        None,
        claims(),
        ("ledger.checkpoint.read_claim",),
    ),
    Target("frames", read_frames, None, FRAMES_SEEN),
    Target(
        "frame-body",
        read_body,
        None,
        tuple(without_length(one.hex()) for one in FRAMES_SEEN),
        (
            "protocol.sync_messages.read_scope",
            "protocol.sync_messages.read_statements",
            "protocol.sync_messages.read_ask",
            "protocol.sync_messages.read_payloads",
        ),
    ),
    Target(
        "mailbox",
        lambda data: parse_mail(data, HOLDER),
        None,
        mail(),
        ("protocol.mailbox_requests.parse_request",),
    ),
    Target(
        "hold",
        lambda data: parse_deposit(data, HOLDER),
        None,
        tuple(bytes(64) + request for request in mail()[0:3:2]),
        ("protocol._hold_requests.parse_deposit",),
    ),
    Target(
        "copies",
        lambda data: _copies.decode_batch(zlib.compress(data)),
        None,
        (
            zlib.decompress(
                _copies.pack(
                    _copies.Batch(
                        (
                            _copies.EventCopy(
                                SPOKEN.raw, SPOKEN.author, SPOKEN.to, is_delivered=True
                            ),
                        ),
                        (SPOKEN.raw,),
                        (_copies.BlockChange("person", "ab", 1, is_blocked=True),),
                        0,
                    )
                ).copies
            ),
        ),
        ("protocol._copies.decode_batch",),
        packed_at=0,
    ),
    Target(
        "mailbox-answer",
        lambda data: parse_answer(data, SPOKEN.receipt),
        None,
        tuple(encode_answer(one)[1:] for one in MailStatus if one >= MailStatus.HELD),
        ("protocol.mailbox_requests.parse_answer",),
    ),
    Target(
        "keeper-request",
        parse_keeper_request,
        lambda one: bytes(one.encode()),
        (KEEP, FetchBackup(ROOT.public).encode(), FetchBackup(ROOT.public, "0123abcd").encode()),
        ("protocol.backup_messages.parse_keeper_request",),
    ),
    Target(
        "fetched-backup",
        lambda data: parse_fetched(data, BACKUP, ROOT.public),
        KeepBackup.encode,
        (KEEP,),
        ("protocol.backup_messages.parse_fetched",),
    ),
    Target("judge", judged, None, tuple(bundles())),
    Target(
        "note",
        lambda data: parse_note(data).encode(),
        bytes,
        (NOTES["notes"]["checkpoint"].encode(), NOTES["notes"]["cosigned"].encode()),
        (
            "ledger.checkpoint.parse_note",
            "ledger.checkpoint.parse_signatures",
            "ledger.checkpoint.read_text",
            "ledger.checkpoint.read_base64",
        ),
    ),
    Target(
        "checkpoint",
        lambda data: parse_checkpoint(data).encode(),
        bytes,
        (NOTES["notes"]["checkpoint"].encode(), NOTES["notes"]["cosigned"].encode()),
        ("ledger.checkpoint.parse_checkpoint", "ledger.checkpoint.read_decimal"),
    ),
    Target(
        "verifier-key",
        lambda data: parse_vkey(data.decode("utf-8", "surrogateescape")),
        lambda key: str(key).encode(),
        tuple(key.encode() for key in VKEYS),
        ("ledger.checkpoint.parse_vkey",),
        text=True,
    ),
    Target(
        "witness-request",
        parse_request,
        None,
        tuple(without_length(one["request"]) for one in NOTES["requests"]),
        ("ledger.witness.parse_request",),
    ),
    Target(
        "witness-reply",
        parse_reply,
        None,
        tuple(without_length(one["answer"]) for one in NOTES["requests"]),
        ("ledger.witness.parse_reply",),
    ),
    Target(
        "checkpoint-question",
        parse_question,
        lambda found: encode_question(found)[1:],
        tuple(without_length(one["question"]) for one in NOTES["questions"]),
        ("ledger.witness.parse_question",),
    ),
    Target(
        "checkpoint-key",
        parse_key_answer,
        None,
        accepted(parse_key_answer, ANSWERS),
        ("ledger.witness.parse_key_answer",),
    ),
    Target(
        "checkpoint-newest",
        newest_answer,
        None,
        accepted(newest_answer, ANSWERS),
        ("ledger.witness.parse_newest_answer",),
    ),
    Target(
        "policy",
        parse_policy,
        None,
        policies(),
        ("ledger.witness_policy.parse_policy",),
        LocalError,
        text=True,
    ),
    Target(
        "talk",
        lambda inside: direct_messages.parse(re_signed(TALK_PREFIX, inside, SPEAKER)),
        None,
        TALK_INSIDE,
        ("protocol.direct_messages.parse",),
        packed_at=0,
    ),
    Target(
        "talk-sealed",
        lambda framed: direct_messages.open_message(framed, READER),
        None,
        tuple(without_length(one["message"]) for one in TALK["messages"]),
        ("protocol.direct_messages.open_message",),
    ),
    Target(
        "prekey-envelope",
        lambda envelope: _prekeys.open_envelope(envelope, READER, {READER.public[:8]: READER}),
        None,
        (unframed(_prekeys.seal_envelope(SPOKEN, READER.public, READER.public, bytes)),),
        ("protocol._prekeys.open_envelope",),
    ),
    Target(
        "prekey-announcement",
        _prekeys.decode_announcement,
        None,
        (_prekeys.announcing_payload(b"\x80", _prekeys.Prekey(READER.public, 1)),),
        ("protocol._prekeys.decode_announcement",),
        packed_at=0,
    ),
    Target(
        "talk-answer",
        lambda answer: direct_messages.parse_status(answer, SPOKEN),
        None,
        (
            *(bytes([one]) for one in direct_messages.Status if one not in _OPENED),
            direct_messages.encode_status(direct_messages.Status.TAKEN, SPOKEN.receipt)[1:],
        ),
        ("protocol.direct_messages.parse_status",),
    ),
    Target(
        "forward",
        forwarded_messages.parse_forward,
        None,
        tuple(bytes([hops]) + ID + bytes(64) for hops in range(3)),
        ("protocol.forwarded_messages.parse_forward",),
    ),
    Target(
        "forward-answer",
        lambda answer: forwarded_messages.parse_forward_response(answer, _FORWARDED),
        None,
        (bytes(17), b"\x01", b"\x02"),
        ("protocol.forwarded_messages.parse_forward_response",),
    ),
    Target("sealed", opened, None, sealed_payloads(), packed_at=0),
    Target(
        "who",
        lambda data: discovery_messages.parse_who(
            data, WHEREABOUTS["peer"], WHEREABOUTS["asker"], bytes.fromhex(WHEREABOUTS["nonce"])
        ),
        None,
        (bytes.fromhex(WHEREABOUTS["who"]),),
        ("protocol.discovery_messages.parse_who", "protocol.discovery_messages.parse_nonce"),
    ),
    Target(
        "peer_record",
        lambda inside: PeerRecord.parse(re_signed(RECORD_PREFIX, inside, TRANSPORT)),
        None,
        (bytes.fromhex(WHEREABOUTS["record"])[64 + len(RECORD_PREFIX) :],),
        ("protocol.discovery_messages.parse",),
        packed_at=0,
    ),
    Target(
        "address_news",
        parse_address_news,
        None,
        (bytes.fromhex(WHEREABOUTS["address_news"]),),
        ("protocol.discovery_messages.parse_address_news",),
        packed_at=0,
    ),
    *(
        Target(
            name,
            read,
            None,
            (bytes.fromhex(WHEREABOUTS[name]),),
            (f"protocol.discovery_messages.parse_{name}",),
            packed_at=packed_at,
        )
        for name, read, packed_at in (
            ("peers_asked", discovery_messages.parse_peers_asked, 0),
            ("peers_told", discovery_messages.parse_peers_told, 0),
            ("table_asked", discovery_messages.parse_table_asked, 0),
            ("table_told", discovery_messages.parse_table_told, 0),
            ("reach_asked", discovery_messages.parse_reach_asked, None),
            ("reach_told", discovery_messages.parse_reach_told, None),
        )
    ),
    Target(
        "seen_address",
        parse_seen_address,
        lambda address: address.packed,
        tuple(bytes.fromhex(WHEREABOUTS[f"seen_address{name}"]) for name in ("", "_v6")),
        ("protocol.discovery_messages.parse_seen_address",),
    ),
    Target(
        "picture_asked",
        parse_picture_asked,
        encode_picture_asked,
        tuple(encode_picture_asked(PictureRequest(ID, size, 2)) for size in PictureSize),
        ("protocol.picture.parse_picture_asked",),
    ),
    Target(
        "product",
        lambda data: decode_detail(data, Product),
        None,
        (encode_detail(Product(name="Drill", materials=(Material("steel", 900, 40),))),),
        ("protocol.item_event_payloads.decode_detail",),
        packed_at=0,
    ),
    Target(
        "life",
        lambda data: replay_item_events(read_steps(data)),
        None,
        (bytes.fromhex(THINGS["steps"]),),
        ("protocol.item_events.read_steps",),
    ),
    Target(
        "notice_message",
        parse_notice_message,
        None,
        tuple(map(bytes.fromhex, NOTICES["messages"])),
        (
            "protocol.maker_notice.parse_notice_message",
            "protocol.maker_notice.read_notices",
            "protocol.maker_notice.read_notice",
        ),
    ),
    Target(
        "minted_code",
        lambda data: read_minted_code(data.decode("utf-8", "surrogateescape")),
        None,
        tuple(code.encode() for code in NOTICES["codes"]),
        ("node.features.items.standards.gs1_barcodes.read_minted_code",),
        LocalError,
        text=True,
    ),
    Target(
        "short_code",
        read_short_code,
        None,
        (bytes.fromhex(THINGS["short_code"]["code"]),),
        ("protocol.item_event_payloads.read_short_code",),
    ),
    Target(
        "thing_history",
        read_history,
        encode_history,
        (bytes.fromhex(THINGS["history"]),),
        ("ledger.item_provenance.read_history",),
    ),
    Target(
        "attachment",
        read_attachment,
        None,
        attachments(),
        ("protocol._chat_photos.open_attachment",),
    ),
    Target(
        "jpeg",
        lambda data: check_jpeg(data, PictureSize.SMALL),
        None,
        photos(),
        ("protocol.picture.check_jpeg", "protocol.picture.jpeg_in", "protocol.picture.plain_jpeg"),
    ),
    Target(
        "topic",
        lambda data: topic_cell(data.decode("utf-8", "surrogateescape")),
        None,
        (topic_for(CELL).encode(),),
        text=True,
    ),
    *(
        Target(
            f"payload-{kind.__name__.lower()}",
            lambda data, kind=kind: decode_payload(data, kind),  # type: ignore[misc]  # bound early
            None,
            (encode_payload(payload),),
            ("protocol.payloads.decode_payload",),
            packed_at=0,
        )
        for kind, payload in PAYLOADS.items()
    ),
]
