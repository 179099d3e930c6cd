# SPDX-License-Identifier: GPL-2.0-or-later
"""The check of a proxied server passes exactly if lvsd-proxy serves a request from that server.

Each case has two services with the same server and the same keys. One has a check. The other has none, so its clients show
what the proxy does.
"""

import subprocess
from pathlib import Path

import pytest

from labkit import topology
from labkit.director import Member
from labkit.waiting import wait_for

NETWORK = topology.dr(directors=1, servers=1, clients=1)
SYSTEM_AUTHORITIES = Path("/etc/ssl/certs/ca-certificates.crt")

SERVER = """
import ast, socket, ssl, sys, threading

def answer(client, response, context):
    try:
        client = context.wrap_socket(client, server_side=True) if context else client
        client.recv(65536)
        client.sendall(response)
    except OSError:
        pass
    client.close()

def serve(listener, response, context):
    while True:
        threading.Thread(target=answer, args=(listener.accept()[0], response, context)).start()

for port, (response, certificate, clients) in ast.literal_eval(open(sys.argv[1]).read()).items():
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER) if certificate else None
    if certificate:
        context.load_cert_chain(certificate)
    if clients:
        context.verify_mode = ssl.CERT_REQUIRED
        context.load_verify_locations(clients)
    threading.Thread(target=serve, args=(socket.create_server(("", port)), response, context)).start()
print("listening", flush=True)
"""


def response(*fields: str, body: str = "ok", status: str = "HTTP/1.1 200 OK", end: str = "\r\n") -> bytes:
    return (end.join([status, *fields, "Connection: close"]) + end + end + body).encode()


PLAIN = response("Content-Length: 2")
CHUNKS = "2\r\nok\r\n0\r\n\r\n"

# By name: a response, and whether lvsd-proxy passes it on.
RESPONSES = {
    "plain": (PLAIN, True),
    "20-kb-of-headers": (response("X-Large: " + "a" * 20_000), True),
    "70-kb-of-headers": (response("X-Large: " + "a" * 70_000), False),
    "1100-headers": (response(*["X: y"] * 1100), False),
    "bare-line-feeds": (response(end="\n"), True),
    "empty-line-first": (b"\r\n" + PLAIN, True),
    "lower-case-version": (response(status="http/1.1 200 OK"), True),
    "ten-interim-responses": (b"HTTP/1.1 102 Processing\r\n\r\n" * 10 + PLAIN, True),
    "length-and-chunks": (response("Content-Length: 5", "Transfer-Encoding: chunked", body=CHUNKS), True),
    "gzip-and-chunks": (response("Transfer-Encoding: gzip, chunked", body=CHUNKS), False),
    "two-lengths": (response("Content-Length: 2", "Content-Length: 3"), False),
    "length-is-a-word": (response("Content-Length: two"), False),
}


class Site:
    def __init__(self, cluster):
        self.cluster = cluster
        self.servers = {}
        self.config = ""
        self.ports = {}

    def add(self, name: str, keys="", check='"http"', answer=PLAIN, certificate="", clients="") -> None:
        port = 8000 + len(self.servers)
        self.servers[port] = (answer, str(certificate), str(clients))
        self.ports[name] = port

        routes = f'routes = [{{ servers = ["{self.cluster["s1"].address()}:{port}"] }}]\n'
        address = self.cluster["d1"].address()
        self.config += (
            f'[virtual_service.{name}]\naddress = "{address}:{port + 1000}"\n{keys}\ncheck = {check}\n{routes}'
        )
        self.config += f'[virtual_service.{name}-unchecked]\naddress = "{address}:{port}"\n{keys}\n{routes}'

    def start(self) -> None:
        plan = self.cluster.directory / "servers"
        plan.write_text(repr(self.servers))
        server = self.cluster["s1"].start("server", ["/usr/bin/python3", "-c", SERVER, plan])
        wait_for(lambda: "listening" in server.output(), 30, "the server listens")

        self.director = Member(self.cluster["d1"], self.config).start()
        wait_for(lambda: all(self.state(name) in ("up", "down") for name in self.ports), 30, "every check has a result")

    def state(self, name: str) -> str:
        return next(iter(self.director.servers(name).values()), "")

    def is_served(self, name: str) -> bool:
        url = f"http://{self.cluster['d1'].address()}:{self.ports[name]}/"
        return self.cluster["c1"].run(["curl", "-s", "-o", "/dev/null", "-w", "%{http_code}", url]).stdout == "200"

    def assert_one_verdict(self, expected: dict[str, bool]) -> None:
        assert {name: self.is_served(name) for name in expected} == expected
        assert {name: self.state(name) == "up" for name in expected} == expected


@pytest.fixture
def site(make_cluster):
    return Site(make_cluster(NETWORK))


def patient(kind: str) -> str:
    return f'{{ kind = "{kind}", timeout = "20s" }}'


def test_responses(site):
    for name, (answer, _) in RESPONSES.items():
        site.add(name, check=patient("http"), answer=answer)
    site.start()

    site.assert_one_verdict({name: is_served for name, (_, is_served) in RESPONSES.items()})


def openssl(*words) -> bytes:
    return subprocess.run(["openssl", *words], check=True, capture_output=True).stdout


def issue(folder: Path, name: str, issuer: Path | None = None, extension: str = "basicConstraints=CA:true") -> Path:
    """Returns a file with a new key and its certificate."""
    key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", "-"]
    signer = ["-CA", issuer] if issuer else []

    path = folder / f"{name}.pem"
    path.write_bytes(openssl("req", "-x509", *key, "-subj", f"/CN={name}", "-addext", extension, *signer))
    return path


def revocation_list(folder: Path, issuer: Path, revoked: Path) -> bytes:
    (folder / "index").touch()
    (folder / "ca.cnf").write_text(f"[ca]\ndefault_ca = lab\n[lab]\ndatabase = {folder}/index\ndefault_md = sha256\n")

    authority = ["ca", "-config", folder / "ca.cnf", "-cert", issuer, "-keyfile", issuer]
    openssl(*authority, "-revoke", revoked)
    return openssl(*authority, "-gencrl", "-crldays", "1")


@pytest.mark.parametrize("kind", ["http", "https"])
def test_certificate_files(site, kind):
    folder = site.cluster.directory
    root = issue(folder, "root")
    intermediate = issue(folder, "intermediate", root)
    server = issue(folder, "server", intermediate, f"subjectAltName=IP:{site.cluster['s1'].address()}")
    named = issue(folder, "named", intermediate, "subjectAltName=DNS:app.example.org")
    client = issue(folder, "client", root, "keyUsage=digitalSignature")

    revoking = folder / "revoking.pem"
    revoking.write_bytes(intermediate.read_bytes() + revocation_list(folder, intermediate, server))
    bundle = folder / "bundle.pem"
    bundle.write_bytes(SYSTEM_AUTHORITIES.read_bytes() + intermediate.read_bytes())

    # By name: the keys of the service, the server's certificate, the authority of its clients, and whether it is served.
    trusted = f'server_ca = "{intermediate}"\n'
    cases = {
        "intermediate": (trusted, server, "", True),
        "revoked": (f'server_ca = "{revoking}"', server, "", False),
        "large-bundle": (f'server_ca = "{bundle}"', server, "", True),
        "other-authority": (f'server_ca = "{issue(folder, "other")}"', server, "", False),
        "system-authorities": ("", server, "", False),
        "unverified": ('server_verify = "none"', server, "", True),
        "wrong-name": (trusted, named, "", False),
        "right-name": (trusted + 'server_name = "app.example.org"', named, "", True),
        "any-name": (trusted + 'server_verify = "ca"', named, "", True),
        "key-in-the-same-file": (trusted + f'server_client_certificate = "{client}"', server, root, True),
        "no-client-certificate": (trusted, server, root, False),
    }
    for name, (keys, certificate, clients, _) in cases.items():
        site.add(name, "server_tls = true\n" + keys, patient(kind), certificate=certificate, clients=clients)
    site.start()

    site.assert_one_verdict({name: case[-1] for name, case in cases.items()})


def test_each_route_to_one_server_has_the_verdict_of_its_own_settings(site):
    root = issue(site.cluster.directory, "root")
    named = issue(site.cluster.directory, "named", root, "subjectAltName=DNS:right.example.org")
    site.add("shared", f'server_tls = true\nserver_ca = "{root}"', patient("http"), certificate=named)

    # With "${host}", the route's one host is the name.
    servers = f'servers = ["{site.cluster["s1"].address()}:{site.ports["shared"]}"]'
    names = {"wrong": "wrong.example.org", "right": "right.example.org", "other": "${host}"}
    routes = [f'{{ host = "{host}.example.org", server_name = "{name}", {servers} }}' for host, name in names.items()]
    site.config = site.config.replace(f"{{ {servers} }}", ", ".join(routes), 1)
    site.start()

    def verdicts() -> dict[str, bool]:
        service = next(each for each in site.director.status()["services"] if each["name"] == "shared")
        down = {pool["pool"] for pool in service["servers"][0]["pools"] if pool["down"]}
        return {host: f"{host}.example.org" not in down for host in names}

    def is_served(host: str) -> bool:
        url = f"http://{site.cluster['d1'].address()}:{site.ports['shared'] + 1000}/"
        return site.cluster["c1"].run(["curl", "-s", "-H", f"Host: {host}.example.org", url]).stdout == "ok"

    expected = {"wrong": False, "right": True, "other": False}
    wait_for(lambda: is_served("right"), 20, "the route with the right name serves")
    wait_for(lambda: verdicts() == expected, 20, "each pool has its own verdict")
    assert {host: is_served(host) for host in names} == expected
