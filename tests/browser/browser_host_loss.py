"""A guest's browser leads her to another node of the community while her host is down."""

from contextlib import ExitStack

from playwright.sync_api import expect
from tests.browser.browser_guests import assert_unsent, go, move_in, offer, phone
from tests.node.features.guest_hosting.conftest import Operator
from tests.polling import until

WARNING = "No other server has a current backup of your account"
KNOWS_THE_WAY = "async () => (await savedTrades.read())?.fallback.includes('/recover')"


def test_a_guest_moves_to_another_host_by_recovery_phrase_and_the_old_host_links_to_the_new_one(
    browser, tmp_path
):
    elm, oak = Operator(tmp_path / "elm"), Operator(tmp_path / "oak")
    with ExitStack() as stack, phone(browser) as (page, sent):
        for host in (elm, oak):
            host.start()
            stack.callback(host.stop)
            host.wait_until_up()
            host.origin = f"http://{host.home.config().guests}"
            until(lambda host=host: host.is_answered(host.origin))
            host.link = host.post("/v1/street/link", {"addresses": ["127.0.0.1"]})["link"]
        words = move_in(page, elm.command("add", "Ina", "--anyway")["link"])
        for path, count in (("/", 0), ("/node?whole", 0), ("/notifications", 1), ("/", 0)):
            go(page, path)
            expect(page.get_by_text(WARNING)).to_have_count(count)
        offer(page, "Rain barrel")

        elm.post("/v1/street/nodes", {"link": oak.link})
        oak.post("/v1/street/nodes", {"link": elm.link})
        until(lambda: not elm.get("/v1/hosting")["at_risk"])
        go(page, "/")
        go(page, "/notifications")
        expect(page.get_by_text(WARNING)).to_be_hidden()
        until(lambda: page.evaluate(KNOWS_THE_WAY))

        elm.stop()
        go(page, "/")
        page.get_by_role("link", name="Continue on").click()
        page.get_by_label("Your recovery phrase", exact=True).fill(" ".join(words))
        expect(page.get_by_role("button", name="Create account")).to_be_hidden()
        page.get_by_role("button", name="Restore my account").click()
        page.wait_for_url(f"{oak.origin}/")
        until(
            lambda: "Rain barrel" in str(oak.node("Ina").call("GET", "/v1/book", query={"own": 1}))
        )
        assert_unsent(words, sent)

        elm.start()
        elm.wait_for_guest("Ina")
        onward = page.locator(f"a[href='{oak.origin}']")
        until(lambda: page.goto(elm.origin) and onward.is_visible())
        assert elm.command("list")["moved"]
