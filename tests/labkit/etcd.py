# SPDX-License-Identifier: GPL-2.0-or-later
"""Debian's etcd on nodes of a cluster, and certificates for it."""

import json
import os
import shutil
import subprocess
from pathlib import Path

from .waiting import wait_for


class Authority:
    """Its files are in `folder`: NAME.pem and NAME.key."""

    def __init__(self, folder: Path):
        folder.mkdir()
        self.folder = folder
        self.ca = self._make("ca", "/CN=lab")

    def _make(self, name: str, subject: str, *options) -> Path:
        subprocess.run(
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
                subject,
                "-keyout",
                f"{name}.key",
                "-out",
                f"{name}.pem",
                *options,
            ],
            cwd=self.folder,
            check=True,
            capture_output=True,
        )
        return self.folder / f"{name}.pem"

    def issue(self, name: str, subject: str, *extensions: str) -> tuple[Path, Path]:
        added = [word for each in ("basicConstraints=CA:FALSE", *extensions) for word in ("-addext", each)]
        return self._make(name, subject, "-CA", "ca.pem", "-CAkey", "ca.key", *added), self.folder / f"{name}.key"

    def expire(self, certificate: Path) -> None:
        """Replaces the certificate with one that has the same key, and has expired."""
        command = ["openssl", "x509", "-in", certificate, "-signkey", certificate.with_suffix(".key"), "-days", "-1"]
        certificate.write_bytes(subprocess.run(command, check=True, capture_output=True).stdout)

    def client_keys(self, subject: str = "/O=lvsd") -> str:
        """A new client certificate, always in the same files, for [cluster.witness]."""
        certificate, key = self.issue("client", subject)
        return f'ca = "{self.ca}"\ncertificate = "{certificate}"\nkey = "{key}"\n'


class Etcd:
    """One member; `members` are the nodes of all. Its certificate is for its addresses and for etcd.example.org."""

    def __init__(self, node, *options, members=(), authority: Authority | None = None, wants_certificate: bool = False):
        self.node = node
        scheme = "https" if authority else "http"
        self.url = f"{scheme}://{node.address()}:2379"
        peers = {each.name: f"http://{each.address()}:2380" for each in members or [node]}
        self.command = [
            "etcd",
            "--name",
            node.name,
            "--data-dir",
            "etcd",
            "--listen-client-urls",
            f"{scheme}://0.0.0.0:2379",
            "--advertise-client-urls",
            self.url,
            "--listen-peer-urls",
            peers[node.name],
            "--initial-advertise-peer-urls",
            peers[node.name],
            "--bcrypt-cost",
            "4",
            "--unsafe-no-fsync",
            "--initial-cluster",
            ",".join(f"{name}={url}" for name, url in peers.items()),
            *options,
        ]
        self.client = ["etcdctl", "--endpoints", self.url]
        if authority:
            names = f"subjectAltName=IP:{node.address()},IP:{node.address(6)},DNS:etcd.example.org"
            certificate, key = authority.issue(node.name, "/CN=etcd", names)
            self.command += ["--cert-file", certificate, "--key-file", key]
            self.client += ["--cacert", authority.ca, "--cert", certificate, "--key", key]
        if wants_certificate:
            self.command += ["--client-cert-auth", "--trusted-ca-file", authority.ca]
        self.process = None

    def start(self) -> "Etcd":
        self.process = self.node.start("etcd", self.command, env={"PATH": os.environ["PATH"]})
        return self

    def wait(self) -> "Etcd":
        wait_for(
            lambda: ":2379 " in self.node.run(["ss", "-Hltn"]).stdout and self.ctl("get", "x") == "",
            60,
            "etcd answers",
            0.1,
        )
        return self

    def kill(self) -> None:
        self.node.kill_all()

    def wipe(self) -> None:
        self.kill()
        shutil.rmtree(self.node.directory / "etcd")

    def ctl(self, *words) -> str:
        return self.node.run([*self.client, *words], env={"PATH": os.environ["PATH"]}).stdout

    def status(self) -> dict:
        return json.loads(self.ctl("endpoint", "status", "-w", "json"))[0]["Status"]

    def is_leader(self) -> bool:
        status = self.status()
        return status["leader"] == status["header"]["member_id"]

    def claims(self) -> dict:
        """The addresses that each director claims, if it claims any."""
        values = map(json.loads, self.ctl("get", "--prefix", "/lvsd/", "--print-value-only").splitlines())
        return {each["name"]: each["addresses"] for each in values if each["addresses"]}

    def login_keys(self, password: str = "secret") -> str:
        """For [cluster.witness]."""
        file = self.node.directory / "password"
        file.write_text(password + "\n")
        return f'user = "lvsd"\npassword_file = "{file}"\n'

    def enable_auth(self) -> None:
        for line in (
            "user add root:root",
            "user grant-role root root",
            "user add lvsd:secret",
            "role add lvsd",
            "role grant-permission lvsd --prefix readwrite /lvsd/",
            "user grant-role lvsd lvsd",
            "auth enable",
        ):
            self.ctl(*line.split())
        self.client += ["--user", "root:root"]


def witness_table(*urls: str, more: str = "") -> str:
    return f"[cluster.witness]\netcd = {list(urls)}\n{more}"
