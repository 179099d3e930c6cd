# SPDX-License-Identifier: GPL-2.0-or-later
"""`lvsd run`, and lvsd for a normal user. No test passes a socket or a folder, because the defaults are their subject."""

import itertools
import json
import os
import pty
import re
import select
import shutil
import signal
import socket
import subprocess
from contextlib import suppress
from pathlib import Path

import pytest

from labkit import routers, topology
from labkit.director import Director
from labkit.guides.page import steps, text_of
from labkit.paths import ROOT
from labkit.waiting import wait_for

README = (ROOT / "README.md").read_text()
LOCAL_LINE = re.search(r"(?m)^lvsd run :.*", README)[0].split()
NOBODY = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"]
SITE = topology.dr(directors=2, servers=1, clients=1)
UNUSABLE_PORTS = [
    (":8001", "another program listens"),
    ("127.0.0.1:8001", "another program listens"),
    (":80", "only root may listen"),
]


class Machine:
    """A node with a /run and a /tmp of its own. Every user finds the programs in /mnt."""

    def __init__(self, node, user=()):
        programs = Path(shutil.which("lvsd")).parent
        mounts = f"mount --bind {programs} /mnt; mount -t tmpfs -o mode=755 run /run; mount -t tmpfs tmp /tmp"
        holder = node.start("mounts", ["unshare", "--mount", "sh", "-ec", f"{mounts}; echo ready; exec sleep infinity"])
        wait_for(lambda: "ready" in holder.output(), 20, "the folders are mounted")

        self.node = node
        self.root = Path(f"/proc/{holder.pid}/root")
        self.login = ["nsenter", "--mount", "--target", str(holder.pid), *user, "env", "PATH=/mnt:/usr/sbin:/usr/bin"]

    def start(self, *words, name="lvsd"):
        return self.node.start(name, [*self.login, *words])

    def run(self, *words):
        return self.node.run([*self.login, *words], check=False)

    def status(self) -> dict:
        return json.loads(self.run("lvsctl", "status", "--json").stdout)

    def belongings(self) -> set:
        """The files, processes and addresses that a run could leave behind."""
        return {*self.root.glob("run/*"), *self.root.glob("tmp/*"), *self.node.pids(), *self.node.addresses()}


def is_served(client, address="localhost:8080") -> bool:
    return client.run(["curl", "--fail", "--max-time", "2", f"http://{address}/"], check=False).returncode == 0


def press_ctrl_c(process) -> int:
    os.killpg(process.pid, signal.SIGINT)
    wait_for(lambda: not process.alive(), 30, "lvsd ends")
    return process.stop()


def processes_of(run, names: str) -> list[int]:
    return [int(pid) for pid in subprocess.check_output(["pgrep", "--session", str(run.pid), "--exact", names]).split()]


def kill_together(pids: list[int]) -> None:
    """None of the processes sees another one die. Returns when all have ended."""
    processes = [os.pidfd_open(pid) for pid in pids]
    for process in processes:
        signal.pidfd_send_signal(process, signal.SIGSTOP)
    for process in processes:
        with suppress(ProcessLookupError):  # a worker dies with its parent
            signal.pidfd_send_signal(process, signal.SIGKILL)
    for process in processes:
        select.select([process], [], [])
        os.close(process)


@pytest.fixture
def laptop(make_cluster):
    node = make_cluster(SITE)["c1"]
    node.serve("first", "127.0.0.1:8001")
    return Machine(node, NOBODY)


def test_the_line_of_the_readme_serves_for_a_normal_user_and_leaves_nothing(laptop):
    before = laptop.belongings()
    second = laptop.node.serve("second", "127.0.0.1:8002")
    lvsd = laptop.start(*LOCAL_LINE)
    wait_for(lambda: "service web is up" in lvsd.output() and is_served(laptop.node), 30, "it serves")
    assert "warning" not in lvsd.output()
    assert laptop.status()["daemon"]["alerts"] == []

    second.stop()
    wait_for(
        lambda: re.search(r"(?m)^\d\d:\d\d:\d\d .*:8002 is down.*refused", lvsd.output()),
        30,
        "a line names the failed server",
    )
    assert all(is_served(laptop.node) for _ in range(4))
    for command in ("status", "drain"):
        assert laptop.run("lvsctl", command, "localhost:8002").returncode == 0

    assert press_ctrl_c(lvsd) == 0
    assert "error" not in lvsd.output()
    wait_for(lambda: laptop.belongings() == before, 10, "nothing is left")


def test_the_page_needs_its_port(laptop):
    laptop.node.serve("other", "127.0.0.1:9107")
    done = laptop.run("timeout", "20", *LOCAL_LINE, "--page")
    assert done.returncode == 1 and "leave out --page" in done.stderr


def test_a_closed_terminal_stops_it(laptop):
    before = laptop.belongings()
    window, terminal = pty.openpty()
    laptop.node.start("lvsd", ["sh", "-c", f'exec "$@" 2<>{os.ttyname(terminal)}', "sh", *laptop.login, *LOCAL_LINE])
    wait_for(lambda: is_served(laptop.node), 30, "it serves")

    os.close(terminal)
    os.close(window)
    wait_for(lambda: laptop.belongings() == before, 30, "nothing is left")


def test_a_second_run_leaves_the_socket_to_the_first(laptop):
    laptop.start(*LOCAL_LINE)
    wait_for(lambda: is_served(laptop.node), 30, "the first serves")
    first_pid = laptop.status()["daemon"]["pid"]

    second = laptop.start("lvsd", "run", ":8081", "localhost:8001", name="second")
    wait_for(lambda: is_served(laptop.node, "localhost:8081"), 30, "the second serves")
    advice = re.search(r"`(lvsctl .*)`", second.output())[1]
    assert ":8081" in laptop.run(*advice.split()).stdout

    assert press_ctrl_c(second) == 0
    assert laptop.status()["daemon"]["pid"] == first_pid


def test_a_normal_user_runs_the_printed_file(laptop):
    *lines, printing = steps(text_of("try"))
    assert all(line.text in README for line in lines)
    printed = laptop.run(*printing.text.split()).stdout
    assert printing.shows(printed)
    (laptop.root / "tmp/lvsd.toml").write_text(printed)

    lvsd = laptop.start("lvsd", "-c", "/tmp/lvsd.toml")
    wait_for(lambda: is_served(laptop.node), 30, "it serves")
    assert laptop.run("lvsctl", "reload").returncode == 0
    assert "CAP_" not in lvsd.output()
    assert (laptop.root / "tmp/lvsd-65534").stat().st_mode & 0o077 == 0


@pytest.mark.parametrize("port, advice", [*UNUSABLE_PORTS, ("203.0.113.77:8080", "neither an address of this machine")])
def test_a_port_that_it_cannot_have_ends_the_run(laptop, port, advice):
    done = laptop.run("timeout", "20", "lvsd", "run", port, "localhost:8002")
    assert done.returncode == 1 and advice in done.stderr


def test_a_busy_port_of_the_vip_ends_the_run(make_cluster):
    cluster = make_cluster(SITE)
    cluster["d1"].serve("other", "0.0.0.0:80")
    line = ["lvsd", "run", "--vip", f"{SITE.vip}/24", ":80", cluster["s1"].address()]

    # Only lvsd-proxy needs the port, and only it can reach a server of the other IP version.
    done = Machine(cluster["d1"]).run("timeout", "20", *line, f"[{cluster['s1'].address(6)}]:80")
    assert done.returncode == 1 and "another program listens" in done.stderr


def service_text(address, plane="", name="web") -> str:
    return f'[virtual_service.{name}]\naddress = "{address}"\nservers = ["127.0.0.1:8002"]\n{plane}\n'


def test_no_change_moves_a_service_to_an_address_that_it_cannot_have(laptop):
    file = laptop.root / "tmp/lvsd.toml"
    laptop.node.serve("second", "127.0.0.1:8002")
    neighbor = laptop.node.serve("neighbor", "127.0.0.2:8080")
    file.write_text(service_text("127.0.0.1:8080"))
    laptop.start("lvsd", "-c", "/tmp/lvsd.toml")
    wait_for(lambda: is_served(laptop.node), 30, "it serves")

    mistakes = [
        *UNUSABLE_PORTS,
        (":8080", "another program listens"),
        ("203.0.113.77:8080", "no client would reach web"),
    ]
    planes = ["", 'routes = [{ host = "example.org", respond = 404 }]']
    for (address, advice), plane, command in itertools.product(mistakes, planes, ["apply", "reload"]):
        file.write_text(service_text(address, plane))
        done = laptop.run("lvsctl", command)
        assert done.returncode != 0 and advice in done.stderr, (address, plane, command)
        assert is_served(laptop.node)

    neighbor.stop()
    file.write_text(service_text(":8080"))
    assert laptop.run("lvsctl", "apply").returncode == 0, "its own socket is not in the way"
    wait_for(lambda: is_served(laptop.node, "127.0.0.2:8080"), 30, "it serves all addresses")


def test_the_port_of_a_removed_service_can_belong_to_another_program(laptop):
    file = laptop.root / "tmp/lvsd.toml"
    laptop.node.serve("second", "127.0.0.1:8002")
    file.write_text(service_text(":8080") + service_text("127.0.0.1:8085", name="old"))
    laptop.start("lvsd", "-c", "/tmp/lvsd.toml")
    wait_for(lambda: is_served(laptop.node) and is_served(laptop.node, "127.0.0.1:8085"), 30, "both serve")

    # The open connection keeps the removed service in lvsd-proxy.
    with laptop.node.in_namespace(lambda: socket.create_connection(("127.0.0.1", 8085))):
        file.write_text(service_text(":8080"))
        assert laptop.run("lvsctl", "apply").returncode == 0
        wait_for(lambda: ":8085" not in laptop.run("ss", "-ltn").stdout, 30, "the port is free")
        laptop.node.serve("other", "127.0.0.1:8085")

        file.write_text(service_text("127.0.0.1:8085"))
        assert "another program listens" in laptop.run("lvsctl", "apply").stderr


def test_the_drain_of_a_killed_run_does_not_reach_the_next(laptop):
    first = laptop.start(*LOCAL_LINE)
    wait_for(lambda: is_served(laptop.node), 30, "it serves")
    assert laptop.run("lvsctl", "drain", "--force", "localhost:8001").returncode == 0

    kill_together(processes_of(first, "lvsd.*"))
    laptop.start("lvsd", "run", ":8081", "localhost:8001", name="second")
    wait_for(lambda: is_served(laptop.node, "localhost:8081"), 30, "the next run serves")


def test_its_checks_do_not_reset_their_connections(laptop):
    """Development servers print a traceback for each reset."""
    with laptop.node.in_namespace(lambda: socket.create_server(("127.0.0.1", 8002))) as listener:
        listener.settimeout(30)
        laptop.start(*LOCAL_LINE)
        check, _ = listener.accept()
        with check:
            check.settimeout(30)
            assert check.recv(1) == b""


def test_the_address_of_another_host_is_no_vip(make_cluster):
    cluster = make_cluster(SITE)
    done = Machine(cluster["d1"]).run("lvsd", "run", "--vip", cluster["d2"].address(), ":80", cluster["s1"].address())
    assert done.returncode == 1 and "belongs to the host" in done.stderr


@pytest.mark.full
@pytest.mark.parametrize("address, version", [("10.77.0.77", 3), (SITE.vip, 2)], ids=["other_address", "other_version"])
def test_the_vrid_of_another_virtual_router_is_refused(make_cluster, address, version):
    cluster = make_cluster(SITE)
    vrid = SITE.vip.rpartition(".")[2]
    Director(
        cluster["d2"], routers.router("other", vrid, [address], interval="1s", extra=f"version = {version}")
    ).start()
    wait_for(lambda: address in cluster["d2"].addresses(), 30, "the other router has a master")

    done = Machine(cluster["d1"]).run("timeout", "15", "lvsd", "run", "--vip", SITE.vip, ":80", cluster["s1"].address())
    assert done.returncode == 1 and "--vrid" in done.stderr


@pytest.mark.parametrize("victims", ["lvsd(-init)?", "lvsd.*"], ids=["daemon", "warden_too"])
def test_the_same_line_serves_again_after_a_kill(make_cluster, victims):
    cluster = make_cluster(SITE)
    server = f"{cluster['s1'].address()}:8000"
    cluster["s1"].serve("web", server)
    machine = Machine(cluster["d1"])
    line = ["lvsd", "run", "--vip", f"{SITE.vip}/24", ":80", server]
    first = machine.start(*line)
    wait_for(lambda: is_served(cluster["c1"], SITE.vip), 30, "it serves")

    kill_together(processes_of(first, victims))
    second = machine.start(*line, name="second")
    wait_for(lambda: "started" in second.output() and is_served(cluster["c1"], SITE.vip), 30, "it serves again")

    assert press_ctrl_c(second) == 0
    assert list(machine.root.glob("run/*/*")) == []


@pytest.mark.parametrize(
    "first_words", [["-c", "/tmp/lvsd.toml", "--state-dir", "/tmp/state"], None], ids=["service", "other_line"]
)
def test_a_run_leaves_the_warden_of_another_lvsd_alone(make_cluster, first_words):
    cluster = make_cluster(SITE)
    server = f"{cluster['s1'].address()}:8000"
    cluster["s1"].serve("web", server)
    machine = Machine(cluster["d1"])
    line = ["run", "--vip", f"{SITE.vip}/24", ":80", server]
    (machine.root / "tmp/lvsd.toml").write_text(machine.run("lvsd", *line, "--print").stdout)
    first = machine.start("lvsd", *(first_words or line))
    wait_for(lambda: is_served(cluster["c1"], SITE.vip), 30, "it serves")

    kill_together(processes_of(first, "lvsd(-init)?"))
    other = machine.start("lvsd", "run", ":8080", server, name="other")
    wait_for(lambda: is_served(machine.node), 30, "the other run serves")
    assert "lvsctl --socket" in other.output(), "the default socket and its warden belong to the first"


def test_a_label_is_no_interface_and_lo_reaches_no_client(make_cluster):
    node = make_cluster(SITE)["d1"]
    node.run(
        ["ip", "-batch", "-"],
        input="address add 198.51.100.2/24 dev eth0 label eth0:1\naddress add 198.51.100.10/32 dev lo label lo:0\n",
    )
    assert (
        'interface = "eth0"'
        in node.run(["lvsd", "run", "--vip", "198.51.100.10/24", ":80", "10.0.0.11:80", "--print"]).stdout
    )


def test_the_user_of_an_lvsd_with_capabilities_does_not_get_them(make_cluster):
    machine = Machine(make_cluster(SITE)["c1"])
    machine.start(*NOBODY, "--inh-caps=+net_admin", "--ambient-caps=+net_admin", *LOCAL_LINE)
    wait_for(lambda: machine.run(*NOBODY, "lvsctl", "status", "web").returncode == 0, 30, "it runs")
    assert "Only root" in machine.run(*NOBODY, "lvsctl", "reload").stderr


def test_the_folder_of_another_user_is_refused(laptop):
    (laptop.root / "tmp/lvsd-65534").mkdir()
    done = laptop.run(*LOCAL_LINE)
    assert done.returncode == 1 and "belongs to another user" in done.stderr


@pytest.mark.parametrize(
    "version, vip, host", [(4, f"{SITE.vip}/24", "{}"), (6, f"{SITE.vip6}/64", "[{}]")], ids=["ipv4", "ipv6"]
)
def test_the_same_line_on_two_machines_makes_a_pair(make_cluster, version, vip, host):
    cluster = make_cluster(SITE)
    server = host.format(cluster["s1"].address(version)) + ":8000"
    cluster["s1"].serve("web", server)
    address = vip.partition("/")[0]
    first, second = Machine(cluster["d1"]), Machine(cluster["d2"])
    before = first.belongings()

    master = first.start("lvsd", "run", "--name", "d1", "--vip", vip, ":80", server)
    wait_for(lambda: is_served(cluster["c1"], host.format(address)), 30, "d1 serves")
    second.start("lvsd", "run", "--name", "d2", "--vip", vip, ":80", server)
    wait_for(lambda: "backup, ready" in first.run("lvsctl", "status").stdout, 30, "they are a pair")

    assert press_ctrl_c(master) == 0
    wait_for(
        lambda: address in cluster["d2"].addresses() and is_served(cluster["c1"], host.format(address)), 30, "d2 serves"
    )
    wait_for(lambda: first.belongings() == before, 10, "nothing is left")


@pytest.mark.parametrize(
    "words, advice",
    [
        (":8080", "SERVER is required"),
        ("--htp-check / :8080 localhost:8001", "--http-check"),
        (":8080 localhost", "is this service itself"),
        (":80800 localhost:8001", "80800"),
        ("--vip 192.0.2.300/24 :80 10.0.0.11:80", "expected an address such as"),
        ("--vip 203.0.113.77/24 :80 10.0.0.11:80", "--interface NAME"),
        ("-c lvsd.toml :8080 localhost:8001", "excludes --config"),
    ],
)
def test_a_wrong_line_says_what_to_write(words, advice):
    done = subprocess.run(["lvsd", "run", "--print", *words.split()], capture_output=True, text=True)
    assert (done.returncode, done.stdout) == (2, "")
    assert advice in done.stderr
