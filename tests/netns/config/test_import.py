# SPDX-License-Identifier: GPL-2.0-or-later
"""Imported configurations beside Debian's keepalived: the same master, the same priorities, the same programs with the
same arguments; and the move of a pair as docs/from-keepalived.md and from-haproxy.md describe it."""

import os
import re
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime
from functools import partial
from itertools import groupby

import pytest

from labkit import topology
from labkit.director import Director
from labkit.guides.page import steps, text_of
from labkit.guides.reader import take
from labkit.health import assert_healthy
from labkit.keepalived import Keepalived
from labkit.waiting import wait_for

DIRECTORS = topology.dr(directors=2, servers=0, clients=1)
VIP = DIRECTORS.vip


def instance(priority, more=""):
    return f"""
vrrp_instance VI_1 {{
    interface eth0
    virtual_router_id 51
    priority {priority}
    authentication {{
        auth_type PASS
        auth_pass more-than-eight
    }}
    virtual_ipaddress {{
        {VIP}/24
    }}
    {more}
}}
"""


def imported(node, config):
    """The output of `lvsctl import`; exits with 0, so nothing is different."""
    source = node.directory / "imported.conf"
    source.write_text(config)
    text = node.run(["lvsctl", "import", source]).stdout
    checked = node.directory / "imported.toml"
    checked.write_text(text)
    node.run(["lvsd", "--check", "--strict", "--config", checked])
    return text


@pytest.fixture
def cluster(make_cluster):
    return make_cluster(DIRECTORS)


# ---- beside each other


def adverts(capture):
    """(sender, priority) as often as one of the two changed; a priority of 0 says that the sender stops."""
    out = []
    for sender, priority in re.findall(r"IP (\S+) > 224\.0\.0\.18: VRRPv2, .*? prio (\d+)", capture.output()):
        if not out or out[-1] != (sender, int(priority)):
            out.append((sender, int(priority)))
    return out


class Program:
    """A process that can be looked for by its name."""

    def __init__(self, directory, prefix):
        self.name = f"{prefix}{os.getpid()}"
        self.path = directory / self.name
        shutil.copy("/bin/sleep", self.path)
        self.popen = None

    def start(self):
        self.popen = subprocess.Popen([self.path, "600"])

    def kill(self):
        self.popen.kill()
        self.popen.wait()


def history_of(cluster, kind, program):
    """d1 as `kind` beside keepalived on d2, while the process that d1 tracks dies and comes back: what was on the wire,
    and how d1 called its notify programs."""
    d1, d2, c1 = cluster["d1"], cluster["d2"], cluster["c1"]
    called = d1.directory / "called"
    called.write_text("")
    script = d1.directory / "notify.sh"
    script.write_text(f'#!/bin/sh\necho "$*" >> {called}\n')
    script.chmod(0o755)
    program.start()
    capture = c1.start("adverts", ["tcpdump", "--immediate-mode", "-l", "-n", "-i", "eth0", "ip", "proto", "112"])
    config = f"""
vrrp_script alive {{
    script "killall -0 {program.name}"
    interval 1
    fall 2
    weight 20
}}
""" + instance(
        100,
        f"""track_script {{
        alive
    }}
    advert_int 2
    higher_prio_send_advert true  # lvsd always sends this last advert
    notify {script}
    notify_master "{script} 'master of' {VIP}"
    notify_stop "{script} bye" """,
    )
    other = Keepalived(d2, instance(110, "advert_int 2")).start()
    wait_for(lambda: VIP in d2.addresses(), 20, "d2 is master")
    ours = Keepalived(d1, config).start() if kind == "keepalived" else Director(d1, imported(d1, config)).start()
    try:
        wait_for(lambda: VIP in d1.addresses() and VIP not in d2.addresses(), 40, "d1 took over: its process runs")
        program.kill()
        wait_for(lambda: VIP in d2.addresses() and VIP not in d1.addresses(), 40, "d2 took over: the process died")
        program.start()
        wait_for(lambda: VIP in d1.addresses() and VIP not in d2.addresses(), 40, "d1 took over: the process is back")
        wait_for(lambda: called.read_text().count("MASTER") == 2, 30, "the programs were called")
        ours.stop()
        wait_for(lambda: VIP in d2.addresses(), 40, "d2 took over: d1 stopped")
        wait_for(lambda: all(word in called.read_text() for word in ("STOP", "bye")), 30, "the programs were called")
    finally:
        program.kill()
    other.stop()
    wait_for(lambda: adverts(capture)[-1] == (d2.address(), 0), 30, "tcpdump has shown the last advert")
    capture.stop()
    return adverts(capture), called.read_text().splitlines()


def test_it_behaves_as_the_original_did(make_cluster):
    """With adverts every 2 s, a pause of the machine changes no role."""
    clusters = [make_cluster(DIRECTORS) for _ in range(2)]
    programs = [Program(cluster.directory, f"prx{number}-") for number, cluster in enumerate(clusters)]
    with ThreadPoolExecutor() as pool:
        theirs, ours = pool.map(history_of, clusters, ("keepalived", "lvsd"), programs)
    print(*theirs, sep="\n")
    d1, d2 = DIRECTORS.named("d1").address(), DIRECTORS.named("d2").address()
    assert {(d1, 120), (d1, 0), (d2, 110)} <= set(theirs[0]) and len(theirs[1]) > 5
    assert ours[0] == theirs[0]
    assert sorted(ours[1]) == sorted(theirs[1])  # keepalived starts the programs for one state together


def test_a_router_without_addresses_calls_its_program(cluster):
    """As in a cloud, whose address the program moves: lvsd understands keepalived's adverts without an address."""
    d1, d2 = cluster["d1"], cluster["d2"]
    own, peer = d1.address(), d2.address()
    state = d1.directory / "state-of-address"

    def config(priority, source, other, programs=""):
        return f"""
vrrp_instance cloud {{
    interface eth0
    virtual_router_id 53
    priority {priority}
    unicast_src_ip {source}
    unicast_peer {{
        {other}
    }}
    {programs}
}}
"""

    script = d1.directory / "move.sh"
    script.write_text(f"#!/bin/sh\necho $1 > {state}\n")
    script.chmod(0o755)
    keepalived = Keepalived(d2, config(150, peer, own)).start()
    wait_for(lambda: "Entering MASTER STATE" in keepalived.process.output(), 20, "keepalived is master")
    ours = Director(
        d1, imported(d1, config(100, own, peer, f'notify_master "{script} here"\nnotify_backup "{script} there"'))
    )
    ours.start()
    wait_for(lambda: state.exists() and state.read_text() == "there\n", 20, "lvsd is backup")
    keepalived.stop()
    wait_for(lambda: state.read_text() == "here\n", 20, "lvsd is master")
    keepalived.start()
    wait_for(lambda: state.read_text() == "there\n", 20, "lvsd is backup again")


def test_a_server_with_a_host_name(cluster):
    """It is looked up in another process, and the checks ask the address."""
    d1 = cluster["d1"]
    router = f'[virtual_router.r]\ninterface = "eth0"\nvrid = 7\nadvert_interval = "250ms"\naddresses = ["{VIP}/24"]\n'
    director = Director(
        d1,
        router + f'[virtual_service.s]\naddress = "{VIP}:80"\nforward = "nat"\nresolve = "follow"\n'
        'servers = ["localhost:9", "no-such-name.invalid:9"]\ncheck = "tcp"\n',
    ).start()
    director.wait_routers("master")
    wait_for(lambda: director.servers("s") == {"127.0.0.1:9": "down"}, 20, "the name has its address")
    wait_for(lambda: "no-such-name.invalid cannot be looked up" in director.log(), 20, "the other name is reported")


def test_a_host_name_keeps_its_last_good_answer(cluster):
    """lvsd gets a file of hosts of its own. A reload asks at once; otherwise lvsd asks every 30 s."""
    d1 = cluster["d1"]
    text = f'[virtual_service.s]\naddress = "{VIP}:80"\nforward = "nat"\nresolve = "follow"\nservers = ["web.invalid:9"]\ncheck = "tcp"\n'
    director = Director(d1, text).start(hosts="127.0.0.2 web.invalid\n")
    director.wait_servers("s", {"127.0.0.2:9": "down"})
    director.hosts.write_text("127.0.0.3 web.invalid\n")
    director.accept(text)
    director.wait_servers("s", {"127.0.0.3:9": "down"})
    director.hosts.write_text("")
    director.accept(text)
    wait_for(
        lambda: "web.invalid cannot be looked up, keeping 127.0.0.3" in director.log(), 30, "the failure is reported"
    )
    assert director.servers("s") == {"127.0.0.3:9": "down"}


# ---- the guide

SYSTEMCTL = """#!/bin/bash
set -e
here={directory}
ended() {{ while readlink /proc/$1/exe >/dev/null; do read -rt 0.02 <> <(:) || :; done; }}  # also as a zombie
case "$*" in
"disable --now keepalived") pid=$(cat $here/k.pid); kill $pid; ended $pid ;;
"disable --now haproxy") pid=$(cat $here/haproxy.pid); kill $pid; ended $pid ;;
"enable --now lvsd")
    setsid lvsd --config $here/lvsd.toml --socket $here/lvsd.sock --state-dir $here/state >> $here/lvsd.log 2>&1 & ;;
*) echo "this stand-in does not know: systemctl $*" >&2; exit 1 ;;
esac
"""


class Holder:
    """Notes when a node gets and loses the address, as the kernel tells it."""

    def __init__(self, node):
        self.log = node.start("addresses", ["stdbuf", "-oL", "ip", "-ts", "monitor", "address"])

    def times(self):
        """[(from, to)], the last one perhaps without end."""
        spans = []
        for when, text in re.findall(r"^\[([^]]+)\] ?(.*)$", self.log.output(), re.MULTILINE):
            if f" {VIP}/" not in text:
                continue
            time = datetime.fromisoformat(when).timestamp()
            if text.startswith("Deleted"):
                spans[-1] = (spans[-1][0], time)
            elif not spans or spans[-1][1] is not None:
                spans.append((time, None))
        return spans


def follow_the_guide(cluster, guide):
    for name in ("d1", "d2"):
        node = cluster[name]
        tools = node.directory / "bin"
        tools.mkdir()
        for tool, text in (
            ("systemctl", SYSTEMCTL.format(directory=node.directory)),
            (
                "lvsctl",
                f'#!/bin/sh\nPATH={os.environ["PATH"]}\nif [ "$1" = import ]; then exec lvsctl "$@"; fi\n'
                f'exec lvsctl --socket {node.directory}/lvsd.sock "$@"\n',
            ),
        ):
            (tools / tool).write_text(text)
            (tools / tool).chmod(0o755)
    moves = steps(text_of(guide))
    assert [node for node, _ in groupby(step.node for step in moves)] == ["d2", "d1"]
    for step in moves:
        node = cluster[step.node]
        text = re.sub("/etc/(keepalived|haproxy|lvsd)/", f"{node.directory}/", step.text)
        text = text.replace("lvsd --check", f"lvsd --check --config {node.directory}/lvsd.toml")
        take(
            step, partial(node.run, ["bash", "-ec", f"exec 2>&1; PATH={node.directory}/bin:$PATH\n{text}"], check=False)
        )


def lvsctl(node, *words):
    return node.run([node.directory / "bin/lvsctl", *words], check=False)


@pytest.mark.full
def test_a_pair_moves_without_losing_the_address(cluster):
    d1, d2, c1 = cluster["d1"], cluster["d2"], cluster["c1"]
    holders = [Holder(d1), Holder(d2)]
    Keepalived(d1, instance(150)).start()
    wait_for(lambda: VIP in d1.addresses(), 20, "d1 is master")
    Keepalived(d2, instance(100)).start()
    wait_for(lambda: "Entering BACKUP STATE" in (d2.directory / "keepalived.log").read_text(), 20, "d2 is backup")
    wait_for(
        lambda: c1.run(["ping", "-c1", "-W1", VIP], check=False).returncode == 0, 20, "the client reaches the address"
    )
    pings = c1.start("ping", ["ping", "-D", "-n", "-i", "0.02", VIP])
    follow_the_guide(cluster, "from-keepalived")
    replies = [float(time) for time in re.findall(r"^\[([\d.]+)\] 64 bytes", pings.output(), re.MULTILINE)]
    longest = max(later - earlier for earlier, later in zip(replies, replies[1:]))
    spans = sorted(span for holder in holders for span in holder.times())
    print(f"longest gap {longest:.3f} s; master from and to: {spans}")
    assert longest <= 1
    assert len(spans) == 3, "d1 with keepalived, d2, d1 with lvsd"
    # A new master sends its advert before it takes the address, and the old one lets go when it hears that.
    assert all(before[1] - after[0] < 0.1 for before, after in zip(spans, spans[1:]))
    assert_healthy({node: (node.directory / "lvsd.toml", partial(lvsctl, node)) for node in (d1, d2)})


@pytest.mark.full
def test_a_pair_with_haproxy_moves_under_traffic(make_cluster):
    cluster = make_cluster(topology.dr(directors=2, servers=1, clients=1))
    directors, server = (cluster["d1"], cluster["d2"]), cluster["s1"]
    server.run(["ip", "address", "flush", "dev", "lo", "scope", "global"])
    server.serve("web", "0.0.0.0:80")
    for node, priority in zip(directors, (110, 100)):  # in the lab, keepalived does not add its tracker's weight
        (node.directory / "haproxy.cfg").write_text(
            "defaults\n mode http\n timeout connect 5s\n timeout client 30s\n timeout server 30s\n"
            f"listen web\n bind :80\n option httpchk GET /healthz\n server one {server.address()}:80 check\n"
        )
        node.run(["haproxy", "-D", "-p", node.directory / "haproxy.pid", "-f", node.directory / "haproxy.cfg"])
        Keepalived(
            node,
            "vrrp_track_process proxy {\n process haproxy\n weight 2\n}\n"
            + instance(priority, "track_process {\n proxy\n }"),
        ).start()
    wait_for(lambda: [VIP in node.addresses() for node in directors] == [True, False], 20, "d1 is master")
    requests = cluster["c1"].start(
        "requests",
        [
            "bash",
            "-c",
            f"while :; do curl -sf -o /dev/null -m 0.2 http://{VIP}/ && echo $EPOCHREALTIME; sleep 0.02; done",
        ],
    )
    wait_for(requests.output, 20, "HAProxy serves the client")
    follow_the_guide(cluster, "from-haproxy")
    served = len(requests.output().split())
    wait_for(lambda: len(requests.output().split()) > served + 10, 20, "lvsd serves the client")
    times = [float(each) for each in requests.output().split()]
    assert max(later - earlier for earlier, later in zip(times, times[1:])) <= 1
    assert_healthy({node: (node.directory / "lvsd.toml", partial(lvsctl, node)) for node in directors})
