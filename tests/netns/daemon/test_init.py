# SPDX-License-Identifier: GPL-2.0-or-later
"""lvsd as process 1, without systemd and with few capabilities. release/test_image.py has the image and a real runtime."""

import math
import os
import re
import signal

import pytest

from labkit.director import Director
from labkit.paths import ROOT
from labkit.routers import (
    DIRECTORS,
    VIP,
    VIP6,
    Changes,
    config,
    holds,
    lifetimes,
    start_steady,
    wait_holds,
    wait_renewals,
    wait_resumed,
)
from labkit.waiting import wait_for

ENTER = 'mount -t tmpfs run /run; mount --bind -o ro /proc/sys /proc/sys; exec prlimit --rtprio=0 setpriv --bounding-set "$0" "$@"'
CAPABILITIES = {"net_admin", "net_raw", "net_bind_service", "setuid", "setgid", "kill"}
CONFIG = config(150, interval="50ms", addresses=(f"{VIP}/24", f"{VIP6}/64"), more='[global]\nrestart_lease = "60s"')


class Contained(Director):
    def start(self, lacks=()) -> "Contained":
        # dac_read_search: the build may be in the home of another user.
        allowed = ",+".join(["-all", "dac_read_search", *CAPABILITIES.difference(lacks)])
        self.process = self.node.start(
            "lvsd",
            [
                "unshare",
                "--pid",
                "--fork",
                "--mount-proc",
                "sh",
                "-ec",
                ENTER,
                allowed,
                "lvsd",
                "--config",
                self.config,
                "--socket",
                self.socket,
                "--state-dir",
                self.state,
            ],
        )
        self.process.send = lambda number: os.kill(self.init(), number)  # unshare passes no signal on
        return self

    def init(self) -> int:
        return self.children("lvsd-init")[0]

    def daemon(self) -> int:
        """0: there is none."""
        return int(self.node.run(["pgrep", "-o", "-P", self.init(), "-x", "lvsd"], check=False).stdout or 0)

    def replace(self, target: int, number: int) -> None:
        former = self.daemon()
        os.kill(target, number)
        wait_for(lambda: self.daemon() not in (0, former), 60, "another lvsd runs")

    def health(self, *options):
        return self.node.run(["lvsctl", "--socket", self.socket, "health", *options], check=False)

    def exit_status(self) -> int:
        return self.process.popen.wait(60)


@pytest.fixture
def node(make_cluster):
    return make_cluster(DIRECTORS)["d1"]


@pytest.fixture
def master(node):
    return start_steady(Contained(node, CONFIG))


def test_a_crash_and_a_restart_move_nothing(node, master):
    changes = Changes(node)
    for target, number in (
        (master.daemon, signal.SIGKILL),
        (master.init, signal.SIGUSR2),
        (master.daemon, signal.SIGUSR2),
    ):
        master.replace(target(), number)
        wait_resumed(master)
    assert changes.removed() == []
    wait_for(
        lambda: node.run(["pgrep", "-c", "-P", master.init()]).stdout == "1\n", 20, "the former wardens are reaped"
    )
    os.kill(master.init(), signal.SIGTERM)
    assert master.exit_status() == 0 and not holds(node)


def test_a_crash_without_a_next_lvsd_leaves_no_address(node, master):
    master.config.write_text("wrong")
    os.kill(master.daemon(), signal.SIGKILL)
    assert master.exit_status() == 1 and not holds(node)


def test_five_crashes_end_the_container(node, master):
    for _ in range(4):
        master.replace(master.daemon(), signal.SIGKILL)
    os.kill(master.daemon(), signal.SIGKILL)
    assert master.exit_status() == 1 and not holds(node) and "crashed too often" in master.log()


def test_the_next_container_cleans_up_even_if_it_cannot_start(node, master):
    os.kill(master.init(), signal.SIGKILL)
    master.exit_status()
    assert holds(node)
    master.config.write_text("wrong")
    assert master.start().exit_status() == 1 and not holds(node)


def test_addresses_expire_by_default_only_in_a_container(node, master):
    wait_for(lambda: len(lifetimes(node)) == 2, 20, "it has both addresses")
    assert max(lifetimes(node)) <= 15
    os.kill(master.init(), signal.SIGTERM)
    master.exit_status()

    Director(node, CONFIG).start()
    wait_for(lambda: lifetimes(node) == [math.inf] * 2, 20, "both addresses are permanent")


@pytest.mark.full
def test_the_addresses_of_a_killed_container_expire(node, master):
    os.kill(master.init(), signal.SIGKILL)
    wait_for(lambda: lifetimes(node) == [], 17, "both addresses have gone")


@pytest.mark.full
def test_the_warden_renews_the_addresses(node, master):
    changes = Changes(node)
    os.kill(master.init(), signal.SIGSTOP)  # so no next lvsd starts
    os.kill(master.daemon(), signal.SIGKILL)
    wait_renewals(node, 4)
    assert changes.removed() == []


@pytest.mark.full
def test_a_second_container_takes_nothing_from_the_first(node, master):
    changes = Changes(node)
    second = node.run(
        ["lvsd", "--supervise", "--config", master.config, "--socket", master.socket, "--state-dir", master.state],
        check=False,
    )
    assert second.returncode == 1
    master.replace(master.daemon(), signal.SIGKILL)
    wait_resumed(master)
    assert changes.removed() == []


@pytest.mark.full
def test_only_a_daemon_that_hangs_is_killed(master):
    master.replace(master.daemon(), signal.SIGSTOP)
    wait_for(
        lambda: (now := master.status())
        and now["daemon"]["started_us"]
        and now["taken_us"] - now["daemon"]["started_us"] > 33e6,
        60,
        "the next one outlasts both limits",
    )
    assert master.log().count("lvsd hangs") == 1


@pytest.mark.parametrize("name", ["net_admin", "net_raw"])
def test_routers_do_not_start_without_their_capabilities(node, name):
    director = Contained(node, CONFIG).start([name])
    assert director.exit_status() == 1 and re.findall(r"CAP_(\w+)", director.log()) == [name.upper()]


def test_health_follows_a_script_that_runs_with_two_capabilities(node):
    flag = node.directory / "well"
    tracker = (
        f'[tracker.t]\nscript = ["/usr/bin/test", "-e", "{flag}"]\nuser = "root"\ninterval = "200ms"\ntimeout = "200ms"'
    )
    director = Contained(node, config(150, interval="50ms", extra='track = ["t"]', more=tracker))
    assert director.health("--live").returncode == 1
    director.start(CAPABILITIES - {"net_admin", "net_raw"})
    wait_for(lambda: "cannot be master" in director.health().stderr, 20, "the reason")
    assert (director.health().returncode, director.health("--live").returncode) == (1, 0)
    assert re.findall(r"lacks the capability CAP_(\w+)", director.log()) == [
        "NET_BIND_SERVICE",
        "SETUID",
        "SETGID",
        "KILL",
    ]
    flag.touch()
    wait_holds(node)
    wait_for(lambda: director.health().returncode == 0, 20, "it works")
    (advice,) = [each["command"] for each in director.status()["daemon"]["alerts"] if each["kind"] == "real-time"]
    assert "rtprio" in advice and "systemctl" not in advice


@pytest.mark.parametrize("folder, names_systemd", [("/run/systemd/system", True), ("/run/other", False)])
@pytest.mark.parametrize("command", ["status", "doctor"])
def test_lvsctl_names_systemd_only_where_it_runs(node, folder, names_systemd, command):
    said = node.run(
        ["unshare", "--mount", "sh", "-ec", f"mount -t tmpfs run /run; mkdir -p {folder}; lvsctl {command} 2>&1"],
        check=False,
    ).stdout
    assert "lvsd" in said and ("systemctl" in said, "journalctl" in said) == (names_systemd, names_systemd)


def test_an_error_repeats_a_value_that_looks_like_advice(node):
    director = Director(node, "").start()
    wait_for(director.status, 20, "lvsd answers")
    director.config.write_text('[global]\nreconcile_interval = "systemctl status lvsd"\n')

    said = node.run(["lvsctl", "--socket", director.socket, "plan"], check=False)
    assert '"systemctl status lvsd"' in said.stderr


def test_every_advice_has_words_for_a_host_without_systemd():
    for source in [*ROOT.glob("lvsd/status/*pp"), *ROOT.glob("lvsd/tools/ctl/doctor/*pp")]:
        text = re.sub("//.*", "", source.read_text())
        assert not re.findall(r"(?:system|journal|hostname|timedate)ctl.*", text), source
