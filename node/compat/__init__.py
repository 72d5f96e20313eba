"""Deprecated APIs that passby no longer uses, retained for programs that import them.

Neither the CLI nor the daemon imports this package. `node/data/former_names.txt` maps the old
import paths to the modules here.
"""
