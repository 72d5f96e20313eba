"""The multilingual product lexicon, and the classification of listing names against it.

The entry point is `classify`. `name_index` parses and indexes the lexicon, `stemming` normalises
words and finds misspelt names, `title_matcher` finds the product among the other words of a listing
title, and `packed_strings` stores the names compactly.

In this package, a *thing* is a product in the lexicon, identified as in "tools/ladder", and a *way*
is one of its names. See docs/design/product-names.md for the design.
"""
