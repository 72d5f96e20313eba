"""Whom this node trusts with what: vouches, invites, blocks, reputations and witnesses.

circle, names, blocking                 the people it knows, and those it no longer sees
invite_link, joining                    bring a new neighbour in
reputation                              ratings, and trust by fulfilled trades
witness, witness_key                    cosign neighbours' chains
policy_file, quorum, witness_peers      wait for others' cosignatures before a trade goes on
"""
