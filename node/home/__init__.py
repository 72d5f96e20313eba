"""The home folder: keys, settings, backups and every file that a node keeps.

folder, create, config, files           the folder, its settings and how its files are written
head_guard, backup                      an old copy of a ledger must never sign again
followed, runs                          small files: who is followed, how the daemon ended
"""
