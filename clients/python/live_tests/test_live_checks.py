"""Health checks against a live cluster, which probes a server of this process."""

import asyncio
import threading
import unittest
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

import live
from patience import PATIENCE_SECONDS, await_that
from patient_limits import raise_limits

from chora_manifest_client import Check, ManifestClient

SECRET = "Bearer of-this-test"
CHECKS: list[Check] = [
    {
        "type": "http",
        "target": "/health",
        "interval": 1,
        "timeout": PATIENCE_SECONDS,
        "headers": {"Authorization": SECRET},
        "failures_before_critical": 2,
    }
]

raise_limits()


class Checks(unittest.TestCase):
    def setUp(self) -> None:
        self.status = 200
        test = self

        class Handler(BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                self.send_response(test.status if self.headers["Authorization"] == SECRET else 401)
                self.end_headers()

            def log_message(self, *_: Any) -> None:
                pass

        server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        self.interfaces = {"REST": f"http://127.0.0.1:{server.server_address[1]}"}
        self.client = ManifestClient(live.urls())
        self.addCleanup(self.client.close)

    def test_a_block_runs_while_its_check_fails_and_registers_again_with_the_check(self) -> None:
        client = self.client
        self.status = 503
        with client.registered("live-checked", "1.0.0", self.interfaces, checks=iter(CHECKS), interval=0.2) as instance:
            manager = instance.manager
            await_that(lambda: "503" in client.get_service("live-checked")["checks"][0]["output"], "the check fails")
            sent = manager.heartbeats
            await_that(lambda: manager.heartbeats > sent + 1, "more heartbeats")
            self.assertEqual((client.get_service("live-checked")["status"], manager.failures), ("unhealthy", 0))

            client.update("live-checked", instance.id, version="1.0.1")
            with ManifestClient(live.urls()) as operator:
                operator.deregister("live-checked", instance.id)
            await_that(lambda: manager.reregistrations == 1, "it is registered again")
            self.status = 200
            record = client.wait_for(["live-checked"], timeout=PATIENCE_SECONDS)["live-checked"]
            self.assertEqual((record["version"], [each["status"] for each in record["checks"]]), ("1.0.1", ["passing"]))
        self.assertEqual(client.get_instances("live-checked"), [])

    def test_the_asynchronous_calls_register_a_permanent_instance(self) -> None:
        client = self.client

        async def run() -> None:
            await client.register_async("live-db", "1.0.0", self.interfaces, instance_id="a", checks=CHECKS, permanent=True)
            first = (await client.wait_for_async(["live-db"], timeout=PATIENCE_SECONDS))["live-db"]
            self.assertEqual((first["permanent"], first["checks"][0]["status"]), (True, "passing"))
            async with client.registered_async(
                "live-db", "1.0.0", self.interfaces, instance_id="a", checks=CHECKS, permanent=True
            ):
                self.assertEqual((await client.get_service_async("live-db"))["lease_id"], first["lease_id"])
            self.assertEqual(await client.get_instances_async("live-db"), [])

        asyncio.run(run())
