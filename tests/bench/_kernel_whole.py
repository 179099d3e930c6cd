# SPDX-License-Identifier: GPL-2.0-or-later
"""Whole short connections through the director of _kernel_guest.py, from the first packet until the entry has expired.

All work of the machine counts, also that of timers. The same run with packets that never reach the stack is subtracted.
"""

import re
import signal
import tempfile
import time
from contextlib import ExitStack, closing
from pathlib import Path

import firewalls
from kmod.vm.peers import Peers
from labkit import fullnat

OPENING, CLOSING = ">syn <syn >ack", ">fin <fin >ack"
PACKETS = {
    "TCP, 10 packets": f"{OPENING} >data <ack <data >ack {CLOSING}",
    "TCP, 26 packets": f"{OPENING} {'>data <data <data <data >ack ' * 4} {CLOSING}",
    "UDP, 2 packets": ">udp <udp",
}
SERVERS = [f"10.2.1.{number}" for number in range(1, 11)]
SERVERS6 = [f"2001:db8:2::{number:x}" for number in range(1, 11)]
SHORT = "TCP, 10 packets"
ROUTER, SOURCE = "10.1.0.2", "10.1.0.1"
MAC = "02:00:00:00:00:01"
OPEN = 10_000  # other connections, so that the table is not empty
TIMEOUT = 120  # seconds, of closed TCP connections and of UDP


def busy() -> int:
    """Nanoseconds this machine has worked, however long it has slept."""
    text = Path("/proc/timer_list").read_text()
    return int(re.search(r"now at (\d+)", text)[1]) - sum(map(int, re.findall(r"_sleeptime *: (\d+)", text)))


class Connections:
    """The packets enter by the device `source`, and leave by `sink` for the next hop `router`. `prepare` gets the table
    for ipvsadm, after it was loaded. With `captures` the servers answer what leaves; else they must get the connections in turn.
    """

    def __init__(
        self,
        bench,
        vip: str,
        is_nat: bool = True,
        source: str = "tap0",
        sink: str = "dummy0",
        router: str = ROUTER,
        prepare=lambda table: None,
        captures: bool = False,
    ):
        self.bench, self.vip, self.is_nat, self.source, self.sink, self.captures = (
            bench,
            vip,
            is_nat,
            source,
            sink,
            captures,
        )
        self.six = ":" in vip
        self.servers, end = (SERVERS6, "[{}]:80".format) if self.six else (SERVERS, "{}:80".format)
        # Among equals, wlc takes the newest server.
        table = "".join(
            f"-A {kind} {end(vip)} -s wlc\n"
            + "".join(
                f"-a {kind} {end(vip)} -r {end(server)} {'-m' if is_nat else '-g'}\n"
                for server in reversed(self.servers)
            )
            for kind in ("-t", "-u")
        )
        if not self.six:
            bench.sh(
                f"echo 1 > /proc/sys/net/ipv6/conf/all/disable_ipv6; ip route add 10.2.1.0/24 via {router}", inside=True
            )
        bench.sh(f"ip route add default via {router}; ipvsadm -R <<END\n{table}END", inside=True)
        prepare(table)
        bench.sh(f"ipvsadm --set 1000000 {TIMEOUT} {TIMEOUT}", inside=True)
        self.send("tap0", 12, OPEN, f"{OPENING} >data <data >ack", captures)  # a card would take minutes for them
        time.sleep(TIMEOUT)

    def send(self, device: str, network: int, count: int, packets: str, captures: bool) -> int:
        server = f"@{self.sink}" if captures else self.servers[0] if self.is_nat else "-"
        return self.bench.tool(
            "whole",
            device,
            MAC,
            f"2001:db8:{network}::" if self.six else f"{network}.0.0.0",
            self.vip,
            server,
            count,
            *packets.split(),
            inside=device == "tap0",
        )

    def net_cost(self, packets: str = PACKETS[SHORT]) -> float:
        spent = self.cost(packets)
        with self.bench.generator_alone():
            return spent - self.cost(packets, out=False)

    def counters(self) -> tuple[int, int, int]:
        """The packets that IPVS has handled, those that have left, and the connections in the table."""
        with self.bench.inside():
            totals, table = (
                Path("/proc/thread-self/net", name).read_text().splitlines() for name in ("ip_vs_stats", "ip_vs")
            )
        return (
            sum(int(word, 16) for word in totals[2].split()[1:3]),
            self.bench.sent(self.sink),
            sum(int(word) for line in table if re.search(r"-> (0A|\[)", line) for word in line.split()[-2:]),
        )

    def cost(self, packets: str, out: bool = True) -> float:
        """The least of five runs, with the generator. Periodic work of the machine adds 3 million instructions to some runs,
        also to those whose packets reach no stack."""

        def once() -> float:
            before, begun = self.counters(), busy()
            sent = self.send(self.source, 11, count, packets, self.captures and out)
            time.sleep(TIMEOUT + 40)
            spent = busy() - begun
            found = [now - then for now, then in zip(self.counters(), before)]
            if found != [sent * out, sent * out, 0]:
                raise SystemExit(
                    f"{self.bench.module}: {sent} packets were sent; handled, left, and connections that stay: {found}"
                )
            return spent / count

        count = len(SERVERS) * (2500 // len(packets.split()) // self.bench.scale)
        return min(once() for _ in range(5))


def plain(bench, vip: str, vip6: str) -> None:
    for method in ("NAT", "DR"):
        with bench.director(many=False):
            connections = Connections(bench, vip, method == "NAT")
            for name, packets in (PACKETS | ({"SYN flood": ">syn <syn"} if method == "NAT" else {})).items():
                bench.result(f"whole {name}, {method}", connections.net_cost(packets))
    with bench.director(many=False):
        bench.result(f"whole {SHORT}, NAT, IPv6", Connections(bench, vip6, router="2001:db8:1::2").net_cost())


def hosts(bench, vip: str) -> None:
    """Directors with more to do. The cost of capturing is measured on a plain one, and subtracted."""

    def rules(_: str) -> None:
        bench.sh("ip rule add fwmark 9 table 7", inside=True)

    def full_nat(_: str) -> None:
        if bench.module == "stock":
            bench.sh(
                "sysctl -w net.ipv4.vs.conntrack=1; nft 'table ip t { chain c { type nat hook postrouting priority 100; "
                f"snat to {SOURCE}; }}; }}'",
                inside=True,
            )
            return
        table = ends.enter_context(closing(fullnat.Table(bench)))
        for server in SERVERS:
            assert table.set(fullnat.service_key(vip, 80), fullnat.server_nest(server, 80, [SOURCE])) == 0

    def firewall(_: str) -> None:
        bench.in_namespace(lambda: firewalls.load("guide", outside="dummy0", inside="tap0", servers="10.2.0.0/16"))
        if bench.module == "ours":
            lvsd = firewalls.Lvsd(Path(ends.enter_context(tempfile.TemporaryDirectory())), vip, SERVERS[0])
            lvsd.configure(*SERVERS, scheduler="wlc")
            ends.enter_context(lvsd.running(bench.inside)).process.send_signal(signal.SIGSTOP)

    with bench.director(many=False):
        connections = Connections(bench, vip)
        without = connections.cost(PACKETS[SHORT])
        connections.captures = True
        capturing = connections.cost(PACKETS[SHORT]) - without
    for name, prepare, captures in (
        ("full NAT", full_nat, True),
        ("NAT, firewall", firewall, True),
        ("NAT, policy rules", rules, False),
        ("NAT, sync", lambda table: add_backup(bench, table, ends), False),
    ):
        with bench.director(many=False), ExitStack() as ends:
            spent = Connections(bench, vip, prepare=prepare, captures=captures).net_cost()
            bench.result(f"whole {SHORT}, {name}", spent - capturing * captures)


def add_backup(bench, table: str, ends: ExitStack) -> None:
    """Its work counts, too. Our module sends by unicast with a key, as with lvsd."""

    def check() -> None:
        with bench.inside(backup.fileno()):
            if len(Path("/proc/thread-self/net/ip_vs_conn").read_text().splitlines()) < OPEN // 2:
                raise SystemExit(f"{bench.module}: the backup lacks the connections")

    bench.sh("ip netns add backup; ip link add sync type veth peer name sync netns backup", inside=True)
    ends.callback(bench.sh, "ip netns del backup")
    backup = ends.enter_context(open("/run/netns/backup", "rb"))
    ends.callback(check)
    for namespace, number, role in ((backup.fileno(), 2, "backup"), (bench.there, 1, "master")):
        with bench.inside(namespace):
            bench.sh(f"ip addr add 10.9.0.{number}/24 dev sync; ip link set sync up")
            if role == "backup":
                bench.sh(f"ipvsadm --set 1000000 {TIMEOUT} {TIMEOUT}; ipvsadm -R <<END\n{table}END")
            for each in [role] if bench.module == "stock" else ["master", "backup"]:
                bench.sh(f"ipvsadm --start-daemon {each} --mcast-interface sync")
            if bench.module == "ours":
                with closing(Peers()) as peers:
                    assert peers.set(f"10.9.0.{number}", [f"10.9.0.{3 - number}"], b"k" * 16) == 0
    time.sleep(5)
