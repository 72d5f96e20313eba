"""What people have, as the programs write it in which they kept it: `read_things` reads them all.

read        which program a file is from; and any other table
tables      JSON, text and spreadsheets become tables of text
open_row    a row whose cells are taken one by one; the rest stands in the notes
grocy, homebox, inventree, snipe_it     what the columns of each mean
"""

from __future__ import annotations

from passby.node.features.imports.readers.inventory.detect_format import ThingsRead, read_things

__all__ = ["ThingsRead", "read_things"]
