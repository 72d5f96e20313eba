"""Play both sides of a trade between two connected nodes, then audit it and save a proof.

Usage: python examples/whole_trade.py SELLER_DIRECTORY BUYER_DIRECTORY PROOF_FILE

The trade is real and stays in both ledgers, so use two nodes that you made for testing.
"""

import sys

import passby

seller_home, buyer_home, proof_file = sys.argv[1:]
seller, buyer = passby.Client(seller_home), passby.Client(buyer_home)

with buyer.events(timeout_s=60) as events:
    offer_id = seller.publish(
        {
            "side": "offer",
            "name": "Eggs",
            "amount": 12,
            "unit": "H87",  # pieces
            "price": {"minor": 300, "per_amount": 12, "currency": "EUR"},
        }
    )
    # Wait until the offer reaches the buyer's node.
    next(event for event in events if event["kind"] == "offer" and event["lot"] == offer_id)

for offer in buyer.search("eggs"):
    print(f"{offer['author_name']} offers {offer['remaining']} {offer['name']}")

trade_id = buyer.propose(lot=offer_id, amount=6)["id"]
seller.wait_for_trade(trade_id, "PROPOSED")
seller.step(trade_id, "accept")

# At the door, the buyer takes the goods and tells the seller the handover code.
code = buyer.wait_for_trade(trade_id, "CONFIRMED")["code"]
seller.wait_for_trade(trade_id, "CONFIRMED")
seller.step(trade_id, "handover", code=code)

buyer.wait_for_trade(trade_id, "IN_CUSTODY")
buyer.step(trade_id, "receive")
seller.wait_for_trade(trade_id, "DELIVERED")
seller.step(trade_id, "paid")

trade = buyer.wait_for_trade(trade_id, "SETTLED")
print(f"{trade['state']}: paid {trade['legs'][0]['paid_minor']} cents")

report = buyer.audit(trade_id)
print(f"Audited {report['chains']} chains, with {len(report['findings'])} findings")
buyer.save_proof(trade_id, proof_file)
sys.exit(report["exit"])
