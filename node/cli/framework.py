"""The framework on which all CLI commands are built, as a thin layer over click.

The `command` decorator adds `--home`, `--json` and usage examples to a command, and passes it a
`Session`, which provides the API client, output and prompts. This module also translates click's
help and error messages, and sanitises untrusted text for the terminal.
"""

from __future__ import annotations

import functools
import inspect
import json
import os
import re
import sys
from contextlib import contextmanager
from contextvars import ContextVar
from pathlib import Path
from typing import TYPE_CHECKING, Any, Concatenate, Final, ParamSpec, TypeVar, get_args

import click

# Importing from the package itself would give mypy a cycle through every endpoint.
from passby.node.cli._option_names import document as _document_names
from passby.node.cli.command_table import COMMANDS, UNLISTED
from passby.node.cli.command_tree import TOP_LEVEL, documented, internal_path
from passby.node.cli.offer_fast_path import program
from passby.node.cli.unknown_subcommand import no_such_command
from passby.node.feature import parameter_types_of, route_of
from passby.node.home.data_directory import Home, default_path, told_by_environment
from passby.node.home.shell_quoting import shell_path
from passby.node.i18n.catalogue import ENGLISH
from passby.node.manifest import CommandHook, manifests
from passby.node.parsing._time_zones import account as _account_zone
from passby.node.parsing.ids import is_id
from passby.node.parsing.region import Region
from passby.node.parsing.typed_text import check_decodable, check_length
from passby.protocol.errors import Exit, LocalError, UsageError
from passby.protocol.i18n import current_language, use_formats
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterable, Iterator

    from passby.node.api.client import Client


# Translation of click's help and error messages.


def _translate_value_error(text: str) -> str:
    """Translate one of click's invalid-value messages, dropping its English type names.

    The message is returned unchanged if the current language is English.
    """
    generic_text = re.sub(r"valid \{number_type\}", "number", text.removeprefix("{name} "))
    return text if current_language() == ENGLISH else _(generic_text)


# click uses the standard gettext module, which has one language per process and does not know our
# catalogues, so replace its translation functions.
for _module in (click.core, click.exceptions, click.formatting, click.termui):
    vars(_module)["_"] = _
vars(click.types)["_"] = _translate_value_error
vars(click.types)["ngettext"] = lambda one, many, number: _(one if number == 1 else many)


class LocalisedHelpFormatter(click.HelpFormatter):
    """A help formatter that translates section headings, including click's built-in ones."""

    def write_heading(self, heading: str) -> None:
        super().write_heading(_(heading))


class LocalisedContext(click.Context):
    """A click context that translates help headings and honours the `NO_COLOR` variable."""

    formatter_class = LocalisedHelpFormatter

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        if os.environ.get("NO_COLOR"):
            self.color = False

    @property
    def command_path(self) -> str:
        """The program name and the command's documented path, however the command was typed."""
        names: list[str] = []
        ctx: click.Context = self
        while ctx.parent is not None:
            names.insert(0, ctx.info_name or "")
            ctx = ctx.parent
        return f"{ctx.info_name or ''} {documented(' '.join(names))}".strip()


def _translated_help(command: click.Command) -> str:
    # Python 3.13 strips the indentation of docstrings, so the catalogue's keys have none.
    return _(inspect.cleandoc(command.help or ""))


def summary_of(command: click.Command) -> str:
    """Return the first sentence of a command's help, in the current language."""
    paragraph = " ".join(_translated_help(command).split("\n\n")[0].split())
    return re.split(r"(?<=[a-z`)]{2}\.) (?=[A-ZÄÖÜ])", paragraph)[0].removesuffix(".")


@contextmanager
def translated(command: click.Command) -> Iterator[None]:
    """Replace the help texts of a command and its options with translations, within the block."""
    if current_language() == ENGLISH:
        yield
        return
    options = [parameter for parameter in command.params if isinstance(parameter, click.Option)]
    originals = (command.help, command.epilog, [option.help for option in options])
    command.help, command.epilog = _translated_help(command), _(command.epilog or "")
    for option in options:
        option.help = _(option.help or "")
    try:
        yield
    finally:
        command.help, command.epilog, option_texts = originals
        for option, text in zip(options, option_texts, strict=True):
            option.help = text


class LocalisedCommand(click.Command):
    """A click command whose `--help` output is translated into the current language."""

    context_class = LocalisedContext

    def format_help(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Write the command's help in the current language."""
        with translated(self):
            super().format_help(ctx, formatter)

    def get_help_option(self, ctx: click.Context) -> click.Option | None:
        """Return the `--help` option with its description in the current language."""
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
    help="The data directory. Default: $PASSBY_HOME or the standard location.",
)


TYPED: Final = "passby.typed"
"""Key in click's `Context.meta` for the arguments typed after the command, without `--home`."""


UNSEEN: Final = "passby.unseen"
"""Key in click's `Context.meta` for the callback that previews a POST request.

The value is unset or None if no confirmation is pending. See `sentence_confirmation.show_first`.
"""


SUBCOMMANDS: Final = "passby.subcommands"
"""Key in click's `Context.meta` for `command_lookup.subcommands`, which imports this module."""


_IS_DRY_RUN: Final = ContextVar("is_dry_run", default=False)


@contextmanager
def dry_run() -> Iterator[None]:
    """Within the block, new sessions don't prompt, and stop before they change anything.

    See `DryRunClient`.
    """
    token = _IS_DRY_RUN.set(True)
    try:
        yield
    finally:
        _IS_DRY_RUN.reset(token)


def agree(question: str, *, default: bool = False) -> None:
    """Ask the user a yes/no question. On yes, this command's API requests need no more prompts.

    Raises:
        Abort: the user answers no.
    """
    from passby.node.parsing.display_formatting import with_weekdays

    click.confirm(with_weekdays(question), default=default, abort=True)
    click.get_current_context().meta[UNSEEN] = None


_PATHS_IN_TEXT: Final = re.compile(r"export|watch|maker.mint|sensor.add|thing.(?:export|scan)")
"""Matches commands whose arguments may be either words or a file's path."""
_LONG_LISTS: Final = frozenset({"files", "serials"})
"""Parameters that list paths or serial numbers, and so are not limited like typed text."""


class Command(LocalisedCommand):
    """A click command whose help ends with usage examples."""

    examples: tuple[str, ...] = ()
    confirmation: Callable[[Session, str, Any], None] | None = None
    """Confirms each POST request if the command is given free text. Set by `previewed`."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Parse the arguments, saving them under `TYPED` so that hints can repeat the command.

        Raises:
            UsageError: a text argument is too long, or is invalid in the locale's encoding.
        """
        ctx.meta[TYPED] = _without_home(args)
        unparsed = super().parse_args(ctx, args)
        takes_paths = _PATHS_IN_TEXT.fullmatch(
            " ".join(internal_path(ctx.command_path.split()[1:]))
        )
        for parameter in self.params:
            if parameter.type is click.STRING and parameter.name not in _LONG_LISTS:
                value = ctx.params.get(parameter.name or "") or ""
                text = " ".join(value) if isinstance(value, tuple) else str(value)
                check_length(text)
                if not (takes_paths and isinstance(parameter, click.Argument)):
                    check_decodable(text)
        if self.confirmation and UNSEEN not in ctx.meta and self._has_free_text(ctx):
            ctx.meta[UNSEEN] = None if "--yes" in ctx.meta[TYPED] else self.confirmation
        return unparsed

    def _has_free_text(self, ctx: click.Context) -> bool:
        """Return whether any positional argument is a word, as opposed to an id."""
        names = (one.name or "" for one in self.params if isinstance(one, click.Argument))
        values = (ctx.params.get(name) or () for name in names)
        words = (word for value in values for word in ([value] if type(value) is str else value))
        return not all(is_id(str(word).rstrip("…")) for word in words)

    def format_epilog(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Write the epilogue and the usage examples below the options."""
        super().format_epilog(ctx, formatter)
        _write_examples(self.examples, formatter)


def has_yes() -> bool:
    """Return whether the current command was given `--yes`."""
    return "--yes" in click.get_current_context().meta.get(TYPED, ())


def _without_home(args: list[str]) -> tuple[str, ...]:
    """Return `args` without the `--home DIR` option, which `Session.line` adds back."""
    home_index = args.index("--home") if "--home" in args else len(args)
    return tuple(
        argument
        for argument in args[:home_index] + args[home_index + 2 :]
        if not argument.startswith("--home=")
    )


def _write_examples(examples: tuple[str, ...], formatter: click.HelpFormatter) -> None:
    with formatter.section("Example" if len(examples) == 1 else "Examples"):
        for line in examples:
            # Do not wrap examples, so that each line can be copied.
            formatter.write(f"{'':{formatter.current_indent}}{line}\n")


class CommandGroup(LocalisedCommand, click.Group):
    """A click group with translated help and usage examples, such as `passby trade`."""

    examples: tuple[str, ...] = ()

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        """Look up the subcommand, raising `UsageError` with a suggestion if there is none."""
        is_word = not args[0].startswith("-")
        if is_word and not ctx.resilient_parsing and self.get_command(ctx, args[0]) is None:
            group = ctx.command_path.partition(" ")[2]
            raise no_such_command(group, args[0], self._documented_commands(ctx))
        return super().resolve_command(ctx, args)

    def _documented_commands(self, ctx: click.Context) -> dict[str, click.Command]:
        subcommands = ctx.meta.get(SUBCOMMANDS)
        commands = subcommands(ctx.command_path.split()[1:]) if subcommands else {}
        return commands or dict(self.commands)

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Write the list of subcommands, each with a translated one-line summary."""
        commands = self._documented_commands(ctx)
        with formatter.section("Commands"):
            formatter.write_dl([(name, summary_of(command)) for name, command in commands.items()])

    def add(self, name: str, *examples: str) -> Callable[[F], Command]:
        """Return a decorator that works like `command` and adds the result to this group."""

        def decorator(function: F) -> Command:
            subcommand = command(name, *examples)(function)
            self.add_command(subcommand)
            return subcommand

        return decorator

    def format_epilog(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Write the usage examples and a pointer to the subcommands' own help."""
        super().format_epilog(ctx, formatter)
        _write_examples(self.examples, formatter)
        formatter.write(
            _(
                "\nFor a subcommand's options, run: {command_path} COMMAND --help\n",
                command_path=ctx.command_path,
            )
        )


ELSEWHERE: Final = ("init", "backup", "device add", "witness key")
"""Commands to which `Session.addressed` does not add `--home` in a hint.

Hints suggest running these commands on a different data directory from the current one.
"""
_COMMAND_IN_HINT: Final = re.compile(
    r"(?m)(?<=`)passby ([^`]+)(?=`)|(?:^|(?<=: ))passby (\w(?:(?![.,;] )[^`>|\n])*)(?<!\.)$"
)
"""Matches a command in backquotes, or one that ends a line and has no prose or redirection."""


class Session:
    """The context of one CLI invocation: data directory, API client, output format and prompts.

    Args:
        told: the value of `--home`, or None for the default data directory.
        as_json: whether to print JSON (`--json`) instead of human-readable text.
    """

    def __init__(self, told: Path | None, *, as_json: bool) -> None:
        self.told = told
        """The path given with `--home`, as typed, or None if the option was not used."""
        self.path = told.expanduser().absolute() if told else default_path()
        self.as_json = as_json

    @functools.cached_property
    def home(self) -> Home:
        """The node's data directory, opened on first use.

        Raises:
            ConfigError: the data directory does not exist, or other users can read it.
        """
        return Home.open(self.path)

    def database(self, exit_code: Exit = Exit.IO) -> Path:
        """Return the path of the ledger database.

        Raises:
            LocalError: the database does not exist yet. The error carries `exit_code`.
        """
        path = self.home.database_path
        if path.exists():
            return path
        raise LocalError(
            _("There is no ledger in {path} yet.", path=self.path),
            _(
                "The node creates it on its first start: {command}",
                command=self.line("up"),
            ),
            exit_code,
        )

    @property
    def is_running(self) -> bool:
        """Whether the node appears to be running, because its API socket file exists."""
        return (self.path / "config.toml").exists() and self.home.socket_path.exists()

    @functools.cached_property
    def client(self) -> Client:
        """The client for the local API of this data directory's node."""
        from passby.node.api.client import Client

        if _IS_DRY_RUN.get():
            from passby.node.api.dry_run_client import DryRunClient

            return DryRunClient(self.home, self.line("up"))
        return Client(self.home, self.line("up"), sys.argv[1:])

    def answer_if_down(self) -> None:
        """If the node is not running, serve its API in this process until the command ends.

        Does nothing if the data directory has no ledger database yet.
        """
        if self.home.daemon_pid() is None and self.home.database_path.exists():
            from passby.node.daemon.offline_api import answering

            click.get_current_context().with_resource(answering(self.home))

    def get(self, path: str, **query: Any) -> Any:
        """Send a GET request to the node's API and return the decoded response.

        Query parameters whose value is None are omitted.
        """
        return self.client.call("GET", path, query=query)

    def post(self, path: str, body: dict[str, Any] | None = None) -> Any:
        """Send a POST request to the node's API and return the decoded response.

        If `is_unseen` is true, the user may first be shown the request and asked to confirm it.
        """
        if self.is_unseen:
            click.get_current_context().meta[UNSEEN](self, path, body or {})
        return self.client.call("POST", path, body=body or {})

    @property
    def is_unseen(self) -> bool:
        """Whether the user has yet to confirm the action that was parsed from their sentence.

        Always false in a non-interactive session.
        """
        ctx = click.get_current_context(silent=True)
        return ctx is not None and ctx.meta.get(UNSEEN) is not None and self.can_ask

    def call(
        self, ability: Callable[Concatenate[Any, P], Awaitable[R]], *args: P.args, **asked: P.kwargs
    ) -> R:
        """Call a feature's `@route` method through the node's API and return the response.

        `ability` is the unbound method. The remaining arguments are its arguments, and are sent as
        path parameters, query parameters or body fields according to the route.
        """
        arguments = {**dict(zip(parameter_types_of(ability), args, strict=False)), **asked}
        method, path = route_of(ability)
        fields = {name: value for name, value in arguments.items() if f"{{{name}}}" not in path}
        concrete_path = path.format_map(arguments)
        response: R = (
            self.get(concrete_path, **fields)
            if method == "GET"
            else self.post(concrete_path, fields)
        )
        return response

    @staticmethod
    def identity(text: str) -> str:
        """Normalise a typed id or id prefix to lowercase hex, without a trailing ellipsis.

        Raises:
            UsageError: the text is not 6 to 64 hex digits.
        """
        normalised = text.strip().lower().rstrip("…")
        if not re.fullmatch(r"[0-9a-f]{6,64}", normalised):
            raise UsageError(
                _("{text!r} is not a valid id.", text=text),
                "An id consists of digits and the letters a to f. The first six characters"
                " are enough. To see ids, run `passby search` or `passby trade list`.",
            )
        return normalised

    def line(self, command: str) -> str:
        """Return the shell command line that runs `command` on this data directory, for hints.

        Prepends the program name, and appends `--home` if that option or `PASSBY_HOME` selected the
        directory. The command is spelt as documented.
        """
        command = documented(command)
        home = self.told or told_by_environment()
        option = f" --home {shell_path(home)}" if home else ""
        # Anything after "--" is an argument, so the option then has to come first.
        if " -- " in command:
            return f"{program()}{option} {command}"
        return f"{program()} {command}{option}"

    def addressed(self, hint: str) -> str:
        """Rewrite the `passby` commands in a hint so that they use this data directory.

        A command must be in backquotes, or run to the end of its line. Commands that already have
        `--home`, and those in `ELSEWHERE`, are left unchanged. So is a command in “quotation
        marks”, which is how a hint gives a command for another person or computer.
        """

        def rewritten(match: re.Match[str]) -> str:
            command = match[1] or match[2]
            is_command = match[1] or command.split()[0] in {*COMMANDS, *UNLISTED, *TOP_LEVEL}
            is_elsewhere = " ".join(internal_path(command.split())).startswith(ELSEWHERE)
            if not is_command or is_elsewhere or "--home " in command:
                return match[0]
            return self.line(command)

        return _COMMAND_IN_HINT.sub(rewritten, hint)

    def out(self, answer: Any, lines: Callable[[], list[str]]) -> None:
        """Print `answer` as one line of JSON with `--json`, or else the text from `lines()`."""
        self.out_each([answer], lines)

    def out_each(self, answers: Iterable[Any], lines: Callable[[], list[str]]) -> None:
        """Print one JSON line per item of `answers` with `--json`, or else `lines()`."""
        if self.as_json:
            for answer in answers:
                self.emit(answer)
            return
        for line in lines():
            click.echo(line)

    def emit(self, record: Any) -> None:
        """Print `record` as one line of JSON."""
        # `json.dumps` emits only ASCII, so text from peers cannot inject terminal control codes.
        click.echo(json.dumps(record))

    def note(self, text: str) -> None:
        """Print an informational message to stderr, unless `--json` was given."""
        if not self.as_json:
            click.echo(text, err=True)

    @property
    def can_ask(self) -> bool:
        is_terminal = sys.stdin.isatty() and sys.stdout.isatty()
        return is_terminal and not self.as_json and not _IS_DRY_RUN.get()

    def ask(self, question: str, otherwise: str) -> str:
        """Prompt for a required value and return the user's input, stripped of whitespace.

        Args:
            question: the prompt, which is translated.
            otherwise: the option that supplies the value, suggested if prompting is not possible.

        Raises:
            UsageError: the session is not interactive.
        """
        if not self.can_ask:
            raise UsageError(
                _("Missing value: {question}.", question=_(question)),
                _("Add it to the command: {otherwise}", otherwise=otherwise),
            )
        answer: str = click.prompt(_(question))
        return answer.strip()


def command(name: str, *examples: str) -> Callable[[F], Command]:
    """Return a decorator that turns a function into a CLI command with `--home` and `--json`.

    The function receives a `Session`, followed by its click parameters as keyword arguments.
    `examples` are the command lines shown at the end of the command's help.
    """

    def decorator(function: F) -> Command:
        @click.option(
            "--json",
            "as_json",
            is_flag=True,
            help="Print output as JSON. Errors are printed as JSON on stderr.",
        )
        @home_option
        @click.pass_context
        @functools.wraps(function)
        def run(
            ctx: click.Context, /, home_path: Path | None, *, as_json: bool, **given: Any
        ) -> Any:
            session = Session(home_path or ctx.find_object(Path), as_json=as_json)
            if as_json:
                _silence_logging()
            region = Region.in_home(session.path)
            try:
                with (
                    use_formats(region.neutral() if as_json else region),
                    _account_zone.selected(session.path),
                ):
                    return function(session, **given)
            except LocalError as error:
                error.hint = session.addressed(_(error.hint))
                raise

        click_command = click.command(name, cls=Command)(run)
        # List the command's own options first in its help, and --json and --home last.
        common, click_command.params = click_command.params[:2], click_command.params[2:]
        _document_names(click_command)
        click_command.params += common
        click_command.examples = examples
        return click_command

    return decorator


def asks(
    ability: Callable[Concatenate[Any, P], Awaitable[R]],
    name: str,
    *examples: str,
    within: CommandGroup | None = None,
) -> Callable[[Callable[[Session, R], list[str]]], Command]:
    """Return a decorator that builds a CLI command from a feature's `@route` method, `ability`.

    The command calls the route, and the decorated function formats the response as lines of text.
    Route parameters with a default become options, whose help comes from their `Annotated`
    metadata. The others become positional arguments. The command's help is the route's docstring up
    to its first `Args:`, `Returns:` or `Raises:` section. If `within` is given, the command is
    added to that group.
    """

    def decorator(lines: Callable[[Session, R], list[str]]) -> Command:
        def run(session: Session, **options: Any) -> None:
            arguments = {
                key: " ".join(value) if type(value) is tuple else value
                for key, value in options.items()
            }
            call: Any = session.call  # click's parameters come from the same signature
            response: R = call(ability, **arguments)
            session.out(response, lambda: lines(session, response))

        defaults = {
            key: parameter.default
            for key, parameter in inspect.signature(ability).parameters.items()
        }
        run.__doc__ = re.split(r"\n\s*(?:Args|Returns|Raises):", ability.__doc__ or "")[0]
        click_command = command(name, *examples)(run)
        click_command.params[:0] = [
            _parameter(key, annotation, defaults[key])
            for key, annotation in parameter_types_of(ability).items()
        ]
        if within is not None:
            within.add_command(click_command)
        return click_command

    return decorator


def _parameter(name: str, annotation: Any, default: Any) -> click.Parameter:
    """Return a click option for a route parameter, or a positional argument if it is required."""
    if default is inspect.Parameter.empty:
        return click.Argument([name], nargs=-1, required=True)
    help_text = "".join(getattr(annotation, "__metadata__", ()))
    if annotation is bool:
        return click.Option([f"--{name.replace('_', '-')}"], is_flag=True, help=help_text)
    click_type = click.INT if int in (annotation, *get_args(annotation)) else click.STRING
    return click.Option(
        [f"--{name.replace('_', '-')}"], type=click_type, default=default, help=help_text
    )


@functools.cache
def _silence_logging() -> None:
    """Stop log warnings from reaching stderr, where `--json` callers expect only JSON errors.

    The daemon configures its own logging later.
    """
    import logging

    logging.getLogger("passby").addHandler(logging.NullHandler())


def command_hooks(place: CommandHook) -> Iterator[Callable[..., Any]]:
    """Yield the functions that features have registered for the CLI hook named `place`."""
    for manifest in manifests():
        if manifest.command_hooks and (hook := manifest.command_hooks().get(place)):
            yield hook


def export_all(session: Session, target: Path | None) -> None:
    """Export all of the user's data to `target`, if an enabled feature provides an export.

    A `target` of None selects the default file name.
    """
    for manifest in manifests():
        if manifest.export_all:
            manifest.export_all(session, target)


def run_instead(session: Session, other: click.Command | list[str], **given: Any) -> None:
    """Invoke another command with the same data directory and output format.

    `other` is a click command, or its path as a list of names, which is how a feature's command is
    referenced. The keyword arguments are the command's already parsed parameters.
    """
    ctx = click.get_current_context().parent
    assert ctx is not None, "every command is a subcommand of passby"
    if isinstance(other, list):
        target: click.Command | None = ctx.command
        for name in other:
            assert isinstance(target, click.Group)
            target = target.get_command(ctx, name)
        assert target is not None
        other = target
    ctx.invoke(other, home_path=session.told, as_json=session.as_json, **given)


def run_line(session: Session, line: list[str]) -> None:
    """Parse and run another command line in this process, with the same data directory.

    `line` is the command's name followed by its arguments. `--json` is not inherited.
    """
    root = click.get_current_context().find_root()
    assert isinstance(root.command, click.Group)
    target = root.command.get_command(root, line[0])
    assert target is not None, line
    home_args = ["--home", str(session.told)] if session.told else []
    with target.make_context(line[0], [*line[1:], *home_args], parent=root) as ctx:
        target.invoke(ctx)


def used_alone(option: str, example: str) -> UsageError:
    """Return the usage error for an option that cannot be combined with any other input."""
    return UsageError(
        _("{option} can't be combined with other arguments.", option=option),
        _("Example: {example}", example=example),
    )


def own_id(text: str, list_command: str) -> str:
    """Normalise the typed id of a private, local object such as a saved search, item or route.

    Raises:
        UsageError: the text is not alphanumeric. The hint suggests `list_command`.
    """
    normalised = text.strip().lower()
    if not normalised.isalnum():
        raise UsageError(
            _("{text!r} is not a valid id.", text=text),
            _("To list the ids, run: {list_command}", list_command=list_command),
        )
    return normalised


_JOINERS: Final = "\N{ZERO WIDTH NON-JOINER}\N{ZERO WIDTH JOINER}"
_JOINABLE_CATEGORIES: Final = frozenset({"Lo", "Mn", "Mc", "So", "Sk"})
"""Unicode categories that zero-width joiners shape: caseless letters, their marks, and emoji."""


_BLANKS: Final = "\u00a0\u2007\u2009\u202f\u3000"
"""Non-ASCII spaces, as typed on French and Japanese keyboards, which `clean` turns into " "."""


def clean(text: str) -> str:
    """Sanitise untrusted text so that it cannot control the terminal or spoof a name.

    Non-printable characters become U+FFFD, except that the spaces in `_BLANKS` become ordinary
    spaces. Zero-width joiners and non-joiners are kept where they affect rendering, as in Persian,
    in Hindi and between two emoji.
    """
    if text.isprintable():  # fast path: a full export cleans millions of strings
        return text
    return "".join(
        char
        if char.isprintable() or (char in _JOINERS and _is_shaped(text[index - 1 : index + 2]))
        else " "
        if char in _BLANKS
        else "\N{REPLACEMENT CHARACTER}"
        for index, char in enumerate(text)
    )


def _is_shaped(context: str) -> bool:
    """Return whether the joiner in the middle of three characters affects their rendering."""
    import unicodedata

    return (
        len(context) == 3
        and {unicodedata.category(char) for char in context[::2]} <= _JOINABLE_CATEGORIES
    )
