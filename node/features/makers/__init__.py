"""Manufacturer tools: verifiable serial numbers, recalls and anonymous replies from owners."""
