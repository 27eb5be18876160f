"""A token that is limited to other services or environments: the program always learns of the refusal."""

import queue
import unittest

import support  # noqa: F401
from patience import PATIENCE_SECONDS
from support.fake_registry import FakeRegistry
from support.scripted_server import refuse

from chora_manifest_client import ForbiddenError, HeartbeatManager, ManifestClient


class LimitedTokens(unittest.TestCase):
    def setUp(self) -> None:
        self.registry = FakeRegistry()
        self.addCleanup(self.registry.stop)
        self.client = ManifestClient(self.registry.url)
        self.addCleanup(self.client.close)

    def test_a_refused_registration_raises_at_once_even_with_keep_trying(self) -> None:
        self.registry.instead = lambda _: refuse(403, "forbidden")
        with self.assertRaises(ForbiddenError), self.client.registered("s", "1.0.0", {"CLI": "s"}, keep_trying=True):
            pass
        self.assertEqual(self.registry.count("POST"), 1)

    def test_each_refused_heartbeat_is_reported_until_the_token_is_replaced(self) -> None:
        instance_id = self.client.register("s", "1.0.0", {"CLI": "s"})
        self.registry.instead = lambda _: refuse(403, "forbidden")
        errors: queue.SimpleQueue[Exception] = queue.SimpleQueue()
        manager = HeartbeatManager(self.client, "s", instance_id, 0.01, on_failure=lambda error, _: errors.put(error))
        with self.assertLogs("chora_manifest_client") as logs, manager:
            for _ in range(3):
                self.assertIsInstance(errors.get(timeout=PATIENCE_SECONDS), ForbiddenError)
            self.registry.instead = None
            self.registry.await_that(lambda: manager.heartbeats > 0)
        self.assertEqual([record.levelname for record in logs.records[:3]], ["WARNING", "WARNING", "ERROR"])
        self.assertEqual(self.registry.count("POST"), 1)
