"""The `rule` commands, which manage inventory rules and their drafts."""

from __future__ import annotations

from typing import TYPE_CHECKING

import click

from passby.node.cli import formatting
from passby.node.cli.framework import CommandGroup, Session, agree, clean
from passby.node.cli.price_prompt import accept_hint, accept_price_option
from passby.node.cli.resolve_names import can_be_done
from passby.node.features.sensors.api import SensorsFeature, rule_json
from passby.node.features.sensors.responses import InventoryRuleJson, RuleDraftJson
from passby.node.home.shell_quoting import shell_text
from passby.protocol.errors import NotRunningError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.text_folding import folded

if TYPE_CHECKING:
    from passby.node.market.inventory_rules import InventoryRule


rule_command = CommandGroup(
    "rule", help="Set rules for when an item runs low or is about to expire."
)
rule_command.examples = (
    'passby item rule add "when the oil is under a litre, ask for more for at most 10 euro"',
    "passby item rule list",
    "passby item rule yes 3f2a",
)


@rule_command.add(
    "add",
    'passby item rule add "when the oil is under a litre, ask for more for at most 10 euro"',
    "passby item rule add when milk expires in 2 days, give it away",
    "passby item rule add low",
)
@click.argument("words", nargs=-1, required=True)
def rule_add(session: Session, *, words: tuple[str, ...]) -> None:
    """Add a rule in your own words, or choose a preset.

    A rule makes suggestions for you to approve. To let it act automatically, add a phrase such
    as "without asking, up to 20 euro a month".
    """
    text, path = " ".join(words), session.home.rules_path
    try:
        added = session.call(SensorsFeature.add_rule, text)
    except NotRunningError:
        from passby.node.features.sensors.rule_parser import add_when

        added = rule_json(add_when(path, text, session.home.config().currency))
    result = {**added, "file": str(path)}
    session.out(
        result,
        lambda: [
            clean(added["words"]),
            _("Saved in {path}.", path=path),
            *_missing_item_hint(session, added),
            *_approval_hint(added),
        ],
    )


def _approval_hint(added: InventoryRuleJson) -> list[str]:
    """Return a warning if a new rule is meant to sell without asking, but names no price."""
    import tomllib

    rule = tomllib.loads(added["rule"])["when"][0]
    if rule.get("alone") and rule.get("then") == "offer" and "price" not in rule:
        return [_("The rule has no price, so you'll be asked to approve each suggested price.")]
    return []


def _missing_item_hint(session: Session, added: InventoryRuleJson) -> list[str]:
    """Return a hint to add the item if a new rule names one that is not in the inventory."""
    import tomllib

    thing = tomllib.loads(added["rule"])["when"][0].get("thing")
    if added["name"] or not thing or not session.is_running:
        return []
    if can_be_done(session, "owned", thing.split()):
        return []
    line = session.line(f"item add {shell_text(thing)}")
    return [_("The rule doesn't match any item yet. To add the item: {line}", line=line)]


@rule_command.add("remove", "passby item rule remove oil", "passby item rule remove low")
@click.argument("words", nargs=-1, required=True)
def rule_remove(session: Session, *, words: tuple[str, ...]) -> None:
    """Remove a rule, identified by its name or by words in it."""
    from passby.node.features.sensors.rule_parser import builtin_name
    from passby.node.trade.automation_rules import read_rules

    text, path = folded(" ".join(words)), session.home.rules_path
    rules = read_rules(path).when
    matches = [rule for rule in rules if text in (builtin_name(rule), rule.id)]
    matches = matches or [rule for rule in rules if text in folded(_rule_text(rule))]
    if len(matches) != 1:
        raise UsageError(
            _("{number} rules match. Specify exactly one.", number=len(matches)),
            "Run `passby item rule list` to see your rules and their suggestions.",
        )
    try:
        removed = session.call(SensorsFeature.remove_rule, matches[0].id)
    except NotRunningError:
        from passby.node.features.sensors.rule_parser import remove_when

        removed = rule_json(remove_when(path, matches[0].id))
    session.out(removed, lambda: [_("Removed: {rule}", rule=clean(removed["words"]))])


@rule_command.add("list", "passby item rule list")
def rule_list(session: Session) -> None:
    """List your rules and their suggestions."""
    from passby.node.market.inventory_rules import READY
    from passby.node.trade.automation_rules import read_rules

    rules = read_rules(session.home.rules_path).when
    drafts = session.call(SensorsFeature.proposed)["drafts"]
    rule_texts = [_rule_text(rule) for rule in rules]
    result = {"rules": rule_texts, "drafts": drafts, "ready": list(READY)}

    def lines() -> list[str]:
        rule_lines = [f"  {words}" for words in rule_texts]
        output = [_("Your rules:"), *rule_lines] if rule_lines else [_("You have no rules yet.")]
        if visible_drafts := [
            draft
            for draft in drafts
            if draft["state"] in ("open", "done")[: 1 + bool(draft["lot"])]
        ]:
            output += [
                _("Suggestions from your rules:"),
                *(f"  {_draft_line(draft)}" for draft in visible_drafts[:20]),
            ]
        output.append(_("Built-in rules that you can add by name:"))
        output += [
            f"  {name}: {_rule_text(rule)}" for name, rule in READY.items() if rule not in rules
        ]
        return output

    session.out(result, lines)


def _act_on_draft(
    session: Session, words: tuple[str, ...], step: str, accepted: str | None = None
) -> RuleDraftJson:
    """Approve, reject or undo a listing or reminder that an inventory rule has drafted.

    `words` name the draft, which is returned in its updated state. Without words, this acts on the
    only draft awaiting approval or, for undo, on the newest completed one. `accepted` is the value
    of `--accept-price`.
    """
    state, query = "done" if step == "undo" else "open", " ".join(words)
    drafts = [
        candidate
        for candidate in session.call(SensorsFeature.proposed)["drafts"]
        if candidate["state"] == state
    ]
    matches = [
        candidate
        for candidate in drafts
        if not query
        or candidate["id"].startswith(query)
        or folded(query) in folded(candidate["name"])
    ]
    if step == "undo" and not query:
        matches = matches[:1]
    if len(matches) != 1:
        raise UsageError(
            _("{number} suggestions match. Specify exactly one.", number=len(matches)),
            "Run `passby item rule list` to see your rules and their suggestions.",
        )
    draft = matches[0]
    if step == "agree" and (label := draft.get("price_label")):
        if accepted != label:
            _confirm_price(session, draft, label)
        return session.call(SensorsFeature.answer, draft["id"], step, shown_price=label)
    return session.call(SensorsFeature.answer, draft["id"], step)


def _confirm_price(session: Session, draft: RuleDraftJson, label: str) -> None:
    """Show a draft's suggested price, and return only if the user accepts it."""
    lot = draft["lot"]
    assert lot is not None, "only a listing has a suggested price"
    amount_text = formatting.amount(lot["amount"], lot["unit"])
    summary = f"{clean(draft['name'])}, {amount_text}. {_price_text(draft)}"
    if not session.can_ask:
        hint = accept_hint(session, label)
        raise UsageError(f"{_('Nothing was published.')} {summary}", hint)
    click.echo(summary)
    agree(_("Publish at this price?"), default=True)


def _price_text(draft: RuleDraftJson) -> str:
    from passby.node.market.expiry_price_text import describe_curve
    from passby.node.parsing.times import local_zone

    assert draft["lot"] is not None, "only a listing has a suggested price"
    price = describe_curve(draft["lot"]["price"], local_zone())
    reason = clean(draft["price_reason"] or "")
    return f"{_('Suggested price: {price}.', price=price)} {reason}".strip()


@rule_command.add("yes", "passby item rule yes", "passby item rule yes brake fluid")
@click.argument("draft", nargs=-1)
@accept_price_option
def rule_yes(session: Session, *, draft: tuple[str, ...], accept_price: str | None) -> None:
    """Approve a rule's suggestion."""
    updated = _act_on_draft(session, draft, "agree", accept_price)
    thing = clean(updated["name"])
    session.out(
        updated,
        lambda: [
            _("Published a listing for {thing}.", thing=thing)
            if updated["lot"]
            else _("You will not be reminded of {thing} again for now.", thing=thing)
        ],
    )


@rule_command.add("no", "passby item rule no oil")
@click.argument("draft", nargs=-1)
def rule_no(session: Session, *, draft: tuple[str, ...]) -> None:
    """Reject a rule's suggestion."""
    updated = _act_on_draft(session, draft, "refuse")
    session.out(
        updated, lambda: [_("Dismissed the suggestion for {thing}.", thing=clean(updated["name"]))]
    )


@rule_command.add("undo", "passby item rule undo")
@click.argument("draft", nargs=-1)
def rule_undo(session: Session, *, draft: tuple[str, ...]) -> None:
    """Withdraw a listing that a rule has published."""
    updated = _act_on_draft(session, draft, "undo")
    session.out(
        updated, lambda: [_("Withdrew the listing for {thing}.", thing=clean(updated["name"]))]
    )


def _draft_line(draft: RuleDraftJson) -> str:
    lot = draft["lot"]
    action = {
        "ask": _("ask for {thing}", thing=clean((lot or draft)["name"])),
        "offer": _("offer {thing}", thing=clean(draft["name"])),
        "give": _("give {thing} away", thing=clean(draft["name"])),
        "remind": clean(draft["name"]),
    }[draft["then"]]
    amount_text = f", {formatting.amount(lot['amount'], lot['unit'])}" if lot else ""
    state = _("done") if draft["state"] == "done" else _("awaiting your approval")
    state = state if lot else _("a reminder")
    price = _price_text(draft) if draft.get("price_label") else ""
    explanation = " ".join(part for part in (draft["reason"], price, draft["link"]) if part)
    return f"{draft['id']}  {action}{amount_text} ({state}). {clean(explanation)}"


def _rule_text(rule: InventoryRule) -> str:
    from passby.node.features.sensors.rule_parser import rule_words

    return clean(rule_words(rule))
