"""The local API: JSON over HTTP on a Unix socket, used by the CLI and other local programs."""
