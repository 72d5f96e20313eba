"""What all commands share: --home and --json, examples, output and questions."""

from __future__ import annotations

import functools
import inspect
import json
import os
import re
import sys
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Any, Concatenate, Final, ParamSpec, TypeVar, get_args

import click

from passby.node.cli.offer_fast_path import program
from passby.node.feature import parameter_types_of, route_of
from passby.node.home.data_directory import Home, default_path, told_by_environment
from passby.node.i18n.catalogue import ENGLISH
from passby.node.manifest import CommandHook, manifests
from passby.protocol.errors import Exit, LocalError, UsageError
from passby.protocol.i18n import current_language
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterable, Iterator

    from passby.node.api.client import Client


# `--help` in the language of whoever reads it.


def _say_of_value(text: str) -> str:
    """Say what is wrong with a value, without click's English names for kinds of values."""
    plain = re.sub(r"valid \{number_type\}", "number", text.removeprefix("{name} "))
    return text if current_language() == ENGLISH else _(plain)


# click asks gettext, which knows one language for a whole process, and none of our catalogues.
for _part in (click.core, click.exceptions, click.formatting, click.termui):
    vars(_part)["_"] = _
vars(click.types)["_"] = _say_of_value
vars(click.types)["gettext_plural"] = lambda one, many, number: _(one if number == 1 else many)


class LocalisedHelpFormatter(click.HelpFormatter):
    """Writes headings, click's own too, in the language that is spoken."""

    def write_heading(self, heading: str) -> None:
        super().write_heading(_(heading))


class LocalisedContext(click.Context):
    """A call whose help is written so."""

    formatter_class = LocalisedHelpFormatter

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        if os.environ.get("NO_COLOR"):
            self.color = False


@contextmanager
def translated(command: click.Command) -> Iterator[None]:
    """Give a command and its options their texts in the language that is spoken, for a while."""
    if current_language() == ENGLISH:
        yield
        return
    options = [one for one in command.params if isinstance(one, click.Option)]
    before = (command.help, command.epilog, [option.help for option in options])
    command.help, command.epilog = _(command.help or ""), _(command.epilog or "")
    for option in options:
        option.help = _(option.help or "")
    try:
        yield
    finally:
        command.help, command.epilog, texts = before
        for option, text in zip(options, texts, strict=True):
            option.help = text


class LocalisedCommand(click.Command):
    """A command whose help is in the reader's language."""

    context_class = LocalisedContext

    def format_help(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Write the help in the reader's language."""
        with translated(self):
            super().format_help(ctx, formatter)

    def get_help_option(self, ctx: click.Context) -> click.Option | None:
        """Return --help, explained in the language that is spoken now."""
        option = super().get_help_option(ctx)
        if option is not None:
            option.help = _("Show this message and exit.")
        return option


F = TypeVar("F", bound="Callable[..., Any]")
P = ParamSpec("P")
R = TypeVar("R")

home_option = click.option(
    "--home",
    "home_path",
    type=click.Path(path_type=Path, file_okay=False),
    metavar="DIR",
    help="Your passby folder, if not $PASSBY_HOME or the usual one.",
)


TYPED: Final = "passby.typed"
"""Where a call keeps what was typed behind the command, without --home."""


UNSEEN: Final = "passby.unseen"
"""Where a call keeps what shows a request until they have agreed; see `shown_first`."""


def agree(question: str, *, default: bool = False) -> None:
    """Wait for a yes to what this call does.

    Raises:
        Abort: the person says no.
    """
    from passby.node.parsing.display_formatting import with_weekdays

    click.confirm(with_weekdays(question), default=default, abort=True)
    click.get_current_context().meta[UNSEEN] = None


class Command(LocalisedCommand):
    """A click command that ends its help with examples."""

    examples: tuple[str, ...] = ()

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Read the words behind the command, and keep them to show how to say it better."""
        ctx.meta[TYPED] = _without_home(args)
        return super().parse_args(ctx, args)

    def format_epilog(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Write the examples below the options."""
        super().format_epilog(ctx, formatter)
        _write_examples(self.examples, formatter)


def _without_home(args: list[str]) -> tuple[str, ...]:
    """Return the words of a command without --home DIR, which `Session.line` adds."""
    at = args.index("--home") if "--home" in args else len(args)
    return tuple(one for one in args[:at] + args[at + 2 :] if not one.startswith("--home="))


def _write_examples(examples: tuple[str, ...], formatter: click.HelpFormatter) -> None:
    with formatter.section("Example" if len(examples) == 1 else "Examples"):
        for line in examples:
            # Not wrapped, so that each line can be copied.
            formatter.write(f"{'':{formatter.current_indent}}{line}\n")


class CommandGroup(LocalisedCommand, click.Group):
    """A command that only holds subcommands, such as `trade`."""

    examples: tuple[str, ...] = ()

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Write the subcommands with a sentence each."""
        with ExitStack() as stack:
            for command in self.commands.values():
                stack.enter_context(translated(command))
            super().format_commands(ctx, formatter)

    def add(self, name: str, *examples: str) -> Callable[[F], Command]:
        """Make a subcommand of a function; see `command`."""

        def make(function: F) -> Command:
            made = command(name, *examples)(function)
            self.add_command(made)
            return made

        return make

    def format_epilog(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Write the examples below the subcommands."""
        super().format_epilog(ctx, formatter)
        _write_examples(self.examples, formatter)
        formatter.write(
            _(
                "\nOptions of a subcommand: {command_path} COMMAND --help\n",
                command_path=ctx.command_path,
            )
        )


ELSEWHERE: Final = ("init", "backup", "device add", "witness key")
"""Commands that a hint names for another home than the one in use."""


class Session:
    """One call of the command line: for which home, and whether a person or a program reads."""

    def __init__(self, told: Path | None, *, as_json: bool) -> None:
        self.told = told
        """What stood after --home, as it was typed."""
        self.path = told.expanduser().absolute() if told else default_path()
        self.as_json = as_json

    @functools.cached_property
    def home(self) -> Home:
        """The home, opened.

        Raises:
            ConfigError: there is none, or other users can read it.
        """
        return Home.open(self.path)

    def database(self, exit_code: Exit = Exit.IO) -> Path:
        """Return where the ledger's database is."""
        path = self.home.database_path
        if path.exists():
            return path
        raise LocalError(
            _("There is no ledger in {path} yet.", path=self.path),
            _(
                "The node makes it when it runs for the first time: {command}",
                command=self.line("up"),
            ),
            exit_code,
        )

    @property
    def is_running(self) -> bool:
        """Whether a node seems to run on this home."""
        return (self.path / "config.toml").exists() and self.home.socket_path.exists()

    @functools.cached_property
    def client(self) -> Client:
        """The connection to the node that runs on this home."""
        from passby.node.api.client import Client

        return Client(self.home, self.line("up"), sys.argv[1:])

    def answer_if_down(self) -> None:
        """Have the home itself answer until this command ends, if its node does not run."""
        if self.home.daemon_pid() is None and self.home.database_path.exists():
            from passby.node.daemon.offline_api import answering

            click.get_current_context().with_resource(answering(self.home))

    def get(self, path: str, **query: Any) -> Any:
        """Return the node's answer; keys whose value is None are left out."""
        return self.client.call("GET", path, query=query)

    def post(self, path: str, body: dict[str, Any] | None = None) -> Any:
        """Send `body` to the node and return its answer."""
        if self.is_unseen:
            click.get_current_context().meta[UNSEEN](self, path, body or {})
        return self.client.call("POST", path, body=body or {})

    @property
    def is_unseen(self) -> bool:
        """Whether this call was read from a sentence, and the person is still to see as what."""
        ctx = click.get_current_context(silent=True)
        return ctx is not None and ctx.meta.get(UNSEEN) is not None and self.can_ask

    def call(
        self, ability: Callable[Concatenate[Any, P], Awaitable[R]], *args: P.args, **asked: P.kwargs
    ) -> R:
        """Return what a feature of the node answers, as a call of its method there would."""
        question = {**dict(zip(parameter_types_of(ability), args, strict=False)), **asked}
        method, path = route_of(ability)
        said = {name: value for name, value in question.items() if f"{{{name}}}" not in path}
        there = path.format_map(question)
        found: R = self.get(there, **said) if method == "GET" else self.post(there, said)
        return found

    @staticmethod
    def identity(text: str) -> str:
        """Return an id, or the beginning of one, as it was typed."""
        plain = text.strip().lower().rstrip("…")
        if not re.fullmatch(r"[0-9a-f]{6,64}", plain):
            raise UsageError(
                _("{text!r} is not an id.", text=text),
                "An id has digits and the letters a to f. Its first six characters are enough."
                " `passby book` and `passby trade list` show them.",
            )
        return plain

    def line(self, command: str) -> str:
        """Return `command` as a person types it for this home."""
        home = self.told or told_by_environment()
        return f"{program()} {command}" + (f" --home {home}" if home else "")

    def addressed(self, hint: str) -> str:
        """Return a hint with --home in the commands that are for this home."""
        return re.sub(
            r"`passby ([^`]+)`",
            lambda found: (
                found[0]
                if found[1].startswith(ELSEWHERE) or " --home " in found[1]
                else f"`{self.line(found[1])}`"
            ),
            hint,
        )

    def out(self, answer: Any, lines: Callable[[], list[str]]) -> None:
        """Print `answer` as one line of JSON, or the lines for people."""
        self.out_each([answer], lines)

    def out_each(self, answers: Iterable[Any], lines: Callable[[], list[str]]) -> None:
        """Print each answer as a line of JSON, or the lines for people."""
        if self.as_json:
            for answer in answers:
                self.emit(answer)
            return
        for line in lines():
            click.echo(line)

    def emit(self, record: Any) -> None:
        """Print one record of JSON on a line of its own."""
        # ASCII only: text from peers must not control anybody's terminal.
        click.echo(json.dumps(record))

    def note(self, text: str) -> None:
        """Print a remark on stderr, for people only."""
        if not self.as_json:
            click.echo(text, err=True)

    @property
    def can_ask(self) -> bool:
        return not self.as_json and sys.stdin.isatty() and sys.stdout.isatty()

    def ask(self, question: str, otherwise: str) -> str:
        """Return what the person answers.

        Args:
            question: as it is shown.
            otherwise: the option to give where nobody can be asked.

        Raises:
            UsageError: nobody can be asked.
        """
        if not self.can_ask:
            raise UsageError(
                _("{question} is missing.", question=_(question)),
                _("Add it: {otherwise}", otherwise=otherwise),
            )
        answer: str = click.prompt(_(question))
        return answer.strip()


def command(name: str, *examples: str) -> Callable[[F], Command]:
    """Make a command of a function that takes a Session and the values of its options."""

    def make(function: F) -> Command:
        @click.option(
            "--json",
            "as_json",
            is_flag=True,
            help="Print JSON, for programs. Errors too, on stderr.",
        )
        @home_option
        @click.pass_context
        @functools.wraps(function)
        def run(
            ctx: click.Context, /, home_path: Path | None, *, as_json: bool, **given: Any
        ) -> Any:
            session = Session(home_path or ctx.find_object(Path), as_json=as_json)
            if as_json:
                _keep_remarks_back()
            try:
                return function(session, **given)
            except LocalError as error:
                error.hint = session.addressed(error.hint)
                raise

        made = click.command(name, cls=Command)(run)
        # Its own options come first in its help, --json and --home last.
        made.params = [*made.params[2:], *made.params[:2]]
        made.examples = examples
        return made

    return make


def asks(
    ability: Callable[Concatenate[Any, P], Awaitable[R]],
    name: str,
    *examples: str,
    within: CommandGroup | None = None,
) -> Callable[[Callable[[Session, R], list[str]]], Command]:
    """Make a command that asks a feature, of the function that says its answer to people.

    What the ability takes are its options, and what has no default its words. Their help stands in
    `Annotated`; the command's own is the docstring of the ability, up to its arguments.
    """

    def make(lines: Callable[[Session, R], list[str]]) -> Command:
        def run(session: Session, **given: Any) -> None:
            said = {
                each: " ".join(one) if type(one) is tuple else one for each, one in given.items()
            }
            ask: Any = session.call  # click has read the options by the same signature
            answer: R = ask(ability, **said)
            session.out(answer, lambda: lines(session, answer))

        usual = {each: one.default for each, one in inspect.signature(ability).parameters.items()}
        run.__doc__ = re.split(r"\n\s*(?:Args|Returns|Raises):", ability.__doc__ or "")[0]
        made = command(name, *examples)(run)
        made.params[:0] = [
            _parameter(each, kind, usual[each])
            for each, kind in parameter_types_of(ability).items()
        ]
        if within is not None:
            within.add_command(made)
        return made

    return make


def _parameter(name: str, kind: Any, usual: Any) -> click.Parameter:
    """Return the option, or the words, for what an ability takes."""
    if usual is inspect.Parameter.empty:
        return click.Argument([name], nargs=-1, required=True)
    told = "".join(getattr(kind, "__metadata__", ()))
    if kind is bool:
        return click.Option([f"--{name.replace('_', '-')}"], is_flag=True, help=told)
    number = click.INT if int in (kind, *get_args(kind)) else click.STRING
    return click.Option([f"--{name.replace('_', '-')}"], type=number, default=usual, help=told)


@functools.cache
def _keep_remarks_back() -> None:
    """Print no warnings beside the errors that a program reads; a daemon's log is set up later."""
    import logging

    logging.getLogger("passby").addHandler(logging.NullHandler())


def command_hooks(place: CommandHook) -> Iterator[Callable[..., Any]]:
    """Yield the function that each feature has registered for this hook."""
    for manifest in manifests():
        if manifest.command_hooks and (hook := manifest.command_hooks().get(place)):
            yield hook


def export_all(session: Session, target: Path | None) -> None:
    """Export all of the user's data, if a feature can. None selects the default file name."""
    for manifest in manifests():
        if manifest.export_all:
            manifest.export_all(session, target)


def run_instead(session: Session, other: click.Command | list[str], **given: Any) -> None:
    """Run the command that was meant, for the same home; one of a feature by its words."""
    ctx = click.get_current_context().parent
    assert ctx is not None, "a command stands below passby"
    if isinstance(other, list):
        found: click.Command | None = ctx.command
        for name in other:
            assert isinstance(found, click.Group)
            found = found.get_command(ctx, name)
        assert found is not None
        other = found
    ctx.invoke(other, home_path=session.told, as_json=session.as_json, **given)


def run_line(session: Session, line: list[str]) -> None:
    """Run the words of another command within this call, for the same home."""
    root = click.get_current_context().find_root()
    assert isinstance(root.command, click.Group)
    found = root.command.get_command(root, line[0])
    assert found is not None, line
    home = ["--home", str(session.told)] if session.told else []
    with found.make_context(line[0], [*line[1:], *home], parent=root) as ctx:
        found.invoke(ctx)


def used_alone(option: str, example: str) -> UsageError:
    """Return the error for an option that goes with no other, and no argument."""
    return UsageError(
        _("Use {option} without anything else.", option=option),
        _("Like this: {example}", example=example),
    )


def own_id(text: str, list_command: str) -> str:
    """Return the id of something that only this node knows: a wish, a thing or a ride."""
    plain = text.strip().lower()
    if not plain.isalnum():
        raise UsageError(
            _("{text!r} is not an id.", text=text),
            _("The ids are in this list: {list_command}", list_command=list_command),
        )
    return plain


_JOINERS: Final = "\N{ZERO WIDTH NON-JOINER}\N{ZERO WIDTH JOINER}"
_JOINED: Final = frozenset({"Lo", "Mn", "Mc", "So", "Sk"})
"""Kinds of characters that joiners shape: letters without capitals, their signs, and emoji."""


_BLANKS: Final = "\u00a0\u2007\u2009\u202f\u3000"
"""Spaces that French and Japanese keyboards type."""


def clean(text: str) -> str:
    """Return text from others without characters that could control the terminal or fake a name.

    Joiners stay where they shape what is read, as in Persian, in Hindi and between two emoji.
    """
    if text.isprintable():  # nearly every text, and a copy of everything has millions
        return text
    return "".join(
        letter
        if letter.isprintable() or (letter in _JOINERS and _is_shaped(text[at - 1 : at + 2]))
        else " "
        if letter in _BLANKS
        else "\N{REPLACEMENT CHARACTER}"
        for at, letter in enumerate(text)
    )


def _is_shaped(around: str) -> bool:
    """Tell whether a joiner, in the middle, stands between characters that it shapes."""
    import unicodedata

    return len(around) == 3 and {unicodedata.category(one) for one in around[::2]} <= _JOINED
