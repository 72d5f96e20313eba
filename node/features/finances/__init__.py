"""Totals earned and spent, and outstanding debts."""
