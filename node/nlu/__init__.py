"""Natural-language understanding: turns a typed sentence into a command or a question.

`parser.read` is the core. A small neural network trained on labelled sentences (`tagger`) predicts
the sentence's intent and a slot label for each token. `slot_values` and `time_slots` convert the
labelled spans to values. If the parser cannot account for a word, it returns a clarifying question
instead of a result.

There are three entry points:

- `listing.read_listing` returns the typed `Listing` that the preview shows and the API receives.
- `dispatch.meant` interprets a sentence without a command, as a listing or as another command.
- `clause_splitting.steps_in` splits a sentence into clauses and ranks the candidate actions for
  each clause against the user's trades, conversations and listings.

Identifiers in this package call an intent a "deed" or "do", an action a "step", a listing a "lot",
and the arguments of a command a "line".
"""
