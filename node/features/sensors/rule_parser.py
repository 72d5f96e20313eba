"""Converts inventory rules between natural language and the tables in rules.toml.

Rules can be written in English or German, for example:

    when the brake fluid is under 200 ml, ask for half a litre for at most 5 euro
    remind me when the oil gets low
    wenn Milch in 2 Tagen abläuft, verschenke sie
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final, NamedTuple

import msgspec

from passby.node.home.atomic_files import replace_private, unwritable
from passby.node.market.inventory_rules import READY, InventoryRule, check_when, condition_in
from passby.node.parsing.amounts import AmbiguousMeasure, parse_amount, show_amount
from passby.node.parsing.prices import parse_price
from passby.node.parsing.quantity_phrase import take_amount
from passby.node.parsing.word_table_loader import words
from passby.node.trade.automation_rules import parse_rules, read_rules
from passby.node.trade.limits import RULES_MAX
from passby.protocol.errors import ConfigError, RefusedError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import gettext_plural
from passby.protocol.text_folding import folded
from passby.protocol.utf8_conversion import in_utf_8

TYPED_RULE_MAX: Final = 300
"""Maximum length of a rule sentence in characters, twice the longest seen so far."""
_WHEN: Final = r"(?:when(?:ever)?|if|once|as soon as|wenn|sobald|falls)"
_LEADING_WHEN: Final = re.compile(rf"\s*{_WHEN}\s+", re.IGNORECASE)
_ACTION_FIRST: Final = re.compile(rf"(.+?),?\s+{_WHEN}\s+(.+)", re.IGNORECASE)
"""Matches a sentence in which the action precedes the condition: "remind me when ..."."""
_ACTIONS: Final[tuple[tuple[str, re.Pattern[str]], ...]] = tuple(
    (name, re.compile(rf"(?:please\s+|bitte\s+)?(?:{verbs})\b\s*(.*)", re.IGNORECASE))
    for name, verbs in (
        (
            "ask",
            "ask|look|get|buy|order|find|frage?|such\\w*|besorge?|kaufe?|hole?|bestelle?",
        ),
        ("give", "give|donate|verschenke?"),
        ("offer", "offer|sell|biete?|verkaufe?"),
        ("remind", "remind|tell|warn|notify|let me know|erinner\\w*|sag\\w*|warne?|melde?"),
    )
)
_THEN: Final = re.compile(
    r",\s*(?:then\s+|dann\s+)?|\s+then\s+"
    r"|\s+(?=(?:ask|get|buy|order|offer|sell|give|remind|tell)\b)",
    re.IGNORECASE,
)
_FOR: Final = r"(?:for at most|for up to|at most|up to|for|für höchstens|höchstens|bis zu|für)"
_PRICE: Final = re.compile(rf",?\s*\b{_FOR}\s+((?:(?!\b{_FOR}\b).)+)$", re.IGNORECASE)
"""Matches the price of an action, which is the text after the last "for" or "at most"."""
_WITHOUT_APPROVAL: Final = re.compile(
    r",?\s*\b(?:by yourself|without asking(?: me)?|automatically|alone|allein|ohne zu fragen"
    r"|automatisch|von selbst)\b"
    r"(?:,?\s*(?:up to|at most|for at most|bis zu|höchstens)\s+(.+?)\s+(?:a|per|im)"
    r"\s+(?:month|monat))?",
    re.IGNORECASE,
)
_FILLER: Final = words("""
    it them the rest more some what is left away me us my our neighbours neighbors neighbourhood
    around for of again new back sie es ihn den die das mehr was übrig an um nach mir uns meine
    nachbarn neue neues neuen etwas
""")
"""Filler words that are stripped from around an amount or an item name."""


def read_when(text: str, currency: str) -> InventoryRule:
    """Parse a sentence into a validated inventory rule.

    Args:
        text: a sentence like the examples in the module docstring.
        currency: the default currency for prices.

    Raises:
        UsageError: the sentence is too long or is not a valid rule.
    """
    if len(text) > TYPED_RULE_MAX:
        raise UsageError(_("This rule is too long."))
    sentence = " ".join(text.split()).rstrip(".!")
    unattended = _WITHOUT_APPROVAL.search(sentence)
    if unattended is not None:
        sentence = sentence[: unattended.start()] + sentence[unattended.end() :]
    first_error: UsageError | None = None
    for condition_text, action_text in _splits(sentence):
        try:
            fields = condition_in(condition_text)
        except UsageError as error:
            first_error = first_error or error
            continue
        action = _parse_action(action_text, currency)
        fields |= (
            _item_fields(fields.get("thing"), action.thing, action.fields["then"]) | action.fields
        )
        if unattended is not None:
            fields |= {"alone": True, **({"per_month": unattended[1]} if unattended[1] else {})}
        rule = InventoryRule(**fields)
        check_when(rule, currency)
        return rule
    raise first_error or UsageError(
        "The rule has no action, such as asking for more or offering the item.",
        'For example: "when the oil is under a litre, ask for more for at most 10 euro"',
    )


def _splits(text: str) -> Iterator[tuple[str, str]]:
    """Yield each possible split of a sentence into (condition, action)."""
    leading_when = _LEADING_WHEN.match(text)
    action_first = None if leading_when else _ACTION_FIRST.fullmatch(text)
    if action_first is not None and _is_action(action_first[1]):
        yield action_first[2], action_first[1]
    rest = text[leading_when.end() :] if leading_when else text
    for separator in _THEN.finditer(rest):
        if _is_action(rest[separator.end() :]):
            yield rest[: separator.start()], rest[separator.end() :]


def _is_action(text: str) -> bool:
    return any(pattern.fullmatch(text) for _, pattern in _ACTIONS)


class _Action(NamedTuple):
    """The parsed action of a rule: its `InventoryRule` fields, and the item name if it has one."""

    fields: dict[str, Any]
    thing: str = ""


def _parse_action(text: str, currency: str) -> _Action:
    name, match = next(
        (name, match) for name, action in _ACTIONS if (match := action.fullmatch(text))
    )
    if name == "remind":
        return _Action({"then": name})
    argument, price = match[1], None
    price_match = _PRICE.search(argument)
    if price_match is not None and _parse_amount_and_item(price_match[1]) == (
        None,
        price_match[1].strip(),
    ):
        try:
            parse_price(price_match[1], currency)
        except UsageError:
            if any(letter.isdigit() for letter in price_match[1]):
                raise
        else:
            price, argument = price_match[1], argument[: price_match.start()]
    amount, thing = _parse_amount_and_item(argument)
    optional = {"amount": amount, "price": price}
    return _Action(
        {"then": name, **{key: value for key, value in optional.items() if value}}, thing
    )


def _parse_amount_and_item(phrase: str) -> tuple[str | None, str]:
    """Parse the object of an action into (amount or None, item name or "").

    Raises:
        UsageError: the unit is ambiguous, such as a quart, which has two sizes.
    """
    tokens = phrase.strip(" ,").split()
    while tokens and tokens[0].casefold() in _FILLER:
        del tokens[0]
    while tokens and tokens[-1].casefold() in _FILLER:
        del tokens[-1]
    text = " ".join(tokens)
    if not text:
        return None, ""
    try:
        parse_amount(text)
    except AmbiguousMeasure:
        raise
    except UsageError:
        amount, thing = take_amount(text, None, None)
        return None if amount is None else show_amount(amount), thing.strip(" ,")
    return text, ""


def _item_fields(watched: str | None, action_item: str, action: str) -> dict[str, str]:
    """Reconcile the item in a rule's condition with the item in its action.

    Returns extra rule fields: `thing` if only the action names an item, or `wanted` if the rule
    requests something other than the item that it watches.

    Raises:
        UsageError: the rule watches one item and offers another.
    """
    if not action_item:
        return {}
    if watched is None:
        return {"thing": action_item}
    folded_watched, folded_action_item = folded(watched), folded(action_item)
    if folded_watched in folded_action_item or folded_action_item in folded_watched:
        return {}
    if action == "ask":
        return {"wanted": action_item}
    raise UsageError(
        _("This rule monitors {thing} but offers {other}.", thing=watched, other=action_item),
        _("A rule can only offer the item it monitors."),
    )


def as_toml(rule: InventoryRule) -> str:
    """Serialise a rule as a `[[when]]` table for rules.toml."""
    fields = {**msgspec.to_builtins(rule), "then": rule.then}
    # JSON strings, numbers and booleans are also valid TOML.
    lines = [f"{key} = {json.dumps(value, ensure_ascii=False)}" for key, value in fields.items()]
    return "\n".join(("", "[[when]]", *lines, ""))


# Describing a rule as a sentence for the user. Built-in rules have their own wording.


def builtin_name(rule: InventoryRule) -> str:
    """Return the name of the built-in rule that equals `rule`, or "" for a custom rule."""
    return next((name for name, ready in READY.items() if ready == rule), "")


def rule_words(rule: InventoryRule) -> str:
    """Describe a rule in a translated sentence, quoting the user's own values verbatim."""
    if name := builtin_name(rule):
        return _builtin_description(name)
    condition, *other_conditions = _describe_conditions(rule)
    for other in other_conditions:
        condition = _("{one} and {other}", one=condition, other=other)
    thing = rule.thing or _("something")
    sentence = _(
        "When {thing} {is_so}, {do_that}.",
        thing=thing,
        is_so=condition,
        do_that=_describe_action(rule),
    )
    if not rule.alone:
        return sentence
    if rule.per_month is None:
        return f"{sentence} {_('passby does this automatically.')}"
    limit = _(
        "passby does this automatically, spending up to {money} a month.", money=rule.per_month
    )
    return f"{sentence} {limit}"


def _builtin_description(name: str) -> str:
    return {
        "low": _("Ask for more when only a fifth is left"),
        "least": _("Restock at your minimum: ask neighbours, then the maker"),
        "spoils": _("Offer items that expire within five weeks"),
        "food": _("Give food away two days before it expires"),
        "open": _("Offer opened items that expire within five weeks"),
        "idle": _("Remind me about items I haven't used for a year"),
        "tools": _("Remind me about tools I haven't used for six months"),
        "service": _("Remind me when the car reaches 15,000 km"),
        "battery": _("Ask for batteries when four are left"),
        "medicine": _("Remind me two months before medicine expires"),
    }[name]


def _describe_conditions(rule: InventoryRule) -> Iterator[str]:
    if rule.below is not None:
        yield _("is under {amount}", amount=rule.below)
    if rule.under_least:
        yield _("is below your minimum stock")
    if rule.reaches is not None:
        yield _("reaches {distance}", distance=rule.reaches)
    if rule.is_open:
        yield _("has been opened")
    if rule.best_before_days is not None:
        yield gettext_plural(
            rule.best_before_days,
            "expires within {number} day",
            "expires within {number} days",
        )
    if rule.runs_out_days is not None:
        yield gettext_plural(
            rule.runs_out_days, "runs out within {number} day", "runs out within {number} days"
        )
    if rule.unused_days is not None:
        yield gettext_plural(
            rule.unused_days,
            "hasn't been used for {number} day",
            "hasn't been used for {number} days",
        )


def _describe_action(rule: InventoryRule) -> str:
    """Describe a rule's action as a translated phrase, such as "give it away"."""
    amount, price = rule.amount, rule.price
    if rule.wanted is not None:
        amount = f"{amount} {rule.wanted}" if amount else rule.wanted
    match rule.then:
        case "ask" if amount and price:
            return _("ask for {amount} for at most {price}", amount=amount, price=price)
        case "ask" if price:
            return _("ask for more for at most {price}", price=price)
        case "ask":
            return _("ask for {amount}", amount=amount) if amount else _("ask for more")
        case "offer" if amount and price:
            return _("offer {amount} for {price}", amount=amount, price=price)
        case "offer" if price:
            return _("offer it for {price}", price=price)
        case "offer":
            return _("offer {amount}", amount=amount) if amount else _("offer it")
        case "give":
            return _("give {amount} away", amount=amount) if amount else _("give it away")
        case "remind":
            return _("remind me")


# Editing rules.toml: add or remove one [[when]] table and preserve the rest of the text.

_WHEN_HEADER: Final = re.compile(r"\s*\[\[\s*when\s*\]\]")


def add_when(path: Path, words: str, currency: str) -> InventoryRule:
    """Append an inventory rule to rules.toml, unless it is already there, and return it.

    Args:
        path: the path of rules.toml.
        words: the name of a built-in rule, or a sentence for `read_when`.
        currency: the default currency for prices.
    """
    rule = READY.get(words.strip()) or read_when(words, currency)
    existing = read_rules(path).when
    if rule in existing:
        return rule
    if len(existing) >= RULES_MAX:
        raise RefusedError(_("You can have at most {most} rules.", most=RULES_MAX))
    _write_checked(path, _read_text(path) + as_toml(rule), (*existing, rule))
    return rule


def remove_when(path: Path, rule_id: str) -> InventoryRule:
    """Remove the inventory rule with this ID from rules.toml, and return it.

    Raises:
        RefusedError: there is no such rule.
        ConfigError: the file is invalid, or its layout can only be edited by hand.
    """
    existing = read_rules(path).when
    position = next((index for index, rule in enumerate(existing) if rule.id == rule_id), None)
    if position is None:
        raise RefusedError(
            _("Rule not found."),
            "Run `passby item rule list` to see your rules and their suggestions.",
        )
    lines = _read_text(path).splitlines(keepends=True)
    header_lines = [index for index, line in enumerate(lines) if _WHEN_HEADER.match(line)]
    if position < len(header_lines):
        begin, end = header_lines[position], header_lines[position] + 1
        while end < len(lines) and not lines[end].lstrip().startswith("["):
            end += 1
        # Comments directly above the next table belong to that table.
        while end > begin + 1 and (not lines[end - 1].strip() or lines[end - 1].startswith("#")):
            end -= 1
        if begin and not lines[begin - 1].strip():
            begin -= 1
        del lines[begin:end]
    _write_checked(path, "".join(lines), (*existing[:position], *existing[position + 1 :]))
    return existing[position]


def _read_text(path: Path) -> str:
    if not path.exists():
        return ""
    return in_utf_8(path.read_bytes()).decode().replace("\r\n", "\n")


def _write_checked(path: Path, text: str, expected: tuple[InventoryRule, ...]) -> None:
    """Write rules.toml, but only if the new text parses to exactly the expected rules.

    An error in the file would disable all rules.
    """
    try:
        parsed = parse_rules(text, str(path)).when
    except ConfigError:
        parsed = None
    if parsed != expected:
        raise ConfigError(
            _("Could not edit {path} automatically because of how it is formatted.", path=path),
            _("Open the file in an editor and add or delete the rule there."),
        )
    try:
        replace_private(path, text.encode())
    except OSError as error:
        raise unwritable(path, error) from None
