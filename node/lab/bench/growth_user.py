"""Performs, verifies and times the actions of the growth benchmark on one shop."""

from __future__ import annotations

import os
import random
import re
import subprocess
import time
from collections import defaultdict
from collections.abc import Callable
from http import HTTPStatus
from typing import Final

import msgspec

from passby.node.api.client import ANSWER_WITHIN_S
from passby.node.lab.bench.growth_clients import ApiRequest, FormBrowser, Page
from passby.node.lab.bench.growth_nodes import Daemon, Release, wait_until_quiet

Check = Callable[[], object]
"""Returns a true value if an action has had its effect."""
_REASON_MAX: Final = 300
_ALERT: Final = re.compile(r'role="alert".*?</(?:p|div)>', re.DOTALL)
_ID: Final = re.compile(r"\b[0-9a-f]{8,64}\b")


class Sample(msgspec.Struct, frozen=True):
    """One successful action.

    Attributes:
        began_s, quiet_s: the `time.monotonic` times at which it began, and at which the daemon had
            also finished the background work that it caused.
        took_s: the time that the user waited.
        request_s: the part of `took_s` that was spent in requests to the daemon.
        route: the slowest API request of a command. Empty for a page.
    """

    began_s: float
    quiet_s: float
    took_s: float
    request_s: float
    route: str


class ActionError(Exception):
    """An action did not succeed. `is_skipped` means that an older release does not have it."""

    def __init__(self, action: str, reason: str, *, is_skipped: bool = False) -> None:
        super().__init__(reason)
        self.action = action
        self.reason = " ".join(reason.split())[:_REASON_MAX]
        self.is_skipped = is_skipped


class ScenarioStoppedError(Exception):
    """A scenario has performed as many actions as it was allowed."""


class ShopUser:
    """The owner of the shop. Each action adds a `Sample` under its name, or raises `ActionError`.

    Args:
        shop: the node that is measured.
        customer: the other party of trades and messages.
        requests: the list to which `timing_relay` adds the shop's API requests.
    """

    def __init__(self, shop: Daemon, customer: Daemon, requests: list[ApiRequest]) -> None:
        self.shop = shop
        self.customer = customer
        self.browser = FormBrowser(shop.post("/v1/page")["link"])
        self.samples: defaultdict[str, list[Sample]] = defaultdict(list)
        self.played: list[Sample] = []
        """The samples of the current scenario."""
        self._limit: int | None = None
        self._requests = requests
        self._may_skip = shop.release != Release.current()
        self._rng = random.Random(0)  # noqa: S311  # a workload, not a secret

    def begin_scenario(self, limit: int | None) -> None:
        """Begin a scenario, which raises `ScenarioStoppedError` after `limit` actions."""
        self.played, self._limit = [], limit
        self._check_limit()

    def _check_limit(self) -> None:
        if len(self.played) == self._limit:
            raise ScenarioStoppedError

    def _record(self, action: str, sample: Sample) -> None:
        self.samples[action].append(sample)
        self.played.append(sample)
        self._check_limit()

    def new_name(self) -> str:
        """Return a unique listing name: an invented brand, and a product that is common."""
        choose = self._rng.choice
        brand = "".join(choose("bdfgklmprstvz") + choose("aiou") for _ in range(4))
        return f"{brand.title()}x lamp"

    def command(
        self, action: str, *arguments: str, shows: str = "", check: Check | None = None
    ) -> None:
        """Run a CLI command, which must exit with 0, print `shows` and pass `check`."""
        self._wait_until_quiet()
        self._requests.clear()
        began_s = time.monotonic()
        process = self._run(*arguments)
        took_s = time.monotonic() - began_s
        quiet_s = self._wait_until_quiet()
        requests = list(self._requests)
        output = process.stdout + process.stderr
        if process.returncode:
            is_skipped = self._may_skip and self._run("help", arguments[0]).returncode != 0
            reason = f"exit code {process.returncode}: {process.stderr or output}"
            raise ActionError(action, reason, is_skipped=is_skipped)
        _verify(action, output, shows, check)
        slowest = max(requests, key=lambda request: request.took_s, default=ApiRequest("", 0))
        request_s = sum(request.took_s for request in requests)
        route = _ID.sub("{id}", slowest.route)
        self._record(action, Sample(began_s, quiet_s, took_s, request_s, route))

    def open(self, action: str, path: str, shows: str = "") -> Page:
        """Load a page, which must contain `shows`."""
        return self._request(action, path, None, HTTPStatus.OK, shows, None)

    def submit(self, action: str, page: Page, path: str, check: Check, /, **typed: str) -> None:
        """Submit the form on `page` that targets `path`. It must redirect and pass `check`."""
        fields = page.form(path)
        if fields is None:
            reason = f"the page has no form for {_ID.sub('{id}', path)}"
            raise ActionError(action, reason, is_skipped=self._may_skip)
        self._request(action, path, fields | typed, HTTPStatus.SEE_OTHER, "", check)

    def _request(
        self,
        action: str,
        path: str,
        fields: dict[str, str] | None,
        status: HTTPStatus,
        shows: str,
        check: Check | None,
    ) -> Page:
        self._wait_until_quiet()
        began_s = time.monotonic()
        page = self.browser.request(path, fields)
        took_s = time.monotonic() - began_s
        quiet_s = self._wait_until_quiet()
        if page.status != status:
            alerts = re.sub(r"(?:^|<)[^<>]*>", " ", " <".join(_ALERT.findall(page.text)))
            is_skipped = self._may_skip and page.status == HTTPStatus.NOT_FOUND
            raise ActionError(action, f"status {page.status} {alerts}", is_skipped=is_skipped)
        _verify(action, page.text, shows, check)
        self._record(action, Sample(began_s, quiet_s, took_s, took_s, ""))
        return page

    def _run(self, *arguments: str) -> subprocess.CompletedProcess[str]:
        command = ("-m", "passby.node.cli", *arguments)
        return subprocess.run(  # noqa: S603  # the release under test
            self.shop.release.command(*command),
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=False,
            timeout=ANSWER_WITHIN_S,
            cwd=self.shop.home.path.parent,
            env={**os.environ, "PASSBY_HOME": str(self.shop.home.path), "NO_COLOR": "1"},
        )

    def _wait_until_quiet(self) -> float:
        wait_until_quiet(self.shop, self.customer)
        return time.monotonic()


def _verify(action: str, output: str, shows: str, check: Check | None) -> None:
    if shows.casefold() not in output.casefold():
        raise ActionError(action, f"the output lacks {shows!r}: {output}")
    if check is not None and not check():
        raise ActionError(action, f"it had no effect: {output}")
