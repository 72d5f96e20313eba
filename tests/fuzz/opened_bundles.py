"""Fuzz targets for proof bundles that reveal a private trade."""

from __future__ import annotations

from hashlib import sha256

from tests.fuzz.target import Target
from tests.protocol.chains import T0
from tests.vectors.opened_bundles import opened_bundles

from passby.node.features.audit import proof_command
from passby.node.features.audit.proof_bundle import check_bundle, decode_bundle, encode_bundle

_CASES = tuple(bytes.fromhex(case["bundle"]) for case in opened_bundles() if case.get("opening"))


def _verify_and_show(content: bytes) -> object:
    return proof_command.lines(check_bundle(content + sha256(content).digest(), T0))


TARGETS = (
    Target("opened-bundle", decode_bundle, encode_bundle, _CASES),
    Target("opened-bundle-verified", _verify_and_show, None, tuple(case[:-32] for case in _CASES)),
)
