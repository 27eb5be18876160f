"""``serve`` and ``serving_async`` choose their host although they reach the registry through loopback."""

import asyncio
import os
import signal
import socket
import socketserver
import unittest
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from unittest import mock
from urllib.parse import urlsplit

import support  # noqa: F401

from chora_manifest_client import ManifestClient, testing
from chora_manifest_client.testing import rest


def machine_address() -> str | None:
    """Connecting a UDP socket only chooses a route, and sends nothing."""
    with socket.socket(type=socket.SOCK_DGRAM) as route:
        return None if route.connect_ex(("203.0.113.1", 9)) else str(route.getsockname()[0])


MACHINE = machine_address()

#: Each case has the host that the members advertise, the host on which the server listens, and the registered host.
CASES = [("localhost", "0.0.0.0", "127.0.0.1"), (MACHINE, "127.0.0.1", "127.0.0.1"), (MACHINE, "0.0.0.0", MACHINE)]


@unittest.skipUnless(MACHINE, "this machine has no network")
class OwnHost(unittest.TestCase):
    def client_of_members_at(self, host: str | None) -> ManifestClient:
        registry = testing.TestRegistry().__enter__()
        self.addCleanup(registry.__exit__, None, None, None)
        client = ManifestClient(registry.url)
        self.addCleanup(client.close)
        original, advertised = rest.RestApi._cluster, registry.url.replace("127.0.0.1", str(host))

        def cluster(*arguments: Any) -> object:
            reply = original(*arguments)
            reply.body["members"][0]["rest_address"] = advertised
            return reply

        patch = mock.patch.object(rest.RestApi, "_cluster", cluster)
        patch.start()
        self.addCleanup(patch.stop)
        return client

    @staticmethod
    def host_in(client: ManifestClient) -> str | None:
        return urlsplit(client.wait_for(["billing"])["billing"]["interfaces"]["REST"]).hostname

    def test_a_server_gets_the_address_of_its_machine_unless_it_or_the_members_use_loopback(self) -> None:
        def look(client: ManifestClient) -> str | None:
            host = self.host_in(client)
            os.kill(os.getpid(), signal.SIGTERM)
            return host

        for advertised, bound, host in CASES:
            with self.subTest(advertised=advertised, bound=bound), ThreadPoolExecutor() as threads:
                client = self.client_of_members_at(advertised)
                result = threads.submit(look, client)
                client.serve("billing", "1.0.0", socketserver.TCPServer((bound, 0), socketserver.BaseRequestHandler))
                self.assertEqual(result.result(), host)
            self.doCleanups()

    def test_a_port_follows_the_same_rule(self) -> None:
        async def look(client: ManifestClient, port: int) -> str | None:
            async with client.serving_async("billing", "1.0.0", port):
                return await asyncio.to_thread(self.host_in, client)

        for advertised, bound, host in CASES:
            with self.subTest(advertised=advertised, bound=bound), socket.create_server((bound, 0)) as listener:
                self.assertEqual(asyncio.run(look(self.client_of_members_at(advertised), listener.getsockname()[1])), host)
            self.doCleanups()
