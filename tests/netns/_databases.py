# SPDX-License-Identifier: GPL-2.0-or-later
"""Replicated databases on the nodes of a cluster. Each function returns when its servers answer."""

from pathlib import Path

from _servers import own, prepare, write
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
            write(data / "pg_hba.conf", f"host all all 127.0.0.1/32 trust\nhost replication all all trust\n{rules}"
                                        "host all all all scram-sha-256\n")
        else:
            node.run([*AS_POSTGRES, programs / "pg_basebackup", "-h", primary.address(), "-D", data, "-R", "-N", "-c", "fast"], cwd="/")
        processes.append(node.start("postgres", [*AS_POSTGRES, programs / "postgres", "-D", data, "-c", "listen_addresses=*", "-c",
                                                 "unix_socket_directories=", "-c", "fsync=off"]))
        wait_for(lambda: psql(node, "select 1"), 60, f"PostgreSQL on {node.name} answers", interval=0.2)
    return processes


def redis(folder: Path, primary, replica, password: str = "") -> None:
    for node in (primary, replica):
        node.start("redis", ["redis-server", "--protected-mode", "no", "--save", "", "--dir", folder, "--dbfilename", f"{node.name}.rdb",
                             "--requirepass", password, "--masterauth", password,
                             *(["--replicaof", primary.address(), "6379"] if node is replica else [])])
        wait_for(lambda: node.run(["redis-cli", "ping"]).stdout, 30, f"Redis on {node.name} answers", interval=0.1)


def mariadb(folder: Path, node, sql: str) -> str:
    return node.run(["mariadb", "--no-defaults", f"--socket={folder}/mysql-{node.name}/socket", "-Ne", sql]).stdout.strip()


def galera(folder: Path, nodes: list) -> None:
    """The first node founds the cluster, and the others get its data."""
    for node in nodes:
        data = own(folder / f"mysql-{node.name}", "mysql")
        if node is nodes[0]:
            prepare(["mariadb-install-db", "--no-defaults", f"--datadir={data}", "--user=mysql", "--skip-test-db", "--innodb-log-file-size=4M"])
        node.start("mysql", ["/usr/sbin/mariadbd", "--no-defaults", f"--datadir={data}", f"--socket={data}/socket", f"--pid-file={data}/pid",
                             "--user=mysql", "--bind-address=0.0.0.0", "--skip-name-resolve", "--innodb-buffer-pool-size=8M",
                             "--innodb-log-file-size=4M", "--binlog-format=row", "--wsrep-on", "--wsrep-sst-method=rsync",
                             "--wsrep-provider=/usr/lib/galera/libgalera_smm.so", "--wsrep-provider-options=gcache.size=4M",
                             f"--wsrep-node-address={node.address()}",
                             f"--wsrep-cluster-address=gcomm://{'' if node is nodes[0] else nodes[0].address()}"])
        wait_for(lambda: mariadb(folder, node, "show status like 'wsrep_local_state'").endswith("4"), 90,
                 f"Galera on {node.name} is synced", interval=0.3)
