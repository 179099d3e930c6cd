# SPDX-License-Identifier: GPL-2.0-or-later
"""The faults and maintenance jobs of the benchmark `availability`. Both mixes were fixed before their first measurement.

Each begins while d1 serves, lasts for `seconds` unless it has a time of its own, and ends with its repair.
"""

import contextlib
import os
import signal
import time

from bench import _availability_services as services
from bench._availability_services import READS, ROUND_ROBIN, WRITES
from bench._availability_site import INSIDE, NETWORKS, OUTSIDE, Site
from labkit.etcd import Etcd
from labkit.routers import VIP
from labkit.split_brain import both_ways
from labkit.waiting import wait_for

UPLINK = both_ways("d1", "d2", "c1") + both_ways("h1", "d2", "c1")
PAUSE, LONE_MASTER = "all networks pause for 2 s", "etcd restarts while the backup is off"
ISOLATED = "the master is cut from backup and witness"
DOWNTIME = 3  # seconds that a server needs to restart, or a cluster manager to promote a replica


def cut_for(site: Site, seconds: float, ways: list, *networks: int) -> None:
    with site.cut(ways, *networks):
        time.sleep(seconds)


def dead_port(site: Site, seconds: float, name: str, network: int) -> None:
    cut_for(site, seconds, site.all_ways_of(name), network)


def power_loss(site: Site, seconds: float, director) -> None:
    director.halt()
    with site.cut(site.all_ways_of(director.node.name), *NETWORKS):
        director.power_off()
        time.sleep(seconds)
    director.start()


def lost_carrier(site: Site, seconds: float) -> None:
    site.cluster.unplug("d1", OUTSIDE)
    time.sleep(seconds)
    site.cluster.plug("d1")


def uplink_and_tracker(site: Site, seconds: float) -> None:
    site.d2.set_light_tracker("down")
    time.sleep(3)
    cut_for(site, seconds, UPLINK, OUTSIDE)


def repeated_uplink(site: Site, seconds: float) -> None:
    """It works again for 15 s in between, so that a director may return."""
    for pause in (15, 15, 0):
        cut_for(site, seconds / 2, UPLINK, OUTSIDE)
        time.sleep(pause)


def dead_server(site: Site, seconds: float) -> None:
    site.s2.kill_all()
    time.sleep(seconds)
    services.start_web(site.s2)


def freeze(pid: int, seconds: float) -> None:
    """A process that its supervisor has replaced needs no repair."""
    process = os.pidfd_open(pid)
    signal.pidfd_send_signal(process, signal.SIGSTOP)
    time.sleep(seconds)
    with contextlib.suppress(ProcessLookupError):
        signal.pidfd_send_signal(process, signal.SIGCONT)
    os.close(process)


def etcd_down(site: Site, seconds: float) -> None:
    for member in site.etcd:
        member.process.stop()
    time.sleep(seconds)
    for member in site.etcd:
        member.start()


def etcd_restart_beside_lone_master(site: Site, _seconds: float) -> None:
    site.d2.stop()
    time.sleep(8)
    etcd_down(site, 1.5)
    time.sleep(8)
    site.d2.start()


def switch_over(site: Site) -> None:
    site.d1.switch_over()
    wait_for(lambda: site.trace.holders(VIP) == {"d2"}, 30, "d2 has the address", 0.1)


def switchover_and_back(site: Site, seconds: float) -> None:
    switch_over(site)
    time.sleep(seconds)
    site.d1.enable()


def fault_after_switchover(site: Site, seconds: float) -> None:
    switch_over(site)
    time.sleep(1)
    dead_port(site, seconds, "d2", INSIDE)
    site.d1.enable()


def stop_and_start(site: Site, seconds: float) -> None:
    site.d1.stop()
    time.sleep(seconds)
    site.d1.start()


# The first mix. Its clients use the service WEB.
KINDS = {
    "the master loses power": lambda site, seconds: power_loss(site, seconds, site.d1),
    "the backup loses power": lambda site, seconds: power_loss(site, seconds, site.d2),
    "the master's port is dead": lambda site, seconds: dead_port(site, seconds, "d1", OUTSIDE),
    "the backup's port is dead": lambda site, seconds: dead_port(site, seconds, "d2", OUTSIDE),
    "the master loses its carrier": lost_carrier,
    "the master's uplink fails": lambda site, seconds: cut_for(site, seconds, UPLINK, OUTSIDE),
    "the uplink, and a light tracker of the backup": uplink_and_tracker,
    "the uplink fails three times": repeated_uplink,
    "the master loses only the gateway": lambda site, seconds: cut_for(site, seconds, both_ways("d1", "c1"), OUTSIDE),
    "the master loses all servers": lambda site, seconds: dead_port(site, seconds, "d1", INSIDE),
    "one of two servers dies": dead_server,
    "the master's daemon crashes": lambda site, _: site.d1.crash_daemon(),
    "the master's proxy crashes": lambda site, _: site.d1.crash_proxy(),
    "the master's daemon is frozen": lambda site, seconds: freeze(site.d1.daemon_pid(), seconds),
    "the master's proxy is frozen": lambda site, seconds: freeze(site.d1.proxy_pid(), seconds),
    "the directors are cut from each other": lambda site, seconds: cut_for(
        site, seconds, both_ways("d1", "d2"), *NETWORKS
    ),
    ISOLATED: lambda site, seconds: cut_for(site, seconds, both_ways("d1", "d2", "w1"), *NETWORKS),
    PAUSE: lambda site, _: site.pause(),
    "etcd is down": etcd_down,
    LONE_MASTER: etcd_restart_beside_lone_master,
    "a switchover, and back": switchover_and_back,
    "a switchover, and the new master loses all servers": fault_after_switchover,
    "an upgrade of the master": lambda site, _: site.d1.upgrade(),
    "a reload of the master": lambda site, _: site.d1.reload(),
    "a stop and a start of the master": stop_and_start,
}


def hanging_server(site: Site, seconds: float) -> None:
    freeze(site.s2.processes[-1].pid, seconds)


def dead_port_of_server(site: Site, seconds: float) -> None:
    dead_port(site, seconds, "s2", INSIDE)


def restart_of_all_servers(site: Site, _seconds: float) -> None:
    for server in site.servers:
        services.stop_server(server)
    time.sleep(DOWNTIME)
    services.start_web(*site.servers)


def failing_check(site: Site, seconds: float) -> None:
    flag = site.s2.directory / "unhealthy"
    flag.touch()
    time.sleep(seconds)
    flag.unlink()


def swap_roles(primary) -> None:
    """Redis holds back the writes until the replica has them all."""
    services.redis_cli(primary, "failover")
    services.wait_until_replicates(primary)


def database_switchover_and_back(site: Site, seconds: float) -> None:
    swap_roles(site.s1)
    time.sleep(seconds)
    swap_roles(site.s2)


def crash_and_promotion(site: Site, seconds: float) -> None:
    services.stop_server(site.s1, signal.SIGKILL)
    time.sleep(DOWNTIME)
    services.redis_cli(site.s2, "replicaof", "no", "one")
    time.sleep(seconds - DOWNTIME)
    services.start_redis(site.s1, primary=site.s2)


def primary_down(site: Site, seconds: float) -> None:
    services.stop_server(site.s1)
    time.sleep(seconds)
    services.start_redis(site.s1)


# The second mix. Each kind names the service that its clients use.
SERVER_KINDS = {
    "one of two servers hangs": (ROUND_ROBIN, hanging_server),
    "the port of one of two servers is dead": (ROUND_ROBIN, dead_port_of_server),
    "one of two servers fails its check, but serves": (ROUND_ROBIN, failing_check),
    f"all servers restart in {DOWNTIME} s": (ROUND_ROBIN, restart_of_all_servers),
    "Redis: a switchover, and back": (WRITES, database_switchover_and_back),
    f"Redis: the primary crashes, and the replica is promoted after {DOWNTIME} s": (WRITES, crash_and_promotion),
    f"Redis: the primary restarts in {DOWNTIME} s": (WRITES, lambda site, _: primary_down(site, DOWNTIME)),
    "Redis: the primary stops, and the clients read from the replica": (READS, primary_down),
}


def make_leader(member: Etcd, members: list[Etcd]) -> bool:
    """Returns whether the member is the leader afterwards."""
    for each in members:
        if each is not member and each.is_leader():
            each.ctl("move-leader", f"{member.status()['header']['member_id']:x}")
    return member.is_leader()


def stalled_leader(site: Site, seconds: float) -> None:
    """The disk of etcd's leader stalls while the directors are cut from each other. It is no part of a mix."""
    slow = site.etcd[0]
    wait_for(lambda: make_leader(slow, site.etcd), 30, "w1 is the leader", 0.5)

    with site.cut(both_ways("d1", "d2"), *NETWORKS):
        time.sleep(3)
        slow.node.run(["fsfreeze", "--freeze", site.disk])
        try:
            # The leader stalls in its next write.
            slow.node.start("put", [*slow.client, "put", "other", "value"], env={"PATH": os.environ["PATH"]})
            time.sleep(seconds / 2)
        finally:
            slow.node.run(["fsfreeze", "--unfreeze", site.disk])
        time.sleep(5)
