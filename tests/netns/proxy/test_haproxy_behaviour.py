# SPDX-License-Identifier: GPL-2.0-or-later
"""Debian's HAProxy and the imported file have the same checks, limits, retries, persistence, logins and compression.
No client notices the tuning that the import leaves out without a LOOK."""

import base64
import gzip
import http.client
import re
import socket
import ssl
import threading
from collections import defaultdict
from contextlib import suppress
from pathlib import Path

import pytest

from labkit.director import Director
from labkit.waiting import wait_for
from netns import _mirror as mirror
from netns._tls import self_signed
from netns.proxy.test_from_haproxy import CLIENTS, HAPROXY, LVSD, NETWORK, OFFICE, Site

BOTH = (HAPROXY, LVSD)
SOURCE_OF = {HAPROXY: HAPROXY, LVSD: "192.0.2.2"}
DEFAULTS = "defaults\nmode http\n" + "".join(
    f"timeout {each} 30s\n" for each in ("connect", "client", "server", "check")
)
S1, S2, S3 = (f"server s{n} 192.0.2.1{n}:8080" for n in (1, 2, 3))
TUNING = Path(__file__).resolve().parents[3] / "lvsd/tools/import/haproxy/tuning.cpp"


class Pair(Site):
    def start(self, text: str, top: str = "") -> None:
        imported = self.translate(
            f"global\nmaxconn 1000\n{top}\n{DEFAULTS}{text}\n{DEFAULTS}listen ready\nbind :79\nmonitor-uri /\n"
        )
        assert imported.returncode == 0, imported.stderr + imported.stdout
        self.haproxy = self.cluster["d2"].start("haproxy", ["haproxy", "-db", "-C", self.folder, "-f", "haproxy.cfg"])
        self.director = Director(self.cluster["d1"], imported.stdout).start()
        wait_for(
            lambda: "Fatal" in self.haproxy.output() or all(":79 " in self.sockets(to, "-l") for to in BOTH),
            60,
            "both listen",
        )
        assert "Fatal" not in self.haproxy.output(), self.haproxy.output()

    def sockets(self, to: str, *words) -> str:
        return self.cluster["d1" if to == LVSD else "d2"].run(["ss", "-Htn", *words]).stdout

    def same(self, observe):
        theirs, ours = map(observe, BOTH)
        assert ours == theirs, self.director.config.read_text()
        return ours

    def wait_status(self, status: int, port: int, path: str = "/") -> None:
        for to in BOTH:
            wait_for(lambda: self.ask(port, path, to=to).status == status, 30, f"{to}:{port}{path} answers {status}")

    def send(self, to: str, port: int, path: str = "/", headers: str = "") -> socket.socket:
        link = mirror.connect(self.cluster["c1"], to, port)
        link.sendall(f"GET {path} HTTP/1.1\r\nHost: a\r\n{headers}\r\n".encode())
        return link

    def serve(self, port: int, gate: threading.Event | None = None) -> dict:
        """Starts a server on s1 that answers /404 with that status. Returns the heads of its requests, by the sender's address."""
        listener = self.cluster["s1"].in_namespace(lambda: socket.create_server(("", port)))
        listener.settimeout(120)
        heads = defaultdict(list)

        def answer(link, peer):
            with suppress(OSError), link, link.makefile("rb") as stream:
                lines = list(iter(lambda: stream.readline().decode().strip().lower(), ""))
                heads[peer[0]].append(tuple(re.sub("^proxy .*", "proxy", line) for line in lines))
                if gate:
                    gate.wait(60)
                status = re.search(r" /(\d+) ", " ".join(lines) + " /200 ")[1]
                kind = "image/png" if ".png" in " ".join(lines) else "text/html"
                link.sendall(
                    f"HTTP/1.1 {status} X\r\nConnection: close\r\nContent-Type: {kind}\r\nContent-Length: 600\r\n\r\n{'ready ' * 100}".encode()
                )

        def accept():
            with suppress(OSError), listener:
                while True:
                    threading.Thread(target=answer, args=listener.accept(), daemon=True).start()

        threading.Thread(target=accept, daemon=True).start()
        return heads


@pytest.fixture
def pair(make_cluster):
    return Pair(make_cluster(NETWORK))


def response_on(link) -> http.client.HTTPResponse:
    response = http.client.HTTPResponse(link)
    response.begin()
    return response


def step(path: str) -> str:
    return f"http-check connect;http-check send meth GET uri {path};http-check expect status 200;"


# Whether the server is up, and the lines of the backend; then the options of the server, and the lines of `defaults`.
CHECKS = (
    (True, "option httpchk"),
    (True, "option httpchk /302"),
    (False, "option httpchk HEAD /404"),
    (True, "option httpchk OPTIONS *"),
    (True, "option httpchk GET / HTTP/1.1"),
    (True, "option httpchk GET /a;http-check send ver HTTP/1.1 hdr Host b hdr X-C d"),
    (True, r"option httpchk GET /404;http-check expect ! rstatus ^5"),
    (False, "option httpchk GET /;http-check expect ! status 200"),
    (True, "option httpchk GET /401;http-check expect rstatus (200|401)"),
    (True, "option httpchk GET /500;http-check expect string ready"),
    (False, "option httpchk GET /;http-check expect ! string dy"),
    (True, "option httpchk GET /;http-check expect ! rstring bu+sy"),
    (True, "option httpchk;" + step("/a") + step("/b")),
    (False, "option httpchk;" + step("/500") + step("/500")),
    (False, "option httpchk;" + step("/a") + step("/500")),
    (True, "option httpchk GET /302", "", "option httpchk GET /a;http-check expect status 200"),
    (False, "", "", "option httpchk GET /302;http-check expect status 200"),
    (True, "http-check send hdr X-C d", "", "option httpchk GET /500"),
    (True, "option httpchk", "send-proxy"),
    (True, "option httpchk;" + step("/a"), "send-proxy"),
    (True, "option httpchk", "check-send-proxy"),
    (True, "option httpchk;http-check connect send-proxy;http-check send uri /a"),
    (
        True,
        r"option tcp-check;tcp-check connect;tcp-check send a\n\n;tcp-check expect string ready;"
        r"tcp-check connect;tcp-check send b\n\n;tcp-check expect string ready",
    ),
)


def test_checks_send_the_same_requests_and_reach_the_same_verdicts(pair):
    text, heads = "", {}
    for port, (_, lines, options, inherited, *_) in enumerate(((*each, "", "") for each in CHECKS), 2000):
        heads[port] = pair.serve(port)
        text += (
            f"{DEFAULTS}{inherited};listen l{port};bind :{port};monitor-uri /;monitor fail if {{ nbsrv(l{port}) eq 0 }};{lines};"
            f"server s 192.0.2.11:{port} check inter 1s fall 1 rise 1 {options};"
        )
    pair.start(text.replace(";", "\n"))

    def requests(port, to):
        return {
            tuple(line for line in head if line not in ("user-agent: lvsd", "accept: */*"))
            for head in heads[port][SOURCE_OF[to]]
            if head
        }

    for port, (is_up, *_) in enumerate(CHECKS, 2000):
        wait_for(lambda: all(len(heads[port][each]) >= 3 for each in SOURCE_OF.values()), 30, "both have ended a check")
        pair.same(lambda to: requests(port, to))
        pair.wait_status(200 if is_up else 503, port)


def test_an_external_check_gets_the_same_arguments(pair):
    program = pair.folder / "check"
    program.write_text(
        '#!/bin/sh\n[ "$* $HAPROXY_SERVER_NAME $HAPROXY_SERVER_ADDR $HAPROXY_PROXY_NAME" = "0.0.0.0 80 192.0.2.12 8080 s2 192.0.2.12 l" ]\n'
    )
    program.chmod(0o755)
    pair.start(
        f"listen l\nbind :80\noption external-check\nexternal-check command {program}\ndefault-server check inter 1s\n{S2}\n{S1}",
        "external-check\ninsecure-fork-wanted",
    )
    for to in BOTH:
        wait_for(lambda: pair.servers(4, 80, to=to) == ["s2"] * 4, 30, "only s2 passes")


def test_rules_follow_the_health_of_servers(pair):
    checked = "option httpchk /health\ndefault-server check inter 500ms fall 1 rise 1"
    pair.start(
        "frontend f\nbind :80\nuse_backend spare if { nbsrv(main) lt 2 }\ndefault_backend main\n"
        "frontend m\nbind :81\nmonitor-uri /\nmonitor fail if { nbsrv(main) le 1 } || { nbsrv(stream) eq 0 }\n"
        f"backend main\n{checked}\n{S1}\n{S2}\nbackend spare\n{S3}\nlisten stream\nmode tcp\nbind :82\n{checked}\n{S3}"
    )
    for failed, status, servers in (
        (None, 200, {"s1", "s2"}),
        ("s3", 503, {"s1", "s2"}),
        (None, 200, {"s1", "s2"}),
        ("s2", 503, {"s3"}),
    ):
        for name in ("s2", "s3"):
            pair.fail(name, *["/health"] * (name == failed))
        pair.wait_status(status, 81)
        for to in BOTH:
            wait_for(lambda: set(pair.servers(8, 80, to=to)) == servers, 30, f"{to} uses {servers}")


def test_two_backends_have_each_others_server_as_their_backup(pair):
    pair.start(
        "option httpchk /health\ndefault-server check inter 500ms fall 1 rise 1\n"
        "frontend f\nbind :80\nuse_backend b if { path /b }\ndefault_backend a\n"
        f"backend a\n{S1}\n{S2} backup\nbackend b\n{S2}\n{S1} backup"
    )

    def servers(to):
        return [set(pair.servers(4, 80, path, to=to)) for path in ("/a", "/b")]

    for failed, of_a, of_b in ((None, "s1", "s2"), ("s1", "s2", "s2"), (None, "s1", "s2"), ("s2", "s1", "s1")):
        for name in ("s1", "s2"):
            pair.fail(name, *["/health"] * (name == failed))
        for to in BOTH:
            wait_for(lambda: servers(to) == [{of_a}, {of_b}], 30, f"{to} uses {of_a} and {of_b}")


def test_a_monitor_beside_the_statistics_answers(pair):
    pair.start("frontend operators\nbind :80\nstats enable\nstats uri /stats\nmonitor-uri /up")
    assert pair.same(lambda to: pair.ask(80, "/up", to=to).status) == 200


def test_an_ipv6_client_reaches_a_server_whose_name_has_only_ipv4(pair):
    hosts = pair.folder / "hosts"
    hosts.write_text("192.0.2.11 app.example.org\n")
    with_hosts = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', hosts]
    file = pair.folder / "haproxy.cfg"
    file.write_text(
        DEFAULTS
        + "".join(
            f"listen {mode}\nmode {mode}\nbind [::1]:{port}\nserver s app.example.org:8080 check\n"
            for mode, port in (("http", 80), ("tcp", 81))
        )
    )

    d1, d2 = pair.cluster["d1"], pair.cluster["d2"]
    d2.start("haproxy", [*with_hosts, "haproxy", "-db", "-f", file])
    Director(d1, d1.run([*with_hosts, "lvsctl", "import", file]).stdout).start(hosts=hosts.read_text())
    for node in (d2, d1):
        for port in (80, 81):
            wait_for(lambda: mirror.ask(mirror.connect(node, "::1", port))["server"] == "s1", 30, f"{node.name} serves")


def test_limits(pair):
    gate = threading.Event()
    heads = pair.serve(2000, gate)
    pair.start(
        "listen few\nmode tcp\nbind :81\nmaxconn 2\nbacklog 50\nserver s 192.0.2.11:5432\n"
        "frontend f\nbind :80\nuse_backend b if { path /b }\nuse_backend c if { path /c }\ndefault_backend a\n"
        + "".join(
            f"backend {name}\ntimeout queue 1s\nserver s 192.0.2.11:2000 maxconn {limit}\n"
            for name, limit in zip("abc", (1, 1, 2))
        )
        + f"listen large\nbind :82\n{S1}",
        "tune.bufsize 32768\ntune.http.maxhdr 30",
    )
    held = []
    for to in BOTH:
        links = [mirror.connect(pair.cluster["c1"], to, 81) for _ in range(3)]
        assert [each.recv(2) for each in links[:2]] == [b"s1"] * 2
        held += [pair.send(to, 80, path) for path in ("/a", "/b", "/c", "/c")]
        wait_for(lambda: len(heads[SOURCE_OF[to]]) == 4, 30, "each backend has reached its own limit")
        assert [response_on(each).status for each in [pair.send(to, 80, path) for path in ("/a", "/b", "/c")]] == [
            503
        ] * 3
        assert pair.sockets(to, "-l", "sport = :81").split()[1] == "1", "the third client waits"
        links[0].close()
        assert links[2].recv(2) == b"s1"
    gate.set()
    assert {response_on(each).status for each in held} == {200}
    sizes = (["A: " + "a" * 30000], ["A: " + "a" * 33000], ["A: a"] * 20, ["A: a"] * 40)
    assert pair.same(lambda to: [pair.ask(82, to=to, headers=each).status == 200 for each in sizes]) == [
        True,
        False,
        True,
        False,
    ]


@pytest.mark.parametrize("balance", ["source", "uri", "url_param document", "hdr(host)"])
def test_requests_with_one_key_wait_for_one_server(pair, balance):
    gate = threading.Event()
    servers = [pair.serve(port, gate) for port in (2000, 2001)]
    pair.start(
        f"listen l\nbind :80\nbalance {balance}\ndefault-server maxconn 2\nserver a 192.0.2.11:2000\nserver b 192.0.2.11:2001"
    )
    links = [pair.send(to, 80, "/a?document=7") for to in BOTH for _ in range(8)]
    for to in BOTH:
        assert pair.ask(79, to=to).status == 200  # the requests before this one have arrived
    gate.set()
    assert {response_on(each).status for each in links} == {200}
    assert pair.same(lambda to: sorted(len(heads[SOURCE_OF[to]]) for heads in servers)) == [0, 8]


def test_retries(pair):
    closed = "server closed 192.0.2.11:2001"
    pair.start(
        "".join(
            f"listen {mode}\nmode {mode}\nbind :{port}\nretries 20\nserver s 192.0.2.11:2000\n"
            for mode, port in (("http", 80), ("tcp", 81))
        )
        + f"listen never\nbind :82\nretries 0\n{closed}\n{S2}\nlisten other\nbind :83\noption redispatch\n{closed}\n{S2}\n"
        f"listen once\nbind :84\nretries 1\n{closed}"
    )
    waiting = [pair.send(to, port) for to in BOTH for port in (80, 81)]
    assert pair.same(lambda to: {pair.ask(82, to=to).status for _ in range(8)}) == {200, 503}
    assert pair.same(lambda to: pair.servers(4, 83, to=to)) == ["s2"] * 4
    assert pair.same(lambda to: pair.ask(84, to=to).status) == 503
    pair.serve(2000)
    assert [response_on(each).status for each in waiting] == [200] * 4


def test_persistence_through_a_failure(pair):
    table = "stick-table type ip size 1k expire 1h\nstick on src"
    ways = {80: table, 81: "mode tcp\n" + table, 82: "balance source", 83: "cookie to insert indirect"}
    pair.start(
        "option httpchk /health\ndefault-server check inter 500ms fall 1 rise 1\n"
        + "".join(f"listen l{port}\nbind :{port}\n{way}\n{S1} cookie a\n{S2} cookie b\n" for port, way in ways.items())
        + "frontend m\nbind :90\n"
        + "".join(f"http-request deny if {{ path /{n} }} !{{ nbsrv(l80) eq {n} }}\n" for n in (1, 2))
        + "http-request return"
    )
    cookies = defaultdict(list)

    def server(to, port):
        answer = pair.ask(port, to=to, headers=cookies[to, port])
        if answer.header("set-cookie"):
            cookies[to, port] = ["Cookie: " + answer.header("set-cookie").split(";")[0]]
        return answer["server"]

    def set_health(name, is_up):
        line = f"/{name} is {'UP' if is_up else 'DOWN'}"
        before = pair.haproxy.output().count(line)
        pair.fail(name, *["/health"] * (not is_up))
        wait_for(lambda: pair.haproxy.output().count(line) >= before + len(ways), 30, "HAProxy has the verdict")
        pair.wait_status(200, 90, "/2" if is_up else "/1")

    pair.wait_status(200, 90, "/2")
    hashed = {to: server(to, 82) for to in BOTH}
    for failed, other in (("s1", "s2"), ("s2", "s1")):
        set_health(failed, False)
        wait_for(lambda: {server(to, port) for to in BOTH for port in ways} == {other}, 30, "all clients move")
        set_health(failed, True)
        wait_for(lambda: {to: server(to, 82) for to in BOTH} == hashed, 30, "a hash brings its clients back")
        assert pair.same(lambda to: [server(to, port) for port in (80, 81, 83) * 4]) == [other] * 12


@pytest.mark.parametrize("stage", ["http-response", "http-after-response"])
def test_header_rules_change_the_sticky_cookie_alike_or_need_a_review(pair, stage):
    rules = {
        "replace": r'replace-header Set-Cookie (.*) "\1; SameSite=None"',
        "delete": "del-header Set-Cookie",
        "set": "set-header Set-Cookie other=1",
        "add": "add-header Set-Cookie other=1",
    }
    sections = {
        name: f"listen l{port}\nbind :{port}\ncookie to insert\n{stage} {rule}\n{S1} cookie a\n"
        for port, (name, rule) in enumerate(rules.items(), 2000)
    }
    accepted = [name for name in rules if pair.translate(DEFAULTS + sections[name]).returncode == 0]
    pair.start("".join(sections[name] for name in accepted))

    def cookies(to, port):
        values = [value for name, value in pair.ask(port, to=to).headers if name == "set-cookie"]
        return sorted(value.lower().replace("; httponly", "") for value in values)

    for port, name in enumerate(rules, 2000):
        if name in accepted:
            pair.same(lambda to: cookies(to, port))
    assert accepted == (["delete", "set", "add"] if stage == "http-response" else ["replace", "add"])


def test_logins_certificates_compression_and_logs(pair):
    hashed = pair.cluster["c1"].run(["openssl", "passwd", "-5", "two"]).stdout.strip()
    heads = pair.serve(2000)
    pair.start(
        f"listen logged\nbind :80\nlog global\nhttp-request auth realm Staff unless {{ http_auth(staff) }} || {{ src {OFFICE} }}\n"
        "http-request auth realm Staff if { path /admin } !{ http_auth_group(staff) admins }\n"
        f"http-request redirect code 301 location /new if {{ path /old }}\n{S1}\n"
        "listen quiet\nbind :81\ncompression algo gzip\ncompression type text/\ncompression offload\nserver s 192.0.2.11:2000\n"
        "listen tls\nbind :443 ssl crt site.pem ciphers ECDH+AESGCM:ECDH+3DES:!aNULL alpn http/1.1 verify optional ca-file ca.pem\n"
        f"bind :82 crt site.pem\nhttp-request deny if {{ path /admin }} !{{ ssl_c_used }}\n{S1}\n"
        f"userlist staff\ngroup admins users ann\nuser ann insecure-password secret-one\nuser bob password {hashed}",
        "log stdout local0",
    )
    assert "secret-one" not in pair.director.config.read_text()

    def compressed(to, path, coding):
        response = response_on(pair.send(to, 81, path, f"Accept-Encoding: {coding}\r\n"))
        assert (gzip.decompress if response.getheader("content-encoding") else bytes)(
            response.read()
        ) == b"ready " * 100
        return response.getheader("content-encoding")

    asked = (("/unlogged", "gzip"), ("/", "br"), ("/a.png", "gzip"), ("/404", "gzip"))
    assert pair.same(lambda to: [compressed(to, *each) for each in asked]) == ["gzip", None, None, None]
    assert "gzip" not in str(heads)

    def logged_in(to, path, login, source):
        answer = pair.ask(
            80,
            path,
            to=to,
            source=source,
            headers=["Authorization: Basic " + base64.b64encode(login).decode()] * bool(login),
        )
        return answer.status, (answer.header("www-authenticate") or "").split(",")[0], answer["headers"]

    answers = pair.same(
        lambda to: [
            logged_in(to, path, login, source)
            for path in ("/", "/admin", "/old")
            for source in CLIENTS[1:]
            for login in (b"", b"ann:secret-one", b"ann:two", b"bob:two")
        ]
    )
    assert {each[0] for each in answers} == {200, 301, 401}
    wait_for(lambda: "/old" in pair.director.log() and "(logged/HTTP)" in pair.haproxy.output(), 30, "both log")
    assert "/unlogged" not in pair.director.log() and "(quiet/HTTP)" not in pair.haproxy.output()
    known = ssl._create_unverified_context(certfile=pair.folder / "site.pem")
    known.set_alpn_protocols(["h2", "http/1.1"])
    assert pair.same(
        lambda to: [
            pair.ask(port, path, to=to, tls=tls).status
            for port, tls in ((443, known), (443, True), (82, False))
            for path in ("/", "/admin")
        ]
    ) == [200, 200, 200, 403, 200, 403]


def test_the_default_port_of_a_scheme_is_no_part_of_the_host(pair):
    pair.start(
        f"listen l\nbind :80\nbind :443 ssl crt site.pem alpn h2,http/1.1\nhttp-request deny if {{ hdr(host) -i a.org }} || {{ hdr_end(host) b.org }}\n{S1}"
    )
    curl = ["curl", "-sk", "--noproxy", "*", "-o", "/dev/null", "-w", "%{http_code}", "--http2"]
    assert pair.same(
        lambda to: [
            pair.cluster["c1"].run([*curl, "-H", f"Host: {host}", f"https://{to}/"]).stdout
            for host in ("a.org:443", "b.org:443", "a.org:80")
        ]
    ) == ["403", "403", "200"]
    assert pair.same(
        lambda to: [pair.ask(80, target, "a.org:80", to=to).status for target in ("http://a.org:80/", "/")]
    ) == [403, 200]


def test_servers_are_verified_as_the_global_section_says(pair):
    self_signed(pair.folder / "other.pem", "DNS:other.example.net")
    server = "server s 192.0.2.11:6443 ssl"
    pair.start(
        f"listen any\nbind :80\n{server} check\nlisten strict\nbind :81\n{server} verify required ca-file other.pem",
        "ssl-server-verify none",
    )
    pair.wait_status(200, 80)
    assert pair.same(lambda to: pair.ask(81, to=to)["server"]) is None


def test_a_file_of_tls_that_lvsd_refuses_needs_a_review(pair):
    for line in (
        "bind :443 ssl crt missing.pem",
        "bind :443 ssl crt site.pem verify required ca-file haproxy.cfg",
        f"{S1} ssl ca-file haproxy.cfg",
        f"{S1} ssl verify none crt haproxy.cfg",
    ):
        assert pair.translate(f"{DEFAULTS}listen l\nbind :80\nmonitor-uri /\n{line}\n").returncode == 2, line


def test_no_client_notices_the_dropped_tuning(pair):
    """Each word has a port of its own, and those of `global` count for all ports."""
    values = {
        "cpu-map": "1/1 0-63",
        "tune.maxrewrite": 1024,
        "tune.ssl.default-dh-param": 2048,
        "tune.ssl.maxrecord": 1400,
        "tune.ssl.cachesize": 1000,
        "http-reuse": "always",
        "hash-type": "consistent",
        "tfo": "",
    }
    lists = {
        name: " ".join(re.findall('"(.*?)"', text)).split()
        for name, text in re.findall(r"kUnnoticed(\w+) =(.*?);", TUNING.read_text(), re.S)
    }

    def settings(name):
        return [f"{word} {values.get(word, 2)}" for word in lists.pop(name)]

    sites = [
        ("", "", ""),
        *(("", line, "") for line in settings("InProxy")),
        *(("", f"option {word}", "") for word in lists.pop("Options")),
        *((option, "", "") for option in settings("InBind")),
        *(("", "", option) for option in settings("InServer")),
    ]
    pair.start(
        "".join(
            f"listen l{port}\nbind :{port} {bind}\n{line}\n{S1} {server}\n"
            for port, (bind, line, server) in enumerate(sites, 2000)
        )
        + f"listen tls\nbind :443 ssl crt site.pem\n{S1}",
        "\n".join(settings("InGlobal")),
    )
    assert not lists

    def conversation(to, port):
        link, out = mirror.connect(pair.cluster["c1"], to, port), []
        with ssl._create_unverified_context().wrap_socket(link) if port == 443 else link as link:
            for method, body, last in (
                ("GET", "", ""),
                ("POST", "a" * 100_000, ""),
                ("GET", "", "Connection: close\r\n"),
            ):
                link.sendall(
                    f"{method} /a?b HTTP/1.1\r\nHost: a\r\nContent-Length: {len(body)}\r\n{last}\r\n{body}".encode()
                )
                response = response_on(link)
                answer = mirror.Answer(response.status, [], response.read().decode())
                out.append(
                    (
                        response.status,
                        sorted(name.lower() for name, _ in response.getheaders()),
                        answer["target"],
                        answer["size"],
                    )
                )
            return out, link.recv(1)

    plain = conversation(HAPROXY, 2000)
    for port, site in (*enumerate(sites, 2000), (443, "TLS")):
        assert pair.same(lambda to: conversation(to, port)) == plain, site
