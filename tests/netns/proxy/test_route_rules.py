# SPDX-License-Identifier: GPL-2.0-or-later
"""The rules of routes with real servers: paths, limits, TLS on both sides, servers from DNS, and the server that is bad."""

import json
import re
import signal
import ssl
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

from labkit import topology
from labkit.director import Member
from labkit.waiting import wait_for
from netns import _mirror as mirror
from netns._tls import self_signed

NETWORK = topology.dr(directors=1, servers=3, clients=1)


class Site:
    def __init__(self, cluster):
        self.cluster, self.folder, self.address = cluster, cluster.directory, cluster["d1"].address()
        self.certificate = self_signed(self.folder / "site.pem", "DNS:*.example.org")
        self.s1, self.s2, self.s3 = (cluster[f"s{n}"].address() for n in (1, 2, 3))
        self.client = cluster["c1"].address()

    def start_mirrors(self, *names):
        return [mirror.start(self.cluster[name], self.certificate) for name in names]

    def text(self, keys: str) -> str:
        return f'[global]\nworkers = 2\n[virtual_service.site]\naddress = "{self.address}:80"\n{keys}\n'

    def run(self, keys: str, **files) -> Member:
        self.director = Member(self.cluster["d1"], self.text(keys)).start(**files)
        wait_for(
            lambda: [each["state"] for each in self.director.status()["services"]] == ["up"], 30, "the service is up"
        )
        return self.director

    def connect(self):
        return mirror.connect(self.cluster["c1"], self.address, 80)

    def ask(self, *arguments, **options):
        return mirror.ask(self.connect(), *arguments, **options)


@pytest.fixture
def site(make_cluster):
    return Site(make_cluster(NETWORK))


# ---- paths

NGINX = "daemon off; master_process off; pid {0}/nginx.pid; error_log {0}/nginx.log; events {{}} http {{ access_log off; server {{ listen 8080; root {0}/www; }} }}"
APACHE = """LoadModule mpm_event_module /usr/lib/apache2/modules/mod_mpm_event.so
LoadModule authz_core_module /usr/lib/apache2/modules/mod_authz_core.so
ServerName a\nListen 8080\nPidFile {0}/apache.pid\nErrorLog {0}/apache.log\nDocumentRoot {0}/www\nAllowEncodedSlashes On\nUser nobody\nGroup nogroup
"""
NODE = """require("http").createServer((request, response) => {{
    let text = "no file";
    try {{ text = require("fs").readFileSync(require("path").join("{0}/www", decodeURIComponent(new URL(request.url, "http://a").pathname))); }} catch {{}}
    response.end(text);
}}).listen(8080)"""


def spellings() -> list[str]:
    """Ways to write /admin/secret with the dot segments and escapes of RFC 3986, and with other separators."""
    slashes = ("/", "//", "/./", "%2F", "%2f", "\\", "%5C", "/%2e/")
    starts = ("", "/public/..", "/public/%2e%2e", "/public/.%2E", "/public%2F..", "/public\\..", "/public/..;", "/..")
    return [
        f"{start}{first}{name}{second}secret"
        for start in starts
        for first in slashes
        for second in slashes
        for name in ("admin", "%61dmi%6E")
        if (start + first).startswith("/")
    ]


@pytest.mark.parametrize("step", [5, pytest.param(1, marks=pytest.mark.full)])
def test_no_spelling_of_a_denied_path_reaches_nginx_apache_or_node(site, step):
    for path, text in (("admin/secret", "top secret"), ("public/a b", "open")):
        (site.folder / "www" / path).parent.mkdir(parents=True)
        (site.folder / "www" / path).write_text(text)
    site.folder.chmod(0o755)
    for name, text in (("nginx.conf", NGINX), ("apache.conf", APACHE), ("node.js", NODE)):
        (site.folder / name).write_text(text.format(site.folder))
    site.cluster["s1"].start("nginx", ["nginx", "-c", site.folder / "nginx.conf"])
    site.cluster["s2"].start("apache", ["apache2", "-X", "-f", site.folder / "apache.conf"])
    site.cluster["s3"].start("node", ["node", site.folder / "node.js"])
    servers = {"nginx": site.s1, "apache": site.s2, "node": site.s3}
    routes = ",".join(
        f'{{ host = "{name}", servers = ["{address}:8080"] }}, {{ host = "{name}", path = "/admin/", deny = "{site.client}", '
        f'servers = ["{address}:8080"] }}'
        for name, address in servers.items()
    )
    site.run(f'check = {{ kind = "tcp", interval = "100ms" }}\nroutes = [{routes}]')
    paths = spellings()[::step]
    for name, address in servers.items():
        direct = [
            path
            for path in paths
            if "top secret" in mirror.ask(mirror.connect(site.cluster["d1"], address, 8080), path).text
        ]
        assert len(direct) > 50 // step, f"{name} itself takes these paths for the secret"
        answers = {path: site.ask(path, name) for path in paths}
        assert {answers[path].status for path in direct} == {400, 403}
        assert [path for path in paths if "top secret" in answers[path].text] == []
        assert site.ask("/public//./%61%20b", name).text == "open"


def test_trace_says_what_the_proxy_does(site):
    site.start_mirrors("s1")
    director = site.run(f'max_body = 10\nmax_headers = 20\nroutes = [{{ servers = ["{site.s1}:8080"] }}]')

    def traced(*options):
        return json.loads(director.lvsctl("trace", "--json", "http://a/", "--from", site.client, *options).stdout)

    def response_to(method, target, headers):
        with site.connect() as client:
            client.sendall("\r\n".join([f"{method} {target} HTTP/1.1", "Host: a", *headers, "", ""]).encode())
            return client.recv(100).split()[1].decode()

    assert traced()["server"] == traced("--header=Host: b")["server"] == f"{site.s1}:8080"
    for status, method, headers in (
        ("413", "POST", ["Content-Length: 11"]),
        ("501", "CONNECT", []),
        ("400", "POST", ["Content-Length: x"]),
        ("431", "GET", [f"X-{n}: 1" for n in range(30)]),
    ):
        assert response_to(method, "a" if method == "CONNECT" else "/", headers) == status
        answer = traced("--method", method, *(f"--header={line}" for line in headers))
        assert answer["server"] is None and f"The response is {status}" in answer["why"], answer

    director.lvsctl("block", "--force", site.client)
    answer = traced()
    assert answer["server"] is None and "The connection is reset: the client is blocked" in answer["why"]


def test_trace_explains_the_route_of_a_request(site):
    (site.folder / "office").write_text("10.0.0.0/8\n")
    director = site.run(
        f"""trusted_proxies = "192.0.2.7"\nroutes = [{{ servers = ["{site.s1}:8080"] }}, {{ path = "/api/", method = "POST", respond = 405 }},
        {{ name = "api", path = "/api/", strip_prefix = true, allow = "{site.folder}/office", servers = ["{site.s2}:8080"] }}]"""
    )
    text = director.lvsctl("trace", "http://a.example.org//api/x?y", "--from", "10.1.1.1").stdout
    for line in (
        "The path is normalised to /api/x",
        "Route api:",
        "not *: it matches, but its path is shorter",
        "does not meet its `method`",
        "The path becomes /x?y",
        f"It goes to {site.s2}:8080",
    ):
        assert line in text, text
    assert (
        "The response is 403: the client is not allowed"
        in director.lvsctl("trace", "http://a/api/x", "--from", "192.0.2.1").stdout
    )
    assert (
        "It goes to"
        in director.lvsctl(
            "trace", "http://a/api/x", "--from", "192.0.2.7", "--header", "X-Forwarded-For: 10.1.1.1"
        ).stdout
    )
    assert "The response is 405" in director.lvsctl("trace", "http://a/api/x", "--method", "POST").stdout


# ---- limits


def test_limits_have_one_count_over_workers_reloads_and_restarts(site):
    keys = 'rate_limit = "30/1h"\nmax_client_connections = 8\nroutes = [{ respond = 200 }]\n'
    director = site.run(keys)
    with ThreadPoolExecutor(3) as pool:
        assert set(pool.map(lambda _: site.ask().status, range(20))) == {200}
    director.accept(site.text(keys + 'error_pages = ["429: Slow down."]'))
    assert [site.ask().status for _ in range(5)] == [200] * 5
    director.restart()
    answers = [site.ask() for _ in range(8)]
    assert [each.status for each in answers] == [200] * 5 + [429] * 3
    assert answers[-1].text == "Slow down." and 3000 < int(answers[-1].header("retry-after")) <= 7200

    def is_served(link):
        try:
            link.sendall(b"GET / HTTP/1.1\r\nHost: a\r\n\r\n")
            return link.recv(1000).startswith(b"HTTP/1.1 429")
        except ConnectionError:
            return False

    def hold():
        try:
            held.extend(link for link in [site.connect()] if is_served(link))
        except ConnectionError:
            pass
        return len(held)

    held = []
    wait_for(lambda: hold() == 8, 20, "the client has its eight connections")
    assert [hold() for _ in range(10)] == [8] * 10
    for pid in director.children("lvsd-proxy"):
        subprocess.run(["kill", "-KILL", str(pid)], check=True)
    held.clear()
    wait_for(lambda: hold() == 8, 20, "the connections of dead workers no longer count")


def test_a_tcp_proxy_follows_its_file_of_networks_at_a_reload_and_cuts_nobody(site):
    site.start_mirrors("s1")
    (site.folder / "blocked").write_text("# nobody yet\n")
    keys = f'forward = "proxy"\ndeny = "{site.folder}/blocked"\nservers = ["{site.s1}:5432"]'
    director = site.run(keys)
    session = site.connect()
    assert session.recv(2) == b"s1"
    (site.folder / "blocked").write_text("no address\n")
    director.reload(site.text(keys))
    assert not director.status()["daemon"]["config"]["last_ok"]
    wait_for(lambda: "whose line 1 is no address" in director.log(), 20, "the log says why")
    (site.folder / "blocked").write_text(f"{site.client}\n")
    director.accept(site.text(keys))

    def is_refused():
        try:
            return not site.connect().recv(2)
        except ConnectionResetError:
            return True

    wait_for(is_refused, 20, "a new connection gets a reset")
    session.sendall(b"x")
    assert session.recv(1) == b"x"


# ---- TLS


def issue(folder, name: str, authority=None, days: int = 30):
    """A certificate with its key. Without `authority` it is one."""
    path = folder / f"{name}.pem"
    by = ["-CA", authority, "-addext", "basicConstraints=CA:false"] if authority else []
    path.write_bytes(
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
                f"/O=Lab/CN={name}",
                "-keyout",
                "-",
                *by,
            ],
            check=True,
            capture_output=True,
        ).stdout
    )
    return path


def test_tls_to_servers_is_verified_reused_and_resumed(site):
    authority = issue(site.folder, "ca")
    (site.cluster["s1"].directory / "clients.pem").write_bytes(authority.read_bytes())
    site.start_mirrors("s1")
    own = f'server_ca = "{site.certificate}", servers = ["{site.s1}:6443"]'
    director = site.run(
        f"""server_tls = true\nserver_client_certificate = "{issue(site.folder, "director", authority)}"\nroutes = [
        {{ server_name = "${{host}}", {own} }}, {{ path = "/address", {own} }}, {{ path = "/ca", server_verify = "ca", {own} }},
        {{ path = "/system", server_name = "www.example.org", servers = ["{site.s1}:6443"] }},
        {{ path = "/none", server_verify = "none", servers = ["{site.s1}:6443"] }}, {{ path = "/plain", servers = ["{site.s1}:8080"] }},
        {{ path = "/h2", server_protocol = "http2", server_verify = "none", servers = ["{site.s1}:6443"] }}]"""
    )
    answers = [site.ask() for _ in range(8)]
    assert {(each["name"], each["certificate"]) for each in answers} == {("www.example.org", True)}
    assert len({each["peer"][1] for each in answers}) <= 2, "each worker has one connection"
    assert site.ask(host="shop.example.org")["name"] == "shop.example.org"
    assert sum(site.ask("/close")["resumed"] for _ in range(10)) >= 8
    assert site.ask(method="POST", body=bytes(3_000_000))["size"] == 3_000_000
    assert (site.ask("/ca").status, site.ask("/none").status) == (200, 200)
    for path, host, why in (
        ("/", "other.example.net", "hostname mismatch"),
        ("/address", "a", "IP address mismatch"),
        ("/system", "a", "self-signed"),
        ("/plain", "a", "does not speak TLS"),
        ("/h2", "a", "does not offer HTTP/2"),
    ):
        assert site.ask(path, host).status == 503, path
        wait_for(lambda: why in director.log(), 20, f"the log says: {why}")
    director.reload(
        site.text(f'server_tls = true\nserver_ca = "/etc/hostname"\nroutes = [{{ servers = ["{site.s1}:6443"] }}]')
    )
    assert "no certificate in PEM format" in director.status()["daemon"]["config"]["last_error"]


def test_client_certificates_are_required_or_optional_and_a_new_authority_ends_resumption(site):
    def client(certificate=None):
        context = ssl._create_unverified_context()
        if certificate:
            context.load_cert_chain(certificate)
        return context

    def subject(context, path="/"):
        try:
            answer = site.ask(path, tls=context, headers=["X-Who: forged"])
            return answer.seen("x-who") if answer.status == 200 else answer.status
        except (ssl.SSLError, ConnectionError):
            return "refused"

    def resume(session):
        with alice.wrap_socket(site.connect(), session=session) as link:
            link.sendall(b"GET / HTTP/1.1\r\nHost: a\r\n\r\n")
            return link.recv(12), link.session_reused, link.session

    site.start_mirrors("s1")
    authority, other = issue(site.folder, "ca"), issue(site.folder, "other")
    alice, mallory = client(issue(site.folder, "alice", authority)), client(issue(site.folder, "mallory", other))
    keys = f"""certificates = ["{site.certificate}"]\nset_headers = ["X-Who: ${{client_subject}}"]
        routes = [{{ servers = ["{site.s1}:8080"] }}, {{ path = "/admin", require_client_certificate = true, servers = ["{site.s1}:8080"] }}]\n"""
    director = site.run(keys + f'client_ca = "{authority}"')
    assert [subject(each) for each in (alice, mallory, client())] == [["CN=alice,O=Lab"], "refused", "refused"]
    director.accept(site.text(keys + f'client_ca = "{authority}"\nclient_certificate = "optional"'))
    wait_for(lambda: all(subject(client()) == [] for _ in range(5)), 20, "a client needs no certificate")
    assert [subject(each, "/admin") for each in (alice, mallory, client())] == [["CN=alice,O=Lab"], "refused", 403]
    _, is_resumed, session = resume(resume(None)[2])
    assert is_resumed
    with alice.wrap_socket(site.connect()) as idle:
        idle.sendall(b"HEAD /admin HTTP/1.1\r\nHost: a\r\n\r\n")
        assert idle.recv(1000).startswith(b"HTTP/1.1 200")
        director.accept(site.text(keys + f'client_ca = "{other}"\nclient_certificate = "optional"'))
        assert idle.recv(1000) == b"", "the connection of the former authority closes"
    wait_for(lambda: all(subject(mallory) != "refused" for _ in range(5)), 20, "the new authority counts")
    with pytest.raises((ssl.SSLError, ConnectionError)):
        resume(session)


# ---- servers by name

UNBOUND = 'server:\n interface: 127.0.0.1\n username: ""\n chroot: ""\n pidfile: ""\n use-syslog: no\n module-config: "iterator"\n local-zone: "." static\n'


def test_routes_follow_addresses_and_srv_records_and_keep_them_through_an_outage(site):
    def serve(*records):
        config = site.folder / "unbound.conf"
        config.write_text(
            UNBOUND
            + "".join(
                f' local-data: "{each}"\n'
                for each in (*records, *(f"s{n}.lab. 0 A {getattr(site, f's{n}')}" for n in (1, 2, 3)))
            )
        )
        process = site.cluster["d1"].start(f"unbound-{len(started)}", ["unbound", "-d", "-c", config])
        wait_for(lambda: "start of service" in process.output(), 20, "unbound runs")
        started.append(process)

    def reached(path):
        return {(each["server"], each["port"]) for each in (site.ask(path) for _ in range(16))}

    started = []
    site.start_mirrors("s1", "s2", "s3")
    serve(
        f"web.lab. 0 A {site.s1}",
        f"web.lab. 0 A {site.s2}",
        "_http._tcp.lab. 0 SRV 10 3 8081 s1.lab.",
        "_http._tcp.lab. 0 SRV 10 1 8008 s1.lab.",
        "_http._tcp.lab. 0 SRV 20 1 8081 s3.lab.",
    )
    director = site.run(
        'resolve = "follow"\nroutes = [{ servers = [{ address = "web.lab:8080", name = "web" }] }, { path = "/srv", servers = [{ srv = "_http._tcp.lab" }] }]',
        hosts="",
        resolv_conf="nameserver 127.0.0.1\n",
    )
    wait_for(lambda: len(director.servers("site")) == 5, 20, "both names have their servers")
    wait_for(
        lambda: (reached("/"), reached("/srv")) == ({("s1", 8080), ("s2", 8080)}, {("s1", 8081), ("s1", 8008)}),
        20,
        "all of tier 0 serve",
    )
    assert f"web {site.s2}:8080" in director.screen("site") and director.alerts() == []
    director.lvsctl("drain", "--now", "site/s1.lab")
    director.lvsctl("drain", "--now", f"site/{site.s1}:8080")
    wait_for(lambda: (reached("/"), reached("/srv")) == ({("s2", 8080)}, {("s3", 8081)}), 20, "the next tier serves")
    started[-1].stop(signal.SIGKILL)
    wait_for(lambda: "; and 1 more" in str(director.status()["daemon"]["alerts"]), 30, "both names share an alert")
    assert director.process.stop(signal.SIGUSR2) == 0
    director.start(hosts="", resolv_conf="nameserver 127.0.0.1\n")
    assert reached("/") == {("s2", 8080)}
    serve(f"web.lab. 0 A {site.s3}", "_http._tcp.lab. 0 SRV 1 1 8008 s2.lab.")
    wait_for(
        lambda: (reached("/"), reached("/srv")) == ({("s3", 8080)}, {("s2", 8008)}),
        30,
        "the new records count, and no override has moved",
    )
    assert not [each for each in director.alerts() if each.startswith("host-name")]
    director.lvsctl("enable", "web")
    started[-1].stop(signal.SIGKILL)
    serve(f"web.lab. 0 A {site.s1}")
    wait_for(
        lambda: reached("/") == {("s1", 8080)}, 30, "`enable` of the name has also reached the address that was gone"
    )


# ---- the server that is bad


def test_a_failing_and_a_slow_server_are_shown_and_then_ejected(site):
    def load():
        with ThreadPoolExecutor(12) as pool:
            return [each["server"] for each in pool.map(lambda _: site.ask(), range(24))]

    site.start_mirrors("s1", "s2", "s3")
    mirror.set_statuses(site.cluster["s2"], {"*": 500, "/health": 200})
    (site.cluster["s3"].directory / "delay").write_text("1.5")
    servers = ", ".join(
        f'{{ address = "{getattr(site, name)}:8080", name = "web-{name}" }}' for name in ("s1", "s2", "s3")
    )
    keys = f'check = {{ kind = "http", path = "/health", timeout = "10s" }}\nroutes = [{{ name = "shop", servers = [{servers}] }}]\n'
    metrics = '[metrics]\nlisten = "127.0.0.1:9000"'
    director = site.run(keys + metrics)
    alerts = [
        f"server-outlier: server web-{name} {getattr(site, name)}:8080 of site is far worse than its neighbours in pool shop"
        for name in ("s2", "s3")
    ]
    # Until the slow server has answered, half of the responses are errors. So the route may count as failing, too.
    wait_for(
        lambda: load() and [each for each in director.alerts() if not each.startswith("route-failing")] == alerts,
        60,
        "both servers have an alert",
    )
    rows = {
        line.split()[0]: line.split()
        for line in reversed(director.screen("site").splitlines())
        if line.startswith("web-")
    }
    assert "0%" in rows["web-s1"] and "100%" in rows["web-s2"], rows
    assert float(re.search(r" ([\d.]+) ?s\b", " ".join(rows["web-s3"]).partition("%")[2])[1]) >= 1.5, rows
    text = site.cluster["d1"].run(["curl", "-s", "http://127.0.0.1:9000/metrics"]).stdout
    assert f'lvsd_server_outlier{{service="site",server="{site.s2}:8080",name="web-s2",pool="shop"}} 1' in text
    assert (
        f'lvsd_server_responses_total{{service="site",server="{site.s1}:8080",name="web-s1",pool="shop",status="5xx"}} 0'
        in text
    )
    director.accept(site.text(keys + "passive_check = true\n" + metrics))
    wait_for(lambda: set(load()) == {"s1"}, 30, "only the good server is left")
    director.lvsctl("drain", "--now", "web-s1")
    wait_for(lambda: set(load()) == {"s2", "s3"}, 30, "bad servers are better than none")
