"""A line without a verb, as in a newspaper: "guitar lessons, 30 euro an hour"."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from passby.node.cli.command import Session, run_instead, run_line
from passby.node.cli.instead import ALIASES, no_command
from passby.node.cli.shown_first import show_first
from passby.node.cli.typed_lot import read_words
from passby.node.cli.which import chosen_line, is_named
from passby.node.formats.said_lot import each_priced
from passby.node.reading import reply_words as known
from passby.node.reading.command_phrases import plain
from passby.node.reading.nearest_deed import is_typo
from passby.protocol.errors import LocalError
from passby.protocol.language import say


def offer_as_said(session: Session, words: tuple[str, ...]) -> None:
    """Offer what begins with no command and has a price; of anything else, ask what is meant."""
    if not is_talk(words) and _is_mistyped(words):
        raise no_command(words[0])
    from passby.node.reading.reader import is_for_all

    text, said = " ".join(words), read_words(session, words)
    about = {
        "find": say("look for it"),
        "request": say("ask all neighbours for it"),
        "offer": say("offer it to all neighbours"),
        "buy": say("ask for it"),
    }
    verbs: Sequence[str]
    if said.price is None or is_talk(words) or not is_for_all(text) or not is_ad(session, words):
        question, verbs = say("What about “{thing}”?", thing=text), ("find", "request", "offer")
    elif said.price.minor and not each_priced(text) and is_named(session, "take", words):
        question = say("Do you sell “{thing}”, or would you buy one?", thing=said.name)
        verbs = ("offer", "buy")
    else:
        from passby.node.cli.lots import lend_command, offer_command

        run_instead(session, lend_command if said.is_lent else offer_command, name=words)
        return
    line = chosen_line(session, question, [(about[verb], [verb, *words]) for verb in verbs])
    show_first()
    run_line(session, [*ALIASES.get(line[0], line[:1]), *line[1:]])


def is_talk(words: Sequence[str]) -> bool:
    """Tell whether somebody speaks to another: that never puts anything on offer."""
    bare = [plain(word) for word in " ".join(words).split()]
    first = next((word for word in bare if word not in known.BESIDE), "")
    is_answer = first in known.YES | known.NO | known.SORRY | known.THANKS
    return is_answer or not (known.TALKING | known.YOURS).isdisjoint(bare)


def is_ad(session: Session, words: Sequence[str]) -> bool:
    """Tell whether words without a verb name a thing."""
    try:
        said = session.post("/v1/understand", {"words": " ".join(words)})
    except LocalError:
        return False
    return said.get("known") is not False  # of two readings, a person chooses first


def _is_mistyped(words: tuple[str, ...]) -> bool:
    """Tell whether a line begins with a command in which a letter is wrong, and with no thing."""
    from passby.node.cli import COMMANDS

    first, *rest = " ".join(words).casefold().split()
    is_name_there = any(
        word[:1].isalpha() and word not in {"euro", "euros", "for"} for word in rest
    )
    known = (one for one in (*COMMANDS, *ALIASES) if one[0] == first[0] and f"{one}s" != first)
    return is_name_there and any(len(one) > _SHORT and is_typo(first, one) for one in known)


_SHORT: Final = 3
"""Letters of words that are all alike."""
