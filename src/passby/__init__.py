"""A peer-to-peer marketplace for a neighbourhood, with no central server."""

import os

from passby.node import import_aliases

import_aliases.install()

# A child process of a node must run the same version as the node.
if "PASSBY_PARENT_CODE" in os.environ:
    from passby.node.installation import follow_parent

    follow_parent()
