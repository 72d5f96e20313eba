"""Worker processes, each of which runs the nodes of several guests.

Most of a node's memory is Python code and tables. A forked process gradually copies them, because
reference counting writes to their pages, so guests can share them only by sharing a process. Each
guest has a thread with its own event loop, so a guest that blocks or raises affects no other.

- `placement`: which guests share a worker, and how they are separated after a crash.
- `channel`: the messages between the fork server and a worker.
- `worker`: a worker's main thread.
- `guest_thread`: one guest's node, with its CPU limit.
"""
