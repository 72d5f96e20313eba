"""Stores a recovery phrase until the user has written it down.

The recovery phrase is the user's root key, so anyone who reads a file that contains it can
impersonate the user permanently. The file therefore exists only if the user postpones this step,
and is never included in a backup. It is deleted as soon as the user proves, by entering two of the
words, that the phrase is written down.
"""

from __future__ import annotations

import hashlib
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from passby.node.home.atomic_files import (
    check_private,
    sync_folder,
    unwritable,
)
from passby.node.home.corrupt_files import is_run_here, read_or_begin
from passby.protocol.errors import ConfigError, RefusedError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.keys import root_from_words

WORDS: Final = 24


class StoredRecoveryPhrase:
    """A recovery phrase that is stored in the file `path` until the user has written it down."""

    def __init__(self, path: Path) -> None:
        self._path = path
        if is_run_here(path):
            read_or_begin(path, self._read_words)

    @property
    def are_kept(self) -> bool:
        """Whether the recovery phrase is still stored in the data directory."""
        return self._path.exists()

    def read(self) -> tuple[str, ...]:
        if not self.are_kept:
            raise RefusedError(
                _("Your recovery phrase is no longer stored here."),
                _("The copy you wrote down is the only one."),
            )
        check_private(self._path)
        return self._read_words()

    def _read_words(self) -> tuple[str, ...]:
        if not self.are_kept:
            return ()
        words = tuple(self._path.read_text(encoding="ascii", errors="replace").split())
        try:
            root_from_words(" ".join(words))
        except UsageError as error:
            raise ConfigError(
                _("{path} does not contain a valid recovery phrase.", path=self._path)
            ) from error
        return words

    def asked(self) -> tuple[int, int]:
        """Return the 1-based positions of two recovery phrase words for the user to type.

        Typing them confirms that the user has written the phrase down.
        """
        first, gap = hashlib.sha256(" ".join(self.read()).encode()).digest()[:2]
        positions = first % WORDS, (first + 1 + gap % (WORDS - 1)) % WORDS
        return min(positions) + 1, max(positions) + 1

    def confirm(self, typed: Sequence[str]) -> None:
        """Delete the stored recovery phrase if `typed` are the two words selected by `asked`.

        Raises:
            UsageError: the words do not match.
        """
        words = self.read()
        if [word.strip().lower() for word in typed] != [
            words[position - 1] for position in self.asked()
        ]:
            raise UsageError(
                _("Those words don't match your recovery phrase."),
                _("Check what you wrote down against your recovery phrase."),
            )
        try:
            self._path.unlink()
            sync_folder(self._path.parent)
        except OSError as error:
            raise unwritable(self._path, error) from error
