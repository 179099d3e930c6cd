# SPDX-License-Identifier: GPL-2.0-or-later
"""The settings of services with routes, each with real clients and servers; and what lvsd shows of such a service."""

import json
import os
import random
import re
import signal
import socket
import subprocess
import time
from pathlib import Path

import pytest

from labkit.director import Director
from labkit.health import assert_healthy, lvsctl_of
from labkit.waiting import wait_for
from _browser import Browser
from netns.proxy.test_proxy import (
    BIG,
    CLIENT,
    NAT,
    S1,
    S2,
    VIP,
    cluster,
    curl,
    get,
    make_certificate,
    restart_processes,  # noqa: F401
    service,
    state_of,
)

FIXTURES = [cluster]

ORIGIN = ["/usr/bin/python3", Path(__file__).parents[1] / "_origin.py"]
ONE, BOTH = f'servers = ["{S1}:8080"]', f'servers = ["{S1}:8080", "{S2}:8080"]'
METRICS = '[metrics]\nlisten = "127.0.0.1:9650"\n'


def start(cluster, config, origin=""):
    for name in ("s1", "s2") if origin else ():
        cluster[name].start(origin, [*ORIGIN, origin, name])
    director = Director(cluster["d1"], config).start()
    # While lvsd starts, its status has no services.
    wait_for(
        lambda: {each["servers_up"] == each["servers_total"] for each in director.status()["services"]} == {True},
        60,
        "all servers are up",
    )
    return director


def mirror(cluster, *options, path="/"):
    return json.loads(curl(cluster, *options, f"http://{VIP}{path}").stdout)


def lvsctl(director, *words):
    return director.node.run(["lvsctl", "--socket", director.socket, *words]).stdout


def metrics(director):
    return director.node.run(["curl", "-sS", "http://127.0.0.1:9650/metrics"]).stdout


def certificate(cluster, **options):
    (cluster.folder / "a.pem").write_text(make_certificate(cluster.folder, "www.example.org", **options))
    return f'certificates = ["{cluster.folder}/a.pem"]\n'


def old_certificate(cluster, days_left):
    """Like certificate(), but it was issued a year ago. Only `openssl ca` takes a start in the past."""
    line = certificate(cluster)
    (cluster.folder / "index").touch()
    (cluster.folder / "ca.conf").write_text(
        "[ca]\ndatabase = index\nnew_certs_dir = .\nrand_serial = yes\npolicy = any\n[any]\ncommonName = optional\n"
    )

    begins = time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() - 365 * 86400))
    sign = (
        f"openssl ca -batch -notext -config ca.conf -name ca -md sha256 -cert a.pem -keyfile a.pem -startdate {begins}"
    )
    script = f"{sign} -ss_cert a.pem -days {days_left} > old; openssl pkey -in a.pem >> old; mv old a.pem"
    subprocess.run(["sh", "-ec", script], cwd=cluster.folder, check=True, capture_output=True)
    return line


def connect(cluster):
    return cluster["c1"].in_namespace(lambda: socket.create_connection((VIP, 80), timeout=20))


def frame(kind, payload, stream=0, flags=0):
    return len(payload).to_bytes(3, "big") + bytes([kind, flags]) + stream.to_bytes(4, "big") + payload


def get_frame(stream, path):
    return frame(1, b"\x82\x86\x01\x01a\x04" + bytes([len(path)]) + path, stream, flags=5)


def connect_http2(cluster):
    """Its windows are so large that flow control delays nothing."""
    client, window = connect(cluster), (2 * BIG).to_bytes(4, "big")
    client.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(4, b"\0\4" + window) + frame(8, window))
    return client


def test_headers_limits_and_timeouts(cluster):
    start(
        cluster,
        service(
            [
                f'{{ {ONE}, set_headers = ["X-A: ours"], remove_headers = ["X-B"], max_body = 5, '
                'add_response_headers = ["X-C: 3"], remove_response_headers = ["Server"] }',
                f'{{ {ONE}, path = "/slow/", timeout = "1s" }}',
            ],
            more='forwarded = true\nheader_timeout = "5s"',
        ),
        "http",
    )
    half = connect(cluster)
    half.sendall(b"GET / HT")
    seen = mirror(cluster, "-H", "x-a: theirs", "-H", "X-B: 1", "-d", "12345")
    assert (seen["X-A"], seen["Forwarded"]) == ("ours", f'for={CLIENT};host="{VIP}";proto=http') and not {
        "x-a",
        "X-B",
    } & set(seen)
    answer = curl(cluster, "-i", f"http://{VIP}/").stdout
    assert "X-C: 3" in answer and "Server:" not in answer
    assert curl(cluster, "-d", "123456", f"http://{VIP}/").stdout.startswith("413 ")
    assert get(cluster, "a", "/slow/30").startswith("504 ")
    assert half.recv(100).startswith(b"HTTP/1.1 408 ")


def test_a_service_that_needs_no_server_is_healthy(cluster):
    routes = ['{ redirect = "https" }', f'{{ path = "/files/", webroot = "{cluster.folder}" }}']
    director = Director(
        cluster["d1"], f'[virtual_service.site]\naddress = "{VIP}:80"\nroutes = [{", ".join(routes)}]\n'
    ).start()
    wait_for(lambda: get(cluster, "a").startswith("301 "), 30, "the service redirects")
    assert [each["state"] for each in director.status()["services"]] == ["up"]
    assert_healthy({cluster["d1"]: lvsctl_of(director)})


def test_a_cookie_keeps_the_server_until_it_leaves(cluster):
    director = start(
        cluster,
        service([f'{{ {BOTH}, sticky_cookie = "to" }}'], more='maintenance_page = """<h1>\nSoon</h1>"""'),
        "http",
    )

    def names():
        jar = cluster.folder / "jar"
        return {
            json.loads(line)["name"]
            for line in curl(cluster, "-b", jar, "-c", jar, f"http://{VIP}/[1-6]").stdout.splitlines()
        }

    (first,) = names()
    other, target = ("s2", f"site/{S1}:8080") if first == "s1" else ("s1", f"site/{S2}:8080")
    lvsctl(director, "drain", "--now", target)
    wait_for(lambda: names() == {other}, 20, "the client gets the other server")
    lvsctl(director, "enable", target)
    restart_processes(director)
    assert names() == {other}
    for address in (S1, S2):
        lvsctl(director, "drain", "--now", "--force", f"site/{address}:8080")
    wait_for(
        lambda: curl(cluster, "-w", "%{http_code} %{content_type}", f"http://{VIP}/").stdout
        == "<h1>\nSoon</h1>503 text/html; charset=utf-8",
        20,
        "clients get the maintenance page",
    )


def test_requests_wait_for_a_server_at_its_limit(cluster):
    config = service([f"{{ {ONE} }}"], more='upper_threshold = 3\nqueue_timeout = "20s"')
    director = start(cluster, config, "http")
    answers = curl(cluster, "-Z", "--parallel-immediate", f"http://{VIP}/slow/0.05/[1-60]").stdout.splitlines()
    assert len(answers) == 60 and max(json.loads(each)["at_once"] for each in answers) == 3
    director.accept(config.replace("20s", "1s"))
    held = [connect(cluster) for _ in range(3)]
    for each in held:
        each.sendall(b"GET /slow/100 HTTP/1.1\r\nHost: a\r\n\r\n")
    wait_for(
        lambda: director.status()["services"][0]["servers"][0]["active_connections"] == 3, 20, "all places are taken"
    )
    assert get(cluster, "a").startswith("503 ")
    lvsctl(director, "drain", "--force", f"site/{S1}:8080")
    wait_for(lambda: "3 connections left" in lvsctl(director, "status", "--json"), 20, "the drain waits for them")
    restart_processes(director)
    wait_for(lambda: "drained" in lvsctl(director, "status", "--json"), 20, "the drain has ended")
    lvsctl(director, "enable", f"site/{S1}:8080")
    wait_for(lambda: mirror(cluster), 20, "the places of the dead processes are free")


def test_grpc(cluster):
    route = f'{{ servers = ["{S1}:50051", "{S2}:50051"], server_protocol = "http2" }}'
    start(cluster, service([route]) + service([route], "tls", 443, certificate(cluster)), "grpc")
    for words in ([f"{VIP}:80"], [f"{VIP}:443", cluster.folder / "server.pem"]):
        assert cluster["c1"].run([*ORIGIN, "call", *words]).stdout == "s1 s2 NOT_FOUND no such thing [] OK\n"


def test_every_client_reaches_a_server_with_http2(cluster):
    start(cluster, service([f'{{ servers = ["{S1}:82"], server_protocol = "http2" }}']))
    sent, got = cluster.folder / "sent", cluster.folder / "got"
    for version in ("--http1.0", "--http1.1", "--http2-prior-knowledge"):
        sent.write_bytes(random.Random(version).randbytes(2 << 20))
        curl(cluster, "-f", version, "-T", sent, f"http://{VIP}/file")
        for coding in ("--compressed", "--no-compressed"):
            curl(cluster, version, coding, "-o", got, f"http://{VIP}/file")
            assert got.read_bytes() == sent.read_bytes()
        assert f"content-length: {BIG}" in curl(cluster, version, "-I", f"http://{VIP}/big").stdout.lower()
    assert (
        " 5000 4xx" in cluster["c1"].run(["h2load", "-n5000", "-c2", f"http://{VIP}/none"]).stdout
    ), "nginx ends a connection after 1000"


def test_the_last_answer_after_a_goaway_arrives_whole(cluster):
    start(cluster, service([f'{{ servers = ["{S1}:80"] }}']))
    got = 0
    with connect_http2(cluster) as client:
        client.sendall(get_frame(1, b"/big") + frame(7, bytes(8)))
        while part := client.recv(4096):
            got += part.count(b"x")
            client.sendall(frame(8, len(part).to_bytes(4, "big")))  # WINDOW_UPDATE
    assert got >= BIG


def test_a_request_without_an_answer_tries_only_one_idle_connection(cluster):
    start(cluster, service([f"{{ {ONE} }}"]), "http")
    with connect_http2(cluster) as client:  # one connection, so one process has all idle connections

        def ask(frames, text, count):
            client.sendall(frames)
            got = b""
            while got.count(text) < count:
                part = client.recv(4096)
                assert part
                got += part

        ask(b"".join(get_frame(stream, b"/slow/0.2") for stream in range(1, 17, 2)), b"at_once", 8)
        ask(get_frame(17, b"/drop"), b"502 Bad Gateway", 1)
    assert mirror(cluster)["dropped"] <= 2


def test_the_answer_of_a_server_that_refuses_the_body_arrives(cluster):
    with cluster["s1"].in_namespace(lambda: socket.create_server((S1, 8080))) as listener:
        listener.settimeout(20)
        director = Director(
            cluster["d1"], f'[virtual_service.site]\naddress = "{VIP}:80"\nroutes = [{{ {ONE} }}]\n'
        ).start()
        client = wait_for(lambda: connect(cluster), 20, "lvsd listens")
        client.sendall(b"POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\nabc")
        server = listener.accept()[0]
    with client, server:
        server.recv(1)  # the rest stays unread, so close() resets the connection
        workers = [str(pid) for pid in director.children("lvsd-proxy")]
        director.node.run(["kill", "-STOP", *workers])
        wait_for(lambda: {state_of(pid) for pid in workers} == {"T"}, 20, "all processes have stopped")
        client.sendall(b"def")  # epoll reports this first
        server.sendall(b"HTTP/1.1 413 Content Too Large\r\nContent-Length: 0\r\n\r\n")
        server.close()
        director.node.run(["kill", "-CONT", *workers])
        assert client.recv(4096).startswith(b"HTTP/1.1 413 ")


def test_the_proxy_protocol_passes_in_and_out(cluster):
    more, route = f'proxy_protocol = "v2"\nproxy_protocol_from = ["{CLIENT}"]\n', f'{{ servers = ["{S1}:81"] }}'
    start(cluster, service([route], more=more) + service([route], "tls", 443, more + certificate(cluster)))
    for port in range(1000, 1004):  # no client may get the connection of another
        with connect(cluster) as client:
            client.sendall(b"PROXY TCP4 203.0.113.7 192.0.2.1 %d 80\r\nGET / HTTP/1.1\r\nHost: a\r\n\r\n" % port)
            assert client.recv(4096).endswith(b"203.0.113.7:%d\n" % port)
    assert curl(cluster, "-k", "--haproxy-protocol", f"https://{VIP}/").stdout.startswith(f"{CLIENT}:")
    assert get(cluster, "a") == "", "a balancer must send the header"
    assert (
        cluster["d1"].run(["curl", "-s", "--haproxy-protocol", f"http://{VIP}/"]).stdout.startswith("400 ")
    ), "nobody else may"


def test_a_transparent_service_keeps_the_address_of_the_client(cluster):
    for words in (
        f"address add {NAT.gateway}/24 dev eth1",
        f"rule add from {S1} ipproto tcp sport 8080 lookup 100",
        "route add local default dev lo table 100",
    ):
        cluster["d1"].run(["ip", *words.split()])
    director = start(cluster, service([f"{{ {ONE} }}"], more="transparent = true"), "http")
    answers = curl(cluster, "-H", "Connection: close", f"http://{VIP}/[1-200]").stdout.splitlines()
    assert [json.loads(each)["peer"] for each in answers] == [CLIENT] * 200
    for pid in director.children("lvsd-proxy"):
        assert "CapPrm:\t0000000000000000" in Path(f"/proc/{pid}/status").read_text()


def test_certbot_gets_a_certificate(cluster):
    folder, node, path = cluster.folder, cluster["d1"], "/.well-known/acme-challenge/"
    challenges = Path(f"{folder}/acme{path}")
    challenges.mkdir(parents=True)
    (folder / "tls").mkdir()
    start(
        cluster,
        service(['{ redirect = "https" }', f'{{ path = "{path}", webroot = "{folder}/acme" }}'])
        + service([f'{{ servers = ["{S1}:80"] }}'], "tls", 443, f'certificates = ["{folder}/tls/*.pem"]'),
    )
    (challenges / "public").write_text("yes")
    (challenges / "private").touch(0o600)
    (challenges / "link").symlink_to("public")
    assert [get(cluster, "a", path + name)[:3] for name in ("public", "private", "link", "none")] == [
        "yes",
        "404",
        "404",
        "404",
    ]

    make_certificate(folder, "localhost")
    (folder / "pebble.json").write_text(
        json.dumps(
            {
                "pebble": {
                    "listenAddress": "127.0.0.1:14000",
                    "httpPort": 80,
                    "tlsPort": 443,
                    "certificate": f"{folder}/server.pem",
                    "privateKey": f"{folder}/server.key",
                }
            }
        )
    )
    node.start("dns", ["pebble-challtestsrv", "-defaultIPv4", VIP, "-defaultIPv6", ""])
    node.start(
        "pebble",
        ["pebble", "-config", folder / "pebble.json", "-dnsserver", "127.0.0.1:8053"],
        env={"PEBBLE_VA_NOSLEEP": "1", "PEBBLE_WFE_NONCEREJECT": "0"},
    )
    wait_for(lambda: node.run(["curl", "-sk", "https://localhost:14000/dir"]), 60, "the authority answers")
    guide = (Path(__file__).parents[3] / "docs/layer7.md").read_text()
    command = (
        re.search(r"^certbot .*", guide, re.MULTILINE)[0]
        .replace("/var/lib", str(folder))
        .replace("/etc/lvsd", str(folder))
    )
    node.run(
        [
            "sh",
            "-c",
            f"{command} -n --agree-tos --register-unsafely-without-email --server https://localhost:14000/dir "
            + " ".join(f"--{kind}-dir {folder}/certbot-{kind}" for kind in ("config", "work", "logs")),
        ],
        env={"PATH": os.environ["PATH"], "REQUESTS_CA_BUNDLE": f"{folder}/server.pem"},
    )
    wait_for(
        lambda: "issuer: CN=Pebble" in curl(cluster, "-kv", f"https://{VIP}/").stderr,
        20,
        "clients get the certificate",
        0.5,
    )


def test_metrics_status_trace_and_log(cluster):
    log = cluster.folder / "logs/site.log"
    routes = [f'{{ servers = ["{S1}:80", "{S2}:80"] }}', f'{{ host = "*.org", path = "/api/", servers = ["{S2}:80"] }}']
    director = start(
        cluster,
        METRICS
        + service(routes, more=f'access_log = "text"\naccess_log_file = "{log}"')
        + service(routes, "tls", 443, old_certificate(cluster, days_left=10)),
    )
    curl(cluster, "-H", "Host: a.org", f"http://{VIP}/api/[1-7]")
    lines = {
        'lvsd_route_requests_total{service="site",route="*.org/api/",status="2xx"} 7',
        'lvsd_route_duration_seconds_count{service="site",route="*.org/api/"} 7',
        'lvsd_service_connections_total{service="site"} 1',
        f'lvsd_server_connections_total{{service="site",server="{S2}:80"}} 7',
        'lvsd_alert{kind="own-certificate",urgent="no"} 1',
    }
    wait_for(lambda: lines <= set(metrics(director).splitlines()), 20, "the metrics count the requests")
    expiry = float(
        re.search(r"^lvsd_certificate_expiry_timestamp_seconds\S+ (\S+)", metrics(director), re.MULTILINE)[1]
    )
    assert round((expiry - time.time()) / 86400) == 10
    assert lvsctl(director, "trace", "https://WWW.example.org./api/x?y").splitlines()[1:] == [
        "Route *.org/api/: its wildcard has the host, and it has a beginning of the path.",
        "  not *: it matches, but its host is less specific",
        f"It goes to {S2}:80.",
        f"  {S2}:80: gets 1 of 1",
    ]
    assert f"{S1}:80: gets 1 of 2" in lvsctl(director, "trace", "http://a.org/api")

    wait_for(lambda: "lacks a file" in director.screen(), 20, "the status tells of the log")
    wait_for(lambda: "GET a.org/api/7" in director.log(), 20, "no line is lost meanwhile")
    log.parent.mkdir()
    for name in ("first", "second"):
        wait_for(lambda: get(cluster, name) and f"GET {name}/" in log.read_text(), 20, "the file gets the lines")
        log.rename(log.with_name(name))
    wait_for(lambda: "lacks a file" not in director.screen(), 20, "the status is well again")


@pytest.mark.full
def test_a_browser_gets_a_page_and_a_websocket(cluster):
    start(
        cluster,
        service(
            [f'{{ servers = ["{S1}:80"] }}', f'{{ path = "/ws", servers = ["{S2}:8081"] }}'],
            "tls",
            443,
            certificate(cluster),
        ),
        "websocket",
    )
    browser = Browser(cluster["c1"])
    browser.call("Security.setIgnoreCertificateErrors", ignore=True)
    browser.call("Page.navigate", url=f"https://{VIP}/page")
    browser.shows("body", f"s1 http {VIP} /page")
    assert browser.run("performance.getEntriesByType('navigation')[0].nextHopProtocol") == "h2"
    browser.run(
        f"link = new WebSocket('wss://{VIP}/ws'); link.onopen = () => link.send('hello');"
        "link.onmessage = event => document.body.append(event.data)"
    )
    browser.shows("body", "HELLO")


@pytest.mark.parametrize("count", [10, pytest.param(100, marks=pytest.mark.full)])
def test_reloads_under_load_lose_no_connection(cluster, count):
    """nginx and HAProxy are the servers. wrk counts a closed connection as an error."""
    (cluster.folder / "haproxy.cfg").write_text(
        "global\n maxconn 500\nfrontend a\n mode http\n bind :8080\n timeout client 1m\n http-request return status 200\n"
    )
    cluster["s2"].start("haproxy", ["haproxy", "-f", cluster.folder / "haproxy.cfg"])
    config = service(
        [f'{{ servers = ["{S1}:80", "{S2}:8080"] }}', '{ path = "/old", redirect = "https" }'],
        "tls",
        443,
        certificate(cluster),
    )
    texts = [make_certificate(cluster.folder, name) for name in ("even", "odd")]
    director = start(cluster, config)
    load = cluster["c1"].start("wrk", ["wrk", "-t1", "-c20", "-d100", "--timeout", "60", f"https://{VIP}/"])
    wait_for(lambda: director.status()["services"][0]["active_connections"] == 20, 20, "all clients are there")
    before = director.status()["services"][0]["traffic"]["connections"]
    for number in range(count):
        (cluster.folder / "a.pem").write_text(texts[number % 2])
        director.accept(config.replace("/old", f"/old{number}"))
    load.stop(signal.SIGINT)
    assert (
        "requests in" in load.output() and "errors" not in load.output() and "Non-2xx" not in load.output()
    ), load.output()
    wait_for(lambda: director.status()["services"][0]["active_connections"] == 0, 20, "all clients are gone")
    assert director.status()["services"][0]["traffic"]["connections"] == before
    wait_for(
        lambda: "CN=odd" in curl(cluster, "-kv", f"https://{VIP}/").stderr, 20, "clients get the last certificate", 0.5
    )


@pytest.mark.parametrize(
    "count, request_text",
    [(20000, "GET / HTTP/1.1\r\nHost: a\r\n\r\n"), (10000, "GET / HTTP/1.1\r\nHo")],
    ids=["idle", "half"],
)
@pytest.mark.full
def test_a_crowd_costs_little_memory_and_no_time(cluster, count, request_text):
    cluster["c1"].sysctl({"net.ipv4.ip_local_port_range": "2000 65000"})
    director = start(
        cluster, service([f'{{ servers = ["{S1}:80"] }}'], more='header_timeout = "5m"\nidle_timeout = "5m"')
    )
    workers = [Path(f"/proc/{pid}") for pid in director.children("lvsd-proxy")]

    def processor_time():
        before = sum(int((each / "schedstat").read_text().split()[0]) for each in workers)
        assert " 3000 2xx" in cluster["c1"].run(["h2load", "--h1", "-n3000", f"http://{VIP}/"]).stdout
        return sum(int((each / "schedstat").read_text().split()[0]) for each in workers) - before

    alone = processor_time()
    for _ in range(4):
        cluster["c1"].start("crowd", [*ORIGIN, "crowd", VIP, count // 4, request_text])
    wait_for(lambda: director.status()["services"][0]["active_connections"] == count, 90, "all are connected", 0.2)
    memory = sum(int(re.search(r"VmRSS:\s+(\d+)", (each / "status").read_text())[1]) for each in workers) * 1024
    ratio = min(processor_time() for _ in range(3)) / alone
    print(f"{memory / 1e6:.0f} MB, {ratio:.2f} of the processor time")
    assert memory <= 200e6 and ratio < 3
