"""Loads the witness policy from `policy.txt`, and reloads it whenever the file changes."""

from __future__ import annotations

from pathlib import Path

from passby.ledger.limits import POLICY_MAX
from passby.ledger.witness_policy import NO_POLICY, Policy, parse_policy
from passby.protocol.errors import ConfigError
from passby.protocol.i18n import gettext as _
from passby.protocol.os_errors import os_reason
from passby.protocol.utf8_conversion import in_utf_8


class PolicyFile:
    """A callable that returns the witness policy in a file. No file means no witnesses."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._fingerprint: tuple[int, int, int] | None = None
        self._policy = NO_POLICY

    def __call__(self) -> Policy:
        """Return the current policy, re-reading the file if it has changed.

        Raises:
            ConfigError: the file is unreadable or invalid. Trades then wait, rather than proceed
                under the previous policy.
        """
        try:
            stat = self._path.stat()
            fingerprint = (stat.st_mtime_ns, stat.st_size, stat.st_ino)
            if fingerprint != self._fingerprint:
                self._policy = parse_policy(read_policy(self._path))
                self._fingerprint = fingerprint
        except FileNotFoundError as error:
            if self._path.is_symlink():  # a dangling link, perhaps to an unmounted disk
                raise _unreadable(self._path, error) from error
            self._policy, self._fingerprint = NO_POLICY, None
        except OSError as error:
            raise _unreadable(self._path, error) from error
        return self._policy


def read_policy(path: Path) -> bytes:
    """Read a policy file and normalise it to the C2SP format: UTF-8 with LF line endings.

    An oversized file is truncated, but the result is still too long to pass as a valid policy.

    Raises:
        FileNotFoundError: the file does not exist.
        ConfigError: the file cannot be read.
    """
    try:
        with path.open("rb") as file:
            data = file.read(2 * POLICY_MAX + 4)  # UTF-16 takes twice as many bytes
    except FileNotFoundError:
        raise
    except OSError as error:
        raise _unreadable(path, error) from error
    return in_utf_8(data).replace(b"\r\n", b"\n").replace(b"\r", b"\n")


def _unreadable(path: Path, error: OSError) -> ConfigError:
    return ConfigError(
        _("{path} cannot be read: {why}.", path=path, why=os_reason(error)),
        "Check that you own the file.",
    )
