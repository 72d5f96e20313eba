"""The contents of a backup besides the settings and the user's own chains."""
