"""The best-before date picker of the forms that add and edit an item."""

from __future__ import annotations

import re

from passby.node.parsing.ambiguity import habits_of
from passby.node.parsing.datetime_grammar import Now
from passby.node.parsing.shelf_life import parse_future_best_before
from passby.node.web.picker_values import date_value
from passby.node.web.request_context import RequestContext
from passby.protocol.errors import UsageError
from passby.protocol.i18n import current_language
from passby.protocol.i18n import gettext as _


def parse_best_before_value(visit: RequestContext, text: str) -> int:
    """Return the end of the submitted day, in Unix milliseconds. Also accepts "2 weeks" and so on.

    Raises:
        UsageError: `text` is not a date, or the day has passed.
    """
    today = date_value(visit.now_ms, visit.zone)
    if re.fullmatch(r"[0-9]{4}-[0-9]{2}-[0-9]{2}", text) and text < today:
        raise UsageError(_("The best-before date can't be in the past."))
    now = Now(visit.now_ms, visit.zone, habits_of(current_language()).month_first)
    return parse_future_best_before(text, now)
