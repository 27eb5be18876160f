"""Calls by name with each HTTP library that is installed. The server records what really arrives."""

import asyncio
import os
import socket
import threading
import unittest
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any, List, NamedTuple
from unittest import mock

from support.http_libraries import adapter_of, sender

from chora_manifest_client import ServiceNotFoundError, ValidationError
from chora_manifest_client.by_name.reporter import Reporter
from chora_manifest_client.testing import TestRegistry


class Seen(NamedTuple):
    kind: str
    path: str
    headers: Any
    body: bytes


class Instance(BaseHTTPRequestHandler):
    """The first part of the path is the kind of the instance, which decides how it behaves."""

    server: Any

    def respond(self) -> None:
        _, kind, path = self.path.split("/", 2)
        body = self.rfile.read(int(self.headers.get("content-length", 0)))
        while "transfer-encoding" in self.headers and not body.endswith(b"0\r\n\r\n"):
            body += self.rfile.readline() or b"0\r\n\r\n"
        self.server.seen.append(Seen(kind, path, self.headers, body))
        if kind == "hanging":
            self.rfile.read()
        if kind in ("hanging", "broken"):
            return
        origin = f"http://{self.headers['host']}"
        location = {"absolute": f"{origin}/{kind}/x", "relative": f"/{kind}/x", "away": f"{origin}/other/x"}.get(path)
        self.send_response_only(307 if location else 503 if kind == "sick" else 200)
        for header in {"Location": location or "", "Set-Cookie": "a=b; Path=/", "Mcp-Session-Id": kind}.items():
            self.send_header(*header)
        self.end_headers()

    do_GET = do_POST = do_PUT = respond


class Httpx(unittest.TestCase):
    library = "httpx"

    def setUp(self) -> None:
        try:
            adapter_of(self.library)
        except ImportError as error:
            if os.environ.get("MANIFEST_TEST_ALL_LIBRARIES"):
                raise
            self.skipTest(str(error))
        registry = TestRegistry()
        self.addCleanup(registry.stop)
        self.client = registry.client()
        self.seen: List[Seen] = []
        server: Any = ThreadingHTTPServer(("127.0.0.1", 0), Instance)
        server.seen = self.seen
        threading.Thread(target=server.serve_forever, args=(0.005,), daemon=True).start()
        closed = socket.socket()
        closed.bind(("127.0.0.1", 0))
        for cleanup in (closed.close, server.server_close, server.shutdown):
            self.addCleanup(cleanup)
        self.host, self.dead = (f"127.0.0.1:{each.getsockname()[1]}" for each in (server.socket, closed))

    def call(self, other: str, method: str, url: str, body: Any = None, timeout: float = 30, **headers: str) -> List[Any]:
        """Makes four calls to a service with a good instance and another one. Returns their statuses or classes of errors."""
        for kind in ("good", other):
            address = f"http://{self.dead if kind == 'dead' else self.host}/{kind}"
            self.client.register("billing", "1.0.0", {"REST": address}, instance_id=kind)
        results: List[Any] = []

        async def run() -> None:
            async with sender(self.library, self.client, timeout, trust_env=True) as send:
                for _ in range(4):
                    try:
                        results.append(await send(method, url, body, {k.replace("_", "-"): v for k, v in headers.items()}))
                    except Exception as error:
                        results.append(type(error))

        asyncio.run(run())
        return results

    def test_a_post_continues_after_a_refused_connection(self) -> None:
        self.assertEqual(self.call("dead", "POST", "http://billing/a%2Fb?c=d", b"x"), [200] * 4)
        arrived = [(each.path, each.body, each.headers["host"]) for each in self.seen]
        self.assertEqual(arrived, [("a%2Fb?c=d", b"x", self.host)] * 4)

    def test_a_get_continues_after_a_timeout(self) -> None:
        self.call("hanging", "GET", "http://billing/x", timeout=0.3)
        kinds = [each.kind for each in self.seen]
        self.assertEqual(("hanging" in kinds, kinds.count("good")), (True, 4))

    def test_a_post_with_a_key_continues_with_its_body_and_its_own_host(self) -> None:
        self.assertEqual(self.call("sick", "POST", "http://billing/x", b"x", Idempotency_Key="k", Host="own"), [200] * 4)
        self.assertEqual([(each.body, each.headers["host"]) for each in self.seen], [(b"x", "own")] * 6)

    def test_not_even_the_library_repeats_a_put_that_has_arrived(self) -> None:
        self.assertEqual((self.call("broken", "PUT", "http://billing/x", b"x").count(200), len(self.seen)), (2, 4))

    def test_the_reporter_learns_the_kind_of_each_failure(self) -> None:
        for kind, failure in {"dead": "connection", "broken": "reset", "sick": "503", "hanging": "timeout"}.items():
            with mock.patch.object(Reporter, "note") as note:
                self.call(kind, "GET", "http://billing/x", timeout=0.2 if kind == "hanging" else 30)
            self.assertIn((kind, failure), [(each.args[1].record["id"], each.args[2]) for each in note.call_args_list])
            self.client.deregister("billing", kind)

    def test_a_stream_is_sent_once(self) -> None:
        self.assertCountEqual(self.call("sick", "POST", "http://billing/x", [b"x"], Idempotency_Key="k"), [200, 503] * 2)

    def test_a_redirect_keeps_credentials_and_cookies_and_avoids_the_proxy(self) -> None:
        with mock.patch.dict(os.environ, http_proxy=f"http://user:secret@{self.dead}", no_proxy="127.0.0.1", NO_PROXY=""):
            for path in ("absolute", "relative"):
                self.assertEqual(self.call("second", "POST", f"http://billing/{path}", b"x", Authorization="t"), [200] * 4)
        names = ("authorization", "cookie", "proxy-authorization")
        arrived = [(each.path, each.body, *map(each.headers.get, names)) for each in self.seen[1::2]]
        self.assertEqual(arrived, [("x", b"x", "t", "a=b", None)] * 8)

    def test_a_session_stays_with_its_instance(self) -> None:
        self.call("second", "POST", "http://billing/x", Mcp_Session_Id="second")
        self.assertEqual([each.kind for each in self.seen[1:]], ["second"] * 3)

    def test_the_host_is_always_a_service(self) -> None:
        for url in ("http://localhost/x", f"http://{self.host}/good/x", "http://billing/away"):
            self.assertEqual(self.call("second", "GET", url), [ServiceNotFoundError] * 4)
        self.assertEqual(self.call("second", "GET", "http://billing:81/x"), [ValidationError] * 4)
        self.assertEqual([each.path for each in self.seen], ["away"] * 4)


class AsyncHttpx(Httpx):
    library = "httpx-async"


class Httpx2(Httpx):
    library = "httpx2"


class AsyncHttpx2(Httpx):
    library = "httpx2-async"


class Requests(Httpx):
    library = "requests"


class Aiohttp(Httpx):
    library = "aiohttp"
