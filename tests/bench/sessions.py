# SPDX-License-Identifier: GPL-2.0-or-later
"""`tests/lab bench sessions`: database sessions through the failures of a director, and through a switch of the primary.

PostgreSQL under pgbench and Redis, each with a replica, on servers without a route. lvsd with full NAT on our module runs
first, and then HAProxy with keepalived, in the same machine. _sessions_guest.py runs there.
"""

import json
import shutil
import subprocess
from pathlib import Path

from labkit import packages

HELP = (
    "broken sessions of PostgreSQL and Redis when a director fails and returns: full NAT beside HAProxy with keepalived"
)

AS_POSTGRES = ["setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups"]


def programs() -> Path:
    return max(Path("/usr/lib/postgresql").glob("*/bin"))


def prepare(folder: Path) -> None:
    """A database with the tables of pgbench. Under emulation this would take minutes."""

    def as_postgres(program, *words):
        subprocess.run(
            [*AS_POSTGRES, programs() / program, *words],
            check=True,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            cwd="/",
        )

    shutil.chown(folder, "postgres", "postgres")
    data = folder / "data"
    as_postgres("initdb", "--no-sync", "--auth=trust", "--wal-segsize=1", "-D", data)
    (data / "pg_hba.conf").write_text("local all all trust\nhost all,replication all 192.0.2.0/24 trust\n")
    as_postgres(
        "pg_ctl",
        "-D",
        data,
        "-w",
        "-o",
        f"-k {folder} -c listen_addresses= -c max_wal_size=2MB -c min_wal_size=2MB",
        "start",
    )
    try:
        as_postgres("pgbench", "-h", folder, "-i", "postgres")
    finally:
        as_postgres("pg_ctl", "-D", data, "-w", "stop")
    subprocess.run(["tar", "-C", folder, "-cf", folder / "data.tar", "data"], check=True)  # many files are slow, too


def run(ctx) -> list[dict]:
    packages.ensure("servers")
    with ctx.temporary() as folder:
        prepare(Path(folder))
        text = ctx.vm(
            ["/usr/bin/python3", Path(__file__).with_name("_sessions_guest.py"), f"{folder}/data.tar"],
            "--ipvs",
            "bundled",
            "--memory",
            "3072",
            "--timeout",
            "900",
            "--rw",
            folder,
        )
    results = json.loads(text.splitlines()[-1])
    return [{"": what, **{name: found[what] for name, found in results.items()}} for what in results["lvsd"]]
