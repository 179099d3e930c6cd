# SPDX-License-Identifier: GPL-2.0-or-later
"""A pair of directors whose servers come from a file, or from `lvsctl server set`."""

import json
import tempfile
from pathlib import Path

import pytest

from labkit import topology
from labkit.director import make_members
from labkit.fleet import POD_PORT, Pods, Reply, ask
from labkit.waiting import wait_for

NETWORK = topology.one_armed(directors=2, servers=1)
A, B, OUTSIDE = "10.1.0.1", "10.1.0.2", "10.1.1.1"


class Site:
    """The service `web` has a list of the file, and commands add servers to `batch`."""

    def __init__(self, cluster, pods, folder: Path):
        self.cluster = cluster
        self.pods = pods
        self.file = folder / "targets.json"
        folder.chmod(0o755)

        pods.start("web", A)
        self.list(A)
        self.members = make_members([cluster["d1"], cluster["d2"]], self.config())
        self.wait_reply(Reply("web", A))

    def config(self) -> str:
        return f"""
[provider.deploy]
kind = "file"
path = "{self.file}"
networks = ["10.1.0.0/24"]

[virtual_router.web]
interface = "eth0"
vrid = 51
addresses = ["{NETWORK.vip}/24"]

[virtual_service.web]
address = "{NETWORK.vip}:80"
forward = "proxy"
servers = [{{ from = "deploy", name = "web" }}]
check = {{ kind = "tcp", interval = "200ms", timeout = "20s" }}

[virtual_service.batch]
address = "{NETWORK.vip}:81"
forward = "proxy"
servers = ["{A}:{POD_PORT}"]
networks = ["10.1.0.0/24"]
"""

    def list(self, *addresses) -> None:
        group = {"labels": {"job": "web"}, "targets": [f"{each}:{POD_PORT}" for each in addresses]}
        self.file.write_text(json.dumps([group]))

    def wait_reply(self, reply: Reply, port: int = 80) -> None:
        wait_for(lambda: self.cluster["c1"].in_namespace(lambda: ask(NETWORK.vip, port, 2)) == reply, 30, str(reply))

    def wait_servers(self, *addresses, service: str = "web") -> None:
        """Waits until both directors have these servers, apart from those whose connections drain."""
        for member in self.members:
            wait_for(
                lambda: {address for address, state in member.servers(service).items() if state != "leaving"}
                == {f"{each}:{POD_PORT}" for each in addresses},
                30,
                f"{member.node.name} has {addresses}",
            )

    def give_own_file(self, member) -> Path:
        """Starts the member again. It sees the returned file under the provider's path, and that has no server."""
        assert member.stop() == 0
        own_file = member.node.directory / "targets.json"
        own_file.write_text("[]")
        own_file.chmod(0o644)

        mount = ["unshare", "--mount", "sh", "-c", f'mount --bind {own_file} {self.file} && exec "$@"', "sh"]
        options = ["--config", member.config, "--socket", member.socket, "--state-dir", member.state]
        member.process = member.node.start("lvsd", [*mount, "lvsd", *options, "--name", member.node.name])
        wait_for(lambda: member.evidence("server-list") and member.connected(), 30, "it has an empty list")
        return own_file

    def set_servers(self, text: str, *options):
        first = self.members[0]
        command = ["lvsctl", "--socket", first.socket, "server", "set", "batch", "-", *options]
        return first.node.run(command, input=text, check=False)


@pytest.fixture
def site(make_cluster):
    cluster = make_cluster(NETWORK)
    with Pods(cluster["s1"], cluster.with_role(topology.DIRECTOR)) as pods, tempfile.TemporaryDirectory() as folder:
        yield Site(cluster, pods, Path(folder))


def test_a_list_moves_the_clients_without_a_revision_and_only_inside_its_networks(site):
    first = site.members[0]
    history = first.json("history")
    site.pods.start("web", B)
    site.pods.start("secret", OUTSIDE)

    site.list(B, OUTSIDE)
    site.wait_servers(B)
    site.wait_reply(Reply("web", B))
    assert OUTSIDE in first.evidence("server-list")
    assert site.pods.connections[OUTSIDE] == 0
    assert first.json("history") == history


def test_a_server_that_has_left_does_not_return_with_its_address(site):
    site.list()
    wait_for(lambda: all("is empty" in each.log() for each in site.members), 30, "both have the empty list")
    site.wait_reply(Reply("web", A))

    site.pods.stop(A)
    site.wait_servers()
    site.pods.start("another", A)
    before = site.pods.connections[A]

    # Five checks of the next server show that there was time for one of the former.
    site.pods.start("web", B)
    site.list(B)
    wait_for(lambda: site.pods.connections[B] >= 5, 30, "the new server is checked")
    site.wait_servers(B)
    assert site.pods.connections[A] == before


def test_a_bad_entry_changes_nothing_and_is_named(site):
    site.list(B, "10.1.0.300")
    for member in site.members:
        wait_for(lambda: "10.1.0.300" in member.evidence("server-list"), 30, "the alert names the entry")
    site.wait_servers(A)


def test_both_directors_boot_without_the_source_and_serve_with_one_alert(site):
    site.file.unlink()
    for member in site.members:
        wait_for(lambda: member.evidence("server-list"), 30, "it misses the file")
    for member in site.members:
        member.die()
    for member in site.members:
        member.start()

    site.wait_reply(Reply("web", A))
    for member in site.members:
        wait_for(lambda: [each.split(":")[0] for each in member.alerts()] == ["server-list"], 30, "it has one alert")


@pytest.mark.parametrize("recovers", [False, True], ids=["stop", "recovery"])
def test_a_list_that_the_state_directory_refuses_outlives_a_restart_without_its_source(site, recovers):
    first, second = site.members
    assert second.stop() == 0  # it would know the list
    obstacle = first.state / "cluster/index.new"
    wait_for(lambda: obstacle.mkdir() is None, 20, "no write is under way")
    site.pods.start("web", B)
    site.list(B)
    site.wait_reply(Reply("web", B))

    site.file.unlink()
    wait_for(lambda: first.evidence("server-list"), 30, "it misses the file")
    first.restart()
    wait_for(lambda: first.evidence("server-list") and first.evidence("state-file"), 30, "it has both alerts again")
    assert list(first.servers("web")) == [f"{B}:{POD_PORT}"]

    spare = Path(f"{first.socket}.store")
    assert spare.exists()
    if recovers:
        obstacle.rmdir()
        wait_for(lambda: not first.evidence("state-file"), 30, "the state directory works again")
    else:
        assert first.stop() == 0
    assert not spare.exists()


def test_a_script_replaces_the_own_list_on_both_directors(site):
    site.pods.start("batch", B)
    assert site.set_servers(f"# the new one\n{B}:{POD_PORT} 2\n").returncode == 0
    site.wait_servers(A, B, service="batch")
    site.wait_reply(Reply("batch", B), port=81)

    for text, reason in (f"{OUTSIDE}:80\n", "networks"), (f"{B}:80\nnonsense\n", "line 2"), ("", "--force"):
        refused = site.set_servers(text)
        assert refused.returncode != 0 and reason in refused.stderr
    site.wait_servers(A, B, service="batch")

    assert site.set_servers("", "--force").returncode == 0
    site.wait_servers(A, service="batch")


def test_a_director_that_boots_does_not_bring_back_a_server_that_has_left_meanwhile(site):
    """The next server is dead, so the former one would serve if it were still leaving."""
    first, second = site.members
    assert first.stop() == 0
    site.list(B)
    wait_for(lambda: f"{B}:{POD_PORT}" in second.servers("web"), 30, "d2 has the new list")
    site.pods.stop(A)
    wait_for(lambda: second.servers("web").get(f"{A}:{POD_PORT}", "leaving") == "leaving", 30, "the server has gone")

    site.file.unlink()
    wait_for(lambda: second.evidence("server-list"), 30, "d2 misses the file")
    site.pods.start("another", A)
    first.start()
    site.wait_servers(B)


def test_the_own_list_returns_with_its_service_if_an_apply_lapses(site):
    first = site.members[0]
    site.pods.start("batch", B)
    assert site.set_servers(f"{B}:{POD_PORT}").returncode == 0

    first.config.write_text(site.config().partition("[virtual_service.batch]")[0])
    first.lvsctl("apply", "--confirm", "2s")
    wait_for(lambda: "not confirmed" in first.lvsctl("history").stdout, 30, "the apply lapses")
    site.wait_reply(Reply("batch", B), port=81)
    site.wait_servers(A, B, service="batch")


def test_an_address_that_another_service_takes_must_pass_the_check_of_that_one(site):
    first = site.members[0]
    api = """
[virtual_service.api]
address = "*:82"
forward = "proxy"
servers = [{ from = "deploy", name = "api" }]
check = { kind = "tcp", expect = "api", interval = "1h" }
"""
    site.pods.start("web", B)
    site.list(A, B)
    first.config.write_text(site.config() + api)
    first.lvsctl("apply")
    first.wait_servers("web", {f"{A}:{POD_PORT}": "up", f"{B}:{POD_PORT}": "up"})

    jobs = {"web": B, "api": A}
    site.file.write_text(json.dumps([{"labels": {"job": j}, "targets": [f"{jobs[j]}:{POD_PORT}"]} for j in jobs]))
    first.wait_servers("api", {f"{A}:{POD_PORT}": "down"})


def test_directors_whose_sources_differ_raise_an_alert_until_they_agree(site):
    first, second = site.members
    own_file = site.give_own_file(second)

    assert f"this one has {A}:{POD_PORT} where d2 has nothing" in wait_for(
        lambda: first.evidence("server-list"), 60, "d1 notices the difference"
    )
    site.wait_reply(Reply("web", A), port=81)

    own_file.write_text(site.file.read_text())
    wait_for(lambda: not first.evidence("server-list") and not second.evidence("server-list"), 30, "the alerts end")


def test_a_director_whose_source_fails_does_not_take_an_older_answer_of_its_partner(site):
    first, second = site.members
    site.give_own_file(second)
    first.lvsctl("weight", f"batch/{A}:{POD_PORT}", "2")  # it returns when the directors have exchanged their items

    site.file.write_text("nonsense")
    wait_for(lambda: "cannot be read" in first.evidence("server-list"), 30, "the source of d1 fails")
    assert f"keeping {A}" in first.evidence("server-list")


def test_a_route_with_an_empty_list_has_an_alert(site):
    first = site.members[0]
    routes = f"""
[virtual_service.site]
address = "*:82"
routes = [{{ servers = ["{A}:{POD_PORT}"] }}, {{ path = "/api/", servers = [{{ from = "deploy", name = "api" }}] }}]
"""
    first.config.write_text(site.config() + routes)
    first.lvsctl("apply", "--force")
    wait_for(lambda: "has no server for the clients of */api/" in str(first.alerts()), 60, "the alert names the route")
