"""Asks a guest for a way back in, and for the recovery phrase, once there is something to lose."""

from __future__ import annotations

from typing import Final

from passby.node.features._accounts.methods import methods_of, usable_passkeys
from passby.node.web.request_context import RequestContext, Slots

_TRADES_CHECKED_MAX: Final = 20
"""The newest finished trades among which Home looks for a completed one."""


async def _sign_in_prompt(context: RequestContext) -> str:
    """Return the dialog that opens before a listing or request, if the guest has no way back in."""
    if not (context.is_hosted and context.is_owner) or usable_passkeys(context):
        return ""
    if (methods := methods_of(context)).total():
        return ""
    return context.piece("sign_in_prompt", methods=methods, here=context.here)


async def _phrase_reminder(context: RequestContext) -> str:
    """Return Home's reminder. Only the browser can tell a second visit from the first."""
    if not (context.is_hosted and context.is_owner) or context.node.admin.phrase_confirmed.read():
        return ""
    chains = context.node.participant.chains
    if chains.author in chains.sealed:
        return ""
    if not context.is_phrase_unconfirmed:  # the sign-up predates that record
        return context.piece("phrase_reminder", only_if="data-unwritten")
    if await _has_completed_a_trade(context):
        return context.piece("phrase_reminder", only_if="")
    if any(passkey.wrapped_phrase for passkey in usable_passkeys(context)):
        return ""
    return context.piece("phrase_reminder", only_if="data-later-visit")


async def _has_completed_a_trade(context: RequestContext) -> bool:
    for limit in (1, _TRADES_CHECKED_MAX):  # the newest usually decides, and each one is costly
        trades = (await context.node.trades.list_trades("finished", limit=limit))["trades"]
        if any(trade["view"]["stage"] == "complete" for trade in trades):
            return True
    return False


SLOTS: Final[Slots] = {"page-end": _sign_in_prompt, "home_top": _phrase_reminder}
