# SPDX-License-Identifier: GPL-2.0-or-later
"""The page of etc/cockpit in Chromium, served by Cockpit. Both run in the namespace of a node, on its loopback."""

import itertools
import json
import os
import socket

from labkit.paths import ROOT
from labkit.waiting import wait_for

URL = "http://127.0.0.1:9090/cockpit/@localhost/lvsd/index.html"
PATIENCE = 60  # seconds


class Browser:
    def __init__(self, node):
        import websocket

        self.node = node
        self.numbers = itertools.count(1)
        self.server = None
        node.start("chromium", ["chromium", "--headless", "--disable-gpu", "--no-first-run", "--disable-background-networking",
                                "--disable-component-update", "--no-proxy-server", "--remote-debugging-port=9222", "--window-size=1280,1000",
                                f"--user-data-dir={node.directory}/chromium", *(["--no-sandbox"] if os.geteuid() == 0 else []), "about:blank"])
        page = wait_for(lambda: next(each for each in json.loads(self.get("http://127.0.0.1:9222/json")) if each["type"] == "page"),
                        PATIENCE, "Chromium has a page", 0.2)
        link = node.in_namespace(lambda: socket.create_connection(("127.0.0.1", 9222), PATIENCE))
        self.link = websocket.create_connection(page["webSocketDebuggerUrl"], socket=link, suppress_origin=True)

    def get(self, url: str) -> str:
        return self.node.run(["curl", "-sf", "--noproxy", "*", url]).stdout

    def visit(self, bus_address: str) -> None:
        """Shows the lvsd on that bus."""
        if self.server:
            self.server.stop()
        else:
            (self.node.directory / "cockpit").mkdir()
            (self.node.directory / "cockpit/lvsd").symlink_to(ROOT / "etc/cockpit")
        self.server = self.node.start(
            "cockpit", ["/usr/lib/cockpit/cockpit-ws", "--no-tls", "--address=127.0.0.1", "--local-session=/usr/bin/cockpit-bridge"],
            env=dict(os.environ, DBUS_SYSTEM_BUS_ADDRESS=bus_address, XDG_DATA_HOME=str(self.node.directory)))
        wait_for(lambda: "Load balancer" in self.get(URL), PATIENCE, "Cockpit serves the page", 0.1)
        self.call("Page.navigate", url=URL)
        self.shows("#directors", "this director")

    def call(self, method: str, **parameters) -> dict:
        number = next(self.numbers)
        self.link.send(json.dumps({"id": number, "method": method, "params": parameters}))
        while (answer := json.loads(self.link.recv())).get("id") != number:
            pass
        return answer["result"]

    def run(self, script: str):
        answer = self.call("Runtime.evaluate", expression=script, returnByValue=True)
        assert "exceptionDetails" not in answer, answer
        return answer["result"].get("value")

    def of(self, selector: str, script: str):
        return self.run(f"document.querySelector({json.dumps(selector)}).{script}")

    def shows(self, selector: str, *expected: str, timeout: float = PATIENCE) -> None:
        def has_all():
            text = self.of(selector, "innerText")
            assert all(each in text for each in expected), text
            return True

        wait_for(has_all, timeout, f"{selector} shows {expected}")

    def click(self, selector: str) -> None:
        wait_for(lambda: self.of(selector, "checkVisibility()"), PATIENCE, f"{selector} is there")
        self.of(selector, "click()")

    def type(self, selector: str, text: str) -> None:
        self.of(selector, "focus()")
        self.call("Input.insertText", text=text)
