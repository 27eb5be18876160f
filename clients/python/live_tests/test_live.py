"""The client against a live cluster: what is written through one node is read through another."""

import asyncio
import re
import threading
import time
import unittest
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import live
from patience import PATIENCE_SECONDS, await_that
from patient_limits import raise_limits

from chora_manifest_client import (
    CachedRegistry,
    DependenciesNotReadyError,
    LeaseMismatchError,
    ManifestClient,
    ServiceGoneError,
    ServiceNotFoundError,
    ValidationError,
    WaitProgress,
)
from chora_manifest_client.environment import Environment

raise_limits()


class Live(unittest.TestCase):
    def setUp(self) -> None:
        first, *others = live.urls()
        self.writer = ManifestClient(first)
        self.reader = ManifestClient(others or first)
        self.addCleanup(self.writer.close)
        self.addCleanup(self.reader.close)

    def test_a_registration_shows_on_another_node_with_all_it_said(self) -> None:
        metadata = {"description": "d", "dependencies": ["manifest"], "tags": ["live-a"], "extra": {"deep": [1, None]}}
        interfaces = {"REST": "http://10.0.0.1:1", "MCP": "tcp://10.0.0.1:2"}
        instance_id = self.writer.register("live-full", "1.2.3-rc.1+build", interfaces, metadata)
        self.assertRegex(instance_id, r"^live-full-[0-9a-f]{8}$")
        record = self.reader.get_service("live-full")
        self.assertEqual(
            (record["id"], record["version"], record["interfaces"], record["metadata"], record["status"]),
            (instance_id, "1.2.3-rc.1+build", interfaces, metadata, "up"),
        )
        self.assertTrue(re.fullmatch(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z", record["last_heartbeat"]))
        self.assertEqual(self.reader.list_services(name="live-full"), [record])

    def test_a_heartbeat_renews_and_a_deregistration_takes_off_the_list(self) -> None:
        instance_id = self.writer.register("live-beat", "1.0.0", {"CLI": "x"})
        before = self.reader.get_service("live-beat")["last_heartbeat"]
        time.sleep(0.05)  # the registry tells times apart by the millisecond
        self.writer.heartbeat("live-beat", instance_id)
        self.assertGreater(self.reader.get_service("live-beat")["last_heartbeat"], before)
        self.writer.deregister("live-beat", instance_id)
        with self.assertRaises(ServiceNotFoundError):
            self.reader.get_service("live-beat")
        self.assertEqual(self.reader.get_instances("live-beat"), [])
        with self.assertRaises(ServiceGoneError) as caught:
            self.reader.heartbeat("live-beat", instance_id)
        self.assertIn("deregistered_at", caught.exception.details)
        self.writer.deregister("live-beat", instance_id)
        with self.assertRaises(ServiceNotFoundError):
            self.reader.deregister("live-beat", instance_id)

    def test_refusals_name_what_is_wrong(self) -> None:
        cases: list[tuple[dict[str, Any], str, str | None]] = [
            (dict(version="one"), "invalid_version", "version"),
            (dict(interfaces={"REST": "not a url"}), "validation_error", "interfaces.REST"),
            (dict(metadata={"environment": "moon"}), "validation_error", "metadata.environment"),
            (dict(metadata={"blob": "x" * 11_000}), "payload_too_large", None),
        ]
        right: dict[str, Any] = {"name": "live-wrong", "version": "1.0.0", "interfaces": {"CLI": "x"}}
        for wrong, code, field in cases:
            with self.subTest(code=code, field=field), self.assertRaises(ValidationError) as caught:
                self.writer.register(**{**right, **wrong})
            self.assertEqual(caught.exception.error_code, code)
            if field is not None:
                self.assertEqual(caught.exception.field, field)
            self.assertTrue(caught.exception.request_id)
        with self.assertRaises(ValidationError) as caught:
            self.reader.list_services(status="sleepy")
        self.assertEqual((caught.exception.error_code, caught.exception.field), ("invalid_parameter", "status"))
        self.assertEqual(self.reader.list_services(name="live-wrong"), [])

    def test_a_lease_ends_with_the_next_registration(self) -> None:
        self.writer.register("live-lease", "1.0.0", {"CLI": "x"}, instance_id="live-lease-1")
        lease_id = self.reader.get_service("live-lease")["lease_id"]
        self.writer.heartbeat("live-lease", "live-lease-1", lease_id=lease_id)
        self.writer.register("live-lease", "1.0.1", {"CLI": "x"}, instance_id="live-lease-1")
        with self.assertRaises(LeaseMismatchError):
            self.writer.heartbeat("live-lease", "live-lease-1", lease_id=lease_id)
        self.assertEqual([each["version"] for each in self.reader.get_instances("live-lease")], ["1.0.1"])

    def test_instances_are_found_in_turn(self) -> None:
        ids = sorted(self.writer.register("live-turn", "1.0.0", {"CLI": "x"}) for _ in range(3))
        found = [self.reader.get_service("live-turn")["id"] for _ in range(6)]
        self.assertEqual(sorted(found[:3]), ids)
        self.assertEqual(found[:3], found[3:])

    def test_filters_select(self) -> None:
        self.writer.register(
            "live-filter", "1.0.0", {"REST": "http://h:1"},
            {"tags": ["live-x", "live-y"], "environment": "staging", "dependencies": ["live-needed"],
             "region": "live-eu", "owner": "me", "live-zones": [1, 2]},
            instance_id="a",
        )  # fmt: skip
        self.writer.register("live-filter", "2.3.0", {"CLI": "x"}, {"tags": ["live-x"]}, instance_id="b")
        for filters, expected in [
            (dict(tag="live-x"), ["a", "b"]),
            (dict(tag=["live-x", "live-y"]), ["a"]),
            (dict(environment="staging", name="live-filter"), ["a"]),
            (dict(dependency="live-needed"), ["a"]),
            (dict(interface="CLI", name="live-filter"), ["b"]),
            (dict(status="up", name="live-filter"), ["a", "b"]),
            (dict(version="^2.1", name="live-filter"), ["b"]),
            (dict(region="live-eu", owner="me"), ["a"]),
            (dict(metadata={"live-zones": 2}), ["a"]),
            (dict(status="unhealthy", name="live-filter"), []),
            (dict(name="live-filter", limit=1), ["a"]),
            (dict(name="live-filter", limit=1, offset=1), ["b"]),
        ]:
            with self.subTest(filters):
                found = self.reader.list_services(**filters)  # type: ignore[arg-type]
                self.assertEqual([each["id"] for each in found], expected)
        # The unlabelled instance claims the service for production, so a lookup must name staging.
        self.assertEqual(self.reader.get_instances("live-filter", tag="live-y"), [])
        found = self.reader.get_instances("live-filter", tag="live-y", environment="staging")
        self.assertEqual([each["id"] for each in found], ["a"])

    def test_a_registered_instance_that_was_removed_is_listed_again_until_its_block_ends(self) -> None:
        ttl = {"heartbeat_interval": 1, "unhealthy_after": 600, "remove_after": 1200}
        again = threading.Event()
        with self.writer.registered(
            "live-block", "1.0.0", {"CLI": "x"}, ttl=ttl, on_reregistered=lambda _: again.set()
        ) as instance:
            self.assertEqual(instance.manager.interval_seconds, 1.0)
            self.reader.deregister("live-block", instance.id)
            self.assertTrue(again.wait(PATIENCE_SECONDS))
            self.assertEqual(self.reader.wait_for(["live-block", "manifest"])["live-block"]["id"], instance.id)
        self.assertEqual(self.reader.get_instances("live-block"), [])

    def test_an_instance_is_registered_again_after_the_process_that_took_it_over_has_ended(self) -> None:
        ttl = {"heartbeat_interval": 1, "unhealthy_after": 600, "remove_after": 1200}
        with self.writer.registered("live-twin", "1.0.0", {"CLI": "x"}, instance_id="twin", ttl=ttl) as instance:
            with self.reader.registered("live-twin", "2.0.0", {"CLI": "x"}, instance_id="twin", ttl=ttl) as later:
                await_that(lambda: instance.manager.is_superseded, "the first process notices the second one")
                sent = later.manager.heartbeats
                await_that(lambda: later.manager.heartbeats >= sent + 3, "the second process has sent more heartbeats")
                self.assertEqual((self.reader.get_service("live-twin")["version"], later.manager.failures), ("2.0.0", 0))
            await_that(lambda: instance.manager.reregistrations == 1, "the first process registers again")
            self.assertEqual(self.reader.get_service("live-twin")["version"], "1.0.0")
            self.assertFalse(instance.manager.is_superseded)
        self.assertEqual(self.reader.get_instances("live-twin"), [])

    def test_dependencies_are_named_together_and_waited_for(self) -> None:
        with self.assertRaises(DependenciesNotReadyError) as caught:
            self.reader.resolve(["manifest", "live-late", "live-never"])
        self.assertEqual(caught.exception.missing, ["live-late", "live-never"])

        def start_it(_: WaitProgress) -> None:
            self.writer.register("live-late", "1.0.0", {"CLI": "x"}, instance_id="l")

        found = self.reader.wait_for(["live-late"], timeout=PATIENCE_SECONDS, on_progress=start_it)
        self.assertEqual(found["live-late"]["id"], "l")

    def test_the_registry_wakes_whoever_waits(self) -> None:
        calls: list[Callable[[Callable[[WaitProgress], None]], Any]] = [
            lambda told: self.reader.wait_for(["manifest", "live-wake-0"], PATIENCE_SECONDS, on_progress=told),
            lambda told: asyncio.run(self.reader.wait_for_async(["live-wake-1"], PATIENCE_SECONDS, on_progress=told)),
        ]
        before = live.count_of_reads()
        for number, call in enumerate(calls):
            looks: list[WaitProgress] = []
            name = f"live-wake-{number}"
            with ThreadPoolExecutor(1) as thread:
                found = thread.submit(call, looks.append)
                await_that(lambda: looks, "the wait has begun")
                self.writer.register(name, "1.0.0", {"CLI": "x"})
                self.assertEqual(found.result()[name]["name"], name)
            self.assertLessEqual(len(looks), 2)
        self.assertEqual(live.count_of_reads(), before, "a wait asks the registry again and again")

    def test_who_depends_on_whom_is_told(self) -> None:
        self.writer.register("live-top", "1.0.0", {"CLI": "x"}, {"dependencies": ["live-middle"]})
        self.writer.register("live-middle", "1.0.0", {"CLI": "x"}, {"dependencies": ["live-absent"]})
        graph = self.reader.get_dependencies()
        self.assertIn({"from": "live-top", "to": "live-middle"}, graph["edges"])
        self.assertIn(("live-absent", ["live-middle"]), [(each["name"], each["required_by"]) for each in graph["missing"]])
        direct = self.reader.get_dependencies("live-top")
        self.assertEqual(([each["name"] for each in direct["dependencies"]], direct["ready"]), (["live-middle"], True))
        self.assertFalse(self.reader.get_dependencies("live-top", transitive=True)["ready"])
        dependents = self.reader.get_dependents("live-absent", transitive=True)["dependents"]
        self.assertEqual([(each["name"], each["direct"]) for each in dependents],
                         [("live-middle", True), ("live-top", False)])  # fmt: skip

    def test_reads_from_memory_cost_no_request_and_show_what_changes(self) -> None:
        first = self.writer.register("live-memory", "1.0.0", {"CLI": "x"})
        skipped_seconds = 0.0
        environment = Environment(monotonic=lambda: time.monotonic() + skipped_seconds)
        with ManifestClient(live.urls()[-1], environment=environment) as reader, CachedRegistry(reader) as cache:
            self.assertEqual(cache.get_service("live-memory")["id"], first)
            live.await_watches(cache)
            before = live.count_of_reads()
            for _ in range(3_000):
                self.assertEqual(cache.get_service("live-memory")["id"], first)
                skipped_seconds += 0.001
            second = self.writer.register("live-memory", "1.0.0", {"CLI": "x"})
            self.await_ids(cache, {first, second})
            self.writer.deregister("live-memory", first)
            self.await_ids(cache, {second})
            self.writer.deregister("live-memory", second)
            self.await_ids(cache, set())
            self.assertEqual(live.count_of_reads(), before)

    def await_ids(self, cache: CachedRegistry, ids: set[str]) -> None:
        await_that(lambda: {each["id"] for each in cache.get_instances("live-memory")} == ids, str(ids))

    def test_a_cache_applies_filters_as_the_registry_does(self) -> None:
        filters: list[dict[str, Any]] = [
            {}, {"status": "up"}, {"tag": ["live-m", "live-n"]}, {"interface": "REST"}, {"version": "^1.2"},
            {"metadata": {"live-zones": 1}},
        ]  # fmt: skip
        shapes: list[Any] = [
            ("1.0.0", {}), ("1.2.0", {"tags": ["live-m"]}), ("1.9.0", {"tags": ["live-n", "live-m"]}),
            ("2.0.0", {"live-zones": [1, "b", {"c": 1}]}), ("1.3.0-rc.1", {"live-zones": "1"}),
        ]  # fmt: skip

        def register(shift: int) -> None:
            for number in range(len(shapes)):
                interfaces = {"REST": "http://h:1"} if (number + shift) % 2 else {"CLI": "x"}
                version, metadata = shapes[(number + shift) % len(shapes)]
                self.writer.register("live-select", version, interfaces, metadata, instance_id=f"i-{number}")

        register(0)
        with CachedRegistry(self.reader) as cache:
            for each in filters:
                cache.list_services(name="live-select", **each)
            live.await_watches(cache)
            for shift in (1, 2, 3):
                register(shift)
                self.writer.deregister("live-select", f"i-{shift}")
                for each in filters:
                    with self.subTest(each, shift=shift):
                        expected = self.reader.list_services(name="live-select", **each)
                        await_that(
                            lambda: list(cache.list_services(name="live-select", **each)) == expected, str(each)
                        )

    def test_an_asynchronous_block_is_listed_while_it_runs(self) -> None:
        async def main() -> None:
            async with ManifestClient(live.urls()) as client:
                async with client.registered_async("live-ablock", "1.0.0", {"CLI": "x"}) as instance:
                    self.assertEqual((await client.resolve_async(["live-ablock"]))["live-ablock"]["id"], instance.id)
                self.assertEqual(await client.get_instances_async("live-ablock"), [])

        asyncio.run(main())

    def test_a_watch_tells_what_happens_through_any_node_and_goes_on_where_another_ended(self) -> None:
        self.writer.register("live-watch", "1.0.0", {"CLI": "x"}, instance_id="w-1")
        with self.reader.watch(service="live-watch", initial=True) as events:
            self.assertEqual([next(events).id, next(events).type], ["w-1", "synced"])
            self.writer.register("live-watch", "1.0.1", {"CLI": "x"}, instance_id="w-1")
            event = next(events)
            self.assertEqual((event.type, event.id, event.revision), ("updated", "w-1", events.revision))
        self.writer.deregister("live-watch", "w-1")
        self.writer.register("live-watch", "1.0.0", {"CLI": "x"}, instance_id="w-2")
        with self.writer.watch(service="live-watch", from_revision=events.revision) as later:
            self.assertEqual([(each.type, each.id) for _, each in zip(range(2), later)],
                             [("deregistered", "w-1"), ("registered", "w-2")])  # fmt: skip

    def test_an_asynchronous_watch_tells_the_same(self) -> None:
        async def main() -> None:
            async with ManifestClient(live.urls()) as client:
                async with client.watch_async(name="live-awatch") as events:
                    own_id = await client.register_async("live-awatch", "1.0.0", {"CLI": "x"})
                    event = await anext(events)
                    self.assertEqual((event.type, event.id), ("registered", own_id))

        asyncio.run(main())

    def test_the_registry_lists_itself_and_is_healthy(self) -> None:
        self.assertIn(":", self.reader.get_service("manifest")["interfaces"]["REST"])
        await_that(lambda: self.reader.health()["status"] == "healthy", "the member is healthy")

    def test_the_twins_for_asyncio_do_the_same(self) -> None:
        async def main() -> None:
            async with ManifestClient(live.urls()) as client:
                ids = await asyncio.gather(
                    *(client.register_async("live-async", "1.0.0", {"CLI": "x"}) for _ in range(20))
                )
                self.assertEqual(len(set(ids)), 20)
                await asyncio.gather(*(client.heartbeat_async("live-async", each) for each in ids))
                self.assertEqual({each["id"] for each in await client.get_instances_async("live-async")}, set(ids))
                self.assertIn((await client.get_service_async("live-async"))["id"], ids)
                self.assertEqual(len(await client.list_services_async(name="live-async")), 20)
                self.assertEqual((await client.health_async())["status"], "healthy")
                await asyncio.gather(*(client.deregister_async("live-async", each) for each in ids))
                self.assertEqual(await client.get_instances_async("live-async"), [])

        asyncio.run(main())


if __name__ == "__main__":
    unittest.main()
