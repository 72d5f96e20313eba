"""policy.txt, which names the witnesses a trade needs: read again whenever it changes."""

from __future__ import annotations

from pathlib import Path

from passby.ledger.limits import POLICY_MAX
from passby.ledger.witness_policy import NO_POLICY, Policy, parse_policy
from passby.protocol.errors import ConfigError
from passby.protocol.i18n import gettext as _
from passby.protocol.text_encoding import in_utf_8


class PolicyFile:
    """The policy in a file; without the file no witness is needed."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._seen: tuple[int, int, int] | None = None
        self._policy = NO_POLICY

    def __call__(self) -> Policy:
        """Return the policy that the file holds now.

        Raises:
            ConfigError: it cannot be read, or a line of it is wrong. Trades then wait: none goes on
                by the policy of before.
        """
        try:
            found = self._path.stat()
            seen = (found.st_mtime_ns, found.st_size, found.st_ino)
            if seen != self._seen:
                self._policy = parse_policy(read_policy(self._path))
                self._seen = seen
        except FileNotFoundError as error:
            if self._path.is_symlink():  # to a disk that is not there now
                raise _unreadable(self._path, error) from error
            self._policy, self._seen = NO_POLICY, None
        except OSError as error:
            raise _unreadable(self._path, error) from error
        return self._policy


def read_policy(path: Path) -> bytes:
    """Return the text of a policy file as C2SP has it, whatever an editor made of it.

    It is in UTF-8, and a single character ends its lines. Of a file that is too long, more than is
    valid comes.

    Raises:
        FileNotFoundError: it is not there.
    """
    try:
        with path.open("rb") as file:
            data = file.read(2 * POLICY_MAX + 4)  # as UTF-16 it takes twice as much
    except FileNotFoundError:
        raise
    except OSError as error:
        raise _unreadable(path, error) from error
    return in_utf_8(data).replace(b"\r\n", b"\n").replace(b"\r", b"\n")


def _unreadable(path: Path, error: OSError) -> ConfigError:
    return ConfigError(
        _("{path} cannot be read: {why}.", path=path, why=error.strerror),
        "See that it belongs to you.",
    )
