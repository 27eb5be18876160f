"""A served instance follows the address of its machine, and names its server if it is a worker."""

import asyncio
import os
import signal
import socket
import unittest
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any
from unittest import mock

import support  # noqa: F401
from patience import await_that

from chora_manifest_client import ManifestClient, UnavailableError, testing
from chora_manifest_client.serve import definition, moving, port_block
from chora_manifest_client.serve.definition import Definition
from chora_manifest_client.serve.own_host import has_address

OLD, NEW = "198.51.100.2", "198.51.100.3"


class Moving(unittest.TestCase):
    def setUp(self) -> None:
        registry = testing.TestRegistry().__enter__()
        self.addCleanup(registry.__exit__, None, None, None)
        self.client = ManifestClient(registry.url, environment="")
        self.addCleanup(self.client.close)
        self.patch(moving, "LOOK_SECONDS", 0.005)
        self.patch(moving, "_logger", mock.Mock())
        self.found = self.patch(definition, "own_host", mock.Mock(return_value=OLD))
        self.has_address = self.patch(moving, "has_address", mock.Mock(return_value=True))

    def patch(self, module: Any, name: str, value: Any) -> Any:
        patcher = mock.patch.object(module, name, value)
        self.addCleanup(patcher.stop)
        return patcher.start()

    def record(self) -> Any:
        return self.client.get_service("shop")

    def after_some_looks(self) -> str:
        self.has_address.reset_mock()
        await_that(lambda: self.has_address.call_count > 3)
        return str(self.record()["interfaces"]["REST"])

    @mock.patch.dict(os.environ, SERVER_SOFTWARE="gunicorn/23.0.0")
    def test_moves_only_when_the_machine_has_lost_its_address_and_has_another_one(self) -> None:
        server = ThreadingHTTPServer(("", 0), BaseHTTPRequestHandler)

        def change() -> None:
            try:
                before = self.client.wait_for(["shop"])["shop"]
                self.found.return_value = NEW
                self.assertIn(OLD, self.after_some_looks())
                self.found.return_value, self.has_address.return_value = "127.0.0.1", False
                self.assertIn(OLD, self.after_some_looks())
                self.found.side_effect = UnavailableError("service_unavailable", "No route leads to a member.")
                self.assertIn(OLD, self.after_some_looks())
                self.found.return_value, self.found.side_effect = NEW, None
                address = f"{NEW}:{server.server_port}"
                await_that(lambda: self.record()["interfaces"] == {"REST": f"http://{address}", "gRPC": f"{OLD}:1"})
                self.assertEqual(self.record()["lease_id"], before["lease_id"])
                name = f"{socket.gethostname()}/{os.getppid()}/{address}"
                self.assertEqual(self.record()["metadata"]["manifest_server"], name)
            finally:
                os.kill(os.getpid(), signal.SIGTERM)

        with ThreadPoolExecutor() as threads:
            result = threads.submit(change)
            self.client.serve("shop", "1.0.0", server, interfaces={"REST": "http://{address}", "gRPC": f"{OLD}:1"})
        result.result()

    def while_serving(self, change: Callable[[], None]) -> None:
        async def run() -> None:
            async with self.client.serving_async("shop", "1.0.0", 80):
                await self.client.wait_for_async(["shop"])
                await asyncio.to_thread(change)

        self.patch(port_block, "_accepts", mock.Mock(return_value=True))
        asyncio.run(run())

    def test_stays_if_the_members_respond_only_when_its_tunnel_is_back(self) -> None:
        def restore_tunnel(*_: Any) -> None:
            self.found.return_value, self.has_address.return_value = OLD, True

        def change() -> None:
            self.found.return_value, self.has_address.return_value = NEW, False
            await_that(lambda: self.found.return_value == OLD)
            self.assertIn(OLD, self.after_some_looks())

        self.patch(moving, "_ask_member", restore_tunnel)
        move = self.patch(moving, "_move", mock.Mock())
        self.while_serving(change)
        move.assert_not_called()

    def test_returns_when_its_lost_address_is_the_route_again_and_then_follows_no_other_route(self) -> None:
        def change() -> None:
            self.found.return_value, self.has_address.return_value = NEW, False
            await_that(lambda: NEW in self.record()["interfaces"]["REST"])
            self.has_address.return_value, self.found.return_value = True, OLD
            await_that(lambda: OLD in self.record()["interfaces"]["REST"])
            self.found.return_value = NEW
            self.assertIn(OLD, self.after_some_looks())

        self.while_serving(change)

    def test_serving_async_takes_its_checks_along(self) -> None:
        async def run() -> None:
            async with self.client.serving_async("shop", "1.0.0", 80, checks=[{"type": "tcp", "target": f"{OLD}:80"}]):
                await self.client.wait_for_async(["shop"])
                self.found.return_value, self.has_address.return_value = NEW, False
                await asyncio.to_thread(await_that, lambda: self.record()["checks"][0]["target"] == f"{NEW}:80")
                self.assertEqual(self.record()["interfaces"], {"REST": f"http://{NEW}:80"})

        self.patch(port_block, "_accepts", mock.Mock(return_value=True))
        asyncio.run(run())
        self.assertEqual(self.client.get_instances("shop"), [])

    def test_a_machine_has_its_own_address_and_no_other(self) -> None:
        self.assertEqual([has_address("127.0.0.1"), has_address(OLD)], [True, False])

    def test_a_process_that_is_no_worker_names_no_server(self) -> None:
        self.assertEqual(Definition("shop", "1.0.0", {}, [], None).at(OLD, 80)["metadata"], {})
