# SPDX-License-Identifier: GPL-2.0-or-later
"""Carries out the guides that need IPVS, with the kernel's module. netns/docs/test_pages.py lists the tests of the others."""

from pathlib import Path

import pytest

from labkit.guides.networks import ONE_NETWORK, TWO_NETWORKS, behind_a_router, far
from labkit.guides.page import text_of
from labkit.guides.reader import CONFIG, Reader

LAB = {"kernels": ["6.1"], "timeout": 1800}
pytestmark = pytest.mark.timeout(600)

VSFTPD = (
    "listen=YES\nlisten_ipv6=NO\nbackground=NO\nanonymous_enable=YES\nseccomp_sandbox=NO\nconnect_from_port_20=YES\n"
)


@pytest.mark.parametrize("guide", ["nat", "fullnat", "tun", "ipv6", "dns"])
def test_the_guide_works(make_cluster, guide):
    network = {"nat": TWO_NETWORKS, "fullnat": TWO_NETWORKS, "tun": behind_a_router(far)}.get(guide, ONE_NETWORK)
    reader = Reader(make_cluster(network))
    reader.follow(text_of(guide))
    reader.assert_healthy()


def test_direct_routing(make_cluster):
    reader = Reader(make_cluster(ONE_NETWORK))
    reader.follow(text_of("dr"))
    replies = [
        line
        for line in reader.type("c1", "arping -b -c 2 -I eth0 192.0.2.10").stdout.splitlines()
        if "reply from" in line
    ]
    assert len({line.split()[4] for line in replies}) == 1, "only the master answers"
    reader.assert_healthy()


def test_ftp(make_cluster):
    reader = Reader(make_cluster(TWO_NETWORKS))
    Path("/run/vsftpd/empty").mkdir(parents=True, exist_ok=True)
    for server in (reader.cluster["s1"], reader.cluster["s2"]):
        (files := server.directory / "files").mkdir()
        (files / "hello.txt").write_text("hello\n")
        (server.directory / "ftp.conf").write_text(f"{VSFTPD}anon_root={files}\n")
        server.start("ftp", ["vsftpd", server.directory / "ftp.conf"])
    reader.follow(text_of("ftp"))
    reader.assert_healthy()


def test_operations_and_troubleshooting(make_cluster):
    reader = Reader(make_cluster(TWO_NETWORKS))
    reader.follow(text_of("nat", "Set it up") + text_of("nat", "Check it") + text_of("operations"))
    assert "weight = 3" in reader.at("d2", CONFIG).read_text() and reader.lvsctl("d2", "plan").returncode == 0
    reader.assert_healthy()
    reader.follow(text_of("troubleshooting"))
    reader.assert_healthy()
