# SPDX-License-Identifier: GPL-2.0-or-later
"""The proxies of the benchmark `layer7`. Each has a namespace of its own, with one veth pair to the namespace of
the clients and servers.

A proxy runs with one of these profiles, tuned as its users would tune it. All but `two` have one worker.

    requests      small requests; connections to the servers stay open
    visit         the same with an access log in a file; nginx buffers the log, and has room for a whole response
    passed        TLS passes through to the server that the client's SNI names
    rules         as requests, and /api/ has a list of clients, a rate limit, a prefix that is stripped, and two computed headers
    bulk          large bodies: HAProxy splices, nginx uses no temporary files, and both have buffers of 64 KB
    far           uploads over a distance: HAProxy has a large window, and nginx buffers the request
    certificates  a certificate and a route for each of many hosts
    one, two      as requests, with so many workers that may use every processor
"""

import os
import re
import shutil
import signal
import socket
import ssl
import time
from pathlib import Path

from labkit.say import LabError
from labkit.waiting import wait_for

HOST = "www.example.org"
SERVER = "10.80.0.1"
PORTS = {"files": 80, "sink": 81, "grpc": 82}  # the first server is the default; the others have the path /NAME/
FAR = "10.82.0.2"  # every proxy has this second address
ALLOWED = ("10.0.0.0/8", "192.168.0.0/16", "2001:db8::/32")
RELEASES = {"12": "bookworm", "13": "trixie"}


def tls_context(protocol: str) -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.set_alpn_protocols([protocol])
    return context


CONTEXTS = {protocol: tls_context(protocol) for protocol in ("http/1.1", "h2")}


def nginx_config(folder: Path, text: str, workers: int = 1) -> str:
    paths = " ".join(
        f"{kind}_temp_path {folder}/{kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")
    )
    return f"""daemon off; user root; worker_processes {workers}; worker_rlimit_nofile 10000; pid {folder}/nginx.pid; error_log stderr;
events {{ worker_connections 8000; }}
http {{
    {paths}
    access_log off; sendfile on; tcp_nopush on; keepalive_requests 1000000; keepalive_timeout 10m;
    {text}
}}
"""


class Proxy:
    """`prefix` is the command line that runs a program in the proxy's release of Debian."""

    reload_signal = signal.SIGHUP

    def __init__(self, node, clients, address: str, prefix: list[str]):
        self.node, self.clients, self.address, self.prefix = node, clients, address, prefix
        self.folder, self.file = node.directory, node.directory / "config"
        self.certificates = node.directory.parent / "certificates"  # has HOST.pem for each host
        self.process, self.profile, self.pids = None, None, []

    def start(self, profile: str) -> None:
        self.stop()
        hosts = sorted(path.stem for path in self.certificates.glob("*.pem")) if profile == "certificates" else [HOST]
        self.file.write_text(self.config(profile, hosts))
        unpinned = ["taskset", "-c", f"0-{os.cpu_count() - 1}"] if profile in ("one", "two") else []
        self.process, self.profile = self.node.start("proxy", [*unpinned, *self.prefix, *self.command()]), profile
        wait_for(
            lambda: not self.process.alive() or self.serves_certificate(hosts[-1]),
            600,
            f"{self.node.name} answers",
            0.05,
        )
        if not self.process.alive():
            raise LabError(f"{self.node.name} has ended:\n{self.process.output()[-2000:]}")
        self.pids = self.node.pids()
        for pid in self.pids:  # lvsd starts its workers with SCHED_OTHER; the peers inherit the policy of the benchmark
            if os.sched_getscheduler(pid) == os.SCHED_OTHER:
                os.sched_setscheduler(pid, os.sched_getscheduler(0), os.sched_param(0))

    def stop(self) -> None:
        if self.profile:
            self.node.kill_all()
        self.profile = None

    def connect(self, protocol: str = "http/1.1", host: str = HOST) -> ssl.SSLSocket:
        link = self.clients.in_namespace(lambda: socket.create_connection((self.address, 443), 120))
        link.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return CONTEXTS[protocol].wrap_socket(link, server_hostname=host)

    def serves_certificate(self, host: str) -> bool:
        """Whether clients get the certificate that is in the host's file now."""
        with self.connect(host=host) as link:
            return (
                (self.certificates / f"{host}.pem")
                .read_text()
                .startswith(ssl.DER_cert_to_PEM_cert(link.getpeercert(True)))
            )

    def nanoseconds(self) -> int:
        """The processor time of its processes, with their ended threads and children. With --icount these are instructions."""

        def of(pid: int) -> int:
            ticks_of_children = sum(map(int, Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[13:15]))
            return time.clock_gettime_ns(~pid << 3 | 2) + ticks_of_children * 10_000_000  # as clock_getcpuclockid(3)

        return sum(of(pid) for pid in self.pids if Path(f"/proc/{pid}").exists())

    def is_idle(self) -> bool:
        return not any("State:\tR" in Path(f"/proc/{pid}/status").read_text() for pid in self.pids)

    def nanoseconds_by_thread(self) -> dict[Path, int]:
        return {
            task: int((task / "schedstat").read_text().split()[0])
            for pid in self.node.pids()
            for task in Path(f"/proc/{pid}/task").iterdir()
        }

    def kilobytes(self) -> int:
        return sum(
            int(size)
            for pid in self.pids
            for size in re.findall(r"Pss_(?:Anon|Shmem): *(\d+)", Path(f"/proc/{pid}/smaps_rollup").read_text())
        )

    def connections_opened(self) -> int:
        names, values = (
            line.split()
            for line in Path(f"/proc/{self.process.pid}/net/snmp").read_text().splitlines()
            if line.startswith("Tcp:")
        )
        return int(values[names.index("ActiveOpens")])


class Lvsd(Proxy):
    def command(self) -> list:
        """It runs with the libraries of its release, such as OpenSSL, nghttp2 and libc. This machine adds those that are missing there."""
        program = shutil.which("lvsd")
        for name in re.findall(
            r"(\S+) => not found", self.node.run([*self.prefix, "ldd", program, f"{program}-proxy"]).stdout
        ):
            shutil.copy(f"/usr/lib/{os.uname().machine}-linux-gnu/{name}", self.folder)
        return [
            "env",
            f"LD_LIBRARY_PATH={self.folder}",
            program,
            "--config",
            self.file,
            "--socket",
            self.folder / "socket",
            "--state-dir",
            self.folder / "state",
        ]

    def config(self, profile: str, hosts: list[str]) -> str:
        if profile == "passed":
            return f'[virtual_service.tls]\naddress = "{self.address}:443"\nroutes = [{{ sni = "{HOST}", servers = ["{SERVER}:443"] }}]\n'
        routes = [f'{{ host = "{host}", servers = ["{SERVER}:80"] }}' for host in hosts]
        routes += [
            f'{{ host = "{HOST}", path = "/sink/", servers = ["{SERVER}:{PORTS["sink"]}"] }}',
            f'{{ host = "{HOST}", path = "/grpc/", servers = ["{SERVER}:{PORTS["grpc"]}"], server_protocol = "http2" }}',
        ]
        if profile == "rules":
            routes.append(
                f'{{ host = "{HOST}", path = "/api/", servers = ["{SERVER}:80"], allow = {list(ALLOWED)}, rate_limit = "100000/10s", '
                'strip_prefix = true, set_headers = ["X-Real-IP: ${client}", "X-Origin: ${scheme}://${host}"] }'
            )
        listed, is_many = f'routes = [{", ".join(routes)}]\n', profile == "certificates"
        log = f'access_log = "text"\naccess_log_file = "{self.folder}/access.log"\n' if profile == "visit" else ""
        return (
            f'global.workers = {1 + (profile == "two")}\n[virtual_service.tls]\naddresses = ["{self.address}:443", "{FAR}:443"]\nidle_timeout = "10m"\n'
            f'certificates = ["{self.certificates}/{"*" if is_many else HOST}.pem"]\n{log}{listed}'
            + ("" if is_many else f'[virtual_service.plain]\naddress = "{self.address}:80"\n{listed}')
        )


class HAProxy(Proxy):
    reload_signal = signal.SIGUSR2
    TUNING = {"bulk": "tune.bufsize 65536\n    tune.pipesize 262144", "far": "tune.h2.initial-window-size 4194304"}
    PASSED = f"""global
    nbthread 1
    maxconn 3000
listen tls
    bind :443
    timeout connect 5s
    timeout client 10m
    timeout server 10m
    tcp-request inspect-delay 5s
    tcp-request content reject unless {{ req.ssl_sni -i {HOST} }}
    server one {SERVER}:443
"""

    def command(self) -> list:
        return ["haproxy", "-W", "-db", "-f", self.file]

    def config(self, profile: str, hosts: list[str]) -> str:
        if profile == "passed":
            return self.PASSED
        (self.folder / "hosts.map").write_text("".join(f"{host} files\n" for host in hosts))
        is_many = profile == "certificates"
        routes = (
            f"use_backend %[req.hdr(host),lower,map({self.folder}/hosts.map)]"
            if is_many
            else "".join(
                f"use_backend {name} if {{ path_beg /{name}/ }} {{ hdr(host) -i {HOST} }}\n    "
                for name in ("api", "sink", "grpc")[profile != "rules" :]
            )
            + "default_backend files"
        )
        splicing = "option splice-request\n    option splice-response" if profile == "bulk" else ""
        log = "log stdout format raw daemon\n    option httplog" if profile == "visit" else ""
        return f"""global
    nbthread {1 + (profile == "two")}
    maxconn 3000
    {self.TUNING.get(profile, "")}
defaults
    mode http
    timeout connect 5s
    timeout client 10m
    timeout server 10m
    http-reuse always
    default-server pool-purge-delay 10m
    option forwardfor
frontend plain
    bind :80
    {splicing}
    http-request set-header X-Forwarded-Proto http
    {routes}
frontend tls
    bind :443 ssl crt {self.certificates if is_many else self.certificates / f"{HOST}.pem"} alpn h2,http/1.1
    {log}
    http-request set-header X-Forwarded-Proto https
    {routes}
backend api
    stick-table type ipv6 size 256k expire 20s store http_req_rate(10s)
    http-request deny unless {{ src {" ".join(ALLOWED)} }}
    http-request track-sc0 src
    http-request deny deny_status 429 if {{ sc_http_req_rate(0) gt 100000 }}
    http-request set-path %[path,bytes(4)]
    http-request set-header X-Real-IP %[src]
    http-request set-header X-Origin %[ssl_fc,iif(https,http)]://%[req.hdr(host),field(1,:)]
    server one {SERVER}:80
""" + "".join(
            f"backend {name}\n    server one {SERVER}:{port}{' proto h2' * (name == 'grpc')}\n"
            for name, port in PORTS.items()
        )


class Nginx(Proxy):
    TUNING = {
        "bulk": "proxy_buffering off; proxy_request_buffering off; proxy_buffer_size 64k; proxy_buffers 4 64k; client_body_buffer_size 64k;",
        "visit": "proxy_buffer_size 32k; proxy_buffers 4 32k;",
        "rules": "limit_req_zone $binary_remote_addr zone=api:32m rate=10000r/s;",
        "certificates": "server_names_hash_max_size 16384; server_names_hash_bucket_size 128;",
    }

    def command(self) -> list:
        return ["nginx", "-e", "stderr", "-c", self.file]

    def config(self, profile: str, hosts: list[str]) -> str:
        def server(host: str) -> str:
            listen = "listen 80 backlog=4096; listen 443 ssl http2 backlog=4096;" if host == HOST else "listen 443 ssl;"
            if profile == "two":
                listen = listen.replace(";", " reuseport;")
            more = (
                "location /sink/ { proxy_pass http://sink; } location /grpc/ { grpc_pass grpc://grpc; }"
                if host == HOST
                else ""
            )
            if profile == "visit":
                more += f" access_log {self.folder}/access.log combined buffer=64k;"
            if profile == "rules":
                more += (
                    f" location /api/ {{ {''.join(f'allow {each}; ' for each in ALLOWED)}deny all; limit_req zone=api burst=100000 nodelay; "
                    f'proxy_pass http://files/; proxy_set_header Connection ""; proxy_set_header Host $host; {forwarding}'
                    "proxy_set_header X-Real-IP $remote_addr; proxy_set_header X-Origin $scheme://$host; }"
                )
            return (
                f"server {{ {listen} server_name {host}; ssl_certificate {self.certificates}/{host}.pem; "
                f"ssl_certificate_key {self.certificates}/{host}.pem; location / {{ proxy_pass http://files; }} {more} }}\n"
            )

        if profile == "passed":
            return (
                f"load_module modules/ngx_stream_module.so; {nginx_config(self.folder, '')}"
                f"stream {{ upstream {HOST} {{ server {SERVER}:443; }} server {{ listen 443; ssl_preread on; proxy_pass $ssl_preread_server_name; }} }}"
            )
        forwarding = "".join(
            f"{module}_set_header X-Forwarded-For $proxy_add_x_forwarded_for; {module}_set_header X-Forwarded-Proto $scheme; "
            for module in ("proxy", "grpc")
        )
        pools = "".join(
            f"upstream {name} {{ server {SERVER}:{port}; keepalive 1024; keepalive_requests 1000000; }}\n"
            for name, port in PORTS.items()
        )
        return nginx_config(
            self.folder,
            f"""ssl_protocols TLSv1.2 TLSv1.3; ssl_session_cache shared:tls:1m; client_max_body_size 0;
    proxy_http_version 1.1; proxy_set_header Connection ""; proxy_set_header Host $host; {forwarding}
    {self.TUNING.get(profile, "")}
{pools}{"".join(map(server, hosts))}""",
            1 + (profile == "two"),
        )


KINDS = {"lvsd": Lvsd, "HAProxy": HAProxy, "nginx": Nginx}
