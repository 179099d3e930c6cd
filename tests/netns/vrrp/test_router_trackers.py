# SPDX-License-Identifier: GPL-2.0-or-later
"""Script trackers, delays, and trackers that come with a reload, in the whole daemon."""

import os
import re
import shutil
import signal
import subprocess
import tempfile
import time
from pathlib import Path

import pytest

from labkit.director import Director, Member
from labkit.paths import ROOT
from labkit.routers import DIRECTORS, VIP, config, holds, instance, took_over, wait_holds, wait_master
from labkit.waiting import wait_for


@pytest.fixture
def cluster(shared, make_cluster):
    """In this order the scripts have ended before their folder is removed."""
    return make_cluster(DIRECTORS)


@pytest.fixture
def shared():
    """A folder everybody may write to: scripts run without privileges."""
    with tempfile.TemporaryDirectory(prefix="lvsd-tracker.") as folder:
        os.chmod(folder, 0o1777)
        yield Path(folder)


def script(folder, name="ready", body="exit $(cat verdict)", timeout="60s", **keys):
    """A tracker whose script notes each run in a file and ends as another file says."""
    text = f"cd {folder}; id -un >> runs; {body}"
    more = "".join(f"{key} = {value}\n" for key, value in keys.items())
    return f'[tracker.{name}]\nscript = ["/bin/sh", "-c", "{text}"]\ninterval = "200ms"\ntimeout = "{timeout}"\n{more}'


def say(folder, verdict):
    (folder / "new").write_text(f"{verdict}\n")
    os.rename(folder / "new", folder / "verdict")


def runs(folder):
    return (folder / "runs").read_text().split() if (folder / "runs").exists() else []


def tracker(director):
    return (instance(director)["trackers"] or [{}])[0].get("state")


# ---- scripts -------------------------------------------------------------------------------------------------


def test_a_script_without_privileges_decides(cluster, shared):
    d1, d2 = cluster["d1"], cluster["d2"]
    say(shared, 0)
    first = Director(d1, config(150, extra='track = ["ready weight -60"]', more=script(shared))).start()
    Director(d2, config(100)).start()
    wait_master(d1, d2)
    assert set(runs(shared)) <= {"lvsd-checker", "nobody"}
    say(shared, 1)
    wait_master(d2, d1)
    wait_for(lambda: instance(first)["effective_priority"] == 90, 20, "the weight counts")
    say(shared, 0)
    wait_master(d1, d2)
    say(shared, "nothing")  # for the shell that is a mistake
    wait_master(d2, d1)


@pytest.mark.full
def test_rise_and_fall_count_results_in_a_row(cluster, shared):
    """The script itself alternates: never two failures in a row are no failure."""
    d1 = cluster["d1"]
    body = "if [ -e odd ]; then rm odd; exit 1; fi; touch odd; exit 0"
    director = Director(d1, config(150, extra='track = ["ready"]', more=script(shared, body=body, fall=2))).start()
    wait_for(lambda: holds(d1), 20, "the first result decides at once")
    before = len(runs(shared))
    wait_for(lambda: len(runs(shared)) > before + 10, 20, "ten more runs")
    assert tracker(director) == "up" and took_over(director, 1)


def test_a_reload_does_not_begin_the_count_anew(cluster, shared):
    """fall = 1000: one failure after each reload must not decide."""
    d1 = cluster["d1"]
    say(shared, 0)
    text = config(150, extra='track = ["ready"]', more=script(shared, fall=1000))
    director = Director(d1, text).start()
    wait_for(lambda: holds(d1), 20, "master")
    say(shared, 1)
    for number in range(5):
        before = len(runs(shared))
        director.reload(text.replace("priority = 150", f"priority = {151 + number}"))
        wait_for(lambda: len(runs(shared)) > before + 2, 20, "the script goes on")
    assert tracker(director) == "up" and took_over(director, 1)


def test_a_script_that_hangs_is_bad_news_and_is_killed(cluster, shared):
    d1, d2 = cluster["d1"], cluster["d2"]
    say(shared, 0)
    body = "[ -e hang ] && exec sleep 1000; exit $(cat verdict)"
    text = script(shared, body=body, timeout="1s")
    Director(d1, config(150, extra='track = ["ready"]', more=text)).start()
    Director(d2, config(100)).start()
    wait_master(d1, d2)
    (shared / "hang").touch()
    wait_master(d2, d1)
    (shared / "hang").unlink()
    wait_master(d1, d2)


def test_a_script_that_cannot_be_started_is_bad_news(cluster):
    d1 = cluster["d1"]
    more = '[tracker.ready]\nscript = ["/not/there"]\ninterval = "1s"\ntimeout = "1s"\n'
    director = Director(d1, config(150, extra='track = ["ready"]', more=more)).start()
    wait_for(lambda: instance(director)["reason"] == "fault: ready", 20, "in fault")
    assert not holds(d1)
    wait_for(lambda: "the script could not be started: No such file or directory" in director.log(), 10, "it is told")
    checked = d1.run(["lvsd", "--check", "--config", director.config])
    assert "[tracker.ready]: /not/there does not exist" in checked.stderr


def test_why_a_script_fails_is_told(cluster, shared):
    """With a weight the router goes on, and says nothing of it."""
    d1 = cluster["d1"]
    say(shared, 0)
    body = "read status <verdict; echo no license for $status >&2; exit $status"
    director = Director(d1, config(150, extra='track = ["ready weight -20"]', more=script(shared, body=body))).start()
    wait_for(lambda: holds(d1), 20, "master")
    assert "tracker-state" not in director.log()
    say(shared, 7)
    wait_for(lambda: "tracker ready is down" in director.log(), 20, "it is told")
    line = next(line for line in director.log().splitlines() if "tracker ready is down" in line)
    assert "exited with status 7" in line and "no license for 7" in line and "took=" in line, line
    routers = ["lvsctl", "--socket", director.socket, "routers", "web"]
    wait_for(lambda: re.search("(?s)ready.*exited with status 7", d1.run(routers).stdout), 20, "lvsctl shows it")


def test_looking_for_a_process_by_signal_is_warned_of(cluster):
    d1 = cluster["d1"]
    more = '[tracker.proxy]\nscript = ["/usr/bin/killall", "-0", "haproxy"]\n'
    director = Director(d1, config(150, extra='track = ["proxy"]', more=more))
    told = d1.run(["lvsd", "--check", "--config", director.config]).stderr
    assert "always fails" in told and 'process = "haproxy"' in told, told


def test_a_runner_that_is_killed_is_no_news(cluster, shared):
    """The tracked thing is well, but one look at it failed."""
    d1 = cluster["d1"]
    say(shared, 0)
    body = "[ -e hold ] && touch held && exec sleep 1000; exit $(cat verdict)"
    more = script(shared, body=body)
    director = Director(d1, config(150, extra='track = ["ready"]', more=more)).start()
    wait_for(lambda: holds(d1), 20, "master")
    (runner,) = director.children("lvsd-runner")
    (shared / "hold").touch()
    wait_for((shared / "held").exists, 20, "a run is under way")
    (shared / "hold").unlink()
    os.kill(runner, signal.SIGKILL)
    before = len(runs(shared))
    wait_for(lambda: len(runs(shared)) > before, 20, "the script goes on")
    wait_holds(d1)
    assert tracker(director) == "up" and took_over(director, 1)
    say(shared, 1)
    wait_for(lambda: instance(director)["reason"] == "fault: ready", 20, "it still decides")


# ---- delays --------------------------------------------------------------------------------------------------


def filed(folder, **keys):
    more = "".join(f'{key} = "{value}"\n' for key, value in keys.items())
    return f'[tracker.ready]\nfile = "{folder / "file"}"\n{more}'


def test_a_change_is_believed_after_its_delay(cluster, tmp_path):
    d1, d2 = cluster["d1"], cluster["d2"]
    file = tmp_path / "file"
    file.write_text("up\n")
    Director(
        d1, config(150, extra='track = ["ready"]', more=filed(tmp_path, down_delay="700ms", up_delay="900ms"))
    ).start()
    Director(d2, config(100)).start()
    wait_master(d1, d2)
    for word, winner, loser, delay in (("down", d2, d1, 0.7), ("up", d1, d2, 0.9)):
        start = time.monotonic()
        file.write_text(f"{word}\n")
        wait_for(lambda: holds(winner), 20, f"{winner.name} is master")
        assert time.monotonic() - start >= delay
        wait_master(winner, loser)


def test_what_passes_within_the_delay_did_not_happen(cluster, tmp_path):
    d1 = cluster["d1"]
    file = tmp_path / "file"
    file.write_text("up\n")
    text = config(150, extra='track = ["ready"]', more=filed(tmp_path, down_delay="20s"))
    director = Director(d1, text).start()
    wait_for(lambda: holds(d1), 20, "master")
    for number in range(3):
        file.write_text("down\n")
        wait_for(lambda: instance(director)["state"] == "master", 10, "it goes on")
        file.write_text("up\n")
    director.reload(text.replace("priority = 150", "priority = 160"))
    assert tracker(director) == "up" and took_over(director, 1)


def test_a_start_up_delay_keeps_it_silent(cluster):
    d1 = cluster["d1"]
    director = Director(d1, config(150, extra='startup_delay = "1m"')).start()
    wait_for(lambda: instance(director)["state"] == "initialize", 20, "it runs and says nothing")
    assert instance(director)["adverts_sent"] == 0
    assert director.stop() == 0
    start = time.monotonic()
    Director(d1, config(150, extra='startup_delay = "1500ms"')).start()
    wait_for(lambda: holds(d1), 20, "master")
    assert time.monotonic() - start >= 1.5


def test_a_preempt_delay_leaves_a_lower_master_in_place_for_a_while(cluster):
    d1, d2 = cluster["d1"], cluster["d2"]
    Director(d2, config(100)).start()
    wait_for(lambda: holds(d2), 20, "the lower one is master")
    start = time.monotonic()
    first = Director(d1, config(150, extra='preempt_delay = "1500ms"')).start()
    wait_master(d1, d2)
    assert time.monotonic() - start >= 1.5, "it was tolerated meanwhile"
    first.wait_routers("master")
    assert took_over(first, 1)


# ---- reloads -------------------------------------------------------------------------------------------------


def test_a_tracker_that_comes_with_a_reload_moves_nothing_before_it_speaks(cluster, shared):
    d1, d2 = cluster["d1"], cluster["d2"]
    first = Director(d1, config(150)).start()
    Director(d2, config(100)).start()
    wait_master(d1, d2)
    say(shared, 0)
    (shared / "file").write_text("up\n")
    slow = script(shared, name="slow", body="sleep 1; exit $(cat verdict)")
    more = slow + filed(shared) + '[tracker.proxy]\nprocess = "lvsd"\n'
    first.reload(config(150, extra='track = ["slow", "ready", "proxy"]', more=more))
    wait_for(lambda: {each["state"] for each in instance(first)["trackers"] or []} == {"up"}, 20, "all have spoken")
    assert took_over(first, 1)
    wait_holds(d1)
    first.reload(config(150, extra='track = ["slow", "ready", "proxy"]', more=more + 'up_delay = "5s"\n'))
    wait_for(lambda: {each["state"] for each in instance(first)["trackers"] or []} == {"up"}, 20, "still up")
    assert took_over(first, 1)
    wait_holds(d1)
    say(shared, 1)
    wait_master(d2, d1)


SLOW_SERVICE = f"""
[tracker.web]
service = "web"
[virtual_service.web]
address = "{VIP}:8080"
routes = [{{ servers = ["127.0.0.1:81"] }}]
check = {{ kind = "script", command = ["/bin/sleep", "1"], interval = "5s", timeout = "20s" }}
"""


def test_a_service_that_comes_back_with_a_reload_moves_nothing_while_it_is_checked(cluster):
    first = Director(cluster["d1"], config(150)).start()
    first.wait_routers("master")
    for _ in range(2):
        first.accept(config(150, extra='track = ["web"]', more=SLOW_SERVICE))
        wait_for(lambda: tracker(first) == "up" and first.status()["services"][0]["state"] == "up", 20, "it is checked")
        first.accept(config(150))
    assert took_over(first, 1)


def test_a_service_that_comes_with_a_reload_moves_nothing_while_its_names_are_looked_up(cluster):
    first = Director(cluster["d1"], config(150)).start()
    first.wait_routers("master")
    service = (
        f'[virtual_service.web]\naddress = "{VIP}:80"\nforward = "nat"\nresolve = "start"\nservers = ["localhost:80"]\n'
    )
    first.accept(config(150, extra='track = ["web"]', more='[tracker.web]\nservice = "web"\n' + service))
    wait_for(lambda: tracker(first) == "up", 20, "the service has its server")
    assert took_over(first, 1)


def test_a_tracker_that_gets_another_service_hears_nothing_of_the_former(cluster):
    services = "".join(
        f'[virtual_service.{name}]\naddress = "{VIP}:{port}"\nroutes = [{{ servers = ["127.0.0.1:81"] }}]\n'
        f'check = {{ kind = "script", command = ["/bin/{program}"], interval = "1s", timeout = "20s", fall = 1 }}\n'
        for name, port, program in (("bad", 8080, "false"), ("good", 8081, "true"))
    )

    def watching(name):
        more = f'[tracker.web]\nservice = "{name}"\nup_delay = "60s"\n{services}'
        return config(150, extra='track = ["web weight -20"]', more=more)

    first = Director(cluster["d1"], watching("bad")).start()
    wait_for(lambda: tracker(first) == "down", 20, "the first service has no quorum")
    first.accept(watching("good"))
    wait_for(lambda: tracker(first) == "up", 20, "the first result counts without the delay")


def test_a_tracker_that_has_not_spoken_keeps_a_router_from_starting(cluster, shared):
    d1 = cluster["d1"]
    say(shared, 0)
    body = "while ! [ -e go ]; do sleep 0.05; done; exit 0"
    text = script(shared, body=body)
    director = Director(d1, config(150, extra='track = ["ready"]', more=text)).start()
    wait_for(lambda: instance(director)["reason"] == "fault: ready", 20, "it waits")
    assert not holds(d1) and tracker(director) == "unknown"
    assert "router-fault" not in str(director.status()["daemon"]["alerts"])
    (shared / "go").touch()
    wait_for(lambda: holds(d1), 20, "master")


GROUP = '[sync_group.both]\nrouters = ["web", "other"]\n'


def other_router(interface):
    return f'[virtual_router.other]\ninterface = "{interface}"\nvrid = 52\naddresses = ["192.0.2.20/24"]\n'


def test_a_router_with_a_new_tracker_joins_a_master_and_moves_nothing(cluster, shared):
    director = Director(cluster["d1"], config(150)).start()
    wait_for(lambda: holds(director.node), 20, "master")
    say(shared, 0)
    director.accept(
        config(
            150, more=other_router("eth0") + 'advert_interval = "100ms"\ntrack = ["ready"]\n' + GROUP + script(shared)
        )
    )
    wait_for(lambda: holds(director.node, "192.0.2.20"), 20, "the new router is master")
    assert took_over(director, 1)
    say(shared, 1)
    wait_for(lambda: not holds(director.node), 20, "the tracker counts")


def test_a_router_that_would_hold_back_a_master_needs_force(cluster):
    director = Member(cluster["d1"], config(150)).start()
    wait_for(lambda: "web is master" in director.log(), 20, "master")

    def refusal(interface):
        director.config.write_text(config(150, more=other_router(interface) + GROUP))
        return director.lvsctl("apply", check=False).stderr

    assert "eth9 does not exist), so this director could not stay master of web" in refusal("eth9")
    director.node.run("ip link add eth9 type veth peer name eth8".split())
    assert "eth9 is down" in refusal("eth9")
    director.node.run(["sh", "-c", "ip link set eth8 up; ip link set eth9 up"])
    wait_for(lambda: "eth9 has no IPv4 address" in refusal("eth9"), 20, "it has a carrier")
    director.accept(config(150, more=other_router("eth0")))
    director.lvsctl("hold", "other")
    assert "other is not master here" in refusal("eth0")
    assert holds(director.node)


# ---- files that are being written, and processes of other users ------------------------------------------------


def with_capabilities_of_the_unit(director, proc_options="hidepid=0"):
    """Starts lvsd with a /proc of its own."""
    names = re.search(r"^CapabilityBoundingSet=(.*)", (ROOT / "systemd/lvsd.service").read_text(), re.MULTILINE)[
        1
    ].split()
    bounds = "--bounding-set=-all," + ",".join("+" + name.removeprefix("CAP_").lower() for name in names)
    director.process = director.node.start(
        "lvsd",
        [
            "unshare",
            "--mount",
            "sh",
            "-c",
            f'mount -t proc -o {proc_options} proc /proc && exec "$@"',
            "sh",
            "setpriv",
            bounds,
            "lvsd",
            "--config",
            director.config,
            "--socket",
            director.socket,
            "--state-dir",
            director.state,
        ],
    )
    return director


def trackers(director):
    return {each["name"]: each["state"] for each in instance(director)["trackers"] or []}


def test_a_file_that_is_being_written_changes_nothing(cluster, shared):
    """Each change of the second file makes lvsd read both."""
    more = filed(shared) + f'[tracker.clock]\nfile = "{shared}/clock"\n'
    director = Director(cluster["d1"], config(150, extra='track = ["ready", "clock weight -1"]', more=more))

    def stays(state):
        for word in ("up", "down") * 2:
            (shared / "clock").write_text("" if word == "up" else word)
            wait_for(lambda word=word: trackers(director)["clock"] == word, 20, "lvsd has read the files")
            assert trackers(director)["ready"] == state

    (shared / "file").touch()
    os.chown(shared / "file", 33, 33)
    for before in ("unknown", "down"):
        with (shared / "file").open("wb", buffering=0) as writer:
            if before == "unknown":
                with_capabilities_of_the_unit(director)
            stays(before)
            writer.write(b"do")
            stays(before)
            writer.write(b"wn\n")
        wait_for(lambda: trackers(director)["ready"] == "down", 20, "the whole word counts")
    (shared / "file").unlink()
    cluster["d1"].run(
        ["sh", "-c", f"for _ in $(seq 30); do echo down > {shared}/file; sleep 0.01; rm {shared}/file; done"]
    )
    stays("down")
    assert "tracker ready is up" not in director.log()
    (shared / "file").touch()
    wait_for(lambda: holds(cluster["d1"]), 20, "an empty file without a writer means up")


def test_a_process_without_a_command_line_is_not_taken_for_a_program_of_its_name(cluster, shared):
    """Every process looks like that for a moment, while it starts."""
    name = f"le-{os.getpid()}"
    shutil.copy("/bin/sleep", shared / name)
    more = f'[tracker.name]\nprocess = "{name}"\n[tracker.other]\nprocess = "/usr/sbin/{name}"\n'
    with subprocess.Popen(["", "1000"], executable=shared / name, user=33, group=33) as process:
        try:
            director = with_capabilities_of_the_unit(
                Director(cluster["d1"], config(150, extra='track = ["name", "other"]', more=more))
            )
            wait_for(lambda: trackers(director) == {"name": "up", "other": "down"}, 20, "only its name counts")
        finally:
            process.kill()


@pytest.mark.parametrize("options", ["hidepid=0", "hidepid=invisible,gid=4242", "hidepid=ptraceable"])
def test_the_process_of_another_user_is_seen(cluster, shared, options):
    name = f"lt-{os.getpid()}"
    for folder in ("bin", "other"):
        (shared / folder).mkdir(0o755)
        shutil.copy("/bin/sleep", shared / folder / name)
    (shared / "link").symlink_to("bin")
    program = shared / "bin" / name
    targets = {"name": name, "path": program, "link": shared / "link" / name, "other": shared / "other" / name}
    more = "".join(f'[tracker.{key}]\nprocess = "{target}"\ninterval = "50ms"\n' for key, target in targets.items())
    tracks = ", ".join(f'"{key} weight -1"' for key in targets)
    director = with_capabilities_of_the_unit(
        Director(cluster["d1"], config(150, extra=f"track = [{tracks}]", more=more)), options
    )
    # The second one has rewritten its command line, and has more capabilities than lvsd.
    for first_word, user, other in ((program, 33, "down"), (f"{name}: master process", 0, "up")):
        wait_for(lambda: trackers(director) == dict.fromkeys(targets, "down"), 20, "there is no such process")
        if "ptraceable" in options:
            assert "is denied" in instance(director)["trackers"][0]["reason"]
            return
        process = subprocess.Popen([first_word, "1000"], executable=program, user=user, group=user)
        try:
            wanted = {"name": "up", "path": "up", "link": "up", "other": other}
            wait_for(lambda wanted=wanted: trackers(director) == wanted, 10, "the process is seen")
        finally:
            process.kill()
            process.wait(10)
