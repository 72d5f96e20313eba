"""Click parameter types and error messages for file arguments, and the `--photo` option."""

from __future__ import annotations

from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Final

import click

from passby.protocol.errors import Exit, LocalError
from passby.protocol.i18n import gettext as _
from passby.protocol.os_errors import os_reason

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

    from passby.node.cli.framework import Session

FILE: Final = click.Path(path_type=Path, dir_okay=False)
"""Click type for a file path that need not exist, such as an output file."""
EXISTING_FILE: Final = click.Path(path_type=Path, exists=True, dir_okay=False)
FOLDER: Final = click.Path(path_type=Path, file_okay=False)


def file_typed(words: Sequence[str]) -> str | None:
    """Return `words` joined into a file path, or None if they do not look like a path.

    Several words count as a path only if that file exists. A single word also counts if it contains
    a slash or has a file extension.
    """
    joined = " ".join(words)
    if not joined or Path(joined).expanduser().is_file():
        return joined or None
    looks_like_path = len(words) == 1 and ("/" in joined or bool(Path(joined).suffix))
    return joined if looks_like_path else None


@contextmanager
def writing(path: Path, exit_code: Exit = Exit.IO) -> Iterator[None]:
    """Convert an `OSError` in the `with` block into a `LocalError` about writing `path`."""
    try:
        yield
    except OSError as error:
        raise LocalError(
            _("Could not write {path}: {why}.", path=path, why=os_reason(error)),
            "Choose a different path.",
            exit_code,
        ) from error


def unreadable(path: Path, error: OSError | UnicodeDecodeError) -> LocalError:
    """Return the user-facing `LocalError` for a file that could not be read or decoded."""
    reason = os_reason(error) if isinstance(error, OSError) else _("it is not a text file")
    return LocalError(
        _("Could not read {path}: {reason}.", path=path, reason=reason),
        "Check the file name.",
        Exit.IO,
    )


# Photos to attach to an offer.


photo_option: Final = click.option(
    "--photo",
    multiple=True,
    type=EXISTING_FILE,
    metavar="FILE",
    help="Add a photo (up to four). Location, time and camera details are removed.",
)


def taken_photos(session: Session, files: Iterable[Path]) -> list[str]:
    """Upload photo files to the node and return the values for a listing's `pictures` field.

    Raises:
        LocalError: a file cannot be read, or the node rejects it.
    """
    pictures = []
    for file in files:
        try:
            photo = file.read_bytes()
        except OSError as error:
            raise unreadable(file, error) from error
        pictures.append(session.client.call("POST", "/v1/pictures", body=photo)["picture"])
    return pictures
