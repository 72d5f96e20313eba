"""Wait for a condition that is expensive to check, such as the output of a command."""

import time

from passby.protocol.errors import Exit, LocalError

_PAUSE_MIN_S = 0.05
_PAUSE_MAX_S = 1


class CommandError(AssertionError):
    """A command that had to succeed has failed."""

    def __init__(self, exit_code, stderr):
        super().__init__(stderr)
        self.exit_code = exit_code


def until(check, timeout_s=60):
    """Call `check` until its result is true, and return that result.

    The pause grows with the time waited, so that polling leaves the CPU to the nodes under test.
    A refusal is retried too, because a node refuses to show an entry that has not arrived yet.
    """
    started_s = time.monotonic()
    while True:
        waited_s = time.monotonic() - started_s
        try:
            if result := check():
                return result
        except (CommandError, LocalError) as error:
            if error.exit_code != Exit.REFUSED or waited_s >= timeout_s:
                raise
        assert waited_s < timeout_s, f"the condition was not met within {timeout_s} s"
        time.sleep(min(_PAUSE_MIN_S + waited_s / 2, _PAUSE_MAX_S))


def wait_for_chain(author, reader):
    """Wait until the node `reader` has every entry that `author` has written so far."""
    key, seq = author.get("/v1/id")["author"], author.get("/v1/status")["head"]["seq"]
    until(
        lambda: any(
            head["author"] == key and head["seq"] >= seq
            for head in reader.get("/v1/ledger/heads")["heads"]
        )
    )
