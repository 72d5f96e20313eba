"""Barcodes are looked up online only with the user's consent."""

from __future__ import annotations

from pathlib import Path

import msgspec
from tests.node.features.items.facts_server import NUTELLA, facts_server
from tests.node.networks import MemoryNetworkFactory
from tests.node.street import street

from passby.node.features.items.document_import_export import ThingDocuments
from passby.node.features.items.open_food_facts import FoodFacts, ProductFacts
from passby.node.features.items.product_barcodes import ProductCodes
from passby.node.home.atomic_files import PrivateFile
from passby.node.home.config import Config
from passby.node.pictures.peer_transfer import Pictures
from passby.node.pictures.store import PictureStore


async def test_a_barcode_is_not_sent_unless_lookups_are_enabled(tmp_path: Path) -> None:
    config = Config(name="ann", cell="881969c9b7fffff", language="de")
    async with street(MemoryNetworkFactory()) as here:
        (ann,) = await here.start_connected("ann")
        node = ann.participant
        store = PictureStore(tmp_path / "pictures", node.clock)
        pictures = Pictures(ann.network, node.chains, node.peer_identities, store)
        with facts_server() as server:
            kept = PrivateFile(None, dict[str, ProductFacts], {})
            facts = FoodFacts(kept, node.clock, server.url, at_home=True)
            documents = ThingDocuments(node, ann.things)
            codes = ProductCodes(documents, facts, pictures, lambda: config)
            assert (await codes.said(NUTELLA))["facts"] is None
            assert server.asked == []
            config = msgspec.structs.replace(config, food_facts=True)
            found = await codes.said(NUTELLA)
            assert (found["gtin"], found["facts"]["name"]) == (NUTELLA, "Nutella")
            assert [code for code, _ in server.asked] == [NUTELLA]
