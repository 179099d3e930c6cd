# SPDX-License-Identifier: GPL-2.0-or-later
"""`forward = "proxy"`. The test holds both ends of each connection, so it sees what the client and the server see."""

import json
import os
import random
import re
import select
import signal
import socket
import ssl
import struct
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from pathlib import Path

import pytest

from labkit import topology
from labkit.dbus_peer import DESCRIBE, Peer
from labkit.director import Director
from labkit.health import assert_healthy, lvsctl_of
from labkit.priority import real_time
from labkit.routers import STEADY
from labkit.waiting import wait_for
from netns.proxy.test_proxy import make_certificate, restart_processes

NETWORK = topology.nat(directors=1, servers=3, clients=1)
D1, C1 = NETWORK.named("d1"), NETWORK.named("c1")
VIP, S1, S2, S3 = D1.address(), *(NETWORK.named(f"s{n}").address() for n in (1, 2, 3))
CHECK = 'check = { kind = "tcp", port = 9, interval = "100ms", timeout = "5s", rise = 1, fall = 1 }'
PATIENCE = 20


def service(more="", servers=(S1, S2), name="db", address=f'address = "{VIP}:5432"'):
    listed = ", ".join(each if each.startswith("{") else f'"{each}"' for each in servers)
    return f'[virtual_service.{name}]\n{address}\nforward = "proxy"\nservers = [{listed}]\n{CHECK}\n{more}\n'


class Rig:
    def __init__(self, cluster, stack):
        self.cluster, self.stack, self.listeners, self.director = cluster, stack, {}, None
        self.health = {name: self.bound(name, 9) for name in ("s1", "s2", "s3")}
        for name in self.health:
            self.listen(name, 5432)

    def bound(self, name, port):
        return self.stack.enter_context(
            self.cluster[name].in_namespace(
                lambda: socket.create_server(("::", port), family=socket.AF_INET6, dualstack_ipv6=True, backlog=4096)
            )
        )

    def listen(self, name, port):
        self.listeners[name, port] = self.bound(name, port)

    def start(self, config):
        self.director = Director(self.cluster["d1"], config).start()
        self.wait_up()
        return self.director

    def wait_up(self):
        wait_for(
            lambda: {each["state"] for each in self.director.status()["services"]} == {"up"}, 60, "all servers are up"
        )

    def connect(self, to=(VIP, 5432), source=None):
        return self.stack.enter_context(
            self.cluster["c1"].in_namespace(lambda: socket.create_connection(to, PATIENCE, source and (source, 0)))
        )

    def accept(self):
        """The name of the server that gets the next connection, and its end of it."""
        ready = select.select(self.listeners.values(), [], [], PATIENCE)[0]
        name = next(name for (name, _), listener in self.listeners.items() if listener is ready[0])
        end = self.stack.enter_context(ready[0].accept()[0])
        end.settimeout(PATIENCE)
        return name, end

    def session(self, *where, **options):
        client = self.connect(*where, **options)
        name, server = self.accept()
        assert_works(client, server)
        return name, client, server

    def sessions(self, count):
        return {name: ends for name, *ends in (self.session() for _ in range(count))}

    def lvsctl(self, *words):
        return self.cluster["d1"].run(["lvsctl", "--socket", self.director.socket, *words]).stdout

    def server(self, address):
        return next(
            each for each in self.director.status()["services"][0]["servers"] if each["address"] == f"{address}:5432"
        )

    def wait_for_queue(self, length):
        def lengths():
            return [queue["waiting"] for queue in self.director.status()["services"][0]["queues"]]

        wait_for(lambda: lengths() == [length], PATIENCE, f"{length} clients wait")

    def each_worker(self):
        """Yields once for each process, while only that one runs."""
        workers = wait_for(lambda: self.director.children("lvsd-proxy"), PATIENCE, "lvsd-proxy runs")
        for running in workers[:2]:
            others = [pid for pid in workers if pid != running]
            for pid in others:
                os.kill(pid, signal.SIGSTOP)
            wait_for(
                lambda: all(") T " in Path(f"/proc/{pid}/stat").read_text() for pid in others),
                PATIENCE,
                "the others rest",
            )
            yield
            for pid in others:
                os.kill(pid, signal.SIGCONT)


@pytest.fixture
def rig(make_cluster):
    with ExitStack() as stack:
        yield Rig(make_cluster(NETWORK), stack)


def assert_works(one, other):
    for sender, receiver in ((other, one), (one, other)):
        sender.sendall(b"x")
        assert receiver.recv(10) == b"x"


def assert_reset(*ends):
    for end in ends:
        with pytest.raises(ConnectionResetError):
            end.recv(10)


def abort(end):
    end.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    end.close()


def read_all(end):
    return b"".join(iter(lambda: end.recv(1 << 20), b""))


def test_bytes_ends_and_resets_pass(rig):
    director = rig.start(service('access_log = "json"'))
    data = random.Random(1).randbytes(20 << 20)
    _, client, server = rig.session()
    with ThreadPoolExecutor(2) as pool:
        # The client reads nothing until it has written everything.
        answered, received = pool.submit(server.sendall, data[::-1]), pool.submit(read_all, server)
        client.sendall(data)
        client.shutdown(socket.SHUT_WR)
        assert received.result() == data
        pipes = [
            os.readlink(file) for pid in director.children("lvsd-proxy") for file in Path(f"/proc/{pid}/fd").iterdir()
        ]
        assert any(each.startswith("pipe:") for each in pipes), "the answer waits in a pipe"
        answer = pool.submit(read_all, client)
        answered.result()
        server.close()
        assert answer.result() == data[::-1]
    line = json.loads(
        wait_for(lambda: re.search(r'(?m)^{"service":"db".*\n', director.log()), PATIENCE, "the log has it")[0]
    )
    assert (line["client"], line["to"], line["bytes"]) == (C1.address(), f"{VIP}:5432", len(data) + 1)
    assert line["server"] in (f"{S1}:5432", f"{S2}:5432")
    _, client, server = rig.session()
    server.shutdown(socket.SHUT_WR)
    assert client.recv(10) == b""
    with ThreadPoolExecutor(1) as pool:  # urgent data stops splice(2)
        received = pool.submit(read_all, server)
        client.sendall(data[: 1 << 20])
        client.send(b"!", socket.MSG_OOB)
        client.sendall(data[: 1 << 20])
        client.close()
        assert received.result() == data[: 1 << 20] * 2
    _, client, server = rig.session()
    server.sendall(b"last words")
    abort(server)
    assert client.recv(100) == b"last words"
    assert_reset(client)
    _, client, server = rig.session()
    wait_for(
        lambda: rig.cluster["d1"].run(["ss", "-Htno"]).stdout.count("keepalive") == 2,
        PATIENCE,
        "both sides have keepalive",
        0.2,
    )
    abort(client)
    assert_reset(server)
    wait_for(
        lambda: director.status()["services"][0]["traffic"]["in_bytes"] > len(data), PATIENCE, "the bytes are counted"
    )
    assert "IPVS: not used" in director.screen() and "wlc, proxy" in director.screen("db")
    traced = rig.lvsctl("trace", C1.address(), f"{VIP}:5432")
    assert "lvsd-proxy takes it" in traced and f"{S1}:5432" in traced
    assert_healthy({rig.cluster["d1"]: lvsctl_of(director)})


def test_all_workers_schedule_as_one(rig):
    sources = [f"10.77.0.{number}" for number in range(210, 222)]
    for source in sources:
        rig.cluster["c1"].run(["ip", "address", "add", f"{source}/24", "dev", "eth0"])

    def servers():
        return [rig.session(source=source)[0] for source in sources]

    director = rig.start(service('scheduler = "lc"', (S1, S2, S3)))
    first = [rig.session() for _ in rig.each_worker()]
    assert {name for name, *_ in first} | {rig.session()[0] for _ in range(3 - len(first))} == {"s1", "s2", "s3"}
    director.accept(service('scheduler = "wrr"', (S1, f'{{ address = "{S2}", weight = 3 }}', S3)))
    assert sorted(rig.session()[0] for _ in range(5)) == ["s1", "s2", "s2", "s2", "s3"]
    director.accept(service('scheduler = "mh"', (S1, S2, S3)))
    hashed, *others = [servers() for _ in rig.each_worker()]
    assert len(set(hashed)) == 3 and all(each == hashed for each in others)
    director.accept(service('scheduler = "mh"', (S2, S1)))
    assert all(now != "s3" and before in (now, "s3") for before, now in zip(hashed, servers()))
    persistent = service('scheduler = "rr"\npersistence = "5m"', (S1, S2, S3))
    director.accept(persistent)
    rig.wait_up()
    pinned = servers()
    assert len(set(pinned)) == 3
    sources.reverse()  # round robin would give other answers
    pinned.reverse()
    assert all([servers() == pinned for _ in rig.each_worker()])
    director.accept(persistent.replace(".db]", ".other]"))
    director.restart()
    rig.wait_up()
    assert servers() == pinned
    rig.lvsctl("drain", f"{S1}:5432")
    assert servers() == pinned
    rig.lvsctl("drain", "--now", f"{S1}:5432")
    moved = servers()
    assert all(now != "s1" and before in (now, "s1") for before, now in zip(pinned, moved))
    rig.lvsctl("enable", f"{S1}:5432")
    assert servers() == moved


def test_a_connection_tries_other_servers_and_waits_for_a_place(rig):
    config = service(
        'scheduler = "rr"\nconnect_timeout = "1s"\nupper_threshold = 2\nqueue_timeout = "1m"', (S1, S2, S3)
    )
    director = rig.start(config)
    rig.listeners.pop(("s1", 5432)).close()
    rig.cluster["s2"].run(
        [
            "nft",
            "add table inet t; add chain inet t c { type filter hook input priority 0; }; "
            "add rule inet t c tcp dport 5432 drop",
        ]
    )
    held = [rig.session() for _ in range(2)]
    assert [name for name, *_ in held] == ["s3", "s3"]
    director.accept(config.replace(f'"{S1}", "{S2}", ', ""))
    waiting = rig.connect()
    waiting.sendall(b"early")
    assert not select.select(rig.listeners.values(), [], [], 0.3)[0], "the server is full"
    abort(held[0][1])
    assert rig.accept()[1].recv(10) == b"early"
    director.accept(config.replace(f'"{S1}", "{S2}", ', "").replace('"1m"', '"1s"'))
    with pytest.raises(ConnectionResetError):
        rig.connect().recv(10)
    restart_processes(director)
    assert rig.session()[0] == "s3", "the places of dead processes are free"


def test_a_switch_is_a_delay_for_new_clients(rig):
    config = service('queue_timeout = "10m"')
    director = rig.start(config)
    rig.health["s2"].close()
    wait_for(lambda: rig.server(S2)["state"] == "down", PATIENCE, "s2 is down")

    rig.listeners.pop(("s1", 5432)).close()
    rig.connect().sendall(b"before the verdict")
    rig.wait_for_queue(1)
    rig.health["s1"].close()
    wait_for(lambda: rig.server(S1)["state"] == "down", PATIENCE, "s1 is down")
    rig.connect().sendall(b"after the verdict")
    rig.wait_for_queue(2)

    rig.health["s2"] = rig.bound("s2", 9)
    assert {rig.accept()[1].recv(100) for _ in range(2)} == {b"before the verdict", b"after the verdict"}

    rig.health["s2"].close()
    wait_for(lambda: rig.server(S2)["state"] == "down", PATIENCE, "s2 is down again")
    waiting = rig.connect()
    rig.wait_for_queue(1)
    director.accept(config.replace('"10m"', '"1s"'))
    assert_reset(waiting)


@pytest.mark.parametrize("outage", ["refuses", "is_down"])
def test_a_reset_ends_the_wait_and_a_half_close_does_not(rig, outage):
    rig.start(service('queue_timeout = "10m"', (S1,)))
    rig.session()  # a worker that has never had a server lets nobody wait
    if outage == "refuses":
        rig.listeners.pop(("s1", 5432)).close()
    else:
        rig.health["s1"].close()
        wait_for(lambda: rig.server(S1)["state"] == "down", PATIENCE, "s1 is down")

    aborted, aborted_later, patient = rig.connect(), rig.connect(), rig.connect()
    for client in (aborted, aborted_later):
        client.sendall(b"given up")
    patient.sendall(b"question")
    for client in (aborted_later, patient):
        client.shutdown(socket.SHUT_WR)
    rig.wait_for_queue(3)
    abort(aborted)
    abort(aborted_later)
    rig.wait_for_queue(1)

    if outage == "refuses":
        rig.listen("s1", 5432)
    else:
        rig.health["s1"] = rig.bound("s1", 9)
    _, server = rig.accept()
    assert read_all(server) == b"question"
    server.sendall(b"answer")
    assert patient.recv(10) == b"answer"


def test_sessions_end_when_their_server_is_taken_out(rig):
    def config(more="", servers=(S1, S2)):
        return service(f'scheduler = "rr"\nsorry_server = "{S3}"\n{more}', servers)

    director = rig.start(config())
    held = rig.sessions(2)
    rig.health["s1"].close()
    wait_for(lambda: rig.server(S1)["state"] == "down", PATIENCE, "s1 is down")
    assert_works(*held["s1"])
    director.accept(config('on_failure = "remove"'))
    assert_reset(*held["s1"])
    assert_works(*held["s2"])
    rig.health["s2"].close()
    assert_reset(*held["s2"])
    sorry = rig.sessions(1)["s3"]
    rig.health = {name: rig.bound(name, 9) for name in ("s1", "s2")}
    assert_reset(*sorry)
    rig.wait_up()
    held = rig.sessions(2)
    director.accept(config('drain_timeout = "0s"', [S2]))
    assert_reset(*held["s1"])
    rig.lvsctl("drain", "--force", f"{S2}:5432", "--timeout", "200ms")
    assert_reset(*held["s2"])
    rig.lvsctl("enable", f"{S2}:5432")
    director.accept(config('stream_timeout = "1s"', [S2]))
    client = rig.connect()
    assert_reset(rig.accept()[1], client)


def test_a_restart_ends_no_session_and_loses_none_from_sight(rig):
    config = service('scheduler = "rr"\non_failure = "remove"\ndrain_timeout = "1h"', (S1, S2, S3))
    director = rig.start(config)
    held = rig.sessions(3)
    former = director.children("lvsd-proxy")
    director.restart()
    rig.wait_up()
    director.kill()
    director.start()
    rig.wait_up()
    for ends in held.values():
        assert_works(*ends)
    assert director.status()["services"][0]["active_connections"] == 3
    rig.health["s1"].close()
    assert_reset(*held["s1"])
    rig.lvsctl("drain", f"{S2}:5432")
    without = config.replace(f', "{S3}"', "")
    director.reload(without)
    assert "no server" in director.status()["daemon"]["config"]["last_error"]
    rig.lvsctl("apply", "--force")
    for address in (S2, S3):
        wait_for(
            lambda: rig.server(address)["reason"].endswith("1 connections left"),
            PATIENCE,
            "the drain counts the session",
        )
    assert_works(*held["s2"])
    abort(held["s2"][0])
    wait_for(lambda: rig.server(S2)["state"] == "drained", PATIENCE, "the drain has ended")
    assert_works(*held["s3"])
    director.accept(without.replace(f'"{S1}"', f'"{S3}"').replace('"1h"', '"1s"'))
    director.config.write_text(service(address=f'address = "{VIP}:1"', name="other"))
    rig.lvsctl("apply", "--force")
    assert_reset(*held["s3"])
    wait_for(lambda: not set(former) & set(rig.cluster["d1"].pids()), PATIENCE, "the former processes have ended")


def test_a_session_that_no_lvsd_can_end_does_not_become_a_second_writer(rig):
    director = rig.start('[global]\nrestart_lease = "1s"\n' + service('select = "one"'))
    _, client, server = rig.session()
    [warden] = director.children("lvsd-warden")
    director.process.stop(signal.SIGUSR2)
    wait_for(lambda: warden not in rig.cluster["d1"].pids(), PATIENCE, "the lease has ended")
    director.config.write_text(service('select = "one"'))  # the usual lease outlasts the restart below
    director.start()
    rig.wait_up()
    assert set(select.select([server], [], [], PATIENCE)[0] + select.select([client], [], [], PATIENCE)[0]) == {
        server,
        client,
    }
    _, client, server = rig.session()
    director.restart()
    rig.wait_up()
    assert_works(client, server)


def test_all_addresses_both_families_and_the_proxy_protocol(rig):
    six = NETWORK.named("s1").address(6)
    exact = service(servers=[f"{S2}:5432"], name="exact", address=f'address = "{VIP}:5433"')
    director = rig.start(exact)
    director.accept(
        exact
        + service(
            'proxy_protocol = "v1"\nproxy_protocol_from = ["10.77.0.222/32"]',
            [six],
            address='addresses = ["*:5432-5433"]',
        )
    )
    rig.wait_up()
    rig.listen("s1", 5433)
    for to in ((VIP, 5432), (D1.address(6), 5433)):
        client = rig.connect(to)
        name, server = rig.accept()
        source, port = client.getsockname()[:2]
        assert server.recv(200).decode() == f"PROXY TCP{6 if ':' in source else 4} {source} {to[0]} {port} {to[1]}\r\n"
        assert (name, *server.getsockname()[:2]) == ("s1", six, to[1])
        assert_works(client, server)
    assert rig.session((VIP, 5433))[0] == "s2", "a service with one address has priority"
    rig.cluster["c1"].run(["ip", "address", "add", "10.77.0.222/24", "dev", "eth0"])
    header = b"PROXY TCP4 203.0.113.7 203.0.113.1 40000 25\r\n"
    rig.connect(source="10.77.0.222").sendall(header)
    assert rig.accept()[1].recv(200) == header
    assert "lvsd-proxy takes it" in rig.lvsctl("trace", C1.address(), f"{VIP}:5432")
    assert "tcp *:5432" in director.screen("db") and "listen-failed" not in director.log()
    assert not director.status()["daemon"]["alerts"]
    with pytest.raises(OSError, match="in use"):
        rig.cluster["d1"].in_namespace(lambda: socket.create_server((VIP, 5433), reuse_port=True))


@pytest.mark.parametrize("start", range(5))
def test_a_service_listens_before_the_first_status_shows_it(rig, start):
    director = Director(rig.cluster["d1"], service().replace(CHECK, "")).start()
    with real_time(), closing(
        wait_for(lambda: Peer(director.socket, PATIENCE), PATIENCE, "lvsd answers", 0.001)
    ) as lvsd:
        wait_for(lambda: json.loads(lvsd.call(*DESCRIBE))["services"], PATIENCE, "the service is shown", 0)
        assert_works(rig.connect(), rig.accept()[1])


def test_a_service_on_all_addresses_does_not_connect_to_itself_for_ever(rig):
    own = D1.address(link=1)
    config = service(servers=(own,), address='address = "*:5432"').replace(CHECK, "")
    director = rig.start(config)
    with pytest.raises(ConnectionResetError):  # the reset follows the handshake at once, so connect() may report it
        rig.connect().recv(10)
    wait_for(
        lambda: director.status()["services"][0]["traffic"]["connections"] == 2, PATIENCE, "the client, and one more"
    )
    assert "is this service itself" in rig.cluster["d1"].run(["lvsd", "--check", "--config", director.config]).stderr


def test_a_service_that_is_its_own_server_is_not_called_up_because_its_check_connects(rig):
    config = service(servers=(D1.address(link=1),), address='address = "*:5432"')
    director = rig.start(config.replace("port = 9, ", ""))
    wait_for(lambda: director.status()["services"][0]["state"] == "failing", PATIENCE, "the service is failing")


def test_tls_ends_here_also_if_the_server_speaks_first(rig, tmp_path):
    (tmp_path / "site.pem").write_text(make_certificate(tmp_path, "db.example.org"))
    rig.start(service(f'certificates = ["{tmp_path}/site.pem"]'))
    context = ssl.create_default_context(cafile=tmp_path / "server.pem")
    context.set_alpn_protocols(["h2", "imap"])
    with context.wrap_socket(rig.connect(), server_hostname="db.example.org") as client, ThreadPoolExecutor(1) as pool:
        server = rig.accept()[1]
        assert client.selected_alpn_protocol() is None
        assert_works(client, server)
        data = random.Random(2).randbytes(3 << 20)
        answer = pool.submit(read_all, client)
        server.sendall(data)
        server.shutdown(socket.SHUT_WR)
        assert answer.result() == data
        client.sendall(b"still open")
        assert server.recv(100) == b"still open"


def test_a_service_follows_its_router_and_a_host_name(rig):
    vip = NETWORK.vip
    config = (
        f'[virtual_router.r]\ninterface = "eth0"\nvrid = 5\nadvert_interval = "{STEADY}"\naddresses = ["{vip}/24"]\n'
        + service('active = "master"\nrouter = "r"\nresolve = "start"', ["db.test"], address='address = "*:5432"')
    )
    rig.director = Director(rig.cluster["d1"], config).start(hosts=f"{S2} db.test\n")
    wait_for(lambda: rig.server(S2)["effective_weight"], 60, "the director is master")
    name, *ends = rig.session((vip, 5432))
    assert name == "s2"
    ends = rig.session()[1:]
    rig.cluster["d1"].run(["ip", "link", "set", "eth0", "down"])
    assert_reset(ends[1])
