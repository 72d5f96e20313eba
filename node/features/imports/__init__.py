"""Bulk import and export of listings and items, from files and other programs."""
