"""HTTP API of the import feature, which turns files into listings and inventory items.

Listings (offers and requests) are kept in sync with the file they were imported from. Exports of
other inventory programs become items in the user's private inventory.

The `readers` package parses tables, product feeds, web pages and inventory exports. The ledger's
database records which listing each imported row became.
"""

from __future__ import annotations

import os
from collections.abc import (
    AsyncIterable,  # needed at run time: routes are bound from annotations
    Sequence,
)
from functools import partial
from typing import TYPE_CHECKING, Annotated, Any, Literal

from msgspec import Meta

from passby.node.api.listing_types import PublishResults
from passby.node.cpu_cores import usable_cores
from passby.node.feature import NodeFeature, route
from passby.node.features.imports.limits import STOCK_ROWS_MAX
from passby.node.features.imports.responses import (
    AnnouncedNamesJson,
    FileComparisonJson,
    FinishedImportJson,
    ItemImportJson,
    UndoneImportJson,
)
from passby.node.home.shell_quoting import shell_path
from passby.node.market.limits import API_LOTS_MAX, FILES_FOLLOWED_MAX
from passby.node.parsing.json_value import SchemaOf
from passby.node.parsing.typed_text import escape_undecodable
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import use_catalogue

if TYPE_CHECKING:
    from pathlib import Path

    from passby.node.api.lots import LotsBody
    from passby.node.api.service import Service


Source = Annotated[str, Meta(min_length=1, max_length=4096)]
RowName = Annotated[str, Meta(max_length=128)]
Run = Annotated[str, Meta(max_length=64)]


class ImportsFeature(NodeFeature):
    """Serves the import routes and keeps listings in sync with imported and watched files."""

    def __init__(self, node: Service) -> None:
        from passby.node import _wakeups
        from passby.node.features.imports.import_undo import ImportUndo
        from passby.node.features.imports.listing_sync import StockFiles
        from passby.node.features.imports.name_prefetch import NamePrefetcher
        from passby.node.features.imports.watched_folder import WatchedFolders
        from passby.node.home.data_directory import Home
        from passby.node.home.named_places import OwnPlaces
        from passby.node.storage._intents import Intents

        home, participant = Home(node.home), node.participant
        self._service, self._node = node, participant
        # `offers_max` is set on hosted guest nodes. A helper process would escape the host's CPU
        # and memory accounting.
        cores = 1 if node.offers_max else usable_cores()
        self._prefetcher = NamePrefetcher(participant.market.meanings, cores)
        self._stock = StockFiles(home.stock_path, participant, self._prefetcher)
        self._undo = ImportUndo(self._stock, participant)
        self._sync_with_minimums = participant.part(Intents).action("import rows", self._sync)
        node.lots.keep = self._sync_rows
        node.lost_device.on_listed_again.append(self._stock.follow)
        node.tasks["name prefetching"] = self._prefetcher.run
        folders = WatchedFolders(
            home.config,
            self._stock,
            participant.clock,
            OwnPlaces.of(home).cell_of,
            node.pictures.add,
            self._notify_withheld,
        )
        folders._settings_changed = wakeup = _wakeups.Wakeup()  # noqa: SLF001 - not public
        node.on_settings.append(wakeup.set)
        node._on_files_edited(wakeup.set)  # noqa: SLF001 - not public
        node.tasks["the watched folders"] = folders.run

    @route("POST /v1/imports")
    async def begin(
        self,
        source: Source,
        keys: Annotated[list[RowName], Meta(max_length=STOCK_ROWS_MAX)],
        whole: bool = False,  # noqa: FBT001, FBT002 - a parameter of the API request
        follows: Annotated[tuple[Source, ...], Meta(max_length=FILES_FOLLOWED_MAX)] = (),
        run: Run = "",
        dry_run: bool = False,  # noqa: FBT001, FBT002
    ) -> FileComparisonJson | FinishedImportJson:
        """Compare a file with earlier imports, or close the listings of its removed rows.

        To keep your listings in sync with a file:

        - Call this route to see what the import would affect. It fails if the file would exceed the
          number of rows that the node can track.
        - Send all rows to `POST /v1/lots`, with the file's name in `source` and a key for each row
          in `keys`. The node recognises rows by their keys, so it creates no duplicates.
        - Call this route again with `whole`. The response then has only `rows` and `ended`.

        Give all requests of one import the same `run`, so that they are undone together.

        Args:
            source: The name of the file.
            keys: One identifying string for each row, such as its article number.
            whole: Close the listings whose rows are no longer in the file.
            follows: With `whole`, the earlier files that this file replaces.
            run: With `whole`, the name of the import.
            dry_run: With `whole`, report the result without changing anything.
        """
        if not whole:
            beginning = await self._stock.begin(source, keys)
            is_known, room = await self._stock.known(keys)
            return {
                "rows": len(keys),
                "follows": beginning.follows,
                "missing": beginning.missing,
                "known": is_known,
                "room": room,
            }
        _clear_idempotency_key()
        results = await self._stock.sync(
            source, [], whole=True, still=keys, follows=follows, run=run, is_dry=dry_run
        )
        return {"rows": len(keys), "ended": sum("ended" in result for result in results)}

    @route("POST /v1/imports/names")
    async def announce_names(
        self, names: Annotated[list[str], Meta(max_length=API_LOTS_MAX)]
    ) -> AnnouncedNamesJson:
        """Announce the names of rows that you are about to import, to speed up a large import.

        The node responds at once and classifies the names in the background. Calling this route is
        optional, and does not change the result of the import.

        Args:
            names: The product names, in the order in which their rows will be sent.
        """
        self._prefetcher.add(names)
        return {"names": len(names)}

    @route("POST /v1/imports/undo")
    async def undo(self, run: Run = "", dry_run: bool = False) -> UndoneImportJson:  # noqa: FBT001, FBT002
        """Undo the most recent import of listings.

        The node keeps undo data for the 100,000 most recently imported rows.

        Args:
            run: The name of the import that you intend to undo, as a safety check. The request is
                refused if the most recent import has another name.
            dry_run: Report the result without changing anything.
        """
        _clear_idempotency_key()
        return await self._undo.undo(run, is_dry=dry_run)

    @route("POST /v1/things/import")
    async def take_things(
        self,
        export: AsyncIterable[bytes],
        name: str = "",
        dry_run: bool = False,  # noqa: FBT001, FBT002
        currency: str | None = None,
        dates: Annotated[str, SchemaOf(Literal["day", "month"])] | None = None,
    ) -> ItemImportJson:
        """Import items from a spreadsheet or from another inventory program's export.

        Items that were imported before are not added again.

        Args:
            export: The file, or a ZIP archive of several files.
            name: The file's name.
            dry_run: Report the result without storing anything.
            currency: The currency of prices that do not state one.
            dates: Whether the day or the month comes first in an ambiguous date such as 03/04/2024.
        """
        from passby.node.features.imports.item_import import take_things

        return await take_things(
            self._service, export, name, is_dry=dry_run, currency=currency, dates=dates
        )

    def _notify_withheld(self, file: Path, doubt: str) -> None:
        """Notify the user that a watched file will not be published until they import it manually.

        `doubt` is the sentence that explains why the file does not look like a list of goods.
        """
        from passby.node.i18n.catalogue import catalogue
        from passby.node.notifications.notice_store import Notice, notice_id, shortened

        with use_catalogue(catalogue(self._service.language())):
            text = _(
                "Nothing from {file} was published. {doubt} To import it anyway: `passby"
                " listing import {path}`",
                file=escape_undecodable(file.name),
                doubt=_(doubt),
                path=shell_path(file),
            )
        identifier = notice_id("file", os.fsencode(file), doubt)
        self._service.notices.add(Notice(identifier, "rule", shortened(text), self._node.clock()))

    async def _sync_rows(self, source: str, body: LotsBody) -> PublishResults:
        """Publish or update the listings for rows of a file, without creating duplicates.

        Handles `POST /v1/lots` requests that name a `source` file. Returns one result per row.
        """
        if len(body.lots) > API_LOTS_MAX or len(body.keys) != len(body.lots):
            raise UsageError(
                _(
                    "Send at most {api_lots_max} listings at a time, each with a key.",
                    api_lots_max=API_LOTS_MAX,
                )
            )
        _clear_idempotency_key()
        rows = list(zip(body.keys, body.lots, strict=True))
        take = partial(self._stock.sync, source, rows, follows=body.follows, run=body.run)
        if self._service.offers_max:
            planned = await take(is_dry=True)
            new_count = sum(result.get("done") == "listed" for result in planned)
            self._service.lots.check_count(new_count - sum("ended" in result for result in planned))
        if not body.dry_run and any(lot.get("lowest") for lot in body.lots):
            return await self._sync_with_minimums(source, rows, body.follows, body.run)
        return {"results": await take(is_dry=body.dry_run)}

    async def _sync(
        self, source: str, rows: list[tuple[str, dict[str, Any]]], follows: Sequence[str], run: str
    ) -> PublishResults:
        from passby.node.home._state.transactions import atomic

        results = await self._stock.sync(source, rows, follows=follows, run=run)
        with atomic():
            for (_key, lot), result in zip(rows, results, strict=True):
                lowest = lot.get("lowest")
                if lot.get("amount") and result.get("id") and isinstance(lowest, dict) and lowest:
                    self._node.trading.lowest_prices.keep(
                        bytes.fromhex(result["id"]), lowest["minor"], lowest["per_amount"]
                    )
        return {"results": results}


def _clear_idempotency_key() -> None:
    """Stop the current request's idempotency key from being stored with its ledger entries.

    Imports track their progress row by row, so a retried request can safely continue after a crash
    instead of being rejected as already done.
    """
    from passby.node.storage.chains import CALL

    CALL.set("")
