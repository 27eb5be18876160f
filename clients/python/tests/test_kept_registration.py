"""One heartbeat, and what may happen between its steps."""

import unittest
from unittest import mock

import support  # noqa: F401
from support.fake_registry import FakeRegistry
from support.scripted_server import Received

from chora_manifest_client import ManifestClient, OutcomeUnknownError
from chora_manifest_client.kept_registration import KeptRegistration
from chora_manifest_client.testing import TestRegistry


class KeptRegistrationEnd(unittest.TestCase):
    def test_an_instance_that_ends_during_a_heartbeat_is_not_registered_again(self) -> None:
        registry = FakeRegistry()
        self.addCleanup(registry.stop)
        client = ManifestClient(registry.url, retries=0)
        self.addCleanup(client.close)
        kept = KeptRegistration(client._leases, "s", client.register("s", "1.0.0", {"CLI": "s"}))

        def end(_: Received) -> None:
            registry.lose_everything()
            kept.end()

        registry.instead = end
        self.assertTrue(kept.beat(5.0).is_last)
        self.assertEqual((registry.listed, registry.count("POST")), ({}, 1))

    def test_an_update_during_a_heartbeat_survives_a_loss_of_data(self) -> None:
        with TestRegistry() as registry, ManifestClient(registry.url) as client:
            instance_id = client.register("s", "1.0.0", {"CLI": "s"})
            kept = KeptRegistration(client._leases, "s", instance_id)
            renew = client._leases.renew

            def renew_late(name: str, instance_id: str, lease_id: int | None, limit_seconds: float) -> None:
                client.update(name, instance_id, version="1.0.1")
                registry.lose_data()
                renew(name, instance_id, lease_id, limit_seconds)

            with mock.patch.object(client._leases, "renew", renew_late):
                self.assertTrue(kept.beat(5.0).is_reregistered)
            self.assertEqual(client.get_service("s")["version"], "1.0.1")

    def test_an_update_after_a_registration_without_response_survives_a_loss_of_data(self) -> None:
        with TestRegistry() as registry, ManifestClient(registry.url) as client:
            kept = KeptRegistration(client._leases, "s", client.register("s", "1.0.0", {"CLI": "s"}))
            lost = OutcomeUnknownError("outcome_unknown", "The request was lost.")
            with mock.patch.object(client._calls, "call", side_effect=lost), self.assertRaises(OutcomeUnknownError):
                client.register("s", "2.0.0", {"CLI": "s"}, instance_id=kept.instance_id)
            client.update("s", kept.instance_id, version="3.0.0")
            registry.lose_data()
            self.assertTrue(kept.beat(5.0).is_reregistered)
            self.assertEqual(client.get_service("s")["version"], "3.0.0")

    @mock.patch("chora_manifest_client.leases._REMEMBERED", 1)
    def test_an_update_survives_a_loss_of_data_after_many_other_registrations(self) -> None:
        with TestRegistry() as registry, ManifestClient(registry.url) as client:
            kept = KeptRegistration(client._leases, "s", client.register("s", "1.0.0", {"CLI": "s"}))
            kept.begin()
            client.register("other", "1.0.0", {"CLI": "s"})
            client.update("s", kept.instance_id, version="1.0.1")
            client.register("other", "1.0.0", {"CLI": "s"})
            registry.lose_data()
            self.assertTrue(kept.beat(5.0).is_reregistered)
            self.assertEqual(client.get_service("s")["version"], "1.0.1")
