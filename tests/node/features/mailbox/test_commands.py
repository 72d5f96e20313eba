"""The `mailbox` commands on three real daemons, with one recipient offline."""

from __future__ import annotations

import os
import signal
from collections.abc import Iterator

import pytest
from tests.node.cli.neighbours import Capture, Neighbour
from tests.polling import until

from passby.node.home.data_directory import Home

pytestmark = pytest.mark.e2e


@pytest.fixture(scope="module")
def three(tmp_path_factory: pytest.TempPathFactory) -> Iterator[list[Neighbour]]:
    folder = tmp_path_factory.mktemp("m")
    found = [Neighbour(folder / name[0], name, "52.375,4.884") for name in ("Anna", "Bo", "Hal")]
    try:
        for one in found:
            code, _, said = one.up()
            assert code == 0, said
        yield found
    finally:
        for one in found:
            one.down()


def test_a_message_reaches_an_offline_user_through_a_mailbox(
    three: list[Neighbour], capsys: Capture
) -> None:
    anna, bo, hal = three
    link = hal.says(capsys, "invite", "--json")["link"]
    bo.says(capsys, "join", link)
    anna.says(capsys, "join", hal.says(capsys, "invite")["link"])
    eggs = ["offer", "Eggs", "--category", "food/eggs", "--amount", "6 pieces", "--price", "2EUR"]
    lot = bo.says(capsys, *eggs)["id"][:8]
    until(lambda: lot in anna.shows(capsys, "book"))
    trade = anna.says(capsys, "propose", lot)["id"][:8]
    until(lambda: trade in bo.shows(capsys, "trade", "list"))

    refused = bo.refuses(capsys, 4, "mailbox", "use", link)
    assert "doesn't provide a mailbox" in refused
    assert "mailbox serve --for" in refused
    assert "--none" in bo.refuses(capsys, 2, "mailbox", "use")
    assert "doesn't host any mailboxes" in hal.shows(capsys, "mailbox", "status")
    until(lambda: "Bo" in hal.shows(capsys, "ledger", "heads"))
    assert hal.says(capsys, "mailbox", "serve", "--for", "Bo")["serves"] == "named"
    until(lambda: "Hal" in bo.shows(capsys, "peers"))
    bo.says(capsys, "mailbox", "use", "Hal")
    until(lambda: bo.says(capsys, "mailbox", "status")["uses"]["connected"])
    (check,) = (
        check for check in bo.says(capsys, "doctor")["checks"] if check["name"] == "mailbox"
    )
    assert check["ok"]

    # Anna learns of it by syncing Bo's entry from Hal.
    key = bo.says(capsys, "id")["author"][:8]
    until(lambda: "mailbox" in anna.shows(capsys, "ledger", "log", "--author", key))
    until(lambda: anna.says(capsys, "trade", "show", trade)["delivery"] == "sent")
    bo.down()
    anna.says(capsys, "say", trade, "I come at six")

    def is_stored() -> bool:
        boxes = hal.says(capsys, "mailbox", "status")["held"]
        return [box["messages"] for box in boxes if box["name"] == "Bo"] == [1]

    until(is_stored)
    # The holder's process is killed, and still has the mail after a restart.
    status = hal.says(capsys, "status")
    os.kill(Home.open(hal.path).daemon_pid() or 0, signal.SIGKILL)
    until(lambda: Home.open(hal.path).daemon_pid() is None)
    code, _, said = hal.up("--listen", status["addresses"][0].partition("/p2p/")[0])
    assert code == 0, said
    assert is_stored()
    assert "(Stored for Bo)" in anna.shows(capsys, "trade", "show", trade)
    anna.down()
    code, _, said = bo.up()
    assert code == 0, said
    until(lambda: "I come at six" in bo.shows(capsys, "trade", "show", trade))
    until(lambda: not is_stored())
    assert "1 message fetched" in bo.shows(capsys, "mailbox", "status")
    until(lambda: "Hal" in bo.shows(capsys, "peers"))
    assert "Their node is your mailbox" in bo.shows(capsys, "block", "Hal")
    bo.says(capsys, "unblock", "Hal")
    bo.says(capsys, "mailbox", "use", "--none")
    assert bo.says(capsys, "mailbox", "status")["uses"] is None
    assert hal.says(capsys, "mailbox", "serve", "--off")["serves"] == "nobody"
