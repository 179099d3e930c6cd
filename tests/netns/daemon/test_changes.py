# SPDX-License-Identifier: GPL-2.0-or-later
"""The plan, the guard and the record of every change; drafts; lvsctl --host. test_dbus_polkit.py has the rights."""

import json
import shutil
import signal
import socket

import pytest

from _members import S1, S2, VIP, config, overrides, rig, weights  # noqa: F401
from labkit import topology
from labkit.director import Member
from labkit.routers import holds
from labkit.waiting import wait_for

FIXTURES = [rig]

ONE, TWO, API = (f"127.0.0.1:{port}" for port in (8001, 8002, 8003))
SITE = f"""[virtual_service.site]
address = "127.0.0.1:80"
routes = [{{ servers = ["{ONE}", "{TWO}"] }}, {{ path = "/api/", servers = ["{API}"] }}]
"""


@pytest.fixture
def alone(make_cluster):
    return Member(make_cluster(topology.dr(directors=1, servers=0, clients=1))["d1"], SITE).start()


def as_alice(member, *words, **options):
    return member.node.run(["env", "SUDO_USER=alice", "lvsctl", "--socket", member.socket, *words], **options)


def events_of(member, user="alice") -> str:
    lines = member.lvsctl("events", "--local", "--last", "1000").stdout.splitlines()
    return "\n".join(line for line in lines if f"user={user}" in line)


def test_the_last_server_of_a_route_needs_force(alone):
    assert f"~ server {ONE} of site: up -> draining" in alone.lvsctl("drain", ONE, "--dry-run", "--wait").stdout
    for words in (["drain", API], ["drain", "--now", API], ["weight", API, "0"], ["drain", "127.0.0.1", "--local"]):
        assert "would have no server" in alone.refusal(*words)
        assert "d1 would refuse" in alone.refusal(*words, "--dry-run")
        assert alone.json(*words, "--dry-run", "--force")["changed"] is False
    alone.lvsctl("server", "add", f"site/{ONE}", "--route", "*/api/", "--dry-run")
    assert set(alone.servers("site").values()) == {"up"}
    for added in (ONE, "127.0.0.1:8004"):
        alone.lvsctl("server", "add", f"site/{added}", "--route", "*/api/")
        alone.lvsctl("drain", API)
        assert "would have no server" in alone.refusal("server", "remove", f"site/{added}")
        as_alice(alone, "server", "remove", f"site/{added}", "--force")
    assert events_of(alone).count("forced=yes") == 2
    assert "(by alice)" in " ".join(alone.lvsctl("status", "site").stdout.split())


def test_a_rollback_has_a_plan_and_a_guard_and_the_history_has_its_difference(alone):
    alone.config.write_text("# empty\n")
    assert "no virtual service would be left" in alone.refusal("apply")
    alone.lvsctl("apply", "--force")
    as_alice(alone, "rollback")
    assert "rollback=1" in events_of(alone)
    assert "lvsctl rollback --force" in alone.refusal("rollback", "2")
    assert "d1 would refuse" in alone.refusal("rollback", "2", "--dry-run")
    assert "- virtual service site" in alone.lvsctl("rollback", "2", "--dry-run", "--force").stdout
    assert alone.config.read_text() == SITE and len(alone.json("history")) == 3
    assert "\n-# empty\n+[virtual_service.site]\n" in alone.lvsctl("history", "3").stdout
    assert "no configuration 9" in alone.refusal("history", "9")
    alone.lvsctl("rollback", "2", "--force")
    assert alone.config.read_text() == "# empty\n"


def test_lvsctl_reads_drafts_that_lvsd_cannot_see(alone):
    script = f"""mount -t tmpfs none /mnt && cd /mnt && mkdir more && cat > more/a.toml && echo 'include = ["more/*"]' > new.toml &&
                 lvsctl --socket {alone.socket} apply new.toml --confirm 1h"""
    large = SITE.replace("8002", "8005") + "# more than a request of an ordinary user\n" * 5000
    alone.node.run(["unshare", "--mount", "sh", "-c", "umask 077; " + script], input=large)
    included = alone.config.parent / "more/a.toml"
    assert included.read_text() == large and included.stat().st_mode & 0o077 == 0
    piped = 'include = ["more/*"]\nglobal.garp_rate = 7\n'
    assert as_alice(alone, "plan", "-", input=piped, check=False).returncode == 2
    as_alice(alone, "apply", "-", input=piped)
    assert alone.config.read_text() == piped and "127.0.0.1:8005" in alone.restart().servers("site")
    assert "(standard input):2:" in as_alice(alone, "plan", "-", input="\nwrong", check=False).stderr
    assert "the input is empty" in as_alice(alone, "apply", "--force", "-", input="", check=False).stderr


def test_a_new_log_that_lvsd_cannot_write_needs_force(alone, tmp_path):
    def logging_to(name):
        alone.config.write_text(f'{SITE}access_log = "text"\naccess_log_file = "{tmp_path / name}"\n')

    (tmp_path / "folder").mkdir()
    (tmp_path / "link").symlink_to(alone.config)
    logging_to("a.log")
    alone.lvsctl("apply", "--dry-run")
    assert not (tmp_path / "a.log").exists()
    for name, why in [
        ("/proc/sys/a.log", "cannot write to"),
        ("folder", "no regular file"),
        ("link", "belongs to the configuration"),
        (alone.state / "cluster.key", "or the state of lvsd"),
        ("absent/a.log", "No such file"),
    ]:
        logging_to(name)
        assert why in alone.refusal("apply", "--dry-run") and why in alone.refusal("apply")
    alone.lvsctl("apply", "--force")
    alone.accept(alone.config.read_text().replace("8002", "8005"))


def test_a_restore_has_a_dry_run_and_a_record(alone):
    archive = alone.node.directory / "backup.tgz"
    alone.lvsctl("backup", archive)
    alone.accept(changed := SITE.replace("8002", "8005"))
    done = alone.lvsctl("restore", archive, "--dry-run", check=False)
    assert "services: ~site" in done.stdout and f"~ file {alone.config}" in done.stdout
    assert done.returncode == 1 and "is running" in done.stderr and "--force" in done.stderr
    alone.stop()
    alone.lvsctl("restore", archive, "--dry-run", "--force")
    assert alone.config.read_text() == changed
    as_alice(alone, "restore", archive, "--force")
    assert "restored from a backup" in events_of(alone.start())


def tracking(keys, track="t"):
    return config(router=f'track = ["{track}"]', more=f"[tracker.t]\n{keys}\n")


def test_a_tracker_that_is_down_on_the_master_needs_force(rig):
    first, second = rig.members()
    script = 'script = ["/bin/{}"]\ntimeout = "60s"'.format
    check = 'check = {{ kind = "script", command = ["/bin/{}"], timeout = "60s" }}'.format
    for wrong, why, right in [
        ('interface = "eht0"', "eht0 does not exist", 'interface = "eth0"'),
        ('interface = "lo"\naddress = "10.1.1.1"', "not have 10.1.1.1", 'interface = "lo"\naddress = "127.0.0.1"'),
        ('file = "/absent"', "there is no such file", 'file = "/etc/passwd"'),
        ('process = "absent"', "no process absent", 'process = "lvsd"'),
        ('route = "10.1.0.0/16"', "no usable route", 'route = "10.1.0.0/16"\ninvert = true'),
        (script("false"), "status 1", script("true")),
        (check("false"), "status 1", check("true")),
    ]:
        second.config.write_text(tracking(wrong))
        refusal = second.refusal("apply")
        assert why in refusal and "could not stay master of web" in refusal
        second.config.write_text(tracking(right))
        assert "would be down" not in second.lvsctl("apply", "--dry-run").stdout
    second.config.write_text(tracking(script("false"), "t weight -10"))
    second.lvsctl("apply")
    second.config.write_text(tracking(script("false")))
    plan = second.lvsctl("plan", check=False).stdout
    assert "could not become master of web" in plan and "d1 would refuse: tracker t would be down" in plan
    assert holds(first.node, VIP)
    second.lvsctl("apply", "--force")
    wait_for(lambda: not holds(first.node, VIP), 20, "the plan was right")
    second.lvsctl("rollback")


def with_program(place, command, user="root", timeout="60s", top=""):
    """A configuration that depends on this program, so an apply tries it."""
    keys = f'{json.dumps(command)}, user = "{user}", timeout = "{timeout}", interval = "10m"'
    check = f'check = {{ kind = "script", command = {keys} }}'
    if place == "server":
        return config(
            top=top,
            more=f'[virtual_service.t]\naddress = "127.0.0.1:90"\nforward = "proxy"\nservers = ["{ONE}"]\n{check}\n',
        )
    tracker = check if place == "tracked check" else f"script = {keys}"
    return config(top=f"{top}\ntracker.t = {{ {tracker} }}", router='track = ["t"]')


@pytest.mark.parametrize("place", ["server", "tracked check", "tracked script"])
def test_a_dry_run_starts_only_programs_that_run_anyway(rig, tmp_path, place):
    first, _ = rig.members()
    marker = tmp_path / "ran"
    known, unknown = ["/usr/bin/env", "true"], ["/usr/bin/env", "touch", str(marker)]

    def dry_run(draft):
        return as_alice(first, "apply", "-", "--dry-run", "--force", input=draft).stdout

    as_alice(first, "apply", "-", input=with_program(place, known))
    assert "not tried" not in dry_run(with_program(place, known, timeout="50s"))

    drafts = [with_program(place, unknown), with_program(place, known, user="nobody")]
    if place == "server":
        drafts.append(with_program(place, known).replace(ONE, TWO))
    if place == "tracked script":
        drafts.append(with_program(place, known, top="global.script_sandbox = false"))
    for draft in drafts:
        plan = dry_run(draft)
        assert not marker.exists()
        assert plan.count("not tried: only an apply starts a new program") == 2, "both members say so"

    as_alice(first, "apply", "-", input=with_program(place, unknown))
    wait_for(marker.exists, 20, "the apply starts it")


def test_a_dry_run_sends_no_password_to_a_new_address(alone, tmp_path):
    password = tmp_path / "password"
    password.write_text("marker\n")
    password.chmod(0o600)
    checked = SITE + f'check = {{ kind = "redis", password_file = "{password}" }}\n'
    as_alice(alone, "apply", "-", "--force", input=checked)

    with alone.node.in_namespace(lambda: socket.create_server(("127.0.0.1", 8005))) as stranger:
        plan = as_alice(alone, "plan", "-", input=checked.replace("8002", "8005"), check=False).stdout
        stranger.setblocking(False)
        with pytest.raises(BlockingIOError):
            stranger.accept()
    assert "1 check was not tried" in plan


def test_other_directors_have_a_say_and_learn_the_user(rig):
    first, second = rig.members()
    second.lvsctl("drain", "--now", S2, "--local")
    assert "d2 would refuse: web would have no server" in first.refusal("drain", S1, "--dry-run")
    assert "d2 refuses: web would have no server" in first.refusal("drain", S1)
    assert overrides(first) == overrides(second) == []
    as_alice(first, "enable", S2)
    first.config.write_text(config(2))
    second.config.write_text(config(3))
    assert "! d2 would refuse: " in first.lvsctl("plan", check=False).stdout
    assert "edited by hand" in first.refusal("apply", "--dry-run")
    assert "weight: 1 -> 2" in first.lvsctl("apply", "--dry-run", "--force").stdout
    assert (
        weights(first, second) == [1, 1]
        and second.config.read_text() == config(3)
        and "reload-refused" not in second.log()
    )
    for words in (["apply", "--force"], ["failover"], ["release"], ["cluster", "rekey"]):
        as_alice(first, *words)
    assert all(word in events_of(second) for word in ("enable", "configuration reloaded"))
    assert all(
        word in events_of(first) for word in ("enable", "configuration reloaded", "failover", "release", "new key")
    )
    second.stop()
    wait_for(lambda: not first.connected(), 20, "d2 is gone")
    assert "d2 cannot be reached" in first.refusal("rollback", "--dry-run")
    first.lvsctl("rollback", "--dry-run", "--partial")


@pytest.mark.full
def test_a_member_that_hangs_stops_no_drain_and_a_rollback_guards_the_witness(rig):
    first, second = rig.members()
    for text in (config(top='cluster.witness = { etcd = ["http://127.0.0.1:2379"] }'), config()):
        as_alice(first, "apply", "--force", "-", input=text)  # no etcd runs
    second.process.send(signal.SIGSTOP)
    assert "NOT YET on d2" in first.lvsctl("drain", S1).stdout
    second.die()
    wait_for(lambda: not first.connected(), 20, "d2 is gone")
    assert "a change of the witness" in first.refusal("rollback", "--partial")


@pytest.mark.full
def test_host_runs_commands_over_openssh(make_cluster):
    cluster = make_cluster(topology.dr(directors=1, servers=0, clients=1))
    director, client = Member(cluster["d1"], SITE).start(), cluster["c1"]
    key, programs = client.directory / "key", shutil.which("lvsctl").rpartition("/")[0]
    client.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key])
    settings = client.directory / "ssh_config"
    settings.write_text(f"IdentityFile {key}\nStrictHostKeyChecking no\nUserKnownHostsFile /dev/null\nBatchMode yes\n")
    (client.directory / "sshd_config").write_text(
        f"Port 2222\nHostKey {key}\nAuthorizedKeysFile {key}.pub\nStrictModes no\nPidFile none\nSetEnv PATH={programs}:/usr/bin\n"
    )
    server = director.node.start(
        "sshd", ["sh", "-c", f"mkdir -p /run/sshd; exec /usr/sbin/sshd -De -f {client.directory}/sshd_config"]
    )
    wait_for(lambda: "listening" in server.output(), 20, "sshd listens")

    def remote(*words, port=2222, text=""):
        script = f'mount --bind {settings} /etc/ssh/ssh_config && mount -t tmpfs none /mnt && cat > /mnt/new && exec "$@" < /mnt/new'
        return client.run(
            [
                "unshare",
                "--mount",
                "sh",
                "-c",
                script,
                "sh",
                "env",
                "SUDO_USER=alice",
                "lvsctl",
                "--socket",
                director.socket,
                "--host",
                f"root@{director.node.address()}:{port}",
                *words,
            ],
            input=text,
            check=False,
        )

    reason = 'it\'s $(id) `id`; "a"  b'
    done = remote("drain", ONE, "--wait", "--reason", reason)
    assert (
        done.returncode == 0 and reason in events_of(director) and "Accepted publickey" in server.output()
    ), done.stderr
    assert "would have no server" in json.loads(remote("drain", TWO, "--json").stdout)["error"]
    changed = SITE.replace("8003", "8005")
    assert remote("plan", "/mnt/new", text=changed).returncode == 2
    assert remote("apply", "-", text=changed).returncode == 0 and director.config.read_text() == changed
    archive = director.node.directory / "report.tar.gz"
    assert f"is on root@{director.node.address()}:2222: {archive}\n" in remote("report", archive).stdout
    done = remote("status", "--json", port=2223)
    assert done.returncode == 1 and "SSH connection" in json.loads(done.stdout)["error"]
    assert client.run(["lvsctl", "--host", "", "status"], check=False).returncode == 2
