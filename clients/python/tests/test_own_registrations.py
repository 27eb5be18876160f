"""What the environment of a program does to its registrations and locks."""

import asyncio
import os
import unittest
from typing import Any
from unittest import mock

from support.fake_registry import FakeRegistry

from chora_manifest_client import ManifestClient, ValidationError

PREVIEW = "pr-12-on-staging"
ADDRESS = {"REST": "http://10.0.0.1:80"}


class OwnRegistrations(unittest.TestCase):
    def setUp(self) -> None:
        self.registry = FakeRegistry(heartbeat_interval=10)
        self.addCleanup(self.registry.stop)

    def connect(self, variable: str) -> ManifestClient:
        with mock.patch.dict(os.environ, MANIFEST_ENVIRONMENT=variable):
            client = ManifestClient(self.registry.url, retries=0)
        self.addCleanup(client.close)
        return client

    def places_of(self, name: str) -> dict[str, str | None]:
        records = self.connect("staging").get_instances(name, include_environment="*")
        return {record["id"]: record.get("metadata", {}).get("environment") for record in records}

    def test_each_way_to_register_uses_the_variable_unless_it_names_an_environment(self) -> None:
        for own in ("staging", "development", "staging-qa", PREVIEW):
            with self.subTest(own):
                self.check_each_way(self.connect(own), own)

    def check_each_way(self, client: ManifestClient, own: str) -> None:
        name, given = f"web-{own}", {"owner": "ann"}
        client.register(name, "1.0.0", ADDRESS, given, instance_id="once")
        client.register(name, "1.0.0", ADDRESS, {"environment": "production"}, instance_id="named")

        async def find_places() -> dict[str, str | None]:
            await client.register_async(name, "1.0.0", ADDRESS, instance_id="once-async")
            async with client.registered_async(name, "1.0.0", ADDRESS, instance_id="kept-async"):
                return self.places_of(name)

        with client.registered(name, "1.0.0", ADDRESS, instance_id="kept"):
            places = asyncio.run(find_places())
        self.assertEqual(places, {**dict.fromkeys(["once", "once-async", "kept", "kept-async"], own), "named": "production"})
        self.assertEqual(given, {"owner": "ann"})

    def test_a_candidate_or_a_permanent_instance_must_name_its_environment_outside_previews_and_production(self) -> None:
        for field, kind in (("candidate", "a candidate"), ("permanent", "a permanent instance")):
            flag: dict[str, Any] = {field: True}
            staging, refusal = self.connect("staging"), f"runs in staging, so {kind} must name its environment"
            self.assertRaisesRegex(ValidationError, refusal, staging.register, field, "1.0.0", ADDRESS, **flag)
            with self.assertRaisesRegex(ValidationError, refusal):
                with staging.registered(field, "1.0.0", ADDRESS, keep_trying=True, **flag):
                    pass
            staging.register(field, "1.0.0", ADDRESS, {"environment": "staging"}, instance_id="s", **flag)
            self.connect(PREVIEW).register(field, "1.0.0", ADDRESS, instance_id="pr", **flag)
            self.connect("production").register(field, "1.0.0", ADDRESS, instance_id="p", **flag)
            self.assertEqual(self.places_of(field), {"s": "staging", "pr": PREVIEW, "p": None})

    def test_serving_labels_a_candidate(self) -> None:
        async def serve() -> None:
            server = await asyncio.start_server(lambda _, writer: writer.close(), "127.0.0.1", 0)
            port = server.sockets[0].getsockname()[1]
            async with server, self.connect("staging").serving_async("job", "1.0.0", port, instance_id="a", candidate=True):
                await asyncio.to_thread(self.registry.await_that, lambda: self.places_of("job") == {"a": "staging"})

        asyncio.run(serve())

    def test_only_an_empty_variable_gets_a_warning(self) -> None:
        with self.assertLogs("chora_manifest_client", "WARNING") as logs:
            for name, variable in (("live", "production"), ("test", "staging"), ("empty", "")):
                self.connect(variable).register(name, "1.0.0", ADDRESS, instance_id="a")
        self.assertEqual(["'empty': MANIFEST_ENVIRONMENT is empty" in line for line in logs.output], [True])
        self.assertEqual([self.places_of("live"), self.places_of("empty")], [{"a": None}] * 2)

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
