# SPDX-License-Identifier: GPL-2.0-or-later
"""Installed, and run by systemd: start, status, D-Bus, reload, watchdog, stop."""

import itertools
import json
import re
import shutil
import subprocess
from pathlib import Path
from types import SimpleNamespace

import pytest

from labkit.loading import load
from labkit.paths import BUILD, ROOT
from labkit.waiting import wait_for

LAB = {"systemd": True, "kernels": ["6.1"], "timeout": 900}

CONFIG = Path("/etc/lvsd/lvsd.toml")
VIP = "10.88.0.100"
SETTINGS = {"net.ipv4.vs.expire_nodest_conn": 1, "net.ipv4.vs.expire_quiescent_template": 0}
GOOD = f"""
[virtual_router.web]
interface = "dummy88"
vrid = 88
advert_interval = "100ms"
addresses = ["{VIP}/24"]

[virtual_service.web]
address = "{VIP}:80"
forward = "nat"
servers = ["10.88.0.1:8088"]
check = {{ kind = "tcp", interval = "300ms", timeout = "200ms", rise = 1, fall = 1 }}
"""


def run(*command, check=True):
    done = subprocess.run(
        [str(word) for word in command],
        text=True,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        timeout=60,
        check=False,
    )
    assert not check or done.returncode == 0, f"{command}: {done.stdout}"
    return done


def show(name):
    return run("systemctl", "show", "--value", "-p", name, "lvsd").stdout.strip()


def describe():
    reply = run(
        "busctl",
        "--json=short",
        "call",
        "org.linuxvirtualserver.Lvsd1",
        "/org/linuxvirtualserver/Lvsd1",
        "org.linuxvirtualserver.Lvsd1.Manager",
        "Describe",
        check=False,
    )
    return json.loads(json.loads(reply.stdout)["data"][0]) if reply.returncode == 0 else {}


def role():
    return [instance["state"] for router in describe().get("routers", []) for instance in router["instances"]]


@pytest.fixture(scope="module")
def installed():
    run("cmake", "--install", BUILD / "release", "--prefix", "/usr")
    run("systemd-sysusers")
    run("systemd-tmpfiles", "--create", "/usr/lib/tmpfiles.d/lvsd.conf")
    run("systemctl", "daemon-reload")
    run("busctl", "call", "org.freedesktop.DBus", "/org/freedesktop/DBus", "org.freedesktop.DBus", "ReloadConfig")
    for command in (
        "modprobe dummy",
        "ip link add dummy88 type dummy",
        "ip link set dummy88 up multicast on arp on",
        "ip addr add 10.88.0.1/24 dev dummy88",
        "sysctl -qw net.ipv4.ip_forward=1",
    ):
        run(*command.split())
    CONFIG.parent.mkdir(exist_ok=True)
    web = subprocess.Popen(["lab-load", "echo", "--listen", "10.88.0.1:8088", "--id", "here"])
    yield
    web.kill()
    run("sysctl", "-qw", *(f"{name}={1 - value}" for name, value in SETTINGS.items()))


@pytest.fixture
def service(installed):
    CONFIG.write_text(GOOD)
    run("systemctl", "reset-failed", "lvsd", check=False)
    started = run("systemctl", "start", "lvsd", check=False)
    assert started.returncode == 0, run("journalctl", "-u", "lvsd", "--no-pager", "-n", "40").stdout
    wait_for(lambda: role() == ["master"], 30, "lvsd is master and says so on the bus")
    yield
    run("systemctl", "stop", "lvsd")


def test_it_runs_and_tells_how_it_is(service):
    assert (show("ActiveState"), show("Type")) == ("active", "notify")

    def told():
        assert show("StatusText") == "Master of 1/1 virtual routers, 1/1 servers up in 1 services"
        return True

    wait_for(told, 20, "the status line tells the state")
    assert VIP in run("ip", "-o", "addr", "show", "dummy88").stdout
    assert f"{VIP}:80" in run("ipvsadm", "-Sn").stdout
    assert "master" in run("lvsctl", "status").stdout
    worker = describe()["daemon"]["checker"]["pid"]
    assert run("ps", "-o", "user=", "-p", worker).stdout.strip() == "lvsd-check"


def test_an_override_outlives_a_restart_without_a_lease_and_a_state_directory(service):
    CONFIG.write_text('[global]\nrestart_lease = "0s"\n' + GOOD)
    run("systemctl", "reload", "lvsd")
    obstacle = Path("/var/lib/lvsd/handoff.new")
    wait_for(lambda: obstacle.mkdir() is None, 20, "no write is under way")
    try:
        run("lvsctl", "drain", "--now", "--force", "10.88.0.1", check=False)
        run("systemctl", "restart", "lvsd")
        wait_for(lambda: describe()["services"][0]["servers"][0]["state"] == "drained", 30, "it still has the override")
    finally:
        obstacle.rmdir()
        run("lvsctl", "enable", "10.88.0.1")


def test_host_names_are_looked_up_from_within_the_unit(service):
    CONFIG.write_text(
        GOOD.replace('"10.88.0.1:8088"]', '"10.88.0.1:8088", "localhost:8088", "none.invalid:8088"]\nresolve = "start"')
    )
    run("systemctl", "reload", "lvsd")
    for text in ("localhost is 127.0.0.1", "so it gives no server: no name server gave a response"):
        wait_for(
            lambda: text in run("journalctl", "-u", "lvsd", "--no-pager", "-n", "40").stdout, 30, f"lvsd logs: {text}"
        )


def test_the_settings_of_ipvs_are_set_from_within_the_unit(service):
    """Where /proc/sys is read-only but for the network's."""
    for name, value in SETTINGS.items():
        run("sysctl", "-qw", f"{name}={1 - value}")
    wait_for(lambda: run("sysctl", "-n", *SETTINGS).stdout.split() == ["1", "0"], 30, "both are set")
    told = run("journalctl", "-u", "lvsd", "--no-pager", "LVSD_EVENT=ipvs-setting").stdout
    assert (
        all(f"{name} is now {value}; it was {1 - value}" in told for name, value in SETTINGS.items())
        and "cannot be" not in told
    )
    other = run("nsenter", "-m", "-t", show("MainPID"), "sh", "-c", "echo 9 > /proc/sys/kernel/panic", check=False)
    assert "Read-only file system" in other.stdout, other.stdout


def test_the_proxy_gets_its_files_and_sockets_within_the_unit(service):
    Path("/var/lib/acme/files").mkdir(parents=True)
    Path("/var/lib/acme/files/a").write_text("a file")
    CONFIG.write_text(
        GOOD
        + f"""[virtual_service.site]
address = "{VIP}:81"
routes = [{{ servers = ["10.88.0.1:8088"] }}, {{ path = "/files/", webroot = "/var/lib/acme" }}]
upper_threshold = 1
transparent = true
access_log = "text"
access_log_file = "/var/log/lvsd/site.log"
"""
    )
    run("systemctl", "reload", "lvsd")
    wait_for(lambda: run("curl", "-sf", f"{VIP}:81/files/a").stdout == "a file", 60, "the file is served")
    assert "here" in run("curl", "-sfi", f"{VIP}:81").stdout
    wait_for(lambda: "from 10.88.0.1:8088" in Path("/var/log/lvsd/site.log").read_text(), 20, "the log has the request")
    assert set(run("ps", "-o", "user:20=", "-C", "lvsd-proxy").stdout.split()) == {"lvsd-proxy"}


def test_the_metrics_are_served_within_the_unit(service):
    CONFIG.write_text(GOOD + '[metrics]\nlisten = "127.0.0.1:9107"\n')
    run("systemctl", "reload", "lvsd")
    wait_for(lambda: "# TYPE lvsd_" in run("curl", "-sf", "127.0.0.1:9107/metrics").stdout, 60, "a scrape is answered")
    assert run("ps", "-o", "user:20=", "-C", "lvsd-metrics").stdout.split() == ["lvsd-metrics"]


def test_requests_push_no_event_out_of_the_journal_and_a_report_has_only_its_events(service, tmp_path):
    limit = Path("/run/systemd/system/lvsd.service.d/limit.conf")
    limit.parent.mkdir(exist_ok=True)
    limit.write_text("[Service]\nLogRateLimitIntervalSec=1h\nLogRateLimitBurst=50\n")
    CONFIG.write_text(
        GOOD
        + "".join(
            f'[virtual_service.s{port}]\naddress = "127.0.0.1:{port}"\nroutes = [{{ respond = 200 }}]\naccess_log = "text"\n'
            for port in (82, 83)
        )
        + 'access_log_file = "/absent/a.log"\n'
    )
    try:
        run("systemctl", "daemon-reload")
        run("systemctl", "restart", "lvsd")
        run("curl", "-sf", "127.0.0.1:{82,83}/zqxj[1-400]")
        wait_for(lambda: "/zqxj400" in Path("/var/log/lvsd/access.log").read_text(), 20, "the file has the requests")
        CONFIG.write_text("zqxj = 1\nzqxj = 2\n")
        run("systemctl", "reload", "lvsd", check=False)
        run("lvsctl", "block", "203.0.113.7", "--for", "1s")
        told = wait_for(
            lambda: "no longer blocked" in (text := run("journalctl", "-u", "lvsd").stdout) and text,
            20,
            "the journal has the event",
        )
        assert 0 < told.count("/zqxj") < 400 and re.search(r"lvsd.toml:2:.*zqxj", told)
        run("lvsctl", "report", tmp_path / "a.tgz")
        assert "zqxj" not in run("tar", "-xOf", tmp_path / "a.tgz").stdout
        journal = run("tar", "-xOf", tmp_path / "a.tgz", "lvsd-report/journal.txt").stdout
        assert "203.0.113.7 is blocked" in journal and "Started" in journal and "reload-refused: (hidden)" in journal
    finally:
        limit.unlink()
        run("systemctl", "daemon-reload")


def test_the_files_of_an_apply_on_another_member_are_written_within_the_unit(service):
    """The other member has the same network, another port, and no virtual router."""
    folder = Path("/run/lvsd-other")  # everybody can read it; a text from a private folder would get mode 0600
    folder.mkdir()
    (folder / "lvsd.toml").write_text("cluster.port = 8850\n")
    other = subprocess.Popen(
        [
            "lvsd",
            "--name",
            "other",
            "--config",
            folder / "lvsd.toml",
            "--state-dir",
            folder / "state",
            "--socket",
            folder / "sock",
        ]
    )
    CONFIG.write_text("")
    try:
        run("lvsctl", "apply", "--force")
        lvsctl = ("lvsctl", "--socket", folder / "sock")
        token = wait_for(
            lambda: json.loads(run(*lvsctl, "cluster", "init", "--json").stdout)["token"], 30, "the other one runs"
        )
        subprocess.run(
            ["lvsctl", "cluster", "join", "--force", "127.0.0.1:8850"], input=token, text=True, timeout=60, check=True
        )
        (folder / "conf.d").mkdir()
        (folder / "conf.d/more.toml").write_text("global.garp_rate = 7\n")
        (folder / "lvsd.toml").write_text('include = ["conf.d/*.toml"]\ncluster.port = 8850\n')
        run(*lvsctl, "apply")
        assert (CONFIG.parent / "conf.d/more.toml").read_text() == "global.garp_rate = 7\n"
        assert run("stat", "-c", "%a", CONFIG, CONFIG.parent / "conf.d").stdout.split() == ["644", "755"]
        assert "lvsd-link" in run("ps", "-o", "user:20=", "--ppid", show("MainPID")).stdout.split()
        run("systemctl", "reload", "lvsd")
    finally:
        other.terminate()
        other.wait()
        run("systemctl", "stop", "lvsd")
        run("rm", "-rf", "/var/lib/lvsd/cluster.key", "/var/lib/lvsd/cluster", CONFIG.parent / "conf.d", folder)


def test_a_certificate_is_ordered_within_the_unit(service):
    folder = Path("/run/lvsd-pebble")  # the unit has a /tmp of its own
    folder.mkdir()
    node = SimpleNamespace(
        directory=folder,
        address=lambda: "10.88.0.1",
        run=lambda words: run(*words),
        start=lambda name, words, **more: started.append(subprocess.Popen(words, **more)),
    )
    started = []
    try:
        pebble = load(ROOT / "tests/netns/_tls.py").Pebble(node, VIP)
        CONFIG.write_text(
            GOOD.partition("[virtual_service")[0] + f"[acme]\naccept_terms = true\n{pebble.keys()}"
            f'[virtual_service.site]\naddress = "{VIP}:443"\nacme = true\n'
            'routes = [{ host = "www.example.org", servers = ["10.88.0.1:8088"] }]\n'
        )
        run("lvsctl", "apply", "--force")
        wait_for(lambda: "Pebble" in run("lvsctl", "certificates").stdout, 100, "the certificate is there", interval=1)
    finally:
        for process in started:
            process.kill()


def test_trackers_see_processes_and_files_of_other_users_within_the_unit(service):
    def trackers():
        return {each["name"]: each["state"] for each in describe()["routers"][0]["instances"][0]["trackers"]}

    program, flag = Path("/usr/local/bin/lvsd-sleeper"), Path("/run/lvsd-flag")
    shutil.copy("/bin/sleep", program)
    process = subprocess.Popen([program, "1000"], user=33, group=33)
    with flag.open("w") as writer:
        shutil.chown(flag, 33, 33)
        CONFIG.write_text(
            GOOD.replace("vrid", 'track = ["name weight -1", "path weight -1", "flag weight -1"]\nvrid')
            + f'[tracker.name]\nprocess = "{program.name}"\n[tracker.path]\nprocess = "{program}"\n'
            f'[tracker.flag]\nfile = "{flag}"\n'
        )
        run("systemctl", "reload", "lvsd")
        wait_for(lambda: trackers()["name"] == trackers()["path"] == "up", 30, "the process is seen")
        sent = describe()["routers"][0]["instances"][0]["adverts_sent"]
        wait_for(
            lambda: describe()["routers"][0]["instances"][0]["adverts_sent"] > sent + 25,
            30,
            "lvsd has read the file often",
        )
        assert trackers()["flag"] == "unknown"
        writer.write("up\n")
    process.kill()
    process.wait()
    wait_for(
        lambda: [trackers()[name] for name in ("name", "path", "flag")] == ["down", "down", "up"],
        30,
        "all have changed",
    )
    program.unlink()
    flag.unlink()


def test_the_journal_has_fields_ids_and_explanations(service):
    """The same events as `lvsctl events --local`, with the same numbers; each kind with its own message id, explained by -x."""
    told = map(json.loads, run("lvsctl", "events", "--local", "--last", "8192", "--json").stdout.splitlines())
    events = [event for event in told if event["severity"] != "debug"]  # the log leaves those out
    starts = [n for n in range(1, len(events)) if events[n]["sequence"] <= events[n - 1]["sequence"]]
    events = events[max(starts, default=0) :]  # the others are from a former lvsd
    assert len(events) > 3

    def read_journal():
        lines = run(
            "journalctl", "-u", "lvsd", "--no-pager", "-o", "json", f"_PID={show('MainPID')}"
        ).stdout.splitlines()
        found = {int(entry["LVSD_SEQUENCE"]): entry for entry in map(json.loads, lines) if "LVSD_SEQUENCE" in entry}
        return found if {event["sequence"] for event in events} <= set(found) else {}

    journal = wait_for(read_journal, 20, "every event is in the journal")
    for event in events:
        entry = journal[event["sequence"]]
        assert (entry["LVSD_EVENT"], entry.get("LVSD_OBJECT", "")) == (event["event"], event["object"])
        assert re.fullmatch("[0-9a-f]{32}", entry["MESSAGE_ID"])
    master = next(entry for entry in journal.values() if entry.get("LVSD_TO") == "master")
    assert master["LVSD_FROM"] == "backup" and master["LVSD_REASON"] and master["PRIORITY"] == "5"
    assert master["MESSAGE"].endswith(" is master: took over: no other master was reachable")
    run("journalctl", "--update-catalog")
    explained = run("journalctl", "-u", "lvsd", "-x", "--no-pager", "LVSD_EVENT=vrrp-state").stdout
    assert "Subject: vrrp-state" in explained and "holds the virtual addresses" in explained


def test_what_is_installed_can_be_read(service):
    for path in (
        "man/man5/lvsd.toml.5.gz",
        "man/man1/lvsctl.1.gz",
        "lvsd/lvsd.schema.json",
        "doc/lvsd/lvsd.rules.yml",
        "doc/lvsd/lvsd.json",
        "zsh/vendor-completions/_lvsctl",
        "fish/vendor_completions.d/lvsctl.fish",
        "bash-completion/completions/lvsctl",
    ):
        assert Path("/usr/share", path).stat().st_size > 500, path
    assert json.loads(Path("/usr/share/lvsd/lvsd.schema.json").read_text())["properties"]["metrics"]


def test_the_tree_of_objects_is_on_the_system_bus(service):
    tree = run("busctl", "tree", "--list", "org.linuxvirtualserver.Lvsd1").stdout
    root = "/org/linuxvirtualserver/Lvsd1"
    assert {f"{root}/router/web/ipv4", f"{root}/service/web"} < set(tree.split())
    assert re.search(rf"^{root}/service/web/server/\w+$", tree, re.MULTILINE)


def test_a_reload_takes_what_is_valid_and_refuses_the_rest(service):
    pid = show("MainPID")
    CONFIG.write_text(GOOD.replace('"wlc"', '"rr"').replace("servers = [", 'scheduler = "rr"\nservers = ['))
    assert run("systemctl", "reload", "lvsd").returncode == 0
    wait_for(lambda: f"-A -t {VIP}:80 -s rr" in run("ipvsadm", "-Sn").stdout, 20, "the new scheduler is in force")
    lists = [", ".join(f'"10.88.0.{number}:8088"' for number in range(1, last)) for last in (6, 2)]
    CONFIG.write_text(GOOD.replace('"10.88.0.1:8088"', lists[0]))
    run("systemctl", "reload", "lvsd")
    assert describe()["daemon"]["config"]["generation"] == 3, "a reload is over when it is in force"
    CONFIG.write_text(GOOD.replace('"10.88.0.1:8088"', lists[1]))
    assert run("systemctl", "reload", "lvsd", check=False).returncode != 0, "the guard"
    assert "to do it anyway: lvsctl apply --force" in run("journalctl", "-u", "lvsd", "--no-pager").stdout
    assert len(describe()["services"][0]["servers"]) == 5
    run("lvsctl", "apply", "--force")
    CONFIG.write_text("nonsense = 1\n")
    refused = run("systemctl", "reload", "lvsd", check=False)
    assert refused.returncode != 0
    assert "lvsd.toml:1:1: " in run("journalctl", "-u", "lvsd", "--no-pager").stdout
    assert (show("ActiveState"), show("MainPID"), role()) == ("active", pid, ["master"])
    instance = describe()["routers"][0]["instances"][0]
    assert instance["transitions"] == 1, "a reload moved the address"


def test_a_restart_and_a_crash_move_no_address(service):
    watch = subprocess.Popen(["ip", "monitor", "address", "dev", "dummy88"], stdout=subprocess.PIPE, text=True)
    for end in (["restart"], ["kill", "--kill-whom=main", "-s", "KILL"]):
        pid = show("MainPID")
        run("systemctl", *end, "lvsd")
        wait_for(
            lambda pid=pid: show("MainPID") not in (pid, "0") and role() == ["master"], 60, "another lvsd is master"
        )
        instance = describe()["routers"][0]["instances"][0]
        assert (instance["reason"], instance["transitions"]) == ("resumed", 1)
        assert "-r 10.88.0.1:8088 -m -w 1" in run("ipvsadm", "-Sn").stdout
    run("ip", "address", "add", "10.88.0.77/32", "dev", "dummy88")
    changes = itertools.takewhile(lambda line: "10.88.0.77" not in line, watch.stdout)
    assert [line for line in changes if line.startswith("Deleted")] == []  # a new lvsd only renews the lifetime
    run("ip", "address", "del", "10.88.0.77/32", "dev", "dummy88")
    watch.kill()


def test_a_crash_before_a_start_that_fails_leaves_no_address(service):
    CONFIG.write_text("nonsense = 1\n")
    run("systemctl", "kill", "--kill-whom=main", "-s", "KILL", "lvsd")
    wait_for(lambda: VIP not in run("ip", "-o", "addr", "show", "dummy88").stdout, 30, "the address is gone")
    wait_for(lambda: int(show("NRestarts")) > 1, 60, "it was started again, and again")
    assert show("ActiveState") != "active" and VIP not in run("ip", "-o", "addr", "show", "dummy88").stdout


def test_announced_addresses_outlive_a_crash_for_the_lease(service):
    def routes():
        return run("ip", "route", "show", "table", "112", check=False).stdout

    def wardens():
        return run("pgrep", "-x", "-r", "R,S,D", "lvsd-warden", check=False).stdout.split()

    def announce(lease):
        CONFIG.write_text(f'[global]\nrestart_lease = "{lease}"\n[announce]\ntable = 112\n{GOOD}announce = "any"\n')
        run("systemctl", "reload", "lvsd")
        return wait_for(lambda: VIP in routes() and wardens(), 30, "it announces, and is guarded")

    first = announce("1h")
    run("systemctl", "kill", "--kill-whom=main", "-s", "KILL", "lvsd")
    gaps = []
    wait_for(
        lambda: gaps.append(VIP not in routes())
        or role() == ["master"]
        and len(set(first + wardens())) == 2
        and first[0] not in wardens(),
        60,
        "the next lvsd has taken over",
    )
    assert not any(gaps)
    announce("2s")
    CONFIG.write_text("nonsense = 1\n")
    run("systemctl", "kill", "--kill-whom=main", "-s", "KILL", "lvsd")
    wait_for(lambda: VIP not in routes() and not wardens(), 30, "no lvsd comes, and the warden withdraws")


def test_a_stop_leaves_nothing(service):
    run("systemctl", "stop", "lvsd")
    assert (show("ActiveState"), show("Result")) == ("inactive", "success")
    assert VIP not in run("ip", "-o", "addr", "show", "dummy88").stdout
    assert VIP not in run("ipvsadm", "-Sn").stdout
    run("systemctl", "start", "lvsd")


@pytest.mark.timeout(240)
def test_a_hung_daemon_is_replaced_by_the_watchdog(service):
    pid = show("MainPID")
    run("kill", "-STOP", pid)
    wait_for(lambda: show("MainPID") not in (pid, "0") and role() == ["master"], 120, "another lvsd is master")
    assert int(show("NRestarts")) >= 1


# ---- what lvsd.toml(5) says that programs for events may do, and how more is opened for them

PROGRAM = Path("/usr/local/bin/lvsd-tries")
DROP_IN = Path("/etc/systemd/system/lvsd.service.d/override.conf")
# Things that everybody may use, but for the sandbox.
OPEN, HOME = Path("/var/lib/lvsd-open"), Path("/home/lvsd-somebody")
# Says what it could do, in the folder that the drop-in opens.
TRIES = """#!/bin/sh
exec >>{folder}/tried
touch /tmp/of-lvsd && echo tmp
touch {open}/x && echo anywhere
ls {home} && echo home
grep -q '^NoNewPrivs:.*1$' /proc/self/status && echo no-new-privs
python3 -c 'import mmap; mmap.mmap(-1, 4096, prot=mmap.PROT_READ | mmap.PROT_WRITE | mmap.PROT_EXEC)' && echo executable
echo end
"""


@pytest.fixture
def opened():
    """The drop-in of the manual, and its folder."""
    page = subprocess.run(["lvsd", "--print-manual"], stdout=subprocess.PIPE, text=True, check=True).stdout
    (text,) = re.findall(r"^\[Service\]\n.*?(?=^\.fi)", page.replace("\\-", "-"), re.MULTILINE | re.DOTALL)
    folder = Path(re.search(r"ReadWritePaths=(\S+)", text)[1])
    PROGRAM.write_text(TRIES.format(folder=folder, open=OPEN, home=HOME))
    PROGRAM.chmod(0o755)
    for place in (folder, OPEN, HOME):
        place.mkdir()
    shutil.chown(folder, "lvsd-notify")
    OPEN.chmod(0o777)
    yield text, folder
    run("systemctl", "stop", "lvsd")
    DROP_IN.unlink(missing_ok=True)
    run("systemctl", "daemon-reload")
    PROGRAM.unlink()
    for place in (folder, OPEN, HOME):
        shutil.rmtree(place)


def test_a_program_does_what_the_drop_in_allows_and_no_more(installed, opened):
    text, folder = opened
    CONFIG.write_text(GOOD + f'[notify]\ncommand = ["{PROGRAM}"]\nevents = ["start"]\n')
    run("systemctl", "reset-failed", "lvsd", check=False)
    run("systemctl", "start", "lvsd")
    failed = ("journalctl", "-u", "lvsd", "--no-pager", "-g", PROGRAM.name)
    wait_for(lambda: PROGRAM.name in run(*failed, check=False).stdout, 30, "the log says that it failed")
    assert not (folder / "tried").exists()
    DROP_IN.parent.mkdir(exist_ok=True)
    DROP_IN.write_text(text)
    run("systemctl", "daemon-reload")
    run("systemctl", "restart", "lvsd")
    told = folder / "tried"
    wait_for(lambda: told.exists() and "end\n" in told.read_text(), 30, "it has tried")
    assert told.read_text().split() == ["tmp", "no-new-privs", "end"]
    assert not Path("/tmp/of-lvsd").exists()
