"""Executes the Dockerfile's steps in a clean root file system, without an engine.

debootstrap and this machine's Python 3.12 stand in for `FROM python:3.12-slim`. The Python must
come from pyenv or uv, because a distribution's own is spread over the system. Set BASE_PYTHON if
`python3.12` comes from elsewhere. This needs root and access to the package registries.

    python -m tests.container.image FOLDER    leaves the image in FOLDER/image
"""

from __future__ import annotations

import json
import re
import shlex
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from fnmatch import fnmatch
from pathlib import Path

from tests.environment import ORIGINAL

ROOT = Path(__file__).parents[2]
DEBIAN = "trixie"
"""The Debian release that the official Python images are based on."""
FOUND_THERE = (
    "ca-certificates,netbase,tzdata,libbz2-1.0,libexpat1,libffi8,liblzma5,libncursesw6,"
    "libreadline8t64,libsqlite3-0,libssl3t64,libuuid1,zlib1g"
)
"""The packages that those images add to minimal Debian, mostly for Python."""
TRUSTED = Path("/etc/ssl/certs/ca-certificates.crt")
INSIDE = """
mount -t proc proc "$0/proc"
mount --rbind /dev "$0/dev"
exec chroot "$0" "$@"
"""
"""A step runs in a mount namespace of its own, so that nothing is left mounted."""


@dataclass
class Image:
    """A root file system and the metadata that the Dockerfile gives it."""

    root: Path
    environment: dict[str, str] = field(default_factory=dict)
    folder: str = "/"
    user: str = "0:0"
    said: dict[str, str] = field(default_factory=dict)
    """The arguments of instructions that apply only at run time, such as CMD."""

    def command(self, name: str) -> list[str]:
        """Return the program of a CMD or HEALTHCHECK with its arguments."""
        words: list[str] = json.loads(self.said[name][self.said[name].index("[") :])
        return words

    def run(self, line: str) -> None:
        """Run a shell command as root inside the image, like a Dockerfile's RUN step."""
        passed = {name: value for name, value in ORIGINAL.items() if name.endswith("_proxy")}
        if "PIP_INDEX_URL" in ORIGINAL:
            passed["PIP_INDEX_URL"] = ORIGINAL["PIP_INDEX_URL"]
        # The registries may need this machine's resolver, proxy and certificates.
        shutil.copy("/etc/resolv.conf", self.root / "etc" / "resolv.conf")
        shutil.copy(TRUSTED, self.root / "run" / "trusted.crt")
        passed["PIP_CERT"] = "/run/trusted.crt"
        environment = [f"{name}={value}" for name, value in (self.environment | passed).items()]
        within = f"cd {shlex.quote(self.folder)} && {line}"
        step = ("env", "-i", *environment, "/bin/sh", "-c", within)
        _run("unshare", "--mount", "sh", "-ec", INSIDE, str(self.root), *step)
        (self.root / "run" / "trusted.crt").unlink()


def steps(text: str) -> Iterator[tuple[str, str]]:
    """Yield each instruction of a Dockerfile with the rest of its line."""
    lines = (line for line in text.splitlines() if not line.lstrip().startswith("#"))
    for line in re.sub(r"\\\n\s*", "", "\n".join(lines)).splitlines():
        if line.strip():
            name, _, rest = line.partition(" ")
            yield name, rest.strip()


def build(folder: Path, text: str) -> Image:
    """Run all steps of a Dockerfile, and return its last stage, built in `folder`/image.

    Raises:
        ValueError: the Dockerfile has an unsupported instruction.
        subprocess.CalledProcessError: a step failed.
    """
    stages: dict[str, Image] = {}
    image = Image(folder)
    for name, rest in steps(text):
        print(f"{name} {rest}", flush=True)
        match name:
            case "FROM":
                source, _, stage = rest.partition(" AS ")
                image = Image(folder / (stage or "image"), {"PATH": "/usr/local/bin:/usr/bin:/bin"})
                image.environment["PATH"] += ":/usr/local/sbin:/usr/sbin:/sbin"
                stages[stage] = image
                _copy(_base(folder, source), image.root)
            case "RUN":
                image.run(rest)
            case "COPY":
                _run_copy_step(stages, image, rest.split())
            case "ENV":
                for one in shlex.split(rest):
                    key, _, value = one.partition("=")
                    path = image.environment["PATH"]
                    image.environment[key] = value.replace("$PATH", path)
            case "WORKDIR":
                image.folder = rest
                (image.root / rest.lstrip("/")).mkdir(parents=True, exist_ok=True)
            case "USER":
                image.user = rest
            case "VOLUME" | "EXPOSE" | "STOPSIGNAL" | "HEALTHCHECK" | "CMD":
                image.said[name] = rest
            case _:
                raise ValueError(f"{name} is not known here")
    return image


def _run(*words: str) -> None:
    subprocess.run(words, check=True)


def _copy(source: Path, target: Path) -> None:
    _run("cp", "-a", "--reflink=auto", str(source), str(target))


def _run_copy_step(stages: dict[str, Image], image: Image, words: list[str]) -> None:
    """Run COPY, from another stage or from this checkout with .dockerignore applied."""
    if words[0].startswith("--from="):
        source = stages[words[0].removeprefix("--from=")].root / words[1].lstrip("/")
        _copy(source, image.root / words[2].lstrip("/"))
        return
    if words != [".", "."]:
        raise ValueError(f"COPY {words} is not known here")
    is_left_out = dockerignore_filter((ROOT / ".dockerignore").read_text("utf-8"))
    for path in files(ROOT):
        name = path.relative_to(ROOT).as_posix()
        if not is_left_out(name):
            target = image.root / image.folder.lstrip("/") / name
            target.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy2(path, target, follow_symlinks=False)


def files(folder: Path) -> Iterator[Path]:
    """Yield files and symlinks recursively, skipping hidden directories."""
    for path in sorted(folder.iterdir()):
        if path.is_dir() and not path.is_symlink():
            if not path.name.startswith("."):
                yield from files(path)
        else:
            yield path


def dockerignore_filter(text: str) -> Callable[[str], bool]:
    """Return a predicate for the files that a .dockerignore excludes. The last match wins.

    https://docs.docker.com/build/concepts/context/#dockerignore-files
    """
    lines = [line for line in text.splitlines() if line and not line.startswith("#")]

    def fits(name: str, pattern: str) -> bool:
        parts = name.split("/")
        if pattern.startswith("**/"):
            return any(fnmatch(part, pattern[3:]) for part in parts)
        length = pattern.count("/") + 1
        return len(parts) >= length and all(map(fnmatch, parts, pattern.split("/")))

    def is_left_out(name: str) -> bool:
        found = [line for line in lines if fits(name, line.removeprefix("!"))]
        return bool(found) and not found[-1].startswith("!")

    return is_left_out


def _base(folder: Path, name: str) -> Path:
    """Return a root file system like the official python:3.12-slim image."""
    known = re.fullmatch(r"python:(3\.\d+)-slim", name)
    if known is None:
        raise ValueError(f"{name} is not known here")
    root = folder / name.replace(":", "-")
    if root.exists():
        return root
    asked = "import sys; print(sys.base_prefix, '%d.%d' % sys.version_info[:2])"
    python = ORIGINAL.get("BASE_PYTHON") or f"python{known[1]}"
    told = subprocess.run([python, "-c", asked], capture_output=True, text=True, check=False)
    prefix, _, version = told.stdout.strip().rpartition(" ")
    if prefix in {"", "/usr"} or version != known[1]:
        sys.exit(f"Name a Python {known[1]} that is not the system's own: BASE_PYTHON=...")
    # debootstrap mounts /proc there. A private mount namespace removes that mount even after a
    # failure.
    made = ("debootstrap", "--variant=minbase", f"--include={FOUND_THERE}", DEBIAN, str(root))
    _run("unshare", "--mount", *made)
    for part in ("bin", "include", "lib"):
        _copy(Path(prefix) / part, root / "usr" / "local")
    packages = root / "usr/local/lib" / f"python{known[1]}"
    for unused in (packages / "test", packages / "site-packages"):
        shutil.rmtree(unused)
    _run("chroot", str(root), "ldconfig")
    # As in a real image, each container has its own host name and no machine id.
    (root / "etc" / "machine-id").write_text("")
    return root


if __name__ == "__main__":
    made = build(Path(sys.argv[1]), (ROOT / "Dockerfile").read_text("utf-8"))
    print(f"The image is in {made.root}")
