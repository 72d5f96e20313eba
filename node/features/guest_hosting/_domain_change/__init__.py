"""Changing the address at which guests use passby.

A guest's session, passkeys and stored recovery phrase belong to the old name, so a redirect would
leave some guests with no way in.

- `history`: the addresses that this host has had.
- `impact`: who would be locked out, and the operator's warning.
- `switch`: what the operator's node does when it starts with a new address.
- `former_site`: the page that a former name serves.
"""
