# SPDX-License-Identifier: GPL-2.0-or-later
"""`lvsctl import haproxy.cfg`: the files in cases/ do what they did with HAProxy, and random requests through random rules get
the same treatment from Debian's HAProxy and from the imported file."""

import random
import re
import signal
from pathlib import Path

import pytest

from labkit.director import Director
from labkit.topology import CLIENT, DIRECTOR, DIRECTOR_SYSCTLS, SERVER, Link, Node, Topology
from labkit.waiting import wait_for
from netns import _mirror as mirror
from netns._tls import self_signed

LVSD, HAPROXY = "192.0.2.10", "192.0.2.3"
OFFICE, CLIENTS = "203.0.113.5", ("198.51.100.7", "198.51.100.8", "203.0.113.5")
CASES = Path(__file__).parent / "cases"
EVERYWHERE = ("default dev eth0",)
NETWORK = Topology(
    ("lan",),
    (
        Node(
            "d1", DIRECTOR, (Link("lan", ("192.0.2.2/24", f"{LVSD}/24")),), routes=EVERYWHERE, sysctls=DIRECTOR_SYSCTLS
        ),
        Node("d2", DIRECTOR, (Link("lan", (f"{HAPROXY}/24",)),), routes=EVERYWHERE),
        *(Node(f"s{n}", SERVER, (Link("lan", (f"192.0.2.1{n}/24",)),)) for n in (1, 2, 3)),
        Node("c1", CLIENT, (Link("lan", tuple(f"{each}/24" for each in CLIENTS)),), routes=EVERYWHERE),
    ),
)


class Site:
    def __init__(self, cluster):
        self.cluster, self.folder = cluster, cluster.directory
        certificate = self_signed(self.folder / "site.pem", "DNS:*.example.org")
        (self.folder / "ca.pem").write_bytes(certificate.read_bytes())
        self.mirrors = {node.name: mirror.start(node, certificate) for node in cluster.with_role(SERVER)}
        self.director = None

    def translate(self, text: str):
        (self.folder / "haproxy.cfg").write_text(text)
        return self.cluster["d1"].run(["lvsctl", "import", "haproxy.cfg"], cwd=self.folder, check=False)

    def run(self, text: str, waits: bool = True) -> None:
        imported = self.translate(text)
        remarks = [line for line in imported.stderr.splitlines() if "haproxy.cfg:" in line]
        assert imported.returncode == (2 if remarks else 0) and all("decodes a query" in each for each in remarks), (
            imported.stderr + text
        )
        if self.director:
            self.director.stop()
        reviewed = imported.stdout.replace(
            "unsafe_import = true", ""
        )  # the queries of these tests mean the same to both
        self.director = Director(self.cluster["d1"], reviewed).start()

        def states():
            return {each["state"] for each in self.director.status().get("services", [])}

        wait_for(lambda: states() == {"up"} if waits else states(), 60, "all servers are up")

    def ask(self, port, *arguments, to=LVSD, source=CLIENTS[0], **options):
        options.setdefault("tls", port in (443, 6443))
        return mirror.ask(mirror.connect(self.cluster["c1"], to, port, source), *arguments, **options)

    def servers(self, count, port, *arguments, **options) -> list[str]:
        return [self.ask(port, *arguments, **options)["server"] for _ in range(count)]

    def fail(self, server: str, *paths: str) -> None:
        mirror.set_statuses(self.cluster[server], dict.fromkeys(paths, 503))


@pytest.fixture
def site(make_cluster):
    return Site(make_cluster(NETWORK))


def case(name: str) -> str:
    return (CASES / f"{name}.cfg").read_text()


def test_the_api_of_a_cluster(site):
    site.run(case("tcp-cluster-api"))
    assert site.servers(4, 6443) in (["s1", "s2"] * 2, ["s2", "s1"] * 2)
    assert site.ask(6443)["peer"][0] == "192.0.2.2"
    assert {mirror.ask(mirror.connect(site.cluster["s1"], LVSD, 6443), tls=True)["server"] for _ in range(2)} == {
        "s1",
        "s2",
    }
    assert len(set(site.servers(10, 80))) == 1 and site.ask(80)["port"] == 8080
    site.fail("s1", "/readyz")
    site.director.wait_servers("api", {"192.0.2.11:6443": "down", "192.0.2.12:6443": "up"})
    assert site.servers(4, 6443) == ["s2"] * 4


def test_a_database_with_a_primary_and_with_backups(site):
    def greeted(port):
        link = mirror.connect(site.cluster["c1"], LVSD, port)
        return link, link.recv(2).decode()

    def wait_for_states(service, *states):
        site.director.wait_servers(service, {f"192.0.2.1{n}:5432": state for n, state in enumerate(states, 1)})

    site.fail("s2", "/primary")
    site.run(case("tcp-database"), waits=False)
    wait_for_states("writer", "up", "standby")
    wait_for_states("one-at-a-time", "up", "standby", "standby")
    idle, name = greeted(5000)
    assert name == "s1" and [greeted(3306)[1] for _ in range(4)] == ["s1"] * 4
    site.fail("s2")
    site.fail("s1", "/primary", "/synced")
    with pytest.raises(ConnectionResetError):
        idle.recv(1)
    wait_for_states("writer", "standby", "up")
    wait_for_states("one-at-a-time", "down", "up", "standby")
    assert greeted(5000)[1] == "s2" and [greeted(3306)[1] for _ in range(4)] == ["s2"] * 4
    session = greeted(3306)[0]
    site.fail("s1")
    wait_for_states("one-at-a-time", "up", "standby", "standby")
    session.sendall(b"x")
    assert greeted(3306)[1] == "s1" and session.recv(1) == b"x"


def test_tls_by_name_with_a_default(site):
    site.run(case("sni-with-default"))
    for server, names in {
        "s1": ("git.example.org", "GIT.example.org"),
        "s2": ("a.apps.example.org", "a.b.apps.example.org"),
        "s3": ("apps.example.org", "other.example.net", ""),
    }.items():
        assert [site.ask(443, host=name)["server"] for name in names] == [server] * len(names)


def test_a_site_with_https(site):
    site.run(case("https-site"))
    redirect = site.ask(80, "/a?b=1")
    assert (redirect.status, redirect.header("location")) == (301, "https://www.example.org/a?b=1")
    first = site.ask(443, headers=["X-Forwarded-Proto: http"])
    assert (first.seen("x-forwarded-for"), first.seen("x-forwarded-proto")) == ([CLIENTS[0]], ["https"])
    for port, host, path, server in (
        (80, "www", "/.well-known/acme-challenge/t", ("s3", 8081)),
        (443, "shop", "/", ("s3", 8080)),
        *((443, host, path, ("s1", 8081)) for host in ("www", "shop") for path in ("/api", "/api/x", "/apiv2")),
    ):
        answer = site.ask(port, path, f"{host}.example.org")
        assert (answer["server"], answer["port"]) == server and bool(answer.header("strict-transport-security")) == (
            port == 443
        )
    cookie = ["Cookie: " + first.header("set-cookie").split(";")[0]]
    assert site.servers(6, 443, headers=cookie) == [first["server"]] * 6
    assert site.servers(2, 443, headers=["Cookie: server=b"]) == ["s2"] * 2, "the cookies of HAProxy still count"
    site.fail(first["server"], "/healthz")
    wait_for(lambda: site.ask(443, headers=cookie)["server"] != first["server"], 20, "the other server takes over")
    assert site.ask(443, headers=cookie).header("set-cookie") not in (None, first.header("set-cookie"))


def test_https_to_servers_with_a_check_for_each_route(site):
    site.run(case("https-to-servers"))
    assert (site.ask(443).status, site.ask(443).header("location"), site.ask(443, "/x").status) == (302, "/mail/", 503)
    assert (
        site.servers(4, 443, "/mail/x") in (["s1", "s2"] * 2, ["s2", "s1"] * 2)
        or len(set(site.servers(8, 443, "/mail/x"))) == 2
    )
    assert (site.ask(443, "/MAIL/x")["target"], site.ask(443, "/mail/x")["port"]) == ("/MAIL/x", 6443)
    assert len(set(site.servers(6, 443, "/sync"))) == 1
    site.fail("s1", "/mail/health")
    site.fail("s2", "/sync/health")
    wait_for(lambda: site.director.screen().count("is down in pool") == 2, 20, "both faults have an alert")
    assert site.servers(4, 443, "/mail/x") + site.servers(4, 443, "/sync") == ["s2"] * 4 + ["s1"] * 4
    site.fail("s1")
    site.mirrors["s2"].stop(signal.SIGKILL)
    stranger = mirror.start(
        site.cluster["s2"], self_signed(site.folder / "other.pem", "DNS:other.example.net"), "stranger"
    )
    site.director.wait_servers("web", {"192.0.2.11:6443": "up", "192.0.2.12:6443": "down"})
    wait_for(lambda: "in pool" not in site.director.screen(), 20, "s1 is back in both routes")
    assert site.servers(4, 443, "/mail/x") == ["s1"] * 4, stranger.output()


def test_a_guarded_api(site):
    site.run(case("guarded-api"))
    assert [
        site.ask(80, path, source=source, headers=[f"X-Forwarded-For: {OFFICE}"]).status
        for path in ("/lb-health", "/internal/x", "/admin/")
        for source in (CLIENTS[0], OFFICE)
    ] == [200, 200, 403, 403, 403, 200]
    assert [site.ask(80, source=CLIENTS[1]).status for _ in range(25)] == [200] * 20 + [429] * 5
    assert {site.ask(80, source=source).status for source in (CLIENTS[0], *[OFFICE] * 25)} == {200}
    wait_for(lambda: site.ask(80, source=CLIENTS[1]).status == 200, 60, "the client is served again", 0.2)


# ---- the same requests through HAProxy

HOSTS = (
    "www.example.org",
    "shop.example.org",
    "SHOP.example.org",
    "shop.example.org:8443",
    "shop.example.org.",
    "a.shop.example.org",
    "b.net",
)
PATHS = (
    "/",
    "/a",
    "/a/",
    "/ab",
    "/A/b",
    "/a/b.php",
    "/a/b/c.PHP",
    "/b/x.php",
    "/b",
    "/api",
    "/api/x",
    "/apiv2",
    "/mail/x",
    "/MAIL",
    "/sync",
    "/internal",
    "/admin/",
    "/admin",
    "/.well-known/acme-challenge/t",
    "/a%2Fz",
    "/a/9/https://c.net/d",
    "/b/9//%7Ez",
)
HEADERS = (
    "X-Env: beta",
    "X-Env: Beta",
    "x-env: old, beta",
    "X-Env: betas",
    "X-Forwarded-For: 203.0.113.5",
    "X-Forwarded-Proto: ftp",
    "X-Tag: own",
    "Cookie: a=1; v=2",
)
TESTS = (
    "path_beg /a",
    "path_beg /a/ /b",
    "path_beg -i /a/B",
    "path /a /b",
    "path -i /a/b",
    "path_end .php",
    "path_end -i .php",
    "path_reg ^/a.*b",
    "path_dir b",
    "path_sub b.p",
    "hdr(host) -i shop.example.org",
    "hdr(host) shop.example.org b.net",
    "hdr_end(host) -i .example.org",
    "hdr_beg(host) -i shop.",
    "hdr_dom(host) -i shop",
    "req.hdr(host),field(1,:) -i shop.example.org.x b.net",
    "hdr(x-env) beta",
    "hdr(X-Env) -i beta",
    "hdr(x-env) -m found",
    "hdr_beg(x-env) bet",
    "hdr_cnt(x-env) eq 0",
    "method POST",
    "method GET PUT",
    "urlp(v) 2",
    "url_param(debug) -m found",
    "cook(v) 2",
    "src 203.0.113.0/24",
    "src 198.51.100.7 203.0.113.5",
    "ssl_fc",
    "dst_port 80",
)
ACTIONS = (
    "deny",
    "deny deny_status 404",
    "allow",
    "set-header X-Tag %[src]:%[dst_port]",
    "add-header X-Tag more",
    "del-header X-Tag",
    "redirect location /new code 307",
    "redirect prefix /p",
    "redirect scheme https code 301",
    "return status 200 content-type text/plain string ok",
)
REWRITES = (
    "",
    "",
    r"http-request replace-path ^/a/(.*) /\1",
    "http-request set-path /in%[path]",
    r"http-request replace-path /b(.*) /c\1 if METH_POST",
    "http-request set-path %[path,regsub(^/a,/z)]",
    "http-request set-path /fixed if { path_end .php }",
)
COPIES = (
    r"http-request replace-header X-Env ^(.*)ta \1-%[src]",
    r"http-request replace-header Host ^shop\.(.*) \1",
    "http-request set-header X-Copy a%[req.hdr(x-env)]",
    r"http-response replace-header Server ^mi(.*) e\1",
)
LAST_RULES = (
    "",
    "http-after-response set-header Strict-Transport-Security 1",
    "http-after-response add-header Strict-Transport-Security 2 if { ssl_fc }",
)


def random_file(dice) -> str:
    def condition():
        terms = (
            " ".join(
                dice.choice(("", "", "!"))
                + dice.choice((f"{{ {dice.choice(TESTS)} }}", f"{{ {dice.choice(TESTS)} }}", "either"))
                for _ in range(dice.randint(1, 2))
            )
            for _ in range(dice.choice((1, 1, 2)))
        )
        return dice.choice(("if ", "if ", "if ", "unless ")) + " || ".join(terms)

    lines = [
        "defaults",
        "mode http",
        "timeout connect 5s",
        "timeout client 30s",
        "timeout server 30s",
        dice.choice(("", "option forwardfor", "option forwardfor if-none", "option forwardfor except 203.0.113.0/24")),
        "frontend f",
        "bind :80",
        "bind :443 ssl crt site.pem",
        *(f"acl either {dice.choice(TESTS)}" for _ in range(2)),
        *(f"http-request {dice.choice(ACTIONS)} {condition()}" for _ in range(dice.randint(0, 2))),
        *(f"use_backend b{dice.randint(1, 3)} {condition()}" for _ in range(dice.randint(1, 3))),
        dice.choice(("", "default_backend b1", "default_backend b1")),
        dice.choice(("", "http-response set-header Server front if { ssl_fc }")),
    ]
    for n in (1, 2, 3):
        lines += [
            f"backend b{n}",
            dice.choice(REWRITES),
            dice.choice(("", "http-response add-header Server %[srv_name]")),
            f"server s{n} 192.0.2.1{n}:8080",
        ]
    for section, choices in (("frontend f", LAST_RULES), ("backend b1", COPIES), ("backend b2", COPIES + LAST_RULES)):
        lines.insert(lines.index(section) + 1, dice.choice(choices))
    return "\n".join(lines) + "\n"


def compare(site, text: str, dice, ports, count: int, with_server=True) -> set:
    """Returns the statuses."""

    def essence(answer):
        own = [
            (name, value)
            for name, value in answer.headers
            if name in ("location", "server", "strict-transport-security")
        ]
        return (
            answer.status,
            sorted(own),
            with_server and answer["server"],
            answer["port"],
            answer["target"],
            answer["headers"],
        )

    is_left_out = "`f` has no servers, and is left out" in site.translate(text).stdout  # no condition can be true
    if not is_left_out:
        site.run(text)
    haproxy = site.cluster["d2"].start(
        f"haproxy-{dice.random()}", ["haproxy", "-db", "-C", site.folder, "-f", "haproxy.cfg"]
    )
    wait_for(lambda: f":{ports[-1]} " in site.cluster["d2"].run(["ss", "-Hltn"]).stdout, 20, "HAProxy listens")
    statuses = set()
    for _ in range(count):
        request = dict(
            target=dice.choice(PATHS) + dice.choice(("", "", "?v=2", "?debug=&v=3")),
            host=dice.choice(HOSTS),
            source=dice.choice(CLIENTS),
            headers=dice.sample(HEADERS, dice.randint(0, 2)),
            method=dice.choice(("GET", "GET", "POST")),
        )
        port = dice.choice(ports)
        if is_left_out:
            assert site.ask(port, to=HAPROXY, **request).status == 503, text
            continue
        ours, theirs = (essence(site.ask(port, to=to, **request)) for to in (LVSD, HAPROXY))
        if "%2F" not in request["target"] or ours[0] not in (
            400,
            403,
        ):  # lvsd also guards the path that servers may take it for
            assert ours == theirs, f"port {port}: {request}\n{text}\n{site.director.config.read_text()}"
        statuses.add(ours[0])
    haproxy.stop(signal.SIGKILL)
    return statuses


@pytest.mark.parametrize(
    "name, ports, statuses",
    [
        ("https-site", (80, 443), {200, 301}),
        ("https-to-servers", (443,), {200, 302, 503}),
        ("guarded-api", (80,), {200, 403}),
    ],
)
def test_a_case_treats_random_requests_as_haproxy_does(site, name, ports, statuses):
    """Which of two equal servers has its turn does not count. Nor does the rate, which HAProxy counts differently."""
    text = re.sub(r"gt 20\b", "gt 2000", case(name)).replace(
        "inter 300ms", "inter 1m"
    )  # it also limits the connect of HAProxy's checks
    assert compare(site, text, random.Random(name), ports, 150, with_server=False) >= statuses


@pytest.mark.parametrize(
    "seeds", [range(6), pytest.param(range(6, 200), marks=[pytest.mark.long, pytest.mark.timeout(900)])], ids=str
)
def test_random_rules_treat_random_requests_as_haproxy_does(site, seeds):
    statuses, too_large = set(), []
    for seed in seeds:
        dice = random.Random(seed)
        text = f"# seed {seed}\n" + random_file(dice)
        if (imported := site.translate(text)).returncode == 2 and "the rules need too many routes" in imported.stderr:
            too_large.append(seed)
        else:
            statuses |= compare(site, text, dice, (80, 80, 80, 443), 80)
    assert len(too_large) <= len(seeds) // 50, too_large
    assert len(statuses) >= 3
