"""The languages that passby speaks besides English: a catalogue of texts for each."""
