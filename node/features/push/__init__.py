"""Push notifications to phones, through Web Push or ntfy."""
