"""Reasons and explanations against a live cluster."""

import asyncio
import contextlib
import unittest

import live
from patient_limits import raise_limits

from chora_manifest_client import Explanation, Fact, ManifestClient, ValidationError

REST = {"REST": "http://localhost:9000"}

raise_limits()


class Causes(unittest.TestCase):
    def setUp(self) -> None:
        self.client = ManifestClient(live.urls())
        self.addCleanup(self.client.close)

    def test_the_history_has_the_reasons(self) -> None:
        client, longest = self.client, "a&b=c + " + "🙂" * 192
        instance_id = client.register("live-reasons", "1.0.0", REST)
        client.set_maintenance("live-reasons", instance_id, draining=True, reason="kernel update")
        client.deregister("live-reasons", instance_id, reason=longest)
        changes = client.history(service="live-reasons")["changes"]
        self.assertEqual([change.get("reason") for change in changes], [longest, "kernel update", None])

    def test_why_reports_an_exception_as_a_crash(self) -> None:
        with contextlib.suppress(KeyError), self.client.registered("live-crash", "1.0.0", REST):
            raise KeyError("a secret")
        explanation = self.client.why("live-crash")
        self.assertEqual(explanation.get("cause"), "crash", explanation)
        self.assertIn("KeyError", str(explanation))
        self.assertNotIn("secret", str(explanation))
        self.assertLessEqual(set(explanation), set(Explanation.__annotations__))
        self.assertLessEqual(set(explanation["facts"][0]), set(Fact.__annotations__))
        earlier = asyncio.run(self.client.why_async("live-crash", at=explanation["began_at"]))
        self.assertEqual(earlier.get("cause"), "crash", earlier)
        with self.assertRaises(ValidationError) as raised:
            self.client.why("live-crash", at="at night")
        self.assertEqual(raised.exception.field, "at")
