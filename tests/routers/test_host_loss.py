"""A community of three nodes loses one for good, in the middle of its guest's trade."""

import os
import re
import shutil
import signal
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from urllib.parse import urlsplit

import msgspec
import pytest
from tests.node.features.guest_hosting.guest_browser import move_in, recover_account
from tests.node.web.http_client import http_request
from tests.node.web.pages.test_chat_photos import camera_photo
from tests.polling import until
from tests.routers.lab import Node, lab
from tests.shell import _enter, run_passby

from passby.node.api.client import Client
from passby.node.features.guest_hosting._failover.files import record_of
from passby.node.features.guest_hosting.guest_admin import sign_in_path
from passby.node.features.guest_hosting.guest_store import Guests, InvitedGuest
from passby.node.features.guest_hosting.node_transport import NodeTransport
from passby.node.home.backup import Backup
from passby.node.home.data_directory import Home
from passby.node.messages.backup_host import read_kept
from passby.protocol.errors import LocalError
from passby.protocol.keys import root_from_words

pytestmark = pytest.mark.e2e

FREE = {"minor": 0, "per_amount": 1, "currency": "EUR"}
OFFER = {"side": "offer", "amount": 1, "unit": "H87", "price": FREE}


class Host(Node):
    """An open community node whose guests need an invitation."""

    def __init__(self, net, folder, name, port):
        machine, ip = net.host()
        super().__init__(machine, folder / name, name)
        self.origin, self.guests = f"http://127.0.0.1:{port}", Guests(self.path)
        # Invites lead to a web page only on a node with an HTTPS address.
        link = ("--link", "https://ash.example") if name == "Ash" else ()
        self.run_json("community", "host", "on", "--port", str(port), *link)
        self.up()
        self.api = NodeTransport(Home(self.path))
        self.link = self.api.post("/v1/street/link", {"addresses": [ip]})["link"]

    def browse(self, action, *args, **fields):
        """Act as a browser on this machine, which needs no certificate."""
        until(lambda: self.origin.removeprefix("http://") in self.inside.run("ss", "-lnt"))
        with ThreadPoolExecutor(1, initializer=_enter, initargs=(self.inside.net,)) as thread:
            return thread.submit(action, *args, **fields).result()

    def states(self):
        return {node["name"]: node["state"] for node in self.api.get("/v1/street/nodes")["nodes"]}

    def fill(self):
        """Take all places with invitations."""
        for number in range(self.run_json("community", "host", "status")["guests_max"]):
            invitation = InvitedGuest(str(number), "", "", 2**50)
            (self.guests.path / ".invited" / f"{number}.json").write_bytes(
                msgspec.json.encode(invitation)
            )

    def destroy(self):
        for pid in self.inside.pids():
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        until(lambda: not self.inside.pids())
        shutil.rmtree(self.path)


def chat(node):
    """Return the state of each chat message by its text."""
    threads = (node.get(f"/v1/threads/{each['id']}") for each in node.get("/v1/threads")["threads"])
    return {line.get("text"): line["state"] for thread in threads for line in thread["messages"]}


def can_sign_in(host, name):
    with suppress(LocalError):  # the guest's node is starting
        return sign_in_path(host.guests, name)
    return None


def confirmed(node, seller):
    trades = node.get("/v1/trades", state="open")["trades"]
    sales = (trade for trade in trades if trade["legs"][0]["lister"] == seller)
    return next((trade["id"] for trade in sales if trade["state"] == "CONFIRMED"), None)


def test_a_guest_whose_host_is_lost_finishes_her_trade_on_another_node_and_loses_no_mail(
    tmp_path, monkeypatch
):
    monkeypatch.setenv("no_proxy", "*")
    with lab(tmp_path) as net:
        names = enumerate(("Elm", "Oak", "Ash"), 4490)
        elm, oak, ash = (Host(net, tmp_path, name, port) for port, name in names)
        for other in (oak, ash):
            assert "Not confirmed" in elm.run_text("community", "add-node", other.link)
            assert "Elm: Connected" in other.run_text("community", "add-node", elm.link)
        until(lambda: oak.states() == {"Elm": "online", "Ash": "online"})

        # Bo joins by a link from before the community had three nodes. Ina is a guest on node Elm.
        laptop = net.house().node(tmp_path / "bo", "Bo", "--bootstrap", elm.link)
        laptop.up()
        bo = NodeTransport(Home(laptop.path))
        link = elm.run_json("community", "host", "add", "Ina", "--anyway")["link"]
        phone, home = elm.browse(move_in, link, "Ina"), elm.guests.home("Ina")
        until(lambda: elm.browse(phone.get, "/").status == 200)
        ina, old_device = NodeTransport(home), home.ledger_key().public.hex()
        photo = Client(home, "").call("POST", "/v1/pictures", body=camera_photo())["picture"]
        lots = [OFFER | {"name": "Ladder"}, OFFER | {"name": "Kettle", "pictures": [photo]}]
        ladder = ina.post("/v1/lots", {"lots": lots})["results"][0]["id"]
        route = ("--from", "home", "--to", "Haarlem", "--days", "weekdays", "--at", "7:30")
        assert (
            run_passby(
                "route", "add", *route, "--home", str(home.path), net=elm.inside.net
            ).returncode
            == 0
        )
        changed_ms = time.time() * 1000

        trade = until(lambda: bo.post("/v1/trades", {"lot": ladder}))["id"]
        until(lambda: elm.browse(phone.get, f"/trade/{trade}").status == 200)
        elm.browse(phone.post, f"/trade/{trade}/yes", place="The blue door")
        until(lambda: confirmed(bo, old_device))
        laptop.run_json("say", "ina", "Thanks")

        def is_backed_up():
            copies = record_of(elm.guests, "Ina").copies.values()
            return len(copies) == 2 and min(copies) > changed_ms

        until(is_backed_up, 180)
        assert elm.run_json("community", "host", "list")["second_copy"]
        until(lambda: list(ash.path.glob(f"pictures/held-large/{photo[:64]}*")))
        for saved_page in ("/kept", "/offline/trades"):
            assert f"{oak.origin}/recover" in elm.browse(phone.get, saved_page).page

        # Arrange that one message to the guest is in no backup, and another has not reached her
        # node.
        backups = Home(elm.path).backups_path
        backups.rename(backups.with_name("lost-backups"))
        backups.touch()  # blocks further backups on the guest's host
        written_ms = time.time() * 1000
        laptop.run_json("say", "ina", "Is it heavy")
        until(lambda: chat(bo)["Is it heavy"] == "sent")
        elm.guests.leave("Ina")
        elm.guests.wake()
        until(lambda: home.daemon_pid() is None)
        laptop.run_json("say", "ina", "I will bring a cart")
        until(lambda: chat(bo)["I will bring a cart"] == "held")
        elm.destroy()
        laptop.run_json("down")  # so that the sender cannot resend anything

        sealed = read_kept(Home(oak.path).backups_path, bytes.fromhex(old_device))[1]
        assert Backup.open(sealed, root_from_words(phone.words)).made_at_ms < written_ms

        # The guest's first attempt to recover her account is interrupted.
        link = oak.origin + oak.browse(http_request, oak.origin, "/recover").location
        oak.browse(recover_account, link, phone.words, is_interrupted=True)
        until(lambda: can_sign_in(oak, "Ina"))
        link = oak.origin + oak.browse(http_request, oak.origin, "/recover").location
        phone, home = oak.browse(recover_account, link, phone.words), oak.guests.home("Ina")
        ina = NodeTransport(home)
        until(lambda: {"Thanks", "Is it heavy", "I will bring a cart"} <= chat(ina).keys())
        assert "Haarlem" in str(ina.get("/v1/routes"))
        assert "Kettle" in str(ina.get("/v1/book", own=1))
        assert (home.pictures_path / f"{photo[:64]}.large.own").exists()

        laptop.up()
        trade = until(lambda: confirmed(bo, home.ledger_key().public.hex()), 120)
        code = re.search(r"your pickup code +(.+)", laptop.run_text("trade", "show", trade))[1]
        until(lambda: confirmed(ina, home.ledger_key().public.hex()))
        assert oak.browse(phone.post, f"/trade/{trade}/hand-over", code=code).status == 303
        until(lambda: laptop.run("receive", trade).returncode == 0)
        until(lambda: ina.get(f"/v1/trades/{trade}")["state"] == "SETTLED")

        assert "Elm" not in oak.run_text("community", "remove-node", "Elm")
        until(lambda: ash.states() == {"Oak": "online"})

        # When one node (Ash) is full, its invites lead to the other (Oak).
        ash.fill()
        invitation = urlsplit(ash.api.get("/v1/invitation")["page"]).path
        page = ash.browse(http_request, ash.origin, invitation, {}).page
        (link,) = re.findall(rf'href="({oak.origin}/begin/[^"]+)"', page)
        phone = oak.browse(move_in, link, "Eva")
        until(lambda: oak.browse(phone.get, "/").status == 200)
        until(lambda: NodeTransport(oak.guests.home("Eva")).get("/v1/mailbox")["uses"])
