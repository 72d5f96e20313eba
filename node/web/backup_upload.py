"""Open a backup from the restore form, and parse the recovery phrase entered with it."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import NamedTuple

import msgspec
import trio

from passby.node.home._backup import advice as _backup_advice
from passby.node.home.backup import MAGIC, Backup, split_recovery_phrase
from passby.node.manifest import apply_restore_hooks
from passby.node.messages.daily_backup import fetch_backup_from
from passby.node.parsing.times import local_zone
from passby.node.trust.invite_link import Invite
from passby.node.web import formatting
from passby.protocol import _recovery_phrase
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.keys import SigningKey, root_from_words


class UploadedBackup(NamedTuple):
    """A decrypted backup from the restore form, with the root key that decrypted it.

    Attributes:
        words: the recovery phrase that decrypted the backup.
        unwritten: the same phrase if it came from the backup file or this data directory, which
            means that the user has not written it down yet. Otherwise "".
    """

    backup: Backup
    root: SigningKey
    words: str
    unwritten: str

    def told(self, now_ms: int) -> dict[str, str]:
        """Return the template values that describe this backup on the "restored" page."""
        return {
            "name": self.backup.config.name,
            "when": formatting.ago(self.backup.made_at_ms, now_ms, local_zone()),
            "device": self.backup.device.hex(),
            "words": self.words,
            "advice": "\n".join(
                _backup_advice.left_out(self.backup.files)
                + _backup_advice.set_up_again(self.backup.files)
            ).replace("`", ""),
        }


def typed_words(text: str) -> str:
    """Normalise a typed recovery phrase, ignoring numbering, punctuation and capitals.

    Raises:
        UsageError: the phrase does not have 24 words, or a word is not in the BIP-39 list.
    """
    return _recovery_phrase.normalise(text)


async def open_uploaded_backup(
    file: bytes, form: Mapping[str, str], kept: str = ""
) -> UploadedBackup:
    """Decrypt the backup uploaded with the form in `restore_fields.html`.

    If no file was uploaded, the backup is fetched from the neighbour whose link is in the form.

    Args:
        file: the uploaded file, or empty bytes if there is none.
        form: the other form fields.
        kept: the recovery phrase still stored in this data directory, used if none was typed.

    Raises:
        LocalError: the file or the phrase is invalid, or the neighbour cannot supply the backup.
    """
    embedded_phrase, raw = split_recovery_phrase(file)
    host_link = "" if file else Invite.link_in(form.get("keeper", ""))
    if not file and not Invite.is_link(host_link):
        raise UsageError(
            _("Choose a backup to restore."),
            _("Select the file, or paste a link from the neighbour who stores your backup."),
        )
    if file and not raw.startswith(MAGIC):
        raise UsageError(
            _("This file isn’t a passby backup."),
            _("Choose a file that ends in “.backup”."),
        )
    phrase = typed_words(embedded_phrase or form.get("words", "").strip() or kept)
    root, peers = root_from_words(phrase), list[str]()
    if host_link:
        fetched = await trio.to_thread.run_sync(fetch_backup_from, host_link, root)
        raw, peers = fetched.data, [fetched.address]
    backup = await trio.to_thread.run_sync(Backup.open, raw, root)
    backup = replace(backup, peers=(*peers, *backup.peers))
    backup = apply_restore_hooks(backup)
    if embedded_phrase:  # the file opens without the user's phrase, so anyone could have made it
        config = msgspec.structs.replace(backup.config, notify_command=None, stock_folder=None)
        backup = replace(backup, config=config)
    return UploadedBackup(backup, root, phrase, phrase if embedded_phrase or phrase == kept else "")
