# SPDX-License-Identifier: GPL-2.0-or-later
"""Apply, confirm and rollback on all members of a cluster."""

import re
import signal
from pathlib import Path

import pytest

from _members import S1, VIP, assert_calm, config, cut, rig, weights
from labkit.director import Member, wait_connected
from labkit.routers import holds
from labkit.waiting import wait_for

FIXTURES = [rig]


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


def test_a_dry_run_names_both_objections_that_one_force_would_lift(rig):
    first, second = rig.members()
    second.config.write_text(config(top="# edited by hand"))
    first.config.write_text("# nothing is left\n")

    refusals = first.refusal("apply", "--dry-run")
    assert re.search(r"d2 would refuse: .*to do it anyway.*Also, \S+lvsd.toml was edited by hand", refusals)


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
    second.config.write_text(
        config(more=f'[virtual_service.more]\naddress = "{VIP}:81"\nforward = "proxy"\nservers = ["{S1}"]\n')
    )
    assert f"d1 refuses: another program listens on {VIP}:81" in second.refusal("apply")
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


@pytest.mark.long
def test_a_frozen_member_does_not_stop_a_partial_apply_and_catches_up(rig):
    """Its lvsd-link holds the connection, so the apply waits 45 s for its plan."""
    first, second = rig.members()
    second.process.send(signal.SIGSTOP)
    first.config.write_text(config(2))

    applying = first.node.start("apply", ["lvsctl", "--socket", first.socket, "apply", "--partial"])
    wait_for(lambda: "d2" in applying.output(), 90, "the apply ends")
    second.process.send(signal.SIGCONT)

    assert "d2: cannot be reached, and catches up" in applying.output()
    wait_for(lambda: second.config.read_text() == config(2) and weights(first, second) == [2, 2], 20, "it catches up")
    assert_calm(first, second)


@pytest.mark.parametrize("victim", ["coordinator", "master"])
def test_all_go_back_if_a_director_fails_during_an_apply(rig, victim):
    """d1 is master and comes last. It is stopped once it has accepted, while d3 is stopped."""
    first, second, third = rig.members(3)
    second.config.write_text(config(2))
    third.process.send(signal.SIGSTOP)
    stored = (first.state / "cluster/index").stat().st_mtime_ns
    applying = second.node.start("apply", ["lvsctl", "--socket", second.socket, "apply"])
    wait_for(
        lambda: (first.state / "cluster/index").stat().st_mtime_ns != stored
        and is_idle(first)
        and first.status()
        and is_idle(first),
        20,
        "d1 accepts",
    )
    first.process.send(signal.SIGSTOP)
    third.process.send(signal.SIGCONT)
    wait_for(lambda: weights(second, third) == [2, 2], 20, "the backups have switched")
    assert third.config.read_text() == config()
    if victim == "master":
        first.kill()
        wait_for(
            lambda: "the connection to d1 was lost; all directors keep" in applying.output(), 20, "the apply fails"
        )
        first.start()
    else:
        second.kill()
        first.process.send(signal.SIGCONT)
        second.start()
    wait_connected([first, second, third])
    wait_for(lambda: weights(first, second, third) == [1, 1, 1], 20, "all have gone back")
    assert first.config.read_text() == third.config.read_text() == config()
    assert second.config.read_text() == config(2)  # the operator's edit is not lost


def is_idle(member):
    """No thread of lvsd runs, or waits for the disk."""
    return all(
        "State:\tS" in status.read_text() for status in Path(f"/proc/{member.process.pid}/task").glob("*/status")
    )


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
    assert re.search(
        r"3  [-0-9]+ [:0-9]+ +user2 +d1 +services: ~web\n +4 .* user3 +d2 +current +services: ~web\n$",
        first.lvsctl("history").stdout,
    )
    assert "the history has no configuration 9" in first.refusal("rollback", "9")
    first.lvsctl("rollback")
    assert weights(first, second) == [2, 2]
    second.lvsctl("rollback", "2")
    assert weights(first, second) == [1, 1] and first.config.read_text() == second.config.read_text() == config()
    assert [each["summary"] for each in first.json("history")[-2:]] == ["rollback to 3", "rollback to 2"]


def test_an_apply_that_is_not_confirmed_ends_also_after_a_restart_and_without_the_link(rig):
    first, second = rig.members()
    assert "no configuration waits" in first.refusal("confirm")
    first.config.write_text(config(2))
    assert "lvsd goes back in 1h, unless" in first.lvsctl("apply", "--confirm", "1h").stdout

    # d1 may have reported its edited file before the apply, and d2 shows that until the next report.
    wait_for(
        lambda: [each.partition(":")[0] for each in second.alerts()] == ["config-unconfirmed"], 10, "only this alert"
    )
    second.lvsctl("confirm")
    assert_calm(first, second)
    first.config.write_text(config(3))
    first.lvsctl("apply", "--confirm", "3s")
    cut(second)
    first.restart()
    wait_for(
        lambda: first.config.read_text() == second.config.read_text() == config(2), 20, "both write the former file"
    )
    assert weights(first, second) == [2, 2] and "was not confirmed within 3s; going back to 3" in second.log()
    assert "not confirmed" in first.lvsctl("history").stdout


def test_a_reload_on_one_director_does_not_confirm_an_apply(rig):
    first, second = rig.members()
    first.config.write_text(config(2))
    first.lvsctl("apply", "--confirm", "8s")

    first.accept(config(2, top="# a comment"))

    wait_for(lambda: first.config.read_text() == second.config.read_text() == config(), 30, "both go back")
    assert weights(first, second) == [1, 1]
    assert_calm(first, second)


def test_a_single_director_has_confirm_and_rollback_too(rig):
    alone = Member(rig.cluster["d1"], config()).start()
    alone.config.write_text(config(2))
    alone.lvsctl("apply")
    alone.config.write_text(config(3))
    alone.lvsctl("apply", "--confirm", "500ms")
    wait_for(lambda: alone.config.read_text() == config(2), 20, "it goes back")
    alone.lvsctl("rollback")
    assert weights(alone) == [1] and alone.config.read_text() == config() and alone.children("lvsd-link") == []
