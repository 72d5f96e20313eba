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
    link = hal.run_json(capsys, "invite", "--json")["link"]
    bo.run_json(capsys, "join", link)
    anna.run_json(capsys, "join", hal.run_json(capsys, "invite")["link"])
    eggs = ["offer", "Eggs", "--category", "food/eggs", "--amount", "6 pieces", "--price", "2EUR"]
    lot = bo.run_json(capsys, *eggs)["id"][:8]
    until(lambda: lot in anna.run_text(capsys, "book"))
    trade = anna.run_json(capsys, "propose", lot)["id"][:8]
    until(lambda: trade in bo.run_text(capsys, "trade", "list"))

    refused = bo.run_failing(capsys, 4, "mailbox", "use", link)
    assert "doesn't provide a mailbox" in refused
    assert "mailbox serve --for" in refused
    assert "--none" in bo.run_failing(capsys, 2, "mailbox", "use")
    assert "doesn't host any mailboxes" in hal.run_text(capsys, "mailbox", "status")
    until(lambda: "Bo" in hal.run_text(capsys, "ledger", "heads"))
    assert hal.run_json(capsys, "mailbox", "serve", "--for", "Bo")["serves"] == "named"
    until(lambda: "Hal" in bo.run_text(capsys, "peers"))
    bo.run_json(capsys, "mailbox", "use", "Hal")
    until(lambda: bo.run_json(capsys, "mailbox", "status")["uses"]["connected"])
    (check,) = (
        check for check in bo.run_json(capsys, "doctor")["checks"] if check["name"] == "mailbox"
    )
    assert check["ok"]

    # Anna learns of it by syncing Bo's entry from Hal.
    key = bo.run_json(capsys, "id")["author"][:8]
    until(lambda: "mailbox" in anna.run_text(capsys, "ledger", "log", "--author", key))
    until(lambda: anna.run_json(capsys, "trade", "show", trade)["delivery"] == "sent")
    bo.down()
    anna.run_json(capsys, "say", trade, "I come at six")

    def is_stored() -> bool:
        boxes = hal.run_json(capsys, "mailbox", "status")["held"]
        return [box["messages"] for box in boxes if box["name"] == "Bo"] == [1]

    until(is_stored)
    # The holder's process is killed, and still has the mail after a restart.
    status = hal.run_json(capsys, "status")
    os.kill(Home.open(hal.path).daemon_pid() or 0, signal.SIGKILL)
    until(lambda: Home.open(hal.path).daemon_pid() is None)
    code, _, said = hal.up("--listen", status["addresses"][0].partition("/p2p/")[0])
    assert code == 0, said
    assert is_stored()
    assert "(Stored for Bo)" in anna.run_text(capsys, "trade", "show", trade)
    anna.down()
    code, _, said = bo.up()
    assert code == 0, said
    until(lambda: "I come at six" in bo.run_text(capsys, "trade", "show", trade))
    until(lambda: not is_stored())
    assert "1 message fetched" in bo.run_text(capsys, "mailbox", "status")
    until(lambda: "Hal" in bo.run_text(capsys, "peers"))
    assert "Their node is your mailbox" in bo.run_text(capsys, "block", "Hal")
    bo.run_json(capsys, "unblock", "Hal")
    bo.run_json(capsys, "mailbox", "use", "--none")
    assert bo.run_json(capsys, "mailbox", "status")["uses"] is None
    assert hal.run_json(capsys, "mailbox", "serve", "--off")["serves"] == "nobody"
