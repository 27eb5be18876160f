"""The calls of this release against a member of an earlier release, which knows neither reasons nor its own events."""

import contextlib
import unittest

import live

from chora_manifest_client import ManifestClient, ManifestError


class EarlierRelease(unittest.TestCase):
    def test_calls_succeed_without_what_the_member_does_not_know(self) -> None:
        with ManifestClient(live.urls(), timeout=20, discover=False) as client:
            with contextlib.suppress(KeyError), client.registered("live-old", "1.0.0", {"CLI": "old"}) as instance:
                self.assertTrue(client.set_maintenance("live-old", instance.id, draining=True, reason="test")["draining"])
                with client.watch(service="live-old", initial=True, cluster_events=True) as events:
                    self.assertEqual(next(events).id, instance.id)
                raise KeyError()
            self.assertEqual(client.history(service="live-old", cluster_events=True)["changes"][0]["type"], "deregistered")
            with self.assertRaisesRegex(ManifestError, "not_found"):
                client.why("live-old")
