"""Peer discovery and port mapping: mDNS, the DHT, PCP, NAT-PMP and UPnP."""
