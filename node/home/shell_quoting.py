"""Quoting for the commands that passby prints, so that they work when pasted into a POSIX shell."""

from __future__ import annotations

import os
import re
from itertools import groupby
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Iterable

# Unlike `shlex.quote`, this leaves non-ASCII letters unquoted. zsh expands a leading "=".
# They are matched by negation, because a range of all of Unicode takes 2 ms to compile.
_SAFE: Final = re.compile(r"(?!=)(?:[\w@%+=:,./-]|[^\x00-\x7f])+", re.ASCII)


def shell_word(word: str | os.PathLike[str]) -> str:
    """Quote a word or path as one shell argument.

    Characters that a terminal cannot show, such as the undecodable bytes of a file name, are
    written as a `printf` substitution. A newline stays as it is, because that would drop it.
    """
    parts = []
    for is_shown, run in groupby(os.fspath(word), lambda char: char.isprintable() or char == "\n"):
        text = "".join(run)
        if not is_shown:
            parts.append(f'''"$(printf '{_octal(text)}')"''')
        elif _SAFE.fullmatch(text):
            parts.append(text)
        elif "'" in text and not re.search(r'["$`\\!]', text):
            parts.append(f'"{text}"')
        else:
            parts.append("'" + text.replace("'", "'\\''") + "'")
    return "".join(parts) or "''"


def _octal(text: str) -> str:
    try:
        encoded = os.fsencode(text)
    except UnicodeEncodeError:
        encoded = text.encode("utf-8", "replace")
    return "".join(f"\\{byte:03o}" for byte in encoded)


def shell_path(path: str | os.PathLike[str]) -> str:
    """Quote a path like `shell_word`, with "./" before one that would look like an option."""
    text = os.fspath(path)
    return shell_word(f"./{text}" if text.startswith("-") else text)


def shell_line(arguments: Iterable[str]) -> str:
    """Quote each argument with `shell_word`, and join them with spaces."""
    return " ".join(map(shell_word, arguments))


def shell_text(words: str | Iterable[str]) -> str:
    """Quote free text, such as an item's name, for a command that joins its arguments with spaces.

    Plain words stay unquoted, and any other text is quoted as a whole. Text that would look like an
    option gets a leading space, which such commands ignore.
    """
    tokens = (words if isinstance(words, str) else " ".join(words)).split()
    text = " ".join(tokens)
    if all(shell_word(token) == token and not token.startswith("-") for token in tokens):
        return text
    return shell_word(f" {text}" if text.startswith("-") else text)
