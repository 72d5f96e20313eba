"""Manifest of the email feature."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from passby.node.manifest import CommandRef, Manifest, WebUi

if TYPE_CHECKING:
    from collections.abc import Sequence

    from passby.node.api.service import Service
    from passby.node.feature import NodeFeature


def _services() -> Sequence[type[NodeFeature]]:
    from passby.node.features._email.service import EmailFeature

    return [EmailFeature]


def _web() -> WebUi:
    from passby.node.features._email import pages
    from passby.node.features._email.service import EmailFeature
    from passby.node.features._email.unsubscribe import UnsubscribePage

    def unsubscribe_page(node: Service) -> UnsubscribePage:
        return UnsubscribePage(node.feature(EmailFeature).account)

    return WebUi(
        paths=pages.PATHS,
        slots=pages.SLOTS,
        public_pages=lambda node, _templates: unsubscribe_page(node),
        token_endpoints=lambda node: unsubscribe_page(node).paths(),
    )


FEATURE: Final = Manifest(
    package=__package__,
    services=_services,
    commands=(CommandRef("testmail", "Your node", after="config"),),
    web=_web,
    templates="templates",
)
