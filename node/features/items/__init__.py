"""The user's inventory of items, each with a signed history that follows it to new owners."""
