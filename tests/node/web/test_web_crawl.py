"""Crawls every page and submits every form of the web UI."""

from __future__ import annotations

from typing import Final

import pytest
from tests.node.web.crawl import Crawler, full_homes, new_home
from tests.node.web.read_page import ROUTES

from passby.node.features._road_map import worker_process

pytestmark = [pytest.mark.e2e, pytest.mark.long]

NEW_HOME: Final = {
    ("GET", "/node/words"),
    ("POST", "/node/words"),
    ("GET", "/repairs"),
    ("POST", "/repairs/{step}"),
}
"""Routes reached only on a node with an unconfirmed recovery phrase or a damaged file."""
BY_SCRIPT: Final = {
    ("POST", "/near/load"): "needs a partly stored seller: test_partial_chains.py",
    ("GET", "/told"): "told.js asks",
    ("POST", "/told"): "told.js says where a browser is told",
    ("POST", "/told/no-more"): "told.js",
    ("GET", "/worker.js"): "offline.js registers it",
    ("GET", "/offline/trades"): "saved_trades.js: test_offline.py",
    ("POST", "/outbox"): "outbox.js: test_outbox.py",
    ("GET", "/messages/photos/{id}.jpg"): "needs an upload: pages/test_chat_photos.py",
    ("POST", "/sign-out"): "it would end the crawl: test_sign_out.py",
    ("POST", "/road/position"): "road.js",
    ("GET", "/tiles/{server}/{z}/{x}/{y}"): "street_map.js",
    ("POST", "/road-map/cancel"): "during an import: road_map/test_pages.py",
    ("POST", "/road-map/remove"): "owners of a road map: road_map/test_pages.py",
    ("POST", "/photo"): "who has the model: test_photo_recognition.py",
    ("POST", "/photo/offers"): "who has the model: test_photo_recognition.py",
    ("POST", "/photo/names"): "photo_names.js asks",
    ("GET", "/invite/code.svg"): "pages of earlier releases",
    ("GET", "/trade/{id}/words"): "bookmarks: test_trade.py",
    ("GET", "/trade/{id}/return-words"): "bookmarks: test_trade.py",
    ("GET", "/thing/{id}/total"): "listing.js fetches it",
    ("POST", "/thing/{id}/change"): "scripts that edit by free text: test_lot.py",
    ("POST", "/thing/{id}/name"): "the reply to such an edit",
    ("GET", "/bundle/{author}/review"): "a form with the method GET: test_bundle.py",
    ("POST", "/bundle/{author}/review"): "the form on that page",
    ("POST", "/node/time-zone/adopt"): "time_zone.js: browser_time_zone.py",
    ("GET", "/state"): "live.js fetches it",
    ("GET", "/node/lost/{device}"): "who has another device",
    ("POST", "/node/lost/{device}"): "who has another device",
    ("POST", "/node/lost/{device}/take-over"): "who has another device",
    ("GET", "/node/leave"): "guests of a host",
    ("GET", "/node/seal.svg"): "guests of a host",
    ("GET", "/node/devices/{device}"): "guests of a host",
    ("POST", "/node/devices/seal"): "guests of a host",
    ("POST", "/refills/{id}/fetch"): "owners whose maker is in another area",
    ("POST", "/street/leave"): "members of a community: test_membership_api.py",
    ("GET", "/account/email"): "needs a mail server: test_email.py",
    ("POST", "/account/email"): "needs a mail server: test_email.py",
    ("GET", "/account/sign-in"): "guests of a host: browser_accounts.py",
    ("POST", "/account/sign-in/challenge"): "guests of a host: browser_accounts.py",
    ("POST", "/account/sign-in/add"): "guests of a host: browser_accounts.py",
    ("POST", "/account/sign-in/phrase"): "guests of a host: browser_accounts.py",
    ("POST", "/account/sign-in/remove"): "guests of a host: browser_accounts.py",
    ("GET", "/arriving"): "guests of a host",
    ("GET", "/account/delete"): "guests of a host: browser_account_deletion.py",
    ("POST", "/account/delete"): "guests of a host: browser_account_deletion.py",
    ("GET", "/account/export"): "guests of a host: browser_account_deletion.py",
    ("GET", "/account/export.zip"): "guests of a host: browser_account_deletion.py",
    ("POST", "/hosting/off"): "hosts of guests: browser_hosting.py",
    ("POST", "/hosting/check"): "hosts of guests: browser_hosting.py",
    ("POST", "/hosting/sign-in"): "hosts of guests: browser_hosting.py",
    ("POST", "/hosting/remove"): "hosts of guests: browser_hosting.py",
    ("GET", "/hosting/tunnels"): "hosts with a domain: browser_away.py",
    ("POST", "/hosting/tunnels"): "hosts with a domain: browser_away.py",
    ("POST", "/hosting/tunnels/{id}"): "hosts with a domain: browser_away.py",
    ("POST", "/node/phone/away"): "members of a community: browser_away.py",
    ("POST", "/node/phone/away/code"): "members of a community: browser_away.py",
    ("POST", "/node/phone/away/off"): "members of a community: browser_away.py",
    ("GET", "/invite/package/{name}"): "who has a package: test_invitations.py",
    ("POST", "/invite/package"): "who has a package: test_invitations.py",
}
"""Routes that the crawler cannot reach, each with the script, user or test that requests it."""
if not worker_process.is_available():
    BY_SCRIPT["POST", "/road-map"] = "owners who have the roads extra"


def test_every_page_and_form_works_on_a_new_node(tmp_path_factory: pytest.TempPathFactory) -> None:
    assert reached(new_home(tmp_path_factory.mktemp("c"))) >= NEW_HOME


def test_every_page_and_form_works_on_a_populated_node_and_every_route_is_reached(
    tmp_path_factory: pytest.TempPathFactory,
) -> None:
    left = {(way, path) for way, path, _ in ROUTES} - reached(
        full_homes(tmp_path_factory.mktemp("c"))
    )
    assert left - NEW_HOME == BY_SCRIPT.keys()


def reached(visitors: list[Crawler]) -> set[tuple[str, str]]:
    """Assert that no crawler found a problem, and return the routes that they reached."""
    faults = dict.fromkeys(fault for each in visitors for fault in each.faults)
    assert not faults, "\n".join(faults)
    return set().union(*(each.reached for each in visitors))
