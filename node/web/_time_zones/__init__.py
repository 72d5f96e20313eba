"""Choosing the time zone of an account, and explaining what a change affects."""
