"""Connections are kept, replaced when they broke, and never left behind."""

import asyncio
import contextlib
import gc
import gzip
import http.client
import os
import socket
import threading
import unittest
import warnings
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from unittest import mock

import support  # noqa: F401
from patience import PATIENCE_SECONDS, await_that, in_time
from support.forking import status_of_child
from support.scripted_server import INDEX, HangUp, Respond, ScriptedServer, StaySilent
from support.virtual_time import VirtualTime

from chora_manifest_client import ManifestClient, ManifestError, UnavailableError, connections


def open_files() -> set[int]:
    """Returns the inodes of open files and sockets. A count would change when an earlier test's socket closes."""
    inodes = set()
    for descriptor in os.listdir("/dev/fd"):
        with contextlib.suppress(OSError):
            inodes.add(os.fstat(int(descriptor)).st_ino)
    return inodes


class Compression(unittest.TestCase):
    def test_a_small_response_cannot_fill_the_memory(self) -> None:
        body = gzip.compress(bytes(connections.MAX_RESPONSE_BYTES + 1), 1)
        with self.assertRaisesRegex(http.client.HTTPException, "more than"):
            connections._decompress(body)

    def test_accepts_a_service_with_4000_of_the_longest_records(self) -> None:
        body = gzip.compress(bytes(4_000 * 10_000), 1)
        self.assertEqual(len(connections._decompress(body)), 4_000 * 10_000)


class Connections(unittest.TestCase):
    def start(self, *behaviours: Any, **options: Any) -> ManifestClient:
        self.server = ScriptedServer(*behaviours)
        self.addCleanup(self.server.stop)
        client = ManifestClient(self.server.url, **options)
        self.addCleanup(client.close)
        return client

    def used_connections(self) -> list[int]:
        return [request.connection for request in self.server.received]

    def test_the_error_for_a_wrong_port_or_scheme_names_the_right_one(self) -> None:
        def respond(listener: socket.socket, response: bytes) -> None:
            connection, _ = listener.accept()
            with connection:
                connection.recv(65_536)
                connection.sendall(response)

        http2_settings = bytes([0, 0, 0, 4, 0, 0, 0, 0, 0])
        for scheme, response, message in (
            ("http", http2_settings, "not_found.*may be the gRPC port; REST has port 8500"),
            ("https", b"HTTP/1.1 400 Bad Request\r\n\r\n", "service_unavailable.*does not use TLS: try http://"),
        ):
            with self.subTest(scheme), socket.create_server(("127.0.0.1", 0)) as listener:
                thread = threading.Thread(target=respond, args=(listener, response))
                thread.start()
                url = f"{scheme}://127.0.0.1:{listener.getsockname()[1]}"
                with ManifestClient(url, retries=0, discover=False) as client:
                    with self.assertRaisesRegex(ManifestError, message):
                        client.list_services()
                thread.join()

    def test_one_connection_serves_many_requests(self) -> None:
        client = self.start(
            Respond(204), Respond(200, [], INDEX), Respond(200, {"status": "x"}), Respond(503, {"status": "x"}), Respond(204)
        )
        client.heartbeat("s", "s-1")
        client.list_services()
        client.health()
        client.health()
        client.deregister("s", "s-1")
        self.assertEqual(self.used_connections(), [0, 0, 0, 0, 0])

    def test_a_chunked_answer_keeps_the_connection_too(self) -> None:
        head = b"HTTP/1.1 200 OK\r\nX-Manifest-Index: 1\r\nTransfer-Encoding: chunked\r\n\r\n"
        chunked = b"2\r\n[]\r\n0\r\n\r\n"

        def answer_in_chunks(listener: socket.socket) -> None:
            connection, _ = listener.accept()
            with connection:
                for _ in range(2):
                    connection.recv(65_536)
                    connection.sendall(head + chunked)
                connection.recv(1)

        with socket.create_server(("127.0.0.1", 0)) as listener:
            thread = threading.Thread(target=answer_in_chunks, args=(listener,))
            thread.start()
            with ManifestClient(f"http://127.0.0.1:{listener.getsockname()[1]}", retries=0) as client:
                self.assertEqual([client.list_services(), client.list_services()], [[], []])
            thread.join()

    def test_a_connection_that_the_node_closed_is_replaced_without_a_retry(self) -> None:
        client = self.start(Respond(204), retries=0)
        client.heartbeat("s", "s-1")
        self.server.close_connections()
        client.heartbeat("s", "s-1")
        self.assertEqual(self.used_connections(), [0, 1])

    def test_a_kept_connection_that_breaks_under_a_request_is_replaced_without_a_retry(self) -> None:
        client = self.start(Respond(204), HangUp(), Respond(204), retries=0)
        client.heartbeat("s", "s-1")
        client.heartbeat("s", "s-1")
        self.assertEqual(self.used_connections(), [0, 0, 1])

    def test_idle_connections_that_a_load_balancer_forgot_fail_no_call(self) -> None:
        all_open = threading.Barrier(8)
        forgotten: set[int] = set()

        def respond(request: Any) -> Any:
            if "/open/" in request.path:
                all_open.wait(PATIENCE_SECONDS)
            return StaySilent() if request.connection in forgotten else Respond(200, [], INDEX)

        client = self.start(respond, timeout=3.0, discover=False, environment=VirtualTime(self).environment)
        with ThreadPoolExecutor(8) as threads:
            list(threads.map(client.get_instances, ["open"] * 8))
        forgotten.update(range(8))
        for _ in range(3):
            self.assertEqual(client.get_instances("s"), [])
        self.assertEqual([connection in forgotten for connection in self.used_connections()[8:]], [True] + [False] * 3)

    def test_a_connection_that_was_silent_for_long_is_not_trusted(self) -> None:
        client = self.start(Respond(204))
        client.heartbeat("s", "s-1")
        with mock.patch.object(connections, "MAX_IDLE_SECONDS", 0.0):
            client.heartbeat("s", "s-1")
        self.assertEqual(self.used_connections(), [0, 1])

    def test_a_node_that_wants_to_close_is_not_asked_on_the_same_connection(self) -> None:
        client = self.start(Respond(200, [], INDEX, close_after=True))
        client.list_services()
        client.list_services()
        self.assertEqual(self.used_connections(), [0, 1])

    def test_an_answer_may_take_longer_than_a_connection_may(self) -> None:
        time = VirtualTime(self)

        def take_time(_: Any) -> Respond:
            time.advance(2 * connections.MAX_CONNECT_SECONDS)
            return Respond(200, [], INDEX)

        client = self.start(take_time, retries=0, timeout=20.0, environment=time.environment)
        self.assertEqual(client.list_services(), [])

    def test_a_connection_that_is_in_use_when_the_client_closes_is_closed_after_use(self) -> None:
        asked, go_on = threading.Event(), threading.Event()

        def wait(_: Any) -> Respond:
            asked.set()
            go_on.wait(PATIENCE_SECONDS)
            return Respond(204)

        client = self.start(wait)
        thread = threading.Thread(target=client.heartbeat, args=("s", "s-1"))
        thread.start()
        asked.wait(PATIENCE_SECONDS)
        client.close()
        go_on.set()
        thread.join()
        self.assertTrue(self.server.ended.wait(PATIENCE_SECONDS), "the connection is still open")

    def test_a_node_that_trickles_cannot_hold_a_call_for_ever(self) -> None:
        end = threading.Event()

        def trickle(listener: socket.socket) -> None:
            connection, _ = listener.accept()
            with connection:
                connection.recv(65_536)
                connection.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 1000000\r\n\r\n")
                with contextlib.suppress(OSError):
                    while not end.wait(0.001):
                        connection.sendall(b" ")

        with socket.create_server(("127.0.0.1", 0)) as listener:
            thread = threading.Thread(target=trickle, args=(listener,), daemon=True)
            thread.start()
            with ManifestClient(f"http://127.0.0.1:{listener.getsockname()[1]}", timeout=0.6, retries=0) as client:
                with in_time(), self.assertRaisesRegex(UnavailableError, "timed out"):
                    client.list_services()
            end.set()
            thread.join()

    def test_an_answer_without_end_is_cut_off(self) -> None:
        client = self.start(Respond(200, raw=b"[" + b" " * 5_000 + b"]"), retries=0)
        with mock.patch.object(connections, "MAX_RESPONSE_BYTES", 1_000), self.assertRaises(UnavailableError):
            client.list_services()

    def test_threads_share_a_client_without_mixing_up_answers(self) -> None:
        def own_name(request: Any) -> Respond:
            return Respond(200, {"id": "x", "status": "up", "name": request.path.rpartition("/")[2]})

        client = self.start(own_name)
        wrong: list[Any] = []

        def look_up(name: str) -> None:
            for _ in range(20):
                found = client.get_service(name)["name"]
                if found != name:
                    wrong.append((name, found))

        threads = [threading.Thread(target=look_up, args=(f"service-{n}",)) for n in range(16)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        self.assertEqual(wrong, [])
        self.assertEqual(len(self.server.received), 320)

    @unittest.skipUnless(os.path.isdir("/dev/fd"), "this system does not list a process's open files")
    def test_no_socket_outlives_the_client(self) -> None:
        with warnings.catch_warnings():
            warnings.simplefilter("error", ResourceWarning)
            with ScriptedServer(Respond(204)) as good, ScriptedServer(HangUp()) as bad:
                with ScriptedServer(StaySilent()) as silent:
                    gc.collect()
                    before = open_files()
                    client = ManifestClient([bad.url, silent.url, good.url], timeout=4.0)

                    def beat(client: ManifestClient = client) -> None:
                        with contextlib.suppress(UnavailableError):  # calls that fail must not leave anything either
                            client.heartbeat("s", "s-1")

                    threads = [threading.Thread(target=beat) for _ in range(30)]
                    for thread in threads:
                        thread.start()
                    for thread in threads:
                        thread.join()
                    client.close()
                    for server in (good, bad, silent):
                        server._stopped.set()
                        server.close_connections()
                    await_that(lambda: not open_files() - before, "all new sockets are closed")

    @unittest.skipUnless(hasattr(os, "fork"), "this system cannot fork")
    def test_a_forked_child_does_not_talk_on_its_parents_connections(self) -> None:
        client = self.start(Respond(204))
        client.heartbeat("s", "s-1")
        held = threading.Event()
        release = threading.Event()

        def hold_locks() -> None:
            with client._leases._lock, client._threads._lock:
                held.set()
                release.wait()

        # As if another thread were in the middle of a call at the moment of the fork.
        holder = threading.Thread(target=hold_locks)
        holder.start()
        held.wait()
        with warnings.catch_warnings():
            warnings.simplefilter("ignore", DeprecationWarning)
            child = os.fork()
        if child == 0:
            try:
                client.heartbeat("s", "s-1")
                client.deregister("s", "s-1")
                with ManifestClient(self.server.url) as another:
                    asyncio.run(another.heartbeat_async("s", "s-1"))
                os._exit(0)
            except BaseException:
                os._exit(1)
        release.set()
        holder.join()
        self.assertEqual(status_of_child(child), 0)
        client.heartbeat("s", "s-1")
        self.assertEqual(self.used_connections(), [0, 1, 1, 2, 0])


if __name__ == "__main__":
    unittest.main()
