# SPDX-License-Identifier: GPL-2.0-or-later
"""A healthy cluster has no alert: not in `lvsctl status`, not in `lvsctl doctor`, and not in Prometheus."""

import json
import re
import subprocess
import tempfile
import time
from pathlib import Path

from .paths import ROOT
from .waiting import NotInTime, wait_for

RULES = ROOT / "etc/prometheus/lvsd.rules.yml"
LISTEN = "127.0.0.1:9107"
SAMPLE = re.compile(r"^(\w+)(?:\{(.*)\})? (\S+)$", re.MULTILINE)
MINUTES = 20  # longer than the longest `for` of a rule


def assert_healthy(directors: dict) -> None:
    """`directors`: for each node a pair of its configuration file and a function that runs lvsctl there with the given
    words. A configuration without [metrics] gets them."""
    for config, lvsctl in directors.values():
        if "[metrics]" not in config.read_text():
            config.write_text(f'{config.read_text()}\n[metrics]\nlisten = "{LISTEN}"\n')
            _wait_until_empty("lvsctl apply of [metrics]", lambda: _refusal(lvsctl("apply")), seconds=60)
    for node, (_, lvsctl) in directors.items():
        _wait_until_empty(f"lvsctl status on {node.name}", lambda: _alerts(lvsctl))
        _wait_until_empty(f"lvsctl doctor on {node.name}", lambda: json.loads(lvsctl("doctor", "--json").stdout))
    # A gauge such as the lag of the checks shows a pause of the machine for a second. The rules would see it all the time.
    _wait_until_empty(
        "Prometheus",
        lambda: _rule_errors(
            {node.name: node.run(["curl", "-sSf", f"http://{LISTEN}/metrics"]).stdout for node in directors}
        ),
    )


def lvsctl_of(director) -> tuple:
    """The pair that assert_healthy() wants for a Director."""
    return director.config, lambda *words: director.node.run(
        ["lvsctl", "--socket", director.socket, *words], check=False
    )


def _alerts(lvsctl) -> list:
    done = lvsctl("status", "--json")
    return json.loads(done.stdout)["daemon"]["alerts"] if done.returncode == 0 else [done.stderr]


def _refusal(done) -> list:
    return [] if done.returncode == 0 else [done.stdout, done.stderr]


def _wait_until_empty(what: str, ask, seconds: float = 30) -> None:
    answers = []
    try:
        wait_for(lambda: answers.append(ask()) or not answers[-1], seconds, what, interval=0.3)
    except NotInTime:
        if not answers:
            raise
        raise AssertionError(f"{what} reports: {json.dumps(answers[-1], indent=1)}") from None


def _rule_errors(metrics: dict[str, str]) -> list[str]:
    """Lets Prometheus evaluate the shipped rules as if each director went on giving these metrics, by its name."""
    used = set(re.findall(r"lvsd_\w+", RULES.read_text()))
    series = [
        {"series": f'{name}{{job="lvsd",instance="{instance}",{labels}}}', "values": _history(name, float(value))}
        for instance, text in metrics.items()
        for name, labels, value in SAMPLE.findall(text)
        if name in used
    ]
    assert series, "the metrics are empty"
    fired = {
        "expr": f'group by (alertname) (count_over_time(ALERTS{{alertstate="firing"}}[{MINUTES}m]))',
        "eval_time": f"{MINUTES}m",
        "exp_samples": [],
    }
    with tempfile.TemporaryDirectory() as folder:
        file = Path(folder, "alerts.yml")
        file.write_text(
            json.dumps(
                {
                    "rule_files": [str(RULES)],
                    "evaluation_interval": "2m",  # JSON is YAML
                    "tests": [{"interval": "1m", "input_series": series, "promql_expr_test": [fired]}],
                }
            )
        )
        done = subprocess.run(["promtool", "test", "rules", file], capture_output=True, text=True, timeout=120)
    return (done.stdout + done.stderr).split("\n") if done.returncode else []


def _history(name: str, value: float) -> str:
    """Counters rise from 0 in the first minute. A timestamp keeps its age; the clock of promtool begins at 0."""
    if name.endswith("_timestamp_seconds"):
        return f"{value - time.time():.0f}+60x{MINUTES}"
    return f"{'0 ' if name.endswith('_total') else ''}{value:f}+0x{MINUTES}"
