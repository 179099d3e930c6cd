# SPDX-License-Identifier: GPL-2.0-or-later
"""Applications whose servers come and go, as pods do, and their clients. It works on the host and in the virtual machine.

All pods of a node share one thread. A pod sends its application's name and its own address, and closes.
"""

import selectors
import socket
import threading
import time
from collections import Counter
from contextlib import AbstractContextManager, suppress
from dataclasses import dataclass

from .director import make_members
from .waiting import wait_for

POD_NETWORK = "10.1.0.0/16"
POD_PORT = 8080


def pod_address(number: int) -> str:
    return f"10.1.{number // 250}.{number % 250 + 1}"


class Pods(AbstractContextManager):
    def __init__(self, node, directors):
        """The node gets all addresses of POD_NETWORK, and the directors get a route to it."""
        node.run(["ip", "route", "add", "local", POD_NETWORK, "dev", "lo"])
        for director in directors:
            director.run(["ip", "route", "add", POD_NETWORK, "via", node.address()])

        self.connections = Counter()  # by address, of clients and of checks
        self._node = node
        self._listeners = {}
        self._selector = selectors.DefaultSelector()
        self._lock = threading.Lock()
        self._is_ending = False
        self._thread = threading.Thread(target=self._serve)
        self._thread.start()

    def __exit__(self, *_):
        self._is_ending = True
        self._thread.join()
        for address in list(self._listeners):
            self.stop(address)

    def start(self, application: str, address: str) -> None:
        listener = self._node.in_namespace(lambda: socket.create_server((address, POD_PORT)))
        listener.setblocking(False)
        with self._lock:
            self._listeners[address] = listener
            self._selector.register(listener, selectors.EVENT_READ, (application, address))

    def stop(self, address: str) -> None:
        with self._lock, self._listeners.pop(address) as listener:
            self._selector.unregister(listener)

    def _serve(self):
        while not self._is_ending:
            for key, _ in self._selector.select(0.1):
                with self._lock, suppress(OSError), key.fileobj.accept()[0] as connection:
                    self.connections[key.data[1]] += 1
                    connection.sendall(" ".join(key.data).encode())


@dataclass(frozen=True)
class Reply:
    application: str  # empty: the request has failed
    pod: str = ""


def ask(address: str, port: int, timeout: float = 10) -> Reply:
    """Makes one request from the namespace of this thread."""
    with suppress(OSError), socket.create_connection((address, port), timeout) as connection:
        return Reply(*connection.recv(100).decode().split(" "))
    return Reply("")


class Rollout:
    """Replaces one of the two pods of each application, twenty applications at a time, under requests.

    Each new pod gets an address that another application has left a moment before.
    """

    WAVE = 20
    GRACE = 3  # seconds for which a retired pod still serves
    FIRST_PORT = 2000

    def __init__(self, cluster, source, pods: Pods, applications: int):
        self.cluster = cluster
        self.source = source
        self.pods = pods
        self.ports = {f"app{n}": self.FIRST_PORT + n for n in range(applications)}
        self.old_pods = {name: pod_address(2 * n) for n, name in enumerate(self.ports)}
        self.free = [pod_address(2 * applications + n) for n in range(self.WAVE)]

        self.faults = []  # sentences
        self.requests = 0
        self.delays = []  # seconds from a change in the source until the clients see it
        self._asked = list(self.ports)
        self._first_reply = {}  # the time, by Reply
        self._last_reply = {}

        for n, name in enumerate(self.ports):
            source.add_service(name, POD_PORT)
            for address in pod_address(2 * n), pod_address(2 * n + 1):
                pods.start(name, address)
                source.add_server(name, address)

    def config(self, forward: str) -> str:
        network = self.cluster.topology
        text = self.source.provider_table("fleet", networks=[POD_NETWORK])
        text += f"""
[virtual_router.outside]
interface = "eth0"
vrid = 51
addresses = ["{network.vip}/24"]
[virtual_router.inside]
interface = "eth1"
vrid = 52
addresses = ["{network.gateway}/24"]
[sync_group.both]
routers = ["outside", "inside"]
"""
        for name, port in self.ports.items():
            text += f"""
[virtual_service.{name}]
address = "{network.vip}:{port}"
forward = "{forward}"
scheduler = "rr"
servers = [{{ from = "fleet", name = "{self.source.list_name(name)}" }}]
check = {{ kind = "tcp", interval = "5s" }}
"""
        return text

    def wait_until_served(self) -> None:
        def are_all_served():
            return all(ask(self.cluster.topology.vip, port).application == name for name, port in self.ports.items())

        wait_for(lambda: self.cluster["c1"].in_namespace(are_all_served), 120, "each application is served", 0.5)

    def run(self) -> None:
        client = threading.Thread(target=self.cluster["c1"].in_namespace, args=[self._make_requests])
        client.start()
        try:
            names = list(self.ports)
            for first in range(0, len(names), self.WAVE):
                self._roll(names[first : first + self.WAVE])
        finally:
            self._asked = []
            client.join()

    def _roll(self, names: list[str]) -> None:
        self._asked = names
        added = {}
        for name, address in zip(names, self.free):
            self.pods.start(name, address)
            self.source.add_server(name, address)
            added[Reply(name, address)] = time.monotonic()

        retired = {}
        for name in names:
            self.source.retire_server(name, self.old_pods[name])
            retired[Reply(name, self.old_pods[name])] = time.monotonic()

        time.sleep(self.GRACE)
        for old in retired:
            self.pods.stop(old.pod)
            self.source.remove_server(old.application, old.pod)
        self.free = [old.pod for old in retired]

        self.delays += [self._first_reply.get(pod, float("inf")) - since for pod, since in added.items()]
        self.delays += [self._last_reply.get(pod, since) - since for pod, since in retired.items()]

    def _make_requests(self) -> None:
        """Each turn also asks the applications that have just given up the addresses."""
        while names := self._asked:
            former = list(self.ports)[: self.ports[names[0]] - self.FIRST_PORT][-self.WAVE :]
            for name in names + former:
                reply = ask(self.cluster.topology.vip, self.ports[name])
                self.requests += 1
                self._last_reply[reply] = time.monotonic()
                self._first_reply.setdefault(reply, time.monotonic())
                if reply.application != name:
                    self.faults.append(f"a request for {name} got {reply}")
            time.sleep(0.03)


def assert_rolls(cluster, source, forward: str, applications: int = 200) -> None:
    """The applications roll without a fault, and then are served by directors that boot while the source is dead.

    The cluster is topology.nat() with two directors. The source runs on s1, and the pods on s2.
    """
    directors = [cluster["d1"], cluster["d2"]]
    with Pods(cluster["s2"], directors) as pods:
        rollout = Rollout(cluster, source, pods, applications)
        members = make_members(directors, rollout.config(forward))
        rollout.wait_until_served()
        history = members[0].json("history")

        rollout.run()
        delays = sorted(rollout.delays)
        slowest_of_99 = delays[len(delays) * 99 // 100 - 1]
        print(f"{rollout.requests} requests; {len(delays)} changes, half in force within ", end="")
        print(f"{delays[len(delays) // 2]:.2f} s, 99 % within {slowest_of_99:.2f} s")
        assert rollout.faults == []
        assert slowest_of_99 <= 1
        assert members[0].json("history") == history

        source.kill()
        for member in members:
            wait_for(lambda: member.evidence("server-list"), 60, "it misses the source")
        for member in members:
            assert member.stop() == 0
        for member in members:
            member.start()

        rollout.wait_until_served()
        for member in members:
            wait_for(lambda: [each.split(":")[0] for each in member.alerts()] == ["server-list"], 60, "one alert")
