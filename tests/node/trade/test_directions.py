"""Directions links for a pickup address."""

from __future__ import annotations

from urllib.parse import parse_qs, urlsplit

import pytest

from passby.geo.cells import cell_at
from passby.node.trade.directions import directions_links


@pytest.mark.parametrize(
    ("address", "destination"),
    [
        ("Dorpsstraat 3", "Dorpsstraat 3, Mijdrecht"),
        ("Dorpsstraat 3 mijdrecht", "Dorpsstraat 3 mijdrecht"),
        ("Kerkplein 1, Wilnis", "Kerkplein 1, Wilnis"),
        ('A&B #2 "><b>?api=2', 'A&B #2 "><b>?api=2, Mijdrecht'),
    ],
)
def test_every_link_has_the_whole_destination_as_one_parameter(address, destination):
    links = directions_links(address, "Mijdrecht")
    assert [parse_qs(urlsplit(url).query) for url in links.values()] == [
        {"api": ["1"], "destination": [destination]},
        {"daddr": [destination]},
        {"to": [destination]},
    ]


@pytest.mark.parametrize(
    ("address", "destination"),
    [
        ("Am Sande 5, bell Greta", "Am Sande 5, Lüneburg"),
        ("Am Sande 5 bell Greta", "Am Sande 5, Lüneburg"),
        ("Am Sande 5, Greta", "Am Sande 5, Lüneburg"),
        ("Am Sande 5a (Hinterhaus), luneburg", "Am Sande 5a, luneburg"),
        ("2. Stock, Am Sande 5, 21335 Lüneburg, bei Meyer", "Am Sande 5, 21335 Lüneburg"),
        ("Am Sande 5, 21335", "Am Sande 5, 21335, Lüneburg"),
        ("Lüneburg, Am Sande 5", "Am Sande 5, Lüneburg"),
        ("Lüneburger Straße 5", "Lüneburger Straße 5, Lüneburg"),
        ("Pieperstraße 3, Bardowick, green door", "Pieperstraße 3, Bardowick"),
        ("Flat 2, 12 Bell Street", "12 Bell Street, Lüneburg"),
        ("Am Sande, 5", "Am Sande, 5, Lüneburg"),
    ],
)
def test_a_directions_link_includes_the_town_and_omits_remarks_in_the_address(address, destination):
    links = directions_links(address, "Lüneburg", cell_at(53.248, 10.41))
    assert parse_qs(urlsplit(links["Apple Maps"]).query) == {"daddr": [destination]}
