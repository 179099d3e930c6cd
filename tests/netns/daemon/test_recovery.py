# SPDX-License-Identifier: GPL-2.0-or-later
"""Members whose disk is lost, damaged, copied or half written. The others lose nothing, and they themselves only what is broken."""

import os
import shutil
import ssl

import pytest

from _tls import Client, self_signed
from labkit import topology
from labkit.director import Member, wait_connected
from labkit.waiting import wait_for

NETWORK = topology.dr(directors=3, servers=1, clients=1)
WWW, SERVER = "www.example.org", "site/127.0.0.1:81"
SITE = f"""[virtual_service.site]
address = "127.0.0.1:443"
certificates = ["/proc/self/cwd/*.pem"]
routes = [{{ host = "{WWW}", respond = 200 }}, {{ servers = ["127.0.0.1:81"] }}]
"""
ROUTER = f'[virtual_router.web]\ninterface = "eth0"\nvrid = 51\naddresses = ["{NETWORK.vip}/24"]\n'


@pytest.fixture
def cluster(make_cluster):
    return make_cluster(NETWORK)


def put_certificate(node, host=WWW, name="www.pem") -> bytes:
    text = self_signed(node.directory / name, f"DNS:{host}").read_text()
    return ssl.PEM_cert_to_DER_cert(text[text.index("-----BEGIN CERTIFICATE") :])


def wait_served(member, certificate):
    wait_for(
        lambda: Client(member.node, "127.0.0.1").certificate(WWW) == certificate,
        20,
        f"{member.node.name} serves the certificate",
    )


def pair(cluster, text=SITE):
    """Only the first one has the file of the certificate."""
    certificate = put_certificate(cluster["d1"])
    first, second = Member(cluster["d1"], text).start(), Member(cluster["d2"], "").start()
    second.join(first.invitation())
    wait_served(second, certificate)
    return first, second, certificate


def rebuild(member):
    assert member.stop() == 0
    shutil.rmtree(member.state)
    (member.node.directory / "www.pem").unlink()
    return member.start()


def alerts(member, field="detail"):
    return "\n".join(each[field] for each in member.status()["daemon"]["alerts"])


def start_with(member, *prefix, name=None):
    member.process = member.node.start(
        "lvsd",
        [
            *prefix,
            "lvsd",
            "--config",
            member.config,
            "--socket",
            member.socket,
            "--state-dir",
            member.state,
            "--name",
            name or member.node.name,
        ],
    )
    wait_for(lambda: member.status().get("cluster", {}).get("history"), 20, "it takes commands")


def test_a_rebuilt_director_deletes_no_key(cluster):
    first, second, certificate = pair(cluster)
    rebuild(first).join(second.invitation())
    first.lvsctl("apply", "--force")
    for member in (first, second):
        wait_served(member, certificate)
        assert "the file is gone" in alerts(member)
    renewed = put_certificate(first.node)
    first.lvsctl("reload")
    wait_served(second, renewed)
    wait_for(lambda: first.alerts() == second.alerts() == [], 20, "the alert ends")


def test_a_join_in_the_wrong_direction_needs_force_and_is_not_advised(cluster):
    first, second, _ = pair(cluster, ROUTER + SITE)
    second.config.write_text(ROUTER + SITE + "# newer\n")
    second.lvsctl("apply")
    second.lvsctl("weight", SERVER, "5")
    rebuild(first)
    for member in (first, second):
        wait_for(lambda: "another key" in alerts(member, "summary"), 20, "it hears the other one")
    advice = [each.lvsctl("doctor", check=False).stdout for each in (first, second)]
    said = second.join(first.invitation(), status=1)
    assert all(each in said for each in ("its history", "overrides", "private keys", "--force"))
    assert len(second.json("history")) == 2
    assert ["cluster join" in each for each in advice] == [True, False] and "cluster init" not in "".join(advice)


def test_the_placeholder_of_a_new_member_is_not_served(cluster):
    certificate = put_certificate(cluster["d1"])
    first = Member(cluster["d1"], SITE).start()
    put_certificate(cluster["d2"], "localhost")
    second = Member(cluster["d2"], SITE).start()
    second.join(first.invitation())
    wait_served(second, certificate)
    put_certificate(second.node, "localhost")
    second.lvsctl("apply", "--local", "--force")
    first.lvsctl("weight", SERVER, "5")  # it returns after both have exchanged their states
    for member in (first, second):
        wait_served(member, certificate)
    assert "lvsd uses the one from d1" in alerts(second) and first.alerts() == []


def test_a_worse_file_replaces_a_good_one_only_by_force(cluster):
    first, second, certificate = pair(cluster, SITE.replace(f'host = "{WWW}"', f'host = ["{WWW}", "shop.example.org"]'))
    worse = put_certificate(first.node, "shop.example.org")
    wait_for(lambda: "`lvsctl apply --force` on d1" in alerts(first), 20, "the alert names the command")
    first.lvsctl("apply")
    wait_served(second, certificate)
    first.lvsctl("apply", "--force")
    wait_served(second, worse)
    wait_for(lambda: first.alerts() == second.alerts() == [], 20, "the alert ends")


def test_the_certificate_of_a_removed_member_gives_way(cluster):
    first, second, certificate = pair(cluster)
    assert first.stop() == 0
    second.lvsctl("cluster", "remove", "d1")
    wait_served(second, certificate)
    successor = put_certificate(second.node, name="www2.pem")
    second.lvsctl("reload")
    wait_served(second, successor)


def test_a_single_director_serves_the_new_file_of_a_site_that_returns(cluster):
    former = put_certificate(cluster["d1"])
    alone = Member(cluster["d1"], SITE).start()
    wait_served(alone, former)
    wait_for(
        lambda: any(b"PRIVATE KEY" in each.read_bytes() for each in alone.state.glob("cluster/" + "?" * 16)),
        20,
        "it is stored",
    )
    assert alone.stop() == 0
    alone.config.write_text("")
    alone.start()
    certificate = put_certificate(alone.node)
    alone.accept(SITE)
    wait_served(alone, certificate)
    assert alone.alerts() == []


def test_a_store_of_another_format_stays_whole_and_raises_an_alert(cluster):
    _, second, certificate = pair(cluster, SITE)
    assert second.stop() == 0
    for index in second.state.glob("cluster/index*"):
        index.write_text("lvsd cluster 1\nits items")
    before = {each.name: each.read_bytes() for each in second.state.glob("cluster/*")}
    second.start()
    wait_served(second, certificate)
    assert "has the format of another version of lvsd" in alerts(second)
    assert {each.name: each.read_bytes() for each in second.state.glob("other-format-*/*")} == before


def test_a_damaged_file_costs_only_itself(cluster):
    first, second, certificate = pair(cluster, SITE + "# former\n")
    first.config.write_text(SITE + "# current\n")
    first.lvsctl("apply")
    assert first.stop() == 0
    for content in (b"lvsd cluster", b"# current", b"# former", b"PRIVATE KEY"):
        assert second.stop() == 0
        min(each for each in (second.state / "cluster").iterdir() if content in each.read_bytes()).write_text("damaged")
        second.start()
        if content == b"PRIVATE KEY":
            first.start()
        wait_served(second, certificate)
        assert "cannot be used (moved to" in alerts(second)
        assert second.json("history")[-1]["number"] == 2 and "# current" in second.config.read_text()


@pytest.mark.parametrize("router", [ROUTER, ""], ids=["vrrp", "plain"])
def test_a_damaged_key_is_an_alert_until_a_join(cluster, router):
    first, second, _ = pair(cluster, router + SITE)
    assert second.stop() == 0
    (second.state / "cluster.key").write_text("")
    second.start()
    assert "cluster.key has 0 characters" in alerts(second) + alerts(second, "summary")
    second.join(first.invitation())
    wait_for(lambda: first.alerts() == second.alerts() == [], 20, "both are well")


def test_a_start_finishes_an_interrupted_write(cluster):
    old, new = (cluster["d1"].directory / name for name in ("a.conf", "b.conf"))
    old.write_text('[virtual_service.shop]\naddress = "127.0.0.1:80"\nroutes = [{ respond = 200 }]\n')
    alone = Member(cluster["d1"], 'include = ["*.conf"]\n')
    start_with(alone, "unshare", "--mount")
    old.rename(new)
    alone.lvsctl("apply")
    alone.node.run(
        ["nsenter", "--mount", "--target", alone.process.pid, "mount", "--bind", new, new]
    )  # this lvsd cannot remove it
    alone.node.start("rollback", ["lvsctl", "--socket", alone.socket, "rollback"])
    wait_for(lambda: "cannot remove" in alone.log(), 20, "the write stops after its first file")
    alone.die()
    alone.node.run(["lvsd", "--check", "--config", alone.config, "--state-dir", alone.state])
    assert old.exists() and new.exists()
    alone.start()
    assert old.exists() and not new.exists() and alone.json("history")[-1]["summary"] == "rollback to 1"


def test_a_start_does_not_finish_a_write_that_a_reload_has_overtaken(cluster):
    shop = cluster["d1"].directory / "shop.conf"
    alone = Member(cluster["d1"], 'include = ["*.conf"]\n')
    start_with(alone, "unshare", "--mount")
    shop.write_text('[virtual_service.shop]\naddress = "127.0.0.1:80"\nroutes = [{ respond = 200 }]\n')
    alone.accept('include = ["*.conf"]  # with the shop\n')
    alone.node.run(["nsenter", "--mount", "--target", alone.process.pid, "mount", "--bind", shop, shop])
    alone.node.start("rollback", ["lvsctl", "--socket", alone.socket, "rollback", "--force"])
    wait_for(lambda: "cannot remove" in alone.log(), 20, "the write stops after its first file")
    alone.lvsctl("reload")
    wait_for(lambda: not (alone.state / "unfinished-write").exists(), 20, "the reload is stored")
    assert alone.stop() == 0
    assert len(alone.start().status()["services"]) == 1 and shop.exists()


@pytest.mark.parametrize("new", ["name", "machine-id"])
def test_a_clone_is_no_member_until_it_joins(cluster, new):
    first, second, _ = pair(cluster)
    assert second.stop() == 0
    clone, prefix = second, []
    if new == "name":
        clone = Member(cluster["d3"], SITE)
        shutil.copytree(second.state, clone.state)
    else:
        (clone.node.directory / "id").write_text(os.urandom(16).hex())
        prefix = ["unshare", "--mount", "sh", "-c", 'mount --bind id /etc/machine-id && exec "$@"', "sh"]
    for _ in range(2):
        start_with(clone, *prefix)
        assert not clone.json("cluster")["replicates"] and "is a clone" in alerts(clone, "summary")
        clone.lvsctl("weight", SERVER, "5")
        assert clone.stop() == 0
    start_with(clone, *prefix)
    clone.join(first.invitation(), "--force")
    assert clone.stop() == 0
    start_with(clone, *prefix)
    wait_connected([first, clone])
    assert first.status()["services"][0]["servers"][0]["overrides"] == []


@pytest.mark.parametrize("original", [0, 1], ids=["of_the_master", "of_the_backup"])
def test_a_copy_with_the_same_identity_is_an_alert_while_it_runs(cluster, original):
    members = pair(cluster, ROUTER + SITE)[:2]
    source, copy = members[original], Member(cluster["d3"], ROUTER + SITE)
    disk = shutil.copytree(source.state, copy.state, ignore=shutil.ignore_patterns("*.tmp*"))
    copy.state = source.state  # the path is a part of the identity

    mount = f'mount --bind {disk} {source.state} && exec "$@"'
    start_with(copy, "unshare", "--mount", "sh", "-c", mount, "sh", name=source.node.name)

    for member in members:
        wait_for(lambda: f"two machines run as {source.node.name}" in alerts(member, "summary"), 20, "the alert")
        assert copy.node.address() in alerts(member)

    assert copy.stop() == 0
    for member in members:
        wait_for(lambda: "two machines" not in alerts(member, "summary"), 30, "the alert ends")


def test_a_renamed_director_stays_a_member_and_a_clone_can_begin_its_own_cluster(cluster):
    first, second, _ = pair(cluster)
    assert second.stop() == 0
    clone = Member(cluster["d3"], SITE)
    shutil.copytree(second.state, clone.state)
    clone.start().invitation()
    assert (clone.state / "cluster.key").read_text() != (first.state / "cluster.key").read_text()
    assert clone.json("cluster")["members"] == []
    start_with(second, name="renamed")
    wait_for(lambda: first.connected() == ["renamed"], 20, "it is back")
