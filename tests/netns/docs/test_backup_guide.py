# SPDX-License-Identifier: GPL-2.0-or-later
"""Carries out docs/backup.md, and restores an old archive beside a healthy director."""

import json
import threading
from contextlib import contextmanager

import pytest

from _tls import Client, Pebble
from labkit.guides.networks import ONE_NETWORK
from labkit.guides.page import text_of
from labkit.guides.reader import CONFIG, Reader
from labkit.waiting import wait_for

LAB = {"size": "full"}
VIP, WWW, ARCHIVE = "192.0.2.10", "www.example.org", "/var/backups/lvsd.tar.gz"


class Site(Reader):
    """The pair of certificates.md with an override, and its backup."""

    def __init__(self, cluster):
        super().__init__(cluster)
        self.pebble = Pebble(cluster["c1"], VIP)
        self.root = cluster["c1"].directory / "root.pem"
        self.root.write_text(self.pebble.root())
        self.client = Client(cluster["c1"], VIP, root=self.pebble.root())
        self.write("d1", "/etc/lvsd/ca.pem", self.pebble.ca_file.read_text())
        keys = self.pebble.keys().replace(str(self.pebble.ca_file), "/etc/lvsd/ca.pem")
        self.follow(text_of("certificates", "Certificates by ACME").replace("[acme]\n", "[acme]\n" + keys))
        self.type("d1", "lvsctl weight 192.0.2.12:80 7")
        self.follow(text_of("backup", "Make a backup"))
        self.archive = self.at("d1", ARCHIVE).read_bytes()

    def follow(self, text):
        super().follow(text.replace("curl ", f"curl --cacert {self.root} "))

    def lose(self, name):
        self.replace(name)
        self.at(name, ARCHIVE).write_bytes(self.archive)

    def json(self, name, command):
        return json.loads(self.lvsctl(name, command, "--json").stdout)

    def has_connected_member(self, name):
        directors = self.json(name, "status")["cluster"]["directors"]
        return any(each["member"] and each["member"]["connected"] for each in directors)

    def state(self, name):
        status = self.json(name, "status")
        return (
            self.at(name, CONFIG).read_text(),
            [each["expires_us"] for each in status["certificates"]],
            [each["effective_weight"] for each in status["services"][0]["servers"]],
        )

    def wait_master(self, name):
        wait_for(
            lambda: [each for each in ("d1", "d2") if VIP in self.cluster[each].addresses()] == [name]
            and self.client.certificate(WWW),
            60,
            f"only {name} serves",
        )

    @contextmanager
    def traffic(self):
        """No request fails, also when the VIP moves back, and all get the same certificate."""
        seen, is_over = [], threading.Event()

        def ask():
            while not is_over.is_set():  # without a pause, so that the move meets a request
                seen.append(self.client.certificate(WWW))

        (thread := threading.Thread(target=ask)).start()
        try:
            yield
            enough = len(seen) + 10
            wait_for(lambda: len(seen) > enough, 60, "more requests")
        finally:
            is_over.set()
            thread.join()
        print(f"{len(seen)} requests, {seen.count(None)} failed")
        assert None not in seen and len(set(seen)) == 1


@pytest.fixture
def site(make_cluster):
    return Site(make_cluster(ONE_NETWORK))


def test_the_guide_works(site):
    state, certificate = site.state("d1"), site.client.certificate(WWW)
    history = [each["summary"] for each in site.json("d1", "history")]
    assert 7 in state[2]
    site.lose("d1")
    site.wait_master("d2")
    wait_for(lambda: not site.has_connected_member("d2"), 30, "the replication link has lost the former d1")
    with site.traffic():
        site.follow(text_of("backup", "Replace one director"))
        site.wait_master("d1")
    assert site.state("d1") == state
    site.lose("d1")
    site.lose("d2")
    site.follow(text_of("backup", "Rebuild both from nothing"))
    site.wait_master("d1")
    wait_for(lambda: site.state("d1") == site.state("d2") == state, 30, "both have the former state")
    assert [each["summary"] for each in site.json("d2", "history")] == history
    assert site.client.certificate(WWW) == certificate and site.pebble.count("POST /order-plz") == 2
    site.type("d2", f"lvsctl certificates renew --wait {WWW}")
    assert site.pebble.process.output().count("accounts in memory") == 1
    site.assert_healthy()


@pytest.mark.parametrize("key", ["same", "changed"])
def test_an_old_archive_does_not_infect_the_cluster(site, key):
    site.write("d2", CONFIG, site.at("d2", CONFIG).read_text().replace("acme = true", 'acme = true\nscheduler = "lc"'))
    site.type("d2", f"lvsctl apply; lvsctl weight 192.0.2.12:80 9; lvsctl certificates renew --wait {WWW}")
    if key == "changed":
        site.type("d2", "lvsctl cluster rekey")
    state = site.state("d2")
    site.lose("d1")
    site.wait_master("d2")
    with site.traffic():
        site.type("d1", f"lvsctl restore {ARCHIVE}; systemctl start lvsd")
        if key == "changed":

            def has_waited():
                status = site.json("d1", "status")
                assert VIP not in site.cluster["d1"].addresses()
                return status["daemon"]["alerts"] and status["taken_us"] > status["daemon"]["started_us"] + 12e6

            wait_for(has_waited, 60, "d1 has an alert, and could have preempted", interval=0.5)
            site.type("d2", "lvsctl cluster init")
            site.type("d1", "lvsctl cluster join --force 192.0.2.3")
        site.wait_master("d1")
    assert site.state("d1") == site.state("d2") == state
    site.assert_healthy()
