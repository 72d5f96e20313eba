"""Benchmarks: each figure beside a reference that was measured in the same run.

`passby bench` runs them, and each module says at its head what it measures and against what:

- `ledger`: taking entries in, appending own ones, audits; `two_processes`: by two at once.
- `sync`: two daemons, one of which has everything to learn, and what it costs two that have met
  before to find out what has changed.
- `market`: the best lots for a wish, by its name and by words; `restart` (until a full node is
  ready), `passers_by` (stops beside real trips) and `welfare` (what a town makes of its goods).
- `answers`: whether a node answers while it works; `watched_loop` tells what kept it from that.
- `mesh`: thirty nodes against the gossip of py-libp2p as it comes; `mesh_churn`: daemons that are
  killed and frozen all the time. The other modules `mesh_*` are the nodes and what they say.
- `guests`: a host with fifty guests.
- `things`: the history of a thing, checked; many serial numbers at once.
- `small_machine`: the time to start, and memory at rest and on a busy day.
- `soak`: a night in short, for what must not grow.

`measuring` serves all of them.
"""
