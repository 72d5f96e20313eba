"""Fuzz targets for text and files that the user supplies, each with valid examples.

These parsers may raise only a LocalError that tells the user what to do.
"""

from __future__ import annotations

import gzip
import json
import os
import tempfile
from collections.abc import Callable
from datetime import UTC
from functools import partial
from importlib.resources import files
from pathlib import Path
from typing import Any, Final

import msgspec
from tests.fuzz.target import Target
from tests.fuzz.wire import CERTIFICATE, KEY, ROOT

from passby.geo.categories import parse_category
from passby.geo.cells import cell_at, cell_text, parse_cell, parse_place
from passby.geo.lexicon.classify import shipped_names
from passby.geo.lexicon.name_index import read_lines
from passby.node.features.discovery.mdns import read_advertisement
from passby.node.features.imports.readers import ReadOptions, read_file
from passby.node.features.imports.readers.column_headers import read_title
from passby.node.features.imports.readers.merchant_feed import read_merchant_feed
from passby.node.features.imports.readers.schemaorg import read_schemaorg
from passby.node.features.imports.readers.tabular import Columns, read_csv
from passby.node.features.makers.refill_text import parse_interval
from passby.node.features.refills.mileage import parse_mileage
from passby.node.features.rides.tracks import read_trips
from passby.node.features.routes.schedule_input import minute_from, split_route_words, weekdays_from
from passby.node.home.atomic_files import PrivateFile
from passby.node.home.backup import Backup
from passby.node.home.config import parse, with_value
from passby.node.home.rollback_guard import _Slot as GuardSlot
from passby.node.market.listing import draft_of, read_listed
from passby.node.net_libp2p.addresses import read_peer
from passby.node.net_libp2p.peer_versions import version_in
from passby.node.network.subnets import read_ip, read_subnet
from passby.node.nlu.listing import read_listing
from passby.node.nlu.parser import KnownHere
from passby.node.parsing.amounts import TypedAmount, parse_amount
from passby.node.parsing.bank_transfer import parse_iban
from passby.node.parsing.datetime_grammar import Now
from passby.node.parsing.gtin import parse_gtin
from passby.node.parsing.numbers import parse_number
from passby.node.parsing.offer_edits import LotFacts, read_change
from passby.node.parsing.offer_sentence import read_offer, read_sentence
from passby.node.parsing.prices import parse_money, parse_price, parse_terms
from passby.node.parsing.region import Region
from passby.node.parsing.reporting_periods import parse_period
from passby.node.parsing.shelf_life import parse_best_before, read_original_price
from passby.node.parsing.times import parse_moment, parse_until, parse_window
from passby.node.trade.automation_rules import parse_rules
from passby.node.trust.invite_link import Invite
from passby.protocol.errors import LocalError, UsageError
from passby.protocol.handover_secret import stretch
from passby.protocol.keys import root_from_words, root_words
from passby.protocol.price import Price
from passby.protocol.units import Unit

NOW_MS: Final = 1_767_225_600_000
HOME: Final = cell_at(52.375, 4.884)
READING = ReadOptions(NOW_MS, currency="EUR")
EURO = {"minor": 400, "per_amount": 946, "currency": "EUR"}
LOT: dict[str, Any] = {
    "side": "offer",
    "name": "Brake fluid",
    "category": "fluids/brake-fluid",
    "unit": "MLT",
    "amount": 946,
    "price": EURO | {"curve": [[NOW_MS + 1000, 400], [NOW_MS + 90_000, 100]]},
    "cell": cell_text(HOME),
    "window": {"from_ms": NOW_MS + 1000, "until_ms": NOW_MS + 9000},
    "best_before_ms": NOW_MS + 10**9,
    "pay": ["cash"],
    "fits": ["VW Golf 2003-2009"],
    "swap": [{"category": "food", "unit": "H87", "amount": 6}],
}
TEXTS: dict[str, tuple[str, ...]] = {
    "offer": ("half a 10 kg bag of food for Volvo V70, cost 44 euro, best before end of May",),
    "listing": ('3 jars of "plum jam", was 5 euro, now 2 each, pickup Friday 6-8pm, deposit 1',),
    "money": ("4.50", "₹1,50,000", "1.500 €"),
    "region": ('country = "GB"\nmeasure = "imperial"', "country=US;measure=us"),
    "best_before": ("mid March", "03/2027", "in five weeks"),
    "original_price": ("12 euro", "4.50 per litre", "no idea"),
    "interval": ("15000 km", "every 6 months", "below 20 %", "5,000 miles"),
    "mileage": ("42,000 miles", "143000"),
    "route": ("from Naas to Dublin via Kill mon-fri at 7:30, back at 6 in the evening",),
    "amount": ("473 ml", "1/2 l", "half a quart", "a dozen", "2 h 30 min", "2 LTR", "3", "½ kg"),
    "number": ("3", "0.5", "1,5"),
    "price": ("4EUR", "EUR 4.50", "€4", "4EUR per l", "4EUR/100ml", "4 each", "4 in all", "free"),
    "terms": (
        "4EUR falling to 1EUR by friday",
        "0EUR rising from 18:00 to 2 by 20:00, then 3 by 5 weeks",
    ),
    "moment": (
        "5 weeks",
        "P5W",
        "2026-12-24T18:00+01:00",
        "tomorrow at noon",
        "24/12/2026 18.00",
        "heute Abend um halb acht",
    ),
    "until": ("5 weeks", "2026-12-24", "18:00"),
    "window": ("17-19", "tomorrow 17:00-19:30", "friday 9-12", "2026-12-24T18/2026-12-24T19"),
    "period": ("this year", "last month", "last 30 days", "march 2025", "2025 to 2026"),
    "sentence": (
        "three jars of jam, one a person, 2 euro each",
        "half a bottle of brake fluid DOT 4 for 3 euro until friday",
        "ride to the station, Friday at seven, 5 €",
        "eggs every Saturday 10:00-12:00 at the school, 6 for 2,50",
    ),
    "change": (
        "now 1 euro, only 2 left and one week longer",
        "call it bread and butter, not before 6",
        "half price, 2 more jars, first for people I trust",
    ),
    "name": ("Bosch drill, hardly used", "Bremsflüssigkeit DOT 4", "I sell a laddre (3 m)"),
    "lines": ("# mine\n\ntools: ladder, step ladder | Leiter | | échelle", "a/b: c"),
    "title": ("Price (EUR) per kg incl. VAT", "reorder level", "Verfügbar ab"),
    "category": ("food/eggs", "Fluids / Brake fluid"),
    "place": ("52.375,4.884", "52.375 4.884", cell_text(HOME)),
    "cell": (cell_text(HOME),),
    "ip": ("192.0.2.7", "::ffff:192.0.2.7", "2001:db8::1%eth0"),
    "subnet": ("10.0.0.0/24", "2001:db8::/64"),
    "peer": ("12D3KooWEuah3CPWZj3mxv4w4mG9cgnRqf2jU1SRyQCdwh9F9TuH",),
    "gtin": ("4006381333931", "96385074"),
    "iban": ("NL91 ABNA 0417 1643 00", "DE89370400440532013000"),
    "words": (root_words(bytes(32)),),
    "invite": (
        Invite(("/ip4/127.0.0.1/tcp/1",), cell_text(HOME), "Ann", KEY.public, bytes(16)).link(),
        Invite((), cell_text(HOME), "").link(),
    ),
}


def _text(data: bytes) -> str:
    return data.decode("utf-8", "surrogateescape")


def _typed(name: str, read: Callable[[str], Any], *covers: str) -> Target:
    cases = tuple(text.encode() for text in TEXTS[name])
    return Target(name, lambda data: read(_text(data)), None, cases, covers, LocalError, text=True)


def _route_schedule(text: str) -> tuple[Any, ...]:
    words = split_route_words(text)
    return weekdays_from(words.days or "daily"), minute_from(words.return_time or "8", after=450)


def _file_target(
    name: str, read: Callable[[Path], Any], cases: tuple[bytes, ...], suffix: str, *covers: str
) -> Target:
    """Wrap a file reader so that it gets the input in a temporary file."""
    # The fuzzer ignores words with digits when it compares error messages, so the random file name
    # does not make a message look new.
    prefix = f"passby-fuzz-{os.getpid()}-"

    def from_file(data: bytes) -> Any:
        with tempfile.NamedTemporaryFile(suffix=suffix, prefix=prefix, dir=_FOLDER) as file:
            file.write(data)
            file.flush()
            return read(Path(file.name))

    return Target(name, from_file, None, cases, covers, LocalError, text=True)


_FOLDER = "/dev/shm" if os.access("/dev/shm", os.W_OK) else None  # noqa: S108  # faster


def _json(data: bytes) -> Any:
    """Decode a request body as the API does."""
    try:
        return msgspec.json.decode(data)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError):
        raise UsageError("not JSON") from None


def _utf8(data: bytes) -> str:
    """Decode the content of a configuration file, and raise UsageError if it is not UTF-8."""
    try:
        return data.decode()
    except UnicodeDecodeError:
        raise UsageError("not UTF-8") from None


def _rows(read: Callable[[Path], Any], path: Path) -> list[Any]:
    return list(read(path))


def _backup(data: bytes) -> Backup:
    from nacl.bindings import crypto_box_seal, crypto_sign_ed25519_pk_to_curve25519

    from passby.node.home.backup import MAGIC

    box = crypto_sign_ed25519_pk_to_curve25519(ROOT.public)
    return Backup.open(MAGIC + crypto_box_seal(data, box), ROOT)


def _backup_plain() -> bytes:
    from passby.protocol.codec import encode

    return encode(
        {
            "config": _CONFIG,
            "root": ROOT.public,
            "device": KEY.public,
            "certificate": CERTIFICATE.raw,
            "certificate_salt": bytes(16),
            "peers": ["/ip4/127.0.0.1/tcp/1"],
            "made_at_ms": NOW_MS,
            "boxes": [bytes(32)],
            "followed": [KEY.public],
            "files": {"policy": b"quorum none\n"},
            "chains": b"",
        }
    )


def _advertised(data: bytes) -> object:
    """Parse an mDNS record whose fields are separated by a byte that is invalid in UTF-8."""
    version, peer, topic, port, *addresses = (*data.split(b"\xff"), b"", b"", b"", b"")[:8]
    told = {b"v": version, b"id": peer, b"topic": topic}
    return read_advertisement(
        told, [_text(one) for one in addresses], int.from_bytes(port[:3], "big")
    )


def _one_guard_slot(data: bytes) -> object:
    return GuardSlot.parse(data)


_CONFIG: Final = f'name = "Ann"\ncell = "{cell_text(HOME)}"\nlisten = ["/ip4/0.0.0.0/tcp/4710"]\n'
_RULES: Final = (
    '[[accept]]\nto = "followed"\nexpires_within_days = 2\ncategory = "food"\nfree = true\n'
)
_TABLE: Final = (
    "name,price,amount,unit,category,until,window,best_before\n"
    "Milk,1.30 EUR,750 ml,,food/milk,5 weeks,tomorrow 17-19,friday\n"
    '"Eggs; six","2 each",6,H87,food/eggs,,,\n'
)
_FEED: Final = (
    b'<rss xmlns:g="http://base.google.com/ns/1.0"><item><title>Mug</title><g:price>4.00 EUR'
    b"</g:price><g:availability>in_stock</g:availability></item></rss>"
)
_TRACK: Final = (
    "trip,lat,lon,time\n1,52.375,4.884,2026-11-22T17:40:00+01:00\n"
    "1,52.376,4.885,2026-11-22T17:41:00+01:00\n"
)
_TIME = "2026-11-22T17:40:00Z"
_LINE = {"type": "LineString", "coordinates": [[4.8, 52.3]]}
_MOVE = {"start": {"latLng": "52.3°, 4.8°"}, "end": "geo:52.4,4.9"}
_WAYS: Final = (
    f'<gpx><trk><trkpt lat="52.3" lon="4.8"><time>{_TIME}</time></trkpt></trk></gpx>'.encode(),
    *(
        json.dumps(way).encode()
        for way in (
            {"type": "Feature", "properties": {"coordTimes": [_TIME]}, "geometry": _LINE},
            {"_type": "location", "lat": 52.3, "lon": 4.8, "tst": 1791191100, "acc": 12},
            {"semanticSegments": [{"startTime": _TIME, "endTime": _TIME, "activity": _MOVE}]},
        )
    ),
)
_SHIPPED = files("passby.node.lab.data").joinpath("neighbourhood.jsonld").read_bytes()
_ONE_PRODUCT = json.dumps(
    {
        "@context": "https://schema.org",
        "@type": "Product",
        "name": "Milk",
        "gtin13": "4006381333931",
        "offers": {"@type": "Offer", "price": "1.30", "priceCurrency": "EUR"},
    }
).encode()

_JAM = LotFacts("jam", parse_amount("6 jars"), Price(200, 1, "EUR"))

TARGETS = [
    _typed(
        "amount",
        lambda text: (parse_amount(text, "us"), parse_amount(text)),
        "node.parsing.amounts.parse_amount",
    ),
    _typed("number", parse_number, "node.parsing.numbers.parse_number"),
    _typed("price", lambda text: parse_price(text, "EUR"), "node.parsing.prices.parse_price"),
    _typed(
        "terms",
        lambda text: parse_terms(text, parse_amount("946 ml"), NOW_MS, UTC, "EUR"),
        "node.parsing.prices.parse_terms",
    ),
    _typed(
        "moment",
        lambda text: parse_moment(text, NOW_MS, UTC),
        "node.parsing.times.parse_moment",
        "node.parsing.datetime_grammar.read_moment",
        "node.parsing.datetime_grammar.read_length",
        "node.parsing.datetime_grammar.read_when",
        "node.parsing.clock_phrases.read_clock",
        "node.parsing.day_phrases.read_days",
    ),
    _typed("until", lambda text: parse_until(text, NOW_MS, UTC), "node.parsing.times.parse_until"),
    _typed(
        "window",
        lambda text: parse_window(text, NOW_MS, UTC),
        "node.parsing.times.parse_window",
        "node.parsing.datetime_grammar.read_span",
    ),
    _typed(
        "period",
        lambda text: parse_period(text, NOW_MS, UTC),
        "node.parsing.reporting_periods.parse_period",
    ),
    _typed(
        "sentence",
        lambda text: read_sentence(text, NOW_MS, UTC, "EUR"),
        "node.parsing.offer_sentence.read_sentence",
    ),
    _typed(
        "offer",
        lambda text: read_offer(text, NOW_MS, UTC, "EUR"),
        "node.parsing.offer_sentence.read_offer",
    ),
    _typed(
        "best_before",
        lambda text: parse_best_before(text, Now(NOW_MS, UTC)),
        "node.parsing.shelf_life.parse_best_before",
    ),
    _typed(
        "original_price",
        lambda text: read_original_price(text, TypedAmount(473, Unit.MILLILITRE), "EUR"),
        "node.parsing.shelf_life.read_original_price",
    ),
    _typed(
        "listing",
        lambda text: read_listing(text, "offer", Now(NOW_MS, UTC), KnownHere()),
        "node.nlu.listing.read_listing",
        "node.nlu.listing_core.read_core",
        "node.parsing.offer_sentence.read_parts",
    ),
    _typed("money", lambda text: parse_money(text, "EUR"), "node.parsing.prices.parse_money"),
    _typed("region", Region.parse, "node.parsing.region.parse"),
    _typed("interval", parse_interval, "node.features.makers.refill_text.parse_interval"),
    _typed(
        "mileage",
        lambda text: parse_mileage(text, "km"),
        "node.features.refills.mileage.parse_mileage",
    ),
    _typed("route", _route_schedule),
    Target(
        "peer_version",
        lambda data: version_in(data.decode(errors="replace")),
        None,
        (b"passby/0.2.0",),
        ("node.net_libp2p.peer_versions.version_in",),
    ),
    _typed(
        "change",
        lambda text: read_change(text, _JAM, NOW_MS, UTC, "EUR"),
        "node.parsing.offer_edits.read_change",
    ),
    _typed(
        "name",
        lambda text: shipped_names().same(text, "ladder"),
        "geo.lexicon.title_matcher.read",
    ),
    _typed(
        "lines",
        lambda text: shipped_names().with_lines(read_lines(text)).meaning("ladder"),
        "geo.lexicon.name_index.read_lines",
    ),
    _typed("title", read_title, "node.features.imports.readers.column_headers.read_title"),
    _typed("category", parse_category, "geo.categories.parse_category"),
    _typed("place", parse_place, "geo.cells.parse_place"),
    _typed("cell", parse_cell, "geo.cells.parse_cell"),
    _typed("ip", read_ip, "node.network.subnets.read_ip"),
    _typed("peer", read_peer, "node.net_libp2p.addresses.read_peer"),
    _typed("subnet", read_subnet, "node.network.subnets.read_subnet"),
    _typed("gtin", parse_gtin, "node.parsing.gtin.parse_gtin"),
    _typed("iban", parse_iban, "node.parsing.bank_transfer.parse_iban"),
    _typed("words", root_from_words),
    _typed("invite", Invite.parse, "node.trust.invite_link.parse"),
    Target(
        "config",
        lambda data: parse(_utf8(data)),
        None,
        (_CONFIG.encode(),),
        ("node.home.config.parse",),
        LocalError,
        text=True,
    ),
    Target(
        "config-value",
        lambda data: with_value(_CONFIG, *_text(data).partition("=")[::2]),
        None,
        (b"name=Bo", b"listen=/ip4/127.0.0.1/tcp/0", b"mdns=false", b"place=none"),
        (),
        LocalError,
        text=True,
    ),
    Target(
        "rules",
        lambda data: parse_rules(_utf8(data), "rules.toml"),
        None,
        (_RULES.encode(), b""),
        ("node.trade.automation_rules.parse_rules",),
        LocalError,
        text=True,
    ),
    Target(
        "lot",
        lambda data: draft_of(read_listed(_json(data)), HOME, NOW_MS),
        None,
        (json.dumps(LOT).encode(), json.dumps(LOT | {"side": "request", "pay": []}).encode()),
        ("node.market.listing.read_listed",),
        LocalError,
        text=True,
    ),
    Target(
        "backup",
        _backup,
        None,
        (_backup_plain(),),
        ("node.home.backup.open", "node.home.backup.read"),
        LocalError,
        packed_at=0,
    ),
    Target(
        "mdns",
        _advertised,
        None,
        (
            b"1\xff12D3KooWPjceQrSwdWXPyLLeABRXmuqt69Rg3sBYbU1Nft9HyQ6X\xffpassby/1/851fa447fffffff\xff\x04\xd2\xff192.0.2.7",
        ),
    ),
    Target(
        "head-guard",
        _one_guard_slot,
        None,
        (GuardSlot(7, "ab" * 32, "m", 5).render(),),
        ("node.home.rollback_guard.parse",),
    ),
    _file_target(
        "csv",
        partial(_rows, lambda path: read_csv(path, READING, Columns())),
        (_TABLE.encode(), _TABLE.replace(",", "\t").encode()),
        ".csv",
        "node.features.imports.readers.tabular.read_csv",
    ),
    _file_target(
        "schema.org",
        partial(_rows, lambda path: read_schemaorg(path, READING)),
        (_SHIPPED[:6000], _ONE_PRODUCT, b"[" + _ONE_PRODUCT + b"]"),
        ".jsonld",
        "node.features.imports.readers.schemaorg.read_schemaorg",
    ),
    _file_target(
        "import",
        partial(_rows, lambda path: read_file(path, READING)),
        (_ONE_PRODUCT, _TABLE.encode()),
        ".json",
        "node.features.imports.readers.read_file",
    ),
    _file_target(
        "feed",
        partial(_rows, lambda path: read_merchant_feed(path, READING)),
        (_FEED,),
        ".xml",
        "node.features.imports.readers.merchant_feed.read_merchant_feed",
        "node.parsing.xml_records.read_records",
    ),
    _file_target("track", read_trips, (_TRACK.encode(), *_WAYS), ".csv"),
    _file_target("track-gz", read_trips, (gzip.compress(_TRACK.encode(), mtime=0),), ".csv.gz"),
    _file_target(
        "private-file",
        lambda path: PrivateFile(path, dict[str, list[int]], {}).read(),
        (b'{"a": [1, 2]}',),
        ".json",
        "node.home._state.documents.decode",
    ),
]
SLOW = Target(
    "code",
    lambda data: stretch(_text(data), bytes(32), bytes(32), bytes(32)),
    None,
    (b"abandon ability able about", b"Abandon-Ability able  about"),
    (),
    UsageError,
    text=True,
)
