"""Read a proof bundle from a file."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

from passby.node.cli import formatting
from passby.node.cli.file_arguments import unreadable
from passby.protocol.errors import Exit, LocalError, RemoteError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from passby.node.features.audit.proof_bundle import VerifiedBundle


def read_bundle(path: Path) -> VerifiedBundle:
    """Read and verify a proof bundle file, without using the network or a database.

    Raises:
        LocalError: the file is unreadable, damaged or not authentic.
    """
    from passby.node.features.audit.proof_bundle import check_bundle
    from passby.protocol.limits import BUNDLE_MAX

    try:
        with path.open("rb") as file:
            data = file.read(BUNDLE_MAX + 1)
    except OSError as error:
        raise unreadable(path, error) from error
    try:
        return check_bundle(data, formatting.now_ms())
    except RemoteError as error:
        # Exit code 2, which in an audit means corrupt data.
        raise LocalError(
            _("{path} is not a valid proof: {detail}.", path=path, detail=error.detail),
            "The file is damaged or has been modified. Ask for a new copy.",
            Exit.USAGE,
        ) from error
