"""Keeps a `next` parameter from leading to another site."""

from __future__ import annotations

import re
from typing import Final

LOCAL_PATH: Final = re.compile(r"/(?!/)[^\\\x00-\x1f]{0,2000}")
"""Browsers treat a backslash as a slash, and ignore tabs and line breaks."""
