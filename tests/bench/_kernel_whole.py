# SPDX-License-Identifier: GPL-2.0-or-later
"""Whole short connections through the director of _kernel_guest.py, from the first packet until the entry has expired.

All work of the machine counts, also that of timers. The same run with packets that never reach the stack is subtracted.
"""

import re
import time
from pathlib import Path

OPENING, CLOSING = ">syn <syn >ack", ">fin <fin >ack"
PACKETS = {"TCP, 10 packets": f"{OPENING} >data <ack <data >ack {CLOSING}",
           "TCP, 26 packets": f"{OPENING} {'>data <data <data <data >ack ' * 4} {CLOSING}",
           "UDP, 2 packets": ">udp <udp"}
SERVERS = [f"10.2.1.{number}" for number in range(1, 11)]
MAC = "02:00:00:00:00:01"
OPEN = 10_000  # other connections, so that the table is not empty
TIMEOUT = 120  # seconds, of closed TCP connections and of UDP


def busy() -> int:
    """Nanoseconds this machine has worked, however long it has slept."""
    text = Path("/proc/timer_list").read_text()
    return int(re.search(r"now at (\d+)", text)[1]) - sum(map(int, re.findall(r"_sleeptime *: (\d+)", text)))


class Connections:
    """The packets enter by the device `source`, and leave by `sink` for the next hop `router`."""

    def __init__(self, bench, vip: str, is_nat: bool, source: str, sink: str, router: str):
        self.bench, self.vip, self.is_nat, self.source, self.sink = bench, vip, is_nat, source, sink
        # Among equals, wlc takes the newest server.
        table = "".join(f"-A {kind} {vip}:80 -s wlc\n" + "".join(f"-a {kind} {vip}:80 -r {server} {'-m' if is_nat else '-g'}\n"
                                                                 for server in reversed(SERVERS)) for kind in ("-t", "-u"))
        bench.sh(f"""echo 1 > /proc/sys/net/ipv6/conf/all/disable_ipv6
            ip route add default via {router}; ip route add 10.2.1.0/24 via {router}
            ipvsadm --set 1000000 {TIMEOUT} {TIMEOUT}; ipvsadm -R <<END\n{table}END""", inside=True)
        self.send("tap0", "12.0.0.0", OPEN, f"{OPENING} >data <data")  # a card would take minutes for them
        time.sleep(TIMEOUT)

    def send(self, device: str, first_client: str, count: int, packets: str) -> int:
        return self.bench.tool("whole", device, MAC, first_client, self.vip, SERVERS[0] if self.is_nat else "-", count,
                               *packets.split(), inside=device == "tap0")

    def counters(self) -> tuple[int, int, int]:
        """The packets that IPVS has handled, those that have left, and the connections in the table."""
        with self.bench.inside():
            totals, table = (Path("/proc/thread-self/net", name).read_text().splitlines() for name in ("ip_vs_stats", "ip_vs"))
        return (sum(int(word, 16) for word in totals[2].split()[1:3]), self.bench.sent(self.sink),
                sum(int(word) for line in table if "-> 0A" in line for word in line.split()[-2:]))

    def cost(self, packets: str, out: bool = True) -> float:
        """The least of five runs, with the generator. Periodic work of the machine adds 3 million instructions to some runs,
        also to those whose packets reach no stack."""
        def once() -> float:
            before, begun = self.counters(), busy()
            sent = self.send(self.source, "11.0.0.0", count, packets)
            time.sleep(TIMEOUT + 20)
            spent = busy() - begun
            found = [now - then for now, then in zip(self.counters(), before)]
            if found != [sent * out, sent * out, 0]:
                raise SystemExit(f"{self.bench.module}: {sent} packets were sent; handled, left, and connections that stay: {found}")
            return spent / count

        count = len(SERVERS) * (2500 // len(packets.split()) // self.bench.scale)
        return min(once() for _ in range(5))
