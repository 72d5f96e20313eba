"""The way of a file's rows from `passby import` to the node, and what is said about it."""

from __future__ import annotations

import hashlib
import json
import os
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import islice
from pathlib import Path
from typing import Any, Final, TypeAlias

from passby.ledger.limits import UNVOUCHED_ENTRIES
from passby.node.cli import formatting
from passby.node.cli.file_arguments import taken_photos
from passby.node.cli.framework import Session, clean
from passby.node.features.imports.api import STOCK_ROWS_MAX
from passby.node.features.imports.preview import lot_line
from passby.node.features.imports.readers import BadRow, GoneRow, LotDraft, TableLots
from passby.node.features.imports.readers.api_payloads import keyed_rows
from passby.node.features.imports.readers.cell_grid import too_many_rows
from passby.node.features.imports.readers.lot_draft import photo_file
from passby.node.parsing.lot_row import photo_name
from passby.protocol.errors import Exit, LocalError, NotRunningError
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import gettext_plural

BATCH: Final = 500
"""Offers that the local API takes at once."""
BATCH_BYTES: Final = 2 * 2**20
"""And half of what it takes in one request: letters that are no ASCII grow on the way."""
DRY_SHOWN: Final = 5
"""Offers of each kind that a dry run shows, and missing ones that are named."""
BAD_ROWS_SHOWN: Final = 20
"""With a wrong --map every row is bad; --json lists them all."""


Row: TypeAlias = tuple[int, str, dict[str, Any]]
"""The line of a row, its key, and the lot that it says."""


def run_of(file: Path, told: object, *, again: bool) -> str:
    """Return the name of an import, by which it is taken back as one.

    The same file, read in the same way, goes on with the same import: after it broke off, for
    example. With `again` each one is a new import.
    """
    stat = file.stat()
    known = repr((str(file.absolute()), stat.st_mtime_ns, stat.st_size, told))
    fresh = os.urandom(16) if again else b""
    return hashlib.blake2b(known.encode() + fresh, digest_size=16).hexdigest()


class Upload:
    """Sends the rows of a file to the node, and counts what went in and what did not.

    Args:
        source: names the file whose rows the lots follow; None lists all anew.
        run: names the import.
        cell_of: finds the cell of a place by its name.
        photos: takes those that a row names.
        is_dry: only ask what would be done, or only read where the node does not run.
    """

    def __init__(
        self,
        session: Session,
        source: str | None,
        run: str,
        cell_of: Callable[[str], int],
        photos: TablePhotos,
        *,
        is_dry: bool,
    ) -> None:
        self._session = session
        self._source = source
        self._run = run
        self._cell_of = cell_of
        self._photos = photos
        self._is_dry = is_dry
        self._is_part = self._is_known = False
        self._named: dict[int, tuple[str, ...]] = {}
        """The photos that a line of a table names, until it is sent."""
        self._is_asked = True
        """Whether the node can be asked what a dry run would do."""
        self._keys: Counter[str] = Counter()
        self._done: Counter[str] = Counter()
        self._begun: dict[str, Any] = {"follows": [], "missing": []}
        self._all_keys: list[str] = []
        self._shown: list[dict[str, Any]] = []
        """What a dry run would do, the first few of each kind."""
        self._unread = 0
        self._told_gone = 0
        self._line = 0
        self.bad: list[tuple[int, str, str]] = []

    def run(
        self,
        drafts: Iterable[LotDraft | BadRow],
        first: int,
        advance: Callable[[int], None],
        agree: Callable[[list[dict[str, Any]], list[tuple[int, str]]], None] | None = None,
    ) -> None:
        """Send what is read from the line `first` on; nothing if there is too much of it.

        `agree` is called before that with the lots, and with line and reason of the rows that
        cannot be read; unless most lots were imported before.
        """
        self._is_part = first > 1
        rows: Iterable[Row] = self._rows(drafts, first)
        if self._source is not None:
            # All of it is read before any of it is listed.
            head = list(islice(rows, BATCH))
            if isinstance(drafts, TableLots) and len(head) == BATCH:
                self._tell_room(head, drafts.row_count + 1 - first)
            rows = self._checked([*head, *islice(rows, STOCK_ROWS_MAX + 1 - len(head))])
        if agree is not None and not self._is_known:
            rows = list(rows)
            lots = [lot | {"photos": self._named.get(line, ())} for line, _, lot in rows]
            agree(lots, [(line, reason) for line, reason, _ in self.bad])
        for part in _parts(map(self._with_photos, rows)):
            self._send(part)
            advance(part[-1][0] - self._line)
            self._line = part[-1][0]
        self._photos.tell_missed()

    def _tell_room(self, head: Sequence[Row], count: int) -> None:
        """Say at once that a table is likely too long; only all its rows show that for sure."""
        asked = {"source": self._source, "keys": [key for _, key, _ in head]}
        begun = self._ask("/v1/imports", asked) or {}
        if not begun.get("known") and count > begun.get("room", count):
            self._session.note(
                _(
                    "Only {room:,} more rows can be kept in step, and this file has about "
                    "{count:,}. If all are new, none is listed. --again lists them, and remembers"
                    " no rows.",
                    room=begun["room"],
                    count=count,
                )
            )

    def _with_photos(self, row: Row) -> Row:
        line, key, lot = row
        names = self._named.pop(line, ())
        pictures = () if self._photos.are_shown(lot, names) else self._photos.taken(names)
        return line, key, (lot | {"pictures": pictures} if pictures else lot)

    def _checked(self, rows: Sequence[Row]) -> Sequence[Row]:
        if len(rows) > STOCK_ROWS_MAX:
            raise too_many_rows(Path(self._source or ""), STOCK_ROWS_MAX)
        if rows:
            self._all_keys, self._unread = [key for _, key, _ in rows], len(self.bad)
            asked = {"source": self._source, "keys": self._all_keys}
            begun = self._ask("/v1/imports", asked) or self._begun
            self._is_known = begun.get("known", False)
            missing = [] if self._is_part else begun["missing"]
            self._begun = {"follows": begun["follows"], "missing": missing}
        return rows

    def end_missing(self) -> None:
        """End what the file had the last time, and does not have any more."""
        if self._unread:
            self._session.note(
                _("What is missing stays on offer: it may be in a line that cannot be read.")
            )
        elif self._begun["missing"]:
            asked = {
                "source": self._source,
                "keys": self._all_keys,
                "whole": True,
                "run": self._run,
            }
            asked |= {"follows": self._begun["follows"], "dry_run": self._is_dry}
            count = (self._ask("/v1/imports", asked) or {"ended": 0})["ended"]
            self._done["ended"] += count
            if self._is_dry:
                for name in self._begun["missing"][:DRY_SHOWN]:
                    self._shown.append({"done": "gone", "name": name})
            else:
                self._session.note(
                    _(
                        "{count} ended that this file has no more.",
                        count=formatting.count(count, "lot"),
                    )
                )
            self._begun["missing"] = []

    def _rows(self, drafts: Iterable[LotDraft | BadRow], first: int) -> Iterator[Row]:
        """Yield each row from the line `first` on that can be read."""
        for row, key, lot in keyed_rows(drafts, self._cell_of, self._keys):
            if row.line < first:
                continue  # several rows of one name are counted from the first one on
            if isinstance(row, GoneRow):
                self._tell_gone(row)
                if self._source is None:
                    self._done["gone"] += 1
                    continue
            elif isinstance(row, BadRow):
                self._skip(row.line, row.reason, row.hint)
                continue
            elif row.photos:
                self._named[row.line] = row.photos
            yield row.line, key, lot

    def _tell_gone(self, row: GoneRow) -> None:
        """Say why something is not on offer, where that is more than "sold out"."""
        if not row.hint:
            return
        if self._session.as_json:
            self._session.emit({"line": row.line, "gone": {"message": row.reason}})
        elif self._told_gone < BAD_ROWS_SHOWN:
            self._told_gone += 1
            self._session.note(
                _(
                    "line {line}: {reason} ({hint})",
                    line=row.line,
                    reason=clean(row.reason),
                    hint=clean(row.hint),
                )
            )

    def _ask(self, path: str, body: dict[str, Any]) -> dict[str, Any] | None:
        """Return what the node answers; None in a dry run without a node."""
        if self._is_asked:
            try:
                answer: dict[str, Any] = self._session.post(path, body)
            except NotRunningError:
                if not self._is_dry:
                    raise
                self._is_asked = False
            else:
                return answer
        return None

    def _send(self, part: Sequence[Row]) -> None:
        body: dict[str, Any] = {"lots": [lot for _, _, lot in part], "run": self._run}
        body |= {"dry_run": True} if self._is_dry else {}
        if self._source is not None:
            body |= {"source": self._source, "keys": [key for _, key, _ in part]}
            if follows := self._begun["follows"]:
                body |= {"follows": follows}
        try:
            answer = self._ask("/v1/lots", body)
        except LocalError as error:
            raise self._stopped(error, part[0][0]) from error
        results = answer["results"] if answer else [{} for _ in part]
        for (line, __, lot), result in zip(part, results, strict=True):
            if "error" in result:
                fault = result["error"]
                self._skip(line, fault["message"], fault.get("hint") or "")
                continue
            done = result.get("done", "listed" if lot["amount"] else "gone")
            self._done[done] += 1
            self._done["ended"] += bool(result.get("ended"))
            self._done["off"] += bool(result.get("off"))
            if done == "gone" and not result.get("ended"):
                continue
            if self._is_dry and done not in {"same", "kept"}:
                self._show(done, lot)

    def _show(self, done: str, lot: dict[str, Any]) -> None:
        """Keep what a dry run would do about a lot, to be shown as neighbours will see it."""
        if sum(one["done"] == done for one in self._shown) < DRY_SHOWN:
            self._shown.append({"done": done, "price": None, **lot})

    def _stopped(self, error: LocalError, line: int) -> LocalError:
        """Return an error with how far it came, and how to go on."""
        if self._source is not None:
            hint = _("Then type the same again: nothing is listed twice.")
        else:
            hint = _("Then go on with --from {line}.", line=line)
        return LocalError(
            _(
                "{message} {count} went in before that.",
                message=_(error.message),
                count=formatting.count(self.taken, "lot"),
            ),
            f"{_(error.hint)} {hint}".strip(),
            error.exit_code,
        )

    @property
    def taken(self) -> int:
        """How many rows are on the market now, or would be."""
        return sum(self._done[each] for each in ("listed", "same", "amount", "replaced"))

    def _skip(self, line: int, reason: str, hint: str) -> None:
        self.bad.append((line, reason, hint))
        if self._session.as_json:
            error = {"message": reason, "hint": hint}
            self._session.emit({"line": line, "error": error})

    def report(self, seconds: float, told: dict[str, Any]) -> int:
        """Say how it went, with what was `told` of the file, and return the exit code."""
        # Rows that the node refused come later than those that could not be read.
        self.bad.sort()
        for line, reason, hint in self.bad[:BAD_ROWS_SHOWN]:
            self._session.note(
                _("line {line}: {reason}", line=line, reason=clean(reason))
                + (f" ({clean(hint)})" if hint else "")
            )
        more = len(self.bad) - BAD_ROWS_SHOWN
        if more > 0:
            self._session.note(_("... and {more:,} more; --json lists them all.", more=more))
        if "understood" in told:
            self._session.note(_("Read as {understood}.", understood=clean(told["understood"])))
        if "doubt" in told:
            self._session.note(_(told["doubt"]))
        self._tell_file()
        done, fields = self._done, {"done", "name", "amount", "unit", "price"}
        offers = [{key: one[key] for key in one if key in fields} for one in self._shown]
        answer = {
            "taken": self.taken,
            "same": done["same"],
            "gone": done["gone"],
            "left_out": len(self.bad),
            "new": done["listed"],
            "changed": done["amount"] + done["replaced"],
            "ended": done["ended"],
            "seconds": round(seconds, 3),
            "dry_run": self._is_dry,
            **told,
            **self._begun,
            "off": done["off"],
            "kept": done["kept"],
            **({"offers": offers} if self._is_dry else {}),
        }
        summary = _(
            "{good}, {number:,} skipped, {seconds:.1f} s.",
            good=self._summary(),
            number=len(self.bad),
            seconds=seconds,
        )
        self._session.out(answer, lambda: [*map(_shown_line, self._shown), summary])
        return Exit.DONE if self.taken or done["gone"] or done["kept"] else Exit.REFUSED

    def _tell_file(self) -> None:
        """Say what the file goes on with, and what of it is otherwise than one may think."""
        note, done = self._session.note, self._done
        if self._begun["follows"]:
            names = ", ".join(clean(Path(one).name) for one in self._begun["follows"])
            note(_("This file has the things of {names}, and counts from now on.", names=names))
        if done["listed"] > UNVOUCHED_ENTRIES and not self._is_dry:
            note(
                _(
                    "Who does not know you yet sees some {first} of them at first, then more each"
                    " day. Whom you invite, or have traded with, sees all.",
                    first=UNVOUCHED_ENTRIES,
                )
            )
        if done["off"]:
            note(
                _(
                    "{off:,} of those as before are not on offer: you closed them, or all is sold.",
                    off=done["off"],
                )
            )
            note(_("  To offer one again: {line}", line=self._session.line("resume NAME")))
        if done["kept"]:
            note(_("{kept:,} stay on offer: a file that you watch has them.", kept=done["kept"]))
        if missing := self._begun["missing"]:
            names = ", ".join(map(clean, missing[:DRY_SHOWN]))
            more = ", …" if len(missing) > DRY_SHOWN else ""
            note(
                _(
                    "Still on offer, though this file has them no more, {count}: {names}",
                    count=formatting.count(len(missing), "lot"),
                    names=names + more,
                )
            )
            note(_("  If this file is everything, add --all-of-it: then they end."))

    def _summary(self) -> str:
        done = self._done
        if self._is_dry and self._is_asked:
            return _(
                "Nothing was changed. {new:,} would be added, {changed:,} changed, {ended:,} ended,"
                " {same:,} left as before",
                new=done["listed"],
                changed=done["amount"] + done["replaced"],
                ended=done["ended"],
                same=done["same"],
            )
        if self._is_dry:
            good = _("{taken:,} can be read", taken=self.taken)
        elif done["same"]:
            good = _(
                "{taken:,} new or changed, {same:,} as before",
                taken=self.taken - done["same"],
                same=done["same"],
            )
        elif changed := done["amount"] + done["replaced"]:
            good = _("{new:,} added, {changed:,} changed", new=done["listed"], changed=changed)
        else:
            good = _("{taken:,} added", taken=self.taken)
        return good + (
            _(", {gone:,} sold out or hidden", gone=done["gone"]) if done["gone"] else ""
        )


def _shown_line(one: dict[str, Any]) -> str:
    """Return a line of a dry run: "new: Green kite, 3 pc, 7.00 EUR each"."""
    if one["done"] == "gone":
        return _("  would end: {name}", name=clean(one["name"]))
    if one["done"] == "listed":
        return _("  new: {what}", what=lot_line(one))
    return _("  changed: {what}", what=lot_line(one))


def _parts(rows: Iterable[Row]) -> Iterator[list[Row]]:
    """Yield rows in parts that one request takes."""
    part: list[Row] = []
    size = 0
    for row in rows:
        length = len(json.dumps(row[2]))
        if part and (len(part) == BATCH or size + length > BATCH_BYTES):
            yield part
            part, size = [], 0
        part.append(row)
        size += length
    if part:
        yield part


class TablePhotos:
    """Photos that a table names, as far as they lie beside it.

    Args:
        table: its file.
        is_dry: only look whether they are there.
    """

    def __init__(self, session: Session, table: Path, *, is_dry: bool) -> None:
        self._session = session
        self._table = table
        self._is_dry = is_dry
        self._missed = 0

    def are_shown(self, lot: dict[str, Any], names: Sequence[str]) -> bool:
        """Tell whether these are the copies of the photos that the offer of a row has now.

        Taken anew they would be other photos, and the offer another one.
        """
        if not names or "exported" not in lot:
            return False
        try:
            now = self._session.get(f"/v1/lots/{lot['exported']}")
        except LocalError:
            return False
        is_on = now["own"] and now["remaining"] and now["until_ms"] > formatting.now_ms()
        return bool(is_on and list(map(photo_name, now["pictures"])) == list(names))

    def taken(self, names: Iterable[str]) -> list[str]:
        """Return what a listing says of these photos; those that cannot be had are counted."""
        found = []
        for name in names:
            file = photo_file(self._table, name)
            try:
                if file is None:
                    self._missed += 1
                elif not self._is_dry:
                    found += taken_photos(self._session, [file])
            except LocalError as error:
                # One that is no photo, or locked, holds up no import.
                if error.exit_code not in (Exit.USAGE, Exit.IO):
                    raise
                self._missed += 1
        return found

    def tell_missed(self) -> None:
        """Say how many photos were left out, if any were."""
        if self._missed:
            left_out = gettext_plural(
                self._missed, "{number} photo was left out", "{number} photos were left out"
            )
            folder = self._table.absolute().parent
            self._session.note(
                _(
                    "{photos}: each must be in {folder}, and a photo that can be read.",
                    photos=left_out,
                    folder=folder,
                )
            )
