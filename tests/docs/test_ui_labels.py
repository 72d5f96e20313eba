"""Each label that the manual quotes is a message that the program really shows.

A quoted label is capitalised text in bold or in quotation marks. Bold text that ends in a full
stop, colon or comma is emphasis. Write a variable part as a one-word example, as in
**Accept €8**, and add anything that is not a label to `NOT_LABELS`.
"""

from __future__ import annotations

import re
from functools import cache
from pathlib import Path

import pytest
from babel.messages.pofile import read_po
from tests.docs.replay import ROOT

DOCS = ROOT / "docs"
USER_PAGES = (
    ROOT / "README.md",
    *sorted(DOCS.glob("tutorial/*.md")),
    *sorted(DOCS.glob("guides/*.md")),
    DOCS / "design" / "privacy.md",
    DOCS / "design" / "threat-model.md",
    DOCS / "reference" / "configuration.md",
    DOCS / "reference" / "glossary.md",
)
NOT_LABELS = {
    "concepts.md": {"Anna", "Gossip", "Leiter", "Sync"},
    "configuration.md": {"No restart needed", "OpenStreetMap"},
    "daemon.md": {"Enable host networking"},
    "faq.md": {"Leiter"},
    "import-export.md": {"Archived", "Artist", "Author", "Potatoes, 5 kg"},
    "install.md": {"WAL-reset bug"},
    "offline.md": {"Add to Home Screen"},
    "phones.md": {"DNS rebind protection"},
    "regions.md": {"A price", "Numbers and dates"},
    "searching.md": {
        "Bosch drill, hardly used",
        "Came off my 2014 Toyota Yaris",
        "For",
        "Leiter",
        "Miele S5",
        "Volvo XC60 load cover",
    },
    "threat-model.md": {
        "A guest's backup and recovery phrase survive a sign-out",
        "Act in the guest's name",
        "I have the goods",
        "I know this person",
        "See the guest's [live position](../guides/routes.md#use-your-live-position)",
        "Steal the recovery phrase",
    },
}
"""Sample input, emphasis and the labels of other programs, by page."""

CODE = re.compile(r"(?ms)^ *```.*?^ *```$|`[^`]*`|<img[^>]*>")
QUOTED = re.compile(r'\*\*([^*]+)\*\*|"([^"]+)"|“([^”]+)”')
PLACEHOLDER = re.compile(r"\{\w*\}")


def normalised(text: str) -> str:
    return " ".join(text.replace("’", "'").split()).removesuffix(" (optional)").strip(" .,:")


@cache
def messages() -> frozenset[str]:
    """Return the English messages. Another test keeps the catalogue in step with the source."""
    with (ROOT / "node/i18n/locale/de/LC_MESSAGES/passby.po").open("rb") as file:
        ids = [message.id for message in read_po(file)]
    return frozenset(
        normalised(text) for id_ in ids for text in ([id_] if isinstance(id_, str) else id_)
    )


def is_shown(label: str) -> bool:
    """Return whether `label` is in the message catalogue. A placeholder matches one word."""
    return label in messages() or any(
        re.fullmatch(r"\S+".join(map(re.escape, parts)), label)
        for parts in map(PLACEHOLDER.split, messages())
        if re.search("[A-Za-z]{4}", "".join(parts)) and all(part in label for part in parts)
    )


def unknown_labels(markdown: str) -> set[str]:
    quoted = {
        normalised(bold + straight + curly)
        for bold, straight, curly in QUOTED.findall(CODE.sub("`", markdown))
        if not bold.endswith((".", ":", ","))
    }
    return {
        text for text in quoted if text[:1].isupper() and "`" not in text and not is_shown(text)
    }


@pytest.mark.parametrize("page", USER_PAGES, ids=lambda page: page.relative_to(ROOT).as_posix())
def test_every_ui_label_quoted_in_the_manual_exists_in_the_program(page: Path) -> None:
    unknown = unknown_labels(page.read_text(encoding="utf-8"))
    assert unknown - NOT_LABELS.get(page.name, set()) == set()


def test_the_label_check_reports_unknown_labels_but_ignores_emphasis_and_code() -> None:
    markdown = """
- **A lead-in.** Tap **Accept €8** or "Say
  yes", then **Accept the last one** and `"Code"`. Open "Settings" or **This node**.
"""
    assert unknown_labels(markdown) == {"Say yes", "Accept the last one", "This node"}
