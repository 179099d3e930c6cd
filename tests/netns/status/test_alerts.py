# SPDX-License-Identifier: GPL-2.0-or-later
"""The alert rules on series made up for them: when they fire and when they do not."""

import json
import re
import subprocess

from labkit.paths import ROOT

RULES = ROOT / "etc/prometheus/lvsd.rules.yml"
DEADLINE = 60


def masters(cluster, first, second):
    """One pair with a router called "web", as in every guide."""
    labels = f'job="lvsd", cluster="{cluster}", router="web", family="ipv4"'
    return [
        {"series": f'lvsd_vrrp_master{{{labels}, instance="{cluster}{number}"}}', "values": f"{value}x10"}
        for number, value in ((1, first), (2, second))
    ]


def peers(cluster, **metrics):
    """One director that has heard another one."""
    labels = f'job="lvsd", cluster="{cluster}", instance="{cluster}1", peer="lb-b"'
    return [{"series": f"lvsd_peer_{name}{{{labels}}}", "values": f"{value}x10"} for name, value in metrics.items()]


def check_alerts(tmp_path, series, expected):
    """expected: alert -> the clusters it names after five minutes."""
    described = {
        "rule_files": [str(RULES)],
        "evaluation_interval": "1m",
        "tests": [
            {
                "interval": "1m",
                "input_series": series,
                "promql_expr_test": [
                    {
                        "expr": f'count by (alertname, cluster) (ALERTS{{alertstate="firing", alertname="{alert}"}})',
                        "eval_time": "5m",
                        "exp_samples": [
                            {"labels": f'{{alertname="{alert}", cluster="{cluster}"}}', "value": 1}
                            for cluster in clusters
                        ],
                    }
                    for alert, clusters in expected.items()
                ],
            }
        ],
    }
    file = tmp_path / "alerts.yml"
    file.write_text(json.dumps(described))  # JSON is YAML
    done = subprocess.run(["promtool", "test", "rules", file], capture_output=True, text=True, timeout=DEADLINE)
    assert done.returncode == 0, done.stdout + done.stderr


def test_pairs_whose_routers_have_one_name_are_told_apart(tmp_path):
    healthy = masters("east", 1, 0) + masters("west", 0, 1)
    check_alerts(tmp_path, healthy, {"LvsdTwoMasters": [], "LvsdNoMaster": []})
    check_alerts(
        tmp_path, masters("east", 0, 0) + masters("west", 0, 1), {"LvsdTwoMasters": [], "LvsdNoMaster": ["east"]}
    )
    check_alerts(
        tmp_path, masters("east", 1, 0) + masters("west", 1, 1), {"LvsdTwoMasters": ["west"], "LvsdNoMaster": []}
    )


def test_what_a_director_says_about_the_other_one_is_an_alert(tmp_path):
    names = ("LvsdPeerGone", "LvsdPeerNotReady", "LvsdTwoMastersSeen")
    healthy = peers("east", up=1, ready=1, contested_routers=0)
    check_alerts(tmp_path, healthy, dict.fromkeys(names, []))
    labels = 'job="lvsd", cluster="west", instance="west1", peer="lb-b", state="gone"'
    gone = [{"series": f"lvsd_peer_state{{{labels}}}", "values": "1x10"}] + peers(
        "west", up=0, ready=0, contested_routers=0
    )
    check_alerts(tmp_path, healthy + gone, dict.fromkeys(names, []) | {"LvsdPeerGone": ["west"]})
    both = peers("west", up=1, ready=0, contested_routers=1)
    check_alerts(
        tmp_path, healthy + both, {"LvsdPeerGone": [], "LvsdPeerNotReady": ["west"], "LvsdTwoMastersSeen": ["west"]}
    )


def test_every_urgent_kind_fires_a_rule(tmp_path):
    kinds = re.findall(r'"([a-z-]+)",\s+Severity::urgent', (ROOT / "lvsd/status/alert_kinds.hpp").read_text())
    own = {
        "LvsdNoLease": ["no-lease"],
        "LvsdTwoPrimaries": ["two-primaries"],
        "LvsdAddressUnassigned": ["address-unassigned"],
        "LvsdClientsFail": ["no-answers", "source-port-exhausted", "source-blocked"],
    }
    assert "route-failing" in kinds
    series = [
        {"series": f'lvsd_alert{{cluster="{kind}", kind="{kind}", urgent="yes"}}', "values": "1x10"} for kind in kinds
    ]
    check_alerts(tmp_path, series, own | {"LvsdUrgent": sorted(set(kinds).difference(*own.values()))})


def test_the_alerts_of_the_witness(tmp_path):
    series = [
        {"series": f'lvsd_alert{{job="lvsd", cluster="{cluster}", kind="{kind}"}}', "values": f"{value}x10"}
        for cluster, kind, value in (
            ("east", "witness", 1),
            ("east", "no-lease", 0),
            ("west", "witness", 0),
            ("west", "no-lease", 1),
        )
    ]
    check_alerts(tmp_path, series, {"LvsdWitness": ["east"], "LvsdNoLease": ["west"]})
