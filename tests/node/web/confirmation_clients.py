"""Three ways to review and confirm an action: the API, a page without JavaScript, a terminal.

`yes` confirms the terms that were last shown. If they have changed, it shows the new terms and
returns the change notice. Otherwise it returns "".
"""

from __future__ import annotations

import html
import os
import pty
import re
import select
import subprocess
import sys
from typing import Any, Final

from tests.node.web.browsers import Browser

from passby.protocol.errors import ChangedError

ASKS: Final = "[y/N]: "
_ASKS_ADDRESS: Final = "Pickup address (only buyers you accept see it; Enter to skip): "
"""The optional prompt that follows an acceptance if the seller has no pickup address."""
AWAIT_S: Final = 15
"""A generous timeout for terminal output, to allow for a busy machine."""


class ApiClient:
    """An API client that confirms a trade action, sending the terms that it last saw."""

    def __init__(self, who: Browser, path: str, body: dict[str, Any], seen: Any) -> None:
        self._who, self._path, self._body, self._seen = who, path, body, seen

    def yes(self) -> str:
        try:
            self._who.home.post(self._path, {**self._body, "seen": self._seen})
        except ChangedError as changed:
            self._seen = changed.now
            return changed.message
        return ""

    def __enter__(self) -> ApiClient:
        return self

    def __exit__(self, *_: object) -> None:
        """Do nothing, as there is nothing to clean up."""


class Page:
    """Submits the first form whose action matches the pattern `form`, as the page filled it in."""

    def __init__(self, who: Browser, path: str, form: str) -> None:
        self._who, self._form = who, form
        self._page = who.get(path).page

    def _find_form(self) -> re.Match[str]:
        form = re.search(f'<form[^>]*action="({self._form})".*?</form>', self._page, re.DOTALL)
        assert form, f"The page has no form for {self._form}"
        return form

    def fields(self) -> dict[str, str]:
        """Return the form's prefilled fields, with an amount set to its maximum."""
        form, found = self._find_form()[0], {}
        pressed = re.findall(r"<button[^>]*>", form)[:1]  # a browser submits no other button
        for tag in re.findall(r"<input[^>]*>", form) + pressed:
            said = {name: html.unescape(text) for name, text in re.findall(r'(\w+)="([^"]*)"', tag)}
            if "name" in said and said.get("type") != "radio":
                found.setdefault(said["name"], said.get("max") or said.get("value", ""))
        return found

    def yes(self) -> str:
        answer = self._who.post(self._find_form()[1], **self.fields())
        if answer.status == 303:
            return ""
        self._page = answer.page
        (told,) = re.findall(r'refused" role="alert".*?<strong>(.*?)</strong>', answer.page)
        return html.unescape(told)

    def __enter__(self) -> Page:
        return self

    def __exit__(self, *_: object) -> None:
        """Do nothing, as there is nothing to clean up."""


class Terminal:
    """Runs a command that shows a preview and asks for confirmation."""

    def __init__(self, who: Browser, line: str) -> None:
        self._command = [sys.executable, "-m", "passby.node.cli", *line.split()]
        self._command += ["--home", str(who.home.home.path)]
        self._begin()

    def _begin(self) -> None:
        self._ours, theirs = pty.openpty()
        self._done = subprocess.Popen(self._command, stdin=theirs, stdout=theirs, stderr=theirs)
        os.close(theirs)
        try:
            self.shown = self._read()
        except BaseException:
            self.__exit__()
            raise

    def _read(self) -> str:
        """Return the output up to the next prompt or the end of the command."""
        shown = bytearray()
        while not shown.endswith((ASKS.encode(), _ASKS_ADDRESS.encode())):
            ready, _, _ = select.select([self._ours], [], [], AWAIT_S)
            assert ready, f"It waits for something else: {shown.decode('utf-8', 'replace')}"
            try:
                part = os.read(self._ours, 1)
            except OSError:  # the other end is closed
                break
            if not part:
                break
            shown += part
        return shown.decode("utf-8", "replace")

    def answer(self, typed: str) -> str:
        """Type an answer, and return the output that follows."""
        os.write(self._ours, f"{typed}\n".encode())
        self.shown = self._read()
        return self.shown

    def yes(self) -> str:
        if self.answer("y").endswith(ASKS):
            return self.shown
        if self.shown.endswith(_ASKS_ADDRESS):
            self.answer("")
        if self._done.wait() == 0:
            return ""
        told = self.shown
        os.close(self._ours)
        self._begin()  # after a refusal, the user runs the command again
        return told

    def __enter__(self) -> Terminal:
        return self

    def __exit__(self, *_: object) -> None:
        self._done.kill()
        self._done.wait()
        os.close(self._ours)
