# SPDX-License-Identifier: GPL-2.0-or-later
"""Virtual services with routes: real clients and servers, and changes while they talk."""

import contextlib
import json
import random
import re
import signal
import socket
import ssl
import subprocess
from pathlib import Path

import pytest

from labkit import topology
from labkit.director import Director
from labkit.waiting import wait_for

NAT = topology.nat(directors=1, servers=2, clients=1)
S1, S2 = (NAT.named(name).address() for name in ("s1", "s2"))
CLIENT = NAT.named("c1").address()
VIP = NAT.vip
BIG = 8 << 20

NGINX = """
daemon off; user root; worker_processes 1; pid {dir}/nginx.pid; error_log {dir}/nginx.log;
events {{}}
http {{
    access_log off; client_body_temp_path {dir}/b; proxy_temp_path {dir}/p; fastcgi_temp_path {dir}/f; uwsgi_temp_path {dir}/u;
    scgi_temp_path {dir}/s; ssl_certificate {dir}/server.pem; ssl_certificate_key {dir}/server.key;
    server {{
        listen 80; listen 443 ssl;
        location / {{ return 200 "{name} $scheme $http_host $request_uri $http_x_forwarded_for\\n"; }}
        location /big {{ root {dir}; }}
        location /files/ {{ root {dir}; dav_methods PUT; create_full_put_path on; client_max_body_size 9m; gzip on; gzip_types *; }}
        location /post {{ client_max_body_size 99m; proxy_pass http://127.0.0.1/length; }}
    }}
    server {{ listen 444 ssl proxy_protocol; location / {{ return 200 "$proxy_protocol_addr\\n"; }} }}
    server {{ listen 81 proxy_protocol; return 200 "$proxy_protocol_addr:$proxy_protocol_port\\n"; }}
    server {{ listen 82 http2; root {dir}; dav_methods PUT; client_max_body_size 9m; gzip on; gzip_types *; }}
}}
"""

# An echo behind the handshake of a WebSocket, as far as a proxy sees it.
UPGRADE = """
import socketserver

class Echo(socketserver.StreamRequestHandler):
    def handle(self):
        lines = []
        while (line := self.rfile.readline().strip()):
            lines.append(line.lower())
        if b"upgrade: websocket" not in lines:
            return  # a health check
        self.request.sendall(b"HTTP/1.1 101 Switching Protocols\\r\\nConnection: Upgrade\\r\\nUpgrade: websocket\\r\\n\\r\\n")
        while data := self.request.recv(4096):
            self.request.sendall(data)

socketserver.ThreadingTCPServer(("", 8080), Echo).serve_forever()
"""


def make_certificate(folder, name, alternative="", days=30):
    subprocess.run(
        [
            "openssl",
            "req",
            "-x509",
            "-newkey",
            "ec",
            "-pkeyopt",
            "ec_paramgen_curve:P-256",
            "-nodes",
            "-days",
            str(days),
            "-subj",
            f"/CN={name}",
            "-addext",
            f"subjectAltName=DNS:{alternative or name}",
            "-keyout",
            folder / "server.key",
            "-out",
            folder / "server.pem",
        ],
        check=True,
        capture_output=True,
    )
    return (folder / "server.pem").read_text() + (folder / "server.key").read_text()


def start_nginx(node, folder):
    folder.mkdir(exist_ok=True)
    (folder / "nginx.conf").write_text(NGINX.format(dir=folder, name=node.name))
    (folder / "big").write_bytes(b"x" * BIG)
    if not (folder / "server.pem").exists():
        make_certificate(folder, node.name)
    return node.start("nginx", ["nginx", "-p", folder, "-c", folder / "nginx.conf"])


@pytest.fixture
def cluster(make_cluster, tmp_path):
    cluster = make_cluster(NAT)
    cluster.nginx = {name: start_nginx(cluster[name], tmp_path / name) for name in ("s1", "s2")}
    cluster.folder = tmp_path
    cluster["d1"].run(["ip", "address", "add", f"{VIP}/24", "dev", "eth0"])
    wait_for(lambda: all((tmp_path / name / "nginx.pid").exists() for name in cluster.nginx), 30, "nginx listens")
    return cluster


def service(routes, name="site", port=80, more=""):
    listed = "".join(f"    {route},\n" for route in routes)
    return (
        f'[virtual_service.{name}]\naddress = "{VIP}:{port}"\nroutes = [\n{listed}]\n'
        f'check = {{ kind = "tcp", interval = "200ms", timeout = "10s", rise = 1, fall = 1 }}\n{more}\n'
    )


def curl(cluster, *arguments, **options):
    return cluster["c1"].run(["curl", "-sS", "--max-time", "20", *arguments], **options)


def get(cluster, host, path="/"):
    return curl(cluster, "-H", f"Host: {host}", f"http://{VIP}{path}", check=False).stdout


def started(cluster, config):
    director = Director(cluster["d1"], config).start()
    wait_for(
        lambda: {server["state"] == "starting" for each in director.status()["services"] for server in each["servers"]}
        == {False},
        60,
        "every server is checked",
    )
    wait_for(lambda: get(cluster, "www.example.org").startswith("s"), 30, "a server answers through lvsd-proxy")
    return director


TWO = service(
    [
        f'{{ host = "www.example.org", servers = ["{S1}:80"] }}',
        f'{{ host = "www.example.org", path = "/api/", servers = ["{S2}:80"] }}',
        f'{{ host = "*.example.org", servers = ["{S2}:80"] }}',
        '{ host = "old.example.org", redirect = "https" }',
    ]
)


def test_requests_go_where_the_routes_say(cluster):
    started(cluster, TWO)
    assert get(cluster, "www.example.org", "/x?y") == f"s1 http www.example.org /x?y {CLIENT}\n"
    assert get(cluster, "WWW.example.org.:80", "/api/x") == f"s2 http WWW.example.org.:80 /api/x {CLIENT}\n"
    assert get(cluster, "a.b.example.org") == f"s2 http a.b.example.org / {CLIENT}\n"
    assert get(cluster, "example.net").startswith("404 ")
    moved = curl(
        cluster,
        "-o",
        "/dev/null",
        "-w",
        "%{http_code} %{redirect_url}",
        "-H",
        "Host: old.example.org",
        f"http://{VIP}/a",
    )
    assert moved.stdout == "301 https://old.example.org/a"
    # Both requests on one connection, to two servers.
    both = curl(
        cluster, "-w", "%{num_connects}\n", "-H", "Host: www.example.org", f"http://{VIP}/", f"http://{VIP}/api/"
    ).stdout
    assert [line[:2].strip() for line in both.splitlines()] == ["s1", "1", "s2", "0"]
    # A body with a length, and one in chunks.
    for framing in ("Content-Length: 300000", "Transfer-Encoding: chunked"):
        (cluster.folder / "body").write_bytes(b"y" * 300000)
        sent = curl(
            cluster,
            "-H",
            "Host: www.example.org",
            "-H",
            framing,
            "--data-binary",
            f"@{cluster.folder}/body",
            f"http://{VIP}/post",
        )
        assert sent.stdout.startswith("s1 ")


def test_a_service_can_have_many_addresses(cluster):
    started(
        cluster,
        f'{TWO}[virtual_service.many]\naddresses = ["{VIP}:9000-9299"]\nroutes = [{{ servers = ["{S1}:80"] }}]\n',
    )
    for port in (9000, 9299):
        wait_for(
            lambda: curl(cluster, f"http://{VIP}:{port}/", check=False).stdout.startswith("s1 "),
            20,
            "the service works",
        )


def test_a_smuggled_request_reaches_no_server(cluster):
    started(cluster, TWO)

    def ask():
        with socket.create_connection((VIP, 80), timeout=20) as client:
            client.sendall(
                b"POST / HTTP/1.1\r\nHost: www.example.org\r\nContent-Length: 4\r\nTransfer-Encoding: chunked\r\n\r\n"
                b"0\r\n\r\nGET /api/secret HTTP/1.1\r\nHost: www.example.org\r\n\r\n"
            )
            answer = b""
            while part := client.recv(4096):
                answer += part
            return answer.decode()

    answer = cluster["c1"].in_namespace(ask)
    assert answer.startswith("HTTP/1.1 400 ") and answer.count("HTTP/1.1") == 1


def test_a_server_that_fails_gets_no_requests(cluster):
    both = service([f'{{ servers = ["{S1}:80", {{ address = "{S2}:80", weight = 3 }}] }}'])
    director = started(cluster, both)
    director.wait_servers("site", {f"{S1}:80": "up", f"{S2}:80": "up"})
    # Each process of lvsd-proxy counts for itself; so many requests on one connection reach one process.
    answers = curl(cluster, *[f"http://{VIP}/{number}" for number in range(40)]).stdout.split("\n")
    assert [sum(answer.startswith(name) for answer in answers) for name in ("s1", "s2")] == [10, 30]
    cluster.nginx["s2"].stop(signal.SIGKILL)
    cluster["s2"].kill_all()
    assert get(cluster, "a").startswith(
        "s1 "
    ), "a refused connection goes to another server, before any check has failed"
    director.wait_servers("site", {f"{S1}:80": "up", f"{S2}:80": "down"})
    cluster["s1"].kill_all()
    wait_for(lambda: get(cluster, "a").startswith("503 "), 20, "nobody is left")
    start_nginx(cluster["s2"], cluster.folder / "s2")
    wait_for(lambda: get(cluster, "a").startswith("s2 "), 20, "the server is back")
    director.node.run(["lvsctl", "--socket", director.socket, "drain", "--now", "--force", f"site/{S2}:80"])
    wait_for(lambda: get(cluster, "a").startswith("503 "), 20, "the operator has taken it out")


def test_a_request_leaves_an_idle_connection_whose_server_has_lost_power(cluster):
    """The next check is far away. A server that is only slow keeps its request."""
    with cluster["s2"].in_namespace(lambda: socket.create_server(("", 8080))) as slow:
        slow.settimeout(20)
        routes = [f'{{ servers = ["{S1}:80", "{S2}:80"] }}', f'{{ path = "/slow", servers = ["{S2}:8080"] }}']
        config = service(routes, more='scheduler = "rr"\nconnect_timeout = "1s"')
        started(
            cluster,
            "global.workers = 1\n"
            + config.replace('interval = "200ms", timeout = "10s"', 'port = 80, interval = "1h"'),
        )
        patient = cluster["c1"].start("patient", ["curl", "-sS", f"http://{VIP}/slow"])
        with slow.accept()[0] as waiting:
            assert {get(cluster, "a")[:2] for _ in range(2)} == {"s1", "s2"}
            cluster.isolate("s1")
            assert [get(cluster, "a")[:2] for _ in range(4)] == ["s2"] * 4
            waiting.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nlate")
            wait_for(lambda: patient.output() == "late", 20, "the slow server's response arrives")


def test_workers_take_new_clients_in_turn(cluster):
    """Else the first one would get all long connections that arrive while it is idle."""
    director = started(cluster, "global.workers = 2\n" + TWO)
    wait_for(lambda: len(director.children("lvsd-proxy")) == 2, 20, "both workers run")
    workers = director.children("lvsd-proxy")

    def clients_by_worker():
        shown = director.node.run(["ss", "-Htne", "state", "established", "sport", "80"]).stdout
        sockets = {f"socket:[{inode}]" for inode in re.findall(r"ino:(\d+)", shown)}
        return [sum(file.resolve().name in sockets for file in Path(f"/proc/{pid}/fd").iterdir()) for pid in workers]

    with contextlib.ExitStack() as stack:
        for count in range(1, 41):
            wait_for(lambda: {state_of(pid) for pid in workers} == {"S"}, 20, "both workers are idle")
            stack.enter_context(cluster["c1"].in_namespace(lambda: socket.create_connection((VIP, 80), 20)))
            wait_for(lambda: sum(clients_by_worker()) == count, 20, "a worker accepts the client")
        assert min(clients_by_worker()) >= 10


def test_reloads_cut_nothing(cluster):
    director = started(cluster, TWO)
    workers = director.children("lvsd-proxy")
    assert workers
    cluster["s1"].start("upgrade", ["python3", "-c", UPGRADE])
    with_socket = TWO.replace("routes = [", f'routes = [\n    {{ path = "/ws", servers = ["{S1}:8080"] }},')
    director.accept(with_socket)
    download = cluster["c1"].start(
        "download",
        [
            "curl",
            "-sS",
            "--limit-rate",
            "2M",
            "-o",
            cluster.folder / "got",
            "-H",
            "Host: www.example.org",
            f"http://{VIP}/big",
        ],
    )

    def open_socket():
        return socket.create_connection((VIP, 80), timeout=20)

    def upgraded():
        client = cluster["c1"].in_namespace(open_socket)
        client.sendall(b"GET /ws HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
        return client if client.recv(4096).startswith(b"HTTP/1.1 101 ") else client.close()

    client = wait_for(upgraded, 20, "the server has upgraded the connection")
    for number in range(20):
        director.accept([TWO, with_socket][number % 2].replace("/api/", f"/api{number}/"))
        client.sendall(b"ping%d" % number)
        assert client.recv(100) == b"ping%d" % number
    client.close()
    assert download.popen.wait(60) == 0
    assert (cluster.folder / "got").stat().st_size == BIG
    assert director.children("lvsd-proxy") == workers, "no process was replaced"
    assert get(cluster, "www.example.org", "/api19/").startswith("s2 ")


def test_a_reload_counts_for_open_connections(cluster):
    director = started(cluster, TWO)
    client = cluster["c1"].in_namespace(lambda: socket.create_connection((VIP, 80), timeout=20))

    def ask():
        client.sendall(b"GET / HTTP/1.1\r\nHost: www.example.org\r\n\r\n")
        return client.recv(4096).decode().split("\r\n\r\n")[1][:3]

    assert ask() == "s1 "
    director.accept(
        TWO.replace(f'"www.example.org", servers = ["{S1}:80"]', f'"www.example.org", servers = ["{S2}:80"]')
    )
    wait_for(lambda: get(cluster, "www.example.org").startswith("s2 "), 20, "new connections go to the other server")
    assert ask() == "s2 "


def test_a_connection_that_gets_no_more_reloads_closes_after_an_answer(cluster):
    config = service([f'{{ sni = "www.example.org", servers = ["{S1}:443"] }}'])
    director = started(cluster, TWO)
    answers = []
    with cluster["c1"].in_namespace(lambda: socket.create_connection((VIP, 80), timeout=20)) as client:

        def ask():
            client.sendall(b"GET / HTTP/1.1\r\nHost: www.example.org\r\n\r\n")
            answers.append(client.recv(4096))
            return b"Connection: close" in answers[-1]

        assert not ask()
        director.accept(TWO.replace(".site]", ".other]"))
        assert not ask(), "a new name changes nothing"
        director.accept(config)
        wait_for(ask, 20, "the connection closes")
    assert all(answer.startswith(b"HTTP/1.1 200 ") for answer in answers), answers


def test_tls_is_passed_through_by_name(cluster):
    director = started(
        cluster,
        TWO
        + service(
            [
                f'{{ sni = "a.example.org", servers = ["{S1}:443"] }}',
                f'{{ sni = "*.example.org", servers = ["{S2}:443"] }}',
            ],
            name="tls",
            port=443,
        ),
    )

    def ask(host, **options):
        return curl(cluster, "-k", "--resolve", f"{host}:443:{VIP}", f"https://{host}/", **options)

    wait_for(lambda: ask("a.example.org", check=False).returncode == 0, 20, "the service works")
    assert ask("a.example.org").stdout.startswith("s1 https a.example.org / ")
    assert ask("b.example.org").stdout.startswith("s2 https b.example.org / ")
    refused = ask("example.net", check=False)
    assert refused.returncode == 35 and "unrecognized name" in refused.stderr
    assert "late binding" not in director.screen("tls")
    director.accept(director.config.read_text().replace("routes =", 'late_binding = "on"\nroutes ='))
    assert "late binding: not used, lvsd's IPVS module is not loaded" in director.screen("tls")


def test_a_server_gets_the_address_of_the_client(cluster):
    config = "".join(
        service(
            [f'{{ sni = "a.org", servers = ["{S1}:444"] }}'],
            name=version,
            port=port,
            more=f'proxy_protocol = "{version}"',
        )
        for version, port in (("v1", 443), ("v2", 444))
    )
    started(cluster, TWO + config)
    for port in (443, 444):
        address = ["-k", "--resolve", f"a.org:{port}:{VIP}", f"https://a.org:{port}/"]
        wait_for(
            lambda: curl(cluster, *address, check=False).stdout == f"{CLIENT}\n", 20, "the server knows the client"
        )


def test_tls_ends_here(cluster):
    folder = cluster.folder / "tls"
    folder.mkdir()
    work = cluster.folder / "work"
    work.mkdir()
    (folder / "a.pem").write_text(make_certificate(work, "first", "*.example.org"))
    (folder / "b.pem").write_text(make_certificate(work, "other", "www.example.net"))
    more = f'certificates = ["{folder}/*.pem"]\naccess_log = "json"'
    director = started(cluster, TWO + service([f'{{ servers = ["{S1}:80"] }}'], name="tls", port=443, more=more))

    def ask(host, path="/", *options):
        return curl(cluster, "-kv", *options, "--resolve", f"{host}:443:{VIP}", f"https://{host}{path}", check=False)

    wait_for(lambda: ask("www.example.org").stdout == f"s1 http www.example.org / {CLIENT}\n", 20, "HTTPS works")
    assert "CN=first" in ask("www.example.org").stderr and "CN=other" in ask("www.example.net").stderr
    got = json.loads(
        wait_for(lambda: re.search(r'(?m)^{"service":"tls".*\n', director.log()), 20, "the request is logged")[0]
    )
    assert (got["client"], got["method"], got["host"], got["target"], got["status"]) == (
        CLIENT,
        "GET",
        "www.example.org",
        "/",
        200,
    )
    # A new file takes effect without a reload, and ends no connection.
    download = cluster["c1"].start(
        "download",
        [
            "curl",
            "-sSk",
            "--http1.1",
            "--limit-rate",
            "1M",
            "-o",
            cluster.folder / "got",
            "--resolve",
            f"www.example.org:443:{VIP}",
            "https://www.example.org/big",
        ],
    )
    (folder / "a.pem").write_text(make_certificate(work, "second", "*.example.org"))
    wait_for(lambda: "CN=second" in ask("www.example.org").stderr, 30, "clients get the new certificate", 0.5)
    (folder / "a.pem").write_text("nonsense")
    wait_for(lambda: "certificate-failed" in director.log(), 20, "lvsd says so")
    assert f"certificate {folder}/a.pem: no certificate in PEM format is in the file" in director.log()
    assert "CN=second" in ask("www.example.org").stderr, "the last good one"
    checked = director.node.run(["lvsd", "--check", "--config", director.config])
    assert f"certificate {folder}/a.pem" in checked.stdout + checked.stderr
    assert download.popen.wait(60) == 0
    assert (cluster.folder / "got").stat().st_size == BIG
    leave_during_an_answer(cluster)
    wait_for(
        lambda: {state_of(pid) for pid in director.children("lvsd-proxy")} == {"S"},
        20,
        "all processes wait for clients",
    )
    # Without any file, clients still get the old certificate, also from a new process.
    for file in folder.iterdir():
        file.unlink()
    wait_for(lambda: f"certificate {folder}/b.pem: the file cannot be read" in director.log(), 20, "lvsd says so")
    restart_processes(director)
    assert "CN=second" in ask("www.example.org").stderr
    # A configuration without a usable certificate: a reload fails. After a restart nobody listens, and lvsd goes on.
    director.reload(director.config.read_text().replace("*.pem", "none.pem"))
    assert not director.status()["daemon"]["config"]["last_ok"] and "CN=second" in ask("www.example.org").stderr
    director.restart()
    wait_for(lambda: ask("www.example.org").returncode == 7, 20, "the port is closed")
    restart_processes(director)
    assert get(cluster, "www.example.org").startswith("s1 ")


def test_http2(cluster):
    folder, url = cluster.folder, f"https://{VIP}"
    (folder / "a.pem").write_text(make_certificate(folder, "www.example.org"))
    routes = [
        f'{{ servers = ["{S1}:80"] }}',
        f'{{ path = "/api/", servers = ["{S2}:80"] }}',
        f'{{ path = "/dead", servers = ["{S2}:9"] }}',
    ]
    config = TWO + service(routes, name="tls", port=443, more=f'certificates = ["{folder}/a.pem"]')
    director = started(cluster, config)
    workers = director.children("lvsd-proxy")

    def ask(*words):
        return curl(cluster, "-k", "-w", "%{http_version} %{http_code} %{num_connects};", *words).stdout

    wait_for(
        lambda: ask(url, f"{url}/api/") == f"s1 http {VIP} / {CLIENT}\n2 200 1;s2 http {VIP} /api/ {CLIENT}\n2 200 0;",
        20,
        "two streams of one connection go to two servers",
    )
    assert ask("--http1.1", url).endswith("1.1 200 1;")
    assert ask(f"{url}/dead").endswith("2 503 1;")
    assert f"content-length: {BIG}" in ask("-I", f"{url}/big")
    # Up with and without a length, and down with a length and in chunks.
    (folder / "sent").write_bytes(random.Random(2).randbytes(3 << 20))
    for name, up, down in (("a", [], []), ("b", ["-H", "Content-Length:"], ["--compressed"])):
        assert ask("-T", folder / "sent", *up, f"{url}/files/{name}") == "2 201 1;"
        assert ask("-o", folder / name, *down, f"{url}/files/{name}") == "2 200 1;"
        assert (folder / name).read_bytes() == (folder / "sent").read_bytes()
    # Small windows, and many streams while the routes change.
    cluster["c1"].run(["nghttp", "-n", "-m", "4", "-w", "14", "-W", "16", f"{url}/files/a"])
    load = cluster["c1"].start("h2load", ["h2load", "-n", "4000", "-c", "2", "-m", "50", url, f"{url}/api/"])
    for number in range(10):
        director.accept(
            config.replace("{ path = ", f'{{ path = "/new{number}", servers = ["{S1}:80"] }}, {{ path = ', 1)
        )
    assert load.popen.wait(100) == 0 and " 4000 2xx" in load.output(), load.output()
    assert director.children("lvsd-proxy") == workers


def test_a_service_gets_one_more_address(cluster):
    """The processes get a socket again that they have already."""

    def with_ports(ports):
        return f'{TWO}[virtual_service.more]\naddresses = ["{VIP}:{ports}"]\nroutes = [{{ servers = ["{S1}:80"] }}]\n'

    director = started(cluster, with_ports("9000"))
    director.accept(with_ports("9000-9001"))
    wait_for(lambda: curl(cluster, f"http://{VIP}:9001/").stdout.startswith("s1 "), 20, "the new address works")
    for pid in director.children("lvsd-proxy"):

        def watches_only_its_own(pid=pid):
            files = list(Path(f"/proc/{pid}/fdinfo").iterdir())
            watched = [
                line.split()[1] for file in files for line in file.read_text().splitlines() if line.startswith("tfd:")
            ]
            return len(watched) == len(set(watched) & {file.name for file in files})

        wait_for(watches_only_its_own, 10, "epoll has no socket that was closed")


def leave_during_an_answer(cluster):
    """As browsers do: says goodbye, and closes before it has read everything."""
    context = ssl.create_default_context()
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    with context.wrap_socket(
        cluster["c1"].in_namespace(lambda: socket.create_connection((VIP, 443), timeout=20))
    ) as client:
        client.sendall(b"GET /big HTTP/1.1\r\nHost: a\r\n\r\n")
        assert client.recv(100)
        client.setblocking(False)
        with pytest.raises(ssl.SSLError):  # there is more to read
            client.unwrap()


def state_of(pid):
    return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0]


def restart_processes(director):
    before = director.children("lvsd-proxy")
    for pid in before:
        director.node.run(["kill", "-KILL", str(pid)])
    wait_for(
        lambda: len(set(director.children("lvsd-proxy")) - set(before)) == len(before),
        20,
        "all processes were replaced",
    )


def test_new_connections_wait_for_the_next_process(cluster):
    director = started(cluster, TWO)
    before = director.children("lvsd-proxy")
    for pid in before:
        director.node.run(["kill", "-KILL", str(pid)])
    assert get(cluster, "www.example.org").startswith("s1 ")
    wait_for(lambda: not set(before) & set(director.children("lvsd-proxy")), 20, "all processes were replaced")


def test_a_log_that_nobody_reads_delays_no_client(cluster):
    director = Director(cluster["d1"], TWO.replace("routes =", 'access_log = "text"\nroutes ='))
    cluster["d1"].start(
        "lvsd",
        [
            "sh",
            "-c",
            f"lvsd --config {director.config} --socket {director.socket} --state-dir {director.state} 2>&1 |"
            " sleep 1000",
        ],
    )
    wait_for(lambda: get(cluster, "www.example.org").startswith("s"), 30, "a server answers through lvsd-proxy")
    answers = curl(cluster, "-H", "Host: www.example.org", f"http://{VIP}/{'long' * 100}[1-400]").stdout
    assert answers.count("s1 http") == 400


def test_a_taken_port_is_told(cluster):
    taken = cluster["d1"].in_namespace(lambda: socket.create_server((VIP, 8000)))
    director = started(cluster, TWO + service([f'{{ servers = ["{S1}:80"] }}'], name="late", port=8000))
    wait_for(lambda: "listen-failed" in director.log(), 20, "lvsd says so")
    assert f"virtual service late: listen on {VIP}:8000: Address already in use" in director.log()
    wait_for(lambda: "cannot listen" in director.screen(), 20, "the status says so")
    # A service that moves to a taken port leaves its old one, and gets the other as soon as it is free.
    director.accept(TWO.replace(f'{VIP}:80"', f'{VIP}:8000"'))
    wait_for(lambda: curl(cluster, f"http://{VIP}/", check=False).returncode == 7, 20, "the old port is closed")
    taken.close()
    wait_for(
        lambda: curl(cluster, "-H", "Host: www.example.org", f"http://{VIP}:8000/", check=False).stdout.startswith(
            "s1 "
        ),
        20,
        "the service works",
    )
    wait_for(lambda: "cannot listen" not in director.screen(), 20, "the status is well again")
    assert "IPVS: not used" in director.node.run(["lvsctl", "--socket", director.socket, "status"]).stdout
