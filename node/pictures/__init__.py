"""Listing photos: resizing, metadata removal, storage and exchange with peers."""
