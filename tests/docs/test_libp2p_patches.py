"""docs/design/libp2p-patches.md lists every change to libp2p, each with a test that exists."""

from __future__ import annotations

import ast
import inspect
import re
import tomllib
from collections.abc import Iterator
from importlib import import_module
from pathlib import Path

from passby.node.net_libp2p.patches import VERSION

_ROOT = Path(__file__).parents[2]
_PAGE = (_ROOT / "docs/design/libp2p-patches.md").read_text()
_LISTED = set(re.findall(r"`([^`]+)`", _PAGE))
_SOURCES = {
    path.stem: ast.parse(path.read_text())
    for path in (_ROOT / "node/net_libp2p").glob("*.py")
    if path.stem != "__init__"
}


def _libp2p_names(tree: ast.Module) -> dict[str, list[str]]:
    """Map each variable that refers to libp2p modules or classes to their full names."""
    names: dict[str, list[str]] = {}
    for node in ast.walk(tree):
        match node:
            case ast.Import(aliases):
                names |= {alias.asname or alias.name: [alias.name] for alias in aliases}
            case ast.ImportFrom(module, aliases):
                names |= {each.asname or each.name: [f"{module}.{each.name}"] for each in aliases}
            case ast.Assign(
                [ast.Name(name)], ast.Call(ast.Name("import_module"), [ast.Constant(str(module))])
            ):
                names[name] = [module]
    for node in ast.walk(tree):
        match node:
            case ast.For(ast.Name(name), ast.Tuple(items)):
                names[name] = [full for item in items for full in names.get(ast.unparse(item), [])]
    return {name: [n for n in full if n.startswith("libp2p")] for name, full in names.items()}


def _replaced_attributes() -> Iterator[str]:
    for tree in _SOURCES.values():
        names = _libp2p_names(tree)
        for node in ast.walk(tree):
            match node:
                case ast.Attribute(ctx=ast.Store()):
                    root, _, attribute = ast.unparse(node).partition(".")
                case ast.Subscript(
                    ast.Call(ast.Name("vars"), [ast.Name(root)]), ast.Constant(str(attribute))
                ) | ast.Call(
                    ast.Name("setattr"), [ast.Name(root), ast.Constant(str(attribute)), _]
                ):
                    pass
                case _:
                    continue
            yield from (f"{full}.{attribute}" for full in names.get(root, []))


def _subclasses() -> Iterator[tuple[type, list[type]]]:
    """Yield each subclass of a libp2p implementation, with its libp2p base classes."""
    for stem in _SOURCES:
        module = import_module(f"passby.node.net_libp2p.{stem}")
        for _, cls in inspect.getmembers(module, inspect.isclass):
            bases = [base for base in cls.__mro__[1:] if base.__module__.startswith("libp2p")]
            if cls.__module__ == module.__name__ and bases and not inspect.isabstract(bases[0]):
                yield cls, bases


def test_the_manual_lists_exactly_the_libp2p_attributes_that_passby_replaces() -> None:
    assert set(_replaced_attributes()) == {name for name in _LISTED if name.startswith("libp2p.")}


def test_the_manual_lists_exactly_the_libp2p_methods_that_passby_overrides() -> None:
    overridden = {
        f"{cls.__name__}.{name}"
        for cls, bases in _subclasses()
        for name, _ in inspect.getmembers(cls, inspect.isfunction)
        if name not in ("__init__", "__annotate_func__")
        if name in vars(cls) and hasattr(bases[0], name)
    }
    assert overridden == {name for name in _LISTED if re.fullmatch(r"[A-Z]\w+\.\w+", name)}


def test_the_manual_lists_every_private_libp2p_attribute_that_passby_uses() -> None:
    private = r"\._[a-z]\w*"
    used = set[str]()
    for cls, bases in _subclasses():
        inherited = re.findall(private, "".join(map(inspect.getsource, bases)))
        used |= set(re.findall(private, inspect.getsource(cls))) & set(inherited)
    for tree in _SOURCES.values():
        own = {f".{node.name}" for node in ast.walk(tree) if isinstance(node, ast.FunctionDef)}
        used |= set(re.findall(rf"(?<!\bself)(?<!passby\.node){private}", ast.unparse(tree))) - own
    library = Path(inspect.getfile(import_module("libp2p"))).parent
    text = "".join(path.read_text("utf-8") for path in library.rglob("*.py"))
    folders = (_ROOT / "node/net_libp2p", _ROOT / "node/network")
    source = "".join(path.read_text("utf-8") for folder in folders for path in folder.glob("*.py"))
    ours = set(re.findall(r"(?:\bself\.|\bdef )(_\w+)", source))
    used -= {f".{name}" for name in ours} - set(re.findall(private, text))
    assert {name[1:] for name in used} <= {name.rpartition(".")[2] for name in _LISTED}


def test_every_documented_libp2p_patch_names_a_test_that_exists() -> None:
    existing = {
        name
        for path in (_ROOT / "tests").rglob("test_*.py")
        for name in re.findall(r"def (test_\w+)", path.read_text())
    }
    for entry in _PAGE.split("\n- ")[1:]:
        named = set(re.findall(r"`(test_\w+)`", entry))
        assert named, entry
        assert named <= existing


def test_the_libp2p_dependency_is_pinned_to_the_version_that_passby_patches() -> None:
    pin = f"libp2p=={VERSION}"
    project = tomllib.loads((_ROOT / "pyproject.toml").read_text())["project"]
    assert pin in [line.partition(";")[0] for line in project["dependencies"]]
    assert pin in (_ROOT / "constraints.txt").read_text().split()
    assert pin in _LISTED
