# SPDX-License-Identifier: GPL-2.0-or-later
"""The checks that log in, against Debian's PostgreSQL, MariaDB and Redis: TLS, queries, replicas, Sentinels, and servers in trouble."""

import os
import shutil
import signal
import socket
import uuid
from pathlib import Path

import pytest

import _databases
import _servers
from labkit.director import Director
from labkit.loading import load
from labkit.waiting import wait_for

LAB = {"size": "full"}

roles = load(Path(__file__).with_name("test_check_roles.py"))
folder, cluster, SECRET = roles.folder, roles.cluster, roles.SECRET


def config(server: str, common: str, timeout: str = "10s", **checks) -> str:
    """A service for each check."""
    return "".join(
        f'[virtual_service.{name}]\naddress = "198.51.100.{number}:{server.split(":")[1]}"\nforward = "nat"\nservers = ["{server}"]\n'
        f'check = {{ {common}, interval = "300ms", timeout = "{timeout}"{", " if keys else ""}{keys} }}\n'
        for number, (name, keys) in enumerate(checks.items(), 1)
    )


def checks(director) -> dict:
    return {
        each["name"]: each["servers"][0]["checks"][0]
        for each in director.status()["services"]
        if each["servers"][0]["checks"]
    }


def wait_checks(director, **wanted) -> None:
    """By service: the state of its check and a part of the reason, as in "up: logged in"."""

    def has_them():
        seen = {name: (each["state"], each["reason"]) for name, each in checks(director).items()}
        wrong = {
            name: seen.get(name)
            for name, text in wanted.items()
            if name not in seen or seen[name][0] != text.split(": ")[0] or text.split(": ", 1)[1] not in seen[name][1]
        }
        assert not wrong, str(wrong)
        return True

    wait_for(has_them, 40, f"the checks are {wanted}", interval=0.3)
    assert director.status()["daemon"]["checker"]["restarts"] == 0, director.log()


def wait_runs(director, name: str, count: int) -> None:
    before = checks(director)[name]["runs"]
    wait_for(lambda: checks(director)[name]["runs"] >= before + count, 60, "more runs", interval=0.3)


def certificates(folder: Path, owner: str) -> tuple[str, str]:
    """Makes server.pem and client.pem, each its own authority. Returns the keys that verify, and the keys that also log in."""
    for name in ("server", "client"):
        _servers.prepare(
            [
                "openssl",
                "req",
                "-x509",
                "-newkey",
                "ec",
                "-pkeyopt",
                "ec_paramgen_curve:P-256",
                "-nodes",
                "-subj",
                f"/CN={name}",
                "-addext",
                "subjectAltName=IP:10.77.0.11,DNS:db.example.org",
                "-keyout",
                f"{name}.key",
                "-out",
                f"{name}.pem",
            ],
            cwd=folder,
        )
    shutil.chown(folder / "server.key", owner)
    verified = f'tls = true, ca = "{folder}/server.pem"'
    return verified, f'{verified}, user = "client", certificate = "{folder}/client.pem", key = "{folder}/client.key"'


def test_postgres_with_tls_and_queries(folder, cluster):
    s1, node = cluster["s1"], cluster["d1"]
    verified, client = certificates(folder, "postgres")
    _databases.postgres(folder, s1, cluster["s2"], "hostnossl all all all reject\nhostssl all client all cert\n")
    for name, value in dict(
        ssl="on",
        ssl_cert_file=folder / "server.pem",
        ssl_key_file=folder / "server.key",
        ssl_ca_file=folder / "client.pem",
    ).items():
        _databases.psql(s1, f"alter system set {name} = '{value}'")
    _databases.psql(s1, f"create role client login; alter role postgres password '{SECRET}'; select pg_reload_conf()")
    director = Director(
        node,
        config(
            "10.77.0.11:5432",
            'kind = "postgres", reveal_password = true' + roles.password_in(node, SECRET),
            offered="",
            off="tls = false",
            client=client,
            named=verified + ', server_name = "db.example.org"',
            misnamed=verified + ', server_name = "example.com"',
            untrusted="tls = true",
            right='query = "select 6 * 7", expect = "42"',
            wrong='query = "select 420", expect = "42"',
            error='query = "select hidden"',
            closed="port = 1",
            stranger='user = "stranger"',
        ),
    ).start()
    wait_checks(
        director,
        offered="up: logged in",
        off="down: no encryption",
        client="up: logged in",
        named="up: logged in",
        misnamed="down: does not match",
        untrusted="down: certificate verify failed",
        right="up: logged in",
        wrong="down: got '420'",
        error='down: column "***" does not exist',
        closed="down: connect refused",
        stranger="down: error 28P01",
    )
    [worker] = director.children("lvsd-dbchecker")
    status = Path(f"/proc/{worker}/status").read_text()
    assert "Seccomp:\t2" in status and "CapEff:\t0000000000000000" in status and "Uid:\t0" not in status

    director.config.write_text(config("10.77.0.11:5432", 'kind = "tcp"', plain=""))
    node.run(["lvsctl", "--socket", director.socket, "apply", "--force"])
    wait_for(lambda: not director.children("lvsd-dbchecker"), 30, "the worker is no longer needed")
    wait_checks(director, plain="up: connected")


def test_a_postgres_replica_in_trouble(folder, cluster):
    s1, s2, node = cluster["s1"], cluster["s2"], cluster["d1"]
    primary, replica = _databases.postgres(folder, s1, s2, "host all lvsd all trust\n")
    _databases.psql(s1, "create role lvsd login")
    director = Director(
        node,
        config(
            "10.77.0.12:5432",
            'kind = "postgres", user = "lvsd", role = "replica"',
            plain="",
            fresh='max_lag = "1s"',
            stale="require_replication = false",
            short="keep_connection = false",
        ),
    ).start()
    wait_checks(
        director, plain="up: is a replica", fresh="up: is a replica", stale="up: is a replica", short="up: is a replica"
    )
    _databases.psql(s1, "alter role lvsd connection limit 0")
    wait_checks(director, plain="up: a new login got error 53300", short="up: error 53300")
    _databases.psql(s2, "alter system set recovery_min_apply_delay = '1h'")
    _databases.psql(s2, "select pg_reload_conf()")
    _databases.psql(s1, "create table later ()")
    wait_checks(director, plain="up: is a replica", fresh="down: s behind")
    primary.stop(timeout=60)
    wait_checks(director, plain="down: does not replicate", stale="up: is a replica")
    os.kill(replica.pid, signal.SIGTERM)  # a smart shutdown waits for all connections
    wait_checks(director, stale="down: connect refused")


def mariadb(folder: Path, node, *options):
    """Returns the process, and a function that runs SQL."""
    data = _servers.own(folder / f"mysql-{node.name}", "mysql")
    common = [
        "--no-defaults",
        f"--datadir={data}",
        "--user=mysql",
        "--innodb-log-file-size=4M",
        "--innodb-buffer-pool-size=8M",
    ]
    _servers.prepare(["mariadb-install-db", *common, "--skip-test-db"])
    hosts = _servers.write(
        folder / "hosts", "127.0.0.1 localhost\n10.77.0.2 d1\n10.77.0.12 s2\n10.77.0.99 vip\n"
    )  # only names get blocked
    process = node.start(
        "mysql",
        [
            "unshare",
            "-m",
            "sh",
            "-c",
            f'mount --bind {hosts} /etc/hosts; exec "$@"',
            "sh",
            "/usr/sbin/mariadbd",
            *common,
            f"--socket={data}/socket",
            "--bind-address=0.0.0.0",
            f"--server-id={node.name[1]}",
            *options,
        ],
    )
    wait_for(lambda: _databases.mariadb(folder, node, "select 1"), 60, "MariaDB answers", interval=0.3)
    return process, lambda text: _databases.mariadb(folder, node, text)


def test_mariadb_with_tls_and_queries(folder, cluster):
    node = cluster["d1"]
    verified, client = certificates(folder, "mysql")
    _, sql = mariadb(
        folder,
        cluster["s1"],
        f"--ssl-cert={folder}/server.pem",
        f"--ssl-key={folder}/server.key",
        f"--ssl-ca={folder}/client.pem",
        "--plugin-load-add=auth_ed25519",
        "--proxy-protocol-networks=10.77.0.0/24",
    )
    sql(
        f"create user lvsd identified by '{SECRET}' require ssl; create user client identified by '{SECRET}' require x509; "
        f"create user ed identified via ed25519 using password('{SECRET}'); create database app; grant all on app.* to lvsd; "
        "create procedure app.answer() select 42"
    )
    director = Director(
        node,
        config(
            "10.77.0.11:3306",
            'kind = "mysql"' + roles.password_in(node, SECRET),
            offered="",
            off="tls = false",
            client=client,
            untrusted="tls = true",
            anonymous=verified + ', user = "client"',
            ed='user = "ed"',
            header='proxy_protocol = "v1"',
            closed="port = 1",
            right='database = "app", query = "call answer()", expect = "42"',
            large='query = "select * from app.seq_1_to_300"',
        ),
    ).start()
    wait_checks(
        director,
        offered="up: logged in",
        off="down: error 1045",
        client="up: logged in",
        untrusted="down: self-signed certificate; name its issuer in `ca`",
        anonymous="down: error 1045",
        ed="up: logged in",
        header="up: logged in",
        closed="down: connect refused",
        right="up: logged in",
        large="down: too many rows",
    )


def test_a_stalled_mariadb_does_not_block_the_director(folder, cluster):
    node = cluster["d1"]
    process, sql = mariadb(folder, cluster["s1"], "--max-connect-errors=5")
    sql("create user lvsd")
    node.run(["ip", "address", "add", "10.77.0.99/32", "dev", "lo"])
    director = Director(
        node,
        config(
            "10.77.0.11:3306",
            'kind = "mysql"',
            "300ms",
            kept="",
            short="keep_connection = false",
            other='source = "10.77.0.99", keep_connection = false',
            tls="tls = true, verify = false",
        ),
    ).start()
    wait_checks(director, kept="up: logged in", short="up: logged in", other="up: logged in", tls="down: ")
    os.kill(process.pid, signal.SIGSTOP)
    wait_checks(director, kept="down: no response", short="down: no response")
    wait_runs(director, "short", 8)
    os.kill(process.pid, signal.SIGCONT)
    wait_checks(director, kept="up: logged in", short="up: logged in", other="up: logged in")

    def is_blocked():
        with socket.create_connection(("10.77.0.11", 3306), source_address=("10.77.0.99", 0)) as monitor:
            return b"is blocked" in monitor.recv(200)

    wait_for(lambda: node.in_namespace(is_blocked), 30, "a port monitor gets its address blocked", interval=0.001)
    wait_checks(director, other="up: error 1129", short="up: logged in")
    cluster["s1"].run(["ip", "route", "add", "blackhole", "10.77.0.2"])
    wait_checks(director, kept="down: no connection")


@pytest.mark.parametrize("kind", ["mariadb", pytest.param("mysql", marks=pytest.mark.long)])
def test_a_repaired_certificate_is_seen_at_once_and_nobody_is_blocked(folder, cluster, kind):
    verified, _ = certificates(folder, "mysql")

    def install(name):
        for part in ("pem", "key"):
            shutil.copyfile(folder / f"{name}.{part}", folder / f"shown.{part}")

    def count(column):
        return int(sql(f"select sum({column}) from performance_schema.host_cache"))

    install("client")
    options = [f"--ssl-cert={folder}/shown.pem", f"--ssl-key={folder}/shown.key", "--performance-schema=on"]
    _, sql = (mariadb if kind == "mariadb" else _databases.mysql)(folder, cluster["s1"], *options)
    sql(f"create user lvsd identified by '{SECRET}'")
    if kind == "mariadb":  # it treats an unknown user like one of its accounts, which may want a signature
        sql("install soname 'auth_ed25519'; create user `lvsd-trial-login` identified via ed25519 using password('x')")
    keys = 'kind = "mysql"' + roles.password_in(cluster["d1"], SECRET)
    director = Director(cluster["d1"], config("10.77.0.11:3306", keys, db=verified)).start()
    wait_checks(director, db="down: certificate")

    # The pause has just doubled to 16 s, or some 50 runs.
    wait_for(lambda: count("sum_connect_errors") >= 6, 60, "six logins are broken off", interval=0.3)
    wait_runs(director, "db", 10)
    assert count("sum_connect_errors") < 12, "the trials are not counted"
    install("server")
    sql("flush ssl" if kind == "mariadb" else "alter instance reload tls")
    wait_runs(director, "db", 5)
    assert checks(director)["db"]["state"] == "up"
    assert count("sum_connect_errors") == 0


def test_a_mariadb_replica_in_trouble(folder, cluster):
    _, primary = mariadb(folder, cluster["s1"], "--log-bin=log")
    _, replica = mariadb(folder, cluster["s2"], "--read-only")
    primary("create user lvsd, poor; grant replication slave, slave monitor on *.* to lvsd")
    replica("change master to master_host = '10.77.0.11', master_user = 'lvsd', master_ssl = 0; start slave")
    director = Director(
        cluster["d1"],
        config(
            "10.77.0.12:3306",
            'kind = "mysql", role = "replica"',
            plain="",
            fresh='max_lag = "1s"',
            poor='user = "poor"',
        ),
    ).start()
    wait_checks(director, plain="up: is a replica", fresh="up: is a replica", poor="up: SLAVE MONITOR")
    replica("stop slave; change master to master_delay = 3600")
    wait_checks(director, plain="down: does not replicate")
    primary("create database later")
    replica("start slave")
    wait_checks(director, plain="up: is a replica", fresh="down: s behind")


@pytest.mark.long
def test_the_crash_of_a_member_is_seen_between_two_runs(folder, cluster):
    process, sql = _databases.mysql(
        folder,
        cluster["s1"],
        "--gtid-mode=on",
        "--enforce-gtid-consistency=on",
        "--report-host=10.77.0.11",
        "--plugin-load-add=group_replication.so",
        "--group-replication-start-on-boot=off",
        f"--group-replication-group-name={uuid.uuid4()}",
        "--group-replication-local-address=10.77.0.11:33061",
    )
    sql(
        "create user lvsd; grant select on performance_schema.* to lvsd; set global group_replication_bootstrap_group = on; start group_replication"
    )
    wait_for(lambda: sql("select @@read_only") == "0", 60, "it leads its group", interval=0.3)
    text = config("10.77.0.11:3306", 'kind = "mysql", role = "primary"', told="group_replication = true", found="")
    director = Director(cluster["d1"], text.replace("300ms", "1d")).start()
    wait_checks(director, told="up: is primary", found="up: is primary")
    sql("kill " + sql("select min(id) from information_schema.processlist where user = 'lvsd'"))
    wait_for(
        lambda: sum(each["runs"] for each in checks(director).values()) == 3,
        30,
        "the check logs in again",
        interval=0.3,
    )
    wait_checks(director, told="up: is primary", found="up: is primary")
    process.stop(signal.SIGKILL)
    wait_checks(director, told="down: ", found="down: ")


def test_the_majority_of_the_sentinels_names_the_primary(folder, cluster):
    s1, s2, node = cluster["s1"], cluster["s2"], cluster["d1"]
    _databases.redis(folder, s1, s2)
    ports = [26379, 26380, 26381]
    for port in ports:
        settings = _servers.write(
            folder / f"{port}.conf", f"port {port}\nrequirepass word\nsentinel monitor main 10.77.0.11 6379 3\n"
        )
        s2.start(f"sentinel-{port}", ["redis-server", settings, "--sentinel"])

    def sentinel(port, command):
        s2.run(["redis-cli", "-p", str(port), "-a", "word", *command.split()])

    keys = f'master_name = "main", sentinels = {[f"10.77.0.12:{port}" for port in ports]}' + roles.password_in(
        node, "word"
    ).replace(", ", ", sentinel_")
    director = Director(
        node,
        config(
            "10.77.0.11:6379",
            'kind = "redis", role = "primary"',
            main=keys,
            one="min_replicas = 1",
            two="min_replicas = 2",
        ),
    ).start()
    wait_checks(director, main="up: is primary", one="up: is primary", two="down: with 1 replicas")
    for port, wanted in zip(ports, ("up: is primary", "up: no majority")):
        sentinel(port, "sentinel remove main")
        wait_runs(director, "main", 4)
        wait_checks(director, main=wanted)
    for port in ports[:2]:
        sentinel(port, "sentinel monitor main 10.77.0.12 7000 3")
    wait_checks(director, main="down: the Sentinels name 10.77.0.12:7000")
    assert not director.children("lvsd-dbchecker")


def test_one_silent_sentinel_is_an_alert(folder, cluster):
    _databases.redis(folder, cluster["s1"], cluster["s2"])
    ports = [26379, 26380, 26381]

    def start(port):
        settings = _servers.write(
            folder / f"{port}.conf", f"port {port}\nprotected-mode no\nsentinel monitor main 10.77.0.11 6379 3\n"
        )
        cluster["s2"].start(f"sentinel-{port}", ["redis-server", settings, "--sentinel"])

    def details():
        return [each["detail"] for each in roles.alerts(director, "sentinel")]

    start(ports[0])
    start(ports[1])
    keys = f'master_name = "main", sentinels = {[f"10.77.0.12:{port}" for port in ports]}'
    with cluster["s2"].in_namespace(lambda: socket.create_server(("", ports[2]))):
        director = Director(
            cluster["d1"], config("10.77.0.11:6379", 'kind = "redis", role = "primary"', "2s", main=keys)
        ).start()
        wait_checks(director, main="up: is primary")
        wait_for(lambda: details() == ["10.77.0.12:26381 names no primary of main"], 30, "the alert", interval=0.3)
    start(ports[2])
    wait_for(lambda: not details(), 30, "the alert ends", interval=0.3)


@pytest.mark.parametrize(
    "keys, complaint",
    [
        ('"postgres", source = "10.77.0.2"', "source is not possible, because libpq"),
        ('"mysql", fwmark = 7', "fwmark is not possible"),
        ('"mysql", via = "service"', "via is not possible"),
        ('"mysql", expect = "1"', "expect needs query"),
        ('"postgres", verify = true', "verify needs tls"),
        ('"postgres", max_lag = "5s"', "max_lag needs role"),
        ('"redis", role = "primary", master_name = "m", sentinels = ["10.0.0.1", "10.0.0.1:26379"]', "twice"),
    ],
)
def test_settings_that_cannot_be_honoured_are_refused(cluster, keys, complaint):
    director = Director(cluster["d1"], config("10.77.0.11:1", f"kind = {keys}", db=""))
    done = director.node.run(["lvsd", "--check", "--config", director.config], check=False)
    assert done.returncode == 1 and complaint in done.stderr, done.stderr
