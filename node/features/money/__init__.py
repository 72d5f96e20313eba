"""Money in plain sight: a page of who owes whom, and of what each month has brought."""
