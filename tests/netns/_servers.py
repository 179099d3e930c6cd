# SPDX-License-Identifier: GPL-2.0-or-later
"""Starts Debian's servers on a node, each in the foreground with a configuration and data of its own.

SERVERS says for each kind of check how: start(node, folder) returns the process, whose output is the server's log.
"""

import pwd
import shutil
import subprocess
from pathlib import Path

from labkit import releases


def prepare(command, **options) -> None:
    subprocess.run([str(word) for word in command], check=True, capture_output=True, timeout=120, **options)


def own(folder: Path, user: str) -> Path:
    folder.mkdir(mode=0o755)
    shutil.chown(folder, *(pwd.getpwnam(user)[2:4]))
    return folder


def write(path: Path, text: str) -> Path:
    path.write_text(text)
    return path


def ssh(node, folder, settings=""):
    Path("/run/sshd").mkdir(mode=0o755, exist_ok=True)
    prepare(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", folder / "host_key"])
    config = write(folder / "sshd_config", f"HostKey {folder}/host_key\nPidFile none\nUsePAM no\n{settings}")
    return node.start("ssh", ["/usr/sbin/sshd", "-D", "-e", "-f", config])


def mysql(node, folder):
    data = own(folder / "mysql", "mysql")
    prepare(
        [
            "mariadb-install-db",
            "--no-defaults",
            f"--datadir={data}",
            "--user=mysql",
            "--skip-test-db",
            "--auth-root-authentication-method=normal",
        ]
    )
    accounts = write(folder / "accounts.sql", "CREATE USER 'lvsd'@'%';\n")
    accounts.chmod(0o644)
    return node.start(
        "mysql",
        [
            "/usr/sbin/mariadbd",
            "--no-defaults",
            f"--datadir={data}",
            f"--socket={data}/socket",
            "--user=mysql",
            "--bind-address=0.0.0.0",
            "--skip-name-resolve",
            "--log-warnings=2",
            f"--init-file={accounts}",
            "--innodb-buffer-pool-size=8M",
            f"--pid-file={data}/pid",
        ],
    )


def postgres(node, folder):
    programs = max(Path("/usr/lib/postgresql").glob("*/bin"))
    data = own(folder / "postgres", "postgres")
    as_postgres = ["setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups"]
    prepare([*as_postgres, programs / "initdb", "--no-sync", "--auth=trust", "-D", data], cwd="/")
    write(
        data / "pg_hba.conf",
        "local all all trust\nhost postgres postgres 0.0.0.0/0 trust\nhost all all 0.0.0.0/0 scram-sha-256\n",
    )
    return node.start(
        "postgres",
        [
            *as_postgres,
            programs / "postgres",
            "-D",
            data,
            "-c",
            "listen_addresses=*",
            "-c",
            f"unix_socket_directories={data}",
            "-c",
            "fsync=off",
        ],
    )


def redis(node, folder):
    return node.start(
        "redis",
        [
            "redis-server",
            "--port",
            "6379",
            "--protected-mode",
            "no",
            "--save",
            "",
            "--dir",
            folder,
            "--loglevel",
            "verbose",
        ],
    )


def memcached(node, _folder):
    return node.start("memcached", ["memcached", "-u", "memcache", "-l", "0.0.0.0", "-v"])


def ldap(node, folder):
    config = write(
        folder / "slapd.conf",
        "include /etc/ldap/schema/core.schema\nmodulepath /usr/lib/ldap\nmoduleload back_null\n"
        'database null\nsuffix "dc=example,dc=org"\n',
    )
    return node.start("ldap", ["/usr/sbin/slapd", "-d", "stats", "-f", config, "-h", "ldap://0.0.0.0"])


def mqtt(node, folder):
    config = write(folder / "mosquitto.conf", "listener 1883 0.0.0.0\nallow_anonymous true\nuser root\n")
    return node.start("mqtt", ["/usr/sbin/mosquitto", "-c", config])


def mail(node, folder, more=""):
    """Dovecot: IMAP and POP3."""
    is_new = releases.here() != "bookworm"  # 2.4 has another syntax
    versions = "dovecot_config_version = 2.4.0\ndovecot_storage_version = 2.4.0" if is_new else ""
    config = write(
        folder / "dovecot.conf",
        f"""{versions}
protocols = imap pop3
base_dir = {folder}/dovecot
log_path = /dev/stderr
ssl = no
listen = 0.0.0.0
passdb {"static" if is_new else ""} {{
  driver = static
}}
{more}
""",
    )
    return node.start("mail", ["/usr/sbin/dovecot", "-F", "-c", config])


def ftp(node, folder):
    Path("/run/vsftpd/empty").mkdir(parents=True, exist_ok=True)
    config = write(
        folder / "vsftpd.conf",
        "listen=YES\nbackground=NO\nanonymous_enable=YES\nlocal_enable=NO\n"
        f"log_ftp_protocol=YES\nxferlog_enable=YES\nvsftpd_log_file={folder}/ftp.log\n",
    )
    return node.start("ftp", ["/usr/sbin/vsftpd", config])


def postfix_config(folder):
    """Returns the folder with a configuration of Postfix, which keeps a queue."""
    config = folder / "postfix"
    shutil.copytree("/etc/postfix", config, ignore=shutil.ignore_patterns("makedefs.out"))
    own(folder / "postfix-data", "postfix")
    (folder / "postfix-queue").mkdir(mode=0o755)
    write(
        config / "main.cf",
        f"""
compatibility_level = 3.6
queue_directory = {folder}/postfix-queue
data_directory = {folder}/postfix-data
maillog_file = {folder}/smtp.log
maillog_file_prefixes = {folder}
inet_interfaces = all
inet_protocols = ipv4
myhostname = mail.example.org
""",
    )
    return config


def smtp(node, folder):
    return node.start("smtp", ["/usr/sbin/postfix", "-c", postfix_config(folder), "start-fg"])


SERVERS = {
    "ssh": ssh,
    "mysql": mysql,
    "postgres": postgres,
    "redis": redis,
    "memcached": memcached,
    "ldap": ldap,
    "mqtt": mqtt,
    "mail": mail,
    "ftp": ftp,
    "smtp": smtp,
}
PORTS = {
    "ssh": 22,
    "mysql": 3306,
    "postgres": 5432,
    "redis": 6379,
    "memcached": 11211,
    "ldap": 389,
    "mqtt": 1883,
    "imap": 143,
    "pop3": 110,
    "ftp": 21,
    "smtp": 25,
}
