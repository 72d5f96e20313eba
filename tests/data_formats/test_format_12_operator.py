"""Data format 12 loads intact: the guests' former addresses, and the members who keep theirs.

`python -m tests.data_formats.test_format_12_operator` wrote the sample. Later releases must not
rewrite it.
"""

import tarfile
import tempfile
from pathlib import Path

from passby.node.features.guest_hosting._domain_change.history import Address, AddressHistory
from passby.node.features.guest_hosting._tunnel.front import Legacy, Policy
from passby.node.home.atomic_files import PrivateFile

ARCHIVE = Path(__file__).with_name("format_12_operator.tar.xz")
FILES = ("guests/.addresses.json", "tunnel-members.json")
ADDRESSES = [Address("https://new.example", is_managed=True), Address("https://old.example:8443")]
POLICY = Policy(is_on=True, legacy=Legacy(frozenset({b"d" * 32}), 1, frozenset({b"r" * 32})))


def policy_file(folder):
    return PrivateFile(folder / "tunnel-members.json", Policy, Policy())


def test_former_addresses_and_existing_members_load_without_data_loss(tmp_path):
    (tmp_path / "guests").mkdir()
    with tarfile.open(ARCHIVE) as archive:
        for name in FILES:
            (tmp_path / name).write_bytes(archive.extractfile(name).read())
    assert AddressHistory(tmp_path).configured() == ADDRESSES
    assert policy_file(tmp_path).read() == POLICY


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch, tarfile.open(ARCHIVE, "w:xz") as sample:
        for address in reversed(ADDRESSES):
            AddressHistory(Path(scratch)).record(address)
        policy_file(Path(scratch)).write(POLICY)
        for file in FILES:
            sample.add(Path(scratch, file), file)
