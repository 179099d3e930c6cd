# SPDX-License-Identifier: GPL-2.0-or-later
"""Programs that read the addresses of their host, beside lvsd's deprecated and expiring ones. See docs/hosts.md."""

import json

import pytest

from labkit.director import Director
from labkit.routers import DIRECTORS, VIP, VIP6, Changes, config, lifetimes, start_steady, wait_renewals
from labkit.waiting import wait_for

LAB = {"size": "full"}

PREFIX = VIP6.partition("::")[0] + "::"
HOUR = 3600
NETWORKD = """mount -t tmpfs run /run; mount -t sysfs -o ro sys /sys  # with a writable /sys it waits for udev
mkdir -p /run/systemd/network /run/dbus; cp "$0" /run/systemd/network; dbus-daemon --system --nopidfile
SYSTEMD_LOG_TARGET=console SYSTEMD_LOG_LEVEL=debug exec /lib/systemd/systemd-networkd"""


@pytest.fixture
def cluster(make_cluster):
    return make_cluster(DIRECTORS)


def start_master(node, expire, length=64, more_addresses=()):
    addresses = (f"{VIP}/24", f"{VIP6}/{length}", *more_addresses)
    director = start_steady(
        Director(node, config(150, addresses=addresses, more=f'[global]\nexpire_addresses = "{expire}"'))
    )
    wait_for(lambda: len(lifetimes(node)) == 2, 20, "it has both addresses")
    return director


def write(node, name, text):
    (node.directory / name).write_text(text)
    return node.directory / name


# ---- router advertisements


def radvd(node):
    file = write(node, "radvd.conf", f"interface eth0 {{ AdvSendAdvert on; prefix {PREFIX}/64 {{}}; }};")
    node.start("radvd", ["radvd", "--nodaemon", "--logmethod=stderr", "--config", file, "--pidfile", f"{file}.pid"])


def dnsmasq(node, start=PREFIX):
    node.start("dnsmasq", ["dnsmasq", "--no-daemon", "--conf-file=", "--port=0", f"--dhcp-range={start},ra-only"])


def dnsmasq_with_constructor(node):
    dnsmasq(node, "::,constructor:eth0")


def advertised_preference(cluster, program):
    """Starts the program on d1. Returns the preferred lifetime of the address that the client then makes for itself."""
    cluster["d1"].sysctl({"net.ipv6.conf.all.forwarding": 1})
    cluster["c1"].sysctl({"net.ipv6.conf.eth0.accept_ra": 2, "net.ipv6.conf.eth0.autoconf": 1})
    program(cluster["d1"])

    def made():
        (link,) = json.loads(cluster["c1"].run(["ip", "-j", "address", "show", "eth0"]).stdout)
        return [each for each in link["addr_info"] if each.get("mngtmpaddr")]

    return wait_for(made, 30, "the client has an address by SLAAC")[0]["preferred_life_time"]


@pytest.mark.parametrize("expire", ["never", "always"])
@pytest.mark.parametrize("program, length", [(radvd, 64), (dnsmasq, 64), (dnsmasq_with_constructor, 128)])
def test_the_setups_of_the_guide_advertise_a_usable_prefix(cluster, program, length, expire):
    start_master(cluster["d1"], expire, length)
    assert advertised_preference(cluster, program) > HOUR / 2


def test_a_constructor_of_dnsmasq_deprecates_the_prefix_of_a_vip(cluster):
    start_master(cluster["d1"], "never")
    assert advertised_preference(cluster, dnsmasq_with_constructor) == 0


# ---- NTPsec


def test_ntpsec_binds_a_new_address_between_the_renewals(cluster):
    node = cluster["d1"]
    director = start_master(node, "always", more_addresses=[f"10.77.0.{210 + n}/24" for n in range(10)])
    file = write(node, "ntp.conf", "disable ntp\ndisable kernel\n")  # so it leaves the clock alone
    node.start("ntpd", ["ntpd", "--nofork", "--configfile", file])

    def listens(address):
        return f"{address}:123 " in node.run(["ss", "-uln"]).stdout

    wait_for(lambda: listens(VIP), 20, "NTPsec has started")
    wait_renewals(node, 1)
    director.accept(director.config.read_text().replace("10.77.0.210", "10.77.0.230"))
    wait_for(lambda: listens("10.77.0.230"), 10, "NTPsec listens on the new address")


# ---- systemd-networkd


@pytest.mark.parametrize(
    "keep, expire, lost",
    [("yes", "always", []), ("static", "never", [VIP6]), ("static", "always", [VIP, VIP6])],
)
def test_networkd_keeps_every_address_only_with_yes(cluster, keep, expire, lost):
    node = cluster["d1"]
    file = write(node, "eth0.network", f"[Match]\nName=eth0\n[Network]\nIPv6AcceptRA=no\nKeepConfiguration={keep}\n")
    networkd = node.start("networkd", ["unshare", "--mount", "sh", "-ec", NETWORKD, file])

    def wait_configured(times):
        wait_for(lambda: networkd.output().count("configuring -> configured") == times, 30, "the link is configured")

    wait_configured(1)
    start_master(node, expire)
    changes = Changes(node)
    node.run(["nsenter", "--mount", "--target", networkd.pid, "networkctl", "reconfigure", "eth0"])
    wait_configured(2)

    removed = "\n".join(changes.removed())
    assert [address for address in (VIP, VIP6) if f" {address}/" in removed] == lost
    wait_for(lambda: len(lifetimes(node)) == 2, 20, "it has both addresses")
