"""rules.toml: what the person agrees to in advance, so that the node need not ask.

    [[accept]]                      # accept a proposal that fits one of these rules
    to = "followed"                 # or "vouched"; nobody else is accepted by a rule
    expires_within_days = 2         # only what is best before then
    category = "food"               # only what lies there, by its category or its name
    free = true                     # only gifts

    [[collect]]                     # auction these offers: those who bid most get them
    to = "vouched"
    minutes = 40                    # how long bids are collected
    category = "food"

    [[take]]                        # let saved wishes buy by themselves
    category = "food"
    per_day = 1000                  # at most so much a day, in cents or the like
    currency = "EUR"
    trades_a_day = 3

    [[when]]                        # watch own things: see `market.when_rules`
    thing = "brake fluid"
    below = "200 ml"
    then = "ask"

No rule accepts strangers: with made-up keys somebody could take everything.

If one line is wrong, no rule counts: what is left might allow what the wrong line was to forbid.
The node goes on without rules, and says where the mistake is. A changed file is read again by
itself.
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
from passby.node.market.inventory_rules import WhenRule, check_when
from passby.node.market.name_classifier import NameClassifier
from passby.node.storage.chains import Chains
from passby.node.storage.trade_queries import offer_of, owed_minor
from passby.node.trade.limits import RULES_MAX, TAKES_A_DAY_MAX
from passby.protocol.errors import ConfigError, RefusedError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.limits import AMOUNT_MAX
from passby.protocol.payloads import Offer
from passby.protocol.text_encoding import in_utf_8
from passby.protocol.trade import Trade

log = logging.getLogger(__name__)
_ANY_CURRENCY = "EUR"
"""For prices that name none; which one it is does not matter to whether they can be read."""
_DAY_MS = 24 * 3_600_000
Category: TypeAlias = Annotated[str, Meta(min_length=1, max_length=120)] | None


class AcceptRule(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """Which proposals are accepted, and from whom; a field that is not given does not matter."""

    to: Literal["followed", "vouched"]
    expires_within_days: Annotated[int, Meta(ge=0, le=3650)] | None = None
    category: Category = None
    free: bool = False


class CollectRule(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """Which offers are auctioned, to whom, and for how long bids are collected."""

    to: Literal["followed", "vouched"]
    minutes: Annotated[int, Meta(ge=1, le=1440)]
    category: Category = None


class TakeRule(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """Which wishes buy by themselves, and how much a day at most."""

    per_day: Annotated[int, Meta(ge=0, le=AMOUNT_MAX)]
    currency: Annotated[str, Meta(pattern=r"^[A-Z]{3}\Z")]
    trades_a_day: Annotated[int, Meta(ge=1, le=TAKES_A_DAY_MAX)]
    category: Category = None


class RulesText(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """All that the file says."""

    accept: Annotated[tuple[AcceptRule, ...], Meta(max_length=RULES_MAX)] = ()
    collect: Annotated[tuple[CollectRule, ...], Meta(max_length=RULES_MAX)] = ()
    take: Annotated[tuple[TakeRule, ...], Meta(max_length=RULES_MAX)] = ()
    when: Annotated[tuple[WhenRule, ...], Meta(max_length=RULES_MAX)] = ()


_R = TypeVar("_R", AcceptRule, CollectRule, TakeRule)


def parse_rules(text: str, where: str) -> RulesText:
    """Return the rules in TOML `text`; errors name `where`, and the line."""
    try:
        said = msgspec.convert(tomllib.loads(text), RulesText, strict=True)
        return RulesText(
            _parsed("accept", said.accept),
            _parsed("collect", said.collect),
            _parsed("take", said.take),
            _checked(said.when),
        )
    except (ValueError, RecursionError) as error:
        line = _line_of(text, str(error))
        at = where if line is None else f"{where}, line {line}"
        wrong = _PLACE.sub("", str(error))
        raise ConfigError(f"{at}: {wrong}.", "Correct that line, or remove it.") from None


def read_rules(path: Path) -> RulesText:
    """Return the rules in a file, none if there is no file."""
    try:
        with path.open("rb") as file:
            raw = file.read(RULES_FILE_MAX + 1)
        if len(raw) > RULES_FILE_MAX:
            raise ConfigError(
                _(
                    "{path} has over {rules_file_max} bytes.",
                    path=path,
                    rules_file_max=RULES_FILE_MAX,
                ),
                "Shorten it.",
            )
        return parse_rules(in_utf_8(raw).decode(), str(path))
    except FileNotFoundError as error:
        if path.is_symlink():  # to a disk that is not there now
            raise ConfigError(_("{path} leads nowhere.", path=path), "Repair it.") from error
        return RulesText()
    except (OSError, UnicodeDecodeError) as error:
        raise ConfigError(
            _("{path} cannot be read: {error}.", path=path, error=error), "Repair or remove it."
        ) from None


def _parsed(table: str, rules: tuple[_R, ...]) -> tuple[_R, ...]:
    found: list[_R] = []
    for number, rule in enumerate(rules):
        category = rule.category
        try:
            category = category and parse_category(category)
        except UsageError:
            # In the words of msgspec's own errors, so that `_line_of` finds the line.
            wrong = f"{category!r} is no category - at `$.{table}[{number}].category`"
            raise ValueError(wrong) from None
        found.append(msgspec.structs.replace(rule, category=category))
    return tuple(found)


def _checked(rules: tuple[WhenRule, ...]) -> tuple[WhenRule, ...]:
    for number, rule in enumerate(rules):
        try:
            check_when(rule, _ANY_CURRENCY)
        except UsageError as error:
            raise ValueError(f"{error.message} - at `$.when[{number}]`") from None
    return rules


_PLACE = re.compile(r" - at `\$\.(\w+)(?:\[(\d+)\])?(?:\.(\w+))?`$")
_UNKNOWN = re.compile(r"unknown field `(.+?)`")


def _line_of(text: str, wrong: str) -> int | None:
    """Return the line that msgspec's error `wrong` is about; None if the file is not TOML.

    If the value has no line of its own, that is the line where its table begins.
    """
    place, unknown = _PLACE.search(wrong), _UNKNOWN.search(wrong)
    table, number, key = place.groups("") if place else ("", "", "")
    if unknown:
        table, key = (table, unknown[1]) if table else (unknown[1], "")
    begins = re.compile(rf"\s*(\[+\s*)?{re.escape(table)}\s*[\]=]")
    lines = text.splitlines()
    heads = [at for at, line in enumerate(lines, 1) if table and begins.match(line)]
    if not heads:
        return None
    head = heads[min(int(number or 0), len(heads) - 1)]
    for at, line in enumerate(lines[head:], head + 1):
        if line.lstrip().startswith("["):
            break
        if key and line.partition("=")[0].strip() == key:
            return at
    return head


class Rules:
    """The person's standing rules.

    Args:
        path: rules.toml; None for no rules.
        is_followed: whether the person follows an author.
        is_vouched: whether somebody known here vouches for an author.
        meanings: what names mean; by default as the shipped list says.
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
        self._meanings = NameClassifier() if meanings is None else meanings
        self._seen: tuple[int, int, int] | None = None
        self._rules = RulesText()
        self._wrong: ConfigError | None = None

    def all(self) -> RulesText:
        """Return the rules in the file as it is now; none while a line is wrong."""
        if self._path is None:
            return self._rules
        try:
            found = self._path.stat()
            seen = (found.st_mtime_ns, found.st_size, found.st_ino)
        except OSError:
            seen = None  # reading it below says why
        if seen is None or seen != self._seen:
            try:
                self._keep(read_rules(self._path), None)
            except ConfigError as error:
                self._keep(RulesText(), error)
        self._seen = seen
        return self._rules

    def wrong(self) -> ConfigError | None:
        """Return what is wrong in the file as it is now, None if nothing is."""
        self.all()
        return self._wrong

    def _keep(self, rules: RulesText, wrong: ConfigError | None) -> None:
        # Each mistake is logged once, not for every trade that asks for the rules.
        if wrong is not None and str(wrong) != str(self._wrong):
            log.warning("none of your rules counts now: %s %s", wrong.message, wrong.hint)
        self._rules, self._wrong = rules, wrong

    def accepts(self, trade: Trade) -> bool:
        """Tell whether the rules accept a trade: for each own lot one of them must fit."""
        rules = self.all().accept
        own = [leg.lot for leg in trade.legs if leg.lister == self._chains.author]
        swapped = any(leg.lister == trade.taker for leg in trade.legs)
        if not rules or not own or swapped or not self._is_vouched(trade.taker):
            return False
        costs = any(owed_minor(self._chains, trade, leg) for leg in trade.legs)
        return all(any(self._fits(rule, trade, lot, costs=costs) for rule in rules) for lot in own)

    def _fits(self, rule: AcceptRule, trade: Trade, lot: bytes, *, costs: bool) -> bool:
        record = self._chains.reader.record(lot)
        if record is None or (rule.to == "followed" and not self._is_followed(trade.taker)):
            return False
        try:
            offer = offer_of(record)
        except RefusedError:
            return False
        if rule.free and costs:
            return False
        if not self._meanings.is_surely_in(offer.name, offer.category, rule.category):
            return False
        if rule.expires_within_days is None:
            return True
        until_ms = self._clock() + rule.expires_within_days * _DAY_MS
        return offer.best_before_ms is not None and offer.best_before_ms <= until_ms

    def collects(self, offer: Offer, author: bytes) -> CollectRule | None:
        """Return the rule by which an author may bid for an own offer, None if there is none."""
        for rule in self.all().collect:
            if (
                self._is_vouched(author)
                and (rule.to == "vouched" or self._is_followed(author))
                and self._meanings.is_surely_in(offer.name, offer.category, rule.category)
            ):
                return rule
        return None

    def takes(self, category: str, currency: str, name: str = "") -> TakeRule | None:
        """Return the rule by which a wish, called `name`, may buy by itself; None if none does."""
        for rule in self.all().take:
            if rule.currency == currency and self._meanings.is_surely_in(
                name, category, rule.category
            ):
                return rule
        return None
