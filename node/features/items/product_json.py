"""The JSON form of product descriptions and of an owner's private notes.

These types mirror `Product` and `ThingNotes`, whose modules are too slow for the CLI to import.
"""

from typing import Literal, NotRequired, TypedDict, final

ScannedPart = Literal["name", "best_before", "repairs", "recalls", "battery", "give_back", "offer"]
"""A detail of an item that its owner can reveal to people who scan its label."""


class RecycledShareJson(TypedDict):
    """The recycled share of one metal in a battery.

    Attributes:
        metal: The name of the metal.
        percent: The recycled share, from 0 to 100.
    """

    metal: str
    percent: int


class BatteryJson(TypedDict, total=False):
    """The fields of an EU battery passport (Regulation (EU) 2023/1542, Annex XIII).

    The fields up to `waste_advice` are public. `test_reports` is for authorities. The others are
    for people with a legitimate interest, such as repairers.

    Attributes:
        kind: The battery category: `LMT` (light means of transport), `EV` or `industrial`.
        manufacturer, made_at: The manufacturer and the place of manufacture.
        extinguisher: The usable extinguishing agent.
        chemistry: The cell chemistry.
        hazardous, critical_materials: The hazardous substances and critical raw materials.
        footprint_g_per_kwh, footprint_class: The carbon footprint and its performance class.
        sourcing: A link to the report on responsible sourcing.
        recycled: The recycled share of each metal.
        renewable_percent: The share of renewable content.
        capacity_mah: The rated capacity.
        minimal_mv, nominal_mv, maximal_mv: The minimum, nominal and maximum voltage.
        power_w, power_limit_w: The original power capability and the power limit.
        lifetime_cycles, lifetime_test: The expected number of cycles, and the reference test.
        exhausted_at_percent: The capacity threshold at which the battery is exhausted.
        idle_from_c, idle_to_c: The temperature range that the battery withstands when not in use.
        warranty_months: The warranty period.
        efficiency_percent, efficiency_at_half_life_percent: The round-trip efficiency when new, and
            at half the cycle life.
        cell_resistance_mohm, pack_resistance_mohm: The internal resistance of a cell and of the
            pack.
        test_rate_percent_per_hour: The C-rate of the cycle life test. 100 is a full charge in one
            hour.
        markings: The labels and symbols on the battery.
        conformity: A link to the EU declaration of conformity.
        waste_advice: A link to information on waste prevention and disposal.
        cathode, anode, electrolyte: The materials of the cathode, anode and electrolyte.
        part_numbers, spare_parts: The part numbers of components, and a link to sources of spares.
        dismantling: Links to dismantling instructions.
        safety: A link to safety measures.
        test_reports: Links to test reports that prove compliance.
        remaining_capacity_mah, remaining_power_w: The current capacity and power capability.
        health_percent: The state of health.
        status: The life cycle status.
        full_cycles: The number of full charge cycles so far.
        accidents: Descriptions of accidents.
        coldest_c, hottest_c: The lowest and highest recorded temperature.
        charge_percent: The state of charge.
    """

    kind: str
    manufacturer: str
    made_at: str
    extinguisher: str
    chemistry: str
    hazardous: list[str]
    critical_materials: list[str]
    footprint_g_per_kwh: int
    footprint_class: str
    sourcing: str
    recycled: list[RecycledShareJson]
    renewable_percent: int
    capacity_mah: int
    minimal_mv: int
    nominal_mv: int
    maximal_mv: int
    power_w: int
    power_limit_w: int
    lifetime_cycles: int
    lifetime_test: str
    exhausted_at_percent: int
    idle_from_c: int
    idle_to_c: int
    warranty_months: int
    efficiency_percent: int
    efficiency_at_half_life_percent: int
    cell_resistance_mohm: int
    pack_resistance_mohm: int
    test_rate_percent_per_hour: int
    markings: list[str]
    conformity: str
    waste_advice: str
    cathode: str
    anode: str
    electrolyte: str
    part_numbers: list[str]
    spare_parts: str
    dismantling: list[str]
    safety: str
    test_reports: list[str]
    remaining_capacity_mah: int
    remaining_power_w: int
    health_percent: int
    status: Literal["original", "repurposed", "re-used", "remanufactured", "waste"]
    full_cycles: int
    accidents: list[str]
    coldest_c: int
    hottest_c: int
    charge_percent: int


class MaterialJson(TypedDict):
    """One material in a product.

    Attributes:
        name: The name of the material.
        grams: Its weight in the whole item.
        recycled_percent: The share of this material that comes from recycling.
    """

    name: str
    grams: int
    recycled_percent: NotRequired[int]


class SerialProofJson(TypedDict):
    """A Merkle inclusion proof that a maker issued a serial number.

    Attributes:
        mint: The id of the ledger entry that published the Merkle root, in hex.
        index: The position of the serial number in the tree.
        path: The hashes of the inclusion proof, in base64.
    """

    mint: str
    index: int
    path: list[str]


@final
class ProductJson(TypedDict):
    """The description of an item. Fields that have their default value are omitted.

    Attributes:
        name: The product's name.
        unit: The unit code of the item's amount. The default is `H87` (pieces).
        category, brand, model: The product's category, brand and model.
        gtin, batch, serial: The barcode number (GTIN), batch number and serial number.
        made_ms, best_before_ms: The production date and the best-before date.
        use_by: True if `best_before_ms` is a use-by date, after which the product is unsafe.
        content: The amount that the item contained when it was made.
        opened_for_s: How long the product stays usable after it is opened.
        warranty_until_ms: When the warranty ends.
        grams: The weight of the whole item.
        materials: The materials that the item is made of.
        fits: The products that this product is compatible with.
        take_back: The maker's instructions for returning the product.
        link: The maker's web page for the product.
        maker: The maker's public key, in hex. The node uses it to check that a recall or other
            notice comes from the item's maker.
        minted: The proof that the maker issued the item's serial number.
        code: The maker's signed short code, in hex. It is an alternative to `minted`.
        battery: The data of an EU battery passport.
        second_hand: True if the item came from a neighbour without a history, so that it had an
            earlier owner.
    """

    name: str
    unit: NotRequired[str]
    category: NotRequired[str]
    brand: NotRequired[str]
    model: NotRequired[str]
    gtin: NotRequired[str]
    batch: NotRequired[str]
    serial: NotRequired[str]
    made_ms: NotRequired[int]
    best_before_ms: NotRequired[int]
    use_by: NotRequired[bool]
    content: NotRequired[int]
    opened_for_s: NotRequired[int]
    warranty_until_ms: NotRequired[int]
    grams: NotRequired[int]
    materials: NotRequired[list[MaterialJson]]
    fits: NotRequired[list[str]]
    take_back: NotRequired[str]
    link: NotRequired[str]
    maker: NotRequired[str]
    minted: NotRequired[SerialProofJson]
    code: NotRequired[str]
    battery: NotRequired[BatteryJson]
    second_hand: NotRequired[bool]


class ProductChanges(TypedDict, total=False):
    """Fields to set in the description of an item. Null removes a field.

    Attributes:
        name: The product's name. A new item needs one, unless a maker's code supplies it.
        unit, category, brand, model, gtin, batch, serial, made_ms, best_before_ms, use_by: As in
            `Product`.
        content, opened_for_s, warranty_until_ms, grams, materials, fits: As in `Product`.
        take_back, link, maker, code, second_hand: As in `Product`.
        battery: The battery passport fields to change. The others keep their values.
    """

    name: str
    unit: str | None
    category: str | None
    brand: str | None
    model: str | None
    gtin: str | None
    batch: str | None
    serial: str | None
    made_ms: int | None
    best_before_ms: int | None
    use_by: bool | None
    content: int | None
    opened_for_s: int | None
    warranty_until_ms: int | None
    grams: int | None
    materials: list[MaterialJson] | None
    fits: list[str] | None
    take_back: str | None
    link: str | None
    maker: str | None
    code: str | None
    second_hand: bool | None
    battery: BatteryJson | None


class ItemNotesJson(TypedDict, total=False):
    """Your private notes on an item. Empty fields are omitted from responses.

    Other people never see them, except for the details that you reveal with `scan_shows` and the
    photos that you add to an offer.

    Attributes:
        place: Where you store the item, from general to specific, such as `["Cellar", "Shelf 2"]`.
        text, tags: Your own description of the item, and your tags for it.
        paid_minor, currency: The price that you paid, in minor units, and its currency.
        bought_ms, bought_at: When and where you bought the item.
        least: The minimum amount that you want to keep in stock.
        pictures: Photos of the item, as references from `POST /v1/pictures` or imported file names.
        fields: Extra columns from another inventory program.
        source: The program that the item was imported from, and the item's id there.
        imported_ms: The start time of the import that added the item.
        scan_shows: The details that other people see when they scan the item's QR code. By default,
            they see nothing.
        give_back: Instructions for someone who finds the item, up to 400 characters.
        is_equipment: Whether the item is a vehicle or appliance that `GET /v1/garage` lists. If it
            is absent, the item's name decides.
        garage_id: The id that the item had in the `garage.json` of an older release.
        garage_name: The make and model under which the garage lists the item, if that differs from
            its name.
    """

    place: list[str]
    text: str
    tags: list[str]
    paid_minor: int | None
    currency: str
    bought_ms: int | None
    bought_at: str
    least: int
    pictures: list[str]
    fields: dict[str, str]
    source: str
    imported_ms: int | None
    scan_shows: list[ScannedPart]
    give_back: str
    is_equipment: bool | None
    garage_id: str
    garage_name: str
