"""What the names of things mean: a written list, and how a name is looked up in it.

`meaning` is what others use. `listed` reads the list, `spelling` brings what people type into one
form and finds misspelt names, and `advert` sets aside what an advert says beside the thing.
"""
