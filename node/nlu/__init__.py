"""What a sentence means: the words of a person become a reading, or a question to them.

`read` in `reader` is what others call. `said` parts a sentence into words. A small network that was
trained on labelled sentences tells what the sentence is about and what each word stands for
(`tagger`); `meanings` and `when` make values of these words. If a word is left over, the answer is
a question.
"""
