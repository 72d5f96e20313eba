"""Runs all commands and pages in a pseudo-locale that marks every translated letter.

Unmarked letters did not come from the catalogue: concatenated English, an untranslated value, or a
missing message. This needs no list of English words, so none can be missed.
`test_i18n_completeness.py` opens each page. To also submit each form with blank, invalid and valid
input, run:

    python -m tests.node.i18n.in_german
"""

from __future__ import annotations

import io
import json
import re
import shlex
import unicodedata
from collections import deque
from collections.abc import Iterator
from contextlib import contextmanager, redirect_stderr, redirect_stdout
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final
from zoneinfo import available_timezones

import click
from tests.node.web import every_state
from tests.node.web.crawl import Crawler, field_values
from tests.node.web.http_client import PageResponse
from tests.node.web.read_page import Form, Page, route

from passby.geo.lexicon.classify import called, names_in
from passby.node.cli import passby
from passby.node.cli.command_lookup import subcommands, walk
from passby.node.cli.root_group import run
from passby.node.home._setting_names import name_of
from passby.node.home.config import KEYS
from passby.node.i18n.catalogue import MARKED, catalogue
from passby.node.lab.demo.local_cluster import LocalNode, wait_for
from passby.node.parsing.word_table_loader import lines_of, tables
from passby.protocol.i18n import use_catalogue

TABLES: Final = tables(__file__)
_NO_LANGUAGE: Final = re.compile(
    r"""`[^`]*`                                 # what is to be typed
    | (?:passby|\uff50\uff41\uff53\uff53\uff42\uff59)
      \ .*?(?=\ \ |\ \(|[;,]\ |$)  # a command, up to what is said of it
    | (?<![\w-])--?[a-z][\w-]*(?:\ "[^"]*")?    # an option
    | \S*[/_=@]\S* | \w+(?:\.\w+)+              # paths, addresses, keys, files
    | \b[0-9a-f]{6,}\b | \b12D3\w+              # ids
    | \b[A-Z]{3,}\b                             # a currency; what stands for a word to be typed
    """,
    re.VERBOSE | re.MULTILINE,
)
_NAMES: Final = {
    "config": frozenset(map(name_of, KEYS)),
    **{name: frozenset(words.split()) for name, words in lines_of(TABLES["named"]).items()},
}
"""Literal names that are never translated, by the command that shows them."""
_WORD: Final = re.compile(r"[^\W\d_]{2,}")


def untranslated_words(text: str, own: frozenset[str] = frozenset()) -> list[str]:
    """Return the untranslated words in a text, except for the user content in `own`."""
    known = own | set(TABLES["no language"].split())
    words = _WORD.findall(_NO_LANGUAGE.sub(" ", text))
    return [word for word in words if re.search("[A-Za-z]", word) and word not in known]


def plain(text: str) -> str:
    """Remove the pseudo-locale's marks from a text."""
    return unicodedata.normalize("NFKC", text)


def commands(of: click.Command = passby, *words: str) -> Iterator[tuple[str, click.Command]]:
    """Yield each command and command group with the words that invoke it."""
    yield " ".join(words), of
    if isinstance(of, click.Group):
        context = click.Context(of)
        for name in of.list_commands(context):
            found = of.get_command(context, name)
            assert found is not None
            yield from commands(found, *words, name)


def printed(home: Path, line: str) -> str:
    """Return a command's combined stdout and stderr."""
    out = io.StringIO()
    with redirect_stdout(out), redirect_stderr(out):
        run(["--home", str(home), *shlex.split(line)])
    return out.getvalue()


def untranslated_help(home: Path) -> list[str]:
    """Return the untranslated text in all command help, ignoring the examples."""
    faults = []
    for path, command in (((), passby), *walk()):
        words = " ".join(path)
        if words not in {"dev simulate", "dev bench"}:
            text = re.sub(r"(?m)^  passby (?:.*\\\n)*.*", "", printed(home, f"{words} --help"))
            typed = " ".join([*subcommands(path), *map(_typed, command.params)])
            faults += untranslated_lines(f"`{words} --help`", text, frozenset(_WORD.findall(typed)))
    return faults


def _typed(parameter: click.Parameter) -> str:
    """Return the literal values that the help shows for a parameter."""
    choices = getattr(parameter.type, "choices", ())
    return f"{parameter.metavar or ''} {choices} {parameter.default}"


def untranslated_lines(where: str, text: str, own: frozenset[str] = frozenset()) -> list[str]:
    """Return each line of a text that contains English."""
    lines = ((untranslated_words(line, own), line) for line in text.splitlines())
    return [f"{words} in {where}: {plain(line).strip()[:200]}" for words, line in lines if words]


class Street:
    """Nodes in the pseudo-locale, with a trade, an offer and an item in every state."""

    def __init__(self, homes: list[LocalNode], folder: Path) -> None:
        self.homes, self.folder = homes, folder
        self._stopped: set[str] = set()
        for home in homes:
            home.post("/v1/settings", {"key": "language", "value": MARKED})
        # Use the same pseudo-locale in which the web UI and the CLI make their requests.
        with use_catalogue(catalogue(MARKED)):
            every_state.populate(homes, folder)
        (folder / "lager.csv").write_text("name,amount,price\nSofa,1,4 EUR\n")
        anna = homes[0]
        wait_for("the last yes", lambda: _has_committed_bundle(anna))
        said = " ".join(word for home in homes for word in _code_words(home))
        kinds = " ".join(called(kind, "de") or "" for kind in names_in(""))
        self.own = frozenset(_WORD.findall(f"{said} {TABLES['own']} {kinds}"))
        """User content, pickup codes and German category names."""

    def typed(self) -> Iterator[tuple[LocalNode, str]]:
        """Yield (node, CLI command) pairs: `trade show` for each trade, then `TABLES["typed"]`."""
        anna, bo, cleo = self.homes
        for home in (anna, bo):
            for one in home.get("/v1/trades")["trades"]:
                yield home, f"trade show {one['id']}"
        ids = {one["legs"][0]["name"]: one["id"] for one in anna.get("/v1/trades")["trades"]}
        values = {**ids, "folder": self.folder, "link": anna.get("/v1/invite")["link"]}
        values["entry"] = anna.get("/v1/status")["head"]["id"]
        for line in TABLES["typed"].strip().splitlines():
            who, _, words = line.partition(": ")
            for home in (anna, bo, cleo):
                if home.name in who.split():
                    yield home, words.format_map(values)

    def _printed(self, home: LocalNode, line: str) -> str:
        """Run a command, and retry while the node restarts after an earlier setting change."""

        def output() -> list[str]:
            text = printed(home.home.path, line)
            is_restarting = "läuft nicht" in plain(text) and home.name not in self._stopped
            return [] if is_restarting else [text]

        (text,) = wait_for(f"the node to answer `{line}`", output)
        if line in ("leave", "down"):
            self._stopped.add(home.name)
        return text

    def untranslated_in_commands(self) -> list[str]:
        """Run all commands and return the untranslated text."""
        return [
            fault
            for home, line in self.typed()
            for fault in untranslated_lines(
                f"{home.name}'s `{line[:30]}`",
                self._printed(home, line),
                self.own
                | _NAMES.get(line.partition(" ")[0], frozenset())
                | (_code_words(home) if line == "news" else frozenset()),
            )
        ]

    def untranslated_in_pages(self, *, sends: bool = False) -> list[str]:
        """Open all pages, submit all forms if `sends`, and return the untranslated text."""
        readers = [_Reader(home, self, sends=sends) for home in self.homes[: 3 if sends else 2]]
        for reader in readers:
            reader.go()
        assert len(readers[0].pages) > len(every_state.STORIES)
        return [fault for reader in readers for fault in reader.english]


def _code_words(home: LocalNode) -> frozenset[str]:
    """Return the words of the node's current pickup and return codes, which are always English."""
    trades = [home.get(f"/v1/trades/{trade['id']}") for trade in home.get("/v1/trades")["trades"]]
    return frozenset(" ".join(re.findall(r'code": "([^"]+)"', json.dumps(trades))).split())


def _has_committed_bundle(home: LocalNode) -> bool:
    """Return whether the node has a multi-listing trade to which every seller has committed."""
    trades = home.get("/v1/trades")["trades"]
    return any(all(leg["committed"] for leg in one["legs"]) for one in trades if one["legs"][1:])


class _Reader(Crawler):
    def __init__(self, home: LocalNode, street: Street, *, sends: bool) -> None:
        super().__init__(home, MARKED, field_values(street.homes, street.folder))
        self._own, self._sends = street.own, sends
        self.english: list[str] = []

    def _is_new(self, address: str, found_on: str) -> bool:
        """Return whether the crawler should open this URL.

        A crawler that submits no forms opens every trade, one page of each other kind, and no
        images.
        """
        kind = (route("GET", address), address.partition("?")[2].partition("=")[0])
        is_enough = not kind[0] or (kind[0] != "/trade/{id}" and self._opened[kind] > 0)
        return (self._sends or not is_enough) and super()._is_new(address, found_on)

    def _read(self, page: Page, where: str) -> None:
        names = self._own
        if page.address == "/node/time-zone":  # cities are spelt as in the setting's IANA names
            names |= set(_WORD.findall(" ".join(available_timezones())))
        if not page.address.endswith("words"):  # pickup codes and the recovery phrase
            self.english += untranslated_lines(where[:30], "\n".join(page.said), names)

    def _try(self, form: Form, waiting: deque[str]) -> None:
        if self._sends and not form.action.startswith("/node"):
            super()._try(form, waiting)

    def _send(self, form: Form, typed: dict[str, str]) -> PageResponse:
        typed = {name: plain(text) for name, text in typed.items()}
        self._own |= set(_WORD.findall(json.dumps(typed, ensure_ascii=False)))
        return super()._send(form, typed)


@contextmanager
def street(folder: Path) -> Iterator[Street]:
    """Run three nodes in the pseudo-locale, filled with sample trades, offers and items."""
    with every_state.unconnected_nodes(folder, "Anna", "Bo", "Cleo") as homes:
        yield Street(homes, folder)


def first_occurrences(faults: list[str]) -> list[str]:
    """Return the first occurrence of each untranslated text."""
    return list({fault.partition(" in ")[0]: fault for fault in reversed(faults)}.values())[::-1]


def _main() -> int:
    with TemporaryDirectory(prefix="pb-") as name, street(Path(name)) as there:
        faults = first_occurrences(there.untranslated_in_pages(sends=True))
    print(*faults, f"{len(faults)} places with English", sep="\n")
    return bool(faults)


if __name__ == "__main__":
    raise SystemExit(_main())
