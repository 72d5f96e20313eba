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
    "passby import lots.jsonld",
    "passby import products.csv --map name=product_name --map gtin=code \\",
    "    --set category=food --set price=1EUR --unit piece",
    "passby import --undo",
)
@click.argument("file", type=EXISTING_FILE, required=False)
@click.option(
    "--map", "mapped", multiple=True, metavar="FIELD=COLUMN", help="Which column holds a field."
)
@click.option(
    "--set", "constants", multiple=True, metavar="FIELD=VALUE", help="What holds for every row."
)
@click.option(
    "--unit", metavar="UNIT", help="The unit of amounts without one, like --set unit=UNIT."
)
@click.option(
    "--until",
    default="30 days",
    show_default=True,
    metavar="TIME",
    help="When offers end if the row does not say it.",
)
@click.option(
    "--from",
    "first",
    type=click.IntRange(1),
    default=1,
    metavar="LINE",
    help="Begin at this line, to go on after an import that stopped.",
)
@click.option(
    "--again", is_flag=True, help="List everything again, also what this file has listed before."
)
@click.option(
    "--dry-run",
    is_flag=True,
    help="Change nothing. Only say what would be done.",
)
@click.option(
    "--all-of-it", "whole", is_flag=True, help="End the offers of rows that FILE has no more."
)
@click.option("--undo", is_flag=True, help="Take back the last import.")
@click.option("--yes", is_flag=True, help="Do not ask.")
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
    """Offer or request all that is in FILE: a table (.csv, .xlsx, .ods) or schema.org JSON-LD.

    passby finds the columns by their titles and contents, and says what it understood. Use --map
    for a column that it does not know. Fields of a table: name, gtin, brand, category, amount,
    unit, step, minimum, price, currency, condition, best_before, until, window, at, lat, lon,
    radius_m, text, pay, photo, side.

    Of a new FILE you see the first rows, and are asked. Where nobody can be asked, it goes in;
    but what looks like payments, contacts, appointments or readings only with --yes.

    You can import the same FILE again. Rows that are the same are left as they are, a new amount
    sets what is left, the amount 0 ends the offer, and any other change replaces it. So does the
    next FILE with a new name, if most of its rows are the same things. "5 weeks" in FILE counts
    from the day on which FILE was written; with --again, from now.

    If a row cannot be read, you see its line, and the other rows go in. The exit code is 0 if any
    row went in, and 4 if none did.

    --undo ends what the last import has listed, and brings back what it has changed or ended. What
    is sold or promised by then stays so. The next --undo takes back the import before.
    """
    from passby.node.features.imports.import_client import TablePhotos, Upload, run_of

    if undo:
        if file is not None:
            raise used_alone("--undo", session.line("import --undo"))
        take_back(session, is_dry=dry_run, is_agreed=yes)
        return Exit.DONE
    if file is None:
        raise UsageError(
            "Name the file that you want to import.",
            _("Like this: {command}", command=session.line("import stock.csv")),
        )
    if whole and (again or first > 1):
        raise UsageError(
            "--all-of-it compares the whole file, and goes with no --from and no --again.",
            _(
                "Like this: {command}",
                command=session.line(f"import {shell_path(file)} --all-of-it"),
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
        session.get("/v1/status")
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
                _("{option} {pair!r} has no name or no = in it.", option=option, pair=pair),
                _("Write it like this: {option} name=product_name", option=option),
            )
        values[field.strip()] = value.strip()
    return values


@command("watch", "passby watch ~/shop/stock", "passby watch", "passby watch --off")
@click.argument("words", nargs=-1, metavar="[FOLDER]")
@click.option("--off", is_flag=True, help="Watch no folder. What is on offer stays.")
@click.option("--yes", is_flag=True, help="Do not ask.")
def watch_command(session: Session, *, words: tuple[str, ...], off: bool, yes: bool) -> None:
    """Keep your offers the same as the stock files in FOLDER.

    The files are those that `passby import` reads. Your node looks at them every few seconds. It
    offers new rows, and a new amount sets what is left. If a row or a file is deleted, its offers
    end. A file that does not look like goods waits until you have imported it once.

    What is no folder is taken for a thing that you look for, as by `passby wish save`.
    """
    folder = Path(" ".join(words)).expanduser() if words else None
    if folder is not None and not off and not folder.is_dir():
        if len(folder.parts) == 1 and not folder.suffix and not folder.exists():
            run_instead(session, ["wish", "save"], name=words)
            return
        raise UsageError(
            _("There is no folder {folder}.", folder=folder),
            "Make it, and put a stock file into it.",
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
            _("Your node watches {watched}.", watched=clean(watched))
            if watched
            else _("Your node watches no folder.")
        ],
    )


@command(
    "export",
    "passby export > lots.jsonld",
    "passby export --csv --all --wanted > wanted.csv",
    "passby export sales this week > sales.csv",
    "passby export everything my-passby.zip",
)
@click.argument("what", nargs=-1, metavar="[everything [PATH] | sales|purchases [PERIOD]]")
@click.option(
    "--schema-org", "as_schemaorg", is_flag=True, help="Write JSON-LD, as without options."
)
@click.option("--csv", "as_csv", is_flag=True, help="Write a table.")
@click.option("--all", "everybody", is_flag=True, help="Include the offers of your neighbours.")
@click.option("--wanted", is_flag=True, help="Write requests, not offers.")
def export_command(
    session: Session,
    *,
    what: tuple[str, ...],
    as_schemaorg: bool,
    as_csv: bool,
    everybody: bool,
    wanted: bool,
) -> None:
    """Write your open offers as schema.org JSON-LD or as a table.

    With --wanted, it writes your requests. `passby export everything` writes a copy of all that you
    have, also trades, messages and settings, to read in any browser without passby.
    `passby export sales` and `passby export purchases` write paid deals as CSV.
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
                _("Like this: {command}", command=session.line("export everything my-passby.zip")),
            )
        export_all(session, Path(what[1]) if what[1:] else None)
        return
    from passby.node.features.imports.export_lots import schemaorg, table

    if as_csv and as_schemaorg:
        raise UsageError("Use --csv or --schema-org, not both.")
    lots: list[dict[str, Any]] = []
    while True:
        response = session.get(
            "/v1/book",
            side="request" if wanted else "offer",
            own=None if everybody else 1,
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
                "  These are the nearest {export_max:,} lots. There may be more.",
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
@click.option("--dry-run", is_flag=True, help="Change nothing. Only say what would be done.")
def undo_command(session: Session, *, what: tuple[str, ...], dry_run: bool) -> None:
    """Take back the last import, as `passby import --undo`."""
    if not any(word.casefold() == "import" for word in what):
        from passby.node.cli.command_suggestions import no_command

        error = no_command("undo")
        error.hint += " " + _("For the last import: `passby import --undo`")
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
        "This takes back {which}: {closed} to end, {listed} to come back, {amount} to get the old"
        " amount. Go on?",
        which=_describe_import(plan),
        **_format_counts(plan),
    )


def _describe_import(response: UndoneImportJson) -> str:
    """Describe the import in an undo response, such as "the import of stock.csv, 14:02:10"."""
    when = formatting.moment(response["at_ms"]) if response["at_ms"] else "?"
    if not response["file"]:
        return _("the import of {at}", at=when)
    return _("the import of {file}, {at}", file=clean(Path(response["file"]).name), at=when)


def _format_counts(response: UndoneImportJson) -> dict[str, str]:
    return {
        name: formatting.count(response[name], "lot") for name in ("closed", "listed", "amount")
    }


def _undo_report(response: UndoneImportJson) -> list[str]:
    counts = {"which": _describe_import(response), **_format_counts(response)}
    if response["dry_run"]:
        lines = [
            _(
                "Nothing was changed. Of {which}, {closed} would end, {listed} would be listed"
                " again, and {amount} get the old amount back.",
                **counts,
            )
        ]
    else:
        lines = [
            _(
                "This is taken back: {which}. {closed} ended, {listed} listed again, {amount} with"
                " the old amount.",
                **counts,
            )
        ]
    for listing in response["kept"][:_UNREVERTED_SHOWN]:
        name = clean(listing["name"] or "?")
        if listing["sold"] or listing["promised"]:
            lines.append(
                _(
                    "  {name}: {sold} sold and {promised} promised since. That stays.",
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
