"""Locations and matching: H3 cells, the order book, product names, scoring and routes."""
