# SPDX-License-Identifier: GPL-2.0-or-later
"""A server that returns needs a new check. returns_sim tries the engine's rule; these tests try the commands around it."""

import pytest

from _members import S1, S2, config, rig, server  # noqa: F401
from labkit.waiting import wait_for

FIXTURES = [rig]

# No periodic check notices anything during a test.
RARE_CHECKS = config().replace('interval = "200ms"', 'interval = "1h"').replace("fall = 1", "fall = 100")


def test_the_deploy_of_a_broken_version_stops_also_across_a_restart(rig):
    master, backup = rig.members(text=RARE_CHECKS)
    backup.lvsctl("drain", S1)
    rig.health["s1"].close()

    wait_for(
        lambda: "refused" in backup.refusal("enable", S1, "--timeout", "500ms"),
        20,
        "the command has the reason of the check",
    )
    master.restart()
    master.wait_servers("web", {S1: "down", S2: "up"})
    assert "would have no server" in master.refusal("drain", S2)
    assert rig.servers_in_use() == {S2}

    rig.listen("s1", 9)
    master.lvsctl("undrain", S1)
    assert server(master)["state"] == "up"


@pytest.mark.full
def test_a_repeated_weight_fails_again(rig):
    master, _ = rig.members()
    master.lvsctl("weight", S1, "0")
    rig.health["s1"].close()
    for _ in range(2):
        assert "has not passed" in master.refusal("weight", S1, "1")


def test_the_command_waits_for_the_check_of_the_other_director(rig):
    master, backup = rig.members(text=RARE_CHECKS)
    rule = ["OUTPUT", "-p", "tcp", "-d", rig.cluster["s1"].address(), "-j", "REJECT", "--reject-with", "tcp-reset"]
    backup.lvsctl("drain", S1)
    master.node.run(["iptables", "-A", *rule])
    wait_for(
        lambda: "checks on d1" in backup.refusal("enable", S1, "--timeout", "500ms"), 20, "the command names the master"
    )

    master.node.run(["iptables", "-D", *rule])
    backup.lvsctl("enable", S1)
    backup.lvsctl("drain", S2)
    wait_for(lambda: rig.servers_in_use() == {S1}, 20, "the server has the clients")


@pytest.mark.full
@pytest.mark.parametrize("words", [["drain", S1], ["weight", S1, "0"]], ids=["drain", "weight"])
def test_an_override_that_expires_needs_a_new_check(rig, words):
    members = rig.members(text=RARE_CHECKS)
    rig.health["s1"].close()
    members[0].lvsctl(*words, "--for", "2s")

    for member in members:
        member.wait_servers("web", {S1: "down", S2: "up"})
    assert rig.servers_in_use() == {S2}
