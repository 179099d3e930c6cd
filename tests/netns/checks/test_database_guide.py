# SPDX-License-Identifier: GPL-2.0-or-later
"""Carries out etc/doc/databases.md with PostgreSQL, Redis and Galera, and a stand-in for Patroni. This machine needs no IPVS,
so the services get the other method that the guide names."""

from dataclasses import replace
from functools import partial
from pathlib import Path

import pytest

import _databases
from labkit.health import assert_healthy
from labkit.loading import load
from labkit.paths import ROOT
from labkit.sessions import StandIn
from labkit.topology import DIRECTOR

LAB = {"size": "full"}

METHOD = "proxy"
guides = load(ROOT / "tests/vm/docs/test_guides.py")
folder = load(Path(__file__).with_name("test_check_servers.py")).folder


@pytest.mark.timeout(300)
def test_the_guide_works(folder, make_cluster):
    cluster = make_cluster(guides.TOPOLOGIES["dr"])
    person, servers = guides.Reader(cluster), [cluster["s1"], cluster["s2"]]
    _databases.postgres(folder, *servers)
    _databases.redis(folder, *servers)
    _databases.galera(folder, servers)
    for server, role in zip(servers, ("/primary", "/replica")):
        StandIn(server, (), {role})
        for name, text in (("sudo", 'shift 2; PGHOST=127.0.0.1 PGUSER=postgres exec "$@"'),
                           ("mariadb", f'exec /usr/bin/mariadb --no-defaults --socket={folder}/mysql-{server.name}/socket "$@"')):
            (tool := server.directory / "bin" / name).write_text(f"#!/bin/sh\n{text}\n")
            tool.chmod(0o755)
    for block in guides.blocks(guides.GUIDES["databases"]):
        person.follow(replace(block, text=block.text.replace('forward = "fullnat"', f'forward = "{METHOD}"')))
    assert_healthy({node: (person.at(node, "/etc/lvsd/lvsd.toml"), partial(person.lvsctl, node.name))
                    for node in cluster.with_role(DIRECTOR)})
