"""Check the test vectors of docs/reference/protocol/ against the code, byte by byte."""

from __future__ import annotations

import json
import random
import zlib
from collections.abc import Callable
from typing import Any

import msgspec
import pytest
from tests.vectors.make import FOLDER, build, text

from passby.ledger.item_provenance import check, read_history, title_lies
from passby.protocol import direct_messages
from passby.protocol._copies import decode_batch
from passby.protocol._trade_events import bodies_in
from passby.protocol.codec import decode, encode, read_uvarint
from passby.protocol.direct_messages import open_message, parse
from passby.protocol.discovery_messages import (
    AddressUpdate,
    DhtRequest,
    DhtResponse,
    PeerRecord,
    PeersRequest,
    ReachStatus,
    TableKind,
    cell_key,
    parse_address_news,
    parse_peers_asked,
    parse_peers_told,
    parse_reach_asked,
    parse_reach_told,
    parse_seen_address,
    parse_table_asked,
    parse_table_told,
    parse_who,
    table_distance,
)
from passby.protocol.entry import encode_record, entry_id, parse_entry, payload_hash, read_record
from passby.protocol.entry_types import check_record, check_signature
from passby.protocol.errors import RemoteError
from passby.protocol.gossip_validation import Accept, Ignore, Reject, validate_gossip
from passby.protocol.handover_secret import code_from, secret_hash, stretch
from passby.protocol.item_events import encode_steps
from passby.protocol.keys import (
    Certificate,
    SigningKey,
    certificate_commitment,
    root_from_words,
    verify,
)
from passby.protocol.limits import TALK_MAX
from passby.protocol.mailbox_requests import (
    REQUEST_MAX,
    MailAsk,
    MailBack,
    MailFetch,
    MailPut,
    fetching,
    mail_id,
    parse_answer,
    parse_request,
)
from passby.protocol.payloads import Note, Offer, Posted, decode_payload
from passby.protocol.picture import PictureSize, check_jpeg, jpeg_in, parse_picture_asked
from passby.protocol.price import Price, price_in_unit
from passby.protocol.root_statements import (
    Revocation,
    effective_fork_resolution,
    effective_revocation,
    parse_statement,
)
from passby.protocol.sealed_box import BoxKey, unseal
from passby.protocol.trade import fold
from passby.protocol.units import to_base


def read(name: str) -> Any:
    return json.loads((FOLDER / f"{name}.json").read_text(encoding="ascii"))


def valid(name: str) -> list[dict[str, Any]]:
    return [case for case in read(name) if "reject" not in case]


def invalid(name: str) -> list[dict[str, Any]]:
    return [case for case in read(name) if "reject" in case]


@pytest.mark.slow
def test_regenerating_the_vectors_gives_identical_files() -> None:
    made = {name: text(content) for name, content in build().items()}
    kept = {path.stem: path.read_text(encoding="ascii") for path in FOLDER.glob("*.json")}
    # The other files in the folder have their own generators.
    assert made == {name: kept.get(name) for name in made}


def test_canonical_encodings_match_the_vectors() -> None:
    for case in valid("canonical"):
        data = bytes.fromhex(case["bytes"])
        assert encode(case["value"]) == data
        assert decode(data, 4096) == case["value"]


@pytest.mark.parametrize("case", invalid("canonical"), ids=lambda case: case["name"])
def test_non_canonical_bytes_are_rejected(case: dict[str, Any]) -> None:
    with pytest.raises(RemoteError) as raised:
        decode(bytes.fromhex(case["bytes"]), 4096)
    assert raised.value.code == case["reject"]


def test_keys_certificates_and_the_certificate_commitment_match_the_vectors() -> None:
    case = read("keys")
    root = root_from_words(case["words"])
    raw = bytes.fromhex(case["certificate"])
    certificate = Certificate.parse(raw)
    assert root.public.hex() == case["root_public"]
    assert certificate.device.hex() == case["device_public"]
    assert certificate.root == root.public
    assert certificate.at_ms == case["at_ms"]
    salt = bytes.fromhex(case["certificate_salt"])
    assert certificate_commitment(salt, raw).hex() == case["genesis_fact"]


def test_the_sealed_payload_vector_opens_only_with_the_recipients_keys() -> None:
    case = read("sealed")
    author, context = bytes.fromhex(case["author"]), bytes.fromhex(case["context"])
    found = decode_payload(bytes.fromhex(case["payload"]), Note).sealed
    assert found is not None
    for seed, key in zip(case["box_seeds"], case["box_keys"], strict=True):
        box = BoxKey(bytes.fromhex(seed))
        assert box.public.hex() == key
        opened = unseal(found, box, author, context)
        assert opened is not None
        assert opened.hex() == case["content"]
    assert unseal(found, BoxKey(b"\x13" * 32), author, context) is None


def test_direct_message_vectors_open_for_their_recipient_and_invalid_ones_are_refused() -> None:
    case = read("talk")
    box = BoxKey(bytes.fromhex(case["box_seed"]))
    for made in case["messages"]:
        data = bytes.fromhex(made["message"])
        length, start = read_uvarint(data, 0, TALK_MAX)
        assert length == len(data) - start
        message = open_message(data[start:], box)
        assert message is not None
        assert (message.raw.hex(), message.id.hex()) == (made["signed"], made["id"])
        assert (message.author.hex(), message.to.hex()) == (case["author"], case["reader"])
        assert message.kind.name.lower() == made["kind"]
        assert open_message(data[start:], BoxKey(b"\x13" * 32)) is None
    for raw in case["refused"]:
        with pytest.raises(RemoteError):
            parse(bytes.fromhex(raw))


def test_peer_exchange_vectors_parse_and_invalid_ones_are_refused() -> None:
    case = read("whereabouts")
    ann, ben = case["addresses"]

    def data(name: str) -> bytes:
        return bytes.fromhex(case[name])

    assert parse_peers_asked(data("peers_asked")) == PeersRequest(case["cell"], (ann,))
    assert parse_peers_told(data("peers_told")) == (ann, ben)
    assert cell_key(data("network"), case["cell"], case["at_ms"]) == data("key")
    assert table_distance(case["peer"], data("key")) == int(case["distance"], 16)
    asked = DhtRequest(TableKind.PROVIDE, data("key"), (ann,))
    assert parse_table_asked(data("table_asked")) == asked
    assert parse_table_told(data("table_told")) == DhtResponse((ann,), (ben,))
    author, ann, ben = data("author"), case["peer"], case["asker"]
    assert parse_who(data("who"), ann, ben, data("nonce")) == author
    for said in ((ben, ben, data("nonce")), (ann, ann, data("nonce")), (ann, ben, bytes(32))):
        with pytest.raises(RemoteError):
            parse_who(data("who"), *said)
    assert parse_reach_asked(data("reach_asked")) == 4411
    for name, ip in (("", "/ip4/192.0.2.7"), ("_v6", "/ip6/2001:db8::1")):
        assert str(parse_seen_address(data(f"seen_address{name}"))) == f"{ip}/tcp/4411"
    assert parse_reach_told(data("reach_told")) == (ReachStatus.NOT_REACHED, "192.0.2.7")
    cat = SigningKey(data("transport_seed"))
    record = PeerRecord.issue(cat, case["transport_address"], case["at_ms"])
    assert PeerRecord.parse(data("record")) == record
    assert parse_address_news(data("address_news")) == AddressUpdate(
        "192.0.2.7", (record.address,), (record,), (ann,)
    )
    readers: dict[str, Callable[[bytes], object]] = {
        "record": PeerRecord.parse,
        "address_news": parse_address_news,
        "peers_asked": parse_peers_asked,
        "peers_told": parse_peers_told,
        "table_asked": parse_table_asked,
        "table_told": parse_table_told,
        "reach_asked": parse_reach_asked,
        "reach_told": parse_reach_told,
        "seen_address": parse_seen_address,
    }
    assert readers.keys() == case["refused"].keys()
    for name, raws in case["refused"].items():
        for raw in raws:
            with pytest.raises(RemoteError):
                readers[name](bytes.fromhex(raw))


def test_photo_vectors_match_their_hash_and_invalid_jpegs_are_refused() -> None:
    case = read("pictures")
    picture = bytes.fromhex(case["hash"])
    jpegs = case["small"], case["large"]
    for hops, size in enumerate(PictureSize):
        asked, answer, jpeg = case["asked"][hops], case["answers"][hops], jpegs[hops]
        assert parse_picture_asked(bytes.fromhex(asked)) == (picture, size, hops)
        assert jpeg_in(bytes.fromhex(answer), picture, size).hex() == jpeg
    for raw in case["refused"]:
        with pytest.raises(RemoteError):
            check_jpeg(bytes.fromhex(raw), PictureSize.SMALL)


def test_item_history_vectors_verify_and_false_ownership_claims_are_detected() -> None:
    case = read("things")
    history = read_history(bytes.fromhex(case["history"]))
    checked = check(history)
    assert encode_steps(history.steps).hex() == case["steps"]
    assert (checked.life.thing.hex(), checked.life.amount, len(checked.owners)) == (
        case["thing"],
        473,
        2,
    )
    entries = [parse_entry(bytes.fromhex(raw)) for raw in case["entries"]]
    lies = [
        {
            "accused": [one.hex() for one in lie.accused],
            "rule": lie.rule,
            "evidence": [one.hex() for one in lie.evidence],
        }
        for lie in title_lies(entries)
    ]
    assert lies == case["lies"] != []


def test_mailbox_request_vectors_parse_and_invalid_ones_are_refused() -> None:
    case = read("mailbox")
    owner, sealed = bytes.fromhex(case["owner"]), bytes.fromhex(case["sealed"])

    def request(name: str) -> bytes:
        data = bytes.fromhex(case[name])
        length, start = read_uvarint(data, 0, REQUEST_MAX)
        assert length == len(data) - start
        return data[start:]

    posted = decode_payload(bytes.fromhex(case["payload"]), Posted)
    assert posted == Posted(case["holder"], tuple(case["at"]))
    assert mail_id(owner, sealed).hex() == case["id"]
    read_by = {
        name: parse_request(request(name), case["holder"])
        for name in ("put", "ask", "named", "fetch", "back")
    }
    assert read_by == {
        "put": MailPut(owner, sealed),
        "ask": MailAsk(owner, bytes.fromhex(case["id"])),
        "named": MailPut(owner, sealed, bytes.fromhex(case["sender"])),
        "fetch": MailFetch(owner),
        "back": MailBack(owner, bytes.fromhex(case["id"])),
    }
    said = fetching(bytes.fromhex(case["nonce"]), case["holder"], case["fetcher"], owner)
    assert verify(owner, bytes.fromhex(case["fetching"]) + said)
    for name, answer in case["answers"].items():
        assert parse_answer(bytes.fromhex(answer)[1:], bytes(range(16))).name.lower() == name
    for raw in case["refused"]:
        with pytest.raises(RemoteError):
            parse_request(bytes.fromhex(raw), case["holder"])


def test_the_revocation_and_fork_resolution_in_effect_match_the_vectors_in_any_order() -> None:
    case = read("statements")
    root, device = bytes.fromhex(case["root"]), bytes.fromhex(case["device"])
    for made in case["sets"]:
        held = [parse_statement(bytes.fromhex(raw)) for raw in made["statements"]]
        for order in (held, held[::-1], held * 2):
            seal, heal = (
                effective_revocation(order, root, device),
                effective_fork_resolution(order, root, device),
            )
            assert (seal.raw.hex() if seal else None) == made["seal"]
            assert (heal.raw.hex() if heal else None) == made["heal"]


def test_proofs_of_device_ownership_in_revocations_verify_as_in_the_vectors() -> None:
    case = read("statements")
    fact = bytes.fromhex(case["genesis_fact"])
    for made in case["opened"]:
        seal = parse_statement(bytes.fromhex(made["statement"]))
        assert isinstance(seal, Revocation)
        assert seal.opening is not None
        certificate = seal.opening.certificate
        assert (certificate.root, certificate.device) == (seal.root, seal.device)
        found = certificate_commitment(seal.opening.salt, certificate.raw)
        assert (found == fact) is made["opens"]


def test_valid_record_vectors_verify_and_decode_to_the_expected_fields() -> None:
    prev = None
    for case in valid("records"):
        data = bytes.fromhex(case["record"])
        record, end = read_record(data, 0)
        assert end == len(data)
        assert encode_record(record) == data
        check_record(record)
        check_signature(record.entry)
        body = record.entry.body
        assert record.entry.raw.hex() == case["entry"]
        assert entry_id(record.entry.raw[64:]).hex() == record.entry.id.hex() == case["id"]
        assert (body.prev.hex() if body.prev else None) == case["prev"] == prev
        assert [body.type, body.seq, body.at_ms] == [case[k] for k in ("type", "seq", "at_ms")]
        assert [ref.hex() for ref in body.refs] == case["refs"]
        assert list(body.stock) == case["stock"]
        facts = [fact.hex() if isinstance(fact, bytes) else fact for fact in body.facts]
        assert facts == case["facts"]
        if case["payload"]:
            salt, payload = bytes.fromhex(case["payload_salt"]), bytes.fromhex(case["payload"])
            assert payload_hash(salt, payload) == body.payload_hash
        prev = case["id"]
    offer = bytes.fromhex(read("records")[1]["payload"])
    assert decode_payload(offer, Offer).name == "DOT 4 brake fluid"


@pytest.mark.parametrize("case", invalid("records"), ids=lambda case: case["name"])
def test_invalid_records_are_rejected(case: dict[str, Any]) -> None:
    def validate(data: bytes) -> None:
        record, _ = read_record(data, 0)
        check_record(record)
        check_signature(record.entry)

    with pytest.raises(RemoteError) as raised:
        validate(bytes.fromhex(case["record"]))
    assert raised.value.code == case["reject"]


@pytest.mark.parametrize("case", read("gossip"), ids=lambda case: case["name"])
def test_gossip_verdicts_match_the_vectors(case: dict[str, Any]) -> None:
    verdict = validate_gossip(bytes.fromhex(case["data"]), case["topic"], case["now_ms"])
    match verdict:
        case Accept():
            assert case["verdict"] == "accept"
        case Ignore():
            assert case["verdict"] == "ignore"
        case Reject(error):
            assert case["verdict"] == f"reject {error.code}"


@pytest.mark.slow
def test_handover_secrets_and_hashes_match_the_vectors() -> None:
    for case in read("secrets"):
        propose, giver, holder = (
            bytes.fromhex(case[name]) for name in ("propose", "giver", "holder")
        )
        assert code_from(bytes.fromhex(case["entropy"])) == case["code"]
        secret = stretch(case["code"], propose, giver, holder)
        assert secret.hex() == case["secret"]
        assert secret_hash(propose, giver, holder, secret).hex() == case["hash"]


def test_prices_match_the_vectors() -> None:
    for case in read("prices"):
        minor, per, currency, knots = case["price"]
        price = Price(minor, per, currency, tuple((at, value) for at, value in knots))
        assert price.total_minor(case["amount"], case["at_ms"]) == case["total_minor"]


def test_customary_prices_match_the_vectors() -> None:
    for case in read("customary_prices"):
        price = price_in_unit(Price(*case["price"][:3]), case["sold_in"])
        assert price.total_minor(case["amount"], 0) == case["total_minor"]


def test_units_match_the_vectors() -> None:
    for case in read("units"):
        assert to_base(case["code"], 3, 2) == (case["unit"], case["amount"])


@pytest.mark.parametrize("case", read("trades"), ids=lambda case: case["name"])
def test_trade_states_and_faults_match_the_vectors(case: dict[str, Any]) -> None:
    propose = parse_entry(bytes.fromhex(case["propose"]))
    entries = [parse_entry(bytes.fromhex(entry)) for entry in case["entries"]]
    for entry in entries:
        check_signature(entry)
    states = [
        fold(propose, entries[: count + 1], case["now_ms"]).state for count in range(len(entries))
    ]
    assert states == case["states"]
    random.Random(1).shuffle(entries)
    faults = fold(propose, entries, case["now_ms"]).faults
    assert [
        [fault.accused.hex(), fault.rule, [at.hex() for at in fault.evidence]] for fault in faults
    ] == case["faults"]


def test_the_test_vector_for_a_batch_of_trade_events_decodes():
    case = read("trade_events")
    batch = decode_batch(zlib.compress(bytes.fromhex(case["batch"])))
    for copy, expected in zip(batch.events, case["events"], strict=True):
        assert copy.raw.hex() == expected["signed"]
        assert msgspec.to_builtins(bodies_in(direct_messages.parse(copy.raw).body)) == [
            expected["event"]
        ]
