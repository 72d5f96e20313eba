"""The root `passby` command group, which loads and runs a command and reports its errors.

A command's module is imported when the command is called. `passby status` must start quickly, so
nothing here may import the network, numpy or the database (see tests/test_project_layout.py).
"""

from __future__ import annotations

import json
import os
import re
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

import click

from passby.node.cli.command_lookup import (
    command_at,
    direct_command,
    load_command,
    reject_unknown_subcommand,
    subcommands,
    top_level_names,
)
from passby.node.cli.command_suggestions import MEANT, OPTIONS, better_hint, no_command, words_end
from passby.node.cli.command_table import COMMANDS, DAILY, FURTHER, UNLISTED
from passby.node.cli.command_tree import SECTIONS, documented, internal_path
from passby.node.cli.completion import VARIABLE
from passby.node.cli.framework import SUBCOMMANDS, LocalisedCommand, Session, clean, home_option
from passby.node.cli.sentence_routing import (
    is_sentence,
    line_of,
    line_to_run,
    unquoted,
)
from passby.node.cli.unknown_subcommand import is_fallback
from passby.node.home.data_directory import default_path
from passby.node.i18n.catalogue import catalogue, system_language
from passby.node.parsing._time_zones import account as _account_zone
from passby.node.parsing.region import Region
from passby.protocol.errors import ChangedError, Exit, LocalError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import use_catalogue, use_formats
from passby.protocol.os_errors import os_reason

__all__ = [
    "COMMANDS",
    "DAILY",
    "FURTHER",
    "MEANT",
    "UNLISTED",
    "Commands",
    "complain",
    "line_of",
    "passby",
    "run",
]


SHELL_WORDS: Final = frozenset({"passby", "chmod", "sudo", "kill", "pip"})
"""First words that mark a hint as a shell command, which must not be capitalised."""
INTERRUPTED: Final = 130
"""Exit code after Ctrl-C or a declined prompt: 128 + SIGINT, as in shells."""


class Commands(LocalisedCommand, click.Group):
    """The root command group, which imports a command's module only when it is needed."""

    def list_commands(self, ctx: click.Context) -> list[str]:
        """Return the internal names of the commands, without the sentence shortcuts."""
        del ctx
        return list(COMMANDS)

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        """Import and return the command `cmd_name`, or None if there is no such command."""
        del ctx
        return load_command(cmd_name)

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        """Resolve the arguments to a command by its path, by an alias or as a free-form sentence.

        If a sentence asks for several actions, all but the last are run here.
        """
        ctx.meta[SUBCOMMANDS] = subcommands
        args, home = unquoted(args), _home_of(ctx, args)
        if args[0] == "help" and (topic := args[1 : words_end(args)]) and command_at(topic):
            args = [*args[1:], "--help"]
        elif args[0].casefold() == "help" and is_sentence(args):
            return super().resolve_command(ctx, _help_line(args, home))
        if args[0].startswith("_"):  # an internal name
            raise no_command(args[0])
        if direct := direct_command(args):
            return direct
        args = internal_path(args)
        path = home.expanduser() if home else default_path()
        region = Region.in_home(path)
        ctx.with_resource(_account_zone.selected(path))
        ctx.with_resource(use_formats(region.neutral() if "--json" in args else region))
        if is_sentence(args):
            from passby.node.cli.sentence_actions import first_reading, last_line

            session = Session(home, as_json="--json" in args)
            commands = {*COMMANDS, *UNLISTED}
            reject_unknown_subcommand(
                args, lambda: first_reading(session, args, commands, line_to_run)
            )
            args = last_line(session, args, commands, line_to_run)
        elif args[0] != "read":  # `read` takes its sentence unparsed
            args = line_to_run(args, home)
        if args[0] == "help":
            click.echo(ctx.get_help())
            ctx.exit()
        return super().resolve_command(ctx, args)

    def format_options(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Write the command list before the options in `passby --help`."""
        self.format_commands(ctx, formatter)
        click.Command.format_options(self, ctx, formatter)

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Write the top-level commands with their summaries, by section."""
        del ctx
        available = top_level_names()
        column = max(map(len, available))
        for heading, summaries in SECTIONS.items():
            rows = [
                (f"{name:<{column}}", _(summary))
                for name, summary in summaries.items()
                if name in available
            ]
            with formatter.section(heading):
                formatter.write_dl(rows)


def _help_line(args: list[str], home: Path | None) -> list[str]:
    """Return the command line that shows the help for a topic which is not a command's name.

    Raises:
        UsageError: the topic does not describe a command.
    """
    with suppress(LocalError):
        line = line_to_run(args, home)
        if not is_fallback(line) and line[0] != "help":
            return line
    topic = " ".join(args[1 : words_end(args)])
    raise UsageError(_("Unknown help topic {topic!r}.", topic=topic), no_command(args[1]).hint)


def _internal_line(args: list[str]) -> list[str]:
    """Apply `internal_path` to a whole command line, which may start with `--home DIR`."""
    start = 2 if args[:1] == ["--home"] else 1 if args and args[0].startswith("--home=") else 0
    return [*args[:start], *internal_path(args[start:])]


def _home_of(ctx: click.Context, args: list[str]) -> Path | None:
    """Return the path given with `--home` before or after the command name, or None."""
    home_args = args[args.index("--home") + 1 :][:1] if "--home" in args else []
    return Path(home_args[0]) if home_args else ctx.params.get("home_path")


def _show_version(ctx: click.Context, _option: click.Parameter, is_set: object) -> None:
    if is_set and not ctx.resilient_parsing:
        from passby.node.version import own_version

        click.echo(f"passby {own_version()}")
        ctx.exit()


@click.group(
    cls=Commands,
    context_settings={"help_option_names": ["-h", "--help"], "max_content_width": 96},
    epilog="For a command's options and examples, run: passby help COMMAND",
)
@home_option
@click.option(
    "--version",
    is_flag=True,
    is_eager=True,
    expose_value=False,
    callback=_show_version,
    help="Show the version and exit.",
)
@click.pass_context
def passby(ctx: click.Context, home_path: Path | None) -> None:
    """Buy, sell, lend and give away locally, with no middleman."""
    ctx.obj = home_path


def run(args: list[str]) -> int:
    """Run the command line `args` and return its exit code, reporting any error on stderr.

    If the `PASSBY_DEBUG` environment variable is set, a `LocalError` or an unexpected exception
    propagates instead.
    """
    as_json = "--json" in (args[: args.index("--")] if "--" in args else args)
    # JSON output is always English, so that programs can match messages and users can search for
    # them.
    with use_catalogue(None if as_json else catalogue(_language(args))):
        if request := os.environ.get(VARIABLE):
            from passby.node.cli.completion_requests import complete

            return complete(passby, request)
        return _run(args, as_json=as_json)


def _language(args: list[str]) -> str:
    """Return the selected data directory's `language` setting, or else the system language."""
    home_args = args[args.index("--home") + 1 :][:1] if "--home" in args else []
    path = Path(home_args[0]).expanduser() if home_args else default_path()
    try:
        language_match = re.search(
            r'(?m)^language *= *"([^"]+)"', (path / "config.toml").read_text("utf-8")
        )
    except (OSError, UnicodeDecodeError):
        language_match = None
    return language_match[1] if language_match else system_language()


def _run(args: list[str], *, as_json: bool) -> int:
    debug = bool(os.environ.get("PASSBY_DEBUG"))
    try:
        code = passby.main(args=args, prog_name="passby", standalone_mode=False)
    except LocalError as error:
        if debug:
            raise
        return complain(error if as_json else _with_suggestion(error, args), as_json=as_json)
    except click.exceptions.NoArgsIsHelpError as error:
        click.echo(error.format_message())
        return Exit.USAGE
    except click.ClickException as error:
        usage_error = _usage_error(error, args)
        return complain(
            usage_error if as_json else _with_suggestion(usage_error, args), as_json=as_json
        )
    except click.Abort:
        # The terminal has echoed ^C, so move the shell prompt to a new line.
        with suppress(OSError):
            click.echo(err=True)
        return INTERRUPTED
    except Exception as error:
        if debug:
            raise
        return complain(unexpected(error), as_json=as_json)
    return code if isinstance(code, int) else 0


def _with_suggestion(error: LocalError, args: list[str]) -> LocalError:
    """Return a "Did you mean" error if `args` clearly mean another command, or else `error`."""
    command, args = None, _internal_line(args)
    with suppress(LocalError, IndexError):
        command = line_of(args)[0]
    return better_hint(error, args, command)


def complain(error: LocalError, *, as_json: bool) -> int:
    """Print an error's message and hint to stderr, as text or JSON, and return its exit code."""
    with suppress(OSError):  # the exit code must survive a closed terminal or pipe
        _print_error(error, as_json=as_json)
    return error.exit_code


def _print_error(error: LocalError, *, as_json: bool) -> None:
    message, hint = _as_sentence(_(error.message)), _as_sentence(_(error.hint), hint=True)
    if as_json:
        record: dict[str, Any] = {
            "message": message,
            "hint": hint,
            "exit_code": int(error.exit_code),
        }
        if isinstance(error, ChangedError):
            record["now"] = error.now
        click.echo(json.dumps({"error": record}), err=True)
        return
    # The click context, which applies NO_COLOR to all other output, is closed by now.
    prefix = "passby: " if os.environ.get("NO_COLOR") else click.style("passby: ", fg="red")
    click.echo(prefix + clean(message), err=True)
    if hint:
        for line in hint.splitlines():
            click.echo(f"  {clean(line)}", err=True)


def _as_sentence(text: str, *, hint: bool = False) -> str:
    """Capitalise a message and end it with a full stop.

    A hint gets no full stop, and is not capitalised if it starts with a shell command.
    """
    first = text.split(" ", 1)[0]
    if first.isalpha() and not (hint and first in SHELL_WORDS):
        text = text[0].upper() + text[1:]
    # A hint may end in a command, and a full stop would be copied with it.
    return text if hint or not text or text[-1] in ".!?:)" else f"{text}."


def _usage_error(error: click.ClickException, args: list[str]) -> LocalError:
    """Convert a click exception into a `LocalError` with a clearer message and a usage hint."""
    name = next((word for word in _internal_line(args) if word in COMMANDS), None)
    command = f"passby {documented(name)}" if name else "passby"
    if isinstance(error, click.UsageError) and error.ctx is not None:
        command = error.ctx.command_path
    code = Exit.USAGE if error.exit_code == Exit.USAGE else Exit.FAILED
    if name == "audit":
        code = Exit.AUDIT_USAGE
    message, hint = (
        error.format_message(),
        _("For usage, run: {command} --help", command=command),
    )
    if isinstance(error, click.MissingParameter) and error.ctx is not None:
        examples = getattr(error.ctx.command, "examples", ())
        if examples and isinstance(error.param, click.Argument):
            message = _("This command needs an argument.")
            hint = _("Example: {examples}", examples=examples[0])
    if isinstance(error, click.BadOptionUsage) and "requires" in message:
        message = _("Option {option_name} needs a value.", option_name=error.option_name)
        typed_command = passby.get_command(click.Context(passby), name) if name else None
        examples = getattr(typed_command, "examples", ())
        if example := next(
            (candidate for candidate in examples if f"{error.option_name} " in candidate), None
        ):
            hint = _("Example: {examples}", examples=example)
    if isinstance(error, click.NoSuchOption):
        message = _("Unknown option {option_name}.", option_name=error.option_name)
        if suggestion := _suggested_option(error):
            hint = _("Did you mean {meant}? {hint}", meant=suggestion, hint=hint)
    if "unexpected extra argument" in message:
        message = " (".join(map(_, message.split(" (", 1)))
        hint = _('Put quotes around values that contain spaces: "two words". {hint}', hint=hint)
    # Replace click's jargon for a bounded integer.
    return LocalError(message.replace("a valid integer range", "a whole number"), hint, code)


def _suggested_option(error: click.NoSuchOption) -> str | None:
    """Return the command's option that an unknown option probably stands for, or None."""
    import difflib

    assert error.ctx is not None
    flags = [
        flag
        for parameter in error.ctx.command.get_params(error.ctx)
        if isinstance(parameter, click.Option) and not parameter.hidden
        for flag in parameter.opts
    ]
    suggestion = OPTIONS.get(error.option_name, "")
    if suggestion.split(" ")[0] in flags:
        return suggestion
    return next(iter(difflib.get_close_matches(error.option_name, flags, n=1)), None)


# Reporting unexpected exceptions.


def unexpected(error: Exception) -> LocalError:
    """Wrap an unexpected exception in a `LocalError`, as either a system error or a passby bug."""
    if isinstance(error, OSError) and error.strerror:
        reason = f"{error.filename}: {os_reason(error)}" if error.filename else os_reason(error)
        return LocalError(_("Operating system error: {what}.", what=reason), "", Exit.IO)
    return LocalError(
        _("This is a bug in passby: {name}: {error}", name=type(error).__name__, error=error),
        "Please report it. To see a traceback, run the command again with PASSBY_DEBUG=1.",
    )
