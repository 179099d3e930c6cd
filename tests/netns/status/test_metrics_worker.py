# SPDX-License-Identifier: GPL-2.0-or-later
"""lvsd-metrics: its confinement, its HTTP, stalled clients, and its life beside lvsd."""

import itertools
import os
import re
import resource
import shutil
import signal
import socket
from contextlib import ExitStack
from pathlib import Path

import pytest

from labkit import topology
from labkit.director import Director
from labkit.waiting import wait_for

DEADLINE = 30
LISTENER = ("127.0.0.1", 9107)
METRICS = '[metrics]\nlisten = "127.0.0.1:9107"\npage = true\n'
SCRAPE = b"GET /metrics HTTP/1.0\r\nHost: any.example\r\nAccept: application/openmetrics-text\r\n\r\n"
SERVERS = 300  # their metrics are more than the worker leaves to the kernel
SERVICE = f'[virtual_service.web]\naddress = "192.0.2.1:80"\nforward = "nat"\nservers = {[f"127.0.0.2:{1 + n}" for n in range(SERVERS)]}\n'
CROWD = 1100  # more connections than the worker has places


@pytest.fixture
def node(make_cluster):
    return make_cluster(topology.dr(directors=1, servers=0, clients=0))["d1"]


def started(node, config=METRICS, **files) -> Director:
    director = Director(node, config).start(**files)
    wait_for(lambda: director.status() and scrape(node), DEADLINE, "the metrics are served")
    return director


def connect(node) -> socket.socket:
    return node.in_namespace(lambda: socket.create_connection(LISTENER, DEADLINE))


def ask(client: socket.socket, request: bytes) -> str:
    with client, client.makefile("rb") as stream:
        client.sendall(request)
        return stream.read().decode()


def scrape(node) -> str:
    response = ask(connect(node), SCRAPE)
    assert response.endswith("# EOF\n")
    return response


def test_only_a_confined_process_holds_a_connection(node):
    started(node)
    with connect(node):
        sockets = ["ss", "-Htnp", "state", "established", "sport", "9107"]
        [pid] = wait_for(lambda: re.findall(r"pid=(\d+)", node.run(sockets).stdout), DEADLINE, "the client is accepted")

    status = dict(re.findall(r"(\w+):\t(\S*)", Path(f"/proc/{pid}/status").read_text()))
    assert status["Uid"] != "0"
    assert int(status["CapPrm"], 16) == 0
    assert (status["Name"], status["NoNewPrivs"], status["Seccomp"]) == ("lvsd-metrics", "1", "2")


def test_each_request_gets_its_status(node):
    director = started(node)
    statuses = {
        b"GET /metrics HTTP/1.0\r\n\r\n": "200",
        b"GET /nothing HTTP/1.0\r\n\r\n": "404",
        b"POST /metrics HTTP/1.0\r\n\r\n": "405",
        b"nonsense\r\n\r\n": "400",
        b"GET /metrics HTTP/1.1\r\nX: ".ljust(8192, b"x"): "431",
    }
    for request, status in statuses.items():
        head, body = ask(connect(node), request).split("\r\n\r\n")
        assert head.split()[1] == status
        assert f"Content-Length: {len(body)}\r\n" in head

    assert ask(connect(node), b"HEAD /metrics HTTP/1.0\r\n\r\n").endswith("\r\n\r\n")
    assert "metrics-failed" not in director.log()


def stall(clients: ExitStack, sources: list[str], request: bytes) -> None:
    """Opens CROWD connections that send `request` and read nothing."""
    for source in itertools.islice(itertools.cycle(sources), CROWD):
        client = clients.enter_context(socket.socket())
        client.settimeout(DEADLINE)
        client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        client.bind((source, 0))
        client.connect(LISTENER)
        client.sendall(request)


@pytest.mark.parametrize("sent", [b"", SCRAPE[:-2], SCRAPE], ids=["idle", "slow-writer", "slow-reader"])
def test_stalled_clients_stop_no_scrape(node, sent):
    _, most_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    director = started(node, METRICS + SERVICE)
    wait_for(lambda: "\nlvsd_server_up{" in scrape(node), DEADLINE, "the metrics have the servers")

    many_hosts = [f"127.1.{n // 250}.{1 + n % 250}" for n in range(CROWD)]
    for sources in (["127.0.0.9"], many_hosts, [LISTENER[0]]):
        with ExitStack() as clients:
            node.in_namespace(lambda: stall(clients, sources, sent))
            assert scrape(node).count("\nlvsd_server_up{") == SERVERS
    assert "metrics-failed" not in director.log()


def test_a_reload_adds_a_name_to_the_running_worker(node):
    def request(host: str) -> bytes:
        return f"GET /trend.json HTTP/1.1\r\nHost: {host}:9107\r\n\r\n".encode()

    director = started(node, hosts=f"127.0.1.1 own.example {socket.gethostname()}\n")
    for host in ("127.0.0.1", "localhost", socket.gethostname(), "own.example"):
        assert "200 OK" in ask(connect(node), request(host))
    assert "add the name to `hosts` in [metrics]" in ask(connect(node), request("lb.example"))

    worker = director.children("lvsd-metrics")
    director.accept(METRICS + 'hosts = ["LB.example."]\n')
    assert "200 OK" in ask(connect(node), request("lb.example"))
    assert director.children("lvsd-metrics") == worker


def test_the_port_is_free_for_the_next_listener(node):
    director = started(node)
    director.accept(METRICS.replace("127.0.0.1", "0.0.0.0"))
    scrape(node)

    director.restart()
    wait_for(lambda: scrape(node), DEADLINE, "the metrics are back after a restart")
    director.kill()
    director.start()
    wait_for(lambda: scrape(node), DEADLINE, "the metrics are back after a crash")

    director.accept("")
    assert director.children("lvsd-metrics") == []
    with pytest.raises(ConnectionRefusedError):
        connect(node)


@pytest.mark.parametrize("fault", [signal.SIGKILL, signal.SIGSTOP], ids=["killed", "frozen"])
def test_a_scrape_waits_for_the_next_worker(node, fault):
    director = started(node)
    [worker] = director.children("lvsd-metrics")
    os.kill(worker, fault)
    scrape(node)
    assert not director.evidence("metrics")


@pytest.mark.full
def test_a_worker_that_stays_down_raises_an_alert(node, monkeypatch):
    built = Path(shutil.which("lvsd")).parent
    programs = node.directory / "bin"
    programs.mkdir()
    shutil.copy(built / "lvsd", programs)  # lvsd takes its workers from its own folder
    (programs / "lvsd-checker").symlink_to(built / "lvsd-checker")
    worker = programs / "lvsd-metrics"
    worker.symlink_to("/bin/false")
    monkeypatch.setenv("PATH", str(programs), prepend=":")

    director = Director(node, METRICS).start()
    wait_for(lambda: "the metrics process" in director.evidence("metrics"), DEADLINE, "the alert has begun")

    worker.unlink()
    worker.symlink_to(built / "lvsd-metrics")
    scrape(node)
    wait_for(lambda: not director.evidence("metrics"), DEADLINE, "the alert has ended")
