"""The boundary between environments at a real member, and through a host agent in the preview ``ann-on-staging``."""

import asyncio
import os
import unittest
from collections.abc import Callable
from contextlib import ExitStack
from typing import Any

from live import await_watches, urls
from patience import await_that
from patient_limits import raise_limits

from chora_manifest_client import CachedRegistry, ManifestClient, ManifestError, ServiceRecord, ValidationError
from chora_manifest_client.by_name.called_services import CalledServices
from chora_manifest_client.testing import TestRegistry

PREVIEW = "ann-on-staging"

raise_limits()


class LiveBoundary(unittest.TestCase):
    def setUp(self) -> None:
        self.stack = ExitStack()
        self.addCleanup(self.stack.close)
        self.writer = self.connect()

    def connect(self, url: str | None = None) -> ManifestClient:
        return self.stack.enter_context(ManifestClient(url or urls(), discover=False))

    def put(self, name: str, environment: str, **metadata: Any) -> None:
        metadata["environment"] = environment
        self.writer.register(name, "1.0.0", {"REST": "http://127.0.0.1:9"}, metadata, instance_id=environment, permanent=True)

    def watch(self, client: ManifestClient, name: str, **filters: Any) -> Callable[[list[str]], None]:
        """Returns a check that the client gets these ids, and that its cache gets them from the watch alone."""
        cache = self.stack.enter_context(CachedRegistry(client))
        cache.get_instances(name, **filters)
        await_watches(cache)
        [view] = cache._views.values()

        def check(ids: list[str]) -> None:
            self.assertEqual([each["id"] for each in client.get_instances(name, **filters)], ids)
            await_that(lambda: [each["id"] for each in view.get(name, "plain")] == ids, f"the cache has {ids}")

        return check

    def test_a_cache_follows_the_name_that_production_keeps(self) -> None:
        self.put("live-kept", "staging", tags=["canary"])
        check = self.watch(self.connect(), "live-kept", tag="canary")
        check(["staging"])
        self.put("live-kept", "production")
        check([])
        self.writer.deregister("live-kept", "production")
        check([])
        self.assertRaisesRegex(ManifestError, "in staging, but production has it", self.writer.get_service, "live-kept")
        self.writer.expect("live-kept", 0)
        check(["staging"])

    def test_a_client_without_a_setting_is_in_the_environment_of_its_agent(self) -> None:
        name, client = "live-hosted", self.connect(os.environ["MANIFEST_TEST_AGENT"])
        choices: list[Callable[[], ServiceRecord]] = [
            lambda: client.get_service(name),
            lambda: client.resolve([name])[name],
            lambda: client.wait_for([name], 0)[name],
            lambda: CachedRegistry(client, watch=False).get_service(name),
            lambda: CalledServices(CachedRegistry(client, watch=False), "REST", None, None)
            .begin("http", name, "/", "", "GET", {})
            .target.record,
        ]
        self.put(name, "production")
        check = self.watch(client, name)
        check([])
        for choose in choices:
            self.assertRaisesRegex(ManifestError, f"in production, but a caller in {PREVIEW} does not reach", choose)
        for environment in ("staging", PREVIEW):
            self.put(name, environment)
            check([environment])
            self.assertEqual({choose()["id"] for choose in choices}, {environment})
        self.writer.deregister(name, PREVIEW, reason="exit code 1")
        check([])
        self.writer.expect(name, 0, environment=PREVIEW)
        check(["staging"])

    def test_a_member_limits_the_reports_to_one_environment(self) -> None:
        self.put("live-shop", "staging-qa", dependencies=["live-stock", "live-mail", "live-mock"])
        self.put("live-shop", "production", dependencies=["live-stock", "live-tax"])
        self.put("live-stock", "staging-qa")
        self.put("live-mail", "production")
        client, qa = self.writer, "staging-qa"
        for overview in client.get_overview(environment=qa), asyncio.run(client.get_overview_async(environment=qa)):
            self.assertEqual((overview["environment"], overview["services"], overview["instances"]), (qa, 2, 2))
            kinds = {each["service"]: each["kind"] for each in overview["problems"]}
            self.assertEqual(kinds, {"live-mail": "missing", "live-mock": "missing"})
        for graph in client.get_dependencies(environment=qa), asyncio.run(client.get_dependencies_async(environment=qa)):
            self.assertEqual([each["to"] for each in graph["edges"]], ["live-mail", "live-mock", "live-stock"])
        needs = asyncio.run(client.get_dependencies_async("live-shop", environment="prod"))["dependencies"]
        self.assertEqual({each["name"]: each["status"] for each in needs}, {"live-stock": "missing", "live-tax": "missing"})
        self.assertEqual(asyncio.run(client.get_dependents_async("live-mail", environment="prod"))["dependents"], [])
        dependents = client.get_dependents("live-mail", environment=qa)["dependents"]
        self.assertEqual([each["name"] for each in dependents], ["live-shop"])
        with self.assertRaises(ValidationError) as refusal:
            client.get_overview(environment="stagign")
        self.assertEqual(refusal.exception.field, "environment")

    def test_the_registry_for_tests_limits_the_reports_as_a_member_does(self) -> None:
        self.writer = self.connect(self.stack.enter_context(TestRegistry()).url)
        self.test_a_member_limits_the_reports_to_one_environment()
