"""Publishes a maker's refill offers.

An offer has two parts: an ordinary listing, through which refills are ordered, and a maker notice
that tells the current owners about it. The owner's side is `passby.node.features.refills`.
"""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING, Any

import msgspec

from passby.node.features.items.standards.gs1_barcodes import minted_product
from passby.node.features.makers.owner_contact import MakerContact
from passby.node.features.makers.refill_text import parse_interval, show_terms
from passby.node.parsing.amounts import parse_amount
from passby.node.parsing.prices import parse_price
from passby.protocol.errors import LocalError, RefusedError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.limits import MAKER_NOTICE_LASTS_MAX_S
from passby.protocol.maker_notice import MakerNotice, NoticeKind, RefillTerms, SignedNotice
from passby.protocol.payloads import plain_text
from passby.protocol.text_folding import folded

if TYPE_CHECKING:
    from passby.node.api.service import Service


class RefillPublisher:
    """Publishes, replaces and ends this maker's refill offers."""

    def __init__(self, node: Service, makers: MakerContact) -> None:
        self._node = node
        self._makers = makers

    def _replaceable(self) -> list[SignedNotice]:
        """Return the user's notices that this device has signed."""
        author = self._node.participant.chains.author
        return [notice for notice in self._makers.own() if notice.author == author]

    async def publish(
        self,
        name: str,
        price: str,
        every: str,
        amount: str,
        stock: int,
        *,
        gtin: str | None,
        batch: str | None,
        text: str,
    ) -> SignedNotice:
        """Publish a refill offer and return its notice. See `MakersFeature.offer_refill`.

        Raises:
            UsageError: an argument is invalid. No listing stays open in that case.
        """
        participant, name = self._node.participant, plain_text(name)
        quantity = parse_amount(amount)
        typed_price = parse_price(price, self._node.settings.currency)
        refill_price = typed_price._replace(per=typed_price.per or "all").price(quantity)
        draft = _validated(
            {
                "kind": NoticeKind.PART,
                "maker": participant.identity.name,
                "text": "",
                "gtin": gtin,
                "batch": batch,
                "refill": {
                    "name": name,
                    "gtin": gtin if self._is_registered(name, gtin) else None,
                    "amount": int(quantity.value),
                    "unit": quantity.unit,
                    "price_minor": refill_price.total_minor(quantity.value, participant.clock()),
                    "currency": refill_price.currency,
                    "interval": parse_interval(every),
                    "lot": bytes(32),
                },
            }
        )
        assert draft.refill is not None
        summary = _("Refill subscription: {terms}.", terms=show_terms(draft.refill))
        replaced = [
            notice
            for notice in self._replaceable()
            if notice.said.refill is not None
            and (folded(notice.said.refill.name), notice.said.gtin, notice.said.batch)
            == (folded(name), gtin, batch)
        ]
        until_ms = participant.clock() + MAKER_NOTICE_LASTS_MAX_S * 1000
        # A crash after this step leaves an ordinary listing without a notice.
        lot = await self._open_listing(draft.refill, stock, until_ms)
        content = msgspec.structs.replace(
            draft,
            text=f"{summary}\n{plain_text(text)}".strip(),
            refill=msgspec.structs.replace(draft.refill, lot=lot),
        )
        try:
            notice = await self._makers.notify(content, until_ms, [old.id for old in replaced])
        except LocalError:
            await self._close_listing(content)
            raise
        for old in replaced:
            await self._close_listing(old.said)
        return notice

    async def stop(self, id_prefix: str) -> SignedNotice:
        """End a refill offer and return its notice, which a plain notice has now replaced.

        Raises:
            RefusedError: `id_prefix` matches none or several of this maker's refill offers.
        """
        matches = [
            (notice, notice.said.refill)
            for notice in self._replaceable()
            if notice.said.refill is not None and notice.id.hex().startswith(id_prefix.lower())
        ]
        if len(matches) != 1:
            raise RefusedError(_("Refill offer not found."))
        ((notice, terms),) = matches
        text = _("The refill subscription for {name} has ended.", name=terms.name)
        ended = msgspec.structs.replace(
            notice.said, text=text, refill=None, certificate=None, devices=()
        )
        await self._makers.notify(ended, notice.until_ms, [notice.id])
        await self._close_listing(notice.said)
        return notice

    def _is_registered(self, name: str, gtin: str | None) -> bool:
        """Return whether the refill is the registered product with this GTIN, not an accessory."""
        products = map(minted_product, self._makers.minting.entries())
        return any(
            (product.gtin, folded(product.name)) == (gtin, folded(name)) for product in products
        )

    async def _open_listing(self, terms: RefillTerms, stock: int, until_ms: int) -> bytes:
        price = {"minor": terms.price_minor, "per_amount": terms.amount, "currency": terms.currency}
        listing = {
            "side": "offer",
            "name": terms.name,
            "gtin": terms.gtin,
            "unit": terms.unit.value,
            "amount": terms.amount * stock,
            "step": terms.amount,
            "price": price,
            "condition": "new",
            "until_ms": until_ms,
        }
        (result,) = (await self._node.lots.open([listing]))["results"]
        if error := result.get("error"):
            raise UsageError(error["message"], error["hint"])
        return bytes.fromhex(result["id"])

    async def _close_listing(self, content: MakerNotice) -> None:
        assert content.refill is not None
        with suppress(RefusedError):  # already closed, or reserved for an open trade
            await self._node.lots.close(content.refill.lot.hex())


def _validated(fields: dict[str, Any]) -> MakerNotice:
    try:
        return msgspec.convert(fields, MakerNotice)
    except msgspec.ValidationError as error:
        raise UsageError(_("Invalid notice: {error}.", error=error)) from None
