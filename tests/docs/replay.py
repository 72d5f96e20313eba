"""Replay the `console` examples of the manual against real nodes, and compare the output.

    python -m tests.docs.replay            report the pages that are out of date
    python -m tests.docs.replay --write    update them; add PAGE... to select pages

In a `console` block, `anna$ passby up` is run as Anna, who is also the user behind a plain `$`.
Each user has a temporary data directory and a free port. State carries over from one block of a
page to the next. The lines below a command are its stdout and stderr. Only `passby` is run.

Three kinds of output differ between runs:

- IDs, keys, links and codes. Each value on the page is paired with the value that appears in the
  same position in this run, and is translated in later commands and output.
- Times, sizes and similar values, which `VOLATILE` lists. They are ignored in comparisons.
- Folders and addresses, which each `Person` translates.

A line `...` matches any number of output lines. If outdated output has several such lines,
`--write` replaces it with the full output. HTML comments control the replay:

    <!-- not replayed: why -->          skip the next block
    <!-- anna saves stock.csv -->       write the next block, of any language, to this file
    <!-- bo$ passby up --detach -->     run a command without showing it
"""

from __future__ import annotations

import argparse
import difflib
import io
import os
import re
import shlex
import signal
import socket
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, chdir, contextmanager, redirect_stderr, redirect_stdout, suppress
from pathlib import Path
from unittest import mock

from tests.shell import run_passby

from passby.node.api.client import Client
from passby.node.cli import COMMANDS, run
from passby.node.cli.offer_fast_path import offered_at_once
from passby.node.home.data_directory import Home
from passby.protocol.errors import LocalError

ROOT = Path(__file__).parents[2]
MANUAL = (*sorted(ROOT.glob("*.md")), *sorted((ROOT / "docs").rglob("*.md")))
PAGES = tuple(page for page in MANUAL if "\n```console\n" in page.read_text(encoding="utf-8"))

VOLATILE = (
    (r"(\d{4}-\d\d-\d\d )?\d\d:\d\d(:\d\d)?( [+-]\d{4})?", "TIME"),
    (r"\b[\d.,]+ (ms|s|min)\b", "SPAN"),
    (r"\b[\d.,]+ (GB|MiB|bytes)\b", "SIZE"),
    # A proof bundle extends each run of entries to the next one whose signature was verified.
    # Sync verifies one signature per batch, so these counts depend on how entries were batched.
    (r"\b\d+ entries, SIZE", "N entries, SIZE"),
    (r"\b(\d+)( entries in .*; )\1 verified by (?!\1 )\d+ signatures", r"N\2N verified"),
    (r"\bprocess \d+", "process N"),
    (r"(?m)^( +\d+ [a-z]+){6}$", "six of the 24 words"),
    (r"\b(passby|python|libp2p|pysqlite3|h3|SQLite) [\d.]+", r"\1 VERSION"),
    (r"score \d+|\+\d+ listed .* ago", "NEWS"),
    (r"\+\d+ (?=best before)", "+N "),
    # A command can return before or after the recipient's acknowledgement arrives.
    (r"\((Only on this device|Stored for \w+|Delivered)\)", "(DELIVERY)"),
    (r"(Only on this device so far|Stored for \w+|Delivered to \w+)\..*", "DELIVERY"),
    (r" +", " "),  # column widths depend on their content
)
"""Output that varies between runs: a pattern, and its replacement on both sides."""

MADE_UP = re.compile(
    r"""(?P<link>passby://join/[\w-]+(\.\.\.)?)
    | (?P<witness>passby/1/witness/[\w+/=]+(\.\.\.)?)
    | (?P<peer>12D3KooW\w+)
    | \b(?P<id>[0-9a-f]{8,}(\.\.\.|\b))
    | (?:code|words)\ \ +(?P<code>[a-z]+(\ [a-z]+){3})$""",
    re.VERBOSE | re.MULTILINE,
)
"""Values that each run generates: links, keys, ids and handover codes."""
LONG = 70
"""The length above which the page shows only a prefix of such a value."""
CUT = "..."

REFUSED = "passby: "
"""The prefix of an error message."""

PROMPT = re.compile(r"^(\w*)\$ (.*)$")
LOOKS = re.compile(
    r"passby (status|doctor|search|ride$|audit|node id|listing (matches|export)|trade quotes"
    r"|ledger (log|heads|trades|compare)|\w+ (list|status|show|check)|\w+ --list)\b"
)
"""Read-only commands, which are repeated because entries take a moment to sync."""

TIMEOUT_S = 30.0
"""How long to wait for the output to match the page."""
QUIET_S = 3.0
"""Output that has not changed for this long is final."""
SETTLED_S = 1.0
"""Nodes whose chains still differ after this long are not connected."""
LOOK_EVERY_S = 0.1


class Person:
    """A user in the examples, with their own directory and a free local address."""

    def __init__(self, folder: Path, name: str, number: int) -> None:
        self.folder = folder / name
        self.folder.mkdir()
        self.path = self.folder / ".local" / "share" / "passby"
        with socket.create_server(("127.0.0.1", 0)) as free:
            port = free.getsockname()[1]
        self.listen = f"/ip4/127.0.0.1/tcp/{port}"
        self.shown = {
            f"/home/{name}": str(self.folder),
            f"/ip4/192.0.2.{number}/tcp/4411": self.listen,
        }
        """Maps the page's paths and addresses to the real ones."""

    @contextmanager
    def at_home(self) -> Iterator[None]:
        """Switch to this user's working directory and environment."""
        where = {"HOME": str(self.folder), "XDG_DATA_HOME": str(self.path.parent)}
        where["PASSBY_HOME"] = str(self.path)
        look = {"NO_COLOR": "1", "LANGUAGE": "en"}
        with mock.patch.dict(os.environ, where | look), chdir(self.folder):
            yield

    def holds(self) -> set[tuple[str, int]] | None:
        """Return this node's chain heads, or None if it is not running or has no peers."""
        try:
            client = Client(Home.open(self.path), "")
            peers = client.call("GET", "/v1/peers")["peers"]
            heads = client.call("GET", "/v1/ledger/heads")["heads"]
        except LocalError:
            return None
        # A newly connected peer has not identified itself yet. This marker keeps the states unequal
        # until it has.
        new = {(peer["peer_id"], 0) for peer in peers if not peer["author"]}
        return new | {(head["author"], head["seq"]) for head in heads} if peers else None


class PageReplay:
    """The state of a page's replay: its users, and the mapping of generated values."""

    def __init__(self, folder: Path, patience_s: float) -> None:
        self.folder = folder
        self.people: dict[str, Person] = {}
        self.names: dict[str, str] = {}
        self.patience_s = patience_s

    def person(self, name: str) -> Person:
        """Return the user with this name, creating them on first use."""
        name = name or "anna"
        if name not in self.people:
            found = Person(self.folder, name, 11 + len(self.people))
            self.people[name] = found
            self.names |= found.shown
        return self.people[name]

    # --- mapping between the page's values and this run's -------------------------------------

    def here(self, text: str) -> str:
        """Translate the page's text to this run's values. The page may show only a prefix."""

        def whole(found: re.Match[str]) -> str:
            return next((name for name in self.names if name.startswith(found[1])), found[0])

        return _replaced(re.sub(r"\b([\w:/+]{6,})\.\.\.", whole, text), self.names)

    def there(self, text: str) -> str:
        """Translate this run's text to the page's values."""
        return _replaced(text, {here: there for there, here in self.names.items()})

    def learn(self, shown: str, printed: str) -> None:
        """Pair each new value in the output with the value in the same position on the page."""
        theirs = [name for name in _generated_values(shown) if name[1] not in self.names]
        known = set(self.names.values())
        for kind, here in _generated_values(printed):
            if here in known:
                continue
            partner = next((name for name in theirs if name[0] == kind), None)
            if partner is not None:
                theirs.remove(partner)
            elif re.search(r"(?m)^ *\.\.\.$", shown):
                continue  # the page may omit this value here and show it later
            there = partner[1] if partner is not None else _short(self.there(here))
            self.names[there] = here
            if kind[0] == "id":
                self.names.setdefault(there[:8], here[:8])

    # --- replaying ----------------------------------------------------------------------------

    def play(self, who: str, typed: str, shown: list[str]) -> list[str]:
        """Run a command until its output matches the page. Return what the page should show.

        A read-only command is repeated while its output differs, and a refused command while it is
        refused. Neither has changed anything.
        """
        person = self.person(who)
        if not typed.startswith("passby "):
            return shown
        self._settle()
        before = dict(self.names)
        begun_s = same_since_s = time.monotonic()
        last = ""
        while True:
            code, printed = self.execute(person, self.here(typed))
            self.names = dict(before)
            self.learn("\n".join(shown), printed)
            told = self.there(printed).splitlines()
            was_refused = bool(code) and printed.startswith(REFUSED)
            if _output_matches(shown, told) and was_refused == bool(
                shown and shown[0].startswith(REFUSED)
            ):
                return shown
            now_s = time.monotonic()
            if _plain(printed) != last:
                last, same_since_s = _plain(printed), now_s
            is_over = now_s - begun_s > self.patience_s and now_s - same_since_s > QUIET_S
            if is_over or not (code or LOOKS.match(typed)):
                # The page is already out of date, so do not wait for later output to match.
                self.patience_s = 0
                return told if was_refused else _elide_like_page(shown, told)
            time.sleep(LOOK_EVERY_S)

    def execute(self, person: Person, command: str) -> tuple[int, str]:
        """Run one passby command as this person, and return its exit code and output."""
        return _run_passby(person, command)

    def _settle(self) -> None:
        """Wait until all connected nodes have the same heads, or nothing more arrives."""
        last, since_s = None, time.monotonic()
        while True:
            held = [has for one in self.people.values() if (has := one.holds()) is not None]
            if all(has == held[0] for has in held):
                return
            if held != last:
                last, since_s = held, time.monotonic()
            if time.monotonic() - since_s > SETTLED_S:
                return
            time.sleep(LOOK_EVERY_S / 2)

    def end(self) -> None:
        """Stop every node that was started."""
        for config in self.folder.rglob("config.toml"):
            with suppress(LocalError):
                pid = Home.open(config.parent).daemon_pid()
                with redirect_stdout(io.StringIO()), redirect_stderr(io.StringIO()):
                    is_down = pid is None or run(["down", "--home", str(config.parent)]) == 0
                if pid and not is_down:
                    os.kill(pid, signal.SIGKILL)


def _run_passby(person: Person, typed: str) -> tuple[int, str]:
    """Run passby as this user. Return its exit code and combined output."""
    printed = io.StringIO()
    with person.at_home(), ExitStack() as streams:
        # A `~` may begin any word, as in shells.
        words = [os.path.expanduser(word) for word in shlex.split(typed)[1:]]  # noqa: PTH111
        streams.enter_context(redirect_stderr(printed))
        if ">" in words[-2:]:
            *words, _, target = words
            file = streams.enter_context(Path(target).open("w", encoding="utf-8"))
            streams.enter_context(redirect_stdout(file))
        else:
            streams.enter_context(redirect_stdout(printed))
        command = next((word for word in words if word in COMMANDS), "")
        if command == "init":
            # Listen on a free port that only the other users of the page can reach.
            words = [*_without(words, "--listen"), "--listen", person.listen, "--no-mdns"]
        if command == "up":
            # Start the node from a process that then exits, as it is in a shell.
            done = run_passby(*_without(words, "--listen"))
            return done.returncode, done.stdout + done.stderr
        code = offered_at_once(words)  # the fast path that `main` tries first
        if code is None:
            code = run(words)
        paper = re.findall(r"(?m)(?<=\d )[a-z]+(?=  |$)", printed.getvalue())
        if command == "init" and len(paper) == 24:
            with suppress(FileExistsError), Path("words.txt").open("x", encoding="utf-8") as file:
                file.write(" ".join(paper))
    return code, printed.getvalue()


def _without(words: list[str], option: str) -> list[str]:
    """Remove an option and its value."""
    return [
        word
        for word, before in zip(words, ["", *words], strict=False)
        if option not in (word, before)
    ]


def _generated_values(text: str) -> list[tuple[tuple[str, int], str]]:
    """Return each generated value in the text once, with its kind."""
    found = []
    for match in MADE_UP.finditer(text):
        kind = match.lastgroup or ""
        name = match[kind]
        size = LONG + 1 if name.endswith(CUT) else min(len(name), LONG + 1)
        found.append(((kind, size if kind == "id" else 0), name))
    return list(dict.fromkeys(found))


def _short(name: str) -> str:
    return name if len(name) <= LONG else name[:24] + CUT


def _replaced(text: str, names: dict[str, str]) -> str:
    """Replace all names at once, the longest first."""
    if not names:
        return text
    parts = sorted(names, key=len, reverse=True)
    return re.sub("|".join(map(re.escape, parts)), lambda found: names[found[0]], text)


def _plain(text: str) -> str:
    for pattern, instead in VOLATILE:
        text = re.sub(pattern, instead, text)
    return text


def _output_matches(shown: list[str], told: list[str]) -> bool:
    """Return whether the output matches the page, ignoring volatile and omitted parts."""
    wanted = "\n".join(
        ".*" if line.strip() == CUT else re.escape(_plain(line).strip()) for line in shown
    )
    return bool(re.fullmatch(wanted, "\n".join(_plain(line).strip() for line in told), re.DOTALL))


def _elide_like_page(shown: list[str], told: list[str]) -> list[str]:
    """Shorten the new output at the same place as the `...` line in the documented output."""
    cuts = [at for at, line in enumerate(shown) if line.strip() == CUT]
    if len(cuts) != 1:
        return told
    after = len(shown) - cuts[0] - 1
    return [*told[: cuts[0]], shown[cuts[0]], *told[len(told) - after :]]


def refreshed(page: str, *, patience_s: float = TIMEOUT_S) -> str:
    """Replay a page and return it with the real output."""
    with tempfile.TemporaryDirectory(prefix="pb-") as folder:
        story = PageReplay(Path(folder), patience_s)
        try:
            return "\n".join(replay_lines(story, page.split("\n")))
        finally:
            story.end()


def replay_lines(story: PageReplay, lines: list[str]) -> Iterator[str]:
    """Yield the lines of a page, with the replayed output in its blocks."""
    comment = ""
    at = 0
    while at < len(lines):
        line = lines[at]
        yield line
        at += 1
        hidden = re.fullmatch(r"<!-- (\w+)\$ (.*) -->", line)
        if hidden:
            story.play(hidden[1], hidden[2], [CUT])
        if not line.startswith("```"):
            comment = line if line.startswith("<!--") else comment if not line.strip() else ""
            continue
        end = lines.index("```", at)
        block = lines[at:end]
        saved = re.fullmatch(r"<!-- (\w+) saves (\S+) -->", comment)
        if saved:
            person = story.person(saved[1])
            target = person.folder / saved[2]
            target.parent.mkdir(parents=True, exist_ok=True)
            target.write_text(story.here("\n".join(block) + "\n"), encoding="utf-8")
        if line == "```console" and "not replayed" not in comment:
            block = list(_scene(story, block))
        yield from block
        yield lines[end]
        at, comment = end + 1, ""


def _scene(story: PageReplay, block: list[str]) -> Iterator[str]:
    at = 0
    while at < len(block):
        prompt = PROMPT.match(block[at])
        assert prompt, f"a block begins with a prompt, not with {block[at]!r}"
        begins = at
        while block[at].endswith("\\"):
            at += 1
        at += 1
        typed = "\n".join([prompt[2], *block[begins + 1 : at]]).replace("\\\n", "")
        yield from block[begins:at]
        ends = next((n for n in range(at, len(block)) if PROMPT.match(block[n])), len(block))
        yield from story.play(prompt[1], typed, block[at:ends])
        at = ends


def main() -> int:
    """Replay pages. The exit code says whether any is out of date."""
    parser = argparse.ArgumentParser(prog="python -m tests.docs.replay", description=__doc__)
    parser.formatter_class = argparse.RawDescriptionHelpFormatter
    parser.add_argument("pages", nargs="*", type=Path, metavar="PAGE", default=PAGES)
    parser.add_argument("--write", action="store_true", help="put what was printed into them")
    asked = parser.parse_args()
    stale = False
    for path in asked.pages:
        begun_s = time.monotonic()
        before = path.read_text(encoding="utf-8")
        after = refreshed(before, patience_s=QUIET_S if asked.write else TIMEOUT_S)
        took = f"{time.monotonic() - begun_s:.0f} s"
        if after == before:
            print(f"{path}: as it is printed, {took}")
            continue
        if asked.write:
            path.write_text(after, encoding="utf-8")
            print(f"{path}: refreshed, {took}")
            continue
        stale = True
        told = difflib.unified_diff(before.splitlines(), after.splitlines(), n=0, lineterm="")
        print(f"{path}: out of date, {took}", *list(told)[2:], sep="\n")
    return 1 if stale else 0


if __name__ == "__main__":
    sys.exit(main())
