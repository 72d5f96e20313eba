"""The compact string containers behave like the built-in list and dict."""

from __future__ import annotations

from hypothesis import given
from hypothesis import strategies as st

from passby.geo.lexicon.packed_strings import PackedWords, WordNumbers

WORD = st.text("abß€", max_size=3)


@given(st.lists(WORD, unique=True), WORD)
def test_packed_word_containers_behave_like_a_list_and_a_dict(words: list[str], other: str) -> None:
    assert list(PackedWords(words)) == words
    numbers, plain = WordNumbers(words), {word: at for at, word in enumerate(words) if word}
    for word in (*words, other):
        assert numbers.get(word) == plain.get(word)
        assert (word in numbers) == (word in plain)
