"""The daemon process: startup and shutdown, component wiring, logging and supervision."""
