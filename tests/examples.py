"""Hypothesis profiles, which set how many examples a property test draws and whether they vary."""

from __future__ import annotations

from hypothesis import HealthCheck, settings
from hypothesis.internal.conjecture import providers

# Tests never depend on the speed of the machine. The parent is explicit because Hypothesis changes
# its defaults when it detects CI.
_RANDOM = settings(
    settings.get_profile("default"),
    deadline=None,
    print_blob=True,
    suppress_health_check=[HealthCheck.too_slow],
)
_SEEDED = settings(_RANDOM, derandomize=True, database=None, max_examples=40)
_PROFILES = {
    "ci": _SEEDED,
    "quick": settings(_SEEDED, max_examples=5),
    "local": _RANDOM,
    "thorough": settings(_RANDOM, max_examples=400),
    "long": settings(_RANDOM, max_examples=20_000),
}


def load_profile(name: str) -> None:
    """Make a profile the default for all property tests."""
    settings.register_profile(name, _PROFILES[name])
    settings.load_profile(name)
    if settings.default.derandomize:
        # Hypothesis also draws literals from every project module that is loaded. A test's examples
        # would then depend on the tests that its worker ran before. No setting turns this off.
        providers.is_local_module_file = lambda _path: False


def examples(count: int) -> int:
    """Scale a test's own number of examples, which is given for the `local` profile."""
    return max(1, count * settings.default.max_examples // _RANDOM.max_examples)
