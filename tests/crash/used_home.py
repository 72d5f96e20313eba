"""A well-used data directory, in which every component of the node has written its files.

Steps that need peers or days run in this process on virtual time. User commands go to a real node
that runs on the directory.
"""

from __future__ import annotations

import json
import random
import shlex
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Any, Final

import trio
from PIL import Image
from trio.testing import MockClock

from passby.node.api.client import Client
from passby.node.cli import run
from passby.node.home.atomic_files import write_private
from passby.node.home.config import with_value
from passby.node.home.data_directory import Home
from passby.node.lab.demo.local_cluster import wait_for
from passby.node.lab.simulate.memory_network import MemoryWorld
from passby.node.lab.simulate.memory_stream import NetworkFaults
from passby.node.lab.simulate.node_cluster import deterministic_patches, simulate
from passby.node.lab.simulate.random_trading import VirtualHome
from passby.protocol.keys import root_words

DAY_S: Final = 86_400
_ANN: Final = """
offer Jam --price 2EUR --amount 12 --photo photo.png
offer Sofa --price 80EUR --lowest 60EUR
offer Eggs --price 2EUR
pause sofa
edit jam --category food/preserves
repeat eggs --every "1 week"
request Hammer --price 9EUR
wish save Ladder --price 20EUR
place add school 52.37,4.88
position token Phone
garage add VW Golf 2009
ride --from home --to 52.36,4.90 --window "{tomorrow} 17:00-19:00"
route add --to Haarlem --at 7:30
thing add brake fluid 946 ml
maker mint --serials A1..A5 --name Jar --out {folder}/codes.csv
sensor add file:readings.json
remind me to bring back the ladder in 40 days
rule add "when the brake fluid is under a litre, ask for more for at most 10 euro"
follow ben
block ben
learn
backup {folder}/copy
"""
_LATER: Final = """
offer Lamp --price 4EUR --lowest 3EUR --photo photo.png
pause lamp
resume lamp
repeat lamp --every "1 week"
request Tent --price 9EUR
wish save Boat --price 20EUR
place add church 52.37,4.88
position token Tablet
garage add Saab 9-3 1999
ride --from home --to 52.36,4.90 --window "{tomorrow} 17:00-19:00"
route add --to Utrecht --at 8:30
thing add olive oil 1 litre
maker mint --serials B1..B5 --name Cup --out {folder}/more.csv
sensor add file:more.json
remind me to water the plants in 41 days
follow ben
unfollow ben
"""
"""Commands that need no peer and make every component write to its files."""
_ID: Final = "A" * 43 + "="
_PRICE: Final = {"minor": 5, "per_amount": 1, "currency": "EUR", "unit": "H87"}
_OTHERS: Final = {
    "policy.txt": "quorum none\n",
    "unwritten": root_words(bytes(32)) + "\n",
    "stock.json": '{"jam.csv":{"jam":["' + "ab" * 32 + '","d",1]}}',
    "facts.json": '{"4012345678901":{"name":"Jam","asked_ms":1}}',
    "phones.json": '{"key":"","phones":[]}',
    "shared.json": '["' + "ab" * 32 + '"]',
    "phrase-confirmed.json": "true",
    "passkeys.json": '[{"id":"AA","public_key":"AA==","domain":"a","browser":"b","created_ms":1}]',
    "email.json": '{"pending":{"address":"a@example.org","code":"1","sent_ms":1}}',
    "email-queue.json": '{"attempts_ms":[1]}',
    "board-consent.json": '["' + "ab" * 32 + '"]',
    "board.json": '[{"author":"' + "ab" * 32 + '","offers":["' + "cd" * 32 + '"],"at_ms":1}]',
    "recalls.json": '["' + "q6ur" * 21 + 'qw=="]',
    "ratings.json": '{"' + "ab" * 32 + '":[5,"good"]}',
    "known.json": '{"peers":[]}',
    "refills.json": "[]",
    "garage.json": '[{"id":"0badcafe","name":"Saab 900"}]',
    "pickups.json": '[{"lot":"'
    + "ab" * 32
    + '","amount":1,"total_minor":5,"passing_ms":1,"until_ms":2}]',
    "away.json": '{"from_ms":0,"until_ms":0,"lots":{}}',
    "street-host.json": '"https://street.example"',
    "tunnel.json": '{"agreed":"https://acme.example/directory"}',
    "tunnel-members.json": '{"is_on":false,"decisions":[{"root":"'
    + "A" * 43
    + '=","name":"Bo","is_approved":true}]}',
    "favourites.json": json.dumps(
        [{"lot": _ID, "version": _ID, "seller": _ID, "price": _PRICE, "at_ms": 1, "is_saved": True}]
    ),
    "favourite-prices.json": json.dumps(
        [
            {
                "lot": _ID,
                "saved_ms": 1,
                "version": _ID,
                "schedule": None,
                "start": _PRICE,
                "lowest": _PRICE,
            }
        ]
    ),
    "left-communities.json": '["peer"]',
    "partners.json": '{"peer":{"entry":{"link":"","at_ms":1,"is_removed":true}}}',
    "partner-users.json": json.dumps({"peer": {"type": "Users", "members": [_ID]}}),
    "standing.json": '{"scores":[],"bans":[]}',
    "pooled.json": '{"season":1,"homes":{}}',
    "taken.json": '[{"wish":"ab","trade":"' + "A" * 43 + '="}]',
}
"""Files written by the user, left by an older release, or created only by external traffic."""


def simulate_trading(folder: Path, asked: set[str]) -> Path:
    """Have Ann trade with Ben and Cem for two days, and return her data directory.

    Args:
        folder: where the data directories are created.
        asked: receives the name of every file that Ann's node tried to open in hers.
    """
    since_ms = time.time_ns() // 1_000_000 - 2 * DAY_S * 1000
    home = Home(folder / "ann")
    with _record_opened_files(home.path, asked):
        simulate(1, partial(_live, folder, since_ms))
    settings = home.config_path.read_text()
    for key, value in (("listen", "/ip4/127.0.0.1/tcp/0"), ("page", "127.0.0.1:0")):
        settings = with_value(settings, key, value)
    for name, text in (_OTHERS | {"config.toml": settings}).items():
        write_private(home.path / name, text.encode())
    return home.path


@contextmanager
def _record_opened_files(home: Path, asked: set[str]) -> Iterator[None]:
    """Record every attempt to open a file under a directory, whether or not it exists."""
    begin, is_on = f"{home}/", True

    def note(event: str, args: tuple[Any, ...]) -> None:
        if is_on and event == "open" and str(args[0]).startswith(begin):
            asked.add(str(args[0]).removeprefix(begin))

    sys.addaudithook(note)  # audit hooks cannot be removed
    try:
        yield
    finally:
        is_on = False


async def _live(folder: Path, since_ms: int, dice: random.Random) -> None:
    with deterministic_patches(dice):
        async with trio.open_nursery() as nursery:
            world = MemoryWorld(1, NetworkFaults((0.005, 0.05)))
            ann, ben, cem = homes = [
                VirtualHome(
                    name,
                    folder,
                    world,
                    dice,
                    nursery,
                    since_ms,
                    on_disk=name == "ann",
                    tasks=lambda node: (
                        node.daily_backup.run,
                        node.tasks["what neighbours look for"],
                    ),
                )
                for name in ("ann", "ben", "cem")
            ]
            for one in homes:
                await one.start()
            for one in (ben, cem):
                link = (await ann.ask("GET", "/v1/invite", {}))["link"]
                await _post(one, "join", address=link)
            await _trade(ann, ben, cem)
            await _serve(ann, ben, cem)
            for one in (ann, cem):
                await one.stop()
            ann.store.close()
            nursery.cancel_scope.cancel()


async def _trade(ann: VirtualHome, ben: VirtualHome, cem: VirtualHome) -> None:
    await _hand_over(ann, ben, lot=await _list(ann, "Jam"))
    request = await _list(ann, "Hammer", side="request")
    await _hand_over(ben, ann, lot=await _list(ben, "Hammer"), request=request)
    ladder = await _list(ann, "Ladder")
    first, second = [(await _post(one, "trades", lot=ladder))["id"] for one in (ben, cem)]
    await _post(ann, f"trades/{first}/accept")
    await _post(ann, f"trades/{second}/queue")


async def _serve(ann: VirtualHome, ben: VirtualHome, cem: VirtualHome) -> None:
    """Have Ann host mail and backups, act as a community node, and learn peers' addresses."""
    for one, other in ((ann, ben), (ben, ann)):
        await _post(one, "mailbox/serve", author=other.name)
        await _post(other, "mailbox/use", at=(await one.ask("GET", "/v1/id", {}))["peer_id"])
    saw, toaster = await _list(ben, "Saw"), await _list(cem, "Toaster")
    await ann.ask("GET", "/v1/book", {"text": "saw", "looks": 1})
    await _advance_clock(DAY_S / 2)
    await ben.stop()
    await _post(cem, "questions", lot=saw, text="Is it sharp?")
    await _post(ann, "street", on=True)
    await _post(ann, "taken-down", lot=toaster, why="It may catch fire")
    await _advance_clock(DAY_S / 2)


async def _hand_over(lister: VirtualHome, taker: VirtualHome, **what: str) -> None:
    trade = (await _post(taker, "trades", **what))["id"]
    await _post(lister, f"trades/{trade}/accept")
    code = (await taker.ask("GET", f"/v1/trades/{trade}", {}))["code"]
    await _post(lister, f"trades/{trade}/handover", code=code)
    await _post(taker, f"trades/{trade}/receive")
    await _post(lister, f"trades/{trade}/paid")


async def _list(home: VirtualHome, name: str, side: str = "offer") -> str:
    (made,) = (await _post(home, "lots", lots=[_thing(name, side)]))["results"]
    return str(made["id"])


def _thing(name: str, side: str) -> dict[str, Any]:
    price = {"minor": 900, "per_amount": 1, "currency": "EUR"}
    return {"side": side, "name": name, "unit": "H87", "amount": 1, "price": price}


async def _post(home: VirtualHome, path: str, **said: Any) -> Any:
    """POST to a node's API and give it time to process the request."""
    answer = await home.ask("POST", f"/v1/{path}", said)
    await trio.sleep(5)
    return answer


async def _advance_clock(seconds: float) -> None:
    """Jump the clock forward, as if the machine had been suspended."""
    clock = trio.lowlevel.current_clock()
    assert isinstance(clock, MockClock)
    clock.jump(seconds)
    await trio.sleep(20)


def run_solo_commands(home: Path) -> None:
    """Run the commands that need no peer against a node on this data directory."""
    folder = home.parent
    Image.new("RGB", (120, 90), "red").save(folder / "photo.png")
    heard = {"n": "shelf", "u": "Cel", "v": 7, "t": time.time()}
    (folder / "readings.json").write_text(json.dumps([heard]) + "\n")
    (folder / "more.json").write_text("")
    _run_commands(home, _ANN, folder)
    node = Client(Home(home), "")
    found = wait_for("the sensor", lambda: node.call("GET", "/v1/sensors")["found"])
    node.call("POST", "/v1/sensors", body={"sensor": found[0]["sensor"]})


def run_more_commands(home: Path) -> None:
    """Run more CLI commands against the node at `home`, so that each component writes again."""
    _run_commands(home, _LATER, home.parent)


def _run_commands(home: Path, lines: str, folder: Path) -> None:
    tomorrow = time.strftime("%Y-%m-%d", time.localtime(time.time() + 86_400))
    for line in lines.strip().splitlines():
        words = shlex.split(line.format(tomorrow=tomorrow, folder=folder))
        words = [str(folder / word) if (folder / word).is_file() else word for word in words]
        words = [word.replace("file:", f"file:{folder}/") for word in words]
        assert run(["--home", str(home), *words]) == 0, line
