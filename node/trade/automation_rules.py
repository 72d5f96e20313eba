"""Load and evaluate `rules.toml`, in which the user authorises the node to act automatically.

The file has four kinds of rule:

    [[accept]]                      # accept a proposal that matches one of these rules
    to = "followed"                 # or "vouched": rules accept no other buyers
    expires_within_days = 2         # only goods whose best-before date is this close
    category = "food"               # only offers in this category, by category or by name
    free = true                     # only gifts

    [[collect]]                     # auction these offers to the highest bidders
    to = "vouched"
    minutes = 40                    # how long bids are collected
    category = "food"

    [[take]]                        # let saved searches buy automatically
    category = "food"
    per_day = 1000                  # daily spending limit, in minor units such as cents
    currency = "EUR"
    trades_a_day = 3

    [[when]]                        # watch the inventory: see `market.inventory_rules`
    thing = "brake fluid"
    below = "200 ml"
    then = "ask"

Rules never accept strangers, because an attacker could create many keys and take everything.

If the file has any error, all rules are disabled, since the remaining rules might allow something
that the faulty line was meant to forbid. The node keeps running and reports the location of the
error. The file is reloaded automatically when it changes.
"""

from __future__ import annotations

import logging
import re
import tomllib
from collections.abc import Callable
from pathlib import Path
from typing import Annotated, Literal, TypeAlias, TypeVar

import msgspec
from msgspec import Meta

from passby.geo.categories import parse_category
from passby.node.clock import Clock
from passby.node.home.atomic_files import RULES_FILE_MAX
from passby.node.market.inventory_rules import InventoryRule, check_when
from passby.node.market.name_classifier import NameClassifier
from passby.node.storage.chains import Chains
from passby.node.storage.trade_queries import offer_of, owed_minor
from passby.node.trade.limits import RULES_MAX, TAKES_A_DAY_MAX
from passby.protocol.errors import ConfigError, RefusedError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.limits import AMOUNT_MAX
from passby.protocol.payloads import Offer
from passby.protocol.trade import Trade
from passby.protocol.utf8_conversion import in_utf_8

log = logging.getLogger(__name__)
_ANY_CURRENCY = "EUR"
"""Placeholder currency for validating prices in rules that name none. Any currency would do."""
_DAY_MS = 24 * 3_600_000
Category: TypeAlias = Annotated[str, Meta(min_length=1, max_length=120)] | None


class AcceptRule(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """An `[[accept]]` rule: the conditions under which a proposal is accepted automatically.

    An omitted field places no restriction.
    """

    to: Literal["followed", "vouched"]
    expires_within_days: Annotated[int, Meta(ge=0, le=3650)] | None = None
    category: Category = None
    free: bool = False


class CollectRule(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A `[[collect]]` rule: which offers are auctioned, who may bid, and for how many minutes."""

    to: Literal["followed", "vouched"]
    minutes: Annotated[int, Meta(ge=1, le=1440)]
    category: Category = None


class TakeRule(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A `[[take]]` rule: which saved searches may buy automatically, and their daily limits."""

    per_day: Annotated[int, Meta(ge=0, le=AMOUNT_MAX)]
    currency: Annotated[str, Meta(pattern=r"^[A-Z]{3}\Z")]
    trades_a_day: Annotated[int, Meta(ge=1, le=TAKES_A_DAY_MAX)]
    category: Category = None


class RulesText(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The parsed content of `rules.toml`, with the rules grouped by kind."""

    accept: Annotated[tuple[AcceptRule, ...], Meta(max_length=RULES_MAX)] = ()
    collect: Annotated[tuple[CollectRule, ...], Meta(max_length=RULES_MAX)] = ()
    take: Annotated[tuple[TakeRule, ...], Meta(max_length=RULES_MAX)] = ()
    when: Annotated[tuple[InventoryRule, ...], Meta(max_length=RULES_MAX)] = ()


_R = TypeVar("_R", AcceptRule, CollectRule, TakeRule)


def parse_rules(text: str, where: str) -> RulesText:
    """Parse and validate the TOML `text` of a rules file.

    Raises:
        ConfigError: the text is invalid. The message includes `where`, which names the file, and
            the line number if it is known.
    """
    try:
        parsed = msgspec.convert(tomllib.loads(text), RulesText, strict=True)
        return RulesText(
            _normalise_categories("accept", parsed.accept),
            _normalise_categories("collect", parsed.collect),
            _normalise_categories("take", parsed.take),
            _validate_when_rules(parsed.when),
        )
    except (ValueError, RecursionError) as error:
        line = _error_line(text, str(error))
        location = where if line is None else f"{where}, line {line}"
        problem = _ERROR_PATH.sub("", str(error))
        raise ConfigError(f"{location}: {problem}.", "Correct that line, or remove it.") from None


def read_rules(path: Path) -> RulesText:
    """Read and parse the rules file at `path`. A missing file means no rules.

    Raises:
        ConfigError: the file is too large, unreadable or invalid, or is a broken symlink.
    """
    try:
        with path.open("rb") as file:
            raw = file.read(RULES_FILE_MAX + 1)
        if len(raw) > RULES_FILE_MAX:
            raise ConfigError(
                _(
                    "{path} is larger than {rules_file_max} bytes.",
                    path=path,
                    rules_file_max=RULES_FILE_MAX,
                ),
                "Shorten it.",
            )
        return parse_rules(in_utf_8(raw).decode(), str(path))
    except FileNotFoundError as error:
        if path.is_symlink():  # e.g. to a disk that is not mounted
            raise ConfigError(
                _("{path} is a broken symbolic link.", path=path), "Fix the link."
            ) from error
        return RulesText()
    except (OSError, UnicodeDecodeError) as error:
        raise ConfigError(
            _("{path} cannot be read: {error}.", path=path, error=error), "Fix or remove the file."
        ) from None


def _normalise_categories(table: str, rules: tuple[_R, ...]) -> tuple[_R, ...]:
    normalised: list[_R] = []
    for number, rule in enumerate(rules):
        category = rule.category
        try:
            category = category and parse_category(category)
        except UsageError:
            # Imitate the format of msgspec's errors, so that `_error_line` can locate the line.
            message = f"{category!r} is no category - at `$.{table}[{number}].category`"
            raise ValueError(message) from None
        normalised.append(msgspec.structs.replace(rule, category=category))
    return tuple(normalised)


def _validate_when_rules(rules: tuple[InventoryRule, ...]) -> tuple[InventoryRule, ...]:
    for number, rule in enumerate(rules):
        try:
            check_when(rule, _ANY_CURRENCY)
        except UsageError as error:
            raise ValueError(f"{error.message} - at `$.when[{number}]`") from None
    return rules


_ERROR_PATH = re.compile(r" - at `\$\.(\w+)(?:\[(\d+)\])?(?:\.(\w+))?`$")
_UNKNOWN_FIELD = re.compile(r"unknown field `(.+?)`")


def _error_line(text: str, message: str) -> int | None:
    """Return the line number that a msgspec error message refers to, or None if it is unknown.

    If the offending key has no line of its own, this is the line of its table header. TOML syntax
    errors give None.
    """
    path_match, unknown = _ERROR_PATH.search(message), _UNKNOWN_FIELD.search(message)
    table, number, key = path_match.groups("") if path_match else ("", "", "")
    if unknown:
        table, key = (table, unknown[1]) if table else (unknown[1], "")
    header = re.compile(rf"\s*(\[+\s*)?{re.escape(table)}\s*[\]=]")
    lines = text.splitlines()
    header_lines = [
        line_number for line_number, line in enumerate(lines, 1) if table and header.match(line)
    ]
    if not header_lines:
        return None
    header_line = header_lines[min(int(number or 0), len(header_lines) - 1)]
    for line_number, line in enumerate(lines[header_line:], header_line + 1):
        if line.lstrip().startswith("["):
            break
        if key and line.partition("=")[0].strip() == key:
            return line_number
    return header_line


class Rules:
    """Evaluates the user's automation rules, reloading `rules.toml` whenever it changes.

    Args:
        path: the path of `rules.toml`, or None for no rules.
        is_followed: returns whether the user follows an author.
        is_vouched: returns whether an author is in the user's web of trust.
        meanings: classifies product names. By default, the built-in name list is used.
    """

    def __init__(
        self,
        path: Path | None,
        chains: Chains,
        clock: Clock,
        is_followed: Callable[[bytes], bool],
        is_vouched: Callable[[bytes], bool],
        meanings: NameClassifier | None = None,
    ) -> None:
        self._path = path
        self._chains = chains
        self._clock = clock
        self._is_followed = is_followed
        self._is_vouched = is_vouched
        self._classifier = NameClassifier() if meanings is None else meanings
        self._file_signature: tuple[int, int, int] | None = None
        self._rules = RulesText()
        self._error: ConfigError | None = None

    def all(self) -> RulesText:
        """Return the current rules, reloading the file if it changed. Empty if it has an error."""
        if self._path is None:
            return self._rules
        try:
            stat = self._path.stat()
            signature = (stat.st_mtime_ns, stat.st_size, stat.st_ino)
        except OSError:
            signature = None  # `read_rules` below handles the cause
        if signature is None or signature != self._file_signature:
            try:
                self._set_rules(read_rules(self._path), None)
            except ConfigError as error:
                self._set_rules(RulesText(), error)
        self._file_signature = signature
        return self._rules

    def error(self) -> ConfigError | None:
        """Return the error in the current rules file, or None if the file is valid or absent."""
        self.all()
        return self._error

    def _set_rules(self, rules: RulesText, error: ConfigError | None) -> None:
        # Log each error once, not on every evaluation of the rules.
        if error is not None and str(error) != str(self._error):
            log.warning("your trade rules are suspended: %s %s", error.message, error.hint)
        self._rules, self._error = rules, error

    def accepts(self, trade: Trade) -> bool:
        """Return whether each of our offers in a proposal matches some `[[accept]]` rule.

        Swaps and buyers outside the web of trust are never accepted.
        """
        rules = self.all().accept
        own_lots = [leg.lot for leg in trade.legs if leg.lister == self._chains.author]
        is_swap = any(leg.lister == trade.taker for leg in trade.legs)
        if not rules or not own_lots or is_swap or not self._is_vouched(trade.taker):
            return False
        costs = any(owed_minor(self._chains, trade, leg) for leg in trade.legs)
        return all(
            any(self._matches(rule, trade, lot, costs=costs) for rule in rules) for lot in own_lots
        )

    def _matches(self, rule: AcceptRule, trade: Trade, lot: bytes, *, costs: bool) -> bool:
        record = self._chains.reader.record(lot)
        if record is None or (rule.to == "followed" and not self._is_followed(trade.taker)):
            return False
        try:
            offer = offer_of(record)
        except RefusedError:
            return False
        if rule.free and costs:
            return False
        if not self._classifier.is_surely_in(offer.name, offer.category, rule.category):
            return False
        if rule.expires_within_days is None:
            return True
        until_ms = self._clock() + rule.expires_within_days * _DAY_MS
        return offer.best_before_ms is not None and offer.best_before_ms <= until_ms

    def collects(self, offer: Offer, author: bytes) -> CollectRule | None:
        """Return the first `[[collect]]` rule that lets `author` bid for `offer`, or None."""
        for rule in self.all().collect:
            if (
                self._is_vouched(author)
                and (rule.to == "vouched" or self._is_followed(author))
                and self._classifier.is_surely_in(offer.name, offer.category, rule.category)
            ):
                return rule
        return None

    def takes(self, category: str, currency: str, name: str = "") -> TakeRule | None:
        """Return the first `[[take]]` rule that lets a saved search buy automatically, or None.

        `category`, `currency` and `name` describe the saved search.
        """
        for rule in self.all().take:
            if rule.currency == currency and self._classifier.is_surely_in(
                name, category, rule.category
            ):
                return rule
        return None

    # Deprecated alias.
    wrong = error
