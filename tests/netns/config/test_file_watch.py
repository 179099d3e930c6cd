# SPDX-License-Identifier: GPL-2.0-or-later
"""Files that were edited and not loaded, and reloads that would take the addresses off a master."""

import os
import re

import pytest

from labkit.director import Director
from labkit.routers import DIRECTORS, VIP, config, holds, instance, start_steady
from labkit.waiting import wait_for

SOON = 30  # seconds; on a quiet machine it takes one


@pytest.fixture
def master(make_cluster):
    node = make_cluster(DIRECTORS)["d1"]
    director = start_steady(Director(node, config(150, more=f'[metrics]\nlisten = "{node.directory}/metrics.sock"\n')))
    wait_for(lambda: holds(node), 20, "master")
    return director


def ctl(director, *words):
    return director.node.run(["lvsctl", "--socket", director.socket, *words], check=False)


def on_disk(director):
    """Whether the files on disk are in force, and whether lvsd would start with them: by its state and by its metrics."""
    told = director.status()["daemon"]["config"]
    metrics = director.node.run(
        ["curl", "-sS", "--unix-socket", director.node.directory / "metrics.sock", "http://lvsd/metrics"]
    ).stdout
    state = (told["changed_us"] == 0, told["changed_error"] == "")
    for name, value in zip(("loaded", "valid"), state):
        assert f"\nlvsd_config_on_disk_{name} {int(value)}\n" in metrics
    return state


def test_an_edited_file_is_told_until_it_is_loaded(master):
    assert on_disk(master) == (True, True)
    good = master.config.read_text()
    master.config.write_text(good.replace("150", "160"))
    wait_for(lambda: on_disk(master) == (False, True), SOON, "the edited file is noticed")
    assert re.search(r"is not loaded .*-> lvsctl plan", master.screen())
    master.config.write_text(good.replace("priority", "prioritty"))
    wait_for(lambda: on_disk(master) == (False, False), SOON, "the mistake is noticed")
    shown = master.screen()
    assert "a restart of lvsd would fail: " in shown and "`prioritty`, did you mean `priority`?" in shown
    other = master.node.run(
        ["lvsd", "--config", master.config, "--socket", master.node.directory / "other.sock"], check=False
    )
    assert other.returncode == 1 and "prioritty" in other.stderr, "it would have failed indeed"
    master.config.write_text(good)
    wait_for(lambda: on_disk(master) == (True, True), SOON, "the file is as it was")
    master.accept(good.replace("150", "160"))
    wait_for(lambda: on_disk(master) == (True, True), SOON, "the new file is in force")


def test_an_included_file_counts(master):
    folder = master.node.directory / "more"
    folder.mkdir()
    master.accept('include = ["more/*.toml"]\n' + master.config.read_text())
    (folder / "new.toml").write_text("[global]\nmax_removed_percent = 101\n")
    wait_for(lambda: on_disk(master) == (False, False), SOON, "the new file is noticed")
    (folder / "new.toml").write_text("[global]\nmax_removed_percent = 99\n")
    wait_for(lambda: on_disk(master) == (False, True), SOON, "it is mended")
    (folder / "new.toml").unlink()
    wait_for(lambda: on_disk(master) == (True, True), SOON, "it is gone")


def test_a_mistyped_interface_takes_no_address_off_a_master(master):
    transitions = instance(master)["transitions"]
    master.reload(master.config.read_text().replace("eth0", "eht0"))
    told = master.status()["daemon"]["config"]
    assert not told["last_ok"] and f"lose {VIP}" in told["last_error"] and "no interface eht0" in told["last_error"]
    plan = ctl(master, "plan")
    assert plan.stdout.startswith(f"Clients would notice: this director gives up {VIP}") and "--force" in plan.stdout
    assert holds(master.node) and instance(master)["transitions"] == transitions
    assert ctl(master, "apply", "--force").returncode == 0
    wait_for(lambda: not holds(master.node), 20, "it was meant")


def test_a_file_that_hangs_delays_only_its_reload(master):
    """A pipe stands for a network file system that does not answer."""
    pipe = master.node.directory / "slow.toml"
    os.mkfifo(pipe)
    draft = pipe.with_name("draft.toml")
    draft.write_text(f'include = ["{pipe}"]\n')  # lvsd itself reads an absolute pattern
    reload = master.node.start("apply", ["lvsctl", "--socket", master.socket, "apply", draft])
    with open(wait_for(lambda: os.open(pipe, os.O_WRONLY | os.O_NONBLOCK), SOON, "lvsd reads the file"), "w"):
        assert master.status()["daemon"]["config"]["generation"] == 2 and reload.popen.poll() is None
        assert reload.popen.wait(60) != 0 and "could not be read in 20s" in reload.output()
        master.accept(master.config.read_text().replace("150", "160"))


def test_a_state_file_that_hangs_holds_up_nothing_else(master):
    """Nobody reads the pipe, so lvsd cannot even open it."""
    pipe = master.state / "handoff.new"
    os.mkfifo(pipe)
    held = ctl(master, "hold", "web")
    assert "is in force, but lvsd could not store it" in held.stdout + held.stderr
    master.accept(master.config.read_text().replace("150", "160"))
    assert pipe.is_fifo() and not (master.state / "handoff").exists()
