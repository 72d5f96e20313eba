"""Offer some jam, then print what happens to it until it is sold out or closed.

Usage: python examples/post_and_follow.py [DATA_DIRECTORY]
"""

import sys

import passby

node = passby.Client(sys.argv[1] if len(sys.argv) > 1 else None)

# Subscribe before publishing, so that no event is missed.
with node.events() as events:
    offer_id = node.publish(
        {
            "side": "offer",
            "name": "Plum jam",
            "amount": 3,
            "unit": "H87",  # pieces
            "price": {"minor": 250, "per_amount": 1, "currency": "EUR"},
        }
    )
    print(f"Published {offer_id}", flush=True)

    for event in events:
        if event["kind"] == "trade" and event["step"] == "propose":
            trade = node.trade(event["trade"])
            leg = trade["legs"][0]
            if leg["first"] == offer_id:
                print(f"{trade['taker_name']} wants {leg['amount']}", flush=True)
        elif event["kind"] == "lot" and event["lot"] == offer_id:
            print(f"{event['remaining']} left", flush=True)
            if event["remaining"] == 0:
                break
