"""Guests are threads of one process, so they share the libraries' lazily built state."""

import json
import subprocess
import sys

import pytest
from tests import concurrent_decoding
from tests.concurrent_decoding import DECODERS, INNER, OUTER


@pytest.mark.parametrize(
    ("kind", "expected"),
    [
        ("struct", {"inner": INNER}),
        ("generic_struct", {"inner": INNER}),
        ("tagged_union", OUTER),
        ("dataclass", {"inner": INNER}),
        ("typed_dict", {"inner": INNER}),
        ("named_tuple", [INNER]),
    ],
)
def test_two_threads_can_decode_a_nested_type_for_the_first_time_at_once(kind, expected):
    # A subprocess, because msgspec before 0.23 ends with SIGSEGV.
    command = [sys.executable, "-P", concurrent_decoding.__file__, kind]
    output = subprocess.check_output(command, text=True)
    assert [*map(json.loads, output.splitlines())] == [[expected, expected]] * len(DECODERS)


@pytest.mark.parametrize(
    ("function", "argument"),
    [
        ("passby.node.home.country_defaults:currency_of", "CH"),
        ("passby.node.home.named_places:around_zone", "Etc/UTC"),
    ],
)
def test_babel_is_imported_before_its_core_module(function, argument):
    # Each import locks its module, and these two import each other. If two threads begin at
    # opposite ends, Python detects a deadlock and one of the imports fails.
    program = """
import pkgutil, sys
function = pkgutil.resolve_name(sys.argv[1])
sys.addaudithook(lambda event, details: event == "import" and print(details[0]))
function(sys.argv[2])
"""
    command = [sys.executable, "-P", "-c", program, function, argument]
    imported = subprocess.check_output(command, text=True).split()
    assert imported.index("babel") < imported.index("babel.core")
