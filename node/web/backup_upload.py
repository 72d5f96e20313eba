"""A backup and 24 words, as somebody gives them to a page."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import replace
from typing import NamedTuple

import msgspec
import trio
from mnemonic import Mnemonic

from passby.node.home.backup import MAGIC, Backup, parted
from passby.node.home.initialize import WORDS
from passby.node.manifest import apply_restore_hooks
from passby.node.messages.daily_backup import fetch_backup_from
from passby.node.parsing.times import local_zone
from passby.node.trust.invite_link import Invite
from passby.node.web import formatting
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import gettext_plural
from passby.protocol.keys import SigningKey, root_from_words


class UploadedBackup(NamedTuple):
    """A backup that is open.

    Attributes:
        words: the 24 that have opened it.
        unwritten: the same if the file or this home had them, as on no paper yet; else "".
    """

    backup: Backup
    root: SigningKey
    words: str
    unwritten: str

    def told(self, now_ms: int) -> dict[str, str]:
        """Return what the page says of it once it is back."""
        return {
            "name": self.backup.config.name,
            "when": formatting.ago(self.backup.made_at_ms, now_ms, local_zone()),
            "device": self.backup.device.hex(),
            "words": self.words,
        }


def typed_words(text: str) -> str:
    """Return 24 words as they are copied from paper: with numbers, commas or capitals, too.

    Raises:
        UsageError: how many there are instead, or which one is misspelt.
    """
    found = re.findall(r"[^\W\d_]+", text.lower())
    if len(found) != WORDS:
        raise UsageError(
            gettext_plural(len(found), "That is {number} word.", "These are {number} words."),
            _("Type all 24 from your paper, in their order."),
        )
    known = Mnemonic("english").wordlist
    for number, word in enumerate(found, 1):
        if word not in known:
            raise UsageError(
                _("Word {number} cannot be “{word}”.", number=number, word=word[:40]),
                _("Look at the words again, and compare."),
            )
    return " ".join(found)


async def opened(file: bytes, form: Mapping[str, str], kept: str = "") -> UploadedBackup:
    """Open the backup that the form of `restore_fields.html` brings, or says who keeps.

    Args:
        file: as it was sent; empty for none.
        form: the other fields.
        kept: the words that this home still has, for whoever types none.

    Raises:
        LocalError: what is wrong with the file, the words or the neighbour.
    """
    within, raw = parted(file)
    keeper = "" if file else Invite.link_in(form.get("keeper", ""))
    if not file and not Invite.is_link(keeper):
        raise UsageError(
            _("Which copy shall come back?"),
            _("Choose its file, or paste the link of a neighbour who keeps one."),
        )
    if file and not raw.startswith(MAGIC):
        raise UsageError(
            _("This file is no copy of a home."),
            _("Look for one whose name ends in “.backup”."),
        )
    said = typed_words(within or form.get("words", "").strip() or kept)
    root, peers = root_from_words(said), list[str]()
    if keeper:
        fetched = await trio.to_thread.run_sync(fetch_backup_from, keeper, root)
        raw, peers = fetched.data, [fetched.address]
    backup = await trio.to_thread.run_sync(Backup.open, raw, root)
    backup = replace(backup, peers=(*peers, *backup.peers))
    backup = apply_restore_hooks(backup)
    if within:  # it needs no words, so anybody may have sent it
        config = msgspec.structs.replace(backup.config, notify_command=None, stock_folder=None)
        backup = replace(backup, config=config)
    return UploadedBackup(backup, root, said, said if within or said == kept else "")
