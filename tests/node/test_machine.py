"""Reading the memory and CPU limits of a container or service, in both versions of cgroups."""

import pytest

from passby.node import _machine

V2 = {
    "a/b/memory.max": "max",
    "a/memory.max": "9000",
    "a/memory.current": "8000",
    "a/memory.stat": "anon 5000\nactive_file 1000\ninactive_file 2000",
    "a/b/cpu.max": "max 100000",
    "a/cpu.max": "50000 100000",
}
V1 = {
    "memory/memory.limit_in_bytes": "9000",
    "memory/memory.usage_in_bytes": "8000",
    "memory/memory.stat": "active_file 1\ntotal_active_file 1000\ntotal_inactive_file 2000",
    "cpu,cpuacct/a/b/cpu.cfs_quota_us": "-1",
    "cpu,cpuacct/a/b/cpu.cfs_period_us": "100000",
    "cpu,cpuacct/a/cpu.cfs_quota_us": "50000",
    "cpu,cpuacct/a/cpu.cfs_period_us": "100000",
}


def write(folder, files):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(f"{text}\n")


@pytest.mark.parametrize(
    ("groups", "files"), [("0::/a/b", V2), ("4:memory:/a/b\n2:cpu,cpuacct:/a/b", V1)]
)
def test_a_parent_cgroups_limits_apply_only_to_processes_inside_it(tmp_path, groups, files):
    write(tmp_path / "proc", {"7/cgroup": groups, "meminfo": "MemAvailable:  100 kB"})
    write(tmp_path / "sys/fs/cgroup", files)
    assert _machine.memory_bytes(tmp_path, 7) == 9000
    assert _machine.free_memory_bytes(tmp_path, 7) == 4000
    assert _machine.cores(tmp_path, 7) == 0.5
    assert _machine.memory_bytes(tmp_path) > 9000
    assert _machine.free_memory_bytes(tmp_path) == 102_400
    assert _machine.cores(tmp_path) >= 1


@pytest.mark.parametrize(
    ("gib", "cores", "limit"), [(0.5, 4, 10), (3, 4, 30), (64, 2, 40), (512, 64, 160)]
)
def test_a_resource_limit_scales_with_the_scarcer_of_memory_and_cores(
    monkeypatch, gib, cores, limit
):
    monkeypatch.setattr(_machine, "memory_bytes", lambda _root: gib * 2**30)
    monkeypatch.setattr(_machine, "cores", lambda _root: cores)
    assert _machine.scaled(10) == limit
