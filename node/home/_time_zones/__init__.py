"""The time zone setting of an account."""
