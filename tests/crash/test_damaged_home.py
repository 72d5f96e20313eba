"""A node starts despite damaged files, and reports those that it cannot read."""

from __future__ import annotations

import json

import pytest
from tests.crash.damaged_home import (
    FALLBACK_CONFIG,
    REQUIRED_FILES,
    UNREPORTED_PREFIXES,
    DamagedHome,
    path_contents,
)
from tests.crash.damages import DAMAGES
from tests.crash.used_home import run_more_commands

from passby.node.home.corrupt_files import all_aside
from passby.node.lab.demo.local_cluster import wait_for

UNSEEN = {
    # For each kind of damage, the files that stay valid and so are not reported. Examples: an empty
    # list of messages or rules, a truncated number, or one of two redundant records.
    "empty": {"talk.json", "rules.toml"},
    "value": {
        # These files have no value that this kind of damage changes.
        *("policy.txt", "queue.json", "rules.toml", "unwritten"),
        "recalls.json",  # only a list of ids, like queue.json
        "left-communities.json",  # also a list of ids
        "refills.json",  # an empty list
        "partner-users.json",  # all fields are optional, and renamed ones are ignored
        "ratings.json",  # also empty once its trade has been looked up
        *("facts.json", "names.json", "shared.json", "street-host.json"),  # any text is valid
        *("copied.json", "street.json", "keys/witness.key"),  # any number is valid
        *("holding.json", "phrase-confirmed.json"),  # either boolean is valid
    },
    "cut": {"copied.json", "street.json", "head.guard", "witness.guard"},
}
"""Files that are still valid after each kind of damage, so that it goes unreported."""


@pytest.fixture(scope="module")
def home(tmp_path_factory: pytest.TempPathFactory) -> DamagedHome:
    """Return a data directory in which every component has written its files."""
    return DamagedHome(tmp_path_factory.mktemp("pb"))


@pytest.mark.slow
def test_the_sample_data_directory_has_every_file_that_a_node_tries_to_open(
    home: DamagedHome,
) -> None:
    looked_for = {name for name in home.looked_for if "/" not in name and name[0] != "."}
    there = {name.partition("/")[0] for name in home.files}
    there.add("garage.json")  # the first start migrated this file into the inventory
    assert looked_for <= there, "`used_home.py` has to bring about what is missing"


@pytest.mark.long
@pytest.mark.e2e
@pytest.mark.parametrize("damage", DAMAGES)
def test_a_node_starts_without_its_unreadable_files_and_reports_them(
    home: DamagedHome, damage: str
) -> None:
    damaged = set(home.files) - REQUIRED_FILES - {FALLBACK_CONFIG}
    with home.start(dict.fromkeys(damaged, damage)) as node:
        assert node.is_up(), node.said()
        wrong, notes, page = node.faults(), node.notes(), node.page("/")
        assert node.stop() == 0
        assert "Traceback" not in node.said()
    # This route cannot list the required witnesses if their policy is unreadable.
    assert wrong.keys() - home.refused <= {"/v1/witnesses"}, wrong
    unnamed = {
        name for name in damaged if name not in notes and not name.startswith(UNREPORTED_PREFIXES)
    }
    assert unnamed <= UNSEEN.get(damage, set()), notes
    assert "(some of your data)" not in notes
    assert "Some files can’t be read" in page
    for one in all_aside(home.folder):
        assert path_contents(one.path) == home.damaged[one.name], one
    with home.again(unlocked=True) as node:
        assert node.is_up(), node.said()
        checks = node.get("/v1/doctor")["checks"]
        (files,) = (check for check in checks if check["name"] == "files")
        for aside in home.aside():
            assert aside in files["detail"]
        run_more_commands(home.folder)
        assert not any(name.endswith("-2") for name in home.aside())


@pytest.mark.e2e
def test_huge_numbers_in_stored_files_do_not_crash_the_node(home: DamagedHome) -> None:
    held = {name for name in home.files if name.endswith(".json")}
    with home.start(dict.fromkeys(held, "far")) as node:
        assert node.is_up(), node.said()
        assert node.faults().keys() <= home.refused
        assert node.stop() == 0
        assert "Traceback" not in node.said()


@pytest.mark.e2e
def test_the_startup_scan_repairs_a_wrong_chain_head_in_the_ledger(
    home: DamagedHome,
) -> None:
    with home.start({"passby.db": "head"}) as node:
        assert node.is_up(), node.said()
        wait_for("the scan of the ledger", lambda: node.get("/v1/repairs/ledger")["scanned_ms"])
        status = node.get("/v1/repairs/ledger")
        assert (status["state"], status["repairs"], home.aside()) == ("ok", 1, [])


@pytest.mark.e2e
@pytest.mark.parametrize("name", sorted(REQUIRED_FILES - {"passby.db"}))
def test_a_missing_key_is_reported_with_its_file_and_a_fix(home: DamagedHome, name: str) -> None:
    for damage in ("noise", "dangling"):
        with home.start({name: damage}) as node:
            assert not node.is_up()
            error = json.loads(node.said().splitlines()[-1])["error"]
        assert name in error["message"]
        assert "passby device restore" in error["hint"]


@pytest.mark.e2e
def test_a_node_with_a_truncated_config_file_starts_with_its_last_working_settings(
    home: DamagedHome,
) -> None:
    with home.start({"config.toml": "cut"}) as node:
        assert node.is_up(), node.said()
        settings = {one["key"]: one["value"] for one in node.get("/v1/settings")["settings"]}
        assert (settings["name"], settings["listen"]) == ("ann", "/ip4/127.0.0.1/tcp/0")
        assert node.get("/v1/id")["addresses"][0].startswith("/ip4/127.0.0.1/")
        assert "config.toml" in node.notes()
        typed = home.type("config", "get")
        assert (typed.returncode, "config.toml is truncated" in typed.stderr) == (78, True)


@pytest.mark.e2e
def test_a_damaged_file_that_the_user_fixes_and_puts_back_is_loaded_on_the_next_start(
    home: DamagedHome,
) -> None:
    with home.start({"wishes.json": "cut"}) as node:
        assert node.is_up()
        assert not node.get("/v1/wishes")["wishes"]
        assert "wishes.json (your alerts)" in node.notes()
        (aside,) = home.folder.glob("wishes.json.damaged-*")
        aside.write_bytes((home.whole / "wishes.json").read_bytes())
        assert home.type("repair", "back", aside.name).returncode == 0
        assert node.stop() == 0
        with home.again() as later:
            assert later.is_up()
            assert [one["lot"]["name"] for one in later.get("/v1/wishes")["wishes"]] == ["Ladder"]
            assert "wishes.json" not in later.notes()
