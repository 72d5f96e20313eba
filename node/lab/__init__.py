"""Tools for trying passby out: the scripted demo, the network simulator and the benchmarks.

This package is the top layer. It may import any other package, and no other package imports it.
"""
