# SPDX-License-Identifier: GPL-2.0-or-later
"""Walks the services of keepalived and of the imported lvsd through snmpd, and compares values and traps."""

import re
import socket

from labkit.director import Director
from labkit.keepalived import Keepalived, run_import
from labkit.routers import DIRECTORS
from labkit.snmp import Snmpd, differences
from labkit.waiting import wait_for

LAB = {"kernels": ["6.1"]}
TRAPS = "K.3.5.0.1", "K.3.5.0.2"
# The group has the name that the import gives to its service.
SERVICES = """
virtual_server_group web-2 {
    192.0.2.20 80
    192.0.2.21 80
}
virtual_server 192.0.2.10 80 {
    lb_algo wrr
    lb_kind NAT
    protocol TCP
    delay_loop 1
    quorum 3
    sorry_server 192.0.2.99 80
    real_server 192.0.2.11 80 {
        weight 5
        uthreshold 100
        TCP_CHECK {
            connect_ip 127.0.0.1
            connect_port 8000
        }
    }
    real_server 192.0.2.12 81 {
    }
}
virtual_server 192.0.2.10 53 {
    lb_algo rr
    lb_kind DR
    protocol UDP
    real_server 10.77.0.201 53 {
    }
}
virtual_server fwmark 7 {
    lb_algo sh
    lb_kind TUN
    persistence_timeout 60
    real_server 2001:db8::11 0 {
    }
}
virtual_server group web-2 {
    lb_algo wlc
    lb_kind DR
    protocol TCP
    real_server 192.0.2.13 80 {
    }
}
"""
RATES = re.compile(r"K\.3\.(3\.1\.(3[2-6]|4\d)|4\.1\.(2[2-6]|3\d))\.")
# keepalived has no name of a service without snmp_name, and no protocol with a mark.
ONLY_OURS = "K.3.3.1.71.", "K.3.3.1.8.3"


def comparable(values):
    """A rate depends on the moment, so only its type counts."""
    return {
        name: value.split(":")[0] if RATES.match(name) else value
        for name, value in values.items()
        if not name.startswith(ONLY_OURS)
    }


def test_services_look_as_those_of_keepalived(make_cluster):
    def observe(node, start):
        node.run(["ip", "address", "add", "192.0.2.10/24", "dev", "eth0"])
        snmpd = Snmpd(node)
        with node.in_namespace(lambda: socket.create_server(("127.0.0.1", 8000), backlog=1000)):
            start(node, snmpd, snmpd.global_defs() + SERVICES)
            snmpd.wait(".3.3.1.21.1", "Gauge32: 2")
            wait_for(lambda: "10.77.0.201:53" in node.run(["ipvsadm", "-Ln"]).stdout, 60, "the kernel has the server")
            with node.in_namespace(lambda: socket.socket(type=socket.SOCK_DGRAM)) as client:
                for _ in range(3):
                    client.sendto(b"hello", ("192.0.2.10", 53))
            snmpd.wait(".3.3.1.28.2", "Counter32: 3")
            snmpd.wait(".3.4.1.18.2.1", "Counter32: 3")
            healthy, before = snmpd.walk(), len(snmpd.traps(*TRAPS))
        wait_for(lambda: len(snmpd.traps(*TRAPS)) >= before + 2, 60, "the traps of the server and the quorum")
        return (
            comparable(healthy),
            comparable(snmpd.walk()),
            sorted(list(each.items()) for each in snmpd.traps(*TRAPS)[before:]),
        )

    def start_lvsd(node, snmpd, text):
        snmpd.serve(Director(node, run_import(node.directory / "k.conf", text).stdout).start())

    cluster = make_cluster(DIRECTORS)
    theirs = observe(cluster["d1"], lambda node, _, text: Keepalived(node, text).start("-C"))
    ours = observe(cluster["d2"], start_lvsd)
    found = differences(ours[0], theirs[0]), differences(ours[1], theirs[1])
    assert found == ({}, {}), str(found)
    assert len(ours[0]) == 343 and ours[2] == theirs[2]
