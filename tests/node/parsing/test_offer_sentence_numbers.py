"""Which numbers in a sentence are the quantity, and which belong to the item's name."""

from __future__ import annotations

from datetime import datetime
from zoneinfo import ZoneInfo

import pytest

from passby.node.parsing.amounts import show_amount
from passby.node.parsing.offer_sentence import read_sentence
from passby.node.parsing.prices import TypedPrice, show_money
from passby.node.parsing.sentence_to_lot import name_for_all
from passby.node.parsing.times import to_ms

TZ = ZoneInfo("Europe/Amsterdam")
NOW = to_ms(datetime(2026, 12, 21, 10, tzinfo=TZ))

NAMES = """
Golf 5
Golf 5 winter tyres
brake fluid DOT 4
size 42 shoes
shoes size 42
shoes, size 42
Lego 75192
24 inch bike
24" bike
bike 28 inch
7 Wonders
Seven Wonders
4 m ladder
ladder 4 m
iPhone 12
iPhone 12 Pro 128 GB
Samsung Galaxy S21
PS4
PlayStation 5
Xbox 360
Windows 10 laptop
1000 piece puzzle
puzzle 1000 pieces
12 string guitar
2 person tent
4 man tent
3 seater sofa
3-seater sofa
2 drawer cabinet
3 door wardrobe
10 speed bike
21 gear bike
18 V drill
12 volt battery
60 W bulb
1.5 l kettle
20 l backpack
backpack 40 l
200 l fish tank
10 kg dumbbells
500 g hammer
3D printer
4K monitor
A4 paper
AAA batteries
16:9 monitor
model car 1:18
90x200 mattress
mattress 90x200
80 x 200 cm mattress
Billy 80x28x202
2x4 planks
Harry Potter 1-7
Harry Potter part 3
Fifa 23
Die Siedler 2
Catan 5-6 players
board game for 4 players
Route 66 sign
Peugeot 205
Fiat 500
BMW 320d
Opel Corsa 1.2
Miele W 1714
Ikea Pax 236
Euro 6 diesel
50 euro gift card
1984 by George Orwell
101 Dalmatians DVD
12 Monkeys
Ocean's 11
Chanel No 5
No. 7 cream
WD-40
Dunlop 205/55 R16
winter tyres 205/55 R16
jeans W32 L34
dress size 10
shirt 5 years
baby clothes 3-6 months
jacket age 6
USB 3.0 cable
HDMI 2.1 cable
100 Years of Solitude
Brother HL-2030
sugar free jam
gluten-free bread
free range eggs
gift box
Christmas tree
weekend bag
sun cream
Friday night lights DVD
night light
midnight blue dress
bottle opener
can opener
bar stool
box spring
Three Men in a Boat
pair of shoes
Fahrrad 28 Zoll
28 Zoll Fahrrad
Schuhe Größe 42
4 Personen Zelt
Vitamin B12
fiets 28 inch
schoenen maat 42
vélo 26 pouces
chaussures taille 42
botas talla 42
3 in 1 stroller
WC ente
"""


@pytest.mark.parametrize("name", NAMES.strip().splitlines())
def test_a_number_that_belongs_to_the_name_stays_in_it(name: str) -> None:
    for text in (name, f"{name} for 30 euro", f"{name}, 30 €", f"30 EUR {name}"):
        found = read_sentence(text, NOW, TZ, "EUR")
        assert (found.name, found.amount) == (name, (1, "H87")), text
        assert found.price == (None if text == name else TypedPrice(3000, "EUR", found.price.per))  # type: ignore[union-attr]
        assert (found.until_ms, found.window, found.lent_s, found.per_person) == (None,) * 4


@pytest.mark.parametrize(
    ("text", "amount", "name"),
    [
        ("3 jars of jam", "3 jars", "jam"),
        ("three jars of jam", "3 jars", "jam"),
        ("jam, 3 jars", "3 jars", "jam"),
        ("jam 3 jars", "3 jars", "jam"),
        ("a jar of honey", "1 jar", "honey"),
        ("a loaf of bread", "1 loaf", "bread"),
        ("half a bottle of brake fluid", "half a bottle", "brake fluid"),
        ("half a bottle of brake fluid DOT 4", "half a bottle", "brake fluid DOT 4"),
        ("brake fluid DOT 4 500 ml", "500 ml", "brake fluid DOT 4"),
        ("500 ml brake fluid DOT 4", "500 ml", "brake fluid DOT 4"),
        ("a dozen eggs", "12 pc", "eggs"),
        ("half a dozen eggs", "6 pc", "eggs"),
        ("12 eggs", "12 pc", "eggs"),
        ("2x6 eggs", "12 pc", "eggs"),
        ("6x eggs", "6 pc", "eggs"),
        ("eggs x6", "6 pc", "eggs"),
        ("eggs, 6 pieces", "6 pc", "eggs"),
        ("2 chairs", "2 pc", "chairs"),
        ("two garden chairs", "2 pc", "garden chairs"),
        ("4 winter tyres 205/55 R16", "4 pc", "winter tyres 205/55 R16"),
        ("6 wine glasses", "6 pc", "wine glasses"),
        ("4 bar stools", "4 pc", "bar stools"),
        ("a ladder", "1 pc", "ladder"),
        ("one chair", "1 pc", "chair"),
        ("2 kg apples", "2 kg", "apples"),
        ("1½ kg of potatoes", "1.5 kg", "potatoes"),
        ("potatoes 5 kg", "5 kg", "potatoes"),
        ("2 l milk", "2 l", "milk"),
        ("two litres of milk", "2 l", "milk"),
        ("5 l paint", "5 l", "paint"),
        ("10 m of rope", "10 m", "rope"),
        ("two bags", "2 pc", "bags"),
        ("2 hours of gardening", "2 h", "gardening"),
        ("zwei Gläser Marmelade", "2 Gläser", "Marmelade"),
        ("ein Glas Honig", "1 Glas", "Honig"),
        ("eine Kiste Äpfel", "1 Kiste", "Äpfel"),
        ("3 Stühle", "3 pc", "Stühle"),
        ("4 Winterreifen", "4 pc", "Winterreifen"),
        ("ein halbes Pfund Butter", "250 g", "Butter"),
        ("eine Leiter", "1 pc", "Leiter"),
        ("twee potten jam", "2 potten", "jam"),
        ("een zak aardappelen", "1 zak", "aardappelen"),
        ("4 stoelen", "4 pc", "stoelen"),
        ("deux pots de confiture", "2 pots", "confiture"),
        ("une bouteille de vin", "1 bouteille", "vin"),
        ("4 chaises", "4 pc", "chaises"),
        ("dos frascos de miel", "2 frascos", "miel"),
        ("2 sillas", "2 pc", "sillas"),
    ],
)
def test_a_count_in_an_offer_sentence_is_parsed_as_the_amount(
    text: str, amount: str, name: str
) -> None:
    for said in (text, f"{text} for 30 euro", f"{text}, free"):
        found = read_sentence(said, NOW, TZ, "EUR")
        assert (show_amount(found.amount), found.name) == (amount, name), said


@pytest.mark.parametrize(
    ("text", "price", "name"),
    [
        ("bike 50 euro", "50.00 EUR", "bike"),
        ("bike, 50", "50.00 EUR", "bike"),
        ("bike for 50", "50.00 EUR", "bike"),
        ("bike €50", "50.00 EUR", "bike"),
        ("Golf 5 500 euro", "500.00 EUR", "Golf 5"),
        ("Lego 75192, 350,-", "350.00 EUR", "Lego 75192"),
        ("Fahrrad 50 Euro", "50.00 EUR", "Fahrrad"),
        ("Fahrrad für 50 €", "50.00 EUR", "Fahrrad"),
        ("fiets voor 50 euro", "50.00 EUR", "fiets"),
        ("bike 200 euro, new 500 euro", "200.00 EUR", "bike, new 500 euro"),
        ("ladder free", "free", "ladder"),
        ("free ladder", "free", "ladder"),
        ("ladder, free", "free", "ladder"),
        ("sofa zu verschenken", "free", "sofa"),
        ("bank gratis", "free", "bank"),
        ("ladder for nothing", "free", "ladder"),
    ],
)
def test_a_price_is_found_anywhere_in_the_sentence(text: str, price: str, name: str) -> None:
    found = read_sentence(text, NOW, TZ, "EUR")
    assert found.price is not None
    assert show_money(found.price.minor, found.price.currency) == price
    assert (found.amount, found.name) == ((1, "H87"), name)


@pytest.mark.parametrize(
    ("words", "name"),
    [
        ("3 crates of beer, 8 euro each", "beer, crates"),
        ("1 Kiste Bilderbücher, 2 euro", "Bilderbücher, Kiste"),
        ("3 jars of jam, 2 euro each", "jam"),
        ("5 kg potatoes, 2 euro", "potatoes"),
    ],
)
def test_the_published_name_includes_crates_as_a_container_but_omits_jars_and_weights(
    words: str, name: str
) -> None:
    said = read_sentence(words, NOW, TZ, "EUR")
    assert name_for_all(said, said.amount) == name


def test_a_weight_is_not_a_piece_count() -> None:
    said = read_sentence("500 g honey, 6 euro each", NOW, TZ, "EUR")
    assert (said.name, said.amount.value) == ("500 g honey", 1)


def test_the_phrase_for_sale_is_removed_from_the_item_name() -> None:
    said = read_sentence("rain barrel for sale, 200 litres, 30 euros", NOW, TZ, "EUR")
    assert said.name == "rain barrel, 200 litres"
