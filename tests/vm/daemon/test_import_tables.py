# SPDX-License-Identifier: GPL-2.0-or-later
"""An imported configuration makes the IPVS table that the original made, and has the checks of keepalived's dump."""

import re
import subprocess

import pytest

from labkit import topology
from labkit.director import Director
from labkit.keepalived import Keepalived, effective, run_import, seconds
from labkit.waiting import wait_for

LAB = {"kernels": ["6.1"], "timeout": 900}

ONE = "real_server 10.77.0.11 80 {\n}\n"
SERVICES = [
    "persistence_timeout 0\n" + ONE,
    "persistence_timeout 1.5\n" + ONE,
    "persistence_timeout 9999999\n" + ONE,
    "persistence_timeout\n" + ONE,
    "persistence_granularity 255.255.255.0\n" + ONE,
    "lb_algo RR\n" + ONE,
    "lb_algo rr\nlb_algo none\n" + ONE,
    "lb_algo sh\n" + ONE,
    "sh-port\nlb_algo sh\n" + ONE,
    "lb_algo mh\nmh-port\nmh-fallback\nsh-port\n" + ONE,
    "lb_kind dr\n" + ONE,
    ONE + "lb_kind DR\n",
    "lb_kind DR\n" + ONE + "lb_kind NAT\nreal_server 10.77.0.12 8080 {\n}\n",
    "lb_kind TUN type gue port 6080 csum\n" + ONE,
    "lb_kind TUN type gue\n" + ONE,
    "lb_kind TUN type gre remcsum\n" + ONE,
    "ops\n" + ONE,
    "protocol UDP\nlb_kind DR\nops\n" + ONE,
    "weight 5\n" + ONE + "real_server 10.77.0.12 80 {\nweight 2\n}\nreal_server 10.77.0.13 {\nweight -1\n}\n",
    "real_server 10.77.0.11 80 {\nweight 3x\nlb_kind DR\n}\nreal_server 10.77.0.11 80 {\nweight 4\n}\n",
    ONE + "real_server 2001:db8:77::b 80 {\n}\nreal_server 10.77.0.12 http {\n}\n",
    "sorry_server 10.77.0.19 80\n",
    "quorum 0\nsorry_server 10.77.0.19 80\n" + ONE,
]
TABLE = (
    "".join(
        f"virtual_server 192.0.2.{number} 80 {{\nprotocol TCP\n{lines}}}\n" for number, lines in enumerate(SERVICES, 1)
    )
    + """
virtual_server_group G {\n192.0.2.101-102 80\n192.0.2.103 443\n192.0.2.105/30 80\nfwmark 7\n}
virtual_server group G {\nprotocol TCP\nreal_server 10.77.0.11 80 {\n}\nreal_server 10.77.0.12 {\nlvs_method DR\n}\n}
virtual_server fwmark 8 {\nlb_kind DR\npersistence_granularity 64\nreal_server 2001:db8:77::b 80 {\n}\n}
virtual_server 192.0.2.110 0 {\nprotocol TCP\nlb_kind DR\nreal_server 10.77.0.11 {\n}\n}
virtual_server 192.0.2.111 http {\nprotocol TCP\nreal_server 10.77.0.11 80 {\n}\n}
"""
)
RULES = """-A -t 192.0.2.1:80 -s sh -p
-a -t 192.0.2.1:80 -r 10.77.0.11 -m -w 3
-a -t 192.0.2.1:80 -r 10.77.0.12:8080
-A -u 192.0.2.1:53 -s mh -b mh-fallback,mh-port -o
-a -u 192.0.2.1:53 -r 10.77.0.11:53 -i --tun-type gue --tun-port 6080 --tun-remcsum
-A -f 7 -6 -p 9 -M 64
-a -f 7 -6 -r [2001:db8:77::b]:0 -g -w 2
"""


@pytest.fixture
def d1(make_cluster):
    return make_cluster(topology.dr(directors=1, servers=0, clients=0))["d1"]


def table_of(node) -> list[str]:
    return sorted(node.run(["ipvsadm", "-Sn"]).stdout.splitlines())


def assert_import_makes(node, text, theirs):
    director = Director(node, run_import(node.directory / "original", text).stdout).start()
    wait_for(
        lambda: director.status().get("services") and len(table_of(node)) >= len(theirs),
        60,
        "lvsd has filled the table",
    )
    assert table_of(node) == theirs
    director.stop()


def test_the_table_is_that_of_keepalived(d1):
    # keepalived makes its services in the order of the file.
    config = TABLE + "virtual_server 192.0.2.200 80 {\nprotocol TCP\n" + ONE + "}\n"
    d1.run(["ipvsadm", "-Ln"])  # brings the module
    keepalived = Keepalived(d1, config).start("-C")
    wait_for(
        lambda: any(line.startswith("-a -t 192.0.2.200:") for line in table_of(d1)),
        60,
        "keepalived has filled the table",
    )
    theirs = table_of(d1)
    keepalived.stop()
    d1.run(["ipvsadm", "-C"])
    assert_import_makes(d1, config, theirs)


def test_the_table_is_that_of_ipvsadm(d1):
    subprocess.run(["ip", "netns", "exec", d1.namespace, "ipvsadm", "-R"], input=RULES, text=True, check=True)
    theirs = table_of(d1)
    d1.run(["ipvsadm", "-C"])
    assert len(theirs) == len(RULES.splitlines())
    assert_import_makes(d1, RULES, theirs)


URL = "url {\npath /\n}\n"
CHECKS = [
    "TCP_CHECK {\n}",
    "TCP_CHECK {\nnb_get_retry 3\nconnect_port 81\n}",
    "retry 0\nTCP_CHECK {\n}",
    "TCP_CHECK {\nretry 0\n}",
    "retry 4\ndelay_loop 0\nTCP_CHECK {\nconnect_timeout 0\ndelay_before_retry 2.5\n}",
    "alpha\nTCP_CHECK {\nalpha OFF\n}",
    "TCP_CHECK {\nconnect_port 0\nconnect_ip 10.77.0.99\ndelay_loop 7\n}",
    "HTTP_GET {\n}",
    "HTTP_GET {\nurl {\nstatus_code 200\n}\n}",
    "connect_timeout 9\nHTTP_GET {\nnb_get_retry 3\n" + URL + "}",
    "DNS_CHECK {\n}",
    "UDP_CHECK {\n}",
    "MISC_CHECK {\n}",
    "SMTP_CHECK {\nhost {\nconnect_ip 10.77.0.97\nconnect_timeout 2\n}\nhost {\nconnect_port 26\nconnect_timeout 3\n}\n}",
    "SMTP_CHECK {\nconnect_port 27\nhost {\nconnect_ip 10.77.0.97\nconnect_timeout 2\nretry 3\n}\n}",
]


def test_the_checks_are_those_of_the_dump_of_keepalived(d1):
    config = "".join(
        f"virtual_server 192.0.2.{number} 80 {{\nprotocol TCP\nreal_server 10.77.0.11 80 {{\n{lines}\n}}\n}}\n"
        for number, lines in enumerate(CHECKS, 1)
    )
    d1.run(["ipvsadm", "-Ln"])
    keepalived = Keepalived(d1, config).start("-C")
    wait_for(lambda: "Activating healthchecker" in keepalived.log(), 60, "keepalived has dumped its configuration")
    keepalived.stop()
    theirs = {lines: [] for lines in CHECKS}
    parts = re.split(r"(?m)^ \[192\.0\.2\.(\d+)\]:tcp:80 -> ", keepalived.log().partition("< Health checkers >")[2])
    for number, dump in zip(parts[1::2], parts[2::2]):
        value = dict(re.findall(r"(?m)^ +([A-Z][\w ]+) = (\S+)", dump))
        theirs[CHECKS[int(number) - 1]].append(
            (
                re.sub(r"[][]", "", value["Dest"]),
                int(value["Delay loop"]) / 1e6,
                float(value["Timeout"]),
                int(value["Retries"]) + 1,
                int(value.get("Delay before retry", value["Delay loop"])) / 1e6,
                value["Alpha"] == "yes",
            )
        )
    services = effective(d1.directory / "lvsd.toml", run_import(keepalived.config, config).stdout)["virtual_service"]
    ours = {
        lines: [
            (
                f"{check.get('address', '10.77.0.11')}:{check.get('port', 80)}",
                seconds(check["interval"]),
                seconds(check["timeout"]),
                check["fall"],
                seconds(check.get("fast_interval", "0s")) or seconds(check["interval"]),
                check.get("start") == "down",
            )
            for check in service.get("checks", [])
        ]
        for lines, service in zip(CHECKS, services.values())
    }
    assert ours == theirs
