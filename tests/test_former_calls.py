"""Functions that only other programs call still answer, asked of a whole node."""

from __future__ import annotations

import random
from pathlib import Path
from typing import Any

import pytest
import trio
from starlette.requests import Request

from passby.node.api.service import Service
from passby.node.features.makers import MakersAndOwners
from passby.node.features.rides import OwnRides
from passby.node.features.sharing import Sharing
from passby.node.features.things import Keeping
from passby.node.former_names import service_parts
from passby.node.home.folder import Home
from passby.node.home.passes import Pass
from passby.node.lab.simulate.network import MemoryWorld
from passby.node.lab.simulate.people import VirtualHome
from passby.node.web.serving import SentForm, make_environment
from passby.node.web.visit import States, Visit

FLUID = {"name": "Brake fluid", "gtin": "4006381333931"}
PRICE = {"minor": 900, "per_amount": 1, "currency": "EUR"}


def asked(path: str, **named: str) -> Request:
    scope = {"type": "http", "method": "POST", "path": path, "headers": [], "query_string": b""}
    return Request({**scope, "path_params": named})


@pytest.mark.filterwarnings("ignore::DeprecationWarning")
async def test_former_functions_answer_as_they_did(tmp_path: Path) -> None:
    from passby.node.api.own_devices import OwnDevices
    from passby.node.api.things import recalls_of
    from passby.node.daemon.parts import make_auto_buy, make_sensing
    from passby.node.notices.street import tell_mailbox
    from passby.node.web.maker_words import notices_about, recalled, recalls_in, words_about
    from passby.node.web.pages.wanted import suited
    from passby.node.web.thing_offers import home_path

    nodes: list[Service] = []
    async with trio.open_nursery() as nursery:
        ann = VirtualHome(
            "ann",
            tmp_path,
            MemoryWorld(1),
            random.Random(1),
            nursery,
            tasks=lambda service: nodes.append(service) or (),
        )
        await ann.start()
        (service,) = nodes
        node, home = service.participant, Home(service.home)
        new: dict[str, Any] = {"things": [{"product": FLUID}]}
        (thing,) = (await ann.ask("POST", "/v1/things", new))["things"]
        entry = (await service.feature(Keeping).publish(thing["id"]))["entry"]
        lot = {"side": "offer", "unit": "H87", "amount": 1, "price": PRICE, "thing": entry}
        listed = await ann.ask("POST", "/v1/lots", {"lots": [lot | {"name": "Brake fluid"}]})
        (offer,) = listed["results"]
        makers = service.feature(MakersAndOwners)
        await makers.notify("recall", "Do not use it.", gtin=FLUID["gtin"])

        holder = Pass("1", "", "", "whole", 0)
        visit = Visit(
            make_environment(), asked("/"), SentForm({}), holder, "", States(service), service
        )
        notices = await notices_about(visit, thing["id"])
        assert recalls_in(notices) == notices
        (word,) = words_about(visit, notices, thing["id"])
        assert (word.text, word.is_open) == ("Do not use it.", True)
        ((about, same),) = await recalled(visit)
        assert (about["id"], same) == (thing["id"], word)
        assert await suited(visit, 3) == []
        assert await home_path(visit, {"thing": entry}) == f"/at-home/{thing['id']}"

        life = service.feature(Keeping).things.find(thing["id"]).life
        (told,) = recalls_of(node, life)
        assert (told["text"], told["sure"]) == ("Do not use it.", True)

        sensing = make_sensing(home, home.config(), node, service.feature(OwnRides).rides)
        assert list(sensing.sensors.every()) == []
        sensing.sensors.close()
        assert make_auto_buy(home, service) is make_auto_buy(home, service)
        tell_mailbox(service.notices, node, "a peer", None)
        assert "no longer keeps your messages" in service.notices.latest()[0].text

        for name in service_parts():
            assert getattr(service, name) is getattr(service, name)
        assert service.sums.deals_of == service.deals_of
        assert service.sharing is service.feature(Sharing)
        assert not hasattr(service, "nothing")

        devices = OwnDevices(node)
        request = asked(f"/v1/lots/{offer['id']}/close", id=offer["id"])
        assert await devices.sign_lot(lambda body, _request: body)("closed here", request) == (
            "closed here"
        )
        step = devices.sign_trade(lambda body, _request: body, lambda _id: "shown")
        assert await step("here", asked("/", id=offer["id"], step="accept")) == "here"
        nursery.cancel_scope.cancel()
