# SPDX-License-Identifier: GPL-2.0-or-later
"""Directors with one key as one machine: joining, keys, and the replication link."""

import contextlib
import os
import re
import shutil
import signal
import socket
import ssl
import subprocess
from pathlib import Path

import pytest

from _members import PORT, S1, VIP, assert_calm, config, cut, overrides, rig, server, weights
from labkit.director import Member, make_members, wait_connected
from labkit.guides.networks import ONE_NETWORK
from labkit.guides.page import text_of
from labkit.guides.reader import Reader
from labkit.routers import holds
from labkit.waiting import wait_for

FIXTURES = [rig]


def test_the_guide_works(make_cluster):
    reader = Reader(make_cluster(ONE_NETWORK))
    # The master applies last, and a pause of the machine can change the master.
    reader.follow(re.sub(r"d\d: applied", "...: applied", text_of("cluster")))
    assert 'interval = "1s"' in reader.at("d2", "/etc/lvsd/lvsd.toml").read_text(), "the rollback has written the file"
    reader.assert_healthy()


def test_a_token_gives_the_key_the_files_and_the_overrides_once(rig):
    first = Member(rig.cluster["d1"], "")
    (first.config.parent / "conf.d").mkdir()
    (first.config.parent / "conf.d/web.toml").write_text(config())
    first.config.write_text('include = ["conf.d/*.toml"]\n')
    first.start()
    assert "is in no cluster" in first.lvsctl("cluster").stdout
    first.lvsctl("drain", "--now", f"web/{S1}", "--reason", "before the cluster")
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
    assert re.search(r"d2 +\S+ +connected +d2 backup, ready", first.lvsctl("cluster").stdout)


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
    first, second = (
        Member(rig.cluster[name], config(top=f'cluster.key_file = "{key}"')).start() for name in ("d1", "d2")
    )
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
    first, second, third = (
        Member(rig.cluster[f"d{n + 1}"], config(top=f'cluster.key_file = "{key}"')).start()
        for n, key in enumerate(keys)
    )
    wait_connected([first, second, third])
    for member, key in zip((first, second), keys):
        key.write_text("a key that only two directors have\n")
        member.accept(member.config.read_text())
    wait_for(
        lambda: [each.connected() for each in (first, second, third)] == [["d2"], ["d1"], []], 20, "d3 is locked out"
    )
    assert "NOT YET on d1, d2" in third.lvsctl("drain", "--now", f"web/{S1}").stdout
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
    wait_for(
        lambda: len({(each.state / "cluster.key").read_text() for each in (first, second, third)} - {key}) == 1
        and key not in [(each.state / "cluster.key").read_text() for each in (first, second, third)],
        10,
        "one new key",
    )
    assert_calm(first, second, third)
    assert third.stop() == 0
    assert "d3 cannot be reached, and would be locked out" in first.refusal("cluster", "rekey")
    first.lvsctl("cluster", "remove", "d3")
    assert [each["name"] for each in second.json("cluster")["members"]] == ["d1"]
    assert_calm(first, second)
    client.sendall(b"still here")
    assert end.recv(100) == b"still here"
    third.start()
    wait_for(
        lambda: {each["reason"] for each in third.json("cluster")["members"]} == {"it has another key"},
        20,
        "it is refused",
    )
    third.lvsctl("drain", "--now", f"web/{S1}")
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

    def connect():
        return rig.stack.enter_context(rig.cluster["c1"].in_namespace(lambda: socket.create_connection(target, 20)))

    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    with pytest.raises(ssl.SSLError):
        context.wrap_socket(connect())
    guess = rig.cluster["c1"].run(
        ["openssl", "s_client", "-connect", f"{target[0]}:{PORT}", "-psk", "ab" * 32, "-tls1_3"], check=False
    )
    assert "Cipher is (NONE)" in guess.stdout
    [link] = first.children("lvsd-link")
    status = Path(f"/proc/{link}/status").read_text()
    assert "CapEff:\t0000000000000000" in status and "Seccomp:\t2" in status and "Uid:\t0\t" not in status

    for _ in range(200):  # more than the link process keeps
        connect()
    sniffer = rig.stack.enter_context(
        rig.cluster["d1"].in_namespace(lambda: socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(3)))
    )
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
    on_link = [
        each
        for each in frames
        if each[23] == socket.IPPROTO_TCP and PORT.to_bytes(2, "big") in (each[34:36], each[36:38])
    ]
    assert sum(map(len, on_link)) > len(config()) and not any(b"secret comment" in each for each in frames)
    assert first.children("lvsd-link") == [link]


def test_a_message_that_fills_all_buffers_arrives(rig):
    first, second = rig.members()
    links = [each.children("lvsd-link") for each in (first, second)]
    first.config.write_text(config(top=f"# {'x' * 1000}\n" * 1000))
    first.lvsctl("apply")
    assert second.config.read_text() == first.config.read_text()
    assert [each.children("lvsd-link") for each in (first, second)] == links


def test_the_link_listens_on_no_virtual_address(rig):
    routed, later = "203.0.113.1", "203.0.113.2"
    first, _ = rig.members(
        text=config(more=f'[virtual_service.routed]\naddress = "{routed}:80"\nroutes = [{{ respond = 200 }}]\n')
    )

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
    shutil.copy(shutil.which("lvsctl"), first.socket.parent)  # the tree may be in a private folder
    done = subprocess.run(
        ["./lvsctl", "--socket", first.socket.name, "cluster", "init"],
        cwd=first.socket.parent,
        user="nobody",
        capture_output=True,
        text=True,
        check=False,
    )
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
