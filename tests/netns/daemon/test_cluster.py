# SPDX-License-Identifier: GPL-2.0-or-later
"""Directors with one key as one machine: joining, overrides, added servers, apply, confirm and rollback."""

import contextlib
import os
import re
import select
import signal
import socket
import ssl
import subprocess
from functools import partial
from pathlib import Path

import pytest

from labkit import topology
from labkit.director import Member, make_members, wait_connected
from labkit.health import assert_healthy
from labkit.loading import load
from labkit.paths import ROOT
from labkit.routers import holds, wait_master
from labkit.waiting import wait_for

LAB = {"size": "short"}

NETWORK = topology.dr(directors=3, servers=3, clients=1)
VIP = NETWORK.vip
S1, S2, S3 = (f"{NETWORK.named(f's{n}').address()}:80" for n in (1, 2, 3))
PORT = 8849


def config(weight=1, *, top="", router="", more=""):
    return f'''{top}
[virtual_router.web]
interface = "eth0"
vrid = 51
advert_interval = "250ms"
addresses = ["{VIP}/24"]
preferred = "d1"
{router}
[virtual_service.web]
address = "{VIP}:80"
forward = "proxy"
servers = [{{ address = "{S1}", weight = {weight} }}, "{S2}"]
check = {{ kind = "tcp", port = 9, interval = "200ms", timeout = "5s", rise = 1, fall = 1 }}
{more}'''


class Rig:
    def __init__(self, cluster, stack):
        self.cluster, self.stack = cluster, stack
        self.listeners = {}
        for name, address in (("s1", S1), ("s2", S2), ("s3", S3)):
            self.listeners[self.listen(name, 80)] = address
        self.health = {name: self.listen(name, 9) for name in ("s1", "s2")}

    def listen(self, name, port):
        return self.stack.enter_context(self.cluster[name].in_namespace(lambda: socket.create_server(("", port), backlog=4096)))

    def members(self, count=2, text=None):
        members = make_members([self.cluster[f"d{n + 1}"] for n in range(count)], text or config())
        wait_master(self.cluster["d1"], self.cluster["d2"], VIP)
        for member in members:
            member.wait_servers("web", {S1: "up", S2: "up"})
        return members

    def session(self):
        """A new connection: its server, the client's end and the server's end."""
        client = self.stack.enter_context(self.cluster["c1"].in_namespace(lambda: socket.create_connection((VIP, 80), 20)))
        listener = select.select(self.listeners, [], [], 20)[0][0]
        return self.listeners[listener], client, self.stack.enter_context(listener.accept()[0])

    def servers_in_use(self):
        found = set()
        for _ in range(6):
            server, *_ends = self.session()
            found.add(server)
        return found


@pytest.fixture
def rig(make_cluster):
    with contextlib.ExitStack() as stack:
        yield Rig(make_cluster(NETWORK), stack)


def server(member, address=S1):
    return next((each for each in member.status()["services"][0]["servers"] if each["address"] == address), None)


def overrides(member, address=S1):
    return [each["kind"] for each in server(member, address)["overrides"]]


def weights(*members):
    return [server(member)["weight"] for member in members]


def cut(member, action="-A"):
    """Only the replication link: VRRP and the status messages go on."""
    for side in ("--dport", "--sport"):
        for chain in ("INPUT", "OUTPUT"):
            member.node.run(["iptables", action, chain, "-p", "tcp", side, str(PORT), "-j", "REJECT", "--reject-with", "tcp-reset"])


def assert_calm(*members):
    for member in members:
        wait_for(lambda: member.alerts() == [] and "same configuration" in member.screen(), 10, f"{member.node.name} has no alert")


def test_the_guide_works(make_cluster):
    guides = load(ROOT / "tests/vm/docs/test_guides.py")
    cluster = make_cluster(guides.TOPOLOGIES["dr"])
    person = guides.Reader(cluster)
    person.write("d2", "/etc/lvsd/lvsd.toml", (ROOT / "etc/start.toml").read_text())
    for name in ("s1", "s2"):
        cluster[name].serve("web", "0.0.0.0:80")
    for block in guides.blocks(guides.GUIDES["cluster"]):
        person.follow(block)
    assert_healthy({node: (person.at(node, "/etc/lvsd/lvsd.toml"), partial(person.lvsctl, node.name))
                    for node in cluster.with_role(topology.DIRECTOR)})


# ---- members ----------------------------------------------------------------------------------------------

def test_a_token_gives_the_key_the_files_and_the_overrides_once(rig):
    first = Member(rig.cluster["d1"], "")
    (first.config.parent / "conf.d").mkdir()
    (first.config.parent / "conf.d/web.toml").write_text(config())
    first.config.write_text('include = ["conf.d/*.toml"]\n')
    first.start()
    assert "is in no cluster" in first.lvsctl("cluster").stdout
    first.lvsctl("disable", f"web/{S1}", "--reason", "before the cluster")
    second, third = Member(rig.cluster["d2"], "# my notes\n").start(), Member(rig.cluster["d3"], "").start()
    invitation = first.invitation()
    assert invitation[0] == rig.cluster["d1"].address()
    assert "does not take this token" in second.join((invitation[0], "0" * 32), status=1)
    joined = second.join(invitation)
    assert Path(re.search(r"a copy is (\S+)", joined)[1]).read_text() == "# my notes\n"
    assert second.config.read_text() == first.config.read_text()
    assert (second.config.parent / "conf.d/web.toml").read_text() == config()
    assert server(second)["overrides"][0]["reason"] == "before the cluster"
    keys = [member.state / "cluster.key" for member in (first, second)]
    assert keys[0].read_text() == keys[1].read_text() and {key.stat().st_mode & 0o077 for key in keys} == {0}
    assert "does not take this token" in third.join(invitation, status=1)
    assert not (third.state / "cluster.key").exists()
    first.lvsctl("enable", f"web/{S1}")
    assert_calm(first, second)
    assert re.search(r"d2 +\S+ +connected +d2 standby, ready", first.lvsctl("cluster").stdout)


def test_a_token_is_no_argument(rig):
    first, second = (Member(rig.cluster[name], "").start() for name in ("d1", "d2"))
    address, token = first.invitation()
    said = second.join((address, ""), token.strip(), status=2)
    assert "lvsctl cluster rekey" in said and token.strip() not in said
    assert "expected a token on standard input" in second.join((address, ""), status=2)


def test_a_rekey_ends_the_tokens_of_all_members(rig):
    first, second = make_members([rig.cluster["d1"], rig.cluster["d2"]], "")
    third = Member(rig.cluster["d3"], "").start()
    invitations = first.invitation(), second.invitation()
    first.lvsctl("cluster", "rekey")
    for invitation in invitations:
        assert "does not take this token" in third.join(invitation, status=1)
    third.join(second.invitation())


def test_a_join_takes_no_address_away_and_no_name_twice(rig):
    serving, fresh = Member(rig.cluster["d1"], config()).start(), Member(rig.cluster["d2"], "").start()
    invitation = fresh.invitation()
    twin = Member(rig.cluster["d3"], 'cluster.name = "d2"').start()
    assert "has a member called d2 already" in twin.join(invitation, "--force", status=1)
    assert f"this director would lose {VIP}" in serving.join(invitation, status=1)
    assert serving.config.read_text() == config() and not (serving.state / "cluster.key").exists()
    assert fresh.json("cluster")["members"] == []
    serving.join(invitation, "--force")
    assert serving.config.read_text() == ""


def test_a_copied_key_gives_the_same_cluster(rig):
    key = rig.cluster["d1"].directory / "key"
    key.write_text("a key that the operator has copied\n")
    first, second = (Member(rig.cluster[name], config(top=f'cluster.key_file = "{key}"')).start() for name in ("d1", "d2"))
    wait_connected([first, second])
    assert first.lvsctl("drain", f"web/{S1}").stdout == f"drain: web/{S1}\nin force on d1, d2\n"
    assert overrides(second) == ["draining"]
    second.config.write_text(second.config.read_text().replace("weight = 1", "weight = 7"))
    second.lvsctl("apply")
    assert weights(first, second) == [7, 7] and "weight = 7" in first.config.read_text()


def test_a_new_key_in_the_files_locks_the_former_one_out(rig):
    keys = [rig.cluster[name].directory / "key" for name in ("d1", "d2", "d3")]
    for key in keys:
        key.write_text("a key that has been stolen\n")
    first, second, third = (Member(rig.cluster[f"d{n + 1}"], config(top=f'cluster.key_file = "{key}"')).start() for n, key in enumerate(keys))
    wait_connected([first, second, third])
    for member, key in zip((first, second), keys):
        key.write_text("a key that only two directors have\n")
        member.accept(member.config.read_text())
    wait_for(lambda: [each.connected() for each in (first, second, third)] == [["d2"], ["d1"], []], 20, "d3 is locked out")
    assert "NOT YET on d1, d2" in third.lvsctl("disable", f"web/{S1}").stdout
    assert overrides(first) == overrides(second) == []


def test_an_apply_cannot_split_the_cluster(rig):
    first, second = rig.members()
    key = first.node.directory / "key"
    key.write_text("a key that the cluster does not have\n")
    first.config.write_text(config(top=f'cluster.key_file = "{key}"'))
    assert f"{key} does not have the cluster's key" in first.refusal("apply", "--force")
    key.write_text((first.state / "cluster.key").read_text())
    first.lvsctl("apply")
    first.config.write_text(config(top=f'cluster = {{ key_file = "{key}", channel = false }}'))
    assert "run lvsctl apply --local on each director" in first.refusal("apply")
    assert (first.connected(), second.connected()) == (["d2"], ["d1"])


def test_a_removed_member_is_locked_out_and_no_session_ends(rig):
    first, second, third = rig.members(3)
    _, client, end = rig.session()
    key = (first.state / "cluster.key").read_text()
    second.lvsctl("cluster", "rekey")
    wait_for(lambda: len({(each.state / "cluster.key").read_text() for each in (first, second, third)} - {key}) == 1
             and key not in [(each.state / "cluster.key").read_text() for each in (first, second, third)], 10, "one new key")
    assert_calm(first, second, third)
    assert third.stop() == 0
    assert "d3 cannot be reached, and would be locked out" in first.refusal("cluster", "rekey")
    first.lvsctl("cluster", "remove", "d3")
    assert [each["name"] for each in second.json("cluster")["members"]] == ["d1"]
    assert_calm(first, second)
    client.sendall(b"still here")
    assert end.recv(100) == b"still here"
    third.start()
    wait_for(lambda: {each["reason"] for each in third.json("cluster")["members"]} == {"it has another key"}, 20, "it is refused")
    third.lvsctl("disable", f"web/{S1}")
    assert overrides(first) == []
    wait_for(lambda: "needs the key of the other" in third.screen(), 20, "its status names the cure")
    assert "would lose overrides" in third.join(second.invitation(), status=1)
    third.join(second.invitation(), "--force")
    wait_connected([first, second, third])
    assert overrides(first) == overrides(third) == []


def test_a_removal_says_what_is_left_to_do(rig):
    first, second, third = rig.members(3)
    assert third.stop() == 0
    wait_for(lambda: first.connected() == ["d2"], 20, "d3 is away")
    assert "d2 is removed, but the key changes only when d3 is back" in first.refusal("cluster", "remove", "d2")
    assert [each["name"] for each in first.json("cluster")["members"]] == ["d3"]


def test_a_stranger_reads_and_changes_nothing(rig):
    first, second = rig.members()
    target = (rig.cluster["d1"].address(), PORT)
    connect = lambda: rig.stack.enter_context(rig.cluster["c1"].in_namespace(lambda: socket.create_connection(target, 20)))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    with pytest.raises(ssl.SSLError):
        context.wrap_socket(connect())
    guess = rig.cluster["c1"].run(["openssl", "s_client", "-connect", f"{target[0]}:{PORT}", "-psk", "ab" * 32, "-tls1_3"], check=False)
    assert "Cipher is (NONE)" in guess.stdout
    [link] = first.children("lvsd-link")
    status = Path(f"/proc/{link}/status").read_text()
    assert "CapEff:\t0000000000000000" in status and "Seccomp:\t2" in status and "Uid:\t0\t" not in status

    for _ in range(200):  # more than the link process keeps
        connect()
    sniffer = rig.stack.enter_context(rig.cluster["d1"].in_namespace(lambda: socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(3))))
    sniffer.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 22)
    second.restart()
    wait_connected([first, second])
    first.config.write_text(config(top="# a secret comment"))
    first.lvsctl("apply")
    assert "a secret comment" in second.config.read_text()
    sniffer.setblocking(False)
    frames = []
    with contextlib.suppress(BlockingIOError):
        while True:
            frames.append(sniffer.recv(65536))
    on_link = [each for each in frames if each[23] == socket.IPPROTO_TCP and PORT.to_bytes(2, "big") in (each[34:36], each[36:38])]
    assert sum(map(len, on_link)) > len(config()) and not any(b"secret comment" in each for each in frames)
    assert first.children("lvsd-link") == [link]


def test_the_link_listens_on_no_virtual_address(rig):
    routed, later = "203.0.113.1", "203.0.113.2"
    first, _ = rig.members(text=config(more=f'[virtual_service.routed]\naddress = "{routed}:80"\nroutes = [{{ respond = 200 }}]\n'))

    def listens(address):
        with first.node.in_namespace(socket.socket) as probe:
            return probe.connect_ex((address, PORT)) == 0

    for address in (routed, later):
        first.node.run(["ip", "address", "add", address, "dev", "lo"])
    wait_for(lambda: listens(later), 20, "it listens on a new address of the director")
    assert [listens(each) for each in (first.node.address(), VIP, routed)] == [True, False, False]
    assert "is for clients" in first.refusal("cluster", "init", "--address", VIP)
    first.config.write_text(first.config.read_text().replace(routed, later))
    first.lvsctl("apply", "--force")
    wait_for(lambda: not listens(later), 20, "it leaves an address that has become a virtual one")


def test_only_root_gets_a_token(rig):
    first = Member(rig.cluster["d1"], "").start()
    first.socket.parent.chmod(0o755)
    done = subprocess.run(["lvsctl", "--socket", first.socket.name, "cluster", "init"], cwd=first.socket.parent, user="nobody",
                          capture_output=True, text=True, check=False)
    assert done.returncode == 1 and "Only root" in done.stderr and not (first.state / "cluster.key").exists()


def test_a_dead_link_process_moves_nothing_and_a_blocked_link_is_an_alert(rig):
    first, second = rig.members()
    os.kill(first.children("lvsd-link")[0], signal.SIGKILL)
    wait_for(lambda: "in force on d1, d2\n" in first.lvsctl("weight", f"web/{S1}", "2").stdout, 20, "the link is back")
    cut(second)
    wait_for(lambda: any(each.startswith("replication:") for each in first.alerts()), 30, "the alert")
    assert holds(first.node, VIP) and not holds(second.node, VIP)
    cut(second, "-D")
    assert_calm(first, second)


# ---- overrides --------------------------------------------------------------------------------------------

def test_a_drain_holds_after_a_failover_and_wait_returns_when_it_is_done(rig):
    first, second = rig.members()
    address, client, end = rig.session()
    waiting = second.node.start("wait", ["lvsctl", "--socket", second.socket, "drain", f"web/{address}", "--wait"])
    wait_for(lambda: "1 connections on d1" in waiting.output(), 20, "it shows the master's connection")
    assert "drained:" not in waiting.output()
    client.close()
    end.close()
    wait_for(lambda: f"drained: web/{address}" in waiting.output(), 20, "it returns")
    assert [server(each, address)["state"] for each in (first, second)] == ["drained", "drained"]
    assert_calm(first, second)
    first.die()
    wait_for(lambda: holds(second.node, VIP), 20, "the failover")
    assert rig.servers_in_use() == {S1, S2} - {address}


def test_wait_claims_nothing_about_a_silent_director(rig):
    first, second = rig.members()
    address, client, end = rig.session()
    waiting = second.node.start("wait", ["lvsctl", "--socket", second.socket, "drain", f"web/{address}", "--wait"])
    wait_for(lambda: "waiting: 1 connections on d1\n" in waiting.output(), 20, "only the master's connection is left")
    assert first.process.stop(signal.SIGUSR2) == 0
    wait_for(lambda: "no answer from d1" in waiting.output() and "was stopped" in second.screen(), 20, "d2 knows that d1 is away")
    first.start()
    wait_for(lambda: waiting.output().endswith("waiting: 1 connections on d1\n"), 20, "d1 counts again")
    assert "drained:" not in waiting.output() and "0 connections" not in waiting.output()
    client.close()
    end.close()
    wait_for(lambda: "drained:" in waiting.output(), 20, "it returns")
    cut(second)
    assert "no answer from d1, so" in second.refusal("drain", f"web/{address}", "--wait", "--timeout", "1s")
    assert first.stop() == 0
    assert "drained:" in second.lvsctl("drain", f"web/{address}", "--wait").stdout


def test_a_director_that_was_away_has_the_drain_before_it_is_master(rig):
    first, second = rig.members()
    assert first.stop() == 0
    assert "NOT YET on d1" in second.lvsctl("drain", f"web/{S1}").stdout
    first.start()
    wait_master(first.node, second.node, VIP)
    log = first.log().rpartition("start: started")[2]
    assert 0 <= log.find(": drain") < log.find("vrrp-state")


def test_a_local_override_stays_here_until_the_next_order(rig):
    first, second = rig.members()
    first.lvsctl("drain", f"web/{S1}")
    second.lvsctl("enable", f"web/{S1}", "--local")
    second.lvsctl("disable", f"web/{S2}", "--local")
    second.restart()
    wait_connected([first, second])
    assert [overrides(first, S1), overrides(first, S2)] == [["draining"], []]
    assert [overrides(second, S1), overrides(second, S2)] == [[], ["disabled"]]
    assert "only on this director" in second.lvsctl("servers").stdout
    first.lvsctl("enable", f"web/{S2}")
    first.lvsctl("maintenance", f"web/{S1}")
    assert [overrides(second, S1), overrides(second, S2)] == [["maintenance"], []]


def test_after_a_partition_all_agree_and_no_drain_is_lost(rig):
    first, second = rig.members()
    first.lvsctl("disable", f"web/{S2}")
    cut(second)
    first.lvsctl("drain", f"web/{S1}")
    for action in ("drain", "undrain"):  # later, and without knowing of the first drain
        second.lvsctl(action, f"web/{S1}")
    second.lvsctl("enable", f"web/{S2}")
    cut(second, "-D")
    for member in (first, second):
        wait_for(lambda: [overrides(member, S1), overrides(member, S2)] == [["draining"], []], 20, "they agree")


def test_an_added_server_is_checked_and_outlives_reloads_and_restarts(rig):
    first, second = rig.members()
    assert "is in the configuration file" in second.refusal("server", "remove", f"web/{S1}")
    assert "there is no service mail" in second.refusal("server", "add", f"mail/{S3}")
    second.lvsctl("server", "add", f"web/{S3}", "--weight", "5")
    first.wait_servers("web", {S1: "up", S2: "up", S3: "down"})
    rig.listen("s3", 9)
    first.config.write_text(config().replace("virtual_service.web", "virtual_service.www"))
    first.lvsctl("apply")
    for member in (first, second):
        assert member.stop() == 0
    first.start().wait_servers("www", {S1: "up", S2: "up", S3: "up"})
    first.wait_routers("master")
    assert S3 in rig.servers_in_use() and (server(first, S3)["added"], server(first, S3)["weight"]) == (True, 5)
    assert "added at run time" in first.lvsctl("servers").stdout
    first.lvsctl("drain", f"www/{S3}")
    first.lvsctl("server", "remove", f"www/{S3}")
    second.start().wait_servers("www", {S1: "up", S2: "up"})
    assert second.status()["daemon"]["absent_overrides"] == first.status()["daemon"]["absent_overrides"] == []


def test_a_server_can_be_added_to_several_routes(rig):
    routes = f'{{ host = "a.test", servers = [{{ address = "{S1}", weight = 3 }}] }}, {{ host = "b.test", servers = ["{S2}"] }}'
    alone = Member(rig.cluster["d1"], f'[virtual_service.web]\naddress = "{rig.cluster["d1"].address()}:80"\nroutes = [{routes}]\n').start()
    in_routes = lambda: [set(route["servers"]) for route in alone.status()["services"][0]["routes"]]
    for address, route in ((S3, "a.test"), (S3, "b.test"), (S3, "b.test"), (S1, "b.test")):
        alone.lvsctl("server", "add", f"web/{address}", "--route", route)
    assert in_routes() == [{S1, S3}, {S1, S2, S3}]
    assert [server(alone, each)["added"] for each in (S1, S3)] == [False, True] and weights(alone) == [3]
    assert "already has server" in alone.refusal("server", "add", f"web/{S2}", "--route", "b.test")
    assert "with another weight" in alone.refusal("server", "add", f"web/{S2}", "--route", "a.test", "--weight", "9")
    for address in (S1, S3):
        alone.lvsctl("server", "remove", f"web/{address}")
    assert in_routes() == [{S1}, {S2}]


# ---- apply ------------------------------------------------------------------------------------------------

def test_an_apply_takes_the_backup_first_and_writes_and_removes_included_files(rig):
    first, second = rig.members()
    _, client, end = rig.session()
    included = [member.config.parent / "conf.d/more.toml" for member in (first, second)]
    included[0].parent.mkdir()
    included[0].write_text(f'[director.d1]\n[director.d2]\nmetrics.listen = "{second.node.directory}/metrics.sock"\n')
    first.config.write_text(config(2, top='include = ["conf.d/*.toml"]'))
    second.config.chmod(0o640)
    assert first.lvsctl("apply").stdout.endswith("d2: applied\nd1: applied\n")
    assert first.alerts() == second.alerts() == []
    loaded = [member.status()["daemon"]["config"]["loaded_us"] for member in (second, first)]
    assert loaded == sorted(loaded) and weights(first, second) == [2, 2]
    assert (second.node.directory / "metrics.sock").exists()
    assert included[1].read_text() == included[0].read_text() and second.config.stat().st_mode & 0o777 == 0o640
    assert first.lvsctl("apply").stdout == "Nothing changed.\nd2: has it already\nd1: has it already\n"
    included[1].unlink()
    second.lvsctl("apply")
    assert not included[0].exists() and "another configuration" not in first.log() + second.log()
    client.sendall(b"still here")
    assert end.recv(100) == b"still here"


def test_an_apply_and_a_rollback_show_a_secret_to_nobody(rig):
    first, second = rig.members()
    secrets = [member.config.parent / "conf.d/secret.toml" for member in (first, second)]
    secrets[0].parent.mkdir()
    secrets[0].touch(0o600)
    secrets[0].write_text("# a password\n")
    first.config.write_text(config(top='include = ["conf.d/*.toml"]'))
    first.lvsctl("apply")
    assert [each.stat().st_mode & 0o777 for each in (secrets[1], secrets[1].parent)] == [0o600, 0o700]
    secrets[0].unlink()
    first.lvsctl("apply")
    second.lvsctl("rollback")
    assert [each.stat().st_mode & 0o777 for each in secrets] == [0o600, 0o600]


def test_nothing_changes_unless_all_accept(rig):
    first, second = rig.members()
    second.config.write_text(config(top="# edited by hand"))
    first.config.write_text(config(2))
    assert re.search(r"d2 refuses: \S+lvsd.toml was edited by hand", first.refusal("apply"))
    assert weights(first, second) == [1, 1] and "edited by hand" in second.config.read_text()
    assert "was edited by hand, and is replaced" in first.lvsctl("apply", "--force").stdout
    assert ["edited by hand" in each.read_text() for each in (second.state / "replaced").iterdir()].count(True) == 1
    first.config.write_text(config(3, more='[director.d1]\ninterfaces = { eth0 = "eht0" }'))
    second.config.write_text(first.config.read_text())
    assert "d1 refuses:" in second.refusal("apply")
    assert weights(first, second) == [2, 2] and holds(first.node, VIP)


def test_an_apply_shows_what_only_another_director_knows(rig):
    first, second = rig.members()
    rig.listen("d1", 81)
    second.config.write_text(config(more=f'[virtual_service.more]\naddress = "{VIP}:81"\nforward = "proxy"\nservers = ["{S1}"]\n'))
    assert f"d1 could not balance traffic afterwards: another program listens on {VIP}:81" in second.refusal("apply")
    assert holds(first.node, VIP) and len(first.status()["services"]) == 1
    assert re.search(r"\nd1: Clients may notice: this director gives way", second.lvsctl("apply", "--force").stdout)


def test_an_apply_warns_of_unknown_names_and_of_an_edit_that_it_would_replace(rig):
    first, second = rig.members()
    other = first.node.directory / "other.toml"
    other.write_text(config(more="[director.d1]\n[director.d9]\n").replace('"d1"', '"dl"'))
    first.config.write_text(config(top="# not applied"))
    assert "lvsd.toml has changes that are not in force" in first.refusal("apply", other)
    for shown in (first.lvsctl("apply", other, "--force").stdout, second.screen()):
        assert re.findall(r"names (\w+), but no member has that name", shown) == ["d9", "dl"]


def test_a_member_that_is_away_stops_an_apply_and_catches_up_after_partial(rig):
    first, second = rig.members()
    assert second.stop() == 0
    first.config.write_text(config(2))
    assert "d2 cannot be reached" in first.refusal("apply")
    assert weights(first) == [1]
    assert "d2: cannot be reached, and catches up" in first.lvsctl("apply", "--partial").stdout
    first.restart()
    second.start()
    wait_for(lambda: second.config.read_text() == config(2) and weights(second) == [2], 20, "it catches up")
    assert_calm(first, second)


@pytest.mark.parametrize("victim", ["coordinator", "master"])
def test_all_go_back_if_a_director_fails_during_an_apply(rig, victim):
    """d1 is master and comes last. It is stopped once it has accepted, while d3 is stopped."""
    first, second, third = rig.members(3)
    second.config.write_text(config(2))
    third.process.send(signal.SIGSTOP)
    stored = (first.state / "cluster/index").stat().st_mtime_ns
    sent = acknowledged(first)
    applying = second.node.start("apply", ["lvsctl", "--socket", second.socket, "apply"])
    wait_for(lambda: (first.state / "cluster/index").stat().st_mtime_ns != stored and acknowledged(first) > sent, 20, "d1 accepts")
    first.process.send(signal.SIGSTOP)
    third.process.send(signal.SIGCONT)
    wait_for(lambda: weights(second, third) == [2, 2], 20, "the backups have switched")
    assert third.config.read_text() == config()
    if victim == "master":
        first.kill()
        wait_for(lambda: "the connection to d1 was lost; all directors keep" in applying.output(), 20, "the apply fails")
        first.start()
    else:
        second.kill()
        first.process.send(signal.SIGCONT)
        second.start()
    wait_connected([first, second, third])
    wait_for(lambda: weights(first, second, third) == [1, 1, 1], 20, "all have gone back")
    assert first.config.read_text() == third.config.read_text() == config()
    assert second.config.read_text() == config(2)  # the operator's edit is not lost


def acknowledged(member):
    """The bytes that the member has sent on the replication link."""
    shown = member.node.run(["ss", "-Htin", f"sport = :{PORT} or dport = :{PORT}"]).stdout
    return sum(map(int, re.findall(r"bytes_sent:(\d+)", shown)))


def test_local_reloads_stay_local(rig):
    first, second = rig.members()
    first.accept(config(2))
    first.config.write_text(config(3))
    first.lvsctl("apply", "--local")
    second.restart()
    wait_connected([first, second])
    assert weights(first, second) == [3, 1] and second.config.read_text() == config()
    wait_for(lambda: "on the right one: lvsctl apply" in first.screen(), 20, "the status names the cure")
    first.lvsctl("rollback")
    assert weights(first, second) == [2, 1] and first.config.read_text() == config(2)


def test_history_and_rollback(rig):
    first, second = rig.members()
    for weight, member in ((2, first), (3, second)):
        member.config.write_text(config(weight))
        member.node.run(["env", f"SUDO_USER=user{weight}", "lvsctl", "--socket", member.socket, "apply"])
    assert re.search(r"2  [-0-9]+ [:0-9]+ +user2 +d1 +services: ~web\n +3 .* user3 +d2 +current +services: ~web\n$",
                     first.lvsctl("history").stdout)
    assert "the history has no configuration 9" in first.refusal("rollback", "9")
    first.lvsctl("rollback")
    assert weights(first, second) == [2, 2]
    second.lvsctl("rollback", "1")
    assert weights(first, second) == [1, 1] and first.config.read_text() == second.config.read_text() == config()
    assert [each["summary"] for each in first.json("history")[-2:]] == ["rollback to 2", "rollback to 1"]


def test_an_apply_that_is_not_confirmed_ends_also_after_a_restart_and_without_the_link(rig):
    first, second = rig.members()
    assert "no configuration waits" in first.refusal("confirm")
    first.config.write_text(config(2))
    assert "lvsd goes back in 1h, unless" in first.lvsctl("apply", "--confirm", "1h").stdout
    assert [each.partition(":")[0] for each in second.alerts()] == ["config-unconfirmed"]
    second.lvsctl("confirm")
    assert_calm(first, second)
    first.config.write_text(config(3))
    first.lvsctl("apply", "--confirm", "3s")
    cut(second)
    first.restart()
    wait_for(lambda: first.config.read_text() == second.config.read_text() == config(2), 20, "both write the former file")
    assert weights(first, second) == [2, 2] and "was not confirmed within 3s; going back to 2" in second.log()
    assert "not confirmed" in first.lvsctl("history").stdout


def test_a_single_director_has_confirm_and_rollback_too(rig):
    alone = Member(rig.cluster["d1"], config()).start()
    alone.config.write_text(config(2))
    alone.lvsctl("apply")
    alone.config.write_text(config(3))
    alone.lvsctl("apply", "--confirm", "500ms")
    wait_for(lambda: alone.config.read_text() == config(2), 20, "it goes back")
    alone.lvsctl("rollback")
    assert weights(alone) == [1] and alone.config.read_text() == config() and alone.children("lvsd-link") == []
