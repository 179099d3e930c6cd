# SPDX-License-Identifier: GPL-2.0-or-later
"""Two directors with the same file."""

from labkit.director import Director
from labkit.routers import DIRECTORS, VIP, config, instance, wait_master
from labkit.waiting import wait_for


def test_one_file_gives_each_director_its_own_settings(make_cluster):
    cluster = make_cluster(DIRECTORS)
    d1, d2 = cluster["d1"], cluster["d2"]
    everybody = f'peers = ["{d1.address()}", "{d2.address()}"]'
    text = config(
        100,
        addresses=(f"{VIP}/24 dev lan0",),
        extra=f'preferred = "lb-b"\n{everybody}',
        more=f'[cluster]\n{everybody}\n[director.lb-a]\ninterfaces.lan0 = "eth0"\n'
        '[director.lb-b]\ninterfaces.lan0 = "eth0"\n',
    )
    first = Director(d1, text).start("--name", "lb-a")
    second = Director(d2, text).start("--name", "lb-b.example.org")
    wait_master(d2, d1)
    wait_for(lambda: "lb-b.example.org master, ready, same configuration" in first.screen(), 20, "they agree")
    second.accept(text + "# a reload keeps the name\n")
    wait_for(lambda: instance(second)["adverts_sent"] > 8, 20, "an address without an answer would be reported by now")
    assert instance(second)["priority"] == 150
    for director in (first, second):
        wait_for(
            lambda: not {"cluster", "two-masters"} & {alert["kind"] for alert in director.status()["daemon"]["alerts"]},
            20,
            "no warning",
        )
        assert not instance(director)["ignored"]
    checked = d1.run(["lvsd", "--check", "--config", first.config, "--name", "lb-c"])
    assert 'this director is "lb-c" and has no [director.NAME]' in checked.stderr
