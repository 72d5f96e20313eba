"""Translations of passby's messages: one gettext catalogue for each language besides English."""
