"""The placeholder batch of a product that was registered without a barcode or a batch."""

from __future__ import annotations

from typing import Final

from passby.node.features.items.product_json import ProductJson

_NAME_CHARS_MAX: Final = 40
"""Maximum number of characters of the product name in a placeholder batch."""


def placeholder_batch(name: str) -> str:
    """Return the batch by which maker notices select a product that has nothing else."""
    return name[:_NAME_CHARS_MAX].strip()


def batch_label(product: ProductJson) -> str:
    """Return the batch to display for a product's API JSON, or "" for none or a placeholder."""
    batch = product.get("batch") or ""
    return "" if batch == placeholder_batch(product.get("name") or "") else batch
