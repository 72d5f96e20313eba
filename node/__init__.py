"""The passby node: the daemon, networking, storage, API, CLI and web UI.

This package performs the I/O. The rules that it applies are in `passby.protocol`, `passby.ledger`
and `passby.geo`.
"""
