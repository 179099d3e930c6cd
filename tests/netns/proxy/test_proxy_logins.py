# SPDX-License-Identifier: GPL-2.0-or-later
"""Servers that authenticate a connection, as with NTLM: no other client may get that connection."""

import http.client
import re

from labkit.waiting import wait_for
from netns.proxy.test_proxy import S1, S2, VIP, cluster, curl, service  # noqa: F401 (fixture)
from netns.proxy.test_proxy_settings import BOTH, ONE, certificate, connect, start

FIXTURES = [cluster]


class Visitor:
    """One client connection to the origin `login`."""

    def __init__(self, cluster):
        self.link = http.client.HTTPConnection(VIP)
        self.link.sock, self.link.auto_open = connect(cluster), False

    def ask(self, authorization="", method="GET", path="/"):
        """The server's name, the port of the server connection, and the user."""
        self.link.request(method, path, headers={"Authorization": authorization} if authorization else {})
        response = self.link.getresponse()
        return tuple(response.read().decode().split()) or ("", response.headers["X-Port"], "")


def server_connections(cluster):
    """The server's name and the director's port for each. Connections to two servers can have the same port."""
    shown = cluster["d1"].run(["ss", "-Htn", "state", "established"]).stdout
    return {({S1: "s1", S2: "s2"}[server], port) for port, server in re.findall(r":(\d+) +(\S+):8080", shown)}


def test_a_login_belongs_to_its_client_connection(cluster):
    config = service([f"{{ {BOTH} }}"])
    director = start(cluster, config, "login")
    users = {}
    for scheme in ("NTLM", "Negotiate", "ntlm", "Kerberos"):
        visitor = Visitor(cluster)
        name, port, _ = visitor.ask(f"{scheme} hello")
        assert visitor.ask(f"{scheme} user-{scheme}") == (name, port, f"user-{scheme}")
        users[visitor] = (name, port, f"user-{scheme}")
    strangers = [Visitor(cluster).ask() for _ in range(20)]
    assert {user for _, _, user in strangers} == {"nobody"}
    assert len({each[:2] for each in strangers}) < 20, "strangers share their connections"

    director.accept(service([f'{{ {BOTH}, timeout = "30s" }}']))
    wait_for(
        lambda: not server_connections(cluster) & {each[:2] for each in strangers},
        20,
        "the idle connections have timed out",
        0.2,
    )
    for visitor, login in users.items():
        assert [visitor.ask() for _ in range(3)] == [login] * 3
        visitor.link.close()
        wait_for(
            lambda: login[:2] not in server_connections(cluster), 20, f"{login} closes with the client's connection"
        )
        assert Visitor(cluster).ask()[2] == "nobody"


def test_an_offer_of_another_server_does_not_end_a_login(cluster):
    start(cluster, service([f"{{ {BOTH} }}", f'{{ path = "/closed", {ONE} }}']), "login")
    servers = set()
    while len(servers) < 2:
        visitor = Visitor(cluster)
        name, port, _ = visitor.ask("NTLM hello")
        servers.add(name)
        if name != "s1":
            assert visitor.ask(path="/closed")[::2] == ("s1", "nobody")
        assert visitor.ask("NTLM alice") == visitor.ask() == (name, port, "alice")


def test_a_login_by_a_header_rule_is_private(cluster):
    start(
        cluster,
        service([f"{{ {ONE} }}", f'{{ path = "/robot", set_headers = ["Authorization: Kerberos robot"], {ONE} }}']),
        "login",
    )
    assert Visitor(cluster).ask(path="/robot")[2] == "robot"
    assert {Visitor(cluster).ask()[2] for _ in range(20)} == {"nobody"}


def test_a_login_by_http2_is_private_too(cluster):
    start(cluster, service([f"{{ {BOTH} }}"], port=443, more=certificate(cluster)), "login")
    steps = [
        ["-k", "--http2", "-w", " %{http_version}\n", "-H", f"Authorization:{value}", f"https://{VIP}/"]
        for value in (" Negotiate hello", " Negotiate alice", "")
    ]
    answers = curl(cluster, *steps[0], "--next", *steps[1], "--next", *steps[2]).stdout.splitlines()
    assert [line.split()[2:] for line in answers] == [["nobody", "2"], ["alice", "2"], ["alice", "2"]]
    assert {curl(cluster, *steps[2]).stdout.split()[2] for _ in range(10)} == {"nobody"}


def test_a_connection_that_may_hold_leftovers_serves_only_its_client(cluster):
    start(cluster, service([f"{{ {ONE} }}"]), "login")
    visitor = Visitor(cluster)
    port = visitor.ask(method="HEAD")[1]
    assert visitor.ask()[1] == port
    assert port not in {Visitor(cluster).ask()[1] for _ in range(20)}
