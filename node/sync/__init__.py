"""Replication between peers: sync sessions, gossip, and the choice of which chains to store."""
