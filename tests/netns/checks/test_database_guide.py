# SPDX-License-Identifier: GPL-2.0-or-later
"""Carries out docs/databases.md with PostgreSQL under Patroni, Redis and Galera. This machine needs no IPVS,
so the services get the other method that the guide names."""

import re
import signal
from pathlib import Path

import pytest

import _databases
from labkit.director import Director
from labkit.guides.networks import ONE_NETWORK
from labkit.guides.page import text_of
from labkit.guides.reader import Reader
from labkit.loading import load
from labkit.waiting import wait_for

LAB = {"size": "full"}

METHOD = "proxy"
folder = load(Path(__file__).with_name("test_check_servers.py")).folder


@pytest.mark.timeout(300)
def test_the_guide_works(folder, make_cluster):
    cluster = make_cluster(ONE_NETWORK)
    reader, servers = Reader(cluster), [cluster["s1"], cluster["s2"]]
    _databases.etcd(cluster["c1"])
    _databases.patroni(folder, servers, cluster["c1"])
    _databases.redis(folder, *servers)
    _databases.galera(folder, servers)
    for server in servers:
        for name, text in (
            ("sudo", 'shift 2; PGHOST=127.0.0.1 PGUSER=postgres exec "$@"'),
            ("mariadb", f'exec /usr/bin/mariadb --no-defaults --socket={folder}/mysql-{server.name}/socket "$@"'),
        ):
            reader.add_program(server.name, name, f"#!/bin/sh\n{text}\n")
    reader.follow(text_of("databases").replace('forward = "fullnat"', f'forward = "{METHOD}"'))
    reader.assert_healthy()

    def server_at(port: int) -> str:
        return reader.type(
            "c1", f"PGPASSWORD=CHANGE-ME psql -h 192.0.2.10 -p {port} -U lvsd postgres -Atc 'select inet_server_addr()'"
        ).stdout.strip()

    for old, new in (servers, reversed(servers)):  # the second one returns to a server that was deposed
        _databases.switchover(old, new)
        wait_for(
            lambda: [server_at(port) for port in (5000, 5432, 5433)] == [new.address(), new.address(), old.address()],
            90,
            f"all services follow the switchover to {new.name}",
            interval=0.5,
        )
    reader.assert_healthy()


def test_a_cancel_request_reaches_the_replica_of_its_query(folder, make_cluster):
    """Without the check, both servers take reads, as two replicas would."""
    cluster = make_cluster(ONE_NETWORK)
    servers = [cluster["s1"], cluster["s2"]]
    _databases.postgres(folder, *servers, rules="host all postgres all trust\n")
    service = re.search(r"(?s)\[virtual_service.pg-read].*?(?=check =)", text_of("databases"))[0]
    address = cluster["d1"].address()
    director = Director(cluster["d1"], service.replace("fullnat", METHOD).replace("192.0.2.10", address)).start()
    director.wait_servers("pg-read", {f"{each.address()}:5432": "up" for each in servers})

    query = "select pg_sleep(600)"
    client = cluster["c1"].start("psql", ["psql", "-h", address, "-p", "5433", "-U", "postgres", "-c", query])
    running = f"select 1 from pg_stat_activity where query = '{query}'"
    wait_for(lambda: any(_databases.psql(each, running) for each in servers), 30, "the query runs")
    client.send(signal.SIGINT)
    wait_for(lambda: "canceling statement" in client.output(), 30, "the server cancels the query")
