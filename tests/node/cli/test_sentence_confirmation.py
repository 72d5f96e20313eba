"""A sentence's action is previewed, and sent only after confirmation."""

from __future__ import annotations

import io
from collections.abc import Iterator

import pytest
from tests.node.cli.neighbours import (
    Capture,
    Pair,
    cli_output,
    connected_pair,
    run_in_terminal,
    wait_for_listing,
)
from tests.polling import until

from passby.node.cli import run
from passby.node.cli.framework import Session

pytestmark = pytest.mark.e2e


@pytest.fixture(scope="module")
def pair(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Pair]:
    with connected_pair(tmp_path_factory.mktemp("p"), "Ida", "Tom") as both:
        yield both


@pytest.fixture
def confirm(capsys: Capture, monkeypatch: pytest.MonkeyPatch):
    """Return a function that declines, then confirms a command, and asserts on its preview."""

    def run_with_answers(who, line: str, answers: str) -> tuple[int, str]:
        with monkeypatch.context() as patch:
            patch.setattr(Session, "can_ask", property(lambda one: not one.as_json))
            patch.setattr("sys.stdin", io.StringIO(answers))
            capsys.readouterr()
            return run([*line.split(), "--home", str(who.path)]), capsys.readouterr().out

    def sent(who) -> tuple[int, list[str]]:
        threads = who.run_json(capsys, "messages")["threads"]
        own = [one["last"]["id"] for one in threads if one["last"]["state"] != "in"]
        return who.run_json(capsys, "status")["head"], own

    def decline_then_confirm(who, line: str, *shown: str) -> None:
        before = sent(who)
        code, out = run_with_answers(who, line, "n\n")
        assert (code, sent(who)) == (130, before), out
        code, out = run_with_answers(who, line, "y\n" * len(shown))
        assert code == 0, out
        assert out.count("]: ") == len(shown), out
        for one in shown:
            assert one in " ".join(out.split())

    return decline_then_confirm


def test_each_trade_step_is_previewed_with_item_person_and_amount(
    pair: Pair, capsys: Capture, confirm
) -> None:
    ida, tom = pair

    def leg(who):
        return who.run_json(capsys, "trade", "show", "honey")["legs"][0]

    confirm(
        ida,
        "I have 6 jars of honey, 4 euro a jar",
        "title honey amount 6 pc price 4.00 EUR each, 24.00",
    )
    dearer = "the honey costs 5 euro now, the bees had a bad year"
    confirm(ida, dearer, "Not used: the bees had a bad year title honey price 4.00 EUR each")
    wait_for_listing(tom, capsys, "honey")
    until(lambda: "5.00 EUR" in cli_output(tom, capsys, "book honey"))
    confirm(tom, "is the honey runny?", "to Ida about honey message is the honey runny?")
    confirm(tom, "I would like two jars of honey", "amount 2 pc total 10.00 EUR")
    until(lambda: "honey" in cli_output(ida, capsys, "trades"))
    confirm(ida, "Tom can have the honey", "item 2 pc honey with Tom price 10.00 EUR Accept this")
    code = until(lambda: tom.run_json(capsys, "trade", "show", "honey")["code"])
    until(lambda: leg(ida)["committed"])
    confirm(tom, "I paid Ida", "with Ida price 10.00 EUR message I have paid 10.00 EUR. Tell them")
    assert "honey" in cli_output(tom, capsys, "what does Ida sell")
    assert "honey" not in cli_output(tom, capsys, "what does Karl sell")
    at_door = f"Tom fetched the honey and paid, he said {code}"
    assert "Confirm that you were paid?" in run_in_terminal(ida, at_door, "")
    until(lambda: leg(tom)["handed_over"] and leg(tom)["paid"])
    confirm(tom, "five stars for Ida", "Confirm that you received it?", "with Ida rating ★★★★★")
    (rated,) = until(lambda: ida.run_json(capsys, "trade", "show", "honey")["ratings"])
    assert rated["stars"] == 5
    confirm(ida, "I gave Tom 1 euro back", "item 2 pc honey with Tom price 1.00 EUR")
    confirm(ida, "I am away for two weeks", "Pause all your offers until")


def test_a_sentence_with_several_actions_runs_them_only_after_confirmation(
    pair: Pair, capsys: Capture, confirm
) -> None:
    """Without confirmation, the actions are listed and none of them runs."""
    ida, tom = pair
    said = "sell a toaster for 8 euro and give away some old magazines"
    assert run([*said.split(), "--home", str(tom.path)]) == 2
    assert len(capsys.readouterr().err.splitlines()) == 3
    assert not tom.run_json(capsys, "book", "--own")["lots"]
    cli_output(tom, capsys, f"{said} --yes")
    wait_for_listing(ida, capsys, "toaster")
    wait_for_listing(ida, capsys, "magazines")
    confirm(
        ida, "would Tom take 6 for the toaster", "item toaster to Tom price 6.00 EUR Send this bid?"
    )
    until(lambda: "6.00 EUR" in cli_output(tom, capsys, "prices"))
    cli_output(ida, capsys, "request cake tin")
    until(lambda: "cake tin" in cli_output(tom, capsys, "book --wanted"))
    assert ": I have a round one" in cli_output(tom, capsys, "ask cake tin I have a round one")
    assert "No matching listings" in run_in_terminal(tom, "walnut sideboard", "1")
    assert "Usage" in cli_output(tom, capsys, "help bid")
    assert "7.00 EUR" in cli_output(tom, capsys, "read 6 is too little, I could do 7")
    confirm(tom, "6 is too little, I could do 7", "7.00 EUR")
    until(lambda: "7.00 EUR" in cli_output(ida, capsys, "prices"))
    confirm(ida, "ok 7 is fine and I will take the magazines", "Accept 7.00 EUR?", "Request ")
    until(
        lambda: (
            len(tom.run_json(capsys, "trade", "list")["trades"]) >= 2
            and "magazines" in cli_output(tom, capsys, "trades")
        )
    )
    assert tom.run_json(capsys, "trade", "show", "toaster")["legs"][0]["total_minor"] == 700
    code = until(lambda: ida.run_json(capsys, "trade", "show", "toaster")["code"])
    until(lambda: "handover" in cli_output(tom, capsys, "trade show toaster"))
    cli_output(tom, capsys, f"handover toaster {code}")
    confirm(tom, "receive toaster --money --paid 5", "waives the remaining 2.00 EUR")


def test_accept_previews_the_buyers_message_and_an_early_rating_is_saved_for_later(
    pair: Pair, capsys: Capture, confirm
) -> None:
    ida, tom = pair
    cli_output(ida, capsys, "sell kettle for 4 euro")
    wait_for_listing(tom, capsys, "kettle")
    tom.run_json(capsys, "buy", "kettle", "--yes", "--text", "with its lid")
    until(lambda: "kettle" in cli_output(ida, capsys, "trades"))
    confirm(ida, "Tom can have the kettle", "Tom writes: “with its lid” item kettle with Tom")
    code = until(lambda: tom.run_json(capsys, "trade", "show", "kettle")["code"])
    until(lambda: "handover" in cli_output(ida, capsys, "trade show kettle"))
    confirm(tom, "can we move the kettle to thursday at 5 pm", "new date Thursday")
    cli_output(ida, capsys, f"handover kettle {code}")
    assert "(★★★★) is saved" in cli_output(ida, capsys, "rate kettle 4")
    assert "(★★★★) is saved" in cli_output(ida, capsys, "trade show kettle")


@pytest.mark.parametrize(
    ("line", "shown"),
    [
        ("sell teapot 6 euro", "title teapot amount 1 pc price 6.00 EUR Publish this offer?"),
        ("offer vase --price 3EUR", "title vase amount 1 pc price 3.00 EUR"),
        ("give doormat, a bit worn", "price free description a bit worn"),
        ("lend wok for 2 days, 10 euro deposit", "for 2 days, 10.00 EUR deposit"),
        ("request sandpaper, max 2 euro", "maximum price 2.00 EUR Publish this request?"),
        ("sell rolls every saturday, 1 euro", "repeats every 7 days"),
        ("edit teapot to 5 euro", "price 6.00 EUR → 5.00 EUR Save these changes?"),
        ("close teapot", "title teapot Remove this listing permanently?"),
        ("I drive to Utrecht tomorrow at 10 am, 2 seats, 3 euro each", "route home → Utrecht"),
    ],
)
def test_explicit_listing_commands_also_show_a_preview_and_ask_for_confirmation(
    pair: Pair, confirm, line: str, shown: str
) -> None:
    confirm(pair[0], line, shown)


def test_the_yes_flag_or_an_options_only_command_skips_the_confirmation_prompt(pair: Pair) -> None:
    for line in ("sell colander 2 euro --yes", "offer --title sieve --price 2EUR"):
        assert "[Y/n]" not in (shown := run_in_terminal(pair[0], line, "n"))
        assert "Listed: " in shown
