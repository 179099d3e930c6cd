# SPDX-License-Identifier: GPL-2.0-or-later
"""A SYN flood and honest clients at the same time, with real TCP at both ends. It works with either module.

    honest clients, kernel-load --out--in-- director, NAT --back--out-- server

A director with room for `room` connections keeps a half-open one for a minute. So it can schedule room / 60 of them a
second, and the flood is a multiple of that. A module without `conn_max` takes as much memory as the flood asks for.
Run it in a machine that counts instructions: there the host's load delays no packet.
"""

import contextlib
import os
import selectors
import socket
import struct
import subprocess
import time
from dataclasses import dataclass, field
from pathlib import Path

from kmod.vm import stage

VIP, SERVER, MAC = "192.0.2.1", "10.0.1.2", "02:00:00:00:00:01"
HALF_OPEN = 60  # seconds that a half-open connection lives
ESTABLISHED = 20
PACE = 0.1  # seconds between two bytes of an established connection, and between two new connections
NEW = 50
PATIENCE = 4  # seconds for a new connection and its first answer
TOTAL_RETRANS = 100  # offset in struct tcp_info

WIRING = {
    "director": f"""link set lo up
link set in address {MAC} up
link set back up
addr add 10.0.0.1/24 dev in
addr add 10.0.1.1/24 dev back
addr add {VIP}/32 dev lo
neigh add 10.0.0.3 lladdr 02:00:00:00:00:03 dev in nud permanent
route add default via 10.0.0.3""",  # answers to forged addresses leave for nobody
    "client": "link set out up\naddr add 10.0.0.2/24 dev out\nroute add default via 10.0.0.1",
    "server": f"link set out up\naddr add {SERVER}/24 dev out\nroute add default via 10.0.1.1",
}


@dataclass
class Outcome:
    syns: int = 0  # forged ones
    seconds: float = 0
    exchanged: int = 0  # bytes that established connections sent and got back
    lost: int = 0  # segments that either of their ends sent again, and bytes that never came back
    waits: list[float] = field(
        default_factory=list
    )  # seconds until the first answer, for each new connection that got one
    connections: int = 0  # in the director at the end

    def served(self) -> float:
        """Percent of the new connections."""
        return 100 * len(self.waits) / NEW


def run(words: str, text: str | None = None) -> None:
    subprocess.run(words.split(), input=text, text=True, check=True)


class Siege:
    def __init__(self, stack: contextlib.ExitStack, room: int):
        self.stack = stack
        self.home = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
        stack.callback(os.close, self.home)
        stack.callback(stage.enter, self.home)
        self.places = {name: stage.new_namespace() for name in WIRING}
        for namespace in self.places.values():
            stack.callback(os.close, namespace)
        self._wire_up(room)
        self.selector = stack.enter_context(selectors.DefaultSelector())
        self.outcome = Outcome()
        self.accepted: list[socket.socket] = []
        stage.enter(self.places["server"])
        listener = stack.enter_context(socket.create_server((SERVER, 80), backlog=1024))
        self.selector.register(listener, selectors.EVENT_READ, self._accept)
        stage.enter(self.places["client"])

    def _wire_up(self, room: int) -> None:
        stage.enter(self.places["director"])
        for link, peer in (("in", "client"), ("back", "server")):
            run(f"ip link add {link} type veth peer name out netns /proc/{os.getpid()}/fd/{self.places[peer]}")
        for name, commands in WIRING.items():
            stage.enter(self.places[name])
            run("ip -batch -", commands + "\n")
        stage.enter(self.places["director"])
        stage.write("/proc/sys/net/ipv4/ip_forward", 1)
        run("ipvsadm -R", f"-A -t {VIP}:80 -s rr\n-a -t {VIP}:80 -r {SERVER}:80 -m\n")
        if os.path.exists("/proc/sys/net/ipv4/vs/conn_max"):
            stage.write("/proc/sys/net/ipv4/vs/conn_max", room)

    def _accept(self, listener: socket.socket) -> None:
        self.accepted.append(self.stack.enter_context(listener.accept()[0]))
        self.selector.register(self.accepted[-1], selectors.EVENT_READ, lambda one: one.send(one.recv(64)))

    def connect(self, on_answer) -> socket.socket:
        """It sends one byte as soon as it can."""

        def connected(one: socket.socket) -> None:
            if one.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR):
                self.selector.unregister(one)
                return
            one.send(b"x")
            self.selector.modify(one, selectors.EVENT_READ, lambda same: on_answer(len(same.recv(64))))

        client = self.stack.enter_context(socket.socket())
        client.setblocking(False)
        client.connect_ex((VIP, 80))
        self.selector.register(client, selectors.EVENT_WRITE, connected)
        return client

    def newcomer(self) -> None:
        begun = time.monotonic()

        def answered(_size: int) -> None:
            if time.monotonic() - begun <= PATIENCE:
                self.outcome.waits.append(time.monotonic() - begun)

        self.connect(answered)

    def echoed(self, size: int) -> None:
        self.outcome.exchanged += size

    def serve(self, seconds: float) -> None:
        end = time.monotonic() + seconds
        while (left := end - time.monotonic()) > 0:
            for key, _ in self.selector.select(left):
                key.data(key.fileobj)

    def connections(self) -> int:
        stage.enter(self.places["director"])
        return sum(map(int, Path("/proc/thread-self/net/ip_vs").read_text(encoding="ascii").split()[-2:]))


def sent_again(ends: list[socket.socket]) -> int:
    return sum(
        struct.unpack_from("=I", end.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 128), TOTAL_RETRANS)[0]
        for end in ends
    )


def besiege(load: str, room: int, times: int) -> Outcome:
    """`times` what the director can schedule; 0: no flood. New clients come when the flood has sent more than there is room for."""
    with contextlib.ExitStack() as stack:
        siege = Siege(stack, room)
        outcome = siege.outcome
        clients = [siege.connect(siege.echoed) for _ in range(ESTABLISHED)]
        assert stage.wait_until(
            lambda: siege.serve(PACE) or outcome.exchanged == ESTABLISHED, 20
        ), "the clients are connected"
        ends = clients + siege.accepted
        before, outcome.exchanged = sent_again(ends), 0
        filling = round(1.2 * HALF_OPEN / times / PACE) if times else 0
        turns = filling + NEW + round(PATIENCE / PACE)
        with subprocess.Popen(
            [load, "flood", "out", MAC, "11.0.0.0", VIP, str(times * room // HALF_OPEN)],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
        ) as flood:
            flood.stdout.readline()  # it has begun
            begun = time.monotonic()
            for turn in range(turns):
                for client in clients:
                    client.send(b"x")
                if filling <= turn < filling + NEW:
                    siege.newcomer()
                siege.serve(PACE)
            outcome.seconds = time.monotonic() - begun
            outcome.syns = int(flood.communicate()[0])
        outcome.lost = sent_again(ends) - before + turns * ESTABLISHED - outcome.exchanged
        outcome.connections = siege.connections()
        return outcome
