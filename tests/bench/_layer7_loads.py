# SPDX-License-Identifier: GPL-2.0-or-later
"""The workloads in which `tests/lab bench layer7` compares lvsd-proxy with all its peers.

This file is a program, because OpenSSL reads _layer7_openssl.cnf only at the start. Its argument is the JSON of the arguments of measure().
"""

import base64
import collections
import datetime
import fcntl
import http.client
import json
import os
import random
import re
import resource
import select
import socket
import socketserver
import statistics
import struct
import sys
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass

from bench._layer7_peers import FAR, HOST, KINDS, PORTS, SERVER, nginx_config
from labkit.bench.performance import PROXIES, VISIT, worst_pair
from labkit.cluster import Cluster
from labkit.priority import on_processor
from labkit.say import LabError, say
from labkit.topology import CLIENT, DIRECTOR, Node, Topology
from labkit.waiting import leaps_of_at_most, wait_for

SCALE = int(os.environ.get("LVSD_BENCH_SCALE", "1"))
PAGE = (32, 8, 64, 16, 1, 1, 2, 2, 4, 4)  # the KB of the responses in a visit
FILES = {f"{size}k": size << 10 for size in (*PAGE, 256)} | {"4m": 4 << 20, "10m": 10 << 20}
ONE_WAY = 0.015  # seconds, for a client that is far away
TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x1, 0x1000

# With Host these are 15 fields. The cookies have 1.5 KB.
BROWSER = {
    "user-agent": "Mozilla/5.0 (Windows NT 10.0; Win64; x64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140.0.0.0 Safari/537.36",
    "accept": "text/html,application/xhtml+xml,application/xml;q=0.9,image/avif,image/webp,image/apng,*/*;q=0.8",
    "accept-encoding": "gzip, deflate, br, zstd",
    "accept-language": "en-US,en;q=0.9,fr;q=0.8",
    "priority": "u=0, i",
    "referer": f"https://{HOST}/articles/search?q=load+balancer",
    "upgrade-insecure-requests": "1",
    "sec-ch-ua": '"Chromium";v="140", "Not=A?Brand";v="24"',
    "sec-ch-ua-mobile": "?0",
    "sec-ch-ua-platform": '"Windows"',
    "sec-fetch-dest": "document",
    "sec-fetch-mode": "navigate",
    "sec-fetch-site": "same-origin",
    "cookie": "; ".join(
        f"cookie{n:x}={base64.urlsafe_b64encode(random.Random(n).randbytes(69)).decode()}" for n in range(15)
    ),
}
GRPC = {"content-type": "application/grpc", "te": "trailers"}


def scaled(count: int, least: int = 1) -> int:
    return max(least, count // SCALE)


def write_certificate(folder, host: str) -> None:
    """With a new key. The program openssl would need a minute for 2,000."""
    from cryptography import x509
    from cryptography.hazmat.primitives import hashes, serialization
    from cryptography.hazmat.primitives.asymmetric import ec

    key, now, pem = ec.generate_private_key(ec.SECP256R1()), datetime.datetime.now(), serialization.Encoding.PEM
    name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, host)])
    made = (
        x509.CertificateBuilder(
            name,
            name,
            key.public_key(),
            x509.random_serial_number(),
            now - datetime.timedelta(1),
            now + datetime.timedelta(90),
        )
        .add_extension(x509.SubjectAlternativeName([x509.DNSName(host)]), False)
        .sign(key, hashes.SHA256())
    )
    new = folder.parent / "certificate.new"
    new.write_bytes(
        made.public_bytes(pem) + key.private_bytes(pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    )
    new.replace(folder / f"{host}.pem")


class Sink(socketserver.StreamRequestHandler):
    """Answers only after the whole upload; nginx would answer at once."""

    def handle(self):
        room = memoryview(bytearray(1 << 20))
        while self.rfile.readline():
            left = int(http.client.parse_headers(self.rfile)["content-length"])
            while left and (size := self.rfile.readinto(room[:left])):
                left -= size
            self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")


def start_servers(node, stack: ExitStack, is_counted: bool) -> None:
    folder, pem = node.directory, node.directory.parent / f"certificates/{HOST}.pem"
    (folder / "grpc").mkdir()
    for name, size in FILES.items():
        (folder / name).write_bytes(os.urandom(size if name == "1k" or not is_counted else 0))
    (folder / "nginx.conf").write_text(
        nginx_config(
            folder,
            f"""open_file_cache max=10;
        ssl_protocols TLSv1.3; ssl_certificate {pem}; ssl_certificate_key {pem};
        server {{ listen 80 backlog=4096; listen 443 ssl; root {folder}; add_header Cache-Control "private, max-age=60"; add_header Vary Accept-Encoding; }}""",
        )
    )
    node.start("nginx", ["nginx", "-e", "stderr", "-c", folder / "nginx.conf"])
    if not is_counted:
        (folder / "grpc/call.grpc").write_bytes(struct.pack(">BI100x", 0, 100))
        (folder / "types").write_text("application/grpc grpc\n")
        node.start(
            "nghttpd",
            ["nghttpd", "--no-tls", "--htdocs=.", "--mime-types-file=types", "--trailer=grpc-status: 0", PORTS["grpc"]],
        )
        sink = node.in_namespace(lambda: socketserver.ThreadingTCPServer((SERVER, PORTS["sink"]), Sink))
        sink.daemon_threads, sink.handle_error = True, lambda *_: None  # a proxy that is stopped resets its connections
        threading.Thread(target=sink.serve_forever, daemon=True).start()
        stack.callback(sink.shutdown)
    for port in [80] if is_counted else PORTS.values():
        wait_for(
            lambda: node.in_namespace(lambda: socket.create_connection((SERVER, port))), 120, f"port {port} listens"
        ).close()


@contextmanager
def all_proxies(prefixes: dict, is_counted: bool):
    """Yields the proxies by their column. No bridge lies between them and their clients: it would count as their work."""
    names = {column: column.replace("/", "-") for column in PROXIES if column.partition("/")[2] in prefixes}
    nodes = (
        Node("clients", CLIENT, (), loopback=(f"{SERVER}/32",)),
        *(Node(name, DIRECTOR, (), loopback=(f"{FAR}/32",)) for name in names.values()),
    )
    with Cluster(Topology((), nodes)) as cluster, ExitStack() as stack:
        clients, proxies = cluster["clients"], {}
        for number, (column, name) in enumerate(names.items()):
            node, near, address = cluster[name], f"10.81.{number}.1", f"10.81.{number}.2"
            clients.run(
                [
                    "sh",
                    "-ec",
                    f"ip link add to{number} up type veth peer name eth0 netns {node.namespace}; ip addr add {near}/24 dev to{number}",
                ]
            )
            node.run(
                [
                    "sh",
                    "-ec",
                    f"ip addr add {address}/24 dev eth0; ip link set eth0 up; ip route add default via {near}",
                ]
            )
            kind, _, release = column.partition("/")
            proxies[column] = KINDS[kind](node, clients, address, prefixes[release])
        (cluster.directory / "certificates").mkdir()
        write_certificate(cluster.directory / "certificates", HOST)
        start_servers(clients, stack, is_counted)
        yield proxies


def h2load(
    proxy, url: str, count: int, *options: str, fields=BROWSER, address: str = "", may_fail: bool = False
) -> str:
    """`url` has no host. It may have several paths, which each client asks for in turn."""
    scheme, _, paths = url.partition(":")
    shown = proxy.clients.run(
        [
            "h2load",
            f"-n{count}",
            "--connection-inactivity-timeout=60",
            "--tls13-ciphers=TLS_AES_128_GCM_SHA256",
            f"--connect-to={address or proxy.address}:{443 if scheme == 'https' else 80}",
            "--groups=X25519",
            *options,
            *(f"-H{name}: {value}" for name, value in fields.items()),
            *(f"{scheme}://{HOST}{path}" for path in paths.split()),
        ],
        cwd=proxy.clients.directory,
        timeout=600,
    ).stdout
    if not may_fail and not (f" {count} succeeded" in shown and f" {count} 2xx" in shown):
        raise LabError(f"requests through {proxy.node.name} have failed:\n{shown}\n{proxy.process.output()[-2000:]}")
    return shown


def cost(url: str, count: int, *options: str, clients: int = 1, streams: int = 1, unit: float = 1e3, fields=BROWSER):
    """The processor time of a request, in `unit` nanoseconds. The difference of two runs leaves the handshakes out."""

    def of(proxy) -> tuple[float]:
        def spent(requests: int) -> int:
            before = proxy.nanoseconds()
            h2load(proxy, url, requests, f"-c{clients}", f"-m{streams}", *options, fields=fields)
            return proxy.nanoseconds() - before

        few, more = clients * streams, scaled(count, 2 * clients * streams)
        spent(few)  # opens the connections to the server
        return ((spent(few + more) - spent(few)) / more / unit,)

    return of


def connection(sizes: tuple[int, ...], *options: str):
    """The microseconds of a connection: a full handshake of TLS 1.3, a response of each size, and the close."""

    def of(proxy) -> tuple[float]:
        before, clients = proxy.nanoseconds(), 25
        h2load(
            proxy, "https:" + " ".join(f"/{size}k" for size in sizes), clients * len(sizes), f"-c{clients}", *options
        )
        wait_for(proxy.is_idle, 60, f"{proxy.node.name} has closed the connections")
        return ((proxy.nanoseconds() - before) / clients / 1e3,)

    return of


def busiest_worker(proxy) -> tuple[float, float]:
    """The microseconds that a request costs the busiest thread, and its percentage of the two busiest. That thread limits the rate."""
    before, requests = proxy.nanoseconds_by_thread(), scaled(4000, 64)
    h2load(proxy, "https:/1k", requests, "-c64", "--h1")
    spent = [total - before.get(task, 0) for task, total in proxy.nanoseconds_by_thread().items()]
    return max(spent) / requests / 1e3, 100 * max(spent) / sum(sorted(spent)[-2:])


def grpc_connections(proxy) -> tuple[int]:
    before = proxy.connections_opened()
    h2load(proxy, "https:/grpc/call.grpc", 1000, "-m100", "-dgrpc/call.grpc", fields=GRPC)
    return (proxy.connections_opened() - before,)


@contextmanager
def distance(proxy):
    """Joins the clients to the proxy's address FAR by two tun devices, and delays each packet. Not every kernel has netem."""

    def device(node, here: str, there: str) -> int:
        number = node.in_namespace(lambda: os.open("/dev/net/tun", os.O_RDWR))
        stack.callback(os.close, number)
        fcntl.ioctl(number, TUNSETIFF, struct.pack("16sH22x", b"far", IFF_TUN | IFF_NO_PI))
        node.run(
            ["sh", "-ec", f"ip link set far mtu 9000 txqueuelen 10000 up; ip addr add {here} peer {there} dev far"]
        )
        return number

    def carry(source: int, target: int) -> None:
        under_way = collections.deque()
        while not is_over.is_set():
            if select.select([source], [], [], max(0, under_way[0][0] - time.monotonic()) if under_way else 0.05)[0]:
                under_way.append((time.monotonic() + ONE_WAY, os.read(source, 9000)))
            while under_way and under_way[0][0] <= time.monotonic():
                os.write(target, under_way.popleft()[1])

    with ExitStack() as stack:
        is_over, ends = threading.Event(), (
            device(proxy.clients, "10.82.0.1", FAR),
            device(proxy.node, FAR, "10.82.0.1"),
        )
        pool = stack.enter_context(ThreadPoolExecutor())
        stack.callback(is_over.set)
        for pair in (ends, ends[::-1]):
            pool.submit(carry, *pair)
        yield


def far_upload(proxy) -> tuple[float]:
    with distance(proxy):
        number, unit = re.search(
            r"finished in ([\d.]+)(m?s)", h2load(proxy, "https:/sink/", 1, "-d10m", address=FAR)
        ).groups()
    return (float(number) * (1000 if unit == "s" else 1),)


def idle_memory(proxy) -> tuple[float]:
    """Each connection has had one request of a browser."""
    import h2.connection
    import h2.events

    def open_one() -> None:
        link, state, events = stack.enter_context(proxy.connect("h2")), h2.connection.H2Connection(), []
        state.initiate_connection()
        state.send_headers(
            1,
            [(":method", "GET"), (":scheme", "https"), (":authority", HOST), (":path", "/1k"), *BROWSER.items()],
            end_stream=True,
        )
        link.sendall(state.data_to_send())
        while not any(isinstance(event, h2.events.StreamEnded) for event in events):
            data = link.recv(65536)
            assert data, f"{proxy.node.name} has closed the connection"
            events = state.receive_data(data)
            link.sendall(state.data_to_send())

    def after(count: int) -> int:
        for _ in range(count):
            open_one()
        return proxy.kilobytes()

    with ExitStack() as stack:
        before, count = after(50), scaled(500, 50)
        return ((after(count) - before) / count,)


def longest_wait(proxy, is_over: threading.Event, has_begun: threading.Event) -> float:
    """Asks every 5 ms on an open connection. If a reload closes it, the request goes on with a new one, as in a browser."""

    def ask() -> None:
        client.sock = client.sock or proxy.connect()
        client.request("GET", "/1k")
        response = client.getresponse()
        assert (response.status, len(response.read())) == (200, FILES["1k"])

    longest = 0.0
    with closing(http.client.HTTPConnection(HOST)) as client:
        ask()
        has_begun.set()
        while not is_over.wait(0.005):
            start = time.monotonic()
            try:
                ask()
            except OSError:
                client.close()
                ask()
            longest = max(longest, time.monotonic() - start)
    return longest


def start_and_renewal(proxy) -> tuple[float, float]:
    hosts = [f"host{number}.example.org" for number in range(scaled(2000) - 1)]
    for host in hosts:
        if not (proxy.certificates / f"{host}.pem").exists():
            write_certificate(proxy.certificates, host)
    proxy.start("certificates")
    start, is_over, has_begun = proxy.nanoseconds(), threading.Event(), threading.Event()
    with ThreadPoolExecutor() as pool:
        waited = pool.submit(longest_wait, proxy, is_over, has_begun)
        try:
            wait_for(lambda: has_begun.is_set() or waited.done(), 120, "the client asks")
            write_certificate(proxy.certificates, hosts[0])
            proxy.process.send(proxy.reload_signal)
            wait_for(lambda: proxy.serves_certificate(hosts[0]), 600, f"{proxy.node.name} has the new certificate", 0.2)
        finally:
            is_over.set()
    proxy.stop()  # lvsd would read the renewals of the others
    return waited.result() * 1e3, start / 1e6


def bursts(proxy) -> tuple[int, int]:
    """8 clients with 100 streams each. A proxy that closes idle server connections too early runs out of ports."""
    before, count, failed = proxy.connections_opened(), scaled(8000, 1600), 0
    for _ in range(scaled(8, 2)):
        shown = h2load(proxy, "https:/1k", count, "-c8", "-m100", fields={}, may_fail=True)
        failed += count - int(re.search(r"(\d+) 2xx", shown)[1])
    return failed, proxy.connections_opened() - before


@dataclass(frozen=True)
class Load:
    rows: dict  # the unit and the target for each name; measure() returns a number for each
    measure: Callable
    profile: str = "requests"  # empty if measure() starts the proxy
    rounds: int = 5
    is_fresh: bool = False  # the proxies start again for it
    is_counted: bool = False


def counted(name: str, *arguments, profile: str = "requests", **more) -> Load:
    return Load({name: ("instructions", "-")}, cost(*arguments, unit=1, **more), profile, rounds=1, is_counted=True)


def timed(name: str, *arguments, **more) -> Load:
    return Load({name: ("CPU us", "-")}, cost(*arguments, **more), rounds=11)


LOADS = [
    Load({VISIT: ("CPU us", "0.98")}, connection(PAGE, "-m6"), "visit", rounds=41),
    Load({"whole: a TLS connection with one request": ("CPU us", "1.0")}, connection((1,), "--h1"), rounds=21),
    counted("browser: HTTP/1.1", "http:/1k", 1000, "--h1", clients=8),
    counted("small: HTTP/1.1", "http:/1k", 1000, "--h1", clients=8, fields={}),
    counted("browser: HTTP/1.1 through rules", "http:/api/1k", 1000, "--h1", clients=8, profile="rules"),
    counted("small: TLS passed through", "https:/1k", 1000, "--h1", clients=8, fields={}, profile="passed"),
    timed("browser: HTTP/1.1, timed", "http:/1k", 1000, "--h1", clients=8),
    timed("browser: HTTP/1.1 with TLS", "https:/1k", 1000, "--h1", clients=8),
    timed("browser: HTTP/2, 1 stream", "https:/1k", 1000, clients=8),
    timed("browser: HTTP/2, 100 streams", "https:/1k", 1000, streams=100),
    timed("small: HTTP/1.1 with TLS", "https:/1k", 1000, "--h1", clients=8, fields={}),
    timed("small: HTTP/2", "https:/1k", 1000, clients=8, fields={}),
    Load({"workers: one": ("CPU us", "1.0")}, busiest_worker, "one"),
    Load(
        {"workers: two, the busier one": ("CPU us", "1.0"), "workers: two, the share of the busier one": ("%", "53 %")},
        busiest_worker,
        "two",
        rounds=9,
    ),
    Load(
        {"gRPC: 100 calls at once": ("CPU us", "0.9")},
        cost("https:/grpc/call.grpc", 3000, "-dgrpc/call.grpc", streams=100, fields=GRPC),
    ),
    Load({"gRPC: server connections": ("connections", "2 connections")}, grpc_connections, rounds=1, is_fresh=True),
    Load({"bulk: 10 MB down, no TLS": ("CPU us", "1.0")}, cost("http:/10m", 16, "--h1", clients=4), "bulk"),
    Load({"bulk: 10 MB up, no TLS": ("CPU us", "1.0")}, cost("http:/sink/", 16, "--h1", "-d10m", clients=4), "bulk"),
    Load(
        {"bulk: HTTP/2, 100 streams of 256 KB": ("CPU us", "1.0")},
        cost("https:/256k", 300, streams=100),
        "bulk",
        rounds=11,
    ),
    Load({"bulk: HTTP/2, one stream of 4 MB": ("CPU us", "1.1")}, cost("https:/4m", 12), "bulk", rounds=11),
    Load({"far: HTTP/2 upload of 10 MB over 30 ms": ("ms", "1.1")}, far_upload, "far", rounds=3),
    Load({"memory: an idle HTTP/2 connection": ("KB", "-")}, idle_memory, rounds=1, is_fresh=True),
    Load(
        {"certificates: longest wait in a renewal": ("ms", "1.0"), "certificates: start": ("CPU ms", "1.5")},
        start_and_renewal,
        "",
        rounds=3,
    ),
    Load(
        {
            "burst: failed requests": ("requests", "0 requests"),
            "burst: server connections": ("connections", "as HAProxy"),
        },
        bursts,
        rounds=1,
        is_fresh=True,
    ),
]


def chosen(only: str, is_counted: bool) -> list[Load]:
    return [
        load for load in LOADS if load.is_counted == is_counted and any(re.search(only, name) for name in load.rows)
    ]


def row(name: str, unit: str, values: dict, target: str) -> dict:
    if min(values.values()) < 0:
        raise LabError(f"{name}: a cost is negative, so the machine was too unsteady: {values}")
    ours, best = worst_pair(values)
    cells = {column: round(value, 1 if value < 100 else None) for column, value in values.items()}
    return {
        "workload": name,
        "unit": unit,
        **{column: cells.get(column, "-") for column in PROXIES},
        "ratio": round(ours / best, 3) if best > 0 else "-",
        "at most": target,
    }


def rows_of(load: Load, proxies: dict) -> list[dict]:
    """The proxies take turns, so that a change in the load of the machine meets all alike. A cell is the median of the rounds."""
    results = {column: [] for column in proxies}
    for proxy in proxies.values():
        if not load.profile:
            proxy.stop()
        elif load.is_fresh or proxy.profile != load.profile:
            proxy.start(load.profile)
    for _ in range(scaled(load.rounds)):
        for column, proxy in proxies.items():
            results[column].append(load.measure(proxy))
    return [
        row(
            name,
            unit,
            {column: statistics.median(each[index] for each in rounds) for column, rounds in results.items()},
            target,
        )
        for index, (name, (unit, target)) in enumerate(load.rows.items())
    ]


def measure(prefixes: dict, only: str, is_counted: bool) -> list[dict]:
    """All programs share one processor and do not preempt each other. That keeps the figures steady on a busy machine."""
    rows, loads = [], chosen(only, is_counted)
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with ExitStack() as stack:
        if is_counted:
            stack.enter_context(leaps_of_at_most(0.01))
        stack.enter_context(on_processor(-1))
        os.sched_setscheduler(0, os.SCHED_BATCH, os.sched_param(0))
        proxies = stack.enter_context(all_proxies(prefixes, is_counted))
        for number, load in enumerate(loads, 1):
            for each in rows_of(load, proxies):
                rows.append(each)
                cells = ", ".join(f"{column} {each[column]}" for column in PROXIES)
                say(f"  {number}/{len(loads)} {each['workload']}: ratio {each['ratio']} ({each['unit']}: {cells})")
    return rows


if __name__ == "__main__":
    print(json.dumps(measure(*json.loads(sys.argv[1]))))
