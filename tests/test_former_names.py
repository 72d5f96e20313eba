"""Every module and name in the snapshots of earlier versions can still be imported."""

from __future__ import annotations

import subprocess
import sys
import warnings
from importlib import import_module
from inspect import ismodule
from operator import attrgetter
from pathlib import Path

import msgspec
import pytest
from scripts.public_names import Module, is_public
from tests.ledger.authors import Author
from tests.node.market.test_edit_own_listings import HERE, Household

from passby.ledger.store_sqlite import MemoryStore
from passby.node import import_aliases
from passby.node.import_aliases import _PARTICIPANT_ATTRIBUTES
from passby.node.parsing.amounts import TypedAmount
from passby.protocol.payloads import Carriage, Offer, Request
from passby.protocol.price import Price
from passby.protocol.units import Unit

LISTS = sorted((Path(__file__).parent / "public_names").glob("*.txt"))
BEFORE_THE_RENAMING = {"ed8d3b1", "e0914400", "104725b2"}
"""The snapshots in which most modules have a path that is now deprecated."""
CONDITIONAL = {("passby", "follow_parent")}
"""Names that exist only in a node's child processes."""
LAZY = {("passby", "Client"), ("passby", "LocalError"), ("passby.ledger.schema", "migrations")}
"""Current names that a module's `__getattr__` provides, without a warning."""


def snapshot_names(path: Path) -> list[tuple[str, str]]:
    """Return (module, name) of each name in a list that `scripts/public_names.py` wrote."""
    lines = [line.partition(":") for line in path.read_text(encoding="utf-8").splitlines()]
    pairs = [(module, name) for module, _, names in lines for name in names.split()]
    return [pair for pair in pairs if pair not in CONDITIONAL]


@pytest.mark.parametrize("path", LISTS, ids=[path.stem for path in LISTS])
def test_every_former_name_can_be_imported_from_its_old_module(path: Path) -> None:
    names = snapshot_names(path)
    assert len(names) > 2000
    gone, silent = [], []
    for module, name in names:
        with warnings.catch_warnings(record=True) as said:
            warnings.simplefilter("always")
            try:
                value = getattr(import_module(module), name)
            except (ImportError, AttributeError):
                gone.append(f"{module}.{name}")
                continue
        if ismodule(value):
            continue  # a moved module warns only on its first import
        has_moved = name not in vars(import_module(module)) and (module, name) not in LAZY
        # The module itself may have moved, which raises its own warning.
        texts = [str(one.message).removeprefix(f"{module} is ") for one in said]
        if has_moved != any(f".{name} is " in text for text in texts):
            silent.append(f"{module}.{name}")
    assert not gone
    assert not silent


@pytest.mark.filterwarnings("ignore::DeprecationWarning")
@pytest.mark.parametrize("path", LISTS, ids=[path.stem for path in LISTS])
def test_every_former_module_can_be_imported_from_its_package(path: Path) -> None:
    gone = set()
    for module in {module for module, _ in snapshot_names(path)} - {"passby"}:
        package, _, name = module.rpartition(".")
        if not hasattr(__import__(package, fromlist=[name]), name):
            gone.add(module)
    assert not gone


@pytest.mark.filterwarnings("ignore::DeprecationWarning")
@pytest.mark.parametrize("path", LISTS, ids=[path.stem for path in LISTS])
def test_every_moved_module_is_an_attribute_of_its_old_package(
    path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    checked, missing = 0, []
    for old in sorted({module for module, _ in snapshot_names(path)} - {"passby"}):
        parent, _, name = old.rpartition(".")
        package, module = import_module(parent), import_module(old)
        if module.__name__ == f"{package.__name__}.{name}" and "__file__" in vars(module):
            continue  # still a submodule of this package
        # The import above has set the attribute, which would hide the bug.
        monkeypatch.delitem(vars(package), name, raising=False)
        checked += 1
        if not hasattr(package, name):
            missing.append(old)
    assert checked > 100 or path.stem not in BEFORE_THE_RENAMING
    assert not missing


@pytest.mark.filterwarnings("ignore::DeprecationWarning")
@pytest.mark.parametrize("path", LISTS, ids=[path.stem for path in LISTS])
def test_every_module_that_a_package_used_to_import_is_still_an_attribute_of_the_package(
    path: Path,
) -> None:
    checked, missing = 0, []
    for old, name in snapshot_names(path):
        package = import_module(old)
        if not hasattr(package, "__path__") or not ismodule(getattr(package, name)):
            continue
        checked += 1
        if name in Module(old, Path(package.__file__)).names():
            continue
        # Importing a submodule anywhere sets the attribute, which would hide its absence.
        with pytest.MonkeyPatch.context() as patch:
            patch.delitem(vars(package), name, raising=False)
            if not hasattr(package, name):
                missing.append(f"{old}.{name}")
    assert checked
    assert not missing


def test_the_former_names_module_is_a_deprecated_alias_of_the_import_aliases_module() -> None:
    with pytest.warns(DeprecationWarning, match="former_names is passby.node.import_aliases now"):
        from passby import former_names
    assert former_names is import_aliases


def test_no_old_module_path_exposes_a_private_module() -> None:
    tables = (import_aliases.MODULES, import_aliases._MOVED_MODULES, import_aliases._SPLIT_MODULES)
    targets = {target for table in tables for line in table.values() for target in line.split()}
    private = {target for target in targets if not is_public(target.removesuffix(".__main__"))}
    assert not private, "list the old names one by one in [renamed_names] instead"


def test_a_former_submodule_is_imported_on_first_access_with_a_warning() -> None:
    code = (
        "import sys, passby.node.web.pages as pages;"
        "assert 'passby.node.web.pages.year' not in sys.modules;"
        "assert not hasattr(pages, 'never_there');"
        "print(pages.year is sys.modules['passby.node.web.pages.year'])"
    )
    result = subprocess.run(
        [sys.executable, "-W", "default", "-c", code], capture_output=True, text=True, check=False
    )
    assert result.stdout == "True\n", result.stderr
    assert "DeprecationWarning: passby.node.web.pages.year is " in result.stderr


def test_a_submodule_that_its_package_used_to_import_is_still_an_attribute(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    rides = import_module("passby.node.features.rides")
    monkeypatch.delitem(vars(rides), "ride", raising=False)
    assert rides.ride.__name__ == "passby.node.features.rides.ride"


def test_a_moved_class_is_an_alias_of_the_current_class() -> None:
    # The module also warns if this is its first import.
    with pytest.warns(DeprecationWarning, match=" now") as said:
        from passby.node.standing import Standing
    assert "is passby.node.network.connection_gate.PeerScores now" in str(said[-1].message)
    from passby.node.network.connection_gate import PeerScores

    assert Standing is PeerScores


def test_a_former_request_body_class_still_has_its_fields() -> None:
    with pytest.warns(DeprecationWarning, match="VouchBody is .*PeopleApi_vouch now"):
        from passby.node.api.people import VouchBody
    assert msgspec.json.encode(VouchBody("anna")) == b'{"author":"anna","stands":true}'


def test_a_package_that_replaced_a_module_still_exports_the_modules_names_with_a_warning() -> None:
    with pytest.warns(DeprecationWarning, match=" now") as said:
        from passby.node.home import Home
    assert "is passby.node.home.data_directory.Home now" in str(said[-1].message)
    from passby.node.home import data_directory

    assert Home is data_directory.Home


def test_importing_a_moved_module_warns_with_its_new_path() -> None:
    sys.modules.pop("passby.node.zone", None)
    with pytest.warns(DeprecationWarning, match="zone is passby.node.parsing.times now"):
        import_module("passby.node.zone")


@pytest.mark.filterwarnings("ignore::DeprecationWarning")
def test_importing_a_name_that_never_existed_raises_import_error() -> None:
    for module in ("passby.node.standing", "passby.node.home", "passby.protocol.limits"):
        with pytest.raises(ImportError):
            exec(f"from {module} import NEVER_THERE")  # noqa: S102 - our own line


async def test_participant_attributes_resolve_by_their_former_names() -> None:
    node = Household(None, MemoryStore()).node
    for former, now in _PARTICIPANT_ATTRIBUTES.items():
        with pytest.warns(DeprecationWarning, match=f"is called {now} today"):
            assert getattr(node, former) is attrgetter(now)(node)
    with pytest.raises(AttributeError, match="no attribute 'nothing'"):
        _ = node.nothing


@pytest.mark.filterwarnings("ignore::DeprecationWarning")
def test_the_former_report_builder_functions_still_render_html() -> None:
    from passby.node.report.drawing import shape
    from passby.node.report.look import RULES
    from passby.node.report.markup import Markup, document, join, tag

    body = join(tag("p", "x & <i>", tag("br"), None, class_='c"d'), shape(20, 20, "trade"))
    assert isinstance(body, Markup)
    assert body == (
        '<p class="c&quot;d">x &amp; &lt;i&gt;<br></p><circle cx="20" cy="20" r="12"></circle>'
    )
    page = document("<audit>", RULES, body)
    assert "<title>&lt;audit&gt;</title><style>:root {" in page
    assert page.endswith(f"<body>{body}</body></html>\n")


@pytest.mark.filterwarnings("ignore::DeprecationWarning")
def test_the_former_in_memory_chain_class_still_works() -> None:
    from passby.ledger.chain_memory import HeldChain

    ann = Author("ann")
    ann.vouch(bytes(32))
    chain = HeldChain()
    for record in ann.records:
        chain.append(record, checked=True)
    assert chain.run(1, 9, 10**6) == ann.records
    assert chain.cut(1) == ann.records[1:]
    head = chain.head()
    assert head is not None
    assert head.id == ann.records[0].entry.id


@pytest.mark.filterwarnings("ignore::DeprecationWarning")
def test_the_former_parsed_row_class_still_converts_to_a_draft() -> None:
    from passby.node.imports.draft import Parsed, carry_to_of

    price, amount = Price(250, 1, "EUR"), TypedAmount(6, Unit.PIECE)
    jam = Parsed(3, "offer", "Jam", "food", amount, price, 9000, last_ms=5000, carry_to=HERE)
    draft = jam.draft()
    assert (draft.line, draft.amount, draft.until_ms) == (3, 6, 5000)
    assert isinstance(draft.payload, Offer)
    assert draft.payload.best_before_ms == 5000
    assert draft.payload.carriage == Carriage(HERE)
    wanted = jam._replace(side="request", carry_to=None).draft()
    assert isinstance(wanted.payload, Request)
    assert (wanted.payload.needed_until_ms, wanted.until_ms) == (5000, 9000)
    assert carry_to_of("there", lambda _place: HERE) == HERE


@pytest.mark.filterwarnings("ignore::DeprecationWarning")
def test_the_former_table_of_free_text_commands_is_still_importable() -> None:
    from passby.node.cli.sentences_home import HOME

    assert "who are my neighbours/neighbors" in HOME["peers"]
