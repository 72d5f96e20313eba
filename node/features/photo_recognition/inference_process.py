"""Says what photos show: a program that the node starts, so that all its memory is given back.

    python -m passby.node.features.photo_recognition.inference_process MODEL
    MessagePack of a list of `PhotoPart` on the standard input -> of a list of `Sighting`

`pictures/sandbox.py` says why it can open no file once it reads a photo.
"""

from __future__ import annotations

import fcntl
import io
import resource
import sys
from pathlib import Path
from zipfile import BadZipFile

import msgspec
import numpy as np
from PIL import Image, ImageFile

from passby.node.features.photo_recognition.image_encoder import SIDE, Siglip
from passby.node.features.photo_recognition.limits import LOOK_WITHIN_S, Failed
from passby.node.features.photo_recognition.name_matching import ThingVectors
from passby.node.features.photo_recognition.responses import PhotoPart, Sighting


def seen(network: Siglip, names: ThingVectors, part: PhotoPart) -> Sighting:
    """Return what a part of a photo shows.

    Raises:
        OSError: it is no JPEG.
    """
    with Image.open(io.BytesIO(part.jpeg), formats=["JPEG"]) as photo:
        left, top, right, bottom = np.multiply(part.box, photo.size * 2)
        square = photo.convert("RGB").resize(
            (SIDE, SIDE), Image.Resampling.BICUBIC, (left, top, right, bottom)
        )
    vector = network.vectors(np.asarray(square)[None])[0]
    return Sighting(*names.of(vector), vector.tobytes())


def main(model: Path) -> int:
    """Answer the standard input; return the exit code."""
    resource.setrlimit(resource.RLIMIT_CPU, (LOOK_WITHIN_S, LOOK_WITHIN_S))
    parts, names = (
        msgspec.msgpack.decode(sys.stdin.buffer.read(), type=list[PhotoPart]),
        ThingVectors(),
    )
    Image.preinit()
    ImageFile.LOAD_TRUNCATED_IMAGES = True  # one broken photo must not hold up those beside it
    with model.open("rb") as file:
        fcntl.flock(file, fcntl.LOCK_EX)  # a host's guests take turns
        try:
            network = Siglip(np.load(file))
            resource.setrlimit(resource.RLIMIT_NOFILE, (0, 0))
            found = [seen(network, names, part) for part in parts]
        except (BadZipFile, EOFError, KeyError, ValueError):  # each array has a checksum
            return Failed.DAMAGED
    sys.stdout.buffer.write(msgspec.msgpack.encode(found))
    return 0


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1])))
