"""Filters as query parameters."""

import asyncio
import unittest
from typing import Any

import support  # noqa: F401
from support.fake_registry import FakeRegistry

from chora_manifest_client import CachedRegistry, Filters, InstanceFilters, ManifestClient, ValidationError
from chora_manifest_client.filters import filter_query


class FilterQuery(unittest.TestCase):
    def test_every_filter_has_a_parameter(self) -> None:
        filters: dict[str, Any] = dict(
            service=["s", "t"], name="s", status="up", tag=["a", "b"], dependency="d", environment="production",
            interface="REST", version="^1.2", instance_id="s-1", metadata={"zone": 3, "new": True, "none": None, "half": 0.5},
            region="eu", owner="me", leader=True, source="prod-a", datacenter="us", include_environment="Staging-QA",
        )  # fmt: skip
        self.assertEqual(set(filters), set(Filters.__annotations__))
        self.assertEqual(
            filter_query(filters),
            (
                ("status", "up"), ("tag", "a"), ("tag", "b"), ("dependency", "d"), ("environment", "production"),
                ("interface", "REST"), ("version", "^1.2"), ("instance_id", "s-1"), ("source", "prod-a"),
                ("datacenter", "us"), ("name", "s"), ("service", "s"), ("service", "t"), ("include_environment", "staging-qa"),
                ("leader", "true"), ("metadata.half", "0.5"), ("metadata.new", "true"),
                ("metadata.none", "null"), ("metadata.owner", "me"), ("metadata.region", "eu"), ("metadata.zone", "3"),
            ),
        )  # fmt: skip
        self.assertEqual(filter_query({"status": None, "tag": None, "metadata": None, "region": None}), ())

    def test_an_empty_list_of_services_matches_nothing_and_needs_no_request(self) -> None:
        registry = FakeRegistry()
        self.addCleanup(registry.stop)
        with ManifestClient(registry.url) as client, CachedRegistry(client) as cache:
            registry.list_instance("s", "s-1")
            self.assertEqual(client.list_services(service=[]), [])
            self.assertEqual(client.list_services(service=iter(()), status="up", limit=5), [])
            self.assertEqual(client.get_catalog(service=[]), [])
            self.assertEqual(client.history(service=[])["changes"], [])
            self.assertEqual((client.resolve([]), client.wait_for([])), ({}, {}))
            self.assertEqual(cache.list_services(service=[]), ())
            with client.watch(service=[], initial=True) as events:
                self.assertEqual(list(events), [])

            async def watch() -> None:
                async with client.watch_async(service=[], initial=True) as events:
                    self.assertEqual([event async for event in events], [])

            asyncio.run(watch())
            self.assertEqual(registry.log, [])
            self.assertEqual(len(client.list_services(service=None)), 1)

    def test_wrong_filters_are_rejected_by_name(self) -> None:
        client: Any = ManifestClient("http://127.0.0.1:1")
        cases: list[tuple[str, dict[str, Any]]] = [
            ("tags", {"tags": ["core"]}),
            ("version", {"version": 1}),
            ("tag", {"tag": ["core", 1]}),
            ("metadata", {"metadata": ["a"]}),
            ("metadata.zone", {"metadata": {"zone": ["a"]}}),
            ("metadata.big", {"metadata": {"big": 1e20}}),
        ]
        for field, filters in cases:
            for call in (client.list_services, client.watch):
                with self.subTest(field), self.assertRaises(ValidationError) as caught:
                    call(**filters)
                self.assertEqual(caught.exception.field, field)
        with self.assertRaises(ValidationError) as caught:
            client.get_instances("s", service="t")
        self.assertEqual(caught.exception.field, "service")
        self.assertIn("known are datacenter, dependency, environment", caught.exception.message)

    def test_filters_of_one_service_are_a_part_of_all(self) -> None:
        self.assertEqual(set(Filters.__annotations__) - set(InstanceFilters.__annotations__), {"name", "service"})


if __name__ == "__main__":
    unittest.main()


class OtherParameters(unittest.TestCase):
    def setUp(self) -> None:
        self.registry = FakeRegistry()
        self.addCleanup(self.registry.stop)
        self.registry.list_instance("s", "s-1")
        self.client = ManifestClient(self.registry.url, discover=False)
        self.addCleanup(self.client.close)

    def test_the_overview_and_dependencies_can_be_stale(self) -> None:
        async def main() -> None:
            await self.client.get_overview_async(consistency="stale")
            await self.client.get_dependencies_async(consistency="stale")
            await self.client.get_dependencies_async("s", consistency="stale")
            await self.client.get_dependents_async("s", consistency="stale")

        asyncio.run(main())
        self.assertEqual([path.partition("?")[2] for path in self.registry.requests], ["consistency=stale"] * 4)

    def test_a_lease_id_of_zero_is_rejected(self) -> None:
        self.assertRaises(ValidationError, self.client.update, "s", "s-1", version="2.0.0", lease_id=0)
        self.assertRaises(ValidationError, self.client.deregister, "s", "s-1", 0)
        self.assertEqual(self.registry.requests, [])

    def test_filters_that_would_be_ignored_or_cannot_be_sent_are_rejected(self) -> None:
        wrong: Any = [
            {"instance_id": []},
            {"region": "eu", "metadata": {"region": "us"}},
            {"owner": "\udc80"},
            {"metadata": {"n": 10**400}},
            {"metadata": {1: "a", "b": "c"}},
        ]
        for filters in wrong:
            with self.subTest(filters):
                self.assertRaises(ValidationError, self.client.list_services, **filters)
        self.assertEqual(self.registry.requests, [])
