# SPDX-License-Identifier: GPL-2.0-or-later
"""Real servers that ask a check for the password itself. Only a verified server gets it, unless the check allows more."""

from pathlib import Path

import pytest

import _databases
from labkit.director import Director
from labkit.loading import load

LAB = {"size": "full"}

logins = load(Path(__file__).with_name("test_check_logins.py"))
folder, cluster, SECRET, password_in = logins.folder, logins.cluster, logins.SECRET, logins.roles.password_in
WITHHELD = "down: asks for"  # "a password" with libpq 15, and "the password itself" with later ones


def test_postgres(folder, cluster):
    s1, node = cluster["s1"], cluster["d1"]
    verified, _ = logins.certificates(folder, "postgres")
    _databases.postgres(folder, s1, cluster["s2"], "host all postgres all password\n")
    for name, value in dict(ssl="on", ssl_cert_file=folder / "server.pem", ssl_key_file=folder / "server.key").items():
        _databases.psql(s1, f"alter system set {name} = '{value}'")
    _databases.psql(
        s1,
        f"alter role postgres password '{SECRET}'; select pg_reload_conf()",
    )
    director = Director(
        node,
        logins.config(
            "10.77.0.11:5432",
            'kind = "postgres"' + password_in(node, SECRET),
            offered="",
            off="tls = false",
            unverified="tls = true, verify = false",
            verified=verified,
            allowed="reveal_password = true",
        ),
    ).start()
    logins.wait_checks(
        director,
        offered=WITHHELD,
        off=WITHHELD,
        unverified=WITHHELD,
        verified="up: logged in",
        allowed="up: logged in",
    )


def test_mariadb_with_pam(folder, cluster):
    node = cluster["d1"]
    _, sql = logins.mariadb(folder, cluster["s1"], "--plugin-load-add=auth_pam_v1", "--pam-use-cleartext-plugin")
    sql("create user lvsd identified via pam")
    director = Director(
        node,
        logins.config(
            "10.77.0.11:3306",
            'kind = "mysql"' + password_in(node, SECRET),
            plain="",
            verified="tls = true",
            allowed="reveal_password = true",
        ),
    ).start()
    logins.wait_checks(director, plain=WITHHELD, verified="down: SSL is required", allowed="down: error 1045")


@pytest.mark.long
def test_mysql_with_caching_sha2(folder, cluster):
    node = cluster["d1"]
    _, sql = _databases.mysql(folder, cluster["s1"])
    sql("; ".join(f"create user {user} identified by '{SECRET}'" for user in ("lvsd", "a", "b")))
    director = Director(
        node,
        logins.config(
            "10.77.0.11:3306",
            'kind = "mysql", keep_connection = false' + password_in(node, SECRET),
            offered="",
            off="tls = false",
            key='user = "a", tls = false, get_server_public_key = true',
            allowed='user = "b", reveal_password = true',
        ),
    ).start()
    logins.wait_checks(director, offered=WITHHELD, off=WITHHELD, key="up: logged in", allowed="up: logged in")
