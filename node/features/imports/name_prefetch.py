"""Classification of an import's product names before its rows arrive.

Classifying a name takes longer than parsing and publishing its row. Importers therefore announce
names as they read them, and the node fills the lexicon's cache meanwhile. Prefetching is optional:
any name that is missing from the cache is classified when its row is published.
"""

from __future__ import annotations

import logging
from collections import OrderedDict
from collections.abc import Iterable
from itertools import islice
from typing import Final

import trio

from passby.geo.lexicon.classify import NAME_LETTERS_READ
from passby.node.features.imports.classifier_process import (
    ClassifierProcessError,
    open_classifier_process,
)
from passby.node.features.imports.limits import STOCK_ROWS_MAX
from passby.node.market.name_classifier import CustomLexicon, NameClassifier

PROCESS_NAMES_MIN: Final = 2_000
"""Number of pending names from which a helper process saves more time than it takes to start."""
_THREAD_BATCH: Final = 64
_PROCESS_BATCH: Final = 500
"""Names per request to the helper process, which idles while the node handles each response."""

_log = logging.getLogger(__name__)


class NamePrefetcher:
    """Classifies announced names in the background, in a thread or in a helper process.

    Args:
        classifier: the node's classifier, whose lexicon caches the results.
        cores: the number of CPU cores to use. A helper process needs at least two.
    """

    def __init__(self, classifier: NameClassifier, cores: int = 1) -> None:
        self._classifier = classifier
        self._may_use_process = cores > 1
        self._pending: OrderedDict[str, None] = OrderedDict()
        self._is_running = False
        self._changed = trio.Event()

    def add(self, names: Iterable[object]) -> None:
        """Queue the strings among `names`, up to `STOCK_ROWS_MAX` in all, if `run` is active."""
        if self._is_running:
            room = STOCK_ROWS_MAX - len(self._pending)
            self._pending.update(dict.fromkeys(islice(_cache_keys(names), room)))
            self._notify()

    async def wait_for(self, names: Iterable[object]) -> None:
        """Move those of `names` that are queued to the front, and wait until none is queued."""
        awaited = [name for name in _cache_keys(names) if name in self._pending]
        for name in reversed(awaited):
            self._pending.move_to_end(name, last=False)
        while not self._pending.keys().isdisjoint(awaited):
            await self._changed.wait()

    async def run(self) -> None:
        """Classify queued names until cancelled."""
        self._is_running = True
        try:
            while True:
                while not self._pending:
                    await self._changed.wait()
                await self._classify_pending()
        finally:
            self._is_running = False
            self._remove(list(self._pending))

    async def _classify_pending(self) -> None:
        custom = await trio.to_thread.run_sync(self._classifier.custom_lexicon)
        if self._is_process_worthwhile():
            # On a repeated import most names are cached, and too few may remain for a process.
            self._remove([name for name in self._pending if custom.lexicon.is_cached(name)])
        if self._is_process_worthwhile():
            try:
                await self._classify_in_process(custom)
            except ClassifierProcessError as error:
                _log.warning("the classifier process failed; classifying in the node: %s", error)
                self._may_use_process = False
        elif names := list(islice(self._pending, _THREAD_BATCH)):
            await trio.to_thread.run_sync(self._classifier.read_ahead, names)
            self._remove(names)

    def _is_process_worthwhile(self) -> bool:
        return self._may_use_process and len(self._pending) >= PROCESS_NAMES_MIN

    async def _classify_in_process(self, custom: CustomLexicon) -> None:
        # If the user corrects a category meanwhile, the results only fill an unused cache.
        async with open_classifier_process(custom.lines) as process:
            while names := list(islice(self._pending, _PROCESS_BATCH)):
                for name, result in zip(names, await process.classify(names), strict=True):
                    custom.lexicon.cache_classification(name, result)
                self._remove(names)

    def _remove(self, names: Iterable[str]) -> None:
        for name in names:
            del self._pending[name]
        self._notify()

    def _notify(self) -> None:
        self._changed.set()
        self._changed = trio.Event()


def _cache_keys(names: Iterable[object]) -> Iterable[str]:
    return (name[:NAME_LETTERS_READ] for name in names if isinstance(name, str))
