"""The ledger: validation, storage, sync and auditing of signed, append-only chains."""
