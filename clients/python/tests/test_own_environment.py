"""Clients in an environment. ``test/client-cases/environment.test.ts`` runs the same cases in the TypeScript client."""

import asyncio
import json
import os
import pathlib
import unittest
from collections.abc import Callable, Iterable
from typing import Any
from unittest import mock

import support  # noqa: F401
from support.fake_registry import FakeRegistry

from chora_manifest_client import CachedRegistry, ManifestClient, ManifestError, ServiceRecord, ValidationError
from chora_manifest_client.own_environment import checked_environment
from chora_manifest_client.served_as import mark_of, served_as
from chora_manifest_client.testing import state
from chora_manifest_client.testing.validation import RECORD_FIELDS

CASES = pathlib.Path(__file__).parents[3] / "test/client-cases/environment-cases.json"


def ids_of(records: Iterable[ServiceRecord]) -> list[str]:
    return [record["id"] for record in records]


class OwnEnvironment(unittest.TestCase):
    def setUp(self) -> None:
        self.registry = FakeRegistry(heartbeat_interval=10)
        self.addCleanup(self.registry.stop)

    def connect(self, **settings: Any) -> ManifestClient:
        client = ManifestClient(self.registry.url, retries=0, **settings)
        self.addCleanup(client.close)
        return client

    def put(self, id: str, region: str = "", **metadata: Any) -> None:
        place: dict[str, Any] = {"datacenter": region, "distance": 100} if region else {}
        self.registry.list_instance("web", id, metadata=metadata, **place)

    # The test registry is one region, and would drop the fields of a copy.
    @mock.patch.object(state, "RECORD_FIELDS", (*RECORD_FIELDS, "datacenter", "distance"))
    def test_uses_the_same_instances_as_the_typescript_client(self) -> None:
        for case in json.loads(CASES.read_text()):
            self.setUp()
            client = self.connect(environment=case["environment"])
            with self.subTest(case["title"]), CachedRegistry(client) as cache:
                for step in case["steps"]:
                    for given in step.get("put", ()):
                        self.put(**given)
                    if "remove" in step:
                        self.registry.remove_instance("web", step["remove"])
                    self.check_lists(client, cache, case, step["uses"])
                    if "tag" not in case:
                        self.check_choices(client, cache, case, step["uses"])

    def check_lists(self, client: ManifestClient, cache: CachedRegistry, case: Any, uses: list[str]) -> None:
        filters = {name: case[name] for name in ("tag", "datacenter") if name in case}
        self.assertEqual(ids_of(client.get_instances("web", **filters)), uses)
        self.assertEqual(ids_of(asyncio.run(client.lookup_async("web", **filters)).instances), uses)
        self.assertEqual(ids_of(client.list_services(**filters)), uses)
        self.assertEqual(ids_of(client.list_services(limit=1, **filters)), uses[:1])
        self.registry.await_that(lambda: ids_of(cache.get_instances("web", **filters)) == uses)
        self.registry.await_that(lambda: ids_of(asyncio.run(cache.list_services_async(**filters))) == uses)

    def check_choices(self, client: ManifestClient, cache: CachedRegistry, case: Any, uses: list[str]) -> None:
        other = self.connect(environment="development")
        region, named = case.get("datacenter"), case["environment"]
        choices: list[Callable[[], ServiceRecord]] = [
            lambda: client.get_service("web", datacenter=region),
            lambda: client.resolve(["web"], datacenter=region)["web"],
            lambda: client.wait_for(["web"], 0.001, datacenter=region)["web"],
            lambda: cache.get_service("web", datacenter=region),
            lambda: asyncio.run(other.get_service_async("web", datacenter=region, environment=named)),
            lambda: asyncio.run(other.resolve_async(["web"], datacenter=region, environment=named))["web"],
            lambda: asyncio.run(other.wait_for_async(["web"], 0.001, datacenter=region, environment=named))["web"],
            lambda: CachedRegistry(other, watch=False).get_service("web", datacenter=region, environment=named),
        ]
        for choose in choices:
            if uses:
                self.assertIn(choose()["id"], uses)
            else:
                self.assertRaisesRegex(ManifestError, f" in {named}", choose)

    def test_the_variable_sets_the_environment_and_locks_keep_their_meaning(self) -> None:
        self.put("p", environment="production")
        self.put("s", environment="staging")
        with mock.patch.dict(os.environ, MANIFEST_ENVIRONMENT="production"):
            client = self.connect()
            self.assertEqual(ids_of(self.connect(environment="").get_instances("web")), ["p", "s"])
        self.assertEqual(ids_of(client.get_instances("web")), ["p"])
        self.assertEqual(ids_of(client.get_instances("web", environment="staging")), ["s"])
        with client.lock("migrate"):
            self.assertEqual([lock.get("environment") for lock in client.list_locks()], [None])
        with CachedRegistry(client) as cache:
            self.assertEqual(cache.get_service("web", environment="staging")["id"], "s")
            self.assertIsNotNone(cache.age("web", environment="staging"))

    def test_refuses_an_unknown_environment(self) -> None:
        self.assertRaisesRegex(ValidationError, ": environment must be", self.connect, environment="qa")
        self.assertRaises(ValidationError, self.connect().get_service, "web", environment="qa")
        with mock.patch.dict(os.environ, MANIFEST_ENVIRONMENT="qa"):
            self.assertRaisesRegex(ValidationError, ": MANIFEST_ENVIRONMENT must be", self.connect)

    def test_accepts_and_refuses_the_same_names_as_the_typescript_client(self) -> None:
        names = json.loads(CASES.with_name("environment-name-cases.json").read_text())
        for text, name in names["accepted"].items():
            self.assertEqual(checked_environment(text), name)
            self.assertEqual(mark_of({"manifest_served_as": served_as("web", name)}), f"web/{name}")
        for text, meant in names["refused"].items():
            with self.subTest(text):
                advice = f'You may mean "{meant}"' if meant else "Use a name"
                self.assertRaisesRegex(ValidationError, advice, checked_environment, text)

    def test_a_broken_preview_does_not_fall_back_and_a_filter_can_name_other_environments(self) -> None:
        self.put("s", environment="staging")
        self.put("pr", environment="pr-12-on-staging")
        writer, client = self.connect(), self.connect(environment="pr-12-on-staging")
        writer.set_maintenance("web", "pr", draining=True)
        self.assertEqual(client.get_instances("web", status="serving"), [])
        with CachedRegistry(client) as cache:
            self.assertEqual(ids_of(cache.get_instances("web", status="serving")), [])
        self.assertEqual(ids_of(client.get_instances("web", include_environment="*")), ["s", "pr"])
        self.assertEqual(ids_of(writer.get_instances("web")), ["s"])

    def test_the_test_registry_does_not_let_a_preview_take_an_id_of_its_base(self) -> None:
        self.put("s", environment="staging")
        self.put("a")
        writer, preview = self.connect(), {"environment": "pr-12-on-staging"}
        with self.assertRaises(ValidationError):
            writer.register("web", "1.0.0", {"REST": "http://10.0.0.1:80"}, preview, instance_id="s")
        self.assertRaises(ValidationError, writer.update, "web", "a", metadata=preview)
        writer.update("web", "a", metadata={"environment": "staging-qa"})

    def test_a_leader_without_an_environment_leads_production_but_not_staging(self) -> None:
        writer, address = self.connect(), {"REST": "http://10.0.0.1:80"}
        for id, environment in {"a": "", "p": "production", "s": "staging"}.items():
            metadata = {"environment": environment} if environment else {}
            writer.register("web", "1.0.0", address, metadata, instance_id=id, candidate=True)
        writer.set_maintenance("web", "s", draining=True)
        self.assertEqual(ids_of(self.connect(environment="production").get_instances("web", leader=True)), ["a"])
        self.assertEqual(ids_of(self.connect(environment="staging").get_instances("web", leader=True)), [])
        writer.update("web", "a", metadata={"environment": "production"})
        self.assertEqual(ids_of(writer.get_instances("web", leader=True)), ["a"])
        writer.update("web", "a", metadata={"environment": None})
        writer.set_maintenance("web", "p", draining=True)
        problems = json.dumps(writer.get_overview())
        self.assertIn("leader.staging", problems)
        self.assertNotIn("leader.production", problems)
