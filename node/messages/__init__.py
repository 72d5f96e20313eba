"""Sealed messages between devices, and the backups that they keep for one another.

messenger                               writes and reads messages; begin reading here
delivery, message_filter                bring them to their readers; judge those of others
message_store                           keeps them
sealing                                 lets only the parties read a text
daily_backup, backup_keeper             leave a backup with others; keep theirs
"""
