"""Keyword lists for classifying a reply, for example as a yes, a no, a counter-offer or thanks.

The entries are in `reply_words.txt`, in lower case and without accents. They cover English, German,
Dutch, French and Spanish.
"""

from __future__ import annotations

from typing import Final

from passby.node.parsing.word_table_loader import phrases, tables, words

_TABLES: Final = tables(__file__)

YES: Final = words(_TABLES["yes"])
NO: Final = words(_TABLES["no"])
SORRY: Final = words(_TABLES["sorry"])
LEIDER: Final = words(_TABLES["leider"])
THANKS: Final = words(_TABLES["thanks"])
BESIDE: Final = words(_TABLES["beside"])
GRANTING: Final = phrases(_TABLES["granting"])
NO_PROBLEM: Final = phrases(_TABLES["no_problem"])
YOURS: Final = words(_TABLES["yours"])
TAKING: Final = phrases(_TABLES["taking"])
DENYING: Final = words(_TABLES["denying"])
MINE: Final = words(_TABLES["mine"])
PAYING: Final = words(_TABLES["paying"])
PAID: Final = words(_TABLES["paid"])
HANDING: Final = words(_TABLES["handing"])
MONEY: Final = words(_TABLES["money"])
COMING: Final = words(_TABLES["coming"])
MAY: Final = words(_TABLES["may"])
HAVING: Final = words(_TABLES["having"])
REFUSING: Final = words(_TABLES["refusing"])
TELLING: Final = words(_TABLES["telling"])
TOO_LITTLE: Final = phrases(_TABLES["too_little"])
NOT_THEN: Final = phrases(_TABLES["not_then"])
CALLING_OFF: Final = phrases(_TABLES["calling_off"])
WELL: Final = phrases(_TABLES["well"])
GOT: Final = phrases(_TABLES["got"])
COME: Final = words(_TABLES["come"])
ONLY: Final = words(_TABLES["only"])
BACK: Final = phrases(_TABLES["back"])
STARS: Final = words(_TABLES["stars"])
ASKING: Final = words(_TABLES["asking"])
TALKING: Final = words(_TABLES["talking"])
STATING: Final = words(_TABLES["stating"])
LENGTHS: Final = words(_TABLES["lengths"])
THAT: Final = words(_TABLES["that"])
BIDDEN: Final = words(_TABLES["bidden"])
IT: Final = words(_TABLES["it"])
A: Final = words(_TABLES["a"])
JOINING: Final = words(_TABLES["joining"])
LONGER: Final = words(_TABLES["longer"])
SPANS: Final = words(_TABLES["spans"])
FREE: Final = phrases(_TABLES["free"])
HIM: Final = words(_TABLES["him"])
ANYBODY: Final = words(_TABLES["anybody"])
TO_COME: Final = phrases(_TABLES["to_come"])
BESIDE_STARS: Final = THANKS | BESIDE | words(_TABLES["beside_stars"])
AT_DOOR: Final = phrases(_TABLES["at_door"])
IF: Final = phrases(_TABLES["if"])
