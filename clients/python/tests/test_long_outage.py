"""A cache in an outage that is longer than its timers.

``test/client/discovery/long-outage.gate.test.ts`` has the same cases.
"""

import asyncio
import json
import threading
import unittest
from dataclasses import replace
from typing import Any
from unittest import mock

import support  # noqa: F401
from patience import PATIENCE_SECONDS
from support.records import record
from support.scripted_server import Behaviour, Received, refuse
from test_cached_registry import UNAVAILABLE, Base

from chora_manifest_client import (
    CachedRegistry,
    ManifestClient,
    UnauthorizedError,
    UnavailableError,
    cached_registry,
    service_view,
)
from chora_manifest_client.by_name import called_services
from chora_manifest_client.environment import Environment
from chora_manifest_client.event_stream import SentEvent
from chora_manifest_client.member import Response
from chora_manifest_client.watch_events import EventOrder

MINUTE, HOUR = 60, 3_600


class LongOutage(Base):
    def use_cache(self, **options: Any) -> None:
        self.cache = CachedRegistry(self.client, **options)
        self.addCleanup(self.cache.close)

    def begin_outage(self) -> None:
        self.break_watches(lambda _: UNAVAILABLE)

    def end_outage_without_data(self) -> None:
        self.registry.lose_everything()
        self.registry.instead = None
        self.await_watches()

    def test_serves_for_24_hours_reports_its_age_and_then_fails_until_a_member_returns(self) -> None:
        self.assertIsNone(self.cache.age("s"))
        self.watched_ids()
        self.time.now += 5
        self.assertEqual(self.cache.age("s"), 0)
        began_at = self.time.now - 5
        self.begin_outage()
        for seconds in (6 * MINUTE, HOUR, 24 * HOUR - 1):
            self.time.now = began_at + seconds
            self.assertEqual((self.ids(), self.cache.age("s")), (["s-1"], seconds))
            self.time.run_background()
        self.time.now += 2
        with self.assertRaises(UnavailableError):
            self.ids()
        self.registry.instead = None
        self.await_watches()
        self.assertEqual((self.ids(), self.cache.age("s")), (["s-1"], 0))

    def lose_instances_during_a_cut(self, seconds: float) -> None:
        self.registry.state.ttl.update(unhealthy_after=30, remove_after=60)
        for each in ("expired", "failed", "silent"):
            self.registry.list_instance("s", each, leader=each == "silent")
        self.ids(status="up")
        if self.cache._may_watch:
            self.await_watches()
        self.begin_outage()
        self.registry.await_that(lambda: not any(view._has_delivered for view in self.cache._views.values()))
        self.time.now += seconds
        self.ids(status="up")
        self.registry.list_instance("s", "silent", "unhealthy")
        check = {"type": "ttl", "status": "critical", "output": "disk full"}
        self.registry.list_instance("s", "failed", "unhealthy", checks=[check])
        self.registry.remove_instance("s", "expired", "expired")

    def test_waits_for_the_instances_that_fell_silent_during_its_own_cut(self) -> None:
        self.lose_instances_during_a_cut(2 * MINUTE)
        self.registry.remove_instance("s", "s-1")
        self.registry.instead = None
        self.await_watches()
        self.assertEqual(self.ids(status="up"), ["expired", "silent"])
        self.assertFalse(any(each.get("leader") for each in self.cache.get_instances("s", status="up")))
        self.assertEqual(self.cache.age("s", status="up"), 2 * MINUTE)
        self.time.now += 29
        self.registry.list_instance("s", "expired")
        self.await_watches()
        self.assertEqual(self.ids(status="up"), ["expired", "silent"])
        self.time.now += 1
        self.assertEqual(self.ids(status="up"), ["expired"])

    def test_a_filter_by_serving_waits_for_silent_instances_unless_they_drain(self) -> None:
        self.ids(status="serving")
        self.lose_instances_during_a_cut(2 * MINUTE)
        self.registry.list_instance("s", "s-1", "unhealthy", draining=True)
        self.registry.instead = None
        self.await_watches()
        self.assertEqual(self.ids(status="serving"), ["expired", "silent"])

    def test_a_filter_by_serving_keeps_its_instances_after_a_loss_of_data(self) -> None:
        self.watched_ids(status="serving")
        self.begin_outage()
        self.end_outage_without_data()
        self.assertEqual(self.ids(status="serving"), ["s-1"])

    def test_waits_for_silent_instances_without_a_watch(self) -> None:
        self.use_cache(watch=False)
        self.lose_instances_during_a_cut(2 * MINUTE)
        self.registry.instead = None
        self.time.now += MINUTE
        self.assertEqual(self.ids(status="up"), ["expired", "s-1", "silent"])
        self.time.now += 30
        self.assertEqual(self.ids(status="up"), ["s-1"])

    def test_waits_for_nobody_after_a_short_interruption(self) -> None:
        self.lose_instances_during_a_cut(1)
        self.registry.instead = None
        self.await_watches()
        self.assertEqual(self.ids(status="up"), ["s-1"])

    def test_a_rare_read_does_not_wait_for_the_registry_again(self) -> None:
        self.watched_ids()
        self.begin_outage()
        for _ in range(3):
            self.time.now += HOUR
            self.assertEqual(self.ids(), ["s-1"])
        self.assertEqual((len(self.registry.requests), len(self.time.background)), (2, 2))

    def test_logs_an_outage_once_a_minute(self) -> None:
        self.use_cache(watch=False)
        self.ids()
        self.begin_outage()
        self.time.now += 31
        with self.assertLogs("chora_manifest_client", "WARNING") as logged:
            for _ in range(30):
                self.time.now += 3
                self.ids()
                self.time.run_background()
        self.assertEqual(sum("returning instances" in line for line in logged.output), 2)

    def test_services_have_5_minutes_to_register_again_if_a_long_outage_ends_with_a_loss_of_data(self) -> None:
        self.registry.list_instance("t", "t-1")
        self.watched_ids("t")
        self.watched_ids()
        self.begin_outage()
        self.time.now += HOUR
        self.end_outage_without_data()
        self.time.now += 4 * MINUTE
        self.registry.list_instance("t", "t-2")
        self.await_watches()
        self.assertEqual((self.ids("s"), self.cache.age("s")), (["s-1"], 64 * MINUTE))
        self.assertEqual((self.ids("t"), self.cache.age("t")), (["t-2"], 0))
        self.time.now += MINUTE
        self.assertEqual(self.ids(), [])

    def test_a_loss_of_data_does_not_bring_back_instances_that_are_too_old(self) -> None:
        for keep, seconds in ((None, 25 * HOUR), (10 * MINUTE, 11 * MINUTE)):
            with self.subTest(keep):
                self.use_cache(keep=keep)
                self.registry.list_instance("s", "s-1")
                self.watched_ids()
                self.begin_outage()
                self.time.now += seconds
                self.end_outage_without_data()
                self.assertEqual(self.ids(), [])

    def test_a_given_time_that_is_longer_than_5_minutes_also_applies_to_a_loss_of_data(self) -> None:
        self.use_cache(keep=HOUR)
        self.watched_ids()
        self.end_outage_without_data()
        self.time.now += 59 * MINUTE
        self.assertEqual(self.ids(), ["s-1"])

    def test_what_is_rarely_read_is_still_there_in_an_outage(self) -> None:
        self.use_cache(watch=False)
        self.ids(), self.ids(status="up")
        self.time.now += HOUR
        self.ids("other")
        self.begin_outage()
        self.assertEqual((self.ids(), self.ids(status="up")), (["s-1"], ["s-1"]))

    def test_a_full_cache_forgets_what_is_not_read_but_counts_a_failed_read_as_use(self) -> None:
        self.use_cache(watch=False)
        with mock.patch.object(service_view, "MAX_SERVICES", 1), mock.patch.object(cached_registry, "MAX_WATCHES", 1):
            self.ids(), self.ids("unread"), self.ids(status="up"), self.ids(status="unknown")
            self.begin_outage()
            self.time.now += 25 * HOUR
            self.assertRaises(UnavailableError, self.ids)
            self.assertRaises(UnavailableError, self.ids, status="up")
            self.registry.instead = None
            self.time.now += MINUTE
            self.ids("new")
        self.assertNotIn(None, [self.cache.age("s"), self.cache.age("s", status="up")])
        self.assertEqual([self.cache.age("unread"), self.cache.age("s", status="unknown")], [None, None])

    def test_the_request_of_another_thread_is_no_reason_to_return_old_instances(self) -> None:
        self.use_cache(watch=False)
        self.ids()
        self.registry.list_instance("s", "s-2")
        self.time.now += HOUR
        with self.cache._is_requesting:
            self.assertEqual(self.ids(), ["s-1", "s-2"])

    def test_never_accepts_the_state_of_a_member_without_a_leader(self) -> None:
        self.watched_ids()
        self.registry.instead = lambda request: None if "consistency=stale" in request.path else UNAVAILABLE
        self.registry.end_watches()
        self.registry.await_that(lambda: len(self.registry.watches) > 1)
        self.registry.remove_instance("s", "s-1")
        self.time.now += HOUR
        self.assertEqual((self.ids(), self.cache.age("s")), (["s-1"], HOUR))


class AgeOfCopies(Base):
    def test_adds_the_age_of_the_cache_to_the_age_in_a_response(self) -> None:
        self.cache = CachedRegistry(self.client, watch=False)
        headers = {"x-manifest-index": "7", "x-manifest-copy-age-ms": "120000"}
        with mock.patch.object(self.client._calls, "call") as call:
            call.return_value = Response(headers, [record("s", "s-1"), record("s", "us-1", datacenter="us", distance=100)])
            self.ids(datacenter="nearest"), self.ids(datacenter="*"), self.cache.list_services(datacenter="*")
            call.return_value = Response(headers, [])
            self.ids(datacenter="us"), self.cache.list_services(datacenter="us")
        self.time.now += 10
        self.assertEqual([self.cache.age("s", datacenter=each) for each in ("nearest", "*", "us")], [10, 130, 130])
        self.assertEqual([self.cache.list_age(datacenter=each) for each in ("*", "us")], [130, 130])

    def test_takes_the_age_of_each_region_from_the_watch(self) -> None:
        names = ["web", "api", "search"]
        view = service_view.ServiceView(self.client._calls, (("datacenter", "nearest"),), names)
        order = EventOrder()

        def receive(event: str, data: Any) -> None:
            for each in order.take(SentEvent(event=event, data=json.dumps(data), id="1"), None):
                view._take(each, frozenset(names))

        def ages() -> list[float | None]:
            return [view.age(name) for name in names]

        receive("current", record("web", "one"))
        for name, region in (("web", "us"), ("api", "us"), ("search", "asia")):
            receive("current", record(name, f"{region}-1", datacenter=region, distance=100))
        receive("synced", {})
        self.assertEqual(ages(), [0, None, None], "the watch has not reported any age yet")
        receive("progress", {"copy_ages": [{"datacenter": "us", "age": 120}, {"datacenter": "asia", "age": 600}]})
        self.time.now += HOUR
        self.assertEqual(ages(), [HOUR, HOUR + 120, HOUR + 600])
        receive("progress", {"copy_ages": [{"datacenter": "us", "age": 0}, {"datacenter": "asia", "age": 4_200}]})
        self.assertEqual(ages(), [0, 0, 4_200])


class CallsByName(Base):
    """The watch has delivered nothing for longer than ``cache_ttl``, and the only instance has moved meanwhile."""

    def setUp(self) -> None:
        super().setUp()
        environment = replace(self.time.environment, in_background=Environment().in_background)
        self.client = ManifestClient(self.registry.url, retries=0, environment=environment)
        self.addCleanup(self.client.close)
        self.cache = CachedRegistry(self.client)
        self.addCleanup(self.cache.close)
        self.services = called_services.CalledServices(self.cache, "REST", None, None)
        self.registry.list_instance("s", "s-1", interfaces={"REST": "http://old"})
        self.watched_ids()
        self.break_watches()
        self.registry.list_instance("s", "s-1", interfaces={"REST": "http://new"})
        self.time.now += 31

    def host(self) -> str:
        return self.services.begin("http", "s", "/", "", "GET", {}).target.host

    def wait_long(self) -> None:
        patch = mock.patch.object(called_services, "_REFRESH_SECONDS", PATIENCE_SECONDS)
        patch.start()
        self.addCleanup(patch.stop)

    def test_a_call_gets_the_current_instances_if_the_registry_responds(self) -> None:
        self.wait_long()
        self.assertEqual(self.host(), "new")

    def test_a_call_fails_if_the_registry_refuses_its_token(self) -> None:
        self.wait_long()
        self.break_watches(lambda _: refuse(401, "unauthorized"))
        self.assertRaises(UnauthorizedError, self.host)

    def test_no_call_waits_for_a_registry_that_does_not_respond(self) -> None:
        released, responded = threading.Event(), threading.Event()
        self.addCleanup(released.set)

        def hang(_: Received) -> Behaviour | None:
            released.wait(PATIENCE_SECONDS)
            responded.set()
            return None

        self.break_watches(hang)
        self.assertEqual(self.host(), "old")
        self.time.now += 60
        self.assertEqual(asyncio.run(self.services.begin_async("http", "s", "/", "", "GET", {})).target.host, "old")
        self.assertFalse(responded.is_set())
        released.set()
        self.registry.await_that(lambda: self.host() == "new")


if __name__ == "__main__":
    unittest.main()
