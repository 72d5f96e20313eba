"""Parses, validates and edits config.toml, preserving the user's comments.

A node ignores unknown keys, because another version may have written them. Since a mistyped key
would silently have no effect, each unknown key is logged together with the closest known one.
Strict parsing rejects unknown keys. A setting may be given by its documented name or by the name of
its field in `Config`; see `_setting_names`.
"""

from __future__ import annotations

import functools
import re
import tomllib
import unicodedata
from collections.abc import Mapping
from typing import TYPE_CHECKING, Annotated, Any, Final

import msgspec
from msgspec import Meta

from passby.geo.limits import DEFAULT_RADIUS_M
from passby.node.home import _setting_names
from passby.protocol.errors import ConfigError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.price import is_iban
from passby.protocol.utf8_conversion import in_utf_8

if TYPE_CHECKING:
    from collections.abc import Iterable
    from pathlib import Path

PORT: Final = 4411
"""Default TCP port on which a node listens for peers."""

PAGE: Final = "127.0.0.1:4480"
"""Default listening address of the web UI."""

BOOTSTRAP_MAX: Final = 64
"""Maximum number of bootstrap peers. Each is dialled at startup and retried until it connects."""

TILE_SERVER: Final = "https://tile.openstreetmap.org/{z}/{x}/{y}.png"
TILE_ATTRIBUTION: Final = "© OpenStreetMap contributors"
_TILE_URL: Final = (
    r"^https?://[a-z0-9.-]+(:[0-9]{1,5})?/(?=.*\{z\})(?=.*\{x\})(?=.*\{y\})"
    r"([!$-z|~]|\{[zxy]\})+\Z"
)
"""Matches a URL with the placeholders {z}, {x} and {y}, which may not be part of the host."""

_BASE_CELLS: Final = 122
_PENTAGONS: Final = frozenset({4, 14, 24, 38, 49, 58, 63, 72, 83, 97, 107, 117})
"""The numbers of the twelve H3 base cells that are pentagons."""

# Patterns end in \Z because `$` also matches before a trailing newline (see "Regular Expression
# Syntax" in the documentation of Python's `re`).
DialAddress = Annotated[
    str, Meta(max_length=512, pattern=r"^(/[a-z0-9]+/[^/,\s]+(/[^/,\s]+)+|passby://join/[\w-]+)\Z")
]
_ServerAddress = Annotated[
    str, Meta(max_length=512, pattern=r"^(/dnsaddr/[^/,\s]+|/[a-z0-9]+/[^/,\s]+(/[^/,\s]+)+)\Z")
]
ListenAddress = Annotated[
    str, Meta(max_length=512, pattern=r"^/ip[46]/[0-9A-Fa-f.:]+/tcp/[0-9]{1,5}(/[^/,\s]+)*\Z")
]
_PublicAddress = Annotated[
    str, Meta(max_length=300, pattern=r"^(?!.*/p2p)/(ip[46]|dns[46]?)/[^/,\s]+(/[^/,\s]+)+\Z")
]
_Subnet = Annotated[str, Meta(pattern=r"^[0-9A-Fa-f.:]{2,45}(/[0-9]{1,3})?\Z")]
PushService = Annotated[str, Meta(max_length=200, pattern=r"^https?://[a-z0-9.-]+(:[0-9]{1,5})?\Z")]
_TOPIC: Final = r"^https?://[a-z0-9.-]+(:[0-9]{1,5})?/[\w-]{1,64}\Z"
_NTFY_AUTH: Final = r"^([!-9;-~]+|[^:\x00-\x1f\x7f]*:[^\x00-\x1f\x7f]+)\Z"
"""Matches an access token, or USER:PASSWORD."""
_HTTPS: Final = r"^https://[a-z0-9.-]+(:\d{1,5})?\Z"
_DOMAIN: Final = r"^([a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?\.)+[a-z][a-z0-9-]{0,61}[a-z0-9]\Z"
_EMAIL: Final = r"^[\w.+'-]+@[\w-]+(\.[\w-]+)+\Z"
_SMTP_SERVER: Final = (
    r"^smtps?://([A-Za-z0-9._+%@=-]+@)?[A-Za-z0-9-]{1,63}(\.[A-Za-z0-9-]{1,63})*(:[0-9]{1,5})?\Z"
)
"""Matches a URL with an optional user name, but without a password."""
_TIME_ZONE: Final = r"^[A-Za-z0-9_+-]+(/[A-Za-z0-9_+-]+){0,2}\Z"
_AcmeDirectory = Annotated[str, Meta(max_length=500, pattern=r"^https://[\w.:\[\]-]+(/[!-~]*)?\Z")]
_INVITATION_PAGE: Final = re.compile(r"^https?://[^#\s]+#(?=passby://join/)")
"""Matches the web address in front of an invite, which is left out of the settings."""
LETS_ENCRYPT: Final = "https://acme-v02.api.letsencrypt.org/directory"
"""The ACME directory of the default certificate authority."""


def everywhere(port: int) -> tuple[str, str]:
    """Return the IPv4 and IPv6 multiaddrs for listening on TCP `port` on all interfaces."""
    return f"/ip4/0.0.0.0/tcp/{port}", f"/ip6/::/tcp/{port}"


class Config(msgspec.Struct, frozen=True, kw_only=True):
    """The settings in config.toml, with their constraints and defaults."""

    name: Annotated[str, Meta(min_length=1, max_length=120)]
    cell: Annotated[str, Meta(pattern=r"^[0-9a-f]{15}\Z")]
    listen: Annotated[tuple[ListenAddress, ...], Meta(max_length=16)] = everywhere(PORT)
    bootstrap: Annotated[tuple[DialAddress, ...], Meta(max_length=BOOTSTRAP_MAX)] = ()
    public_addresses: Annotated[tuple[_PublicAddress, ...], Meta(max_length=4)] = ()
    trusted_proxies: Annotated[tuple[_Subnet, ...], Meta(max_length=64)] = ()
    mdns: bool = True
    ports: Annotated[str, Meta(pattern=r"^(ask|leave)\Z")] = "ask"
    relay: Annotated[tuple[DialAddress, ...], Meta(max_length=2)] = ()
    relay_for: Annotated[str, Meta(pattern=r"^(circle|anybody|nobody)\Z")] = "circle"
    dht: bool = False
    public_discovery: bool = False
    discovery_servers: Annotated[tuple[_ServerAddress, ...], Meta(max_length=BOOTSTRAP_MAX)] = ()
    seek: bool = True
    tell: bool = True
    witness: bool = True
    radius_m: Annotated[int, Meta(ge=0, le=20_000_000)] = DEFAULT_RADIUS_M
    country: Annotated[str, Meta(pattern=r"^[A-Z]{2}\Z")] | None = None
    time_zone: Annotated[str, Meta(max_length=64, pattern=_TIME_ZONE)] | None = None
    currency: Annotated[str, Meta(pattern=r"^[A-Z]{3}\Z")] = "EUR"
    measure: Annotated[str, Meta(pattern=r"^(us|imperial)\Z")] | None = None
    crowd: Annotated[int, Meta(ge=1, le=100)] = 1
    wide: bool = False
    trip_hours: Annotated[int, Meta(ge=0, le=10_000)] = 0
    language: Annotated[str, Meta(pattern=r"^[a-z]{2,3}(-[A-Za-z0-9]{2,8})*\Z")] = "en"
    page_language: Annotated[str, Meta(pattern=r"^(browser|home)\Z")] = "browser"
    theme: Annotated[str, Meta(pattern=r"^(device|light|dark)\Z")] = "device"
    retention_days: Annotated[int, Meta(ge=0, le=36_500)] = 365
    place: Annotated[str, Meta(min_length=1, max_length=500)] | None = None
    pay_to: Annotated[str, Meta(pattern=r"^[A-Z]{2}[0-9]{2}[A-Z0-9 ]{10,40}\Z")] | None = None
    stock_folder: Annotated[str, Meta(min_length=1, max_length=500)] | None = None
    notify: Annotated[str, Meta(pattern=r"^(auto|on|off)\Z")] = "auto"
    notify_command: Annotated[str, Meta(min_length=1, max_length=1000)] | None = None
    notify_quiet: (
        Annotated[str, Meta(pattern=r"^([01]\d|2[0-3]):[0-5]\d-([01]\d|2[0-3]):[0-5]\d\Z")] | None
    ) = None
    hints: bool = True
    fits_alerts: bool = True
    pool: bool = True
    food_facts: bool = False
    map_tiles: bool = False
    tile_server: Annotated[str, Meta(max_length=500, pattern=_TILE_URL)] = TILE_SERVER
    tile_attribution: Annotated[str, Meta(min_length=1, max_length=200)] = TILE_ATTRIBUTION
    tile_contact: Annotated[str, Meta(pattern=r"^[!-'*-~]{1,200}\Z")] | None = None
    page: Annotated[
        str, Meta(pattern=r"^(off|(\d{1,3}(\.\d{1,3}){3}|localhost|\[[0-9a-f:]+\]):\d{1,5})\Z")
    ] = PAGE
    page_home: Annotated[str, Meta(pattern=r"^(off|\d{1,3}(\.\d{1,3}){3}:\d{1,5})\Z")] = "off"
    guests: Annotated[str, Meta(pattern=r"^(off|(\d{1,3}(\.\d{1,3}){3}):\d{1,5})\Z")] = "off"
    guests_link: Annotated[str, Meta(max_length=200, pattern=_HTTPS)] | None = None
    guests_open: bool = False
    guests_board: bool = False
    guests_domain: Annotated[str, Meta(max_length=190, pattern=_DOMAIN)] | None = None
    acme_directory: _AcmeDirectory = LETS_ENCRYPT
    acme_ca_file: Annotated[str, Meta(min_length=1, max_length=500)] | None = None
    acme_email: Annotated[str, Meta(max_length=254, pattern=_EMAIL)] | None = None
    acme_agreed: _AcmeDirectory | None = None
    page_link: Annotated[str, Meta(max_length=200, pattern=_HTTPS)] | None = None
    certificate: Annotated[str, Meta(min_length=1, max_length=500)] | None = None
    certificate_key: Annotated[str, Meta(min_length=1, max_length=500)] | None = None
    push_services: Annotated[tuple[PushService, ...], Meta(max_length=16)] = ()
    ntfy: (
        Annotated[str, Meta(max_length=500, pattern=r"^https?://[^/\s@?#]+/[\w-]{1,64}\Z")] | None
    ) = None
    ntfy_auth: Annotated[str, Meta(max_length=500, pattern=_NTFY_AUTH)] | None = None
    ntfy_details: bool = True
    smtp_server: Annotated[str, Meta(max_length=500, pattern=_SMTP_SERVER)] | None = None
    smtp_from: Annotated[str, Meta(max_length=254, pattern=_EMAIL)] | None = None
    smtp_password: Annotated[str, Meta(max_length=500, pattern=r"^[^\x00-\x1f]+\Z")] | None = None
    smtp_ca_file: Annotated[str, Meta(max_length=500, pattern=r"^/[^\x00]+\Z")] | None = None
    offers_max: Annotated[int, Meta(ge=0, le=1_000_000)] = 0
    metrics: Annotated[str, Meta(pattern=r"^(off|\d{1,3}(\.\d{1,3}){3}:\d{1,5})\Z")] = "off"
    log_level: Annotated[str, Meta(pattern=r"^(debug|info|warning|error)\Z")] = "info"


with open(f"{__file__.removesuffix('.py')}.txt", encoding="utf-8") as _file:  # noqa: PTH123 - faster than pathlib
    _SETTINGS: Final = [line.rstrip().split(" | ") for line in _file]
KEYS: Final = {key: meaning for key, meaning, _ in _SETTINGS}
"""The description of each setting, by key."""
AT_ONCE: Final = frozenset(
    {
        *("language", "page_language", "theme", "place", "pay_to", "page_home", "hints", "pool"),
        *("notify", "notify_command", "notify_quiet", "fits_alerts", "public_addresses"),
        *("map_tiles", "tile_server", "tile_attribution", "tile_contact", "stock_folder"),
        *("public_discovery", "discovery_servers", "ntfy", "ntfy_auth", "ntfy_details"),
        *("smtp_server", "smtp_from", "smtp_password", "smtp_ca_file"),
        "time_zone",
    }
)
"""The settings that a running node applies without a restart."""
_CREDENTIALS: Final = frozenset({"ntfy_auth", "smtp_password"})
"""The settings whose values are never displayed."""
_NEVER_QUOTED: Final = _CREDENTIALS | {"ntfy", "smtp_server"}
"""The settings whose invalid values are left out of error messages. A URL may hold a password."""
_MASK: Final = "********"


def shown_value(config: Config, key: str) -> object:
    """Return the value of a setting for display, with a mask in place of a password or token."""
    value = getattr(config, key)
    return _MASK if value and key in _CREDENTIALS else value


def _allowed_values(key: str) -> str:
    """Return a translated description of the values that the setting `key` accepts."""
    return next(_(allowed) for name, __, allowed in _SETTINGS if name == key)


def load(path: Path, *, strict: bool = False) -> Config:
    """Read and validate a settings file. Unless `strict`, unknown keys are logged and ignored.

    Raises:
        ConfigError: the file is unreadable, is not TOML, or has an invalid value. With `strict`,
            also for an unknown key.
    """
    return parse(read_settings(path), str(path), strict=strict)


def read_settings(path: Path) -> str:
    """Return the text of a settings file with LF line endings. Accepts UTF-8 and UTF-16."""
    try:
        data = in_utf_8(path.read_bytes())
    except OSError as error:
        raise ConfigError(
            _("{path} cannot be read: {error}.", path=path, error=error),
            "Fix the file, or restore it from a backup.",
        ) from error
    try:
        return data.decode().replace("\r\n", "\n")
    except UnicodeDecodeError as error:
        line = data.count(b"\n", 0, error.start) + 1
        raise ConfigError(
            _("{path} contains invalid UTF-8 on line {line}.", path=path, line=line),
            'Save the file with UTF-8 encoding. Most editors offer this under "Save As".',
        ) from None


def parse(text: str, where: str = "config.toml", *, strict: bool = True) -> Config:
    """Parse and validate settings in TOML. `where` names the source in error messages.

    Raises:
        ConfigError: `text` is not TOML, or has an invalid value. With `strict`, also for an unknown
            key.
    """
    try:
        settings = _parse_toml(text)
    except (ValueError, RecursionError) as error:  # huge integers, deep nesting
        raise ConfigError(
            _("{where} is not valid TOML: {error}.", where=where, error=error),
            _("Correct that line in {where}.", where=where),
        ) from None
    fields = _by_field(settings, where)
    for key in sorted(fields.keys() - KEYS.keys()):
        message = _("{where}: unknown setting {key!r}.", where=where, key=key)
        if strict:
            raise ConfigError(message, nearest(key))
        pass_over(_("{said} It will be ignored.", said=message), _suggest_key(key))
        del fields[key]
    return _convert(fields, where)


@functools.lru_cache(maxsize=64)
def _parse_toml(text: str) -> Mapping[str, Any]:
    """Cached, because every node of a process reads its settings every few seconds."""
    return tomllib.loads(text)


def _by_field(settings: Mapping[str, Any], where: str) -> dict[str, Any]:
    """Translate documented names and values. Raises `ConfigError` if a setting has both names."""
    fields = {}
    for name, value in settings.items():
        field = _setting_names.field_of(name)
        if field in fields:
            raise ConfigError(
                _(
                    "{where}: {name} and {alias} are the same setting.",
                    where=where,
                    name=_setting_names.name_of(field),
                    alias=field,
                ),
                _("Remove one of the two lines."),
            )
        fields[field] = _setting_names.field_value(field, value)
    return fields


@functools.cache
def pass_over(said: str, hint: str) -> None:
    """Log a warning about ignored settings once per process, however often the file is read."""
    import logging

    logging.getLogger(__name__).warning("%s %s", said, hint)


def _convert(fields: dict[str, Any], where: str) -> Config:
    try:
        config = msgspec.convert(fields, Config, strict=True)
    except msgspec.ValidationError as error:
        match = re.search(r"(?:`\$\.|required field `)(\w+)", str(error))
        key = match.group(1) if match else ""
        if key in KEYS and key not in fields:
            raise ConfigError(
                _("{where}: {key} is missing.", where=where, key=key),
                _("Add {key}: {allowed}.", key=key, allowed=_allowed_values(key)),
            ) from None
        detail = f" ({fields[key]!r})." if key in fields else f": {error}."
        name = _setting_names.name_of(key)
        raise ConfigError(
            _("{where}: {value} is invalid", where=where, value=name or _("a value"))
            + ("." if key in _NEVER_QUOTED else detail),
            (
                _("`{key}` must be {allowed}.", key=name, allowed=_allowed_values(key))
                if key in KEYS
                else ""
            ),
        ) from None
    name = unicodedata.normalize("NFC", config.name)
    if not name.strip():
        raise ConfigError(
            _("{where}: the name is empty.", where=where),
            _("`name` must be {name}.", name=_allowed_values("name")),
        )
    if not _is_home_cell(config.cell):
        raise ConfigError(
            _(
                "{where}: cell {cell!r} is not a valid H3 cell at resolution 8.",
                where=where,
                cell=config.cell,
            ),
            "A cell looks like 881969c9b7fffff. `passby init` works it out from your coordinates.",
        )
    if config.pay_to is not None and not is_iban("".join(config.pay_to.split())):
        raise ConfigError(
            _("{where}: the IBAN in pay_to has invalid check digits.", where=where),
            _("Check the IBAN against your bank card and correct it in {where}.", where=where),
        )
    if config.time_zone is not None and not _is_time_zone(config.time_zone):
        raise ConfigError(
            _("{where}: {value} is invalid", where=where, value="time_zone")
            + f" ({config.time_zone!r}).",
            _("`{key}` must be {allowed}.", key="time_zone", allowed=_allowed_values("time_zone")),
        )
    return msgspec.structs.replace(config, name=name)


def _is_time_zone(name: str) -> bool:
    from passby.node.home._time_zones.names import is_known

    return is_known(name)


def _is_home_cell(text: str) -> bool:
    """Return whether `text` is a valid H3 cell ID of resolution 8.

    This is checked by hand because importing H3 takes longer than all the rest of a command's
    argument handling. After the resolution, an ID has 7 bits for the base cell and 3 bits for each
    digit, and is padded with ones. A pentagon has no children in direction 1.
    """
    match = re.fullmatch(r"88([0-9a-f]{8})fffff", text)
    if match is None:
        return False
    base, digits = divmod(int(match[1], 16), 1 << 25)
    directions = f"{digits >> 1:08o}"
    is_missing_child = base in _PENTAGONS and directions.lstrip("0").startswith("1")
    return digits & 1 == 1 and base < _BASE_CELLS and "7" not in directions and not is_missing_child


def nearest(key: str) -> str:
    """Return a hint that suggests the known key closest to `key`, or else lists all keys."""
    names = ", ".join(map(_setting_names.name_of, KEYS))
    return _suggest_key(key) or _("Available settings: {keys}.", keys=names)


def _suggest_key(key: str) -> str:
    """Return "Did you mean ...?" with the known key closest to `key`, or "" if none is close."""
    import difflib

    names = [*map(_setting_names.name_of, KEYS), *KEYS]
    matches = difflib.get_close_matches(key, names, n=1, cutoff=0.65)
    matches += [name for name in names if key and key in name]
    return _("Did you mean {key!r}?", key=_setting_names.name_of(matches[0])) if matches else ""


def render(config: Config) -> str:
    """Return a complete config.toml for `config`, with a description above each key."""
    lines = ["# Settings of this passby node. Validate them with `passby config check`.", ""]
    for key, meaning in KEYS.items():
        lines += [f"# {meaning}", _line(key, getattr(config, key)), ""]
    return "\n".join(lines)


def _line(field: str, value: object, *, as_documented: bool = True) -> str:
    """Return the TOML line of a setting, which is a comment if the value is None."""
    name = field
    if as_documented:
        name, value = _setting_names.name_of(field), _setting_names.documented_value(field, value)
    return f"# {name} =" if value is None else f"{name} = {_toml_value(value)}"


def first_config(fields: dict[str, object]) -> Config:
    """Build the settings of a new node from user input. Raises `UsageError` if it is invalid."""
    check_discovery_servers(fields.get("discovery_servers"))
    if isinstance(entries := fields.get("bootstrap"), list | tuple):
        fields = {**fields, "bootstrap": [_INVITATION_PAGE.sub("", entry) for entry in entries]}
    try:
        config = parse(render_fields(fields), "init")
    except ConfigError as error:
        raise UsageError(error.message.removeprefix("init: "), error.hint) from None
    _check_entries("bootstrap", config.bootstrap)
    return config


def _check_entries(key: str, entries: Iterable[str]) -> None:
    """Raise `UsageError` for a new list entry that is invalid although it matches its pattern."""
    for entry in entries:
        if key == "bootstrap" and entry.startswith("passby://join/c"):
            from passby.protocol.community_link import CommunityLink

            CommunityLink.parse(entry)
        elif key == "trusted_proxies":
            from ipaddress import ip_network

            try:
                ip_network(entry, strict=False)
            except ValueError:
                raise UsageError(
                    _("{typed!r} is not a valid value for `{key}`.", key=key, typed=entry),
                    _("Expected {allowed}.", allowed=_allowed_values(key)),
                ) from None


def render_fields(fields: dict[str, object]) -> str:
    """Return TOML with only the given keys, without validating them or adding defaults."""
    return "".join(f"{key} = {_toml_value(value)}\n" for key, value in fields.items())


def with_value(text: str, key: str, typed: str) -> str:
    """Return the TOML `text` with `key` set to the user's input `typed`.

    Comments are preserved, unless the key's line cannot be edited in place and the whole file has
    to be regenerated. The elements of a list are separated by commas. `none` empties a list or
    removes an optional key.

    Raises:
        UsageError: the key is unknown or the value is invalid.
        ConfigError: `text` itself is invalid.
    """
    key = _setting_names.field_of(key)
    if key not in KEYS:
        raise UsageError(_("Unknown setting {key!r}.", key=key), nearest(key))
    if any("\ud800" <= letter <= "\udfff" for letter in typed):
        # Surrogates stand for undecodable bytes, which TOML cannot represent.
        raise _invalid_value(key, typed)
    if key in _CREDENTIALS and typed == _MASK:
        return text  # a client has sent back the value that it was shown
    if key == "smtp_server":
        return _with_smtp_server(text, typed)
    return _with_ntfy_topic(text, typed) if key == "ntfy" else _with_value(text, key, typed)


def _invalid_value(key: str, typed: str) -> UsageError:
    name = _setting_names.name_of(key)
    return UsageError(
        _("That is not a valid value for `{key}`.", key=name)
        if key in _NEVER_QUOTED
        else _("{typed!r} is not a valid value for `{key}`.", key=name, typed=typed),
        _("Expected {allowed}.", allowed=_allowed_values(key)),
    )


def _with_ntfy_topic(text: str, typed: str) -> str:
    """Set `ntfy`, and move any credentials in the URL to `ntfy_auth`.

    A change of server clears `ntfy_auth`, so that one server never receives another's token.
    """
    from passby.node.home.ntfy_settings import check_topic, server_of, split_credentials

    url, auth = split_credentials(typed)
    edited = _with_value(text, "ntfy", url)
    old, new_url = parse(text, strict=False), parse(edited, strict=False).ntfy
    if new_url is not None:
        check_topic(new_url)
    if auth or (old.ntfy_auth and old.ntfy and server_of(old.ntfy) != server_of(url)):
        return _with_value(edited, "ntfy_auth", auth or "none")
    return edited


def _with_smtp_server(text: str, typed: str) -> str:
    """Set `smtp_server`. A change of host clears the password, which belongs to the old host."""
    from urllib.parse import urlsplit

    edited, old = _with_value(text, "smtp_server", typed), parse(text, strict=False).smtp_server
    if old and urlsplit(old).hostname != urlsplit(typed).hostname:
        return _with_value(edited, "smtp_password", "none")
    return edited


def _with_value(text: str, key: str, typed: str) -> str:
    config = parse(text, strict=False)
    # Banks print an IBAN in groups, some of them with non-breaking spaces.
    value = _parse_value(key, " ".join(typed.upper().split()) if key == "pay_to" else typed)
    if isinstance(value, list):
        _check_entries(key, [entry for entry in value if entry not in getattr(config, key)])
    if key in ("bootstrap", "relay") and isinstance(value, list):
        for address in value:
            if "/p2p/" not in address and not address.startswith("passby://"):
                raise UsageError(
                    _("{address!r} doesn't include a peer ID.", address=address),
                    "The address must end in /p2p/12D3Koo... Run “passby node id” on the other"
                    " machine to see it.",
                )
    if key == "discovery_servers":
        check_discovery_servers(value)
    try:
        stored = _setting_names.field_value(key, value)
        expected = _convert({**_as_dict(config), key: stored}, "config.toml")
    except ConfigError:
        raise _invalid_value(key, typed) from None
    names = f"{key}|{_setting_names.name_of(key)}"
    active = re.search(rf"(?m)^[ \t]*({names})[ \t]*=.*$", text)
    existing = active or re.search(rf"(?m)^[ \t]*#[ \t]*({names})[ \t]*=.*$", text)
    # A line keeps its spelling, so that an older release still reads it after a downgrade.
    is_former = existing is not None and existing[1] != _setting_names.name_of(key)
    line = _line(key, stored, as_documented=not is_former)
    if existing:
        edited = text[: existing.start()] + line + text[existing.end() :]
    else:
        edited = text.rstrip("\n") + f"\n\n{line}\n"
    try:
        if parse(edited, strict=False) == expected:
            return edited
    except ConfigError:
        pass  # the old value spanned several lines, so regenerate the file
    return render(expected)


def check_discovery_servers(value: object) -> None:
    """Raise `UsageError` if `value` is a list with an address that is no usable DHT server."""
    if isinstance(value, list):
        from passby.node.home.discovery_settings import check_server

        for address in value:
            check_server(address)


def _as_dict(config: Config) -> dict[str, Any]:
    plain: dict[str, Any] = msgspec.to_builtins(config)
    return plain


def _parse_value(key: str, typed: str) -> str | int | bool | list[str] | None:
    """Convert user input to the type of the setting `key`, or return it unchanged on failure."""
    defaults = Config.__struct_defaults__
    fields = dict(zip(Config.__struct_fields__[-len(defaults) :], defaults, strict=True))
    match _setting_names.documented_value(key, fields.get(key, "")):
        case bool():
            booleans = {"true": True, "yes": True, "on": True, "false": False, "no": False}
            return {**booleans, "off": False}.get(typed.lower(), typed)
        case int():
            return int(typed) if re.fullmatch(r"[0-9]{1,9}", typed) else typed
        case tuple() if typed.lower() == "none":
            return []
        case tuple():
            # Also accept TOML's list syntax, with brackets and quotes.
            parts = (part.strip(" \"'") for part in typed.strip().strip("[]").split(","))
            return [_INVITATION_PAGE.sub("", part) for part in parts if part]
        case None if typed.lower() in {"none", ""}:
            return None
        case _:
            return typed


def typed_value(value: object) -> str:
    """Format a setting's value as a user would type it, the inverse of `with_value`'s parsing."""
    match value:
        case None:
            return ""
        case bool():
            return "true" if value else "false"
        case tuple():
            return ", ".join(str(part) for part in value)
        case _:
            return str(value)


def _toml_value(value: object) -> str:
    match value:
        case bool():
            return "true" if value else "false"
        case int():
            return str(value)
        case list() | tuple():
            return "[" + ", ".join(_toml_value(part) for part in value) + "]"
        case _:
            # A JSON string is also a valid TOML string, except that TOML needs DEL escaped.
            return msgspec.json.encode(str(value)).decode().replace("\x7f", "\\u007f")
