"""Closes a guest's account, for "Delete my account" and for the operator's removal.

    orders       the request to close an account, which is stored in its directory
    removal      the operator's blocking entry point
    pages        the guest's entry point
    withdrawal   runs in the guest's node: cancels trades and retracts listings
    host         runs in the operator's node: takes each order through the steps below
    directories  archives and erases the directories
    tombstones   the list of closed accounts, which outlives their directories
    partners     exchanges that list with the community's other nodes
    cleanup      runs in every node of the community: deletes what it stores for those accounts

Each step leaves a mark on disk and can be repeated, so the next start continues after a crash:

    1. The order is written.                                    NAME/closing.json
    2. The guest's node signs its last entries.                 NAME/closing-heads.json
    3. Once the host's ledger has them, the node is stopped.    .leaving/NAME
    4. The account is recorded as closed.                       .closed/DEVICE.FATE
    5. The directory is archived.                               .left/NAME-MOMENT/
    6. The host ends its vouch, and cleans its stores.
    7. The order is deleted, or else the whole archive.         .erasing/

If the guest's node cannot do step 2, the tombstone still removes the listings from the community.
"""
