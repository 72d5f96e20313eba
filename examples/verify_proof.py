"""Verify a proof file offline. This needs no node, data directory or network.

Usage: python examples/verify_proof.py PROOF_FILE
"""

import sys
import time
from pathlib import Path

from passby.node.features.audit.proof_bundle import check_bundle
from passby.protocol.errors import RemoteError

try:
    proof = check_bundle(Path(sys.argv[1]).read_bytes(), now_ms=int(time.time() * 1000))
except RemoteError as error:
    sys.exit(f"The file is damaged or was altered: {error.detail}")

print(f"Authentic proof of {proof.bundle.about.name.lower()} {proof.bundle.subject.hex()}")
if proof.state is not None:
    print(f"State: {proof.state.name}")
# An authentic file can still prove misbehaviour, or lack entries.
for finding in proof.report.findings:
    print(f"{finding.severity}: {finding.text}")
sys.exit(proof.report.exit_code)
