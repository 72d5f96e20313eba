"""Installs the js-libp2p baseline of the mesh benchmark, where Node.js is available.

The worker script and its npm lock file are in `data/`. The packages are installed in the user's
cache directory, because passby's own files may be read-only.
"""

from __future__ import annotations

import json
import re
import shutil
import subprocess
from hashlib import sha256
from pathlib import Path
from typing import Final

from platformdirs import user_cache_path

from passby.node.lab.bench.harness import Progress
from passby.protocol.errors import LocalError

_DATA: Final = Path(__file__).with_name("data")
_SCRIPT: Final = "mesh_gossipsub.mjs"
_NODE_MAJOR_MIN: Final = 20
_NPM_CI: Final = ("ci", "--ignore-scripts", "--no-audit", "--no-fund", "--no-update-notifier")
_INSTALL_TIMEOUT_S: Final = 300


def prepare(progress: Progress) -> tuple[tuple[str, ...], dict[str, str]]:
    """Install the pinned npm packages unless they are cached.

    Returns:
        The command that starts a worker, and the versions of Node.js and the main packages.

    Raises:
        LocalError: Node.js or npm is missing or too old, or the installation failed.
    """
    lock_hash = sha256((_DATA / "package-lock.json").read_bytes()).hexdigest()[:12]
    folder = user_cache_path("passby", appauthor=False) / "js-libp2p" / lock_hash
    try:
        node, node_version = _find_node()
        if not (folder / ".installed").exists():
            _install(folder, progress)
        shutil.copyfile(_DATA / _SCRIPT, folder / _SCRIPT)
    except (OSError, subprocess.SubprocessError) as error:
        raise LocalError("Could not set up js-libp2p.", str(error)) from error
    pins = json.loads((_DATA / "package.json").read_bytes())["dependencies"]
    versions = {
        "node": node_version,
        "libp2p": pins["libp2p"],
        "gossipsub": pins["@libp2p/gossipsub"],
    }
    return (node, str(folder / _SCRIPT)), versions


def _find_node() -> tuple[str, str]:
    """Return the path and version of a suitable Node.js."""
    hint = f"Install Node.js {_NODE_MAJOR_MIN} or newer to compare with js-libp2p."
    node = shutil.which("node")
    if node is None:
        raise LocalError("Node.js is not installed.", hint)
    output = subprocess.check_output([node, "--version"], text=True)  # noqa: S603 - fixed arguments
    version = output.strip().removeprefix("v")
    major = re.match(r"\d+", version)
    if major is None or int(major[0]) < _NODE_MAJOR_MIN:
        raise LocalError(f"Node.js {version} is not supported.", hint)
    return node, version


def _install(folder: Path, progress: Progress) -> None:
    npm = shutil.which("npm")
    if npm is None:
        raise LocalError("npm is not installed.", "Install npm to compare with js-libp2p.")
    progress(f"installing js-libp2p's pinned npm packages in {folder}, with scripts disabled")
    folder.mkdir(parents=True, exist_ok=True)
    for name in ("package.json", "package-lock.json"):
        shutil.copyfile(_DATA / name, folder / name)
    result = subprocess.run(  # noqa: S603 - fixed arguments
        [npm, *_NPM_CI, "--loglevel=error"],
        cwd=folder,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=_INSTALL_TIMEOUT_S,
        check=False,
    )
    if result.returncode:
        reason = result.stderr.strip().partition("\n")[0] or f"exit code {result.returncode}"
        raise LocalError(
            f"Could not install js-libp2p's npm packages ({reason}).",
            "The first run needs access to the npm registry.",
        )
    (folder / ".installed").touch()
