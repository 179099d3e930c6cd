# SPDX-License-Identifier: GPL-2.0-or-later
"""A topology made real: namespaces, bridges, and processes in them. The same natively and in a virtual machine.

    with Cluster(topology.dr()) as cluster:
        cluster["s1"].serve("web", "0.0.0.0:80")
        cluster["c1"].run(["ping", "-c1", "10.77.0.11"])

Names carry the process id of the one who made them, so that several clusters live side by side and the remains of
a killed one are recognised (and removed by the next). Leaving the block ends every process in the namespaces and
removes everything, also on Ctrl-C and SIGTERM.
"""

import atexit
import ctypes
import fcntl
import itertools
import json
import os
import shutil
import signal
import socket
import struct
import subprocess
import tempfile
import threading
from contextlib import contextmanager, nullcontext, suppress
from pathlib import Path

from .say import LabError
from .topology import COMMON_SYSCTLS, Topology
from .waiting import wait_for

NETNS = Path("/run/netns")
PREFIX = "lvsdlab"
CLONE_NEWNET = 0x40000000
SIOCGIFFLAGS, IFF_UP, IFF_RUNNING = 0x8913, 0x1, 0x40
RTM_NEWADDR, RTM_GETADDR, NLM_F_DUMP_REQUEST, IFA_ADDRESS, IFA_LOCAL = 20, 22, 0x301, 1, 2
PATIENCE = 60.0  # seconds
# VRRP's groups must reach everybody: no snooping; and a port forwards from its first moment.
ADD_BRIDGE = "link add br0 type bridge stp_state 0 forward_delay 0 mcast_snooping 0"

_numbers = itertools.count(1)
_libc = ctypes.CDLL(None, use_errno=True)


def _enter(namespace) -> None:
    if _libc.setns(namespace.fileno(), CLONE_NEWNET) != 0:
        raise OSError(ctypes.get_errno(), f"setns to {namespace.name}")


def enter_namespace(name: str) -> None:
    """Moves the calling thread into the network namespace."""
    with open(NETNS / name, "rb", buffering=0) as namespace:
        _enter(namespace)


@contextmanager
def _visiting(name: str):
    """Children inherit the thread's namespace. A preexec_fn would make Python use fork(), which is slow under emulation."""
    with open("/proc/thread-self/ns/net", "rb", buffering=0) as home:
        try:
            enter_namespace(name)
            yield
        finally:
            _enter(home)


def _in_namespace(namespace: str, function):
    result = {}

    def body():
        try:
            enter_namespace(namespace)
            result["value"] = function()
        except BaseException as error:
            result["error"] = error

    thread = threading.Thread(target=body)
    thread.start()
    thread.join()
    if "error" in result:
        raise result["error"]
    return result["value"]


def _links_run() -> bool:
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as any_socket:
        for _, name in socket.if_nameindex():
            answer = fcntl.ioctl(any_socket, SIOCGIFFLAGS, struct.pack("16sH22x", name.encode(), 0))
            flags = struct.unpack_from("16sH", answer)[1]
            if flags & IFF_UP and not flags & IFF_RUNNING:
                return False
    return True


def _records(data: bytes, header: str):
    """The type and the content of each netlink message or attribute."""
    at = 0
    while at < len(data):
        size, kind = struct.unpack_from(header, data, at)
        yield kind, data[at + struct.calcsize(header) : at + size]
        at += size + -size % 4


def _addresses():
    """Tests poll this. Starting ip(8) each time would keep the processors busy."""
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, socket.NETLINK_ROUTE) as kernel:
        kernel.send(struct.pack("IHH16x", 24, RTM_GETADDR, NLM_F_DUMP_REQUEST))
        while True:
            for kind, message in _records(kernel.recv(65536), "IH10x"):
                if kind != RTM_NEWADDR:
                    return
                attributes = dict(_records(message[8:], "HH"))
                yield socket.inet_ntop(message[0], attributes.get(IFA_LOCAL) or attributes[IFA_ADDRESS])


class Process:
    """A daemon in a node; its output is in the file `log`."""

    def __init__(self, name: str, popen: subprocess.Popen, log: Path):
        self.name = name
        self.popen = popen
        self.log = log

    @property
    def pid(self) -> int:
        return self.popen.pid

    def alive(self) -> bool:
        return self.popen.poll() is None

    def send(self, number: int) -> None:
        self.popen.send_signal(number)

    def stop(self, number: int = signal.SIGTERM, timeout: float = PATIENCE) -> int:
        """Sends the signal, waits for the end, and returns the exit status as of Popen.wait()."""
        self.popen.send_signal(number)
        return self.popen.wait(timeout)

    def output(self) -> str:
        return self.log.read_text(errors="replace")


class NodeHandle:
    """One namespace: run programs in it to their end, start daemons, end everything."""

    def __init__(self, node, namespace: str, directory: Path):
        self.spec = node
        self.name = node.name
        self.namespace = namespace
        self.directory = directory  # the node's own, for sockets, state and logs
        self.processes: list[Process] = []

    def address(self, version: int = 4, link: int = 0) -> str:
        return self.spec.address(version, link)

    def run(self, command, check: bool = True, timeout: float = 240.0, **options) -> subprocess.CompletedProcess:
        stdin = subprocess.DEVNULL if options.get("input") is None else None
        with _visiting(self.namespace):
            done = subprocess.run(
                [str(word) for word in command],
                text=True,
                timeout=timeout,
                stdin=stdin,
                stdout=subprocess.PIPE,
                stderr=subprocess.PIPE,
                **options,
            )
        if check and done.returncode != 0:
            words = " ".join(str(word) for word in command)
            raise AssertionError(f"{self.name}: {words}: status {done.returncode}\n{done.stdout}{done.stderr}")
        return done

    def start(self, name: str, command, **options) -> Process:
        """Starts a daemon. A second one of the same name goes on in the same log."""
        log = self.directory / f"{name}.log"
        with open(log, "ab") as output, _visiting(self.namespace):
            popen = subprocess.Popen(
                [str(word) for word in command],
                stdout=output,
                stderr=subprocess.STDOUT,
                stdin=subprocess.DEVNULL,
                start_new_session=True,
                cwd=self.directory,
                **options,
            )
        process = Process(name, popen, log)
        self.processes.append(process)
        return process

    def serve(self, name: str, *ends: str) -> Process:
        """Starts lab-load as a server that answers with the name of the node, and waits until it listens at all ends."""
        starts = sum(process.name == name for process in self.processes) + 1
        process = self.start(
            name, ["lab-load", "echo", *(word for end in ends for word in ("--listen", end)), "--id", self.name]
        )
        wait_for(lambda: process.output().count("listening\n") == starts, 60, f"{name} of {self.name} listens")
        return process

    def in_namespace(self, function):
        """Calls function() in a thread that lives in the namespace: for sockets and /proc/sys."""
        return _in_namespace(self.namespace, function)

    def sysctl(self, settings: dict) -> None:
        def write():
            for key, value in settings.items():
                Path("/proc/sys", key.replace(".", "/")).write_text(str(value))

        self.in_namespace(write)

    def accept_tunnels(self, *versions: int) -> None:
        """Unpacks IP in IP of these versions, as a real server must. It loads modules, so it needs the lab's machine."""
        if 4 in versions:
            self.run(["sh", "-ec", "modprobe ipip; ip link set tunl0 up"])
            self.sysctl({"net.ipv4.conf.tunl0.rp_filter": 0})
        if 6 in versions:
            self.run(["sh", "-ec", "modprobe ip6_tunnel; ip link set ip6tnl0 up"])

    def add_host_route(self, server: str) -> None:
        """docs/dr.md asks for it before a change to direct routing with the kernel's own module."""
        self.run(["ip", "route", "add", server, "via", server, "dev", "eth0", "onlink"])

    def addresses(self) -> set[str]:
        """All addresses in the node, without prefix length."""
        with _visiting(self.namespace):
            return set(_addresses())

    def pids(self) -> list[int]:
        return _pids(self.namespace)

    def kill_all(self) -> None:
        """Ends every process in the node at once, also what daemons have left behind."""
        _kill_all(self.namespace)
        for process in self.processes:
            process.popen.wait()


class Cluster:
    def __init__(self, topology: Topology):
        self.topology = topology
        self.prefix = f"{PREFIX}-{os.getpid()}-{next(_numbers)}"
        self.directory = Path(tempfile.gettempdir()) / self.prefix
        self.nodes = {
            node.name: NodeHandle(node, f"{self.prefix}-{node.name}", self.directory / node.name)
            for node in topology.nodes
        }
        self._port_indexes = itertools.count(100)
        self._removed = False

    def __getitem__(self, name: str) -> NodeHandle:
        return self.nodes[name]

    def with_role(self, role: str) -> list[NodeHandle]:
        return [self.nodes[node.name] for node in self.topology.with_role(role)]

    @property
    def namespaces(self) -> list[str]:
        return [self._bridge(network) for network in self.topology.networks] + [
            node.namespace for node in self.nodes.values()
        ]

    def __enter__(self) -> "Cluster":
        _end_orderly_on_signals()
        remove_remains()
        atexit.register(self.remove)
        try:
            self._build()
        except BaseException:
            self.remove()
            raise
        return self

    def __exit__(self, *_) -> None:
        self.remove()

    def unplug(self, name: str, link: int | None = None) -> None:
        """Pulls the cable of one link of a node, or all, at the bridges' end."""
        self._set_ports(name, "down", link)

    def isolate(self, name: str) -> None:
        """The bridges no longer forward a node's packets. Its links keep their carrier."""
        self._set_ports(name, "nomaster")

    def plug(self, name: str) -> None:
        """Puts the cables back and waits until the links are running."""
        self._set_ports(name, "master br0 up")
        wait_for(self._all_links_run, PATIENCE, f"the links of {name} are running again")

    def rebuild(self, name: str) -> None:
        """Gives a node a new namespace, as a boot would. Only the MAC addresses stay."""
        node = self.nodes[name]
        macs = [
            (link["ifname"], link["address"])
            for link in json.loads(node.run(["ip", "-j", "link", "show", "type", "veth"]).stdout)
        ]
        _ip([f"link del {interface}" for interface, _ in macs], namespace=node.namespace)
        _remove([node.namespace])
        _ip([f"netns add {node.namespace}"])
        self._add_interfaces([node])
        _ip(
            [*(f"link set {interface} address {mac}" for interface, mac in macs), *_address_lines(node.spec)],
            namespace=node.namespace,
        )
        self.plug(name)

    def set_loss(self, percent: float) -> None:
        """The bridges drop this share of the packets to each node."""
        for network in self.topology.networks:
            lines = "".join(f"qdisc replace dev {port} root netem loss {percent}%\n" for port in self._ports(network))
            subprocess.run(["tc", "-n", self._bridge(network), "-batch", "-"], input=lines, text=True, check=True)

    def _set_ports(self, name: str, state: str, only: int | None = None) -> None:
        for index, link in enumerate(self.topology.named(name).links):
            if only in (None, index):
                _ip([f"link set {name}.{index} {state}"], namespace=self._bridge(link.network))

    def logs(self) -> str:
        """The end of every log of the cluster, for a failure's report."""
        parts = []
        for node in self.nodes.values():
            for log in sorted(node.directory.glob("*.log")):
                lines = log.read_text(errors="replace").splitlines()[-40:]
                parts.append(f"--- {node.name}: {log.name}\n" + "\n".join(lines))
        return "\n".join(parts)

    def remove(self) -> None:
        if self._removed:
            return
        self._removed = True
        atexit.unregister(self.remove)
        _remove(self.namespaces)
        for node in self.nodes.values():
            for process in node.processes:
                process.popen.wait()
        shutil.rmtree(self.directory, ignore_errors=True)

    def _bridge(self, network: str) -> str:
        return f"{self.prefix}-net-{network}"

    def _build(self) -> None:
        shutil.rmtree(self.directory, ignore_errors=True)
        for node in self.nodes.values():
            node.directory.mkdir(parents=True)
        _ip([f"netns add {name}" for name in self.namespaces])
        self._add_interfaces(self.nodes.values())
        for network in self.topology.networks:
            ports = [f"link set {port} master br0 up" for port in self._ports(network)]
            _ip(["link set lo up", ADD_BRIDGE, "link set br0 up", *ports], namespace=self._bridge(network))
        for node in self.nodes.values():
            _ip(_address_lines(node.spec), namespace=node.namespace)
        wait_for(self._all_links_run, PATIENCE, "every interface of the cluster is running")

    # The kernel switches a fresh link on in its own time and drops what is sent until then.
    def _all_links_run(self) -> bool:
        return all(_in_namespace(name, _links_run) for name in self.namespaces)

    def _ports(self, network: str) -> list[str]:
        return [
            f"{node.name}.{index}"
            for node in self.topology.nodes
            for index, link in enumerate(node.links)
            if link.network == network
        ]

    def _add_interfaces(self, nodes) -> None:
        for node in nodes:
            node.sysctl({**COMMON_SYSCTLS, **node.spec.sysctls})
        # The kernel reports the carrier of a veth up to a second late if both ends have the same index.
        _ip(
            [
                f"link add {node.name}.{index} index {next(self._port_indexes)} netns {self._bridge(link.network)} "
                f"type veth peer name eth{index} netns {node.namespace}"
                for node in nodes
                for index, link in enumerate(node.spec.links)
            ]
        )


def _address_lines(node) -> list[str]:
    lines = ["link set lo up", *(f"addr add {address} dev lo" for address in node.loopback)]
    for index, link in enumerate(node.links):
        lines.append(f"link set eth{index} up")
        lines += [
            f"addr add {address} dev eth{index}" + (" nodad" if ":" in address else "") for address in link.addresses
        ]
    return lines + [f"route add {route.removeprefix('-6 ')}" for route in node.routes]  # its addresses give the family


def remove_remains() -> None:
    """Removes what labs that were killed have left behind."""
    places = [*NETNS.glob(f"{PREFIX}-*"), *Path(tempfile.gettempdir()).glob(f"{PREFIX}-*")]
    for place in places:
        owner = place.name.split("-")[1]
        if not owner.isdigit() or Path("/proc", owner).exists():
            continue
        if place.parent == NETNS:
            _remove([place.name])
        else:
            shutil.rmtree(place, ignore_errors=True)


def _ip(lines: list[str], namespace: str | None = None) -> None:
    """Runs many ip(8) commands; batches because starting a program is what costs time under emulation."""
    batch = "".join(line + "\n" for line in lines)
    with _visiting(namespace) if namespace else nullcontext():
        done = subprocess.run(
            ["ip", "-batch", "-"], input=batch, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT
        )
    if done.returncode != 0:
        raise LabError(f"ip in {namespace or 'this namespace'}: {done.stdout.strip()}\n{batch}")


def _pids(*namespaces: str) -> list[int]:
    def identity(path) -> tuple | None:
        with suppress(OSError):
            found = os.stat(path)
            return found.st_dev, found.st_ino

    wanted = {identity(NETNS / name) for name in namespaces} - {None}
    return [int(pid) for pid in os.listdir("/proc") if pid.isdigit() and identity(f"/proc/{pid}/ns/net") in wanted]


def _kill_all(*namespaces: str) -> None:
    def nobody_left() -> bool:
        pids = [pid for pid in _pids(*namespaces) if not _is_zombie(pid)]
        for pid in pids:
            try:
                os.kill(pid, signal.SIGKILL)
            except ProcessLookupError:
                pass
        return not pids

    wait_for(nobody_left, PATIENCE, f"every process in {', '.join(namespaces)} is gone", interval=0.005)


def _is_zombie(pid: int) -> bool:
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] == "Z"
    except OSError:
        return True


def _remove(namespaces: list[str]) -> None:
    present = [name for name in namespaces if (NETNS / name).exists()]
    if present:
        _kill_all(*present)
        subprocess.run(
            ["ip", "-force", "-batch", "-"],
            input="".join(f"netns del {name}\n" for name in present),
            text=True,
            stderr=subprocess.DEVNULL,
        )


def _end_orderly_on_signals() -> None:
    """SIGTERM and SIGHUP end Python without running anything; make them unwind the stack like Ctrl-C does."""

    def unwind(number, _frame):
        raise SystemExit(128 + number)

    if threading.current_thread() is not threading.main_thread():
        return
    for number in (signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) == signal.SIG_DFL:
            signal.signal(number, unwind)
