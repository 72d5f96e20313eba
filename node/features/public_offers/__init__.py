"""Public web pages and printable sheets that show offers to people without a node."""
