# SPDX-License-Identifier: GPL-2.0-or-later
"""Real firewalls for a director: that of the NAT guide, and those that record.sh has recorded. They accept
clients at port 80, and the replies of the servers."""

import re
import subprocess
from contextlib import contextmanager
from pathlib import Path

from labkit.waiting import wait_for

TESTS = Path(__file__).resolve().parents[1]
NAMES = ("guide", "firewalld", "ufw")


def load(
    name: str, outside: str = "eth0", inside: str = "eth1", servers: str = "10.0.0.0/24", forwarded: str = ""
) -> None:
    """Loads it into the caller's network namespace. `forwarded`: an IPv4 address to which it also forwards all packets."""

    def run(text: str, *command: str) -> None:
        text = text.replace("eth0", outside).replace("eth1", inside).replace("10.0.0.0/24", servers)
        subprocess.run(command, input=text, text=True, check=True)

    if name == "ufw":
        more = f"-I FORWARD -d {forwarded} -j ACCEPT\n" if forwarded else ""
        run((TESTS / "firewalls/ufw.ipv4").read_text().replace("COMMIT", more + "COMMIT"), "iptables-nft-restore")
        run((TESTS / "firewalls/ufw.ipv6").read_text(), "ip6tables-nft-restore")
        return
    if name == "guide":
        text = re.search(r"```nft\n#.*?\n(.*?)```", (TESTS.parent / "docs/nat.md").read_text(), re.S)[1]
        table = re.search(r"^table (\S+ \S+)", text, re.M)[1]
        text, chain = text + f"add rule {table} input udp dport 80 accept\n", f"{table} forward"
    else:
        text, chain = (TESTS / "firewalls/firewalld.nft").read_text(), "inet firewalld filter_FORWARD"
    run(text + (f"insert rule {chain} ip daddr {forwarded} accept\n" if forwarded else ""), "nft", "-f", "-")


def like_docker(node, port: int) -> None:
    """Rules of the form that Docker makes for a container that publishes `port`. They are written by hand."""
    rules = f"""*filter
:FORWARD DROP
:DOCKER -
:DOCKER-USER -
-A FORWARD -j DOCKER-USER
-A FORWARD -o docker0 -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
-A FORWARD -o docker0 -j DOCKER
-A FORWARD -i docker0 -j ACCEPT
-A DOCKER -d 172.17.0.2 ! -i docker0 -o docker0 -p tcp --dport 80 -j ACCEPT
COMMIT
*nat
:DOCKER -
-A PREROUTING -m addrtype --dst-type LOCAL -j DOCKER
-A POSTROUTING -s 172.17.0.0/16 ! -o docker0 -j MASQUERADE
-A DOCKER -i docker0 -j RETURN
-A DOCKER ! -i docker0 -p tcp --dport {port} -j DNAT --to-destination 172.17.0.2:80
COMMIT
"""
    node.run(["sh", "-c", "ip link add docker0 up type bridge; ip address replace 172.17.0.1/16 dev docker0"])
    node.in_namespace(lambda: subprocess.run(["iptables-nft-restore"], input=rules, text=True, check=True))


class Lvsd:
    """lvsd with a TCP and a UDP service at port 80, named so, in a namespace that is no node of a cluster."""

    def __init__(self, folder: Path, vip: str, server: str, forward: str = "nat"):
        self.folder, self.forward, self.vip = folder, forward, vip
        self.socket = folder / "lvsd.sock"
        self.configure(server)

    def configure(self, *servers: str, scheduler: str = "rr") -> None:
        def end(address: str) -> str:
            return f'"[{address}]:80"' if ":" in address else f'"{address}:80"'

        (self.folder / "lvsd.toml").write_text(
            "".join(
                f'[virtual_service.{name}]\naddress = {end(self.vip)}\nprotocol = "{name}"\nscheduler = "{scheduler}"\nforward = "{self.forward}"\n'
                f'servers = [{", ".join(map(end, servers))}]\n'
                for name in ("tcp", "udp")
            )
        )

    @contextmanager
    def running(self, inside):
        """`inside()` is a context in the namespace."""
        with inside(), open(self.folder / "lvsd.log", "ab") as log:
            self.process = subprocess.Popen(
                [
                    "lvsd",
                    "--config",
                    self.folder / "lvsd.toml",
                    "--socket",
                    self.socket,
                    "--state-dir",
                    self.folder / "state",
                ],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )
        try:
            wait_for(
                lambda: "fast path: " in self.status() and "not used, " not in self.status(),
                60,
                "the services have permits",
            )
            yield self
        finally:
            self.process.kill()
            self.process.wait()

    def status(self) -> str:
        """The screen of the UDP service, in one line."""
        return " ".join(
            subprocess.run(
                ["lvsctl", "--socket", self.socket, "status", "udp"],
                text=True,
                stdout=subprocess.PIPE,
                stderr=subprocess.DEVNULL,
                check=False,
            ).stdout.split()
        )
