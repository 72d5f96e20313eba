"""How many examples Hypothesis draws for a test that wants more or fewer than the others."""

from __future__ import annotations

from hypothesis import settings


def examples(usual: int) -> int:
    """Return `usual` on a developer's machine, and as many more or fewer as the profile says."""
    assert settings.default is not None
    return max(
        1, usual * settings.default.max_examples // settings.get_profile("local").max_examples
    )
