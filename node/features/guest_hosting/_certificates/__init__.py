"""The certificates of the current and former domains for guests."""
