"""How people write amounts, prices, times and codes, and back."""
