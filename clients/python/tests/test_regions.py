"""Reads of other regions. ``test/client-cases/nearest.test.ts`` runs the same cases in the TypeScript client."""

import asyncio
import json
import pathlib
import unittest
from typing import Any
from unittest import mock

import support  # noqa: F401
from support.fake_registry import FakeRegistry
from support.records import record

from chora_manifest_client import CachedRegistry, Lookup, ManifestClient, ManifestError, ValidationError
from chora_manifest_client.member import Response
from chora_manifest_client.service_view import ServiceView
from chora_manifest_client.watch_events import WatchEvent

CASES = pathlib.Path(__file__).parents[3] / "test/client-cases/nearest-cases.json"


def events_of(step: dict[str, Any], revision: int) -> list[WatchEvent]:
    def event(type: str, given: dict[str, Any]) -> WatchEvent:
        whole: Any = record("web", **given)
        return WatchEvent(type=type, revision=revision, record=whole)

    if "put" in step:
        return [event("updated", step["put"])]
    if "remove" in step:
        return [event("expired", {**step["remove"], "status": "down"})]
    return [
        WatchEvent(type="compacted", revision=revision, record=None, new_cluster=step.get("lost", False)),
        *(event("current", given) for given in step["state"]),
        WatchEvent(type="synced", revision=revision, record=None),
    ]


class Regions(unittest.TestCase):
    def setUp(self) -> None:
        self.registry = FakeRegistry()
        self.addCleanup(self.registry.stop)
        self.client = ManifestClient(self.registry.url, retries=0)
        self.addCleanup(self.client.close)
        self.registry.list_instance("s", "s-1")

    def test_a_view_chooses_the_same_region_as_the_typescript_client(self) -> None:
        for case in json.loads(CASES.read_text()):
            with self.subTest(case["title"]):
                status = (("status", case["status"]),) if "status" in case else ()
                view = ServiceView(self.client._calls, (("datacenter", "nearest"), *status), ["web"])
                self.assertEqual(view.query, (("datacenter", "*"),))
                for revision, step in enumerate(case["steps"], 1):
                    for event in events_of(step, revision):
                        view._take(event, frozenset(["web"]))
                    self.assertEqual([each["id"] for each in view.get("web")], step["shows"])

    def test_every_lookup_sends_the_region(self) -> None:
        client = self.client
        with CachedRegistry(client) as cache:
            lookups: list[Any] = [
                lambda region: client.get_service("s", datacenter=region),
                lambda region: client.resolve(["s"], datacenter=region),
                lambda region: client.get_catalog(datacenter=region),
                lambda region: cache.get_service("s", datacenter=region),
                lambda region: asyncio.run(client.get_service_async("s", datacenter=region)),
                lambda region: asyncio.run(client.resolve_async(["s"], datacenter=region)),
                lambda region: asyncio.run(client.get_catalog_async(datacenter=region)),
                lambda region: asyncio.run(client.lookup_async("s", datacenter=region)),
                lambda region: asyncio.run(cache.get_service_async("s", datacenter=region)),
            ]
            for lookup in lookups:
                self.assertTrue(lookup("local"))
                with self.assertRaisesRegex(ManifestError, "no copy of the region 'us'"):
                    lookup("us")

    def test_an_unknown_region_is_no_outage_of_the_cache(self) -> None:
        with CachedRegistry(self.client) as cache:
            with self.assertRaisesRegex(ManifestError, "no copy of the region 'mars'"):
                cache.get_service("s", datacenter="mars")
            self.assertEqual(cache.get_service("s")["id"], "s-1")

    def test_errors_name_the_region(self) -> None:
        client = self.client
        with CachedRegistry(client) as cache:
            lookups: list[Any] = [
                lambda: client.resolve(["x"], datacenter="nearest"),
                lambda: client.wait_for(["x"], datacenter="nearest", timeout=0),
                lambda: cache.get_service("x", datacenter="nearest"),
                lambda: asyncio.run(cache.get_service_async("x", datacenter="nearest")),
            ]
            for position, lookup in enumerate(lookups):
                with self.subTest(position), self.assertRaisesRegex(ManifestError, "in the nearest usable region"):
                    lookup()
        with self.assertRaisesRegex(ManifestError, "Not ready in the region us after"):
            client.wait_for(["s"], datacenter="us", timeout=0)

    def test_a_wait_for_the_nearest_region_watches_all_regions(self) -> None:
        self.assertEqual(self.client.wait_for(["s"], datacenter="nearest")["s"]["id"], "s-1")
        with self.assertRaises(ValidationError):
            asyncio.run(self.client.wait_for_async(["s"], datacenter="No Region"))

    def test_a_lookup_returns_the_age_of_its_copies(self) -> None:
        self.assertIsNone(self.client.lookup("s").copy_age)
        response = Response({"x-manifest-index": "7", "x-manifest-copy-age-ms": "2500"}, [])
        with mock.patch.object(self.client._calls, "call", return_value=response):
            self.assertEqual(self.client.lookup("s", datacenter="us"), Lookup([], 7, 2.5))
