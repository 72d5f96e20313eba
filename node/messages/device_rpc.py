"""Orders: one device has another of its person do what only that one can sign.

A party to a trade is the device that signed, and so is who offers something. The person's other
devices send it what it is to do, as a message like any other: sealed, kept until delivered, held by
the mailbox while its reader sleeps, and taken once. The reader does it by its own local API, as if
its person had typed it there, and answers with what came of that.
"""

from __future__ import annotations

import logging
from collections.abc import Awaitable, Callable, Iterable, Iterator
from pathlib import Path
from typing import Final

import msgspec
import trio

from passby.node.home.atomic_files import PrivateFile
from passby.node.messages.messenger import Messenger
from passby.node.parsing.json_value import HexText
from passby.node.storage.chains import Chains
from passby.protocol.direct_messages import Message, MessageKind, MessageText, Order, OrderResult
from passby.protocol.errors import Exit, LocalError, RefusedError, UsageError
from passby.protocol.limits import ORDER_MAX

Act = Callable[[str, bytes], Awaitable[tuple[int, bytes]]]
"""Does what a path and a JSON body ask of the local API; returns the status and the answer."""
_MAY_BE_DONE: Final = (
    500,
    msgspec.json.encode(
        {
            "error": {
                "message": "Your other device was stopped while it did this.",
                "hint": "Look whether it is done before you ask again.",
                "exit_code": int(Exit.FAILED),
            }
        }
    ),
)
log = logging.getLogger(__name__)


class DeviceRpc:
    """Sends orders to the person's other devices, and carries out theirs.

    Args:
        others: the other devices of this person that are not sealed.
        codes: the secret from which this device's hand-over codes are made.
        codes_path: the private file that keeps the same of each device of this person, so that
            what a lost one has lent can come back; None keeps them in memory.
    """

    def __init__(
        self,
        talk: Messenger,
        chains: Chains,
        others: Callable[[], Iterable[bytes]],
        codes: bytes,
        codes_path: Path | None = None,
    ) -> None:
        self._talk = talk
        self._chains = chains
        self._others = others
        self._codes = PrivateFile[dict[HexText, HexText]](codes_path, dict[HexText, HexText], {})
        self._own_codes = codes
        self._news = trio.Event()
        self._answered: dict[bytes, trio.Event] = {}
        self._act: Act | None = None
        talk.know_own_devices(self.is_own)
        talk.on_heard(self._hear)

    def is_own(self, author: bytes) -> bool:
        """Tell whether an author is another device of this person, and not sealed."""
        return author in self._others()

    def send(self, device: bytes, about: bytes, path: str, body: bytes, text: str) -> Message:
        """Have another device of this person do something, as soon as it is awake.

        Args:
            device: its key.
            about: the lot or trade; the device must hold it.
            path: of the local API.
            body: JSON.
            text: what it is, in words.

        Raises:
            RefusedError: not a device of this person, or it cannot be told.
        """
        if not self.is_own(device):
            raise RefusedError("That is no device of yours.", "`passby device list` shows them.")
        if len(body) > ORDER_MAX:
            raise UsageError("This is too much to have another device do.", "Type it there.")
        said = MessageText(text, order=Order(path, body))
        return self._talk.say(device, MessageKind.SAY, about, said)

    async def ask(
        self, device: bytes, about: bytes, path: str, body: bytes, text: str, within_s: float
    ) -> OrderResult | None:
        """Return what came of an order; None where the device has not answered within the time."""
        order = self.send(device, about, path, body, text)
        answered = self._answered[order.id] = trio.Event()
        try:
            with trio.move_on_after(within_s):
                await answered.wait()
            return self.outcome(order.id)
        finally:
            del self._answered[order.id]

    def outcome(self, order: bytes) -> OrderResult | None:
        """Return what came of an order; None while that is not known."""
        for _, body in self._said_by_own():
            if body.outcome is not None and body.outcome.order == order:
                return body.outcome
        return None

    async def run(self) -> None:
        """Carry out what comes, and what came just before the last stop, until cancelled."""
        while True:
            self._news = trio.Event()
            self._keep_codes()
            self._share_codes()
            done = {
                body.outcome.order
                for message in self._talk.said(MessageKind.SAY)
                if isinstance(body := message.body, MessageText) and body.outcome is not None
            }
            for message, body in list(self._said_by_own()):
                if body.order is not None and message.id not in done and self._act is not None:
                    await self._carry_out(message, body.order)
            await self._news.wait()

    async def _carry_out(self, message: Message, order: Order) -> None:
        assert self._act is not None
        me = self._chains.author
        try:
            before = await self._talk.begin(message, self._chains.head_seq(me))
        except LocalError as error:
            log.warning("what another device of yours asks for has to wait: %s", error)
            return
        if before is not None and self._chains.head_seq(me) != before:
            # Stopped in the middle, and something was written since: it may have been this.
            status, answer = _MAY_BE_DONE
        else:
            status, answer = await self._act(order.path, order.body)
        log.info("another device of yours asked for %s: %s", order.path, status)
        said = OrderResult(message.id, status, answer if len(answer) <= ORDER_MAX else b"{}")
        text = MessageText("done" if status < 400 else "refused", outcome=said)
        # The answer may be dropped long before the order would be: that alone must not repeat it.
        self._talk.carried_out(message)
        try:
            self._talk.say(message.author, MessageKind.SAY, message.about, text)
        except LocalError as error:
            log.warning("your other device is not told what came of it: %s", error)
        await self._talk.try_save()

    def look(self) -> None:
        """Look for what is to be done: another device has come to be known."""
        self._news.set()

    def codes(self) -> dict[bytes, bytes]:
        """Return the secrets of the other devices' hand-over codes, by device."""
        return {**self._kept_codes(), **self._told_codes()}

    def _kept_codes(self) -> dict[bytes, bytes]:
        return {bytes.fromhex(one): bytes.fromhex(key) for one, key in self._codes.read().items()}

    def _told_codes(self) -> dict[bytes, bytes]:
        return {
            message.author: body.codes
            for message, body in self._said_by_own()
            if body.codes is not None
        }

    def _keep_codes(self) -> None:
        """Keep the codes of all devices where a backup finds them, and a lost one leaves them."""
        kept = self._kept_codes()
        known = {**kept, **self._told_codes(), self._chains.author: self._own_codes}
        if known != kept:
            try:
                self._codes.write({one.hex(): key.hex() for one, key in known.items()})
            except LocalError as error:
                log.warning("a backup would lack the hand-over codes: %s", error)

    def _share_codes(self) -> None:
        """Let the other devices tell this one's codes at the door, while this one sleeps."""
        own = self._chains.reader.record_at(self._chains.author, 1)
        if own is None:
            return
        told = {
            message.to
            for message in self._talk.said(MessageKind.SAY)
            if isinstance(message.body, MessageText) and message.body.codes is not None
        }
        for device in self._others():
            if device not in told:
                said = MessageText("The codes of this device.", codes=self._own_codes)
                try:
                    self._talk.say(device, MessageKind.SAY, own.entry.id, said)
                except RefusedError as error:
                    log.info("%s is not told the codes: %s", device.hex()[:8], error)

    def serve(self, act: Act) -> None:
        """Carry orders out by `act` from now on; until then they wait."""
        self._act = act
        self._news.set()

    def _said_by_own(self) -> Iterator[tuple[Message, MessageText]]:
        for message in self._talk.heard(MessageKind.SAY):
            if isinstance(message.body, MessageText) and self.is_own(message.author):
                yield message, message.body

    def _hear(self, message: Message) -> None:
        body = message.body
        if not isinstance(body, MessageText) or not self.is_own(message.author):
            return
        if body.order is not None or body.codes is not None:
            self._news.set()
        if body.outcome is not None and body.outcome.order in self._answered:
            self._answered[body.outcome.order].set()
