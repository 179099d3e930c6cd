# SPDX-License-Identifier: GPL-2.0-or-later
"""Carries out the guides for mail, VoIP and media with Debian's servers and clients, on our module."""

import re
import subprocess
from pathlib import Path

import pytest

from labkit.guides.networks import TWO_NETWORKS
from labkit.guides.page import text_of
from labkit.guides.reader import Reader
from labkit.waiting import wait_for
from netns import _servers

LAB = {"ipvs": "bundled", "kernels": ["6.1"], "size": "long", "memory": 3072, "timeout": 1800}
pytestmark = pytest.mark.timeout(600)

SERVERS = ("s1", "s2")
CLIENT, VIP = "192.0.2.200", "192.0.2.10"

CAMERA = """
import gi
gi.require_version("GstRtspServer", "1.0")
from gi.repository import GLib, Gst, GstRtspServer
Gst.init(None)
ports = GstRtspServer.RTSPAddressPool()
ports.add_range("0.0.0.0", "0.0.0.0", 6970, 6999, 0)
stream = GstRtspServer.RTSPMediaFactory(launch="( audiotestsrc is-live=true ! alawenc ! rtppcmapay name=pay0 )")
stream.set_address_pool(ports)
server = GstRtspServer.RTSPServer()
server.get_mount_points().add_factory("/test", stream)
server.attach(None)
GLib.MainLoop().run()
"""


@pytest.fixture
def reader(make_cluster) -> Reader:
    made = Reader(make_cluster(TWO_NETWORKS))
    made.follow(text_of("nat", "Set it up"))
    return made


def test_mail(reader):
    folders, dovecots = {}, {}
    for name in SERVERS:
        folder = folders[name] = Path("/run/mail-servers", name)  # their users cannot enter the node's folder
        folder.mkdir(parents=True)
        reader.type(name, f"mount --bind {_servers.postfix_config(folder)} /etc/postfix")
        dovecots[name] = _servers.mail(reader.cluster[name], folder)

    reader.follow(text_of("mail-servers"))
    reader.assert_healthy()

    [used] = [name for name in SERVERS if f"[{CLIENT}]" in (folders[name] / "smtp.log").read_text()]
    assert f"PASS NEW [{CLIENT}]" in (folders[used] / "smtp.log").read_text()
    wait_for(lambda: f"rip={CLIENT}," in dovecots[used].output(), 30, "Dovecot there has seen the client, too")

    dovecots[used].stop()
    wait_for(lambda: "port 143 is down" in reader.lvsctl("d1", "servers").stdout, 60, "lvsd has noticed it")
    assert "port 25 is down" not in reader.lvsctl("d1", "servers").stdout
    reader.follow(text_of("mail-servers", "Check it"))


def start_pbx(node) -> None:
    """SIPp answers each call, names the VIP in its SDP, and sends the audio back."""
    answering = subprocess.run(["sipp", "-sd", "uas"], capture_output=True, text=True).stdout
    (node.directory / "pbx.xml").write_text(answering.replace("[media_ip]", VIP))
    options = ["-i", "127.0.0.1", "-p", "5070", "-mi", node.address(), "-mp", "10000", "-rtp_echo", "-nostdin"]
    node.start("pbx", ["sipp", "-sf", node.directory / "pbx.xml", *options])


def test_voip(reader):
    client = reader.cluster["c1"]
    client.start("peer", ["turnutils_peer", "-L", CLIENT])
    for name in SERVERS:
        start_pbx(reader.cluster[name])

    reader.follow(text_of("voip"))
    reader.assert_healthy()

    audio = client.start("audio", ["tcpdump", "-ln", "-i", "eth0", f"udp and src {VIP} and src port 10000"])
    wait_for(lambda: "listening" in audio.output(), 60, "tcpdump runs")
    reader.type("c1", f"ln -s /usr/share/sip-tester pcap; sipp -sn uac_pcap -m 1 -i {CLIENT} -nostdin {VIP}")
    assert len(re.findall(r"UDP, length", audio.output())) >= 200, "the recording has 236 packets"


def test_media(reader):
    reader.cluster["c1"].run(["gst-inspect-1.0", "rtspsrc"], timeout=300)  # makes the registry of plugins
    for name in SERVERS:
        reader.cluster[name].start("camera", ["/usr/bin/python3", "-c", CAMERA])

    reader.follow(text_of("media"))
    reader.assert_healthy()

    by_tcp = reader.type("c1", "curl -sSk https://www.example.org/").stdout
    by_quic = reader.type("c1", "cat page").stdout
    assert by_tcp.split()[0] == by_quic.split()[0]
