# SPDX-License-Identifier: GPL-2.0-or-later
"""`lvsd --check` warns if servers that commonly trust their network see the director's address for all clients."""

import itertools
import json
import subprocess

SERVERS = 'servers = ["10.0.0.1"]'
DANGERS = {
    25: "open relay",
    465: "open relay",
    587: "open relay",
    53: "open resolver",
    853: "open resolver",
    5060: "calls",
    5061: "calls",
    143: None,
}
HIDES_CLIENTS = {
    'forward = "fullnat"': True,
    'forward = "proxy"': True,
    'forward = "proxy"\ndeny = ["203.0.113.0/24"]': True,
    'forward = "nat"': False,
    'forward = "fullnat"\nproxy_protocol = "v2"': False,
    'forward = "fullnat"\nproxy_protocol = "v2"\nproxy_protocol_in_kernel = true': False,
    'forward = "fullnat"\nallow = ["0.0.0.0/0", "::/0"]': False,
    'forward = "proxy"\nproxy_protocol = "v1"': False,
    'forward = "proxy"\ntransparent = true': False,
    'forward = "proxy"\nallow = ["10.0.0.0/8"]': False,
}


def services():
    """Yields the keys of a service, and words of its warning or None."""
    for (port, danger), (method, hides) in itertools.product(DANGERS.items(), HIDES_CLIENTS.items()):
        for place in (
            f'address = "VIP:{port}"\nservers = ["10.0.0.1:9000"]',
            f'address = "VIP:9000"\nservers = ["10.0.0.1:9000", "10.0.0.2:{port}"]',
            f'addresses = ["VIP:9000", "VIP:{port - 1}-{port + 1}"]\n{SERVERS}',
        ):
            yield f"{place}\n{method}", danger if hides else None

    yield f'address = "VIP:25"\n{SERVERS}', "open relay"
    yield f'address = "VIP:2525"\nforward = "proxy"\ncheck = "smtp"\n{SERVERS}', "`proxy_protocol`"
    yield f'address = "VIP:53"\nprotocol = "udp"\nforward = "fullnat"\n{SERVERS}', "`forward`"
    yield f'address = "VIP:25"\nprotocol = "udp"\nforward = "fullnat"\n{SERVERS}', None
    yield 'address = "VIP:25"\nforward = "nat"\nservers = [{ address = "10.0.0.1", forward = "fullnat" }]', "open relay"
    yield f'address = "VIP:465"\nroutes = [{{ sni = "mx.example.org", {SERVERS} }}]', "open relay"
    yield f'address = "VIP:465"\nroutes = [{{ sni = "mx.example.org", {SERVERS}, proxy_protocol = "v2" }}]', None


def test_exactly_the_exposed_services_get_a_warning(tmp_path):
    cases = list(services())
    config = tmp_path / "lvsd.toml"
    config.write_text(
        "".join(
            f"[virtual_service.s{number}]\n{keys.replace('VIP', f'198.51.100.{number}')}\n"
            for number, (keys, _) in enumerate(cases, 1)
        )
    )

    result = json.loads(
        subprocess.run(["lvsd", "--check", "--lenient", "--json", "--config", config], capture_output=True).stdout
    )
    assert result["diagnostics"] == []

    warnings = dict(
        each["message"].split(": ", 1) for each in result["warnings"] if "for all clients" in each["message"]
    )
    for number, (keys, words) in enumerate(cases, 1):
        warning = warnings.get(f"[virtual_service.s{number}]", "")
        assert words in warning if words else not warning, keys
