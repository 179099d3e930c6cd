# SPDX-License-Identifier: GPL-2.0-or-later
"""A random operator of real directors under systemd. It sees lvsd only from outside.

The directors are a VRRP pair, or three active ones. The services have IPv4 and IPv6, TCP and UDP, addresses and firewall
marks, direct routing and tunnels. After each step:

- the IPVS table of every director gives weight to exactly the servers that the operator expects;
- one director has the virtual addresses, or all announce them, and a harmless step has not moved them;
- a new client of every service reaches such a server, and no open connection was cut without a reason;
- a healthy cluster has no alert, and after a stop nothing of lvsd is left.

A failure names its seed and its steps.
"""

import contextlib
import dataclasses
import itertools
import json
import random
import re
import selectors
import socket
import threading

from . import bgp, topology
from .ipvs_modules import is_ours
from .machine.units import Unit, shell
from .waiting import wait_for

SERVERS = (1, 2, 3)
HEALTH, MARKED, MARK = 90, 82, 7  # two ports, and the mark of packets to the second
SLOTS = [
    (version, protocol, port)
    for version in (4, 6)
    for protocol, port in (("tcp", 80), ("udp", 80), ("tcp", 81), ("tcp", MARKED))
]
FAMILIES = {4: socket.AF_INET, 6: socket.AF_INET6}
PATIENCE = 90  # seconds


@dataclasses.dataclass
class Service:
    name: str
    forward: str
    weights: dict[int, int]  # by server
    taken_out: set[int] = dataclasses.field(default_factory=set)


def endpoint(address: str, port: int) -> str:
    return f"[{address}]:{port}" if ":" in address else f"{address}:{port}"


def network(is_active: bool) -> topology.Topology:
    """Active directors have their virtual addresses outside of the network, and the client is their router."""
    plain = topology.dr(directors=3 if is_active else 2, servers=len(SERVERS))
    if not is_active:
        return plain
    vip, vip6 = "198.51.100.10", "2001:db8:100::10"
    changes = {
        topology.SERVER: {"loopback": (f"{vip}/32", f"{vip6}/128")},
        topology.DIRECTOR: {"routes": (f"local {vip} dev lo", f"-6 local {vip6} dev lo")},
        topology.CLIENT: {},
    }
    return dataclasses.replace(
        plain, vip=vip, vip6=vip6, nodes=tuple(dataclasses.replace(node, **changes[node.role]) for node in plain.nodes)
    )


class Servers:
    """Each answers every message with its number. Its health port can be closed."""

    def __init__(self, cluster, vips):
        self.cluster, self.selector, self.health, self.ends = cluster, selectors.EpollSelector(), {}, False
        for number in SERVERS:
            node = cluster[f"s{number}"]
            node.accept_tunnels(*FAMILIES)
            for version, protocol, port in SLOTS:
                kind = socket.SOCK_STREAM if protocol == "tcp" else socket.SOCK_DGRAM
                each = node.in_namespace(lambda: socket.socket(FAMILIES[version], kind))
                each.bind((vips[version], port))
                if protocol == "tcp":
                    each.listen()
                self.selector.register(each, selectors.EVENT_READ, (number, protocol == "tcp"))
            self.toggle(number)
        self.thread = threading.Thread(target=self._run, daemon=True)
        self.thread.start()

    def toggle(self, number: int) -> None:
        if number in self.health:
            self.selector.unregister(self.health[number])
            return self.health.pop(number).close()
        self.health[number] = self.cluster[f"s{number}"].in_namespace(
            lambda: socket.create_server(("::", HEALTH), family=socket.AF_INET6, dualstack_ipv6=True)
        )
        self.selector.register(self.health[number], selectors.EVENT_READ, (0, True))

    def close(self) -> None:
        self.ends = True
        self.thread.join()
        for key in list(self.selector.get_map().values()):
            key.fileobj.close()

    def _run(self) -> None:
        while not self.ends:
            for key, _ in self.selector.select(0.2):
                each, (number, listens) = key.fileobj, key.data
                with contextlib.suppress(OSError):
                    if listens:
                        accepted = each.accept()[0]
                        self.selector.register(
                            accepted, selectors.EVENT_READ, (number, False)
                        ) if number else accepted.close()
                    elif each.type == socket.SOCK_DGRAM:
                        each.sendto(b"%d" % number, each.recvfrom(16)[1])
                    else:
                        self._answer(each, number)

    def _answer(self, connection: socket.socket, number: int) -> None:
        with contextlib.suppress(OSError):
            if connection.recv(16) and connection.send(b"%d" % number):
                return
        self.selector.unregister(connection)
        connection.close()


class Operator:
    def __init__(self, cluster, seed: int):
        self.cluster, self.random, self.steps = cluster, random.Random(seed), [f"seed {seed}"]
        self.vips = {4: cluster.topology.vip, 6: cluster.topology.vip6}
        self.units = [Unit(node) for node in cluster.with_role(topology.DIRECTOR)]
        for unit in self.units:
            unit.node.run(
                [
                    "nft",
                    "table inet marks { chain in { type filter hook prerouting priority mangle; "
                    f"tcp dport {MARKED} meta mark set {MARK}; }}; }}",
                ]
            )
        self.is_active = len(self.units) == 3
        self.servers = Servers(cluster, self.vips)
        self.services = {slot: self.new_service() for slot in self.random.sample(SLOTS, 4)}
        self.connections: dict[tuple, socket.socket] = {}  # by slot and server
        self.holders, self.may_move = None, True
        self.true_alerts = {"server-down", "service-down"}
        if not is_ours():  # the kernel's own module cannot authenticate its sync records
            self.true_alerts.add("sync-exposed")
            for unit, number, version in itertools.product(self.units, SERVERS, FAMILIES):
                unit.node.add_host_route(self.cluster[f"s{number}"].address(version))

    def run(self, count: int) -> None:
        steps = [self.edit] * 6 + [self.fail_server, self.override, self.override, self.restart, self.crash, self.move]
        try:
            shell("systemctl daemon-reload")
            self.write_files()
            for unit in self.units:
                self.start(unit)
            self.verify()
            for _ in range(count):
                self.random.choice(steps)()
                self.verify()
            for unit in self.units:
                self.stop(unit)
        except AssertionError as error:
            journal = shell("journalctl --no-pager -o short-monotonic -n 150 -u 'lvsd-d*'")
            raise AssertionError("\n".join([journal, *self.steps, str(error)])) from error
        finally:
            shell(f"systemctl stop {' '.join(unit.name for unit in self.units)}")
            self.excuse(lambda *_: True)
            self.servers.close()

    # ---- the configuration ----

    def new_service(self) -> Service:
        return Service(
            f"s{self.random.getrandbits(24):x}",
            self.random.choice(["dr", "tun"]),
            dict.fromkeys(self.random.sample(SERVERS, 2), 1),
        )

    def server_of(self, slot, number: int) -> str:
        return endpoint(self.cluster[f"s{number}"].address(slot[0]), 0 if slot[2] == MARKED else slot[2])

    def written(self, slot, number: int) -> str:
        return self.cluster[f"s{number}"].address(slot[0])

    def write_files(self) -> None:
        for rank, unit in enumerate(self.units):
            text = f'[cluster]\nkey_file = "{unit.file.with_name("key")}"\n[sync]\ninterface = "eth0"\n'
            text += '[global]\nrestart_lease = "30s"\nmax_removed_percent = 100\n'  # the emulated machine starts lvsd slowly
            text += (
                '[announce]\ntable = 112\nhold_down = "0s"\nleave_timeout = "1s"\n'
                if self.is_active
                else (
                    f'[virtual_router.r]\ninterface = "eth0"\nvrid = 51\npriority = {150 - rank}\n'
                    f'addresses = ["{self.vips[4]}/24", "{self.vips[6]}/64"]\n'
                )
            )
            for slot, service in self.services.items():
                version, protocol, port = slot
                servers = ", ".join(
                    f'{{ address = "{self.written(slot, n)}", weight = {w} }}' for n, w in service.weights.items()
                )
                text += f"[virtual_service.{service.name}]\n" + (
                    f'fwmark = {MARK}\nfamily = "ipv{version}"\n'
                    if port == MARKED
                    else f'address = "{endpoint(self.vips[version], port)}"\nprotocol = "{protocol}"\n'
                )
                text += (
                    f'forward = "{service.forward}"\ndrain_timeout = "1h"\nservers = [{servers}]\n'
                    f'check = {{ kind = "tcp", port = {HEALTH}, interval = "1s", timeout = "5s", rise = 1, fall = 1 }}\n'
                )
            if self.is_active:  # these two keep the addresses announced
                text += "".join(
                    f'[virtual_service.v{version}]\naddress = "{endpoint(vip, 9)}"\nannounce = "any"\nforward = "dr"\n'
                    f'servers = ["{self.server_of((version, "tcp", 9), 1)}"]\n'
                    for version, vip in self.vips.items()
                )
            unit.file.write_text(text)
            unit.file.with_name("key").write_text("5a" * 32)
            unit.file.with_name("key").chmod(0o600)

    def expected(self, slot) -> set[int]:
        return (set(self.services[slot].weights) & set(self.servers.health)) - self.services[slot].taken_out

    # ---- the steps ----

    def note(self, text: str) -> None:
        self.steps.append(text)
        print(text, flush=True)

    def excuse(self, is_cut) -> None:
        for key in [key for key in self.connections if is_cut(*key)]:
            self.connections.pop(key).close()

    def edit(self) -> None:
        slot, number = self.random.choice(SLOTS), self.random.choice(SERVERS)
        service, what = self.services.get(slot), self.random.choice(
            ["remove", "rename", "server", "server", "weight", "forward"]
        )
        if service is None:
            what, self.services[slot] = "add", self.new_service()
        elif what == "remove" and len(self.services) > 1:
            self.enable(slot, *service.taken_out)
            del self.services[slot]
        elif what == "rename":
            service.name = self.new_service().name
        elif what == "server" and number in service.weights and len(service.weights) > 1:
            del service.weights[number]  # its override waits for it
        elif what == "forward":
            service.forward = "dr" if service.forward == "tun" else "tun"
        else:
            service.weights[number] = self.random.randint(1, 9)
        how = self.random.choice(["reload", "reload", "restart", "crash"])
        self.note(f"{what} {slot} {number}, by {how}")
        self.write_files()
        may_need_force = not is_ours() and what in ("add", "forward") and self.services[slot].forward == "dr"
        for unit in self.units:
            if how == "crash":
                self.crash(unit)
            elif how == "reload" and may_need_force:
                unit.lvsctl("apply --local --force")
            else:
                unit.systemctl(how)

    def fail_server(self) -> None:
        number = self.random.choice([*SERVERS, *(set(SERVERS) - set(self.servers.health))])
        self.note(f"server {number} {'fails' if number in self.servers.health else 'recovers'}")
        self.servers.toggle(number)
        self.excuse(
            lambda slot, server: server == number and slot[2] == MARKED
        )  # it could have UDP flows, so it is removed

    def command(self, action: str, slot, number: int, then: str = "") -> None:
        """The directors share a key, so one of them tells the others."""
        self.units[len(self.steps) % len(self.units)].lvsctl(
            f"{action} '{self.services[slot].name}/{self.server_of(slot, number)}' {then}"
        )

    def enable(self, slot, *numbers: int) -> None:
        for number in numbers:
            self.services[slot].taken_out.remove(number)
            is_dead = number not in self.servers.health  # then the drain ends, but the command may fail
            self.command("enable", slot, number, "--timeout 1s || true" if is_dead else "")

    def override(self) -> None:
        slot, service = self.random.choice(list(self.services.items()))
        number = self.random.choice([*service.weights, *service.taken_out])
        action = "enable" if number in service.taken_out else self.random.choice(["drain", "drain", "drain --now"])
        self.note(f"{action} {slot} {number}")
        if action == "enable":
            return self.enable(slot, number)
        service.taken_out.add(number)
        self.excuse(lambda *key: action == "drain --now" and key == (slot, number))
        self.command(f"{action} --force", slot, number)

    def restart(self) -> None:
        unit = self.random.choice(self.units)
        self.note(f"restart {unit.name}")
        unit.systemctl("restart")

    def crash(self, unit: Unit | None = None) -> None:
        unit = unit or self.random.choice(self.units)
        self.note(f"crash {unit.name}")
        before = unit.systemctl("show --value -p MainPID")
        shell(f"kill -KILL {before}")
        wait_for(
            lambda: unit.systemctl("show --value -p MainPID") != before and unit.systemctl("is-active"),
            PATIENCE,
            "systemd has started it again",
            0.5,
        )

    def move(self) -> None:
        """Stops a director and starts it again. The others have its connections, except those of servers that it no longer knows."""
        unit = self.random.choice(self.units)
        self.note(f"stop and start {unit.name}")
        if not self.is_active and unit in self.holders:
            unit.lvsctl("switchover")
        self.stop(unit)
        self.verify()
        self.excuse(lambda slot, server: slot not in self.services or server not in self.services[slot].weights)
        self.start(unit)

    def start(self, unit: Unit) -> None:
        unit.systemctl("start")
        unit.is_running = self.may_move = True

    def stop(self, unit: Unit) -> None:
        unit.systemctl("stop")
        unit.is_running, self.may_move = False, True
        assert unit.systemctl("show --value -p Result") == "success"
        wait_for(lambda: not unit.node.pids(), PATIENCE, f"no process of {unit.name} is left")
        assert unit.node.run(["sh", "-c", "ipvsadm -Sn; ipvsadm -L --daemon"]).stdout == ""
        assert not self.held_by(unit) and unit.read_settings() == unit.settings

    # ---- what must hold ----

    def held_by(self, unit: Unit) -> set[str]:
        held = {*bgp.signals(unit.node), *bgp.signals(unit.node, "-6")} if self.is_active else unit.node.addresses()
        return held & set(self.vips.values())

    def is_settled(self) -> bool:
        wanted = set()
        for slot, service in self.services.items():
            version, protocol, port = slot
            key = (
                f"-f {MARK}{' -6' * (version == 6)}"
                if port == MARKED
                else f"-{protocol[0]} {endpoint(self.vips[version], port)}"
            )
            wanted |= {
                (key, self.server_of(slot, n), "-g" if service.forward == "dr" else "-i", str(service.weights[n]))
                for n in self.expected(slot)
            }
        running = [unit for unit in self.units if unit.is_running]
        for unit in running:
            found = {entry for entry in unit.weights() if not entry[0].endswith(":9")}
            assert found == wanted, f"{unit.name} has {found - wanted} and lacks {wanted - found}"
            alerts = json.loads(unit.lvsctl("status --json"))["daemon"]["alerts"] if running == self.units else []
            assert {alert["kind"] for alert in alerts} <= self.true_alerts, alerts
        held = {unit: self.held_by(unit) for unit in running}
        holders = [unit for unit in running if held[unit]]
        assert holders == (running if self.is_active else running[:1]) and all(
            len(held[unit]) == 2 for unit in holders
        ), held
        self.holders = holders
        return True

    def ask(self, connection: socket.socket) -> int:
        connection.send(b"?")
        return int(connection.recv(16))

    def verify(self) -> None:
        wait_for(self.is_settled, PATIENCE, "the directors have settled", 0.5)
        moves = shell(
            "journalctl --no-pager -o json --output-fields MESSAGE,LVSD_FROM --cursor-file /run/lvsd-cursor -u 'lvsd-d*'"
        )
        assert self.may_move or not re.search(
            '"LVSD_FROM":"master"|is withdrawn|while lvsd is away', moves
        ), "an address has moved"
        self.may_move = False
        client = self.cluster["c1"]
        for version, vip in (
            self.vips.items() if self.is_active else ()
        ):  # each step sends the flows through another director
            client.run(["ip", "route", "replace", vip, "via", self.random.choice(self.holders).node.address(version)])
        for (slot, number), connection in self.connections.items():
            try:
                assert self.ask(connection) == number
            except (OSError, ValueError) as error:
                raise AssertionError(f"the connection to server {number} of {slot} was cut: {error!r}") from error
        for slot in filter(self.expected, self.services):
            version, protocol, port = slot
            kind = socket.SOCK_STREAM if protocol == "tcp" else socket.SOCK_DGRAM
            connection = client.in_namespace(lambda: socket.socket(FAMILIES[version], kind))
            connection.settimeout(20)
            try:
                connection.connect((self.vips[version], port))
                number = self.ask(connection)
            except (OSError, ValueError) as error:
                raise AssertionError(f"{slot} does not serve: {error!r}") from error
            assert number in self.expected(slot), f"{slot} gives server {number}"
            if protocol == "udp" or self.connections.setdefault((slot, number), connection) is not connection:
                connection.close()
            elif self.is_active and not is_ours():
                self.wait_for_sync(endpoint(*connection.getsockname()[:2]))

    def wait_for_sync(self, client: str) -> None:
        """The kernel's own module holds a record back for up to three seconds: findings/ipvs-sync-delay.sh."""
        for unit in self.holders:
            wait_for(
                lambda: f" {client} " in unit.node.run(["ipvsadm", "-Lnc"]).stdout,
                PATIENCE,
                f"{unit.name} has {client}",
                0.5,
            )
