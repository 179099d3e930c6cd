# SPDX-License-Identifier: GPL-2.0-or-later
"""Which certificate and which cipher a client gets, and keys in files of their own."""

import os
import re
import subprocess

import pytest

from labkit.director import Director, make_members
from labkit import routers
from labkit.waiting import wait_for

KEYS = {
    "ec": ["ec", "-pkeyopt", "ec_paramgen_curve:P-256"],
    "p384": ["ec", "-pkeyopt", "ec_paramgen_curve:P-384"],
    "rsa": ["rsa:2048"],
}
MODERN, OLD = [], ["-tls1_2"]
ONLY_RSA = (
    ["-tls1_2", "-cipher", "ECDHE+aRSA"],
    ["-tls1_2", "-sigalgs", "RSA+SHA256"],
    ["-tls1_3", "-sigalgs", "rsa_pss_rsae_sha256"],
)


@pytest.fixture
def cluster(make_cluster):
    return make_cluster(routers.DIRECTORS)


@pytest.fixture
def node(cluster):
    return cluster["d1"]


def put(node, file, label, name, kind="ec", key_file=None, has_dns_name=True):
    """The organisation of the certificate is `label`."""
    made = subprocess.run(
        [
            "openssl",
            "req",
            "-x509",
            "-newkey",
            *KEYS[kind],
            "-nodes",
            "-days",
            "30",
            "-subj",
            f"/O={label}/CN={name}",
            *(["-addext", f"subjectAltName=DNS:{name}"] if has_dns_name else []),
            "-keyout",
            "-",
        ],
        check=True,
        capture_output=True,
        text=True,
    ).stdout
    split = made.index("-----BEGIN CERTIFICATE")
    for each, text in ({key_file: made[:split], file: made[split:]} if key_file else {file: made}).items():
        (path := node.directory / "tls" / each).parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)


def site(patterns=("*",), more=""):
    """Each director runs in the directory of its node, so it has its own files."""
    listed = ", ".join(f'"/proc/self/cwd/tls/{each}"' for each in patterns)
    return f'[virtual_service.site]\naddress = "0.0.0.0:443"\ncertificates = [{listed}]\nroutes = [{{ redirect = "https" }}]\n{more}\n'


def handshake(node, name, options):
    return node.run(
        [
            "openssl",
            "s_client",
            "-connect",
            "127.0.0.1:443",
            *(["-servername", name] if name else ["-noservername"]),
            *options,
        ],
        check=False,
        env=os.environ | {"OPENSSL_CONF": os.devnull},
    ).stdout


def label(node, name, options=()):
    found = re.search(r"^subject=O ?= ?([\w-]+)", handshake(node, name, options), re.MULTILINE)
    return found and found[1]


def cipher(node, *options):
    return re.search(r"Cipher is (\S+)", handshake(node, "a.org", options))[1]


def start(node, config):
    director = Director(node, config).start()
    wait_for(lambda: label(node, None), 30, "lvsd-proxy answers")
    return director


def check(node, config):
    return node.run(["lvsd", "--check", "--config", Director(node, config).config], check=False, cwd=node.directory)


def test_a_client_gets_the_best_certificate_that_it_can_use(node):
    for number, each in enumerate(
        [
            ("first-rsa", "first.net", "rsa"),
            ("first-ec", "first.net"),
            ("wild-ec", "*.a.org"),
            ("wild-rsa", "*.a.org", "rsa"),
            ("only-ec", "ec.a.org"),
            ("only-rsa", "rsa.a.org", "rsa"),
            ("large", "large.a.org", "p384"),
        ]
    ):
        put(node, f"{number}.pem", *each)
    put(node, "8.pem", "common", "common.org", has_dns_name=False)
    assert "certificate" not in check(node, site()).stderr
    start(node, site())
    names = (None, "unknown.org", "x.a.org", "ec.a.org", "rsa.a.org")
    for options in (MODERN, OLD, ["-groups", "ffdhe2048:X25519"]):
        assert [label(node, name, options) for name in names] == [
            "first-ec",
            "first-ec",
            "wild-ec",
            "only-ec",
            "only-rsa",
        ], options
    for options in ONLY_RSA:
        assert [label(node, name, options) for name in names] == [
            "first-rsa",
            "first-rsa",
            "wild-rsa",
            "wild-rsa",
            "only-rsa",
        ], options
    assert label(node, "common.org") == "common"
    assert label(node, "large.a.org", ["-groups", "X25519"]) == "large"
    assert label(node, "large.a.org", ["-tls1_2", "-groups", "P-256"]) == "wild-ec"


def test_check_warns_of_files_that_no_client_gets(node):
    put(node, "1.pem", "one", "a.org")
    put(node, "2.pem", "two", "a.org")
    put(node, "3.pem", "three", "no host", has_dns_name=False)
    warnings = check(node, site(["1.pem", "*"])).stderr
    assert re.findall(r"(\d)\.pem: no client of site gets it", warnings) == ["2", "3"], warnings


def test_keys_in_files_of_their_own(node):
    pairs = {
        "a.org": ("a.pem", "a.pem.key"),
        "b.org": ("b.crt", "b.key"),
        "c.org": ("live/fullchain.pem", "live/privkey.pem"),
    }
    for name, (file, key_file) in pairs.items():
        put(node, file, "old", name, key_file=key_file)
    for part in ("cert.pem", "chain.pem"):
        (node.directory / "tls/live" / part).write_text((node.directory / "tls/live/fullchain.pem").read_text())
    config = site(["*.*", "b.key", "live/*.pem"])
    assert "certificate" not in check(node, config).stderr
    director = start(node, config)
    assert [each["names"] for each in director.status()["certificates"]] == [[name] for name in pairs]
    # The certificate comes first, and its key later.
    put(node, "b.crt", "new", "b.org", key_file="next/key")
    wait_for(lambda: "does not belong" in director.log(), 30, "lvsd has read the certificate")
    assert label(node, "b.org") == "old"
    (node.directory / "tls/next/key").replace(node.directory / "tls/b.key")
    wait_for(lambda: label(node, "b.org") == "new", 30, "lvsd has read the key", 0.5)


def test_another_director_gets_the_key_too(cluster):
    first, second = make_members([cluster["d1"], cluster["d2"]], "")
    put(first.node, "a.crt", "shared", "a.org", key_file="a.key")
    first.config.write_text(site())
    first.lvsctl("apply")
    wait_for(lambda: label(second.node, "a.org") == "shared", 30, "the other director has the certificate")


def test_ciphers_and_versions(node):
    put(node, "a.pem", "rsa", "a.org", "rsa")
    director = start(node, site())
    for weak in ("AES128-SHA", "AES128-GCM-SHA256", "ECDHE-RSA-AES128-SHA256"):
        assert cipher(node, "-tls1_2", "-cipher", weak) == "(NONE)"
    director.accept(site(more='ciphers = "ECDHE-RSA-AES128-SHA256:AES128-SHA"'))
    wait_for(lambda: cipher(node, "-tls1_2", "-cipher", "AES128-SHA") == "AES128-SHA", 20, "the old cipher works")
    assert cipher(node, "-tls1_2", "-cipher", "AES128-SHA:ECDHE") == "ECDHE-RSA-AES128-SHA256"
    director.accept(site(more='tls_min_version = "1.3"'))
    wait_for(lambda: cipher(node, "-tls1_2") == "(NONE)", 20, "TLS 1.2 is refused")
    assert label(node, "a.org") == "rsa"
    refused = check(node, site(more='ciphers = "ECDHE+AESGCM:AES129"'))
    assert refused.returncode != 0 and '`ciphers`: "AES129" names no cipher' in refused.stderr
