"""Calls by name with each HTTP library that is installed. The server records what really arrives."""

import asyncio
import errno
import functools
import io
import os
import pickle
import shutil
import socket
import ssl
import subprocess
import tempfile
import threading
import time
import unittest
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from types import SimpleNamespace
from typing import Any, NamedTuple
from unittest import mock

from patience import PATIENCE_SECONDS
from support.http_libraries import adapter_of, connection_error_of, sender
from support.library_case import LibraryCase, with_other_libraries

from chora_manifest_client import CachedRegistry, ServiceNotFoundError, ValidationError
from chora_manifest_client.by_name.reporter import Reporter
from chora_manifest_client.served_as import REFUSAL_HEADER, REFUSAL_STATUS, SERVED_AS_KEY, SERVICE_HEADER

#: The time limit of an HTTP library in the tests of that limit. The libraries have no clock that a test can move.
LIMIT_SECONDS = 2.0


class Seen(NamedTuple):
    kind: str
    path: str
    headers: Any
    body: bytes


class Instance(BaseHTTPRequestHandler):
    """The first part of the path is the kind of the instance, which decides how it behaves."""

    protocol_version = "HTTP/1.1"
    server: Any
    is_reused = False

    def read_body(self, is_slow: bool) -> bytes:
        body, length = bytearray(), int(self.headers.get("content-length", 0))
        while len(body) < length and (piece := self.rfile.read(min(length - len(body), 1 << 20))):
            body += piece
            time.sleep(0.07 if is_slow else 0)
        while "transfer-encoding" in self.headers and not body.endswith(b"0\r\n\r\n"):
            body += self.rfile.readline() or b"0\r\n\r\n"
        return bytes(body)

    def respond(self) -> None:
        # As a proxy, the server gets the whole URL.
        _, kind, path = self.path.removeprefix(f"http://{self.headers['host']}").split("/", 2)
        # Only the kind "idle" keeps its connection, and closes it when the next request arrives.
        self.close_connection = kind != "idle" or self.is_reused
        self.server.seen.append(Seen(kind, path, self.headers, self.read_body(kind == "slow")))
        if kind == "hanging":
            self.rfile.read()
        if kind == "garbled":
            os.write(self.connection.fileno(), b"This is no TLS record.")
        if kind in ("hanging", "broken", "garbled") or self.is_reused:
            return
        self.is_reused = True
        origin = f"http://{self.headers['host']}"
        locations = {"absolute": f"{origin}/{kind}/x", "relative": f"/{kind}/x", "away": f"{origin}/other/x"}
        location = {**locations, "archive": "http://archive/x", "sibling": f"{origin}/second/x", "job": "x"}.get(path)
        statuses = {"sick": 503, "buggy": 500, "reused": REFUSAL_STATUS, "relaying": REFUSAL_STATUS}
        self.send_response_only(202 if path == "job" else 307 if location else statuses.get(kind, 200))
        headers = {"Location": location or "", "Set-Cookie": "a=b; Path=/", "Mcp-Session-Id": kind, "Content-Length": "0"}
        headers[REFUSAL_HEADER] = self.headers.get(SERVICE_HEADER, "") if kind == "reused" else "mail"
        for header in {**headers, "Connection": "close" if self.close_connection else "keep-alive"}.items():
            self.send_header(*header)
        self.end_headers()

    do_GET = do_POST = do_PUT = respond


class Server(ThreadingHTTPServer):
    request_queue_size = 64

    def handle_error(self, *_: Any) -> None:
        """The tests break connections on purpose."""


@functools.cache
def certificate_for_billing() -> str:
    """Returns a file with a self-signed certificate and its key."""
    if not shutil.which("openssl"):
        raise unittest.SkipTest("This test needs openssl.")
    folder = tempfile.mkdtemp()
    unittest.addModuleCleanup(shutil.rmtree, folder)
    command = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout - -subj /CN=billing"
    with open(f"{folder}/billing.pem", "wb") as file:
        file.write(subprocess.check_output([*command.split(), "-addext", "subjectAltName=DNS:billing"], stderr=subprocess.PIPE))
    return file.name


class Httpx(LibraryCase):
    def setUp(self) -> None:
        super().setUp()
        self.seen: list[Seen] = []
        self.options: dict[str, Any] = {}
        self.host, self.dead = self.serve(), self.bind()[1]
        patch = mock.patch.object(Reporter, "note")
        self.note = patch.start()
        self.addCleanup(patch.stop)

    def bind(self) -> tuple[socket.socket, str]:
        bound = socket.socket()
        self.addCleanup(bound.close)
        bound.bind(("127.0.0.1", 0))
        return bound, f"127.0.0.1:{bound.getsockname()[1]}"

    def serve(self, certificate: str = "") -> str:
        server: Any = Server(("127.0.0.1", 0), Instance)
        server.seen = self.seen
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(certificate)
            server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=(0.005,), daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        return f"127.0.0.1:{server.server_port}"

    def register(self, kind: str, origin: str = "", mark: str = "", name: str = "billing") -> None:
        address = f"{origin or 'http://' + (self.dead if kind == 'dead' else self.host)}/{kind}"
        self.client.register(name, "1.0.0", {"REST": address}, {SERVED_AS_KEY: mark} if mark else {}, instance_id=kind)

    def failures(self) -> set[tuple[str, str]]:
        """Returns the instances that the reporter has learned a failure of, with its kind."""
        return {(each.args[1].record["id"], each.args[2]) for each in self.note.call_args_list if each.args[2]}

    def send(
        self, method: str, urls: list[str], body: Any = None, timeout: float = PATIENCE_SECONDS, **headers: str
    ) -> list[Any]:
        """Makes one call after another. Returns their statuses or errors. ``body`` can be a function that returns it."""
        results: list[Any] = []
        named = {key.replace("_", "-"): value for key, value in headers.items()}

        # A new client knows the current instances, and no earlier failures.
        async def run() -> None:
            client = self.registry.client()
            async with client, sender(self.library, client, timeout, trust_env=True, **self.options) as send:
                for url in urls:
                    try:
                        results.append(await send(method, url, body() if callable(body) else body, named))
                    except Exception as error:
                        results.append(error)

        asyncio.run(run())
        return results

    def call(
        self, other: str, method: str, url: str, body: Any = None, timeout: float = PATIENCE_SECONDS, **headers: str
    ) -> list[Any]:
        """Makes four calls to a service with a good instance and another one."""
        for kind in ("good", other):
            self.register(kind)
        return self.send(method, [url] * 4, body, timeout, **headers)

    def assert_errors(self, results: list[Any], *classes: Any) -> None:
        for result in results:
            for each in classes:
                self.assertIsInstance(result, each)

    def test_a_post_continues_after_a_refused_connection(self) -> None:
        self.assertEqual(self.call("dead", "POST", "http://billing/a%2Fb?c=d", b"x"), [200] * 4)
        arrived = [(each.path, each.body, each.headers["host"]) for each in self.seen]
        self.assertEqual(arrived, [("a%2Fb?c=d", b"x", self.host)] * 4)

    def test_a_get_continues_after_a_timeout(self) -> None:
        self.call("hanging", "GET", "http://billing/x", timeout=LIMIT_SECONDS)
        kinds = [each.kind for each in self.seen]
        self.assertEqual(("hanging" in kinds, kinds.count("good")), (True, 4))

    def test_a_post_with_a_key_continues_with_its_body_and_its_own_host(self) -> None:
        self.assertEqual(self.call("sick", "POST", "http://billing/x", b"x", Idempotency_Key="k", Host="own"), [200] * 4)
        self.assertEqual([(each.body, each.headers["host"]) for each in self.seen], [(b"x", "own")] * len(self.seen))
        self.assertIn("sick", [each.kind for each in self.seen])

    def test_not_even_the_library_repeats_a_put_that_has_arrived(self) -> None:
        worked = [result == 200 for result in self.call("broken", "PUT", "http://billing/x", b"x")]
        self.assertEqual((worked, set(worked)), ([each.kind == "good" for each in self.seen], {False, True}))

    def test_the_reporter_learns_the_kind_of_each_failure(self) -> None:
        for kind, failure in dict(dead="connection", broken="reset", sick="503", buggy="500", hanging="timeout").items():
            self.call(kind, "GET", "http://billing/x", timeout=LIMIT_SECONDS if kind == "hanging" else PATIENCE_SECONDS)
            self.assertIn((kind, failure), self.failures())
            self.client.deregister("billing", kind)

    def test_a_stream_or_a_file_that_was_not_read_continues(self) -> None:
        self.assertEqual(self.call("dead", "POST", "http://billing/x", [b"content"]), [200] * 4)
        # An asynchronous client of httpx takes no file.
        if not self.library.endswith("-async"):
            self.assertEqual(self.call("dead", "POST", "http://billing/x", lambda: io.BytesIO(b"content")), [200] * 4)
        self.assertTrue(all(b"content" in each.body for each in self.seen))

    def test_an_error_of_the_own_stream_blames_nobody(self) -> None:
        error = ValueError() if self.library == "aiohttp" else connection_error_of(self.library)("The source has failed.")
        self.assert_errors(self.call("second", "POST", "http://billing/x", [b"x", error]), Exception)
        self.assertEqual(self.failures(), set())

    def test_a_post_continues_if_no_connection_is_made_in_time(self) -> None:
        (full, full_host), (silent, silent_host) = self.bind(), self.bind()
        full.listen(0)
        silent.listen()
        # Linux drops the SYN while the queue of a port is full, as a host that is switched off does.
        self.addCleanup(socket.create_connection(full.getsockname()).close)
        self.register("good")
        self.register("full", f"https://{full_host}")
        self.register("silent", f"https://{silent_host}")
        self.send("POST", [f"http://billing/{at}" for at in range(3)], [b"x"], timeout=LIMIT_SECONDS)
        self.assertCountEqual([each.path for each in self.seen], "012")
        self.assertLessEqual({("full", "connection"), ("silent", "connection")}, self.failures())

    def test_a_get_but_no_post_is_sent_again_after_an_idle_connection_was_closed(self) -> None:
        self.register("idle")
        self.assertEqual(self.send("GET", ["http://billing/x"] * 3), [200] * 3)
        self.assertEqual((len(self.seen), self.failures()), (5, set()))
        self.assertEqual((self.send("POST", ["http://billing/x"] * 2, b"x").count(200), len(self.seen)), (1, 7))

    def test_an_upload_that_makes_progress_outlasts_the_time_limit(self) -> None:
        self.register("slow")
        body = bytes(range(256)) * 160_000
        self.assertEqual(self.send("POST", ["http://billing/x"], body, timeout=LIMIT_SECONDS), [200])
        self.assertTrue(self.seen[0].body == body)

    def test_a_stalled_event_loop_blames_nobody(self) -> None:
        if not self.library.endswith(("-async", "aiohttp")):
            self.skipTest("This library has no event loop.")
        self.register("hanging")

        async def run() -> None:
            async with sender(self.library, self.client, LIMIT_SECONDS) as send:
                call = asyncio.ensure_future(send("POST", "http://billing/x", None, None))
                while not (self.seen or call.done()):
                    await asyncio.sleep(0.001)
                time.sleep(LIMIT_SECONDS + 0.1)
                self.assert_errors(list(await asyncio.gather(call, return_exceptions=True)), Exception)

        asyncio.run(run())
        self.assertEqual((len(self.seen), self.failures()), (1, set()))

    def test_each_attempt_has_only_the_mark_of_its_instance(self) -> None:
        self.register("reused", mark="billing/staging")
        self.register("good")
        self.assertEqual(self.send("POST", ["http://billing/x"] * 2, b"x", Manifest_Service="own"), [200] * 2)
        marks = [(each.kind, each.headers.get_all(SERVICE_HEADER)) for each in self.seen]
        self.assertCountEqual(marks, [("reused", ["billing/staging"]), ("good", None), ("good", None)])
        self.assertEqual(self.failures(), {("reused", "connection")})

    def test_a_refusal_is_never_returned_but_the_same_status_of_a_program_is(self) -> None:
        self.register("reused", mark="billing")
        self.register("relaying", mark="shop", name="shop")
        refused, relayed = self.send("GET", ["http://billing/x", "http://shop/x"])
        self.assert_errors([refused], connection_error_of(self.library))
        self.assertIn("another service has that address", str(refused))
        self.assertEqual((relayed, len(self.seen)), (REFUSAL_STATUS, 2))

    def test_a_stream_that_was_read_before_a_refusal_does_not_continue(self) -> None:
        self.register("reused", mark="billing")
        self.register("good")
        self.assertEqual((self.send("POST", ["http://billing/x"] * 2, [b"x"]).count(200), len(self.seen)), (1, 2))

    def test_a_redirect_to_a_name_is_a_call_of_its_own(self) -> None:
        self.register("good", mark="billing")
        self.register("sick", name="archive")
        self.assertEqual(self.send("GET", ["http://billing/archive"]), [503])
        self.assertEqual([each.headers[SERVICE_HEADER] for each in self.seen], ["billing", None])
        self.assertEqual(self.failures(), {("sick", "503")})

    def test_the_address_of_an_instance_is_a_url_of_its_service(self) -> None:
        self.register("good", mark="billing")
        self.register("dead")
        self.assertEqual(self.send("GET", ["http://billing/x", f"http://{self.dead}/dead/x?page=2"]), [200] * 2)
        last = self.seen[-1]
        self.assertEqual((last.path, last.headers["host"], last.headers[SERVICE_HEADER]), ("x?page=2", self.host, "billing"))

    def test_a_redirect_reaches_the_instance_that_it_means(self) -> None:
        self.register("third")
        for path in ("absolute", "relative", "sibling"):
            self.seen.clear()
            self.assertEqual(self.call("second", "POST", f"http://billing/{path}", b"x"), [200] * 4)
            redirecting, reached = ([each.kind for each in self.seen[at::2]] for at in (0, 1))
            self.assertEqual((len(set(redirecting)), reached), (3, ["second"] * 4 if path == "sibling" else redirecting))

    def test_a_redirect_to_a_broken_instance_continues_by_name(self) -> None:
        for kind in ("good", "sick"):
            self.register(kind)
        self.assertEqual(self.call("sick", "GET", "http://billing/absolute"), [200] * 4)
        self.assertIn(("sick", "x"), [(each.kind, each.path) for each in self.seen])

    def test_the_location_of_an_accepted_request_is_polled_at_its_instance(self) -> None:
        for kind in ("good", "second"):
            self.register(kind)
        self.assertEqual(self.send("GET", ["http://billing/job", *["http://billing/x"] * 3]), [202, 200, 200, 200])
        self.assertEqual(len({each.kind for each in self.seen}), 1)

    def test_a_redirect_reaches_a_sibling_outside_the_filter_with_its_credentials(self) -> None:
        self.register("good")
        self.client.register("billing", "2.0.0", {"REST": f"http://{self.host}/second"}, instance_id="second")
        self.options["filters"] = {"billing": {"version": "^1"}}
        self.assertEqual(self.send("POST", ["http://billing/sibling", "http://billing/x"], b"x", Authorization="t"), [200] * 2)
        arrived = [(each.kind, each.headers["authorization"]) for each in self.seen]
        self.assertEqual(arrived, [("good", "t"), ("second", "t"), ("good", "t")])

    def test_the_address_of_an_instance_reaches_that_instance(self) -> None:
        for kind in ("good", "second"):
            self.register(kind)
        self.send("GET", ["http://billing/x", *[f"http://{self.host}/second/x"] * 3])
        self.assertEqual([each.kind for each in self.seen[1:]], ["second"] * 3)

    def test_a_call_whose_instance_has_moved_unnoticed_works(self) -> None:
        self.register("dead")
        cache = CachedRegistry(self.client, cache_ttl=3_600, watch=False)
        cache.get_instances("billing")
        self.register("good")

        async def run() -> int:
            async with sender(self.library, cache) as send:
                return await send("POST", "http://billing/x", b"x", None)

        self.assertEqual(asyncio.run(run()), 200)

    def test_a_shortage_of_the_caller_is_named_and_blames_no_instance(self) -> None:
        self.register("good")
        port, connect = int(self.host.partition(":")[2]), socket.socket.connect
        for code, shortage in {errno.EMFILE: "descriptors", errno.EADDRNOTAVAIL: "ports", errno.ENOBUFS: "memory"}.items():

            def lacking(own: socket.socket, address: Any, code: int = code) -> None:
                if address[1] == port:
                    raise OSError(code, os.strerror(code))
                connect(own, address)

            self.note.reset_mock()
            with mock.patch.object(socket.socket, "connect", lacking):
                [error] = self.send("POST", ["http://billing/x"], b"x")
            self.assert_errors([error], connection_error_of(self.library))
            self.assertRegex(str(error), f"was not sent, because this process .*{shortage}")
            self.assertEqual(self.failures(), {("good", shortage)})

    def test_a_call_uses_the_proxy_of_the_adapter_but_not_that_of_the_session(self) -> None:
        is_of_adapter = self.library.startswith("httpx")
        self.register("dead" if is_of_adapter else "good")
        self.options["proxy"] = f"http://{self.host if is_of_adapter else self.dead}"
        self.assertEqual(self.send("GET", ["http://billing/x"]), [200])
        self.assertEqual([each.headers["host"] for each in self.seen], [self.dead if is_of_adapter else self.host])

    def test_encoded_dots_stay_below_the_base_path(self) -> None:
        self.call("second", "GET", "http://billing/a/%2e%2e/%2E%2e/admin")
        self.assertEqual([each.path for each in self.seen], ["admin"] * 4)

    def test_the_name_of_the_service_is_kept_as_an_explicit_host(self) -> None:
        self.assertEqual(self.call("second", "GET", "http://billing/absolute", Host="billing"), [200] * 4)
        self.assertEqual([(each.path, each.headers.get_all("host")) for each in self.seen[1::2]], [("x", ["billing"])] * 4)

    def test_a_certificate_for_the_service_needs_the_server_name(self) -> None:
        certificate = self.options["ca_file"] = certificate_for_billing()
        self.register("secure", f"https://{self.serve(certificate)}")
        self.assertEqual(self.call("second", "POST", "http://billing/x", [b"x"]), [200] * 4)
        self.assertEqual(self.failures(), {("secure", "certificate")})
        self.options["server_name"] = "billing"
        self.assertEqual(self.send("POST", ["http://billing/x"] * 3, b"x"), [200] * 3)
        self.assertCountEqual([each.kind for each in self.seen[4:]], ["good", "second", "secure"])

    def test_a_post_is_not_repeated_after_a_tls_error_on_an_open_connection(self) -> None:
        self.options.update(ca_file=certificate_for_billing(), server_name="billing")
        self.register("garbled", f"https://{self.serve(certificate_for_billing())}")
        self.register("good")
        self.assertEqual((self.send("POST", ["http://billing/x"] * 2, b"x").count(200), len(self.seen)), (1, 2))
        self.assertEqual(self.failures(), {("garbled", "reset")})

    def test_a_service_without_instances_raises_an_error_of_both_kinds(self) -> None:
        [error] = self.send("GET", ["http://billing/x"])
        for each in (error, pickle.loads(pickle.dumps(type(error)(*error.args)))):
            self.assert_errors([each], ServiceNotFoundError, connection_error_of(self.library))
            self.assertRegex(str(each), "^service_not_found: This caller finds no instance")
        self.assertEqual(error.value, "billing")

    def test_a_stream_is_sent_once(self) -> None:
        statuses = self.call("sick", "POST", "http://billing/x", [b"x"], Idempotency_Key="k")
        self.assertEqual((statuses, set(statuses)), ([200 if each.kind == "good" else 503 for each in self.seen], {200, 503}))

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
            self.assert_errors(self.call("second", "GET", url), ServiceNotFoundError)
        self.assert_errors(self.call("second", "GET", "http://billing:81/x"), ValidationError)
        self.assertEqual([each.path for each in self.seen], ["away"] * 4)

    def test_a_response_of_aiohttp_with_other_private_fields_keeps_its_location(self) -> None:
        if self.library != "aiohttp":
            self.skipTest("Only the adapter of aiohttp changes private fields.")
        response = SimpleNamespace(headers={"Location": "/x"})
        adapter_of(self.library)._set_location(response, "http://billing/x")
        self.assertEqual(vars(response), {"headers": {"Location": "/x"}})


globals().update(with_other_libraries(Httpx))
