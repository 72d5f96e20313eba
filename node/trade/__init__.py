"""Trades of this device, step by step, and what it does in them by itself.

desk, open_trades, yes                  take the steps of a trade; begin reading here
proposal, swaps                         what one proposal asks for
acceptance                              what this node agrees to
handover                                goods and money change hands
quotes                                  agree on a price before anything is proposed
rules                                   accept without asking the person
fulfilled_requests                      close a request once all of it has come
kept_ratings                            publish a rating once its trade is finished
threads                                 what two people say about one thing
contact_details, bad_news               tell the parties what they need to know
"""
