"""The subprocess that runs the photo model. Its memory is returned to the system when it exits.

    python -m passby.node.features.photo_recognition.inference_process MODEL

It reads a MessagePack list of `PhotoPart` from stdin and writes a list of `Sighting` to stdout. It
gives up the ability to open files before it decodes a photo, for the reasons given in
`passby.node.pictures.sandbox`.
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

from passby.node.features.photo_recognition.embedding_matching import ThingVectors
from passby.node.features.photo_recognition.image_encoder import SIDE, Siglip
from passby.node.features.photo_recognition.limits import LOOK_WITHIN_S, Failed
from passby.node.features.photo_recognition.responses import PhotoPart, Sighting


def seen(network: Siglip, names: ThingVectors, part: PhotoPart) -> Sighting:
    """Classify a region of a photo, and return the likely product types and the embedding.

    Raises:
        OSError: the photo is not a JPEG file.
    """
    with Image.open(io.BytesIO(part.jpeg), formats=["JPEG"]) as photo:
        left, top, right, bottom = np.multiply(part.box, photo.size * 2)
        square = photo.convert("RGB").resize(
            (SIDE, SIDE), Image.Resampling.BICUBIC, (left, top, right, bottom)
        )
    vector = network.vectors(np.asarray(square)[None])[0]
    return Sighting(*names.of(vector), vector.tobytes())


def main(model: Path) -> int:
    """Classify the photos on stdin, write the results to stdout, and return the exit code."""
    resource.setrlimit(resource.RLIMIT_CPU, (LOOK_WITHIN_S, LOOK_WITHIN_S))
    parts, names = (
        msgspec.msgpack.decode(sys.stdin.buffer.read(), type=list[PhotoPart]),
        ThingVectors(),
    )
    Image.preinit()
    ImageFile.LOAD_TRUNCATED_IMAGES = True  # one truncated photo must not fail the whole batch
    with model.open("rb") as file:
        fcntl.flock(file, fcntl.LOCK_EX)  # guests on one host share the model and take turns
        try:
            network = Siglip(np.load(file))
            resource.setrlimit(resource.RLIMIT_NOFILE, (0, 0))
            results = [seen(network, names, part) for part in parts]
        # damage shows up because each array has a checksum
        except (BadZipFile, EOFError, KeyError, ValueError):
            return Failed.DAMAGED
    sys.stdout.buffer.write(msgspec.msgpack.encode(results))
    return 0


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1])))
