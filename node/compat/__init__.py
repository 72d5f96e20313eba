"""What passby offered once and no longer uses, for programs that still import it.

No command and no node loads any of it; `data/former_names.txt` says under which names it is found.
"""
