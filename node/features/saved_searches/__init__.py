"""Saved searches, automatic buying and auctions."""
