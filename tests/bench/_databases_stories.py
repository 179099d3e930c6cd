# SPDX-License-Identifier: GPL-2.0-or-later
"""The stories of databases.py. Each one starts a cluster and its balancers, and then lets things happen to the cluster."""

import http.server
import json
import shutil
import signal
import sys
import threading
import time
import uuid
from contextlib import closing, suppress
from pathlib import Path

import _databases
from _databases import psql

from bench._databases_clients import BROKEN, PASSWORD, Kubernetes, Mysql, Postgres, Redis, Refused
from bench._databases_site import Site, checks_in, open_site
from labkit.waiting import wait_for

FAULT = 15  # seconds; a check replaces its connection after 10 s, and then has time for `fall` runs
REPEATS = 3  # planned changes of the primary
CLOSES = "on-marked-down shutdown-sessions"
TABLE = ("create schema app", "create table app.numbers (n int primary key)")
POSTGRES_SETUP = ";".join(
    (
        *TABLE,
        *(f"create role {user} login password '{PASSWORD}'" for user in ("lvsd", "app")),
        "grant all on schema app to app",
        "grant all on app.numbers to app",
    )
)
MYSQL_SETUP = (
    *TABLE,
    *(f"create user {user} identified by '{PASSWORD}'" for user in ("lvsd", "app")),
    "grant all on app.* to app",
)


def server_lines(nodes: list, port: int, options: str) -> str:
    return "".join(f" server {node.name} {node.address()}:{port} check {options}\n" for node in nodes)


def until(condition, what: str):
    return wait_for(condition, 180, what, interval=0.3)


def start_again(node) -> None:
    last = node.processes[-1]
    node.start(last.name, last.popen.args)


def stall(process, seconds: float) -> None:
    process.send(signal.SIGSTOP)
    time.sleep(seconds)
    process.send(signal.SIGCONT)


def postgres(site: Site) -> None:
    """No cluster manager. HAProxy's own check cannot ask for the role, so the standby is a backup to which it sticks."""
    s1, s2, _ = site.servers
    first, second = _databases.postgres(site.folder, s1, s2)
    psql(s1, POSTGRES_SETUP)
    site.start_lvsd(Postgres, [s1, s2], checks_in("databases", "virtual_service.pg]"))
    site.start_haproxy(
        " option pgsql-check user lvsd\n stick-table type ip size 1\n stick on dst\n"
        + server_lines([s1], 5432, CLOSES)
        + server_lines([s2], 5432, f"backup {CLOSES}")
    )
    with site.event("others use up max_connections", lambda: s1):
        site.fill([s1.address()], FAULT)
    with site.event("the clients use up max_connections", lambda: s1):
        site.fill([addresses[0] for addresses in site.paths.values()], FAULT)
    with site.event("the password of the check expires", lambda: s1):
        psql(s1, "alter role lvsd valid until '2020-01-01'")
        time.sleep(FAULT)
        psql(s1, "alter role lvsd valid until 'infinity'")
    with site.event("the primary crashes, and the standby is promoted", lambda: s2):
        first.stop(signal.SIGQUIT)
        psql(s2, "select pg_promote()")
    start_again(s1)
    until(lambda: psql(s1, "select 1"), "the former primary is back")
    with site.event("the former primary is back, and the new one restarts", lambda: s2):
        time.sleep(5)
        second.stop(signal.SIGINT)
        time.sleep(8)
        start_again(s2)
        until(lambda: psql(s2, "select 1"), "the new primary is back")


def patroni(site: Site) -> None:
    """HAProxy has the settings of the haproxy.cfg that comes with Patroni."""
    leader, replica, store = site.servers
    _databases.etcd(store)
    agent, _ = _databases.patroni(site.folder, [leader, replica], store)
    psql(leader, POSTGRES_SETUP)
    site.start_lvsd(Postgres, [leader, replica], checks_in("databases", "virtual_service.patroni]"))
    site.start_haproxy(
        " option httpchk\n http-check expect status 200\n"
        + server_lines([leader, replica], 5432, f"port 8008 inter 3s fall 3 rise 2 {CLOSES}")
    )
    with site.event("others use up max_connections", lambda: leader):
        site.fill([leader.address()], FAULT)
    with site.event("Patroni stalls for 5 s", lambda: leader):
        stall(agent, 5)
    with site.event("Patroni crashes, and is back after 3 s", lambda: leader):
        agent.stop(signal.SIGKILL)
        time.sleep(3)
        start_again(leader)
        until(lambda: _databases.patroni_api(leader, "/primary"), "Patroni leads again")
    site.paths["no balancer"] = [leader.address(), replica.address()]  # the database's own gap
    for _ in range(REPEATS):
        with site.event("switchover", lambda: replica):
            _databases.switchover(leader, replica)
        leader, replica = replica, leader


def sentinel(site: Site) -> None:
    """One HAProxy asks each server for its role. The other one asks the Sentinel that leads the failover, as often as lvsd does."""
    master, replica = pair = site.servers[:2]
    _databases.redis(site.folder, master, replica)
    for node in pair:
        node.run(["redis-cli", "acl", "setuser", "lvsd", "on", f">{PASSWORD}", "+ping", "+role"])
        node.run(["redis-cli", "config", "set", "repl-diskless-sync-delay", "0"])
    _databases.sentinels(site.servers, master)
    site.start_lvsd(Redis, pair, checks_in("databases", "sentinels ="))

    def dialogue(command: str, expected: str) -> str:
        """Without min-recv, HAProxy would wait for the text until its timeout."""
        return f' option tcp-check\n tcp-check send "{command}\\r\\n"\n tcp-check expect min-recv 1 string {expected}\n'

    site.start_haproxy(dialogue("info replication", "role:master") + server_lines(pair, 6379, f"inter 1s {CLOSES}"))
    site.start_haproxy(
        "".join(f" server {node.name} {node.address()}:6379 track {node.name}/s3 {CLOSES}\n" for node in pair)
        + "".join(
            f"backend {node.name}\n"
            + dialogue("sentinel get-master-addr-by-name main", node.address())
            + server_lines(site.servers[2:], 26379, "inter 200 fall 1 rise 1")
            for node in pair
        ),
        "HAProxy, asks a Sentinel",
        "h2",
    )

    def ask_sentinel(command: str) -> str:
        return site.servers[2].run(["redis-cli", "-p", "26379", "sentinel", command, "main"]).stdout

    def wait_replicates(node) -> None:
        until(
            lambda: "master_link_status:up" in node.run(["redis-cli", "info", "replication"]).stdout,
            f"{node.name} replicates",
        )

    wait_replicates(replica)
    for _ in range(REPEATS):
        with site.event("SENTINEL FAILOVER", lambda: replica):
            until(lambda: ask_sentinel("failover") == "OK\n", "the Sentinel begins")
            wait_replicates(master)
        master, replica = replica, master
    with site.event("the master is cut off from the others", lambda: replica):
        site.cut_off(master)
        time.sleep(FAULT)
        until(lambda: replica.address() in ask_sentinel("get-master-addr-by-name"), "the Sentinels elect")


def as_root(site: Site, node, *statements: str) -> list:
    with closing(Mysql(f"{site.folder}/mysql-{node.name}/socket")) as session:
        return session.ask(*statements)


def galera(site: Site) -> None:
    """HAProxy has `mysql-check`, and one node for all writes."""
    s1, s2, _ = site.servers
    _databases.galera(site.folder, [s1, s2], "--wsrep-sst-auth=mysql:", "--innodb-flush-log-at-trx-commit=2")
    as_root(site, s1, *MYSQL_SETUP, "create user haproxy")
    site.start_lvsd(Mysql, [s1, s2], checks_in("databases", "virtual_service.galera]"))
    site.start_haproxy(
        " option mysql-check user haproxy\n"
        + server_lines([s1], 3306, CLOSES)
        + server_lines([s2], 3306, f"backup {CLOSES}")
    )
    joiner = s2.processes[-1]
    joiner.stop()
    (site.folder / "mysql-s2/grastate.dat").unlink()
    with site.event("the last node is a donor", lambda: s1):
        s2.start(joiner.name, [*joiner.popen.args, "--wsrep-sst-method=mariabackup"])
        until(
            lambda: _databases.mariadb(site.folder, s2, "show status like 'wsrep_local_state'").endswith("4"),
            "s2 is synced",
        )
    with site.event("the chosen node shuts down", lambda: s2):
        s1.processes[-1].stop()


def start_group(site: Site, mysqld: Path) -> None:
    """A member that restarts stays outside the group."""
    common = [mysqld, "--no-defaults", "--user=root", "--innodb-redo-log-capacity=8M"]
    empty, name = site.folder / "mysql", uuid.uuid4()
    site.client.run([*common, "--initialize-insecure", f"--datadir={empty}"])
    (empty / "auto.cnf").unlink()
    for number, node in enumerate(site.servers, 1):
        data = shutil.copytree(empty, site.folder / f"mysql-{node.name}")
        group = {
            "group-name": name,
            "start-on-boot": "off",
            "local-address": f"{node.address()}:33061",
            "ip-allowlist": "192.0.2.0/24",
            "group-seeds": ",".join(f"{each.address()}:33061" for each in site.servers),
            "recovery-get-public-key": "on",
        }
        node.start(
            "mysql",
            [
                *common,
                f"--datadir={data}",
                f"--socket={data}/socket",
                "--mysqlx=off",
                f"--server-id={number}",
                f"--report-host={node.address()}",
                "--gtid-mode=on",
                "--enforce-gtid-consistency=on",
                "--skip-name-resolve",
                "--sync-binlog=0",
                "--innodb-flush-log-at-trx-commit=2",
                "--plugin-load-add=group_replication.so",
                *(f"--group-replication-{key}={value}" for key, value in group.items()),
            ],
        )
    for node in site.servers:
        until(lambda: as_root(site, node, "select 1"), f"MySQL on {node.name} answers")
        as_root(
            site,
            node,
            "set sql_log_bin = 0",
            f"create user recovery identified by '{PASSWORD}'",
            "grant all on *.* to recovery",
            f"set global group_replication_bootstrap_group = {node is site.servers[0]}",
        )
        join_group(site, node)


def join_group(site: Site, node) -> None:
    as_root(
        site,
        node,
        f"start group_replication user = 'recovery', password = '{PASSWORD}'",
        "set global group_replication_bootstrap_group = off",
    )
    until(
        lambda: as_root(
            site,
            node,
            "select 1 from performance_schema.replication_group_members "
            "where member_id = @@server_uuid and member_state = 'ONLINE'",
        ),
        f"{node.name} is ONLINE",
    )


def leads_group(site: Site, node) -> bool:
    with suppress(Refused, *BROKEN):
        return as_root(
            site,
            node,
            "select not @@read_only and 2 * sum(member_state = 'ONLINE') > count(*) "
            "from performance_schema.replication_group_members",
        ) == [1]
    return False


def start_agent(site: Site, node) -> None:
    class Agent(http.server.BaseHTTPRequestHandler):
        def do_OPTIONS(self):
            self.send_response_only(200 if leads_group(site, node) else 503)
            self.end_headers()

    server = node.in_namespace(lambda: http.server.ThreadingHTTPServer(("", 9200), Agent))
    threading.Thread(target=server.serve_forever, daemon=True).start()


def group_replication(site: Site, mysqld: Path) -> None:
    """HAProxy has no check for it. So an agent on each member tells it whether that one takes writes and sees a majority."""
    s1 = site.servers[0]
    start_group(site, mysqld)
    as_root(site, s1, *MYSQL_SETUP, "grant select on performance_schema.replication_group_members to lvsd")
    for node in site.servers:
        start_agent(site, node)
    site.start_lvsd(Mysql, site.servers, checks_in("databases", "group_replication ="))
    site.start_haproxy(" option httpchk\n" + server_lines(site.servers, 3306, f"port 9200 inter 200 fall 1 {CLOSES}"))

    def successor_of(former):
        return until(
            lambda: next(node for node in site.servers if node is not former and leads_group(site, node)),
            "the group elects",
        )

    with site.event("the primary restarts outside its group", lambda: second):
        s1.processes[-1].stop(signal.SIGKILL)
        start_again(s1)
        until(lambda: as_root(site, s1, "select @@read_only") == [0], "s1 takes writes again")
        second = successor_of(s1)
    if any(row["lost"] for row in site.rows):
        return  # the group refuses a member that has writes of its own
    join_group(site, s1)
    with site.event("the primary is cut off from its group", lambda: third):
        site.cut_off(second)
        third = successor_of(second)


def kubernetes(site: Site, apiserver: Path) -> None:
    """HAProxy checks the same path as lvsd, and closes no sessions."""
    *nodes, store = site.servers
    etcd = _databases.etcd(store)
    key, tokens = site.folder / "accounts.key", site.folder / "tokens.csv"
    store.run(["openssl", "genrsa", "-out", key])
    tokens.write_text(f"{PASSWORD},app,1,system:masters\n")
    for node in nodes:
        node.start(
            "apiserver",
            [
                apiserver,
                f"--etcd-servers=http://{store.address()}:2379",
                f"--advertise-address={node.address()}",
                "--cert-dir=.",
                f"--token-auth-file={tokens}",
                "--authorization-mode=RBAC",
                "--service-cluster-ip-range=10.96.0.0/24",
                "--service-account-issuer=https://example.org",
                f"--service-account-key-file={key}",
                f"--service-account-signing-key-file={key}",
            ],
        )
        until(
            lambda: node.run(["curl", "-fk", "--noproxy", "*", "https://127.0.0.1:6443/readyz"]),
            f"the API on {node.name} is ready",
        )
    site.start_lvsd(Kubernetes, nodes, checks_in("kubernetes", "/readyz"), 'on_failure = "remove"')
    site.start_haproxy(" option httpchk GET /readyz\n" + server_lines(nodes, 6443, "check-ssl verify none"))
    for seconds in (6, 15):
        with site.event(f"etcd stalls for {seconds} s", lambda: nodes[0]):
            stall(etcd, seconds)
            time.sleep(5)  # the servers recover one after the other


def main(name: str, *programs: str) -> None:
    """Runs the story of this name with the programs from conda-forge, and prints its rows as JSON."""
    story = globals()[name]
    with open_site() as site:
        story(site, *map(Path, programs))
    print(json.dumps(site.rows))


if __name__ == "__main__":
    main(*sys.argv[1:])
