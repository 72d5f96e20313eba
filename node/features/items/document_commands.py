"""The `thing export` and `thing label` commands, and the import of item documents.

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
from passby.node.cli.resolve import which
from passby.node.features.items.terminal_output import much_of, name_of
from passby.protocol.errors import Exit, LocalError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import gettext_plural

_FORMS: Final = ("epcis", "untp", "link")
_READERS: Final = ("anybody", "interested", "authority", "owner")
"""Audiences of a battery passport: the values of `standards.battery_passport.BatteryReader`."""
_ENDINGS: Final = frozenset({".json", ".jsonld", ".txt"})
"""File extensions that mark the last argument of `thing export` as the output file."""


@command(
    "export",
    "passby thing export bike bike.json",
    "passby thing export battery --as untp --signed battery.json",
    "passby thing export ladder --as link --host ada.example",
)
@click.argument("thing", nargs=-1, metavar="[THING] [FILE]")
@click.option(
    "--as",
    "form",
    type=click.Choice(_FORMS),
    default="epcis",
    show_default=True,
    help="Its history, a product passport, or a link.",
)
@click.option("--signed", is_flag=True, help="With signatures, which show whose chains they are.")
@click.option("--host", metavar="ADDRESS", help="With which address a link begins.")
@click.option(
    "--for",
    "reader",
    type=click.Choice(_READERS),
    help="Who is to read the passport of a battery; anybody unless told.",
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
    """Write a thing to a file that other programs read.

    Without FILE it is printed. Your notes, and where it lies, are never in it.
    """
    words, path = _file_behind(thing)
    identity = which(session, "owned", words)
    found = session.get(
        f"/v1/things/{identity}/document",
        form=form,
        host=host,
        signed=int(signed) or None,
        reader=reader,
    )
    if "link" in found:
        text = found["link"]
    else:
        text = json.dumps(found["document"], ensure_ascii=False, indent=1)
    if path is None:
        session.out(found.get("document", found), lambda: [text])
        return
    with writing(path):
        path.write_text(text + "\n", encoding="utf-8")
    session.out(
        {"id": identity, "file": str(path)},
        lambda: [_("Written: {path}", path=path)],
    )


def _file_behind(words: tuple[str, ...]) -> tuple[tuple[str, ...], Path | None]:
    """Split the arguments into the words that name an item and the output path, if any."""
    if words and ("/" in words[-1] or Path(words[-1]).suffix.lower() in _ENDINGS):
        return words[:-1], Path(words[-1])
    return words, None


def document_in(path: Path, *more: Path) -> Any:
    """Read an EPCIS, UNTP or battery passport document, or return None for any other file.

    The result is a JSON object, or a string if the file holds a JWT. Several files are accepted
    only if each is part of a battery passport, and they are then merged into one document.
    """
    from passby.node.features.items.standards.battery_passport import is_battery_pass
    from passby.node.features.items.standards.epcis_import import is_document

    found = _json_in(path)
    if is_battery_pass(found) and all(map(is_battery_pass, parts := list(map(_json_in, more)))):
        return {name: value for part in (found, *parts) for name, value in part.items()}
    return found if not more and (isinstance(found, str) or is_document(found)) else None


def _json_in(path: Path) -> Any:
    """Return the JSON object or JWT string in a file, or None if it holds anything else."""
    from passby.node.parsing.charset import read_document

    try:
        with path.open("rb") as file:
            begin = file.read(_PEEKED)
            if begin.startswith(_TOKEN):
                return (begin + file.read(_TOKEN_MAX)).decode("ascii", "replace")
        found = read_document(path) if b"{" in begin else None
    except OSError as error:
        raise unreadable(path, error) from error
    except UsageError:
        return None  # The next importer to try the file reports the error.
    return found if isinstance(found, dict) else None


_TOKEN: Final = b"eyJ"
"""The first bytes of a JWT, which are the start of a JSON object in base64."""
_TOKEN_MAX: Final = 4 * 2**20
"""Maximum number of bytes read of a JWT, enough for a product passport with pictures."""
_PEEKED: Final = 64
"""Number of leading bytes searched for the "{" of a JSON document, in any text encoding."""


def take_in_document(session: Session, path: Path, document: Any, *, is_dry: bool) -> None:
    """Import the items in an EPCIS document or a product passport and print the result.

    With `is_dry`, only print the items that would be imported.

    Raises:
        LocalError: the document contains no usable item.
    """
    answer = session.post("/v1/things/documents", {"document": document, "dry_run": is_dry})
    if not answer["things"] and not answer["known"]:
        reasons = [one["reason"] for one in answer["refused"]]
        if answer["gone"]:
            reasons = [_("All that it names is used up or gone.")]
        raise LocalError(
            _("There is no thing in {path}.", path=path), " ".join(reasons[:1]), Exit.REFUSED
        )
    session.out(answer, lambda: _taken_in(session, answer, is_dry=is_dry))


def _taken_in(session: Session, answer: dict[str, Any], *, is_dry: bool) -> list[str]:
    new, known = answer["things"], answer["known"]
    lines = [
        _("Nothing is kept yet. The same without --dry-run keeps it.")
        if is_dry
        else gettext_plural(
            len(new),
            "One thing is written down. Nobody else sees it.",
            "{number} things are written down. Nobody else sees them.",
        )
    ]
    for one in new:
        said = ", ".join(filter(None, (name_of(one), much_of(one))))
        lines.append(f"  {said}" if is_dry else f"  {formatting.short(one['id'])}  {said}")
    if answer["signature"]:
        lines.append(click.style(answer["signature"], bold=answer["is_broken"]))
    if known:
        lines.append(
            gettext_plural(len(known), "One was here already.", "{number} were here already.")
        )
    lines += [
        _("Left out, event {line}: {reason}", line=one["line"], reason=clean(one["reason"]))
        for one in answer["refused"]
    ]
    if not new:
        return lines[1:]
    if is_dry:
        return lines
    return [*lines, _("Take that back: {command}", command=session.line("thing import --undo"))]


# `thing label`: create a QR label for an item and choose the details that scanning it reveals.

_PARTS: Final = ("name", "best-before", "repairs", "recalls", "battery", "give-back", "offer")
"""Details that a label can reveal. The API uses the same names with underscores for dashes."""
_NOTHING: Final = "nothing"


@command(
    "label",
    "passby thing label bike --save bike.png",
    "passby thing label bike --show name,repairs --found 'Please ring at number 12'",
    "passby thing label bike --host ada.example",
)
@click.argument("thing", nargs=-1, required=True)
@click.option(
    "--save",
    "picture",
    type=FILE,
    metavar="FILE",
    help="Write the QR code as a picture: FILE ends in .svg or .png.",
)
@click.option(
    "--show",
    "parts",
    metavar="WHAT",
    help=f"What others see who scan it: {', '.join(_PARTS)}; or {_NOTHING}.",
)
@click.option("--found", metavar="TEXT", help="What somebody reads who has found it.")
@click.option("--host", metavar="ADDRESS", help="By which address others open your node.")
def thing_label(
    session: Session,
    *,
    thing: tuple[str, ...],
    picture: Path | None,
    parts: str | None,
    found: str | None,
    host: str | None,
) -> None:
    """Make a QR code to stick on a thing. It leads to the page of that thing.

    A phone that you have let in comes to all that you have written down. Others see nothing, unless
    you say what they may see.
    """
    check_picture(picture, session.line("thing label bike --save bike.svg"))
    shown = _chosen(parts)
    identity = which(session, "owned", thing)
    made = session.get(f"/v1/things/{identity}/label", host=host)
    if shown is not None or found is not None:
        now = list(made["shown"]) if shown is None else shown
        notes: dict[str, Any] = {"scan_shows": now}
        if found is not None:
            notes |= {"give_back": found, "scan_shows": [*now, *_missing(now)]}
        session.post(f"/v1/things/{identity}/note", {"notes": notes})
        made["shown"] = notes["scan_shows"]
    link = clean(made["link"])
    if picture is not None:
        save_qr(link, picture)
    session.out(made, lambda: [link, *_where(session, made)])
    if picture is not None:
        session.note(_("  The QR code is in {picture}.", picture=picture))
    elif sys.stdout.isatty() and not session.as_json:
        import segno

        segno.make(link, error="m").terminal(compact=True)


def _missing(shown: list[str]) -> list[str]:
    """Return `["give_back"]` unless it is in `shown`. A finder needs it to see the message."""
    return [] if "give_back" in shown else ["give_back"]


def _chosen(typed: str | None) -> list[str] | None:
    """Parse the `--show` option into API names, or return None if the option was not given."""
    if typed is None:
        return None
    named = [part.strip().casefold().replace(" ", "-") for part in typed.split(",")]
    chosen = [part for part in named if part and part != _NOTHING]
    if wrong := [part for part in chosen if part not in _PARTS]:
        raise UsageError(
            _("Others cannot be shown “{what}”.", what=wrong[0][:40]),
            _("There are: {names}", names=", ".join((*_PARTS, _NOTHING))),
        )
    return [part.replace("-", "_") for part in dict.fromkeys(chosen)]


def _where(session: Session, made: dict[str, Any]) -> list[str]:
    """Return lines that explain where a label's link works and which details others see."""
    where = (
        _("It works for phones in your home network, while your node runs at this address.")
        if made["at_home"]
        else _("It works wherever this address leads to your node.")
    )
    if not made["shown"]:
        more = session.line(f"thing label {made['id'][:8]} --show name,recalls")
        return [where, _("Others who scan it see nothing. Change that: {command}", command=more)]
    parts = ", ".join(part.replace("_", "-") for part in made["shown"])
    return [where, _("Others who scan it see: {parts}.", parts=parts)]
