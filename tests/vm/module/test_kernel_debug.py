# SPDX-License-Identifier: GPL-2.0-or-later
"""Our own module on the kernel that watches: KASAN, lockdep, PROVE_RCU, kmemleak, DEBUG_OBJECTS, UBSAN, FAILSLAB.

The machine ends at the first WARN or report (panic_on_warn), so that what runs to its end was clean; what is only
written into the log, and what leaks, is looked for here. Longer: tests/kmod/vm/run.py without --only, and
tests/kmod/vm/churn.py, in `tests/lab run --kernel debug --ipvs bundled --memory 2048 --timeout 3000 -- ...`.
"""

import json
import os
import subprocess
import sys
import time
from pathlib import Path

import pytest

from kmod.vm.churn import kernel_complaints, take_down
from labkit.waiting import wait_for

KERNEL = Path(__file__).resolve().parents[2] / "kmod/vm"
LAB = {
    "size": "long",
    "kernels": ["debug"],
    "ipvs": "bundled",
    "memory": 2048,
    "timeout": 17000,
}  # for all limits below
LEAKS = Path("/sys/kernel/debug/kmemleak")
LEAST_AGE = 5.5  # seconds: kmemleak does not report what is younger

# Some of everything: control, every method in both families, tunnels, states, errors, fragments, schedulers, thresholds.
CASES = [
    "random_control_00?",
    "random_requests_00?",
    "random_packets_00?",
    "random_changes_00?",
    "random_mutations_00?",
    "random_steady_00[0-2]",
    "sockopt_*",
]


@pytest.fixture(scope="module", autouse=True)
def watched():
    """Leaks of the boot itself are not ours. This kernel is so slow that bursts would overflow its queue of received packets."""
    Path("/proc/sys/net/core/netdev_max_backlog").write_text("100000")
    assert Path("/proc/sys/kernel/panic_on_warn").read_text() == "1\n"
    LEAKS.write_text("clear\n")


def run(*words) -> str:
    done = subprocess.run([sys.executable, *map(str, words)], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
    assert done.returncode == 0, done.stdout[-20000:] + done.stderr[-20000:]
    return done.stdout


def test_the_module_is_watched():
    """KASAN and UBSAN see what was compiled for them, and only that."""
    module = subprocess.run(["modinfo", "-n", "ip_vs"], stdout=subprocess.PIPE, text=True, check=True).stdout.strip()
    wants = subprocess.run(["nm", "-u", module], stdout=subprocess.PIPE, text=True, check=True).stdout
    assert "__asan_" in wants and "__ubsan_handle_" in wants


@pytest.mark.timeout(900)
def test_cases():
    """Their results are compared with the kernel's own module elsewhere; here they only have to get through."""
    only = [word for pattern in CASES for word in ("--only", pattern)]
    told = [json.loads(line) for line in run(KERNEL / "run.py", *only).splitlines()]
    failed = [
        (case["case"], record["text"])
        for case in told[:-1]
        for record in case["records"]
        if record["op"] == "exception"
    ]
    assert not failed
    assert told[-1]["complete"] == len(told) - 1 > 20
    assert not kernel_complaints()


@pytest.mark.timeout(600)
def test_every_allocation_fails_once():
    assert run(KERNEL / "nomem.py").endswith("0 failed\n")
    assert not kernel_complaints()


@pytest.mark.timeout(600)
def test_the_fast_path_while_its_surroundings_change():
    run(
        "-m",
        "pytest",
        "-q",
        "-p",
        "no:cacheprovider",
        Path(__file__).with_name("test_fast_path.py"),
        "-k",
        "test_a_device or test_a_route or test_a_neighbour or test_a_path or test_answers_stop or (test_a_rule and input) or "
        "test_always_works",
    )
    assert not kernel_complaints()


@pytest.mark.timeout(1200)
def test_the_fast_path_on_two_cpus_while_routes_neighbours_devices_and_rules_change():
    assert os.cpu_count() >= 2
    run(
        "-m",
        "pytest",
        "-q",
        "-p",
        "no:cacheprovider",
        Path(__file__).with_name("test_fast_path_ways.py"),
        "-k",
        "everything_changes",
    )
    assert not kernel_complaints()


@pytest.mark.timeout(600)
def test_probes():
    run(
        "-m",
        "pytest",
        "-q",
        "-p",
        "no:cacheprovider",
        Path(__file__).parents[1] / "failures/test_probes.py",
        "-k",
        "dead_servers or a_device_goes",
    )
    assert not kernel_complaints()


@pytest.mark.timeout(600)
def test_retries_and_tunnels_over_the_other_family():
    run(
        "-m",
        "pytest",
        "-q",
        "-p",
        "no:cacheprovider",
        Path(__file__).parents[1] / "failures/test_retry.py",
        "-k",
        "a_tunnel_over or if_no_other_is_left or port_of_a_closed_one",
    )
    assert not kernel_complaints()


@pytest.mark.timeout(600)
def test_helpers_and_merged_packets():
    run(
        "-m",
        "pytest",
        "-q",
        "-p",
        "no:cacheprovider",
        Path(__file__).with_name("test_bundled_limits.py"),
        "-k",
        "not rtnl",
    )
    assert not kernel_complaints()


@pytest.mark.timeout(600)
def test_the_heartbeat():
    run(
        "-m",
        "pytest",
        "-q",
        "-p",
        "no:cacheprovider",
        Path(__file__).with_name("test_vrrp_tx.py"),
        "-k",
        "test_commands or falls_silent",
    )
    assert not kernel_complaints()


@pytest.mark.timeout(1800)
def test_the_synchronisation():
    """By unicast between peers, by multicast with noise and forged records, and with the FTP helper."""
    run(
        "-m",
        "pytest",
        "-q",
        "-p",
        "no:cacheprovider",
        Path(__file__).parents[1] / "sync/test_bundled_peers.py",
        Path(__file__).parents[1] / "sync/test_bundled_sync.py",
        Path(__file__).parents[1] / "sync/test_bundled_sync_forged.py",
        "-k",
        "not sessions_outlive",
    )
    assert not kernel_complaints()


@pytest.mark.timeout(1800)
def test_attacks():
    assert run(KERNEL / "attacks.py").endswith("every bound holds\n")
    assert not kernel_complaints()


@pytest.mark.timeout(1200)
def test_late_binding():
    """On this kernel, lvsd replaces a stopped proxy (after 3 s) before the test `without_a_verdict` lets it go on."""
    run(
        "-m",
        "pytest",
        "-q",
        "-p",
        "no:cacheprovider",
        Path(__file__).with_name("test_late_binding.py"),
        "-k",
        "not (loss or different_options or outlive or without_a_gateway or cookies or stalled or without_a_verdict)",
    )
    assert not kernel_complaints()


@pytest.mark.timeout(1800)
def test_full_nat():
    """This kernel has no Multipath TCP, and is too slow to use up the ports in a minute. It serves about one random flow a second."""
    run(
        "-m",
        "pytest",
        "-q",
        "-p",
        "no:cacheprovider",
        *sorted(Path(__file__).parent.glob("test_fullnat*.py")),
        "-k",
        "not (multipath or real_servers or ports_run_out or 2000 or queries_a_second)",
    )
    assert not kernel_complaints()


@pytest.mark.timeout(1800)
def test_ipsec():
    """This kernel has no AH."""
    run(
        "-m",
        "pytest",
        "-q",
        "-p",
        "no:cacheprovider",
        Path(__file__).with_name("test_ipsec.py"),
        "-k",
        "not authentication",
    )
    assert not kernel_complaints()


@pytest.mark.timeout(900)
def test_the_fast_path_behind_a_firewall():
    """This kernel cannot load the rules of firewalld."""
    run(
        "-m",
        "pytest",
        "-q",
        "-p",
        "no:cacheprovider",
        Path(__file__).with_name("test_fast_path_firewall.py"),
        "-k",
        "ends_a_permit or by_netlink",
    )
    assert not kernel_complaints()


@pytest.mark.timeout(600)
def test_churn():
    assert "no complaint, no leak" in run(KERNEL / "churn.py", "--seconds", 20, "--round", 6)


def unreferenced() -> list[str]:
    LEAKS.write_text("scan\n")
    return LEAKS.read_text().splitlines()


@pytest.mark.timeout(600)
def test_nothing_has_leaked():
    """The module is unloaded, so that nothing it had is a root any more. Memory that a scan takes for lost because it was
    just on its way between two lists, the next one finds."""
    subprocess.run(["modprobe", "ip_vs"], check=True)
    take_down()
    unloaded = time.monotonic()
    wait_for(lambda: time.monotonic() > unloaded + LEAST_AGE, 30, "everything is old enough", 0.5)
    wait_for(lambda: not unreferenced(), 240, "a scan that finds nothing lost")
