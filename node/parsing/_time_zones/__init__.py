"""The time zone in which an account reads and writes times."""
