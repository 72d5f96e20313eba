"""Witness policies: k-of-n quorums, groups and the policy file format."""

from __future__ import annotations

import contextlib

import pytest
from hypothesis import given
from hypothesis import strategies as st
from tests.ledger import c2sp_vectors as public

from passby.ledger.checkpoint import (
    NoteSignature,
    SignedCheckpoint,
    VerifierKey,
    WitnessKey,
    cosigned_at,
    parse_note,
    parse_vkey,
    sign_checkpoint,
)
from passby.ledger.limits import POLICY_MAX
from passby.ledger.witness_policy import (
    COSIGNATURE_AHEAD_MAX_S,
    POLICY_NAMES_MAX,
    Policy,
    WitnessGroup,
    k_of,
    parse_policy,
    readable,
    satisfied,
    sifted,
)
from passby.protocol.errors import ConfigError, RemoteError
from passby.protocol.keys import SigningKey

AUTHOR = SigningKey(b"\x01" * 32)
KEYS = [WitnessKey(SigningKey(bytes([at]) * 32)) for at in range(10, 15)]
VERIFIERS = [key.verifier for key in KEYS]
NOW_S = 1_700_000_000
SIGNED = sign_checkpoint(AUTHOR, 9, b"r" * 32)


def cosigned(*keys: WitnessKey, at_s: int = NOW_S) -> SignedCheckpoint:
    return SIGNED.with_lines(tuple(key.cosign(SIGNED.head.text, at_s) for key in keys))


@given(st.sets(st.integers(0, 4)), st.integers(1, 5))
def test_a_k_of_n_quorum_needs_at_least_k_cosignatures(have: set[int], k: int) -> None:
    quorum = satisfied(cosigned(*(KEYS[at] for at in have)), k_of(k, VERIFIERS), NOW_S)
    assert quorum.reached == (len(have) >= k)
    assert set(quorum.counted) == {VERIFIERS[at].name for at in have}


def test_a_witness_that_cosigns_twice_counts_once() -> None:
    signed = cosigned(KEYS[0]).with_lines(cosigned(KEYS[0], at_s=NOW_S - 5).note.signatures)
    assert not satisfied(signed, k_of(2, VERIFIERS), NOW_S).reached


def test_a_witness_that_the_policy_does_not_list_is_not_counted() -> None:
    stranger = WitnessKey(SigningKey(b"s" * 32))
    posing = WitnessKey(SigningKey(b"t" * 32), VERIFIERS[0].name)
    assert satisfied(cosigned(stranger, posing), k_of(1, VERIFIERS), NOW_S).counted == ()


def test_future_and_outdated_cosignatures_are_not_counted() -> None:
    policy = k_of(1, VERIFIERS)
    ahead = NOW_S + COSIGNATURE_AHEAD_MAX_S
    assert satisfied(cosigned(KEYS[0], at_s=ahead), policy, NOW_S).reached
    assert not satisfied(cosigned(KEYS[0], at_s=ahead + 1), policy, NOW_S).reached
    assert satisfied(cosigned(KEYS[0]), policy, NOW_S, since_s=NOW_S).reached
    assert not satisfied(cosigned(KEYS[0]), policy, NOW_S, since_s=NOW_S + 1).reached


def test_an_invalid_cosignature_by_a_listed_witness_invalidates_the_checkpoint() -> None:
    line = KEYS[1].cosign(b"another\n", NOW_S)
    with pytest.raises(RemoteError):
        satisfied(cosigned(KEYS[0]).with_lines((line,)), k_of(1, VERIFIERS), NOW_S)


def test_even_an_empty_policy_refuses_a_checkpoint_that_the_author_did_not_sign() -> None:
    other = sign_checkpoint(SigningKey(b"\x02" * 32), 9, b"r" * 32)
    forged = SignedCheckpoint(
        SIGNED.head, type(SIGNED.note)(SIGNED.head.text, other.note.signatures)
    )
    with pytest.raises(RemoteError):
        satisfied(forged, Policy({}, {}), NOW_S)


def test_a_policy_that_requires_no_witnesses_is_always_satisfied() -> None:
    assert satisfied(SIGNED, parse_policy(b"quorum none\n"), NOW_S).reached


def policy_text(*lines: str) -> bytes:
    named = [f"witness w{at} {key}" for at, key in enumerate(VERIFIERS)]
    return "\n".join([*named, *lines, ""]).encode()


def test_a_policy_with_nested_witness_groups_requires_each_groups_threshold() -> None:
    policy = parse_policy(
        policy_text(
            "# two of ours and one of theirs",
            "",
            "group ours 2 w0 w1 w2",
            "\tgroup  theirs\tany w3 w4  ",
            "group both all ours theirs",
            "quorum both",
        )
    )
    assert policy.groups == {
        "ours": WitnessGroup(2, ("w0", "w1", "w2")),
        "theirs": WitnessGroup(1, ("w3", "w4")),
        "both": WitnessGroup(2, ("ours", "theirs")),
    }
    assert satisfied(cosigned(KEYS[0], KEYS[2], KEYS[4]), policy, NOW_S).reached
    assert not satisfied(cosigned(KEYS[0], KEYS[1], KEYS[2]), policy, NOW_S).reached
    assert not satisfied(cosigned(KEYS[0], KEYS[3], KEYS[4]), policy, NOW_S).reached


def test_a_single_witness_may_be_the_quorum_and_have_a_url() -> None:
    text = f"witness w {VERIFIERS[0]} https://witness.example/\nquorum w"
    policy = parse_policy(text.encode())
    assert satisfied(cosigned(KEYS[0]), policy, NOW_S).reached
    assert not satisfied(cosigned(KEYS[1]), policy, NOW_S).reached


def test_a_policy_accepts_the_keys_of_public_transparency_log_witnesses() -> None:
    keys = [public.REMORA_KEY, public.GARDEN_KEY, public.MOLE_KEY]
    lines = [f"witness w{at} {key}" for at, key in enumerate(keys)]
    policy = parse_policy("\n".join([*lines, "group q 2 w0 w1 w2", "quorum q"]).encode())
    note = parse_note(public.ARCHE_NOTE.encode())
    assert [cosigned_at(note, key) for key in policy.witnesses.values()] == [public.ARCHE_AT_S] * 3
    assert [str(key) for key in policy.witnesses.values()] == keys


@pytest.mark.parametrize(
    ("text", "says"),
    [
        (b"", "no `quorum` line"),
        (policy_text("quorum w9"), "'w9' is not defined"),
        (policy_text("quorum w0", "quorum w0"), "already defined"),
        (policy_text("group g 0 w0", "quorum g"), "'0' of 1"),
        (policy_text("group g 2 w0", "quorum g"), "'2' of 1"),
        (policy_text("group g +1 w0", "quorum g"), "'+1' of 1"),
        (policy_text("group g 1 w0 w0", "quorum g"), "a member already"),
        (policy_text("group g 1 w0", "group h 1 w0 w1", "quorum h"), "a member already"),
        (policy_text("group g 1 g", "quorum g"), "'g' is not defined"),
        (policy_text("group g 1 h", "group h 1 w0", "quorum g"), "'h' is not defined"),
        (policy_text("group g 1", "quorum g"), "not a valid policy line"),
        (policy_text("group w0 1 w1", "quorum w0"), "'w0' is taken"),
        (policy_text("group none 1 w1", "quorum none"), "'none' is taken"),
        (policy_text("group g 1 none", "quorum g"), "'none' is not defined"),
        (policy_text(f"witness again {VERIFIERS[0]}", "quorum w0"), "listed twice"),
        (
            policy_text(f"witness a {WitnessKey(SigningKey(b'a' * 32)).verifier}+", "quorum a"),
            "line 6",
        ),
        (f"witness a {public.SUMDB_KEY}\nquorum a".encode(), "not cosignatures"),
        (f"log {public.SUMDB_KEY}\nquorum none".encode(), "log lines are not supported"),
        (b"quorum\n", "not a valid policy line"),
        (b"quorum none none\n", "not a valid policy line"),
        (b"quorom none\n", "not a valid policy line"),
        (b"quorum none\r\n", "control characters"),
        (b"quorum none\n\x00", "control characters"),
        (b"#" * (POLICY_MAX + 1), "at most"),
        (b"\xff\xfe\nquorum none", "not a valid policy line"),
    ],
)
def test_an_invalid_policy_reports_the_error_and_its_location(text: bytes, says: str) -> None:
    with pytest.raises(ConfigError) as caught:
        parse_policy(text)
    assert says in f"{caught.value.message} {caught.value.hint}"
    assert caught.value.hint


def test_a_policy_with_too_many_witnesses_and_groups_is_refused() -> None:
    lines = ["group g0 1 w0"]
    lines += [f"group g{at} 1 g{at - 1}" for at in range(1, POLICY_NAMES_MAX)]
    with pytest.raises(ConfigError):
        parse_policy(policy_text(*lines, "quorum g0"))
    fits = lines[: POLICY_NAMES_MAX - len(KEYS)]
    policy = parse_policy(policy_text(*fits, f"quorum g{len(fits) - 1}"))
    assert satisfied(cosigned(KEYS[0]), policy, NOW_S).reached


@given(
    st.binary(max_size=80)
    | st.lists(
        st.sampled_from(
            ["witness", "group", "quorum", "none", "a", "b", "1", "any", " ", "\n", "#", "\t"]
            + [str(key) for key in VERIFIERS[:2]]
        ),
        max_size=20,
    ).map(lambda words: " ".join(words).encode())
)
def test_arbitrary_policy_bytes_parse_or_raise_config_error(data: bytes) -> None:
    with contextlib.suppress(ConfigError):
        assert satisfied(SIGNED, parse_policy(data), NOW_S).counted == ()


def test_non_ascii_names_are_compared_byte_by_byte() -> None:
    latin, utf8 = b"caf\xe9", "caf\u00e9".encode()
    text = b"witness %b %b\nwitness %b %b\nquorum %b\n" % (
        latin, str(VERIFIERS[0]).encode(), utf8, str(VERIFIERS[1]).encode(), utf8
    )  # fmt: skip
    policy = parse_policy(text)
    assert satisfied(cosigned(KEYS[1]), policy, NOW_S).reached
    assert not satisfied(cosigned(KEYS[0]), policy, NOW_S).reached


def test_a_cosignature_by_another_key_with_the_same_name_is_invalid() -> None:
    key = VerifierKey(VERIFIERS[0].name, VERIFIERS[0].kind, VERIFIERS[1].public)
    assert parse_vkey(str(key)) == key
    line = KEYS[0].cosign(SIGNED.head.text, NOW_S)
    renamed = NoteSignature(line.name, key.id, line.signature)
    with pytest.raises(RemoteError):
        satisfied(SIGNED.with_lines((renamed,)), k_of(1, [key]), NOW_S)


def test_filtering_a_checkpoint_drops_forged_outdated_and_unlisted_cosignatures() -> None:
    asked, stranger, forger = KEYS[:3]
    signed = cosigned(asked, stranger)
    late = asked.cosign(signed.note.text, NOW_S + 5)
    forged = forger.cosign(signed.note.text, NOW_S + 9)
    false = NoteSignature(late.name, late.key_id, forged.signature)
    sifting = sifted(signed.with_lines((late, false)), [asked.verifier])
    assert sifting.note.signatures == (signed.note.signatures[0], late)
    assert cosigned_at(sifting.note, asked.verifier) == NOW_S + 5


def test_witness_names_are_decoded_as_utf8_for_display() -> None:
    assert readable("J\udcc3\udcb6rg") == "Jörg"
    assert readable("\udcff") == "\N{REPLACEMENT CHARACTER}"
