"""Drains with a minimum of instances, and drains of nodes."""

import asyncio
import json
import unittest
from typing import Any

import support  # noqa: F401
from support.scripted_server import Respond, ScriptedServer, refuse

from chora_manifest_client import ManifestClient, ServiceNotFoundError, TooFewInstancesError, ValidationError
from chora_manifest_client.testing import TestRegistry as Registry
from chora_manifest_client.testing.drains import refusal_text, shortfall_of


class Base(unittest.TestCase):
    def client_of(self, url: str) -> ManifestClient:
        client = ManifestClient(url, discover=False)
        self.addCleanup(client.close)
        return client


class TheRuleOfTheTestRegistry(unittest.TestCase):
    def test_an_instance_with_a_warning_does_not_count_and_is_guarded(self) -> None:
        warned: dict[str, Any] = {"name": "billing", "status": "up", "metadata": {}, "checks": [{"status": "warning"}]}
        records = [{**warned, "id": each} for each in "ab"]
        shortfall = shortfall_of(records, records[0], 1, lambda record, why: None)
        self.assertIn("b has a warning.", refusal_text(shortfall) if shortfall else "")


class AtTheTestRegistry(Base):
    def setUp(self) -> None:
        self.registry = Registry()
        self.addCleanup(self.registry.stop)
        self.client = self.client_of(self.registry.url)
        for each in "abc":
            self.client.register("billing", "1.0.0", {"CLI": "billing"}, instance_id=each, metadata={"min_up": "2"})

    def test_a_refusal_has_its_details_and_changes_nothing(self) -> None:
        revision = self.client.set_maintenance("billing", "a", draining=True)["revision"]
        with self.assertRaises(TooFewInstancesError) as refused:
            self.client.set_maintenance("billing", "b", draining=True, weight=5)
        shortfall = refused.exception.shortfall
        self.assertEqual((shortfall["min_up"], shortfall["counting"], shortfall["impossible"]), (2, ["c"], False))
        uncounted = [(each["id"], each["why"], "since" in each) for each in shortfall["not_counting"]]
        self.assertEqual(uncounted, [("a", "draining", True)])
        self.assertEqual((refused.exception.http_status, refused.exception.retryable), (409, False))
        self.assertEqual(self.client.set_maintenance("billing", "a", draining=False)["revision"], revision + 1)

    def test_the_history_records_a_forced_drain(self) -> None:
        with self.assertRaises(TooFewInstancesError):
            asyncio.run(self.client.set_maintenance_async("billing", "a", draining=True, min_up=3))
        asyncio.run(self.client.set_maintenance_async("billing", "a", draining=True, min_up=3, force=True, reason="fire"))
        self.assertEqual(self.client.history()["changes"][0].get("reason"), "forced below min_up 3: fire")

    def test_no_node_is_known(self) -> None:
        with self.assertRaises(ServiceNotFoundError) as missing:
            self.client.set_node_maintenance("db-1", draining=True)
        self.assertEqual(missing.exception.field, "node")

    def test_wrong_arguments_are_rejected(self) -> None:
        cases: list[Any] = [{"min_up": -1}, {"min_up": "2"}, {"min_up": True}, {"min_up": 10**10}, {"force": "no"}]
        for wrong in cases:
            with self.subTest(wrong), self.assertRaises(ValidationError) as rejected:
                self.client.set_maintenance("billing", "a", draining=True, **wrong)
            self.assertIn(rejected.exception.field, wrong)
        for node in ("", "..", "a/b"):
            with self.subTest(node), self.assertRaises(ValidationError):
                self.client.set_node_maintenance(node, draining=True)


class Requests(Base):
    def test_the_drain_of_a_node_is_sent_once_although_it_is_refused(self) -> None:
        with ScriptedServer(refuse(409, "too_few_instances")) as server, self.assertRaises(TooFewInstancesError):
            asyncio.run(self.client_of(server.url).set_node_maintenance_async("db-1", draining=True, min_up=2, restart=True))
        self.assertEqual(
            [(each.path, json.loads(each.body)) for each in server.received],
            [("/v1/nodes/db-1/maintenance", {"draining": True, "min_up": 2, "restart": True})],
        )

    def test_expect_stays_in_the_environment_of_the_client(self) -> None:
        with ScriptedServer(Respond(200, {"count": 0, "serving": 0})) as server:
            with ManifestClient(server.url, discover=False, environment="staging") as client:
                asyncio.run(client.expect_async("billing", 0))
        self.assertEqual(
            [(each.path, json.loads(each.body)) for each in server.received],
            [("/v1/expectations/billing", {"count": 0, "environment": "staging"})],
        )
