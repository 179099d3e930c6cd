# SPDX-License-Identifier: GPL-2.0-or-later
"""The jobs of an operator's first week, on a pair with the installed package under systemd, while clients use the site.

The machines are containers of a minimal Debian. The third one, `desk`, has nginx as the servers, Prometheus, and the SSH client. They
share this machine's kernel, so all traffic goes through lvsd-proxy and none through IPVS. Each test leaves a healthy pair.
"""

import json
import shutil
import subprocess
import tarfile
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

from labkit import packages, releases, roots
from labkit.cluster import Cluster
from labkit.paths import bin_dir
from labkit.topology import CLIENT, DIRECTOR, Link, Node, Topology
from labkit.waiting import wait_for
from release._containers import booted

pytestmark = pytest.mark.timeout(900)

VIP, SCRAPER, SECRET = "192.0.2.10", "192.0.2.66", "marker-of-a-secret"
NODES = {"d1": (DIRECTOR, [2]), "d2": (DIRECTOR, [3]), "desk": (CLIENT, [200, 11, 12, 66])}
TOPOLOGY = Topology(
    ("lan",),
    tuple(
        Node(name, role, (Link("lan", tuple(f"192.0.2.{number}/24" for number in numbers)),))
        for name, (role, numbers) in NODES.items()
    ),
)
TOOLS = (
    "systemd, dbus, iproute2, procps, logrotate, nftables, openssh-server, openssl, sudo, curl, nginx-light, prometheus"
)

CONFIG = """[metrics]
listen = "0.0.0.0:9107"

[virtual_router.web]
interface = "eth0"
vrid = 51
preferred = "d1"
addresses = ["192.0.2.10/24"]

[server_group.web]
servers = [{ address = "192.0.2.11:80", name = "web-1" }, { address = "192.0.2.12:80", name = "web-2" }]

[virtual_service.site]
address = "192.0.2.10:80"
check = { kind = "http", path = "/healthz", interval = "1s", timeout = "5s" }
access_log = "text"
may_drain = ["deploy"]
set_headers = ["X-Token: marker-of-a-secret"]
routes = [{ group = "web" }, { path = "/login", respond = 200, rate_limit = "2/1m" }]

[virtual_service.shop]
address = "192.0.2.10:443"
certificates = ["/etc/ssl/shop/*.pem"]
check = { kind = "http", path = "/healthz", interval = "1s", timeout = "5s" }
routes = [{ host = "shop.example.org", group = "web" }]
"""
FILES = {
    "etc/hosts": f"127.0.0.1 localhost\n192.0.2.2 d1\n192.0.2.3 d2\n192.0.2.200 desk\n{VIP} shop.example.org\n",
    "etc/ssh/ssh_config.d/lab.conf": "StrictHostKeyChecking no\nLogLevel ERROR\n",
    "etc/sudoers.d/alice": "alice ALL=(ALL) NOPASSWD: ALL\n",
    "etc/systemd/journald.conf": "[Journal]\nRateLimitIntervalSec=30s\nRateLimitBurst=200\n",
    "etc/nginx/sites-available/default": """server {
    location /healthz { return 200; }
    location / { if (-e /srv/broken) { return 500; } return 200 $server_addr; }
}
""",
    "etc/prometheus/prometheus.yml": """global: { scrape_interval: 15s, evaluation_interval: 15s }
rule_files: [/usr/share/doc/lvsd/lvsd.rules.yml]
scrape_configs: [{ job_name: lvsd, static_configs: [{ targets: ["192.0.2.2:9107", "192.0.2.3:9107"] }] }]
""",
}
PREPARE = """systemctl disable nginx prometheus
rm -f /etc/machine-id /var/lib/dbus/machine-id; touch /etc/machine-id
useradd -m alice; useradd -m -p '*' deploy
runuser -u alice -- ssh-keygen -q -t ed25519 -N '' -f /home/alice/.ssh/id_ed25519
for home in /root /home/deploy; do install -D -m 644 /home/alice/.ssh/id_ed25519.pub $home/.ssh/authorized_keys; done
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90 -subj /CN=shop.example.org \\
    -addext subjectAltName=DNS:shop.example.org -keyout /root/key -out /root/certificate
"""
PUT_CERTIFICATE = "umask 077; mkdir /etc/ssl/shop; cat /root/certificate /root/key > /etc/ssl/shop/shop.pem"
ALICE = "runuser -u alice --"
SHOP = "curl -fsS -m 10 --cacert /root/certificate https://shop.example.org/"


def sh(machine, script: str, status: int = 0) -> str:
    """The output and the error output of a script that must end with this status."""
    said = machine.run("env", "-i", "PATH=/usr/sbin:/usr/bin", "sh", "-c", 'sh -ec "$0" 2>&1; printf "\\n$?"', script)
    output, _, ended = said.rpartition("\n")
    assert int(ended) == status, f"{machine.node.name}: {script}\n{output}"
    return output


def shows(machine, script: str, *words: str, seconds: int = 60) -> None:
    """Waits until a line of the output has all these words."""

    def has_line():
        output = sh(machine, script)
        assert any(all(word in line for word in words) for line in output.splitlines()), output
        return True

    wait_for(has_line, seconds, f"`{script}` shows {words}", 1)


class Site:
    def __init__(self, d1, d2, desk):
        self.d1, self.d2, self.desk = d1, d2, desk

    def wait_healthy(self) -> None:
        def has_no_finding():
            for director in (self.d1, self.d2):
                for finding in json.loads(director.run("lvsctl", "doctor", "--json", check=False)):
                    assert "without real-time priority" in str(
                        finding
                    ), finding  # not every machine grants that to a container
            return True

        wait_for(lambda: VIP in self.d1.node.addresses(), 60, "d1 has the VIP")
        wait_for(has_no_finding, 120, "the pair is healthy", 2)

    def servers_in_use(self) -> set[str]:
        return set(sh(self.desk, f"curl -fsS -w ' ' 'http://{VIP}/?[1-40]'").split())

    @contextmanager
    def traffic(self, may_fail: bool = False):
        (self.desk.node.directory / "load.log").unlink(missing_ok=True)
        load = self.desk.node.start(
            "load", [bin_dir() / "lab-load", "http", "--to", f"{VIP}:80", "--rate", "10", "--timeout", "20s"]
        )
        try:
            wait_for(load.output, 60, "the clients have begun")
            yield
        finally:
            load.stop(timeout=60)
        summary = json.loads(load.output().splitlines()[-1])
        assert summary["ok"] > 0 and (may_fail or summary["failed"] == 0), load.output()


@pytest.fixture(scope="module")
def root(tmp_path_factory):
    packages.ensure("package")
    folder = tmp_path_factory.mktemp("package")
    subprocess.run(["cpack", "-B", folder, "-D", "CPACK_COMPONENTS_ALL=lvsd"], cwd=bin_dir().parent, check=True)
    (package,) = folder.glob("lvsd_*.deb")
    depends = subprocess.check_output(["dpkg-deb", "--field", package, "Depends"], text=True).strip()
    with roots.overlay(roots.smallest(releases.here()), tmp_path_factory.mktemp("debian")) as merged:
        with packages.no_services(merged):
            roots.chroot(merged, "apt-get", "-q", "update")
            roots.chroot(merged, "apt-get", "-q", "-y", "--no-install-recommends", "satisfy", TOOLS, depends)
        shutil.copy(package, merged / "root/lvsd.deb")
        for name, text in FILES.items():
            (merged / name).write_text(text)
        roots.chroot(merged, "sh", "-ec", PREPARE)
        yield merged


@pytest.fixture(scope="module")
def pair(root, tmp_path_factory):
    with Cluster(TOPOLOGY) as cluster, ExitStack() as stack:
        d1, d2, desk = (
            stack.enter_context(booted(cluster[name], root, tmp_path_factory.mktemp(name))) for name in NODES
        )
        sh(desk, "dpkg -i /root/lvsd.deb; systemctl start nginx")
        for director in (d1, d2):
            sh(director, "dpkg -i /root/lvsd.deb; systemctl enable --now lvsd")
        sh(desk, f"{ALICE} ssh root@d1 lvsctl cluster init | {ALICE} ssh root@d2 lvsctl cluster join 192.0.2.2")
        (d1.root / "etc/lvsd/lvsd.toml").write_text(CONFIG)
        sh(d1, f"{PUT_CERTIFICATE}; lvsctl apply")
        made = Site(d1, d2, desk)
        made.wait_healthy()
        sh(desk, "systemd-run prometheus")
        shows(desk, "promtool query instant http://localhost:9090 'sum(up)'", "=> 2 ")
        yield made


@pytest.fixture
def site(pair):
    """The pair with clients, none of which may fail."""
    with pair.traffic():
        yield pair
        pair.wait_healthy()


def test_a_deploy_job_drains_its_servers_and_nothing_else(site):
    deploy = f"{ALICE} lvsctl --host deploy@d2"
    sh(site.desk, f"{deploy} drain site/web-1 --wait --reason 'release 7'")
    assert "--force" in sh(site.d1, "lvsctl drain site/web-2", status=1)
    for refused in (
        "drain site/web-2",
        "drain site/web-2 --force",
        "drain shop/web-1",
        "weight site/web-2 5",
        "apply",
        f"block {SCRAPER}",
    ):
        sh(site.desk, f"{deploy} {refused}", status=1)
    assert site.servers_in_use() == {"192.0.2.12"}
    sh(site.desk, f"{deploy} undrain site/web-1")
    sh(site.d1, "lvsctl drain site/web-2 --dry-run")
    assert len(site.servers_in_use()) == 2
    shows(site.d1, "lvsctl events --object web-1 --event override-changed", "deploy (for alice)", "release 7")


@pytest.mark.parametrize(
    "where, draft, command",
    [
        ("d1", "tmp/new.toml", "lvsctl {} /tmp/new.toml"),
        ("d2", "root/new.toml", "lvsctl {} - < /root/new.toml"),
        ("desk", "home/alice/new.toml", ALICE + " lvsctl --host root@d1 {} /home/alice/new.toml"),
    ],
    ids=["tmp", "input", "ssh"],
)
def test_a_draft_is_planned_applied_and_taken_back(site, where, draft, command):
    machine = getattr(site, where)
    (machine.root / draft).write_text(
        CONFIG.replace("routes = [{ group", 'routes = [{ path = "/new", respond = 200, body = "fresh" }, { group')
    )
    assert "/new" in sh(machine, command.format("plan"), status=2)
    sh(machine, command.format("apply --dry-run"))
    assert sh(site.desk, f"curl -sS http://{VIP}/new") != "fresh"
    sh(machine, command.format("apply"))
    shows(site.desk, f"curl -sS http://{VIP}/new", "fresh")
    newest = max(int(word) for word in sh(site.d2, "lvsctl history | grep -oE '^\\W*[0-9]+' | tr -dc '0-9\\n'").split())
    shows(site.d2, f"lvsctl history {newest}", "+routes", "/new")
    assert "--force" in sh(site.d1, "lvsctl rollback 1", status=1)
    sh(site.d2, "lvsctl rollback")
    assert sh(site.d1, "cat /etc/lvsd/lvsd.toml") == CONFIG


def test_a_scraper_is_found_and_stays_blocked(site):
    scrape = f"curl -s -m 5 -o /dev/null -w '%{{http_code}}\\n' --interface {SCRAPER}"
    assert "429" in sh(site.desk, f"{scrape} 'http://{VIP}/login?[1-50]'")
    shows(site.d1, "lvsctl clients", SCRAPER, " 48 ")
    assert "in force on d1, d2" in sh(site.d1, f"lvsctl block {SCRAPER} --for 1h")
    for director, command in (
        (site.d2, "systemctl restart lvsd"),
        (site.d1, "systemctl reload lvsd"),
        (site.d1, "lvsctl switchover"),
    ):
        site.wait_healthy()
        sh(director, command)
        sh(site.desk, f"! {scrape} http://{VIP}/")
    sh(site.d2, f"lvsctl unblock {SCRAPER}")
    shows(site.desk, f"{scrape} http://{VIP}/", "200")
    sh(site.d1, "lvsctl release")


def test_the_access_log_rotates_and_leaves_the_journal_to_the_events(site):
    since = sh(site.d1, "date +@%s.%6N").strip()
    flood = site.desk.node.start("flood", ["curl", "-fsS", "--noproxy", "*", f"http://{VIP}/flood?[1-2000]"])
    shows(site.d1, "tail /var/log/lvsd/access.log", "/flood")
    sh(site.d1, "logrotate --force /etc/logrotate.conf")
    assert flood.popen.wait(300) == 0
    shows(site.d1, "tail /var/log/lvsd/access.log", "GET")
    shows(site.d1, "cat /var/log/lvsd/access.log* | grep -c /flood", "2000")
    sh(site.d1, "lvsctl switchover")
    shows(site.d1, f"journalctl -u lvsd --since {since} LVSD_EVENT=vrrp-state", "backup")
    assert "/flood" not in sh(site.d1, "journalctl")
    sh(site.d1, "lvsctl release")


def test_the_timeline_outlives_an_upgrade(site):
    sh(site.d1, f"{ALICE} sudo lvsctl drain shop/web-2 --reason 'new disk'; lvsctl undrain shop/web-2")
    for director in (site.d2, site.d1):
        before = sh(director, "systemctl show -p MainPID lvsd")
        sh(director, "dpkg -i /root/lvsd.deb")
        assert sh(director, "systemctl show -p MainPID lvsd") != before
        site.wait_healthy()
        shows(director, "lvsctl events --since 1h", "d1", "alice", "web-2", "new disk")


def test_a_report_has_the_journal_and_no_secret(site):
    sh(site.d1, "lvsctl report /root/report.tar.gz")
    with tarfile.open(site.d1.root / "root/report.tar.gz") as archive:
        texts = {
            Path(member.name).stem: archive.extractfile(member).read().decode() for member in archive if member.isfile()
        }
    assert "Started" in texts["journal"] and "master" in texts["journal"]
    secrets = (
        SECRET,
        sh(site.d1, "sed -n 2p /root/key").strip(),
        sh(site.d1, "tail -n 1 /var/lib/lvsd/cluster.key").strip(),
    )
    assert [(name, secret) for name, text in texts.items() for secret in secrets if secret in text] == []


def test_only_an_outage_pages(pair):
    pages = """promtool query instant http://localhost:9090 'ALERTS{severity="critical",alertstate="firing"}[1h]'"""
    assert sh(pair.desk, pages).strip() == "", "the daily work above has paged"
    with pair.traffic(may_fail=True):
        sh(pair.desk, "touch /srv/broken")
        try:
            shows(pair.desk, pages, "site", seconds=120)
            shows(pair.d1, "lvsctl doctor | sed -n 1p", "Urgent:", "site", "5xx")
            shows(pair.d1, "lvsctl status site", "site", "failing")
            shows(pair.d1, "journalctl -u lvsd LVSD_EVENT=alert", "site", "5xx")
            shows(pair.d2, "lvsctl events --event alert", "d1", "site", "5xx")
        finally:
            sh(pair.desk, "rm /srv/broken")
        pair.wait_healthy()


@pytest.mark.parametrize("way", ["restore", "join"])
def test_a_rebuilt_director_gets_everything_back(site, way):
    sh(
        site.d1,
        f"lvsctl backup /root/{way}.tar.gz; lvsctl drain site/web-1 --reason 'before the {way}'; lvsctl switchover",
    )
    sh(site.d1, "dpkg --purge lvsd; rm -rf /etc/ssl/shop; dpkg -i /root/lvsd.deb")
    if way == "restore":
        sh(site.d1, "lvsctl restore /root/restore.tar.gz; systemctl enable --now lvsd")
    else:
        sh(site.d1, "systemctl enable --now lvsd")
        sh(site.desk, f"{ALICE} ssh root@d2 lvsctl cluster init | {ALICE} ssh root@d1 lvsctl cluster join 192.0.2.3")
    wait_for(lambda: VIP in site.d1.node.addresses(), 60, "d1 has the VIP again")
    assert site.servers_in_use() == {"192.0.2.12"}
    sh(site.desk, SHOP)
    shows(site.d1, "lvsctl events --since 1h", "root", f"before the {way}")
    sh(site.d1, "lvsctl enable site/web-1")
    if way == "join":  # it brings the certificate, but not its file
        shows(site.d1, "! lvsctl doctor", "shop.pem", "the file is gone")
        sh(site.d1, PUT_CERTIFICATE)


def test_a_block_for_ipvs_reaches_nftables(pair):
    service = f'[virtual_service.kernel]\naddress = "{VIP}:81"\nforward = "nat"\nservers = ["192.0.2.11:80"]\n'
    (pair.d2.root / "etc/lvsd/lvsd.toml").write_text(CONFIG + service)
    sh(pair.d2, f"lvsctl apply --force; lvsctl block {SCRAPER}")  # forced, because the kernel may lack IPVS
    shows(pair.d1, "nft list table inet lvsd_blocks", SCRAPER)
    sh(pair.d2, f"lvsctl unblock {SCRAPER}")
    wait_for(lambda: SCRAPER not in sh(pair.d1, "nft list ruleset"), 60, "the rule is gone", 1)
    sh(pair.d2, "lvsctl rollback")
    pair.wait_healthy()
