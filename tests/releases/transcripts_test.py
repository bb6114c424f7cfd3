"""The command lines, templates and JSON bodies of earlier releases get the answers that those releases gave."""
import pathlib
import unittest

from release_list import VERSIONS
from rig import BIN
from transcripts import is_same_line, replay

NGINX_SERVERS = {
    f"{server} max_fails=1 fail_timeout=2s;": [f"{server} max_fails=1 fail_timeout=10s;", f"{server} max_fails=0 backup;"]
    for server in ("  server 10.0.0.7:80 weight=100", "  server 10.0.0.8:80 weight=50")}
# Wrong results of earlier releases: for a command, each line that has changed, with the lines that stand in its place.
CORRECTED = {
    # Caddy gave up its retries before its first connection to a dead machine had timed out.
    "conclave render caddy Caddyfile --once && cat Caddyfile | tail -n +2": {
        "      lb_try_duration 2s": ["      lb_try_duration 5s"],
        "      fail_duration 2s": ["      fail_duration 2s", "      transport http {", "        dial_timeout 1s",
                                   "        keepalive 1s", "      }"],
    },
    # One GET without an answer took all instances out behind nginx.
    r"conclave render nginx nginx.conf --once --set port=8081 && grep 'upstream \|server [0-9]\|listen\|location' nginx.conf": {
        "    server 10.0.0.7:80 weight=100 max_fails=1 fail_timeout=2s;": ["    server 10.0.0.7:80 weight=100 max_fails=1 fail_timeout=10s;"],
    },
    "conclave render nginx-upstreams nginx --once --service web && grep -v '^#' nginx": NGINX_SERVERS,
    "conclave render nginx-upstreams nginx --once --service wbe; grep -c 10.0.0 nginx": {"2": ["4"]},
    # HAProxy failed requests for a minute after a machine had died. It now takes servers out, and so needs a backup for each.
    r"conclave render haproxy haproxy.cfg --once && grep 'backend\|^  server\|bind' haproxy.cfg": {
        "  server a 10.0.0.7:80 weight 100": ["  server a 10.0.0.7:80 weight 100", "  server a..spare 10.0.0.7:80 weight 100 backup no-check"],
    },
}


class Transcripts(unittest.TestCase):
    def expect_recorded_answers(self, name: str, releases: int = 2) -> None:
        files = sorted(pathlib.Path(__file__).parent.glob(f"*/{name}"))
        self.assertGreaterEqual(len(files), releases)
        for file in files:
            for step, output, errors in replay(BIN, file):
                with self.subTest(release=file.parent.name, command=step.command):
                    corrected = CORRECTED.get(step.command, {})
                    expected = [line for recorded in step.output for line in corrected.get(recorded, [recorded])]
                    if len(output) != len(expected) or not all(map(is_same_line, expected, output)):
                        self.assertEqual(output, expected, errors)

    def test_command_lines(self) -> None:
        self.expect_recorded_answers("commands.txt", releases=len(VERSIONS))

    def test_templates(self) -> None:
        self.expect_recorded_answers("templates.txt")

    def test_json_bodies(self) -> None:
        self.expect_recorded_answers("bodies.txt")

    def test_what_a_later_release_had_lost(self) -> None:
        self.expect_recorded_answers("lost_in_*.txt", releases=1)
