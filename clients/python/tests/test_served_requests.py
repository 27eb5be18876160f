"""What ``serve`` does with the requests of each kind of server. A kind whose package is not installed is skipped."""

import itertools
import os
import signal
import subprocess
import sys
import tempfile
import time
import unittest
from http.client import HTTPConnection, HTTPResponse, IncompleteRead
from importlib.util import find_spec
from pathlib import Path
from urllib.parse import urlsplit

import support  # noqa: F401
from patience import PATIENCE_SECONDS, await_that, in_time
from served_clock import Times, set_times

from chora_manifest_client import ManifestClient, testing
from chora_manifest_client.served_as import REFUSAL_HEADER, SERVICE_HEADER, mark_of

TESTS = Path(__file__).resolve().parent
EVENTS = {"accept": "text/event-stream"}
MCP = {"mcp-session-id": "7"}


class Wsgiref(unittest.TestCase):
    """The other kinds of server inherit these tests."""

    kind = "wsgiref"

    def start(self, grace: float = 600, times: Times | None = None) -> None:
        self.clock = Path(self.enterContext(tempfile.TemporaryDirectory()), "times")
        set_times(self.clock, times or {})
        registry = testing.TestRegistry().__enter__()
        self.addCleanup(registry.__exit__, None, None, None)
        self.client = ManifestClient(registry.url, environment="")
        self.addCleanup(self.client.close)
        path = os.pathsep.join([str(TESTS), str(TESTS.parent / "src"), *filter(None, [os.environ.get("PYTHONPATH")])])
        self.program = subprocess.Popen(
            [sys.executable, "-Bu", TESTS / "support/served_program.py", self.kind, str(grace), self.clock],
            env={**os.environ, "MANIFEST_URL": registry.url, "PYTHONPATH": path},
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        )
        self.addCleanup(self.program.communicate)
        self.addCleanup(self.program.kill)
        self.record = self.client.wait_for(["billing"], timeout=PATIENCE_SECONDS)["billing"]

    def connect(self) -> HTTPConnection:
        connection = HTTPConnection(urlsplit(self.record["interfaces"]["REST"]).netloc, timeout=PATIENCE_SECONDS)
        self.addCleanup(connection.close)
        return connection

    def call(self, method: str, path: str, headers: dict[str, str], body: bytes = b"") -> HTTPResponse:
        connection = self.connect()
        connection.request(method, path, body, headers)
        response = connection.getresponse()
        self.addCleanup(response.close)
        return response

    def expect_clean_end(self) -> None:
        output, errors = self.program.communicate(timeout=PATIENCE_SECONDS)
        self.assertEqual(self.program.returncode, 0, errors)
        self.assertNotIn("Traceback", errors)
        self.assertTrue(output.endswith("lifespan ended\nreturned\n" if self.kind == "uvicorn" else "returned\n"), output)
        self.output = output

    def expect_error(self, response: HTTPResponse) -> None:
        with in_time(), self.assertRaises((ConnectionResetError, IncompleteRead)):
            response.read()

    def test_refuses_only_the_calls_for_another_service_or_environment(self) -> None:
        self.start()
        self.assertEqual(mark_of(self.record["metadata"]), "billing/production")
        for headers in [{"accept": "*/*"}, {SERVICE_HEADER: "billing/production"}]:
            response = self.call("POST", "/", headers)
            self.assertEqual(response.status, 200)
            self.assertRegex(response.read(), b"^(?!.*manifest).*host")
        for mark, repeated in [("billing/staging", True), ("billing", True), ("mail/production", True), ("No mark", False)]:
            # The body exceeds the buffers of the connection.
            response = self.call("POST", "/hang", {SERVICE_HEADER: mark, "connection": "close"}, bytes(16_000_000))
            self.assertEqual((response.status, response.getheader(REFUSAL_HEADER)), (421, mark if repeated else None))
            response.close()

    def test_finishes_events_that_pause_and_cuts_off_the_stream_of_an_mcp_client_long_before_the_grace(self) -> None:
        self.start()
        headers = EVENTS if self.kind == "wsgiref" else {}
        silent, answer = self.call("GET", "/events", {**headers, **MCP}), self.call("GET", "/answer", headers)
        self.program.send_signal(signal.SIGTERM)
        self.assertTrue(answer.read().endswith(b"data: 1\n\ndata: done\n\n"))
        self.expect_error(silent)
        self.expect_clean_end()
        self.assertEqual("streams were told" in self.output, self.kind == "uvicorn")


@unittest.skipUnless(find_spec("werkzeug"), "Werkzeug is not installed")
class Werkzeug(Wsgiref):
    kind = "werkzeug"


class HttpServer(Wsgiref):
    """The servers above stop through the same code as this one, so only this one and Uvicorn get the slow tests."""

    kind = "http.server"

    def test_answers_a_caller_that_learns_of_the_stop_late(self) -> None:
        self.start(times={"arrivals_now": 0})
        connection = self.connect()

        def post() -> bool:
            """Returns whether the server has begun to stop."""
            connection.request("POST", "/", b"pay")
            response = connection.getresponse()
            self.assertIn(b"host", response.read())
            return response.will_close

        post()
        self.program.send_signal(signal.SIGTERM)
        await_that(post)
        self.assertEqual(self.client.get_instances("billing"), [])
        for tenths in range(16):
            set_times(self.clock, {"arrivals_now": tenths / 10})
            time.sleep(0.02)  # A server that stops too early gets the time to do so.
            post()
        set_times(self.clock, {"arrivals_now": 2.6})
        self.expect_clean_end()

    def test_stops_although_calls_keep_arriving(self) -> None:
        self.start(times={"arrivals_now": 0})
        connection = self.connect()
        self.program.send_signal(signal.SIGTERM)
        with in_time(), self.assertRaises(ConnectionError):
            for quarters in itertools.count():
                set_times(self.clock, {"arrivals_now": quarters / 4})
                connection.request("POST", "/", b"pay")
                connection.getresponse().read()
                time.sleep(0.02)
        self.expect_clean_end()

    def test_cuts_off_the_events_of_a_post_and_of_a_sending_get_at_the_grace_and_cleans_up(self) -> None:
        self.start(grace=1)
        responses = [self.call("POST", "/events", EVENTS), self.call("GET", "/ticker", EVENTS)]
        began = time.monotonic()
        self.program.send_signal(signal.SIGTERM)
        for response in responses:
            self.expect_error(response)
        self.expect_clean_end()
        self.assertGreater(time.monotonic() - began, 1)

    def test_cleans_up_while_an_endless_stream_still_uses_the_grace(self) -> None:
        self.start(times={"skipped_in_stop": 120})
        ticker = self.call("GET", "/ticker", EVENTS)
        self.program.send_signal(signal.SIGTERM)
        with in_time():
            self.assertIn(b"data: cleaned up\n", ticker)
        set_times(self.clock, {"skipped_in_stop": 600})
        self.expect_error(ticker)
        self.expect_clean_end()
        self.assertEqual(self.output.count("lifespan ended"), self.kind == "uvicorn")

    def test_cleans_up_while_a_young_silent_feed_still_uses_the_grace(self) -> None:
        self.start(times={"skipped_in_stop": 120})
        silent = self.call("GET", "/events", EVENTS)
        self.program.send_signal(signal.SIGTERM)
        assert self.program.stdout and self.program.stderr
        with in_time():
            self.assertIn("lifespan ended\n" if self.kind == "uvicorn" else "returned\n", self.program.stdout)
            warning = next(line for line in self.program.stderr if "stream of events" in line)
        self.assertRegex(warning, "at '/events' until the grace of 600 s is over.* end it in your clean-up")
        self.program.kill()
        silent.close()

    def test_cuts_off_busy_and_silent_feeds_that_are_older_than_the_grace_before_the_grace_ends(self) -> None:
        self.start()
        leaving = self.connect()
        leaving.request("GET", "/ticker", headers=EVENTS)
        leaving.getresponse().close()
        leaving.close()
        silent = self.call("GET", "/events", EVENTS)
        ticker = self.call("GET", "/ticker", EVENTS)
        self.assertEqual(silent.read(4), b"data")
        young = []
        for seconds, path in [(375, "/events"), (600, "/ticker")]:
            set_times(self.clock, {"skipped": seconds})
            young.append(self.call("GET", path, EVENTS))
            self.assertEqual(young[-1].read(4), b"data")
        self.program.send_signal(signal.SIGTERM)
        for response in (ticker, silent, *young):
            self.expect_error(response)
        self.expect_clean_end()

    def test_a_stream_that_is_older_than_the_grace_can_use_the_grace_if_its_route_has_finished_one(self) -> None:
        self.start(grace=4)
        self.assertTrue(self.call("GET", "/ticker?once", EVENTS).read().endswith(b"data: done\n\n"))
        ticker = self.call("GET", "/ticker", EVENTS)
        set_times(self.clock, {"skipped": 4})
        stopped = time.monotonic()
        self.program.send_signal(signal.SIGTERM)
        self.expect_error(ticker)
        self.assertGreater(time.monotonic() - stopped, 4)
        self.expect_clean_end()

    def test_a_request_that_outlasts_the_grace_ends_the_process(self) -> None:
        self.start(grace=1)
        self.connect().request("POST", "/hang")
        events = self.call("GET", "/events", EVENTS)
        self.program.send_signal(signal.SIGTERM)
        self.expect_error(events)
        output, errors = self.program.communicate(timeout=PATIENCE_SECONDS)
        self.assertEqual((self.program.returncode, output), (1, ""))
        self.assertIn("did not stop within 1 s", errors)


@unittest.skipUnless(find_spec("uvicorn"), "Uvicorn is not installed")
class Uvicorn(HttpServer):
    kind = "uvicorn"

    def test_a_stream_that_cannot_be_cancelled_does_not_prevent_the_clean_up(self) -> None:
        self.start()
        self.assertEqual(self.call("GET", "/shielded", MCP).read(4), b"data")
        self.program.send_signal(signal.SIGTERM)
        output, _ = self.program.communicate(timeout=PATIENCE_SECONDS)
        self.assertEqual((self.program.returncode, output), (0, "streams were told\nlifespan ended\nreturned\n"))

    @unittest.skipUnless(find_spec("wsproto") or find_spec("websockets"), "no package for WebSockets is installed")
    def test_a_websocket_does_not_prevent_the_clean_up(self) -> None:
        self.start()
        key = {"sec-websocket-key": "dGhlIHNhbXBsZSBub25jZQ==", "sec-websocket-version": "13"}
        headers = {"connection": "Upgrade", "upgrade": "websocket", **key}
        # An old Uvicorn can refuse a WebSocket only with 403.
        self.assertIn(self.call("GET", "/socket", {**headers, SERVICE_HEADER: "mail"}).status, (421, 403))
        self.assertEqual(self.call("GET", "/socket", headers).status, 101)
        self.program.send_signal(signal.SIGTERM)
        self.expect_clean_end()
