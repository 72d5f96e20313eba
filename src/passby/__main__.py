"""Entry point for `python -m passby`."""

from passby.node.cli import main

if __name__ == "__main__":
    main()
