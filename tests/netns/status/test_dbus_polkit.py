# SPDX-License-Identifier: GPL-2.0-or-later
"""Permission to change something: dbus-daemon and polkitd, both the real ones, with the files lvsd installs.

They run with a /etc/passwd, /etc/group and polkit folders of their own, by bind mounts in namespaces of their own:
`mona` is in the group lvsd, `ulf` is not.
"""

import os
import shutil
import signal
import subprocess
import time
from pathlib import Path

import pytest

from _bus import BASE, DEADLINE, NAME, ROOT, SERVER, Bus, Demo, directory  # noqa: F401
from labkit import topology
from labkit.waiting import wait_for

FIXTURES = [directory]

POLKITD = Path("/usr/lib/polkit-1/polkitd")
MONA, ULF, GROUP, NOBODY = 64_801, 64_802, 64_803, 65_534
THROUGH = "lvsd is starting"  # the demo's answer to a caller who may change something

# A machine's own word: members of the group may weigh, but not drain; and nobody moves routers.
STRICTER = """
polkit.addRule(function(action, subject) {
    if (action.lookup("verb") == "drain" && action.lookup("target") == "service-0/10.0.0.1:80") return polkit.Result.NO;
    if (action.id == "org.linuxvirtualserver.lvsd.override-router") return polkit.Result.AUTH_ADMIN;
});
"""


class Machine:
    """Files in place of the system's, for the processes started with `enter`."""

    def __init__(self, directory: Path):
        self.files = directory / "files"
        self.files.mkdir()
        self.mounts = []
        people = f"mona:x:{MONA}:{MONA}::/:/bin/sh\nulf:x:{ULF}:{ULF}::/:/bin/sh\n"
        groups = f"mona:x:{MONA}:\nulf:x:{ULF}:\nlvsd:x:{GROUP}:mona\n"
        self._replace("/etc/passwd", Path("/etc/passwd").read_text() + people)
        kept = [line for line in Path("/etc/group").read_text().splitlines() if not line.startswith("lvsd:")]
        self._replace("/etc/group", "\n".join(kept) + "\n" + groups)
        for target, content in {
            "/usr/share/polkit-1/actions": "org.linuxvirtualserver.lvsd.policy",
            "/usr/share/polkit-1/rules.d": "lvsd.rules",
            "/etc/polkit-1/rules.d": None,
        }.items():
            folder = self.files / target.replace("/", "_")
            folder.mkdir()
            if content:
                (folder / content).write_text((ROOT / "etc/polkit-1" / content).read_text())
            self.mounts.append((folder, target))
        self.local_rules = self.files / "_etc_polkit-1_rules.d"

    def _replace(self, target: str, text: str):
        file = self.files / target.replace("/", "_")
        file.write_text(text)
        self.mounts.append((file, target))

    def enter(self, *command: str) -> list:
        mounts = "".join(f"mount --bind {source} {target} && " for source, target in self.mounts)
        return ["unshare", "--mount", "sh", "-c", mounts + 'exec "$@"', "sh", *command]


@pytest.fixture
def machine(directory):
    return Machine(directory)


@pytest.fixture
def bus(directory, machine):
    bus = Bus(
        directory,
        extra="<include>/usr/share/dbus-1/system.d/org.freedesktop.PolicyKit1.conf</include>",
        prefix=machine.enter(),
    )
    bus.start()
    yield bus
    bus.stop()


@pytest.fixture
def demo(directory, machine, bus):
    demo = Demo(directory, bus, prefix=machine.enter())
    demo.expect("name yes")
    yield demo
    demo.stop()


@pytest.fixture
def polkit(machine, bus, demo):
    environment = dict(os.environ, DBUS_SYSTEM_BUS_ADDRESS=bus.address)
    daemon = subprocess.Popen(
        machine.enter(str(POLKITD), "--no-debug"), env=environment, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL
    )
    wait_for(lambda: owner_pid(demo) == daemon.pid, DEADLINE, "polkitd is on the bus")
    yield daemon
    daemon.kill()
    daemon.wait()


def call(demo, who: int, path: str, interface: str, method: str, *arguments: str) -> str:
    """The answer to the caller."""
    groups = [GROUP] if who == MONA else []
    done = demo.run(
        "busctl",
        "--system",
        "--allow-interactive-authorization=no",
        "call",
        NAME,
        path,
        f"{NAME}.{interface}",
        method,
        *arguments,
        user=who,
        group=who,
        extra_groups=groups,
    )
    return done.stdout + done.stderr


def owner_pid(demo, name="org.freedesktop.PolicyKit1") -> int:
    said = demo.busctl(
        "call", "org.freedesktop.DBus", "/", "org.freedesktop.DBus", "GetConnectionUnixProcessID", "s", name
    )
    return int(said.split()[1])


def test_without_polkit_the_policy_decides(demo):
    assert THROUGH in call(demo, 0, BASE, "Manager", "Reload")
    assert THROUGH in call(demo, MONA, BASE, "Manager", "Reload")
    assert "Access denied" in call(demo, ULF, BASE, "Manager", "Reload")
    assert THROUGH in call(demo, 0, BASE, "Manager", "ClusterInit", "s", "")
    assert "Access denied" in call(demo, MONA, BASE, "Manager", "ClusterInit", "s", "")
    assert '"services"' in call(demo, ULF, BASE, "Manager", "Describe").replace("\\", "")


def test_the_rule_that_comes_along_says_yes_to_the_group(demo, polkit):
    for who in (0, MONA):
        assert THROUGH in call(demo, who, BASE, "Manager", "Reload")
        assert THROUGH in call(demo, who, SERVER, "RealServer", "SetWeight", "ua{sv}", "3", "0")
        assert THROUGH in call(demo, who, f"{BASE}/router/web/ipv4", "VirtualRouter", "Failover")
    assert "Access denied" in call(demo, ULF, BASE, "Manager", "Reload")


def test_a_rule_of_the_machine_can_be_stricter(demo, machine, polkit):
    (machine.local_rules / "10-stricter.rules").write_text(STRICTER)
    drain = (SERVER, "RealServer", "Drain", "a{sv}", "0")
    wait_for(lambda: "polkit does not allow it" in call(demo, MONA, *drain), DEADLINE, "polkitd has read the rule")
    other = SERVER.replace("2e1_3a80", "2e2_3a80")
    assert THROUGH in call(demo, MONA, other, *drain[1:])
    assert THROUGH in call(demo, MONA, SERVER, "RealServer", "Enable", "a{sv}", "0")
    assert "requires authentication" in call(demo, MONA, f"{BASE}/router/web/ipv4", "VirtualRouter", "Hold")
    assert THROUGH in call(demo, 0, *drain), "root may do everything"


def test_a_polkit_that_hangs_holds_up_nobody_else(demo, polkit):
    assert THROUGH in call(demo, MONA, BASE, "Manager", "Reload")
    pid = owner_pid(demo)
    os.kill(pid, signal.SIGSTOP)
    try:
        waiting = subprocess.Popen(
            ["busctl", "--system", "call", NAME, BASE, f"{NAME}.Manager", "Reload"],
            env=demo.environment,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        )
        begin = time.monotonic()
        for _ in range(3):
            assert "daemon" in demo.busctl("call", NAME, BASE, f"{NAME}.Manager", "Describe")
            demo.tell("server 0 0 down")
        assert time.monotonic() - begin < DEADLINE and waiting.poll() is None
        assert THROUGH in demo.lvsctl("--socket", str(demo.socket), "apply").stderr, "root needs no polkit there"
    finally:
        os.kill(pid, signal.SIGCONT)
    assert THROUGH in waiting.communicate(timeout=DEADLINE)[1]


ONLY_DRAINS = """
polkit.addRule(function(action, subject) {
    if (action.id.indexOf("org.linuxvirtualserver.lvsd.") == 0 && subject.user == "mona") {
        var allowed = action.lookup("verb") == "drain" && action.lookup("target").indexOf("site/") == 0;
        return allowed ? polkit.Result.YES : polkit.Result.NO;
    }
});
"""
SITE = """[virtual_service.site]
address = "127.0.0.1:8080"
routes = [{ rewrite = "/sesame/", servers = ["127.0.0.1:8001", "127.0.0.1:8002"] }]
"""


def test_a_rule_holds_on_the_bus_and_on_the_socket(directory, make_cluster, machine, bus, demo, polkit):
    demo.process.kill()  # the real lvsd takes its place
    node = make_cluster(topology.dr(directors=1, servers=0, clients=1))["d1"]
    config, socket = directory / "lvsd.toml", directory / "real.sock"
    program = shutil.copy(shutil.which("lvsctl"), directory)
    config.write_text(SITE)
    start = machine.enter(
        "env",
        f"DBUS_SYSTEM_BUS_ADDRESS={bus.address}",
        "lvsd",
        "--config",
        config,
        "--socket",
        socket,
        "--state-dir",
        directory / "state",
    )
    daemon = node.start("lvsd", start)
    private, system = f"--socket {socket}", "--system"

    def lvsctl(way, words, who=MONA):
        return demo.run(
            program, *way.split(), *words.split(), user=who, group=who, extra_groups=[GROUP] if who == MONA else []
        )

    for way in (private, system):
        wait_for(lambda: lvsctl(way, "apply").returncode == 0, DEADLINE, "the group may apply")
    config.write_text(SITE.replace("sesame", "sesame2"))
    readers = ("plan", "trace http://example.org:8080/")
    assert all("sesame" in lvsctl(way, words).stdout for way in (private, system) for words in readers)

    (machine.local_rules / "10-drains.rules").write_text(ONLY_DRAINS)
    wait_for(lambda: "polkit does not" in lvsctl(system, "confirm").stderr, DEADLINE, "polkitd has read the rule")
    for way in (private, system):
        for words in (
            "apply",
            f"apply {config}",
            f"plan {config}",
            "reload",
            "rollback",
            "confirm",
            "leave",
            "hold web",
            "weight site/127.0.0.1:8001 0",
            "server add site/127.0.0.1:8003",
            "drain 127.0.0.1:8002",
            "takeover --force",
        ):
            assert "polkit does not allow it" in lvsctl(way, words).stderr, (way, words)
        plan, trace = (lvsctl(way, words) for words in readers)
        assert "site" in plan.stdout and "sesame" not in plan.stdout
        assert "polkit does not allow it" in trace.stderr and not trace.stdout
        assert lvsctl(way, "drain site/127.0.0.1:8001 --wait").returncode == 0
        assert "root" in lvsctl(way, "cluster init").stderr and "root" in lvsctl(way, "apply", ULF).stderr

    polkit.kill()
    polkit.wait()
    assert all("polkit does not answer" in lvsctl(way, "apply").stderr for way in (private, system))
    bus.stop()
    assert "polkit does not answer" in lvsctl(private, "apply").stderr
    daemon.stop()
    node.start("lvsd", start)
    wait_for(lambda: lvsctl(private, "apply", 0).returncode == 0, DEADLINE, "root needs no bus")
    assert "lvsd is not on the system bus" in lvsctl(private, "apply").stderr


@pytest.mark.parametrize("has_polkit", [True, False])
def test_may_drain_allows_the_drains_of_one_service_and_nothing_else(
    directory, make_cluster, machine, bus, demo, has_polkit, request
):
    if has_polkit:
        request.getfixturevalue("polkit")
    demo.process.kill()
    node = make_cluster(topology.dr(directors=1, servers=0, clients=1))["d1"]
    config, socket = directory / "lvsd.toml", directory / "real.sock"
    program = shutil.copy(shutil.which("lvsctl"), directory)
    other = SITE.replace("site", "other").replace("8080", "8081")
    config.write_text(other + SITE)
    node.start(
        "lvsd",
        machine.enter(
            "env",
            f"DBUS_SYSTEM_BUS_ADDRESS={bus.address}",
            "lvsd",
            "--config",
            config,
            "--socket",
            socket,
            "--state-dir",
            directory / "state",
        ),
    )
    one, two = "site/127.0.0.1:8001", "site/127.0.0.1:8002"

    def lvsctl(words, who=ULF):
        return demo.run(
            "env", "SUDO_USER=alice", program, *way.split(), *words.split(), user=who, group=who, extra_groups=[]
        )

    for way, name in ((f"--socket {socket}", "ulf"), ("--system", "@ulf")):
        config.write_text(other + SITE + 'may_drain = ["alice", "@lvsd"]')
        wait_for(lambda: lvsctl("apply", 0).returncode == 0, DEADLINE, "lvsd takes commands")
        assert "`may_drain` of the service site does not name ulf" in lvsctl(f"drain {one}").stderr
        config.write_text(other + SITE + f'may_drain = ["{name}"]')
        assert lvsctl("apply", 0).returncode == 0
        for words in (
            "drain other/127.0.0.1:8001",
            "drain 127.0.0.1:8001",
            f"drain {one} --force",
            f"drain {one} --local",
            f"drain --now {one}",
            f"weight {one} 0",
            f"enable --reinstate {one}",
            "server add site/127.0.0.1:8003",
            "apply",
            f"apply --dry-run {config}",
            "rollback",
            "history 1",
            "hold web",
        ):
            done = lvsctl(words)
            assert done.returncode == 1 and "root" in done.stderr, (way, words)
        assert lvsctl(f"drain {one} --wait --reason by-{name}").returncode == 0
        assert f"user=ulf (for alice) reason=by-{name}" in lvsctl("events --local --last 50").stdout
        assert "would have no server" in lvsctl(f"drain {two}").stderr
        assert lvsctl(f"undrain {one}").returncode == 0
        assert lvsctl(f"drain {one}", 0).returncode == 0
        assert all("an admin has drained" in lvsctl(f"{verb} {one}").stderr for verb in ("drain", "undrain"))
        assert lvsctl(f"enable {one}", 0).returncode == 0


# Each argument is USER:CALLS. All calls are in the queue of the bus when lvsd continues. Prints the answer to the last one.
CROWD = f"""
import dbus, dbus.lowlevel, os, signal, sys
pid, method, *crowd = sys.argv[1:]
signature, arguments = dict(Timeline=("tttu", (0, 0, 0, 1)), CountConnections=("sa{{sv}}", ("site/127.0.0.1:8001", {{}})))[method]
answers, connections = [], []
os.kill(int(pid), signal.SIGSTOP)
try:
    for user, calls in (map(int, each.split(":")) for each in crowd):
        os.seteuid(user)
        connections.append(bus := dbus.bus.BusConnection(os.environ["DBUS_SYSTEM_BUS_ADDRESS"]))
        os.seteuid(0)
        for _ in range(calls):
            message = dbus.lowlevel.MethodCallMessage("{NAME}", "{BASE}", "{NAME}.Manager", method)
            message.append(*arguments, signature=signature)
            last = bus.send_message_with_reply(message, answers.append, require_main_loop=False)
        bus.list_names()
finally:
    os.kill(int(pid), signal.SIGCONT)
last.block()
print(answers[-1].get_args_list()[0])
"""


@pytest.mark.parametrize("method, member", [("Timeline", '"events"'), ("CountConnections", '"connections"')])
def test_a_user_with_many_calls_locks_nobody_out(make_cluster, directory, machine, bus, demo, method, member):
    demo.process.kill()
    node = make_cluster(topology.dr(directors=1, servers=0, clients=1))["d1"]
    config = directory / "lvsd.toml"
    config.write_text(SITE + 'may_drain = ["nobody"]')
    node.start(
        "lvsd",
        machine.enter(
            "env",
            f"DBUS_SYSTEM_BUS_ADDRESS={bus.address}",
            "lvsd",
            "--config",
            config,
            "--socket",
            directory / "real.sock",
            "--state-dir",
            directory / "state",
        ),
    )
    wait_for(lambda: demo.lvsctl("--system", "apply").returncode == 0, DEADLINE, "lvsd takes commands")
    for other in (0, NOBODY):
        done = demo.run(
            "/usr/bin/python3", "-c", CROWD, str(owner_pid(demo, NAME)), method, f"{ULF}:30", f"{ULF}:30", f"{other}:1"
        )
        assert member in done.stdout, done.stdout + done.stderr
