# SPDX-License-Identifier: GPL-2.0-or-later
"""The fast path of our module: who takes it, what rules see, and what ends it. That it sends the same bytes as the whole
stack is compared by the cases `random_steady_*` of tests/kmod/vm."""

import json
import re
import socket
import struct
import subprocess
import time
from collections.abc import Callable
from contextlib import closing, suppress
from pathlib import Path

import pytest

from kmod.vm import nl, stage, wire
from kmod.vm.case import VIP, VIP6
from labkit import topology
from labkit.director import Director
from labkit.waiting import wait_for

LAB = {"ipvs": "bundled", "memory": 2048}
GET_FAST, MODE, PACKETS, BLOCKER = 8, 26, 27, 28
UNSEEN = 1.0  # seconds at most, for which a flow skips a firewall
OPTION = {"nat": "-m", "dr": "-g", "tun": "-i"}


class Flow:
    """Datagrams of one client port to one service, and the answers of its server."""

    def __init__(self, director, six: bool = False, method: str = "nat"):
        self.director = director
        self.vip = VIP6 if six else VIP
        self.client = (stage.CLIENTS6 if six else stage.CLIENTS)[0]
        self.server = (stage.SERVERS6 if six else stage.SERVERS)[0]
        bracketed = (f"[{self.vip}]", f"[{self.server}]") if six else (self.vip, self.server)
        self.run(
            f"ipvsadm -A -u {bracketed[0]}:80 -s rr",
            f"ipvsadm -a -u {bracketed[0]}:80 -r {bracketed[1]}:80 {OPTION[method]}",
        )
        with director.inside():
            self.family = nl.Generic("LVSD_IPVS")

    def run(self, *commands: str) -> None:
        with self.director.inside():
            for command in commands:
                subprocess.run(command, shell=True, check=True, stdout=subprocess.DEVNULL)

    def requests(self, count: int = 1) -> int:
        """How many the servers' links have got."""
        for number in range(count):
            self.director.inject("cl", wire.ip(self.client, self.vip, wire.udp(4000, 80, struct.pack("!I", number))))
        return sum(link != "cl" for link, _ in self.director.harvest())

    def answers(self, count: int = 1) -> int:
        for number in range(count):
            self.director.inject("sa", wire.ip(self.server, self.client, wire.udp(80, 4000, struct.pack("!I", number))))
        return sum(link == "cl" for link, _ in self.director.harvest())

    def report(self) -> dict[int, bytes]:
        """Its service is the oldest."""
        code, replies = self.family.ask(GET_FAST, flags=nl.DUMP)
        assert code == 0
        return dict(nl.parse(replies[0][1][4:]))

    def fast(self) -> int:
        """Packets that took the fast path so far."""
        return int(struct.unpack("=I", self.report()[PACKETS])[0])

    def blocker(self) -> str:
        return self.report().get(BLOCKER, b"").rstrip(b"\0").decode()

    def is_fast(self) -> bool:
        before = self.fast()
        assert self.requests(5) == 5
        return self.fast() > before

    def until_fast(self) -> None:
        wait_for(self.is_fast, 10, "the flow takes the fast path", interval=0.02)


def for_a_second(send: Callable[[], int]) -> None:
    second_ends = time.monotonic() + UNSEEN
    while time.monotonic() < second_ends:
        send()


@pytest.fixture
def director():
    one = stage.Director(stage.World())
    yield one
    one.close()


@pytest.mark.parametrize("six", [False, True], ids=["ipv4", "ipv6"])
@pytest.mark.parametrize("method", OPTION)
@pytest.mark.short
def test_a_flow_takes_it_after_a_few_packets(director, six, method):
    flow = Flow(director, six, method)
    flow.until_fast()
    before = flow.fast()
    assert flow.requests(50) == 50
    assert flow.fast() - before >= 50 - len(stage.LINKS)  # the late notification about each link may end a way
    if method == "nat":
        before = flow.fast()
        wait_for(lambda: flow.answers(10) == 10 and flow.fast() > before, 10, "the answers take it, too")


@pytest.mark.short
def test_every_packet_is_counted(director):
    flow = Flow(director)
    flow.until_fast()
    flow.run("ipvsadm -Z")
    assert flow.requests(40) == 40
    assert flow.answers(30) == 30
    with director.inside():
        listed = subprocess.run(
            ["ipvsadm", "-Ln", "--stats", "--exact"], check=True, text=True, stdout=subprocess.PIPE
        ).stdout
    totals = next(line for line in listed.splitlines() if line.startswith("UDP")).split()
    assert totals[3:5] == ["40", "30"]


HOOKS = {
    "prerouting": "requests",
    "input": "requests",
    "forward": "answers",
    "output": "requests",
    "postrouting": "requests",
}


def counted(flow: Flow, hook: str) -> int:
    with flow.director.inside():
        listed = subprocess.run(
            ["nft", "list", "table", "inet", "t"], check=True, text=True, stdout=subprocess.PIPE
        ).stdout
    return int(listed.split("packets ")[1].split()[0])


@pytest.mark.parametrize("hook", HOOKS)
@pytest.mark.short(only=["forward"])
def test_a_rule_sees_every_packet(director, hook):
    """Set while the flow is on the fast path: no packet after it may be missed."""
    flow = Flow(director)
    flow.until_fast()
    send = getattr(flow, HOOKS[hook])
    assert send(20) == 20
    flow.run(f"nft 'table inet t {{ chain c {{ type filter hook {hook} priority 0; udp length > 0 counter; }}; }}'")
    assert send(30) == 30
    assert counted(flow, hook) == 30
    wait_for(lambda: flow.blocker().startswith("nft_do_chain"), 10, "the module says what is in the way")
    assert flow.blocker().endswith(
        {
            "prerouting": "PRE_ROUTING",
            "input": "LOCAL_IN",
            "forward": "FORWARD",
            "output": "LOCAL_OUT",
            "postrouting": "POST_ROUTING",
        }[hook]
        + ": c"
    )
    flow.run("nft delete table inet t")
    flow.until_fast()
    assert flow.blocker() == ""


def test_a_rule_stops_the_fast_path_of_its_own_family(director):
    flow = Flow(director, six=True)
    flow.run("nft 'table ip t { chain c { type filter hook input priority 0; }; }'")
    flow.until_fast()
    flow.run("nft 'table ip6 t { chain c { type filter hook input priority 0; udp length > 0 counter; }; }'")
    assert flow.requests(30) == 30
    with director.inside():
        assert "packets 30 " in output("nft", "list", "table", "ip6", "t")


REQUESTS, ANSWERS = 40, 30
# The packets that each hook sees. IPVS takes the requests out of INPUT at priority 98: before the table "security" of iptables-nft,
# whose priority is 150, and behind that of iptables-legacy.
SEEN = {
    "prerouting": REQUESTS + ANSWERS,
    "input": REQUESTS,
    "forward": ANSWERS,
    "output": REQUESTS,
    "postrouting": REQUESTS + ANSWERS,
}
EVERY = list(SEEN)
NFT_TABLES = {"raw": ["prerouting", "output"], "mangle": EVERY, "filter": EVERY[1:4]}
TABLES = {"iptables-nft": NFT_TABLES, "iptables-legacy": NFT_TABLES | {"security": EVERY[1:4]}}


def nft_rules(_) -> str:
    chains = [
        f"chain {hook}_{number} {{ type filter hook {hook} priority {priority}; meta l4proto udp counter; }}; "
        for hook in EVERY
        for number, priority in enumerate((-300, -150, 0, 50))
    ]
    return f"nft 'table inet t {{ {''.join(chains)} }}'"


def nft_counts(_) -> list[tuple[str, int]]:
    listed = output("nft", "-j", "list", "table", "inet", "t")
    rules = [entry["rule"] for entry in json.loads(listed)["nftables"] if "rule" in entry]
    return [
        (rule["chain"].split("_")[0], part["counter"]["packets"])
        for rule in rules
        for part in rule["expr"]
        if "counter" in part
    ]


def iptables_rules(program: str) -> str:
    return "; ".join(
        f"{program} -t {table} -A {hook.upper()} -p udp" for table, hooks in TABLES[program].items() for hook in hooks
    )


def iptables_counts(program: str) -> list[tuple[str, int]]:
    listed = "".join(output(f"{program}-save", "-c", "-t", table) for table in TABLES[program])
    return [
        (hook.lower(), int(packets))
        for packets, hook in re.findall(r"^\[(\d+):\d+\] -A (\S+) -p udp", listed, re.MULTILINE)
    ]


def output(*command: str) -> str:
    return subprocess.run(command, check=True, text=True, stdout=subprocess.PIPE).stdout


@pytest.mark.parametrize("is_under_way", [False, True], ids=["before the flow", "in its middle"])
@pytest.mark.parametrize("program", ["nft", "iptables-nft", "iptables-legacy"])
def test_each_hook_of_each_table_counts_every_packet(director, program, is_under_way):
    rules, counts = (nft_rules, nft_counts) if program == "nft" else (iptables_rules, iptables_counts)
    flow = Flow(director)
    if is_under_way:
        flow.until_fast()
    flow.run(rules(program))
    assert flow.requests(REQUESTS) == REQUESTS
    assert flow.answers(ANSWERS) == ANSWERS
    with director.inside():
        seen = counts(program)
    assert len(seen) == (20 if program == "nft" else sum(map(len, TABLES[program].values())))
    assert seen == [(hook, SEEN[hook]) for hook, _ in seen]


def test_rules_at_the_device_see_every_packet_of_the_fast_path(director):
    flow = Flow(director)
    flow.run(
        "nft 'table netdev t { chain c { type filter hook ingress device cl priority 0; udp length > 0 counter; }; }'"
    )
    flow.until_fast()
    with director.inside():

        def seen() -> int:
            listed = subprocess.run(
                ["nft", "list", "table", "netdev", "t"], check=True, text=True, stdout=subprocess.PIPE
            ).stdout
            return int(listed.split("packets ")[1].split()[0])

        before = seen()
    assert flow.requests(30) == 30
    with director.inside():
        assert seen() == before + 30


ALWAYS = "sysctl -q -w net.ipv4.vs.fast_path=2"


@pytest.mark.parametrize("six", [False, True], ids=["ipv4", "ipv6"])
@pytest.mark.parametrize("method", OPTION)
def test_always_works_beside_rules_that_change_nothing(director, six, method):
    flow = Flow(director, six, method)
    flow.run(ALWAYS, "nft 'table inet t { chain c { type filter hook postrouting priority 0; }; }'")
    flow.until_fast()
    flow.run(f"nft add rule inet t c {'ip6' if six else 'ip'} dscp set 5")
    for_a_second(flow.requests)
    before = flow.fast()
    assert flow.requests(30) == 30 and flow.fast() == before


@pytest.mark.parametrize("hook", ["prerouting", "input", "output", "postrouting"])
def test_a_ban_ends_a_flow_that_is_always_fast(director, hook):
    """A firewall is there from the beginning, and a client gets into its set."""
    flow = Flow(director)
    flow.run(
        ALWAYS,
        f"nft 'table inet t {{ set banned {{ type ipv4_addr; }}; "
        f"chain c {{ type filter hook {hook} priority 0; meta l4proto udp ip saddr @banned drop; }}; }}'",
    )
    flow.until_fast()
    flow.run(f"nft add element inet t banned '{{ {flow.client} }}'")
    for_a_second(flow.requests)
    assert flow.requests(20) == 0


def test_never_means_never(director):
    flow = Flow(director)
    flow.run("sysctl -q -w net.ipv4.vs.fast_path=0")
    assert flow.requests(100) == 100
    assert flow.fast() == 0


def test_off_leaves_no_hook_at_the_device(director):
    def has_hook() -> bool:
        with director.inside():
            return "lvs_fast_hook" in output("nft", "list", "hooks", "netdev", "device", "cl")

    if subprocess.run(["modprobe", "-q", "nfnetlink_hook"], check=False).returncode:
        pytest.skip("this kernel cannot list its hooks; 6.12 can")
    flow = Flow(director)
    assert not has_hook()
    wait_for(lambda: flow.is_fast() and has_hook(), 30, "the device has the hook")
    flow.run("sysctl -q -w net.ipv4.vs.fast_path=0")
    wait_for(lambda: flow.requests() and not has_hook(), 30, "the hook is gone", 0.5)
    flow.run("sysctl -q -w net.ipv4.vs.fast_path=1")
    flow.until_fast()


@pytest.mark.parametrize(
    "change", ["sysctl -q -w net.ipv4.ip_forward=0", "ip rule add iif sa blackhole", "ip link set cl down"]
)
def test_answers_stop_when_the_stack_would_stop_them(director, change):
    """Flow.answers() needs a director that forwards, so this counts the bytes that leave for the client."""
    size = 1300

    def sent() -> int:
        with director.inside():
            return int(Path("/proc/thread-self/net/dev").read_text().split(" cl:")[1].split()[8])

    def answers(count: int) -> int:
        before = sent()
        for _ in range(count):
            director.inject("sa", wire.ip(flow.server, flow.client, wire.udp(80, 4000, bytes(size))))
        time.sleep(0.05)  # the pace of the flow
        return (sent() - before) // size

    flow = Flow(director)
    flow.until_fast()
    fast = flow.fast()
    wait_for(lambda: answers(5) == 5 and flow.fast() > fast, 10, "the answers take it, too")
    flow.run(change)
    assert answers(20) == 0


# Docker forwards only what its chains accept. kube-proxy marks clients from outside and hides them behind the node.
DOCKER = [
    "-P FORWARD DROP",
    "-N DOCKER-USER",
    "-A FORWARD -j DOCKER-USER",
    "-A DOCKER-USER -p udp -j ACCEPT",
    f"-A FORWARD -d {stage.FENCE} -j ACCEPT",
    "-t nat -A POSTROUTING -s 172.17.0.0/16 -j MASQUERADE",
]
KUBE_PROXY = [
    f"-t nat -A PREROUTING -d {VIP} -j MARK --or-mark 0x4000",
    "-t nat -A POSTROUTING -m mark --mark 0x4000/0x4000 -j MASQUERADE",
]


def test_rules_like_dockers_see_every_answer(director):
    flow = Flow(director)
    flow.until_fast()
    flow.run(*(f"iptables {rule}" for rule in DOCKER))
    assert (flow.requests(REQUESTS), flow.answers(ANSWERS)) == (REQUESTS, ANSWERS)
    with director.inside():
        assert re.search(rf"^\[{ANSWERS}:\d+\] -A DOCKER-USER", output("iptables-save", "-c"), re.MULTILINE)


@pytest.mark.parametrize("mode", [1, 2], ids=["auto", "always"])
def test_rules_like_kube_proxys_hide_every_request(director, mode):
    flow = Flow(director)
    flow.run(
        f"sysctl -q -w net.ipv4.vs.conntrack=1 net.ipv4.vs.fast_path={mode}",
        *(f"iptables {rule}" for rule in KUBE_PROXY),
    )
    for _ in range(REQUESTS):
        director.inject("cl", wire.ip(flow.client, flow.vip, wire.udp(4000, 80, b"hidden")))
        ((link, frame),) = director.harvest()
        assert link == "sa" and socket.inet_aton(flow.client) not in bytes.fromhex(frame)


@pytest.mark.short
def test_a_route_that_changes_holds_for_the_next_packet(director):
    flow = Flow(director)
    flow.until_fast()
    flow.run(f"ip route add blackhole {flow.server}/32")
    assert flow.requests(5) == 0
    flow.run(f"ip route del blackhole {flow.server}/32")
    assert flow.requests(5) == 5
    flow.until_fast()


def test_a_path_that_gets_narrow_is_noticed(director):
    """The packet that no longer fits is answered by the stack."""
    flow = Flow(director)
    flow.until_fast()
    flow.run("ip link set sa mtu 600")
    packet = wire.ip(flow.client, flow.vip, wire.udp(4000, 80, bytes(800)))
    director.inject("cl", packet)
    ((link, frame),) = director.harvest()
    assert link == "cl" and bytes.fromhex(frame)[10 + 14 + 20] == 3, "an ICMP error: fragmentation needed"


@pytest.mark.parametrize("link", ["cl", "sa"])
@pytest.mark.parametrize(
    "how", ["ip link del {}", "ip netns add away; ip link set {} netns away; ip netns del away"], ids=["gone", "moved"]
)
def test_a_device_goes_under_traffic(director, link, how):
    """It would not go if a way held it."""
    flow = Flow(director)
    flow.until_fast()
    assert flow.answers(10) == 10
    with director.inside():
        change = subprocess.Popen(how.format(link), shell=True)
    while change.poll() is None:
        with suppress(OSError):  # the link is gone
            director.inject("cl", wire.ip(flow.client, flow.vip, wire.udp(4000, 80)))
        with suppress(OSError):
            director.inject("sa", wire.ip(flow.server, flow.client, wire.udp(80, 4000)))
        time.sleep(0.005)  # the pace of the flow
    assert change.returncode == 0


def test_a_neighbour_that_changes_gets_the_next_packet(director):
    flow = Flow(director)
    flow.until_fast()
    flow.run(f"ip neigh replace {flow.server} lladdr 02:00:00:00:0a:0b dev sa nud permanent")
    director.inject("cl", wire.ip(flow.client, flow.vip, wire.udp(4000, 80, b"next")))
    ((link, frame),) = director.harvest()
    assert link == "sa" and bytes.fromhex(frame)[10:16] == bytes.fromhex("020000000a0b")


def test_a_device_gets_another_name(director):
    """It has to be down for that, which takes its neighbours away."""
    flow = Flow(director)
    flow.until_fast()
    flow.run(
        "ip link set cl down",
        "ip link set cl name renamed",
        "ip link set renamed up",
        f"ip neigh replace {flow.client} lladdr {stage.mac_of(flow.client).hex(':')} dev renamed nud permanent",
    )
    director.await_links()
    assert flow.requests(5) == 5
    flow.until_fast()
    assert flow.answers(5) == 5


def test_a_device_that_joins_a_bridge(director):
    """A bridge that is down drops what its ports receive."""
    flow = Flow(director)
    flow.until_fast()
    before = flow.fast()
    wait_for(lambda: flow.answers(10) == 10 and flow.fast() > before, 10, "the answers take it, too")
    flow.run("ip link add br0 type bridge", "ip link set sa master br0")
    assert flow.answers(20) == 0
    flow.run("ip link set sa nomaster")
    assert flow.answers(20) == 20


def test_a_server_that_is_removed_gets_nothing(director):
    flow = Flow(director)
    flow.until_fast()
    flow.run(f"ipvsadm -d -u {VIP}:80 -r {flow.server}:80")
    assert flow.requests(10) == 0


def test_the_key_of_a_service_counts_more_than_the_sysctl(make_cluster):
    cluster = make_cluster(topology.nat(directors=1, servers=1))
    node, vip = cluster["d1"], cluster["d1"].address()

    def text(mode: str) -> str:
        return (
            f'[virtual_service.dns]\naddress = "{vip}:53"\nforward = "nat"\nprotocol = "udp"\nfast_path = "{mode}"\n'
            f'servers = ["{cluster["s1"].address()}:53"]\n'
        )

    def fast_of_twenty() -> int:
        def so_far() -> int:
            return sum(
                struct.unpack("=I", dict(nl.parse(body[4:]))[PACKETS][:4])[0]
                for _, body in family.ask(GET_FAST, flags=nl.DUMP)[1]
            )

        before = so_far()
        for _ in range(20):
            client.sendto(b"x", (vip, 53))
            assert server.recv(9) == b"x"
        return so_far() - before

    director = Director(node, text("never")).start()
    wait_for(lambda: "Masq" in node.run(["ipvsadm", "-Ln"]).stdout, 60, "the service is there")
    with cluster["c1"].in_namespace(lambda: socket.socket(type=socket.SOCK_DGRAM)) as client, cluster[
        "s1"
    ].in_namespace(lambda: socket.socket(type=socket.SOCK_DGRAM)) as server, closing(
        node.in_namespace(lambda: nl.Generic("LVSD_IPVS"))
    ) as family:
        server.bind(("", 53))
        server.settimeout(30)
        assert fast_of_twenty() + fast_of_twenty() == 0
        node.run(["nft", "table inet t { chain c { type filter hook input priority 0; }; }"])
        director.accept(text("always"))
        wait_for(fast_of_twenty, 30, "the flow takes the fast path beside a firewall")
