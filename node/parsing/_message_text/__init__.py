"""Values in the sentences that passby generates for another party."""
