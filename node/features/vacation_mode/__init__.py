"""Vacation mode: pause all offers for a period and resume them afterwards."""
