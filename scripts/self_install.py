"""Install passby for the current user and start it: `python3 passby_VERSION_SYSTEM_MACHINE.pyz`.

This script is the `__main__.py` of that archive. The archive also contains a directory for each
library, a list of those directories and an installation notice for each Python version ("3.12"),
the man pages, and a file "about" with the version, system, machine and the pattern of files not to
compile.

It installs the program in ~/.local/lib/passby, the command as ~/.local/bin/passby and the man pages
in ~/.local/share/man, and nothing else. Arguments are passed on to passby. The script also runs on
Python 3.9, which macOS ships, so that it can report which version it needs.
"""

from __future__ import annotations

import os
import platform
import shlex
import shutil
import subprocess
import sys
import venv
import zipfile
from pathlib import Path

OLDEST = {"linux": ("glibc", (2, 28)), "darwin": ("macOS", (14,))}


def refuse_other_systems(system: str, machine: str) -> None:
    """Exit with a message if this archive cannot run on the current system."""
    if (sys.platform, platform.machine()) != (system, machine) or sys.maxsize < 2**32:
        sys.exit(f"This file is for {system} on {machine} with 64 bits. Take the one for yours.")
    name, oldest = OLDEST[system]
    current = platform.mac_ver()[0] if system == "darwin" else platform.libc_ver()[1]
    if tuple(int(part) for part in current.split(".") if part.isdigit()) < oldest:
        sys.exit(f"passby needs {name} {'.'.join(map(str, oldest))} or newer.")


def install(packed: zipfile.ZipFile, python: str, home: Path, not_compiled: str) -> None:
    """Build a virtual environment next to `home`, and move it into place once it is complete."""
    new, old = home.with_name("passby.new"), home.with_name("passby.old")
    for leftover in (new, old):
        shutil.rmtree(leftover, ignore_errors=True)
    venv.create(new, symlinks=True)
    packages = new / f"lib/python{python}/site-packages"
    folders = packed.read(python).decode().split()
    for name in packed.namelist():
        folder, _, relative_path = name.partition("/")
        if folder in folders:
            (packages / relative_path).parent.mkdir(parents=True, exist_ok=True)
            (packages / relative_path).write_bytes(packed.read(name))
    command = [sys.executable, "-I", "-m", "compileall", "-qq", "-j", "0", "-x", not_compiled, "."]
    subprocess.run(command, cwd=packages, check=False)  # noqa: S603 - trusted arguments
    if home.exists():
        home.rename(old)
    new.rename(home)
    shutil.rmtree(old, ignore_errors=True)


def install_man_pages(packed: zipfile.ZipFile, folder: Path) -> None:
    """Write the man pages to `folder`. A failure is reported, but passby works without them."""
    try:
        folder.mkdir(parents=True, exist_ok=True)
        for name in packed.namelist():
            if name.startswith("man/"):
                (folder / Path(name).name).write_bytes(packed.read(name))
    except OSError as error:
        print(f"The man pages could not be installed: {error}", file=sys.stderr)


def main() -> None:
    """Install passby if this version is not installed yet, then replace this process with it."""
    archive = zipfile.ZipFile(sys.argv[0])
    version, system, machine, not_compiled = archive.read("about").decode().split("\n")
    refuse_other_systems(system, machine)
    python = f"{sys.version_info[0]}.{sys.version_info[1]}"
    pythons = [name for name in archive.namelist() if name.startswith("3.")]
    if python not in pythons:
        sys.exit(f"This is Python {python}. Run this file with one of {', '.join(pythons)}.")
    install_dir, command = Path.home() / ".local/lib/passby", Path.home() / ".local/bin/passby"
    argv = [str(install_dir / "bin/python3"), "-P", "-m", "passby.node.cli"]
    dist_info = install_dir / f"lib/python{python}/site-packages/passby-{version}.dist-info"
    try:
        if not (dist_info.exists() and Path(argv[0]).exists()):
            print(f"Installing passby {version} in {install_dir} ...", file=sys.stderr, flush=True)
            install(archive, python, install_dir, not_compiled)
            install_man_pages(archive, Path.home() / ".local/share/man/man1")
            sys.stderr.write(archive.read(f"remark-{python}").decode())
            print(f"From now on, type: {command}", file=sys.stderr, flush=True)
        command.parent.mkdir(parents=True, exist_ok=True)
        command.unlink(missing_ok=True)  # it may be a symlink to another program's file
        command.write_text(f'#!/bin/sh\nexec {shlex.join(argv)} "$@"\n')
        command.chmod(0o755)
    except OSError as error:
        sys.exit(f"passby could not be installed: {error}")
    # runs the program just installed
    os.execv(argv[0], [*argv, *(sys.argv[1:] or ["start"])])  # noqa: S606


if __name__ == "__main__":
    main()
