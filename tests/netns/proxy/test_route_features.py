# SPDX-License-Identifier: GPL-2.0-or-later
"""Compression, passwords, monitors, the settings of HTTP/2, and the limits of services and routes, mostly in front of nginx."""

import base64
import collections
import gzip
import http.client
import random
import select
import socket
import subprocess
import zlib

import pytest

from labkit import topology
from labkit.director import Member
from labkit.waiting import wait_for
from netns import _mirror as mirror
from netns._tls import self_signed

NETWORK = topology.dr(directors=1, servers=1, clients=1)
NGINX = """daemon off; master_process off; pid FOLDER/nginx.pid; error_log FOLDER/nginx.log; events {}
http { access_log off; types { text/plain txt; image/png png; }
    server { listen 8080; listen 8081; listen 8082 proxy_protocol; listen 8083 http2; root FOLDER;
        location /who { return 200 "$server_port $proxy_protocol_addr"; }
        location /fixed/ { alias FOLDER/; add_header Cache-Control no-transform; }
        location /zipped/ { alias FOLDER/; gzip on; gzip_types *; }
        location /health { try_files /up$server_port =500; } } }"""
TEXT = random.Random(1).randbytes(400_000).hex().encode()
CHECK = 'check = { kind = "http", path = "/health", interval = "200ms", rise = 1, fall = 1 }\n'


class Site:
    """Everything runs on the loopback of one director."""

    def __init__(self, cluster):
        self.node, self.folder = cluster["d1"], cluster.directory
        for name, content in {
            "a.txt": TEXT,
            "a.png": TEXT,
            "small.txt": b"a",
            "up8080": b"",
            "up8081": b"",
            "up8082": b"",
        }.items():
            (self.folder / name).write_bytes(content)
        (self.folder / "nginx.conf").write_text(NGINX.replace("FOLDER", str(self.folder)))
        self.node.start("nginx", ["nginx", "-c", self.folder / "nginx.conf"])
        wait_for(lambda: self.connect(8080), 30, "nginx listens")

    def text(self, keys: str) -> str:
        return f'[global]\nworkers = 2\n[virtual_service.site]\naddress = "127.0.0.1:80"\n{keys}\n'.replace(
            "@", "127.0.0.2:"
        )

    def run(self, keys: str) -> Member:
        director = Member(self.node, self.text(keys)).start()
        wait_for(lambda: director.status()["services"][0]["state"] == "up", 30, "the service is up")
        return director

    def connect(self, port=80):
        return mirror.connect(self.node, "127.0.0.1", port)

    def listen(self):
        listener = self.node.in_namespace(lambda: socket.create_server(("", 9000)))
        listener.settimeout(30)
        return listener

    def send(self, path, *headers, method="GET"):
        link = self.connect()
        link.sendall("\r\n".join([f"{method} {path} HTTP/1.1", "Host: a", *headers, "", ""]).encode())
        return link

    def get(self, path, *headers, method="GET"):
        with self.send(path, *headers, method=method) as link:
            response = http.client.HTTPResponse(link, method=method)
            response.begin()
            response.body = response.read()
            return response

    def curl(self, *words) -> str:
        return self.node.run(["curl", "-sk", "--noproxy", "*", *words], check=False).stdout


@pytest.fixture
def site(make_cluster):
    return Site(make_cluster(NETWORK))


@pytest.mark.parametrize("route", ['servers = ["@8080"]', 'servers = ["@8083"], server_protocol = "http2"'])
def test_compression_keeps_vary_etags_and_ranges_right(site, route):
    site.run(f"compress = true\nroutes = [{{ {route} }}]")
    accept = "Accept-Encoding: br, gzip;q=0.5"
    plain, packed = site.get("/a.txt", "Accept-Encoding: gzip;q=0, *"), site.get("/a.txt", accept)
    assert plain.body == gzip.decompress(packed.body) == TEXT
    tag = plain.headers["ETag"]
    for each in (packed, site.get("/a.txt", accept, method="HEAD")):
        assert [each.headers[name] for name in ("ETag", "Content-Encoding", "Accept-Ranges", "Content-Length")] == [
            "W/" + tag,
            "gzip",
            None,
            None,
        ]
    for known in (tag, "W/" + tag):
        same = site.get("/a.txt", accept, f"If-None-Match: {known}")
        assert (same.status, same.headers["ETag"]) == (304, known)
    part = site.get("/a.txt", accept, "Range: bytes=5-999", f"If-Range: {tag}")
    assert (part.status, part.body) == (206, TEXT[5:1000])
    assert {each.headers["Vary"] for each in (plain, packed, same, part)} == {"Accept-Encoding"}
    assert site.get("/a.txt", accept, "Range: bytes=5-", "If-Range: " + packed.headers["Last-Modified"]).status == 200
    for path in ("/a.png", "/fixed/a.txt"):
        resumed = site.get(path, accept, "Range: bytes=5-", "If-Range: " + site.get(path).headers["Last-Modified"])
        assert (resumed.status, resumed.body) == (206, TEXT[5:]), "it is never compressed"
    assert [site.get(path, accept).body for path in ("/a.png", "/fixed/a.txt", "/small.txt")] == [TEXT, TEXT, b"a"]
    assert gzip.decompress(site.get("/zipped/a.txt", accept).body) == TEXT
    for version in ("--http1.0", "--http2-prior-knowledge"):
        assert site.curl(version, "--compressed", "http://127.0.0.1/a.txt") == TEXT.decode()


def test_clients_that_leave_a_silent_event_stream_free_their_places(site):
    listener = site.listen()
    site.run('upper_threshold = 3\nqueue_timeout = "10m"\ntimeout = "10m"\nroutes = [{ servers = ["@9000"] }]')
    servers = []
    for _ in range(4):
        with site.send("/") as client:
            servers.append(listener.accept()[0])
            servers[-1].recv(4096)
            servers[-1].sendall(b"HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\n\r\n")
            assert client.recv(4096).endswith(b"\r\n\r\n")


def test_each_compressed_event_arrives_before_the_next_is_sent(site):
    listener = site.listen()
    site.run('routes = [{ servers = ["@9000"], compress = true }]')
    response = http.client.HTTPResponse(site.send("/", "Accept-Encoding: gzip"))
    server, inflater = listener.accept()[0], zlib.decompressobj(31)
    server.recv(4096)
    server.sendall(b"HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\n\r\n")
    response.begin()
    for size in (1, 70_000, 2):
        event, got = b"data: %s\n\n" % TEXT[:size], b""
        server.sendall(event)
        while len(got) < len(event):
            got += inflater.decompress(response.read1())
        assert got == event
    server.close()
    assert inflater.decompress(response.read()) == b"" and inflater.eof


def login(text: str) -> str:
    return "Authorization: Basic " + base64.b64encode(text.encode()).decode()


def test_passwords_of_htpasswd(site):
    def line(method, user):
        return subprocess.check_output(["htpasswd", "-nb", method, user, "pä:ss"], text=True).strip() + "\n"

    users = site.folder / "users"
    users.write_text(
        line("-B", "ann")
        + line("-5", "bo")
        + line("-s", "old")
        + "yes:$y$j9T$abcd$AI3HZP9PzsLqNn6A6uUAlrX44Zjb3w/H5TcvbO4sby8\n"
    )
    keys = f'routes = [{{ servers = ["@8080"], basic_auth = "{users}" }}, {{ path = "/own", respond = 204, basic_auth = "{users}" }}]'
    director = site.run(keys)
    assert "line 3 of" in director.log()
    assert site.get("/who").headers["WWW-Authenticate"] == 'Basic realm="Restricted"'
    for path, status in (("/own", 204), ("/who", 200)):
        assert {site.get(path, login(f"{user}:pä:ss")).status for user in ("ann", "bo", "yes")} == {status}
        assert {
            site.get(path, login(each)).status
            for each in ("ann:", "ann:pä:s", "ann:pä:ss\0", "old:pä:ss", "eve:pä:ss", "ann")
        } == {401}
    users.write_text(line("-B", "bo") + line("-B", "slow").replace("$05$", "$25$"))
    director.accept(site.text(keys))
    wait_for(lambda: {site.get("/who", login("ann:pä:ss")).status for _ in range(8)} == {401}, 30, "ann is gone")
    link = http.client.HTTPConnection("a")
    link.sock = site.connect()
    for _ in range(2):  # the second time, each worker computes a hash that takes minutes
        link.request("GET", "/who", headers=dict([login("bo:pä:ss").split(": ")]))
        assert link.getresponse().read() == b"8080 "
        waiting = [site.send("/who", login("slow:a")) for _ in range(8)]
    assert waiting


def test_the_default_hash_of_htpasswd(site):
    passwords = {f"u{size}": "ä" * (size // 2) + "x" * (size % 2) for size in (0, 1, 15, 16, 17, 32, 70, 255)}
    lines = [subprocess.check_output(["htpasswd", "-nb", *each], text=True).strip() for each in passwords.items()]
    lines.append(
        "short:" + subprocess.check_output(["openssl", "passwd", "-apr1", "-salt", "a", "b"], text=True).strip()
    )
    assert all("$apr1$" in line for line in lines)
    site.run(f'routes = [{{ servers = ["@8080"], basic_auth_users = {lines} }}]')
    for user, password in {**passwords, "short": "b"}.items():
        assert [site.get("/who", login(f"{user}:{each}")).status for each in (password + "x", password)] == [401, 200]


def test_a_guess_that_waits_too_long_is_no_failure_of_the_route(site):
    site.run(
        f'queue_timeout = "1s"\nroutes = [{{ servers = ["@8080"], basic_auth_users = ["slow:$2y$25${"e" * 53}"] }}]'
    )
    assert site.get("/who", login("slow:a")).status == 429


def test_a_refused_client_gets_no_cookie_and_nothing_that_a_cdn_would_store(site):
    user = subprocess.check_output(["htpasswd", "-nbB", "ann", "a"], text=True).strip()
    site.run(
        f"""add_response_headers = ["Set-Cookie: pass=secret", "CDN-Cache-Control: max-age=9", "Surrogate-Control: max-age=9", "A: b"]
        routes = [{{ servers = ["@8080"], basic_auth_users = ["{user}"] }}, {{ path = "/in", servers = ["@8080"], allow = ["10.0.0.0/8"] }}]"""
    )
    assert site.get("/who", login("ann:a")).headers["Set-Cookie"] == "pass=secret"
    for status, each in (
        (401, site.get("/who")),
        (401, site.get("/who", login("ann:b"))),
        (403, site.get("/in")),
        (400, site.get("/%00")),
    ):
        assert (each.status, each.headers["A"]) == (status, "b")
        assert "secret" not in str(each.headers) and "max-age" not in str(each.headers)


def test_the_variable_for_host_has_one_value(site):
    site.run('routes = [{ servers = ["@8080"], set_response_headers = ["A: ${header:Host} ${header_last:host}"] }]')
    assert (
        "a: b:80 b:80"
        in site.curl("-i", "--http2-prior-knowledge", "-H", "Host: b:80", "http://127.0.0.1/who").splitlines()
    )


@pytest.mark.parametrize("method, readers", [("GET", 3), ("POST", 1)])
def test_retries_do_not_take_a_deadly_request_to_every_server(site, method, readers):
    listener = site.listen()
    site.run(f"retries = 20\nroutes = [{{ servers = {[f'127.0.0.{n}:9000' for n in range(2, 9)]} }}]")
    link, seen = site.send("/", method=method), []
    while link not in select.select([link, listener], [], [], 30)[0]:
        with listener.accept()[0] as server:
            seen.append(server.recv(4096))
    assert (link.recv(12), len(seen)) == (b"HTTP/1.1 502", readers)


def test_monitor_and_servers_up_follow_the_checks(site):
    servers = 'servers = ["@8080", "@8081"]'
    director = site.run(
        CHECK
        + f"""sorry_server = "@9000"\nroutes = [{{ name = "main", {servers} }}, {{ path = "/1", monitor = 1, {servers} }},
        {{ path = "/2", monitor = 2, {servers} }}, {{ path = "/who", servers_up = "main < 2", respond = 410 }}]"""
    )
    for gone, wanted in (("up8082", [200, 200, 200]), ("up8080", [200, 503, 410]), ("up8081", [503, 503, 410])):
        (site.folder / gone).unlink()
        wait_for(
            lambda: [site.get(path).status for path in ("/1", "/2", "/who")] == wanted,
            30,
            f"the routes answer {wanted}",
        )
        assert f"the response is {wanted[1]}" in director.lvsctl("trace", "http://a/2").stdout


def test_the_503_of_a_monitor_is_no_failure(site):
    director = site.run(
        """routes = [{ name = "broken", servers = ["@1"] },
        { name = "monitor", path = "/2", monitor = 2, servers = ["@8080", { address = "@8081", weight = 0 }] }]"""
    )

    def failing():
        assert {site.get(path).status for path in ["/2"] * 20 + ["/"] * 10} == {503}
        names = [route["name"] for route in director.status()["services"][0]["routes"] if route["failing"]]
        return "broken" in names and names

    assert wait_for(failing, 40, "the routes are judged") == ["broken"]


def test_weight_and_proxy_protocol_of_a_route(site):
    keys = (
        CHECK
        + """scheduler = "wrr"\nroutes = [{ servers = [{ address = "@8080", weight = 3 }, "@8081"] },
        { path = "/who/b", servers = ["@8080", { address = "@8081", weight = 7 }] }, { path = "/who/c", servers = ["@8082"], proxy_protocol = "v2" }]"""
    )
    director = site.run(keys)

    def shares(path):
        return collections.Counter(site.curl("-w", "\n", f"http://127.0.0.1{path}?[1-8]").split())

    assert (shares("/who"), shares("/who/b")) == ({"8080": 6, "8081": 2}, {"8080": 1, "8081": 7})
    assert "gets 7 of 8" in director.lvsctl("trace", "http://a/who/b").stdout
    assert site.get("/who/c").body == b"8082 127.0.0.1"
    director.accept(site.text(keys.replace('["@8080",', '[{ address = "@8080", weight = 0 },')))
    wait_for(lambda: shares("/who/b") == {"8081": 8}, 30, "the new weight counts")


@pytest.mark.parametrize("limit, key", [(2, ""), (1, "separate_limits = true")])
def test_each_route_has_its_own_limit(site, limit, key):
    listener = site.listen()
    site.run(
        f"""{key}\nqueue_timeout = "1s"\nroutes = [{{ servers = [{{ address = "@9000", upper_threshold = {limit} }}] }},
        {{ path = "/slow", servers = [{{ address = "@9000", upper_threshold = 1 }}] }}]"""
    )
    busy = [(site.send(path), listener.accept()) for path in ["/"] * limit + ["/slow"]]
    assert [link.recv(12) for link in (site.send("/"), site.send("/slow"))] == [b"HTTP/1.1 503"] * 2 and busy


def test_max_connections_holds_for_all_workers_and_across_a_reload_and_a_restart(site):
    keys = 'forward = "proxy"\nservers = ["@8080"]\nqueue_timeout = "1s"\nmax_connections = '
    director = site.run(keys + "3")
    links = [site.send("/who") for _ in range(9)]

    def served():
        return select.select(links, [], [], 0)[0]

    wait_for(lambda: len(served()) == 3, 30, "three are served")
    director.restart()
    wait_for(lambda: "loses requests" in str(director.alerts()), 30, "the alert comes")
    urgent = wait_for(
        lambda: [each for each in director.status()["daemon"]["alerts"] if each["urgent"]], 30, "it pages"
    )
    assert "max_connections" in urgent[0]["summary"] and urgent[0]["command"].startswith("lvsctl clients")
    assert director.status()["services"][0]["state"] == "failing"
    assert len(served()) == 3
    links.pop(0).close()
    wait_for(lambda: len(served()) == 3, 30, "the next one is served")
    director.accept(site.text(keys + "5"))
    wait_for(lambda: len(served()) == 5, 30, "five are served")


@pytest.mark.parametrize("retry", ["true", "false"])
def test_a_tcp_connection_waits_for_a_server_that_restarts(site, retry):
    site.run(f'forward = "proxy"\nservers = ["@9000"]\nretries = 50\nretry = {retry}')

    def refusals():
        return int(site.node.run(["nstat", "-asz", "TcpAttemptFails"]).stdout.split()[-2])

    before = refusals()
    with site.send("/"):
        wait_for(lambda: refusals() > before, 30, "the first attempt fails")
        assert site.listen().accept()[0].recv(3) == b"GET"


def test_settings_of_http2_and_the_scheme_of_a_server_with_tls(site):
    pem = self_signed(site.folder / "site.pem", "DNS:a")
    server = site.node.start("nghttpd", ["nghttpd", "-v", "-d", site.folder, "9000", pem, pem])
    keys = f"""certificates = ["{pem}"]\nretries = 20\nhttp2_max_streams = 777
        routes = [{{ servers = ["@9000"], server_tls = true, server_verify = "none", server_protocol = "http2" }}]\n"""
    director, url = site.run(keys), "https://127.0.0.1:80/small.txt"
    wait_for(lambda: site.curl("-w", "%{http_version}", url) == "a2", 30, "HTTP/2 works")
    assert ":scheme: https" in server.output()
    assert "STREAMS(0x03):777" in site.node.run(["nghttp", "-v", url]).stdout
    director.accept(site.text(keys + "http2 = false"))
    wait_for(lambda: site.curl("-w", "%{http_version}", url) == "a1.1", 30, "HTTP/2 is off")
