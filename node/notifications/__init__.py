"""Notices: what the person is told, once, from what happens in the node.

news            makes them; begin reading here
notice_book     what one is; keeps them, and knows which were told and seen
teller          tells them, in time and not too often
ways            the desktop, and a command of the person's own; features add others
"""
