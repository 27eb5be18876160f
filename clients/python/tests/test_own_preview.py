"""A program in a preview. ``test/previews/programs.gate.test.ts`` has the cases for the TypeScript client."""

import asyncio
import os
import unittest
from typing import Dict, Optional
from unittest import mock

from support.fake_registry import FakeRegistry

from chora_manifest_client import ManifestClient, ValidationError

PREVIEW = "pr-12-on-staging"
ADDRESS = {"REST": "http://10.0.0.1:80"}


class OwnPreview(unittest.TestCase):
    def setUp(self) -> None:
        self.registry = FakeRegistry(heartbeat_interval=10)
        self.addCleanup(self.registry.stop)

    def connect(self, variable: str) -> ManifestClient:
        with mock.patch.dict(os.environ, MANIFEST_ENVIRONMENT=variable):
            client = ManifestClient(self.registry.url, retries=0)
        self.addCleanup(client.close)
        return client

    def places_of(self, name: str) -> Dict[str, Optional[str]]:
        records = self.connect("staging").get_instances(name, include_environment="*")
        return {record["id"]: record.get("metadata", {}).get("environment") for record in records}

    def test_each_way_to_register_uses_the_preview_unless_it_names_an_environment(self) -> None:
        client, given = self.connect(PREVIEW), {"owner": "ann"}
        client.register("web", "1.0.0", ADDRESS, given, instance_id="once")
        client.register("web", "1.0.0", ADDRESS, {"environment": "staging"}, instance_id="named")

        async def find_places() -> Dict[str, Optional[str]]:
            await client.register_async("web", "1.0.0", ADDRESS, instance_id="once-async")
            async with client.registered_async("web", "1.0.0", ADDRESS, instance_id="kept-async"):
                return self.places_of("web")

        with client.registered("web", "1.0.0", ADDRESS, instance_id="kept"):
            places = asyncio.run(find_places())
        self.assertEqual(places, {**dict.fromkeys(["once", "once-async", "kept", "kept-async"], PREVIEW), "named": "staging"})
        self.assertEqual(given, {"owner": "ann"})

    def test_any_other_value_of_the_variable_only_gets_a_warning(self) -> None:
        for name, variable, warning in [("qa", "staging-qa", "The client is in staging-qa"), ("empty", "", "is empty")]:
            with self.assertLogs("chora_manifest_client", "WARNING") as logs:
                self.connect(variable).register(name, "1.0.0", ADDRESS, instance_id="a")
            self.assertIn(warning, logs.output[0])
            self.assertEqual(self.places_of(name), {"a": None})

    def test_a_preview_shares_its_locks_and_gets_one_notice(self) -> None:
        client = self.connect("locks-on-staging")
        with self.assertLogs("chora_manifest_client", "WARNING") as logs:
            with client.lock("own", environment="locks-on-staging"), self.connect("staging").lock("other"):
                self.assertEqual(logs.output, [])
            with client.lock("migrate"), client.lock("report"):
                self.assertEqual([lock.get("environment") for lock in client.list_locks()], [None, None])
        self.assertEqual(["shares its locks" in line for line in logs.output], [True])

    def test_the_refusal_of_a_name_states_the_rule_that_it_breaks(self) -> None:
        self.assertRaisesRegex(ValidationError, 'has "-on-" only once', self.connect, "fix-crash-on-login-on-staging")
        self.assertRaisesRegex(ValidationError, "Only the label of a lookup", self.connect, f"{PREVIEW}.or-base")
