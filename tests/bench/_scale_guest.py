# SPDX-License-Identifier: GPL-2.0-or-later
"""`_scale_guest.py SERVERS PART...` measures the parts of scale.py in the machine, and prints the figures as JSON."""

import json
import socket
import statistics
import sys
import tempfile
import time
from collections import defaultdict
from pathlib import Path

from bench._kernel_guest import load_module, unload_modules
from bench._scale_balancers import PATIENCE, SERVER_NETWORK, SERVICE_NETWORK
from bench._scale_balancers import HAProxy, Keepalived, Lvsd, Server, Service, Site
from labkit import topology
from labkit.cluster import Cluster
from labkit.waiting import leaps_of_at_most, wait_for

DOOMED_PORT, FLAPPING_PORT = 81, 82
ROUNDS = 4  # periodic work falls into some of them, so the cheapest counts


class Bench:
    def __init__(self, cluster, size: int):
        self.size = size
        self.director, self.partner, self.hosts = cluster["d1"], cluster["d2"], cluster["s1"]
        self.figures = defaultdict(dict)

        self.hosts.run(["ip", "route", "add", "local", SERVER_NETWORK, "dev", "lo"])
        self.hosts.serve("servers", "0.0.0.0:80")
        for node in self.director, self.partner:
            node.run(["ip", "route", "add", SERVER_NETWORK, "via", self.hosts.address()])
            node.run(["ip", "route", "add", "local", SERVICE_NETWORK, "dev", "lo"])

    def note(self, name: str, column: str, figure: float) -> None:
        print(f"{name}; {column}: {figure:.1f}", file=sys.stderr, flush=True)
        self.figures[name][column] = figure

    def with_module(self, kind, site: Site):
        unload_modules()
        load_module("stock" if kind is Keepalived else "ours")
        return kind(self.director, site)

    def servers(self) -> None:
        for column, size in ("100 servers", 100), ("lvsd", self.size):
            site = Site.with_servers(size)
            flapping = Service("flapping", "198.19.255.1", [Server("10.127.0.1", FLAPPING_PORT)], interval=1)
            flapping.servers.append(Server("10.127.0.2"))
            site.services.append(flapping)

            with self.with_module(Lvsd, site) as lvsd:
                with self._listen():
                    lvsd.start()
                lvsd.wait_for_servers(1, flapping)
                lvsd.wait_until_idle()

                self.note(
                    "the status, ms", column, min(lvsd.cost(lambda: lvsd.lvsctl("status")) for _ in range(ROUNDS))
                )
                self._changes(lvsd, flapping, "a", column)
                if size == self.size:
                    self._reloads(lvsd, column)
                lvsd.watch()
                self._changes(lvsd, flapping, "a watched", column)

        with HAProxy(self.director, Site.with_servers(self.size)) as haproxy:
            haproxy.start()
            haproxy.wait_until_idle()
            self._reloads(haproxy, "HAProxy")

    def _listen(self) -> socket.socket:
        return self.hosts.in_namespace(lambda: socket.create_server(("", FLAPPING_PORT), backlog=4096))

    def _changes(self, lvsd: Lvsd, flapping: Service, prefix: str, column: str) -> None:
        service = lvsd.site.services[0]
        server = f"{service.name}/{service.servers[0]}"
        verdicts, drains = [], []
        for _ in range(ROUNDS):
            with self._listen():
                verdicts.append(lvsd.cost(lambda: lvsd.wait_for_servers(2, flapping)))
            verdicts.append(lvsd.cost(lambda: lvsd.wait_for_servers(1, flapping)))

            drains.append(lvsd.cost(lambda: lvsd.lvsctl("drain", server)))
            lvsd.wait_for_servers(9, service)
            lvsd.cost(lambda: lvsd.lvsctl("enable", server))

        self.note(f"{prefix} verdict, ms", column, min(verdicts))
        self.note(f"{prefix} drain, ms", column, min(drains))

    def _reloads(self, balancer, column: str) -> None:
        costs = []
        for weight in 2, 3:
            balancer.site.services[0].servers[1].weight = weight
            costs.append(balancer.cost(balancer.reload))

        self.note("a reload with one change, ms", column, min(costs))
        self.note("memory after two reloads, MB", column, balancer.megabytes())

    def lists(self) -> None:
        """All servers come from lists. The one that changes has a file of its own, since a file is parsed whole."""
        for column, size in ("60 servers", 60), ("lvsd", self.size):
            site = Site.with_servers(size)
            with tempfile.TemporaryDirectory() as folder, self.with_module(Lvsd, site) as lvsd:
                Path(folder).chmod(0o755)
                changing, *others = site.services
                changing.list_file = Path(folder, "changing.json")
                for service in others:
                    service.list_file = Path(folder, "others.json")
                site.write_list(changing.list_file)
                site.write_list(others[0].list_file)
                lvsd.start()
                lvsd.wait_until_idle()

                def add_server():
                    changing.servers.append(Server(f"10.127.0.{len(changing.servers)}"))
                    site.write_list(changing.list_file)
                    lvsd.wait_for_servers(len(changing.servers), changing)

                # The mean includes the writes to the disk, which only some changes cause.
                self.note("a change of one list, ms", column, statistics.mean(lvsd.cost(add_server) for _ in range(40)))

    def deaths(self) -> None:
        interval = self.size // 1000 + 1
        for column, kind in ("lvsd", Lvsd), ("keepalived", Keepalived):
            site = Site.with_servers(self.size, interval)
            for service in site.services:
                for server in service.servers[:3]:
                    server.port = DOOMED_PORT

            doomed = self.hosts.serve("doomed", f"0.0.0.0:{DOOMED_PORT}")
            with self.with_module(kind, site) as balancer:
                balancer.start()
                time.sleep(2 * interval)

                before = balancer.milliseconds()
                doomed.stop()
                balancer.wait_for_servers(self.size * 7 // 10)
                time.sleep(1)
                self.note("three in ten servers die, ms", column, balancer.milliseconds() - before)

    def routers(self) -> None:
        site = Site(routers=500)
        for column, kind in ("lvsd", Lvsd), ("keepalived", Keepalived):
            with self.with_module(kind, site) as master, kind(self.partner, site) as backup:
                master.start()
                wait_for(lambda: master.addresses() == site.routers, PATIENCE, "it has all addresses", 0.5)
                master.start_partner(self.partner)
                time.sleep(15)

                before = master.milliseconds()
                time.sleep(10)
                self.note("500 routers at rest, ms/s", column, (master.milliseconds() - before) / 10)
                assert (master.addresses(), backup.addresses()) == (site.routers, 0)


def main() -> None:
    size, *parts = sys.argv[1:]
    with leaps_of_at_most(0.05), Cluster(topology.nat(directors=2, servers=1, clients=0)) as cluster:
        bench = Bench(cluster, int(size))
        for part in parts:
            getattr(bench, part)()
    print(json.dumps(bench.figures))


if __name__ == "__main__":
    main()
