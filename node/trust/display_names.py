"""The names that authors give themselves, first with their genesis; nobody checks them."""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import lru_cache
from typing import Final

from passby.ledger.checkpoint import WitnessKey
from passby.ledger.entry_drafts import Draft
from passby.ledger.frame_ingest import Places
from passby.ledger.limits import SAME_NAME_SHOWN
from passby.ledger.lot_views import updates_of
from passby.ledger.reader_sqlite import SqliteReader
from passby.ledger.store_types import PREFIX_MIN
from passby.ledger.verdicts import Head
from passby.node.storage.chains import Chains
from passby.node.trust.witness_key import derived_witness_seed
from passby.protocol.entry import Record
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import DamagedError, RefusedError, RemoteError
from passby.protocol.i18n import gettext as _
from passby.protocol.keys import Certificate, SigningKey, certificate_commitment
from passby.protocol.payloads import Genesis, Named, decode_payload, encode_payload
from passby.protocol.sealed_box import BoxKey
from passby.protocol.text_folding import folded, lowered

NAME_CHANGES_MAX: Final = 64
"""Names of one author that are read, one after the other: more than a life has."""
NAMES_REMEMBERED: Final = 4096
"""Names of authors held in memory; others are read from the ledger again."""


def name_in(reader: SqliteReader, author: bytes) -> str:
    """Return the name that an author's chain says last.

    Raises:
        LookupError: it says none, or not yet: its payload may still arrive.
    """
    for record in reversed(list(_names_said(reader, author))):
        if record.payload is None:
            continue
        with suppress(RemoteError):
            if record.entry.body.type == EntryType.NAME:
                return decode_payload(record.payload, Named).name
            if (name := decode_payload(record.payload, Genesis).name) is not None:
                return name
    raise LookupError


def held_name(reader: SqliteReader, author: bytes) -> str | None:
    """Return the name that an author's chain says last; None if nothing here can say it."""
    try:
        return name_in(reader, author)
    except (LookupError, DamagedError):
        return None


def _names_said(reader: SqliteReader, author: bytes) -> Iterator[Record]:
    return updates_of(reader, EntryType.NAME, author, NAME_CHANGES_MAX)


class Names:
    """Looks up authors by name, and their names; remembers what it has read."""

    def __init__(self, chains: Chains) -> None:
        self._chains = chains
        self._name = lru_cache(maxsize=NAMES_REMEMBERED)(self._read)
        self._nameless: set[bytes] = set()
        """Authors who say no name, until their first entry comes again with its payload."""
        chains.on_records(self._hear)
        chains.on_bulk(self._hear_bulk)
        chains.on_erased(lambda _: self._forget())
        chains.on_forgotten(lambda _: self._forget())

    def of(self, author: bytes) -> str | None:
        """Return an author's name, None if it has none or is not known here."""
        if self._chains.head_seq(author) == 0 or author in self._nameless:
            return None
        try:
            return self._name(author)
        except LookupError:
            if len(self._nameless) < NAMES_REMEMBERED:
                self._nameless.add(author)
            return None

    async def publish(self, name: str) -> None:
        """Say in the own chain what this device is called now, unless that is known.

        Raises:
            RefusedError: it has changed its name too often.
        """
        said = list(_names_said(self._chains.reader, self._chains.author))
        if not said or self.of(self._chains.author) in (name, None):
            return
        if len(said) > NAME_CHANGES_MAX:
            raise RefusedError(
                _(
                    "This device has had {name_changes_max} other names; others look no further.",
                    name_changes_max=NAME_CHANGES_MAX,
                )
            )
        draft = Draft(EntryType.NAME, (said[-1].entry.id,), payload=encode_payload(Named(name)))
        await self._chains.say(lambda _at_ms: [draft])

    def shown(self, author: bytes) -> str:
        """Return an author's name, or the beginning of its key if it has none."""
        return self.of(author) or author.hex()[:12]

    def find(self, text: str, among: Iterable[bytes]) -> bytes:
        """Return the only author whose key begins with `text`, or whose name it is.

        Of several devices of one person that are called so, it is the one that spoke last.

        Raises:
            RefusedError: none, or several; at most SAME_NAME_SHOWN of them are named.
        """
        wanted = folded(text.strip())
        is_key = len(wanted) >= PREFIX_MIN
        # A name may consist of hex digits. So both are searched, and two results are an error.
        found = [
            key
            for key in dict.fromkeys(among)
            if (is_key and key.hex().startswith(wanted))
            or (wanted and folded(self.of(key) or "") == wanted)
        ]
        # Who types Zoë does not mean Zoe, if there are both; a key that begins so still counts.
        exact = [key for key in found if lowered(self.of(key) or "") == lowered(text.strip())]
        if exact:
            found = [key for key in found if key in exact or key.hex().startswith(wanted)]
        if len(found) > 1:
            found = self.one_of_each(found)
        if len(found) == 1:
            return found[0]
        if not found:
            raise RefusedError(
                _("No author known here is called “{text}”, by name or by key.", text=text[:20]),
                "`passby ledger heads` lists them.",
            )
        # Keys and names are free: anybody can make as many that look alike as they please.
        shown = ", ".join(sorted(key.hex()[: len(wanted) + 8] for key in found)[:SAME_NAME_SHOWN])
        raise RefusedError(
            _(
                "{number} authors have “{text}” as their name, or as the start of their key.",
                number=len(found),
                text=text[:20],
            ),
            _("Give more digits of the key of the one you mean: {shown}", shown=shown)
            + (" and more." if len(found) > SAME_NAME_SHOWN else "."),
        )

    def one_of_each(self, authors: Iterable[bytes]) -> list[bytes]:
        """Return one device for each person among `authors`: the one that spoke last."""
        heads, people = self._chains.heads, dict[bytes, bytes]()
        for author in authors:
            person = self._chains.reader.person_of(author)
            known = people.get(person)
            if known is None or _spoke_ms(heads, known) < _spoke_ms(heads, author):
                people[person] = author
        return list(people.values())

    def _read(self, author: bytes) -> str:
        return name_in(self._chains.reader, author)

    async def _hear_bulk(self, _places: Places) -> None:
        """Read names anew: a bulk, as after a night asleep, does not say what is in it."""
        self._forget()

    def _hear(self, records: Sequence[Record]) -> None:
        for record in records:
            if record.entry.body.type == EntryType.NAME:
                self._forget()
            elif record.entry.body.type == EntryType.GENESIS:
                self._nameless.discard(record.entry.author)

    def _forget(self) -> None:
        self._name.cache_clear()
        self._nameless.clear()


def _spoke_ms(heads: Mapping[bytes, Head], author: bytes) -> int:
    head = heads.get(author)
    return 0 if head is None else head.at_ms


# Who a device is: its keys, its name, and whose it is.


def derived_box_seed(secret: bytes) -> bytes:
    """Return the seed of a box key for a device that keeps no file for one."""
    return hashlib.blake2b(secret, person=b"passby box", digest_size=32).digest()


@dataclass(frozen=True, slots=True)
class Identity:
    """Who this device is.

    Attributes:
        key: signs its entries.
        name: what neighbours read.
        certificate: the root's word that the key belongs to this person.
        certificate_salt: hides the certificate until it is shown.
        code_key: 32 secret bytes; hand-over codes are derived from them.
        trip: whether the device tells nobody whose it is.
        box_seed: of the key to which messages are sealed; derived from `code_key` if None.
        witness_seed: of the key that cosigns; derived from `code_key` if None.
        former_box_seeds: of earlier keys, to which messages may still come.
    """

    key: SigningKey
    name: str
    certificate: bytes
    certificate_salt: bytes
    code_key: bytes
    trip: bool = False
    box_seed: bytes | None = None
    witness_seed: bytes | None = None
    former_box_seeds: tuple[bytes, ...] = ()

    @property
    def person(self) -> bytes | None:
        """The root that this device may be known to belong to; None on a trip."""
        return None if self.trip else Certificate.parse(self.certificate).root

    @property
    def witness(self) -> WitnessKey:
        """The key by which this device cosigns others' checkpoints, and signs nothing else."""
        seed = self.witness_seed or derived_witness_seed(self.code_key + self.key.public)
        return WitnessKey(SigningKey(seed))

    @property
    def box(self) -> BoxKey:
        """The key to which others seal what is meant for this device."""
        return BoxKey(self.box_seed or derived_box_seed(self.code_key))

    def genesis(self) -> Draft:
        """Return the chain's first entry, which shows the certificate but on a trip."""
        payload = (
            Genesis(self.name or None, box=self.box.public)
            if self.trip
            else Genesis(self.name, self.certificate, self.certificate_salt, self.box.public)
        )
        commitment = certificate_commitment(self.certificate_salt, self.certificate)
        return Draft(EntryType.GENESIS, facts=(commitment,), payload=encode_payload(payload))
