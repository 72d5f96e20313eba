"""The subprocess that downloads the photo recognition model from the Hugging Face hub.

    python -m passby.node.features.photo_recognition.download FILE

Only two byte ranges of the hub's safetensors file are requested: the header and the vision encoder.
They are appended to a `.part` file next to FILE, so a later run can resume an interrupted download.
Once the checksum matches, the weight matrices are quantised to one byte per weight and written to
FILE. The hub sees this machine's IP address. No access token is sent.

The environment variables that configure the download are described at
https://huggingface.co/docs/huggingface_hub/package_reference/environment_variables
"""

from __future__ import annotations

import fcntl
import hashlib
import json
import os
import shutil
import ssl
import sys
from collections.abc import Iterator
from http import HTTPStatus
from http.client import HTTPException
from pathlib import Path
from typing import Any, Final, NamedTuple
from urllib.error import HTTPError
from urllib.request import Request, urlopen

from passby.node.features.photo_recognition.limits import HUB_SILENT_S, Failed


class HubFile(NamedTuple):
    """A safetensors file on the Hugging Face hub, and the byte ranges that we download from it.

    Attributes:
        name, revision: the model's repository and commit.
        head_end: the offset at which the header ends.
        half_at: the offset at which the vision encoder's weights begin.
        size: the size of the whole file, where those weights end.
        sha256: the hash of the header followed by the vision encoder's weights, in hex.
    """

    name: str
    revision: str
    head_end: int
    half_at: int
    size: int
    sha256: str

    @property
    def fetched(self) -> int:
        """The total number of bytes to download: the header plus the vision encoder's weights."""
        return self.head_end + self.size - self.half_at


HUB: Final = HubFile(
    "google/siglip-base-patch16-224",
    "7fd15f0689c79d79e38b1c2e2e2370a7bf2761ed",
    48_440,
    441_135_424,
    812_672_320,
    "7a3f735ec6fbcd13e8692385668ca17ef1c64852245c14b629e357adb95e598a",
)
_PIECE: Final = 2**20


class FetchError(Exception):
    """The model download failed. The exception's argument is the `Failed` exit code."""


def fetch(file: Path, source: HubFile = HUB) -> None:
    """Download the model and create `file` atomically. Does nothing if `file` already exists.

    Raises:
        FetchError: the download, its checksum or writing to disk failed.
    """
    try:
        for folder in (file.parent.parent, file.parent):
            folder.mkdir(0o700, parents=True, exist_ok=True)
        # A download started by a node that was killed may still be running, so take a lock. Lock
        # the directory, because the files in it are replaced.
        turn = os.open(file.parent, os.O_RDONLY)
        try:
            fcntl.flock(turn, fcntl.LOCK_EX)
            if not file.exists():
                _fetch(file, source)
        finally:
            os.close(turn)
    except OSError:
        raise FetchError(Failed.DISK) from None


def _fetch(file: Path, source: HubFile) -> None:
    part, new = file.with_suffix(".part"), file.with_suffix(".new")
    try:
        with part.open("a+b") as kept:
            if shutil.disk_usage(part).free < 2 * source.fetched - kept.tell():
                raise FetchError(Failed.DISK)
            while (has := kept.tell()) < source.fetched:
                at = has - source.head_end
                span = (has, source.head_end) if at < 0 else (source.half_at + at, source.size)
                kept.writelines(_pieces(source, *span))
            kept.seek(0)
            if hashlib.file_digest(kept, "sha256").hexdigest() != source.sha256:
                part.unlink()
                raise FetchError(Failed.CHECKSUM)
        _make_small(part, source.head_end, new)
        new.replace(file)
    except OSError:  # free the space, because the ledger is on the same disk
        new.unlink(missing_ok=True)
        part.unlink(missing_ok=True)
        raise
    part.unlink()


def _pieces(source: HubFile, begin: int, end: int) -> Iterator[bytes]:
    """Download and yield the bytes of the hub's file from offset `begin` up to `end`."""
    told = os.environ.get
    if told("HF_HUB_OFFLINE", "").upper() in {"1", "ON", "YES", "TRUE"}:
        raise FetchError(Failed.OFFLINE)
    hub = (told("HF_ENDPOINT") or "https://huggingface.co").rstrip("/")
    address = f"{hub}/{source.name}/resolve/{source.revision}/model.safetensors"
    silent_s = told("HF_HUB_DOWNLOAD_TIMEOUT", "")
    try:
        # The default context honours SSL_CERT_FILE and SSL_CERT_DIR, and `urlopen` honours
        # HTTPS_PROXY and NO_PROXY.
        trusted = ssl.create_default_context(
            cafile=told("REQUESTS_CA_BUNDLE") or told("CURL_CA_BUNDLE")
        )
        headers = {"Range": f"bytes={begin}-{end - 1}", "User-Agent": "passby"}
        asked = Request(address, headers=headers)  # noqa: S310 - the URL is the user's own setting
        timeout = int(silent_s) if silent_s.isdigit() else HUB_SILENT_S
        with urlopen(asked, timeout=timeout, context=trusted) as answer:  # noqa: S310 - as above
            # A proxy's HTML page would corrupt the partial download.
            if answer.headers.get_content_type() == "text/html":
                raise FetchError(Failed.REFUSED)
            # A mirror may ignore the Range header and send the whole file.
            at = begin if answer.status == HTTPStatus.PARTIAL_CONTENT else 0
            while at < end and (piece := answer.read(min(_PIECE, end - at))):
                yield piece[max(begin - at, 0) :]
                at += len(piece)
    except HTTPError as error:
        error.close()
        raise FetchError(Failed.REFUSED) from None
    except (OSError, HTTPException, ValueError) as error:
        is_forged = isinstance(getattr(error, "reason", None), ssl.SSLCertVerificationError)
        raise FetchError(Failed.CERTIFICATE if is_forged else Failed.UNREACHED) from None
    if at < end:
        raise FetchError(Failed.UNREACHED)


def _make_small(part: Path, head_end: int, new: Path) -> None:
    """Quantise the downloaded weight matrices to int8, and write them to `new` for `Siglip`.

    The file has been synced to disk when this returns.
    """
    import numpy as np

    from passby.node.features.photo_recognition.image_encoder import tensors

    data = np.asarray(np.memmap(part, np.uint8, "r"))
    head = json.loads(data[8:head_end].tobytes())
    small: dict[str, Any] = {}
    for name, weights in tensors(head, data[head_end:], "vision_model.").items():
        small[name] = weights
        if weights.ndim > 1 and name.endswith("weight") and not name.startswith("embeddings."):
            scale = np.maximum(np.abs(weights).max(1, keepdims=True), 1e-9) / 127
            small |= {name: np.round(weights / scale).astype(np.int8), f"{name}.scale": scale}
    with new.open("wb") as written:
        np.savez(written, **small)
        written.flush()
        os.fsync(written.fileno())


if __name__ == "__main__":
    os.umask(0o077)
    try:
        fetch(Path(sys.argv[1]))
    except FetchError as error:
        sys.exit(int(error.args[0]))
