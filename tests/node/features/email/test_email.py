"""Email for a guest and an operator, through real nodes, the gateway and a mail server."""

from __future__ import annotations

import json
from contextlib import closing, contextmanager, suppress
from http.client import HTTPConnection

import pytest
from tests.mail_server import PASSWORD, code_in
from tests.node.features.guest_hosting.conftest import Operator
from tests.node.features.guest_hosting.guest_browser import move_in
from tests.node.web.http_client import http_request, open_sign_in_link
from tests.shell import run_passby

from passby.node.features._email.address import confirmed
from passby.node.features._email.digest import UNREAD_FOR_MS
from passby.node.features._email.state import Queue, account_file, queue_file
from passby.node.lab.demo.local_cluster import wait_for
from passby.protocol.errors import LocalError

pytestmark = pytest.mark.e2e
ORIGIN, PAGE, ADDRESS = "https://elm.example", "/account/email", "marta@example.net"
PROXIED = {"Host": "elm.example", "Origin": ORIGIN}


@contextmanager
def running(ada):
    ada.start()
    try:
        ada.wait_until_up()
        wait_for("the gateway", lambda: ada.is_answered(f"http://{ada.home.config().guests}"))
        yield
    finally:
        ada.stop()


def post_when_possible(client, path, **body):
    def attempt():
        with suppress(LocalError):
            return client.call("POST", path, body=body)

    return wait_for(path, attempt)


def post_as_mail_provider(ada, path):
    with closing(HTTPConnection(ada.home.config().guests, timeout=60)) as connection:
        headers = {"Host": "elm.example", "Content-Type": "application/x-www-form-urlencoded"}
        connection.request("POST", path, "List-Unsubscribe=One-Click", headers)
        return connection.getresponse().status


def email_check(ada):
    return next(check for check in ada.get("/v1/doctor")["checks"] if check["name"] == "email")


def files_with(text, folder):
    return {p for p in folder.rglob("*") if p.is_file() and text.encode() in p.read_bytes()}


def test_a_guest_and_the_operator_confirm_are_notified_and_unsubscribe(tmp_path_factory, mail):
    ada = Operator(tmp_path_factory.mktemp("h") / "ada")
    ada.home.change_setting("guests_link", ORIGIN)
    gateway, home = f"http://{ada.home.config().guests}", ada.guests.home("Marta")

    def visit(path, **form):
        return http_request(gateway, path, form or None, Cookie=marta.cookie, **PROXIED)

    def send_test_email():
        return run_passby("config", "test-email", "ada@example.net", "--home", str(ada.home.path))

    with running(ada):
        link = ada.command("add", "Marta", "--anyway")["link"]
        marta = move_in(link.replace(ORIGIN, gateway), "Marta", **PROXIED)
        wait_for("Marta's pages", lambda: visit("/").status == 200)
        assert PAGE not in visit("/node").page
        for key, value in mail.settings.items():
            ada.post("/v1/settings", {"key": key, "value": value})
        assert PAGE in visit("/node").page

        # The guest's failure reaches the operator.
        mail.refusal = "554 5.7.1 Relay access denied"
        assert visit(PAGE, step="send", address=ADDRESS).status == 409
        check = email_check(ada)
        assert (check["ok"], "SMTP 554 5.7.1" in check["detail"]) == (False, True)
        assert "Relay access denied" in send_test_email().stderr
        mail.refusal = ""
        assert send_test_email().returncode == 0
        assert mail.next_message()["To"] == "ada@example.net"
        assert email_check(ada)["ok"]

        for foreign in ("//other.example", "/\\other.example", "https://other.example"):
            assert visit(PAGE, step="cancel", next=foreign).location == PAGE
        next_path, field = "/offer?a=1&b=2", 'name="next" value="/offer?a=1&amp;b=2"'
        sent = visit(PAGE, step="send", address=ADDRESS, next=next_path)
        assert field in visit(sent.location).page
        refused = visit(PAGE, step="confirm", code="wrong", next=next_path)
        assert (refused.status, field in refused.page) == (422, True)
        code = code_in(mail.next_message())
        assert "code again" in visit(visit(PAGE, step="resend", address=ADDRESS).location).page
        assert code_in(mail.next_message()) == code
        assert visit(PAGE, step="confirm", code=code, next=next_path).location == next_path
        assert ADDRESS in str(list(ada.node("Marta").lines("/v1/everything")))
        assert PASSWORD not in str(list(ada.client.lines("/v1/everything")))

        opened = run_passby("open", "--json", "--home", str(ada.home.path))
        origin, cookie = open_sign_in_link(json.loads(opened.stdout)["link"])
        http_request(origin, PAGE, {"step": "send", "address": "ada@example.net"}, Cookie=cookie)
        form = {"step": "confirm", "code": code_in(mail.next_message())}
        http_request(origin, PAGE, form, Cookie=cookie, Accept_Language="de")
        assert ada.post("/v1/notify/test")["told"] == [{"way": "email", "fault": None}]
        assert mail.next_message()["Subject"] == "Test email from passby"

        # Marta reads the request, but not the later message.
        guest = ada.node("Marta")
        price = {"minor": 0, "per_amount": 1, "currency": "EUR"}
        lot = {"side": "offer", "name": "Ladder", "amount": 1, "unit": "H87", "price": price}
        (listed,) = post_when_possible(guest, "/v1/lots", lots=[lot])["results"]
        trade = post_when_possible(ada.client, "/v1/trades", lot=listed["id"], amount=1)["id"]
        wait_for("the request", lambda: len(queue_file(home).read().created_ms) == 2)
        post_when_possible(guest, f"/v1/trades/{trade}/accept")
        assert visit(f"/trade/{trade}").status == 200
        ada.post(f"/v1/trades/{trade}/say", {"text": "I live at 12 Oak Lane"})
        wait_for("the message", lambda: len(queue_file(home).read().created_ms) == 3)
        wait_for("the acceptance", lambda: len(queue_file(ada.home).read().created_ms) == 2)

        # Both nodes restart, and find that five minutes have passed.
        for file, node in ((queue_file(home), guest), (queue_file(ada.home), ada.client)):
            created_ms = file.read().created_ms
            file.write(Queue({key: at_ms - UNREAD_FOR_MS for key, at_ms in created_ms.items()}))
            node.call("POST", "/v1/restart")
        to_ada, to_marta = sorted((mail.next_message() for _ in "12"), key=lambda sent: sent["To"])
        assert "Anfrage" in to_ada["Subject"]
        assert to_marta["Subject"] == "1 new message"
        assert f"{ORIGIN}/news/" in to_marta.get_content()
        assert "Oak Lane" not in to_marta.get_content()
        wait_for("Marta's pages", lambda: visit("/").status == 200)
        wait_for(
            "Ada's pages",
            lambda: ada.is_younger_than(float("inf")) and ada.get("/v1/passes")["address"],
        )
        for message, owner in ((to_marta, home), (to_ada, ada.home)):
            path = message["List-Unsubscribe"].strip("<>").removeprefix(ORIGIN)
            assert "Turn off" in http_request(gateway, path, Host="elm.example").page
            assert post_as_mail_provider(ada, path[:-32] + "0" * 32) == 404
            assert account_file(owner).read().is_subscribed
            assert post_as_mail_provider(ada, path) == 200
            assert not account_file(owner).read().is_subscribed
        assert confirmed(home) == ADDRESS
        assert "email" not in guest.call("GET", "/v1/notify")["ways"]

    wait_for("Marta's node to stop", lambda: home.daemon_pid() is None)
    assert {path.parent for path in files_with(ADDRESS, ada.home.path)} == {home.path}
    assert files_with(PASSWORD, ada.home.path) == {ada.home.config_path, ada.home.worked_path}
