"""Functions from earlier versions still accept their old arguments."""

from __future__ import annotations

import random
import re
from importlib import import_module
from inspect import Parameter, getattr_static, getsource, isclass, signature
from pathlib import Path
from typing import Any

import click
import pytest
import trio
from tests.node.networks import MemoryNetworkFactory
from tests.node.street import street

from passby.node.compat import call_adapters, signature_adapters
from passby.node.import_aliases import _CHANGED_SIGNATURES, _REPLACED_API_CLASSES
from passby.node.lab.simulate.memory_network import MemoryWorld, NetworkFaults
from passby.node.lab.simulate.random_trading import VirtualHome

pytestmark = pytest.mark.filterwarnings("ignore::DeprecationWarning")
SNAPSHOTS = sorted((Path(__file__).parent / "public_names").glob("*.calls"))
REORDERED = {
    "ed8d3b1": {"node.api.trading:ProposeBody", "node.participant:Private", "protocol.legs:Trade"}
}
"""Classes whose positional order conflicts with a later release's. Only keywords are compatible.

docs/reference/python-api.md lists the same classes.
"""
EXCUSED_BY_ADAPTER = {"d79ec5fe": {"node.api.service:Service"}}
"""The only functions whose adapter counts for a release. Other adapters serve earlier signatures.

The snapshot omits the fields that `Service` inherits, and lists them under `RunningNode`.
"""


def rejects_old_arguments(now: Any, said: list[str], *, has_self: bool) -> bool:
    """Return whether the current signature rejects the full or the minimal old argument list.

    A parameter whose name starts with an underscore is private. If it is required, callers still
    pass a value in its position, under any name.
    """
    today = list(signature(now).parameters.values())[has_self:]
    said = [
        today[index].name if one.startswith("_") and index < len(today) else one
        for index, one in enumerate(one for one in said if not re.fullmatch(r"_\w*\?", one))
    ]
    placed = [one.rstrip("?") for one in said[: said.index("*") if "*" in said else None]]
    named = {one.rstrip("?") for one in said} - {"*"}
    needed = {one.name for one in today if one.default is Parameter.empty}
    if any(one.kind in (one.VAR_POSITIONAL, one.VAR_KEYWORD) for one in today):
        return False
    return (
        [one.name for one in today[: len(placed)] if one.kind != one.KEYWORD_ONLY] != placed
        or bool(named - {one.name for one in today})
        or bool(needed - set(said))
    )


def is_instance_attribute(owner: type, name: str) -> bool:
    """Return whether a class or one of its bases assigns `self.NAME`, as it does for callbacks."""
    own_classes = (base for base in owner.__mro__ if base.__module__.startswith("passby."))
    return any(re.search(rf"self\.{name}\b[^=\n]* = ", getsource(base)) for base in own_classes)


@pytest.mark.parametrize("snapshot", SNAPSHOTS, ids=lambda path: path.stem)
def test_every_released_function_signature_still_works_or_has_an_adapter(snapshot: Path) -> None:
    lines = snapshot.read_text(encoding="utf-8").splitlines()
    assert len(lines) > 2000
    broken, reordered = [], set()
    for place, *said in map(str.split, lines):
        module, _, name = place.partition(":")
        kind, _, member = name.partition(".")
        found = getattr(import_module(f"passby.{module}"), kind)
        if isinstance(found, click.Command):  # a CLI command, not a function
            continue
        today = f"{found.__module__[7:]}:{found.__name__}{name[len(kind) :]}"
        told = _CHANGED_SIGNATURES.get(today, _CHANGED_SIGNATURES.get(f"{today}.__init__"))
        if snapshot.stem in EXCUSED_BY_ADAPTER and place not in EXCUSED_BY_ADAPTER[snapshot.stem]:
            told = None
        if isclass(found) and signature_adapters.FormerPart in found.__bases__:
            proxy = found.__name__
            told = _REPLACED_API_CLASSES.get(
                f"{proxy}.{member}", "+made" if member == "__init__" else None
            )
            folder, feature = _REPLACED_API_CLASSES[proxy].split(".")
            found = getattr(import_module(f"passby.node.features.{folder}.api"), feature)
        if told is not None:
            continue
        now = getattr_static(found, member, None) if member else found
        if now is None and is_instance_attribute(found, member):
            continue
        has_self = bool(member) and not isinstance(now, staticmethod)
        now = getattr(now, "__func__", now)
        if now is None or (callable(now) and rejects_old_arguments(now, said, has_self=has_self)):
            if now is not None and not rejects_old_arguments(now, ["*", *said], has_self=has_self):
                reordered.add(place)
            else:
                broken.append(place)
    assert not broken, "\n".join(broken)
    assert reordered == REORDERED.get(snapshot.stem, set())


@pytest.mark.parametrize(
    ("now", "released", "is_rejected"),
    [
        (lambda a, b=0, *, c=0: None, "a b?", False),
        (lambda a: None, "a b?", True),
        (lambda a, c: None, "a c?", True),
        (lambda b, a: None, "a b", True),
        (lambda a, *, c: None, "a c", True),
        (lambda a: None, "a _cache? * _hook?", False),
        (lambda renamed, b: None, "_ b", False),
        (lambda a: None, "a _", True),
    ],
)
def test_the_signature_check_protects_only_public_parameters(
    now: Any, released: str, is_rejected: bool
) -> None:
    assert rejects_old_arguments(now, released.split(), has_self=False) is is_rejected


def test_each_signature_adapter_supplies_all_required_arguments() -> None:
    for place, line in _CHANGED_SIGNATURES.items():
        module, _, name = place.partition(":")
        if line in ("+method", "+value"):
            assert callable(getattr(call_adapters, name.partition(".")[2]))
            continue
        now: Any = import_module(f"passby.{module}")
        for part in name.split("."):
            now = getattr(now, part)
        assert all(hasattr(call_adapters, make) for make in re.findall(r"=(\w+)", line)), place
        given = {re.split("[=:]", word)[0].split(">")[-1] for word in line.split()}
        today = signature(now).parameters.values()
        needed = {one.name for one in today if one.default is Parameter.empty} - {"self"}
        assert needed <= given or given & {"body", "instead"}, place


async def test_service_methods_accept_their_old_arguments(
    tmp_path: Path, nursery: trio.Nursery, autojump_clock: object
) -> None:
    from passby.node.api.lots import LotsApi
    from passby.node.api.mailbox import MailboxApi
    from passby.node.api.own_rules import RuleBody
    from passby.node.api.things import NewThing, NewThingsBody
    from passby.node.market.stock_files import StockFiles

    found: list[Any] = []
    world, dice = MemoryWorld(1, NetworkFaults()), random.Random(1)
    home = VirtualHome("Ann", tmp_path, world, dice, nursery, tasks=lambda s: found.append(s) or ())
    await home.start()
    (service,), price = found, {"minor": 0, "per_amount": 1, "currency": "EUR"}
    node = service.participant
    jam = {"side": "offer", "name": "jam", "unit": "H87", "amount": 1, "price": price}
    lot = (await service.lots.open([jam]))["results"][0]["id"]
    by_hand = LotsApi(node, StockFiles(None, node), service.shown, 1000)
    assert by_hand.lot(lot=lot) == service.lots.lot(id=lot) == service.lots.lot(lot)
    assert service.lots.repeat(lot, 7 * 86_400)["id"] == lot
    assert (await service.lots.repeat(lot, 8 * 86_400))["id"] == lot
    assert (await service.lots.repeat(id=lot, every_s=None))["id"] == lot
    assert service.trading.trades(only_open=True, limit=1) == {"trades": []}
    assert service.mailing.show() == MailboxApi(node, service.people).show()
    assert len([one async for one in service.entries.export(None)]) == 2
    service.wants.add("Golf")
    assert len(service.wants.garage()["things"]) == 1
    service.own_rules.add(RuleBody("low"))
    assert len(service.own_rules.every(None)["rules"]) == 1
    await service.things.add(NewThingsBody([NewThing({"name": "drill"})]))
    _golf, drill = node.things.every()
    assert (await service.things.get(thing=drill.id.hex()))["id"] == drill.id.hex()
    await home.stop()


async def test_a_standalone_participant_creates_its_item_store_on_first_access() -> None:
    async with street(MemoryNetworkFactory()) as lane:
        (ann,) = await lane.start_connected("ann")
        node = ann.participant
        assert node.things is node.things
        assert (list(node.things.every()), await node.makers.concerned.every()) == ([], [])
        with pytest.raises(TypeError, match="part of a running node's Service"):
            signature_adapters.MailboxApi(node, None)
