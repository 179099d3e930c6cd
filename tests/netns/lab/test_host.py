# SPDX-License-Identifier: GPL-2.0-or-later
"""The lab on the machines and in the containers where people start it."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest

from labkit import build, host, packages, releases
from labkit.machine import kernels, qemu, vm
from labkit.paths import ROOT, TESTS
from labkit.runner import coverage
from labkit.say import LabError


def lab_after(change: str, folder: Path, *words: str) -> str:
    """The lab must refuse at once after the shell's `change` of its mounts. Returns the reason."""
    done = subprocess.run(
        ["unshare", "--mount", "sh", "-ec", f'{change}; exec "$@"', "sh", TESTS / "lab", *words],
        cwd=folder,
        text=True,
        capture_output=True,
    )
    assert done.returncode == 125 and "Traceback" not in done.stderr, done.stderr
    return done.stderr


@pytest.mark.parametrize("system", ["ubuntu\nVERSION_CODENAME=noble", "debian\nVERSION_CODENAME=bullseye", "arch"])
def test_another_distribution_gets_the_line_for_a_container(tmp_path, system):
    (tmp_path / "release").write_text(f"ID={system}\n")
    reason, line = lab_after("mount --bind release /etc/os-release", tmp_path, "test", "--short").splitlines()
    assert system.split()[0] in reason
    assert line.split()[:2] == ["docker", "run"] and line.endswith("IMAGE tests/lab test --short")


@pytest.mark.parametrize(
    "command, change, reason",
    [
        ("demo", "mount -t tmpfs -o size=100m small $PWD; export LVSD_CACHE=$PWD", "GiB of disk"),
        (
            "demo",
            "mount -t tmpfs -o ro closed $PWD; export LVSD_CACHE=$PWD",
            "Read-only file system; name another folder",
        ),
        ("demo", "mount -t tmpfs -o noexec data $PWD; export LVSD_CACHE=$PWD", "noexec; name another folder"),
        ("demo", 'export LVSD_CACHE="$PWD/a b"', "has the character ' '"),
        (
            "test",
            "echo 'MemTotal: 1048576 kB' > little; mount --bind little /proc/meminfo",
            "3 GiB of memory, and may use 1.0",
        ),
    ],
    ids=["disk", "read-only", "noexec", "space", "memory"],
)
def test_a_host_that_does_not_fit_is_told_first(tmp_path, command, change, reason):
    assert reason in lab_after(change, tmp_path, command).splitlines()[0]


@pytest.mark.parametrize(
    "listing, files, processors, gib",
    [
        ("0::/", {"cpu.max": "max 100000", "memory.max": "max"}, 64, 256),
        ("0::/", {"cpu.max": "150000 100000", "memory.max": 4 << 30}, 2, 4),
        ("0::/a/b", {"a/cpu.max": "300000 100000", "a/b/cpu.max": "max 100000", "a/memory.max": 8 << 30}, 3, 8),
        (
            "2:cpu,cpuacct:/docker/1\n1:memory:/docker/1",
            {
                "cpu,cpuacct/cpu.cfs_quota_us": 50000,
                "cpu,cpuacct/cpu.cfs_period_us": 100000,
                "memory/memory.limit_in_bytes": 6 << 30,
            },
            1,
            6,
        ),
        ("2:cpu:/", {"cpu/cpu.cfs_quota_us": -1, "cpu/cpu.cfs_period_us": 100000}, 64, 256),
    ],
    ids=["none", "container", "ancestor", "v1", "v1-none"],
)
def test_the_limits_of_a_cgroup_count(tmp_path, monkeypatch, listing, files, processors, gib):
    monkeypatch.setattr(os, "sched_getaffinity", lambda _: set(range(64)))
    files = {f"sys/fs/cgroup/{name}": text for name, text in files.items()}
    for name, text in (files | {"proc/self/cgroup": listing, "proc/meminfo": f"MemTotal: {256 << 20} kB"}).items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(f"{text}\n")
    assert (host.processors(tmp_path), host.memory(tmp_path)) == (processors, gib * host.GIB)


@pytest.mark.parametrize("capability", ["sys_admin", "net_admin"])
def test_a_missing_capability_is_the_reason_to_skip(capability):
    asked = [
        "setpriv",
        f"--bounding-set=-{capability}",
        "--inh-caps=-all",
        "/usr/bin/python3",
        "-c",
        "from labkit import host; print(host.why_no_namespaces())",
    ]
    assert f"CAP_{capability.upper()}" in subprocess.check_output(asked, cwd=TESTS, text=True)
    assert host.why_no_namespaces() == ""


def test_the_build_of_the_module_refuses_a_space_and_spares_the_file_before_it(tmp_path):
    (tmp_path / "my").write_text("precious")
    done = subprocess.run(
        ["make", "-C", ROOT / "ipvs/kmod", "-n", f"BUILD={tmp_path}/my {tmp_path}/tree"], text=True, capture_output=True
    )
    assert done.returncode != 0 and "a path with a space" in done.stderr
    assert (tmp_path / "my").read_text() == "precious"


def test_a_copied_tree_builds_itself_and_not_the_original(tmp_path, monkeypatch):
    def built(tree: Path) -> str:
        monkeypatch.setattr(build, "ROOT", tree)
        monkeypatch.setattr(build, "BUILD", tree / "build")
        build._build("release", ())
        return (tree / "build/release/source").read_text()

    (first := tmp_path / "first").mkdir()
    shutil.copy(ROOT / "CMakePresets.json", first)
    (first / "CMakeLists.txt").write_text(
        "cmake_minimum_required(VERSION 4.4)\nproject(toy NONE)\nfile(WRITE ${CMAKE_BINARY_DIR}/source ${CMAKE_SOURCE_DIR})"
    )
    assert built(first) == str(first)
    assert built(shutil.copytree(first, tmp_path / "second")) == str(tmp_path / "second")


def test_an_upgrade_is_told_from_a_new_package():
    said = (
        "Inst systemd [252.36-1] (252.39-1 Debian:12/oldstable [amd64]) []\n"
        "Inst libsystemd-dev (252.39-1 Debian:12/oldstable [amd64])\nConf systemd (252.39-1 Debian:12/oldstable [amd64])\n"
    )
    assert packages.Plan.of(said) == packages.Plan(new=["libsystemd-dev"], upgraded=["systemd"])


def test_a_host_needs_a_mirror_but_no_security_updates(monkeypatch):
    monkeypatch.setattr(releases, "_mirrors", lambda: {releases.here(): "http://mirror.example/"})
    assert releases.sources("bookworm").split()[2:] == ["http://mirror.example/", "bookworm", "main"]
    monkeypatch.setattr(releases, "_mirrors", dict)
    with pytest.raises(LabError, match="knows no mirror"):
        releases.sources("bookworm")


BOOTS = "echo 'VFS: Unable to mount root fs'"


@pytest.fixture
def accelerator(tmp_path, monkeypatch):
    """accelerator(script) is the choice on a host that has the device, and whose QEMU acts as the shell script does."""
    monkeypatch.setattr(qemu, "KVM", Path("/dev/null"))
    monkeypatch.setattr(qemu, "CACHE", tmp_path)
    monkeypatch.delenv("LVSD_KVM", raising=False)

    def chosen(script: str, **options) -> str:
        monkeypatch.setattr(qemu, "_program", lambda *_: ["sh", "-c", script, "sh"])
        ends = dict.fromkeys(("console", "in", "out", "err", "ctl"), 0)
        words = qemu.command_line(vm.Options(**options), kernels.Kernel("6.1", "6.1.0", tmp_path), 0, ends)
        return words[words.index("-accel") + 1].split(",")[0]

    return chosen


def test_kvm_is_used_where_it_boots_the_kernel(accelerator, monkeypatch):
    assert accelerator(BOOTS) == "kvm"
    assert accelerator("exit 1") == "kvm", "it is tried once"
    assert accelerator(BOOTS, icount=True) == "tcg"
    monkeypatch.setenv("LVSD_KVM", "0")
    assert accelerator(BOOTS) == "tcg"


@pytest.mark.parametrize("script", ["exit 1", "exit 0", "exec sleep 1000"])
def test_a_kvm_that_refuses_resets_or_hangs_gives_way_to_the_emulator(accelerator, monkeypatch, script):
    monkeypatch.setattr(qemu, "KVM_BOOT", 0.5)
    assert accelerator(script) == "tcg"


def test_without_the_device_the_machine_is_emulated(accelerator, monkeypatch, tmp_path):
    monkeypatch.setattr(qemu, "KVM", tmp_path / "none")
    assert accelerator(BOOTS) == "tcg"


def test_make_without_a_limit_gets_one_compiler_for_each_processor(tmp_path):
    one = ["taskset", "-c", str(min(os.sched_getaffinity(0))), TESTS / "tools/job-slot", tmp_path]
    jobs = [
        subprocess.Popen([*one, "sh", "-ec", "mkdir busy; sleep 0.1; rmdir busy; exit 7"], cwd=tmp_path)
        for _ in range(4)
    ]
    assert [job.wait() for job in jobs] == [7] * 4


def test_coverage_names_the_files_that_nothing_runs():
    files = {
        Path("vrrp/a.cpp"): {"count": 30, "covered": 30},
        Path("vrrp/b.cpp"): {"count": 10, "covered": 0},
        Path("lvsd/proxy/io/c.cpp"): {"count": 60, "covered": 30},
    }
    assert coverage.report(files).splitlines() == [
        "no test runs vrrp/b.cpp",
        "  50% of     60 lines  lvsd/proxy",
        "  75% of     40 lines  vrrp",
        "  60% of    100 lines  all",
    ]
