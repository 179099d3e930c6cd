# SPDX-License-Identifier: GPL-2.0-or-later
"""The end of a grant binds our module: its adverts and its connections. The machine's clock counts instructions."""

import contextlib
import signal
import time

import pytest

from labkit.etcd import Etcd, witness_table
from labkit.loading import load
from labkit.paths import TESTS
from labkit.sessions import is_closed, says
from labkit.split_brain import AddressTrace, key_table, signal_all
from labkit.waiting import leaps_of_at_most, wait_for

LAB = {"kernels": ["6.1"], "ipvs": "bundled", "memory": 2048, "icount": True, "timeout": 1200}

select = load(TESTS / "vm/failures/test_select.py")
Adverts = load(TESTS / "vm/module/test_vrrp_tx.py").Adverts
make_site, VIP, VIP6 = select.make_site, select.VIP, select.VIP6
GRANT, RENEWAL, INTERVAL = 2.7, 0.4, 0.5  # seconds


@pytest.fixture(scope="module", autouse=True)
def steady_clock():
    with leaps_of_at_most(0.002):
        yield


@pytest.mark.timeout(9000)
def test_sessions_and_adverts_end_with_the_grant(make_site):
    site = make_site("nat", directors=2)
    cluster = site.cluster
    with contextlib.closing(AddressTrace(cluster)) as trace:

        def wait_holder(name):
            wait_for(lambda: trace.holders(VIP) == trace.holders(VIP6) == {name}, 60, f"{name} has the addresses", 0.1)

        cluster["d1"].run(["modprobe", "ip_vs"])
        etcd = Etcd(cluster["s3"]).start()
        text = (
            site.service("db", 5000, f'select = "one"\ncheck = {select.CHECK("/synced")}')
            + key_table(cluster)
            + witness_table(etcd.url)
        )
        first = site.director("d1", text)
        wait_holder("d1")

        session = site.wait_for_clients(5000, "s1")
        assert says(session, b"hello")
        etcd.process.send(signal.SIGSTOP)
        wait_for(lambda: not trace.holders(VIP), 20, "d1 gives up")
        wait_for(
            lambda: is_closed(session) and not site.servers[0].sessions, 2, "both ends are reset before the lease ends"
        )
        etcd.process.send(signal.SIGCONT)
        site.wait_for_clients(5000, "s1")

        site.director("d2", text).wait_routers("backup", 60)
        adverts = Adverts(cluster["d2"])
        adverts.until(time.time() + 4)
        first.process.send(signal.SIGSTOP)
        frozen = time.time()
        signal_all(first.node, signal.SIGSTOP)
        wait_holder("d2")
        for times in adverts.read().times.values():
            assert GRANT - RENEWAL - INTERVAL - 0.2 < times[-1] - frozen <= GRANT
        assert [each for address in (VIP, VIP6) for each in trace.periods(address) if len(each.holders) > 1] == []
