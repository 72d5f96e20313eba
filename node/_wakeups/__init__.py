"""Lets background tasks sleep until an event occurs or a deadline is reached.

A task does its work, computes its next deadline and waits on a `Wakeup`. Each change that could
give it new work, or an earlier deadline, sets that `Wakeup`:

    while True:
        await self._send_due_reminders()
        await self._wakeup.wait_until(self._clock, self._next_due_ms())

| Module | Job |
|---|---|
| `wakeup` | The wait itself |
| `clock_jumps` | Notices a suspend, or a jump of the wall clock |
| `network` | Reports changes of the peers and of this node's addresses |
| `interfaces` | Notices changes of this machine's IP addresses |
| `directories` | Notices changes of files |
| `pipes` | Notifies many processes of a changed file, without the per-user limit of inotify |
| `subscriptions` | Subscribes a task to events for a limited time |
"""

from passby.node._wakeups.clock_jumps import on_clock_jump
from passby.node._wakeups.network import NetworkChanges, network_changes
from passby.node._wakeups.wakeup import Wakeup

__all__ = ["NetworkChanges", "Wakeup", "network_changes", "on_clock_jump"]
