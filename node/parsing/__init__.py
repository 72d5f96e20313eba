"""Parsers and formatters for human-written values: amounts, prices, times, codes and offers."""
