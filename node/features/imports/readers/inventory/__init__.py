"""Readers for the export files of inventory programs. `read_things` is the entry point.

detect_format   detects the program that wrote a file, and reads generic tables
tables          converts JSON, delimited text and spreadsheets to tables of text
export_row      consumes a row cell by cell, leaving the rest for the item's notes
grocy, homebox, inventree, snipe_it     interpret the columns of each program
"""

from __future__ import annotations

from passby.node.features.imports.readers.inventory.detect_format import ThingsRead, read_things

__all__ = ["ThingsRead", "read_things"]
