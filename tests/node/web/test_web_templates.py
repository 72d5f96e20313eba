"""Static checks that each render call supplies the variables that its template reads."""

from __future__ import annotations

import ast
import threading
from collections import Counter
from collections.abc import Iterator
from functools import cache
from pathlib import Path
from typing import Final, NamedTuple

import pytest
from jinja2 import meta, nodes

import passby.node
from passby.node.web.http_base import compile_templates, make_environment

NODE: Final = Path(passby.node.__file__).parent
PAGES: Final = make_environment()
NAMES: Final = frozenset(name.removesuffix(".html") for name in PAGES.list_templates())


class Rendered(NamedTuple):
    """A call that renders a template: its location and the variables that it passes."""

    where: str
    template: str
    given: frozenset[str]


@cache
def parsed(template: str) -> nodes.Template:
    source, _, _ = PAGES.loader.get_source(PAGES, f"{template}.html")
    tree = PAGES.parse(source)
    for node in tree.find_all((nodes.Filter, nodes.Test)):
        if node.name in {"default", "defined"}:  # the variable is optional there
            node.node = nodes.Const("")
    return tree


@cache
def read_by(template: str) -> frozenset[str]:
    """Return the variables read by a template and by those that it extends or includes."""
    tree = parsed(template)
    # A template that a macro includes can read the macro's arguments.
    arguments = {
        id(include): {argument.name for argument in macro.args}
        for macro in tree.find_all(nodes.Macro)
        for include in macro.find_all(nodes.Include)
    }
    read = meta.find_undeclared_variables(tree)
    made = {one.name for one in tree.find_all(nodes.Macro)}
    for each in tree.find_all(nodes.FromImport):
        made |= {one[1] if isinstance(one, tuple) else one for one in each.names}
    for each in tree.find_all(nodes.Assign):
        made |= {one.name for one in each.find_all(nodes.Name) if one.ctx == "store"}
    for other in tree.find_all((nodes.Extends, nodes.Include)):
        name = other.template.value.removesuffix(".html")
        read |= read_by(name) - arguments.get(id(other), set())
    return frozenset(read - made - PAGES.globals.keys())


def renderers(tree: ast.Module) -> dict[str, frozenset[str]]:
    """Return the functions that render a template given by name, and the variables each adds."""
    found = {}
    for function in ast.walk(tree):
        if isinstance(function, ast.FunctionDef | ast.AsyncFunctionDef):
            for call in ast.walk(function):
                if is_rendering(call) and isinstance(call.func.value.args[0], ast.JoinedStr):
                    found[function.name] = names_in(call)
    return found


def is_rendering(call: ast.AST) -> bool:
    """Return whether this is `….get_template(name).render(…)`."""
    return (
        isinstance(call, ast.Call)
        and isinstance(call.func, ast.Attribute)
        and call.func.attr in {"render", "generate"}
        and isinstance(call.func.value, ast.Call)
        and bool(call.func.value.args)  # unlike `super().render()`
    )


def names_in(call: ast.Call) -> frozenset[str]:
    return frozenset(one.arg for one in call.keywords if one.arg)


def rendered() -> Iterator[Rendered]:
    """Yield every call in `node/` that renders a template."""
    trees = {path: ast.parse(path.read_text("utf-8")) for path in sorted(NODE.rglob("*.py"))}
    everywhere = renderers(trees[NODE / "web" / "request_context.py"])
    for path, tree in trees.items():
        adds = everywhere | renderers(tree)
        for call in ast.walk(tree):
            if not isinstance(call, ast.Call) or not isinstance(call.func, ast.Attribute):
                continue
            named = call.func.value.args if is_rendering(call) else call.args
            first = named[0] if named else None
            renders = is_rendering(call) or call.func.attr in adds
            if not renders or not isinstance(first, ast.Constant):
                continue
            where = f"{path.relative_to(NODE)}:{call.lineno}"
            assert all(one.arg for one in call.keywords), f"{where}: name each value"
            given = names_in(call) | adds.get(call.func.attr, frozenset())
            yield Rendered(where, first.value.removesuffix(".html"), given)


@pytest.fixture(scope="module")
def calls() -> list[Rendered]:
    return list(rendered())


@pytest.mark.slow
def test_each_render_call_passes_every_variable_that_the_template_reads(
    calls: list[Rendered],
) -> None:
    lacking = {(one.where, one.template): read_by(one.template) - one.given for one in calls}
    assert {call: names for call, names in lacking.items() if names} == {}


@pytest.mark.slow
def test_every_template_is_rendered_or_referenced(calls: list[Rendered]) -> None:
    seen = {call.template for call in calls}
    for name in NAMES:
        tree = parsed(name)
        seen |= {
            one.template.value.removesuffix(".html")
            for one in tree.find_all((nodes.Extends, nodes.Include, nodes.FromImport))
        }
    assert NAMES - seen == set()


@pytest.mark.slow
def test_every_name_that_a_template_imports_from_another_template_exists() -> None:
    missing = {
        (name, one.template.value, wanted)
        for name in NAMES
        for one in parsed(name).find_all(nodes.FromImport)
        for wanted in (each[0] if isinstance(each, tuple) else each for each in one.names)
        if not hasattr(PAGES.get_template(one.template.value).module, wanted)
    }
    assert missing == set()


@pytest.mark.slow
def test_imported_templates_read_no_page_variables() -> None:
    imported = {
        one.template.value.removesuffix(".html")
        for name in NAMES
        for one in parsed(name).find_all(nodes.FromImport)
    }
    assert {name: read_by(name) for name in imported if read_by(name)} == {}


@pytest.mark.parametrize("template", sorted(NAMES))
def test_a_template_imports_only_macros_that_exist(template: str) -> None:
    for each in parsed(template).find_all(nodes.FromImport):
        source = parsed(each.template.value.removesuffix(".html"))
        made = {one.name for one in source.find_all(nodes.Macro)}
        assert {one[0] if isinstance(one, tuple) else one for one in each.names} <= made


@pytest.mark.parametrize("folder", ["templates", "static"])
def test_template_and_static_file_names_are_unique(folder: str) -> None:
    """Names must be unique across features, because these files are looked up by name alone."""
    names = [path.name for path in NODE.glob(f"**/{folder}/*") if "lab" not in path.parts]
    assert [name for name, number in Counter(names).items() if number > 1] == []


async def test_a_template_and_the_templates_it_references_are_compiled_off_the_event_loop(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    environment, threads = make_environment.__wrapped__(), {}
    compile_source = environment.compile

    def record_thread(source: str, name: str, *rest: str) -> object:
        threads[name] = threading.current_thread()
        return compile_source(source, name, *rest)

    monkeypatch.setattr(environment, "compile", record_thread)
    await compile_templates(environment, "money.html")
    assert {"money.html", "money_parts.html", "page.html", "parts.html"} <= threads.keys()
    assert threading.current_thread() not in threads.values()


def test_the_loader_finds_every_reference_that_jinja_finds() -> None:
    for name in NAMES:
        expected = set(meta.find_referenced_templates(parsed(name)))
        assert set(PAGES.loader.references[f"{name}.html"]) == expected, name
