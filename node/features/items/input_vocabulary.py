"""Word lists for parsing the free-text arguments of the `thing` commands.

Most are loaded from `input_vocabulary.txt`.
"""

from __future__ import annotations

from typing import Final

from passby.node.parsing.word_table_loader import meanings_of, tables, words

_TABLES: Final = tables(__file__)

GUESSED: Final = meanings_of(_TABLES["guessed"])
ALONE: Final = meanings_of(_TABLES["alone"])
BEHIND: Final = meanings_of(_TABLES["behind"])
FILLING: Final = frozenset({"", "it", "is", "it is", "it's", "now", "es ist", "het is"})
"""Filler that remains of a phrase like "it is in the shed" once the location has been parsed."""
TOWARDS: Final = words(_TABLES["towards"])
ALL: Final = words(_TABLES["all"])
HAPPENED: Final = words(_TABLES["happened"])
ASKING: Final = words(_TABLES["asking"])
YESTERDAY: Final = words(_TABLES["yesterday"])
BEFORE_TIMES: Final = words(_TABLES["before_times"])
EMPTY: Final = words(_TABLES["empty"])
OF: Final = words(_TABLES["of"])
LEFT: Final = words(_TABLES["left"])
BEFORE_LEFT: Final = words(_TABLES["before_left"])
HALF: Final = words(_TABLES["half"])
BEFORE_HALF: Final = words(_TABLES["before_half"])
BETWEEN: Final = words(_TABLES["between"])
THOUSANDTHS: Final = meanings_of(_TABLES["thousandths"])
