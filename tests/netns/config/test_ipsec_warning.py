# SPDX-License-Identifier: GPL-2.0-or-later
"""`lvsd --check` warns of IPsec policies on a host without our module."""

from labkit import ipsec, routers


def test_only_a_service_in_ipvs_beside_a_policy_gets_the_warning(make_cluster):
    node = make_cluster(routers.DIRECTORS)["d1"]
    config = node.directory / "lvsd.toml"

    def warns(forward: str) -> bool:
        config.write_text(
            f'[virtual_service.web]\naddress = "192.0.2.10:80"\nforward = "{forward}"\nservers = ["10.0.0.1:80"]\n'
        )
        return "IPsec" in node.run(["lvsd", "--check", "--lenient", "--config", config]).stderr

    assert not warns("nat")
    with ipsec.policies(node, "policy add dst 203.0.113.1 dir out action block"):
        assert warns("nat")
        assert not warns("proxy")
