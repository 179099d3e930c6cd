# SPDX-License-Identifier: GPL-2.0-or-later
"""The fast path takes whole connections, and notices by itself what the IP layer would do. The reference is a director
without it."""

import itertools
import os
import re
import socket
import struct
import subprocess
from contextlib import closing, suppress

import pytest

from kmod.vm import nl, peers, stage
from kmod.vm.case import VIP, VIP6
from kmod.vm.wire import ACK, FIN, SYN, icmp4, ip, tcp, udp
from labkit import fullnat
from labkit.waiting import wait_for

LAB = {"ipvs": "bundled", "memory": 2048, "timeout": 900}
METHODS = {"nat": 0, "fullnat": 0, "dr": 3, "tun": 2}
CAUSES = re.findall(r"^\tLVSD_IPVS_CAUSE_(\w+),", peers.UAPI, re.M)
IP = stage.VNET_HEADER + 14  # where it begins in a captured frame
NAMES = {
    4: dict(
        ip="ip",
        vip=VIP,
        vips="192.0.2.0/24",
        client="198.51.100.7",
        clients="198.51.100.0/24",
        gateway=stage.GATEWAY,
        other=stage.NARROW[0],
        server=stage.SERVERS[0],
        source="10.0.1.2",
    ),
    6: dict(
        ip="ip -6",
        vip=VIP6,
        vips="2001:db8:f::/64",
        client="2001:db8:cc::7",
        clients="2001:db8:cc::/64",
        gateway="2001:db8:c::fe",
        other=stage.NARROW6[0],
        server=stage.SERVERS6[0],
        source="2001:db8:1::2",
    ),
}
families = pytest.mark.parametrize("family", NAMES, ids=["ipv4", "ipv6"])


def service_flag(name: str) -> int:
    return int(re.search(rf"#define LVSD_IPVS_SVC_F_{name}\s+(\w+)", peers.UAPI)[1], 0)


class Site:
    """A director with a TCP and a UDP service, and a client behind a router."""

    def __init__(self, family: int, method: str, is_fast: bool = True):
        self.director, self.names, self.method = stage.Director(stage.World()), NAMES[family], method
        self.vip, self.client, self.server = (self.names[name] for name in ("vip", "client", "server"))
        self.transport = IP + (20 if family == 4 else 40)
        self.ports, self.seen_as = itertools.count(2000), {}
        self.run(f"echo {is_fast:d} > /proc/sys/net/ipv4/vs/fast_path; {{ip}} route add local {{source}} dev lo")
        self.table = fullnat.Table(self)
        for protocol in (fullnat.TCP, fullnat.UDP):
            self.table.add(
                self.vip,
                80,
                [(self.server, 80)],
                protocol,
                method=METHODS[method],
                sources=[self.names["source"]] * (method == "fullnat"),
            )
        if is_fast:
            wait_for(
                lambda: self.slow_of(self.connection) == 0, 30, "a whole connection takes the fast path", interval=0.02
            )

    def close(self) -> None:
        self.table.close()
        self.director.close()

    def in_namespace(self, call):
        with self.director.inside():
            return call()

    def run(self, script: str) -> None:
        self.in_namespace(lambda: subprocess.run(["sh", "-ec", script.format(**self.names)], check=True))

    def send(
        self, port: int, back: bool, make=udp, *more, link: str = "", client: str = "", tos: int = 0, **fields
    ) -> list[tuple]:
        """Returns the link, next hop, protocol and size of each frame that leaves."""
        client = client or self.client
        if back:
            address, seen = (
                (self.names["source"], self.seen_as.get(port, 9)) if self.method == "fullnat" else (client, port)
            )
            self.director.inject(link or "sa", ip(self.server, address, make(80, seen, *more, **fields), tos=tos))
        else:
            self.director.inject(link or "cl", ip(client, self.vip, make(port, 80, *more, **fields), tos=tos))
        frames = [(name, bytes.fromhex(text)) for name, text in self.director.harvest()]
        if frames and not back:
            self.seen_as.setdefault(port, int.from_bytes(frames[0][1][self.transport :][:2], "big"))
        return [
            (name, frame[IP - 14 : IP - 8].hex(), frame[IP + (9 if frame[IP] >> 4 == 4 else 6)], len(frame))
            for name, frame in frames
        ]

    def connection(self, **how) -> list:
        port = next(self.ports)
        steps = (
            (False, SYN, 10, 0),
            (True, SYN | ACK, 50, 11),
            (False, ACK, 11, 51),
            (True, ACK, 51, 11),
            (False, FIN | ACK, 11, 51),
            (True, FIN | ACK, 51, 12),
            (False, ACK, 12, 52),
        )
        return [self.send(port, back, tcp, *rest, **how) for back, *rest in steps if not back or "nat" in self.method]

    def exchange(self, port: int = 0, **how) -> list:
        port = port or next(self.ports)
        return [self.send(port, back, **how) for back in (False, True) if not back or "nat" in self.method]

    def slow_of(self, traffic) -> int:
        """All packets must pass. Returns how many took the whole stack."""
        before, left = self.table.fast(), traffic()
        assert all(len(frames) == 1 for frames in left), left
        return len(left) - (self.table.fast() - before)

    def cause(self) -> str:
        """That of the TCP service."""
        report = dict(nl.parse(self.table.ours.ask(peers.COMMANDS.index("GET_FAST"), flags=nl.DUMP)[1][0][1][4:]))
        return CAUSES[struct.unpack("=I", report[peers.ATTRIBUTES.index("FAST_CAUSE")])[0]]


@pytest.fixture(autouse=True)
def one_cpu():
    """Packets must stay ahead of their fence."""
    before = os.sched_getaffinity(0)
    os.sched_setaffinity(0, {0})
    yield
    os.sched_setaffinity(0, before)


@families
@pytest.mark.parametrize("method", METHODS)
@pytest.mark.short
def test_every_packet_of_a_short_connection(family, method):
    with closing(Site(family, method)) as site:
        wait_for(lambda: site.slow_of(site.exchange) == 0, 30, "a query and its answer take it, too")


MULTIPATH = "{ip} route replace {clients} nexthop via {gateway} nexthop via {other}"
ELSEWHERE = "{ip} route replace {clients} via {other}"
TABLE = "{ip} route add default via {other} table 7"
# The state before, and the change. Each change has an effect with NAT.
CHANGES = {
    "another route": ("", ELSEWHERE),
    "a longer prefix": ("", "{ip} route add {client} via {other}"),
    "a longer prefix goes": ("{ip} route add {client} via {gateway}; " + ELSEWHERE, "{ip} route del {client}"),
    "no route": ("", "{ip} route del {clients}"),
    "a next hop object": (
        "{ip} nexthop add id 1 via {gateway} dev cl; {ip} route del {clients}; {ip} route add {clients} nhid 1",
        "{ip} nexthop replace id 1 via {other} dev sb",
    ),
    "a narrow route": ("", "{ip} route replace {clients} via {gateway} mtu lock 1280"),
    "a narrow link": (ELSEWHERE, "ip link set sb mtu 1280"),
    "a neighbour": ("", "ip neigh replace {gateway} lladdr 02:00:00:00:0a:0b dev cl nud permanent"),
    "the address goes": ("", "{ip} route del local {vips} dev lo"),
    "the source goes": ("", "{ip} route del local {source} dev lo; {ip} route add blackhole {source}; " + ELSEWHERE),
    "a rule by source": (TABLE, "{ip} rule add from {vip} table 7"),
    "a rule goes": (TABLE + "; {ip} rule add from {vip} table 7", "{ip} rule del from {vip}"),
    "a rule by port": (TABLE, "{ip} rule add iif sa ipproto udp dport 1000 prohibit"),
    "a rule by DSCP": (TABLE, "{ip} rule add iif sa tos 0x10 prohibit"),
    "IPsec out": ("", "ip xfrm policy add dst {client} dir out action block"),
    "IPsec in": ("", "ip xfrm policy add src {client} dir in action block"),
    "IPsec to the server": ("", "ip xfrm policy add dst {server} dir out action block"),
    "IPsec fwd": ("", "ip xfrm policy add dst {client} dir fwd action block"),
    "IPsec's exception goes": (
        "ip xfrm policy add dst {client} dir out priority 1; ip xfrm policy add dst {clients} dir out priority 2 action block",
        "ip xfrm policy del dst {client} dir out",
    ),
    "no server": ("", "ipvsadm -Sn | sed -n 's/^-a \\(.* -r [^ ]*\\).*/-d \\1/p' | ipvsadm -R"),
    "ipv4: a local server": ("", "{ip} route add local {server} dev lo"),
    "ipv4: strict rp_filter": (ELSEWHERE, "echo 1 > /proc/sys/net/ipv4/conf/all/rp_filter"),
    "ipv4: loose rp_filter": ("ip route del {clients}", "echo 2 > /proc/sys/net/ipv4/conf/cl/rp_filter"),
    "ipv4: no forwarding": ("", "echo 0 > /proc/sys/net/ipv4/conf/sa/forwarding"),
    "ipv6: the link of the address goes down": (
        "ip link add v up type dummy; echo 1 > /proc/sys/net/ipv6/conf/v/keep_addr_on_down; ip address add {vip} dev v nodad; "
        "{ip} route del local {vips} dev lo",
        "ip link set v down",
    ),
    "ipv6: an address without its route": (
        "ip address add {vip} dev sb nodad noprefixroute; {ip} route del local {vips} dev lo",
        "{ip} route del local {vip} dev sb",
    ),
    "ipv6: a route by source": ("", "{ip} route add {client} from {vip} via {other}"),
    "ipv6: no forwarding": ("", "echo 0 > /proc/sys/net/ipv6/conf/all/forwarding"),
}


@pytest.mark.parametrize(
    "family, name", [(family, name) for name in CHANGES for family in NAMES if f"ipv{10 - family}" not in name]
)
@pytest.mark.parametrize("method", ["nat", "fullnat"])
@pytest.mark.short(only=["nat-4-ipv4: strict rp_filter", "fullnat-6-a rule by source"])
def test_a_change_holds_for_the_next_packet(family, name, method):
    def traffic(site: Site) -> list:
        """The old flow begins and ends with its usual packets, so that it has its ways when the change comes."""
        kinds = ({}, {"data": bytes(1300)}, {"tos": 0x10}, {"tos": 0x10}, {}, {"link": "sb"}, {"link": "sb"}, {}, {})
        return [[site.exchange(1000, **how) for how in kinds], site.connection(), site.exchange()]

    def story(is_fast: bool) -> tuple[list, list]:
        with closing(Site(family, method, is_fast)) as site:
            site.run(CHANGES[name][0])
            before = traffic(site)
            site.run(CHANGES[name][1])
            return before, traffic(site)

    stage.prepare_machine()
    slow = story(False)
    assert story(True) == slow
    assert slow[0] != slow[1] or method == "fullnat"


STRANGE = {
    4: ("0.0.0.0", "127.0.0.1", "224.0.0.9", "255.255.255.255", "10.0.0.1", "10.0.0.255", VIP),
    6: ("::", "::1", "ff02::1", "fe80::1", "::ffff:10.0.0.10", "2001:db8:c::1"),
}


@families
def test_sources_that_the_stack_refuses(family):
    def story(is_fast: bool) -> list:
        with closing(Site(family, "dr", is_fast)) as site:
            site.run("{ip} route add default via {gateway}")
            return [(site.connection(), site.connection(client=client)) for client in STRANGE[family]]

    assert story(True) == story(False)


def test_a_service_on_the_loopback_address_stays_inside():
    with closing(Site(4, "dr")) as site:
        site.vip = "127.0.0.9"
        site.table.add(site.vip, 80, [(site.server, 80)], method=METHODS["dr"], sources=[])
        site.run("echo 1 > /proc/sys/net/ipv4/conf/cl/route_localnet")
        assert all(site.connection())
        site.run("echo 0 > /proc/sys/net/ipv4/conf/cl/route_localnet")
        assert not any(site.connection())


@pytest.mark.parametrize(
    "cause, slow, change",
    [
        ("RULES", 2, "{ip} rule add fwmark 9 table 7"),
        ("IPSEC", 2, "ip xfrm policy add dst 203.0.113.1 dir out action block"),
        ("CLIENT_ROUTE", 1, MULTIPATH),
    ],
    ids=["rules", "ipsec", "multipath"],
)
@families
def test_only_the_first_packets_take_the_stack_and_the_cause_is_named(family, cause, slow, change):
    with closing(Site(family, "nat")) as site:
        assert site.cause() == "NONE"
        site.run(change)
        wait_for(lambda: (site.slow_of(site.connection), site.cause()) == (slow, cause), 30, "the cause is named")


def test_a_first_packet_that_the_hook_leaves_to_the_stack_is_scheduled_once():
    """Each change of a route makes the route to the server stale."""
    with closing(Site(4, "nat")) as site:
        site.run("ipvsadm -Z; ip route add blackhole 203.0.113.1")
        assert site.slow_of(site.connection) <= 2
        site.run("ipvsadm -Ln --stats | grep -E '^TCP +{vip}:80 +1 +4 +3 '")


@families
def test_rules_at_an_ipvlan_device_see_its_packets(family):
    """It has the MAC address of its parent, which has the hook."""
    with closing(Site(family, "dr")) as site:
        site.run(
            "ip link add child link cl up type ipvlan mode l2; nft 'table netdev t {{ chain c {{ "
            "type filter hook ingress device child priority 0; udp sport 1000 drop; }}; }}'"
        )
        wait_for(lambda: site.slow_of(site.connection) <= 1, 30, "the parent has the hook again")
        site.run("ip address add {vip} dev child" + " nodad" * (family == 6))
        assert all(site.exchange())  # this renews the route to the server
        assert not any(site.exchange(1000))


@families
def test_the_outgoing_device_finds_the_transport_header(family):
    """Drivers need it to segment. GRO sets it, but a tunnel skips GRO while somebody captures."""

    def send() -> list:
        inner = site.director.frame("cl", ip(site.client, site.vip, udp(1000, 80)))
        site.director.inject(
            "cl", ip(stage.GATEWAY, "10.0.0.1", udp(9, 4789, struct.pack("!II", 8 << 24, 1 << 8) + inner))
        )
        return site.director.harvest() + site.director.harvest()

    with closing(Site(family, "dr")) as site, site.in_namespace(
        lambda: socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
    ) as capture:
        capture.setsockopt(socket.SOL_SOCKET, stage.SO_RCVBUFFORCE, stage.CAPTURED)
        site.in_namespace(lambda: capture.bind(("cl", stage.ETH_P_ALL)))
        site.run(
            "ip link add vx address 02:00:00:00:dd:00 up type vxlan id 1 dstport 4789 nolearning; tc qdisc add dev sa clsact"
        )
        wait_for(lambda: site.slow_of(lambda: [send()]) == 0, 30, "the tunnel has the hook")
        site.run("tc filter add dev sa egress basic match 'cmp(u16 at 2 layer transport eq 80)' action drop")
        assert send() + send() == []


@pytest.mark.parametrize("back", [False, True], ids=["server", "client"])
def test_a_path_that_gets_narrow_twice(back):
    """The second time, the kernel changes the route in place."""

    def story(is_fast: bool) -> list:
        with closing(Site(4, "fullnat", is_fast)) as site:
            site.run(f"ip route add {{server}} via {stage.SERVERS[1]}")
            left, answer = [], ip("10.0.0.1", site.client if back else site.server, icmp4(0, 0))
            for mtu in (1400, 1300):
                site.director.inject("cl", ip(stage.GATEWAY, "10.0.0.1", icmp4(3, 4, answer, mtu)))
                left.append([site.exchange(1000, data=bytes(1350)) for _ in range(3)])
            return left

    slow = story(False)
    assert story(True) == slow and slow[0] != slow[1]


def test_a_route_expires_while_another_has_its_next_hop():
    def link_to(client: str) -> str:
        return site.exchange(1000, client=client)[1][0][0]

    with closing(Site(6, "nat")) as site:
        far = "2001:db8:dd::7"
        site.run(f"{{ip}} route add default via {{other}}; {{ip}} route add {far} via {{gateway}} expires 3")
        for _ in range(3):
            assert link_to(site.client) == "cl"
        link_to(far)
        wait_for(
            lambda: b"dev sb" in site.in_namespace(lambda: subprocess.check_output(["ip", "route", "get", far])),
            30,
            "the route has expired",
            interval=0.5,
        )
        assert link_to(far) == "sb"


def test_rules_see_the_next_packet_when_always_ends():
    def set_flags(flags: int) -> None:
        settings = [(6, b"rr\0"), (7, struct.pack("=II", flags, 2**32 - 1)), (8, bytes(4)), (9, b"\xff" * 4)]
        assert site.table.ipvs.ask(2, [(1, fullnat.service_key(site.vip, 80, fullnat.UDP) + settings)])[0] == 0

    with closing(Site(4, "dr")) as site:
        site.run("nft 'table inet t {{ chain c {{ type filter hook input priority 0; udp length > 100 drop; }}; }}'")
        set_flags(service_flag("FAST_ALWAYS"))
        wait_for(lambda: site.slow_of(lambda: site.exchange(1000)) == 0, 30, "the flow skips the rule", interval=0.02)
        set_flags(0)
        assert site.send(1000, False, data=bytes(200)) == []


def share_ports(site: Site) -> None:
    """Makes it one of two active directors. The other is absent."""
    site.run("ipvsadm --start-daemon master --mcast-interface lo; ipvsadm --start-daemon backup --mcast-interface lo")
    settings = {
        "OWN_ADDRESS": fullnat.packed("127.0.0.1"),
        "PEER_ADDRESS": fullnat.packed("127.0.0.2"),
        "SHARES": struct.pack("=I", 2),
        "OWN_RANK": bytes(4),
    }
    assert (
        site.table.ours.ask(
            peers.COMMANDS.index("SET_PEERS"),
            [(peers.ATTRIBUTES.index(name), value) for name, value in settings.items()],
        )[0]
        == 0
    )


@families
def test_a_reply_for_another_active_director_begins_no_connection(family):
    with closing(Site(family, "fullnat")) as site:
        share_ports(site)
        site.table.add(
            site.vip, 0, [(site.server, 0)], fullnat.UDP, flags=fullnat.PERSISTENT | service_flag("ALL_ACTIVE")
        )
        for link, sender, leaving in (("cl", site.client, 1), ("sa", site.server, 0)):
            site.director.inject(link, ip(sender, site.vip, udp(5000, 60000)))
            assert len(site.director.harvest()) == leaving


@families
def test_no_port_forward_gets_a_reply_for_another_active_director(family):
    with closing(Site(family, "fullnat")) as site:
        share_ports(site)
        site.table.add(site.vip, 53, [(site.server, 53)], fullnat.UDP, flags=service_flag("ALL_ACTIVE"))
        site.run(
            "nft 'table inet t {{ chain c {{ type nat hook prerouting priority -100; udp dport 60000 dnat "
            + ("ip" if family == 4 else "ip6")
            + " to {other}; }}; }}'"
        )
        for port, links in ((54, ["sb"]), (53, [])):
            site.director.inject("sa", ip(site.server, site.vip, udp(port, 60000)))
            assert [link for link, _ in site.director.harvest()] == links


def test_hundreds_of_next_hops():
    hops = [
        (f"198.18.{number // 200}.{number % 200 + 1}", f"10.7.{number // 200}.{number % 200 + 1}")
        for number in range(400)
    ]
    with closing(Site(4, "fullnat")) as site:
        index = site.director.index["cl"]
        site.run("ip route add 10.7.0.0/16 dev cl")
        for client, hop in hops:
            site.director.route.batch([nl.neighbour(index, hop, stage.mac_of(hop)), nl.route(client, 32, via=hop)])

        def traffic() -> list:
            left = [site.exchange(client=client) for client, _ in hops]
            assert [answer[0][1] for _, answer in left] == [stage.mac_of(hop).hex() for _, hop in hops]
            return sum(left, [])

        wait_for(lambda: site.slow_of(traffic) == 0, 60, "all take the fast path")


# Commands of `ip`; each line leaves the host as it was. N is the number of the round.
UNREST = """route replace {clients} via {other}; route replace {clients} via {gateway}
route add blackhole {server}; route del blackhole {server}
route add local {server} dev lo; route del local {server} dev lo
route del local {vips} dev lo; route add local {vips} dev lo
neigh del {gateway} dev cl; neigh replace {gateway} lladdr 02:00:00:00:0a:0b dev cl nud permanent
link add goneN up type dummy; route add {client} dev goneN; route add {server} dev goneN; link set goneN mtu 1300; link del goneN
link add brN type bridge; link set sb master brN; link del brN
link add mvN link sb address 02:00:00:00:dd:07 up type macvlan; link set cl mtu 1400; link set cl mtu 1500; link del mvN
"""
RULES = "route add default via {other} table 7; rule add from {vip} table 7; rule del from {vip}; route del default table 7\n"


def rounds_of(commands: str) -> str:
    return (
        "{ip} -batch - <<END\n"
        + "".join(commands.replace("N", str(number)) for number in range(3)).replace("; ", "\n")
        + "END\n"
    )


@pytest.mark.parametrize("family, method", [(4, "nat"), (6, "nat"), (4, "fullnat"), (6, "tun")])
@pytest.mark.long
def test_everything_changes_under_traffic_on_all_cpus(family, method):
    """test_kernel_debug.py runs it on the kernel that finds errors of memory and locking."""

    def send_for_ever(cpu: int) -> None:
        os.sched_setaffinity(0, {cpu})
        for link, frame in itertools.cycle(frames):
            with suppress(OSError):
                site.director.inject(link, b"", frame=frame)

    def frames_of(number: int) -> list[tuple[str, bytes]]:
        """An old flow, also by another device, and a new connection."""
        port = 1000 + number % 4
        seen = (site.names["source"], site.seen_as[port]) if method == "fullnat" else (site.client, port)
        requests = [ip(site.client, site.vip, each) for each in (udp(port, 80), tcp(9000 + number, 80, SYN))]
        return [
            *(("cl", site.director.frame("cl", each)) for each in requests),
            ("sa", site.director.frame("sa", ip(site.server, seen[0], udp(80, seen[1])))),
            ("sb", bytes([2, 0, 0, 0, 0xDD, 2 if number % 2 else 7]) + site.director.frame("sb", requests[0])[6:]),
        ]

    with closing(Site(family, method)) as site:
        site.run("echo 2 > /proc/sys/net/ipv4/vs/fast_path")
        for port in range(1000, 1004):
            site.exchange(port)
        frames = [each for number in range(200) for each in frames_of(number)]
        site.director.world.packet.setsockopt(socket.SOL_SOCKET, stage.SO_RCVBUFFORCE, 1 << 16)
        # The debug kernel handles packets more slowly than they are sent. A queue that never drains would starve `ip`.
        site.director.world.packet.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 0)
        before, senders = site.table.fast(), []
        for cpu in range(os.cpu_count()):
            senders.append(os.fork())
            if not senders[-1]:
                try:
                    send_for_ever(cpu)
                finally:
                    os._exit(1)
        try:
            os.sched_setaffinity(0, range(os.cpu_count()))
            # Policy rules come late, because the kernel never forgets that it had one.
            site.run(
                rounds_of(UNREST)
                + rounds_of(RULES + UNREST)
                + "nft 'table inet t {{ chain c {{ type filter hook input priority 0; }}; }}'\n"
                + rounds_of(RULES + UNREST)
                + "nft flush ruleset"
            )
        finally:
            for sender in senders:
                os.kill(sender, 9)
        assert [os.waitpid(sender, 0)[1] for sender in senders] == [9] * len(senders)
        assert site.table.fast() > before + 100
        os.sched_setaffinity(0, {0})
        site.director.world.packet.settimeout(0.5)
        with suppress(TimeoutError):
            while site.director.world.packet.recv(99):
                pass
        site.director.world.packet.settimeout(20)
        wait_for(lambda: site.slow_of(site.connection) <= 2, 60, "connections pass, and take the fast path")
