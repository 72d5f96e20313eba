"""Find the process that listens on a TCP port, for "port in use" errors.

The lookup reads /proc on Linux and runs `lsof` elsewhere. It never connects to the port. Unless we
are root, it can only see processes of the current user.
"""

from __future__ import annotations

import os
import socket
import struct
import subprocess
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Final, NamedTuple

from passby.node.home.data_directory import Home
from passby.node.home.shell_quoting import shell_path
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from collections.abc import Iterator

_PROC: Final = Path("/proc")
_TCP_LISTEN: Final = "0A"
"""The state of a listening socket in /proc/net/tcp."""
_WILDCARDS: Final = frozenset({"", "*", "0.0.0.0", "::"})  # noqa: S104 - compared, not bound
_LSOF_TIMEOUT_S: Final = 5
_PORT_MAX: Final = 65535
_PORTS_TRIED: Final = 100
"""How many following ports are probed for a free one to suggest."""


class _PortOwner(NamedTuple):
    pid: int
    name: str
    open_files: list[Path]

    @property
    def data_directory(self) -> Path | None:
        """The data directory whose daemon lock the process has open, if it is a passby node."""
        for path in self.open_files:
            home = Home(path.parent)
            with suppress(OSError):
                if path == home.lock_path and home.key_paths[0].exists():
                    return home.path
        return None


def explain_port_in_use(host: str, port: int, remedy: str) -> tuple[str, str]:
    """Return the message and the hint for a port that could not be bound because it is in use.

    Args:
        host: the IP address that we tried to bind.
        port: the TCP port.
        remedy: the command that selects another port.
    """
    owner = _find_owner(host, port)
    if owner is None:
        return (
            _("Port {port} is in use by another program, possibly a passby node.", port=port),
            _("Stop that program, or choose another port: `{remedy}`", remedy=remedy),
        )
    directory = owner.data_directory
    if directory is None:
        return (
            _(
                "Port {port} is in use by another program ({name}, process {pid}).",
                port=port,
                name=owner.name,
                pid=owner.pid,
            ),
            _("Stop that program, or choose another port: `{remedy}`", remedy=remedy),
        )
    return (
        _(
            "Port {port} is in use by another passby node (data directory {path}, process {pid}).",
            port=port,
            path=directory,
            pid=owner.pid,
        ),
        _(
            "Stop that node with `{stop}`, or choose another port: `{remedy}`",
            stop=f"passby down --home {shell_path(directory)}",
            remedy=remedy,
        ),
    )


def explain_listen_port_in_use(host: str, port: int) -> tuple[str, str]:
    """Like `explain_port_in_use`, for an address of the `listen` setting. Suggests a free port."""
    address = f"/{'ip6' if ':' in host else 'ip4'}/{host}/tcp/{_next_free_port(host, port)}"
    return explain_port_in_use(host, port, f"passby config set listen {address}")


def _next_free_port(host: str, port: int) -> int:
    """Return a free port above `port`, or 0, which lets the system choose."""
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    for candidate in range(port + 1, min(port + _PORTS_TRIED, _PORT_MAX) + 1):
        with suppress(OSError), socket.socket(family) as probe:
            probe.bind((host, candidate))
            return candidate
    return 0


def _find_owner(host: str, port: int) -> _PortOwner | None:
    search = _owners_from_proc if (_PROC / "net/tcp").exists() else _owners_from_lsof
    try:
        owners = [owner for owner in search(host, port) if owner.pid != os.getpid()]
    except (OSError, ValueError, subprocess.SubprocessError):
        return None
    # A node shares some listening sockets with its helper processes. Name the node itself.
    return min(owners, key=lambda owner: owner.data_directory is None, default=None)


def _overlaps(host: str, bound: str) -> bool:
    """Return whether a socket bound to `bound` can prevent binding `host` on the same port."""
    if bound in {"*", "::"}:  # may accept both address families
        return True
    same_family = (":" in host) == (":" in bound)
    return same_family and (host == bound or not _WILDCARDS.isdisjoint({host, bound}))


def _listening_sockets(host: str, port: int) -> Iterator[str]:
    """Yield the listening sockets that conflict with `host` and `port`.

    They are named as in the links of /proc/PID/fd.
    """
    for table, family in (("tcp", socket.AF_INET), ("tcp6", socket.AF_INET6)):
        with suppress(FileNotFoundError):  # no IPv6
            for line in (_PROC / "net" / table).read_text("ascii").splitlines()[1:]:
                fields = line.split()
                address_hex, port_hex = fields[1].split(":")
                if fields[3] != _TCP_LISTEN or int(port_hex, 16) != port:
                    continue
                # The kernel prints the address as 32-bit words in host byte order.
                words = struct.iter_unpack(">I", bytes.fromhex(address_hex))
                packed = b"".join(struct.pack("=I", word) for (word,) in words)
                if _overlaps(host, socket.inet_ntop(family, packed)):
                    yield f"socket:[{fields[9]}]"


def _owners_from_proc(host: str, port: int) -> Iterator[_PortOwner]:
    sockets = set(_listening_sockets(host, port))
    for process in _PROC.glob("[0-9]*"):
        with suppress(OSError):  # it has exited, or belongs to another user
            files = []
            for descriptor in (process / "fd").iterdir():
                with suppress(OSError):
                    files.append(descriptor.readlink())
            if not sockets.isdisjoint(map(str, files)):
                name = (process / "comm").read_text("utf-8", "replace").strip()
                yield _PortOwner(int(process.name), name, files)


def _owners_from_lsof(host: str, port: int) -> Iterator[_PortOwner]:
    pid, name = 0, ""
    for field, value in _lsof(f"-iTCP:{port}", "-sTCP:LISTEN"):
        if field == "p":
            pid = int(value)
        elif field == "c":
            name = value
        elif field == "n" and _overlaps(host, value.rpartition(":")[0].strip("[]")):
            files = [Path(path) for kind, path in _lsof("-p", str(pid)) if kind == "n"]
            yield _PortOwner(pid, name, files)


def _lsof(*selection: str) -> list[tuple[str, str]]:
    """Return lsof's output as (field, value) pairs: p is a process ID, c its name, n a file."""
    result = subprocess.run(  # noqa: S603 - fixed options and numbers
        ["lsof", "-nP", "-Fpcn", *selection],  # noqa: S607 - its location varies
        capture_output=True,
        check=False,
        stdin=subprocess.DEVNULL,
        timeout=_LSOF_TIMEOUT_S,
    )
    return [(line[:1], line[1:]) for line in os.fsdecode(result.stdout).splitlines()]
