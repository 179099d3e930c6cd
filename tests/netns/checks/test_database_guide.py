# SPDX-License-Identifier: GPL-2.0-or-later
"""Carries out etc/doc/databases.md with PostgreSQL, Redis and Galera, and a stand-in for Patroni. This machine needs no IPVS,
so the services get the other method that the guide names."""

from pathlib import Path

import pytest

import _databases
from labkit.guides.networks import ONE_NETWORK
from labkit.guides.page import text_of
from labkit.guides.reader import Reader
from labkit.loading import load
from labkit.sessions import StandIn

LAB = {"size": "full"}

METHOD = "proxy"
folder = load(Path(__file__).with_name("test_check_servers.py")).folder


@pytest.mark.timeout(300)
def test_the_guide_works(folder, make_cluster):
    cluster = make_cluster(ONE_NETWORK)
    reader, servers = Reader(cluster), [cluster["s1"], cluster["s2"]]
    _databases.postgres(folder, *servers)
    _databases.redis(folder, *servers)
    _databases.galera(folder, servers)
    for server, role in zip(servers, ("/primary", "/replica")):
        StandIn(server, (), {role})
        for name, text in (("sudo", 'shift 2; PGHOST=127.0.0.1 PGUSER=postgres exec "$@"'),
                           ("mariadb", f'exec /usr/bin/mariadb --no-defaults --socket={folder}/mysql-{server.name}/socket "$@"')):
            reader.add_program(server.name, name, f"#!/bin/sh\n{text}\n")
    reader.follow(text_of("databases").replace('forward = "fullnat"', f'forward = "{METHOD}"'))
    reader.assert_healthy()
