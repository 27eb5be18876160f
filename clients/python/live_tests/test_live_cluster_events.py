"""The events of the registry itself, against a live cluster that has restarted."""

import os
import unittest

import live
from patience import await_that
from patient_limits import raise_limits

from chora_manifest_client import ManifestClient

REST = {"REST": "http://localhost:9000"}

raise_limits()


class ClusterEvents(unittest.TestCase):
    def setUp(self) -> None:
        self.client = ManifestClient(live.urls(), os.environ["MANIFEST_TEST_TOKEN"])
        self.addCleanup(self.client.close)

    def test_the_history_and_a_watch_have_the_same_events_of_the_registry(self) -> None:
        client = self.client
        self.assertNotIn("cluster_events", client.history())
        await_that(lambda: bool(client.history(cluster_events=True, limit=1_000)["cluster_events"]), "an event")
        latest = client.history(cluster_events=True, limit=1_000)["cluster_events"][0]
        # This change ends the loop if the event does not arrive.
        client.register("live-last", "1.0.0", REST)
        delivered = []
        with client.watch(service="live-last", from_revision=latest["revision"], cluster_events=True) as events:
            for event in events:
                if event.is_change:
                    break
                delivered.append(event.cluster_event)
        self.assertIn(latest, delivered)
