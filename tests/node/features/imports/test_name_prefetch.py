"""Classifying product names ahead of an import, in a thread or in a real helper process."""

import signal
import sys
from contextlib import asynccontextmanager

import pytest
import trio
from trio.testing import wait_all_tasks_blocked

from passby.geo.lexicon import classify
from passby.geo.lexicon.classify import NAME_LETTERS_READ
from passby.node.features.imports import classifier_process, name_prefetch
from passby.node.features.imports.name_prefetch import NamePrefetcher
from passby.node.market.name_classifier import NameClassifier

CORRECTED = "Zorblax 3000"
NAMES = [
    "Bosch drill, hardly used, with two batteries",
    "Lindenblütenhonig",
    "bycicle",
    "garden things",
    "自転車",
    "two\nlines \u2028 and a lone \udc80 surrogate",
    "",
    "ladder " + "x" * NAME_LETTERS_READ,
    CORRECTED,
]


def _classifier():
    """Return a classifier with an empty cache. `learn` stops it sharing the default lexicon."""
    classifier = NameClassifier()
    classifier.learn(CORRECTED, "tools")
    return classifier


def _assert_cached_correctly(classifier, names):
    assert all(map(classifier.names.is_cached, names))
    reference = _classifier().names
    for name in names:
        result, expected = classifier.names.classification(name), reference.classification(name)
        assert (result, list(result.things)) == (expected, list(expected.things))


@pytest.fixture
def processes(monkeypatch):
    """Lower the threshold for a helper process to `NAMES`, and collect the started processes."""
    started = []
    open_process = trio.lowlevel.open_process

    async def recording(*args, **kwargs):
        started.append(await open_process(*args, **kwargs))
        return started[-1]

    monkeypatch.setattr(trio.lowlevel, "open_process", recording)
    monkeypatch.setattr(name_prefetch, "PROCESS_NAMES_MIN", len(NAMES))
    return started


@asynccontextmanager
async def _running(classifier, cores=2):
    prefetcher = NamePrefetcher(classifier, cores)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(prefetcher.run)
        await wait_all_tasks_blocked()
        yield prefetcher
        nursery.cancel_scope.cancel()


async def _first_process(processes):
    while not processes:
        await trio.lowlevel.checkpoint()
    return processes[0]


@pytest.mark.slow
async def test_the_helper_process_classifies_like_the_node(processes, monkeypatch):
    classifier = _classifier()
    monkeypatch.setattr(classifier, "read_ahead", lambda _: pytest.fail("classified in the node"))
    async with _running(classifier) as prefetcher:
        prefetcher.add([*NAMES, None, 7])
        await prefetcher.wait_for(NAMES)
    _assert_cached_correctly(classifier, NAMES)
    assert classifier.names.meaning(CORRECTED).category == "tools"
    assert [process.returncode is not None for process in processes] == [True]


@pytest.mark.parametrize(
    ("cores", "count", "cached"), [(1, len(NAMES), 0), (2, len(NAMES) - 1, 0), (2, len(NAMES), 1)]
)
async def test_no_process_starts_on_one_core_or_for_few_new_names(processes, cores, count, cached):
    classifier = _classifier()
    classifier.read_ahead(NAMES[:cached])
    async with _running(classifier, cores) as prefetcher:
        prefetcher.add(NAMES[:count])
        await prefetcher.wait_for(NAMES)
    _assert_cached_correctly(classifier, NAMES[:count])
    assert not processes


async def test_the_node_classifies_names_itself_if_the_helper_process_is_killed(processes, caplog):
    classifier = _classifier()
    async with _running(classifier) as prefetcher:
        prefetcher.add(NAMES)
        (await _first_process(processes)).kill()
        await prefetcher.wait_for(NAMES)
    _assert_cached_correctly(classifier, NAMES)
    assert len(processes) == 1
    assert "the classifier process failed" in caplog.text


async def test_the_node_classifies_names_itself_if_the_helper_process_hangs(
    processes, monkeypatch, caplog
):
    monkeypatch.setattr(classifier_process, "_RESPONSE_TIMEOUT_S", 0.05)
    classifier = _classifier()
    async with _running(classifier) as prefetcher:
        prefetcher.add(NAMES)
        (await _first_process(processes)).send_signal(signal.SIGSTOP)
        await prefetcher.wait_for(NAMES)
    _assert_cached_correctly(classifier, NAMES)
    assert processes[0].returncode == -signal.SIGKILL
    assert "TooSlowError" in caplog.text


@pytest.mark.usefixtures("processes")
async def test_the_node_classifies_names_itself_if_the_helper_process_cannot_start(
    monkeypatch, tmp_path, caplog
):
    monkeypatch.setattr(sys, "executable", str(tmp_path / "missing"))
    classifier = _classifier()
    async with _running(classifier) as prefetcher:
        prefetcher.add(NAMES)
        await prefetcher.wait_for(NAMES)
    _assert_cached_correctly(classifier, NAMES)
    assert "FileNotFoundError" in caplog.text


async def test_a_stopped_prefetcher_kills_its_helper_process_and_does_not_block_callers(processes):
    classifier = _classifier()
    async with _running(classifier) as prefetcher:
        prefetcher.add(NAMES)
        process = await _first_process(processes)
    assert process.returncode is not None
    prefetcher.add(NAMES)
    await prefetcher.wait_for(NAMES)
    assert not any(map(classifier.names.is_cached, NAMES))


async def test_a_name_that_a_caller_waits_for_is_classified_before_the_queued_backlog():
    classifier = _classifier()
    backlog = [f"ladder {number}" for number in range(1000)]
    async with _running(classifier, cores=1) as prefetcher:
        prefetcher.add([*backlog, "drill"])
        await prefetcher.wait_for(["drill"])
        assert classifier.names.is_cached("drill")
        assert not classifier.names.is_cached(backlog[-1])


async def test_the_prefetcher_drops_names_beyond_its_queue_limit(monkeypatch):
    monkeypatch.setattr(name_prefetch, "STOCK_ROWS_MAX", 3)
    classifier = _classifier()
    async with _running(classifier) as prefetcher:
        prefetcher.add(NAMES[:2])
        prefetcher.add(NAMES[2:5])
        await prefetcher.wait_for(NAMES)
    assert list(filter(classifier.names.is_cached, NAMES)) == NAMES[:3]


def test_the_lexicon_evicts_the_least_recently_used_name(monkeypatch):
    monkeypatch.setattr(classify, "NAMES_REMEMBERED", 2)
    lexicon = _classifier().names
    for name in ("ladder", "drill", "ladder", "saw"):
        lexicon.classification(name)
    assert list(filter(lexicon.is_cached, ("ladder", "drill", "saw"))) == ["ladder", "saw"]
