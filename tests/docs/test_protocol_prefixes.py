"""The specification lists every domain-separation prefix, and the shared prefix is unambiguous."""

from __future__ import annotations

import ast
import re
from collections.abc import Callable
from pathlib import Path

import pytest

from passby.node.features.learning.search_counts import encode_searches, parse_searches
from passby.protocol.codec import Value, encode
from passby.protocol.errors import Code, RemoteError
from passby.protocol.keys import SIGNATURE_BYTES, STATEMENT_PREFIX, Certificate, SigningKey
from passby.protocol.root_statements import ForkResolution, Opening, Revocation, parse_statement

ROOT = Path(__file__).resolve().parents[2]
SPECIFICATION = ROOT / "docs" / "reference" / "protocol"
LOCAL_LABELS = {"passby machine", "passby replies", "passby thing"}
"""Labels of values that only their own node computes, so they are not part of the protocol."""

# One key in every role: the worst case, in which only the message can tell the formats apart.
KEY = SigningKey(b"\x01" * 32)
CERTIFICATE = Certificate.issue(KEY, KEY.public, 0)
STATEMENTS = {
    "certificate": CERTIFICATE.raw,
    "revocation": Revocation.issue(KEY, KEY.public, 1, bytes(32), 0).raw,
    "fork resolution": ForkResolution.issue(KEY, KEY.public, 1, bytes(32), 0).raw,
    "revocation with opening": Revocation.issue(
        KEY, KEY.public, 1, bytes(32), 0, Opening(bytes(16), CERTIFICATE)
    ).raw,
}
SEARCH_COUNTS = encode_searches(KEY, 1, {"tools": 3})


@pytest.fixture(scope="module")
def prefixes_in_code() -> dict[str, set[str]]:
    """Return the prefixes in the product's source, written as in the specification's tables."""
    found: dict[str, set[str]] = {"hash": set(), "signature": set(), "label": set()}
    for package in ("protocol", "ledger", "geo", "node"):
        for path in (ROOT / package).rglob("*.py"):
            source = path.read_text(encoding="utf-8")
            # The benchmarks and the simulator hash labels of their own to make up test keys.
            if 'b"' in source and "lab" not in path.relative_to(ROOT).parts:
                _collect(ast.parse(source), found)
    return found


def _collect(tree: ast.AST, found: dict[str, set[str]]) -> None:
    nodes = list(ast.walk(tree))
    # BLAKE2b personalisation strings derive local secrets and ids.
    personal = {
        node.value for node in nodes if isinstance(node, ast.keyword) and node.arg == "person"
    }
    for node in nodes:
        if isinstance(node, ast.Call) and node.args and ast.unparse(node.func).endswith("sha256"):
            first = node.args[0]
            while isinstance(first, ast.BinOp):
                first = first.left
            if len(prefix := _bytes_of(first)) == 1:
                found["hash"].add(prefix.hex())
        value = b"" if node in personal else _bytes_of(node)
        if re.fullmatch(rb"[\x00-\x1f]P[A-Z][0-9]", value):
            found["signature"].add(f'{value[:1].hex()} "{value[1:].decode()}"')
        # A label that ends in a newline is the magic number of a file format.
        elif value.startswith(b"passby ") and not value.endswith(b"\n"):
            found["label"].add(value.rstrip(b"\x00").decode())


def _bytes_of(node: ast.AST) -> bytes:
    return node.value if isinstance(node, ast.Constant) and isinstance(node.value, bytes) else b""


def first_column(heading: str) -> set[str]:
    """Return the code spans that begin the table rows in one section of encoding.md."""
    page = (SPECIFICATION / "encoding.md").read_text(encoding="utf-8")
    section = page.split(f"# {heading}\n")[1].split("\n#")[0]
    return set(re.findall(r"(?m)^\| `([^`]+)`", section))


@pytest.mark.slow
def test_every_hash_prefix_is_specified(prefixes_in_code: dict[str, set[str]]) -> None:
    assert first_column("Hash prefixes") == prefixes_in_code["hash"]


def test_every_signature_prefix_is_specified(prefixes_in_code: dict[str, set[str]]) -> None:
    assert first_column("Signature prefixes") == prefixes_in_code["signature"]


def test_the_specification_lists_every_textual_domain_separation_label(
    prefixes_in_code: dict[str, set[str]],
) -> None:
    specified = {label.strip('"') for label in first_column("Text labels")}
    assert specified == prefixes_in_code["label"] - LOCAL_LABELS


def test_every_vector_file_is_listed_in_the_overview() -> None:
    overview = (SPECIFICATION / "README.md").read_text(encoding="utf-8")
    listed = set(re.findall(r"(?m)^\| `(\w+\.json)`", overview))
    assert listed == {path.name for path in (ROOT / "tests" / "vectors").glob("*.json")}


def rejection(parse: Callable[[bytes], object], data: bytes) -> Code:
    with pytest.raises(RemoteError) as raised:
        parse(data)
    return raised.value.code


@pytest.mark.parametrize("statement", STATEMENTS.values(), ids=STATEMENTS)
def test_a_certificate_revocation_or_fork_resolution_is_not_accepted_as_search_counts(
    statement: bytes,
) -> None:
    assert parse_statement(statement).raw == statement
    assert rejection(parse_searches, statement) == Code.BAD_FIELD


@pytest.mark.parametrize("parse", [parse_statement, Certificate.parse])
def test_search_counts_are_not_accepted_as_a_certificate_revocation_or_fork_resolution(
    parse: Callable[[bytes], object],
) -> None:
    assert parse_searches(SEARCH_COUNTS).author == KEY.public
    assert SEARCH_COUNTS[SIGNATURE_BYTES:].startswith(STATEMENT_PREFIX)
    assert rejection(parse, SEARCH_COUNTS) == Code.BAD_FIELD


@pytest.mark.parametrize("statement", STATEMENTS.values(), ids=STATEMENTS)
def test_signatures_cannot_be_swapped_between_a_root_statement_and_search_counts(
    statement: bytes,
) -> None:
    forged_statement = SEARCH_COUNTS[:SIGNATURE_BYTES] + statement[SIGNATURE_BYTES:]
    forged_counts = statement[:SIGNATURE_BYTES] + SEARCH_COUNTS[SIGNATURE_BYTES:]
    assert rejection(parse_statement, forged_statement) == Code.BAD_SIGNATURE
    assert rejection(parse_searches, forged_counts) == Code.BAD_SIGNATURE


@pytest.mark.parametrize(
    "array",
    [
        [KEY.public, KEY.public, KEY.public, 0],
        [KEY.public, KEY.public, KEY.public, 1, bytes(32), 0],
        [1, 1, []],
        [KEY.public, 1, [], 0],
    ],
    ids=["certificate with a key as kind", "revocation with a key as kind", "kind as key", "extra"],
)
@pytest.mark.parametrize("parse", [parse_statement, Certificate.parse, parse_searches])
def test_a_signed_hybrid_of_a_root_statement_and_search_counts_is_rejected(
    parse: Callable[[bytes], object], array: list[Value]
) -> None:
    message = STATEMENT_PREFIX + encode(array)
    assert rejection(parse, KEY.sign(message) + message) == Code.BAD_FIELD
