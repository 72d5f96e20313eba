"""rules.toml as programs change it: a [[when]] comes or goes, all else stays as it was written."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Final

from passby.node.home.files import replace_private, unwritable
from passby.node.market.when_rules import READY, WhenRule
from passby.node.market.when_words import as_toml, read_when
from passby.node.trade.limits import RULES_MAX
from passby.node.trade.rules import parse_rules, read_rules
from passby.protocol.errors import ConfigError, RefusedError
from passby.protocol.language import say
from passby.protocol.saved_text import in_utf_8

_HEAD: Final = re.compile(r"\s*\[\[\s*when\s*\]\]")


def add_when(path: Path, words: str, currency: str) -> WhenRule:
    """Add the rule that a sentence says, or a ready one by its name; one that is there stays.

    Args:
        path: rules.toml.
        words: see `when_words`.
        currency: of a price that names none.
    """
    rule = READY.get(words.strip()) or read_when(words, currency)
    held = read_rules(path).when
    if rule in held:
        return rule
    if len(held) >= RULES_MAX:
        raise RefusedError(say("There are {most} rules already.", most=RULES_MAX))
    _change(path, _text(path) + as_toml(rule), (*held, rule))
    return rule


def remove_when(path: Path, rule_id: str) -> WhenRule:
    """Remove a rule; return it.

    Raises:
        ConfigError: the file has a mistake, or is written so that only a person can change it.
    """
    held = read_rules(path).when
    place = next((at for at, rule in enumerate(held) if rule.id == rule_id), None)
    if place is None:
        raise RefusedError(say("There is no such rule."), "`passby rule list` shows them.")
    lines = _text(path).splitlines(keepends=True)
    heads = [at for at, line in enumerate(lines) if _HEAD.match(line)]
    if place < len(heads):
        begin, end = heads[place], heads[place] + 1
        while end < len(lines) and not lines[end].lstrip().startswith("["):
            end += 1
        # What stands right above the next table is said of that.
        while end > begin + 1 and (not lines[end - 1].strip() or lines[end - 1].startswith("#")):
            end -= 1
        if begin and not lines[begin - 1].strip():
            begin -= 1
        del lines[begin:end]
    _change(path, "".join(lines), (*held[:place], *held[place + 1 :]))
    return held[place]


def _text(path: Path) -> str:
    if not path.exists():
        return ""
    return in_utf_8(path.read_bytes()).decode().replace("\r\n", "\n")


def _change(path: Path, text: str, wanted: tuple[WhenRule, ...]) -> None:
    """Write the file, if it then says what is wanted: with a mistake in it no rule would count."""
    try:
        says = parse_rules(text, str(path)).when
    except ConfigError:
        says = None
    if says != wanted:
        raise ConfigError(
            say("{path} is written so that only you can change it.", path=path),
            say("Open it in an editor, and write or delete the rule there."),
        )
    try:
        replace_private(path, text.encode())
    except OSError as error:
        raise unwritable(path, error) from None
