"""Reads a recovery phrase as people type or paste it."""

from __future__ import annotations

import re
from typing import Final

from mnemonic import Mnemonic

from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import gettext_plural

WORDS: Final = 24


def normalise(text: str) -> str:
    """Return the words without numbers, punctuation and capitals. The checksum is not verified.

    If the words are numbered, the numbers decide their order, and other text is ignored.

    Raises:
        UsageError: there are not 24 words, or one is not in the BIP-39 list.
    """
    wordlist = Mnemonic("english").wordlist
    numbered = {
        int(number): word
        for number, word in re.findall(r"\b(\d\d?)[.):,; \t]*([a-z]+)\b", text.lower())
        if word in wordlist
    }
    if all(number in numbered for number in range(1, WORDS + 1)):
        return " ".join(numbered[number] for number in range(1, WORDS + 1))
    words = re.findall(r"[^\W\d_]+", text.lower())
    if len(words) != WORDS:
        raise UsageError(
            gettext_plural(len(words), "You entered {number} word.", "You entered {number} words."),
            _("Enter all 24 words in order."),
        )
    for number, word in enumerate(words, 1):
        if word not in wordlist:
            raise UsageError(
                _(
                    "Word {number} (“{word}”) isn’t a valid recovery word.",
                    number=number,
                    word=word[:40],
                ),
                _("Check what you wrote down against your recovery phrase."),
            )
    return " ".join(words)
