"""Upgrade copies of the data directory argv[1] on the small file system argv[2].

Each attempt has more free space than the last, until one succeeds. The check for free space is
switched off, as if another program had filled the disk after it. What each attempt has left is
saved beside the data directory, as NAME.full-N.
"""

import shutil
import sys
from itertools import count
from pathlib import Path

from passby.node.storage.database_migration import Upgrade
from passby.protocol.errors import Exit, LocalError

if __name__ == "__main__":
    home, disk = map(Path, sys.argv[1:])
    Upgrade._check_free_space = lambda _self, _files: None
    for number in count():
        copy = shutil.copytree(home, disk / "home")
        (copy / "filler").write_bytes(bytes(shutil.disk_usage(disk).free - number * 64 * 1024))
        failure = None
        try:
            Upgrade(copy).run()
        except LocalError as error:
            failure = error
        (copy / "filler").unlink()
        shutil.move(copy, home.with_name(f"{home.name}.full-{number}"))
        if failure is None:
            break
        assert failure.exit_code is Exit.IO, failure
