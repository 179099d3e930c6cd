# SPDX-License-Identifier: GPL-2.0-or-later
"""Pools that routes and services share, and pools under overload. Everything runs on the loopback of one node."""

import resource
import signal
import socket
import threading
from collections import Counter
from contextlib import ExitStack
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from labkit.director import Director
from labkit.waiting import wait_for
from _scripted import NAT, PATIENCE, Http1

WEB = '[virtual_service.web]\naddress = "127.0.0.1:80"\nqueue_timeout = "10m"\n'
OTHER = '[virtual_service.other]\naddress = "127.0.0.1:81"\nqueue_timeout = "10m"\n'
CHECK = 'check = { kind = "http", path = "/health", port = 8001, interval = "100ms", timeout = "100ms", rise = 1, fall = 1 }'
ONE, TWO = '"127.0.0.1:8000"', '"127.0.0.2:8000"'


class Origin(BaseHTTPRequestHandler):
    """Server N has the address 127.0.0.N, and responds with N. It holds the path /hold until the test releases it."""

    def do_GET(self):
        site, number = self.server.site, self.connection.getsockname()[0][-1]
        if self.path == "/hold":
            site.held.append(number)
            site.release.wait()
        status = 500 if self.path == "/health" and site.is_sick else 200
        self.wfile.write(f"HTTP/1.0 {status} X\r\nContent-Length: 1\r\n\r\n{number}".encode())

    do_POST = do_GET


class PoolSite:
    def __init__(self, node, opened: ExitStack):
        self.node, self.opened, self.director = node, opened, None
        self.held, self.release, self.is_sick = [], threading.Event(), False
        for port in (8000, 8001):
            server = opened.enter_context(node.in_namespace(lambda: ThreadingHTTPServer(("", port), Origin)))
            server.site = self
            threading.Thread(target=server.serve_forever, args=(0.02,)).start()
            opened.callback(server.shutdown)
        opened.callback(self.release.set)

    def start(self, config: str, workers: int = 1, host: str = "127.0.0.1") -> None:
        self.director = Director(
            self.node, f'global.workers = {workers}\nmetrics.listen = "127.0.0.1:9650"\n{config}'
        ).start()
        wait_for(lambda: self.ask(host=host).result().status == 200, 60, "the service answers")

    def limit_files(self, monkeypatch, count: int) -> None:
        start = self.node.start
        limit = ["prlimit", f"--nofile={count}:{count}", "setpriv", "--bounding-set", "-sys_resource"]
        monkeypatch.setattr(self.node, "start", lambda name, command: start(name, [*limit, *command]))

    def imported(self, text: str) -> str:
        file = self.node.directory / "haproxy.cfg"
        file.write_text("defaults\n mode http\n timeout connect 10m\n timeout client 10m\n timeout server 10m\n" + text)
        return self.node.run(["lvsctl", "import", file]).stdout

    def ask(self, path="/", port=80, host="127.0.0.1", source=None, **request) -> Http1:
        client = Http1(
            self.node.in_namespace(lambda: socket.create_connection((host, port), PATIENCE, source and (source, 0)))
        )
        self.opened.callback(client.close)
        return client.request(path=path, **request)

    def wait_queues(self, **wanted) -> None:
        def sums():
            queues = [queue for service in self.director.status()["services"] for queue in service["queues"]]
            return {name: sum(queue[name] for queue in queues) for name in wanted}

        wait_for(lambda: sums() == wanted, PATIENCE, f"the queues have {wanted}")

    def set_health(self, is_up: bool) -> None:
        self.is_sick = not is_up
        wait_for(
            lambda: ("down" not in self.director.servers("web").values()) == is_up, PATIENCE, "the verdict has come"
        )


def servers_of(clients) -> Counter:
    return Counter(client.result().body.decode() for client in clients)


@pytest.fixture
def site(make_cluster):
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with ExitStack() as opened:
        yield PoolSite(make_cluster(NAT)["d1"], opened)


def test_an_imported_backend_has_one_limit_and_one_server_for_a_client(site):
    site.start(
        site.imported(
            """
frontend outside
 bind 127.0.0.1:80
 use_backend sticky if { path_beg /login }
 use_backend sticky if { hdr(x-cart) -m found }
 default_backend limited
frontend inside
 bind 127.0.0.1:81
 use_backend sticky if { path_beg /login }
 default_backend limited
backend sticky
 stick-table type ip size 10k expire 30m
 stick on src
 server a 127.0.0.1:8000
 server b 127.0.0.2:8000
backend limited
 server c 127.0.0.3:8000 maxconn 4
"""
        ),
        workers=2,
    )
    requests = [{"path": "/login"}, {"fields": {"x-cart": 1}}, {"path": "/login", "port": 81}]
    used = {"".join(servers_of(site.ask(source=f"127.0.1.{i}", **each) for each in requests)) for i in range(1, 11)}
    assert used == {"1", "2"}
    clients = [site.ask("/hold", 80 + i % 2) for i in range(16)]
    site.wait_queues(waiting=12)
    assert len(site.held) <= 4
    site.release.set()
    assert servers_of(clients) == {"3": 16}


def test_a_burst_of_patient_clients_loses_no_request(site):
    site.start(
        site.imported("listen web\n bind 127.0.0.1:80\n timeout queue 10m\n server a 127.0.0.1:8000 maxconn 4\n")
    )
    burst = [site.ask("/hold") for _ in range(3000)]
    site.wait_queues(waiting=2996, rejected=0)
    site.release.set()
    assert servers_of(burst) == {"1": 3000}


def test_a_full_queue_is_shown_and_costs_another_service_nothing(site, monkeypatch):
    site.limit_files(monkeypatch, 6000)
    site.start(
        f"{WEB}upper_threshold = 2\nroutes = [{{ name = 'slow', servers = [{ONE}] }}]\n"
        f"{OTHER}upper_threshold = 2\nforward = 'proxy'\nservers = [{TWO}]"
    )
    flood = [site.ask("/hold") for _ in range(2100)]
    site.wait_queues(waiting=2048, rejected=50)
    assert ["slow", "2048"] in [line.split()[:2] for line in site.director.screen("web").splitlines()]
    assert (
        'lvsd_pool_queue_length{service="web",pool="slow"} 2048'
        in site.node.run(["curl", "-s", "127.0.0.1:9650/metrics"]).stdout
    )
    clients = [site.ask("/hold", 81) for _ in range(20)]
    for client in clients:
        client.link.shutdown(socket.SHUT_WR)
    site.wait_queues(waiting=2066, rejected=50)
    wait_for(
        lambda: "service web loses requests" in str(site.director.status()["daemon"]), PATIENCE, "the alert is raised"
    )
    for client in flood:
        client.close()
    site.release.set()
    assert servers_of(clients) == {"2": 20}


def test_waiting_requests_avoid_a_failed_server_and_end_with_their_clients(site):
    site.start(f"{WEB}upper_threshold = 1\nroutes = [{{ servers = [{{ address = {ONE}, {CHECK} }}, {TWO}] }}]")
    clients = [site.ask("/hold") for _ in range(20)]
    site.wait_queues(waiting=18)
    site.set_health(False)
    site.ask("/hold").close()
    site.ask("/hold", method="POST", fields={"content-length": 9}).close()
    site.wait_queues(waiting=18, abandoned=2)
    site.release.set()
    assert servers_of(clients) == {"1": 1, "2": 19}
    assert len(site.held) == 20


def test_waiting_requests_follow_a_renamed_pool_and_a_half_close_gets_a_status(site):
    site.start(f"{WEB}upper_threshold = 1\nroutes = [{{ name = 'blue', servers = [{ONE}] }}]")
    clients = [site.ask("/hold") for _ in range(5)]
    site.wait_queues(waiting=4)
    half_closed = site.ask("/hold")
    half_closed.link.shutdown(socket.SHUT_WR)
    assert half_closed.result().status == 503
    site.director.accept(site.director.config.read_text().replace("blue", "green").replace(ONE, TWO))
    wait_for(lambda: "2" in site.held, PATIENCE, "the new server has a request")
    site.release.set()
    assert servers_of(clients) == {"1": 1, "2": 4}


def test_waiting_requests_move_to_the_queues_of_a_split_pool(site):
    site.start(
        f"[server_group.app]\nservers = [{ONE}]\n{WEB}upper_threshold = 1\n"
        "routes = [{ path = '/hold', group = 'app' }, { group = 'app' }]"
    )
    slow = [site.ask("/hold") for _ in range(3)]
    site.wait_queues(waiting=2)
    quick = site.ask()
    site.wait_queues(waiting=3)
    text = site.director.config.read_text()
    site.director.accept(
        text.replace("group = 'app'", f"servers = [{ONE}]", 1).replace("group = 'app'", f"servers = [{TWO}]")
    )
    assert servers_of([quick]) == {"2": 1}
    site.wait_queues(waiting=2)
    site.release.set()
    assert servers_of(slow) == {"1": 3}


def test_a_small_weight_gets_its_share_while_another_pool_flaps(site):
    site.start(
        f"{WEB}routes = [{{ servers = [{{ address = {ONE}, weight = 98 }}, {{ address = {TWO}, weight = 2 }}] }},"
        f"{{ path = '/other', servers = ['127.0.0.3:8000'], {CHECK} }}]"
    )
    served = Counter()
    for turn in range(5):
        site.set_health(turn % 2 == 1)
        served += servers_of(site.ask() for _ in range(10))
    assert served == {"1": 49, "2": 1}


def test_the_failover_scheduler_holds_where_the_proxy_stands_in_for_full_nat(site):
    site.node.run(["ip", "address", "add", "2001:db8::10/128", "dev", "lo", "nodad"])
    site.start(
        '[virtual_service.web]\naddress = "[2001:db8::10]:80"\nforward = "fullnat"\nscheduler = "fo"\n'
        f"servers = [{ONE}, {{ address = {TWO}, weight = 2 }}]",
        host="2001:db8::10",
    )
    assert servers_of(site.ask(host="2001:db8::10") for _ in range(10)) == {"2": 10}


def test_idle_clients_of_one_service_lock_nobody_out_and_raise_an_alert(site, monkeypatch):
    site.limit_files(monkeypatch, 600)
    site.start(f"{WEB}idle_timeout = '10m'\nroutes = [{{ respond = 200 }}]\n{OTHER}routes = [{{ servers = [{ONE}] }}]")
    idle = [site.ask() for _ in range(200)]
    wait_for(lambda: "service web holds many" in str(site.director.status()["daemon"]), PATIENCE, "the alert is raised")
    assert servers_of([site.ask(port=81)]) == {"1": 1}
    assert "service other" not in str(site.director.status()["daemon"])
    assert {client.result().status for client in idle} == {200}


def test_persistent_clients_outlive_a_new_route_of_their_group(site):
    site.start(
        f"[server_group.app]\nservers = [{ONE}, {TWO}]\n{WEB}scheduler = 'rr'\npersistence = '1h'\n"
        "routes = [{ name = 'all', group = 'app' }]"
    )
    clients = [f"127.0.1.{n}" for n in range(1, 9)]
    before = {client: site.ask(source=client).result().body for client in clients}
    text = site.director.config.read_text()
    site.director.reload(
        text.replace(
            "routes = [", "routes = [{ path = '/a', group = 'app', scheduler = 'lc' }, { path = '/b', respond = 204 },"
        )
    )
    wait_for(lambda: site.ask("/b").result().status == 204, PATIENCE, "the worker has the new routes")
    assert {client: site.ask(source=client).result().body for client in sorted(clients, key=before.get)} == before

    site.director.config.write_text(text.replace("app", "renamed"))
    plan = site.node.run(["lvsctl", "--socket", site.director.socket, "plan"], check=False).stdout
    assert "persistent clients of all" in plan, plan


def test_a_route_with_the_name_of_a_group_has_its_own_persistent_clients(site):
    site.start(
        f"[server_group.app]\nservers = [{ONE}, {TWO}]\n{WEB}scheduler = 'rr'\npersistence = '1h'\n"
        "routes = [{ name = 'app', path = '/a', servers = ['127.0.0.3:8000'] }, { group = 'app' }]"
    )
    assert sorted(servers_of(site.ask(path) for path in ["/", "/a"] * 4).values()) == [4, 4]


def test_many_routes_are_shown_while_lvsd_waits_for_a_notify_program_to_stop(site):
    routes = "".join(f"{{ host = 'h{n}', respond = 200 }}," for n in range(100))
    site.start(f"{WEB}notify = ['/bin/sh', '-c', 'sleep 60']\nroutes = [{routes} {{ servers = [{ONE}] }}]")
    site.director.process.send(signal.SIGTERM)
    wait_for(lambda: "stop: stopping" in site.director.log(), PATIENCE, "lvsd stops")
    assert [len(service["routes"]) for service in site.director.status()["services"]] == [101]


@pytest.mark.parametrize("event", ["nothing", "failure", "drain"])
def test_requests_that_wait_across_a_restart_get_only_servers_in_use(site, event):
    check = ", " + CHECK if event == "failure" else ""
    site.start(f"{WEB}upper_threshold = 1\nroutes = [{{ servers = [{{ address = {ONE}{check} }}] }}]")
    clients = [site.ask("/hold") for _ in range(5)]
    site.wait_queues(waiting=4)
    site.director.restart()
    clients.append(site.ask())
    site.wait_queues(waiting=1)
    if event == "failure":
        site.set_health(False)
    if event == "drain":
        site.node.run(["lvsctl", "--socket", site.director.socket, "drain", "--force", "127.0.0.1:8000"])
    if event != "nothing":
        wait_for(
            lambda: site.director.log().count("no server is up") == 4, PATIENCE, "the old worker refuses its queue"
        )
    site.release.set()
    assert Counter(client.result().status for client in clients[:5]) == (
        {200: 5} if event == "nothing" else {200: 1, 503: 4}
    )
    site.wait_queues(waiting=0 if event == "nothing" else 1)  # the new worker waits for a server
