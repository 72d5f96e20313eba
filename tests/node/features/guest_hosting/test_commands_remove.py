"""`host remove` says what it does, and erases only when that is confirmed."""

import json

import pytest
from tests.node.web.browsers import CELL
from tests.shell import run_passby

from passby.node.features.guest_hosting.guest_store import Guests
from passby.node.home.config import Config
from passby.node.home.initialize import create_home


@pytest.mark.slow
def test_a_script_can_archive_a_guest_but_needs_yes_to_erase(tmp_path):
    guests = Guests(create_home(tmp_path / "ada", Config(name="Ada", cell=CELL), now_ms=1)[0].path)
    guests.invite("Ina", 1)  # a link of the same name must not be taken for the account
    create_home(guests.path / "Ina", Config(name="Ina", cell=CELL), now_ms=1)

    def remove(*flags):
        return run_passby("host", "remove", "Ina", *flags, "--home", str(guests.operator))

    assert "--yes" in remove("--erase").stderr
    assert guests.names() == ["Ina"]
    assert "open trades can't be cancelled" in remove().stderr
    assert "--yes" in remove("--erase").stderr
    assert guests.has_been_here("Ina")
    result = json.loads(remove("--erase", "--yes", "--json").stdout)
    assert result == {"name": "Ina", "left": None, "erased": True}
    assert not guests.has_been_here("Ina")
