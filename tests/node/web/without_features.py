"""The passby command line with every optional feature disabled."""

from __future__ import annotations

from passby.node import features

if __name__ == "__main__":
    features.ENABLED = ()
    from passby.node.cli import main

    main()
