"""Generate the table of collections in docs/reference/configuration.md.

Run `python scripts/collection_reference.py` after changing node/home/_state/catalogue.py.
"""

from __future__ import annotations

from pathlib import Path
from typing import Final

from passby.node.home._state.catalogue import COLLECTIONS
from passby.node.home._state.collection import Collection, Scope

REFERENCE: Final = Path(__file__).parents[1] / "docs" / "reference" / "configuration.md"
_HEADER: Final = "| Collection | Contents | Scope | Exported |\n|---|---|---|---|\n"


def _row(collection: Collection) -> str:
    contents = collection.description[0].upper() + collection.description[1:]
    exported = "yes" if collection.scope is Scope.USER and collection.is_exported else "no"
    return f"| `{collection.name}` | {contents} | {collection.scope.value} | {exported} |\n"


def with_current_table(page: str) -> str:
    """Return the page with the table's rows replaced. Raises ValueError if it has no such table."""
    start = page.index(_HEADER)
    end = page.index("\n\n", start) + 1
    return page[:start] + _HEADER + "".join(map(_row, COLLECTIONS.values())) + page[end:]


def main() -> None:
    """Rewrite the table in place."""
    page = with_current_table(REFERENCE.read_text(encoding="utf-8"))
    REFERENCE.write_text(page, encoding="utf-8")
    print(f"wrote {len(COLLECTIONS)} collections to {REFERENCE}")


if __name__ == "__main__":
    main()
