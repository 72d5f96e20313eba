"""Print a snapshot of passby's public interface, for a file in tests/public_names/.

    (no option)    COMMIT.txt        one line per module, with its names
    --calls        COMMIT.calls      one line per function, method and record class
    --inventory    COMMIT.inventory  everything that is public, as `KIND OWNER: ITEM...`

In a `.calls` file, `*` precedes keyword-only parameters, and `?` follows those with a default.

A name is public if no part of its dotted path starts with an underscore. A module's names are those
that it defines or lists in `__all__`. For a package, they also include the names and modules that
it imports from passby, because users import those from the package.

Python names are read from the source, so they do not depend on the Python version or the platform.
Commands, flags, settings and routes are found by importing passby.
"""

from __future__ import annotations

import argparse
import ast
import sys
from collections.abc import Iterable, Iterator
from itertools import groupby
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parent.parent
PACKAGES = ("protocol", "ledger", "geo", "node")

Function = ast.FunctionDef | ast.AsyncFunctionDef
Definition = ast.ClassDef | Function


class Entry(NamedTuple):
    """One item of the public interface, such as ("flag", "passby up", "--detach")."""

    kind: str
    owner: str
    item: str


def format_entries(entries: Iterable[Entry]) -> str:
    """Return sorted lines of the form `KIND OWNER: ITEM...`."""
    return "\n".join(
        f"{kind} {owner}: {' '.join(entry.item for entry in group)}"
        for (kind, owner), group in groupby(sorted(set(entries)), key=lambda entry: entry[:2])
    )


def parse_entries(text: str) -> set[Entry]:
    """Parse the output of `format_entries`, ignoring blank lines and `#` comments.

    Raises:
        ValueError: a line is malformed.
    """
    entries = set()
    for line in text.splitlines():
        if content := line.partition("#")[0].strip():
            head, _, items = content.partition(": ")
            kind, _, owner = head.partition(" ")
            if not owner or not items:
                raise ValueError(f"expected `KIND OWNER: ITEM...`, not {line!r}")
            entries |= {Entry(kind, owner, item) for item in items.split()}
    return entries


def is_public(path: str) -> bool:
    """Return whether no part of a dotted path starts with an underscore."""
    return "._" not in f".{path}"


def _statements(scope: ast.AST) -> Iterator[ast.AST]:
    """Yield a scope's statements, including those in blocks but not those in nested scopes."""
    for field in ("body", "handlers", "cases", "orelse", "finalbody"):
        for node in getattr(scope, field, ()):
            match node:
                case ast.If(test=ast.Compare(left=ast.Name("__name__"))):
                    continue  # not executed on import
                case ast.If(test=ast.Name("TYPE_CHECKING"), orelse=at_run_time):
                    yield from _statements(ast.Module(at_run_time, []))
                    continue
            yield node
            if not isinstance(node, Definition):
                yield from _statements(node)


def _targets(node: ast.AST) -> Iterator[ast.AST]:
    """Yield the variables and attributes that a statement assigns, with tuples unpacked."""
    match node:
        case ast.Assign(targets=parts) | ast.Tuple(elts=parts) | ast.List(elts=parts):
            for part in parts:
                yield from _targets(part)
        case ast.AnnAssign(target=part) | ast.Starred(value=part):
            yield from _targets(part)
        case ast.Name() | ast.Attribute():
            yield node


def _bindings(scope: ast.AST) -> Iterator[tuple[str, ast.AST]]:
    """Yield each name that a module or class defines, with the statement that defines it."""
    for node in _statements(scope):
        if isinstance(node, Definition):
            yield node.name, node
        yield from ((target.id, node) for target in _targets(node) if isinstance(target, ast.Name))


class Module:
    """A parsed source file.

    Attributes:
        imports: each module-level import from passby, as (local name, dotted path).
    """

    def __init__(self, name: str, path: Path) -> None:
        self.name = name
        self.is_package = path.name == "__init__.py"
        self.tree = ast.parse(path.read_bytes(), path)
        self.imports = [pair for pair in self._imports() if pair[1].startswith("passby.")]

    def _imports(self) -> Iterator[tuple[str, str]]:
        # ruff forbids relative imports.
        for node in _statements(self.tree):
            if isinstance(node, ast.ImportFrom):
                for alias in node.names:
                    yield alias.asname or alias.name, f"{node.module}.{alias.name}"
            elif isinstance(node, ast.Import):
                yield from ((alias.asname, alias.name) for alias in node.names if alias.asname)

    def names(self) -> set[str]:
        """Return the public top-level names, including a package's re-exports."""
        names = {name for name, _ in self.imports if self.is_package}
        for name, node in _bindings(self.tree):
            names.update(ast.literal_eval(node.value) if name == "__all__" else [name])
        return set(filter(is_public, names))


class Sources:
    """The Python modules of a source tree."""

    def __init__(self, root: Path) -> None:
        top = root / "src" / "passby"
        files = {path.relative_to(top): path for path in top.glob("*.py")}
        for package in PACKAGES:
            files |= {path.relative_to(root): path for path in (root / package).rglob("*.py")}
        self._paths = {
            ".".join(("passby", *relative.with_suffix("").parts)).removesuffix(".__init__"): path
            for relative, path in sorted(files.items())
        }

    def public_modules(self) -> Iterator[Module]:
        """Parse and yield each public module. The `__main__` of a public package is public too."""
        for name, path in self._paths.items():
            if is_public(name.removesuffix(".__main__")):
                yield Module(name, path)

    def entries(self) -> Iterator[Entry]:
        """Yield the public modules, names, class members, parameters and private re-exports."""
        for module in self.public_modules():
            package, _, basename = module.name.rpartition(".")
            if package:
                yield Entry("module", package, basename)
            yield from (Entry("name", module.name, name) for name in module.names())
            for name, source in module.imports:
                if is_public(name) and not is_public(source):
                    yield Entry("re-export", module.name, source)
            for name, node in _bindings(module.tree):
                if is_public(name):
                    yield from self._contents(module, node, f"{module.name}.{name}")

    def _contents(self, module: Module, node: ast.AST, path: str) -> Iterator[Entry]:
        """Yield the parameters or members that `node` makes public under the name `path`."""
        match node:
            case ast.FunctionDef(args=args) | ast.AsyncFunctionDef(args=args):
                names = [arg.arg for arg in (*args.posonlyargs, *args.args, *args.kwonlyargs)]
                names += ["*"] * bool(args.vararg) + ["**"] * bool(args.kwarg)
                for name in filter(is_public, set(names) - {"self", "cls"}):
                    yield Entry("parameter", path, name)
            case ast.ClassDef():
                yield from self._members(module, node, path)
            # A public alias or subclass exposes what a private definition contains.
            case ast.Assign(value=ast.AST() as value) | ast.AnnAssign(value=ast.AST() as value):
                yield from self._contents(module, value, path)
            case ast.Subscript(value=generic):
                yield from self._contents(module, generic, path)
            case ast.Name() | ast.Attribute():
                if definition := self._private_definition(module, ast.unparse(node)):
                    yield from self._contents(*definition, path)
            case ast.Call(ast.Name("TypedDict"), [_, ast.Dict(keys)]):
                yield from (Entry("member", path, ast.literal_eval(key)) for key in keys)

    def _members(self, module: Module, class_def: ast.ClassDef, path: str) -> Iterator[Entry]:
        for base in class_def.bases:
            yield from self._contents(module, base, path)
        for name, node in _bindings(class_def):
            if is_public(name):
                yield Entry("member", path, name)
            if is_public(name) or name in ("__init__", "__new__", "__call__"):
                yield from self._contents(module, node, f"{path}.{name}")
            if isinstance(node, Function):
                for target in (each for line in _statements(node) for each in _targets(line)):
                    match target:
                        case ast.Attribute(ast.Name("self" | "cls"), attr) if is_public(attr):
                            yield Entry("member", path, attr)

    def _private_definition(self, module: Module, reference: str) -> tuple[Module, ast.AST] | None:
        """Return the private class or function that a dotted name in `module` refers to, if any."""
        first, dot, rest = reference.partition(".")
        path = dict(module.imports).get(first, f"{module.name}.{first}") + dot + rest
        owner, _, name = path.rpartition(".")
        if is_public(path) or owner not in self._paths:
            return None
        if owner != module.name:
            return self._private_definition(Module(owner, self._paths[owner]), name)
        node = dict(_bindings(module.tree)).get(name)
        return (module, node) if isinstance(node, Definition) else None


def _command_entries() -> Iterator[Entry]:
    import click

    from passby.node.cli.command_lookup import command_at, walk
    from passby.node.cli.command_suggestions import ALIASES
    from passby.node.cli.command_table import COMMANDS, UNLISTED
    from passby.node.cli.root_group import passby

    for (*group, name), _ in walk():
        yield Entry("command", " ".join(("passby", *group)), name)
    yield from (Entry("alias", "passby", alias) for alias in ALIASES)

    # Flags are listed under a command's internal path, which stays the same if the help moves it.
    names = (name for name in (*COMMANDS, *UNLISTED, "completion") if not name.startswith("_"))
    top_level = {name: command_at([name]) for name in names}
    pending = [("passby", passby, top_level)]
    while pending:
        path, command, children = pending.pop()
        for param in command.params:
            if isinstance(param, click.Option):
                yield from (Entry("flag", path, flag) for flag in param.opts + param.secondary_opts)
        for name, child in children.items():
            yield Entry("command", path, name)
            pending.append((f"{path} {name}", child, getattr(child, "commands", {})))


def runtime_entries() -> Iterator[Entry]:
    """Import passby, and yield its commands, aliases, flags, settings and HTTP API routes."""
    from passby.node.api.route_registration import routes
    from passby.node.home.config import Config

    yield from _command_entries()
    yield from (Entry("setting", "config.toml", key) for key in Config.__struct_encode_fields__)
    yield from (Entry("route", path, method) for method, path, _ in routes(lambda _: None))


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
                params = ["*" if param == "_" else param for param in params]
                yield " ".join([name, *_public_parameters(params)])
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
            yield " ".join([within + name, *_public_parameters(params)])


def _public_parameters(params: list[str]) -> list[str]:
    """Drop `self`, `cls` and optional `_x`. Of a required `_x`, only the position is public."""
    public = [
        "_" if param.startswith("_") else param
        for param in params
        if param not in ("self", "cls") and not (param.startswith("_") and param.endswith("?"))
    ]
    return public[:-1] if public[-1:] == ["*"] else public


def main() -> None:
    """Print one kind of snapshot."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--root", type=Path, default=ROOT, help="the source tree to describe")
    kind = parser.add_mutually_exclusive_group()
    kind.add_argument("--calls", action="store_true", help="print signatures")
    kind.add_argument("--inventory", action="store_true", help="print everything that is public")
    options = parser.parse_args()
    if not (options.root / "src" / "passby" / "__init__.py").is_file():
        parser.error(f"{options.root} is not a passby source tree")
    sources = Sources(options.root)
    if options.inventory:
        sys.path.insert(0, str(options.root.resolve() / "src"))
        print(format_entries([*sources.entries(), *runtime_entries()]))
        return
    for module in sources.public_modules():
        if options.calls:
            for line in calls_of(module.tree.body):
                print(f"{module.name.removeprefix('passby.')}:{line}")
        else:
            print(f"{module.name}:", *sorted(module.names()))


if __name__ == "__main__":
    main()
