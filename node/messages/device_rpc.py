"""Remote procedure calls between the devices of one user.

Only the device that signed a listing or joined a trade can sign further entries for it. The user's
other devices therefore send that device an "order": a request for its local API. An order is an
ordinary direct message, so it is encrypted, stored until delivered, left in a mailbox while the
recipient is offline, and accepted only once. The recipient runs the request as if the user had
entered it there, and replies with the result.

The devices also exchange the secrets from which their handover codes are derived.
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
"""A function that runs a local API request: (path, JSON body) -> (HTTP status, response body)."""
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
    """Sends API requests ("orders") to the user's other devices, and executes theirs.

    Args:
        talk: sends and receives the messages.
        chains: gives access to this device's chain.
        others: returns the keys of the user's other devices that are not revoked.
        codes: the secret from which this device derives its handover codes.
        codes_path: the private file that stores the handover secrets of all the user's devices, so
            that goods lent out by a lost device can still be returned. None stores them in memory
            only.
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
        """Return whether `author` is another of the user's devices and is not revoked."""
        return author in self._others()

    def send(self, device: bytes, about: bytes, path: str, body: bytes, text: str) -> Message:
        """Queue an API request for another of the user's devices to run once it is online.

        Args:
            device: the key of the device that is to run the request.
            about: the id of the listing or trade concerned. The recipient must have that entry.
            path: the local API path.
            body: the request body, as JSON.
            text: a human-readable description of the request.

        Raises:
            RefusedError: `device` is not one of the user's devices, or no message can be queued for
                it.
            UsageError: the request is too large.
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
        """Send a request like `send`, and wait up to `within_s` seconds for its result.

        Returns None on timeout. The request then stays queued and may still be executed.
        """
        order = self.send(device, about, path, body, text)
        answered = self._answered[order.id] = trio.Event()
        try:
            with trio.move_on_after(within_s):
                await answered.wait()
            return self.outcome(order.id)
        finally:
            del self._answered[order.id]

    def outcome(self, order: bytes) -> OrderResult | None:
        """Return the result of the request with message id `order`, or None if none has arrived."""
        for _, body in self._said_by_own():
            if body.outcome is not None and body.outcome.order == order:
                return body.outcome
        return None

    async def run(self) -> None:
        """Execute incoming requests and exchange handover secrets, until cancelled.

        Requests that were received but not executed before the last shutdown are executed too.
        """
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
            # The request was interrupted and the chain has grown since, so it may already have
            # taken effect.
            status, answer = _MAY_BE_DONE
        else:
            status, answer = await self._act(order.path, order.body)
        log.info("another device of yours asked for %s: %s", order.path, status)
        said = OrderResult(message.id, status, answer if len(answer) <= ORDER_MAX else b"{}")
        text = MessageText("done" if status < 400 else "refused", outcome=said)
        # The reply may be evicted from the store long before the request. Mark the request as done
        # so that it is not executed again then.
        self._talk.carried_out(message)
        try:
            self._talk.say(message.author, MessageKind.SAY, message.about, text)
        except LocalError as error:
            log.warning("your other device is not told what came of it: %s", error)
        await self._talk.try_save()

    def look(self) -> None:
        """Wake `run`. Call this when another of the user's devices has become known."""
        self._news.set()

    def codes(self) -> dict[bytes, bytes]:
        """Return the known handover secrets of the user's devices, by device key."""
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
        """Save all devices' handover secrets to a file, so that backups include them.

        The secrets then outlive the loss of a device.
        """
        kept = self._kept_codes()
        known = {**kept, **self._told_codes(), self._chains.author: self._own_codes}
        if known != kept:
            try:
                self._codes.write({one.hex(): key.hex() for one, key in known.items()})
            except LocalError as error:
                log.warning("a backup would lack the hand-over codes: %s", error)

    def _share_codes(self) -> None:
        """Send this device's handover secret to each of the user's devices that lacks it.

        Those devices can then show this device's handover codes while it is offline.
        """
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
        """Set the function that executes incoming requests. Until it is set, requests are queued."""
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
