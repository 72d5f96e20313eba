"""With `--json`, the result says that an offer has revealed a private purchase."""

import json

import pytest
from tests.node.features.items.test_pages_provenance import add_item
from tests.node.web.browsers import wait_for_listing
from tests.polling import until

from passby.node.cli import run

pytestmark = pytest.mark.e2e

WARNING = "shows everyone, permanently, that you bought it"


@pytest.mark.long
@pytest.mark.parametrize(
    ("name", "commands"),
    [
        ("Saw", ["item offer Saw 5 euro"]),
        ("Drill", ["offer Drill --price 5EUR", "item link Drill"]),
    ],
)
def test_json_output_has_a_privacy_warning_only_when_listing_a_privately_bought_item(
    browser_pair, capsys, name, commands
):
    def list_with_history(user):
        for command in commands:
            code = run([*command.split(), "--json", "--home", str(user.home.home.path)])
            output = capsys.readouterr()
            assert (code, output.err) == (0, "")
        return json.loads(output.out)

    anna, bo = browser_pair
    add_item(anna, product={"name": name})
    offer = list_with_history(anna)
    assert WARNING not in str(offer)
    wait_for_listing(bo, offer["id"])
    trade = "/v1/trades/" + bo.home.post("/v1/trades", {"lot": offer["id"]})["id"]
    until(lambda: anna.home.post(f"{trade}/accept", {}))
    code = until(lambda: bo.home.get(trade)["code"])
    until(lambda: anna.home.post(f"{trade}/handover", {"code": code}))
    until(lambda: name in str(bo.home.get("/v1/things")["things"]))

    assert WARNING in list_with_history(bo)["notes"][-1]
