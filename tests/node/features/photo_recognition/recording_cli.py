"""Runs the CLI with all outgoing data recorded before encryption.

Next to the data directory, the `.sent` file records what is sent to peers, and the `.dialled` file
records every other connection.
"""

from __future__ import annotations

import sys
from pathlib import Path
from typing import Any

from noise.connection import NoiseConnection

if __name__ == "__main__":
    home, encrypt = Path(sys.argv[2]), NoiseConnection.encrypt

    def note(ending: str, data: bytes) -> None:
        with home.with_suffix(ending).open("ab") as file:
            file.write(data)

    def noting(self: NoiseConnection, data: bytes) -> Any:
        note(".sent", data)
        return encrypt(self, data)

    def heard(event: str, given: tuple[Any, ...]) -> None:
        if event in {"socket.connect", "socket.sendto", "socket.sendmsg"}:
            note(".dialled", f"{given[1]}\n".encode())

    NoiseConnection.encrypt = noting
    note(".dialled", b"")
    sys.addaudithook(heard)
    from passby.node.cli import main

    main()
