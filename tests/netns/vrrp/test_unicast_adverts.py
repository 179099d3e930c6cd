# SPDX-License-Identifier: GPL-2.0-or-later
"""A switch drops multicast, and the directors send their adverts by unicast without being told."""

from labkit import topology
from labkit.director import Director
from labkit.routers import DIRECTORS, STEADY, VIP, VIP6, config, instance, start_steady, wait_master, wait_resumed
from labkit.waiting import wait_for

NOTE = "adverts of web go by unicast, because multicast does not arrive on eth0"
BOTH = (f"{VIP}/24", f"{VIP6}/64")


def drop_multicast(cluster):
    """On the first network."""
    cluster["d1"].run(
        [
            "ip",
            "netns",
            "exec",
            cluster.namespaces[0],
            "nft",
            """table bridge loss { chain c {
        type filter hook forward priority 0; iifname { "d1.0", "d2.0" } jump group; }
        chain group { ip daddr 224.0.0.18 drop; ip6 daddr ff02::12 drop; }; }""",
        ]
    )


def stays_backup(director):
    """It receives adverts for longer than a master-down interval, and has never been master."""
    for family in ("ipv4", "ipv6"):
        before = wait_for(lambda: instance(director, family=family)["adverts_received"], 20, f"{family} adverts arrive")
        wait_for(
            lambda: instance(director, family=family)["adverts_received"] > before + (4 if family == "ipv4" else 0),
            20,
            "they go on",
        )
        assert instance(director, family=family)["transitions"] == 0


def test_no_second_master_through_restarts_and_a_reboot(make_cluster):
    cluster = make_cluster(DIRECTORS)
    d1, d2 = cluster["d1"], cluster["d2"]
    drop_multicast(cluster)
    text = config(
        100,
        interval=STEADY,
        addresses=BOTH,
        extra='preferred = "lb-a"',
        more=f'[global]\nrestart_lease = "1m"\n[cluster]\npeers = ["{d1.address()}", "{d2.address()}"]',
    )
    first = start_steady(Director(d1, text), "--name", "lb-a")
    wait_master(d1, d2)
    second = Director(d2, text).start()
    stays_backup(second)
    for director in (first, second):
        wait_for(
            lambda: NOTE in director.screen() and director.status()["daemon"]["alerts"] == [],
            20,
            "a note, and no alert",
        )

    # From here on, the directors have no cluster link.
    d1.run(["nft", "table inet link { chain c { type filter hook input priority 0; udp dport 8849 drop; }; }"])
    first.kill()  # its warden sends the adverts
    stays_backup(second)
    wait_resumed(first.start("--name", "lb-a"))
    second.die()
    stays_backup(second.start())


def test_a_split_brain_ends_and_directors_meet_on_the_sync_interface(make_cluster):
    cluster = make_cluster(topology.nat(directors=2, servers=0, clients=0))
    d1, d2 = cluster["d1"], cluster["d2"]
    sync = '[sync]\ninterface = "eth1"'
    first = Director(d1, config(150, addresses=BOTH, more=sync)).start()
    second = Director(d2, config(100, addresses=BOTH, more=sync)).start()
    wait_master(d1, d2)
    wait_for(lambda: "backup, ready" in first.screen(), 20, "they know each other")
    wait_for(lambda: NOTE not in first.screen() + second.screen(), 20, "multicast arrives")
    drop_multicast(cluster)
    wait_for(lambda: NOTE in second.screen() and instance(second)["state"] == "backup", 20, "unicast adverts arrive")
    wait_master(d1, d2)
    first.die()
    d1.run(["ip", "address", "flush", "dev", "eth0", "to", VIP])
    wait_master(d2, d1)
    second.restart()  # now neither knows the other
    second.wait_routers("master")
    first.start()
    for address in (VIP, VIP6):
        wait_master(d1, d2, address)
