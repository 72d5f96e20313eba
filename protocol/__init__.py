"""Wire formats and validation rules of the passby protocol, without any I/O.

The specification is in docs/reference/protocol/.
"""
