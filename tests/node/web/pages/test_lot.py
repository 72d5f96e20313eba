"""The listing pages without JavaScript, on two real nodes."""

from __future__ import annotations

import html
import json
import re
import time
from typing import Final

import pytest
from tests.node.web.browsers import Browser, page_text, publish_listing, wait_for_listing
from tests.node.web.http_client import live_region_urls
from tests.polling import wait_for_chain

from passby.node.home.atomic_files import replace_private
from passby.node.lab.demo.local_cluster import wait_for

pytestmark = pytest.mark.e2e

MARKUP: Final = '<img src=x onerror=alert(1)> "quoted" {{ 7 * 7 }}'
HOUR_MS: Final = 3_600_000


def test_a_listing_published_from_one_sentence_can_be_requested_by_a_neighbour(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    assert "€2 each Jam" in (anna.read("/offer", what="three jars of jam, 2 euro each"))
    answer = anna.post("/offer", what="three jars of jam, 2 euro each")
    assert answer.status == 303
    path = answer.location.partition("?")[0]
    assert "Your listing is live." in anna.read(answer.location)
    wait_for_listing(bo, path.rpartition("/")[2])
    assert "3 left" in bo.read(path)
    refused = bo.post(f"{path}/ask", amount="9", text="For breakfast")
    assert (refused.status, "Choose a quantity from 1 to 3." in page_text(refused)) == (422, True)
    assert 'value="For breakfast"' in refused.page
    asked = bo.post(f"{path}/ask", amount="2", text="For breakfast")
    assert (asked.status, asked.location[:7]) == (303, "/trade/")
    wait_for("the question", lambda: "Bo requested “Jam”" in anna.read(path))


def test_an_ambiguous_price_prompts_for_per_item_or_total(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, _ = browser_pair
    answer = anna.post("/offer", what="3 jars of honey, 5 euro")
    assert answer.status == 422
    assert 'name="what" value="3 jars of honey, 5 euro for all"' in answer.page
    assert anna.post("/offer", what="").status == 422
    assert "Enter a price" in page_text(anna.post("/offer", what="Honey", way="sell"))
    wrong = anna.post("/offer", what="Honey", until="some day")
    assert (wrong.status, "2 weeks" in page_text(wrong)) == (422, True)


def test_a_double_submit_publishes_only_one_listing(browser_pair: tuple[Browser, Browser]) -> None:
    anna, _ = browser_pair
    (once,) = re.findall(r'name="once" value="(\w+)"', anna.get("/offer").page)
    first, second = (anna.post("/offer", what="Lamp for 2 weeks", once=once) for _ in range(2))
    assert first.location == second.location
    assert anna.post("/offer", what="Another lamp", once=once).location != first.location


def test_a_double_submit_sends_a_message_or_step_only_once(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    path = wait_for_listing(
        bo, publish_listing(anna, name="Kettle", until_ms=time.time_ns() // 1_000_000 + HOUR_MS)
    )
    first, second = (
        bo.post(f"{path}/question", question="Does it whistle?", once="1") for _ in range(2)
    )
    assert first.location == second.location
    for _ in range(2):
        assert bo.post(first.location, text="Or sing?", once="2").status == 303
        assert anna.post(f"{path}/longer", once="3").status == 303
    talk = bo.get(first.location).page.partition('id="talk"')[2].partition("</ol>")[0]
    assert (talk.count("Does it whistle?"), talk.count("Or sing?")) == (1, 1)
    lot = anna.home.get(path.replace("/thing/", "/v1/lots/"))
    assert lot["until_ms"] < time.time_ns() // 1_000_000 + 31 * 24 * HOUR_MS
    wait_for_chain(anna.home, bo.home)
    asked = bo.post(f"{path}/ask").location
    wait_for("the question", lambda: "Bo requested “Kettle”" in anna.read(path))
    assert {anna.post(f"{asked}/yes", once="4").status for _ in range(2)} == {303}


def test_a_rejected_form_keeps_its_input_and_its_live_updates(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    path = wait_for_listing(bo, publish_listing(anna, name="Globe"))
    wrong = bo.post(f"{path}/ask", when="some day")
    assert (wrong.status, live_region_urls(wrong)) == (422, {path})
    assert 'value="2001-01-01"' in bo.post(f"{path}/ask", day="2001-01-01").page
    trade = bo.post(f"{path}/ask", text="For school").location
    wrong = bo.post(f"{trade}/another-day", when="some day")
    assert (wrong.status, live_region_urls(wrong)) == (422, {trade})
    wrong = anna.post(f"{path}/change", words="purple")
    assert (wrong.status, live_region_urls(wrong)) == (422, {path})


def test_a_neighbours_text_is_html_escaped(browser_pair: tuple[Browser, Browser]) -> None:
    anna, bo = browser_pair
    path = wait_for_listing(bo, publish_listing(anna, name=MARKUP, text=MARKUP))
    request = wait_for_listing(bo, publish_listing(anna, name=MARKUP, side="request"))
    for browser, page in ((bo, path), (bo, request), (anna, path), (anna, "/things")):
        shown = browser.get(page).page
        assert "<img src=x" not in shown
        assert "&lt;img src=x onerror=alert(1)&gt; &#34;quoted&#34; {{ 7 * 7 }}" in shown
    assert "<img src=x" not in bo.get("/offer", what=MARKUP, answers=MARKUP).page
    assert "<img src=x" not in bo.post("/look", what=MARKUP, until=MARKUP).page


def test_a_request_for_an_offer_with_a_falling_price_uses_the_price_at_pickup_time(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    now_ms = time.time_ns() // 1_000_000
    knots = [[now_ms, 400], [now_ms + 4 * HOUR_MS, 100]]
    price = {"minor": 400, "per_amount": 1, "currency": "EUR", "knots": knots}
    lot = publish_listing(anna, name="Bread", price=price, until_ms=now_ms + 5 * HOUR_MS)
    path = wait_for_listing(bo, lot)
    times = re.findall(r'name="come" value="(\d+)"', bo.get(path).page)
    assert (times[0], len(times) > 3) == ("0", True)
    # A page that has been open for a while offers times that a fresh page would not.
    pickup_ms = int(times[-1]) - 1
    trade = bo.post(f"{path}/ask", come=str(pickup_ms)).location.removeprefix("/trade/")
    anna.home.wait_for_state(trade, "PROPOSED")
    (leg,) = anna.home.post(f"/v1/trades/{trade}/accept", {})["legs"]
    expected = max(100, 400 - 300 * (pickup_ms - now_ms) / (4 * HOUR_MS))
    assert abs(leg["total_minor"] / leg["amount"] - expected) <= 1
    bo.home.wait_for_state(trade, "CONFIRMED")


def test_an_own_listing_is_edited_paused_deleted_and_relisted(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, _ = browser_pair
    path = f"/thing/{publish_listing(anna, name='Old chair', amount=4)}"
    assert "done=changed" in anna.post(f"{path}/change", words="now 5 euro each, two left").location
    assert "2 left" in anna.read(path)
    assert anna.post(f"{path}/change", words="purple").status == 422
    anna.post(f"{path}/change", words="tomorrow at 18:00")
    assert "done=longer" in anna.post(f"{path}/longer").location
    assert "This is how others see your listing." in anna.read(path, **{"as": "stranger"})
    anna.post(f"{path}/pause")
    assert "Paused. You won’t get requests" in anna.read(path)
    anna.post(f"{path}/resume")
    for _ in range(2):
        assert anna.post(f"{path}/end", once="1").location == "/things?done=ended"
    assert "Your listing “Old chair” has ended" in anna.read(path)
    listing = anna.get("/things")
    assert "Old chair Deleted by you" in page_text(listing)
    (again,) = re.findall(r'action="(/things/\w+/again)"', listing.page)
    assert "done=up" in anna.post(again).location


def test_a_deleted_listing_can_be_erased(browser_pair: tuple[Browser, Browser]) -> None:
    anna, _ = browser_pair
    lot = publish_listing(anna, name="Walking frame")
    assert "keep its text and photos" in anna.get(f"/thing/{lot}").page
    anna.post(f"/thing/{lot}/end")
    path = f"/things/{lot}/erase"
    assert path in anna.get("/things").page
    assert "older or modified version" in anna.read(path)
    assert anna.post(path).location == "/things?done=erased"
    assert "Walking frame" not in anna.read("/things")
    activity = anna.read(f"/person/{anna.home.get('/v1/id')['author']}/said")
    assert "Removed a listing" in activity
    assert "for something" not in activity


def test_the_my_listings_page_opens_even_if_a_closed_offer_is_still_recorded_as_paused(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, _ = browser_pair
    lot = publish_listing(anna, name="Garden hose")
    anna.home.post(f"/v1/lots/{lot}/close")
    replace_private(anna.home.home.offers_path, json.dumps({"paused": {lot: 0}}).encode())
    assert "Garden hose Deleted by you" in page_text(anna.get("/things"))


def test_a_search_alert_stays_private_but_a_neighbour_can_answer_a_wanted_listing(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    assert bo.post("/look", what="a sewing machine", who="me").location == "/things?done=wish"
    assert "No matches yet" in bo.read("/things", view="alerts")
    asked = bo.post("/look", what="a wheelbarrow", who="all")
    path = wait_for_listing(anna, asked.location.partition("?")[0].rpartition("/")[2])
    assert "Sewing machine" not in anna.read("/near")
    (form,) = re.findall(r'href="(/offer\?what=[^"]+)"', anna.get(path).page)
    assert 'name="answers"' in anna.get(html.unescape(form)).page
    answers = path.rpartition("/")[2]
    form = {"what": "wheelbarrow", "answers": answers, "once": "1"}
    up, _again = (anna.post("/offer", **form) for _ in range(2))
    assert up.status == 303
    own = up.location.partition("?")[0]
    wait_for("the answer", lambda: "Anna is offering it to you" in bo.read(own))
    assert bo.read(own).count("Anna is offering it to you") == 1


def test_asking_a_question_about_a_listing_opens_a_conversation(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    path = wait_for_listing(bo, publish_listing(anna, name="Ladder"))
    assert bo.post(f"{path}/question", question=" ").status == 422
    assert bo.post(f"{path}/question", question="How long is it?").location[:10] == "/messages/"


def test_a_view_only_session_sees_listings_but_no_messages(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    path = wait_for_listing(bo, publish_listing(anna, name="Tent"))
    bo.post(f"{path}/question", question="Is it dry?")
    wait_for("the question", lambda: "Is it dry?" in anna.read("/messages"))
    (thread,) = re.findall(
        r'href="(/messages/\w+)">Bo <span class="about">Tent', anna.get("/messages").page
    )
    guest = Browser(anna.home, "look")
    assert "Tent" in guest.read(path)
    assert 'href="/messages"' not in guest.get(path).page
    assert [guest.get(one).status for one in ("/messages", thread, "/things", "/node")] == [403] * 4
    assert "Is it dry?" in anna.read(thread)


def test_the_home_page_shows_alert_matches_and_unread_messages(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    bo.post("/look", what="a trumpet", who="me")
    path = wait_for_listing(bo, publish_listing(anna, name="Trumpet"))
    assert "Match for your alert: Trumpet" in bo.read("/")
    wait_for(
        "notice", lambda: "wish" in {one["kind"] for one in bo.home.get("/v1/news")["notices"]}
    )
    bo.post(f"{path}/question", question="Is it loud?")
    wait_for("the question", lambda: "Bo sent you a message about Trumpet" in anna.read("/"))


def test_the_listing_counts_on_the_map_equal_the_number_of_search_results(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    wait_for_listing(bo, publish_listing(anna, name="Harp"))
    anna.post("/look", what="a rowing boat", who="all")

    def counts(path: str, **query: str) -> int:
        patch = r'aria-label="(\d+) (?:item|listing)s?[^"]*"(?: aria-current="true")?><path'
        return sum(map(int, re.findall(patch, bo.get(path, **query).page)))

    wait_for("both", lambda: "Rowing boat" in bo.read("/near"))
    (near,) = re.findall(r"(\d+) results", bo.read("/near"))
    assert counts("/near") == int(near)
    assert counts("/near", q="harp") == 1
    assert counts("/near", q="xylophone qqq") == 0


def test_the_preview_shows_the_same_illustration_as_the_published_listing(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, _ = browser_pair
    words_typed = "Rotes Damenfahrrad, 40 Euro"
    assert "/art/bicycle.svg" in anna.get("/offer", what=words_typed).page
    up = anna.post("/offer", what=words_typed).location
    assert "/art/bicycle.svg" in anna.get(up).page


def test_the_link_to_more_listings_nearby_opens_a_search_in_the_listings_map_cell(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    path, _ = (wait_for_listing(bo, publish_listing(anna, name=name)) for name in ("Spade", "Rake"))
    (link,) = re.findall(r'More in this area</h2><a href="([^"]+)"', bo.get(path).page)
    assert re.fullmatch(r"/near\?cell=[0-9a-f]{15}", link)
    assert {"Spade", "Rake"} <= set(bo.read(link).split())
