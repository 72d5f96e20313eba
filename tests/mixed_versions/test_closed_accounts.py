"""An account is erased in a community whose other node runs the latest release."""

import pytest
from tests.mixed_versions.old_release_node import OldReleaseNode
from tests.mixed_versions.test_latest_release import (
    agree_on_sale,
    assert_no_penalties,
    post,
    publish,
    wait_until_listed,
)
from tests.node.features.guest_hosting.conftest import ada  # noqa: F401 - a fixture
from tests.shell import run_passby

from passby.node.api.client import Client
from passby.node.clock import machine_clock
from passby.node.features.guest_hosting._closing.removal import remove
from passby.node.lab.demo.local_cluster import free_ports, wait_for
from passby.node.messages.backup_host import kept_devices

pytestmark = [pytest.mark.e2e, pytest.mark.long]


async def test_an_older_partner_stays_online_and_erases_the_backup_once_it_is_upgraded(
    latest_release,
    tmp_path,
    ada,  # noqa: F811 - a fixture
):
    oak = OldReleaseNode(latest_release, tmp_path / "oak", "Oak", "52.377,4.884")
    config = oak.home.config_path.read_text()
    oak.home.config_path.write_text(config.replace("/tcp/0", f"/tcp/{free_ports(1)[0]}"))
    new, old = Client(ada.home, ""), oak.client
    async with oak.running():
        links = [
            post(node, "/v1/street/link", addresses=["127.0.0.1"])["link"] for node in (new, old)
        ]
        for node, link in zip((old, new), links, strict=True):
            post(node, "/v1/street/nodes", link=link)
        ada.take("Ina")
        trade, lot = agree_on_sale(ada.node("Ina"), old, "eggs"), publish(ada.node("Ina"), "honey")
        wait_until_listed(old, "/v1/book", lot)
        wait_for("her backup", lambda: kept_devices(oak.home.backups_path))

        assert remove(ada.guests, "Ina", machine_clock(), erase=True) is None
        assert kept_devices(ada.home.backups_path) == []
        wait_until_listed(old, trade, "Reason from Ina: This account was removed by its host.")
        wait_until_listed(old, "/v1/street/nodes", "'guests': 0")
        wait_for("the retraction", lambda: lot not in str(old.call("GET", "/v1/book")))
        for node in (new, old):
            wait_until_listed(node, "/v1/street/nodes", "'state': 'online'")
        assert_no_penalties(new, old)
    assert kept_devices(oak.home.backups_path)
    try:
        assert run_passby("up", "--detach", "--home", str(oak.home.path)).returncode == 0
        wait_for("the erasure", lambda: not kept_devices(oak.home.backups_path))
    finally:
        run_passby("down", "--home", str(oak.home.path))
