"""The `passby maker` commands: register serial numbers, publish notices, read answers."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, Final

import click

from passby.node.cli import formatting
from passby.node.cli.file_arguments import EXISTING_FILE, FILE, unreadable, writing
from passby.node.cli.framework import CommandGroup, F, Session, clean
from passby.node.cli.option_parsers import amount_option, moment_option, typed_gtin
from passby.node.cli.sentence_confirmation import previewed
from passby.node.features.makers.api import MakersFeature
from passby.node.features.makers.refill_command import maker_refill
from passby.node.features.makers.responses import MintDetailJson, MintJson, OwnNoticeJson
from passby.node.home.shell_quoting import shell_word
from passby.node.parsing.display_formatting import integer
from passby.node.parsing.times import local_zone
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _


class _MakerGroup(CommandGroup):
    """The `maker` command group, which accepts aliases such as `maker recall`."""

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        if args and args[0].casefold() in {"list", "minted", "batches"}:
            args = ["mint", "--list", *args[1:]]
        elif args and args[0] not in self.commands and args[0].casefold() in _ALIASES:
            args = [*_ALIASES[args[0].casefold()].split(), *args[1:]]
        elif args[1:] and args[0] == "notice" and args[1].casefold() in _REFILL_WORDS:
            args = ["refill", *args[2:]]
        return super().resolve_command(ctx, args)


maker_command = _MakerGroup(
    "maker", help="Issue serial numbers and reach owners without knowing who they are."
)
maker_command.examples = (
    "passby maker mint --serials A0001..A9999 --name 'Brake fluid' --gtin 4012345678901",
    "passby maker notice recall --gtin 4012345678901 --batch L7 'It boils too soon.'",
    "passby maker refill brake fluid for 9.90 euro every 15000 km",
    "passby maker answers",
)
maker_command.add_command(maker_refill)
_REFILL_WORDS: Final = ("offer", "refill", "refills", "subscription", "subscribe")
KINDS: Final = ("recall", "take-back", "part", "software", "manual")
_ALIASES: Final = {
    **{kind: f"notice {kind}" for kind in KINDS},
    **dict.fromkeys(_REFILL_WORDS, "refill"),
    **dict.fromkeys(("number", "make", "new", "add", "serials"), "mint"),
    **dict.fromkeys(("answer", "reply", "replies", "notices"), "answers"),
}
"""Maps subcommand names that users are likely to guess to the real subcommands."""
_BATCH_NAME_CHARS_MAX: Final = 40
"""Maximum number of characters of the product name in a generated batch name.

With the date appended, the batch name stays below 64 characters.
"""
_HEADINGS: Final = frozenset({"serial", "serial number", "number", "sn", "seriennummer"})
"""Column headings that are skipped in the first row of a file of serial numbers."""
SECONDS_A_DAY: Final = 86_400


def _product_options(function: F) -> F:
    options: Sequence[Callable[[F], F]] = (
        click.option("--gtin", metavar="DIGITS", help="The product's barcode number (GTIN)."),
        click.option("--batch", metavar="TEXT", help="The batch number."),
    )
    for option in reversed(options):
        function = option(function)
    return function


@maker_command.add(
    "mint",
    "passby maker mint 50 jars of honey --batch 7",
    "passby maker mint 10 bottles of 500 ml syrup --best-before 2030-03-31 --keep",
    "passby maker mint --serials A0001..A9999 --name 'Brake fluid' --gtin 4012345678901 --batch L7",
    "passby maker mint numbers.txt --name 'Oak stool' --out stools.csv",
    "passby maker mint --list",
)
@click.argument("what", nargs=-1, metavar="[FILE|WHAT]")
@click.option("--serials", metavar="FIRST..LAST", help="A range of consecutive serial numbers.")
@click.option("--name", metavar="TEXT", help="The product name.")
@_product_options
@click.option("--best-before", metavar="DAY", help="The best-before date.")
@click.option("--use-by", metavar="DAY", help="The use-by date, after which the items are unsafe.")
@click.option("--amount", metavar="AMOUNT", help='The contents of each item, such as "500 g".')
@click.option(
    "--keep", is_flag=True, help="Add the items to your inventory, so that you can offer them."
)
@click.option("--link", metavar="URL", help="The URL of your product page.")
@click.option("--out", type=FILE, metavar="FILE", help="The CSV file to write the codes to.")
@click.option(
    "--list", "listed", is_flag=True, help="List the serial numbers that you have registered."
)
@click.option("--codes", metavar="ID", help="Export the codes of an earlier registration again.")
def maker_mint(
    session: Session,
    *,
    what: tuple[str, ...],
    serials: str | None,
    name: str | None,
    gtin: str | None,
    batch: str | None,
    best_before: str | None,
    use_by: str | None,
    amount: str | None,
    keep: bool,
    link: str | None,
    out: Path | None,
    listed: bool,
    codes: str | None,
) -> None:
    """Register serial numbers and get a code for each item.

    Give a quantity and a product name to number the items from 1, or a FILE with one serial
    number per line. A single public entry covers all the numbers without revealing them. Each
    code is signed by you. Print it on the item as a QR code. The owner runs
    `passby item add CODE` to receive your notices about the item.
    """
    if listed:
        response = session.call(MakersFeature.mints)
        session.out(response, lambda: _mint_lines(session, response["mints"]))
        return
    if codes is None:
        what, content_fields = _extract_content(session, what, amount)
        expiry = use_by or best_before
        file, name, serials = _parse_mint_arguments(session, what, name, serials)
        if what and name and file is None and not (gtin or batch):
            # Without a GTIN or batch, a notice could not distinguish these items from later ones.
            batch = f"{name[:_BATCH_NAME_CHARS_MAX]} {formatting.day(formatting.now_ms())}"
        if name is None or (file is None) == (serials is None):
            raise UsageError(
                "Specify a product name and the serial numbers.",
                session.line("maker mint 50 jars of honey"),
            )
        product = {
            "name": name,
            "gtin": typed_gtin(gtin) if gtin else None,
            "batch": batch,
            "best_before_ms": _parse_expiry_ms(expiry) if expiry else None,
            "use_by": bool(use_by),
            **content_fields,
            "link": link,
        }
        path = out or Path(f"{clean(batch or name).replace('/', '-')}-codes.csv")
        _refuse_overwrite(path, told=out is not None)
        numbers = _read_serials(file) if file is not None else ()
        first, last = (None, None) if file is not None else first_last(serials or "")
        fields = {key: value for key, value in product.items() if value}
        codes = session.call(MakersFeature.mint, fields, tuple(numbers), first, last)["id"]
    else:
        path = out or Path(f"{codes[: formatting.SHORT_ID]}-codes.csv")
        _refuse_overwrite(path, told=out is not None)
    mint = session.call(MakersFeature.minted, session.identity(codes), short=True)
    _write_codes(mint, path)
    if keep:
        session.call(MakersFeature.make, mint["id"], tuple(mint["serials"]))
    hint = (
        _("They are now in your inventory: {command}", command=session.line("item list"))
        if keep
        else _(
            "To offer one, add it to your inventory: {command}",
            command=session.line("item add CODE"),
        )
    )
    if keep and mint["count"] > _SOLD_TO_STRANGERS:
        hint += "\n" + _(
            "Neighbours who don't know you only see your first ten or so sales, then five"
            " more each day. Invite your customers: {command}",
            command=session.line("invite"),
        )
    result = {"id": mint["id"], "count": mint["count"], "file": str(path)}
    session.out(
        result,
        lambda: [
            _("Registered {count} serial numbers. Their codes are in {path}.", **result, path=path),
            _("Print each item's short code on it as a QR code."),
            _("Keep this file private: anyone with a code can claim to own that item."),
            hint,
        ],
    )


_SOLD_TO_STRANGERS: Final = 10
"""Approximate number of sales that peers replicate from a seller whom they do not know.

A sale takes six entries. Nodes store 64 entries from a stranger at first, and 32 more each day.
"""


def _parse_expiry_ms(text: str) -> int:
    """Parse an expiry date into Unix milliseconds.

    A period such as a day or month gives its last millisecond. Other text, such as a duration from
    now, is parsed as a point in time.
    """
    from passby.node.parsing.reporting_periods import parse_period

    try:
        return parse_period(text, formatting.now_ms(), local_zone()).until_ms - 1
    except UsageError:
        return moment_option(text)


_CONTENT_PER_ITEM: Final = re.compile(
    r"(?:,|\s(?:of|with|à|a|x|×|zu|mit|je|van))?\s*(?<![\w.])(?<!\d,)"
    r"(\d+(?:[.,]\d+)?\s?(?:[mcd]?l|k?g|lit(?:re|er)s?|gramm?s?|kilos?|oz|lbs?))(?!\w)"
    r"(?:\s(?:each|jeweils))?",
    re.IGNORECASE,
)
"""Matches the content per item with its connecting words, as in "bottles of 500 ml"."""


def _extract_content(
    session: Session, words: tuple[str, ...], amount: str | None
) -> tuple[tuple[str, ...], dict[str, Any]]:
    """Extract the content per item, such as "500 ml", from a product description.

    Returns the remaining words, and the product fields `unit` and `content` (empty if no content is
    given). `amount`, the `--amount` option, takes precedence over the description.
    """
    text = " ".join(words)
    if not Path(text).expanduser().is_file() and (match := _CONTENT_PER_ITEM.search(text, 1)):
        words = tuple(f"{text[: match.start()]} {text[match.end() :]}".split())
        amount = amount or match[1]
    if amount is None:
        return words, {}
    content = amount_option(session, amount, None)
    return words, {"unit": content.unit.value, "content": content.value}


_LEADING_COUNT: Final = re.compile(
    r"([1-9]\d*)\s+(?:[x×]\s+)?(?!(?:[cm]?m|k?w|v|m?ah|[gt]b|inch|zoll)\s)(\S.*)", re.IGNORECASE
)
"""Matches a count and a name, as in "20 oak stool", but not a measurement, as in "12 V battery"."""


def _parse_mint_arguments(
    session: Session, words: Sequence[str], name: str | None, serials: str | None
) -> tuple[Path | None, str | None, str | None]:
    """Parse the arguments of `maker mint` into (serial number file, name, serial range).

    The words may be a file path, a count, or a description such as "50 jars of honey". A count N
    gives the range "1..N". Explicit `name` and `serials` options take precedence.
    """
    text = " ".join(words)
    if not text:
        return None, name, serials
    if Path(text).expanduser().is_file() or (len(text.split()) == 1 and Path(text).suffix):
        return EXISTING_FILE.convert(text, None, click.get_current_context()), name, serials
    if text.isdecimal():
        return None, name, serials or f"1..{text}"
    from passby.node.cli.lot_input import read_words
    from passby.node.parsing.sentence_to_lot import lot_name
    from passby.protocol.units import Unit

    parsed = read_words(session, words)
    is_counted = parsed.amount.unit is Unit.PIECE and parsed.amount.value > 1
    if serials is None and is_counted:
        serials = f"1..{parsed.amount.value}"
    match = _LEADING_COUNT.fullmatch(text.strip())
    if serials is None and match and parsed.amount.unit is Unit.PIECE:
        # In a listing, a number before a singular is part of the name. Here a count is required.
        return None, name or match[2], f"1..{match[1]}"
    return None, name or (lot_name(parsed, parsed.amount) if is_counted else text), serials


def _refuse_overwrite(path: Path, *, told: bool) -> None:
    if path.exists() and not told:
        raise UsageError(_("{path} already exists.", path=path), "Choose another file with --out.")


def first_last(text: str) -> list[str]:
    """Split a serial number range "FIRST..LAST" into [first, last].

    A single serial number is both the first and the last.
    """
    first, _, last = (part.strip() for part in text.partition(".."))
    if not first:
        raise UsageError("This is not a valid range of serial numbers.", "Example: A0001..A9999")
    return [first, last or first]


def _read_serials(file: Path) -> list[str]:
    import csv

    try:
        with file.open(encoding="utf-8-sig", newline="") as lines:
            serials = [row[0].strip() for row in csv.reader(lines) if row and row[0].strip()]
    except (OSError, UnicodeDecodeError) as error:
        raise unreadable(file, error) from error
    except csv.Error as error:
        raise UsageError(_("Could not read {path}: {reason}.", path=file, reason=error)) from None
    return serials[1:] if serials and serials[0].casefold() in _HEADINGS else serials


def _write_codes(mint: MintDetailJson, path: Path) -> None:
    """Write a CSV file with the serial number, link, code and short code of each item.

    This takes about a second per 10,000 items.
    """
    import csv

    from passby.node.features.items.standards.gs1_barcodes import minted_codes
    from passby.node.parsing.csv_escaping import text_cell
    from passby.protocol.entry import read_record

    record, _ = read_record(bytes.fromhex(mint["record"]), 0)
    with writing(path), path.open("w", encoding="utf-8", newline="") as file:
        rows = csv.writer(file)
        rows.writerow(("serial", "link", "code", "short_code"))
        short_codes = iter(mint.get("short", ()))
        for serial, link, code in minted_codes(record, mint["serials"]):
            # Spreadsheets preserve "12", but mangle "012" and numbers with many digits.
            is_plain_number = re.fullmatch("[1-9][0-9]{0,10}", serial)
            rows.writerow(
                (
                    serial if is_plain_number else text_cell(serial),
                    link,
                    code,
                    next(short_codes, ""),
                )
            )


def _mint_lines(session: Session, mints: list[MintJson]) -> list[str]:
    if not mints:
        return [
            _(
                "You haven't registered any serial numbers yet. Example: {command}",
                command=session.line("maker mint --serials A0001..A0100 --name 'Oak stool'"),
            )
        ]
    rows = [
        [
            formatting.short(mint["id"]),
            clean(mint["product"]["name"]),
            clean(mint["product"].get("batch") or ""),
            integer(mint["count"]),
            formatting.moment(mint["at_ms"]),
        ]
        for mint in mints
    ]
    return formatting.table(["id", "what", "batch", ">things", "numbered"], rows)


@previewed
@maker_command.add(
    "notice",
    "passby maker notice recall --gtin 4012345678901 --batch L7 'It boils too soon.'",
    "passby maker notice manual --gtin 4012345678901 --link https://volt.example/care 'Care'",
)
@click.argument("kind", type=click.Choice(KINDS))
@click.argument("text", nargs=-1, required=True)
@_product_options
@click.option("--serials", metavar="FIRST..LAST", help="Only these serial numbers.")
@click.option(
    "--made", metavar="WHEN", help="Only items made in this period, such as “march 2026”."
)
@click.option("--opened", is_flag=True, help="Only items that have been opened.")
@click.option("--all", "everything", is_flag=True, help="All items that you have ever registered.")
@click.option(
    "--older-than",
    type=click.IntRange(1, 36_500),
    metavar="DAYS",
    help="Only items made at least this many days ago.",
)
@click.option("--link", metavar="URL", help="The URL of a page with more information.")
@click.option("--until", metavar="WHEN", help="How long the notice is valid. Default: five years.")
@click.option("--instead-of", metavar="ID", help="An earlier notice that this one replaces.")
def maker_notice(
    session: Session,
    *,
    kind: str,
    text: tuple[str, ...],
    gtin: str | None,
    batch: str | None,
    serials: str | None,
    made: str | None,
    opened: bool,
    everything: bool,
    older_than: int | None,
    link: str | None,
    until: str | None,
    instead_of: str | None,
) -> None:
    """Send a notice to the current owners of a product.

    Every node receives the notice and notifies its user if they own an affected item. You see
    roughly how many households are affected and what they reply, but never who they are.
    """
    from passby.node.parsing.reporting_periods import parse_period

    if not everything and not any((gtin, batch, serials, made, older_than)):
        gtin, batch, text = _extract_batch(session, text)
    if not everything and not any((gtin, batch, serials, made, older_than)):
        raise UsageError(
            "Which items is this notice for?",
            "Select them with --gtin, --batch or --serials, or use --all.",
        )
    body: dict[str, Any] = {
        "kind": kind.replace("-", "_"),
        "text": " ".join(text),
        "opened": opened,
        "gtin": typed_gtin(gtin) if gtin else None,
        "batch": batch,
        "serials": first_last(serials) if serials else None,
        "older_than_s": older_than and older_than * SECONDS_A_DAY,
        "link": link,
        "until_ms": moment_option(until) if until else None,
    }
    if made:
        period = parse_period(made, formatting.now_ms(), local_zone())
        body["made_ms"] = [period.from_ms, period.until_ms]
    if instead_of:
        own_notices = session.call(MakersFeature.own_notices)["notices"]
        replaced_ids = [
            notice["id"]
            for notice in own_notices
            if notice["id"].startswith(session.identity(instead_of))
        ]
        if len(replaced_ids) != 1:
            raise UsageError(
                "That notice isn't among the ones you sent.", session.line("maker answers")
            )
        body["replaces"] = replaced_ids
    published = session.call(
        MakersFeature.notify, **{key: value for key, value in body.items() if value}
    )
    session.out(
        published,
        lambda: [
            _("The notice is being sent to all nodes. Owners of affected items will be notified."),
            _("To see their answers: {command}", command=session.line("maker answers")),
        ],
    )


def _extract_batch(
    session: Session, text: Sequence[str]
) -> tuple[str | None, str | None, tuple[str, ...]]:
    """Find a registered production batch that is named at the start of a maker notice.

    The text may start with a batch name (L7 in "batch L7 boils too soon") or a product name.
    Returns (GTIN, batch, remaining words), or (None, None, all words) if there is no unambiguous
    match.
    """
    words = " ".join(text).split()
    while words[1:] and words[0].casefold() in _BATCH_FILLER_WORDS:
        words = words[1:]
    products = [mint["product"] for mint in session.call(MakersFeature.mints)["mints"]]
    for key in ("batch", "name"):
        matches = []
        for product in products:
            name_words = str(product.get(key) or "").casefold().split()
            leading_words = [word.casefold().strip(",:.") for word in words[: len(name_words)]]
            if (
                name_words
                and leading_words == name_words
                and (product.get("gtin") or product.get("batch"))
            ):
                matches.append((product.get("gtin"), product.get("batch"), len(name_words)))
        if len(set(matches)) == 1 and len(words) > matches[0][2]:
            gtin, batch, end = matches[0]
            return gtin, batch, tuple(words[end:])
    return None, None, tuple(text)


_BATCH_FILLER_WORDS: Final = frozenset(
    {"batch", "the", "all", "my", "of", "charge", "partij", "lot"}
)


@maker_command.add("answers", "passby maker answers", "passby maker answers 3f2a9c01 'Any garage.'")
@click.argument("answer", required=False)
@click.argument("text", nargs=-1)
def maker_answers(session: Session, *, answer: str | None, text: tuple[str, ...]) -> None:
    """Show the responses to your notices, or reply to one.

    Responses are anonymous. Each name identifies an item, not a person.
    """
    if answer is not None:
        if not text:
            raise UsageError(
                "Enter the text of your reply.",
                session.line(f"maker answers {shell_word(answer)} 'Yes.'"),
            )
        result = session.call(MakersFeature.reply, session.identity(answer), " ".join(text))
        session.out(result, lambda: [_("Your reply is on its way.")])
        return
    response = session.call(MakersFeature.own_notices)
    session.out(response, lambda: _answer_lines(session, response["notices"]))


def _answer_lines(session: Session, notices: list[OwnNoticeJson]) -> list[str]:
    if not notices:
        command = session.line("maker notice recall --batch L7 'Do not use it.'")
        return [_("You haven't sent any notices yet. Example: {command}", command=command)]
    lines = []
    for notice in notices:
        lines.append(
            f"{formatting.short(notice['id'])}  {formatting.moment(notice['at_ms'])}  "
            f"{clean(notice['text'])}"
        )
        if not notice["refill"]:  # owners do not report a count for refill offers
            lines.append("  " + _owner_count_line(notice))
        for answer in notice["answers"]:
            lines.append(f"  {formatting.short(answer['id'])}  {clean(answer['text'])}")
            lines += [f"      {_('you:')} {clean(reply)}" for reply in answer["replies"]]
    return lines


def _owner_count_line(notice: OwnNoticeJson) -> str:
    if notice["off_by"] >= notice["homes"]:
        return _("Too few households have been counted to estimate how many own this product.")
    return _(
        "About {have} of {homes} households own this product, give or take {off_by}.",
        have=integer(notice["have"]),
        homes=integer(notice["homes"]),
        off_by=integer(notice["off_by"]),
    )
