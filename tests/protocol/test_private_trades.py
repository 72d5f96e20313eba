"""The private trade vector, read as the specification describes it, and invalid proposals."""

import json
from hashlib import blake2b
from pathlib import Path

import msgpack
import pytest
from msgspec.structs import replace
from nacl.bindings import crypto_aead_xchacha20poly1305_ietf_decrypt as decrypt
from nacl.public import PrivateKey, SealedBox
from nacl.signing import SigningKey as Ed25519
from tests.vectors import private_trades as made

from passby.protocol import _private_trades as wire
from passby.protocol.entry import Record, encode_record, read_record
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import RemoteError
from passby.protocol.keys import SigningKey
from passby.protocol.payloads import Propose, Terms, encode_payload

VECTOR = json.loads((Path(__file__).parents[1] / "vectors" / "private_trades.json").read_text())
VICTIM = SigningKey(bytes(32))


def value(name):
    return bytes.fromhex(VECTOR[name])


def kdf(key, data, label):
    return blake2b(data, key=key, person=label, digest_size=32).digest()


def test_the_private_trade_vector_can_be_decrypted_with_libsodium_as_specified():
    device = Ed25519(value("device_seed"))
    secret = kdf(b"", device.sign(b"passby trade keys\0").signature, b"trade secret")
    trade_key = bytes(Ed25519(kdf(secret, value("nonce"), b"trade sign")).verify_key)
    trade_box = PrivateKey.from_seed(kdf(value("code_key"), trade_key, b"trade box"))
    assert (trade_key, bytes(trade_box.public_key)) == (value("trade_key"), value("trade_box_key"))

    proposal, opening = read_record(value("proposal"), 0)[0], value("opening")
    payload = msgpack.unpackb(proposal.payload)
    sealed = dict(payload["private"]["to"])
    for box in (trade_box, PrivateKey.from_seed(value("seller_box_seed"))):
        assert SealedBox(box).decrypt(sealed.pop(bytes(box.public_key)[:8])) == opening
    assert not sealed
    assert payload["opening_hash"] == kdf(opening, b"", b"trade opening")

    key = kdf(opening, b"", b"trade proposal")
    padded = decrypt(payload["private"]["box"], trade_key, bytes(24), key)
    assert len(padded) == 1024
    content = msgpack.unpackb(padded.rstrip(b"\0").removesuffix(b"\x80"))
    buyer = bytes(device.verify_key)
    assert (content["buyer"], content.pop("propose")) == (buyer, value("propose_payload"))
    linked = msgpack.packb([buyer, trade_key, proposal.entry.body.facts[0]])
    assert content["link"] == device.sign(b"\x01PU1" + linked).signature == value("link")
    assert payload["link_hash"] == kdf(content["link"], buyer, b"trade link")
    assert msgpack.unpackb(value("rating_payload")) == content

    receipt = msgpack.unpackb(value("receipt_payload"))["private"]
    paid = decrypt(receipt[24:], value("seller"), receipt[:24], kdf(opening, b"", b"trade receipt"))
    assert paid == VECTOR["paid_minor"].to_bytes(8)


def test_only_the_right_key_decrypts_the_buyer_and_terms_of_a_private_proposal():
    opened = wire.open_proposal(made.PROPOSAL, made.OPENING)
    assert opened == (made.OPENING, made.BUYER, made.PAYLOAD)
    assert wire.revealed_in(made.RATING, made.PROPOSAL) == made.BUYER
    for wrong in (bytes(32), b"", made.OPENING * 3):
        assert wire.open_proposal(made.PROPOSAL, wrong) is None


INVALID = {
    "a link that another device has signed": {
        "buyer": wire.Buyer(VICTIM.public, made.BUYER.link, made.genesis_of(VICTIM))
    },
    "a link that is replayed in another chain": {"key": VICTIM},
    "a link that is replayed later in its chain": {"seq": 3},
    "a link for other terms": {"facts": (bytes(32), *made.FACTS[1:])},
    "another device's genesis": {"buyer": replace(made.BUYER, genesis=made.genesis_of(VICTIM))},
    "a trade chain as its own buyer": {
        "buyer": wire.Buyer(
            made.KEY.public,
            wire.sign_link(made.KEY, made.KEY.public, made.TERMS_HASH),
            encode_record(made.GENESIS),
        )
    },
    "no genesis": {"buyer": replace(made.BUYER, genesis=b"")},
    "terms with another hash": {"payload": encode_payload(Propose(Terms(()), bytes(16)))},
    "a malformed payload": {"payload": b"\xc1"},
}


@pytest.mark.parametrize("changes", INVALID.values(), ids=INVALID)
def test_an_invalid_private_proposal_is_rejected_even_with_the_right_key(changes):
    proposal = made.proposal(**changes)
    (opening,) = wire.openings_for(proposal, [made.BOX])
    assert wire.open_proposal(proposal, opening) is None


def test_a_rating_does_not_reveal_a_buyer_when_checked_against_another_private_trade():
    assert wire.revealed_in(made.RATING, made.proposal(key=VICTIM)) is None


def test_a_rating_cannot_name_a_bystander_as_the_buyer_even_with_their_signature():
    link = wire.sign_link(VICTIM, made.KEY.public, made.TERMS_HASH)
    rating = wire.revealing_payload(None, wire.Buyer(VICTIM.public, link, made.genesis_of(VICTIM)))
    assert wire.is_link(VICTIM.public, link, made.PROPOSAL.entry)
    assert wire.revealed_in(rating, made.PROPOSAL) is None


def test_the_sum_in_a_private_receipt_decrypts_only_for_the_right_author_and_trade_key():
    receipt = made.signed(made.SELLER, 2, EntryType.RECEIPT, made.RECEIPT)
    assert wire.open_sum(receipt, made.OPENING) == 150_000
    assert wire.open_sum(receipt, bytes(32)) is None
    assert wire.open_sum(Record(made.PROPOSAL.entry, bytes(16), made.RECEIPT), made.OPENING) is None


def test_encrypted_payload_lengths_reveal_neither_the_buyers_name_nor_the_sum_paid():
    named = replace(made.BUYER, genesis=made.genesis_of(made.DEVICE, "B" * 120))
    assert len(made.proposal(named).payload) == len(made.PROPOSAL.payload)
    assert len(wire.seal_sum(0, made.OPENING, made.SELLER.public, bytes)) == len(made.RECEIPT)


def test_a_private_proposal_with_an_oversized_payload_is_refused():
    assert len(made.proposal(payload=bytes(3300)).payload) <= 4096
    with pytest.raises(RemoteError, match="too long"):
        made.proposal(payload=bytes(3712))
