"""User notifications: creating them from node events, storing them and delivering each once.

The code calls a notification a `Notice`.

- `from_events` creates notifications from trades, messages and deadlines. Start reading there.
- `notice_store` defines `Notice`, stores notifications and tracks which were delivered and seen.
- `notifier` batches notifications and delivers them to the desktop and to the user's own command.
  Features can add other delivery channels.
"""
