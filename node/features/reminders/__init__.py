"""Private reminders that notify the user at a chosen time."""
