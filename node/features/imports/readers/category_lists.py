"""Selection of one category from the list that a shop has filed a product under."""

from __future__ import annotations

import re
from typing import Final

from passby.node.features.imports.readers.column_headers import HOME_CATEGORIES, ROOT_CATEGORIES
from passby.node.parsing.word_table_loader import folded

_LIST_SEPARATOR: Final = re.compile(r"\||(?<!\\),(?![\s0-9])|(?<!&amp)(?<!&gt)(?<![0-9]);|\n")
_SPACED_COMMA: Final = re.compile(r"(?<!\\),\s+")
"""Matches a comma that may separate categories or be part of one: "Food, Beverages & Tobacco"."""
_LEVEL_SEPARATOR: Final = re.compile("[/>]")
_PLURAL_HEADERS: Final = frozenset({"categories", "kategorien", "categorieen", "categorias"})


def main_category(cell: str, header: str) -> str:
    """Return the most specific category path in a cell, or "" if it names only the shop's root.

    "Default Category/Gear,Default Category/Gear/Bags" gives "Gear/Bags". Of equally long paths, the
    first wins. `header` is the header of the cell's column.
    """
    is_list = not _PLURAL_HEADERS.isdisjoint(folded(header))
    paths: list[list[str]] = []
    for entry in _LIST_SEPARATOR.split(cell):
        parts = [_levels(part) for part in _SPACED_COMMA.split(entry)]
        share_top_level = len({tuple(levels[:1]) for levels in parts}) == 1
        paths += parts if is_list or share_top_level else [_levels(entry)]
    paths = [levels for levels in paths if _key("".join(levels)) not in HOME_CATEGORIES] or paths
    deepest = max(paths, key=len)
    return "/".join(deepest)


def _levels(path: str) -> list[str]:
    levels = [level.strip() for level in _LEVEL_SEPARATOR.split(path) if level.strip()]
    return levels[1:] if levels and _key(levels[0]) in ROOT_CATEGORIES else levels


def _key(name: str) -> str:
    return "".join(folded(name))
