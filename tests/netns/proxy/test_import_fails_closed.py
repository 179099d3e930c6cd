# SPDX-License-Identifier: GPL-2.0-or-later
"""The import of haproxy.cfg fails closed: lvsd refuses every request that Debian's HAProxy refuses, or it refuses the file.

Each generated site has a port and an import of its own. One HAProxy and one lvsd then run all sites whose file is valid."""

import http.client
import random
import socket
import subprocess

import pytest

from labkit.director import Director
from labkit.waiting import wait_for
from netns import _mirror as mirror
from netns.proxy.test_from_haproxy import CLIENTS, HAPROXY, HEADERS, HOSTS, LVSD, NETWORK, OFFICE, PATHS, TESTS, Site

INSIDE = "src 203.0.113.0/24"
OF_CONNECTIONS = (
    INSIDE,
    "src 198.51.100.7",
    "src 198.51.100.0/24",
    "src -f networks",
    "always_true",
    "always_false",
    "dst_port 1:1024",
)
# lvsd has no exact counterpart for most of these.
ODD_TESTS = (
    "base_beg www.example.org/a",
    "hdr_reg(x-env) ^beta",
    "hdr_reg(x-env) be+ta",
    "hdr_dom(x-env) beta",
    "hdr(x-env) 'old, beta'",
    "hdr(te) -m found",
    "hdr(connection) close",
    "hdr(upgrade) -m found",
    'hdr(x-env) "$WORD"',
    r"path_beg /\x61",
    "path_sub //",
    "url_sub debug",
    "url_beg /a",
    "src -m found",
    "src ::ffff:203.0.113.5",
    "ssl_fc 0",
    "http_first_req",
    "method get",
    "hdr(host),field(1,:) -m reg org$",
    "path,lower -m reg ^/A",
    "hdr(x-env) -f words -i",
    "req.ssl_hello_type 1",
    "req.proto_http",
    "var(txn.path) -m beg /a",
    "hdr(x-tag) -m found",
    "hdr_cnt(x-env) -m found",
)
ACTIONS = (
    "deny",
    "deny",
    "deny",
    "allow",
    "reject",
    "tarpit",
    "auth",
    "return status 404",
    "redirect location /login",
    "add-header X-Tag 1",
    "del-header X-Env",
    "set-path /b",
    "set-var(txn.path) path",
    "use-service prometheus-exporter",
)
# Every request also has a header X-User, which the server must not get if HAProxy withholds it.
REQUESTS = {
    "target": (*PATHS[:8], "/?v=2", "/?debug=1", "/?a=1;v=2", "/c//d", "/haproxy?stats"),
    "host": HOSTS[:4],
    "source": CLIENTS,
    "method": ("GET", "POST"),
    "header": (
        "Accept: */*",
        *HEADERS,
        "X-Env: old,\tbeta",
        "X-Env: $WORD",
        "TE: trailers",
        "Connection: close",
        "Upgrade: other",
        "Cookie: a=1, v=2",
        "Cookie: to=s",
        f"X-Forwarded-For: {OFFICE}, {CLIENTS[0]}",
    ),
}


def site_with(front="", back="", mode="http", bind="", server="", has_default=True) -> str:
    """PORT stands for its port."""
    return "\n".join(
        (
            "defaults",
            f"mode {mode}",
            *(f"timeout {each} 30s" for each in ("connect", "client", "server")),
            "timeout tarpit 1ms",
            "frontend fPORT",
            f"bind :PORT {bind}",
            "tcp-request inspect-delay 30s",
            front,
            "default_backend bPORT" * has_default,
            "backend bPORT",
            back,
            f"server s 192.0.2.11:8080 {server}",
            "",
        )
    )


def listed_sites():
    for test in (*ODD_TESTS, "hdr(x-env) beta", "cook(v) 2", "urlp(v) 2"):
        for word in ("if", "unless"):
            yield site_with(f"http-request deny {word} {{ {test} }}\nhttp-request set-var(txn.path) path")
    yield from map(
        site_with,
        (
            f"http-request set-src hdr(x-forwarded-for)\nhttp-request deny unless {{ {INSIDE} }}",
            "http-request add-header X-Tag 1\nhttp-request deny if { hdr(x-tag) -m found }",
            f"tcp-request connection accept if {{ {INSIDE} }}\ntcp-request session reject",
            "http-request tarpit if { path_beg /a }",
            "http-response deny if { status 200 }",
            "tcp-request content reject if { path_beg /a }",
            "http-request set-header X-User %[src,sha1,hex]",
            "http-request del-header x-us -m beg",
            "http-request replace-header X-User .* guest",
            "stats uri /a\nstats auth a:b",
            "stats auth a:b",
            ".if 0\nhttp-request allow\n.endif\nhttp-request deny",
        ),
    )
    for mode in ("http", "tcp"):
        yield site_with("tcp-request content accept if { req.ssl_hello_type 1 }\ntcp-request content reject", mode=mode)
        yield site_with(back=f"tcp-request content reject unless {{ {INSIDE} }}", mode=mode)
        for test in (INSIDE, "req.ssl_hello_type 1"):
            yield site_with(f"use_backend bPORT if {{ {test} }}", mode=mode, has_default=False)
    yield site_with("use_backend bPORT", "mode http\nhttp-request deny", mode="tcp", has_default=False)
    yield site_with(bind="interface lo")
    yield site_with().replace("bind :", "bind ipv6@*:").replace(":PORT", ":PORT v6only")
    yield site_with(server="disabled weight 5")
    yield site_with(back="cookie to insert", server="disabled cookie s")


def random_site(dice) -> str:
    def condition(tests):
        terms = (
            " ".join(
                dice.choice(("", "!"))
                + f"{{ {dice.choice(ODD_TESTS if tests is TESTS and dice.random() < 0.15 else tests)} }}"
                for _ in range(dice.randint(1, 2))
            )
            for _ in range(dice.choice((1, 1, 2)))
        )
        return dice.choice(("if ", "if ", "unless ")) + " || ".join(terms)

    mode = dice.choice(("http", "http", "http", "tcp"))

    def rules(most):
        return [
            f"http-request {dice.choice(ACTIONS)} {condition(TESTS)}"
            for _ in range(dice.randint(0, most * (mode == "http")))
        ]

    front = [
        f"tcp-request {phase} {dice.choice(('accept', 'reject'))} {condition(OF_CONNECTIONS)}"
        for phase in ("connection", "session", "content")
        for _ in range(2)
        if dice.random() < (0.1 if mode == "http" else 0.4)
    ] + rules(3)
    if has_switch := dice.random() < 0.3:
        front.append(f"use_backend bPORT {condition(TESTS if mode == 'http' else OF_CONNECTIONS)}")
    return site_with("\n".join(front), "\n".join(rules(1)), mode, has_default=not has_switch)


def access(to, port, target, host, source, method, header) -> int:
    """0: no server has answered. 1: a server has. 2: it also got the client's X-User."""
    try:
        answer = mirror.ask(
            socket.create_connection((to, port), 20, (source, 0)), target, host, [header, "X-User: admin"], method
        )
    except (ConnectionError, http.client.HTTPException):
        return 0
    return 1 + ("admin" in answer.seen("x-user")) if answer["server"] else 0


def compare(site, texts, dice) -> None:
    (site.folder / "networks").write_text("198.51.100.8\n")
    (site.folder / "words").write_text("beta\n")

    def run(*command):
        return subprocess.run(command, cwd=site.folder, text=True, capture_output=True, timeout=60)

    sites, results = {}, []
    for port, text in enumerate(texts, 2000):
        text = text.replace("PORT", str(port))
        (site.folder / "haproxy.cfg").write_text(text)
        imported = run("lvsd-import", "haproxy.cfg")
        assert imported.returncode in (0, 2), imported.stderr + text
        (site.folder / "one.toml").write_text(imported.stdout)
        if imported.returncode == 0 or run("lvsd", "--print-effective", "--config", "one.toml").returncode == 0:
            sites[port] = text
            results.append(imported.stdout)
    assert len(sites) >= len(texts) // 4, "too few files are valid"

    (site.folder / "all.cfg").write_text(
        "global\nmaxconn 100\nsetenv WORD beta\n" + "".join(sites.values()) + site_with().replace("PORT", "80")
    )
    haproxy = site.cluster["d2"].start("haproxy", ["haproxy", "-db", "-C", site.folder, "-f", "all.cfg"])
    Director(site.cluster["d1"], "".join(results) + site.translate(site_with().replace("PORT", "80")).stdout).start()
    plain = {key: values[0] for key, values in REQUESTS.items()}
    in_client = site.cluster["c1"].in_namespace
    wait_for(
        lambda: "ALERT" in haproxy.output()
        or in_client(lambda: access(HAPROXY, 80, **plain) and access(LVSD, 80, **plain)),
        60,
        "both serve",
    )
    assert "ALERT" not in haproxy.output(), haproxy.output()

    opened, same = [], set()
    for port, text in sites.items():
        requests = [plain | {key: value} for key, values in REQUESTS.items() for value in values[1:]]
        requests += [{key: dice.choice(values) for key, values in REQUESTS.items()} for _ in range(10)]
        levels = in_client(
            lambda: [(access(LVSD, port, **each), access(HAPROXY, port, **each), each) for each in requests]
        )
        opened += [f"{request}\n{text[text.index('frontend'):]}" for ours, theirs, request in levels if ours > theirs][
            :1
        ]
        same |= {ours for ours, theirs, _ in levels if ours == theirs}
    print(f"{len(sites)} of {len(texts)} files are valid")
    assert not opened, f"{len(opened)} sites admit more:\n" + "\n".join(opened)
    assert same >= {0, 2}


def test_each_protection_holds_or_the_file_is_invalid(make_cluster):
    compare(Site(make_cluster(NETWORK)), list(listed_sites()), random.Random(0))


@pytest.mark.parametrize(
    "seed, count",
    [(0, 40), *(pytest.param(seed, 200, marks=[pytest.mark.long, pytest.mark.timeout(600)]) for seed in (1, 2, 3))],
)
def test_lvsd_refuses_the_requests_that_haproxy_refuses(make_cluster, seed, count):
    dice = random.Random(seed)
    compare(Site(make_cluster(NETWORK)), [random_site(dice) for _ in range(count)], dice)
