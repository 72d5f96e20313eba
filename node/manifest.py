"""Feature manifests: how an optional feature declares what it adds to a node.

A feature is a package under `passby.node.features` with a `manifest` module that defines
`FEATURE = Manifest(...)`. The core never imports a feature by name. It reads `manifests()` and
calls the loaders that it needs.

Every CLI command imports every manifest, so a manifest must import nothing slow. It refers to the
feature's code through loaders: functions that import on demand and whose return types mypy checks.
See docs/guides/extending.md for a complete example.
"""

from __future__ import annotations

from functools import cache
from importlib import import_module
from typing import TYPE_CHECKING, Any, Literal, NamedTuple, Protocol

if TYPE_CHECKING:
    from collections.abc import AsyncIterable, Awaitable, Callable, Mapping, Sequence
    from pathlib import Path

    import click
    from jinja2 import Environment
    from starlette.requests import Request
    from starlette.responses import Response

    from passby.node.api.service import Service
    from passby.node.cli.framework import Session
    from passby.node.feature import NodeFeature
    from passby.node.home.backup import Backup
    from passby.node.home.browser_sessions import BrowserSession
    from passby.node.home.config import Config
    from passby.node.home.data_directory import Home
    from passby.node.web.request_context import Path as PageRoute

HelpSection = Literal[
    "Your node",
    "Neighbours",
    "Devices, backup",
    "Things and wishes",
    "Words and money",
    "Trades",
    "Trust and ledger",
    "This program",
]
"""The topics of commands. `cli/command_tree.py` maps each to a group, such as `passby node`."""

Slot = Literal[
    "empty-market",
    "find",
    "home",
    "home_end",
    "home_links",
    "home_top",
    "home_ways",
    "invite",
    "invite-ways",
    "look",
    "look-on-the-way",
    "look_alone",
    "map",
    "near",
    "near-end",
    "node",
    "offer",
    "offer-actions",
    "offer-check",
    "offer-end",
    "offer-name",
    "offer-price",
    "offer-warnings",
    "own-offer",
    "own-steps",
    "page-end",
    "phone",
    "photo",
    "routes",
    "saved-times",
    "service-worker",
    "settings",
    "soon",
    "thing-care",
    "thing-left",
    "thing-life",
    "thing-told",
    "things",
    "things-below-offers",
    "things-brought",
    "things-garage",
    "things-home",
    "things-offers",
    "trade",
    "trade-end",
    "wanted",
]
"""The places in web pages where a feature can add content."""

CommandHook = Literal[
    "asking",
    "everything",
    "invite",
    "matches",
    "next_departure",
    "offering",
    "pause",
    "resume",
    "saved_routes",
    "searches",
    "setting_warnings",
    "totals",
]
"""The points at which a feature can add to the work or output of another command."""


class CommandRef(NamedTuple):
    """A top-level CLI command, imported only when it is run.

    Attributes:
        name: what the user types. The module must define it as `NAME_command`.
        section: selects the group whose help lists it. None leaves it out of the help.
        after: the command that it follows in its section. By default it comes first.
        module: the module that defines it, relative to the feature's package.
    """

    name: str
    section: HelpSection | None
    after: str | None = None
    module: str = "commands"


class Access(NamedTuple):
    """The pages, forms, events and API methods that a restricted browser session may use.

    Everything else is denied.

    Attributes:
        pages: path patterns that it may GET.
        forms: path patterns that it may POST to.
        events: the kinds of live update that it receives.
        api_methods: API methods that its pages may call. A method of a feature is written as
            `ClassName.method`, and one of the core as `service_attribute.method`.
    """

    pages: tuple[str, ...] = ()
    forms: tuple[str, ...] = ()
    events: tuple[str, ...] = ()
    api_methods: tuple[str, ...] = ()


class PublicPages(Protocol):
    """Pages that anyone who can reach the web server may open without signing in."""

    def paths(
        self, holder: Callable[[Request], BrowserSession | None], /
    ) -> Mapping[str, Callable[[Request], Awaitable[Response]]]:
        """Return the handler of each public URL path.

        `holder` looks up an HTTP request's browser session, if it has one.
        """


class WebUi(NamedTuple):
    """A feature's additions to the web app.

    Attributes:
        paths: its pages and form handlers, as (HTTP method, path pattern, handler).
        slots: its content for other pages. Each function receives the `RequestContext` and the
            keyword arguments that the page passes to `render_slot` or `collect_slot`.
        public_pages: the factory for its pages that need no session.
        barcode_reader: returns the text of the barcode in a photo uploaded with a form.
        token_endpoints: returns, by path, its POST handlers for apps that are not browsers. They
            get no session, host or origin check, so each must verify a token of its own.
    """

    paths: Sequence[PageRoute] = ()
    slots: Mapping[Slot, Callable[..., Awaitable[Any]]] | None = None
    public_pages: Callable[[Service, Environment], PublicPages] | None = None
    barcode_reader: Callable[[Service, AsyncIterable[bytes]], Awaitable[str]] | None = None
    token_endpoints: (
        Callable[[Service], Mapping[str, Callable[[Request], Awaitable[Response]]]] | None
    ) = None


class CompanionProcess(Protocol):
    """A child process of the daemon that stays up while the node restarts with new settings."""

    name: str
    """Identifies the process in the log."""

    async def run(self, config: Config, addresses: Sequence[str]) -> None:
        """Keep the process running until cancelled. Called again after each node restart."""

    def end(self) -> None:
        """Stop the process and wait for it. Called when the daemon exits."""


class Manifest(NamedTuple):
    """Everything that one feature adds to a node. Only `package` is required.

    Attributes:
        package: the feature's package. Pass `__package__`.
        requires: the folder names of the features that it imports. If one of them is not enabled,
            this feature is disabled too.
        services: loads its `NodeFeature` classes, which hold its state and API routes.
        commands: its top-level CLI commands.
        thing_subcommands: loads the commands that it adds to `passby item`.
        trade_subcommands: loads the commands that it adds to `passby trade`.
        command_hooks: loads its additions to other commands.
        phrases: a file in the package that maps sentences to command lines, in the format of
            `passby.node.nlu.phrase_matcher`.
        web: loads its pages.
        templates: a folder in the package with Jinja templates. Names must be unique across
            features.
        static: a folder in the package whose files are served under `/static/`.
        look_access: what read-only ("look") browser sessions may use. "door" sessions may too.
        door_access: what "door" sessions, which can complete a handover, may use in addition.
        backup_files: its plain files that backups must include. Collections need no entry.
        on_restore: adjusts a backup before a data directory is created from it.
        companion_process: creates a process that the daemon runs beside the node.
        parse_rule: parses (sentence, currency) as an automation rule, or raises `UsageError`.
        export_all: writes all of the user's data to a path, or to a default path if given None.
    """

    package: str
    requires: tuple[str, ...] = ()
    services: Callable[[], Sequence[type[NodeFeature]]] | None = None
    commands: tuple[CommandRef, ...] = ()
    thing_subcommands: Callable[[], Sequence[click.Command]] | None = None
    trade_subcommands: Callable[[], Sequence[click.Command]] | None = None
    command_hooks: Callable[[], Mapping[CommandHook, Callable[..., Any]]] | None = None
    phrases: str | None = None
    web: Callable[[], WebUi] | None = None
    templates: str | None = None
    static: str | None = None
    look_access: Access = Access()
    door_access: Access = Access()
    backup_files: tuple[str, ...] = ()
    on_restore: Callable[[Backup], Backup] | None = None
    companion_process: Callable[[Home], CompanionProcess] | None = None
    parse_rule: Callable[[str, str], object] | None = None
    export_all: Callable[[Session, Path | None], None] | None = None

    def path(self, name: str) -> str:
        """Return the filesystem path of a file or folder in the feature's package."""
        return f"{import_module(self.package).__path__[0]}/{name}"


@cache
def manifests() -> tuple[Manifest, ...]:
    """Return the manifests of the enabled features in their listed order, then that of the lab.

    A feature is left out if a feature that it `requires` is not enabled. The lab
    (`passby.node.lab`) provides the demo, simulator and benchmark commands.
    """
    enabled = {
        name: _load(f"passby.node.features.{name}")
        for name in import_module("passby.node.features").ENABLED
    }
    while unmet := [name for name in enabled if not enabled.keys() >= set(enabled[name].requires)]:
        for name in unmet:
            del enabled[name]
    return (*enabled.values(), _load("passby.node.lab"))


def _load(package: str) -> Manifest:
    manifest: Manifest = import_module(f"{package}.manifest").FEATURE
    return manifest


@cache
def web_uis() -> tuple[WebUi, ...]:
    """Import and return the web pages of all enabled features."""
    return tuple(manifest.web() for manifest in manifests() if manifest.web)


def apply_restore_hooks(backup: Backup) -> Backup:
    """Return a backup as adjusted by the `on_restore` hook of each enabled feature."""
    for manifest in manifests():
        if manifest.on_restore:
            backup = manifest.on_restore(backup)
    return backup
