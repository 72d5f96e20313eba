"""A crawler that opens every page and submits each form with blank, invalid and valid input.

`test_web_crawl.py` submits each form on one node only. To submit every form on every node, and
print the page and form counts:

    python -m tests.node.web.crawl
"""

from __future__ import annotations

import json
import re
import tomllib
from collections import Counter, deque
from collections.abc import Callable, Iterator
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from http.client import HTTPException
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final
from urllib.parse import urlsplit

from tests.node.features.neighbour_search.closed_server import closed_server
from tests.node.web.every_state import listing_body, populate, publish_listings, unconnected_nodes
from tests.node.web.http_client import PageResponse, http_request, open_sign_in_link
from tests.node.web.read_page import Field, Form, Page, examples, matching_form, route

from passby.node.home.pending_recovery_phrase import StoredRecoveryPhrase
from passby.node.lab.demo.local_cluster import LocalNode, wait_for
from passby.node.trust.invite_link import seal_link
from passby.protocol.errors import LocalError
from passby.protocol.root_statements import Revocation, parse_statement

VECTORS: Final = Path(__file__).parents[2] / "vectors"
ENGLISH: Final = re.compile(r"\b(?:the|you|your|and|with|this|there|nothing|are|have|of|what)\b")
"""English words that occur neither in German text nor in the names of test items."""
NOTED: Final = frozenset({"There is nothing left."})
"""Reasons for an automation rule's suggestions, which are stored in the node's language."""
STORED: Final = re.compile(r"Someone passing through your area on |\w+ left you a review: ")
"""Starts of notifications that are stored in the node's language, whatever the browser's is."""
COMMAND: Final = re.compile(r"`|(?:^|: )passby |(?:^| )--[a-z]")
LEFT_OUT: Final = re.compile(
    r"(?<![0-9a-f/])[0-9a-f]{32}|\bNone\b|\bundefined\b|\{\w*\}|\bMISSING\b"
)
OPENED_MAX: Final = 3
"""The maximum number of pages to open for each route and first query parameter."""
STATES_MAX: Final = 32
"""The higher limit for trade and listing pages, because each shows a different state."""
LATER: Final = frozenset(
    {
        "/at-home/{id}/forget",
        "/at-home/{id}/happened",
        "/away",
        "/away/back",
        "/node",
        "/node/{step}",
        "/person/{author}/{step}",
        "/routes/{id}/remove",
        "/thing/{id}/end",
        "/things/{id}/erase",
        "/things/{id}/forget",
    }
)
"""Destructive forms. They are submitted last, because other forms need the data they remove."""
BAD: Final = "≠ §§"

Knows = Callable[[LocalNode, Form, Field], str | None]
"""Returns a valid value for a form field on a node, or None to use the field's example."""


def is_english(text: str) -> bool:
    """Return whether a text is English, ignoring URLs and the words of a pickup code."""
    said = re.sub(r"\S*/\S*|^[1-4]\. ", "", text).strip()
    return " " in said and text not in NOTED and ENGLISH.search(said) is not None


class Crawler:
    """Crawls one node's web UI and records every problem.

    Args:
        home: the node to crawl.
        language: the browser's language.
        knows: supplies values for fields that have no usable example.
        scope: the scope of the session.
        tried: forms that other crawlers have submitted, which are skipped.
    """

    def __init__(
        self,
        home: LocalNode,
        language: str,
        knows: Knows,
        scope: str = "whole",
        tried: set[tuple[str, ...]] | None = None,
    ) -> None:
        self.home, self._language, self._knows = home, language, knows
        self._origin, self._cookie = open_sign_in_link(
            home.post("/v1/page", {"scope": scope})["link"]
        )
        self.faults: list[str] = []
        self.pages: set[tuple[str, ...]] = set()
        """The route and state of each page that was opened."""
        self.tried = set() if tried is None else tried
        self.reached: set[tuple[str, str]] = set()
        self.sent = 0
        self._found_on: dict[str, str] = {}
        """Maps each URL to the page that links to it."""
        self._opened: Counter[tuple[str, str]] = Counter()
        self._may_send = scope == "whole"

    def go(self) -> None:
        """Open every reachable page and submit its forms, destructive ones last."""
        # One form turns on public discovery, which must never reach the public network.
        with closed_server() as server:
            self._change_setting("discovery_servers", server)
            self._crawl()
            self._change_setting("public_discovery", "false")

    def send_form(self, address: str, action: str) -> None:
        """Open one page and send only its forms for the route `action`."""
        page = self.open(address)
        for form in page.forms if page else ():
            if route("POST", form.action) == action:
                self.tried.add(form.key)
                self._try(form, deque())

    def _change_setting(self, key: str, value: str) -> None:
        def changed() -> object:
            with suppress(LocalError):  # the node is restarting
                return self.home.post("/v1/settings", {"key": key, "value": value})
            return None

        wait_for("the node", changed)

    def _crawl(self) -> None:
        waiting: deque[str] = deque(["/"])
        last: list[Form] = []
        while waiting or last:
            if not waiting:
                self._try(last.pop(0), waiting)
                continue
            page = self.open(waiting.popleft())
            if page is None:
                continue
            waiting += [one for one in dict.fromkeys(page.links) if self._is_new(one, page.address)]
            for form in page.forms:
                # Switching the language would change the text of all later pages.
                if form.key not in self.tried and form.button[0] != "language":
                    self.tried.add(form.key)
                    if route("POST", form.action) in LATER:
                        last.append(form)
                    else:
                        self._try(form, waiting)

    def _is_new(self, address: str, found_on: str) -> bool:
        """Return whether to open a page. Unbounded kinds of page are only sampled."""
        if address in self._found_on:
            return False
        self._found_on[address] = found_on
        kind = (route("GET", address), urlsplit(address).query.partition("=")[0])
        self._opened[kind] += 1
        most = STATES_MAX if kind[0] in {"/trade/{id}", "/thing/{id}"} else OPENED_MAX
        return self._opened[kind] <= most

    def open(self, address: str) -> Page | None:
        """Open a page and follow its redirects."""
        asked, answer = address, self._ask(address)
        for _ in range(3):
            if answer.status not in {302, 303, 307}:
                break
            address = answer.location
            answer = self._ask(address)
        if not answer.page.lstrip().startswith(("<!doctype", "{#")):
            if answer.status != 200 and self._is_led_to(asked):
                self._blame(address, f"a dead link: {answer.status}")
            return None
        page = Page(address, answer.page)
        if answer.status != 200 and self._is_led_to(asked):
            self._blame(address, f"a dead link: {answer.status} {' '.join(page.said[-4:])}")
        self.pages.add(page.state)
        self._read(page, f"GET {address}")
        for image in page.images:
            if self._is_new(image, address):
                self.open(image)
        return page

    def _is_led_to(self, address: str) -> bool:
        """Return whether the referring page still links to `address` after earlier submissions."""
        found_on = self._found_on.get(address)
        if found_on is None:
            return False
        page = Page(found_on, self._ask(found_on).page)
        return address in {*page.links, *page.images}

    def _ask(
        self, address: str, form: dict[str, str] | None = None, page: str = "/"
    ) -> PageResponse:
        path = address.removeprefix(self._origin).partition("#")[0]
        method = "GET" if form is None else "POST"
        self.reached.add((method, route(method, path)))
        headers = {"Cookie": self._cookie, "Accept_Language": self._language}
        headers["Referer"] = self._origin + page

        def answer() -> PageResponse | None:
            with suppress(ConnectionError, HTTPException):  # the node is restarting
                return http_request(self._origin, path, form, **headers)
            return None

        return wait_for("an answer", answer)

    def _blame(self, where: str, what: str) -> None:
        self.faults.append(f"{re.sub('[0-9a-f]{16,}', '…', where)}: {what}")

    def _read(self, page: Page, where: str) -> None:
        """Record problems in a page's text: placeholders, untranslated text and CLI commands."""
        said = [one for one in page.said if one]
        for one in said:
            if LEFT_OUT.search(one):
                self._blame(where, f"a missing text: {one}")
            if self._language != "en" and is_english(one) and not self._is_stored_in_english(one):
                self._blame(where, f"English: {one}")
        for one in page.alerts:
            if COMMAND.search(one):
                self._blame(where, f"a terminal's command: {one}")

    def _is_stored_in_english(self, text: str) -> bool:
        config = tomllib.loads(self.home.home.config_path.read_text())
        notices = self.home.get("/v1/news", limit=200)["notices"]
        # A page may put a label, such as the listing's status, in front of a notification.
        shown = " ".join(re.sub("[\u2066-\u2069]", "", text).split())
        starts = (" ".join(notice["text"][:60].split()) for notice in notices)
        is_stored = STORED.match(text) or any(start in shown for start in starts)
        return bool(is_stored) and config.get("language") != self._language

    def _try(self, form: Form, waiting: deque[str]) -> None:
        """Submit a form blank, with invalid input, with its examples, and from a second tab."""
        if not self._may_send and form.action != "/sign-out":
            if self._ask(form.action, {}, form.page).status == 403:
                self._blame(form.page, f"offers what it may not do: {form.action}")
            return
        old = self._again(form)
        if old is None:  # an earlier submission removed the form; try another
            self.tried.discard(form.key)
            return
        new: Form | None = None
        if form.texts:
            # Use the file: scheme for sensors, because the node would connect to any other URL.
            bad = f"file:{BAD}" if form.action == "/sensors/sources" else BAD
            for text in (" ", bad):
                refused = self._send(
                    new or old, dict.fromkeys({one.name for one in form.texts}, text)
                )
                new = matching_form(Page(form.page, refused.page), form)
        # /hosting would open ports and contact a certificate authority. /road-map needs a file.
        if form.action in {"/hosting", "/road-map"}:
            return
        # These forms would replace this node's data or end this session.
        if form.action in {"/node/restore", "/sign-out"}:
            return
        for typed in list(self._well_filled(form)) or [{}]:
            # After a rejection, a user resubmits the form that was returned.
            new = new or self._again(form)
            if new is None:
                return
            answer = self._send(new, {one.name: one.value for one in old.texts} | typed)
            if answer.status >= 400 and not new.is_by_key:
                said = Page(new.page, answer.page)
                where = f"{new.page} -> {new.action} {new.button[1][:12]} {typed}"
                self._blame(
                    where, f"always refused: {answer.status} {said.alerts or said.said[-3:]}"
                )
            elif answer.location and answer.location not in waiting:
                waiting.append(answer.location)
            elif answer.status == 200 and new.page not in waiting:
                waiting.append(new.page)  # answered in place, so the page may have new forms
            new = None
        self._send(old, typed)  # as from a second tab

    def _well_filled(self, form: Form) -> Iterator[dict[str, str]]:
        """Yield valid inputs, using each example of each field once."""
        known = {one.name: self._knows(self.home, form, one) for one in form.texts}
        needed = {
            one.name: known[one.name] or one.value or next(iter(examples(one.example)), "Gern")
            for one in form.texts
            if one.is_needed or known[one.name]
        }
        if needed or not any(examples(one.example) for one in form.texts):
            yield needed
        for one in form.texts:
            if known[one.name] is None:
                for example in examples(one.example)[one.is_needed :]:
                    if example:
                        yield needed | {one.name: example}

    def _again(self, form: Form) -> Form | None:
        """Reload a form from its page. Return None if it is gone."""
        return matching_form(Page(form.page, self._ask(form.page).page), form)

    def _send(self, form: Form, typed: dict[str, str]) -> PageResponse:
        """Submit a form, and record any server error, lost input or unexplained rejection."""
        fields: dict[str, str] = {}
        for one in form.fields:
            if one.kind in {"checkbox", "radio"}:
                if one.is_on or one.is_needed or (one.kind == "radio" and one.name not in fields):
                    fields[one.name] = one.value
            elif one.kind != "file":
                fields[one.name] = typed.get(one.name, one.value)
        if form.button[0]:
            fields[form.button[0]] = form.button[1]
        self.sent += 1
        answer = self._ask(form.action, fields, form.page)
        where = f"{form.page} -> {form.action} {typed}"
        if answer.status == 500 or "An internal error occurred" in answer.page:
            self._blame(where, "an error of ours")
        elif answer.status >= 400:
            page = Page(form.page, answer.page)
            self._read(page, where)
            lost = [
                one
                for name, one in typed.items()
                # The pickup address is saved before the acceptance that it is sent with.
                if one.strip() and one not in page.filled and name != "place"
            ]
            if lost and self._again(form) is not None:  # a form that is gone cannot keep its input
                self._blame(where, f"lost: {lost} ({answer.status} {page.alerts})")
            if not page.alerts:
                self._blame(where, f"refused without a reason: {answer.status}")
        return answer


def _counter_price(home: LocalNode, offer_id: str) -> str | None:
    """Return a cent more than the offer for a seller, or a cent less for a buyer."""
    for offer in home.get("/v1/price-offers")["offers"]:
        if offer["id"] == offer_id:
            return f"{(offer['total_minor'] + (1 if offer['selling'] else -1)) / 100:.2f}"
    return None


def field_values(homes: list[LocalNode], folder: Path) -> Knows:
    """Return a source of values for fields without an example, such as pickup codes and towns."""
    vectors = json.loads((VECTORS / "statements.json").read_text())["sets"]
    seal = parse_statement(bytes.fromhex(vectors[1]["statements"][0]))
    assert isinstance(seal, Revocation)
    plain = {
        "seal": seal_link(seal),
        "pay_to": "NL91ABNA0417164300",
        "gtin": "4006381333931",
        "cell": "Amsterdam",
        "mileage": "143000",
    }

    def code(asker: LocalNode, trade: str, which: str) -> str:
        """Return a trade's pickup or return code from another node, trying the carrier first."""
        for home in (other for other in reversed(homes) if other is not asker):
            with suppress(LocalError):
                if found := home.get(f"/v1/trades/{trade}")[which]:
                    return str(found)
        return ""

    def word(home: LocalNode, name: str) -> str:
        """Return a word of the node's recovery phrase."""
        kept = StoredRecoveryPhrase(home.home.unwritten_path)
        return kept.read()[kept.asked()[int(name[-1]) - 1] - 1]

    by_page = {
        ("trade", "time"): "23:55",
        ("trade", "amount"): "2",
        ("trade", "amount_minor"): "1.90",
        ("price-offers", "price"): "1.50",
        ("trade", "discount"): "0.50",
        ("trade", "until_ms"): f"{datetime.now(UTC) + timedelta(days=20):%Y-%m-%d}",
        ("node", "quiet_from"): "22:00",
        ("node", "quiet_until"): "07:00",
        ("away", "last"): f"{datetime.now(UTC) + timedelta(days=7):%Y-%m-%d}",
        ("routes", "to"): "Utrecht",
        ("routes", "at"): "07:30",
        ("routes", "back"): "17:15",
    }

    def knows(home: LocalNode, form: Form, field: Field) -> str | None:
        _, part, *rest = urlsplit(form.action).path.split("/")
        match part, field.name:
            case "trade", "code":
                return code(home, rest[0], "code" if rest[1] == "hand-over" else "return_code")
            case "thing", "price" if form.button[0] == "offer":
                return "0.10"  # below every asking price
            case "price-offers", "price" if rest[1:] == ["counter"]:
                return _counter_price(home, rest[0])
            case "at-home", "code":
                return plain["gtin"]
            case "sensors", "address":
                return f"file:{folder}/{homes[0].name}.json"
            case "node", "word-1" | "word-2":
                return word(home, field.name)
            case "street", "addresses":  # the example is a host name, which the node would look up
                return "127.0.0.1"
            case "join", "address":
                other = next(one for one in homes if one is not home)
                with suppress(LocalError):  # another form may have blocked them
                    author = other.get("/v1/id")["author"]
                    home.post("/v1/blocked", {"who": author, "blocks": False})
                return str(other.get("/v1/invite")["link"])
            case _:
                return by_page.get((part, field.name), plain.get(field.name))

    return knows


def new_home(folder: Path) -> list[Crawler]:
    """Crawl a new node that has a damaged file and an unconfirmed recovery phrase."""
    with unconnected_nodes(folder, "Cleo", "Anna") as homes:
        visitor = Crawler(homes[0], "en", field_values(homes, folder))
        visitor.go()
    return [visitor]


def full_homes(folder: Path, *, is_whole: bool = False) -> list[Crawler]:
    """Crawl nodes that have trades, offers and items in every state.

    Args:
        folder: where to create the data directories.
        is_whole: whether every node gets all the data and every crawler submits every form.
    """
    with unconnected_nodes(folder, "Anna", "Bo", "Cleo") as homes:
        populate(homes, folder, is_mutual=is_whole)
        anna, bo, _ = homes
        knows = field_values(homes, folder)
        # Sessions with a limited scope go first, before any form has changed the node.
        visitors = [
            Crawler(anna, "en", knows, scope="door"),
            Crawler(anna, "de", knows, scope="look"),
        ]
        tried: set[tuple[str, ...]] = set()
        for home, language in ((anna, "en" if is_whole else "de"), (bo, "de")):
            visitors.append(Crawler(home, language, knows, tried=None if is_whole else tried))
        for visitor in visitors:
            visitor.go()
    return [*visitors, _seller_with_one_bid(folder, tried)]


def _seller_with_one_bid(folder: Path, tried: set[tuple[str, ...]]) -> Crawler:
    """Submit the home page's "accept bid" form, which appears only if a bid is the only task."""
    with unconnected_nodes(folder, "Dora", "Emil") as homes:
        seller, buyer = homes
        buyer.post("/v1/join", {"address": seller.get("/v1/invite")["link"]})
        (clock,) = publish_listings(seller, listing_body("Wecker"))
        buyer.wait_for_offer(clock)
        buyer.post("/v1/bids", {"lot": clock, "amount": 1, "total_minor": 150})
        wait_for("the bid", lambda: seller.get("/v1/quotes")["bids"])
        visitor = Crawler(seller, "de", field_values(homes, folder), tried=tried)
        visitor.send_form("/", "/thing/{id}/agree")
    return visitor


def _main() -> int:
    """Crawl everything, print the problems and counts, and return the exit code."""
    with TemporaryDirectory(prefix="pb-") as name:
        visitors = [*new_home(Path(name, "new")), *full_homes(Path(name, "full"), is_whole=True)]
    faults = dict.fromkeys(fault for each in visitors for fault in each.faults)
    pages, forms = (
        set().union(*(getattr(each, kind) for each in visitors)) for kind in ("pages", "tried")
    )
    sent = sum(each.sent for each in visitors)
    print(*faults, sep="\n")
    print(f"{len(pages)} pages, {len(forms)} forms, sent {sent} times, {len(faults)} faults")
    return bool(faults)


if __name__ == "__main__":
    raise SystemExit(_main())
