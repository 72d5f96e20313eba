"""A host that has stopped leaves no pipes behind, which many tools cannot copy."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest
from tests.node.features.guest_hosting.conftest import Operator

from passby.node.features.guest_hosting.guest_store import Guests
from passby.node.lab.demo.local_cluster import wait_for

pytestmark = pytest.mark.e2e


@pytest.mark.long
def test_the_data_directory_of_a_stopped_host_can_be_copied(ada: Operator, tmp_path: Path) -> None:
    ada.take("Pia")
    wait_for("her pipes", lambda: list(ada.guests.path.glob(".pipes/*/Pia")))
    ada.stop()
    copy = shutil.copytree(ada.home.path, tmp_path / "copy")
    assert Guests(copy).names() == ["Pia"]
