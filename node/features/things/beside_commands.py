"""What things add to the answers of other commands."""

from __future__ import annotations

from typing import Final

from passby.node.features.things.lines import event_words
from passby.node.features.things.shown_commands import account_line, before_asking

BESIDE: Final = {"totals": account_line, "everything": event_words, "asking": before_asking}
