"""Open sign-up, which reserves and stores nothing until the account is created."""
