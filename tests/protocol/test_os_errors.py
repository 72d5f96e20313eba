"""Operating system errors without a translation."""

import errno

from passby.protocol.os_errors import os_reason


def test_a_rare_error_keeps_the_text_of_the_system() -> None:
    assert os_reason(OSError(errno.EXDEV, "Cross-device link")) == "Cross-device link"
