"""The `item export` and `item label` commands, and the import of item documents.

The documents are EPCIS event lists, UNTP product passports and battery passports.
"""

from __future__ import annotations

import json
import sys
from pathlib import Path
from typing import Any, Final

import click

from passby.node.cli import formatting
from passby.node.cli.file_arguments import FILE, unreadable, writing
from passby.node.cli.framework import Session, clean, command
from passby.node.cli.peers import check_picture, save_qr
from passby.node.cli.resolve_names import which
from passby.node.cli.text_streams import use_utf8_output
from passby.node.features.items.api import ItemsFeature
from passby.node.features.items.product_json import ItemNotesJson, ScannedPart
from passby.node.features.items.responses import DocumentImportJson, ItemLabelJson
from passby.node.features.items.terminal_output import much_of, name_of
from passby.protocol.errors import Exit, LocalError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import gettext_plural

_FORMS: Final = ("epcis", "untp", "link")
_READERS: Final = ("anybody", "interested", "authority", "owner")
"""Audiences of a battery passport: the values of `standards.battery_passport.BatteryReader`."""
_OUTPUT_SUFFIXES: Final = frozenset({".json", ".jsonld", ".txt"})
"""File extensions that mark the last argument of `item export` as the output file."""


@command(
    "export",
    "passby item export bike bike.json",
    "passby item export battery --as untp --signed battery.json",
    "passby item export ladder --as link --host ada.example",
)
@click.argument("thing", nargs=-1, metavar="[THING] [FILE]")
@click.option(
    "--as",
    "form",
    type=click.Choice(_FORMS),
    default="epcis",
    show_default=True,
    help="The format: item history (epcis), product passport (untp) or link.",
)
@click.option(
    "--signed",
    is_flag=True,
    help="Include signatures. They reveal whose chains the entries come from.",
)
@click.option("--host", metavar="ADDRESS", help="The base address for links.")
@click.option(
    "--for",
    "reader",
    type=click.Choice(_READERS),
    help="The audience of a battery passport. Default: anybody.",
)
def thing_export(
    session: Session,
    *,
    thing: tuple[str, ...],
    form: str,
    signed: bool,
    host: str | None,
    reader: str | None,
) -> None:
    """Export an item in a format that other programs can read.

    Without FILE, it is printed to standard output. Your notes and the item's location are never
    included.
    """
    words, path = _split_output_path(thing)
    item_id = which(session, "owned", words)
    response = session.call(ItemsFeature.export, item_id, form, host, signed, reader)
    if "link" in response:
        text = response["link"]
    else:
        text = json.dumps(response["document"], ensure_ascii=False, indent=1)
    if path is None:
        use_utf8_output()
        session.out(response.get("document", response), lambda: [text])
        return
    with writing(path):
        path.write_text(text + "\n", encoding="utf-8")
    session.out(
        {"id": item_id, "file": str(path)},
        lambda: [_("Saved to {path}", path=path)],
    )


def _split_output_path(words: tuple[str, ...]) -> tuple[tuple[str, ...], Path | None]:
    """Split the arguments into the words that name an item and the output path, if any."""
    if words and ("/" in words[-1] or Path(words[-1]).suffix.lower() in _OUTPUT_SUFFIXES):
        return words[:-1], Path(words[-1])
    return words, None


def document_in(path: Path, *more: Path) -> Any:
    """Read an EPCIS, UNTP or battery passport document, or return None for any other file.

    The result is a JSON object, or a string if the file holds a JWT. Several files are accepted
    only if each is part of a battery passport, and they are then merged into one document.
    """
    from passby.node.features.items.standards.battery_passport import is_battery_pass
    from passby.node.features.items.standards.epcis_import import is_document

    if not more and (document := _read_epcis_xml(path)) is not None:
        return document
    document = _read_json_or_jwt(path)
    if is_battery_pass(document) and all(
        map(is_battery_pass, parts := list(map(_read_json_or_jwt, more)))
    ):
        return {name: value for part in (document, *parts) for name, value in part.items()}
    return document if not more and (isinstance(document, str) or is_document(document)) else None


def _read_epcis_xml(path: Path) -> Any:
    """Return an EPCIS document in XML in its JSON form, or None if the file is not XML.

    Raises:
        UsageError: the file is malformed or too large, or is XML of another kind.
    """
    from passby.node.features.items.standards.epcis_xml import epcis_from_xml
    from passby.node.parsing.xml_records import BadXml, read_tree

    try:
        with path.open("rb") as file:
            head = file.read(_PEEK_BYTES).replace(b"\0", b"").lstrip(b"\xef\xbb\xbf\xff\xfe \t\r\n")
        is_named_xml = path.suffix.lower() == ".xml" and head[:1] in {b"<", b""}
        if not is_named_xml and not head.lower().startswith((b"<?xml", b"<epcis")):
            return None
        if path.stat().st_size > _XML_BYTES_MAX:
            raise UsageError(
                _("{file} is larger than {size} MB.", file=path.name, size=_XML_BYTES_MAX // 2**20),
                "Split it into several files.",
            )
        document = epcis_from_xml(read_tree(path))
    except OSError as error:
        raise unreadable(path, error) from error
    except BadXml as error:
        message = _("{file} is not valid XML: {reason}", file=path.name, reason=error.message)
        raise UsageError(message, error.hint) from None
    if document is None:
        raise UsageError(
            _("{file} is XML, but not an EPCIS document.", file=path.name),
            _("Export your items as CSV, JSON or a spreadsheet instead."),
        )
    return document


_XML_BYTES_MAX: Final = 32 * 2**20
"""Maximum size of an EPCIS file in XML, which is parsed in memory. Fits 20,000 events."""


def _read_json_or_jwt(path: Path) -> Any:
    """Return the JSON object or JWT string in a file, or None if it holds anything else."""
    from passby.node.parsing.import_file_helpers import read_document

    try:
        with path.open("rb") as file:
            head = file.read(_PEEK_BYTES)
            if head.startswith(_JWT_PREFIX):
                return (head + file.read(_JWT_BYTES_MAX)).decode("ascii", "replace")
        document = read_document(path) if b"{" in head else None
    except OSError as error:
        raise unreadable(path, error) from error
    except UsageError:
        return None  # The next importer to try the file reports the error.
    return document if isinstance(document, dict) else None


_JWT_PREFIX: Final = b"eyJ"
"""The first bytes of a JWT, which are the start of a JSON object in base64."""
_JWT_BYTES_MAX: Final = 4 * 2**20
"""Maximum number of bytes read of a JWT, enough for a product passport with pictures."""
_PEEK_BYTES: Final = 64
"""Number of leading bytes searched for the "{" of a JSON document, in any text encoding."""


def take_in_document(session: Session, path: Path, document: object, *, is_dry: bool) -> None:
    """Import the items in an EPCIS document or a product passport and print the result.

    With `is_dry`, only print the items that would be imported.

    Raises:
        LocalError: the document contains no usable item.
    """
    response = session.call(ItemsFeature.take_in, document, dry_run=is_dry)
    if not response["things"] and not response["known"]:
        reasons = [rejection["reason"] for rejection in response["refused"]]
        if response["gone"]:
            reasons = [_("All the items in it are used up or gone.")]
        raise LocalError(
            _("{path} contains no items.", path=path), " ".join(reasons[:1]), Exit.REFUSED
        )
    session.out(response, lambda: _import_lines(session, response, is_dry=is_dry))


def _import_lines(session: Session, response: DocumentImportJson, *, is_dry: bool) -> list[str]:
    new_items, known = response["things"], response["known"]
    lines = [
        _("Nothing was saved. To import, run the command again without --dry-run.")
        if is_dry
        else gettext_plural(
            len(new_items),
            "Added one item to your inventory. Only you can see it.",
            "Added {number} items to your inventory. Only you can see them.",
        )
    ]
    for item in new_items:
        summary = ", ".join(filter(None, (name_of(item), much_of(item))))
        lines.append(
            f"  {formatting.short(item['id'])}  {summary}" if item["id"] else f"  {summary}"
        )
    if response["signature"]:
        lines.append(click.style(response["signature"], bold=response["is_broken"]))
    if known:
        lines.append(
            gettext_plural(
                len(known),
                "One was already in your inventory.",
                "{number} were already in your inventory.",
            )
        )
    lines += [
        _(
            "Skipped event {line}: {reason}",
            line=rejection["line"],
            reason=clean(rejection["reason"]),
        )
        for rejection in response["refused"]
    ]
    if not new_items:
        return lines[1:]
    if is_dry:
        return lines
    return [*lines, _("To undo: {command}", command=session.line("item import --undo"))]


# `item label`: create a QR label for an item and choose the details that scanning it reveals.

_SHAREABLE_DETAILS: Final[dict[str, ScannedPart]] = {
    "name": "name",
    "best-before": "best_before",
    "repairs": "repairs",
    "recalls": "recalls",
    "battery": "battery",
    "give-back": "give_back",
    "offer": "offer",
}
"""Maps each value of `--show` to the API's name for the detail that a label reveals."""
_NOTHING: Final = "nothing"


@command(
    "label",
    "passby item label bike --save bike.png",
    "passby item label bike --show name,repairs --found 'Please ring at number 12'",
    "passby item label bike --host ada.example",
)
@click.argument("thing", nargs=-1, required=True)
@click.option(
    "--save",
    "picture",
    type=FILE,
    metavar="FILE",
    help="Save the QR code as an image. FILE must end in .svg or .png.",
)
@click.option(
    "--show",
    "parts",
    metavar="WHAT",
    help=f"What others see when they scan it: {', '.join(_SHAREABLE_DETAILS)}; or {_NOTHING}.",
)
@click.option("--found", metavar="TEXT", help="A message for anyone who finds the item.")
@click.option("--host", metavar="ADDRESS", help="The address at which others can reach your node.")
def thing_label(
    session: Session,
    *,
    thing: tuple[str, ...],
    picture: Path | None,
    parts: str | None,
    found: str | None,
    host: str | None,
) -> None:
    """Create a QR code label that links to an item's page.

    A signed-in phone that scans it sees everything you have recorded. Other people see only
    what you choose to share, which by default is nothing.
    """
    check_picture(picture, session.line("item label bike --save bike.svg"))
    shown = _parse_show_option(parts)
    item_id = which(session, "owned", thing)
    label = session.call(ItemsFeature.label, item_id, host)
    if shown is not None or found is not None:
        visible = list(label["shown"]) if shown is None else shown
        notes: ItemNotesJson = {"scan_shows": visible}
        if found is not None:
            notes |= {"give_back": found, "scan_shows": [*visible, *_give_back_if_missing(visible)]}
        session.call(ItemsFeature.note, item_id, notes)
        label["shown"] = notes["scan_shows"]
    link = clean(label["link"])
    if picture is not None:
        save_qr(link, picture)
    session.out(label, lambda: [link, *_label_lines(session, label)])
    if picture is not None:
        session.note(_("  Saved the QR code to {picture}.", picture=picture))
    elif sys.stdout.isatty() and not session.as_json:
        import segno

        segno.make(link, error="m").terminal(compact=True)


def _give_back_if_missing(shown: list[ScannedPart]) -> list[ScannedPart]:
    """Return `["give_back"]` if it is missing from the details that a label scan reveals.

    Without it in `shown`, someone who finds the item cannot see the owner's return instructions.
    """
    return [] if "give_back" in shown else ["give_back"]


def _parse_show_option(typed: str | None) -> list[ScannedPart] | None:
    """Parse `--show`, the item details that a label scan reveals, into their API names.

    Returns None if the option was not given.
    """
    if typed is None:
        return None
    names = [part.strip().casefold().replace(" ", "-") for part in typed.split(",")]
    chosen = [part for part in names if part and part != _NOTHING]
    if unknown := [part for part in chosen if part not in _SHAREABLE_DETAILS]:
        raise UsageError(
            _("“{what}” is not a detail that you can share.", what=unknown[0][:40]),
            _("Valid values: {names}", names=", ".join((*_SHAREABLE_DETAILS, _NOTHING))),
        )
    return [_SHAREABLE_DETAILS[part] for part in dict.fromkeys(chosen)]


def _label_lines(session: Session, label: ItemLabelJson) -> list[str]:
    """Return lines that explain where a label's link works and which details others see."""
    reach = (
        _(
            "The link works on phones in your home network while your node is running at"
            " this address."
        )
        if label["at_home"]
        else _("The link works from anywhere that can reach your node at this address.")
    )
    if not label["shown"]:
        example = session.line(f"item label {label['id'][:8]} --show name,recalls")
        return [
            reach,
            _(
                "Others who scan it won't see any details. To share some: {command}",
                command=example,
            ),
        ]
    parts = ", ".join(part.replace("_", "-") for part in label["shown"])
    return [reach, _("Others who scan it see: {parts}.", parts=parts)]
