"""An older node takes no questions about offers, and does not penalise the sender."""

from __future__ import annotations

from pathlib import Path
from typing import cast

import pytest
from tests.mixed_versions.old_release_node import OldReleaseNode
from tests.mixed_versions.releases import Release
from tests.node.networks import Libp2pNetworkFactory, eventually
from tests.node.street import BRAKE_FLUID, street

from passby.node.api.messages import MessagesApi, ThreadsApi
from passby.node.trust.invite_redemption import InviteAnswer
from passby.node.web.http_base import make_environment
from passby.node.web.pages.messages import talk_of
from passby.node.web.request_context import RequestContext

pytestmark = [pytest.mark.e2e, pytest.mark.long]


async def test_an_older_seller_refuses_a_question_without_a_penalty_but_can_chat_about_the_trade(
    first_release: Release, tmp_path: Path
) -> None:
    bo = OldReleaseNode(first_release, tmp_path / "bo", "Bo", "52.377,4.884")
    async with bo.running(), street(Libp2pNetworkFactory(), tmp_path) as here:
        ann = await here.open("ann")
        link = (await bo.get("/v1/invite"))["link"]
        assert (await ann.participant.joining.join(link))[1] is InviteAnswer.WELCOME
        (listed,) = (await bo.post("/v1/lots", lots=[BRAKE_FLUID]))["results"]
        lot = bytes.fromhex(listed["id"])
        await eventually(lambda: ann.has_lot(lot))
        talks = ThreadsApi(ann.participant, MessagesApi(ann.participant))
        thread = (await talks.ask(lot.hex(), "Is it still there?"))["id"]
        await eventually(lambda: talks.one(thread)["last"]["state"] == "refused")
        # Outside a trade, the older version accepts only price requests.
        (line,) = await talk_of(cast(RequestContext, None), talks.one(thread))
        assert "older version of passby" in line.lost
        page = make_environment().get_template("chat.html").module
        assert line.lost in page.chat_lines([line], "Bo", None)
        trade = (await ann.participant.desk.propose(lot, 473)).id
        await bo.wait_for_trade(trade.hex(), "PROPOSED")
        await talks.say(thread, "Is it?")
        await bo.post(f"/v1/trades/{trade.hex()}/say", text="Yes")
        await eventually(lambda: talks.one(thread)["last"]["text"] == "Yes")
        (seen,) = (await bo.get("/v1/peers"))["peers"]
        assert seen["score"] == 0
    assert not bo.logged_problems()
