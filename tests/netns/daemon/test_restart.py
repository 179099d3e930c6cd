# SPDX-License-Identifier: GPL-2.0-or-later
"""lvsd restarts or crashes, and no address moves."""

import http.client
import signal
import socket

import pytest

from labkit import topology
from labkit.director import Director, wardens
from labkit.routers import (
    DIRECTORS,
    STEADY,
    VIP,
    VIP6,
    Changes,
    config,
    everything_is_there,
    holds,
    instance,
    nothing_is_there,
    ours,
    side,
    start_steady,
    steady,
    steady_pair,
    wait_follows,
    wait_master,
    wait_resumed,
    with_everything,
)
from labkit.waiting import wait_for

ENDS = {"restart": lambda director: director.process.stop(signal.SIGUSR2), "crash": Director.kill}
either_end = pytest.mark.parametrize("end", ENDS.values(), ids=ENDS)


def lease(time_span: str) -> str:
    return f'[global]\nrestart_lease = "{time_span}"\n'


@pytest.fixture
def cluster(make_cluster):
    return make_cluster(DIRECTORS)


def hears_adverts(director, count: int) -> None:
    wanted = instance(director)["adverts_received"] + count
    wait_for(lambda: instance(director)["adverts_received"] >= wanted, 20, f"{count} more adverts have come")


@either_end
def test_addresses_routes_and_devices_stay(cluster, end):
    node = cluster["d1"]
    side(node)
    side(cluster["d2"])
    first, second = steady_pair(
        cluster,
        lambda priority: lease("1m")
        + with_everything(priority).replace(" dad", "").replace("vrid = 51", "vrid = 51\nvirtual_mac = true"),
    )
    wait_for(
        lambda: holds(node, VIP6) and ours(node, "rule", "-6") and ours(node, "rule"), 20, "the master has everything"
    )
    before = instance(first)["transitions"]
    changes = Changes(node)
    end(first)
    hears_adverts(second, 5)  # more than it would wait for
    wait_resumed(first.start())
    hears_adverts(second, 2)
    assert changes.removed() == []
    assert (instance(second)["state"], instance(second)["transitions"]) == ("backup", 0)
    assert instance(first)["transitions"] == before and "problem" not in first.log()
    wait_for(lambda: len(wardens(node)) == 1, 10, "the old warden has ended")

    assert first.stop() == 0  # it has taken all of them as its own
    assert nothing_is_there(node) and not holds(node) and not holds(node, VIP6) and not holds(node, "198.51.100.1")
    assert "vrrp" not in node.run(["ip", "link"]).stdout
    assert node.run(["sysctl", "-n", "net.ipv4.conf.eth0.arp_ignore"]).stdout == "0\n"
    assert not wardens(node)


def test_a_router_that_tracks_another_one_stays_master(cluster):
    node = cluster["d1"]
    other = (
        f'[virtual_router.other]\ninterface = "eth0"\nvrid = 52\npriority = 100\nadvert_interval = "{STEADY}"\n'
        'addresses = ["10.77.0.201/24"]\ntrack = ["web"]\n[tracker.web]\nrouter = "web"\n'
    )
    director = start_steady(Director(node, config(150, more=other)))
    wait_for(lambda: holds(node, "10.77.0.201"), 20, "both routers are master")
    changes = Changes(node)
    wait_resumed(director.restart(), "other")
    assert holds(node, "10.77.0.201") and changes.removed() == []


def test_a_restart_applies_another_file(cluster):
    node = cluster["d1"]
    side(node)
    text = steady(with_everything(150))
    director = start_steady(Director(node, text))
    wait_for(lambda: everything_is_there(node), 20, "the master has everything")
    changes = Changes(node)
    director.config.write_text(
        text.replace("router.web", "router.renamed")
        .replace("10.77.0.210/24", "10.77.0.211/24")
        .replace("203.0.113.0/24 via 10.77.0.250", "203.0.113.0/24 via 10.77.0.251")
    )
    wait_resumed(director.restart(), "renamed")
    wait_for(
        lambda: {route.get("gateway") for route in ours(node, "route") if route["dst"] == "203.0.113.0/24"}
        == {"10.77.0.251"},
        10,
        "the route has the other gateway",
    )
    wait_for(
        lambda: len(ours(node, "route")) == 4 and len(ours(node, "rule")) == 2,
        10,
        "the other routes and rules are there",
    )
    assert holds(node, "10.77.0.211") and not holds(node, "10.77.0.210")
    assert not [line for line in changes.removed() if f"inet {VIP}/" in line]


def test_the_priority_stays_until_the_trackers_have_reported(cluster):
    node = cluster["d1"]
    gate = node.directory / "gate"
    gate.touch()
    tracker = f'[tracker.slow]\nscript = ["/bin/sh", "-c", "until [ -e {gate} ]; do sleep 0.05; done"]\ntimeout = "60s"\nuser = "root"\n'
    director = start_steady(Director(node, config(100, extra='track = ["slow"]', more=tracker)))
    before = instance(director)["transitions"]
    gate.unlink()
    wait_resumed(director.restart())
    assert instance(director)["trackers"][0]["state"] == "up"  # the former lvsd has left its result

    director.config.write_text(director.config.read_text().replace("sleep 0.05", "sleep 0.06"))
    wait_resumed(director.restart())
    assert instance(director)["trackers"][0]["state"] == "unknown" and holds(node)
    gate.touch()
    wait_for(lambda: instance(director)["trackers"][0]["state"] == "up", 10, "the tracker has reported")
    assert instance(director)["transitions"] == before


def test_switchover_waits_for_the_other_director(cluster):
    def switchover(director):
        return director.node.run(["lvsctl", "--socket", director.socket, "switchover"], check=False)

    first = start_steady(Director(cluster["d1"], config(150)))
    alone = switchover(first)
    assert alone.returncode == 3 and "no other director is known" in alone.stderr
    second = Director(cluster["d2"], steady(config(100))).start()
    wait_follows(second)
    assert switchover(second).stdout == "This director is not master.\n"
    second.node.run(["lvsctl", "--socket", second.socket, "hold"])
    wait_for(lambda: "an operator holds web" in first.screen(), 10, "the first director knows of the hold")
    refused = switchover(first)
    assert refused.returncode == 1 and "an operator holds web" in refused.stderr and holds(first.node)
    second.node.run(["lvsctl", "--socket", second.socket, "release"])
    wait_for(lambda: "backup, ready" in first.screen(), 10, "the first director knows of the release")
    assert switchover(first).returncode == 0
    wait_master(second.node, first.node)


# ---- checks and services with routes

SITE = topology.nat(directors=1, servers=2, clients=1)
S1, S2 = (SITE.named(name).address() for name in ("s1", "s2"))


@pytest.fixture
def site(make_cluster):
    cluster = make_cluster(SITE)
    cluster["d1"].run(["ip", "address", "add", f"{SITE.vip}/24", "dev", "eth0"])
    cluster["s1"].serve("web", "0.0.0.0:80")
    return cluster


def proxied(routes: str) -> str:
    return f'[virtual_service.site]\naddress = "{SITE.vip}:80"\nroutes = [{routes}]\n'


def crash_twice(director) -> None:
    """The second lvsd has other checks, and dies while it waits for them."""
    text = director.config.read_text()
    director.kill()
    director.config.write_text(
        text.partition("check =")[0] + 'check = { kind = "script", command = ["/bin/sleep", "60"], timeout = "1m" }'
    )
    director.start().wait_servers("site", {f"{S1}:80": "starting", f"{S2}:80": "starting"})
    director.kill()
    director.config.write_text(text)


@pytest.mark.parametrize("end", [*ENDS.values(), crash_twice], ids=[*ENDS, "twice"])
def test_the_checks_go_on_with_the_health_they_had(site, end):
    """Without it, the first result would decide at once."""
    check = 'check = { kind = "tcp", interval = "200ms", rise = 1000, fall = 1000 }'
    director = Director(site["d1"], proxied(f'{{ servers = ["{S1}:80", "{S2}:80"] }}') + check).start()
    before = {f"{S1}:80": "up", f"{S2}:80": "down"}
    director.wait_servers("site", before)
    site["s1"].kill_all()
    site["s2"].serve("web", "0.0.0.0:80")
    end(director)
    director.start()

    def runs():
        return [
            server["checks"][0]["runs"] for each in director.status().get("services", []) for server in each["servers"]
        ]

    wait_for(lambda: min(runs(), default=0) >= 2, 20, "both checks have run twice")
    assert director.servers("site") == before


NAMED = f'[virtual_service.site]\naddress = "{SITE.vip}:80"\nforward = "nat"\nresolve = "start"\nservers = ["web.invalid:80"]\n'


def restart_without_the_name(director, end, address: str) -> None:
    director.wait_servers("site", {f"{address}:80": "up"})
    end(director)
    director.start(hosts="")
    wait_for(
        lambda: f"web.invalid cannot be looked up, keeping {address}" in director.log(), 30, "the lookup has failed"
    )
    assert director.servers("site") == {f"{address}:80": "up"}


@either_end
def test_a_server_with_a_host_name_keeps_its_address_and_health(site, end):
    check = 'check = { kind = "tcp", interval = "200ms", fall = 1000 }'
    director = Director(site["d1"], NAMED + check).start(hosts=f"{S1} web.invalid\n")
    director.wait_servers("site", {f"{S1}:80": "up"})
    site["s1"].kill_all()  # only the inherited result says "up"
    wait_for(lambda: director.children("lvsd-warden"), 10, "there is a warden")
    restart_without_the_name(director, end, S1)


def test_the_next_lvsd_gets_the_latest_address_of_a_host_name(site):
    """Without checks and routers there is no warden, so the address comes from the stored list."""
    director = Director(site["d1"], NAMED).start(hosts=f"{S1} web.invalid\n")
    director.wait_servers("site", {f"{S1}:80": "up"})
    director.hosts.write_text(f"{S2} web.invalid\n")
    director.accept(NAMED)
    restart_without_the_name(director, ENDS["restart"], S2)


@either_end
def test_clients_of_the_proxy_notice_nothing(site, end):
    listener = site["s2"].in_namespace(lambda: socket.create_server(("0.0.0.0", 80)))
    director = Director(
        site["d1"], proxied(f'{{ servers = ["{S1}:80"] }}, {{ path = "/ws", servers = ["{S2}:80"] }}')
    ).start()
    wait_for(lambda: site["c1"].run(["curl", "-s", SITE.vip], check=False).stdout == "s1\n", 20, "the proxy answers")

    def connect():
        return site["c1"].in_namespace(lambda: socket.create_connection((SITE.vip, 80), timeout=20))

    def client() -> http.client.HTTPConnection:
        connection = http.client.HTTPConnection(SITE.vip)
        connection.sock = connect()
        return connection

    def get(connection) -> http.client.HTTPResponse:
        connection.request("GET", "/")
        answer = connection.getresponse()
        assert answer.read() == b"s1\n"
        return answer

    tunnel, kept = connect(), client()
    upgrade = b"Connection: Upgrade\r\nUpgrade: websocket\r\n\r\n"
    tunnel.sendall(b"GET /ws HTTP/1.1\r\nHost: a\r\n" + upgrade)
    server = listener.accept()[0]
    server.recv(4096)
    server.sendall(b"HTTP/1.1 101 Switching Protocols\r\n" + upgrade)
    assert tunnel.recv(4096).startswith(b"HTTP/1.1 101")
    assert not get(kept).will_close

    old = set(director.children("lvsd-proxy"))
    end(director)
    wait_for(lambda: get(kept).will_close, 10, "the old process asks its client to connect again")
    waiting = client()  # there is no lvsd now
    director.start()
    get(waiting)
    tunnel.sendall(b"still here")
    assert server.recv(100) == b"still here"
    for one in (tunnel, server, waiting, listener):
        one.close()
    wait_for(lambda: not old & set(site["d1"].pids()), 10, "the old processes have ended with their clients")

    director.accept(director.config.read_text().replace(f"{SITE.vip}:80", f"{SITE.vip}:81"))
    wait_for(
        lambda: ":80 " not in site["d1"].run(["ss", "-ltn"]).stdout, 10, "the warden keeps no port that was given up"
    )
