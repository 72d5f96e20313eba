"""Print the public names of this checkout, with one line per module.

    python scripts/public_names.py > tests/public_names/$(git rev-parse --short HEAD).txt

With `--calls`, print one line per function, method and record class instead, with its parameters.
Save that output in a `.calls` file. `*` precedes keyword-only parameters, and `?` follows
parameters that have a default.

Public names are the classes, functions, type aliases and constants that a module defines or lists
in `__all__`. For a package, they also include the names that it imports from passby, because users
import those from the package.
"""

from __future__ import annotations

import ast
import sys
from collections.abc import Iterator
from pathlib import Path

PACKAGES = ("protocol", "ledger", "geo", "node")


def names_of(tree: ast.Module, folder: str | None) -> set[str]:
    """Return the public top-level names of a module, including a package's re-exports.

    `folder` is the dotted path of a package, or None for a plain module. A package's own submodules
    do not count as names.
    """
    names = set()
    for node in tree.body:
        match node:
            case ast.ImportFrom(module=str(place)) if folder not in (None, place):
                if not place.startswith("passby."):
                    continue
                names |= {one.asname or one.name for one in node.names}
            case ast.ClassDef(name=name) | ast.FunctionDef(name=name):
                names.add(name)
            case ast.AsyncFunctionDef(name=name) | ast.AnnAssign(target=ast.Name(id=name)):
                names.add(name)
            case ast.Assign(targets=[ast.Name(id="__all__")], value=value):
                names |= set(ast.literal_eval(value))
            case ast.Assign(targets=targets):
                names |= {target.id for target in targets if isinstance(target, ast.Name)}
            case _:
                pass
    return {name for name in names if not name.startswith("_")}


def calls_of(body: list[ast.stmt], within: str = "") -> Iterator[str]:
    """Yield one line per public function, method and record class, with its parameters."""
    for node in body:
        name = getattr(node, "name", "_")
        if name.startswith("_") and name != "__init__":
            continue
        if isinstance(node, ast.ClassDef):
            kinds = ast.unparse(ast.Tuple([*node.bases, *node.decorator_list]))
            if "Protocol" not in kinds:
                yield from calls_of(node.body, f"{name}.")
            is_whole = not any(ast.unparse(one)[0] == "_" for one in node.bases)
            if is_whole and any(kind in kinds for kind in ("dataclass", "NamedTuple", "Struct")):
                fields = [one for one in node.body if isinstance(one, ast.AnnAssign)]
                fields = [one for one in fields if "init=False" not in ast.unparse(one)]
                said = [ast.unparse(one.target) + "?" * bool(one.value) for one in fields]
                said = ["*"] * any(one.arg == "kw_only" for one in node.keywords) + said
                yield " ".join([name, *("*" if one == "_" else one for one in said)])
        elif isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
            has = node.args
            placed = [one.arg for one in (*has.posonlyargs, *has.args)]
            needed = len(placed) - len(has.defaults)
            said = [one + "?" * (at >= needed) for at, one in enumerate(placed)]
            named = zip(has.kwonlyargs, has.kw_defaults, strict=True)
            said += ["*"] * bool(has.kwonlyargs) + [one.arg + "?" * bool(to) for one, to in named]
            yield " ".join([within + name, *(one for one in said if one not in ("self", "cls"))])


def main() -> None:
    """Print the public names, or with `--calls` the signatures, of this checkout."""
    root = Path(__file__).resolve().parent.parent
    for path in sorted(path for package in PACKAGES for path in (root / package).rglob("*.py")):
        module = ".".join(path.relative_to(root).with_suffix("").parts).removesuffix(".__init__")
        tree = ast.parse(path.read_text(encoding="utf-8"))
        if "--calls" in sys.argv:
            print(*(f"{module}:{line}\n" for line in calls_of(tree.body)), sep="", end="")
            continue
        names = names_of(tree, f"passby.{module}" if path.name == "__init__.py" else None)
        print(f"passby.{module}:", *sorted(names))


if __name__ == "__main__":
    main()
