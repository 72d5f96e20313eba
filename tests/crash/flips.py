"""Flip bits and tear pages of a killed node's ledger: `python -m tests.crash.flips 200`.

Each seed damages the database or its log in one place. The audit must report the damage, unless the
ledger still equals its state at some earlier moment. Salvage and a real sync session with a healthy
peer must then restore exactly the original content, with a clean audit and the ability to append.
"""

from __future__ import annotations

import random
import sys
import tempfile
from collections import Counter
from pathlib import Path

from tests.crash.ledger_repair import Case, RepairedNode, contents, findings, without_erasures

from passby.node.storage.repair import mend

PAGE = 4096


def damage(path: Path, dice: random.Random) -> str:
    """Damage one file of the ledger at `path`, and return a description."""
    suffix = dice.choice(["", "", "-wal"])
    file = path.with_name(path.name + suffix)
    data = bytearray(file.read_bytes())
    at = dice.randrange(len(data))
    match dice.choice(["bit", "bit", "bit", "header", "cut", "zero", "garbage", "elsewhere"]):
        case "bit":
            data[at] ^= 1 << dice.randrange(8)
            done = f"bit {at}"
        case "header":
            at = dice.randrange(100)
            data[at] ^= 1 << dice.randrange(8)
            done = f"header {at}"
        case "cut":
            del data[at:]
            done = f"cut at {at}"
        case "zero":
            at -= at % 512
            data[at : at + 512] = bytes(len(data[at : at + 512]))
            done = f"sector {at} lost"
        case "garbage":
            at -= at % PAGE
            data[at : at + PAGE] = dice.randbytes(len(data[at : at + PAGE]))
            done = f"page {at} of garbage"
        case _:
            at -= at % PAGE
            other = dice.randrange(len(data) // PAGE) * PAGE
            data[at : at + PAGE] = data[other : other + len(data[at : at + PAGE])]
            done = f"page {at} from {other}"
    file.write_bytes(data)
    return f"{suffix or 'db'}: {done}"


def check(case: Case, seed: int) -> tuple[str, str, int]:
    """Damage, audit, repair and re-sync. Return the damage, verdict and entries fetched."""
    path = case.killed(f"case-{seed}")
    done = damage(path, random.Random(seed))
    verdict = "found" if findings(path) != case.said else _check_undetected_damage(case, path)
    salvaged = mend(path).salvaged
    healing = RepairedNode(path, case.own)
    try:
        fetched = healing.sync_from(case.peer)
        held, whole = contents(healing.store), case.whole
        if not salvaged.entries:
            # The schema was unreadable, so the record of local erasures is lost too.
            held, whole = without_erasures(held), without_erasures(whole)
        assert held == whole, f"{seed}: {done}: not what it was"
        assert healing.writer.refusal is None, f"{seed}: {done}: {healing.writer.refusal}"
        assert healing.store.integrity() == []
    finally:
        healing.close()
    assert findings(path) == case.said, f"{seed}: {done}"
    return done, verdict, fetched


def _check_undetected_damage(case: Case, path: Path) -> str:
    """Assert that a damaged ledger that passed the audit is intact or a valid earlier state.

    Return "harmless" or "older", respectively.
    """
    node = RepairedNode(path, case.own)
    try:
        held = contents(node.store)
        if held == case.whole:
            # The damage hit unused bytes, or a page that has a newer version in the log.
            assert node.writer.refusal is None
            return "harmless"
        # The end of the log is lost, as after any kill. That leaves a consistent earlier state.
        for author, (head, records, *_) in held.items():
            assert records == case.whole[author][1][-head.seq :]
        own = held.get(case.own)
        if own is None or own[0] != case.whole[case.own][0]:
            assert node.writer.refusal is not None, "an own entry is lost, and nobody says"
        return "older"
    finally:
        node.close()


def main(count: int) -> None:
    """Damage and repair `count` copies of a ledger, and print each result."""
    with tempfile.TemporaryDirectory() as folder:
        case = Case(Path(folder))
        seen: Counter[str] = Counter()
        fetched = 0
        for seed in range(count):
            done, verdict, came = check(case, seed)
            seen[verdict] += 1
            fetched += came
            print(f"{seed:4} {done:32} {verdict:9} {came:5} fetched")
        print(f"{count} damaged ledgers, all healed: {dict(seen)}, {fetched} entries fetched")


if __name__ == "__main__":
    main(int(sys.argv[1]) if len(sys.argv) > 1 else 200)
