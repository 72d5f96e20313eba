"""policy.txt is read with any common line ending and encoding."""

from __future__ import annotations

from pathlib import Path

import pytest

from passby.ledger.checkpoint import WitnessKey
from passby.ledger.limits import POLICY_MAX
from passby.ledger.witness_policy import parse_policy
from passby.node.trust.witness_policy_file import read_policy
from passby.protocol.errors import ConfigError
from passby.protocol.keys import SigningKey

WITNESS = WitnessKey(SigningKey(b"w" * 32)).verifier
TEXT = f"# whom we ask\nwitness anna {WITNESS}\nquorum anna\n"


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be"])
@pytest.mark.parametrize("end", ["\n", "\r\n", "\r"])
def test_a_policy_file_reads_the_same_in_any_encoding_and_line_ending(
    encoding: str, end: str, tmp_path: Path
) -> None:
    path = tmp_path / "policy.txt"
    path.write_bytes(TEXT.replace("\n", end).encode(encoding))
    assert read_policy(path) == TEXT.encode()
    assert parse_policy(read_policy(path)).quorum == "anna"


def test_a_policy_that_is_too_long_is_refused(tmp_path: Path) -> None:
    path = tmp_path / "policy.txt"
    path.write_text(TEXT + "#" * 3 * POLICY_MAX)
    with pytest.raises(ConfigError, match="too large"):
        parse_policy(read_policy(path))
