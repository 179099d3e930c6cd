# SPDX-License-Identifier: GPL-2.0-or-later
"""Certificates and TLS sessions on a pair of directors: shared files, ticket keys, and ACME with Pebble."""

import http.server
import json
import os
import re
import signal
import ssl
import tempfile
import threading
import time
from pathlib import Path

import pytest

from _tls import Client, Pebble, self_signed
from labkit import routers
from labkit.director import Director, Member, make_members
from labkit.guides.networks import ONE_NETWORK
from labkit.guides.page import text_of
from labkit.guides.reader import Reader
from labkit.routers import VIP, wait_master
from labkit.waiting import wait_for

LAB = {"size": "full"}
WWW, SHOP = "www.example.org", "shop.example.org"


@pytest.fixture
def cluster(make_cluster, tmp_path):
    cluster = make_cluster(routers.DIRECTORS)
    cluster.key = tmp_path / "cluster.key"
    cluster.key.write_text("k" * 32)
    return cluster


def service(keys, hosts=(WWW,), name="site", port=443):
    routes = ", ".join(f'{{ host = "{host}", redirect = "https" }}' for host in hosts)
    return f'[virtual_service.{name}]\naddress = "{VIP}:{port}"\n{keys}\nroutes = [{routes}]\n'


def acme(pebble, hosts=(WWW,), keys=""):
    return f'[acme]\naccept_terms = true\nemail = "admin@example.org"\n{pebble.keys()}{keys}\n' + service(
        "acme = true", hosts
    )


def start(cluster, name, text):
    """In `text`, the folder "tls" is each director's own, because lvsd runs in the directory of its node."""
    (cluster[name].directory / "tls").mkdir(exist_ok=True)
    own = f'[cluster]\nname = "{name}"\nkey_file = "{cluster.key}"\n'
    return Director(cluster[name], routers.config(150 if name == "d1" else 100, more=own + text)).start()


def start_pair(cluster, text):
    first, second = start(cluster, "d1", text), start(cluster, "d2", text)
    wait_master(first.node, second.node)
    return first, second


def listed(director):
    return {each["names"][0]: each for each in director.status().get("certificates", []) if each["names"]}


def alerts(director):
    return {each["kind"]: each["detail"] for each in director.status()["daemon"]["alerts"]}


def fail_over(first, second):
    assert first.stop() == 0
    wait_master(second.node, first.node)


# ---- files and sessions

OWN_FILES = 'certificates = ["/proc/self/cwd/tls/*.pem"]'


def put_file(node, host, days=30):
    """Returns the certificate as DER."""
    (node.directory / "tls").mkdir(exist_ok=True)
    text = self_signed(node.directory / "tls" / f"{host}.pem", f"DNS:{host}", days).read_text()
    return ssl.PEM_cert_to_DER_cert(text[text.index("-----BEGIN CERTIFICATE") :])


@pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3], ids=["1.2", "1.3"])
def test_all_sessions_resume_after_a_renewal_a_restart_and_a_failover(cluster, version):
    put_file(cluster["d1"], SHOP)
    put_file(cluster["d1"], WWW)  # not the first certificate, so the server name chooses it
    first, second = start_pair(cluster, service(OWN_FILES) + service(OWN_FILES, name="other", port=8443))
    client = Client(cluster["c1"], VIP, version)
    wait_for(lambda: client.certificate(WWW) and listed(second), 20, "both have the certificates")
    batches = [client.sessions(WWW, count) for count in (5, 20, 100)]
    assert client.resumed(WWW, batches[0], port=8443) == 0
    renewed = put_file(cluster["d1"], WWW)
    first.accept(first.config.read_text())
    wait_for(lambda: client.certificate(WWW) == renewed, 20, "the new certificate is in use")
    first.restart()
    routers.wait_resumed(first)
    assert client.resumed(WWW, batches[1]) == 20
    fail_over(first, second)
    assert client.resumed(WWW, batches[2]) == 100


def test_the_last_file_on_any_director_counts_on_both(cluster):
    www = put_file(cluster["d2"], WWW, days=90)
    first, second = start_pair(cluster, service(OWN_FILES))
    client = Client(cluster["c1"], VIP)
    wait_for(lambda: client.certificate(WWW) == www, 20, "the master uses the file of the backup")
    assert not {"own-certificate", "self-check"} & set(alerts(first)) and listed(first)[WWW]["director"] == "d2"
    shorter = put_file(cluster["d1"], WWW, days=30)
    first.accept(first.config.read_text())
    wait_for(
        lambda: f"certificate-renewed: a new certificate for {WWW}" in second.log(), 20, "the backup has the new file"
    )
    fail_over(first, second)
    second.restart()
    wait_for(lambda: listed(second), 20, "the next lvsd runs")
    assert client.certificate(WWW) == shorter


def test_an_expired_file_takes_no_client_from_a_valid_wildcard(cluster):
    node, file = cluster["d1"], cluster["d1"].directory / "tls" / f"{WWW}.pem"
    wildcard = put_file(node, "*.example.org")
    put_file(node, WWW)
    file.write_text(
        node.run(["sh", "-ec", 'openssl x509 -in "$0" -key "$0" -days 0; openssl pkey -in "$0"', file]).stdout
    )
    director = start(cluster, "d1", service(OWN_FILES))
    wait_for(lambda: "has expired" in director.log(), 20, "the file has expired")
    assert wait_for(lambda: Client(cluster["c1"], VIP).certificate(WWW), 20, "a response") == wildcard


def test_an_apply_needs_the_file_only_where_it_runs(cluster):
    first, second = make_members([cluster["d1"], cluster["d2"]], "")
    put_file(first.node, WWW)
    first.config.write_text(service(OWN_FILES))
    first.lvsctl("apply")
    assert listed(second)[WWW]["director"] == "d1" and not {"own-certificate", "self-check"} & set(alerts(second))
    check = ["lvsd", "--check", "--config", second.config, "--state-dir", second.state]
    wait_for(
        lambda: "no such file" not in second.node.run(check).stderr, 10, "lvsd --check knows the stored certificate"
    )
    assert "no such file" in second.node.run([*check[:-1], second.node.directory]).stderr
    assert "no such file" not in second.lvsctl("doctor", "--json", check=False).stdout


@pytest.mark.full
def test_doctor_asks_for_the_file_that_no_member_has(cluster):
    _, second = make_members([cluster["d1"], cluster["d2"]], service(OWN_FILES))
    findings = json.loads(second.lvsctl("doctor", "--json", check=False).stdout)
    advice = [each["command"] for each in findings if "no such file" in each["summary"] + each["detail"]]
    assert advice and all("put a valid certificate" in each for each in advice), findings
    put_file(second.node, WWW)
    wait_for(lambda: WWW in listed(second), 30, "the advice helps")


# ---- ACME


@pytest.mark.parametrize("guide, hosts", [("first-pair", 1), ("certificates", 2)])
def test_the_guide_works(make_cluster, guide, hosts):
    cluster = make_cluster(ONE_NETWORK)
    reader, pebble = Reader(cluster), Pebble(cluster["c1"], "192.0.2.10")
    (root := cluster["c1"].directory / "root.pem").write_text(pebble.root())
    reader.write("d1", "/etc/lvsd/ca.pem", pebble.ca_file.read_text())
    keys = pebble.keys().replace(str(pebble.ca_file), "/etc/lvsd/ca.pem")
    reader.follow(text_of(guide).replace("[acme]\n", "[acme]\n" + keys).replace("curl ", f"curl --cacert {root} "))
    assert reader.at("d2", "/etc/lvsd/ca.pem").exists()
    shown = [json.loads(reader.lvsctl(name, "certificates", "--json").stdout) for name in ("d1", "d2")]
    assert [each["expires_us"] for each in shown[0]] == [each["expires_us"] for each in shown[1]]
    assert (pebble.count("POST /order-plz"), pebble.process.output().count("accounts in memory")) == (hosts, 1)
    reader.assert_healthy()


def test_an_order_outlives_its_director_and_a_refused_host_blocks_no_other(cluster):
    pebble, refused = Pebble(cluster["c1"], VIP), "a_b.example.org"
    client = Client(cluster["c1"], VIP, root=pebble.root())
    hold = ["INPUT", "-p", "tcp", "--dport", "80", "-j", "DROP"]
    cluster["d1"].run(["iptables", "-A", *hold])
    first, second = start_pair(cluster, acme(pebble, (refused, WWW)))
    wait_for(lambda: "Attempting to validate w/ HTTP" in pebble.process.output(), 30, "the CA tries to validate")
    (process,) = first.children("lvsd-acme")
    status = Path(f"/proc/{process}/status").read_text()
    assert "Uid:\t0" not in status and "CapEff:\t0000000000000000" in status and "NoNewPrivs:\t1" in status
    folder = Path(os.readlink(f"/proc/{process}/cwd"))
    first.die()
    cluster.unplug("d1")
    wait_for(lambda: not folder.exists(), 10, "the keys of the order are removed")
    wait_for(lambda: client.certificate(WWW), 60, "the other director has finished the order")
    assert listed(second)[WWW]["director"] == "d2" and pebble.process.output().count("accounts in memory") == 1
    assert f"{refused}: the CA says:" in alerts(second)["acme"] and "self-check" not in alerts(second)


@pytest.mark.long
def test_a_certificate_is_renewed_before_it_expires(cluster):
    pebble = Pebble(cluster["c1"], VIP, life_seconds=30)
    client = Client(cluster["c1"], VIP, root=pebble.root())
    first, second = start_pair(cluster, acme(pebble))
    former = wait_for(lambda: client.certificate(WWW), 30, "the first certificate")
    fail_over(first, second)
    seen = []
    wait_for(
        lambda: seen.append(client.certificate(WWW)) or seen[-1] != former, 40, "another certificate", interval=0.5
    )
    assert None not in seen and f"a new certificate for {WWW}, from ACME on d2" in second.log()


def test_a_reload_gets_a_wildcard_by_the_hook(cluster):
    pebble = Pebble(cluster["c1"], VIP)
    director = start(cluster, "d1", "")
    director.wait_routers("master")
    with tempfile.TemporaryDirectory(prefix="lvsd-hook.") as folder:
        os.chmod(folder, 0o755)
        hook = Path(folder) / "hook"
        hook.write_text(
            '#!/bin/sh\n[ "$2" = begin ] || exit 0\n'
            'exec curl -sf -d "{\\"host\\":\\"_acme-challenge.$4.\\",\\"value\\":\\"$6\\"}" "$1/set-txt"\n'
        )
        hook.chmod(0o755)
        director.accept(
            director.config.read_text() + acme(pebble, ("*.example.org",), f'dns_hook = ["{hook}", "{pebble.dns_api}"]')
        )
        client = Client(cluster["c1"], VIP, root=pebble.root())
        wait_for(lambda: client.certificate(SHOP), 30, "the wildcard is in use")


@pytest.mark.long
def test_a_ca_that_is_down_is_an_alert(cluster):
    pebble = Pebble(cluster["c1"], VIP)
    pebble.process.stop(signal.SIGKILL)
    first, second = start_pair(cluster, acme(pebble))
    wait_for(lambda: pebble.directory in alerts(second).get("acme", ""), 40, "the backup has the alert")
    assert "self-check" not in alerts(first) and first.log().count("certificate-failed") == 1


def start_alone(cluster, text):
    director = Member(cluster["d1"], routers.config(150, more=text)).start()
    director.wait_routers("master")
    return director


def test_retry_after_outlives_a_restart_but_not_a_change_of_the_settings(cluster):
    class Busy(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.wfile.write(f"HTTP/1.1 503 Busy\r\nRetry-After: {pauses.pop(0)}\r\nContent-Length: 0\r\n\r\n".encode())

    pebble, pauses, context = Pebble(cluster["c1"], VIP), [2, 7200], ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(pebble.ca_file)
    with cluster["c1"].in_namespace(
        lambda: http.server.HTTPServer(("127.0.0.1", 0), Busy, bind_and_activate=False)
    ) as busy:
        busy.socket = context.wrap_socket(busy.socket, server_side=True)
        busy.socket.bind(("0.0.0.0", 14001))
        busy.server_activate()
        threading.Thread(target=lambda: [busy.handle_request() for _ in range(2)], daemon=True).start()
        director = start_alone(cluster, acme(pebble).replace(":14000", ":14001"))
        wait_for(lambda: director.log().count("certificate-failed") == 2, 40, "the second attempt")
    director.restart()
    assert 7100 < wait_for(lambda: listed(director), 20, "the list")[WWW]["next_order_us"] / 1e6 - time.time() < 7202
    director.accept(director.config.read_text().replace(":14001", ":14000"))
    wait_for(lambda: listed(director)[WWW]["expires_us"], 40, "a certificate")


def test_a_proxy_and_an_external_account_leak_no_secret(cluster, tmp_path):
    node, key = cluster["d2"], "c2VjcmV0" * 6
    pebble = Pebble(cluster["c1"], VIP, externalAccountBindingRequired=True, externalAccountMACKeys={"kid-1": key})
    (tmp_path / "proxy.conf").write_text("Port 3128\nBasicAuth lvsd sesame\n")
    (tmp_path / "eab.key").write_text(key + "\n")
    proxy = node.start("proxy", ["tinyproxy", "-d", "-c", tmp_path / "proxy.conf"])
    cluster["d1"].run(["iptables", "-A", "OUTPUT", "-p", "tcp", "--dport", "14000", "-j", "DROP"])
    director = start_alone(cluster, acme(pebble, keys=f'proxy = "http://lvsd:sesame@{node.address()}:3128"'))
    assert "set `eab_key_id`" in director.refusal("certificates", "renew", "--wait")
    proxy.send(signal.SIGSTOP)
    director.accept(
        director.config.read_text().replace(
            "[acme]", f'[acme]\neab_key_id = "kid-1"\neab_key_file = "{tmp_path}/eab.key"'
        )
    )
    public = wait_for(
        lambda: node.run(["pgrep", "-af", "^/usr/bin/uacme.*--eab"], check=False).stdout, 20, "uacme runs"
    )
    assert "an order is running" in director.lvsctl("certificates").stdout
    proxy.send(signal.SIGCONT)
    wait_for(lambda: listed(director)[WWW]["expires_us"], 40, "a certificate")
    assert not re.search(f"{key}|sesame", public + director.log() + json.dumps(director.status()))


def run_uacme(pebble, director, folder, *words):
    """With the account of the director."""
    (folder / "private").mkdir()
    index = (director.state / "cluster/index").read_bytes()
    (folder / "private/key.pem").write_bytes(re.search(rb"-----BEGIN.*?-----END[ A-Z]+-----\n", index, re.S)[0])
    pebble.node.run(
        [
            "unshare",
            "--mount",
            "sh",
            "-c",
            'mount --bind "$0" /etc/ssl/certs/ca-certificates.crt && exec "$@"',
            pebble.ca_file,
            "uacme",
            "--acme-url",
            pebble.directory,
            "--confdir",
            folder,
            *words,
        ]
    )


def test_renew_replaces_one_certificate_even_with_a_deactivated_account(cluster, tmp_path):
    pebble = Pebble(cluster["c1"], VIP)
    client, director = Client(cluster["c1"], VIP, root=pebble.root()), start_alone(cluster, acme(pebble, (WWW, SHOP)))
    www, shop = (wait_for(lambda: client.certificate(host), 40, host) for host in (WWW, SHOP))
    assert "orders no certificate for a.test" in director.refusal("certificates", "renew", "a.test")
    run_uacme(pebble, director, tmp_path, "deactivate")
    assert director.lvsctl("certificates", "renew", "--wait", WWW).stdout == f"{WWW} has a new certificate.\n"
    wait_for(lambda: client.certificate(WWW) not in (None, www), 10, "clients get it")
    assert client.certificate(SHOP) == shop

    expires = time.gmtime(listed(director)[SHOP]["expires_us"] // 1_000_000)
    assert time.strftime(" %F (", expires) in director.lvsctl("certificates").stdout

    assert director.json("certificates", "renew", "--wait") == {
        "action": "renew",
        "hosts": [SHOP, WWW],
        "changed": True,
    }
    assert (pebble.count("POST /order-plz"), pebble.process.output().count("accounts in memory")) == (5, 2)


def test_a_revoked_certificate_is_renewed_by_the_renewal_information(cluster, tmp_path):
    if "--no-ari" not in cluster["c1"].run(["uacme", "--help"], check=False).stderr:
        pytest.skip("it needs uacme and Pebble of Debian 13")
    pebble = Pebble(cluster["c1"], VIP)
    client, director = Client(cluster["c1"], VIP, root=pebble.root()), start_alone(cluster, acme(pebble, (WWW, SHOP)))
    www, shop = (wait_for(lambda: client.certificate(host), 40, host) for host in (WWW, SHOP))
    (tmp_path / "www.pem").write_text(ssl.DER_cert_to_PEM_cert(www))
    run_uacme(pebble, director, tmp_path, "revoke", tmp_path / "www.pem")
    director.restart()
    wait_for(lambda: client.certificate(WWW) not in (None, www), 40, "another certificate")
    assert client.certificate(SHOP) == shop and pebble.count("POST /order-plz") == 3
