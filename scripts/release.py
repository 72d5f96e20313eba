"""Build release packages that can be installed without a compiler.

    python scripts/release.py [FOLDER]          all packages and SHA256SUMS, by default in dist/
    python scripts/release.py --here [FOLDER]   only the Debian package for this machine

This builds a Debian package for each architecture and each Python version in `DISTROS`, and a
self-installing archive (`self_install.py`) for other Linux systems and for macOS. Packages are
assembled from wheels at the versions in constraints.txt, so any machine can build all of them. If a
dependency has no wheel for a system, the script reports it and still exits with 0. Run the script
on that system to compile the missing wheels.
"""

from __future__ import annotations

import argparse
import functools
import gzip
import hashlib
import os
import platform
import re
import shutil
import subprocess
import sys
import tempfile
import textwrap
import zipfile
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Final, NamedTuple

from dependencies import CONSTRAINTS, OPTIONAL, ROOT, WAL_FAULT, groups, pip, unavailable_pin
from packaging import tags
from packaging.utils import parse_wheel_filename

from passby.node.cli.completion import completion_script

WHEELS: Final = ROOT / "build" / "wheels"
"""The directory in which downloaded and compiled wheels are cached between runs."""
DISTROS: Final = {11: "debian12", 12: "ubuntu24.04", 13: "debian13", 14: "ubuntu26.04"}
"""The target distributions, keyed by their Python minor version.

64-bit Raspberry Pi OS counts as Debian.
"""
ARCHITECTURES: Final = {"x86_64": "amd64", "aarch64": "arm64"}
SYSTEMS: Final = (
    ("linux", "x86_64"),
    ("linux", "aarch64"),
    ("darwin", "arm64"),
    ("darwin", "x86_64"),
)
GLIBC_MINOR: Final = 28
MACOS: Final = (14, 0)
"""The oldest supported macOS version. This and `GLIBC_MINOR` must match `self_install.py`."""

NOT_PACKED: Final = re.compile(
    r"(docs|examples|interop|newsfragments|stubs|[^/]*-stubs|[^/]*\.data)/"
    r"|(numpy|trio|psutil)/(.*/)?_?tests/|numpy/(f2py|distutils|_core/include|.*/lib)/"
    r"|Crypto/SelfTest/|netaddr/eui/.*\.(txt|idx)$|.*\.(pyi|pxd|pyx|c|h|a)$"
)
"""Matches wheel contents to leave out: development files and netaddr's MAC vendor database."""
WITH_SYMBOLS: Final = ("cryptography", "msgpack", "pycryptodome", "pynacl", "pysqlite3")
"""The wheels that contain megabytes of debug symbols, which are stripped."""
NOT_COMPILED: Final = (
    "/(aioquic|Crypto|dateutil|dns|httpx|OpenSSL|packaging|requests|rich|urllib3|stdnum/..)/"
    "|/libp2p/(bitswap|discovery|kad_dht|peer/persistent|security/tls|transport/web)"
    "|/numpy/(polynomial|testing)/|/passby/node/lab/(bench|simulate)/"
)
"""Matches the paths of rarely imported modules, for which no bytecode is precompiled."""


class Target(NamedTuple):
    """A platform to build for: operating system, CPU architecture and Python minor version."""

    system: str
    machine: str
    minor: int

    def platforms(self) -> list[str]:
        """Return the wheel platform tags that this target supports, most preferred first."""
        if self.system == "darwin":
            supported = list(tags.mac_platforms(MACOS, self.machine))
        else:
            manylinux = [f"manylinux_2_{minor}" for minor in range(GLIBC_MINOR, 4, -1)]
            supported = [f"{prefix}_{self.machine}" for prefix in (*manylinux, "manylinux2014")]
        # Wheels compiled on this machine carry its own platform tags.
        return [*supported, *tags.platform_tags()] if self == HERE else supported

    def needs(self) -> set[str]:
        """Return the names of the packages that passby uses on this target."""
        pins = groups(self.system)
        return {*pins["runtime"], *pins["optional"]}

    def wheels(self) -> dict[str, Path | None]:
        """Map each dependency to its best cached wheel for this target, or to None."""
        python, platforms = (3, self.minor), self.platforms()
        supported_tags = [
            *tags.cpython_tags(python, [f"cp3{self.minor}"], platforms),
            *tags.compatible_tags(python, f"cp3{self.minor}", platforms),
        ]
        available = {
            (name, str(version), tag): path
            for path in WHEELS.glob("*.whl")
            for name, version, _, wheel_tags in [parse_wheel_filename(path.name)]
            for tag in wheel_tags
        }
        pins = pinned()
        return {
            name: next(
                filter(None, (available.get((name, pins[name], tag)) for tag in supported_tags)),
                None,
            )
            for name in sorted(self.needs())
        }


HERE: Final = Target(sys.platform, platform.machine(), sys.version_info.minor)


def pinned() -> dict[str, str]:
    """Return the version of each package that is pinned in constraints.txt."""
    return {name: pin for group in groups("linux").values() for name, pin in group.items()}


# --- Wheels ------------------------------------------------------------------------------


def _build(folder: Path, *requirements: str | Path) -> None:
    """Download or compile wheels for this machine into `folder`."""
    options = ("--no-deps", "--ignore-requires-python", "--build-constraint", CONSTRAINTS)
    result = pip("wheel", *options, "-w", folder, *requirements)
    if result.returncode:
        sys.exit(f"release: pip failed:\n{result.stderr}")


def _missing_pins(target: Target) -> list[str]:
    return [f"{name}=={pinned()[name]}" for name, path in target.wheels().items() if path is None]


def fetch(target: Target) -> list[str]:
    """Download a target's missing wheels, and return the packages for which no wheel exists."""
    options = ["--python-version", f"3.{target.minor}", "--only-binary", ":all:", "-d", WHEELS]
    options += [f"--platform={platform_tag}" for platform_tag in target.platforms()]
    missing = _missing_pins(target)
    while missing and (result := pip("download", "--no-deps", *options, *missing)).returncode:
        unavailable = unavailable_pin(result.stderr)
        if unavailable is None:
            sys.exit(f"release: pip failed:\n{result.stderr}")
        missing.remove(unavailable)
    return [name for name, path in target.wheels().items() if path is None]


def unpacked(wheel: Path, scratch: Path) -> Path:
    """Extract the needed files of a wheel under `scratch`, and return their directory."""
    folder = scratch / wheel.stem
    if not folder.exists():
        with zipfile.ZipFile(wheel) as archive:
            is_own = wheel.name.startswith("passby-")
            names = [name for name in archive.namelist() if is_own or not NOT_PACKED.match(name)]
            archive.extractall(folder, names)
        strip = shutil.which("llvm-strip") or shutil.which("strip")
        if strip and wheel.name.lower().startswith(WITH_SYMBOLS) and "linux" in wheel.name:
            # The binutils `strip` rejects files for other architectures, which stay unstripped.
            command = [strip, "--strip-unneeded", *folder.rglob("*.so")]
            # trusted arguments
            subprocess.run(command, check=False, capture_output=True)  # noqa: S603
    return folder


# --- Packages ----------------------------------------------------------------------------

_PREFIX: Final = "/usr/lib/passby"
_CONTROL: Final = """\
Package: passby
Version: {version}
Architecture: {architecture}
Maintainer: The passby maintainers <passby@localhost>
Installed-Size: {kib}
Depends: python3 (>= 3.{minor}), python3 (<< 3.{later}), libstdc++6, tzdata
Recommends: ca-certificates, xdg-utils
Section: net
Priority: optional
Description: buy, sell, lend and give in your neighbourhood, with nobody in the middle
 Everyone runs a node. Type "passby start", or choose passby in the menu: it
 opens in the browser.
{remark}"""
_SCRIPTS: Final = {
    "usr/bin/passby": f'exec {_PREFIX}/bin/python3 -P -m passby.node.cli "$@"',
    # Precompile, because users cannot write bytecode there and would recompile at every start.
    "DEBIAN/postinst": f"{_PREFIX}/bin/python3 -I -m compileall -qq -j 0 -x '{NOT_COMPILED}'"
    f" {_PREFIX}/lib || true",
    "DEBIAN/prerm": f"find {_PREFIX} -name __pycache__ -type d -prune -exec rm -rf {{}} +",
}
_COMPLETIONS: Final = {
    "usr/share/bash-completion/completions/passby": "bash",
    "usr/share/zsh/vendor-completions/_passby": "zsh",
    "usr/share/fish/vendor_completions.d/passby.fish": "fish",
}
"""Where Debian's shells look for a completion script, and the shell."""


@functools.cache
def _man_pages() -> dict[str, bytes]:
    """Return the content of each man page, by file name."""
    with tempfile.TemporaryDirectory() as folder:
        command = [sys.executable, str(ROOT / "scripts/command_reference.py"), "--man", folder]
        # trusted arguments
        subprocess.run(command, check=True, stdout=subprocess.DEVNULL)  # noqa: S603
        return {page.name: page.read_bytes() for page in sorted(Path(folder).iterdir())}


def remark(parts: Iterable[Path]) -> str:
    """Return the warning to show when these unpacked wheels are installed, or "" if none."""
    return "" if any(part.name.startswith("pysqlite3-") for part in parts) else f"{WAL_FAULT}\n"


def debian_package(target: Target, parts: list[Path], version: str, out: Path) -> Path:
    """Build a .deb that installs unpacked wheels as a virtual environment of the system Python."""
    architecture = ARCHITECTURES[target.machine]
    path = out / f"passby_{version}_{DISTROS[target.minor]}_{architecture}.deb"
    with tempfile.TemporaryDirectory() as scratch:
        root = Path(scratch) / "root"
        install_dir = root / _PREFIX[1:]
        for part in parts:
            packages = install_dir / f"lib/python3.{target.minor}/site-packages"
            shutil.copytree(part, packages, dirs_exist_ok=True, copy_function=os.link)
        (install_dir / "bin").mkdir()
        (install_dir / "bin/python3").symlink_to("/usr/bin/python3")
        texts = {
            f"{_PREFIX[1:]}/pyvenv.cfg": "home = /usr/bin\ninclude-system-site-packages = false\n",
            "usr/share/applications/passby.desktop": _read("scripts/passby.desktop"),
            "usr/share/doc/passby/CHANGELOG.md": _read("CHANGELOG.md"),
            "usr/share/doc/passby/copyright": _read("LICENSE") + _read("NOTICE"),
            "usr/share/icons/hicolor/scalable/apps/passby.svg": _read(
                "node/web/static/art/mark.svg"
            ),
            "DEBIAN/control": _CONTROL.format(
                version=version,
                architecture=architecture,
                kib=sum(file.lstat().st_size for file in install_dir.rglob("*")) // 1024,
                minor=target.minor,
                later=target.minor + 1,
                remark=textwrap.indent(remark(parts), " "),
            ),
            **{name: completion_script(shell) for name, shell in _COMPLETIONS.items()},
            **{name: f"#!/bin/sh\n{line}\n" for name, line in _SCRIPTS.items()},
        }
        for name, text in texts.items():
            (root / name).parent.mkdir(parents=True, exist_ok=True)
            (root / name).write_text(text, encoding="utf-8")
            (root / name).chmod(0o755 if name in _SCRIPTS else 0o644)
        man_dir = root / "usr/share/man/man1"
        man_dir.mkdir(parents=True)
        for name, page in _man_pages().items():
            (man_dir / f"{name}.gz").write_bytes(gzip.compress(page, mtime=0))
        command = ["dpkg-deb", "--root-owner-group", "-Zzstd", "--build", root, path]
        # trusted arguments
        subprocess.run(command, check=True, stdout=subprocess.DEVNULL)  # noqa: S603
    return path


def _read(name: str) -> str:
    return (ROOT / name).read_text(encoding="utf-8")


def self_installing(parts: dict[Target, list[Path]], version: str, out: Path) -> Path:
    """Build one self-installing .pyz for all Python versions of a system and architecture.

    `self_install.py` describes its layout.
    """
    system, machine, _ = next(iter(parts))
    path = out / f"passby_{version}_{system.replace('darwin', 'macos')}_{machine}.pyz"
    with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED) as archive:
        archive.write(ROOT / "scripts/self_install.py", "__main__.py")
        archive.writestr("about", f"{version}\n{system}\n{machine}\n{NOT_COMPILED}")
        for name, page in _man_pages().items():
            archive.writestr(f"man/{name}", page)
        for target, folders in parts.items():
            archive.writestr(f"3.{target.minor}", "\n".join(folder.name for folder in folders))
            archive.writestr(f"remark-3.{target.minor}", remark(folders))
        for folder in sorted({folder for folders in parts.values() for folder in folders}):
            for file in sorted(filter(Path.is_file, folder.rglob("*"))):
                archive.write(file, file.relative_to(folder.parent))
    return path


def packages(out: Path, *, only_here: bool) -> Iterator[Path]:
    """Build the packages and yield each one's path. Print which are skipped, and why."""
    targets = (
        [HERE] if only_here else [Target(*system, minor) for system in SYSTEMS for minor in DISTROS]
    )
    has_dpkg = shutil.which("dpkg-deb") is not None
    if not has_dpkg:
        print("not built: Debian packages need dpkg-deb")
    # This also builds wheels for source-only dependencies. Pure Python wheels serve all targets.
    if missing := [package for package in fetch(HERE) if package not in OPTIONAL]:
        _build(WHEELS, *(f"{name}=={pinned()[name]}" for name in missing))
    with tempfile.TemporaryDirectory() as name:
        scratch = Path(name)
        shutil.rmtree(ROOT / "build/lib", ignore_errors=True)  # stale files would be packaged too
        _build(scratch, ROOT)
        (passby_wheel,) = scratch.glob("*.whl")
        version = str(parse_wheel_filename(passby_wheel.name)[1])
        ready: dict[tuple[str, str], dict[Target, list[Path]]] = {}
        for target in targets:
            label = f"{target.system} {target.machine} with Python 3.{target.minor}"
            missing = fetch(target)
            if required := ", ".join(package for package in missing if package not in OPTIONAL):
                print(f"not built: {label} must compile {required}; run `make release` there")
                continue
            for skipped in missing:
                print(f"{label} goes without {skipped}: {' '.join(OPTIONAL[skipped].split())}")
            wheels = (passby_wheel, *filter(None, target.wheels().values()))
            parts = [unpacked(wheel, scratch) for wheel in wheels]
            ready.setdefault(target[:2], {})[target] = parts
            if has_dpkg and target.machine in ARCHITECTURES and target.system == "linux":
                yield debian_package(target, parts, version, out)
        if not only_here:
            yield from (self_installing(parts, version, out) for parts in ready.values())


def main() -> None:
    """Parse the command line, build the packages and write SHA256SUMS."""
    parser = argparse.ArgumentParser(description="Build packages that need no compiler.")
    parser.add_argument("--here", action="store_true", help="only this machine's Debian package")
    parser.add_argument("folder", nargs="?", type=Path, default=ROOT / "dist")
    args = parser.parse_args()
    os.umask(0o022)  # packaged files must be readable by all users
    for folder in (WHEELS, args.folder):
        folder.mkdir(parents=True, exist_ok=True)
    path = None
    for path in packages(args.folder, only_here=args.here):
        print(f"{path}  {path.stat().st_size / 1e6:.0f} MB", flush=True)
    if path is None:
        sys.exit(1)
    built = sorted(args.folder.glob("passby_*"))  # include packages from earlier runs
    sums = (
        f"{hashlib.sha256(package.read_bytes()).hexdigest()}  {package.name}\n" for package in built
    )
    (args.folder / "SHA256SUMS").write_text("".join(sums))


if __name__ == "__main__":
    main()
