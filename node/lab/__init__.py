"""Tools for trying passby out: the scripted demo, the network simulator and the benchmarks.

This package is the top layer and may import any other package. The rest of passby reaches it only
through its manifest, as it does a feature.
"""
