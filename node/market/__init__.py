"""The node's view of the market: publishing, indexing and searching listings.

listing, offer_entries       validate listings and build their ledger entries
own_offers                   edit, pause and relocate the user's listings
recurring_offers             relist recurring, returned and orphaned offers
market, indexing_backlog     keep the order books in sync with the ledger
book_snapshot                saves the order books between runs
find_lots, fulltext          search by location and by text
name_classifier              infers product types from the names of listings
location_privacy             chooses the cell that a listing publishes
inventory_rules              parses the rules that act on the user's inventory
"""
