# SPDX-License-Identifier: GPL-2.0-or-later
"""The whole daemon in namespaces: what needs no IPVS. Two directors, one client, no virtual service."""

import json
import re
import statistics
from pathlib import Path

import pytest

from labkit import topology
from labkit.director import Director
from labkit.paths import ROOT
from labkit.waiting import wait_for

LAB = {"size": "full"}

DIRECTORS = topology.dr(directors=2, servers=0, clients=1)
VIP, VIP6 = DIRECTORS.vip, DIRECTORS.vip6


def router(priority, interval="50ms", addresses=(f"{VIP}/24",), extra=""):
    quoted = ", ".join(f'"{address}"' for address in addresses)
    return f"""
[virtual_router.web]
interface = "eth0"
vrid = 51
priority = {priority}
advert_interval = "{interval}"
addresses = [{quoted}]
{extra}"""


@pytest.fixture
def cluster(make_cluster):
    return make_cluster(DIRECTORS)


@pytest.fixture
def pair(cluster):
    def make(**options):
        return (
            Director(cluster["d1"], router(150, **options)).start(),
            Director(cluster["d2"], router(100, **options)).start(),
        )

    return make


def settled(first, second):
    first.wait_routers("master")
    second.wait_routers("backup")


def holders(cluster, address=VIP):
    return [node.name for node in (cluster["d1"], cluster["d2"]) if address in node.addresses()]


def test_twenty_kills_at_ten_milliseconds(cluster, pair):
    """The gap of a 1 ms probe stream when the master dies. The bound is wide for a busy machine; the figures are in
    the log of the test and `tests/lab bench vrrp` measures them with care."""
    for node in (cluster["d1"], cluster["d2"]):
        node.sysctl({"net.ipv4.ip_nonlocal_bind": 1})
        node.serve("echo", f"{VIP}:9000")
    first, second = pair(interval="10ms")
    settled(first, second)
    probe = cluster["c1"].start("probe", ["lab-load", "udp", "--to", f"{VIP}:9000", "--interval", "1ms"])
    wait_for(lambda: cluster["c1"].run(["ping", "-c1", "-W1", VIP], check=False).returncode == 0, 10, "the VIP answers")
    wait_for(
        lambda: re.search(r'"received": [1-9]', probe.output()),
        10,
        "the probe has an answer; only then it reports gaps",
    )
    gaps = []
    for _ in range(20):
        told = probe.output().count("gap_ms")
        cluster.unplug("d1")
        first.die()
        wait_for(lambda told=told: probe.output().count("gap_ms") > told, 10, "the probe stream goes on")
        gaps.append(max(float(gap) for gap in re.findall(r'"gap_ms": ([\d.]+)', probe.output())[told:]))
        second.wait_routers("master")
        assert holders(cluster)[-1] == "d2"
        cluster.plug("d1")
        first.start()
        settled(first, second)
        wait_for(lambda: holders(cluster) == ["d1"], 10, "d1 alone holds the address again")
    gaps.sort()
    print(
        f"20 kills at 10 ms adverts: min {gaps[0]:.1f} ms, median {statistics.median(gaps):.1f} ms, "
        f"p99 {gaps[-1]:.1f} ms"
    )
    assert statistics.median(gaps) < 250


def test_nobody_is_master_twice_in_peace(cluster, pair):
    first, second = pair(interval="20ms", addresses=(f"{VIP}/24", f"{VIP6}/64"))
    settled(first, second)
    moves = [router["instances"][0]["transitions"] for router in first.status()["routers"]]
    seen = second.status()["routers"][0]["instances"][0]["adverts_received"]

    def enough():
        assert holders(cluster) == ["d1"] and holders(cluster, VIP6) == ["d1"]
        assert set(second.routers().values()) == {"backup"}
        return second.status()["routers"][0]["instances"][0]["adverts_received"] > seen + 100

    wait_for(enough, 30, "a hundred adverts were heard")
    assert [router["instances"][0]["transitions"] for router in first.status()["routers"]] == moves


def test_a_clean_stop_hands_over_at_once_and_leaves_nothing(cluster, pair):
    first, second = pair(interval="1s")  # master-down would be 3.6 s: only priority 0 is quicker
    settled(first, second)
    assert first.stop() == 0
    wait_for(lambda: holders(cluster) == ["d2"], 2.5, "d2 alone holds the address")
    wait_for(
        lambda: re.search("from=backup to=master .*reason=priority-zero", second.log()), 10, "the reason is in the log"
    )


def test_a_reload_never_moves_the_address(cluster):
    first = Director(cluster["d1"], router(150, interval="30ms")).start()
    first.wait_routers("master")
    second = Director(cluster["d2"], router(100, interval="30ms")).start()
    settled(first, second)
    for round_ in range(20):
        first.reload(router(150, interval="30ms", extra=f"# {round_}"))
    assert first.status()["daemon"]["config"]["generation"] == 21
    instance = first.status()["routers"][0]["instances"][0]
    assert (instance["state"], instance["transitions"]) == ("master", 1)
    assert second.status()["routers"][0]["instances"][0]["transitions"] == 0


def test_an_invalid_reload_changes_nothing_and_says_why(cluster, pair):
    first, second = pair()
    settled(first, second)
    first.reload(router(150).replace("vrid = 51", "vrid = 510\nprioritty = 3"))
    config = first.status()["daemon"]["config"]
    assert config["last_ok"] is False and config["generation"] == 1
    assert re.search(r"lvsd\.toml:4:\d+: ", config["last_error"])
    assert "lvsd.toml:5:1: " in first.log() and "did you mean `priority`" in first.log()
    assert first.routers() == {("web", "ipv4"): "master"}
    first.reload(router(140))
    assert first.status()["daemon"]["config"]["last_ok"] is True
    assert first.status()["routers"][0]["instances"][0]["effective_priority"] == 140


def test_a_killed_daemon_leaves_nothing_the_next_start_does_not_reclaim(cluster):
    d1 = cluster["d1"]
    d1.run(["ip", "addr", "add", "10.77.0.250/24", "dev", "eth0"])
    director = Director(d1, router(150)).start()
    director.wait_routers("master")
    director.kill()
    assert VIP in d1.addresses()
    other = router(150, addresses=("10.77.0.101/24",))
    director = Director(d1, other).start()
    director.wait_routers("master")
    assert VIP not in d1.addresses() and "10.77.0.101" in d1.addresses()
    assert "10.77.0.250" in d1.addresses(), "an address of somebody else was removed"


def test_a_late_interface_is_waited_for(cluster):
    director = Director(cluster["d1"], router(150).replace("eth0", "late0")).start()
    director.wait_routers("fault")
    assert director.status()["routers"][0]["instances"][0]["since_us"] == 0, "no state before this one"
    cluster["d1"].run(["ip", "link", "add", "late0", "type", "veth", "peer", "name", "late1"])
    for command in (
        ["link", "set", "late1", "up"],
        ["addr", "add", "10.99.0.1/24", "dev", "late0"],
        ["link", "set", "late0", "up"],
    ):
        cluster["d1"].run(["ip", *command])
    director.wait_routers("master")
    assert director.status()["routers"][0]["instances"][0]["since_us"] > 0


def test_the_command_line(cluster, tmp_path):
    d1 = cluster["d1"]
    good = tmp_path / "good.toml"
    good.write_text(router(150))
    bad = tmp_path / "bad.toml"
    bad.write_text('[virtual_router.web]\ninterfce = "eth0"\nvrid = 0\naddresses = ["192.0.2.1/33"]\n')
    assert d1.run(["lvsd", "--version"]).stdout == "lvsd 1.0.0-rc2\n"
    assert d1.run(["lvsd", "--check", "--config", good]).returncode == 0
    refused = d1.run(["lvsd", "--check", "--config", bad], check=False)
    assert refused.returncode == 1
    lines = refused.stderr.splitlines()
    assert len(lines) >= 4 and all(re.match(r".*bad\.toml:\d+:\d+: ", line) for line in lines), refused.stderr
    assert "did you mean `interface`" in refused.stderr
    started = d1.run(["lvsd", "--config", bad, "--socket", tmp_path / "s", "--state-dir", tmp_path / "st"], check=False)
    assert started.returncode == 1 and started.stderr == refused.stderr, "the loader and --check disagree"
    effective = d1.run(["lvsd", "--print-effective", "--config", good]).stdout
    again = tmp_path / "again.toml"
    again.write_text(effective)
    assert d1.run(["lvsd", "--print-effective", "--config", again]).stdout == effective
    missing = d1.run(["lvsd", "--check", "--config", tmp_path / "none.toml"], check=False)
    assert missing.returncode == 1 and "No such file" in missing.stderr


@pytest.mark.parametrize(
    "arguments, status",
    [
        (["--help"], 0),
        (["--version"], 0),
        (["--wrong"], 2),
        (["extra"], 2),
        (["--config"], 2),
        (["--json"], 2),
        (["--log-level", "loud"], 2),
        (["--print-dbus-interface", "none"], 1),
    ],
)
def test_the_exit_status_tells_a_wrong_command_line(cluster, arguments, status):
    done = cluster["d1"].run(["lvsd", *arguments], check=False)
    assert done.returncode == status and bool(done.stdout) == (status == 0) and bool(done.stderr) == (status != 0)


def test_the_manual_names_every_option(cluster):
    told = cluster["d1"].run(["lvsd", "--help"]).stdout
    page = (ROOT / "etc/man/lvsd.8").read_text().replace("\\-", "-")
    synopsis, _, rest = page.partition(".SH DESCRIPTION")
    described = rest.partition(".SH OPTIONS")[2].partition(".SH EXIT STATUS")[0]
    for option in re.findall(r"^ +(?:-h,)?(--[a-z-]+)", told, re.MULTILINE):
        assert option in synopsis and option in described, option


def test_the_status_is_a_table_and_complete_json(cluster):
    director = Director(cluster["d1"], router(150)).start()
    director.wait_routers("master")
    table = cluster["d1"].run(["lvsctl", "--socket", director.socket, "status"]).stdout
    assert re.search(r"^web +IPv4 +master ", table, re.MULTILINE) and f"{VIP}/24" in table
    described = json.loads(cluster["d1"].run(["lvsctl", "--socket", director.socket, "status", "--json"]).stdout)
    assert set(described) == {"taken_us", "daemon", "cluster", "routers", "certificates", "services"}
    director.stop()
    gone = cluster["d1"].run(["lvsctl", "--socket", director.socket, "status"], check=False)
    assert gone.returncode == 1 and "Is it running?" in gone.stderr


def test_a_second_daemon_on_the_same_socket_is_refused(cluster):
    first = Director(cluster["d1"], router(150)).start()
    first.wait_routers("master")
    second = cluster["d1"].run(
        ["lvsd", "--config", first.config, "--socket", first.socket, "--state-dir", first.state], check=False
    )
    assert second.returncode == 1 and "lvsd.sock" in second.stderr
    assert first.routers() == {("web", "ipv4"): "master"}


def wakeups(node):
    """Voluntary switches of all threads of lvsd: how often something there woke up."""
    total = 0
    for pid in node.pids():
        for task in Path(f"/proc/{pid}/task").iterdir():
            text = (task / "status").read_text()
            if re.search(r"^Name:\s+(lvsd|vrrp)", text, re.MULTILINE):
                total += int(re.search(r"^voluntary_ctxt_switches:\s+(\d+)", text, re.MULTILINE)[1])
    return total


def test_idle_means_idle(cluster):
    """With one router at 1 s adverts nothing is due but one advert a second."""
    director = Director(cluster["d1"], router(150, interval="1s")).start("--log-level", "error")
    director.wait_routers("master")
    sent = director.status()["routers"][0]["instances"][0]["adverts_sent"]
    # The announcements of the takeover go on for 5 s, the search for a bus slows down meanwhile.
    wait_for(lambda: director.status()["routers"][0]["instances"][0]["adverts_sent"] >= sent + 7, 30, "7 adverts")
    asked = director.status()["routers"][0]["instances"][0]["adverts_sent"]
    before = wakeups(cluster["d1"])  # without the two requests: their wakeups depend on the scheduler
    probe = cluster["c1"].start("tap", ["tcpdump", "-lni", "eth0", "-c", "5", "proto 112"])
    wait_for(lambda: not probe.alive(), 30, "5 adverts were seen on the wire")
    used = wakeups(cluster["d1"]) - before
    rounds = director.status()["routers"][0]["instances"][0]["adverts_sent"] - asked
    print(f"{used} wakeups in {rounds} s, {director.memory_kib()} KiB resident")
    assert used <= rounds * 4 + 12
    assert 0 < director.memory_kib() <= 16 * 1024


def test_no_process_takes_transparent_huge_pages(cluster):
    """Debian's kernels would give each thread's heap and stack 2 MB at once."""
    Director(cluster["d1"], router(150)).start().wait_routers("master")
    assert {
        re.search(r"THP_enabled:\s+(\d)", Path(f"/proc/{pid}/status").read_text())[1] for pid in cluster["d1"].pids()
    } == {"0"}
