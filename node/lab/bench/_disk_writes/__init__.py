"""Measures the bytes that a real daemon writes to disk, for `passby dev bench small`.

The source is `write_bytes` in /proc/PID/io, less pages that were deleted before they reached the
disk. It includes finished subprocesses. It leaves out the file system's journal and the drive's own
write amplification, and is zero on a tmpfs.
"""
