"""Benchmark of recognising products in photos (`passby dev bench photos --data FOLDER`).

The folder contains JPEG files and `photos.csv`. The column `file` names a photo. The column
`things` lists the correct products, such as `tools/ladder`, separated by spaces, and is empty for a
photo without a product. Other columns, such as credits, are ignored. The model is downloaded into
the data directory if it is missing.

- `first`, `among_three`: the fraction of product photos for which the first suggestion, or any of
  the top three, is correct.
- `sure`, `sure_and_wrong`: the fraction of all photos for which a name, or a wrong name, is filled
  in automatically.
- `silent_of_things`, `silent_of_nothing`: the fraction of photos with a product, and without one,
  that get no suggestion.
- `look_s`: the run time of the inference process for one photo, as the median of three runs.
"""

from __future__ import annotations

import csv
import time
from collections.abc import Callable
from pathlib import Path
from statistics import fmean, median
from typing import Any

import numpy as np
import trio

from passby.node.features.photo_recognition.embedding_matching import ThingVectors
from passby.node.features.photo_recognition.image_encoder import Siglip
from passby.node.features.photo_recognition.inference_process import seen
from passby.node.features.photo_recognition.model_download import FetchError, fetch
from passby.node.features.photo_recognition.model_manager import FILE, PhotoModel, why
from passby.node.features.photo_recognition.responses import PhotoPart
from passby.protocol.errors import LocalError, UsageError


def run(tell: Callable[[str], None], *, data: Path, home: Path) -> dict[str, Any]:
    """Evaluate the photo recognition model on the photos in `data` and return the scores.

    `tell` receives progress messages, and `home` is the data directory that stores the model.

    Raises:
        UsageError: the photos or `photos.csv` cannot be read.
        LocalError: the model cannot be downloaded.
    """
    try:
        with (data / "photos.csv").open(encoding="utf-8-sig", newline="") as table:
            rows = [
                (data / row["file"], set(row["things"].split()))
                for row in csv.DictReader(table, restval="")
            ]
        first = PhotoPart(rows[0][0].read_bytes())
        if not (home / FILE).exists():
            tell("fetching the model")
            fetch(home / FILE)
        tell(f"{len(rows)} photos")
        with np.load(home / FILE) as weights:
            network, names = Siglip(dict(weights)), ThingVectors()
        results = [
            (seen(network, names, PhotoPart(file.read_bytes())), expected)
            for file, expected in rows
        ]
    except FetchError as error:
        raise LocalError(why(error.args[0])) from None
    except (OSError, LookupError, ValueError) as error:
        raise UsageError(
            f"The photos in {data} cannot be read: {error}",
            "Name with --data a folder of JPEGs, and photos.csv with the columns file and things.",
        ) from None
    times = []
    for _ in range(3):
        began_s = time.monotonic()
        trio.run(PhotoModel(home).look, [first])
        times.append(time.monotonic() - began_s)
    product_results = [(result.things, expected) for result, expected in results if expected]
    return {
        "photos": len(results),
        "first": _share(
            [bool(expected & set(suggested[:1])) for suggested, expected in product_results]
        ),
        "among_three": _share(
            [bool(expected & set(suggested)) for suggested, expected in product_results]
        ),
        "sure": _share([result.is_sure for result, _ in results]),
        "sure_and_wrong": _share(
            [result.is_sure and result.things[0] not in expected for result, expected in results]
        ),
        "silent_of_things": _share([not suggested for suggested, _ in product_results]),
        "silent_of_nothing": _share(
            [not result.things for result, expected in results if not expected]
        ),
        "look_s": median(times),
    }


def _share(cases: list[bool]) -> float | None:
    return fmean(cases) if cases else None
