"""Verification of item histories whose owners bought privately."""

from __future__ import annotations

import json
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st
from tests.ledger.owners import OwnedItem, Owner, buy_privately, give
from tests.protocol.chains import digest

from passby.ledger.item_provenance import check, encode_history, read_history
from passby.protocol._item_purchases import proof_in_payload, proofs_among
from passby.protocol._private_trades import sign_link
from passby.protocol.codec import encode
from passby.protocol.errors import RemoteError

VECTORS = json.loads((Path(__file__).parents[1] / "vectors/things.json").read_text("utf-8"))


def history_of(owner: Owner, item: OwnedItem) -> bytes:
    return owner.shows(item, owner.publish(item))


def test_ownership_is_traced_through_private_and_public_purchases():
    ann, ben, cem, dot = map(Owner, ("ann", "ben", "cem", "dot"))
    item = buy_privately(ben, cem, buy_privately(ann, ben, ann.register(946)))
    data = history_of(dot, give(cem, dot, item, 946))
    assert data.startswith(b"passby thing 2\n")
    owners = [owner.thing.author for owner in check(read_history(data)).owners]
    assert owners == [owner.party.public for owner in (dot, cem, ben, ann)]


def test_an_item_history_without_the_proof_of_its_private_purchase_is_rejected():
    ann, ben = Owner("ann"), Owner("ben")
    item = buy_privately(ann, ben, ann.register(946))
    with pytest.raises(RemoteError, match="someone else"):
        check(read_history(history_of(ben, OwnedItem(item.steps, item.shown))))


def test_the_buyers_proof_cannot_be_used_by_another_person():
    ann, ben, eve = map(Owner, ("ann", "ben", "eve"))
    with pytest.raises(RemoteError, match="someone else"):
        check(read_history(history_of(eve, buy_privately(ann, ben, ann.register(946)))))


def test_a_bystander_cannot_claim_a_private_purchase_by_signing_its_proof_with_their_own_key():
    ann, ben, eve = map(Owner, ("ann", "ben", "eve"))
    item = buy_privately(ann, ben, ann.register(946))
    (proof,) = proofs_among(item.openings)
    link = sign_link(eve.party.key, item.shown[-1].author, digest("terms"))
    item.openings = [proof._replace(buyer=eve.party.public, link=link).as_opening()]
    with pytest.raises(RemoteError, match="proof of a private purchase"):
        check(read_history(history_of(eve, item)))


def test_an_item_history_with_the_wrong_format_version_for_its_content_is_rejected():
    private = bytes.fromhex(VECTORS["private_purchase"]["history"])
    public = bytes.fromhex(VECTORS["history"])
    for data in (private.replace(b"thing 2", b"thing 1"), public.replace(b"thing 1", b"thing 2")):
        with pytest.raises(RemoteError, match="wrong version"):
            read_history(data)


def test_the_item_history_in_the_private_purchase_test_vector_verifies():
    case = {name: bytes.fromhex(value) for name, value in VECTORS["private_purchase"].items()}
    history = read_history(case["history"])
    assert encode_history(history) == case["history"]
    assert check(history).owners[0].thing.author == case["buyer"]
    assert proofs_among(history.openings) == [proof_in_payload(case["payload"], case["trade"])]


@given(st.sampled_from(["buyer", "link", "endorsement"]), st.binary(max_size=70) | st.none())
def test_a_proof_of_purchase_with_an_altered_buyer_or_signature_is_invalid(name, value):
    history = read_history(bytes.fromhex(VECTORS["private_purchase"]["history"]))
    (proof,) = proofs_among(history.openings)
    (propose,) = (entry for entry in history.entries if entry.id == proof.trade)
    parsed = proof_in_payload(encode(proof._asdict() | {name: value}), proof.trade)
    assert parsed in (None, proof) or not parsed.is_valid_for(propose)
