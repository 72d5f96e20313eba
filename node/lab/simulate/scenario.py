"""Network scenarios for the simulator: their settings, the built-in ones and TOML loading."""

from __future__ import annotations

import random
import re
import tomllib
from typing import TYPE_CHECKING, Annotated, Any, Final

import msgspec
from msgspec import Meta

from passby.node.home.atomic_files import FOLLOWED_MAX
from passby.node.parsing.word_table_loader import lines_of, tables
from passby.protocol.errors import UsageError

if TYPE_CHECKING:
    from pathlib import Path

_TABLES: Final = tables(__file__)

NODES_MAX: Final = 10_000
"""Maximum number of honest nodes. This many need about 2 GiB and an hour per virtual minute."""
LIARS_MAX: Final = 100
CELLS_MAX: Final = 1_000
"""Maximum number of populated topic cells. Each has about 250 km², so 19 cover a city."""
_FILE_MAX: Final = 64 * 1024

Share = Annotated[float, Meta(ge=0, le=0.9)]
Seconds = Annotated[float, Meta(ge=0, le=86_400)]
Liars = Annotated[int, Meta(ge=0, le=LIARS_MAX)]


class Scenario(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The size, load, faults and attackers of a simulated network. `KEYS` describes each field."""

    nodes: Annotated[int, Meta(ge=2, le=NODES_MAX)] = 20
    cells: Annotated[int, Meta(ge=1, le=CELLS_MAX)] = 1
    degree: Annotated[int, Meta(ge=1, le=16)] = 3
    duration_s: Annotated[float, Meta(gt=0, le=86_400)] = 60
    settle_s: Annotated[float, Meta(gt=0, le=86_400)] = 300
    rate_per_s: Annotated[float, Meta(gt=0, le=1_000)] = 1
    followed: Annotated[int, Meta(ge=0, le=FOLLOWED_MAX)] = 0
    delay_ms: tuple[Seconds, Seconds] = (5, 50)
    loss: Share = 0
    duplication: Share = 0
    stream_break: Share = 0
    skew_s: Annotated[float, Meta(ge=0, le=60)] = 0
    crashes_per_min: Annotated[float, Meta(ge=0, le=600)] = 0
    away_s: tuple[Seconds, Seconds] = (2, 20)
    partitions: Annotated[int, Meta(ge=0, le=100)] = 0
    partition_s: Seconds = 10
    forkers: Liars = 0
    replayers: Liars = 0
    spammers: Liars = 0
    withholders: Liars = 0
    spam_per_s: Annotated[float, Meta(gt=0, le=1_000)] = 2
    draw: bool = False


KEYS: Final = lines_of(_TABLES["keys"])

SHIPPED: Final = {
    name: msgspec.convert(keys, Scenario)
    for name, keys in tomllib.loads(_TABLES["shipped"]).items()
}
"""The built-in scenarios, by name."""


def drawn(scenario: Scenario, dice: random.Random) -> Scenario:
    """Return the scenario with its fault levels drawn at random, up to their configured values.

    `away_s`, `spam_per_s` and the minimum delay are not drawn. A scenario without `draw` is
    returned unchanged.
    """
    if not scenario.draw:
        return scenario
    slowest_ms = dice.uniform(*scenario.delay_ms)
    return msgspec.structs.replace(
        scenario,
        delay_ms=(scenario.delay_ms[0], slowest_ms),
        loss=dice.uniform(0, scenario.loss),
        duplication=dice.uniform(0, scenario.duplication),
        stream_break=dice.uniform(0, scenario.stream_break),
        skew_s=dice.uniform(0, scenario.skew_s),
        crashes_per_min=dice.uniform(0, scenario.crashes_per_min),
        partitions=dice.randint(0, scenario.partitions),
        partition_s=dice.uniform(0, scenario.partition_s),
        forkers=dice.randint(0, scenario.forkers),
        replayers=dice.randint(0, scenario.replayers),
        spammers=dice.randint(0, scenario.spammers),
        withholders=dice.randint(0, scenario.withholders),
        draw=False,
    )


def find_scenario(name: str) -> Scenario:
    """Return the built-in scenario `name`, or load the file `name` if it ends in ".toml".

    Raises:
        UsageError: there is no such scenario, or the file is invalid.
    """
    if name in SHIPPED:
        return SHIPPED[name]
    if not name.endswith(".toml"):
        raise UsageError(
            f"There is no scenario {name!r}.", f"Shipped are {', '.join(SHIPPED)}; or give a .toml."
        )
    from pathlib import Path

    return read_scenario(Path(name))


def read_scenario(path: Path) -> Scenario:
    """Load a scenario from a TOML file.

    Raises:
        UsageError: the file is unreadable, too large or malformed, or has an invalid key or value.
    """
    try:
        with path.open("rb") as file:
            raw = file.read(_FILE_MAX + 1)
        if len(raw) > _FILE_MAX:
            raise UsageError(f"{path} is too large for a scenario.", "It holds a few keys.")
        settings = tomllib.loads(raw.decode())
        for key in settings:
            if key not in KEYS:
                raise UsageError(f"{path}: there is no key {key!r}.", _unknown_key_hint(key))
        return _convert(settings)
    except OSError as error:
        raise UsageError(
            f"{path} cannot be read: {error.strerror}.", "Give another file."
        ) from None
    except (UnicodeDecodeError, tomllib.TOMLDecodeError) as error:
        raise UsageError(f"{path} is no TOML: {error}", "A line of it is: nodes = 50") from None
    except msgspec.ValidationError as error:
        raise UsageError(f"{path}: {error}.", _validation_hint(error)) from None


def _validation_hint(error: msgspec.ValidationError) -> str:
    key = re.search(r"`\$\.(\w+)", str(error))
    return f"`{key[1]}` is: {KEYS[key[1]]}." if key else f"Its keys are {', '.join(KEYS)}."


def _unknown_key_hint(key: str) -> str:
    import difflib

    matches = difflib.get_close_matches(key, KEYS, n=1, cutoff=0.5)
    return f"Did you mean {matches[0]!r}?" if matches else f"Its keys are {', '.join(KEYS)}."


def _convert(settings: dict[str, Any]) -> Scenario:
    """Convert a dict of settings to a `Scenario`, raising `ValidationError` if it is invalid."""
    scenario = msgspec.convert(settings, Scenario)
    for key in ("delay_ms", "away_s"):
        shortest, longest = getattr(scenario, key)
        if shortest > longest:
            raise msgspec.ValidationError(
                f"Expected the shortest first, then the longest - at `$.{key}`"
            )
    return scenario


def with_given(scenario: Scenario, **given: float | None) -> Scenario:
    """Return the scenario with the given fields overridden. Values of None are ignored.

    Raises:
        UsageError: the resulting scenario is invalid.
    """
    overrides = {key: value for key, value in given.items() if value is not None}
    try:
        return _convert(msgspec.to_builtins(scenario) | overrides)
    except msgspec.ValidationError as error:
        raise UsageError(f"That is no scenario: {error}.", _validation_hint(error)) from None
