# SPDX-License-Identifier: GPL-2.0-or-later
"""The alert rules on series made up for them: when they fire and when they do not."""

import json
import subprocess

from labkit.health import RULES

DEADLINE = 60


def series(metric: str, first=None, second=None, cluster: str = "east", **labels) -> list[dict]:
    """The values of both directors of a pair. None: that director has no such series. A text is a series of promtool."""
    named = "".join(f', {name}="{value}"' for name, value in labels.items())
    return [
        {
            "series": f'{metric}{{job="lvsd", cluster="{cluster}", instance="{cluster}{number}"{named}}}',
            "values": value if isinstance(value, str) else f"{value}x40",
        }
        for number, value in enumerate((first, second), 1)
        if value is not None
    ]


def run_promtool(tmp_path, given: list[dict], **tests) -> None:
    described = {"rule_files": [str(RULES)], "tests": [{"interval": "30s", "input_series": given, **tests}]}
    file = tmp_path / "alerts.yml"
    file.write_text(json.dumps(described))  # JSON is YAML
    done = subprocess.run(["promtool", "test", "rules", file], capture_output=True, text=True, timeout=DEADLINE)
    assert done.returncode == 0, done.stdout + done.stderr


def assert_firing(tmp_path, given: list[dict], *expected: tuple[str, str]) -> None:
    """`expected`: the name and the cluster of each alert that fires after a quarter of an hour."""
    samples = [{"labels": f'{{alertname="{name}", cluster="{cluster}"}}', "value": 1} for name, cluster in expected]
    question = 'count by (alertname, cluster) (ALERTS{alertstate="firing"})'
    run_promtool(tmp_path, given, promql_expr_test=[{"expr": question, "eval_time": "15m", "exp_samples": samples}])


def masters(first, second, cluster: str = "east") -> list[dict]:
    return series("lvsd_vrrp_master", first, second, cluster, router="web", family="ipv4")


def errors(per_minute: int) -> list[dict]:
    """The service has 1,000 requests in each minute."""
    counters = series("lvsd_service_requests_total", "0+500x40", 0, service="shop")
    return counters + series("lvsd_service_errors_total", f"0+{per_minute / 2}x40", 0, service="shop")


def test_pairs_whose_routers_have_one_name_are_told_apart(tmp_path):
    assert_firing(tmp_path, masters(1, 0) + masters(0, 1, "west"))
    assert_firing(tmp_path, masters(0, 0) + masters(0, 1, "west"), ("LvsdNotOneMaster", "east"))
    assert_firing(tmp_path, masters(1, 0) + masters(1, 1, "west"), ("LvsdNotOneMaster", "west"))


def test_an_outage_is_one_alert_whatever_follows_from_it(tmp_path):
    of_service = series("lvsd_outage", 1, 1, kind="route-failing", service="shop", harm="now")
    assert_firing(tmp_path, of_service + errors(1000), ("LvsdOutage", "east"))

    of_directors = series("lvsd_outage", 1, 1, kind="router-fault", harm="now")
    consequences = masters(0, 0) + series("lvsd_alert", 1, 1, kind="server-down", urgent="no") + series("up", 1, 0)
    assert_firing(tmp_path, of_directors + consequences, ("LvsdOutage", "east"))


def test_an_outage_stays_one_alert_through_a_restart(tmp_path):
    outage = series("lvsd_outage", "1x10 stale _ 1x10", kind="route-failing", service="shop", harm="now")
    question = 'count(ALERTS{alertstate="firing"})'
    times = [f"{seconds}s" for seconds in range(60, 600, 15)]
    firing = [{"expr": question, "eval_time": time, "exp_samples": [{"labels": "{}", "value": 1}]} for time in times]
    run_promtool(tmp_path, outage, promql_expr_test=firing)


def test_a_lasting_outage_of_one_service_hides_no_later_fault(tmp_path):
    outage = series("lvsd_outage", 1, 1, kind="service-down", service="old", harm="now")
    later_faults = {
        "LvsdAtRisk": series("lvsd_outage", 1, kind="no-standby", harm="later"),
        "LvsdNotOneMaster": masters(1, 1),
        "LvsdWarning": series("lvsd_alert", 1, 1, kind="certificate", urgent="no"),
    }
    for name, fault in later_faults.items():
        assert_firing(tmp_path, outage + fault, ("LvsdOutage", "east"), (name, "east"))


def test_a_director_that_is_cut_off_pages_once(tmp_path):
    on_first = series("lvsd_outage", 1, kind="no-standby", harm="later")
    on_second = series("lvsd_outage", None, 1, kind="service-down", service="shop", harm="now")
    assert_firing(tmp_path, on_first + on_second + masters(1, 1), ("LvsdOutage", "east"))


def test_a_director_that_knows_only_the_kind_adds_no_alert(tmp_path):
    outage = series("lvsd_outage", 1, kind="route-failing", service="shop", harm="now")
    hearsay = series("lvsd_outage", None, 1, kind="route-failing", harm="now")
    assert_firing(tmp_path, outage + hearsay, ("LvsdOutage", "east"))
    assert_firing(tmp_path, hearsay, ("LvsdOutage", "east"))


def test_an_outage_names_its_service_and_its_kind(tmp_path):
    labels = {"job": "lvsd", "cluster": "east", "service": "shop", "severity": "critical"}
    texts = {
        "summary": "Clients of shop fail: route-failing",
        "description": "Run lvsctl doctor on any director. Its first line names the cause.",
    }
    expected = {"alertname": "LvsdOutage", "exp_alerts": [{"exp_labels": labels, "exp_annotations": texts}]}
    outage = series("lvsd_outage", 1, 1, kind="route-failing", service="shop", harm="now")
    run_promtool(tmp_path, outage, alert_rule_test=[{"eval_time": "5m", **expected}])


def test_a_risk_pages_only_while_the_directors_serve(tmp_path):
    risk = series("lvsd_outage", 1, kind="no-standby", harm="later")
    assert_firing(tmp_path, risk + masters(1, 0), ("LvsdAtRisk", "east"))
    assert_firing(tmp_path, risk + masters(1, 1), ("LvsdNotOneMaster", "east"))
    outage = series("lvsd_outage", None, 1, kind="router-fault", harm="now")
    assert_firing(tmp_path, risk + outage, ("LvsdOutage", "east"))


def test_a_warning_is_one_alert_for_the_cluster(tmp_path):
    assert_firing(tmp_path, series("lvsd_alert", 1, 1, kind="witness", urgent="no"), ("LvsdWarning", "east"))


def test_only_the_loss_of_all_metrics_is_critical(tmp_path):
    assert_firing(tmp_path, series("up", 1, 1))
    assert_firing(tmp_path, series("up", 1, 0), ("LvsdDirectorUnreachable", "east"))
    assert_firing(tmp_path, series("up", 0, 0), ("LvsdUnreachable", "east"))


def test_a_small_share_of_errors_is_a_warning(tmp_path):
    assert_firing(tmp_path, errors(40))
    assert_firing(tmp_path, errors(60), ("LvsdErrorShare", "east"))
