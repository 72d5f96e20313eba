"""The node's access to the ledger on disk: the writer thread and everything that uses it.

Start reading at `chains`, through which the rest of the node reads and writes entries.
"""
