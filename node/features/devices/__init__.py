"""Devices: the commands by which a person adds one, blocks a lost one, or takes one on a trip."""
