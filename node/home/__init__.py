"""The data directory: keys, settings, backups and the other files that a node stores.

data_directory, initialize, config    the layout, its creation, and config.toml
atomic_files, corrupt_files           crash-safe writes, and recovery from damaged files
backup, restore, item_transfer        encrypted backups, and moving data to a new device
rollback_guard                        stops an old copy of a ledger from signing again
browser_sessions, tls_certificate     access to the web UI
follow_list, named_places, crash_log  small state files
drop_privileges                       runs root's commands as the directory's owner
"""
