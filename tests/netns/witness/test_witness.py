# SPDX-License-Identifier: GPL-2.0-or-later
"""Directors with Debian's etcd as their witness. Every test fails if two of them ever held one address."""

import contextlib
import ctypes
import os
import select
import signal
import socket
import subprocess
import time
from dataclasses import replace

import pytest

from labkit.director import Member, make_members, wait_connected
from labkit.etcd import Authority, Etcd, witness_table
from labkit.guides.networks import ONE_NETWORK, lan
from labkit.guides.page import text_of
from labkit.guides.reader import Reader
from labkit.routers import VIP, VIP6, router, wait_follows
from labkit.split_brain import NETWORK, AddressTrace, both_ways, cut, key_table, signal_all
from labkit.topology import Node, nat
from labkit.waiting import wait_for

OTHER, SHARED = "10.77.0.101", "10.77.0.102"
TTL = 5  # seconds; the default of a lease, and a promise, are shorter
PLANNED_GAP = 1.5  # seconds without a holder; the end of a lease would take longer
full = pytest.mark.full


def web(*addresses, name="web", vrid=51, preferred="d1", extra="", interval="500ms"):
    prefixes = [f"{each}/{64 if ':' in each else 24}" for each in addresses or [VIP]]
    return router(name, vrid, prefixes, interval=interval, extra=f'preferred = "{preferred}"\n{extra}')


class Rig:
    def __init__(self, cluster):
        self.cluster, self.trace = cluster, AddressTrace(cluster)
        self.etcd = Etcd(cluster["s1"])
        self.cluster_table = key_table(cluster)
        self.directors, self.since = [], 0

    def config(self, routers=web(), keys=""):
        return routers + self.cluster_table + witness_table(self.etcd.url, more=keys)

    def start(self, text=None, count=2):
        """d1 holds VIP, and all is well."""
        if not self.etcd.process:
            self.etcd.start()
        self.directors = [Member(self.cluster[f"d{n + 1}"], text or self.config()).start() for n in range(count)]
        if self.cluster_table:
            wait_connected(self.directors)
        self.settle()
        return self.directors

    def settle(self):
        self.wait_holder("d1")
        wait_for(lambda: VIP in self.etcd.claims()["d1"], 30, "etcd has the claim of d1", 0.2)
        for each in self.directors[1:]:
            wait_follows(each)
        if self.cluster_table:  # a missing key is an alert
            self.wait_calm()
        self.since = time.monotonic()

    def wait_calm(self):
        def is_calm():
            assert [alert for each in self.directors for alert in each.alerts()] == []
            return True

        wait_for(is_calm, 30, "no director has an alert", 0.1)

    def wait_holder(self, name, *addresses):
        for address in addresses or [VIP]:
            wait_for(
                lambda: self.trace.holders(address) == ({name} if name else set()),
                30,
                f"{name or 'nobody'} holds {address}",
            )

    def assert_unmoved(self, address=VIP):
        """Since settle(), and for longer than a lease from now."""
        end = time.monotonic() + TTL + 2
        wait_for(
            lambda: time.monotonic() > end or len(self.trace.periods(address, self.since)) > 1,
            30,
            "a lease has passed",
            0.1,
        )
        assert len(self.trace.periods(address, self.since)) == 1

    def assert_planned_move(self, name):
        self.wait_holder(name)
        assert max(each.seconds for each in self.trace.periods(VIP, self.since) if not each.holders) < PLANNED_GAP


@pytest.fixture
def rig(make_cluster):
    made = Rig(make_cluster(NETWORK))
    with contextlib.closing(made.trace):
        yield made
        assert [
            each for address in (VIP, VIP6, OTHER) for each in made.trace.periods(address) if len(each.holders) > 1
        ] == []


@contextlib.contextmanager
def open_session(rig):
    """A connection through echo_service(), which must still work at the end."""
    with rig.cluster["s2"].in_namespace(lambda: socket.create_server(("", 7))) as listener:
        listener.settimeout(20)
        with rig.cluster["c1"].in_namespace(lambda: socket.create_connection((VIP, 7), 20)) as client:
            with listener.accept()[0] as server:
                server.settimeout(20)
                yield server
                client.sendall(b"x")
                assert server.recv(1) == b"x"


def echo_service(rig):
    rig.cluster["s2"].serve("health", "0.0.0.0:9")
    return f"""
[virtual_service.echo]
address = "{VIP}:7"
forward = "proxy"
servers = ["{rig.cluster['s2'].address()}:7"]
check = {{ kind = "tcp", port = 9 }}
"""


@contextlib.contextmanager
def stopped_thread(thread: int):
    """The other threads of its process go on."""
    ptrace, seize, interrupt, detach, of_any_kind = ctypes.CDLL(None).ptrace, 0x4206, 0x4207, 17, 0x40000000
    assert ptrace(seize, thread, None, None) == ptrace(interrupt, thread, None, None) == 0
    os.waitpid(thread, of_any_kind)
    try:
        yield
    finally:
        ptrace(detach, thread, None, None)


def wait_alert(director, kind):
    return wait_for(lambda: director.evidence(kind), 30, f"{director.node.name} has the alert {kind}", 0.1)


def test_check_reads_the_credentials(tmp_path):
    def check():
        return subprocess.run(["lvsd", "--check", "--config", tmp_path / "lvsd.toml"], text=True, capture_output=True)

    authority = Authority(tmp_path / "ca")
    (tmp_path / "lvsd.toml").write_text(witness_table("https://192.0.2.9:2379", more=authority.client_keys()))
    assert check().returncode == 0
    (authority.folder / "ca.key").replace(authority.folder / "client.key")
    assert "lvsd.toml:1:1: [cluster.witness] has a wrong file: `certificate`" in check().stderr
    authority.ca.unlink()
    assert "lvsd.toml:3:6: `ca`" in check().stderr


@pytest.mark.parametrize("key, name", [("certificate", "client.pem"), ("ca", "ca.pem")])
def test_credentials_that_expire_are_an_alert_until_they_are_renewed(rig, key, name):
    authority = Authority(rig.cluster.directory / "ca")
    text = witness_table("https://192.0.2.9:2379", more=authority.client_keys())
    file = authority.folder / name
    fresh = file.read_text()
    authority.expire(file)

    director = Member(rig.cluster["d1"], web() + text).start()
    assert f"`{key}` of [cluster.witness] has expired" in wait_alert(director, "own-certificate")

    file.write_text(fresh)
    director.lvsctl("reload")
    wait_for(lambda: not director.evidence("own-certificate"), 30, "the alert ends")


def test_a_lone_master_finds_etcd_after_a_crash_while_names_do_not_resolve(rig):
    rig.etcd.start()
    address = rig.etcd.node.address()
    config = rig.config().replace(f"//{address}:", "//etcd.example.org:")
    director = Member(rig.cluster["d1"], config).start(hosts=f"{address} etcd.example.org\n")
    rig.wait_holder("d1")
    rig.since = time.monotonic()

    director.kill()
    director.start(hosts="")

    rig.assert_unmoved()


def test_a_master_that_is_cut_from_all_gives_up(rig):
    first, _ = rig.start(rig.config(web(VIP, VIP6)))
    rig.cluster.isolate("d1")
    rig.wait_holder("d2", VIP, VIP6)
    assert rig.etcd.url in wait_alert(first, "witness")
    rig.cluster.plug("d1")
    rig.wait_holder("d1", VIP, VIP6)


def test_tls_and_a_password_that_a_reload_renews(rig):
    authority = Authority(rig.cluster.directory / "ca")
    rig.etcd = Etcd(rig.cluster["s1"], authority=authority, wants_certificate=True).start().wait()
    rig.etcd.enable_auth()
    text = rig.config(keys=authority.client_keys() + rig.etcd.login_keys("mistyped"))
    first = Member(rig.cluster["d1"], text).start()
    wait_for(lambda: "invalid user ID or password" in first.evidence("witness"), 30, "the alert has the reason", 0.1)
    assert rig.trace.periods(VIP) == [] and "mistyped" not in str(first.status()) + first.log()
    rig.etcd.login_keys()
    first.accept(text)
    rig.wait_holder("d1")


@full
def test_the_guide_works(make_cluster):
    cluster = make_cluster(replace(ONE_NETWORK, nodes=(*ONE_NETWORK.nodes, Node("w1", "witness", (lan(9),)))))
    reader, home = Reader(cluster), cluster["w1"].directory
    reader.follow(text_of("cluster", "Members").partition("```console")[0])
    reader.type("w1", "true")
    reader.add_program("w1", "chown", "#!/bin/sh\n")
    reader.add_program(
        "w1", "systemctl", f"#!/bin/sh\nset -a; . {home}/default; setsid etcd > {home}/etcd.log 2>&1 &\n"
    )
    reader.add_program("d1", "scp", '#!/bin/bash\ncp "${@#w1:}"\n')
    reader.follow(
        text_of("witness").replace("/etc/etcd", f"{home}/etc").replace("/etc/default/etcd", f"{home}/default")
    )
    reader.type("w1", ". etc/client.sh; etcdctl user add root:root; etcdctl auth enable")
    reader.assert_healthy()
    assert reader.at("d2", "/etc/lvsd/etcd-client.key").stat().st_mode & 0o077 == 0
    cluster.isolate("d1")
    wait_for(lambda: "192.0.2.10" in cluster["d2"].addresses(), 30, "d2 gets the lease")


@full
def test_the_trace_sees_two_masters_without_a_witness(make_cluster):
    cluster = make_cluster(NETWORK)
    with contextlib.closing(AddressTrace(cluster)) as trace:
        cut(cluster, *both_ways("d1", "d2"))
        for name in ("d1", "d2"):
            Member(cluster[name], web(VIP, VIP6)).start()
        wait_for(lambda: trace.holders(VIP) == trace.holders(VIP6) == {"d1", "d2"}, 30, "both hold the addresses")


@full
def test_a_healthy_cluster_writes_nothing_to_etcd(rig):
    rig.start()
    rig.assert_unmoved()
    before = rig.etcd.status()["raftIndex"]
    rig.assert_unmoved()
    assert rig.etcd.status()["raftIndex"] == before


@full
@pytest.mark.parametrize("fault", ["kill", "wipe", "freeze", "cut from the master"])
def test_an_outage_of_etcd_is_only_an_alert(rig, fault):
    first, _ = rig.start()
    {
        "kill": rig.etcd.kill,
        "wipe": rig.etcd.wipe,
        "freeze": lambda: rig.etcd.process.send(signal.SIGSTOP),
        "cut from the master": lambda: cut(rig.cluster, *both_ways("d1", "s1")),
    }[fault]()
    rig.assert_unmoved()
    assert rig.etcd.url in wait_alert(first, "witness") and not first.evidence("no-lease")
    cut(rig.cluster)
    rig.etcd.process.send(signal.SIGCONT)
    if not rig.etcd.process.alive():
        rig.etcd.start()
    rig.wait_calm()
    rig.assert_unmoved()
    assert rig.etcd.claims() == {"d1": [VIP]}


@full
@pytest.mark.parametrize("has_key", [True, False])
@pytest.mark.parametrize("ways", [both_ways("d1", "d2"), [("d1", "d2")]], ids=["full", "one-way"])
def test_a_cut_between_the_directors_moves_nothing(rig, ways, has_key):
    if not has_key:
        rig.cluster_table = ""
    rig.start()
    cut(rig.cluster, *ways)
    rig.assert_unmoved()
    cut(rig.cluster)
    rig.assert_unmoved()


@full
def test_a_preferred_director_that_starts_behind_a_cut_waits(rig):
    first, _ = rig.start()
    first.stop()
    rig.wait_holder("d2")
    rig.since = time.monotonic()
    cut(rig.cluster, *both_ways("d1", "d2"))
    first.start()
    rig.assert_unmoved()
    cut(rig.cluster)
    rig.assert_planned_move("d1")


@full
@pytest.mark.parametrize("extra", ["", "virtual_mac = true"], ids=["plain", "vmac"])
@pytest.mark.parametrize("whom", ["lvsd", "all"])
@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGSTOP], ids=["kill", "freeze"])
def test_a_dead_or_frozen_master_loses_its_addresses(rig, number, whom, extra):
    first, _ = rig.start(rig.config(web(VIP, VIP6, extra=f'{extra}\nexcluded_addresses = ["{OTHER}/24"]')))
    if whom == "all":
        signal_all(first.node, signal.SIGSTOP)
        signal_all(first.node, number, but=first.process.pid)
    first.process.send(number)
    rig.wait_holder("d2", VIP, VIP6, OTHER)
    signal_all(first.node, signal.SIGCONT)
    if number == signal.SIGKILL:
        first.start()
    rig.wait_holder("d1", VIP, VIP6, OTHER)


@full
def test_a_dead_backup_and_a_dead_witness_process_move_nothing(rig):
    first, second = rig.start()
    second.die()
    rig.assert_unmoved()
    os.kill(first.children("lvsd-witness")[0], signal.SIGKILL)
    rig.assert_unmoved()


@full
@pytest.mark.parametrize("missing", ["nobody", "etcd", "backup"])
def test_a_restart_moves_nothing(rig, missing):
    first, second = rig.start()
    {"nobody": second.restart, "etcd": rig.etcd.kill, "backup": second.stop}[missing]()
    rig.assert_unmoved()
    first.restart()
    rig.assert_unmoved()


@full
def test_a_restart_with_10000_servers_ends_before_the_grant(rig):
    services = "".join(
        f'[virtual_service.s{n}]\naddress = "{VIP}:{1000 + n}"\nforward = "proxy"\n'
        f"servers = {[f'127.1.{n}.{host}:9' for host in range(1, 101)]}\n"
        'check = { kind = "tcp", interval = "10s" }\n'
        for n in range(100)
    )
    for name in ("d1", "d2"):
        rig.cluster[name].serve("health", "0.0.0.0:9")
    first, _ = rig.start(rig.config(web() + services))

    first.restart()
    rig.assert_unmoved()


@full
def test_a_witness_that_does_not_answer_can_be_switched_on_and_off(rig):
    first, _ = rig.start()
    dead = witness_table("http://10.77.0.12:2379")
    for text in ("", dead, ""):
        first.config.write_text(web() + rig.cluster_table + text)
        if text == dead:
            assert "the witness would fail" in first.refusal("apply")
        first.lvsctl("apply", *(["--force"] if text == dead else []))
        rig.assert_unmoved()


@full
def test_a_master_without_a_backup_outlasts_a_frozen_member_of_etcd(rig):
    nodes = rig.cluster.with_role("server")
    members = [Etcd(node, members=nodes).start() for node in nodes]
    used, rig.etcd, leader = sorted(map(Etcd.wait, members), key=Etcd.is_leader)
    table = witness_table(used.url, rig.etcd.url, leader.url)
    first, second = rig.start(web() + rig.cluster_table + table)
    second.die()
    used.process.send(signal.SIGSTOP)
    rig.assert_unmoved()
    used.process.send(signal.SIGCONT)
    first.accept(web() + rig.cluster_table + table + 'ttl = "8s"')  # an election can outlast the default
    rig.assert_unmoved()
    leader.process.send(signal.SIGSTOP)
    rig.assert_unmoved()


@full
def test_a_master_keeps_its_lease_while_its_main_loop_stands_still(rig):
    first, _ = rig.start()
    with stopped_thread(first.process.pid):
        rig.assert_unmoved()
    rig.assert_unmoved()


@full
def test_a_master_whose_main_loop_stands_still_gives_up_a_lease_that_it_cannot_use(rig):
    node = rig.cluster["d1"]
    for name in ("d1", "d2"):
        rig.cluster[name].run(["ip", "link", "add", "spare", "up", "type", "veth", "peer", "name", "end"])
        rig.cluster[name].run(["ip", "link", "set", "end", "up"])
    first, _ = rig.start(rig.config(web(extra='track = ["spare"]') + '[tracker.spare]\ninterface = "spare"\n'))
    with stopped_thread(first.process.pid):
        node.run(["ip", "link", "set", "end", "down"])
        rig.wait_holder("d2")


@full
def test_a_master_that_falls_silent_again_and_again_is_replaced(rig):
    rig.start(rig.config(web(interval="1s")))
    for _ in range(4):
        rig.cluster.isolate("d1")
        wait_for(lambda: "d1" not in rig.trace.holders(VIP), 30, "d1 falls silent")
        rig.cluster.plug("d1")
        if wait_for(lambda: rig.trace.holders(VIP), 30, "a director serves") == {"d2"}:
            return
    pytest.fail("d1 has always taken the address again")


@full
def test_an_apply_needs_force_for_a_member_of_another_etcd(rig):
    first, _ = rig.start()
    other = Etcd(rig.cluster["s2"]).start().wait()
    first.config.write_text(web() + rig.cluster_table + witness_table(rig.etcd.url, other.url))
    assert "not members of one etcd cluster" in first.refusal("apply")


@full
def test_a_pause_of_the_network_costs_nothing(rig):
    rig.start(rig.config(web(interval="1s") + echo_service(rig)))
    with open_session(rig):
        rig.cluster.isolate("d1")
        time.sleep(2)  # the length of the fault
        rig.cluster.plug("d1")
        rig.assert_unmoved()


@full
def test_a_master_without_a_backup_outlasts_a_restart_of_etcd(rig):
    _, second = rig.start(rig.config(web() + echo_service(rig)))
    second.stop()
    wait_for(lambda: '"ttl":8' in rig.etcd.ctl("get", "--prefix", "/lvsd/"), 30, "the lease is longer", 0.2)
    with open_session(rig):
        rig.etcd.kill()
        time.sleep(2)  # the length of the fault
        rig.etcd.start()
        rig.assert_unmoved()


@full
def test_a_master_whose_time_ends_goes_on_with_its_sessions(rig):
    _, second = rig.start(rig.config(web(VIP, VIP6) + echo_service(rig)))
    second.stop()
    with open_session(rig):
        rig.etcd.process.send(signal.SIGSTOP)
        rig.wait_holder(None, VIP, VIP6)
        rig.since = time.monotonic()
        rig.assert_unmoved()  # longer than lvsd-proxy waits for an address by itself
        rig.etcd.process.send(signal.SIGCONT)
        rig.wait_holder("d1", VIP, VIP6)


@full
def test_sessions_end_when_another_director_has_taken_over(rig):
    rig.start(rig.config(web() + echo_service(rig)))
    with pytest.raises(ConnectionError), open_session(rig) as server:
        cut(rig.cluster, *both_ways("d1", "d2", "s1"))
        rig.wait_holder("d2")
        cut(rig.cluster)
        server.recv(1)


@full
def test_two_clusters_with_one_address_do_not_meet_in_etcd(rig):
    first, _ = rig.start()
    cut(rig.cluster, *both_ways("d3", "d1", "d2"))
    key = rig.cluster["d3"].directory / "other.key"
    key.touch(0o600)
    key.write_text("z" * 64)
    text = web(preferred="d3") + f'[cluster]\nkey_file = "{key}"\n' + witness_table(rig.etcd.url)
    other = Member(rig.cluster["d3"], text.replace(f"{VIP}/24", f"{OTHER}/24")).start()
    rig.wait_holder("d3", OTHER)

    other.accept(text.replace(f'"{VIP}/24"', f'"{OTHER}/24", "{SHARED}/24"'))
    first.config.write_text(rig.config(web(VIP, SHARED)))
    first.lvsctl("apply")
    wait_for(lambda: rig.trace.holders(SHARED) == {"d1", "d3"}, 30, "each cluster has its own lease")


@full
def test_clones_serve_only_while_no_member_runs(rig):
    first, second = rig.start()
    assert first.stop() == 0
    rig.wait_holder("d2")
    cut(rig.cluster, *both_ways("d1", "d2"))
    rig.since = time.monotonic()
    first.start(machine_id=os.urandom(16).hex())
    assert "is a clone" in str(first.alerts())
    rig.assert_unmoved()

    signal_all(second.node, signal.SIGKILL)
    rig.wait_holder("d1")

    second.start()
    rig.wait_holder("d2")


@full
def test_a_plan_tries_the_witness_and_so_does_a_routine_test(rig):
    rig.etcd.start().wait().enable_auth()
    first, second = rig.start(rig.config(keys=rig.etcd.login_keys()))
    rig.etcd.login_keys("mistyped")
    assert "invalid user ID or password" in first.lvsctl("plan", check=False).stdout
    assert "invalid user ID or password" in first.refusal("apply")

    first.config.write_text(first.config.read_text().replace(rig.etcd.url, "http://10.77.0.12:2379"))
    assert "the witness was not tried" in first.lvsctl("plan", check=False).stdout  # it would get the password

    new_connections = f"ip daddr {rig.etcd.node.address()} tcp flags syn reject with tcp reset"
    second.node.run(
        ["nft", f"table inet f {{ chain c {{ type filter hook output priority 0; {new_connections}; }}; }}"]
    )
    wait_for(lambda: "a new connection fails" in second.evidence("witness"), 60, "the routine test fails", 0.5)
    second.node.run(["nft", "delete table inet f"])
    wait_for(lambda: not second.evidence("witness"), 30, "the alert ends", 0.5)


@full
def test_the_most_addresses_fail_over(rig):
    many = [f"10.80.{n // 250}.{n % 250 + 1}" for n in range(499)]
    first, _ = rig.start(rig.config(web(extra=f"excluded_addresses = {[each + '/32' for each in many]}")))
    rig.assert_unmoved(many[-1])
    signal_all(first.node, signal.SIGSTOP)
    rig.wait_holder("d2", *many)
    assert [each for address in many for each in rig.trace.periods(address) if len(each.holders) > 1] == []


@full
def test_reloads_move_nothing(rig):
    first, _ = rig.start()
    process = first.children("lvsd-witness")
    first.config.write_text(rig.config(web(VIP, OTHER)))
    first.lvsctl("apply")
    rig.wait_holder("d1", OTHER)
    assert first.children("lvsd-witness") == process
    for text in (web() + rig.cluster_table, rig.config(keys='ttl = "6s"'), rig.config(keys='prefix = "/lvsd/shop/"')):
        first.config.write_text(text)
        first.lvsctl("apply")
        rig.assert_unmoved()
        rig.wait_calm()
        has_witness = "witness" in text
        assert bool(first.children("lvsd-witness")) == has_witness
        assert ("valid_lft forever" in first.node.run(["ip", "address", "show", "to", VIP]).stdout) != has_witness
    rig.cluster.isolate("d1")
    rig.wait_holder("d2")


@full
@pytest.mark.parametrize("has_etcd", [True, False])
def test_a_switchover_waits_for_no_lease(rig, has_etcd):
    first, second = rig.start()
    if not has_etcd:
        rig.etcd.kill()
        wait_alert(first, "no-standby")
        assert "d2 cannot use the witness" in first.refusal("switchover")  # the stop that follows would end the service
    first.lvsctl("switchover", *([] if has_etcd else ["--force"]))
    rig.assert_planned_move("d2")
    rig.since = time.monotonic()
    rig.assert_unmoved()


@full
def test_a_stop_and_a_preemption_wait_for_no_lease(rig):
    first, _ = rig.start()
    rig.assert_unmoved()  # at first a new lvsd is bound by the promises that a former one may have given
    assert first.stop() == 0
    rig.assert_planned_move("d2")
    first.start()
    rig.assert_planned_move("d1")


@full
def test_a_sync_group_moves_as_one(rig):
    first, second = rig.start(
        rig.config(web() + web(OTHER, name="inside", vrid=52) + '[sync_group.all]\nrouters = ["web", "inside"]\n')
    )
    rig.cluster.isolate("d1")
    rig.wait_holder("d2", VIP, OTHER)
    second.wait_routers("master")
    assert "master" not in first.routers().values()
    rig.cluster.plug("d1")
    rig.wait_holder("d1", VIP, OTHER)


@full
def test_two_routers_with_different_masters(rig):
    rig.start(rig.config(web() + web(OTHER, name="mail", vrid=52, preferred="d2")))
    rig.wait_holder("d2", OTHER)
    rig.since = time.monotonic()
    cut(rig.cluster, *both_ways("d1", "d2"))
    rig.assert_unmoved(OTHER)
    rig.cluster.isolate("d2")
    rig.wait_holder("d1", OTHER)
    rig.assert_unmoved()


@full
def test_three_directors(rig):
    rig.start(count=3)
    rig.etcd.process.send(signal.SIGSTOP)
    rig.assert_unmoved()
    rig.etcd.process.send(signal.SIGCONT)
    cut(
        rig.cluster, *both_ways("d1", "d3", "s1"), *both_ways("d2", "d3", "s1")
    )  # the promise of d2 alone is not enough
    rig.wait_holder("d3")
    cut(rig.cluster)
    rig.wait_holder("d1")
    cut(rig.cluster, *both_ways("d1", "d2", "d3", "s1"), *both_ways("d2", "d3"))
    wait_for(lambda: rig.trace.holders(VIP) in ({"d2"}, {"d3"}), 30, "one of the backups wins")
    rig.since = time.monotonic()
    rig.assert_unmoved()


@full
def test_a_master_that_was_removed_during_a_cut_keeps_its_lease(rig):
    rig.etcd.start()  # a removal changes the key, so the directors cannot share its file
    first, second, _ = rig.directors = make_members(
        rig.cluster.with_role("director"), web() + witness_table(rig.etcd.url)
    )
    rig.settle()
    cut(rig.cluster, *both_ways("d1", "d2", "d3"))
    wait_for(lambda: "d1 runs, but does not answer" in str(second.alerts()), 30, "d2 hears d1 through etcd")
    second.lvsctl("cluster", "remove", "d1")
    wait_alert(second, "witness")
    rig.assert_unmoved()
    first.stop()
    wait_for(lambda: rig.trace.holders(VIP) in ({"d2"}, {"d3"}), 30, "a member takes over")


@full
def test_another_witness_needs_all_members_or_force(rig):
    first, second = rig.start()
    second.stop()
    wait_for(lambda: "connected" not in first.lvsctl("cluster").stdout.split(), 30, "the link has ended", 0.1)
    dead = "http://10.77.0.12:2379"
    for table in (witness_table(dead), witness_table(rig.etcd.url, more='prefix = "/other/"'), ""):
        first.config.write_text(web() + rig.cluster_table + table)
        for command in (["apply", "--partial"], ["reload"]):
            assert "two masters or none" in first.refusal(*command)
    first.accept(web() + rig.cluster_table + witness_table(rig.etcd.url, dead, more='ttl = "5s"'))
    first.config.write_text(web() + rig.cluster_table)
    first.lvsctl("apply", "--partial", "--force")
    first.config.write_text(rig.config())
    assert "two masters or none" in first.refusal("reload")
    rig.assert_unmoved()


@full
def test_sessions_of_select_one_end_before_the_backup_serves(rig):
    server = f"{rig.cluster['s2'].address()}:5432"
    service = (
        f'[virtual_service.db]\naddress = "{VIP}:5432"\nforward = "proxy"\nselect = "one"\nservers = ["{server}"]\n'
    )
    rig.cluster["s2"].serve("health", "0.0.0.0:9")
    with rig.cluster["s2"].in_namespace(lambda: socket.create_server(("", 5432))) as listener:
        listener.settimeout(20)
        rig.start(rig.config(web() + service + 'check = { kind = "tcp", port = 9 }\n'))
        with rig.cluster["c1"].in_namespace(lambda: socket.create_connection((VIP, 5432), 20)), listener.accept()[
            0
        ] as session:
            cut(rig.cluster, *both_ways("d1", "d2", "s1"))
            assert select.select([session], [], [], 20)[0] and "d2" not in rig.trace.holders(VIP)
            rig.wait_holder("d2")


@full
def test_without_master_and_witness_only_force_helps(rig):
    first, second = rig.start()
    rig.etcd.kill()
    first.die()
    rig.wait_holder(None)
    rig.since = time.monotonic()
    rig.assert_unmoved()
    wait_alert(second, "no-lease")
    assert "lvsctl switchover --force" in second.screen()
    assert "add --force" in second.lvsctl("takeover", check=False).stderr
    assert "add --force" in second.refusal("switchover")
    assert "would take over" in second.lvsctl("switchover", "--force", "--dry-run").stdout
    rig.assert_unmoved()
    assert second.json("switchover", "--force")["changed"]
    rig.wait_holder("d2")
    rig.since = time.monotonic()
    assert not second.json("switchover", "--force")["changed"]
    rig.assert_unmoved()
    rig.etcd.start()
    wait_for(lambda: rig.etcd.claims() == {"d2": [VIP]}, 30, "d2 has the lease", 0.2)
    rig.assert_unmoved()
    cut(rig.cluster, *both_ways("d2", "d1", "s1"))  # the force has ended
    first.start()
    rig.wait_holder("d1")


@full
def test_an_address_that_was_there_before_lvsd_is_guarded(rig):
    for prefix in (f"{VIP}/24", f"{VIP6}/64"):  # as a killed keepalived leaves them
        rig.cluster["d1"].run(["ip", "address", "add", prefix, "dev", "eth0"])
    rig.start(rig.config(web(VIP, VIP6)))
    rig.cluster.isolate("d1")
    rig.wait_holder("d2", VIP, VIP6)


@full
def test_a_wrong_witness_on_one_director_moves_the_address_only_once(rig):
    first, _ = rig.start()
    first.config.write_text(web() + rig.cluster_table)
    first.lvsctl("apply")
    first.config.write_text(web() + rig.cluster_table + witness_table("http://10.77.0.12:2379"))
    first.lvsctl("apply", "--local", "--force")
    rig.wait_holder("d2")
    rig.since = time.monotonic()
    rig.assert_unmoved()


@full
def test_a_preemption_that_fails_is_not_repeated_at_once(rig):
    mail = {"name": "mail", "vrid": 52, "preferred": "d2"}
    first, second = rig.start(rig.config(web() + web("10.77.0.99", OTHER, **mail)))
    rig.wait_holder("d2", OTHER)
    first.lvsctl("hold", "web")
    rig.wait_holder("d2")
    first.accept(rig.config(web(VIP, OTHER) + web("10.77.0.99", **mail)))  # d2 keeps OTHER, so d1 cannot take web
    first.lvsctl("release", "web")
    rig.wait_holder(None)
    rig.wait_holder("d2")
    rig.since = time.monotonic()
    rig.assert_unmoved()
    assert "web does not preempt, because this director waits out its hold-down time" in first.screen()
    first.lvsctl("apply")
    rig.wait_holder("d1", VIP, OTHER)


@full
def test_a_role_that_may_only_read_is_an_alert_before_a_failover_needs_it(rig):
    def grant(permission):
        rig.etcd.ctl("role", "grant-permission", "lvsd", "--prefix", permission, "/lvsd/")

    rig.etcd.start().wait().enable_auth()
    first, second = rig.start(rig.config(keys=rig.etcd.login_keys()))
    revision = rig.etcd.status()["header"]["revision"]
    grant("read")
    assert "may only read" in wait_alert(first, "witness") and "may only read" in wait_alert(second, "witness")
    grant("readwrite")
    rig.wait_calm()
    assert rig.etcd.status()["header"]["revision"] == revision
    grant("read")
    wait_alert(first, "witness")
    second.stop()
    rig.assert_unmoved()  # the master keeps its lease


@full
@pytest.mark.parametrize("has_users", [False, True])
def test_a_full_etcd_is_an_alert_before_a_failover_needs_it(rig, has_users):
    rig.etcd.command += ["--quota-backend-bytes", "200000"]
    if has_users:
        rig.etcd.start().wait().enable_auth()
    first, second = rig.start(rig.config(keys=rig.etcd.login_keys() if has_users else ""))
    fill = [*rig.etcd.client, "put", "other", "x" * 100_000]
    wait_for(lambda: "space exceeded" in rig.etcd.node.run(fill, check=False).stderr, 30, "etcd is full", 0.1)
    assert "NOSPACE" in wait_alert(second, "witness")
    second.stop()
    rig.assert_unmoved()  # the master keeps its lease


@full
@pytest.mark.parametrize("count", [2, 3])
def test_a_backup_that_has_just_started_replaces_a_master_that_stops(rig, count):
    first, *others = rig.start(count=count)
    for each in others:
        wait_follows(each.restart())
    wait_connected(rig.directors)
    time_of_a_claim = time.monotonic() + 0.5
    wait_for(lambda: time.monotonic() > time_of_a_claim, 5, "the master has renewed its claim")
    assert first.stop() == 0
    rig.assert_planned_move(*wait_for(lambda: rig.trace.holders(VIP), 30, "a backup takes over"))


@full
def test_a_planned_move_does_not_wait_for_the_skew_time(rig):
    first, second = rig.start(rig.config(web(VIP, VIP6, interval="4s")))  # it is above 2 s
    first.lvsctl("switchover")
    rig.assert_planned_move("d2")
    assert second.stop() == 0
    rig.assert_planned_move("d1")


@full
def test_preemption_works_if_the_cluster_link_has_only_another_network(make_cluster):
    cluster = make_cluster(nat(directors=2, servers=1, clients=1))
    with contextlib.closing((rig := Rig(cluster)).trace):
        for name in ("d1", "d2"):
            cluster[name].run(
                [
                    "nft",
                    'table inet f { chain c { type filter hook input priority 0; iifname "eth0" th dport 8849 drop; }; }',
                ]
            )
        rig.cluster_table += f"peers = {[cluster[name].address(link=1) for name in ('d1', 'd2')]}\n"
        first, _ = rig.start()
        first.stop()
        rig.wait_holder("d2")
        first.start()
        rig.assert_planned_move("d1")


@full
def test_the_replication_link_follows_real_addresses_but_no_renewals(rig):
    def watchers():  # the inodes of the netlink sockets for changes of addresses; each pass over the addresses opens one
        rows = map(str.split, first.node.run(["cat", "/proc/net/netlink"]).stdout.splitlines())
        return [row[-1] for row in rows if row[3] == "00000110"]

    first, _ = rig.start()
    before = watchers()
    rig.assert_unmoved()
    assert before and watchers() == before
    first.node.run(["ip", "address", "add", "10.78.0.1/24", "dev", "eth0"])
    wait_for(
        lambda: "10.78.0.1:8849" in first.node.run(["ss", "-Hltn"]).stdout, 20, "the link listens on the new address"
    )
