"""Witness policies in C2SP's format: which cosignatures a checkpoint needs to be trusted.

    # comment
    witness NAME VKEY [URL]
    group NAME all|any|K MEMBER...
    quorum NAME|none

Names are local to the file, and a witness is identified by its key. If two buyers each require k of
the same n witnesses, with k above n / 2, their quorums overlap. As long as fewer than 2k - n
witnesses are dishonest, the two buyers cannot accept conflicting versions of a chain.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final

import msgspec

from passby.ledger.checkpoint import (
    KeyKind,
    SignedCheckpoint,
    SignedNote,
    VerifierKey,
    chain_key,
    cosigned_at,
    parse_vkey,
    verify_checkpoint,
)
from passby.ledger.limits import POLICY_MAX
from passby.protocol.errors import ConfigError, RemoteError
from passby.protocol.i18n import gettext as _
from passby.protocol.limits import NOTE_SIGNATURES_MAX

COSIGNATURE_AHEAD_MAX_S: Final = 120
"""Maximum seconds that a cosignature may be dated ahead of the local clock and still count."""

POLICY_NAMES_MAX: Final = 256
"""Maximum number of witnesses and groups in a policy. C2SP requires support for 32 of each."""

NONE: Final = "none"
"""The quorum name that requires no cosignatures."""
_ALLOWED_BYTES = (
    frozenset({0x09, 0x0A}) | frozenset(range(0x20, 0x7F)) | frozenset(range(0x80, 0x100))
)


class WitnessGroup(msgspec.Struct, frozen=True):
    """A threshold group: satisfied by `k` of `members`, each a witness or an earlier group."""

    k: int
    members: tuple[str, ...]


class Policy(msgspec.Struct, frozen=True):
    """A witness policy: witnesses and groups by name, and the `quorum` that must be satisfied.

    Each group comes after its members in `groups`.
    """

    witnesses: dict[str, VerifierKey]
    groups: dict[str, WitnessGroup]
    quorum: str = NONE


NO_POLICY: Final = Policy({}, {})
"""The policy that requires no cosignatures."""


class PolicyVerdict(msgspec.Struct, frozen=True):
    """Whether a policy's quorum was reached, and the names of the witnesses that counted."""

    reached: bool
    counted: tuple[str, ...]


def k_of(k: int, witnesses: Sequence[VerifierKey]) -> Policy:
    """Return a policy that requires any `k` of `witnesses`, each named after its key."""
    assert 1 <= k <= len(witnesses)
    keys_by_name = {key.name: key for key in witnesses}
    assert len(keys_by_name) == len({key.public for key in witnesses}) == len(witnesses)
    return Policy(keys_by_name, {"quorum": WitnessGroup(k, tuple(keys_by_name))}, "quorum")


def satisfied(
    signed: SignedCheckpoint, policy: Policy, now_s: int, since_s: int = 0
) -> PolicyVerdict:
    """Verify a checkpoint's cosignatures and evaluate the policy against them.

    The result applies only to the tree. To show that an entry is in the tree, the caller must
    compute the same root from its copy of the chain or check an inclusion proof.

    Args:
        signed: the checkpoint, including its cosignatures.
        policy: the required witnesses.
        now_s: the current local time, in Unix seconds. Cosignatures dated more than
            `COSIGNATURE_AHEAD_MAX_S` later do not count.
        since_s: cosignatures dated before this time do not count. A cosignature states only that no
            larger tree was cosigned by its date, so only a fresh one rules out a later release.

    Raises:
        RemoteError: the checkpoint is not valid for a chain, its author did not sign it, or a known
            witness's cosignature is invalid.
    """
    verify_checkpoint(signed)
    counted: list[str] = []
    for name, key in policy.witnesses.items():
        at_s = cosigned_at(signed.note, key)
        if at_s is not None and since_s <= at_s <= now_s + COSIGNATURE_AHEAD_MAX_S:
            counted.append(name)
    satisfied_names = {NONE, *counted}
    for name, group in policy.groups.items():
        if len(satisfied_names.intersection(group.members)) >= group.k:
            satisfied_names.add(name)
    return PolicyVerdict(policy.quorum in satisfied_names, tuple(counted))


def sifted(signed: SignedCheckpoint, witnesses: Iterable[VerifierKey]) -> SignedCheckpoint:
    """Return a checkpoint with only its author's and each witness's newest valid signature.

    Unknown and invalid signature lines are removed. Anyone can add a line to a signed note, and one
    invalid line would otherwise make the valid cosignatures unusable.

    Raises:
        RemoteError: the checkpoint is not valid for a chain, or its author did not sign it.
    """
    author = verify_checkpoint(signed)
    text = signed.note.text
    lines = list(signed.only_by(chain_key(author)).note.signatures)
    for key in witnesses:
        dated = [
            (_cosigned_at_or_zero(SignedNote(text, (line,)), key), line)
            for line in signed.note.by(key)
        ]
        newest = max(dated, key=lambda dated_line: dated_line[0], default=None)
        if newest is not None and newest[0]:
            lines.append(newest[1])
    return SignedCheckpoint(signed.head, SignedNote(text, tuple(lines)[:NOTE_SIGNATURES_MAX]))


def _cosigned_at_or_zero(note: SignedNote, witness: VerifierKey) -> int:
    """Return the Unix time of the witness's cosignature, or 0 if it is absent or invalid."""
    try:
        return cosigned_at(note, witness) or 0
    except RemoteError:
        return 0


def parse_policy(data: bytes) -> Policy:
    """Parse a witness policy file. Raises ConfigError if it is invalid."""
    if len(data) > POLICY_MAX or not _ALLOWED_BYTES.issuperset(data):
        raise ConfigError(
            "The witness policy is too large or is not a text file.",
            _(
                "The file can be at most {policy_max} bytes long and must not contain"
                " control characters other than tabs.",
                policy_max=POLICY_MAX,
            ),
        )
    reader = _PolicyParser()
    for number, raw in enumerate(data.split(b"\n"), 1):
        # Non-ASCII bytes are opaque. surrogateescape keeps different bytes distinct.
        words = raw.decode("ascii", "surrogateescape").replace("\t", " ").split(" ")
        words = [word for word in words if word]
        if words and not words[0].startswith("#"):
            reader.line(number, words)
    return reader.end()


class _PolicyParser:
    def __init__(self) -> None:
        self._witnesses: dict[str, VerifierKey] = {}
        self._groups: dict[str, WitnessGroup] = {}
        self._members: set[str] = set()
        self._quorum: str | None = None

    def line(self, number: int, words: list[str]) -> None:
        match words:
            case ["witness", name, vkey] | ["witness", name, vkey, _]:
                self._check_new_name(number, name)
                self._witnesses[name] = self._key(number, vkey)
            case ["group", name, count, *members] if members:
                self._check_new_name(number, name)
                self._groups[name] = self._parse_group(number, count, members)
            case ["quorum", name]:
                if self._quorum is not None:
                    raise _line_error(
                        number, "the quorum is already defined", "Use only one quorum line."
                    )
                if name != NONE and not self._is_defined(name):
                    raise _line_error(
                        number, f"{_quoted(name)} is not defined above", _DEFINE_FIRST_HINT
                    )
                self._quorum = name
            case ["log", *_]:
                raise _line_error(
                    number,
                    "log lines are not supported",
                    "Remove the log line. A chain is identified by its author's key.",
                )
            case _:
                raise _line_error(
                    number,
                    f"{_quoted(words[0])} with {len(words) - 1} values is not a valid policy line",
                    "Write witness NAME VKEY, group NAME K MEMBER... or quorum NAME.",
                )

    def end(self) -> Policy:
        if self._quorum is None:
            raise ConfigError(
                "The witness policy has no `quorum` line.",
                "Add `quorum NAME` or `quorum none` as the last line.",
            )
        return Policy(self._witnesses, self._groups, self._quorum)

    def _is_defined(self, name: str) -> bool:
        return name in self._witnesses or name in self._groups

    def _check_new_name(self, number: int, name: str) -> None:
        if name == NONE or self._is_defined(name):
            raise _line_error(
                number, f"{_quoted(name)} is taken", "Give each line a different name."
            )
        if len(self._witnesses) + len(self._groups) == POLICY_NAMES_MAX:
            raise _line_error(number, f"there are over {POLICY_NAMES_MAX} names", "Take some out.")

    def _key(self, number: int, vkey: str) -> VerifierKey:
        try:
            key = parse_vkey(vkey)
        except RemoteError as error:
            raise _line_error(number, error.detail, "Ask the witness for its key again.") from None
        if key.kind is not KeyKind.COSIGNATURE:
            raise _line_error(
                number, "this key signs notes, not cosignatures", "Ask for the witness key."
            )
        if any(key.public == other.public for other in self._witnesses.values()):
            raise _line_error(number, "this key is listed twice", "Each witness counts once.")
        return key

    def _parse_group(self, number: int, count: str, members: list[str]) -> WitnessGroup:
        for member in members:
            if not self._is_defined(member):
                raise _line_error(
                    number, f"{_quoted(member)} is not defined above", _DEFINE_FIRST_HINT
                )
            if member in self._members:
                raise _line_error(
                    number, f"{_quoted(member)} is a member already", "Name each member once."
                )
            self._members.add(member)
        match count:
            case "all":
                k = len(members)
            case "any":
                k = 1
            case _:
                k = int(count) if count.isascii() and count.isdigit() and len(count) < 4 else 0
        if not 1 <= k <= len(members):
            raise _line_error(
                number,
                f"{_quoted(count)} of {len(members)}",
                "Use any, all, or a number from 1 to the number of members.",
            )
        return WitnessGroup(k, tuple(members))


def readable(name: str) -> str:
    """Convert a name from a policy to display text, decoding non-ASCII bytes as UTF-8."""
    return name.encode("ascii", "surrogateescape").decode("utf-8", "replace")


_DEFINE_FIRST_HINT: Final = "Define witnesses and groups before the lines that name them."


def _line_error(line_number: int, problem: str, hint: str) -> ConfigError:
    return ConfigError(
        _("Witness policy, line {number}: {what}.", number=line_number, what=problem), hint
    )


def _quoted(name: str) -> str:
    return ascii(name)
