"""`trade reschedule` never silently drops a day that it cannot parse."""

from __future__ import annotations

import pytest

from passby.node.cli.trade_steps import _with_moment
from passby.protocol.errors import UsageError


@pytest.mark.parametrize("words", ["on tusday at 6", "at 6 on thursdy", "uesday at 6"])
def test_a_misspelled_weekday_is_refused(words: str) -> None:
    with pytest.raises(UsageError):
        _with_moment(["5c77aa01", *words.split()])


def test_reschedule_arguments_are_split_into_trade_id_time_and_reason() -> None:
    typed = ["5c77aa01", "on", "Thursday", "at", "6,", "sorry"]
    assert _with_moment(typed) == (["5c77aa01"], "on Thursday at 6", "sorry")
