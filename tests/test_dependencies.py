"""The groups in constraints.txt are complete, which pip does not check when it installs them."""

import tomllib
from importlib import metadata

import pytest
from packaging.requirements import Requirement
from packaging.specifiers import SpecifierSet
from packaging.utils import canonicalize_name
from scripts.dependencies import OPTIONAL, ROOT, groups, unavailable_pin

PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]
GROUPS = groups("linux")
PINS = {name: version for group in GROUPS.values() for name, version in group.items()}
# Libraries require these packages, but passby never runs the code that imports them.
UNUSED = {
    *("fastecdsa", "grpcio", "lru-dict", "markdown-it-py", "miniupnpc", "mypy-protobuf", "pip"),
    *("pygments", "rpcudp", "types-requests"),
}
UV_NOTICE = "+needs.python.3.13.or.older"


def required_by(lines, environment, omitted):
    """Return the transitive requirements of `lines`, and check that each pin satisfies them."""
    seen = set()
    pending = [(line, "") for line in lines]
    while pending:
        line, parent_extra = pending.pop()
        requirement = Requirement(line)
        name, marker = canonicalize_name(requirement.name), requirement.marker
        if marker and not marker.evaluate(environment | {"extra": parent_extra}):
            continue
        assert name in PINS, f"add {name} to constraints.txt"
        assert PINS[name] in requirement.specifier, f"{line} excludes the pin {PINS[name]}"
        for extra in ("", *requirement.extras):
            if name not in omitted and (name, extra) not in seen:
                seen.add((name, extra))
                pending += [(child, extra) for child in metadata.requires(name) or []]
    return {name for name, _ in seen}


def test_the_pinned_runtime_dependencies_equal_those_required_on_supported_platforms():
    declared = [line.replace(UV_NOTICE, "") for line in PROJECT["dependencies"]]
    required = set()
    for system in ("linux", "darwin"):
        for version in ("3.11", "3.12", "3.13", "3.14"):
            environment = {
                "sys_platform": system,
                "platform_system": system.title(),
                "python_version": version,
                "python_full_version": f"{version}.0",
            }
            required |= required_by(declared, environment, {*UNUSED, *OPTIONAL})
    assert required == GROUPS["runtime"].keys()


@pytest.mark.parametrize("minor", range(11, 16))
def test_pip_and_uv_refuse_the_same_python_versions(minor):
    (notice,) = (Requirement(line) for line in PROJECT["dependencies"] if UV_NOTICE in line)
    refused_by_uv = notice.marker.evaluate({"python_version": f"3.{minor}"})
    refused_by_pip = f"3.{minor}" not in SpecifierSet(PROJECT["requires-python"])
    assert refused_by_uv == refused_by_pip == (minor >= 14)


def test_the_dev_group_has_everything_that_the_tools_require():
    required = required_by(PROJECT["optional-dependencies"]["dev"], {}, ())
    assert required <= {*GROUPS["runtime"], *GROUPS["dev"]}


def test_each_pinned_package_is_in_exactly_one_dependency_group():
    assert sum(map(len, GROUPS.values())) == len(PINS)


def test_each_optional_pinned_package_has_a_description_of_what_is_lost_without_it():
    assert GROUPS["optional"].keys() == OPTIONAL.keys()


@pytest.mark.parametrize(
    ("earlier", "expected"), [("", "coincurve==21.0.0"), ("Retrying (Retry(total=0, ...", None)]
)
def test_pips_output_for_an_unreachable_index_is_not_mistaken_for_a_missing_wheel(
    earlier, expected
):
    errors = f"{earlier}\nERROR: No matching distribution found for coincurve==21.0.0\n"
    assert unavailable_pin(errors) == expected
