# SPDX-License-Identifier: GPL-2.0-or-later
"""The page of etc/cockpit in Chromium, served by Cockpit. Both run in the namespace of a node, on its loopback."""

import base64
import itertools
import json
import os
import socket

from labkit.paths import bin_dir
from labkit.waiting import wait_for

PAGE = bin_dir().parent / "share/cockpit/lvsd"  # the target `page` builds it
AXE = bin_dir().parent / "page-work/node_modules/axe-core/axe.min.js"
URL = "http://127.0.0.1:9090/cockpit/@localhost/lvsd/index.html"
PATIENCE = 60  # seconds
USER, PASSWORD = "oncall", "only in this test"
SHELL, FRAME = "document", """document.querySelector('iframe[name$="/lvsd"]').contentDocument"""
DIALOG = '[role="dialog"]'
# Cockpit with PAM and sudo, in a mount namespace that has an account of its own. $1: the socket of the bus, $2: the page.
WITH_LOGIN = f"""set -e
mkdir private && mount -t tmpfs -o mode=755 tmpfs private && cd private
mkdir -p run/dbus run/home/.local/share/cockpit log && cp -a /etc etc && cp -r "$2" run/home/.local/share/cockpit/lvsd
touch run/dbus/system_bus_socket && mount --bind "$1" run/dbus/system_bus_socket
mount --rbind run /run && mount --bind etc /etc && mount --bind log /var/log
# The bus admits only a user id that the host knows, so an account of every Debian gets another name.
usermod --login {USER} --home /run/home --groups sudo --shell /bin/sh games && chown -R {USER} /run/home
echo '{USER}:{PASSWORD}' | chpasswd
echo "127.0.0.1 $(hostname)" >> /etc/hosts
exec /usr/lib/cockpit/cockpit-ws --no-tls --address=127.0.0.1
"""


class Browser:
    def __init__(self, node):
        import websocket

        self.node = node
        self.numbers = itertools.count(1)
        self.server = None
        self.document = SHELL  # selectors apply to it
        node.start(
            "chromium",
            [
                "chromium",
                "--headless",
                "--disable-gpu",
                "--force-prefers-reduced-motion",  # without a GPU, an animation would take a processor
                "--no-first-run",
                "--disable-background-networking",
                "--disable-component-update",
                "--no-proxy-server",
                "--remote-debugging-port=9222",
                "--window-size=1280,1000",
                f"--user-data-dir={node.directory}/chromium",
                *(["--no-sandbox"] if os.geteuid() == 0 else []),
                "about:blank",
            ],
        )
        page = wait_for(
            lambda: next(each for each in json.loads(self.get("http://127.0.0.1:9222/json")) if each["type"] == "page"),
            PATIENCE,
            "Chromium has a page",
            0.2,
        )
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
            (self.node.directory / "cockpit/lvsd").symlink_to(PAGE)
        self.server = self.node.start(
            "cockpit",
            [
                "/usr/lib/cockpit/cockpit-ws",
                "--no-tls",
                "--address=127.0.0.1",
                "--local-session=/usr/bin/cockpit-bridge",
            ],
            env=dict(os.environ, DBUS_SYSTEM_BUS_ADDRESS=bus_address, XDG_DATA_HOME=str(self.node.directory)),
        )
        wait_for(lambda: "Load balancer" in self.get(URL), PATIENCE, "Cockpit serves the page", 0.1)
        self.call("Page.navigate", url=URL)
        self.shows("#directors", "this director")

    def log_in(self, bus_socket) -> None:
        """Shows the page inside Cockpit's shell, with limited access."""
        self.server = self.node.start(
            "cockpit",
            ["unshare", "--mount", "sh", "-c", WITH_LOGIN, "sh", bus_socket, PAGE],
            env={"PATH": "/usr/sbin:/usr/bin"},
        )
        wait_for(lambda: self.get("http://127.0.0.1:9090/ping"), PATIENCE, "Cockpit listens", 0.1)
        self.call("Page.navigate", url="http://127.0.0.1:9090/lvsd")
        self.type("#login-user-input", USER)
        self.type("#login-password-input", PASSWORD)
        self.click("#login-button")
        self.document = FRAME
        self.shows("#directors", "this director")

    def become_administrator(self) -> None:
        self.document = SHELL
        self.click("#super-user-indicator button")
        self.type(f'{DIALOG} input[type="password"]', PASSWORD)
        self.click(f"{DIALOG} button.pf-m-primary")
        self.shows("#super-user-indicator", "Administrative access")
        self.document = FRAME

    def go(self, path: str) -> None:
        """Shows a view of lvsd's page, such as "services/shop"."""
        self.run(f"{self.document}.location.hash = {json.dumps('#/' + path)}")

    def wait_for_transitions(self) -> None:
        """A text that fades in has too little contrast."""
        wait_for(lambda: not self.run(f"{self.document}.getAnimations().length"), PATIENCE, "nothing moves")

    def violations(self) -> list[str]:
        """Returns the faults of accessibility that axe-core finds in the document."""
        window = f"{self.document}.defaultView"
        if not self.run(f"'axe' in {window}"):
            # axe-core takes the window and the document from these names.
            self.run(f"(function (window, document) {{ {AXE.read_text()}\n }})({window}, {self.document})")

        self.wait_for_transitions()
        found = self.run(f"{window}.axe.run().then(result => result.violations)")
        return [f"{rule['id']}: {node['html']}: {node['failureSummary']}" for rule in found for node in rule["nodes"]]

    def resize(self, width: int, height: int) -> None:
        self.call("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1, mobile=False)

    def picture(self) -> bytes:
        return base64.b64decode(self.call("Page.captureScreenshot")["data"])

    def call(self, method: str, **parameters) -> dict:
        number = next(self.numbers)
        self.link.send(json.dumps({"id": number, "method": method, "params": parameters}))
        while (answer := json.loads(self.link.recv())).get("id") != number:
            pass
        return answer["result"]

    def run(self, script: str):
        answer = self.call("Runtime.evaluate", expression=script, returnByValue=True, awaitPromise=True)
        assert "exceptionDetails" not in answer, answer
        return answer["result"].get("value")

    def of(self, selector: str, script: str):
        return self.run(f"{self.document}.querySelector({json.dumps(selector)}).{script}")

    def count(self, selector: str) -> int:
        return self.run(f"{self.document}.querySelectorAll({json.dumps(selector)}).length")

    def shows(self, selector: str, *expected: str, timeout: float = PATIENCE) -> None:
        def has_all():
            text = self.of(selector, "innerText")
            assert all(each in text for each in expected), text
            return True

        wait_for(has_all, timeout, f"{selector} shows {expected}")

    def wait_usable(self, selector: str) -> None:
        wait_for(
            lambda: self.of(selector, "checkVisibility()") and not self.of(selector, "disabled"),
            PATIENCE,
            f"{selector} can be used",
        )

    def confirm(self) -> None:
        """Confirms the question of lvsd's page, and waits until the order has succeeded."""
        self.click("#confirm")
        wait_for(lambda: not self.count(DIALOG), PATIENCE, "the question has closed")

    def click(self, selector: str) -> None:
        self.wait_usable(selector)
        self.of(selector, "click()")

    def type(self, selector: str, text: str) -> None:
        self.wait_usable(selector)
        self.of(selector, "focus()")
        self.call("Input.insertText", text=text)

    def choose(self, selector: str, value: str) -> None:
        self.of(selector, f"value = {json.dumps(value)}")
        self.of(selector, 'dispatchEvent(new Event("change", {bubbles: true}))')
