"""Maps the commands in a trade's `your_turn` list back to the names of their actions."""

from __future__ import annotations

from typing import Final

_ACTIONS: Final = {
    ("neighbour", "vouch"): "vouch",
    ("trade", "cancel"): "cancel",
    ("trade", "relist"): "putback",
    ("trade", "return"): "return",
}


def split_step_command(command: str) -> list[str]:
    """Split a step's command into the program, the action's name in the API, and the arguments.

    For example, `passby trade relist 5c77aa01` becomes `["passby", "putback", "5c77aa01"]`.
    """
    words = command.split()
    if len(words) > 2 and (action := _ACTIONS.get((words[1], words[2]))):
        return [words[0], action, *words[3:]]
    return words
