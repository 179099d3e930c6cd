# SPDX-License-Identifier: GPL-2.0-or-later
"""Debian's own clients and servers talk through lvsd-proxy."""

import hashlib
import itertools
import json
import os
import random
import signal
import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import pytest

from labkit.waiting import wait_for
from _browser import Browser
from _scripted import BACK, FRONT, PATIENCE, shared_site, site, soon  # noqa: F401 (fixtures)

FIXTURES = [shared_site, site]
LAB = {"size": "full"}

HELPERS = Path(__file__).parents[1]
ORIGIN = ["/usr/bin/python3", HELPERS / "_origin.py"]
KEEP_ALIVE = 2  # seconds; gunicorn's default

NGINX = """
daemon off; user root; pid {folder}/nginx.pid; error_log {folder}/errors notice; events {{}}
http {{
    client_body_temp_path {folder}/b; proxy_temp_path {folder}/p; fastcgi_temp_path {folder}/f; uwsgi_temp_path {folder}/u;
    scgi_temp_path {folder}/s; log_format query $args; access_log off;
    server {{ listen 80; root {folder}; location /post {{ access_log {folder}/posted query; proxy_pass http://127.0.0.1:81; }} }}
    server {{ listen 81; return 200; }}
}}
"""


@pytest.fixture(autouse=True)
def end_programs(shared_site):
    yield
    for name in ("c1", "s1"):
        shared_site.cluster[name].kill_all()


def start_server(site, name: str, command: list, port: int, **options):
    node = site.cluster["s1"]
    process = node.start(name, command, **options)
    wait_for(lambda: node.in_namespace(lambda: socket.create_connection((BACK, port))), 60, f"{name} listens").close()
    return process


def start_nginx(site, folder: Path):
    (folder / "nginx.conf").write_text(NGINX.format(folder=folder))
    return start_server(site, "nginx", ["nginx", "-e", "stderr", "-c", folder / "nginx.conf"], 80)


def start_gunicorn(site, folder: Path, ports=(8000,)):
    return start_server(
        site,
        "gunicorn",
        [
            "gunicorn",
            "--threads=4",
            f"--keep-alive={KEEP_ALIVE}",
            f"--chdir={folder}",
            f"--pythonpath={HELPERS}",
            f"--access-logfile={folder}/requests",
            "--access-logformat=%(U)s %({transfer-encoding}i)s",
            f"--error-logfile={folder}/errors",
            *(f"--bind={BACK}:{port}" for port in ports),
            "_application",
        ],
        ports[-1],
        env=os.environ | {"PYTHONDONTWRITEBYTECODE": "1"},
    )


def route_to(port: int, more: str = "") -> str:
    return f'{{ {more}servers = ["{BACK}:{port}"] }}'


def curl(site, *words, **options):
    return site.cluster["c1"].run(["curl", "-sS", "--noproxy", "*", "--cacert", site.certificate, *words], **options)


@pytest.mark.parametrize("version", ["HTTP/1.1", "HTTP/2"])
def test_git_pushes_and_clones(site, tmp_path, version):
    def git(*words) -> str:
        settings = ["user.name=Lab", "user.email=lab@example.org", f"http.version={version}", "core.compression=0"]
        return (
            site.cluster["c1"]
            .run(
                ["git", *(word for each in settings for word in ("-c", each)), *words],
                cwd=tmp_path,
                env={"PATH": os.environ["PATH"], "GIT_SSL_CAINFO": str(site.certificate)},
            )
            .stdout
        )

    # libcurl 7.88 repeats bytes of an HTTP/2 upload when its socket is full, also with HAProxy. This buffer holds the whole push.
    client, buffers = site.cluster["c1"], "net.ipv4.tcp_wmem"
    site.opened.callback(client.sysctl, {buffers: " ".join(client.run(["sysctl", "-n", buffers]).stdout.split())})
    client.sysctl({buffers: f"4096 {32 << 20} {32 << 20}"})
    start_gunicorn(site, tmp_path)
    url, content = f"{site.service(routes=route_to(8000), is_tls=True).url}/git/shared.git", random.Random(1).randbytes(
        8 << 20
    )
    git("init", "--bare", "-b", "main", "shared.git")
    git("init", "-b", "main", "first")
    (tmp_path / "first/large").write_bytes(content)
    git("-C", "first", "add", "large")
    git("-C", "first", "commit", "-m", "large")
    git("-C", "first", "push", url, "main")
    git("clone", url, "second")
    assert (tmp_path / "second/large").read_bytes() == content
    assert git("-C", "second", "rev-parse", "HEAD") == git("-C", "first", "rev-parse", "HEAD")
    assert "/git/shared.git/git-receive-pack chunked" in (tmp_path / "requests").read_text()


def test_apt_updates_and_downloads_with_pipelining(site, tmp_path):
    """apt checks only the size and the hash of a download, so the packages are random bytes."""
    files = {f"p{number}": random.Random(number).randbytes(1 + number**3 * 20) for number in range(30)}
    for name in (
        "debian",
        "got",
        "apt/etc/apt/preferences.d",
        "apt/var/lib/apt/lists/partial",
        "apt/var/cache/apt/archives/partial",
    ):
        (tmp_path / name).mkdir(parents=True)
    for name, content in files.items():
        (tmp_path / f"debian/{name}.deb").write_bytes(content)
    index = "".join(
        f"Package: {name}\nVersion: 1\nArchitecture: all\nFilename: ./{name}.deb\nSize: {len(content)}\n"
        f"SHA256: {hashlib.sha256(content).hexdigest()}\n\n"
        for name, content in files.items()
    ).encode()
    (tmp_path / "debian/Packages").write_bytes(index)
    (tmp_path / "debian/Release").write_text(
        "Date: Sat, 01 Jan 2022 00:00:00 UTC\n" f"SHA256:\n {hashlib.sha256(index).hexdigest()} {len(index)} Packages\n"
    )
    start_nginx(site, tmp_path)
    (tmp_path / "apt/etc/apt/sources.list").write_text(
        f"deb [trusted=yes] {site.service(routes=route_to(80)).url}/debian ./\n"
    )
    (tmp_path / "apt.conf").write_text(
        f'Dir "{tmp_path}/apt"; Dir::State::Status "/dev/null"; APT::Sandbox::User "root";\n'
        'Acquire::Retries "0"; Acquire::http::Pipeline-Depth "10"; Debug::Acquire::http "true";\n'
    )
    for words in (["update", "--error-on=any"], ["download", *files]):
        done = site.cluster["c1"].run(
            ["apt-get", *words],
            cwd=tmp_path / "got",
            env={"PATH": os.environ["PATH"], "APT_CONFIG": str(tmp_path / "apt.conf")},
        )
    assert {path.name.partition("_")[0]: path.read_bytes() for path in (tmp_path / "got").iterdir()} == files
    assert any(
        part.count("GET /") > 1 for part in done.stderr.split("Answer for:")
    ), "apt has sent requests without waiting"
    assert done.stderr.count("GET /") == len(files), "apt has repeated no request"


def test_posts_at_the_end_of_gunicorns_keep_alive_succeed(site, tmp_path):
    """Each port has its own idle connection. The POSTs come from just before until just after gunicorn closes them."""
    ports = range(8000, 8040)
    start_gunicorn(site, tmp_path, ports)
    service = site.service(routes=", ".join(route_to(port, f'path = "/{port}", ') for port in ports))

    def visit(port: int) -> list[int]:
        statuses = []
        for turn in range(4):
            client = service.client()
            if turn:
                time.sleep(KEEP_ALIVE + (port - ports[len(ports) // 2]) / 2000)  # the input of the test
            statuses.append(client.request("POST", f"/{port}", body=b"%d-%d" % (port, turn)).result().status)
        return statuses

    with ThreadPoolExecutor(len(ports)) as pool:
        assert list(pool.map(visit, ports)) == [[200] * 4] * len(ports)
    assert sorted((tmp_path / "posted").read_text().split()) == [
        f"{port}-{turn}" for port in ports for turn in range(4)
    ]


@contextmanager
def posting(site, url: str):
    """Four curls post, 20 times on each connection. Yields the status for each number that was posted."""
    statuses, is_over, numbers = {}, threading.Event(), itertools.count()

    def post(version: str) -> None:
        while not is_over.is_set():
            batch = [str(next(numbers)) for _ in range(20)]
            words = [
                word
                for number in batch
                for word in (
                    "--next",
                    version,
                    "-sS",
                    "--noproxy",
                    "*",
                    "--cacert",
                    site.certificate,
                    "-o",
                    "/dev/null",
                    "-w",
                    "%{http_code} ",
                    "-d",
                    number,
                    f"{url}/post?{number}",
                )
            ]
            statuses.update(zip(batch, site.cluster["c1"].run(["curl", *words[1:]]).stdout.split(), strict=True))

    with ThreadPoolExecutor() as pool:
        clients = [pool.submit(post, version) for version in ("--http1.1", "--http2") * 2]
        try:
            yield statuses
        finally:
            is_over.set()
            for client in clients:
                client.result()


@pytest.mark.parametrize(
    "start, port, reloads, has_left",
    [(start_nginx, 80, 30, "exited with code 0"), (start_gunicorn, 8000, 4, "Worker exiting")],
    ids=["nginx", "gunicorn"],
)
def test_posts_succeed_once_while_the_server_reloads(site, tmp_path, start, port, reloads, has_left):
    server = start(site, tmp_path)
    with posting(site, site.service(routes=route_to(port), is_tls=True).url) as statuses:
        for count in range(1, reloads + 1):
            before = len(statuses)
            soon(lambda: len(statuses) > before, "the clients post")
            server.send(signal.SIGHUP)
            wait_for(lambda: (tmp_path / "errors").read_text().count(has_left) >= count, 60, "the old worker has left")
    assert {number: status for number, status in statuses.items() if status != "200"} == {}
    soon(
        lambda: sorted((tmp_path / "posted").read_text().split()) == sorted(statuses),
        "the server has got each POST once",
    )


@pytest.mark.parametrize("limit", ["", "max_body = 1000, "], ids=["nginx", "max_body"])
def test_curl_shows_an_early_413_of_http2(site, tmp_path, limit):
    start_nginx(site, tmp_path)
    url = site.service(routes=route_to(80, limit), is_tls=True).url
    (tmp_path / "large").write_bytes(bytes(5 << 20))
    for _ in range(5):
        shown = curl(site, "-F", f"file=@{tmp_path}/large", "-w", "%{http_version} %{http_code}", url).stdout
        assert shown.endswith("2 413") and "Too Large" in shown


def test_chromium_posts_after_the_server_has_closed(site):
    browser = Browser(site.cluster["c1"])
    browser.call("Security.setIgnoreCertificateErrors", ignore=True)
    for is_tls, protocol in ((False, "http/1.1"), (True, "h2")):
        service, used, posted = site.service(is_tls=is_tls), [], []

        def serve_until(condition):
            """The server answers one request on each connection, and closes it when the next one arrives."""

            def step():
                served = service.server.waiting()
                if served in used:
                    served.close()
                elif served:
                    used.append(served)
                    posted.append(
                        served.answer(
                            fields={"content-type": "text/html"}, body=b'<link rel="icon" href="data:,">'
                        ).body.decode()
                    )
                return outcome.done()

            with ThreadPoolExecutor() as pool:
                outcome = pool.submit(lambda: wait_for(condition, PATIENCE, "Chromium has its response"))
                wait_for(step, 2 * PATIENCE, "Chromium is done", 0.002)
            return outcome.result()

        serve_until(lambda: browser.call("Page.navigate", url=service.url))
        soon(
            lambda: browser.run("document.readyState == 'complete' && location.origin") == service.url,
            "the page is loaded",
        )
        assert browser.run("performance.getEntriesByType('navigation')[0].nextHopProtocol") == protocol
        for number in range(3):
            browser.run(
                f"outcome = null; void fetch('/', {{ method: 'POST', body: '{number}' }}).then(got => outcome = got.status, "
                "error => outcome = String(error))"
            )
            assert serve_until(lambda: browser.run("outcome")) == 200
        assert list(filter(None, posted)) == ["0", "1", "2"]


@pytest.mark.parametrize("is_tls", [False, True], ids=["plain", "tls"])
def test_grpc_streams_cancels_and_fails_with_details(site, is_tls):
    start_server(site, "grpc", [*ORIGIN, "grpc", "s1"], 50051)
    service = site.service(routes=route_to(50051, 'server_protocol = "http2", '), is_tls=is_tls)
    seen = json.loads(
        site.cluster["c1"].run([*ORIGIN, "outcomes", f"{FRONT}:{service.port}", *[site.certificate] * is_tls]).stdout
    )
    assert seen == {
        "streamed": 50 * 100_000,
        "error": ["INVALID_ARGUMENT", 9000],
        "cancelled": "CANCELLED",
        "server saw the cancel": True,
        "cancelled by the server": "CANCELLED",
    }
