"""The local API of two real daemons over their Unix sockets: main routes and invalid input."""

from __future__ import annotations

import json
import re
import socket
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing
from typing import Any

import h11
import pytest
from tests.node.api.schema_check import operations

from passby.geo.cells import cell_at, cell_text
from passby.ledger.store_sqlite import SqliteReader
from passby.node.api.route_registration import API_BODY_MAX
from passby.node.events import EVENT_READERS_MAX
from passby.node.home.backup import MAGIC
from passby.node.lab.demo.local_cluster import LocalNode, free_ports, wait_for
from passby.node.market.limits import API_LOTS_MAX
from passby.protocol.errors import Exit, LocalError, RefusedError
from passby.protocol.keys import SigningKey

pytestmark = pytest.mark.e2e

CELL = cell_text(cell_at(52.375, 4.884))
EURO = {"minor": 400, "per_amount": 946, "currency": "EUR"}
DAY_MS = 24 * 3600 * 1000


def now_ms() -> int:
    return time.time_ns() // 1_000_000


def lot(**changes: Any) -> dict[str, Any]:
    return {
        "side": "offer",
        "name": "Brake fluid",
        "category": "fluids/brake-fluid",
        "unit": "MLT",
        "amount": 946,
        "price": EURO,
    } | changes


@pytest.fixture(scope="module")
def pair(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[LocalNode, LocalNode]]:
    """Yield Ann's and Ben's connected nodes."""
    folder = tmp_path_factory.mktemp("api")
    ann, ben = (
        LocalNode(folder / name, name, CELL, port, now_ms())
        for name, port in zip(("ann", "ben"), free_ports(2), strict=True)
    )
    for each in (ann, ben):
        each.start()
    try:
        for each in (ann, ben):
            each.wait_until_up()
        ben.post("/v1/join", {"address": ann.get("/v1/invite")["link"]})
        wait_for("sync", lambda: ann.get("/v1/status")["chains"] == 2)
        yield ann, ben
    finally:
        codes = [ann.stop(), ben.stop()]
    assert codes == [0, 0]
    said = [(each.home.log_path).read_text() for each in (ann, ben)]
    assert not [line for log in said for line in log.splitlines() if "a bug" in line]


@pytest.fixture
def ann(pair: tuple[LocalNode, LocalNode]) -> LocalNode:
    return pair[0]


@pytest.fixture
def ben(pair: tuple[LocalNode, LocalNode]) -> LocalNode:
    return pair[1]


def post_lot(ann: LocalNode, **changes: Any) -> str:
    """Publish one listing and return its id."""
    (result,) = ann.post("/v1/lots", {"lots": [lot(**changes)]})["results"]
    found: str = result["id"]
    return found


def raw(
    node: LocalNode,
    method: str,
    target: str,
    body: bytes = b"",
    headers: Sequence[tuple[str, str]] = (),
) -> tuple[int, Any]:
    """Send raw bytes as a request, and return the status and the decoded JSON response."""
    status, answer = raw_bytes(node, method, target, body, headers)
    return status, json.loads(answer)


def raw_bytes(
    node: LocalNode,
    method: str,
    target: str,
    body: bytes = b"",
    headers: Sequence[tuple[str, str]] = (),
) -> tuple[int, bytes]:
    """Send raw bytes as a request, and return the status and the response body."""
    http = h11.Connection(h11.CLIENT)
    with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as link:
        link.settimeout(60)
        link.connect(str(node.home.socket_path))
        head = h11.Request(
            method=method,
            target=target,
            headers=[
                ("Host", "passby"),
                ("Connection", "close"),
                ("Content-Length", str(len(body))),
                *headers,
            ],
        )
        said = (head, h11.Data(data=body), h11.EndOfMessage())
        # Send everything at once, because the daemon may close as soon as it has responded.
        link.sendall(b"".join(http.send(event) or b"" for event in said))
        status, answer = 0, b""
        while True:
            event = http.next_event()
            if event is h11.NEED_DATA:
                http.receive_data(link.recv(65536))
            elif isinstance(event, h11.Response):
                status = event.status_code
            elif isinstance(event, h11.Data):
                answer += bytes(event.data)
            elif isinstance(event, h11.EndOfMessage):
                return status, answer


def assert_refused(answer: tuple[int, Any], *, status: int = 400, words: str = "") -> None:
    """Assert that a response is a short, clear error."""
    assert answer[0] == status, answer
    error = answer[1]["error"]
    assert words in error["message"]
    assert error["message"][0].isupper() or not error["message"][0].isalpha()
    assert error["exit_code"] in list(Exit)
    assert len(error["message"]) < 400


# --- every route -----------------------------------------------------------------------


def test_status_identity_and_ledger_routes_describe_the_running_node(
    ann: LocalNode, ben: LocalNode
) -> None:
    me, other = ann.get("/v1/id"), ben.get("/v1/id")
    status = ann.get("/v1/status")
    assert (status["author"], status["peer_id"]) == (me["author"], me["peer_id"])
    assert status["clock"] == {"ok": True, "note": ""}
    assert status["read_only"] is None
    assert ann.get("/healthz") == {"ok": True}
    assert [peer["peer_id"] for peer in ann.get("/v1/peers")["peers"]] == [other["peer_id"]]
    assert ann.get("/v1/invite")["link"].startswith("passby://join/")
    checks = {check["name"]: check["ok"] for check in ann.get("/v1/doctor")["checks"]}
    assert checks["own chain"]
    assert checks["clock"]
    assert checks["ledger"]
    assert ann.post("/v1/clock/accept")["ok"]
    heads = {head["name"] for head in ann.get("/v1/ledger/heads")["heads"]}
    assert {"ann", "ben"} <= heads
    (genesis,) = ann.get("/v1/ledger/log", before=2)["entries"]
    assert genesis["type_name"] == "genesis"
    assert ann.get("/v1/ledger/log", author=other["author"][:12])["entries"]
    assert ann.get(f"/v1/ledger/entries/{genesis['id'][:12]}")["raw"]
    (found,) = ann.get("/v1/which", **{"for": "person"}, words="ben")["found"]
    assert found["id"] == other["author"]
    lines = list(ann.client.lines("/v1/ledger/export", {"author": me["author"]}))
    assert bytes.fromhex(json.loads(lines[0])["record"])
    (device,) = ann.get("/v1/devices")["devices"]
    assert (device["device"], device["here"], device["sealed_at"]) == (me["author"], True, None)
    assert ann.get("/v1/notify") == {
        "ways": [],
        "ok": True,
        "detail": "only in `passby notifications`",
    }
    assert ann.post("/v1/notify/test") == {"told": []}


def test_a_node_reports_its_health_and_can_become_a_community_node(
    ann: LocalNode, ben: LocalNode
) -> None:
    assert ann.get("/livez") == {"ok": True}
    ready = {"ok": True, "store": True, "clock": True, "neighbour": True, "ledger": "ok"}
    response = ann.get("/readyz")
    scan = {name: response[name] for name in ("scanning", "scanned_ms")}
    assert response == ready | scan | {"clock_note": "", "read_only": False}
    assert ann.get("/v1/street")["on"] is False
    served = ann.post("/v1/street", {"on": True})
    assert (served["on"], served["reach"]["ok"]) == (True, True)
    assert served["most"].pop("mailbox") in range(64, 513, 64)  # depends on the machine
    assert served["most"] == {"relay": 96, "witness": 128}
    ben.post("/v1/mailbox/use", {"at": ann.get("/v1/id")["peer_id"]})
    wait_for("ben's mailbox", lambda: ben.get("/v1/mailbox")["uses"]["connected"])
    (guest,) = ann.get("/v1/street")["people"]
    assert (guest["name"], guest["mailbox"]) == ("ben", True)
    stopped = ann.post("/v1/street", {"on": False})
    assert [one["name"] for one in stopped["told"]] == ["ben"]
    assert ann.home.config().relay_for == "nobody"
    ben.post("/v1/mailbox/use", {"at": ""})


def test_reporting_an_offer_is_public_and_taking_it_down_is_local_and_reversible(
    ann: LocalNode, ben: LocalNode
) -> None:
    lot = post_lot(ben, name="Old ladder")
    wait_for("the lot", lambda: [one for one in _book(ann) if one["id"] == lot])
    said = {"lot": lot, "why": "unsafe", "text": "A rung is broken"}
    (flagged,) = ann.post("/v1/flags", said)["offers"]
    assert (flagged["name"], flagged["flags"][0]["text"]) == ("Old ladder", "A rung is broken")
    # Ben can read it, as can everyone else who stores Ann's chain.
    (seen,) = wait_for("the flag", lambda: ben.get("/v1/flags")["offers"])
    assert (seen["flags"][0]["name"], seen["flags"][0]["known"]) == ("ann", True)
    with pytest.raises(LocalError, match="your own"):
        ben.post("/v1/flags", said)

    taken = ann.post("/v1/taken-down", {"lot": lot, "why": "A rung is broken"})
    assert taken["told"]
    assert lot not in [one["id"] for one in _book(ann)]
    assert lot in [one["id"] for one in _book(ben)]
    (thread,) = wait_for("the reason", lambda: _threads(ben, "Old ladder"))
    assert "A rung is broken" in thread["last"]["text"]
    assert ann.post("/v1/taken-down", {"lot": lot})["offers"][0]["taken_down"] is None
    assert lot in [one["id"] for one in _book(ann)]
    with pytest.raises(LocalError, match="haven't taken this offer down"):
        ann.post("/v1/taken-down", {"lot": lot})
    assert ann.post("/v1/flags", {"lot": lot, "why": "nothing"})["offers"][0]["flags"] == []


def test_a_peer_sees_an_offered_items_history_but_not_the_owners_private_notes(
    ann: LocalNode, ben: LocalNode
) -> None:
    fluid = {"name": "Brake fluid DOT 4", "unit": "MLT", "batch": "L7"}
    new = {"product": fluid, "amount": 946, "notes": {"place": ["Garage"], "paid_minor": 1800}}
    (thing,) = ann.post("/v1/things", {"things": [new]})["things"]
    path = f"/v1/things/{thing['id']}"
    ann.post(f"{path}/happened", {"kind": "opened", "text": "For the old car"})
    (off,) = [ann.post(f"{path}/split", {"amount": 46})]
    whole = ann.post(f"{path}/merge", {"other": off["id"]})
    assert whole["amount"] == 946
    path = f"/v1/things/{whole['id']}"
    assert ann.post(f"{path}/note", {"notes": {"tags": ["car"]}})["notes"]["paid_minor"] == 1800
    entry = ann.post(f"{path}/publish")["entry"]
    lot = post_lot(ann, name="Brake fluid", amount=946, thing=entry)
    wait_for("the lot", lambda: [one for one in _book(ben) if one["id"] == lot])
    seen = ben.get(f"/v1/lots/{lot}/history")
    assert [event["kind"] for event in seen["events"]] == [
        "registered",
        "opened",
        "split",
        "merged",
    ]
    assert (seen["amount"], seen["owners"], seen["product"]["batch"]) == (946, 1, "L7")
    assert "Garage" not in json.dumps(seen)
    assert ann.get(path)["notes"]["place"] == ["Garage"]
    with pytest.raises(LocalError, match="event isn't possible"):
        ann.post(f"{path}/happened", {"kind": "used", "amount": 947})
    account = ann.get("/v1/things/account", figure="came", thing=whole["id"])
    assert account["all"]["kept"] == {
        "grams": 0,
        "pieces": 1,
        "unweighed": 1,
        "things": 1,
        "unweighed_things": 1,
    }
    assert [entry["amount"] for entry in account["entries"]] == [946]
    assert not ann.get("/v1/things/account", maker="Bosch", year=2020)["years"]
    with pytest.raises(LocalError, match="Unknown statistic"):
        ann.get("/v1/things/account", figure="sold")
    ann.post(f"/v1/things/{off['id']}/forget")
    assert [one["id"] for one in ann.get("/v1/things", gone=1)["things"]] == [whole["id"]]


def test_an_item_exported_as_a_document_can_be_imported_on_another_node(
    ann: LocalNode, ben: LocalNode
) -> None:
    bike = {"name": "Cargo bicycle", "gtin": "4012345111118", "serial": "98", "grams": 25_000}
    (thing,) = ann.post("/v1/things", {"things": [{"product": bike}]})["things"]
    path = f"/v1/things/{thing['id']}"
    ann.post(f"{path}/happened", {"kind": "repaired", "text": "New chain"})

    link = ann.get(f"{path}/document", form="link", host="ann.example")["link"]
    assert link == "https://ann.example/01/04012345111118/21/98"
    assert ann.get("/v1/code", text=link)["things"] == [thing["id"]]
    assert ben.get("/v1/code", text=link)["things"] == []
    assert ben.get("/v1/code", text=link)["facts"] is None
    assert_refused(raw(ben, "POST", "/v1/code", b"no photo"), words="photo cannot be read")

    history = ann.get(f"{path}/document")["document"]
    came = ben.post("/v1/things/documents", {"document": history})
    (copy,) = came["things"]
    assert copy["product"]["serial"] == "98"
    assert copy["id"] != thing["id"]
    events = ben.get(f"/v1/things/{copy['id']}")["events"]
    assert [event["kind"] for event in events] == ["registered", "repaired"]
    again = ben.post("/v1/things/documents", {"document": history})
    assert (again["things"], again["known"]) == ([], [copy["id"]])
    with pytest.raises(LocalError, match="already in your inventory"):
        ann.post("/v1/things/documents", {"document": history})

    with pytest.raises(LocalError, match="never published"):
        ann.get(f"{path}/document", signed=1)
    ann.post(f"{path}/publish")
    assert ann.get(f"{path}/document", signed=1)["document"]["passby:proof"]

    passport = ann.get(f"{path}/document", form="untp", signed=1)["document"]
    (second,) = ben.post("/v1/things/documents", {"document": passport})["things"]
    assert second["product"]["grams"] == 25_000
    assert "did:key:z6Mk" in second["notes"]["text"]
    with pytest.raises(LocalError, match="Unknown format"):
        ann.get(f"{path}/document", form="pdf")
    with pytest.raises(LocalError, match="not an EPCIS document"):
        ann.post("/v1/things/documents", {"document": [7]})


def test_a_makers_recall_reaches_the_owners_of_its_items(ann: LocalNode, ben: LocalNode) -> None:
    product = {"name": "Brake fluid", "gtin": "4012345678901", "batch": "L7"}
    mint = ann.post("/v1/mints", {"product": product, "first": "A0001", "last": "A0300"})
    assert [one["id"] for one in ann.get("/v1/mints")["mints"]] == [mint["id"]]
    (coded,) = ann.get(f"/v1/mints/{mint['id']}/codes", skip=41, limit=1)["codes"]
    (made,) = ann.post(f"/v1/mints/{mint['id']}/make", {"serials": ["A0001"]})["things"]
    assert ann.get(f"/v1/things/{made['id']}")["last"] == "made"
    account = ann.get("/v1/things/account", maker=_author(ann), figure="made")
    assert account["all"]["made"] == {
        "grams": 0,
        "pieces": 300,
        "unweighed": 300,
        "things": 300,
        "unweighed_things": 300,
    }
    assert [(one["thing"], one["amount"]) for one in account["entries"]] == [(mint["id"], 300)]
    new = {"code": coded["code"], "notes": {"place": ["Garage"]}}
    (bottle,) = ben.post("/v1/things", {"things": [new]})["things"]
    assert (bottle["product"]["serial"], bottle["product"]["maker"]) == ("A0042", _author(ann))
    said = {"kind": "recall", "text": "It boils.", **product, "serials": ["A0040", "A0050"]}
    del said["name"]
    sent = ann.post("/v1/own-notices", said)
    (notice,) = wait_for("the recall", lambda: ben.get("/v1/maker-notices")["notices"])
    assert (notice["is_makers_word"], notice["maker_name"]) == (True, "ann")
    assert ben.get("/v1/maker-notices", thing=bottle["id"])["notices"] == [notice]
    (told,) = wait_for("news", lambda: _of_kind(ben, "recall"))
    assert (told["text"], told["thing"]) == (
        "ann has recalled Brake fluid: It boils.",
        bottle["id"],
    )
    ben.post(f"/v1/maker-notices/{sent['id']}/answer", {"thing": bottle["id"], "text": "Mine?"})
    (mine,) = wait_for("the answer", lambda: ann.get("/v1/own-notices")["notices"][0]["answers"])
    assert (mine["text"], mine["who"] == _author(ben)) == ("Mine?", False)
    ann.post(f"/v1/thing-answers/{mine['id']}/reply", {"text": "Yes."})
    wait_for("the reply", lambda: _of_kind(ben, "maker"))
    assert ben.post("/v1/muted-makers", {"maker": _author(ann)})["muted"]
    assert ben.get("/v1/muted-makers")["makers"] == [{"maker": _author(ann), "maker_name": "ann"}]


def _author(home: LocalNode) -> str:
    return str(home.get("/v1/id")["author"])


def _of_kind(home: LocalNode, kind: str) -> list[dict[str, Any]]:
    return [one for one in home.get("/v1/news")["notices"] if one["kind"] == kind]


def test_a_homebox_inventory_import_can_be_previewed_applied_and_undone(ann: LocalNode) -> None:
    rows = ["HB.name,HB.location,HB.quantity,HB.import_ref", "Saw,Garage / Shelf,2,a", "Vase,,1,b"]
    export = "\n".join([*rows, ",Hall,1,c", "Rope,,0,d"]).encode()
    path = "/v1/things/import?name=homebox.csv&dates=day&currency=chf"
    _, seen = raw(ann, "POST", f"{path}&dry_run=1", export)
    assert (seen["program"], seen["things"], seen["new"], seen["added"]) == ("Homebox", 2, 2, 0)
    assert (seen["gone"], seen["faults"]) == (1, [{"line": 4, "reason": "the name is empty"}])
    assert seen["examples"][0]["notes"]["place"] == ["Garage", "Shelf"]
    before = len(ann.get("/v1/things")["things"])
    assert raw(ann, "POST", path, export)[1]["added"] == 2
    assert raw(ann, "POST", path, export)[1]["new"] == 0
    assert len(ann.get("/v1/things")["things"]) == before + 2
    assert raw(ann, "POST", "/v1/things/import/undo?dry_run=1")[1]["erased"] == 2
    assert raw(ann, "POST", "/v1/things/import/undo")[1] == {"erased": 2, "kept": []}
    assert_refused(raw(ann, "POST", "/v1/things/import/undo"), status=409, words="no more imports")
    assert_refused(raw(ann, "POST", f"{path}&dates=year", export), words="day or month")


def test_the_settings_session_phrase_and_backup_routes_return_results_and_clear_errors(
    ann: LocalNode,
) -> None:
    settings = {one["key"]: one["value"] for one in ann.get("/v1/settings")["settings"]}
    assert (settings["name"], settings["page_home"]) == ("ann", "off")
    assert ann.post("/v1/settings", {"key": "place", "value": " the blue door "})["value"] == (
        "the blue door"
    )
    assert ann.home.config().place == "the blue door"
    assert ann.post("/v1/settings", {"key": "place", "value": "none"})["value"] == ""
    with pytest.raises(LocalError, match="pay_to"):
        ann.post("/v1/settings", {"key": "pay_to", "value": "DE00 1234"})
    assert "/enter/" in ann.post("/v1/page")["link"]
    with pytest.raises(LocalError, match="Phones can't reach"):
        ann.post("/v1/page", {"scope": "door", "name": "phone"})
    assert ann.get("/v1/passes")["passes"] == []
    with pytest.raises(LocalError, match="No signed-in browser"):
        ann.post("/v1/passes/00000000/take-back")
    assert ann.get("/v1/words") == {"kept": False, "asked": []}
    with pytest.raises(LocalError, match="no longer stored here"):
        ann.post("/v1/words")
    assert ann.get("/v1/status")["backup"]["copied_ms"] is None
    status, copy = raw_bytes(ann, "GET", "/v1/backup")
    assert (status, copy[: len(MAGIC)]) == (200, MAGIC)
    assert ann.get("/v1/status")["backup"]["copied_ms"]


def test_a_question_about_a_listing_creates_a_notification_that_can_be_marked_read(
    ann: LocalNode, ben: LocalNode
) -> None:
    lot = post_lot(ann, name="Step ladder")
    wait_for("the lot", lambda: [one for one in _book(ben) if one["id"] == lot])
    asked = ben.post("/v1/questions", {"lot": lot, "text": "How wide is it?"})
    assert (asked["name"], asked["own"], asked["unread"]) == ("Step ladder", False, 0)
    (thread,) = wait_for("the question", lambda: _threads(ann, "Step ladder"))
    path = f"/v1/threads/{thread['id']}"
    # The notification is sent only after it is stored on disk.
    (notice,) = wait_for(
        "the notice", lambda: [one for one in _of_kind(ann, "message") if one["lot"] == lot]
    )
    assert (notice["kind"], notice["new"]) == ("message", True)
    assert ann.post(f"{path}/read")["unread"] == ann.get(path)["unread"] == 0
    assert ann.post(f"{path}/say", {"text": "45 cm"})["last"]["text"] == "45 cm"
    assert ann.post("/v1/news/seen")["seen_ms"]
    assert ann.get("/v1/news")["new"] == 0


def test_a_request_retried_with_the_same_idempotency_key_runs_only_once(ann: LocalNode) -> None:
    body = json.dumps({"lots": [lot(name="Only once")]}).encode()
    key = (("Idempotency-Key", "a" * 32),)
    # The first request is cut off halfway, and the second one's response is never read.
    for sent in (body[:20], body):
        with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as link:
            link.connect(str(ann.home.socket_path))
            head = f"POST /v1/lots HTTP/1.1\r\nHost: passby\r\nIdempotency-Key: {'a' * 32}\r\n"
            link.sendall(f"{head}Content-Length: {len(body)}\r\n\r\n".encode() + sent)
    first, second = (raw(ann, "POST", "/v1/lots", body, headers=key) for _ in range(2))
    assert first == second
    assert first[0] == 200
    names = [one["name"] for one in ann.get("/v1/book", own=1)["lots"]]
    assert names.count("Only once") == 1
    other = (("Idempotency-Key", "b" * 65),)
    assert_refused(raw(ann, "POST", "/v1/lots", body, headers=other), words="64 characters")


def test_an_idempotent_retry_does_not_return_a_deleted_recovery_phrase(ann: LocalNode) -> None:
    kept = ann.home.unwritten_path
    kept.touch(0o600)
    kept.write_text("abandon " * 23 + "art")
    key = (("Idempotency-Key", "e" * 32),)
    assert len(raw(ann, "POST", "/v1/words", b"{}", headers=key)[1]["words"]) == 24
    kept.unlink()
    after = raw(ann, "POST", "/v1/words", b"{}", headers=key)
    assert_refused(after, status=409, words="no longer stored here")


def test_a_full_export_omits_the_secret_ntfy_topic(ann: LocalNode) -> None:
    for value in ("https://ntfy.example/ann-7f3a", "none"):
        ann.post("/v1/settings", {"key": "ntfy", "value": value})
        told = "".join(map(str, ann.client.lines("/v1/everything")))
        assert "ann-7f3a" not in told
        assert ("since it is secret" in told) == (value != "none")


def test_database_files_are_readable_only_by_their_owner(ann: LocalNode) -> None:
    ann.post("/v1/things", {"things": [{"product": {"name": "Diary"}, "amount": 1}]})
    modes = {path.name: path.stat().st_mode & 0o777 for path in ann.home.path.glob("*.db*")}
    assert {"passby.db", "things.db"} <= modes.keys()
    assert set(modes.values()) == {0o600}, modes


def test_idempotency_keys_are_recorded_for_plain_listings_but_not_for_keyed_imports(
    ann: LocalNode,
) -> None:
    """An import that has row keys is safe to repeat without an idempotency key."""
    plain = {"lots": [lot(name="Bolts")]}
    rows = {"source": "bolts.csv", "keys": ["bolts"], "lots": [lot(name="Bolts, long")]}
    for key, body in (("c" * 32, plain), ("d" * 32, rows)):
        headers = (("Idempotency-Key", key),)
        assert raw(ann, "POST", "/v1/lots", json.dumps(body).encode(), headers=headers)[0] == 200
    with closing(SqliteReader.open(ann.home.database_path)) as reader:
        assert [reader.has_called(key * 32) for key in "cd"] == [True, False]


def test_undoing_an_import_closes_the_listings_that_it_published(ann: LocalNode) -> None:
    rows = {"source": "shop.csv", "keys": ["nails"]}
    assert ann.post("/v1/imports", rows) == {
        "rows": 1,
        "follows": [],
        "missing": [],
        "known": False,
        "room": 14_999,
    }
    asked = {**rows, "lots": [lot(name="Nails")], "run": "1"}
    assert ann.post("/v1/lots", {**asked, "dry_run": True})["results"][0]["done"] == "listed"
    (listed,) = ann.post("/v1/lots", asked)["results"]
    assert listed["id"] in [one["id"] for one in ann.get("/v1/book", own=1)["lots"]]
    assert ann.post("/v1/imports/undo")["closed"] == 1
    assert listed["id"] not in [one["id"] for one in ann.get("/v1/book", own=1)["lots"]]


def _threads(home: LocalNode, thing: str) -> list[Any]:
    return [one for one in home.get("/v1/threads")["threads"] if one["name"] == thing]


def _book(node: LocalNode) -> list[Any]:
    found: list[Any] = node.get("/v1/book")["lots"]
    return found


def test_a_trade_runs_from_offer_to_settlement_through_the_api(
    ann: LocalNode, ben: LocalNode
) -> None:
    # Other tests' listings would compete for the suggestion, so this product is unique.
    product = {"name": "Olive oil", "category": "food/oil"}
    offer = post_lot(ann, best_before_ms=now_ms() + 35 * DAY_MS, **product)
    request = post_lot(ben, side="request", amount=473, **product)
    matches = wait_for(
        "match", lambda: [m for m in _matches(ben, request) if m["offer"]["id"] == offer]
    )
    assert (matches[0]["amount"], matches[0]["total_minor"]) == (473, 200)
    assert matches[0]["reasons"]
    assert 0 < matches[0]["suggested"] <= 473
    trade = ben.post("/v1/trades", {"lot": offer[:16], "request": request, "text": "Half of it?"})
    assert (trade["state"], trade["role"], trade["code"]) == ("PROPOSED", "taker", None)
    path = f"/v1/trades/{trade['id'][:12]}"
    wait_for("the propose", lambda: _state(ann, path) == "PROPOSED")
    turn = ann.get(path)["your_turn"]
    assert [step["step"] for step in turn] == ["reserve", "cancel"]
    assert ann.get("/v1/status")["your_turn"] == 1
    ann.post(f"{path}/accept")
    wait_for("confirm and commit", lambda: _state(ben, path) == "CONFIRMED")
    code = ben.get(path)["code"]
    assert len(code.split()) == 4
    assert ann.get(path)["code"] is None
    ann.post(f"{path}/handover", {"code": code})
    wait_for("the handover", lambda: _state(ben, path) == "IN_CUSTODY")
    ben.post(f"{path}/receive")
    wait_for("the receipt", lambda: _state(ann, path) == "DELIVERED")
    assert ann.post(f"{path}/paid")["state"] == "SETTLED"
    wait_for("the end", lambda: _state(ben, path) == "SETTLED")
    words = [entry["words"] for entry in ben.get(path)["entries"]]
    assert words[0] == "ben requested it"
    assert "ann received the money" in words
    assert trade["id"] in [each["id"] for each in ben.get("/v1/trades")["trades"]]
    assert trade["id"] not in [each["id"] for each in ben.get("/v1/trades", state="open")["trades"]]
    left = [each for each in ben.get("/v1/book", own="0")["lots"] if each["id"] == offer]
    assert [each["remaining"] for each in left] == [473]


def _matches(node: LocalNode, lot_id: str) -> list[Any]:
    found: list[Any] = node.get("/v1/matches", lot=lot_id)["matches"]
    return found


def _state(node: LocalNode, path: str) -> str | None:
    try:
        state: str = node.get(path)["state"]
    except RefusedError:
        return None
    except LocalError as error:
        if error.exit_code is not Exit.REFUSED:
            raise
        return None
    return state


def test_the_order_book_can_be_filtered_by_text_category_gtin_and_owner(ann: LocalNode) -> None:
    mine = post_lot(ann, name="Blue Bottle", category="household", gtin="4006381333931")

    def found(**query: Any) -> list[str]:
        return [each["id"] for each in ann.get("/v1/book", **query)["lots"]]

    assert found(text="bLUE b") == [mine]
    assert found(category="household") == [mine]
    assert found(gtin="4006381333931") == [mine]
    assert found(gtin="04006381333931") == [mine]
    assert mine not in found(own="0")
    assert mine in found(own="1", limit=1000)
    assert found(category="no-such") == []
    assert found(text="\u0000 \U0001f600") == []
    assert len(found(limit=1)) == 1


def test_the_event_stream_limits_its_subscribers_and_reports_a_new_listing(ann: LocalNode) -> None:
    links = []
    try:
        for _ in range(EVENT_READERS_MAX + 2):
            link = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
            links.append(link)
            link.settimeout(60)
            link.connect(str(ann.home.socket_path))
            link.sendall(b"GET /v1/events HTTP/1.1\r\nHost: x\r\n\r\n")
            if link.recv(4096).startswith(b"HTTP/1.1 409"):
                break
        else:
            pytest.fail("nobody counts the listeners")
    finally:
        for link in links:
            link.close()

    def listener() -> Iterator[str] | None:
        lines = ann.client.lines("/v1/events")
        try:
            return lines if next(lines) else None
        except LocalError:
            return None

    lines = wait_for("room for a listener", listener)
    mine = post_lot(ann)
    assert mine in next(line for line in lines if mine in line)


# --- bad input -------------------------------------------------------------------------

BAD_LOTS: dict[str, tuple[dict[str, Any], str]] = {
    "unit": ({"unit": "furlong"}, "unit"),
    "no unit": ({"unit": None}, "unit"),
    "currency": ({"price": EURO | {"currency": "XQX"}}, "unknown currency"),
    "small currency": ({"price": EURO | {"currency": "eur"}}, "currency"),
    "empty currency": ({"price": EURO | {"currency": ""}}, "unknown currency"),
    "gold": ({"price": EURO | {"currency": "XAU"}}, "unknown currency"),
    "no price": ({"price": None}, "price"),
    "price per nothing": ({"price": EURO | {"per_amount": 0}}, "at least one unit"),
    "negative price": ({"price": EURO | {"minor": -1}}, "minor"),
    "price beyond counting": (
        {"price": EURO | {"minor": 2**53 - 1, "per_amount": 1}},
        "is too large",
    ),
    "amount 0": ({"amount": 0}, "greater than 0"),
    "amount below 0": ({"amount": -1}, "amount"),
    "amount no number": ({"amount": "946"}, "amount"),
    "amount in parts": ({"amount": 1.5}, "amount"),
    "amount true": ({"amount": True}, "amount"),
    "amount huge": ({"amount": 10**30}, "amount"),
    "below the step": ({"amount": 100, "step": 500}, "less than the step size"),
    "below the minimum": ({"amount": 100, "minimum": 500}, "less than the minimum"),
    "step 0": ({"step": 0}, "at least 1"),
    "best-before": ({"best_before_ms": 1_000_000_000_000}, "best-before is in the past"),
    "last day": ({"until_ms": 1}, "last day is in the past"),
    "year 300000": ({"until_ms": 10**16}, "until_ms"),
    "window": ({"window": {"from_ms": 2**47, "until_ms": 2**46}}, "window ends before"),
    "window past": ({"window": {"from_ms": 1, "until_ms": 2}}, "end of the window is in the past"),
    "check digit": ({"gtin": "4006381333932"}, "check digit should be 1"),
    "no gtin": ({"gtin": "x" * 10_000}, "not a valid barcode number"),
    "nowhere": ({"lat": 91, "lon": 4.9}, "not a valid latitude"),
    "half a place": ({"lat": 52.3}, "a latitude and a longitude"),
    "no cell": ({"cell": "zzz"}, "not a valid H3 cell"),
    "a country": ({"cell": "821967fffffffff"}, "larger than a neighbourhood"),
    "no name": ({"name": ""}, "name"),
    "blank name": ({"name": " \t "}, "name"),
    "long name": ({"name": "x" * 121}, "name"),
    "name no text": ({"name": 5}, "name"),
    "no category": ({"category": "//"}, "not a valid category"),
    "long text": ({"text": "x" * 1501}, "1500 characters"),
    "text of many bytes": ({"text": "\U0001f600" * 1400}, "bytes"),
    "side": ({"side": "swap"}, "side"),
    "condition": ({"condition": "shiny"}, "condition"),
    "unknown field": ({"colour": "red"}, "colour"),
    "radius": ({"radius_m": -1}, "radius_m"),
}


def test_each_invalid_listing_gets_its_own_error_and_valid_ones_are_published(
    ann: LocalNode,
) -> None:
    before = ann.get("/v1/status")["head"]["seq"]
    lots = [lot(**changes) for changes, _ in BAD_LOTS.values()]
    results = ann.post("/v1/lots", {"lots": [lot(), *lots, lot()]})["results"]
    assert [result["seq"] for result in (results[0], results[-1])] == [before + 1, before + 2]
    for (name, (_, words)), result in zip(BAD_LOTS.items(), results[1:-1], strict=True):
        assert words in result["error"]["message"], name
        assert len(result["error"]["message"]) < 300, name
    assert ann.get("/v1/status")["head"]["seq"] == before + 2


def test_text_is_unicode_normalised_and_a_lone_surrogate_is_refused(ann: LocalNode) -> None:
    name = "Cafe\u0301"
    post_lot(ann, name=name)
    names = [each["name"] for each in ann.get("/v1/book", text="Caf\u00e9")["lots"]]
    assert names == ["Caf\u00e9"]
    for body in (rb'{"lots":[{"name":"\ud800"}]}', b'{"lots":[{"name":"\xed\xa0\x80"}]}'):
        assert_refused(raw(ann, "POST", "/v1/lots", body), words="Could not parse the request")


BAD_BODIES: dict[str, bytes] = {
    "no json": b"{",
    "binary": bytes(range(256)),
    "a list": b"[]",
    "null": b"null",
    "a number": b"5",
    "deep": b'{"lots":' * 100_000,
    "unknown field": b'{"surprise":1}',
    "other kinds": b'{"lots":5,"lot":5,"address":5,"code":5,"amount":"x"}',
    "a float out of range": b'{"amount":1e999}',
    "not a number": b'{"amount":NaN}',
}
POSTS = (
    "/v1/lots",
    "/v1/join",
    "/v1/trades",
    "/v1/trades/abcdef/accept",
    "/v1/trades/abcdef/handover",
    "/v1/trades/abcdef/receive",
    "/v1/trades/abcdef/paid",
    "/v1/trades/abcdef/cancel",
)


@pytest.mark.parametrize("body", BAD_BODIES.values(), ids=BAD_BODIES.keys())
def test_a_malformed_json_body_is_refused_by_the_listing_join_and_trade_routes(
    ann: LocalNode, body: bytes
) -> None:
    for target in POSTS:
        assert_refused(raw(ann, "POST", target, body), words="Could not parse the request")


def test_a_request_too_large_is_refused(ann: LocalNode) -> None:
    assert_refused(raw(ann, "POST", "/v1/lots", b" " * (API_BODY_MAX + 1)), words="can be at most")
    with pytest.raises(LocalError, match=f"At most {API_LOTS_MAX} listings"):
        ann.post("/v1/lots", {"lots": [{}] * (API_LOTS_MAX + 1)})


BAD_TARGETS = (
    ("GET", "/v1/trades/zz", 400),
    ("GET", "/v1/trades/abc", 400),
    ("GET", f"/v1/trades/{'0' * 64}", 409),
    ("GET", f"/v1/trades/{'0' * 65}", 400),
    ("GET", "/v1/trades/%ED%A0%80%00%FF", 400),
    ("GET", "/v1/ledger/entries/00000000", 409),
    ("GET", "/v1/ledger/entries/%2e%2e%2fetc", 404),
    ("GET", "/v1/ledger/log?author=", 409),
    ("GET", "/v1/ledger/log?author=zz", 409),
    ("GET", "/v1/ledger/log?before=-1", 400),
    ("GET", "/v1/ledger/log?limit=1e9", 400),
    ("GET", "/v1/ledger/export?author=zz", 409),
    ("GET", "/v1/matches?lot=zz", 400),
    ("GET", "/v1/book?radius_m=-5", 400),
    ("GET", "/v1/book?limit=99999999999999999999", 400),
    ("GET", "/v1/nothing", 404),
    ("DELETE", "/v1/lots", 405),
    ("POST", "/v1/trades/abcdef/steal", 400),
)


@pytest.mark.parametrize(("method", "target", "status"), BAD_TARGETS)
def test_an_unknown_route_or_resource_returns_an_error_status(
    ann: LocalNode, method: str, target: str, status: int
) -> None:
    assert_refused(raw(ann, method, target, b"{}" if method == "POST" else b""), status=status)


@pytest.mark.parametrize("name", ["x", "ab", "0" * 64, "%00"])
def test_an_unknown_id_never_causes_a_server_error(ann: LocalNode, name: str) -> None:
    asked = [one.split()[1] for one in operations() if one.startswith("GET") and "{" in one]
    assert len(asked) > 10
    for path in asked:
        status, answer = raw(ann, "GET", re.sub(r"{\w+}", name, path))
        assert status in {200, 400, 404, 409}, (path, answer)


def test_extreme_search_parameters_cause_no_error(ann: LocalNode) -> None:
    for query in (
        "radius_m=9999999999999999",
        "radius_m=0",
        "limit=0",
        "limit=9999999999999999",
        "side=neither",
        "gtin=x",
        "gtin=%00",
        "category=%2F%2F",
        "own=maybe",
        "text=%FF%FE",
    ):
        assert raw(ann, "GET", f"/v1/book?{query}")[0] == 200, query
    assert raw(ann, "GET", "/v1/ledger/log?before=0&limit=9999")[0] == 200
    assert raw(ann, "GET", "/v1/ledger/log?before=9999999999999999")[0] == 200


BAD_PROPOSALS: dict[str, tuple[dict[str, Any], str]] = {
    "amount 0": ({"amount": 0}, "minimum amount is 1"),
    "amount below 0": ({"amount": -5}, "minimum amount is 1"),
    "amount huge": ({"amount": 2**62}, "Only 946 ml left"),
    "wrong unit": ({"amount": 1, "unit": "GRM"}, "measured in"),
    "no unit": ({"amount": 1, "unit": "furlong"}, "Could not parse the request"),
    "hand-over in the past": ({"handover_until_ms": 5}, "in the past"),
    "hand-over before time": ({"handover_until_ms": -5}, "not a valid time"),
    "hand-over beyond time": ({"handover_until_ms": 2**62}, "not a valid time"),
    "an answer at once": ({"respond_within_s": 0}, "1 second"),
    "an answer never": ({"respond_within_s": 10**18}, "30 days"),
    "long text": ({"text": "x" * 5000}, "1500 characters"),
    "text of many bytes": ({"text": "\U0001f600" * 1400}, "too long for a ledger entry"),
    "a request that is none": ({"request": "00000000"}, "No entry"),
    "another lot as request": ({"request": "LOT"}, "not one of your open requests"),
}


@pytest.mark.parametrize("name", BAD_PROPOSALS)
def test_an_invalid_trade_proposal_is_refused_and_nothing_is_signed(
    ann: LocalNode, ben: LocalNode, name: str
) -> None:
    offers = [each for each in ben.get("/v1/book", own="0")["lots"] if each["remaining"] == 946]
    found = offers[0]["id"] if offers else post_lot(ann)
    ben.wait_for_offer(found)
    before = ben.get("/v1/status")["head"]
    changes, words = BAD_PROPOSALS[name]
    body = {"lot": found} | {k: found if v == "LOT" else v for k, v in changes.items()}
    with pytest.raises(LocalError, match=words) as caught:
        ben.post("/v1/trades", body)
    assert caught.value.exit_code in (Exit.USAGE, Exit.REFUSED)
    assert ben.get("/v1/status")["head"] == before


def test_an_ambiguous_id_prefix_is_refused_by_the_entry_and_trade_routes(ann: LocalNode) -> None:
    for _ in range(3):
        ann.post("/v1/lots", {"lots": [lot(name="a lot of lots")] * API_LOTS_MAX})
    entries = [json.loads(line)["record"] for line in ann.client.lines("/v1/ledger/export")]
    assert len(entries) > 1000
    ids: dict[str, int] = {}
    before: int | None = None
    while page := ann.get("/v1/ledger/log", limit=1000, before=before)["entries"]:
        for entry in page:
            ids[entry["id"][:4]] = ids.get(entry["id"][:4], 0) + 1
        before = page[-1]["seq"]
    shared = next(prefix for prefix, count in ids.items() if count > 1)
    with pytest.raises(LocalError, match="entries have an id that begins with"):
        ann.get(f"/v1/ledger/entries/{shared}")
    with pytest.raises(LocalError, match="entries have an id that begins with"):
        ann.post(f"/v1/trades/{shared}/accept")


def test_trade_steps_out_of_turn_or_with_invalid_arguments_are_refused(
    ann: LocalNode, ben: LocalNode
) -> None:
    offer = post_lot(ann)
    wait_for("the lot", lambda: ben.get("/v1/book", text="Brake", limit=1000)["lots"])
    trade = wait_for("the propose", lambda: _try_propose(ben, offer))
    path = f"/v1/trades/{trade['id']}"
    before = ben.get("/v1/status")["head"]
    steps: list[tuple[str, dict[str, Any]]] = [
        ("accept", {}),
        ("handover", {"code": "a b c d"}),
        ("receive", {"amount": 5}),
        ("paid", {"amount_minor": 5}),
    ]
    for step, body in steps:
        with pytest.raises(LocalError, match="ann hasn't accepted or declined") as caught:
            ben.post(f"{path}/{step}", body)
        assert caught.value.exit_code is Exit.REFUSED
    assert ben.get("/v1/status")["head"] == before
    wait_for("the propose there", lambda: _state(ann, path))
    ann.post(f"{path}/accept")
    wait_for("confirm and commit", lambda: _state(ann, path) == "CONFIRMED")
    for code in ("", "abandon abandon abandon abandon", "\u0000", "x" * 100_000):
        with pytest.raises(LocalError) as caught:
            ann.post(f"{path}/handover", {"code": code})
        assert len(caught.value.message) < 200
    ann.post(f"{path}/handover", {"code": wait_for_pickup_code(ben, path), "amount": 946})
    wait_for("the handover", lambda: _state(ben, path) == "IN_CUSTODY")
    for amount, why in (
        (-1, "0 or more"),
        (2**53, "the maximum is 946"),
        (10**40, "too large"),
    ):
        with pytest.raises(LocalError, match=why):
            ben.post(f"{path}/receive", {"amount": amount})
    with pytest.raises(LocalError, match="0 or more"):
        ann.post(f"{path}/paid", {"amount_minor": -1})


def wait_for_pickup_code(ben: LocalNode, path: str) -> str:
    wait_for("ben's view", lambda: _state(ben, path) == "CONFIRMED")
    code: str = ben.get(path)["code"]
    return code


def _try_propose(ben: LocalNode, offer: str) -> Any:
    try:
        return ben.post("/v1/trades", {"lot": offer})
    except LocalError:
        return None


def test_malformed_http_does_not_stop_the_daemon(ann: LocalNode) -> None:
    for data in (
        b"\x00\xff" * 1000,
        b"GET / HTTP/9.9\r\n\r\n",
        b"POST /v1/lots HTTP/1.1\r\nHost: x\r\nContent-Length: 99\r\n\r\n{",
        b"POST /v1/lots HTTP/1.1\r\nHost: x\r\nContent-Length: -5\r\n\r\n",
        b"GET /v1/ledger/export HTTP/1.1\r\nHost: x\r\n\r\n",
        b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + bytes(100),
    ):
        with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as link:
            link.connect(str(ann.home.socket_path))
            link.sendall(data)
        assert ann.get("/healthz") == {"ok": True}


@pytest.mark.parametrize("path", ["ledger/export", "everything", "status"])
@pytest.mark.parametrize("end", ["1.0\r\n\r\n", "1.1\r\nHost: x\r\nConnection: close\r\n\r\n"])
def test_a_response_delimited_by_connection_close_terminates(
    ann: LocalNode, path: str, end: str
) -> None:
    with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as link:
        link.settimeout(60)
        link.connect(str(ann.home.socket_path))
        link.sendall(f"GET /v1/{path} HTTP/{end}".encode())
        with link.makefile("rb") as answer:
            assert answer.read().startswith(b"HTTP/1.1 200")


def test_concurrent_reads_and_writes_publish_every_submitted_listing(ann: LocalNode) -> None:
    before = ann.get("/v1/status")["head"]["seq"]
    calls: list[Callable[[], Any]] = [
        lambda: ann.get("/v1/status"),
        lambda: ann.post("/v1/lots", {"lots": [lot()]}),
        lambda: ann.get("/v1/book"),
    ]
    threads = [threading.Thread(target=calls[n % 3]) for n in range(24)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert ann.get("/v1/status")["head"]["seq"] == before + 8


def test_joining_an_invalid_or_unreachable_address_fails(ann: LocalNode) -> None:
    own = ann.get("/v1/id")["addresses"][0]
    nobody = own.replace(own.split("/")[4], str(free_ports(1)[0]))
    for address in ("", "garbage", "passby://join/AAAA", "/ip4/127.0.0.1/tcp/1", nobody, own):
        with pytest.raises(LocalError) as caught:
            ann.client.call("POST", "/v1/join", body={"address": address})
        assert caught.value.message, address


def test_joining_by_invite_creates_a_vouch_that_can_be_withdrawn(
    ann: LocalNode, ben: LocalNode
) -> None:
    me, other = ann.get("/v1/id")["author"], ben.get("/v1/id")["author"]
    (given,) = ann.get("/v1/vouches")["given"]
    assert (given["author"], given["name"]) == (other, "ben")
    assert [found["author"] for found in ben.get("/v1/vouches")["given"]] == [me]
    assert ann.get("/v1/vouches")["strangers"] == {"authors": 0, "bytes": 0}
    for author, stands in (("ben", False), (other[:10], True)):
        said = ann.post("/v1/vouches", {"author": author, "stands": stands})
        assert (said["author"], said["stands"]) == (other, stands)
        assert bool(ann.get("/v1/vouches")["given"]) is stands
    entry = ann.get("/v1/ledger/log", limit=1)["entries"][0]
    assert (entry["type_name"], entry["facts"]) == ("vouch", [other, 1])


@pytest.mark.parametrize(
    ("author", "message"),
    [
        ("nobody", "Could not find anyone"),
        ("", "Could not find anyone"),
        ("ann", "You can't vouch for yourself"),
        ("0" * 64, "not a valid public key"),
        ("z" * 64, "Could not find anyone"),
    ],
)
def test_a_vouch_for_an_invalid_author_is_refused(
    ann: LocalNode, author: str, message: str
) -> None:
    seq = ann.get("/v1/status")["head"]["seq"]
    with pytest.raises(LocalError, match=message):
        ann.post("/v1/vouches", {"author": author})
    assert ann.get("/v1/status")["head"]["seq"] == seq


def test_an_unknown_user_can_be_vouched_for_by_public_key_and_is_listed_without_a_name(
    ann: LocalNode,
) -> None:
    key = SigningKey(b"a stranger" + bytes(22)).public.hex()
    ann.post("/v1/vouches", {"author": key})
    listed = ann.get("/v1/vouches")["given"][-1]
    assert (listed["author"], listed["name"]) == (key, None)
    ann.post("/v1/vouches", {"author": key[:8], "stands": False})
    assert key not in [found["author"] for found in ann.get("/v1/vouches")["given"]]


def test_joining_reports_a_vouch_for_an_invite_link_but_not_for_a_bare_address(
    ann: LocalNode, ben: LocalNode
) -> None:
    link = ann.get("/v1/invite")["link"]
    assert ben.post("/v1/join", {"address": link})["vouched"] is True
    bare = ben.post("/v1/join", {"address": ann.address})
    assert (bare["vouched"], bare["note"]) == (False, "")
