"""Handover secrets, which the receiver of goods reveals to the giver as proof of delivery.

The receiver publishes the hash of one secret for each party that may hand goods to it. The giver
includes the secret in its handover entry, which proves the transfer even if the receiver is
offline. Each hash covers the keys of the giver and of the receiver (the `holder`). With a single
shared secret, a second giver could claim a delivery that never happened.

Users exchange a handover code of four BIP-39 words, from which the secret is derived. Argon2id
makes a brute-force search for the code take years.
"""

from __future__ import annotations

import hashlib
import re
import unicodedata
from bisect import bisect_left
from collections.abc import Sequence
from typing import Final

from mnemonic import Mnemonic
from nacl import pwhash

from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

SECRET_BYTES: Final = 16
CODE_WORDS: Final = 4
_WORDLIST: Final = tuple(Mnemonic("english").wordlist)
_WORD_SET: Final = frozenset(_WORDLIST)
_PREFIX_LETTERS_MIN: Final = 4


def secret_hash(propose: bytes, giver: bytes, holder: bytes, secret: bytes) -> bytes:
    """Return the published hash of a handover secret.

    The hash is SHA-256(0x04 ‖ proposal id ‖ giver's key ‖ receiver's key ‖ secret).
    """
    return hashlib.sha256(b"\x04" + propose + giver + holder + secret).digest()


def code_from(entropy: bytes) -> str:
    """Return a four-word handover code made from 44 bits of the first 8 bytes of `entropy`."""
    number = int.from_bytes(entropy[:8], "big")
    return " ".join(_WORDLIST[number >> 11 * index & 2047] for index in range(CODE_WORDS))


def _complete_word(typed: str) -> str:
    """Expand a unique prefix to its BIP-39 word, or else return `typed` in lower case.

    The first four letters identify every word in the list (BIP-39, "Wordlist").
    """
    word = typed.lower()
    candidates = (
        [word]
        if word in _WORD_SET
        else [candidate for candidate in _WORDLIST if candidate.startswith(word)]
    )
    return candidates[0] if len(candidates) == 1 else word


def is_code_word(word: str) -> bool:
    """Return whether `word` is a BIP-39 word, or at least the first four letters of one."""
    typed = word.lower()
    if len(typed) < _PREFIX_LETTERS_MIN:
        return typed in _WORD_SET
    index = bisect_left(_WORDLIST, typed)
    return index < len(_WORDLIST) and _WORDLIST[index].startswith(typed)


def is_code(words: Sequence[str], wrong_max: int = 0) -> bool:
    """Return whether `words` look like a four-word handover code.

    Up to `wrong_max` of them may be neither a BIP-39 word nor a unique prefix of one.
    """
    unknown_count = sum(_complete_word(word) not in _WORD_SET for word in words)
    return len(words) == CODE_WORDS and unknown_count <= wrong_max


def stretch(code: str, propose: bytes, giver: bytes, holder: bytes) -> bytes:
    """Derive the 16-byte handover secret from a four-word code with Argon2id.

    Takes about 60 ms and 64 MiB. Each word may be shortened to a unique prefix, for which four
    letters are always enough.

    Raises:
        UsageError: the code contains an unknown word or does not have four words.
    """
    words = [
        _complete_word(word) for word in re.findall(r"\w+", unicodedata.normalize("NFC", code))
    ]
    unknown = [word for word in words if word not in _WORD_SET]
    if unknown:
        raise UsageError(
            _("“{unknown}” is not a valid word in a pickup code.", unknown=unknown[0][:20]),
            "Ask for the four-word code again.",
        )
    if len(words) != CODE_WORDS:
        raise UsageError(
            _(
                "A pickup code has {code_words} words, but you entered {number}.",
                code_words=CODE_WORDS,
                number=len(words),
            ),
            "Ask for the four-word code again.",
        )
    salt = hashlib.sha256(propose + giver + holder).digest()[: pwhash.argon2id.SALTBYTES]
    return pwhash.argon2id.kdf(
        SECRET_BYTES,
        " ".join(words).encode(),
        salt,
        opslimit=pwhash.argon2id.OPSLIMIT_INTERACTIVE,
        memlimit=pwhash.argon2id.MEMLIMIT_INTERACTIVE,
    )
