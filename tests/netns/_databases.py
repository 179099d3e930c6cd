# SPDX-License-Identifier: GPL-2.0-or-later
"""Replicated databases on the nodes of a cluster. Each function returns when its servers answer."""

import json
from pathlib import Path

import pytest

from _servers import own, prepare, write
from labkit.conda import from_conda
from labkit.waiting import wait_for

AS_POSTGRES = ["setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups"]


def psql(node, sql: str) -> str:
    return node.run(["psql", "-h", "127.0.0.1", "-U", "postgres", "-Atc", sql]).stdout.strip()


def postgres(folder: Path, primary, standby, rules: str = "") -> list:
    """`rules`: lines of pg_hba.conf. Other clients need SCRAM."""
    programs = max(Path("/usr/lib/postgresql").glob("*/bin"))
    processes = []
    for node in (primary, standby):
        data = own(folder / f"postgres-{node.name}", "postgres")
        data.chmod(0o700)
        if node is primary:
            prepare([*AS_POSTGRES, programs / "initdb", "--no-sync", "--auth=trust", "-D", data], cwd="/")
            write(
                data / "pg_hba.conf",
                f"host all all 127.0.0.1/32 trust\nhost replication all all trust\n{rules}"
                "host all all all scram-sha-256\n",
            )
        else:
            node.run(
                [
                    *AS_POSTGRES,
                    programs / "pg_basebackup",
                    "-h",
                    primary.address(),
                    "-D",
                    data,
                    "-R",
                    "-N",
                    "-c",
                    "fast",
                ],
                cwd="/",
            )
        processes.append(
            node.start(
                "postgres",
                [
                    *AS_POSTGRES,
                    programs / "postgres",
                    "-D",
                    data,
                    "-c",
                    "listen_addresses=*",
                    "-c",
                    "unix_socket_directories=",
                    "-c",
                    "fsync=off",
                ],
            )
        )
        wait_for(lambda: psql(node, "select 1"), 60, f"PostgreSQL on {node.name} answers", interval=0.2)
    return processes


def etcd(node):
    url = f"http://{node.address()}:2379"
    process = node.start("etcd", ["etcd", "--listen-client-urls", url, "--advertise-client-urls", url])
    wait_for(
        lambda: node.run(["curl", "-f", "--noproxy", "*", f"{url}/health"]),
        60,
        f"etcd on {node.name} is healthy",
        interval=0.2,
    )
    return process


def patroni(folder: Path, nodes: list, store) -> list:
    """The first node becomes the leader. `store`: the node that runs etcd. Patroni's timers have their defaults."""
    processes = []
    for node in nodes:
        home = own(folder / f"patroni-{node.name}", "postgres")
        config = write(
            home / "patroni.yml",
            json.dumps(
                {
                    "scope": "main",
                    "name": node.name,
                    "etcd3": {"host": f"{store.address()}:2379"},
                    "restapi": {"listen": "0.0.0.0:8008", "connect_address": f"{node.address()}:8008"},
                    "watchdog": {"mode": "off"},
                    "bootstrap": {"dcs": {"postgresql": {"use_pg_rewind": True}}, "initdb": ["no-sync"]},
                    "postgresql": {
                        "listen": "0.0.0.0:5432",
                        "connect_address": f"{node.address()}:5432",
                        "bin_dir": str(max(Path("/usr/lib/postgresql").glob("*/bin"))),
                        "data_dir": f"{home}/data",
                        "pgpass": f"{home}/pgpass",
                        "authentication": {
                            "superuser": {"username": "postgres"},
                            "replication": {"username": "replicator"},
                        },
                        "basebackup": ["no-sync", {"checkpoint": "fast"}],
                        "parameters": {"unix_socket_directories": str(home), "fsync": "off"},
                        "pg_hba": [
                            "host all,replication postgres,replicator all trust",
                            "host all all all scram-sha-256",
                        ],
                    },
                }
            ),
        )
        processes.append(node.start("patroni", [*AS_POSTGRES, "--reset-env", "patroni", config]))
        wait_for(
            lambda: patroni_api(node, "/primary" if node is nodes[0] else "/replica") and psql(node, "select 1"),
            120,
            f"Patroni on {node.name} has its role",
            interval=0.5,
        )
    return processes


def patroni_api(node, path: str, **posted) -> str:
    """Fails unless the status is 2xx."""
    body = ["--data", json.dumps(posted)] if posted else []
    return node.run(["curl", "-sS", "--fail-with-body", "--noproxy", "*", *body, f"http://127.0.0.1:8008{path}"]).stdout


def switchover(leader, candidate) -> None:
    """Patroni refuses a switchover until etcd knows that the replica runs on the leader's timeline."""

    def is_ready() -> bool:
        members = {each["name"]: each for each in json.loads(patroni_api(leader, "/cluster"))["members"]}
        return members[candidate.name]["timeline"] == members[leader.name]["timeline"] and patroni_api(
            candidate, "/replica"
        )

    wait_for(is_ready, 120, f"{candidate.name} can become the leader", interval=0.5)
    patroni_api(leader, "/switchover", leader=leader.name, candidate=candidate.name)


def redis(folder: Path, primary, replica, password: str = "") -> None:
    for node in (primary, replica):
        node.start(
            "redis",
            [
                "redis-server",
                "--protected-mode",
                "no",
                "--save",
                "",
                "--dir",
                folder,
                "--dbfilename",
                f"{node.name}.rdb",
                "--requirepass",
                password,
                "--masterauth",
                password,
                *(["--replicaof", primary.address(), "6379"] if node is replica else []),
            ],
        )
        wait_for(lambda: node.run(["redis-cli", "ping"]).stdout, 30, f"Redis on {node.name} answers", interval=0.1)


def sentinels(nodes: list, primary) -> None:
    """They watch the pair of redis() under the name "main"."""
    for node in nodes:
        config = write(
            node.directory / "sentinel.conf",
            f"sentinel monitor main {primary.address()} 6379 2\n"
            "sentinel down-after-milliseconds main 5000\nsentinel failover-timeout main 10000\n",
        )
        node.start("sentinel", ["redis-server", config, "--sentinel"])
    for node in nodes:
        wait_for(
            lambda: f"slaves=1,sentinels={len(nodes)}"
            in node.run(["redis-cli", "-p", "26379", "info", "sentinel"]).stdout,
            60,
            f"the Sentinel on {node.name} knows all others",
            interval=0.3,
        )


def mariadb(folder: Path, node, sql: str) -> str:
    return node.run(
        ["mariadb", "--no-defaults", f"--socket={folder}/mysql-{node.name}/socket", "-Ne", sql]
    ).stdout.strip()


def mysql(folder: Path, node, *options: str):
    """Returns the process, and a function that runs SQL. Debian has no MySQL, so it comes from conda-forge."""
    program = from_conda("mysql-server=9.6", "mysqld")
    if not program:
        pytest.skip("it needs micromamba, and mysql-server of conda-forge")

    data = folder / f"mysql-{node.name}"
    common = [program, "--no-defaults", "--user=root", "--innodb-redo-log-capacity=8M", f"--datadir={data}"]
    prepare([*common, "--initialize-insecure"])
    hosts = write(folder / "hosts", "127.0.0.1 localhost\n10.77.0.2 d1\n")  # errors count only for names
    process = node.start(
        "mysql",
        [
            "unshare",
            "-m",
            "sh",
            "-c",
            f'mount --bind {hosts} /etc/hosts; exec "$@"',
            "sh",
            *common,
            f"--socket={data}/socket",
            "--mysqlx=off",
            *options,
        ],
    )
    wait_for(lambda: mariadb(folder, node, "select 1"), 90, "MySQL answers", interval=0.3)
    return process, lambda text: mariadb(folder, node, text)


def galera(folder: Path, nodes: list, *options: str) -> None:
    """The first node founds the cluster, and the others get its data."""
    for node in nodes:
        data = own(folder / f"mysql-{node.name}", "mysql")
        if node is nodes[0]:
            prepare(
                [
                    "mariadb-install-db",
                    "--no-defaults",
                    f"--datadir={data}",
                    "--user=mysql",
                    "--skip-test-db",
                    "--innodb-log-file-size=4M",
                ]
            )
        node.start(
            "mysql",
            [
                "/usr/sbin/mariadbd",
                "--no-defaults",
                f"--datadir={data}",
                f"--socket={data}/socket",
                f"--pid-file={data}/pid",
                "--user=mysql",
                "--bind-address=0.0.0.0",
                "--skip-name-resolve",
                "--innodb-log-file-size=4M",
                "--binlog-format=row",
                "--wsrep-on",
                "--wsrep-sst-method=rsync",
                "--wsrep-provider=/usr/lib/galera/libgalera_smm.so",
                "--wsrep-provider-options=gcache.size=4M",
                f"--wsrep-node-address={node.address()}",
                f"--wsrep-cluster-address=gcomm://{'' if node is nodes[0] else nodes[0].address()}",
                *options,
            ],
        )
        wait_for(
            lambda: mariadb(folder, node, "show status like 'wsrep_local_state'").endswith("4"),
            90,
            f"Galera on {node.name} is synced",
            interval=0.3,
        )
