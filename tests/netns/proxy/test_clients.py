# SPDX-License-Identifier: GPL-2.0-or-later
"""`lvsctl clients`, `block` and `unblock` with lvsd-proxy. vm/daemon/test_clients.py has IPVS."""

import contextlib
import http.client
import re
import shutil
import socket
from pathlib import Path

import pytest

from labkit import topology
from labkit.director import Member, make_members
from labkit.waiting import wait_for

GOOD, BAD, RELAY = "127.0.1.1", "127.0.2.66", "127.0.3.1"
CONFIG = f"""global.workers = 2
[virtual_service.site]
address = "*:80"
trusted_proxies = ["{RELAY}"]
routes = [{{ respond = 200 }}, {{ path = "/login", respond = 200, rate_limit = "2/1h" }}, {{ path = "/slow", servers = ["127.0.0.1:9"] }}]
[virtual_service.tcp]
address = "127.0.0.1:81"
forward = "proxy"
max_client_connections = 3
servers = ["127.0.0.1:80"]
"""


def connect(director, source, port=80):
    link = http.client.HTTPConnection(
        "::1" if ":" in source else "127.0.0.1", port, timeout=20, source_address=(source, 0)
    )
    link.auto_open = False
    with contextlib.suppress(ConnectionResetError):
        director.node.in_namespace(link.connect)
    return link


def get(link, path="/", client=None):
    """The status; None if the connection has ended."""
    try:
        link.request("GET", path, headers={"X-Forwarded-For": client} if client else {})
        response = link.getresponse()
        response.read()
        return response.status
    except (ConnectionError, http.client.NotConnected):
        return None


def is_served(director, source, port=80):
    return get(connect(director, source, port)) == 200


def listed(director, key, columns, *words):
    return [tuple(each[name] for name in columns.split()) for each in director.json("clients", *words)[key]]


def serving(director):
    wait_for(lambda: is_served(director, GOOD, 81), 30, "it serves")
    return director


@pytest.fixture
def director(make_cluster):
    return serving(Member(make_cluster(topology.dr(directors=1, servers=0, clients=0))["d1"], CONFIG).start())


def test_the_heaviest_and_the_limited_clients_are_named(director):
    assert [get(connect(director, BAD), "/login") for _ in range(20)].count(429) == 18
    six, relay = connect(director, "::1"), connect(director, RELAY)
    assert {get(six) for _ in range(30)} == {get(relay, client="203.0.113.7") for _ in range(40)} == {200}
    idle = [connect(director, BAD, 81) for _ in range(3)]
    assert [get(link) for link in idle] == [200] * 3 and not is_served(director, BAD, 81)
    wanted = [("203.0.113.7", 0, 0, 40), ("::/64", 1, 1, 30), (BAD, 0, 20, 20)]
    wait_for(
        lambda: listed(director, "heaviest", "client open connections requests", "--count", "3") == wanted,
        20,
        "all workers have counted",
    )
    wait_for(
        lambda: listed(director, "heaviest", "client open", "tcp", "--sort", "open") == [(BAD, 3)],
        20,
        "idle connections count",
    )
    assert listed(director, "limited", "client service limited") == [(BAD, "site", 18), (BAD, "tcp", 1)]
    assert BAD in director.restart().lvsctl("clients").stdout.partition("Limited")[2]
    assert "there is no service none" in director.refusal("clients", "none")


def test_no_worker_can_write_the_blocks_also_after_a_restart(director):
    def check_workers():
        workers = director.children("lvsd-proxy")
        assert workers
        for pid in workers:
            smaps = Path(f"/proc/{pid}/smaps")
            wait_for(lambda: "memfd:" in smaps.read_text(), 20, "the worker has the shared memory")
            [(addresses, flags)] = re.findall(
                r"^(\S+) .*lvsd-proxy-control(?s:.*?)VmFlags:(.*)", smaps.read_text(), re.MULTILINE
            )

            # The kernel sets "mw" (may write) if the descriptor was writable, and mprotect(2) needs that flag.
            assert not {"wr", "mw"} & set(flags.split())
            assert (
                Path(f"/proc/{pid}/map_files/{addresses}").stat().st_mode & 0o077 == 0
            ), "its user could open it again"

    check_workers()
    serving(director.restart())
    check_workers()


def test_a_block_ends_open_connections_also_in_the_workers_of_the_former_lvsd(director):
    good, *bad = connect(director, GOOD, 81), connect(director, BAD, 81)
    assert get(good) == get(bad[0]) == 200
    serving(director.restart())
    bad += [connect(director, BAD), connect(director, "::1")]
    assert (
        director.lvsctl("block", f"::ffff:{BAD}", "--for", "1h", "--reason", "scraper").stdout
        == f"{BAD} is blocked for 1h\n"
    )
    director.lvsctl("block", "::5/64")
    assert [get(link) for link in (good, *bad)] == [200, None, None, None]
    assert not is_served(director, BAD) and not is_served(director, BAD, 81)
    assert listed(director, "blocked", "client reason") == [(BAD, "scraper"), ("::/64", "")]
    assert f"blocked: {BAD} and 1 more" in director.screen() and f"client {BAD} is blocked for" in director.log()
    wait_for(lambda: (BAD, 1) in listed(director, "heaviest", "client denied", "tcp"), 20, "its attempts count")
    assert [director.json("unblock", BAD)["changed"] for _ in range(2)] == [True, False]
    assert is_served(director, BAD)
    director.lvsctl("block", "::/64", "--for", "1s")
    wait_for(lambda: is_served(director, "::1"), 20, "the shorter block has replaced the other, and has ended")


def test_a_client_behind_a_trusted_proxy_is_blocked_alone(director):
    with director.node.in_namespace(lambda: socket.create_server(("127.0.0.1", 9))) as server:
        slow = connect(director, RELAY)
        slow.request("GET", "/slow", headers={"X-Forwarded-For": "203.0.113.7"})
        with server.accept()[0]:
            director.lvsctl("block", "203.0.113.0/24")
            with pytest.raises(ConnectionError):
                slow.getresponse()
    assert [get(connect(director, RELAY), client=each) for each in ("203.0.113.7", "203.0.114.7")] == [403, 200]
    assert "lvsctl unblock 203.0.113.0/24" in director.refusal("unblock", "203.0.113.7")
    assert "lvsctl unblock 203.0.113.0/24" in director.lvsctl("trace", "203.0.113.7", "tcp").stderr


def test_a_block_that_would_hit_other_clients_needs_force(director):
    for network, why in (
        ("0.0.0.0/0", "wider than a /16"),
        ("::ffff:0:0/96", "wider than a /16"),
        ("2000::/3", "wider than a /32"),
        (f"{RELAY}/24", "has a proxy"),
        ("127.0.0.1", "has the server"),
        ("example.org", "is no address"),
    ):
        assert why in director.refusal("block", network)
    assert "wider than a /16" in director.refusal("block", "0.0.0.0/0", "--dry-run")
    assert director.json("block", BAD, "--dry-run")["lines"] == [
        f"{BAD} would reach no service until lvsctl unblock, and its open connections would stop"
    ]
    assert not director.json("clients")["blocked"]
    director.lvsctl("block", "0.0.0.0/0", "--force")
    assert director.json("unblock", "0.0.0.0/0", "--dry-run")["changes"] and "forced=" in director.log()
    assert not is_served(director, GOOD) and is_served(director, "::1")


def test_blocks_hold_on_all_members_and_a_snapshot_brings_none_back(make_cluster):
    cluster = make_cluster(topology.dr(directors=3, servers=0, clients=0))
    router = f'[virtual_router.r]\ninterface = "eth0"\nvrid = 51\naddresses = ["{cluster.topology.vip}/24"]\n'
    first, second, third = members = [
        serving(each) for each in make_members([cluster[f"d{n}"] for n in (1, 2, 3)], CONFIG + router)
    ]

    assert [each.json("clients")["directors"] for each in members] == [["d1", "d2", "d3"]] * 3
    first.node.run(["env", "SUDO_USER=alice", "lvsctl", "--socket", first.socket, "block", BAD])
    wait_for(lambda: not any(is_served(each, BAD) for each in members), 20, "all have the block")
    assert listed(second, "blocked", "user director") == [("alice", "d1")] and "user=alice" in second.log()
    third.stop()
    snapshot = shutil.copytree(third.state, third.state.with_name("snapshot"))
    assert not is_served(serving(third.start()), BAD)
    second.lvsctl("unblock", BAD)
    wait_for(lambda: all(is_served(each, BAD) for each in members), 20, "all have ended the block")
    third.stop()
    assert "NOT YET on d3" in first.lvsctl("block", "::1").stdout
    shutil.rmtree(third.state)
    snapshot.rename(third.state)
    serving(third.start())
    wait_for(
        lambda: all(is_served(each, BAD) and not is_served(each, "::1") for each in members), 20, "it has caught up"
    )


def test_a_table_of_unknown_blocks_goes_and_a_failure_of_nft_is_an_alert(make_cluster):
    node = make_cluster(topology.dr(directors=1, servers=0, clients=0))["d1"]
    node.run(["nft", "add", "table", "inet", "lvsd_blocks"])
    director = Member(
        node, '[virtual_service.web]\naddress = "192.0.2.10:80"\nforward = "nat"\nservers = ["192.0.2.11"]\n'
    ).start(hosts="")
    wait_for(lambda: not node.run(["nft", "list", "tables"]).stdout, 20, "the table is gone")
    slow = node.directory / "nft"
    slow.write_text("#!/bin/sh\nsleep 1\nexit 1\n")
    slow.chmod(0o755)
    node.run(["nsenter", "--mount", "--target", str(director.process.pid), "mount", "--bind", slow, "/usr/sbin/nft"])
    assert "still reach the services in IPVS" in director.refusal("block", BAD)
    wait_for(lambda: "needs nftables" in director.evidence("driver"), 20, "the alert")
    assert "still reach the services in IPVS" in director.refusal("block", BAD)
    director.lvsctl("unblock", BAD)
    wait_for(lambda: "needs nftables" not in director.evidence("driver"), 20, "it ends")
