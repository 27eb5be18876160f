"""One call makes a server a service. ``test_served_requests.py`` runs it with each kind of server."""

import asyncio
import os
import signal
import socket
import socketserver
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, HTTPServer, ThreadingHTTPServer
from unittest import mock
from urllib.request import ProxyHandler, build_opener

import support  # noqa: F401
from patience import PATIENCE_SECONDS

from chora_manifest_client import ManifestClient, ValidationError, status_of, testing
from chora_manifest_client.address import parse_addresses
from chora_manifest_client.serve import port_block
from chora_manifest_client.serve.own_host import own_host
from chora_manifest_client.serve.definition import Definition


class Serve(unittest.TestCase):
    def setUp(self) -> None:
        self.registry = testing.TestRegistry().__enter__()
        self.addCleanup(self.registry.__exit__, None, None, None)
        self.client = ManifestClient(self.registry.url, environment="staging")
        self.addCleanup(self.client.close)

    @mock.patch.dict(os.environ, MANIFEST_ZONE="eu-1")
    def test_deregisters_at_a_signal_and_finishes_the_open_request(self) -> None:
        client, earlier = self.client, signal.getsignal(signal.SIGTERM)

        class Handler(BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                with client.watch(service="billing") as events:
                    os.kill(os.getpid(), signal.SIGTERM)
                    event = next(each for each in events if each.record)
                self.wfile.write(f"HTTP/1.0 200 OK\r\n\r\n{event.type}".encode())

        def call() -> object:
            record = client.wait_for(["billing"])["billing"]
            with build_opener(ProxyHandler({})).open(record["interfaces"]["REST"]) as response:
                return record["metadata"], response.read()

        with ThreadPoolExecutor() as threads:
            result = threads.submit(call)
            client.serve("billing", "1.0.0", ThreadingHTTPServer(("", 0), Handler))
        metadata = {"environment": "staging", "zone": "eu-1", "manifest_served_as": "billing/staging"}
        self.assertEqual(result.result(), (metadata, b"deregistered"))
        self.assertEqual(signal.getsignal(signal.SIGTERM), earlier)

    def test_an_instance_with_an_http_address_at_another_server_has_no_mark(self) -> None:
        own = {"REST": "http://{address}/v1", "gRPC": "other:9000"}
        for interfaces, mark in ((own, "billing"), ({**own, "MCP": "http://gateway/billing"}, None)):
            options = {"interfaces": interfaces, "metadata": {"manifest_served_as": "copied"}}
            metadata = Definition("billing", "1.0.0", options, [], None).at("10.0.0.1", 80, is_marked=True)["metadata"]
            self.assertEqual(metadata.get("manifest_served_as"), mark)

    def test_answers_the_requests_that_wait_for_a_busy_server(self) -> None:
        class Slow(BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                os.kill(os.getpid(), signal.SIGTERM)
                time.sleep(0.3)
                self.wfile.write(b"paid")

        server = HTTPServer(("127.0.0.1", 0), Slow)
        callers = [socket.create_connection(("127.0.0.1", server.server_port)) for _ in range(4)]
        for caller in callers:
            self.addCleanup(caller.close)
            caller.sendall(b"POST / HTTP/1.0\r\n\r\n")
        self.client.serve("billing", "1.0.0", server)
        self.assertEqual([caller.recv(4) for caller in callers], [b"paid"] * 4)

    def test_a_server_whose_requests_are_not_seen_gets_no_mark(self) -> None:
        def look() -> object:
            record = self.client.wait_for(["billing"])["billing"]
            os.kill(os.getpid(), signal.SIGTERM)
            return record["metadata"]

        with ThreadPoolExecutor() as threads:
            result = threads.submit(look)
            self.client.serve("billing", "1.0.0", socketserver.TCPServer(("", 0), socketserver.BaseRequestHandler))
        self.assertEqual(result.result(), {"environment": "staging"})

    def test_takes_the_address_of_a_host_agent_but_not_of_a_member(self) -> None:
        bodies = [
            b"",  # The agent restarts.
            b'{"Config": {"Server": false}, "Member": {"Addr": "127.0.0.4"}}',
            b'{"Config": {"Server": true}, "Member": {"Addr": "127.0.0.5"}}',
        ]

        class Self(BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                if self.path == "/v1/agent/self" and (body := bodies.pop(0)):
                    self.wfile.write(b"HTTP/1.0 200 OK\r\n\r\n" + body)

        with HTTPServer(("127.0.0.1", 0), Self) as server:
            threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
            members = parse_addresses(f"http://127.0.0.1:{server.server_port}")
            hosts = [own_host("0.0.0.0", members) for _ in range(2)]
            server.shutdown()
        self.assertEqual(hosts, ["127.0.0.4", "127.0.0.1"])

    @mock.patch.dict(os.environ, MANIFEST_ADDRESS="localhost:9000")
    def test_a_failure_stops_the_server(self) -> None:
        server = ThreadingHTTPServer(("", 0), BaseHTTPRequestHandler)
        with self.assertRaisesRegex(ValidationError, "without a port"):
            self.client.serve("billing", "1.0.0", server)
        self.assertEqual(server.fileno(), -1)

    def test_an_idle_connection_does_not_delay_the_stop(self) -> None:
        server = ThreadingHTTPServer(("", 0), BaseHTTPRequestHandler)

        def idle() -> bytes:
            with socket.create_connection(("127.0.0.1", server.server_port), timeout=PATIENCE_SECONDS) as connection:
                self.client.wait_for(["billing"])
                os.kill(os.getpid(), signal.SIGTERM)
                return connection.recv(1)

        with ThreadPoolExecutor() as threads:
            result = threads.submit(idle)
            self.client.serve("billing", "1.0.0", server)
        self.assertEqual(result.result(), b"")

    def test_a_port_is_registered_when_it_accepts_connections(self) -> None:
        async def run(port: int) -> None:
            async with self.client.serving_async("billing", "1.0.0", port, interfaces={"gRPC": "{address}"}):
                while probes.call_count < 2:
                    await asyncio.sleep(0.01)
                self.assertEqual(self.client.get_instances("billing"), [])
                listener.listen()
                record = (await self.client.wait_for_async(["billing"]))["billing"]
                self.assertEqual((status_of(record), record["interfaces"]), ("up", {"gRPC": f"127.0.0.1:{port}"}))
                self.assertEqual(record["metadata"], {"environment": "staging"})

        with socket.socket() as listener, mock.patch.object(port_block, "_accepts", wraps=port_block._accepts) as probes:
            listener.bind(("127.0.0.1", 0))
            asyncio.run(asyncio.wait_for(run(listener.getsockname()[1]), PATIENCE_SECONDS))

    def test_other_registrations_get_the_environment_too(self) -> None:
        self.client.register("job", "1.0.0", {"CLI": "job"})
        self.assertEqual(self.client.get_service("job")["metadata"], {"environment": "staging"})
