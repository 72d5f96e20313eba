"""Schemathesis hooks that mix real ids and valid requests into the generated ones.

A random id is always unknown, so without these hooks most routes would refuse every request before
they read its body. This module runs in the tools' environment, in the fuzzer's scratch directory.
"""

from __future__ import annotations

import json
import random
from collections import defaultdict
from pathlib import Path
from typing import Any, Final
from urllib.parse import parse_qsl

import schemathesis

_REAL_SHARE: Final = 0.8
"""The share of generated requests that are mixed with real values."""
_EXTREME_SHARE: Final = 0.4
"""The share of those requests in which one value is then replaced by one of `_EXTREMES`."""
_EXTREMES: Final[dict[type, tuple[Any, ...]]] = {
    int: (-(2**63), -1, 0, 2**31, 2**48 - 1, 10**15, 2**63 - 1, 2**63, 2**64 - 1, 10**30),
    float: (-1e308, -90.0, 0.0, 5e-324, 180.0, 1e308),
    str: (
        "",
        " ",
        "\0",
        "\n",
        "²",
        "-1",
        "nan",
        "1e999",
        "9" * 5000,
        "ff" * 32,
        "[",
        "//[",
        "💥" * 2000,
    ),
}
_RECENT_IDS: Final = 30

_random = random.Random()
_calls: dict[str, list[dict[str, Any]]] = defaultdict(list)
_ids: dict[str, list[str]] = defaultdict(list)


def _collection(path: str) -> str:
    return "".join(path.split("/")[2:3])


def _remember_ids(path: str, value: Any, depth: int = 0) -> None:
    """Store the id of a response, or the ids of the objects that it lists."""
    if isinstance(value, dict):
        if isinstance(found := value.get("id") or value.get("picture"), str):
            _ids[_collection(path)].append(found)
        elif depth == 0:
            for members in value.values():
                for member in members if isinstance(members, list) else ():
                    _remember_ids(path, member, depth + 1)


def _mutated(valid: Any, generated: Any) -> Any:
    """Return a valid value in which about one part is replaced by the generated one."""
    if isinstance(valid, dict) and isinstance(generated, dict):
        if not generated:
            return valid
        key = _random.choice(list(generated))
        return valid | {key: _mutated(valid.get(key), generated[key])}
    if isinstance(valid, list) and isinstance(generated, list) and valid and generated:
        return [_mutated(valid[0], generated[0]), *valid[1:]]
    return generated


def _with_extreme(value: Any) -> Any:
    """Return a copy of a value in which one scalar is extreme, or one list is empty."""
    if isinstance(value, dict) and value:
        key = _random.choice(list(value))
        return value | {key: _with_extreme(value[key])}
    if isinstance(value, list) and value:
        at = _random.randrange(len(value) + 1)
        return [*value[:at], _with_extreme(value[at]), *value[at + 1 :]] if value[at:] else []
    return _random.choice(_EXTREMES.get(type(value), (value,)))


for _call in json.loads(Path("calls.json").read_text()):
    _calls[_call["route"]].append(_call)
    _ids[_collection(_call["route"])] += _call["ids"][:1]
    _remember_ids(_call["route"], _call["response"])


@schemathesis.hook
def before_call(context: Any, case: Any, kwargs: Any) -> None:
    # A generated key is often repeated, and would then only get status 422.
    if case.headers and _random.random() < 0.9:
        case.headers.pop("Idempotency-Key", None)
    if _random.random() > _REAL_SHARE:
        return
    call = _random.choice(_calls[case.operation.label] or [{"ids": [], "query": "", "body": {}}])
    if case.path_parameters:
        case.path_parameters.update(zip(("id", "step"), call["ids"], strict=False))
        recent = _ids[_collection(case.path)][-_RECENT_IDS:]
        if recent and (not call["ids"] or _random.random() < 0.7):
            case.path_parameters["id"] = _random.choice(recent)
    case.query = _mutated(dict(parse_qsl(call["query"][1:])), case.query or {})
    if call["body"] and isinstance(case.body, dict):
        case.body = _mutated(call["body"], case.body)
    if _random.random() < _EXTREME_SHARE:
        case.query = _with_extreme(case.query)
        if isinstance(case.body, dict):
            case.body = _with_extreme(case.body)


@schemathesis.hook
def after_call(context: Any, case: Any, response: Any) -> None:
    with Path("statuses.txt").open("a") as statuses:
        print(case.operation.label, response.status_code, file=statuses)
    if response.status_code == 200 and response.headers["content-type"] == ["application/json"]:
        _remember_ids(case.path, json.loads(response.content or "null"))
