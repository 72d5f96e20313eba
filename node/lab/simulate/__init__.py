"""`passby dev simulate`: many nodes in one process, running production code on virtual time.

The seed determines every random choice, so the same seed reproduces the same run. See
docs/reference/simulator.md for usage.

- `memory_network` and `memory_stream` replace libp2p with an in-memory network that injects faults.
- `node_cluster` creates the nodes and their topology, and makes runs deterministic.
- `byzantine_nodes` has the nodes that violate the protocol.
- `scenario` defines network scenarios, `scenario_runner` runs them, and `metrics` measures and
  checks the runs.
- `parameter_sweep` repeats a scenario at different sizes and draws charts with `line_chart`.
- `random_trading`, `random_user` and `invariants` test trading with random user actions.
- `recall` and `counterfeit_market` simulate a product recall and second-hand fraud.
"""
