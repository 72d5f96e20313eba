"""Diagnostics: check the installation, repair damaged files and roll back upgrades."""
