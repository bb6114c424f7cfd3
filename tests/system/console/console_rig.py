"""A store with a console, and a browser that all cases of a class share."""
import base64
import contextlib
import http.client
import json
import pathlib
from typing import Any

from browser import Browser, chromium
from rig import BIN, Process, Rig


def ask(port: int, path: str, body: object = None, **headers: str) -> tuple[int, str]:
    """Status and body. The status is 0 without an answer."""
    named = {"Content-Type": "application/json", **{name.replace("_", "-"): text for name, text in headers.items()}}
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=60)) as connection:
        try:
            sent = body if body is None or isinstance(body, bytes) else json.dumps(body)
            connection.request("GET" if body is None else "POST", path, sent, named)
            answer = connection.getresponse()
            return answer.status, answer.read().decode()
        except (OSError, http.client.HTTPException) as error:
            return 0, repr(error)


def fields(**named: object) -> str:
    """A value as the recipes write them."""
    return "".join(f"{name}={value}\n" for name, value in named.items())


class ConsoleRig(Rig):
    program: pathlib.Path = BIN / "conclaved"
    member_count = 1

    def setUp(self) -> None:
        super().setUp()
        self.members = self.start_store(self.program, self.member_count)
        self.console_port = self.port()
        self.url = f"http://127.0.0.1:{self.console_port}/"

    def start_console(self, *flags: object, host: str = "127.0.0.1") -> Process:
        process = self.conclave("console", "--listen", f"{host}:{self.console_port}", *flags)
        self.until("a console", lambda: ask(self.console_port, "/health")[0] == 200)
        return process

    def store_call(self, path: str, body: object) -> Any:
        status, text = ask(next(iter(self.members)), f"/v3/{path}", body)
        self.assertEqual(status, 200, text)
        return json.loads(text)

    def put_all(self, values: dict[Any, str], lease: int = 0) -> None:
        def encoded(text: str | bytes) -> str:
            return base64.b64encode(text if isinstance(text, bytes) else text.encode()).decode()
        puts = [{"request_put": {"key": encoded(key), "value": encoded(value), "lease": lease}}
                for key, value in values.items()]
        for first in range(0, len(puts), 128):
            self.store_call("kv/txn", {"success": puts[first:first + 128]})

    def status(self, *flags: object) -> tuple[int, Any]:
        code = self.start(BIN / "conclave", *self.with_endpoints(("status", "-w", "json", *flags)),
                          output="status").wait()
        return code, json.loads((self.folder / "status").read_text() or "null")

    def item(self, section: str, name: str) -> Any:
        """As `conclave status` has it; {} if it has none."""
        return next((one for one in self.status()[1][section] if one["name"] == name), {})


class BrowserRig(ConsoleRig):
    browser: Browser

    @classmethod
    def setUpClass(cls) -> None:
        cls.browser = cls.enterClassContext(chromium())

    def tearDown(self) -> None:
        self.browser.open("about:blank")
        self.assertEqual(self.browser.complaints(), [])

    def visit(self, route: str) -> None:
        self.browser.open(f"{self.url}#/{route}")
        self.sees("", f"main[data-view={route.split('?')[0]}]")

    def sees(self, text: str, selector: str = "main") -> None:
        def is_there() -> bool:
            shown = self.browser.text(selector)
            return bool(shown) and text in shown
        try:
            self.until(f"{text!r} in {selector}", is_there)
        except AssertionError as error:
            raise AssertionError(f"{error}\nThe page: {self.browser.text()}\n{self.browser.complaints()}") from None

    def misses(self, text: str, selector: str = "main") -> None:
        self.until(f"no {text!r} in {selector}", lambda: text not in self.browser.text(selector))

    def click(self, text: str, beside: str = "", selector: str = "main :is(a, button)") -> None:
        self.until(f"{text} beside {beside!r}", lambda: self.browser.use(selector, text, beside))

    def type(self, selector: str, keys: str) -> None:
        self.until(selector, lambda: self.browser.use(selector, keys=keys))
