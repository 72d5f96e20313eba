"""Offline geocoding and reverse geocoding of towns, districts and postcodes."""
