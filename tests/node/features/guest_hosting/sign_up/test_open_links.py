"""Open sign-up links need no stored state."""

import msgspec

from passby.node.features.guest_hosting._sign_up.open_links import OpenLinks, new_path
from passby.protocol._community_messages import SignUpPath


def test_a_link_suits_a_partner_and_gives_one_secret_device_key_once():
    key = msgspec.convert(new_path("ä" * 40), SignUpPath).removeprefix("/begin/")
    links = OpenLinks()
    visitor = links.holder_of(key)
    assert visitor.name == "ä" * 17
    assert links.holder_of(key).seed == visitor.seed != OpenLinks().holder_of(key).seed
    links.mark_used(key)
    assert links.holder_of(key) is None
