# SPDX-License-Identifier: GPL-2.0-or-later
"""Many small sites side by side, each with a pair of directors and with traffic, and one Prometheus for all of them."""

import http.client
import http.server
import json
import socket
import socketserver
import threading
from contextlib import closing, suppress

from labkit import topology
from labkit.director import make_members
from labkit.health import RULES
from labkit.waiting import wait_for

NETWORK = topology.one_armed(directors=2, servers=1, clients=0)
VIP, HOST = NETWORK.vip, NETWORK.named("s1").address()
PORTS = {"web-1": 8001, "web-2": 8002, "api-1": 8003, "db-1": 8004, "db-2": 8005, "mail-1": 8006}
SLOWLY = 'interval = "3s", timeout = "10s", rise = 1, fall = 2'


def servers(*names):
    return "servers = [" + ", ".join(f'{{ name = "{name}", address = "{HOST}:{PORTS[name]}" }}' for name in names) + "]"


CONFIG = f"""
global.workers = 1
metrics.listen = "127.0.0.1:9107"
virtual_router.main = {{ interface = "eth0", vrid = 51, addresses = ["{VIP}/24"], preferred = "d1" }}
[virtual_service.site]
address = "{VIP}:80"
check = {{ kind = "http", path = "/healthz", {SLOWLY} }}
routes = [{{ name = "web", {servers("web-1", "web-2")} }}, {{ name = "api", path = "/api/", {servers("api-1")} }}]
"""
EMPTY_INFO = b"$0\r\n\r\n"


def response(status):
    return f"HTTP/1.1 {status} X\r\nContent-Length: 0\r\nConnection: close\r\n\r\n".encode()


def spawn(function, *arguments):
    threading.Thread(target=function, args=arguments, daemon=True).start()


class Server:
    """`health` and `answer` are its responses to checks and to clients, as bytes or as a function; None: it hangs. It
    also answers PING, and INFO with ROLE, of Redis."""

    def __init__(self, node, port):
        self.health = self.answer = response(200)
        self.pong, self.role = b"+PONG\r\n", b"*3\r\n$6\r\nmaster\r\n:0\r\n*0\r\n"
        self.listener = node.in_namespace(lambda: socket.create_server(("", port)))
        spawn(self._accept)

    def stop(self):
        with suppress(OSError), self.listener:
            self.listener.shutdown(socket.SHUT_RDWR)

    def _accept(self):
        with suppress(OSError):
            while True:
                spawn(self._serve, self.listener.accept()[0])

    def _serve(self, connection):
        with suppress(OSError), connection:
            while (request := connection.recv(4096)).startswith((b"PING", b"INFO")):
                connection.sendall(self.pong if request.startswith(b"PING") else EMPTY_INFO + self.role)
            answer = self.health if b"/healthz" in request else self.answer
            if answer is None:
                connection.recv(1)
            elif request.startswith(b"GET"):
                connection.sendall(answer() if callable(answer) else answer)


class Site:
    def __init__(self, cluster):
        self.cluster, self.node = cluster, cluster["s1"]
        self.servers = {name: Server(self.node, port) for name, port in PORTS.items()}
        self.web = [self.servers["web-1"], self.servers["web-2"]]
        self.port, self.served, self.ended = 80, 0, threading.Event()

    def start(self):
        self.members = self.d1, self.d2 = make_members(self.cluster.with_role(topology.DIRECTOR), CONFIG)
        self.d1.wait_routers("master", 60)
        spawn(self.node.in_namespace, self._send)
        wait_for(lambda: self.served and not self.d1.alerts() and not self.d2.alerts(), 90, "the site is healthy", 1)

    def stop(self):
        self.ended.set()
        for server in self.servers.values():
            server.stop()

    def apply(self, config):
        self.d1.config.write_text(config)
        self.d1.lvsctl("apply", "--force")

    def _send(self):
        while not self.ended.wait(0.5):
            spawn(self._request)  # a thread inherits the namespace

    def _request(self):
        with suppress(OSError, http.client.HTTPException), closing(
            http.client.HTTPConnection(VIP, self.port, timeout=5)
        ) as client:
            client.request("GET", "/")
            self.served += client.getresponse().status == 200


def fetch(node, port, path):
    with closing(http.client.HTTPConnection("127.0.0.1", port, timeout=30)) as client:
        node.in_namespace(client.connect)
        client.request("GET", path)
        return client.getresponse().read()


class Prometheus:
    """It has the shipped rules and their scrape interval. A relay stands for the management network."""

    def __init__(self, node, sites: dict):
        class Relay(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                _, site, director = self.path.split("/")
                with suppress(OSError):
                    self.wfile.write(
                        b"HTTP/1.0 200 OK\r\nContent-Type: text/plain; version=0.0.4\r\n\r\n"
                        + fetch(sites[site].cluster[director], 9107, "/metrics")
                    )

        self.node = node
        self.relay = node.in_namespace(lambda: socketserver.ThreadingTCPServer(("127.0.0.1", 9107), Relay))
        self.relay.daemon_threads = True
        spawn(self.relay.serve_forever)
        targets = [
            {
                "targets": ["127.0.0.1:9107"],
                "labels": {"cluster": site, "instance": f"{site}-{name}", "__metrics_path__": f"/{site}/{name}"},
            }
            for site in sites
            for name in ("d1", "d2")
        ]
        (node.directory / "prometheus.yml").write_text(
            json.dumps(
                {
                    "rule_files": [str(RULES)],
                    "scrape_configs": [{"job_name": "lvsd", "scrape_interval": "15s", "static_configs": targets}],
                }
            )
        )
        node.start(
            "prometheus",
            [
                "prometheus",
                "--config.file=prometheus.yml",
                "--storage.tsdb.path=data",
                "--web.listen-address=127.0.0.1:9090",
            ],
        )
        wait_for(lambda: self._count_targets() == len(targets), 120, "Prometheus reads every director", 2)

    def query(self, expression):
        answer = json.loads(fetch(self.node, 9090, f"/api/v1/query?query={expression}"))
        return [each["metric"] for each in answer["data"]["result"]]

    def _count_targets(self):
        with suppress(OSError, ValueError):
            return len(self.query("up==1"))

    def stop(self):
        self.relay.shutdown()
        self.relay.server_close()
