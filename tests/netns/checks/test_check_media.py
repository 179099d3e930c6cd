# SPDX-License-Identifier: GPL-2.0-or-later
"""The checks for mail, media and VoIP against Debian's servers. Each passes while its server works, and not otherwise."""

import os
import signal
import subprocess

import pytest

import _servers
from _servers import write
from labkit.director import Director
from labkit.waiting import wait_for
from netns.checks.test_check_servers import ONE_OF_EACH, checks, folder, log_of

LAB = {"size": "full"}
FIXTURES = [folder]


def kamailio(node, folder):
    """Stateful, so it takes a repeated request for a retransmission. It says 503 while the file `stopping` exists."""
    config = write(
        folder / "kamailio.cfg",
        f"""#!KAMAILIO
children = 1
tcp_children = 1
listen = {node.address()}:5060
loadmodule "tm.so"
loadmodule "sl.so"
loadmodule "pv.so"
loadmodule "corex.so"
loadmodule "sanity.so"
request_route {{
    if (!sanity_check("17895", "7") || !t_newtran()) exit;
    if (file_read("{folder}/stopping", "$var(text)")) t_reply("503", "Stopping"); else t_reply("200", "OK");
}}
""",
    )
    return node.start("sip", ["/usr/sbin/kamailio", "-DD", "-E", "-f", config, "-Y", folder])


def coturn(node, folder):
    options = ["-n", "--no-cli", "--no-tls", "--no-dtls", "--log-file=stdout", f"--db={folder}/turn.db"]
    return node.start("stun", ["turnserver", *options, f"--pidfile={folder}/turn.pid", "-L", node.address()])


def freeradius(node, folder):
    write(folder / "secret", "shared\n")
    write(
        folder / "radiusd.conf",
        f"""
run_dir = {folder}
logdir = {folder}
client directors {{
    ipaddr = 0.0.0.0/0
    secret = shared
}}
security {{
    status_server = yes
}}
modules {{
}}
server default {{
    listen {{
        type = auth
        ipaddr = *
        port = 1812
    }}
    listen {{
        type = acct
        ipaddr = *
        port = 1813
    }}
    authorize {{
    }}
}}
""",
    )
    return node.start("radius", ["/usr/sbin/freeradius", "-f", "-l", "stdout", "-d", folder, "-n", "radiusd"])


def caddy(node, folder):
    options = "admin off\nskip_install_trust\nauto_https disable_redirects"
    config = write(folder / "Caddyfile", f"{{\n{options}\n}}\nhttps://localhost {{\nrespond ok\n}}\n")
    return node.start("quic", ["env", f"HOME={folder}", "caddy", "run", "--config", config, "--adapter", "caddyfile"])


def gstreamer(node, _folder):
    program = """
import gi
gi.require_version("GstRtspServer", "1.0")
from gi.repository import GLib, Gst, GstRtspServer
Gst.init(None)
server = GstRtspServer.RTSPServer()
server.attach(None)
GLib.MainLoop().run()
"""
    return node.start("rtsp", ["/usr/bin/python3", "-c", program])


def start_director(cluster, services: dict[str, tuple[str, int, str]]) -> Director:
    """`services` has the protocol, the port and the keys of the check for each name."""
    text = ""
    for name, (protocol, port, keys) in services.items():
        text += f"""
[virtual_service.{name}]
address = "198.51.100.1:{port}"
protocol = "{protocol}"
forward = "nat"
servers = ["{cluster["s1"].address()}"]
check = {{ interval = "500ms", {keys} }}
"""
    return Director(cluster["d1"], text).start()


def wait_for_verdicts(director, state: str, reasons: dict[str, str], timeout: float = 60) -> None:
    def have_come():
        shown = {name: (each["state"], each["reason"]) for name, each in checks(director).items() if name in reasons}
        assert shown == {name: (state, reason) for name, reason in reasons.items()}
        return True

    wait_for(have_come, timeout, f"the checks are {state}")


@pytest.mark.parametrize(
    "start, protocol, port, kind, reason",
    [
        (kamailio, "udp", 5060, "sip", "answered OPTIONS"),
        (kamailio, "tcp", 5060, "sip", "answered OPTIONS"),
        (coturn, "udp", 3478, "stun", "answered a Binding request"),
        (coturn, "tcp", 3478, "stun", "answered a Binding request"),
        (freeradius, "udp", 1812, "radius", "answered Status-Server"),
        (freeradius, "udp", 1813, "radius", "answered Status-Server"),
        (caddy, "udp", 443, "quic", "offered its versions"),
        (gstreamer, "tcp", 8554, "rtsp", "answered OPTIONS"),
    ],
)
def test_a_server_is_up_until_it_hangs(folder, make_cluster, start, protocol, port, kind, reason):
    cluster = make_cluster(ONE_OF_EACH)
    start(cluster["s1"], folder)
    secret = f', secret_file = "{folder}/secret"' if kind == "radius" else ""
    director = start_director(cluster, {"app": (protocol, port, f'kind = "{kind}"{secret}')})
    wait_for(lambda: checks(director)["app"]["runs"], 30, "the counters arrive, which can follow the first verdicts")
    wait_for_verdicts(director, "up", {"app": reason})

    before = checks(director)["app"]
    wait_for(lambda: checks(director)["app"]["runs"] >= before["runs"] + 4, 30, "more runs")
    assert checks(director)["app"]["failures"] == before["failures"]

    for pid in cluster["s1"].pids():
        os.kill(pid, signal.SIGSTOP)
    wait_for_verdicts(director, "down", {"app": "no response in 1 s"})


def test_only_a_new_request_sees_that_kamailio_stops(folder, make_cluster):
    cluster = make_cluster(ONE_OF_EACH)
    kamailio(cluster["s1"], folder)
    director = start_director(cluster, {"app": ("udp", 5060, 'kind = "sip"')})
    wait_for_verdicts(director, "up", {"app": "answered OPTIONS"})

    write(folder / "stopping", "now")
    wait_for_verdicts(director, "down", {"app": "expected 'SIP/2.0 2', got 'SIP/2.0 503 Stopping'"})


def test_freeradius_is_down_with_another_secret(folder, make_cluster):
    cluster = make_cluster(ONE_OF_EACH)
    server = freeradius(cluster["s1"], folder)
    wait_for(lambda: "Ready to process requests" in server.output(), 30, "FreeRADIUS runs")
    secret = write(folder / "other", "other\n")
    director = start_director(cluster, {"app": ("udp", 1812, f'kind = "radius", secret_file = "{secret}"')})
    wait_for_verdicts(director, "down", {"app": "no response in 1 s"})


def test_the_default_check_passes_postscreen(folder, make_cluster):
    cluster = make_cluster(ONE_OF_EACH)
    config = _servers.postfix_config(folder)
    for change in (
        ["-e", "mynetworks=127.0.0.0/8", "postscreen_greet_action=enforce"],
        ["-M", "smtp/inet=smtp inet n - n - 1 postscreen", "smtpd/pass=smtpd pass - - n - - smtpd"],
    ):
        subprocess.run(["/usr/sbin/postconf", "-c", config, *change], check=True)
    server = cluster["s1"].start("smtp", ["/usr/sbin/postfix", "-c", config, "start-fg"])
    wait_for(lambda: "daemon started" in log_of(folder, server), 60, "Postfix runs")

    director = start_director(cluster, {"app": ("tcp", 25, 'kind = "smtp"')})
    wait_for_verdicts(director, "up", {"app": "greeted and answered EHLO"})
    assert checks(director)["app"]["failures"] == 0
    wait_for(lambda: "PASS NEW" in log_of(folder, server), 30, "postscreen has tested the check")


def test_dovecot_is_down_while_its_authentication_hangs(folder, make_cluster):
    cluster = make_cluster(ONE_OF_EACH)
    _servers.mail(cluster["s1"], folder, "service auth {\n  executable = /bin/sleep 100\n}")
    director = start_director(cluster, {"app": ("tcp", 143, 'kind = "imap", timeout = "14s"')})

    def reason():
        shown = checks(director)["app"]
        assert shown["state"] != "up"
        return shown["reason"]

    wait_for(lambda: "got '* OK Waiting for authentication" in reason(), 60, "Dovecot has made its excuse")
