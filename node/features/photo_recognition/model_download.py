"""The subprocess that downloads the photo recognition model from the Hugging Face hub.

    python -m passby.node.features.photo_recognition.model_download FILE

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
_CHUNK_BYTES: Final = 2**20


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
        lock_fd = os.open(file.parent, os.O_RDONLY)
        try:
            fcntl.flock(lock_fd, fcntl.LOCK_EX)
            if not file.exists():
                _fetch(file, source)
        finally:
            os.close(lock_fd)
    except OSError:
        raise FetchError(Failed.DISK) from None


def _fetch(file: Path, source: HubFile) -> None:
    part, new = file.with_suffix(".part"), file.with_suffix(".new")
    try:
        with part.open("a+b") as partial_file:
            if shutil.disk_usage(part).free < 2 * source.fetched - partial_file.tell():
                raise FetchError(Failed.DISK)
            while (downloaded := partial_file.tell()) < source.fetched:
                weights_offset = downloaded - source.head_end
                byte_range = (
                    (downloaded, source.head_end)
                    if weights_offset < 0
                    else (source.half_at + weights_offset, source.size)
                )
                partial_file.writelines(_download_range(source, *byte_range))
            partial_file.seek(0)
            if hashlib.file_digest(partial_file, "sha256").hexdigest() != source.sha256:
                part.unlink()
                raise FetchError(Failed.CHECKSUM)
        _quantise(part, source.head_end, new)
        new.replace(file)
    except OSError:  # free the space, because the ledger is on the same disk
        new.unlink(missing_ok=True)
        part.unlink(missing_ok=True)
        raise
    part.unlink()


def _download_range(source: HubFile, begin: int, end: int) -> Iterator[bytes]:
    """Download and yield the bytes of the hub's file from offset `begin` up to `end`."""
    getenv = os.environ.get
    if getenv("HF_HUB_OFFLINE", "").upper() in {"1", "ON", "YES", "TRUE"}:
        raise FetchError(Failed.OFFLINE)
    endpoint = (getenv("HF_ENDPOINT") or "https://huggingface.co").rstrip("/")
    url = f"{endpoint}/{source.name}/resolve/{source.revision}/model.safetensors"
    timeout_setting = getenv("HF_HUB_DOWNLOAD_TIMEOUT", "")
    try:
        # The default context honours SSL_CERT_FILE and SSL_CERT_DIR, and `urlopen` honours
        # HTTPS_PROXY and NO_PROXY.
        tls_context = ssl.create_default_context(
            cafile=getenv("REQUESTS_CA_BUNDLE") or getenv("CURL_CA_BUNDLE")
        )
        headers = {"Range": f"bytes={begin}-{end - 1}", "User-Agent": "passby"}
        request = Request(url, headers=headers)  # noqa: S310 - the URL is the user's own setting
        timeout = int(timeout_setting) if timeout_setting.isdigit() else HUB_SILENT_S
        # S310: as above, the URL is the user's own setting.
        with urlopen(request, timeout=timeout, context=tls_context) as response:  # noqa: S310
            # A proxy's HTML page would corrupt the partial download.
            if response.headers.get_content_type() == "text/html":
                raise FetchError(Failed.REFUSED)
            # A mirror may ignore the Range header and send the whole file.
            offset = begin if response.status == HTTPStatus.PARTIAL_CONTENT else 0
            while offset < end and (chunk := response.read(min(_CHUNK_BYTES, end - offset))):
                yield chunk[max(begin - offset, 0) :]
                offset += len(chunk)
    except HTTPError as error:
        error.close()
        raise FetchError(Failed.REFUSED) from None
    except (OSError, HTTPException, ValueError) as error:
        is_untrusted = isinstance(getattr(error, "reason", None), ssl.SSLCertVerificationError)
        raise FetchError(Failed.CERTIFICATE if is_untrusted else Failed.UNREACHED) from None
    if offset < end:
        raise FetchError(Failed.UNREACHED)


def _quantise(part: Path, head_end: int, new: Path) -> None:
    """Quantise the downloaded weight matrices to int8, and write them to `new` for `Siglip`.

    The file has been synced to disk when this returns.
    """
    import numpy as np

    from passby.node.features.photo_recognition.image_encoder import tensors

    data = np.asarray(np.memmap(part, np.uint8, "r"))
    header = json.loads(data[8:head_end].tobytes())
    quantised: dict[str, Any] = {}
    for name, weights in tensors(header, data[head_end:], "vision_model.").items():
        quantised[name] = weights
        if weights.ndim > 1 and name.endswith("weight") and not name.startswith("embeddings."):
            scale = np.maximum(np.abs(weights).max(1, keepdims=True), 1e-9) / 127
            quantised |= {name: np.round(weights / scale).astype(np.int8), f"{name}.scale": scale}
    with new.open("wb") as output:
        np.savez(output, **quantised)
        output.flush()
        os.fsync(output.fileno())


if __name__ == "__main__":
    os.umask(0o077)
    try:
        fetch(Path(sys.argv[1]))
    except FetchError as error:
        sys.exit(int(error.args[0]))
