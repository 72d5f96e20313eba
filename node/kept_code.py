"""Code that a running node may still need, kept where no update takes it away.

Modules, templates and tables are read when they are first asked for. By then an update may have
replaced or removed them, and what is new does not fit what runs. So a node keeps a folder of links
to the files it began with, which take no room; copies where the disk allows no links. From then on
it reads there, and so do the processes that it starts. Nodes with the same code share the folder;
whoever makes another removes those that nobody uses.
"""

from __future__ import annotations

import fcntl
import hashlib
import importlib
import logging
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import suppress
from importlib.metadata import distribution
from importlib.util import find_spec
from pathlib import Path
from typing import Any, Final

from passby.node.version import own_version

log = logging.getLogger(__name__)
KEPT: Final = (
    *("passby", "PIL", "anyio", "cryptography", "h11", "http_ece", "httpcore", "ifaddr"),
    *("iso4217", "jeepney", "jinja2", "markupsafe", "msgspec", "paho", "py_vapid"),
    *("segno", "starlette", "stdnum", "zxingcpp"),
    *("h2", "hpack", "hypercorn", "hyperframe", "libp2p", "multiaddr", "priority", "wsproto"),
)
"""passby, and the libraries of which a node does not load all when it starts. numpy is left out:
it is larger than all these, and only learning needs more of it, once a day. So is what reads keys
of other kinds than those of passby's nodes."""
_COMPILED: Final = "__pycache__"


class KeptCode:
    """The code of this process.

    Args:
        below: where the folders of all versions are.
    """

    def __init__(self, below: Path) -> None:
        self._below = below
        self._began_with = sources()
        self._version = _version(self._began_with)
        self._in_use: int | None = None

    @property
    def folder(self) -> Path:
        return self._below / self._version

    def keep(self) -> None:
        """Have the folder. Most times it is there already; else it takes a moment.

        Raises:
            OSError: the disk is full or failing.
        """
        self._below.mkdir(mode=0o700, parents=True, exist_ok=True)
        if not self.folder.exists():
            new = self.folder.with_name(f"{self._version}.{os.getpid()}")
            new.mkdir()
            self._use(new)
            for name, source in self._began_with.items():
                if source.is_dir():
                    shutil.copytree(source, new / name, copy_function=_link)
                else:
                    _link(str(source), str(new / name))
            with suppress(OSError):  # another node was faster; its folder is the same
                new.rename(self.folder)
        self._use(self.folder)
        for other in self._below.iterdir():
            if other != self.folder and not _is_used(other):
                shutil.rmtree(other, ignore_errors=True)

    def _use(self, folder: Path) -> None:
        """Keep others from removing a folder, for as long as this process runs."""
        if self._in_use is not None:
            os.close(self._in_use)
        self._in_use = os.open(folder, os.O_RDONLY)
        fcntl.flock(self._in_use, fcntl.LOCK_SH)

    def read_there(self) -> None:
        """Load from the folder what this process has not loaded yet."""
        for module in list(sys.modules.values()):
            spec = getattr(module, "__spec__", None)
            places = getattr(spec, "submodule_search_locations", None) or []
            if spec is None or not any(self._moved(place) for place in places):
                continue
            places[:] = [self._moved(place) or place for place in places]
            # Tables beside the modules are found by it.
            spec.loader.path = f"{places[0]}/__init__.py"
        for name, module in list(sys.modules.items()):
            if name.startswith("passby."):
                self._move_constants(vars(module))
        sys.path.insert(0, str(self.folder))
        importlib.invalidate_caches()

    def _moved(self, path: str) -> str | None:
        """Return where a path of the code is in the folder; None for any other path."""
        for name, source in self._began_with.items():
            if f"{path}/".startswith(f"{source}/"):
                return f"{self.folder}/{name}{path[len(str(source)) :]}"
        return None

    def _move_constants(self, named: dict[str, Any]) -> None:
        """Have the constants of a module that name folders or files of the code name those here."""
        for name, value in list(named.items()):
            if isinstance(value, str | Path) and not name.startswith("__"):
                moved = self._moved(str(value))
                if moved is not None:
                    named[name] = type(value)(moved)

    def is_outdated(self) -> bool:
        """Tell whether an update has changed what lies where this process began."""
        return _version(self._began_with) != self._version


_own: list[KeptCode] = []
"""That of this process, once it is at rest."""


def keep(below: Path) -> None:
    """Have what this process may still need kept below a folder, and read it there.

    Raises:
        OSError: the disk is full or failing.
    """
    if not _own:
        own_version()  # after an update, git tells another
        code = KeptCode(below)
        _own.append(code)
        code.keep()
        code.read_there()
        log.info("updates may come: the code of this node is kept in %s", code.folder)


def is_outdated() -> bool:
    """Tell whether an update has changed passby since this process began."""
    return any(code.is_outdated() for code in _own)


def can_begin_anew() -> bool:
    """Tell whether a new process would run other code than this one, and does begin."""
    if not is_outdated():
        return False
    asked = [sys.executable, "-P", "-m", "passby.node.cli", "version"]
    return subprocess.run(asked, check=False, capture_output=True).returncode == 0  # noqa: S603 - ours


def environment() -> dict[str, str]:
    """Return the environment for a process of passby's own, which is to run the same code."""
    paths = [*(str(code.folder) for code in _own), os.environ.get("PYTHONPATH", "")]
    return {**os.environ, "PYTHONPATH": os.pathsep.join(filter(None, paths))}


def sources() -> dict[str, Path]:
    """Return where the code lies that a process loads: name in the folder -> path."""
    found: dict[str, Path] = {}
    own = distribution("passby")  # it tells the version
    for file in own.files or ():
        if file.name == "METADATA":
            found[file.parent.name] = Path(str(own.locate_file(file))).parent
    for name in KEPT:
        spec = find_spec(name)
        if spec is None or spec.origin is None:
            continue
        whole = Path(spec.origin)
        if spec.submodule_search_locations is None:
            found[whole.name] = whole
            continue
        found[name] = whole.parent
        # What a wheel brings beside its package is found from there.
        beside = whole.parent.parent / "pillow.libs"
        if name == "PIL" and beside.exists():
            found[beside.name] = beside
    return found


def _version(sources: dict[str, Path]) -> str:
    """Return what tells this code from any other: size and time of each file."""
    found = hashlib.sha256(sys.version.encode())
    for name, source in sources.items():
        for about in _files(str(source)):
            found.update(f"{name}{about}".encode())
    return found.hexdigest()[:16]


def _files(path: str, below: str = "") -> Iterator[str]:
    if not os.path.isdir(path):  # noqa: PTH112  # three thousand files: a Path each takes longer
        with suppress(OSError):
            about = os.stat(path)  # noqa: PTH116
            yield f"{below} {about.st_size} {about.st_mtime_ns}\n"
        return
    for one in sorted(os.listdir(path)):  # noqa: PTH208
        if one != _COMPILED:
            yield from _files(f"{path}/{one}", f"{below}/{one}")


def _link(source: str, target: str) -> None:
    try:
        os.link(source, target)
    except OSError:  # another disk, or another user's file
        shutil.copy2(source, target)


def _is_used(folder: Path) -> bool:
    handle = os.open(folder, os.O_RDONLY)
    try:
        fcntl.flock(handle, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError:
        return True
    finally:
        os.close(handle)
    return False
