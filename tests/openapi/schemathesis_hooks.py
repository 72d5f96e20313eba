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


for _call in json.loads(Path("calls.json").read_text()):
    _calls[_call["route"]].append(_call)
    _ids[_collection(_call["route"])] += _call["ids"][:1]
    _remember_ids(_call["route"], _call["response"])


@schemathesis.hook
def before_call(context: Any, case: Any, kwargs: Any) -> None:
    if _random.random() > _REAL_SHARE:
        return
    # A generated key is often repeated, and would then only get status 422.
    (case.headers or {}).pop("Idempotency-Key", None)
    call = _random.choice(_calls[case.operation.label] or [{"ids": [], "query": "", "body": {}}])
    if case.path_parameters:
        case.path_parameters.update(zip(("id", "step"), call["ids"], strict=False))
        recent = _ids[_collection(case.path)][-_RECENT_IDS:]
        if recent and (not call["ids"] or _random.random() < 0.7):
            case.path_parameters["id"] = _random.choice(recent)
    case.query = _mutated(dict(parse_qsl(call["query"][1:])), case.query or {})
    if call["body"] and isinstance(case.body, dict):
        case.body = _mutated(call["body"], case.body)


@schemathesis.hook
def after_call(context: Any, case: Any, response: Any) -> None:
    with Path("statuses.txt").open("a") as statuses:
        print(case.operation.label, response.status_code, file=statuses)
    if response.status_code == 200 and response.headers["content-type"] == ["application/json"]:
        _remember_ids(case.path, json.loads(response.content or "null"))
