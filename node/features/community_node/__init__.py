"""Community nodes: services for neighbours, metrics, and reports of unsafe offers."""
