"""A simulated neighbourhood of strangers whose laptops are mostly closed.

`world` runs the nodes, `trading` plays their users, and `report` checks what they experienced.
"""
