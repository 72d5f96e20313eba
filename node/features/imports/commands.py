"""The `import`, `watch`, `export` and `undo` commands, which manage listings in bulk."""

from __future__ import annotations

import json
import sys
import time
from contextlib import ExitStack
from functools import cache, partial
from pathlib import Path
from typing import Any, Final

import click

from passby.node.api import admin_endpoints, market_endpoints
from passby.node.api.listing_types import LotJson
from passby.node.cli import formatting
from passby.node.cli.file_arguments import EXISTING_FILE
from passby.node.cli.framework import Session, clean, command, export_all, run_instead, used_alone
from passby.node.cli.option_parsers import change, measure_of
from passby.node.cli.text_streams import use_utf8_output
from passby.node.features.imports.api import ImportsFeature
from passby.node.features.imports.responses import UndoneImportJson
from passby.node.home.shell_quoting import shell_path
from passby.node.parsing.times import from_ms, local_zone, parse_until, parse_window
from passby.node.parsing.typed_text import escape_undecodable
from passby.protocol.errors import Exit, UsageError
from passby.protocol.i18n import gettext as _

EXPORT_MAX: Final = 1000
"""Maximum number of listings that the local API returns per request."""
_EXPORT_FILLER: Final = frozenset({"my", "csv", "as", "for", "of"})
"""Words that change nothing in "export my sales for March as CSV"."""
EVERYWHERE_M: Final = 20_000_000
"""Search radius in metres that covers the whole Earth: half its circumference."""


@command(
    "import",
    "passby listing import lots.jsonld",
    "passby listing import products.csv --map name=product_name --map gtin=code \\",
    "    --set category=food --set price=1EUR --unit piece",
    "passby listing import --undo",
)
@click.argument("file", type=EXISTING_FILE, required=False)
@click.option(
    "--map",
    "mapped",
    multiple=True,
    metavar="FIELD=COLUMN",
    help="Map a field to a column of the file.",
)
@click.option(
    "--set",
    "constants",
    multiple=True,
    metavar="FIELD=VALUE",
    help="Set a field to the same value for every row.",
)
@click.option(
    "--unit", metavar="UNIT", help="Unit for amounts that have none. Same as --set unit=UNIT."
)
@click.option(
    "--until",
    default="30 days",
    show_default=True,
    metavar="TIME",
    help="When offers end if their row has no end date.",
)
@click.option(
    "--from",
    "first",
    type=click.IntRange(1),
    default=1,
    metavar="LINE",
    help="Start at this line, to resume an interrupted import.",
)
@click.option(
    "--again",
    is_flag=True,
    help="Import all rows again, including those already imported from this file.",
)
@click.option(
    "--dry-run",
    is_flag=True,
    help="Show what would be done without changing anything.",
)
@click.option(
    "--all-of-it", "whole", is_flag=True, help="Close offers whose rows are no longer in FILE."
)
@click.option("--undo", is_flag=True, help="Undo the last import.")
@click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
def import_command(
    session: Session,
    *,
    file: Path | None,
    mapped: tuple[str, ...],
    constants: tuple[str, ...],
    unit: str | None,
    until: str,
    first: int,
    again: bool,
    dry_run: bool,
    whole: bool,
    undo: bool,
    yes: bool,
) -> int:
    """Create offers or requests from the rows in FILE.

    FILE is a spreadsheet (.csv, .xlsx, .ods) or schema.org JSON-LD. passby detects the columns
    from their headers and contents, and shows the result. Use --map for any column that it
    doesn't recognise. The fields are: name, gtin, brand, category, amount, unit, step, minimum,
    price, currency, condition, best_before, until, window, at, lat, lon, radius_m, text, pay,
    photo, side.

    For a new FILE, passby previews the first rows and asks for confirmation. When run
    non-interactively, it imports without asking, but data that looks like payments, contacts,
    appointments or meter readings requires --yes.

    You can import the same FILE again. Unchanged rows are skipped, a new amount updates the
    remaining stock, an amount of 0 ends the offer, and any other change replaces it. A file
    with a new name is treated the same way if most of its rows describe the same items. Periods
    such as "5 weeks" count from the day FILE was written, or from now with --again.

    Rows that can't be read are reported with their line number, and the rest are imported. The
    exit code is 0 if at least one row was imported, and 4 if none was.

    --undo ends the listings that the last import created, and restores those that it changed or
    ended. Anything already sold or promised is not affected. Run --undo again to undo the
    import before that.
    """
    from passby.node.features.imports.import_client import TablePhotos, Upload, run_of

    if undo:
        if file is not None:
            raise used_alone("--undo", session.line("listing import --undo"))
        take_back(session, is_dry=dry_run, is_agreed=yes)
        return Exit.DONE
    if file is None:
        raise UsageError(
            "Specify the file to import.",
            _("Example: {command}", command=session.line("listing import stock.csv")),
        )
    if whole and (again or first > 1):
        raise UsageError(
            "--close-missing compares the whole file, so it can't be combined"
            " with --from or --again.",
            _(
                "Example: {command}",
                command=session.line(f"listing import {shell_path(file)} --close-missing"),
            ),
        )
    from passby.node.features.imports.limits import STOCK_ROWS_MAX
    from passby.node.features.imports.preview import confirm_file
    from passby.node.features.imports.readers import (
        Columns,
        ReadOptions,
        TableLots,
        line_count,
        read_file,
        written_ms,
    )
    from passby.node.home.named_places import OwnPlaces

    config = session.home.config()
    field_values = _parse_pairs("--set", constants)
    if unit:
        field_values["unit"] = unit
    now_ms, zone = formatting.now_ms(), local_zone()

    def iso_times(*times_ms: int) -> str:
        return "/".join(from_ms(at_ms, zone).isoformat(timespec="seconds") for at_ms in times_ms)

    # Relative times in options count from now, but those in the file count from its modification
    # time. So options are converted to absolute times first.
    for field in {"until", "best_before"} & field_values.keys():
        field_values[field] = iso_times(parse_until(field_values[field], now_ms, zone))
    if "window" in field_values:
        window = parse_window(field_values["window"], now_ms, zone)
        field_values["window"] = iso_times(window.from_ms, window.until_ms)
    places = OwnPlaces.of(session.home)
    reading = ReadOptions(
        now_ms=now_ms if again else written_ms(file, now_ms),
        tz=zone,
        measure=measure_of(session, None),
        currency=config.currency,
        until=iso_times(parse_until(until, now_ms, zone)),
        cell_of=places.cell_of,
        rows_max=None if again else STOCK_ROWS_MAX,
    )
    columns = Columns(_parse_pairs("--map", mapped), field_values)
    if not dry_run:
        admin_endpoints.get_status(session)
    drafts = read_file(file, reading, columns)
    table = drafts if isinstance(drafts, TableLots) else None
    started_s = time.monotonic()
    upload = Upload(
        session,
        None if again else escape_undecodable(str(file.absolute())),
        run_of(
            file,
            (mapped, constants, unit, until, reading.currency, reading.measure),
            again=again,
        ),
        places.cell_of,
        TablePhotos(session, file, is_dry=dry_run),
        is_dry=dry_run,
    )
    table_info: dict[str, Any] = {}
    if table is not None:
        table_info = {"understood": table.understood, "unused": list(table.unused)}
        table_info |= {"warning": table.warning} if table.warning else {}
        table_info |= {"doubt": table.doubt} if table.doubt and dry_run else {}
    needs_confirmation = not (yes or dry_run) and (session.can_ask or (table and table.doubt))
    confirm = partial(confirm_file, session, file, table) if needs_confirmation else None
    total_rows = line_count(file) if table is None else table.row_count
    with ExitStack() as stack:
        shows_progress = sys.stderr.isatty() and not session.as_json
        bar = click.progressbar(length=total_rows, label=file.name, file=sys.stderr)
        # Show the progress bar only on its first update, after the confirmation prompt.
        started_bar = cache(lambda: stack.enter_context(bar))
        advance = (lambda rows: started_bar().update(rows)) if shows_progress else lambda _: None
        upload.run(drafts, first, advance, confirm)
        if whole:
            upload.end_missing()
    return upload.report(time.monotonic() - started_s, table_info)


def _parse_pairs(option: str, arguments: tuple[str, ...]) -> dict[str, str]:
    values: dict[str, str] = {}
    for pair in arguments:
        field, equals, value = pair.partition("=")
        if not equals or not field.strip():
            raise UsageError(
                _("{option} {pair!r} is missing a name or an = sign.", option=option, pair=pair),
                _("Example: {option} name=product_name", option=option),
            )
        values[field.strip()] = value.strip()
    return values


@command(
    "watch",
    "passby listing watch ~/shop/stock",
    "passby listing watch",
    "passby listing watch --off",
)
@click.argument("words", nargs=-1, metavar="[FOLDER]")
@click.option("--off", is_flag=True, help="Stop watching the folder. Existing offers stay listed.")
@click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
def watch_command(session: Session, *, words: tuple[str, ...], off: bool, yes: bool) -> None:
    """Keep your offers in sync with the stock files in FOLDER.

    The files use the same formats as `passby listing import`. Your node checks them every few
    seconds. New rows become offers, and a changed amount updates the remaining stock. Deleting a
    row or a file closes its offers. A file that doesn't look like a stock list is ignored until you
    have imported it once.

    If the argument is not a folder, an alert is created for it, as with `passby alert add`.
    """
    folder = Path(" ".join(words)).expanduser() if words else None
    if folder is not None and not off and not folder.is_dir():
        if len(folder.parts) == 1 and not folder.suffix and not folder.exists():
            run_instead(session, ["wish", "save"], name=words)
            return
        raise UsageError(
            _("The folder {folder} doesn't exist.", folder=folder),
            "Create the folder and put a stock file in it.",
        )
    if folder is not None and not off and session.can_ask and not yes:
        from passby.node.features.imports.preview import confirm_folder

        confirm_folder(session, folder)
    if folder is not None or off:
        from passby.node.features.imports.watched_folder import folder_setting

        change(session, "stock_folder", "none" if off or folder is None else folder_setting(folder))
    watched = session.home.config().stock_folder
    session.out(
        {"folder": watched},
        lambda: [
            _("Your node is watching {watched}.", watched=clean(watched))
            if watched
            else _("Your node isn't watching a folder.")
        ],
    )


@command(
    "export",
    "passby listing export > lots.jsonld",
    "passby listing export --csv --all --wanted > wanted.csv",
    "passby listing export sales this week > sales.csv",
    "passby listing export everything my-passby.zip",
)
@click.argument("what", nargs=-1, metavar="[everything [PATH] | sales|purchases [PERIOD]]")
@click.option(
    "--schema-org", "as_schemaorg", is_flag=True, help="Export as JSON-LD. This is the default."
)
@click.option("--csv", "as_csv", is_flag=True, help="Export as CSV.")
@click.option("--all", "everybody", is_flag=True, help="Include your neighbours' offers.")
@click.option("--wanted", is_flag=True, help="Export requests instead of offers.")
def export_command(
    session: Session,
    *,
    what: tuple[str, ...],
    as_schemaorg: bool,
    as_csv: bool,
    everybody: bool,
    wanted: bool,
) -> None:
    """Export your open offers as schema.org JSON-LD or CSV.

    Use --wanted to export your requests instead. `passby listing export everything` exports all
    your data, including trades, messages and settings, in a form that any browser can open without
    passby. `passby listing export sales` and `passby listing export purchases` export paid trades
    as CSV.
    """
    session.answer_if_down()
    words = [word for word in " ".join(what).casefold().split() if word not in _EXPORT_FILLER]
    if words[:1] in (["sales"], ["purchases"]) and not (as_schemaorg or everybody or wanted):
        run_instead(session, ["totals"], when=tuple(words[1:]), as_csv=True, only=words[0])
        return
    if what:
        if what[0] != "everything" or what[2:] or as_csv or as_schemaorg or everybody or wanted:
            raise UsageError(
                "You can export `everything` to a file or folder, or your `sales` or `purchases`.",
                _(
                    "Example: {command}",
                    command=session.line("listing export everything my-passby.zip"),
                ),
            )
        export_all(session, Path(what[1]) if what[1:] else None)
        return
    from passby.node.features.imports.export_lots import schemaorg, table

    if as_csv and as_schemaorg:
        raise UsageError("Use --csv or --schema-org, not both.")
    lots: list[LotJson] = []
    while True:
        response = market_endpoints.search(
            session,
            side="request" if wanted else "offer",
            own=not everybody,
            radius_m=None if everybody else EVERYWHERE_M,
            limit=EXPORT_MAX,
            skip=len(lots),
        )
        lots += response["lots"]
        if everybody or len(response["lots"]) < EXPORT_MAX:
            break
    if everybody and len(lots) == EXPORT_MAX:
        session.note(
            _(
                "  Only the nearest {export_max:,} listings were exported. There may be more.",
                export_max=EXPORT_MAX,
            )
        )
    use_utf8_output()
    if as_csv and not session.as_json:
        click.echo(table(lots, formatting.now_ms()), nl=False)
        return
    document = schemaorg(lots, formatting.now_ms())
    session.out(document, lambda: [json.dumps(document, indent=2, ensure_ascii=False)])


_UNREVERTED_SHOWN: Final = 20
"""Maximum number of incompletely reverted listings to print. `--json` lists them all."""


@command("undo", "passby undo import")
@click.argument("what", nargs=-1)
@click.option("--dry-run", is_flag=True, help="Show what would be done without changing anything.")
def undo_command(session: Session, *, what: tuple[str, ...], dry_run: bool) -> None:
    """Take back the last import, as `passby listing import --undo`."""
    if not any(word.casefold() == "import" for word in what):
        from passby.node.cli.command_suggestions import no_command

        error = no_command("undo")
        error.hint += " " + _("To undo the last import: `passby listing import --undo`")
        raise error
    take_back(session, is_dry=dry_run)


def take_back(session: Session, *, is_dry: bool, is_agreed: bool = False) -> None:
    """Undo the most recent import, and print the result and anything that was not reverted.

    Asks for confirmation first in an interactive session, unless `is_dry` or `is_agreed` is set.
    """
    run = ""
    if session.can_ask and not (is_dry or is_agreed):
        plan = session.call(ImportsFeature.undo, dry_run=True)
        click.confirm(_undo_prompt(plan), abort=True)
        run = plan["run"]
    response = session.call(ImportsFeature.undo, run, dry_run=is_dry)
    session.out(response, lambda: _undo_report(response))


def _undo_prompt(plan: UndoneImportJson) -> str:
    return _(
        "This will close {closed}, relist {listed} and restore the quantity of {amount}."
        " Undo {which}?",
        which=_describe_import(plan),
        **_format_counts(plan),
    )


def _describe_import(response: UndoneImportJson) -> str:
    """Describe the import in an undo response, such as "the import of stock.csv, 14:02:10"."""
    when = formatting.moment(response["at_ms"]) if response["at_ms"] else "?"
    if not response["file"]:
        return _("the last import ({at})", at=when)
    return _("the import of {file} ({at})", file=clean(Path(response["file"]).name), at=when)


def _format_counts(response: UndoneImportJson) -> dict[str, str]:
    return {
        name: formatting.count(response[name], "listing") for name in ("closed", "listed", "amount")
    }


def _undo_report(response: UndoneImportJson) -> list[str]:
    counts = {"which": _describe_import(response), **_format_counts(response)}
    if response["dry_run"]:
        lines = [
            _(
                "Nothing was changed. Undoing {which} would close {closed}, relist {listed}"
                " and restore the quantity of {amount}.",
                **counts,
            )
        ]
    else:
        lines = [
            _(
                "Undid {which}: closed {closed}, relisted {listed} and restored the"
                " quantity of {amount}.",
                **counts,
            )
        ]
    for listing in response["kept"][:_UNREVERTED_SHOWN]:
        name = clean(listing["name"] or "?")
        if listing["sold"] or listing["promised"]:
            lines.append(
                _(
                    "  {name}: {sold} sold and {promised} reserved since the import. Those"
                    " trades are not affected.",
                    name=name,
                    sold=formatting.amount(listing["sold"], listing["unit"]),
                    promised=formatting.amount(listing["promised"], listing["unit"]),
                )
            )
        if listing["why"]:
            lines.append(_("  {name}: {why}", name=name, why=clean(_(listing["why"]))))
    if (more := len(response["kept"]) - _UNREVERTED_SHOWN) > 0:
        lines.append(_("... and {more:,} more; --json lists them all.", more=more))
    return lines
