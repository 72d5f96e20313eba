"""Response types of the makers API."""

from typing import Annotated, Literal, TypedDict

from passby.node.features.items.product_json import ProductJson
from passby.node.features.items.responses import ItemIdJson
from passby.node.parsing.json_value import SchemaOf

NoticeKindName = Annotated[
    str, SchemaOf(Literal["recall", "take_back", "part", "software", "manual"])
]


class NoticeContentJson(TypedDict):
    """What a maker's notice says, and which items it applies to.

    Attributes:
        id: The notice's id.
        kind: The type of notice. `take_back` means that the maker takes the product back, `part` is
            about a spare part, and `manual` is about the instructions.
        maker, maker_name: The key and name of the maker who published the notice.
        text, link: The notice's text, and a link to more information or null.
        at_ms, until_ms: When the notice was published and when it expires.
        gtin, batch: The barcode number (GTIN) and batch that the notice applies to. Null means any.
        serials, made_ms: The ranges of serial numbers and production times that the notice applies
            to, as `[first, last]`. Null means any.
        opened: True if the notice applies only to opened items.
        older_than_s: The minimum age of the items that the notice applies to, or null.
        takes_answers: True if owners can respond to the notice.
        refill: The name of the refill if the notice is a refill offer, or null.
    """

    id: str
    kind: NoticeKindName
    maker: str
    maker_name: str
    text: str
    link: str | None
    at_ms: int
    until_ms: int
    gtin: str | None
    batch: str | None
    serials: list[str] | None
    made_ms: list[int] | None
    opened: bool
    older_than_s: int | None
    takes_answers: bool
    refill: str | None


class MakerReplyJson(TypedDict):
    """A maker's reply to your response.

    Attributes:
        at_ms, text: The time and text of the reply.
    """

    at_ms: int
    text: str


class SentAnswerJson(TypedDict):
    """Your anonymous response to a maker's notice.

    Attributes:
        text, at_ms: The text and time of your response.
        replies: The maker's replies.
    """

    text: str
    at_ms: int
    replies: list[MakerReplyJson]


class AffectedItemJson(TypedDict):
    """An item of yours that a maker's notice applies to.

    Attributes:
        id, name: The item's id and name.
        sure: False if the item's description lacks a detail, such as the batch, that would show
            whether the notice applies.
        is_makers_word: True if the notice comes from the maker named in this item's description.
        answer: The response that you sent about this item, or null.
    """

    id: str
    name: str | None
    sure: bool
    is_makers_word: bool
    answer: SentAnswerJson | None


class MakerNoticeJson(NoticeContentJson):
    """A maker's notice, such as a recall, that applies to items in your inventory.

    Attributes:
        is_makers_word: True if at least one affected item names the sender as its maker. If it is
            false, tell the user that the sender is not verified.
        muted: True if you have muted the maker.
        things: Your items that the notice applies to.
    """

    is_makers_word: bool
    muted: bool
    things: list[AffectedItemJson]


class MakerNoticeListJson(TypedDict):
    """The maker notices that apply to your items.

    Attributes:
        notices: The notices, most urgent first.
    """

    notices: list[MakerNoticeJson]


class MakerJson(TypedDict):
    """The sender of maker notices.

    Attributes:
        maker: The maker's public key.
        maker_name: The maker's name, or null if the node stores none of their notices.
    """

    maker: str
    maker_name: str | None


class MutedMakersJson(TypedDict):
    """The makers that you have muted.

    Attributes:
        makers: The muted makers.
    """

    makers: list[MakerJson]


class MakerMuteJson(MakerJson):
    """A maker that you have muted or unmuted.

    Attributes:
        muted: True if the maker is now muted.
    """

    muted: bool


class OwnerAnswerJson(TypedDict):
    """An owner's anonymous response to one of your notices.

    Attributes:
        id, at_ms, text: The response's id, time and text.
        who: The owner's pseudonym. It is tied to one item, so it does not identify a person.
        replies: The texts of your replies.
    """

    id: str
    at_ms: int
    text: str
    who: str
    replies: list[str]


class OwnNoticeJson(NoticeContentJson):
    """A notice that you published as a maker.

    Attributes:
        homes: The number of households that took part in the anonymous count of owners.
        have: An estimate of how many of them own an affected item. It is noised for differential
            privacy.
        off_by: The 95% margin of error of `have`.
        answers: The owners' responses.
    """

    homes: int
    have: int
    off_by: int
    answers: list[OwnerAnswerJson]


class OwnNoticeListJson(TypedDict):
    """The notices that you published as a maker.

    Attributes:
        notices: The notices, newest first.
    """

    notices: list[OwnNoticeJson]


class RepliedAnswerJson(TypedDict):
    """An owner's response to which you have replied.

    Attributes:
        id: The id of the owner's response.
    """

    id: str


class PublishedRefill(TypedDict):
    """A refill offer that you have published or ended.

    Attributes:
        notice, lot: The ids of the maker notice and of the listing.
        text: The text of the notice.
    """

    notice: str
    lot: str
    text: str


class MintJson(TypedDict):
    """A mint: a batch of serial numbers that you registered in the ledger for one product.

    Attributes:
        id, at_ms: The mint's id, and when you registered it.
        count: The number of serial numbers.
        product: The product that the serial numbers belong to.
        record: The ledger entry together with its payload, in hex.
    """

    id: str
    at_ms: int
    count: int
    product: ProductJson
    record: str


class MintListJson(TypedDict):
    """Your mints.

    Attributes:
        mints: The mints, newest first.
    """

    mints: list[MintJson]


class ShortCodesJson(TypedDict, total=False):
    """The short codes of a mint, if they were requested.

    Attributes:
        short: One signed short code per serial number, to print as a small QR code.
    """

    short: list[str]


class MintDetailJson(MintJson, ShortCodesJson):
    """A mint with its serial numbers.

    Attributes:
        serials: All serial numbers of the mint.
    """

    serials: list[str]


class SerialCodeJson(TypedDict):
    """The code to print on one manufactured item.

    Attributes:
        serial: The serial number.
        link: The GS1 Digital Link, a standard URL that identifies the product and serial number.
        code: The link, extended with a proof that you issued the serial number. Print this as a QR
            code.
    """

    serial: str
    link: str
    code: str


class SerialCodeListJson(TypedDict):
    """One page of the codes of a mint.

    Attributes:
        codes: One element per serial number.
    """

    codes: list[SerialCodeJson]


class MadeItemsJson(TypedDict):
    """Manufactured items that were added to your inventory.

    Attributes:
        things: The new items.
    """

    things: list[ItemIdJson]
