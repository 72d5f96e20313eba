"""The transport-independent network layer: the `Network` interface, discovery and access control."""
