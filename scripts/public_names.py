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
            case ast.ImportFrom(module=str(source)) if folder not in (None, source):
                if not source.startswith("passby."):
                    continue
                names |= {alias.asname or alias.name for alias in node.names}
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
            markers = ast.unparse(ast.Tuple([*node.bases, *node.decorator_list]))
            if "Protocol" not in markers:
                yield from calls_of(node.body, f"{name}.")
            has_all_fields = not any(ast.unparse(base)[0] == "_" for base in node.bases)
            if has_all_fields and any(
                marker in markers for marker in ("dataclass", "NamedTuple", "Struct")
            ):
                fields = [
                    statement for statement in node.body if isinstance(statement, ast.AnnAssign)
                ]
                fields = [field for field in fields if "init=False" not in ast.unparse(field)]
                params = [ast.unparse(field.target) + "?" * bool(field.value) for field in fields]
                params = ["*"] * any(keyword.arg == "kw_only" for keyword in node.keywords) + params
                yield " ".join([name, *("*" if param == "_" else param for param in params)])
        elif isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
            arguments = node.args
            positional = [arg.arg for arg in (*arguments.posonlyargs, *arguments.args)]
            required = len(positional) - len(arguments.defaults)
            params = [
                arg_name + "?" * (index >= required) for index, arg_name in enumerate(positional)
            ]
            keyword_only = zip(arguments.kwonlyargs, arguments.kw_defaults, strict=True)
            params += ["*"] * bool(arguments.kwonlyargs) + [
                arg.arg + "?" * bool(default) for arg, default in keyword_only
            ]
            yield " ".join(
                [within + name, *(param for param in params if param not in ("self", "cls"))]
            )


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
