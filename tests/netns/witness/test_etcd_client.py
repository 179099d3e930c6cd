# SPDX-License-Identifier: GPL-2.0-or-later
"""lvsd-witness and lvsd's end of it against Debian's etcd, without a director (tests/tools/witness_client.cpp)."""

import contextlib
import json
import os
import shutil
import signal
import socket
import subprocess
import threading
import time
from pathlib import Path

import pytest

from labkit import topology
from labkit.etcd import Authority, Etcd, witness_table
from labkit.waiting import wait_for

LAB = {"size": "full"}  # each request has a deadline
A, B = "192.0.2.1", "2001:db8::1"
KEY = "/lvsd/directors/0000000000000001-0000000000000000"
NEXT_MEMBER = 0.6  # seconds until another member has answered for a frozen one


class Client:
    def __init__(self, node):
        self.node, self.config, self.hosts = node, node.directory / "lvsd.toml", node.directory / "hosts"
        self.hosts.touch()
        command = [
            "unshare",
            "--mount",
            "sh",
            "-c",
            'mount --bind "$0" /etc/hosts && exec "$@"',
            self.hosts,
            "witness_client",
            shutil.which("lvsd-witness"),
            self.config,
        ]
        self.process = node.in_namespace(
            lambda: subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        )

    def use(self, *urls, more=""):
        self.config.write_text(witness_table(*urls, more=more))
        return self

    def ask(self, revision=0, *put):
        """The view, or the reason of the failure."""
        print(revision, *put, file=self.process.stdin, flush=True)
        return json.loads(self.process.stdout.readline())

    def view(self, *request):
        answer = self.ask(*request)
        assert isinstance(answer, dict), answer
        return answer

    def worker(self) -> int:
        return int(self.node.run(["pgrep", "-x", "-P", self.process.pid, "lvsd-witness"]).stdout)


@pytest.fixture
def cluster(make_cluster):
    return make_cluster(topology.one_armed(directors=2, servers=3, clients=0))


@pytest.fixture
def client(cluster):
    return Client(cluster["d1"])


@pytest.fixture
def authority(cluster):
    return Authority(cluster.directory / "ca")


@pytest.fixture
def etcd(cluster, client):
    server = Etcd(cluster["s1"]).start().wait()
    client.use(server.url)
    return server


def test_only_one_of_two_claims_is_written(cluster, client, etcd):
    other = Client(cluster["d2"]).use(etcd.url)
    revision = client.view()["revision"]
    won, lost = client.view(revision, 1, A, B), other.view(revision, 2, A)
    assert won["has_put"] and not lost["has_put"] and won["records"] == lost["records"] == {"1": [A, B]}
    value = f'{{"name":"lb","addresses":["{A}","{B}"],"ttl":4,"cluster":[]}}'
    assert etcd.ctl("get", "--prefix", "/lvsd/").split() == [KEY, value]
    assert other.view(lost["revision"], 2)["has_put"]
    assert not client.view(won["revision"], 1)["has_put"]
    client.process.communicate()
    assert other.view()["records"] == {"2": []}


def test_the_steady_state_has_one_connection_and_no_write(client, etcd):
    def traces():
        return etcd.status()["raftIndex"], client.node.run(["ss", "-Htn"]).stdout.split()[3:], client.worker()

    first, before = client.view(1, 1, A), traces()
    for _ in range(200):
        assert client.view() == first | {"has_put": False}
    assert traces() == before


def test_a_write_fails_if_its_key_was_deleted_meanwhile(client, etcd):
    revision = client.view(1, 1, A)["revision"]
    assert etcd.ctl("lease", "list").split() == ["found", "0", "leases"]
    etcd.ctl("del", KEY)
    assert not client.view(revision, 1, A)["has_put"]


def test_a_damaged_value_is_an_error_and_a_foreign_key_is_not(client, etcd):
    for key in ("/lvsd/directors/note", KEY.replace("/lvsd/", "/lvsd/shop/")):
        etcd.ctl("put", key, "x")
    assert client.view()["records"] == {}
    for value in ("", "x", '{"name":"a"}', '{"name":"a","addresses":["192.0.2"],"ttl":4}'):
        etcd.ctl("put", KEY, value)
        assert f"etcdctl del {KEY}" in client.ask()


def test_large_keys_fit_up_to_a_limit(client, etcd):
    many = [f"2001:db8::{n + 1:x}" for n in range(2000)]
    client.view(1, 1, *many)
    assert client.view(2, 2, *many)["records"] == {"1": many, "2": many}
    assert "too large" in client.ask(3, 3, *many)


def test_the_process_is_confined_and_replaced(client, etcd):
    client.view()
    for task in Path(f"/proc/{client.worker()}/task").iterdir():
        status = (task / "status").read_text()
        assert "Seccomp:\t2" in status and "CapPrm:\t0000000000000000" in status and "Uid:\t0" not in status
    for number in (signal.SIGKILL, signal.SIGSTOP):
        os.kill(worker := client.worker(), number)
        wait_for(lambda: client.view() and client.worker() != worker, 20, "another process answers")


def test_a_frozen_a_dead_and_a_new_etcd(client, etcd):
    client.view(1, 1, A)
    etcd.process.send(signal.SIGSTOP)
    wait_for(lambda: client.ask() == f"{etcd.url}: no answer in time", 20, "the request times out")
    etcd.kill()
    wait_for(lambda: client.ask() == f"{etcd.url}: Connection refused", 20, "the request fails")
    etcd.start().wait()
    client.view()
    etcd.wipe()
    etcd.start().wait()
    assert client.view()["records"] == {}


def test_three_members(cluster, client):
    nodes = cluster.with_role(topology.SERVER)
    members = [Etcd(node, members=nodes).start() for node in nodes]
    first, second, leader = sorted(map(Etcd.wait, members), key=Etcd.is_leader)
    client.use(first.url, leader.url, second.url).view(1, 1, A)
    first.process.send(signal.SIGSTOP)
    for _ in range(20):
        begun = time.monotonic()
        assert client.view()["records"] == {"1": [A]} and time.monotonic() - begun < NEXT_MEMBER
    first.process.send(signal.SIGCONT)
    cluster.isolate(leader.node.name)
    assert wait_for(client.view, 20, "another leader answers")["records"] == {"1": [A]}
    first.kill()
    assert isinstance(client.ask(), str)  # a minority gives no view


def test_members_of_different_clusters_are_an_error(cluster, client, etcd):
    client.use(etcd.url, Etcd(cluster["s2"]).start().wait().url)
    wait_for(lambda: "are not members of one etcd cluster" in client.ask(), 20, "the client notices it", 0.2)


def test_a_user_needs_only_its_prefix(client, etcd):
    client.use(etcd.url, more=etcd.login_keys()).view()
    etcd.enable_auth()
    assert client.view(1, 1, A)["has_put"]
    assert "user name is empty" in client.use(etcd.url).ask()
    assert "permission denied" in client.use(etcd.url, more=etcd.login_keys() + 'prefix = "/other/"').ask()
    assert "invalid user ID or password" in client.use(etcd.url, more=etcd.login_keys("wrong")).ask()
    etcd.login_keys()
    assert client.view(9, 1, A)["has_put"]
    client.process.communicate()
    assert etcd.claims() == {}


@pytest.mark.parametrize("kind", ["simple", "jwt"])
def test_no_request_fails_when_a_token_ends(cluster, client, authority, kind):
    key = authority.folder / "jwt.key"
    cluster["s1"].run(["openssl", "ecparam", "-genkey", "-name", "prime256v1", "-noout", "-out", key])
    etcd = (
        Etcd(cluster["s1"], "--auth-token", f"jwt,priv-key={key},sign-method=ES256,ttl=2s" if kind == "jwt" else kind)
        .start()
        .wait()
    )
    etcd.enable_auth()
    client.use(etcd.url, more=etcd.login_keys()).view()
    etcd.node.run(
        [*etcd.client, "user", "passwd", "lvsd", "--interactive=false"],
        input="secret\n",
        env={"PATH": os.environ["PATH"]},
    )
    answers = []
    wait_for(lambda: answers.append(client.ask()) or len(answers) == 20, 60, "four seconds of requests", 0.2)
    assert not [each for each in answers if isinstance(each, str)]


def test_the_certificate_of_etcd_is_verified(cluster, client, authority):
    etcd = Etcd(cluster["s1"], authority=authority).start().wait()
    ca = f'ca = "{authority.ca}"'
    client.use(etcd.url, more=ca).view()
    client.use(f"https://[{etcd.node.address(6)}]:2379", more=ca).view()
    assert "unable to get local issuer" in client.use(etcd.url).ask()
    assert "no address is known" in client.use("https://etcd.example.org:2379", more=ca).ask()
    client.hosts.write_text(
        f"{cluster['d2'].address()} etcd.example.org\n{etcd.node.address()} etcd.example.org other.example.org\n"
    )
    wait_for(client.view, 30, "the second address of the name answers")
    client.use("https://other.example.org:2379", more=ca)
    wait_for(lambda: "hostname mismatch" in client.ask(), 30, "another name is refused")


def test_client_certificates(cluster, client, authority):
    etcd = Etcd(cluster["s1"], authority=authority, wants_certificate=True).start().wait()
    assert "certificate" in client.use(etcd.url, more=f'ca = "{authority.ca}"').ask()
    client.use(etcd.url, more=authority.client_keys("/CN=lvsd")).view()
    etcd.enable_auth()
    assert "CommonName" in client.use(etcd.url, more=authority.client_keys("/CN=lvsd") + etcd.login_keys()).ask()
    authority.client_keys("/O=lvsd")
    assert client.view(1, 1, A)["has_put"]


def http(body: str, status: str = "200 OK") -> bytes:
    return f"HTTP/1.1 {status}\r\nConnection: close\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode()


def test_wrong_responses(cluster, client):
    def serve():
        with contextlib.suppress(OSError):
            while True:
                with listener.accept()[0] as connection, contextlib.suppress(OSError):
                    connection.recv(65536)
                    connection.sendall(response)

    with cluster["s1"].in_namespace(lambda: socket.create_server(("", 80))) as listener:
        threading.Thread(target=serve, daemon=True).start()
        client.use(f"http://{cluster['s1'].address()}:80")
        for response, reason in [
            (b"SSH-2.0-x\r\n\r\n", "not HTTP"),
            (http("{}")[:-1], "closed the connection"),
            (http("x" * 2**21), "more than 1 MiB"),
            (http("[]"), "not that of etcd"),
            (http("a\x1bb", "502 X"), "status 502: a?b"),
            (http('{"header":{}}'), "has no keys"),
            (http('{"header":{},"responses":[{"response_range":{"count":"1"}}]}'), "lacks some keys"),
        ]:
            assert reason in client.ask()
        listener.shutdown(socket.SHUT_RDWR)
