"""Photo recognition: suggest a product name for a photo, using a local image model."""
