"""The date pickers of holiday mode, on a real node."""

from __future__ import annotations

from datetime import date, datetime, timedelta
from pathlib import Path

import pytest
from tests.node.web.browsers import Browser, page_text
from tests.node.web.every_state import unconnected_nodes

pytestmark = pytest.mark.e2e


def test_holiday_mode_covers_the_days_selected_in_the_date_pickers(tmp_path: Path) -> None:
    today = date.today()  # noqa: DTZ011 - the node has the same clock
    first, last = (str(today + timedelta(days)) for days in (3, 10))
    with unconnected_nodes(tmp_path, "Anna") as (node,):
        anna = Browser(node)
        assert "may guess that you’re away" in anna.read("/away")
        for bad in ("", "soon", "2020-01-01", "0001-01-01"):
            assert anna.post("/away", last=bad).status == 422
        assert "must be after the start" in page_text(anna.post("/away", first=last, last=first))

        assert anna.post("/away", first=first, last=last).status == 303
        days = node.get("/v1/away")
        assert [
            f"{datetime.fromtimestamp(days[key] // 1000).astimezone():%F %R}"
            for key in ("from_ms", "until_ms")
        ] == [f"{first} 00:00", f"{last} 23:59"]
        page = anna.get("/away").page
        assert all(f'value="{day}"' in page for day in (first, last))

        assert anna.post("/away", first=str(today), last=last).status == 303
        assert node.get("/v1/away")["away"]
        assert "First day away" not in anna.read("/away")
