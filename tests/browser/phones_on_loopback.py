"""passby, whose button lets phones call from this machine alone, and not from its network."""

from __future__ import annotations

from unittest import mock

from passby.node.cli import main

if __name__ == "__main__":
    with mock.patch("passby.node.web.pages.node_settings._PHONES_AT", "127.0.0.1:0"):
        main()
