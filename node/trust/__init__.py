"""Trust in other people: vouches, invites, blocking, reputation and witnesses.

web_of_trust, blocked_authors    the people whom the user trusts or has blocked
display_names, device_identity   authors' names, and this device's identity
invite_link, invite_redemption   invites for new neighbours
reputation                       ratings, and trust earned through fulfilled trades
reviews                          the texts of ratings, and replies to them
witness, witness_key             cosigning other nodes' checkpoints
policy_file, quorum              waiting for cosignatures before a trade proceeds
neighbour_witnesses              the witness indicator shown for an offer
"""
