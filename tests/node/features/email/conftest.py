"""A mail server, and a data directory whose settings point to it."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest
from tests.mail_server import MailServer, mail_server

from passby.node.home._state import database
from passby.node.home.data_directory import Home


@pytest.fixture
def mail(tmp_path: Path) -> Iterator[MailServer]:
    with mail_server(tmp_path) as server:
        yield server


@pytest.fixture
def home(tmp_path: Path, mail: MailServer) -> Home:
    home = Home(tmp_path / "home")
    home.path.mkdir(mode=0o700)
    home.write_config('name = "Ada"\ncell = "881969c9b7fffff"\n')
    database.create(home.path / database.NAME, {})
    mail.configure(home)
    return home
