"""Chromium, driven through the WebDriver protocol."""
import base64
import contextlib
import http.client
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile
import unittest
from collections.abc import Iterator
from typing import Any

TAB, ENTER, ESCAPE = "\ue004", "\ue007", "\ue00c"
FLAGS = ["--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
         "--disable-component-update", "--disable-sync", "--disable-dev-shm-usage", "--hide-scrollbars",
         "--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
         "--disable-features=BackForwardCache,SpareRendererForSitePerProcess"]
# The first element that has this text, is enabled, and stands in a row or card with that one.
FIND = """const [selector, text, beside] = arguments;
    return [...document.querySelectorAll(selector)].find((one) => !one.disabled && one.textContent.includes(text) &&
        (one.closest("tr, .card") ?? one).textContent.includes(beside)) ?? null"""


class BrowserError(Exception):
    pass


class Browser:
    def __init__(self, port: int) -> None:
        self.port = port
        self.session = "/session"

    def call(self, path: str, body: object = None, method: str = "POST") -> Any:
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=240)) as connection:
            connection.request(method, self.session + path, json.dumps(body or {}) if method == "POST" else None)
            answer = connection.getresponse()
            value = json.load(answer)["value"]
        if answer.status != 200:
            raise BrowserError(value["message"])
        return value

    def run(self, script: str, *arguments: object) -> Any:
        return self.call("/execute/sync", {"script": script, "args": arguments})

    def open(self, url: str) -> None:
        self.call("/url", {"url": url})

    def text(self, selector: str = "body") -> str:
        """Of all that match, with single blanks."""
        texts = self.run("return [...document.querySelectorAll(arguments[0])].map((one) => one.innerText)", selector)
        return " ".join(" ".join(texts).split())

    def use(self, selector: str, text: str = "", beside: str = "", keys: str | None = None) -> bool:
        """Clicks the element, or types into it. False: it is not there now."""
        found = self.run(FIND, selector, text, beside)
        if not found:
            return False
        element = f"/element/{next(iter(found.values()))}"
        try:
            if keys is None:
                self.call(f"{element}/click")
            else:
                self.call(f"{element}/value", {"text": f"\ue009a\ue000{keys}"})  # after Ctrl+A
        except BrowserError as error:
            if re.search("stale element|click intercepted|not interactable", str(error)):
                return False
            raise
        return True

    def press(self, keys: str) -> None:
        steps = [{"type": kind, "value": key} for key in keys for kind in ("keyDown", "keyUp")]
        self.call("/actions", {"actions": [{"type": "key", "id": "keyboard", "actions": steps}]})

    def devtools(self, command: str, **parameters: object) -> Any:
        return self.call("/goog/cdp/execute", {"cmd": command, "params": parameters})

    def look(self, width: int = 1280, height: int = 800, dark: bool = False) -> None:
        self.devtools("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1, mobile=False)
        self.devtools("Emulation.setEmulatedMedia", features=[
            {"name": "prefers-color-scheme", "value": "dark" if dark else "light"},
            {"name": "prefers-reduced-motion", "value": "reduce"}])

    def save_screenshot(self, path: pathlib.Path) -> None:
        path.write_bytes(base64.b64decode(self.call("/screenshot", method="GET")))

    def complaints(self) -> list[str]:
        """Errors of scripts, and violations of the security policy, since the last call."""
        log = self.call("/se/log", {"type": "browser"})
        return [one["message"] for one in log if one["level"] == "SEVERE" and one["source"] != "network"]


@contextlib.contextmanager
def chromium() -> Iterator[Browser]:
    driver, program = shutil.which("chromedriver"), shutil.which("chromium")
    if not driver or not program:
        raise unittest.SkipTest("there is no chromium or chromedriver: see scripts/setup.sh")
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as folder, subprocess.Popen(
            [driver, "--port=0"], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True, process_group=0,
            env={**os.environ, "TMPDIR": folder, "XDG_CONFIG_HOME": folder}) as process:
        try:
            ports = (re.search(r"successfully on port (\d+)", line) for line in process.stdout or [])
            browser = Browser(int(next(filter(None, ports))[1]))
            flags = [*FLAGS, f"--user-data-dir={folder}/profile", *(["--no-sandbox"] if os.geteuid() == 0 else [])]
            browser.session += "/" + browser.call("", {"capabilities": {"alwaysMatch": {
                "goog:chromeOptions": {"binary": program, "args": flags},
                "goog:loggingPrefs": {"browser": "SEVERE"}}}})["sessionId"]
            browser.look()
            yield browser
        finally:
            os.killpg(process.pid, signal.SIGKILL)
