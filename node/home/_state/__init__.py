"""The store for private state: `state.db`, and the declarations of what it contains.

Components reach a collection through `PrivateFile` (one value) or `_state_table.Table` (records by
key). Both take the path at which earlier formats stored the collection as a file, and use that file
in a directory without the database. `_state_files` converts between the two forms, and
`_state_recovery` deals with damage.
"""
