"""The test tree mirrors the source tree."""

from __future__ import annotations

from pathlib import Path

TESTS = Path(__file__).resolve().parent
ROOT = TESTS.parent
# Directories without Python files hold test data, and need no source package.
FOLDERS = {
    path.parent.relative_to(TESTS)
    for package in ("protocol", "ledger", "geo", "node")
    for path in (TESTS / package).rglob("*.py")
}


def test_every_test_folder_has_a_source_package() -> None:
    assert Path("node/features/items") in FOLDERS
    assert {folder for folder in FOLDERS if not (ROOT / folder / "__init__.py").is_file()} == set()


def test_every_test_file_is_named_after_a_module_or_its_package() -> None:
    misnamed = []
    for folder in sorted(FOLDERS):
        names = {folder.name, *(module.stem for module in (ROOT / folder).glob("*.py"))}
        prefixes = tuple(f"test_{name}_" for name in names)
        misnamed += [
            folder / file.name
            for file in (TESTS / folder).glob("test_*.py")
            if not f"{file.stem}_".startswith(prefixes)
        ]
    assert misnamed == [], "use test_<module>.py or test_<module>_<aspect>.py"
