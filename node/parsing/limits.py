"""How long a text may be that is read as an amount, a price or a time."""

from __future__ import annotations

from typing import Final

TYPED_MAX: Final = 120
"""Characters of an amount, price, time or code: nobody types more, and each is scanned."""

SENTENCE_MAX: Final = 400
"""Characters of a sentence that is read for its parts: a name has 120, and so has each part."""
