"""Autostart: systemd units and launchd agents that start the node at boot and after a crash."""
