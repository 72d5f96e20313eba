"""Entry point for `python -m passby.node.cli`, which is used to start a detached daemon."""

from passby.node.cli import main

main()
