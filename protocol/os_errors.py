"""Translations of operating system errors, which Python reports only in English."""

from __future__ import annotations

import errno

from passby.protocol.i18n import gettext as _


def os_reason(error: OSError) -> str:
    """Return `error.strerror` in the current language. Rare errors stay in English."""
    reasons: dict[int | None, str] = {
        errno.ENOENT: _("No such file or directory"),
        errno.EACCES: _("Permission denied"),
        errno.EPERM: _("Operation not permitted"),
        errno.EEXIST: _("File exists"),
        errno.EISDIR: _("Is a directory"),
        errno.ENOTDIR: _("Not a directory"),
        errno.ENAMETOOLONG: _("File name too long"),
        errno.ELOOP: _("Too many levels of symbolic links"),
        errno.ENOSPC: _("No space left on device"),
        errno.EDQUOT: _("Disk quota exceeded"),
        errno.EROFS: _("Read-only file system"),
        errno.EIO: _("Input/output error"),
        errno.EMFILE: _("Too many open files"),
        errno.EADDRINUSE: _("Address already in use"),
        errno.EADDRNOTAVAIL: _("Cannot assign requested address"),
        errno.ECONNREFUSED: _("Connection refused"),
    }
    return reasons.get(error.errno) or error.strerror or str(error)
