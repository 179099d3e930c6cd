# SPDX-License-Identifier: GPL-2.0-or-later
"""FTP through our module with NAT: vsftpd and proftpd behind a virtual address, and the clients people use.

s1 runs vsftpd and s2 proftpd. Each file says which server it came from.
"""

import ftplib
import re
import subprocess
import sys
from pathlib import Path

import pytest

from labkit import ipvs_modules, topology
from labkit.cluster import Cluster
from labkit.director import Director
from labkit.waiting import wait_for

LAB = {"size": "long", "ipvs": "bundled", "memory": 2048, "timeout": 1800}

VERSIONS = pytest.mark.parametrize("version", [4, 6])
SLOW = 40_000  # bytes per second, of the server s1
LARGE = 20 * SLOW

VSFTPD = """
listen_ipv6=YES
background=NO
anonymous_enable=YES
local_enable=NO
no_anon_password=YES
anon_root={root}
isolate_network=NO
seccomp_sandbox=NO
xferlog_enable=NO
anon_max_rate={slow}
{more}
"""
# Without DefaultAddress, proftpd only starts if the machine's name has an address. It listens on every address all the same.
PROFTPD = """
ServerType standalone
DefaultServer on
ServerName lab
DefaultAddress 127.0.0.1
Port 21
UseIPv6 on
User nobody
Group nogroup
AuthOrder mod_auth_unix.c
DelayEngine off
WtmpLog off
TransferLog none
PidFile {run}/pid
ScoreboardFile {run}/scoreboard
<Anonymous {root}>
  User ftp
  Group nogroup
  UserAlias anonymous ftp
  RequireValidShell off
</Anonymous>
"""

# A server whose replies come in two segments, cut in the middle of the address.
PIECES = """
import socket, sys, threading
def session(control):
    control.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    lines, data = control.makefile("r", newline="\\r\\n"), None
    control.sendall(b"220 ready\\r\\n")
    for line in lines:
        word = line.split()[0].upper()
        if word == "PASV":
            data = socket.create_server(("0.0.0.0", 0))
            host, port = control.getsockname()[0].replace(".", ","), data.getsockname()[1]
            text = f"227 Entering Passive Mode ({host},{port >> 8},{port & 255})\\r\\n".encode()
            cut = text.index(b",") + 3
            control.sendall(text[:cut])
            # The client has acknowledged the first piece: they cannot become one segment.
            while int.from_bytes(control.getsockopt(socket.IPPROTO_TCP, 11, 104)[24:28], sys.byteorder): pass
            control.sendall(text[cut:])
        elif word == "RETR":
            control.sendall(b"150 here it comes\\r\\n")
            with data.accept()[0] as peer: peer.sendall(b"pieces")
            control.sendall(b"226 done\\r\\n")
        else:
            control.sendall({"EPSV": b"500 no\\r\\n", "USER": b"230 ok\\r\\n", "PWD": b"257 \\"/\\"\\r\\n"}.get(word, b"200 ok\\r\\n"))
listener = socket.create_server(("0.0.0.0", 2121))
while True: threading.Thread(target=session, args=(listener.accept()[0],), daemon=True).start()
"""

# Two transfers in one session; between them the word of a command line is carried out.
SESSION = """
import ftplib, sys
ftp = ftplib.FTP(sys.argv[1], timeout=20)
ftp.login()
ftp.trust_server_pasv_ipv4_address = True
for turn in range(3):
    got = []
    ftp.retrbinary("RETR name", got.append)
    print(b"".join(got).decode(), flush=True)
    if turn == 0: sys.stdin.readline()
ftp.quit()
"""


def sh(command):
    return subprocess.run(
        command, shell=True, check=True, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT
    ).stdout


@pytest.fixture(scope="module")
def cluster():
    sh("modprobe ip_vs; modprobe ip_vs_ftp ports=21,2121")
    with Cluster(topology.nat(directors=1, servers=2)) as made:
        director, ends = made["d1"], made.topology
        for line in (
            f"addr add {ends.vip}/24 dev eth0",
            f"addr add {ends.vip6}/64 dev eth0 nodad",
            f"addr add {ends.gateway}/24 dev eth1",
            f"addr add {ends.gateway6}/64 dev eth1 nodad",
        ):
            director.run(["ip", *line.split()])
        for server in (made["s1"], made["s2"]):
            root = Path("/srv", f"lab-{server.name}")
            root.mkdir(exist_ok=True)
            (root / "name").write_text(server.name)
            (root / "large").write_bytes(b"x" * LARGE)
            conf = server.directory / "ftp.conf"
            if server.name == "s1":
                empty = Path("/run/vsftpd/empty")
                empty.mkdir(parents=True, exist_ok=True)
                pem = server.directory / "ftp.pem"
                sh(
                    f"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=s1 -keyout {pem} -out {pem}"
                )
                conf.write_text(
                    VSFTPD.format(root=root, slow=SLOW, more=f"ssl_enable=YES\nallow_anon_ssl=YES\nrsa_cert_file={pem}")
                )
                server.start("vsftpd", ["vsftpd", conf])
            else:
                conf.write_text(PROFTPD.format(root=root, run=server.directory))
                server.start("proftpd", ["proftpd", "-n", "-c", conf])
        made["s1"].start("pieces", [sys.executable, "-c", PIECES])
        for server in (made["s1"], made["s2"]):
            wait_for(
                lambda: made["d1"].run(["curl", "-s", f"ftp://{server.address()}/name"], check=False).returncode == 0,
                60,
                f"the FTP server of {server.name} answers",
            )
        yield made
        sys.stderr.write(made.logs())


def service(cluster, servers=("s1", "s2"), port=21, version=4, options=""):
    """The service on the virtual address; the URL of a file."""
    vip = cluster.topology.vip if version == 4 else f"[{cluster.topology.vip6}]"
    director = cluster["d1"]
    director.run(["ipvsadm", "-C"])
    director.run(["ipvsadm", "-A", "-t", f"{vip}:{port}", "-s", "rr", *options.split()])
    for name in servers:
        address = cluster[name].address(version)
        director.run(
            [
                "ipvsadm",
                "-a",
                "-t",
                f"{vip}:{port}",
                "-r",
                f"{address if version == 4 else f'[{address}]'}:{port}",
                "-m",
            ]
        )
    return f"ftp://{vip}:{port}/name"


# Clients ignore an address in 227 unless they are told not to.
CLIENTS = {
    "curl, EPSV": "curl -sS -m 30 {url}",
    "curl, PASV": "curl -sS -m 30 --disable-epsv --no-ftp-skip-pasv-ip {url}",
    "curl, EPRT": "curl -sS -m 30 --ftp-port - {url}",
    "curl, PORT": "curl -sS -m 30 --disable-eprt --ftp-port - {url}",
    "lftp, passive": "lftp -c 'set net:timeout 20; set net:max-retries 1; set ftp:fix-pasv-address no; cat {url}'",
    "lftp, active": "lftp -c 'set net:timeout 20; set net:max-retries 1; set ftp:passive-mode no; cat {url}'",
    "ftp, passive": "tnftp -o - {url}",
    "ftp, active": "tnftp -A -o - {url}",
}
ONLY_IPV4 = ("curl, PASV", "curl, PORT")


@VERSIONS
@pytest.mark.timeout(600)
def test_every_client_gets_its_file_from_both_servers(cluster, version):
    url = service(cluster, version=version)
    for name, command in CLIENTS.items():
        if version == 6 and name in ONLY_IPV4:
            continue
        got = [cluster["c1"].run(["sh", "-c", command.format(url=url)], check=False) for _ in range(2)]
        assert sorted(done.stdout for done in got) == ["s1", "s2"], (name, got)


def test_a_port_is_listed_with_its_control_connections(cluster):
    """A connection that has ended stays in the table, and counts, for two minutes."""
    url = service(cluster, ["s1"], port=2121)
    assert cluster["c1"].run(["curl", "-sS", "-m", "30", url]).stdout == "pieces"
    listed = cluster["d1"].run(["cat", "/proc/net/ip_vs_app"]).stdout
    assert re.fullmatch(
        "prot port    usecnt name\n" "TCP  2121    1      ftp {14}\n" "TCP  21      [0-9]+ +ftp {14}\n", listed
    ), listed


def test_a_reply_in_two_segments(cluster):
    url = service(cluster, ["s1"], port=2121)
    done = cluster["c1"].run(["curl", "-sS", "-m", "30", "--no-ftp-skip-pasv-ip", url])
    assert done.stdout == "pieces"


@pytest.mark.timeout(300)
@pytest.mark.parametrize("announced", ["virtual", "0.0.0.0"])
def test_a_server_that_announces_another_address(cluster, announced):
    server = cluster["s1"]
    address = cluster.topology.vip if announced == "virtual" else announced
    conf = server.directory / "announces.conf"
    conf.write_text(VSFTPD.format(root="/srv/lab-s1", slow=SLOW, more=f"listen_port=2122\npasv_address={address}"))
    process = server.start("announces", ["vsftpd", conf])
    service(cluster, ["s1"])
    director, vip = cluster["d1"], cluster.topology.vip
    director.run(["ipvsadm", "-d", "-t", f"{vip}:21", "-r", f"{server.address()}:21"])
    director.run(["ipvsadm", "-a", "-t", f"{vip}:21", "-r", f"{server.address()}:2122", "-m"])
    command = CLIENTS["curl, PASV"].format(url=f"ftp://{vip}/name")
    wait_for(lambda: cluster["c1"].run(["sh", "-c", command], check=False).stdout == "s1", 60, "the file arrives")
    process.stop()


@pytest.mark.timeout(300)
@pytest.mark.parametrize("tracked", [0, 1])
def test_tracking_forgets_the_session(cluster, tracked):
    """And a firewall that drops what tracking calls invalid has nothing to drop."""
    director = cluster["d1"]
    director.sysctl({"net.ipv4.vs.conntrack": tracked})
    rules = (
        "table ip t { chain f { type filter hook forward priority 0; ct state invalid counter drop; }; "
        "chain i { type filter hook input priority 0; ct state invalid counter drop; }; }"
        if tracked
        else "table ip t { }"
    )
    director.run(["nft", rules])
    service(cluster, ["s1"])
    client = cluster["c1"]
    session = subprocess.Popen(
        ["ip", "netns", "exec", client.namespace, sys.executable, "-c", SESSION, cluster.topology.vip],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
    )
    assert session.stdout.readline() == "s1\n"
    if tracked:
        director.run(["conntrack", "-F"])
    out, _ = session.communicate("go on\n", timeout=60)
    shown = director.run(["nft", "list", "table", "ip", "t"]).stdout
    director.run(["nft", "delete", "table", "ip", "t"])
    director.sysctl({"net.ipv4.vs.conntrack": 0})
    assert out == "s1\ns1\n" and session.returncode == 0, shown


@pytest.mark.timeout(300)
@pytest.mark.parametrize("active", [False, True])
def test_a_transfer_survives_weight_0_and_the_removal_of_its_server(cluster, active):
    url = service(cluster, ["s1"]).replace("name", "large")
    director, vip, server = cluster["d1"], cluster.topology.vip, cluster["s1"].address()
    end = ["-t", f"{vip}:21", "-r", f"{server}:21"]
    director.sysctl({"net.ipv4.vs.expire_nodest_conn": 1})

    def connections():
        """The client's ends of those that are established."""
        lines = director.run(["ipvsadm", "-Lnc"]).stdout.splitlines()
        return {line.split()[3] for line in lines if "ESTABLISHED" in line}

    others = connections()
    # The server is the slow one: all that a fast one sends would be in the client's receive buffer at once.
    arrived = cluster["c1"].directory / "large"
    arrived.unlink(missing_ok=True)
    transfer = cluster["c1"].start(
        "transfer", ["curl", "-sS", "-N", "-m", "100", "-o", arrived, *(["--ftp-port", "-"] if active else []), url]
    )
    wait_for(lambda: len(connections() - others) == 2, 60, "control and data connection are listed")
    director.run(["ipvsadm", "-e", *end, "-m", "-w", "0"])
    assert len(connections() - others) == 2
    director.sysctl({"net.ipv4.vs.expire_nodest_conn": 0})
    director.run(["ipvsadm", "-d", *end])
    already = arrived.stat().st_size
    wait_for(lambda: arrived.stat().st_size == LARGE, 90, "the whole file arrives")
    assert already < LARGE, "the transfer had ended before the server was removed"
    transfer.popen.kill()  # its control connection has no server any more


def test_an_encrypted_session_passes_untouched_and_persistence_finds_its_server(cluster):
    url = service(cluster, ["s1"], options="-p 1")
    done = cluster["c1"].run(["curl", "-sSv", "-m", "30", "-k", "--ftp-ssl-control", url])
    assert done.stdout == "s1" and "SSL connection using" in done.stderr


def test_direct_routing_needs_only_persistence(cluster):
    director, vip = cluster["d1"], cluster.topology.vip
    url = service(cluster, [], options="-p 1")
    director.sysctl({"net.ipv4.conf.eth1.accept_local": 1})  # in this network, the servers answer through the director
    for server in (cluster["s1"], cluster["s2"]):
        server.run(["ip", "addr", "add", vip, "dev", "lo"])
        director.run(["ipvsadm", "-a", "-t", f"{vip}:21", "-r", server.address(), "-g"])
    got = {
        cluster["c1"].run(["sh", "-c", CLIENTS[name].format(url=url)], check=False).stdout
        for name in ("curl, EPSV", "curl, PASV")
    }
    for server in (cluster["s1"], cluster["s2"]):
        server.run(["ip", "addr", "del", f"{vip}/32", "dev", "lo"])
    assert got in ({"s1"}, {"s2"})


def test_lvsd_loads_the_helper_and_a_session_survives_a_drain(cluster):
    vip, server = cluster.topology.vip, f"{cluster['s1'].address()}:21"
    cluster["d1"].run(["ipvsadm", "-C"])
    wait_for(ipvs_modules.unload, 60, "the modules can go")
    director = Director(
        cluster["d1"],
        f'[virtual_service.ftp]\naddress = "{vip}:21"\nforward = "nat"\nhelper = "ftp"\nservers = ["{server}"]\n',
    ).start()
    command = CLIENTS["curl, PASV"].format(url=f"ftp://{vip}/name")
    wait_for(lambda: cluster["c1"].run(["sh", "-c", command], check=False).stdout == "s1", 60, "the file arrives")

    def through_a_drain():
        got = []
        with ftplib.FTP(vip, "anonymous", timeout=60) as session:
            cluster["d1"].run(["lvsctl", "--socket", director.socket, "drain", "--force", f"ftp/{server}"])
            wait_for(lambda: "connections left" in str(director.status()), 60, "the server drains")
            for is_passive in (True, False):
                session.set_pasv(is_passive)
                session.retrbinary("RETR name", got.append)
        return got

    assert cluster["c1"].in_namespace(through_a_drain) == [b"s1", b"s1"]
    director.stop()


def test_the_module_goes(cluster):
    cluster["d1"].run(["ipvsadm", "-C"])
    for node in cluster.nodes.values():
        node.kill_all()
    wait_for(ipvs_modules.unload, 60, "the module can go: the namespaces of former tests hold it no more")
    assert not [line for line in sh("dmesg").splitlines() if "WARNING" in line or "BUG:" in line]
    sh("modprobe ip_vs")
