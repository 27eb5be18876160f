"""Reads from memory: which watch keeps them up to date, and what they return while none does."""

import asyncio
import copy
import gc
import json
import os
import pickle
import threading
import unittest
from collections.abc import Callable
from typing import Any
from unittest import mock

import support  # noqa: F401
from patience import PATIENCE_SECONDS, await_that
from support.fake_clock import FakeClock
from support.fake_registry import FakeRegistry
from support.forking import in_forked_child
from support.scripted_server import Behaviour, Received, Respond, refuse

from chora_manifest_client import (
    CachedRegistry,
    ManifestClient,
    ServiceNotFoundError,
    UnauthorizedError,
    UnavailableError,
    ValidationError,
    cached_registry,
    service_view,
)
from chora_manifest_client.keep_times import KeepTimes
from chora_manifest_client.watch_events import WatchEvent

UNAVAILABLE = refuse(503, "service_unavailable", retryable=True)


def is_watch(request: Received) -> bool:
    return request.path.startswith("/v1/watch")


class Base(unittest.TestCase):
    def setUp(self) -> None:
        self.registry = FakeRegistry()
        self.addCleanup(self.registry.stop)
        self.time = FakeClock(chance=0.0)
        self.client = ManifestClient(self.registry.url, retries=0, environment=self.time.environment)
        self.addCleanup(self.client.close)
        self.cache = CachedRegistry(self.client)
        self.addCleanup(self.cache.close)
        self.registry.list_instance("s", "s-1")

    def ids(self, name: str = "s", **filters: Any) -> list[str]:
        return [each["id"] for each in self.cache.get_instances(name, **filters)]

    def watched_ids(self, name: str = "s", **filters: Any) -> list[str]:
        """The instances as the watch knows them."""
        self.ids(name, **filters)
        self.await_watches()
        return self.ids(name, **filters)

    def await_watches(self) -> None:
        """Waits until the watches cover all services, and have delivered everything."""
        self.registry.await_that(lambda: all(map(self._is_up_to_date, list(self.cache._views.values()))))

    def _is_up_to_date(self, view: service_view.ServiceView) -> bool:
        names: Any = [None] if view._has_all else view._services
        events = [
            event for event in self.registry.state.history if view._has_all or event.record["name"] in view._services
        ]
        last = events[-1].revision if events else self.registry.state.first_revision
        return all(view.is_up_to_date(name) for name in names) and view._position >= last

    def change_services_while_the_watch_grows(self) -> None:
        names = [f"s-{n}" for n in range(12)]
        end = threading.Event()

        def change() -> None:
            number = 0
            while not end.is_set():
                name, instance_id = names[number % 12], f"i-{number % 5}"
                if (name, instance_id) in self.registry.listed and number % 3 == 0:
                    self.registry.remove_instance(name, instance_id)
                else:
                    self.registry.list_instance(name, instance_id, ("up", "unhealthy")[number % 2])
                number += 1
                end.wait(0.001)

        changer = threading.Thread(target=change)
        changer.start()
        for name in names:
            self.ids(name)
            end.wait(0.03)
        end.set()
        changer.join()
        self.await_watches()
        for name in names:
            self.assertEqual(list(self.cache.get_instances(name)), self.client.get_instances(name))

    def break_watches(self, then: Callable[[Received], Behaviour | None] = lambda _: None) -> None:
        """Ends the watches and rejects new ones."""
        self.registry.instead = lambda request: UNAVAILABLE if is_watch(request) else then(request)
        self.registry.end_watches()
        self.registry.await_that(lambda: not any(view.is_live for view in self.cache._views.values()))


class UpToDate(Base):
    def test_a_service_that_has_ended_since_the_backup_of_a_restored_cluster_is_not_shown(self) -> None:
        ended = {"name": "ended", "id": "e-1", "status": "unknown"}
        for name in ("ended", None):
            with self.subTest(name):
                view = service_view.ServiceView(self.client._calls, (), None if name is None else ())
                view.load(name, [], 10**12, 0.0)
                view.load(name, [ended], 2 * 10**12, 0.0)
                self.assertEqual(view.get("ended"), ())

    def test_a_late_list_does_not_restore_a_service_that_has_ended(self) -> None:
        late = self.client._request_instances(None, ())
        self.cache.list_services()
        self.registry.remove_instance("s", "s-1")
        self.await_watches()
        [view] = self.cache._views.values()
        view.load(None, late.instances, late.revision, self.time.now)
        self.assertEqual(self.cache.list_services(), ())

    def test_thousands_of_reads_cost_one_request_and_one_watch(self) -> None:
        self.assertEqual(self.watched_ids(), ["s-1"])
        before = list(self.registry.log)
        for _ in range(5_000):
            self.time.now += 0.001
            self.cache.get_service("s")
        self.assertEqual(self.registry.log, before)
        self.assertEqual([path for _, path in before], ["/v1/services/s/instances", "/v1/watch?service=s&grouped=true&from=1"])

    def test_every_change_is_visible_without_a_request(self) -> None:
        self.watched_ids()
        changes: list[Any] = [
            (lambda: self.registry.list_instance("s", "s-3"), ["s-1 up", "s-3 up"]),
            (lambda: self.registry.list_instance("s", "s-0", "unknown"), ["s-1 up", "s-3 up", "s-0 unknown"]),
            (lambda: self.registry.list_instance("s", "s-1", "unhealthy"), ["s-3 up", "s-0 unknown", "s-1 unhealthy"]),
            (lambda: self.registry.remove_instance("s", "s-3"), ["s-0 unknown", "s-1 unhealthy"]),
            (lambda: self.registry.list_instance("other", "o-1"), ["s-0 unknown", "s-1 unhealthy"]),
            (lambda: self.registry.remove_instance("s", "s-0", "expired"), ["s-1 unhealthy"]),
            (lambda: self.registry.remove_instance("s", "s-1"), []),
        ]
        for change, expected in changes:
            change()
            self.await_watches()
            self.assertEqual([f"{each['id']} {each['status']}" for each in self.cache.get_instances("s")], expected)
        with self.assertRaises(ServiceNotFoundError):
            self.cache.get_service("s")
        self.assertEqual(len(self.registry.requests), 1)

    def test_one_watch_covers_all_services(self) -> None:
        # The server notices the end of a watch only when it sends something.
        self.enterContext(mock.patch("chora_manifest_client.testing.watches.PROGRESS_SECONDS", 0.5))
        threads = threading.active_count()
        names = [f"s-{n}" for n in range(40)]
        for name in names:
            self.ids(name)
        self.await_watches()
        self.assertEqual(self.registry.watches[-1].count("service="), 40)
        # The server has a thread for each of the two connections, too. Those of earlier watches end a little later.
        self.registry.await_that(lambda: threading.active_count() - threads <= 4)
        for name in names:
            self.registry.list_instance(name, "new")
        self.await_watches()
        self.assertEqual([self.ids(name) for name in names], [["new"]] * 40)
        self.assertEqual(len(self.registry.requests), 40)

    def test_no_change_is_lost_while_the_watch_grows(self) -> None:
        self.change_services_while_the_watch_grows()

    def test_changes_arrive_even_while_each_watch_begins_with_a_new_service(self) -> None:
        self.watched_ids()
        [view] = self.cache._views.values()

        def add_service(request: Received) -> None:
            if is_watch(request):
                view.load(f"new-{len(view._services)}", [], view._position, self.time.now)

        self.registry.instead = add_service
        self.ids("new")
        self.registry.list_instance("s", "s-2")
        self.registry.await_that(lambda: self.ids() == ["s-1", "s-2"])

    def test_a_change_between_the_first_request_and_the_watch_is_not_lost(self) -> None:
        self.watched_ids()
        [view] = self.cache._views.values()

        def respond_late(request: Received) -> Behaviour | None:
            if "/late/" not in request.path:
                return None
            response = self.registry.api.respond(request.method, request.path, request.headers)
            self.registry.list_instance("late", "late-1")
            self.registry.list_instance("s", "s-2")
            self.registry.await_that(lambda: view._position == self.registry.state.revision)
            return response

        self.registry.instead = respond_late
        self.assertEqual(self.ids("late"), [])
        self.await_watches()
        self.assertEqual(self.ids("late"), ["late-1"])

    def test_a_service_that_is_not_registered_yet_is_visible_as_soon_as_it_is(self) -> None:
        self.assertEqual(self.watched_ids("late"), [])
        self.time.now += 15
        self.assertEqual(self.ids("late"), [])
        self.registry.list_instance("late", "late-1")
        self.await_watches()
        self.assertEqual(self.cache.get_service("late")["id"], "late-1")
        self.assertEqual(len(self.registry.requests), 1)

    def test_the_registry_applies_all_filters(self) -> None:
        filters: list[dict[str, Any]] = [{"status": "up"}, {"version": "^1.2"}, {"tag": "core"}, {"metadata": {"zone": 1}}]
        good: dict[str, Any] = {"version": "1.2.3", "metadata": {"tags": ["core"], "zone": 1}}
        bad: dict[str, Any] = {"version": "2.0.0", "metadata": {}}
        self.registry.list_instance("s", "s-1", "up", **good)
        for each in filters:
            self.assertEqual(self.watched_ids(**each), ["s-1"])
        self.registry.list_instance("s", "s-1", "unhealthy", **bad)
        self.await_watches()
        for each in filters:
            self.assertEqual(self.ids(**each), [], each)
        self.registry.list_instance("s", "s-1", "up", **good)
        self.await_watches()
        for each in filters:
            self.assertEqual(self.ids(**each), ["s-1"], each)
        self.assertEqual(len(self.registry.requests), len(filters))

    def test_lists_all_services(self) -> None:
        self.registry.list_instance("a", "a-2")
        self.registry.list_instance("a", "a-1", "unhealthy")
        self.cache.list_services()
        self.await_watches()
        self.registry.list_instance("b", "b-1")
        self.registry.remove_instance("s", "s-1")
        self.await_watches()
        listed = self.cache.list_services()
        self.assertEqual([each["id"] for each in listed], ["a-2", "a-1", "b-1"])
        self.assertIs(self.cache.list_services(), listed, "nothing is copied")
        self.assertEqual(len(self.registry.requests), 1)

    def test_records_are_shared_and_read_only(self) -> None:
        self.registry.list_instance("s", "s-1", metadata={"tags": ["core"], "deep": {"a": [1]}})
        record: Any = self.cache.get_service("s")
        self.assertIs(record, self.cache.get_instances("s")[0])
        self.assertEqual([record], self.client.get_instances("s"))
        changes: list[Callable[[], Any]] = [
            lambda: record.update(name="t"),
            lambda: record.pop("name"),
            lambda: record["interfaces"].clear(),
            lambda: record["metadata"]["tags"].append("x"),
            lambda: record["metadata"]["deep"]["a"].__setitem__(0, 2),
        ]
        for change in changes:
            with self.assertRaisesRegex(TypeError, "copy.deepcopy"):
                change()
        for duplicate in (copy.deepcopy(record), pickle.loads(pickle.dumps(record)), json.loads(json.dumps(record))):
            self.assertEqual(duplicate, record)
            duplicate["metadata"]["tags"].append("x")
        self.assertEqual(record["metadata"]["tags"], ["core"])

    def test_instances_are_chosen_in_turn(self) -> None:
        self.registry.list_instance("s", "s-2")
        found = [self.cache.get_service("s")["id"] for _ in range(4)]
        self.assertEqual((sorted(found[:2]), found[:2]), (["s-1", "s-2"], found[2:]))

    def test_the_asynchronous_methods_need_no_thread_if_no_request_is_needed(self) -> None:
        async def main() -> None:
            self.assertEqual((await self.cache.get_service_async("s"))["id"], "s-1")
            await self.cache.list_services_async()
            self.registry.list_instance("s", "s-2")
            self.await_watches()
            self.client._threads.close()
            self.assertEqual([each["id"] for each in await self.cache.get_instances_async("s")], ["s-1", "s-2"])
            self.assertEqual(len(await self.cache.list_services_async()), 2)

        asyncio.run(main())


class Interrupted(Base):
    def test_a_first_read_that_fails_returns_what_another_thread_has_read_meanwhile(self) -> None:
        def fail_after_another_read(_: Received) -> Behaviour:
            self.registry.instead = None
            self.ids()
            return UNAVAILABLE

        self.registry.instead = fail_after_another_read
        with self.assertLogs("chora_manifest_client", "WARNING") as logs:
            self.assertEqual(self.ids(), ["s-1"])
        self.assertIn("returning instances from 0 s ago", logs.output[0])

    def test_the_watch_resumes_and_delivers_what_was_missed(self) -> None:
        self.watched_ids()
        self.break_watches()
        self.registry.list_instance("s", "s-2")
        self.registry.list_instance("s", "s-3")
        self.registry.remove_instance("s", "s-1")
        self.time.now += 10
        self.assertEqual(self.ids(), ["s-1"])
        self.registry.instead = None
        self.await_watches()
        self.assertEqual(self.ids(), ["s-2", "s-3"])
        self.assertEqual(len(self.registry.requests), 1)
        self.assertEqual(self.registry.watches[-1], "/v1/watch?service=s&grouped=true&from=1")

    def test_without_a_watch_instances_are_requested_again_after_their_lifetime(self) -> None:
        self.watched_ids()
        self.break_watches()
        self.registry.list_instance("s", "s-2")
        self.time.now += 29
        self.assertEqual(self.ids(), ["s-1"])
        self.time.now += 2
        for _ in range(100):
            self.assertEqual(self.ids(), ["s-1", "s-2"])
        self.assertEqual(len(self.registry.requests), 2)

    def test_a_silent_member_is_trusted_for_20_seconds_or_the_lifetime(self) -> None:
        self.cache = CachedRegistry(self.client, cache_ttl=2)
        self.watched_ids()
        self.time.now += 19
        self.ids()
        self.assertEqual(len(self.registry.requests), 1)
        self.time.now += 2
        self.ids()
        self.assertEqual(len(self.registry.requests), 2)

    def test_without_a_watch_a_missing_service_is_requested_again_after_a_second(self) -> None:
        self.registry.instead = lambda request: UNAVAILABLE if is_watch(request) else None
        for _ in range(2):
            with self.assertRaises(ServiceNotFoundError):
                self.cache.get_service("late")
        self.assertEqual(len(self.registry.requests), 1)
        self.registry.list_instance("late", "late-1")
        self.time.now += 1.1
        self.assertEqual(self.cache.get_service("late")["id"], "late-1")

    def test_the_last_known_instances_are_returned_for_the_given_time_if_no_member_can_be_reached(self) -> None:
        self.cache = CachedRegistry(self.client, keep=300)
        self.watched_ids()
        self.break_watches(lambda _: UNAVAILABLE)
        self.time.now += 31
        with self.assertLogs("chora_manifest_client", "WARNING") as logged:
            for _ in range(100):
                self.assertEqual(self.ids(), ["s-1"])
        self.assertIn("instances from 31 s ago", "".join(logged.output))
        self.assertEqual(len(self.registry.requests), 2, "one call in 2 s waits for the registry")
        self.time.now += 268.9
        self.assertEqual(self.ids(), ["s-1"])
        self.time.now += 0.2
        self.assert_unavailable_until_it_returns("s")

    def test_a_service_that_was_never_read_delays_only_the_first_read_of_an_outage(self) -> None:
        self.registry.instead = lambda _: UNAVAILABLE
        self.assert_unavailable_until_it_returns("s")

    def test_an_old_error_is_not_raised_again(self) -> None:
        self.registry.instead = lambda _: UNAVAILABLE
        with self.assertRaises(UnavailableError):
            self.ids()
        self.registry.instead = None
        self.time.now += 5
        self.assertEqual(self.ids(), ["s-1"])

    def assert_unavailable_until_it_returns(self, name: str) -> None:
        with self.assertRaises(UnavailableError):
            self.ids(name)
        requests = len(self.registry.requests)
        self.time.background.clear()
        for seconds in (0.1, 2.1):
            self.time.now += seconds
            with self.assertRaises(UnavailableError):
                self.ids(name)
        self.assertEqual(len(self.registry.requests), requests, "these reads sent no request themselves")
        self.registry.instead = None
        self.time.run_background()
        self.assertEqual(self.ids(name), ["s-1"])

    def test_only_the_first_read_of_an_outage_waits_for_the_registry(self) -> None:
        self.watched_ids()
        self.break_watches(lambda _: UNAVAILABLE)
        self.time.now += 31
        self.assertEqual(self.ids(), ["s-1"])
        requests = len(self.registry.requests)
        for _ in range(3):
            self.time.now += 2.1
            self.time.background.clear()
            self.assertEqual(self.ids(), ["s-1"])
            self.assertEqual(len(self.registry.requests), requests, "the read sent no request itself")
            self.assertEqual(len(self.time.background), 1)
        self.registry.list_instance("s", "s-2")
        self.registry.instead = lambda request: UNAVAILABLE if is_watch(request) else None
        self.time.run_background()
        self.assertEqual(self.ids(), ["s-1", "s-2"])

    def test_an_error_after_an_outage_is_raised_by_the_next_read(self) -> None:
        self.watched_ids()
        self.break_watches(lambda _: UNAVAILABLE)
        self.time.now += 31
        self.ids()
        self.registry.instead = lambda request: UNAVAILABLE if is_watch(request) else refuse(401, "unauthorized")
        self.time.now += 2.1
        self.assertEqual(self.ids(), ["s-1"])
        self.time.run_background()
        with self.assertRaises(UnauthorizedError):
            self.ids()

    def test_an_error_of_the_registry_is_raised(self) -> None:
        self.watched_ids()
        self.break_watches(lambda _: refuse(401, "unauthorized"))
        self.time.now += 31
        with self.assertRaises(UnauthorizedError):
            self.ids()

    def test_the_page_of_a_proxy_is_an_outage(self) -> None:
        self.watched_ids()
        self.break_watches(lambda _: Respond(200, raw=b"<html>"))
        self.time.now += 31
        self.assertEqual(self.ids(), ["s-1"])

    def test_instances_are_unknown_and_never_missing_after_a_restart_of_the_registry(self) -> None:
        self.client.register("s", "1.0.0", {"CLI": "s"}, instance_id="s-2")
        self.registry.remove_instance("s", "s-1")
        self.watched_ids()
        self.registry.state.restart()
        self.registry.await_that(lambda: self.cache.get_service("s")["status"] == "unknown")
        self.client.heartbeat("s", "s-2")
        self.registry.await_that(lambda: self.cache.get_service("s")["status"] == "up")

    def test_presumed_instances_keep_their_share_and_meet_a_filter_by_up(self) -> None:
        for id in ("s-2", "s-3"):
            self.client.register("s", "1.0.0", {"CLI": "s"}, instance_id=id)
        self.registry.remove_instance("s", "s-1")
        self.registry.state.restart()
        self.client.heartbeat("s", "s-2")
        self.assertEqual({self.client.get_service("s")["id"] for _ in range(2)}, {"s-2", "s-3"})
        self.assertEqual({self.client.resolve(["s"])["s"]["id"] for _ in range(2)}, {"s-2"})
        self.cache.get_instances("s", status="up")
        self.await_watches()
        self.registry.await_that(lambda: len(self.cache.get_instances("s", status="up")) == 2)

    def test_a_filter_by_up_keeps_instances_that_are_unknown_after_a_restart_of_the_registry(self) -> None:
        for id in ("s-2", "s-3"):
            self.client.register("s", "1.0.0", {"CLI": "s"}, instance_id=id)
        self.registry.list_instance("s", "s-4", "unhealthy")
        self.registry.remove_instance("s", "s-1")
        reads: list[Callable[[], Any]] = [
            lambda: self.cache.get_instances("s", status="up"),
            lambda: self.cache.list_services(status="up"),
        ]
        for read in reads:
            self.assertEqual([each["id"] for each in read()], ["s-2", "s-3"])
        self.await_watches()
        self.registry.state.restart()
        self.registry.await_that(lambda: all(read()[0]["status"] == "unknown" for read in reads))
        for read in reads:
            self.assertEqual([each["id"] for each in read()], ["s-2", "s-3"])
        self.client.heartbeat("s", "s-2")
        self.registry.remove_instance("s", "s-3", "expired")
        self.await_watches()
        for read in reads:
            self.assertEqual([(each["id"], each["status"]) for each in read()], [("s-2", "up")])
        self.break_watches()
        self.registry.state.restart()
        self.time.now += 31
        for read in reads:
            self.assertEqual([(each["id"], each["status"]) for each in read()], [("s-2", "unknown")], "without a watch")

    def test_a_service_stays_until_it_registers_again_after_the_registry_lost_its_data(self) -> None:
        self.registry.list_instance("t", "t-1")
        self.watched_ids("t")
        self.assertEqual(self.watched_ids(), ["s-1"])
        self.registry.lose_everything()
        self.await_watches()
        self.assertEqual((self.ids("s"), self.ids("t")), (["s-1"], ["t-1"]))
        self.registry.list_instance("s", "s-9")
        self.await_watches()
        self.assertEqual((self.ids("s"), self.ids("t")), (["s-9"], ["t-1"]), "each service by itself")

    def test_a_read_that_drops_the_last_known_instances_keeps_one_that_has_just_registered(self) -> None:
        view = service_view.ServiceView(self.client._calls, services=["s"], keep=KeepTimes.all_of(0.0))
        view.load("s", [{"name": "s", "id": "s-1", "status": "up"}], 10**12, self.time.now)
        view.load("s", [], 2 * 10**12, self.time.now)
        lock = view._lock

        def register_while_the_read_waits() -> None:
            view._lock = lock
            view.load("s", [{"name": "s", "id": "s-9", "status": "up"}], 2 * 10**12 + 1, self.time.now)

        view._lock = mock.MagicMock(**{"__enter__.side_effect": register_while_the_read_waits})
        self.assertEqual([each["id"] for each in view.get("s")], ["s-9"])

    def test_a_service_that_does_not_register_again_is_gone_after_5_minutes(self) -> None:
        self.watched_ids()
        self.cache.list_services()
        self.await_watches()
        self.registry.lose_everything()
        self.await_watches()
        for _ in range(14):
            self.time.now += 20
            self.assertEqual((self.ids(), len(self.cache.list_services())), (["s-1"], 1))
        self.time.now += 21
        self.assertEqual((self.ids(), self.cache.list_services()), ([], ()))

    def test_a_service_that_ended_is_gone_at_once_although_the_registry_no_longer_has_the_change(self) -> None:
        for name in ("s", "t"):
            self.registry.list_instance(name, f"{name}-1")
            self.watched_ids(name)
        self.cache.list_services()
        self.await_watches()
        self.break_watches()
        self.registry.remove_instance("s", "s-1")
        self.registry.state.compact()
        self.registry.instead = None
        self.await_watches()
        self.assertEqual((self.ids("s"), self.ids("t"), len(self.cache.list_services())), ([], ["t-1"], 1))

    def test_only_a_new_registration_replaces_instances_of_an_earlier_cluster(self) -> None:
        self.registry.list_instance("t", "t-1")
        self.watched_ids("t")
        self.watched_ids("s")
        self.registry.lose_everything()
        self.registry.list_instance("t", "t-2")
        self.await_watches()
        self.break_watches()
        self.registry.remove_instance("t", "t-2")
        # As if so many services had registered again that the history does not have all changes.
        self.registry.state.compact()
        self.registry.instead = None
        self.await_watches()
        self.assertEqual((self.ids("s"), self.ids("t")), (["s-1"], []))

    def test_a_filter_by_status_keeps_only_instances_that_were_up_after_the_registry_lost_its_data(self) -> None:
        self.registry.list_instance("t", "t-1", "unhealthy")
        self.assertEqual(self.watched_ids("s", status="up"), ["s-1"])
        self.assertEqual(self.watched_ids("t", status="unhealthy"), ["t-1"])
        self.registry.lose_everything()
        self.await_watches()
        self.assertEqual((self.ids("s", status="up"), self.ids("t", status="unhealthy")), (["s-1"], []))
        self.registry.list_instance("s", "s-1")
        self.registry.list_instance("s", "s-1", "unhealthy")
        self.await_watches()
        self.assertEqual(self.ids("s", status="up"), [])

    def test_without_a_watch_a_service_that_ended_is_gone_with_the_next_request(self) -> None:
        self.registry.instead = lambda request: UNAVAILABLE if is_watch(request) else None
        self.registry.list_instance("t", "t-1")
        self.assertEqual((self.ids("s"), len(self.cache.list_services())), (["s-1"], 2))
        self.registry.remove_instance("s", "s-1", "expired")
        self.time.now += 31
        self.assertEqual((self.ids("s"), len(self.cache.list_services())), ([], 1))

    def test_without_a_watch_a_service_stays_until_it_registers_again_after_the_registry_lost_its_data(self) -> None:
        self.registry.instead = lambda request: UNAVAILABLE if is_watch(request) else None
        self.registry.list_instance("t", "t-1")

        def read() -> Any:
            return self.ids("s"), self.ids("t"), [each["id"] for each in self.cache.list_services()]

        self.assertEqual(read(), (["s-1"], ["t-1"], ["s-1", "t-1"]))
        self.registry.lose_everything()
        for _ in range(3):
            self.time.now += 31
            self.assertEqual(read(), (["s-1"], ["t-1"], ["s-1", "t-1"]))
        self.registry.list_instance("s", "s-9")
        self.time.now += 31
        self.assertEqual(read(), (["s-9"], ["t-1"], ["s-9", "t-1"]))
        # The 5 minutes count from the request that found the new cluster.
        self.time.now += 6 * 31
        self.assertEqual(read(), (["s-9"], ["t-1"], ["s-9", "t-1"]))
        self.time.now += 31
        self.assertEqual(read(), (["s-9"], [], ["s-9"]))

    def test_without_a_watch_instances_of_an_earlier_cluster_are_visible_when_it_returns(self) -> None:
        self.registry.instead = lambda request: UNAVAILABLE if is_watch(request) else None
        earlier_revision = self.registry.state.revision
        self.registry.lose_everything()
        self.registry.list_instance("s", "s-2")
        self.assertEqual(self.ids(), ["s-2"])
        self.registry.state.revision = earlier_revision
        self.registry.list_instance("s", "s-3")
        self.time.now += 31
        self.assertEqual(self.ids(), ["s-2", "s-3"])

    def test_all_services_follow_an_earlier_cluster_that_a_request_finds_before_the_watch(self) -> None:
        state = self.registry.state
        earlier_revision = state.revision
        self.registry.lose_everything()
        self.registry.list_instance("s", "s-2")
        self.assertEqual(self.watched_ids(), ["s-2"])
        # The stream stays open and silent, like that of a machine that was switched off.
        with state.changed:
            state.revision = state.first_revision = state.founding_revision = earlier_revision
            state.history, state.instances = [], {}
        self.registry.list_instance("s", "s-3")
        self.assertEqual(self.ids("other"), [])
        self.registry.await_that(lambda: self.ids() == ["s-3"])
        self.registry.list_instance("s", "s-4")
        self.registry.await_that(lambda: self.ids() == ["s-3", "s-4"])

    def test_reads_never_go_back_while_watches_and_requests_take_turns(self) -> None:
        with ManifestClient(self.registry.url) as client, CachedRegistry(client, cache_ttl=0.005) as cache:
            end = threading.Event()
            wrong: list[str] = []
            reads = [0] * 4

            def read(number: int) -> None:
                last = 0
                while not end.is_set():
                    revision = max(each["revision"] for each in cache.get_instances("s"))
                    if revision < last:
                        wrong.append(f"{revision} after {last}")
                    last = revision
                    reads[number] += 1

            threads = [threading.Thread(target=read, args=(number,)) for number in range(len(reads))]
            for thread in threads:
                thread.start()
            for n in range(120):
                self.registry.list_instance("s", f"s-{n % 7}", ("up", "unhealthy")[n % 2])
                if n % 10 == 0:
                    self.registry.end_watches()
                end.wait(0.002)
            last = self.registry.state.revision
            self.registry.await_that(lambda: last in {each["revision"] for each in cache.get_instances("s")})
            end.set()
            for thread in threads:
                thread.join(PATIENCE_SECONDS)
        self.assertEqual(wrong, [])
        self.assertGreater(min(reads), 0)


class Limits(Base):
    def test_a_filter_that_is_not_read_any_more_makes_room_for_another_watch(self) -> None:
        with mock.patch.object(cached_registry, "MAX_WATCHES", 2):
            for status in ("up", "unhealthy", "unknown"):
                self.ids(status=status)
            first = next(iter(self.cache._views.values()))
            self.assertEqual(sum(view.is_watching for view in self.cache._views.values()), 2)
            for _ in range(13):
                self.time.now += 29
                self.ids(status="unhealthy"), self.ids(status="unknown")
            self.registry.await_that(lambda: not first.is_watching)
            self.assertEqual(sum(view.is_watching for view in self.cache._views.values()), 2)

    def test_services_whose_names_do_not_fit_into_a_url_are_watched_with_all_others(self) -> None:
        with mock.patch.object(service_view, "MAX_SERVICES", 2):
            for name in ("a", "b", "c"):
                self.registry.list_instance(name, "one")
                self.watched_ids(name)
            self.assertNotIn("service=", self.registry.watches[-1])
            self.registry.list_instance("c", "two")
            self.await_watches()
            self.assertEqual(self.ids("c"), ["one", "two"])
            self.break_watches()
            self.registry.remove_instance("a", "one")
            self.registry.state.compact()
            self.registry.instead = None
            self.await_watches()
            self.assertEqual((self.ids("a"), self.ids("b"), self.ids("c")), ([], ["one"], ["one", "two"]))
            self.assertEqual(len(self.registry.requests), 3)
            [view] = self.cache._views.values()
            self.assertEqual(list(view._services), ["a", "b", "c"], "nothing else is kept")

    def test_no_change_is_lost_while_a_watch_of_all_services_grows(self) -> None:
        with mock.patch.object(service_view, "MAX_SERVICES", 2):
            self.change_services_while_the_watch_grows()

    def test_a_watch_of_all_services_changes_no_service_that_was_added_since_it_began(self) -> None:
        view = service_view.ServiceView(self.client._calls, services=["s"])
        view.load("late", [], 5, 0.0)
        record: Any = {"name": "late", "id": "late-2", "status": "up"}
        # The next watch of the service begins after revision 5. It would skip an event in between that was not applied.
        view._take(WatchEvent("registered", record, 9), frozenset(["s"]))
        self.assertEqual((view.get("late"), view._revision_of("late")), ((), 5))

    def test_a_rejected_watch_is_tried_again_with_the_next_request(self) -> None:
        self.registry.instead = lambda request: refuse(404, "not_found") if is_watch(request) else None
        self.ids()
        [view] = self.cache._views.values()
        self.registry.await_that(lambda: not view.is_watching)
        self.ids()
        self.assertEqual(len(self.registry.requests), 1)
        self.registry.instead = None
        self.time.now += 31
        self.assertEqual(self.watched_ids(), ["s-1"])
        self.assertEqual(len(self.registry.requests), 2)

    def test_works_without_threads(self) -> None:
        with mock.patch.object(service_view.ServiceView, "start", side_effect=RuntimeError("can't start new thread")):
            for _ in range(2):
                self.assertEqual(self.ids(), ["s-1"])
        self.assertEqual(len(self.registry.requests), 1)

    def test_every_end_ends_the_threads(self) -> None:
        def drop() -> None:
            self.cache = CachedRegistry(self.client)
            gc.collect()

        ends: dict[str, Callable[[], Any]] = {
            "close": lambda: self.cache.close(),
            "clear": lambda: self.cache.clear(),
            "no reference": drop,
            "close of the client": lambda: self.client.close(),
        }
        for name, end in ends.items():
            with self.subTest(name):
                self.cache = CachedRegistry(self.client)
                self.watched_ids()
                [view] = self.cache._views.values()
                end()
                self.registry.await_that(lambda: not view.is_watching)

    def test_wrong_arguments_are_named(self) -> None:
        cases: list[Any] = [{"cache_ttl": 0}, {"keep": "5"}]
        for wrong in cases:
            with self.subTest(wrong), self.assertRaises(ValidationError) as caught:
                CachedRegistry(self.client, **wrong)
            self.assertEqual(caught.exception.field, next(iter(wrong)))
        with self.assertRaises(ValidationError) as caught:
            CachedRegistry("http://localhost:8500")  # type: ignore[arg-type]
        self.assertEqual(caught.exception.field, "client")
        with self.assertRaises(ValidationError):
            self.cache.get_service("A")

    @unittest.skipUnless(hasattr(os, "fork"), "this system cannot fork")
    def test_a_forked_child_watches_by_itself(self) -> None:
        self.watched_ids()

        def child() -> None:
            self.assertEqual(self.ids(), ["s-1"])
            [view] = self.cache._views.values()
            await_that(lambda: view.is_live)
            self.cache.close()

        self.assertEqual(in_forked_child(child), 0)
        self.registry.list_instance("s", "s-2")
        self.await_watches()
        self.assertEqual(self.ids(), ["s-1", "s-2"])
        self.assertEqual(len(self.registry.watches), 2)


class WithoutWatches(Base):
    def test_requests_again_after_the_ttl(self) -> None:
        self.cache = CachedRegistry(self.client, cache_ttl=5, watch=False)
        self.assertEqual(self.ids(), ["s-1"])
        self.assertFalse(any(view.is_watching for view in self.cache._views.values()))
        self.registry.list_instance("s", "s-2")
        self.assertEqual(self.ids(), ["s-1"])
        self.time.now += 6
        self.assertEqual(self.ids(), ["s-1", "s-2"])


if __name__ == "__main__":
    unittest.main()
