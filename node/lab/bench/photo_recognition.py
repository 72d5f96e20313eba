"""How well photos are named: a folder of JPEGs, and `photos.csv` with what each shows.

Its column `file` names the photo; `things` has all that count as right, as `tools/ladder`, parted
by blanks, and is empty for a photo of no thing. Further columns, as credits, are not read. The
model is fetched into the home if it is not there.

- `first`, `among_three`: of the photos of things, those whose first name is right, or one of three.
- `sure`, `sure_and_wrong`: of all photos, those whose name is filled in, and wrongly so.
- `silent_of_things`, `silent_of_nothing`: of either kind of photo, those of which nothing is said.
- `look_s`: from the start of the program that looks at one photo to its end, the median of three.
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

from passby.node.features.photo_recognition.download import FetchError, fetch
from passby.node.features.photo_recognition.image_encoder import Siglip
from passby.node.features.photo_recognition.inference_process import seen
from passby.node.features.photo_recognition.model_manager import FILE, PhotoModel, why
from passby.node.features.photo_recognition.name_matching import ThingVectors
from passby.node.features.photo_recognition.responses import PhotoPart
from passby.protocol.errors import LocalError, UsageError


def run(tell: Callable[[str], None], *, data: Path, home: Path) -> dict[str, Any]:
    """Return the figures; `tell` hears what is being measured."""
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
        said = [(seen(network, names, PhotoPart(file.read_bytes())), right) for file, right in rows]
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
    things = [(one.things, right) for one, right in said if right]
    return {
        "photos": len(said),
        "first": _share([bool(right & set(found[:1])) for found, right in things]),
        "among_three": _share([bool(right & set(found)) for found, right in things]),
        "sure": _share([one.is_sure for one, _ in said]),
        "sure_and_wrong": _share(
            [one.is_sure and one.things[0] not in right for one, right in said]
        ),
        "silent_of_things": _share([not found for found, _ in things]),
        "silent_of_nothing": _share([not one.things for one, right in said if not right]),
        "look_s": median(times),
    }


def _share(cases: list[bool]) -> float | None:
    return fmean(cases) if cases else None
