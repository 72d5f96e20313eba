"""Data export: a readable archive of all the user's data, and printable trade receipts."""
