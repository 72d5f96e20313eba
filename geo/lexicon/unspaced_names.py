"""Finding a product name inside a Chinese, Japanese, Korean or Thai title.

A title names a product if it contains the name, unless the neighbouring characters show that it is
about an accessory ("bicycle basket") or that the name is only part of another word.
"""

from __future__ import annotations

import re
from typing import Final

from passby.protocol.text_folding import folded

_MODIFIER_END: Final = re.compile(
    # Japanese: "X's" and any katakana noun, except for "set" and "junk".
    r"(?!の?(?:セット|ジャンク))(?:の|[ァ-ヺー])"
    # "for X", in Japanese, Chinese and Korean.
    r"| ?(?:[专專専]?用(?![过過了])|向け|対応|的|전용|용)"
    # Common parts and accessories.
    r"| ?(?:部品|配件|零件|[轮輪]胎|充[电電]|保[护護]|支架|[锁鎖灯燈架罩垫墊壳殼膜袋鍵]"
    r"|套(?![装裝])|かご|カゴ|カバー|ケース|パーツ|커버|케이스|부품|거치대)"
)
"""Matches the text after a name that only modifies the real product, which follows it."""
_MODIFIER_START: Final = re.compile(
    folded("(?:สำหรับ|ของ|ใส่|อะไหล่|อุปกรณ์|ยาง|ล้อ|คลุม|เคส|ปลอก|เบาะ|ล็อค|วาง|ชาร์จ|适用于?|適用於?) ?$")
)
"""Matches the text before such a name: "for", or an accessory, which comes first in Thai."""
_KANA: Final = re.compile("[ぁ-ゖ]|[ァ-ヺー]")
_SHORT_KANA_LENGTH: Final = 2
"""Length up to which a kana word is often a chance part of another: イス (chair), アイス (ice)."""


def is_named_in(title: str, name: str) -> bool:
    """Return whether `title` offers the product `name`. Both must be folded.

    If `name` has several words, all of them must occur, and one must be the product itself.
    """
    words = name.split()
    return all(word in title for word in words) and any(
        _is_product(word, title[: found.start()], title[found.end() :])
        for word in words
        if not word.isascii()
        for found in re.finditer(re.escape(word), title)
    )


def _is_product(word: str, before: str, after: str) -> bool:
    if _MODIFIER_END.match(after) or _MODIFIER_START.search(before):
        return False
    is_short_kana = len(word) <= _SHORT_KANA_LENGTH and _KANA.match(word)
    continues_word = _KANA.match(before[-1:]) and (before[-1] < "ァ") == (word[0] < "ァ")
    return not (is_short_kana and continues_word and not before.endswith("の"))
