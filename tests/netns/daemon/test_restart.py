# SPDX-License-Identifier: GPL-2.0-or-later
"""lvsd restarts or crashes, and no address moves. If no lvsd comes back within the lease, the other director takes over."""

import http.client
import os
import signal
import socket
import time
from pathlib import Path

import pytest

from labkit import topology
from labkit.director import Director, wardens
from labkit.routers import DIRECTORS, VIP, VIP6, Changes, config, everything_is_there, holds, instance, nothing_is_there, ours, \
    side, wait_master, wait_resumed, with_everything
from labkit.waiting import wait_for

LAB = {"size": "short"}

INTERVAL = "300ms"  # a busy machine needs time to wake the warden
ENDS = {"restart": lambda director: director.process.stop(signal.SIGUSR2), "crash": Director.kill}
either_end = pytest.mark.parametrize("end", ENDS.values(), ids=ENDS)


def lease(time_span: str) -> str:
    return f'[global]\nrestart_lease = "{time_span}"\n'


@pytest.fixture
def cluster(make_cluster):
    return make_cluster(DIRECTORS)


def pair(cluster, text=lambda priority: config(priority, interval=INTERVAL)) -> tuple[Director, Director]:
    first = Director(cluster["d1"], text(150)).start()
    first.wait_routers("master")
    second = Director(cluster["d2"], text(100)).start()
    wait_for(lambda: instance(second)["master"], 20, "the second director follows the first")
    return first, second


def hears_adverts(director, count: int) -> None:
    wanted = instance(director)["adverts_received"] + count
    wait_for(lambda: instance(director)["adverts_received"] >= wanted, 20, f"{count} more adverts have come")


@either_end
def test_addresses_routes_and_devices_stay(cluster, end):
    node = cluster["d1"]
    side(node)
    side(cluster["d2"])
    first, second = pair(cluster, lambda priority: with_everything(priority).replace('"250ms"', f'"{INTERVAL}"\nvirtual_mac = true')
                         .replace(" dad", ""))
    wait_for(lambda: holds(node, VIP6) and ours(node, "rule", "-6") and ours(node, "rule"), 20, "the master has everything")
    took_over = instance(second)["transitions"]
    changes = Changes(node)
    end(first)
    hears_adverts(second, 5)  # more than it would wait for
    wait_resumed(first.start())
    hears_adverts(second, 2)
    assert changes.removed() == []
    assert (instance(second)["state"], instance(second)["transitions"]) == ("backup", took_over)
    assert instance(first)["transitions"] == 1 and "trouble" not in first.log()
    wait_for(lambda: len(wardens(node)) == 1, 10, "the old warden has ended")

    assert first.stop() == 0  # it has taken all of them as its own
    assert nothing_is_there(node) and not holds(node) and not holds(node, VIP6) and not holds(node, "198.51.100.1")
    assert "vrrp" not in node.run(["ip", "link"]).stdout
    assert node.run(["sysctl", "-n", "net.ipv4.conf.eth0.arp_ignore"]).stdout == "0\n"
    assert not wardens(node)


def test_a_router_that_tracks_another_one_stays_master(cluster):
    node = cluster["d1"]
    other = (f'[virtual_router.other]\ninterface = "eth0"\nvrid = 52\nadvert_interval = "{INTERVAL}"\n'
             'addresses = ["10.77.0.201/24"]\ntrack = ["web"]\n[tracker.web]\nrouter = "web"\n')
    director = Director(node, config(150, interval=INTERVAL, more=other)).start()
    wait_for(lambda: holds(node, "10.77.0.201"), 20, "both routers are master")
    changes = Changes(node)
    wait_resumed(director.restart(), "other")
    assert holds(node, "10.77.0.201") and changes.removed() == []


def test_a_restart_applies_another_file(cluster):
    node = cluster["d1"]
    side(node)
    text = with_everything(150).replace("250ms", INTERVAL)
    director = Director(node, text).start()
    wait_for(lambda: everything_is_there(node), 20, "the master has everything")
    changes = Changes(node)
    director.config.write_text(text.replace("router.web", "router.renamed").replace("10.77.0.210/24", "10.77.0.211/24")
                               .replace("203.0.113.0/24 via 10.77.0.250", "203.0.113.0/24 via 10.77.0.251"))
    wait_resumed(director.restart(), "renamed")
    wait_for(lambda: {route.get("gateway") for route in ours(node, "route") if route["dst"] == "203.0.113.0/24"} == {"10.77.0.251"},
             10, "the route has the other gateway")
    wait_for(lambda: len(ours(node, "route")) == 4 and len(ours(node, "rule")) == 2, 10, "the other routes and rules are there")
    assert holds(node, "10.77.0.211") and not holds(node, "10.77.0.210")
    assert not [line for line in changes.removed() if f"inet {VIP}/" in line]


def test_without_a_new_lvsd_the_other_takes_over_after_the_lease(cluster):
    first, second = pair(cluster, lambda priority: lease("4s") + config(priority, interval=INTERVAL))
    wait_for(lambda: "ready" in second.screen(), 10, "the directors hear each other")
    killed = time.monotonic()
    first.kill()
    assert first.node.run(["lvsd", "--clean-up", "--socket", first.socket]).returncode == 0 and holds(first.node)
    asked = first.node.run(["lvsctl", "--socket", first.socket, "status"], check=False)
    assert asked.returncode == 1 and "a takeover is pending" in asked.stderr and "the other director takes over in" in asked.stderr
    wait_for(lambda: "a takeover is pending" in second.screen(), 4, "the other director says so, too")
    wait_master(second.node, first.node)
    assert time.monotonic() - killed >= 4
    assert instance(second)["reason"] == "priority-zero"
    assert "the warden gives up the virtual addresses" in first.log()
    wait_for(lambda: not first.node.pids(), 10, "the warden has ended")


@either_end
def test_without_a_lease_the_other_takes_over_at_once(cluster, end):
    first, second = pair(cluster, lambda priority: lease("0s") + config(priority, interval=INTERVAL))
    end(first)
    wait_master(second.node, first.node)
    assert instance(second)["reason"] == "priority-zero"


def test_the_warden_of_a_backup_takes_over_and_gives_way(cluster):
    first, second = pair(cluster)
    second.kill()
    first.stop()
    wait_master(second.node, first.node)
    first.start()
    wait_master(first.node, second.node)
    wait_for(lambda: "while lvsd is away, virtual router web is backup: gave way" in second.log(), 10, "the warden logs it")


def test_the_priority_stays_until_the_trackers_have_reported(cluster):
    node = cluster["d1"]
    gate = node.directory / "gate"
    gate.touch()
    tracker = f'[tracker.slow]\nscript = ["/bin/sh", "-c", "until [ -e {gate} ]; do sleep 0.05; done"]\ntimeout = "60s"\nuser = "root"\n'
    director = Director(node, config(100, interval=INTERVAL, extra='track = ["slow"]', more=tracker)).start()
    director.wait_routers("master")
    gate.unlink()
    wait_resumed(director.restart())
    assert instance(director)["trackers"][0]["state"] == "unknown" and holds(node)
    gate.touch()
    wait_for(lambda: instance(director)["trackers"][0]["state"] == "up", 10, "the tracker has reported")
    assert instance(director)["transitions"] == 1


def test_the_warden_stays_while_the_new_lvsd_prepares(cluster):
    first, second = pair(cluster, lambda priority: lease("2s") + config(priority, interval=INTERVAL))
    gate = first.node.directory / "gate"
    first.config.write_text(first.config.read_text() + f"""[virtual_service.site]
address = "{VIP}:80"
routes = [{{ servers = ["{second.node.address()}:80"] }}]
check = {{ kind = "script", command = ["/bin/sh", "-c", "until [ -e {gate} ]; do sleep 0.05; done"], user = "root", \
interval = "1s", timeout = "30s" }}
""")
    first.restart()
    wait_for(lambda: "a takeover is pending" in first.screen(), 10, "the new lvsd says that it waits")
    hears_adverts(second, 12)  # beyond the lease
    gate.touch()
    wait_resumed(first)
    assert instance(second)["transitions"] == 0 and "a takeover is pending" not in first.screen()


def test_a_signal_does_not_make_a_new_lvsd_miss_the_warden(cluster):
    def waits_and_takes_signals():
        status = dict(line.split(":\t") for line in Path(f"/proc/{director.process.pid}/status").read_text().splitlines())
        return status["State"][0] in "SZ" and int(status["SigCgt"], 16) >> (signal.SIGUSR2 - 1) & 1 and not int(status["ShdPnd"], 16)

    director = Director(cluster["d1"], lease("1m") + config(150, interval="1s")).start()
    director.wait_routers("master")
    assert director.process.stop(signal.SIGUSR2) == 0
    wait_for(lambda: "its warden keeps" in director.log(), 20, "the warden runs the router")
    warden, = wardens(director.node)
    os.kill(warden, signal.SIGSTOP)
    director.start()
    wait_for(waits_and_takes_signals, 20, "lvsd waits for the warden")
    director.process.send(signal.SIGHUP)
    wait_for(lambda: director.process.popen.poll() or waits_and_takes_signals(), 20, "lvsd has taken the signal")
    os.kill(warden, signal.SIGCONT)
    director.wait_routers("master")


def test_a_killed_warden_is_replaced(cluster):
    first, second = pair(cluster)
    (old,) = wait_for(lambda: first.children("lvsd-warden"), 10, "there is a warden")
    first.node.run(["kill", "-KILL", old])
    wait_for(lambda: set(first.children("lvsd-warden")) - {old}, 10, "there is another warden")
    hears_adverts(second, 2)
    first.kill()
    hears_adverts(second, 5)
    wait_resumed(first.start())


def test_checks_of_servers_with_host_names_have_a_warden(cluster):
    first = Director(cluster["d1"], f'[virtual_service.s]\naddress = "{VIP}:80"\nresolve = "start"\n'
                     'servers = ["localhost:9"]\ncheck = "tcp"\n').start()
    first.wait_servers("s", {"127.0.0.1:9": "down"})
    wait_for(lambda: first.children("lvsd-warden"), 10, "there is a warden")


def test_switchover_waits_for_the_other_director(cluster):
    def switchover(director, command="switchover"):
        return director.node.run(["lvsctl", "--socket", director.socket, command], check=False)

    first = Director(cluster["d1"], config(150)).start()
    first.wait_routers("master")
    alone = switchover(first)
    assert alone.returncode == 3 and "no other director is known" in alone.stderr
    former = switchover(first, "hand-over")
    assert (former.returncode, former.stderr) == (3, alone.stderr), "the former name of the command"
    second = Director(cluster["d2"], config(100)).start()
    second.wait_routers("backup")
    assert switchover(second).stdout == "This director is not master.\n"
    second.node.run(["lvsctl", "--socket", second.socket, "hold"])
    wait_for(lambda: "an operator holds web" in first.screen(), 10, "the first director knows of the hold")
    refused = switchover(first)
    assert refused.returncode == 1 and "an operator holds web" in refused.stderr and holds(first.node)
    second.node.run(["lvsctl", "--socket", second.socket, "release"])
    wait_for(lambda: "standby, ready" in first.screen(), 10, "the first director knows of the release")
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
    director.config.write_text(text.partition("check =")[0] + 'check = { kind = "script", command = ["/bin/sleep", "60"], timeout = "1m" }')
    director.start().wait_servers("site", {f"{S1}:80": "starting", f"{S2}:80": "starting"})
    director.kill()
    director.config.write_text(text)


@pytest.mark.parametrize("end", [*ENDS.values(), crash_twice], ids=[*ENDS, "twice"])
def test_the_checks_go_on_with_the_health_they_had(site, end):
    """Without it, the first result would decide at once."""
    check = 'check = { kind = "tcp", interval = "200ms", rise = 100, fall = 100 }'
    director = Director(site["d1"], proxied(f'{{ servers = ["{S1}:80", "{S2}:80"] }}') + check).start()
    before = {f"{S1}:80": "up", f"{S2}:80": "down"}
    director.wait_servers("site", before)
    site["s1"].kill_all()
    site["s2"].serve("web", "0.0.0.0:80")
    end(director)
    director.start()
    runs = lambda: [server["checks"][0]["runs"] for each in director.status().get("services", []) for server in each["servers"]]  # noqa: E731
    wait_for(lambda: min(runs(), default=0) >= 2, 20, "both checks have run twice")
    assert director.servers("site") == before


NAMED = f'[virtual_service.site]\naddress = "{SITE.vip}:80"\nresolve = "start"\nservers = ["web.invalid:80"]\n'


def restart_without_the_name(director, end, address: str) -> None:
    wait_for(lambda: director.children("lvsd-warden"), 10, "there is a warden")
    director.wait_servers("site", {f"{address}:80": "up"})
    end(director)
    director.start(hosts="")
    wait_for(lambda: f"web.invalid cannot be looked up, keeping {address}" in director.log(), 30, "the lookup has failed")
    assert director.servers("site") == {f"{address}:80": "up"}


@either_end
def test_a_server_with_a_host_name_keeps_its_address_and_health(site, end):
    check = 'check = { kind = "tcp", interval = "200ms", fall = 1000 }'
    director = Director(site["d1"], NAMED + check).start(hosts=f"{S1} web.invalid\n")
    director.wait_servers("site", {f"{S1}:80": "up"})
    site["s1"].kill_all()  # only the inherited result says "up"
    restart_without_the_name(director, end, S1)


def test_the_next_lvsd_gets_the_latest_address_of_a_host_name(site):
    """Without checks and routers, only the name needs a warden."""
    director = Director(site["d1"], NAMED).start(hosts=f"{S1} web.invalid\n")
    director.wait_servers("site", {f"{S1}:80": "up"})
    director.hosts.write_text(f"{S2} web.invalid\n")
    director.accept(NAMED)
    restart_without_the_name(director, ENDS["restart"], S2)


@either_end
def test_clients_of_the_proxy_notice_nothing(site, end):
    listener = site["s2"].in_namespace(lambda: socket.create_server(("0.0.0.0", 80)))
    director = Director(site["d1"], proxied(f'{{ servers = ["{S1}:80"] }}, {{ path = "/ws", servers = ["{S2}:80"] }}')).start()
    wait_for(lambda: site["c1"].run(["curl", "-s", SITE.vip], check=False).stdout == "s1\n", 20, "the proxy answers")
    connect = lambda: site["c1"].in_namespace(lambda: socket.create_connection((SITE.vip, 80), timeout=20))  # noqa: E731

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
    wait_for(lambda: ":80 " not in site["d1"].run(["ss", "-ltn"]).stdout, 10, "the warden keeps no port that was given up")
