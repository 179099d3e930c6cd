# SPDX-License-Identifier: GPL-2.0-or-later
"""The connections of lvsd-proxy when their address moves to another director."""

import collections
import contextlib
import http.server
import json
import os
import select
import socket
import ssl
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from labkit import topology
from labkit.director import Member, add_members
from labkit.etcd import Etcd, witness_table
from labkit.routers import STEADY, holds, instance, start_steady, wait_follows, wait_master, wait_resumed
from labkit.waiting import wait_for
from _scripted import PATIENCE, Http1, Http2, soon
from _tls import self_signed

NETWORK = topology.dr(directors=2, servers=1, clients=1)
VIP, VIP6, SERVER = NETWORK.vip, NETWORK.vip6, NETWORK.named("s1").address()
SESSIONS, SESSIONS_ON_ALL = 5432, 5433  # ports


def config(certificate, maintenance):
    return f"""
[virtual_router.web]
interface = "eth0"
vrid = 51
priority = 100
advert_interval = "{STEADY}"
addresses = ["{VIP}/24", "{VIP6}/64"]
preferred = "d1"
track = ["maintenance"]
[tracker.maintenance]
file = "{maintenance}"
invert = true
[virtual_service.web]
address = "{VIP}:443"
certificates = ["{certificate}"]
routes = [{{ servers = ["{SERVER}:80"] }}]
[virtual_service.db]
address = "{VIP}:{SESSIONS}"
forward = "proxy"
servers = ["{SERVER}:{SESSIONS}"]
[virtual_service.all]
address = "*:{SESSIONS_ON_ALL}"
forward = "proxy"
servers = ["{SERVER}:{SESSIONS}"]
"""


class Origin(http.server.BaseHTTPRequestHandler):
    """A request takes 20 ms."""

    protocol_version, wbufsize = "HTTP/1.1", -1

    def do_GET(self):
        self.rfile.read(int(self.headers.get("content-length", 0)))
        threading.Event().wait(0.02)
        self.wfile.write(
            b"HTTP/1.1 200 OK\r\nContent-Type: text/html\r\nCache-Control: no-store\r\nContent-Length: 2\r\n\r\nok"
        )

    do_POST = do_GET


class Pair:
    def __init__(self, cluster, stack):
        self.cluster, self.stack, self.client = cluster, stack, cluster["c1"]
        self.listener = stack.enter_context(cluster["s1"].in_namespace(lambda: socket.create_server(("", SESSIONS))))
        self.listener.settimeout(PATIENCE)
        origin = stack.enter_context(
            cluster["s1"].in_namespace(lambda: http.server.ThreadingHTTPServer(("", 80), Origin))
        )
        origin.socket.listen(1000)
        threading.Thread(target=origin.serve_forever, args=(0.05,), daemon=True).start()
        stack.callback(origin.shutdown)
        self.certificate = self_signed(self.client.directory / "site.pem", f"IP:{VIP}")
        self.maintenance = self.client.directory / "maintenance"
        self.first, self.second = start_steady(Member(cluster["d1"], config(self.certificate, self.maintenance))), None
        soon(lambda: holds(self.first.node) and holds(self.first.node, VIP6), "d1 has the addresses")

    def add_backup(self):
        self.second = wait_follows(add_members(self.first, [self.cluster["d2"]])[1])

    def connect(self, port, address=VIP):
        return self.client.in_namespace(lambda: socket.create_connection((address, port), PATIENCE))

    def session(self, port=SESSIONS, address=VIP):
        """The client's end and the server's end."""
        return [self.stack.enter_context(end) for end in (self.connect(port, address), self.listener.accept()[0])]

    def sessions(self):
        return self.session() + self.session(SESSIONS_ON_ALL) + self.session(SESSIONS_ON_ALL, VIP6)

    def ignores_syns(self, port):
        try:
            self.client.in_namespace(lambda: socket.create_connection((VIP, port), 0.2)).close()
        except TimeoutError:
            return True
        return False

    def https(self, version, link=None):
        context = ssl.create_default_context(cafile=self.certificate)
        context.set_alpn_protocols(["h2" if version is Http2 else "http/1.1"])
        return version(context.wrap_socket(link or self.connect(443), server_hostname=VIP))

    def idle(self, version):
        client = self.stack.enter_context(contextlib.closing(self.https(version)))
        assert client.request().result().status == 200
        return client

    def switchover(self):
        old, new = (self.first, self.second) if holds(self.first.node) else (self.second, self.first)
        wait_for(lambda: "backup, ready" in old.screen(), PATIENCE, "the backup is ready", 0.2)
        old.lvsctl("switchover")
        wait_master(new.node, old.node)

    def preempt(self):
        self.first.lvsctl("release")
        wait_master(self.first.node, self.second.node)

    def preempt_or_return(self):
        self.switchover() if holds(self.first.node) else self.preempt()

    def stop_or_start(self):
        """The preferred director preempts when it is back."""
        old, new = (self.first, self.second) if self.first.process.alive() else (self.second, self.first)
        self.first.stop() if old is self.first else self.first.start()
        wait_master(new.node, old.node)


@pytest.fixture
def pair(make_cluster):
    with contextlib.ExitStack() as stack:
        yield Pair(make_cluster(NETWORK), stack)


def assert_reset(ends, timeout=PATIENCE):
    for end in ends:
        end.settimeout(timeout)
        with pytest.raises(ConnectionResetError):
            end.recv(1)


def assert_alive(ends):
    for client, server in zip(ends[::2], ends[1::2]):
        client.sendall(b"x")
        assert server.recv(1) == b"x"


# ---- planned moves


def test_a_hold_resets_the_sessions_of_its_addresses_also_from_before_a_restart(pair):
    former = pair.session()
    wait_resumed(pair.first.restart())
    moving, staying = pair.sessions(), pair.session(SESSIONS_ON_ALL, pair.first.node.address())
    pair.first.lvsctl("hold")
    assert_reset(former + moving)
    assert_alive(staying + pair.session(SESSIONS_ON_ALL, pair.first.node.address()))


@pytest.mark.full
@pytest.mark.parametrize("how", ["switchover", "failover", "hold", "stop", "preemption"])
def test_a_planned_move_leaves_nobody_waiting(pair, how):
    pair.add_backup()
    if how == "preemption":
        pair.switchover()
    ends, http1, http2 = pair.sessions(), pair.idle(Http1), pair.idle(Http2)
    moves = {"switchover": pair.switchover, "stop": pair.first.stop, "preemption": pair.preempt}
    with ThreadPoolExecutor() as pool:
        moved = pool.submit(moves.get(how, lambda: pair.first.lvsctl(how)))
        assert http1.link.recv(1) == b""
        assert http2.is_closed() and http2.state.has_goaway and http2.error is None
        moved.result()
    assert_reset(ends)
    assert_alive(pair.sessions())


@pytest.mark.full
def test_a_busy_session_delays_a_move_but_no_new_client(pair):
    ends, idle = pair.session(), pair.session()
    silent_since = time.monotonic()
    soon(lambda: assert_alive(ends) or time.monotonic() > silent_since + 2, "the other session is idle")
    command = pair.first.node.start("hold", ["lvsctl", "--socket", pair.first.socket, "hold"])
    soon(lambda: assert_alive(ends) or select.select(idle, [], [], 0)[0], "the move has begun")

    assert not pair.ignores_syns(443) and not pair.ignores_syns(SESSIONS)
    assert "connection" not in pair.idle(Http1).request().result().fields

    with pytest.raises(ConnectionError):
        while True:
            assert_alive(ends)
            select.select(ends, [], [], 0.05)
    soon(lambda: not command.alive() and not holds(pair.first.node), "the address has gone")
    assert f"{VIP} moves, so lvsd-proxy resets the sessions among its TCP connections" in pair.first.log()


@pytest.mark.full
def test_a_half_open_connection_is_served_and_a_new_one_reaches_the_next_master(pair):
    pair.add_backup()
    idle = pair.idle(Http1)
    rule = ["INPUT", "-p", "tcp", "--sport", "4000", "!", "--syn", "-j", "DROP"]
    pair.first.node.run(["iptables", "-A", *rule])
    half_open = pair.client.in_namespace(lambda: socket.create_connection((VIP, 443), PATIENCE, ("", 4000)))
    with ThreadPoolExecutor() as pool:
        moved = pool.submit(pair.first.lvsctl, "failover")
        assert idle.is_closed()
        new = [
            pool.submit(pair.connect, *to) for to in ((SESSIONS, VIP), (SESSIONS_ON_ALL, VIP), (SESSIONS_ON_ALL, VIP6))
        ]
        assert_alive(pair.session(SESSIONS_ON_ALL, pair.first.node.address()))
        assert_alive(pair.session(SESSIONS_ON_ALL, pair.first.node.address(6)))
        pair.first.node.run(["iptables", "-D", *rule])
        with contextlib.closing(pair.https(Http1, half_open)) as client:
            assert client.request().result().status == 200
        moved.result()
        for each in new:
            with each.result(), pair.listener.accept()[0] as served:
                assert served.getpeername()[0] == pair.second.node.address()


@pytest.mark.full
@pytest.mark.parametrize(
    "end", [Member.restart, lambda member: member.kill() or member.start()], ids=["restart", "crash"]
)
def test_the_next_lvsd_calls_a_drain_off(pair, end):
    idle = pair.idle(Http1)
    pair.stack.enter_context(pair.connect(443))  # the drain waits for its first request
    pair.first.node.start("failover", ["lvsctl", "--socket", pair.first.socket, "failover"])
    assert idle.is_closed()
    end(pair.first)
    wait_resumed(pair.first)
    client = pair.idle(Http1)
    for _ in range(10):
        assert "connection" not in client.request().result().fields


@pytest.mark.full
def test_a_new_master_forgets_where_its_addresses_were(pair):
    """Otherwise both directors would forward a SYN to each other during the next move."""
    pair.add_backup()
    node = pair.second.node
    for address in (VIP, VIP6, "10.77.0.99"):
        node.run(["ip", "neigh", "replace", address, "dev", "eth0", "lladdr", "02:00:00:00:00:99", "nud", "stale"])
    pair.switchover()
    soon(
        lambda: {VIP, VIP6, "10.77.0.99"} & set(node.run(["ip", "neigh"]).stdout.split()) == {"10.77.0.99"},
        "only the other host is left",
    )


# ---- unplanned losses


@pytest.mark.parametrize("timeout", [PATIENCE, pytest.param(2, marks=pytest.mark.full)])
def test_a_fault_resets_both_sides(pair, timeout):
    ends = pair.sessions()
    pair.maintenance.touch()
    assert_reset(ends, timeout)


@pytest.mark.full
@pytest.mark.parametrize("nonlocal_bind", [0, 1])
def test_the_workers_of_a_dead_lvsd_reset_both_sides(pair, nonlocal_bind):
    pair.first.node.sysctl({f"net.{family}.ip_nonlocal_bind": nonlocal_bind for family in ("ipv4", "ipv6")})
    pair.add_backup()
    moving, staying = pair.sessions(), pair.session(SESSIONS_ON_ALL, pair.first.node.address(6))
    pair.first.kill()
    assert_reset(moving)
    assert_alive(staying)


@pytest.mark.full
def test_sessions_outlive_a_flap_of_the_link(pair):
    pair.first.accept(pair.first.config.read_text().replace(STEADY, "100ms"))
    ends = pair.session()
    pair.cluster.unplug("d1")
    soon(lambda: instance(pair.first)["state"] != "master", "lvsd has noticed")
    pair.cluster.plug("d1")
    pair.first.wait_routers("master")
    assert_alive(ends)


# ---- under load


def post(pair, version, reuses, served, stop):
    """Sends POSTs, and repeats none."""
    while not stop.is_set():
        with contextlib.closing(pair.https(version)) as client:
            while not stop.is_set():
                response = client.request("POST", body=b"x").result()
                assert (response.status, response.body) == (200, b"ok")
                served[version.__name__, reuses] += 1
                if (
                    not reuses
                    or response.fields.get("connection") == "close"
                    or (version is Http2 and client.state.has_goaway)
                ):
                    break


def moves_of(how, count, mark):
    """A preemption or a stop needs a second move for the way back."""
    move, moves = {
        "switchovers": (Pair.switchover, count),
        "preemptions": (Pair.preempt_or_return, 2 * count),
        "stops": (Pair.stop_or_start, 2 * count),
    }[how]
    return pytest.param(move, moves, marks=mark, id=f"{count}-{how}")


@pytest.mark.timeout(1200)
@pytest.mark.parametrize(
    "move, count",
    [
        moves_of("preemptions", 3, pytest.mark.full),
        moves_of("switchovers", 50, pytest.mark.long),
        moves_of("stops", 3, pytest.mark.full),
        moves_of("preemptions", 50, pytest.mark.long),
    ],
)
@pytest.mark.parametrize("has_witness", [False, True], ids=["plain", "witness"])
def test_no_short_request_fails(pair, move, count, has_witness):
    pair.add_backup()
    if has_witness:
        pair.first.config.write_text(
            pair.first.config.read_text() + witness_table(Etcd(pair.cluster["s1"]).start().wait().url)
        )
        pair.first.lvsctl("apply")
    kinds = [(version, reuses) for version in (Http1, Http2) for reuses in (True, False)]
    served, stop = collections.Counter(), threading.Event()

    def wait_served():
        before = served.copy()
        soon(
            lambda: len(served - before) == len(kinds) or any(each.done() for each in clients),
            "all kinds of clients are served",
        )
        for each in clients:
            assert not each.done(), each.result()

    with ThreadPoolExecutor(2 * len(kinds)) as pool:
        clients = [pool.submit(post, pair, *kind, served, stop) for kind in 2 * kinds]
        try:
            wait_served()
            for _ in range(count):
                move(pair)
                wait_served()
        finally:
            stop.set()
    assert [each.exception() for each in clients] == [None] * len(clients)
    print(dict(served))


@pytest.mark.full
def test_a_returning_director_asks_also_with_fast_adverts(pair):
    pair.first.accept(pair.first.config.read_text().replace(STEADY, "100ms"))
    pair.add_backup()
    for _ in range(3):
        pair.stop_or_start()
        client = pair.idle(Http2)
        pair.stop_or_start()
        assert client.is_closed() and client.state.has_goaway


class Firefox:
    """One tab, by WebDriver BiDi."""

    def __init__(self, node, url):
        import websocket

        node.start(
            "firefox",
            ["firefox-esr", "--headless", "--remote-debugging-port=9222"],
            env=dict(os.environ, HOME=str(node.directory)),
        )
        link = wait_for(
            lambda: node.in_namespace(lambda: socket.create_connection(("127.0.0.1", 9222), 180)),
            180,
            "Firefox listens",
            0.5,
        )
        self.link = websocket.create_connection("ws://127.0.0.1:9222/session", socket=link, suppress_origin=True)
        self.call("session.new", capabilities={"alwaysMatch": {"acceptInsecureCerts": True}})
        self.tab = self.call("browsingContext.create", type="tab")["context"]
        self.call("browsingContext.navigate", context=self.tab, url=url, wait="complete")

    def call(self, method, **parameters):
        self.link.send(json.dumps({"id": 1, "method": method, "params": parameters}))
        answer = json.loads(self.link.recv())
        assert answer["type"] == "success", answer
        return answer["result"]

    def run(self, script):
        return self.call("script.evaluate", expression=script, target={"context": self.tab}, awaitPromise=True)[
            "result"
        ].get("value")


@pytest.mark.timeout(1200)
@pytest.mark.parametrize("move, count", [moves_of(how, 10, pytest.mark.long) for how in ("switchovers", "preemptions")])
def test_no_request_of_firefox_fails(pair, move, count):
    """The page is idle during half of the moves."""
    pair.add_backup()
    firefox = Firefox(pair.client, f"https://{VIP}/")
    assert firefox.run("performance.getEntriesByType('navigation')[0].nextHopProtocol") == "h2"
    firefox.run(
        """var results = [], busy = false;
        var ask = method => results.push(fetch('/' + results.length, {method}).then(response => response.text()).catch(String));
        setInterval(() => busy && ask(results.length % 2 ? 'GET' : 'POST'), 100)"""
    )
    for number in range(count):
        firefox.run(f"busy = {number // 2 % 2}")
        move(pair)
        assert firefox.run("ask('GET'); Promise.all(results).then(all => [...new Set(all)].join())") == "ok"
    print(firefox.run("results.length"), "requests")
