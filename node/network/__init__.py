"""The transport-independent network layer: its interface, peer discovery and access control."""
