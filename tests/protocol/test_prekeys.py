"""The prekey vectors, read as the specification describes them and with passby's decoders."""

import json
from pathlib import Path

import msgpack
import pytest
from nacl.public import PrivateKey, SealedBox

from passby.protocol._hold_requests import unframed
from passby.protocol._prekeys import Header, decode_announcement, open_envelope, seal_envelope
from passby.protocol.direct_messages import parse
from passby.protocol.sealed_box import BoxKey

VECTORS = json.loads((Path(__file__).parents[1] / "vectors" / "prekeys.json").read_text())
BOX_SEED, PREKEY_SEED, AUTHOR, SIGNED, ENVELOPE, REPORT = (
    bytes.fromhex(VECTORS[name])
    for name in ("box_seed", "prekey_seed", "author", "signed", "envelope", "loss_report")
)


def test_libsodium_decrypts_the_header_and_body_of_the_prekey_envelope_vector():
    box, prekey = PrivateKey.from_seed(BOX_SEED), PrivateKey.from_seed(PREKEY_SEED)
    prekey_id = bytes(prekey.public_key)[:8]
    assert ENVELOPE[:8] == bytes(box.public_key)[:8]
    assert SealedBox(box).decrypt(ENVELOPE[8:96]) == AUTHOR + prekey_id
    assert SealedBox(prekey).decrypt(ENVELOPE[96:]) == SIGNED
    key, until_ms = msgpack.unpackb(SIGNED[68:])[6]["prekey"]
    assert [key.hex(), until_ms] == VECTORS["announced"]
    assert msgpack.unpackb(REPORT) == {"lost_prekeys": [prekey_id]}


def test_without_the_prekey_the_recipients_long_term_key_decrypts_only_the_header():
    box, prekey = BoxKey(BOX_SEED), BoxKey(PREKEY_SEED)
    assert open_envelope(ENVELOPE, box, {}) == Header(AUTHOR, prekey.public[:8])
    assert open_envelope(ENVELOPE, box, {prekey.public[:8]: prekey}).raw == SIGNED


def test_headers_for_two_prekeys_never_share_an_ephemeral_key():
    first, second = (
        unframed(seal_envelope(parse(SIGNED), BoxKey(BOX_SEED).public, BoxKey(seed).public, bytes))
        for seed in (PREKEY_SEED, bytes(32))
    )
    assert len({first[8:40], first[96:128], second[8:40], second[96:128]}) == 4


@pytest.mark.parametrize("value", [1, [], [bytes(31), 1], [bytes(32), -1], ["A" * 43 + "=", 1]])
def test_a_malformed_prekey_announcement_is_ignored(value):
    assert decode_announcement(msgpack.packb({"prekey": value})) is None
