"""The tile cache stays within its limit and treats damage as a miss."""

from __future__ import annotations

from pathlib import Path

from passby.node.features.street_map.tile_cache import CachedTile, TileCache

TILE = CachedTile(bytes(3000), 5, {"etag": '"a"'})
THREE_TILES = 3 * 4096


def test_the_least_recently_used_tile_is_evicted(tmp_path: Path) -> None:
    cache = TileCache(tmp_path / "tiles", THREE_TILES)
    for name in "abc":
        cache.put(name, TILE)
    assert cache.get("a") == TILE
    cache.put("d", TILE)
    assert sorted(path.name for path in (tmp_path / "tiles").iterdir()) == ["a", "c", "d"]


def test_tiles_survive_a_restart_and_still_count_towards_the_limit(tmp_path: Path) -> None:
    for name in "abcde":
        TileCache(tmp_path, THREE_TILES).put(name, TILE)
    assert TileCache(tmp_path, THREE_TILES).get("e") == TILE
    assert [path.stat().st_mode & 0o777 for path in tmp_path.iterdir()] == [0o600] * 3


def test_a_truncated_file_is_a_miss_and_is_deleted(tmp_path: Path) -> None:
    cache = TileCache(tmp_path)
    cache.put("a", TILE)
    (tmp_path / "a").write_bytes((tmp_path / "a").read_bytes()[:100])
    assert cache.get("a") is None
    assert (cache.size_bytes(), list(tmp_path.iterdir())) == (0, [])


def test_a_folder_that_cannot_be_written_caches_nothing(tmp_path: Path) -> None:
    (tmp_path / "tiles").write_text("a file")
    cache = TileCache(tmp_path / "tiles")
    cache.put("a", TILE)
    assert (cache.get("a"), cache.size_bytes()) == (None, 0)
