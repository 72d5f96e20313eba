"""The page on which a guest manages passkeys, and the routes that its script calls."""

from __future__ import annotations

import time
from typing import Final

import msgspec
from starlette.exceptions import HTTPException
from starlette.responses import Response

from passby.node.api.app import json_answer, refusal_answer
from passby.node.features._accounts import browser_names, ceremonies
from passby.node.features._accounts.feature import AccountFeature
from passby.node.features._accounts.methods import methods_of, usable_passkeys
from passby.node.features._accounts.passkeys import Passkey, Registration, WrappedPhrase
from passby.node.web import formatting
from passby.node.web.request_context import Path, RequestContext
from passby.protocol.errors import LocalError

_PAGE: Final = "/account/sign-in"


def _account(context: RequestContext) -> AccountFeature:
    if not context.is_hosted:
        raise HTTPException(404)
    return context.node.feature(AccountFeature)


async def _show(context: RequestContext) -> Response:
    passkeys = [
        (passkey, formatting.ago(passkey.created_ms, context.now_ms, context.zone))
        for passkey in _account(context).passkeys()
    ]
    return await context.page("sign_in_methods", passkeys=passkeys, methods=methods_of(context))


async def _issue_challenge(context: RequestContext) -> Response:
    account = _account(context)
    try:
        account.check_room()
    except LocalError as error:
        return refusal_answer(error)
    existing = [passkey.id for passkey in usable_passkeys(context)]
    challenge = account.challenges.issue(time.monotonic())
    return json_answer({"challenge": challenge, "existing": existing})


async def _add(context: RequestContext) -> Response:
    try:
        _account(context).add(_verified_passkey(context))
    except LocalError as error:
        return refusal_answer(error)
    return json_answer({}, 201)


def _verified_passkey(context: RequestContext) -> Passkey:
    challenge = context.form.get("challenge", "")
    if not _account(context).challenges.redeem(challenge, time.monotonic()):
        raise ceremonies.invalid_registration()
    try:
        registration = msgspec.json.decode(context.form.get("passkey", ""), type=Registration)
    except (msgspec.DecodeError, RecursionError):
        raise ceremonies.invalid_registration() from None
    browser = browser_names.describe(context.request.headers)
    origin = context.host_origin or ""
    return ceremonies.register(registration, challenge, origin, browser, context.now_ms)


async def _store_phrase(context: RequestContext) -> Response:
    try:
        wrapped_phrase = msgspec.convert(context.form.get("wrapped_phrase", ""), WrappedPhrase)
    except msgspec.ValidationError:
        return refusal_answer(ceremonies.invalid_registration())
    _account(context).store_phrase(context.form.get("id", ""), wrapped_phrase)
    return json_answer({})


async def _remove(context: RequestContext) -> Response:
    _account(context).remove(context.form.get("id", ""))
    return context.redirect(_PAGE)


PATHS: Final[list[Path]] = [
    ("GET", _PAGE, _show),
    ("POST", f"{_PAGE}/challenge", _issue_challenge),
    ("POST", f"{_PAGE}/add", _add),
    ("POST", f"{_PAGE}/phrase", _store_phrase),
    ("POST", f"{_PAGE}/remove", _remove),
]
