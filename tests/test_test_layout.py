"""The test tree mirrors the source tree, with or without the underscores of private names."""

from __future__ import annotations

from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent


def mirrored_folders(root: Path) -> set[Path]:
    # Directories without Python files hold test data, and need no source package.
    return {
        path.parent.relative_to(root / "tests")
        for package in ("protocol", "ledger", "geo", "node")
        for path in (root / "tests" / package).rglob("*.py")
    }


def source_package(root: Path, folder: Path) -> Path:
    package = root
    for part in folder.parts:
        package /= part if (package / part / "__init__.py").is_file() else f"_{part}"
    return package


def folders_without_a_package(root: Path) -> set[Path]:
    return {
        folder
        for folder in mirrored_folders(root)
        if not (source_package(root, folder) / "__init__.py").is_file()
    }


def misnamed_files(root: Path) -> list[Path]:
    misnamed = []
    for folder in sorted(mirrored_folders(root)):
        modules = source_package(root, folder).glob("*.py")
        names = {folder.name, *(module.stem for module in modules)}
        names |= {name.removeprefix("_") for name in names}
        prefixes = tuple(f"test_{name}_" for name in names)
        misnamed += [
            folder / file.name
            for file in (root / "tests" / folder).glob("test_*.py")
            if not f"{file.stem}_".startswith(prefixes)
        ]
    return misnamed


def test_every_test_folder_has_a_source_package() -> None:
    assert Path("node/features/items") in mirrored_folders(ROOT)
    assert folders_without_a_package(ROOT) == set()


def test_every_test_file_is_named_after_a_module_or_its_package() -> None:
    assert misnamed_files(ROOT) == [], "use test_<module>.py or test_<module>_<aspect>.py"


def test_test_paths_may_omit_the_leading_underscore_of_private_modules_and_packages(
    tmp_path: Path,
) -> None:
    sources = ("__init__", "_cache", "_bins/__init__", "_bins/api")
    tests = ("test_cache", "bins/test_api", "bins/test_bins", "bins/test_typo", "gone/test_gone")
    for name in (*(f"node/{name}" for name in sources), *(f"tests/node/{name}" for name in tests)):
        path = tmp_path / f"{name}.py"
        path.parent.mkdir(parents=True, exist_ok=True)
        path.touch()
    assert folders_without_a_package(tmp_path) == {Path("node/gone")}
    assert misnamed_files(tmp_path) == [Path("node/bins/test_typo.py")]
