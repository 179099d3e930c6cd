# SPDX-License-Identifier: GPL-2.0-or-later
"""lvsctl top on a small and on a large terminal."""

import re

from labkit import topology
from labkit.director import Member
from labkit.terminal import Terminal
from labkit.waiting import wait_for

CONFIG = """
[virtual_service.shop]
address = "127.0.0.1:8080"
routes = [{ name = "cart", path = "/cart/", respond = 200 }, { name = "rest", servers = ["127.0.0.1:9", "127.0.0.1:10"] }]
[virtual_service.db]
address = "127.0.0.1:5432"
forward = "proxy"
servers = ["127.0.0.1:11"]
"""


def test_a_large_terminal_has_routes_events_and_history(make_cluster):
    director = Member(make_cluster(topology.dr(directors=1, servers=0, clients=0))["d1"], CONFIG).start()
    director.lvsctl("drain", "shop/127.0.0.1:10", "--reason", "new disk")
    director.lvsctl("drain", "--force", "db/127.0.0.1:11", "--reason", "vacuum")
    with Terminal(["lvsctl", "--socket", director.socket, "top"]) as top:
        assert not re.search("ROUTE|EVENT|CONFIGURATION", top.shows("shop", "q quit"))
        top.resize(200, 50)
        wait_for(
            lambda: director.node.run(["curl", "-s", "127.0.0.1:8080/cart/"]) and "REQUESTS/S OF shop" in top.text(),
            20,
            "a chart",
        )
        shown = top.shows("ROUTE", "new disk", "vacuum", "CONFIGURATION", "current", "q quit")
        assert re.search(r"^shop +cart +status 200 +[1-9]", shown, re.MULTILINE), shown
        # The end of the first drain has its reason, too, and can come after the second drain.
        assert shown.rindex("vacuum") < shown.rindex("new disk"), f"the newest event is first:\n{shown}"
        top.type("\r")
        shown = top.shows("d drain", "ROUTE", "EVENT")
        assert "new disk" in shown.partition("EVENT")[2] and "vacuum" not in shown.partition("EVENT")[2], shown
