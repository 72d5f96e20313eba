"""Autostart: the node starts with the computer and comes back by itself, by systemd or launchd."""
