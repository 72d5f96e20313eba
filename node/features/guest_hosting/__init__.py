"""Guest hosting: run nodes for users who have only a browser."""
