# SPDX-License-Identifier: GPL-2.0-or-later
"""A member whose disk or clock is wrong catches up, and takes no other member back."""

import os
import shutil

import pytest

from _members import S1, VIP, assert_calm, config, cut, overrides, rig, weights
from labkit.director import Member, make_members, wait_connected
from labkit.routers import holds, with_interval
from labkit.waiting import wait_for

FIXTURES = [rig]

TWO_HOURS_AHEAD = """#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
int clock_gettime(clockid_t clock, struct timespec* out) {
    if (syscall(SYS_clock_gettime, clock, out) != 0) return -1;
    out->tv_sec += clock == CLOCK_REALTIME ? 2 * 3600 : 0;
    return 0;
}
"""


def snapshot(member):
    """Returns a function that stops the member, and puts its disk back."""
    assert member.stop() == 0
    text, copy = member.config.read_text(), shutil.copytree(member.state, member.node.directory / "snapshot")
    member.start()

    def restore():
        assert member.stop() == 0
        shutil.rmtree(member.state)
        shutil.copytree(copy, member.state)
        member.config.write_text(text)

    return restore


def apply(member, text, *options):
    member.config.write_text(text)
    return member.lvsctl("apply", *options).stdout


def pair(rig, text=None):
    return make_members([rig.cluster["d1"], rig.cluster["d2"]], text or config())


def start_under(member, *prefix):
    assert member.stop() == 0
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
            member.node.name,
        ],
    )
    wait_for(lambda: member.status().get("cluster", {}).get("history"), 20, "it takes commands")


def mount(member, *words):
    member.node.run(["nsenter", "--mount", "--target", member.process.pid, "mount", *words])


@pytest.mark.parametrize("way", ["apply", "reloads"])
def test_a_restored_director_catches_up_and_rolls_back_to_the_parent(rig, way):
    first, second = pair(rig)
    restore = snapshot(second)
    wait_connected([first, second])
    for weight in (2, 3):
        if way == "apply":
            apply(first, config(weight))
        else:
            second.accept(config(weight))
            assert weights(first) == [weight - 1]
            first.accept(config(weight))
        wait_for(
            lambda: not any(each.json("history")[-1]["local"] for each in (first, second)),
            20,
            "both know that they agree",
        )
    restore()
    second.start()
    wait_for(lambda: second.config.read_text() == config(3), 20, "it catches up")
    assert [(each["number"], each["parent"]) for each in second.json("history")] == [(1, 0), (2, 1), (3, 2)]
    second.lvsctl("rollback")
    assert weights(first, second) == [2, 2] and "a fork" not in first.log() + second.log()


@pytest.mark.full
def test_a_director_that_cannot_catch_up_replaces_only_a_dead_master(rig):
    first, second = pair(rig, with_interval(config(), "300ms"))
    restore = snapshot(first)
    wait_connected([first, second])
    apply(second, with_interval(config(2), "300ms"))
    restore()
    second.wait_routers("master")
    cut(first)
    first.start().wait_routers("backup")
    wait_for(lambda: first.evidence("replication"), 20, "many dials and adverts have passed")
    assert not holds(first.node, VIP) and "does not preempt" in first.screen()
    cut(first, "-D")
    first.wait_routers("master")
    assert weights(first) == [2]
    restore()
    second.wait_routers("master")
    cut(first)
    first.start().wait_routers("backup")
    second.die()
    first.wait_routers("master")


def test_a_fork_is_an_alert_and_loses_nothing(rig):
    first, second = rig.members()
    cut(second)
    wait_for(lambda: first.connected() == second.connected() == [], 20, "the link ends")
    apply(first, config(2), "--partial")
    apply(second, config(3), "--partial")
    cut(second, "-D")
    wait_for(lambda: first.evidence("config-fork") and second.evidence("config-fork"), 20, "both have the alert")
    for command in ("apply", "rollback"):
        assert "do not descend from configuration 3 on d1" in second.refusal(command)
    assert weights(first, second) == [2, 3]
    second.lvsctl("apply", "--force")
    assert weights(first, second) == [3, 3]
    assert_calm(first, second)
    first.lvsctl("rollback", "3")
    assert weights(first, second) == [2, 2]


def test_the_way_back_needs_no_disk_on_the_other_member(rig):
    first, second = pair(rig)
    start_under(second, "unshare", "--mount")
    wait_connected([first, second])
    apply(first, config(2))
    mount(second, "--bind", "-o", "ro", second.node.directory, second.node.directory)
    assert "d2: applied, but its files are not written yet" in first.lvsctl("rollback").stdout
    assert weights(first, second) == [1, 1]
    assert "older than configuration 3" in second.refusal("reload")
    assert "do not descend from configuration 3" in second.refusal("apply")
    apply(first, config(3), "--confirm", "500ms")
    wait_for(lambda: weights(first, second) == [1, 1] and first.config.read_text() == config(), 20, "both go back")
    assert second.evidence("config-behind")
    mount(second, "-o", "remount,bind,rw", second.node.directory)
    apply(first, config(4))
    assert second.config.read_text() == config(4)


def test_the_way_back_works_after_a_failed_rekey(rig):
    first, second = pair(rig)
    start_under(first, "unshare", "--mount")
    wait_connected([first, second])
    mount(first, "--bind", first.state / "cluster.key", first.state / "cluster.key")
    assert "cluster.key" in first.refusal("cluster", "rekey")
    apply(first, config(2), "--confirm", "500ms")
    wait_for(lambda: first.config.read_text() == second.config.read_text() == config(), 20, "both go back")
    apply(first, config(3))
    first.lvsctl("rollback")
    assert first.config.read_text() == config() and "cluster.key" in first.evidence("config-behind")


def test_a_clock_that_is_ahead_ends_no_override(rig):
    first, second = pair(rig)
    first.lvsctl("drain", f"web/{S1}", "--for", "1h")
    library = second.node.directory / "clock.so"
    second.node.run(["cc", "-shared", "-fPIC", "-xc", "-o", library, "-"], input=TWO_HOURS_AHEAD)
    start_under(second, "env", f"LD_PRELOAD={library}")
    wait_connected([first, second])
    wait_for(lambda: overrides(first) == overrides(second) == ["draining"], 20, "both have it")
    assert second.status()["taken_us"] > first.status()["taken_us"] + 3600 * 10**6


@pytest.mark.parametrize("owner", [0, 1000])
def test_a_file_neither_loses_nor_inherits_an_acl(rig, owner):
    node = rig.cluster["d1"]
    alone = Member(node, config()).start()
    start_under(alone, "setpriv", "--bounding-set", "-chown,-fowner")
    alone.accept(config(2))
    os.chown(alone.config, owner, owner)
    node.run(["setfacl", "--default", "--modify", "user:1002:rwx", alone.config.parent])
    for weight, acl in enumerate(["u::rw,u:1001:rw,g::-,o::-", "u::rw,g::r,o::-"], 1):
        node.run(["setfacl", "--set", acl, alone.config])
        before = node.run(["getfacl", alone.config]).stdout
        alone.lvsctl("rollback")
        assert alone.config.read_text() == config(weight)
        assert node.run(["getfacl", alone.config]).stdout == before


def test_a_file_keeps_its_owner_and_mode_with_the_capabilities_of_the_unit(rig):
    alone = Member(rig.cluster["d1"], config()).start()
    start_under(alone, "setpriv", "--bounding-set", "-chown,-fowner")
    alone.accept(config(2))
    for weight, (owner, group, mode) in enumerate([(0, 4, 0o640), (1000, 50, 0o664)], 1):
        os.chown(alone.config, owner, group)
        alone.config.chmod(mode)
        alone.lvsctl("rollback")
        after = alone.config.stat()
        assert (after.st_uid, after.st_gid, after.st_mode & 0o777) == (owner, group, mode)
        assert alone.config.read_text() == config(weight) and not list(alone.config.parent.glob(".lvsd.toml*"))
