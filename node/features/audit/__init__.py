"""Ledger auditing: the `audit`, `proof` and `ledger` commands, and the HTML audit report."""
