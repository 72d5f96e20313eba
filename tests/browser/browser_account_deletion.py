"""A guest downloads their data and deletes their account, on a phone."""

from zipfile import ZipFile

import pytest
import trio
from msgspec.structs import replace
from playwright.sync_api import expect
from tests.browser.browser_guests import phone
from tests.mixed_versions.test_latest_release import post, wait_for_state, wait_until_listed
from tests.node.features.guest_hosting.conftest import Operator
from tests.node.features.guest_hosting.guest_browser import move_in
from tests.node.features.guest_hosting.test_guest_hosting_failover import upload
from tests.node.street import BRAKE_FLUID

from passby.node.api.client import Client
from passby.node.clock import machine_clock
from passby.node.features.guest_hosting._closing import directories
from passby.node.home.atomic_files import PrivateFile
from passby.node.home.browser_sessions import BrowserSession, BrowserSessions
from passby.node.lab.demo.local_cluster import wait_for
from passby.node.messages.backup_host import kept_devices

OTHER = "0" * 64
"""The device of another guest who uses the same browser."""
STORE = """async (devices) => {
    const { keepCopy, keepWords } = await import("/static/kept.js");
    for (const device of devices) {
        await keepWords(device, ["abandon"]);
        await keepCopy(device, "Guest");
    }
    await savedTrades.update();
}"""
STORED = """async (device) => {
    const { areWordsKept } = await import("/static/kept.js");
    const isCached = async (path) => Boolean(await caches.match(path, { ignoreVary: true }));
    const paths = [`/kept/${device}`, "/offline/trades"];
    return Promise.all([areWordsKept(device), ...paths.map(isCached)]);
}"""


@pytest.fixture
def host(tmp_path_factory):
    operator = Operator(tmp_path_factory.mktemp("d") / "ada")
    operator.start()
    try:
        operator.wait_until_up()
        operator.wait_until_open()
        yield operator
    finally:
        operator.stop()


def age_sessions(host, name):
    """Make a guest's sign-ins eleven minutes old, and return the token of a fresh one."""
    home = host.guests.home(name)
    host.guests.leave(name)
    host.guests.wake()
    wait_for("the node to stop", lambda: home.daemon_pid() is None)
    file = PrivateFile(home.passes_path, tuple[BrowserSession, ...], ())
    file.write(tuple(replace(old, given_ms=old.given_ms - 660_000) for old in file.read()))
    token = BrowserSessions(home.passes_path, machine_clock).give()
    (host.guests.path / ".leaving" / name).unlink()
    host.guests.wake()
    host.wait_for_guest(name)
    return token


async def photo_file():
    return b"".join([part async for part in upload()])


def lend(lender, borrower):
    photo = lender.call("POST", "/v1/pictures", body=trio.run(photo_file))["picture"]
    listing = BRAKE_FLUID | {"name": "Ladder", "lent_s": 86_400, "pictures": [photo]}
    lot = post(lender, "/v1/lots", lots=[listing])["results"][0]["id"]
    wait_until_listed(borrower, "/v1/book", lot)
    trade = post(borrower, "/v1/trades", lot=lot, amount=473)["id"]
    wait_until_listed(lender, "/v1/trades", trade)
    path = f"/v1/trades/{trade}"
    post(lender, f"{path}/accept")
    wait_for_state((lender, borrower), path, "CONFIRMED")
    post(lender, f"{path}/handover", code=borrower.call("GET", path)["code"])
    wait_for_state((borrower,), path, "IN_CUSTODY")
    return path


def test_a_guest_exports_and_then_deletes_the_account_once_a_loan_is_back(browser, host):
    stale = move_in(host.command("add", "Ina", "--anyway")["link"], "Ina")
    ina, ada = host.node("Ina"), Client(host.home, "")
    host.wait_for_guest("Ina")
    wait_for("her mailbox", lambda: ina.call("GET", "/v1/mailbox")["uses"])
    device, token = ina.call("GET", "/v1/id")["author"], age_sessions(host, "Ina")
    cookie = f"passby-{device[:8]}"
    fresh = stale._replace(cookie=f"{cookie}={token}")
    refusal = stale.post("/account/delete", understood=device)
    assert refusal.status == 409
    assert "/sign-in?again=1&amp;next=/account/delete" in refusal.page
    assert fresh.post("/account/delete", understood=OTHER).status == 422
    loan = lend(ina, ada)
    assert fresh.post("/account/delete", understood=device).status == 409

    with phone(browser) as (page, _sent):
        page.context.add_cookies([{"name": cookie, "value": token, "url": fresh.origin}])
        page.goto(f"{fresh.origin}/account/export")
        with page.expect_download() as download:
            page.get_by_role("link", name="Download ZIP file").click()
        with ZipFile(download.value.path()) as export:
            files = {name.partition("/")[2]: export.read(name) for name in export.namelist()}
        assert b"Ina" in files["index.html"]
        assert b"Ladder" in files["pages/trades-1.html"]
        assert any(data.startswith(b"\xff\xd8") for data in files.values())

        page.goto(f"{fresh.origin}/account/delete")
        expect(page.get_by_role("link", name="“Ladder” · On loan")).to_be_visible()
        post(ada, f"{loan}/return", code=ina.call("GET", loan)["return_code"])
        wait_for_state((ina,), loan, "RETURNED")
        page.reload()
        page.evaluate(STORE, [device, OTHER])
        assert page.evaluate(STORED, device) == [True, True, True]
        page.get_by_label("I understand").check()
        page.get_by_role("button", name="Delete my account").click()
        expect(page.get_by_role("heading", name="Your account has been deleted")).to_be_visible()
        expect(page.get_by_text("removed from this browser")).to_be_visible()
        assert page.evaluate(STORED, device) == [False, False, False]
        assert page.evaluate(STORED, OTHER) == [True, True, False]
        assert page.context.cookies() == []

    assert stale.get("/profile").status == 401
    guests = host.guests
    wait_for(
        "the erasure",
        lambda: (
            not (guests.names() or directories.archives(guests) or directories.has_trash(guests))
        ),
    )
    assert list(guests.path.rglob("Ina*")) == []
    assert kept_devices(host.home.backups_path) == []
