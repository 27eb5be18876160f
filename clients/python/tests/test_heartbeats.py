"""Heartbeats in the background, from threads and from event loops: the same promises for both."""

import asyncio
import logging
import os
import threading
import unittest
from collections.abc import Awaitable, Callable
from typing import Any
from unittest import mock

import support  # noqa: F401
from patience import PATIENCE_SECONDS, await_that, in_time
from support.fake_registry import FakeRegistry
from support.forking import in_forked_child
from support.scripted_server import Behaviour, HangUp, Received, Respond, StaySilent, refuse
from support.virtual_time import VirtualTime

from chora_manifest_client import (
    AsyncHeartbeatManager,
    HeartbeatManager,
    LeaseMismatchError,
    ManifestClient,
    ManifestError,
    OutcomeUnknownError,
    ServiceNotFoundError,
    UnavailableError,
    ValidationError,
    token_function,
)


class Base(unittest.TestCase):
    def setUp(self) -> None:
        self.registry = FakeRegistry()
        self.addCleanup(self.registry.stop)
        self.client = ManifestClient(self.registry.url, retries=0)
        self.addCleanup(self.client.close)

    def register(self, **more: Any) -> str:
        return self.client.register("s", "1.0.0", {"CLI": "s"}, {"tags": ["a"]}, **more)

    def refuse_heartbeats(self, behaviour: Behaviour) -> None:
        self.registry.instead = lambda request: behaviour if request.method == "PUT" else None


class Threaded(Base):
    def start(self, instance_id: str, **options: Any) -> HeartbeatManager:
        manager = HeartbeatManager(self.client, "s", instance_id, **options)
        manager.start()
        self.addCleanup(manager.stop)
        return manager

    def test_renews_as_often_as_the_registry_asked_until_it_is_stopped_and_then_deregisters(self) -> None:
        manager = self.start(self.register())
        self.assertEqual(manager.interval_seconds, 0.02)
        self.registry.await_count("PUT", 3)
        self.assertTrue(manager.is_running)
        manager.stop()
        self.assertEqual(self.registry.listed, {})
        self.assertEqual(self.registry.log[-1][0], "DELETE")
        manager._thread.join(PATIENCE_SECONDS)  # type: ignore[union-attr]
        self.assertFalse(manager.is_running)
        manager.stop()
        self.assertEqual(self.registry.count("DELETE"), 1)

    def test_an_interval_may_be_shorter_than_the_registry_asks_but_not_longer(self) -> None:
        self.registry.heartbeat_interval = 10.0
        intervals = [self.start(self.register(), interval=each).interval_seconds for each in (7, 60)]
        self.assertEqual(intervals, [7.0, 10.0])
        with self.assertRaises(ValidationError) as caught:
            HeartbeatManager(self.client, "s", "s-1", 0)
        self.assertEqual(caught.exception.field, "interval")

    def test_follows_a_shorter_interval_as_soon_as_it_is_registered_with_one(self) -> None:
        self.registry.state.ttl.update(heartbeat_interval=600, unhealthy_after=1_800, remove_after=3_600)
        manager = self.start(self.register())
        self.registry.heartbeat_interval = 0.02
        self.register(instance_id=manager.instance_id)
        self.registry.await_count("PUT", 2)

    def test_an_instance_of_another_client_is_renewed_every_ten_seconds(self) -> None:
        self.assertEqual(HeartbeatManager(self.client, "s", "s-1").interval_seconds, 10.0)

    def test_an_instance_of_another_client_is_renewed_after_it_was_deregistered_and_returned(self) -> None:
        with ManifestClient(self.registry.url) as other:
            other.register("s", "1.0.0", {"CLI": "s"}, instance_id="s-1")
            self.client.deregister("s", "s-1")
            other.register("s", "1.0.0", {"CLI": "s"}, instance_id="s-1")
        with HeartbeatManager(self.client, "s", "s-1", 0.02):
            self.registry.await_count("PUT", 2)

    def test_stops_at_once_however_long_the_interval_and_however_silent_the_registry(self) -> None:
        ttl = {"heartbeat_interval": 20_000, "unhealthy_after": 40_000, "remove_after": 80_000}
        manager = self.start(self.register(ttl=ttl))
        with in_time():
            manager.stop()
            assert manager._thread
            manager._thread.join()
        self.refuse_heartbeats(StaySilent())
        manager = self.start(self.register())
        self.registry.await_count("PUT", 1)
        manager.stop()
        self.assertTrue(manager._thread and manager._thread.is_alive(), "the stop has waited for the heartbeat")
        self.assertEqual(self.registry.listed, {})

    def test_registers_the_same_again_where_the_registry_lost_the_instance(self) -> None:
        again: list[str] = []
        for answer in [None, refuse(404, "service_not_found")]:
            with self.subTest(answer):
                instance_id = self.register()
                manager = self.start(instance_id, on_reregistered=again.append)
                if answer is None:
                    self.registry.lose_everything()
                else:
                    self.refuse_heartbeats(answer)
                self.registry.await_that(lambda: ("s", instance_id) in self.registry.listed and bool(again))
                self.registry.instead = None
                first, last = self.registry.bodies[0], self.registry.bodies[-1]
                self.assertEqual({**last, "id": first["id"]}, {**first, "lease_id": last["lease_id"]})
                beats = self.registry.count("PUT")
                self.registry.await_count("PUT", beats + 2)
                self.assertEqual((again.pop(), manager.failures), (instance_id, 0))
                manager.stop()

    def test_counts_failures_and_tells_of_them_and_of_the_end_of_them(self) -> None:
        failures: list[int] = []
        recovered: list[int] = []
        self.refuse_heartbeats(refuse(503, "service_unavailable", retryable=True))
        manager = self.start(
            self.register(), on_failure=lambda error, count: failures.append(count), on_recovered=recovered.append
        )
        self.registry.await_that(lambda: len(failures) >= 3)
        self.assertIsInstance(manager.last_error, UnavailableError)
        self.registry.instead = None
        self.registry.await_that(lambda: bool(recovered))
        self.assertEqual(failures[:3], [1, 2, 3])
        self.assertEqual(recovered, [len(failures)])
        self.assertEqual((manager.failures, manager.consecutive_failures), (len(failures), 0))

    def test_a_token_function_that_hangs_fails_heartbeats_until_it_returns(self) -> None:
        may_return, hangs = threading.Event(), threading.Event()
        self.addCleanup(may_return.set)
        runs: list[bool] = []

        def token() -> str:
            if hangs.is_set():
                runs.append(True)
                may_return.wait(PATIENCE_SECONDS)
            return "t"

        with ManifestClient(self.registry.url, auth_token=token, timeout=0.2) as client:
            with HeartbeatManager(client, "s", self.register(), 0.02) as manager:
                self.registry.await_that(lambda: manager.heartbeats >= 1)
                hangs.set()
                await_that(lambda: runs)
                failures = manager.failures
                self.registry.await_that(lambda: manager.failures >= failures + 2)
                self.assertIn("auth_token", str(manager.last_error))
                self.assertEqual(len(runs), 1)
                hangs.clear()
                may_return.set()
                beats = manager.heartbeats
                self.registry.await_that(lambda: manager.heartbeats > beats)

    def test_heartbeats_continue_although_one_call_of_the_token_function_never_returns(self) -> None:
        may_return = threading.Event()
        self.addCleanup(may_return.set)
        hangs: list[bool] = []

        def token() -> str:
            if hangs and hangs.pop():
                may_return.wait()
            return "t"

        with mock.patch.object(token_function, "_FIRST_PATIENCE_SECONDS", 0.1):
            with ManifestClient(self.registry.url, auth_token=token, timeout=0.2) as client:
                instance_id = self.register()
                hangs.append(True)
                with HeartbeatManager(client, "s", instance_id, 0.02) as manager:
                    self.registry.await_that(lambda: manager.heartbeats >= 1)
                    self.assertGreater(manager.failures, 0)

    def test_a_deregistration_has_the_usual_time_long_after_one_that_found_no_member(self) -> None:
        fake_time = VirtualTime(self)
        with ManifestClient(self.registry.url, retries=0, environment=fake_time.environment) as client:
            instance_id = self.register()
            self.registry.instead = lambda _: refuse(503, "service_unavailable", retryable=True)
            self.assertRaises(UnavailableError, client.deregister, "s", instance_id)
            fake_time.now += 30
            self.registry.instead = lambda _: fake_time.advance(0.4)
            client.deregister("s", instance_id)
        self.assertEqual(self.registry.listed, {})

    def test_a_hook_that_raises_does_not_end_the_heartbeats(self) -> None:
        def explode(*_: Any) -> None:
            raise SystemExit("the program's mistake")

        self.refuse_heartbeats(refuse(500, "internal_error", retryable=True))
        self.start(self.register(), on_failure=explode)
        self.registry.await_count("PUT", 3)

    def test_a_logging_handler_that_raises_does_not_end_the_heartbeats(self) -> None:
        class Broken(logging.Handler):
            def emit(self, _: logging.LogRecord) -> None:
                raise ConnectionError("the log server is down")

        logger, handler = logging.getLogger("chora_manifest_client"), Broken()
        logger.addHandler(handler)
        self.addCleanup(logger.removeHandler, handler)
        manager = self.start(self.register())
        self.registry.lose_everything()
        self.registry.await_that(lambda: manager.reregistrations == 1 and manager.heartbeats >= 3)

    def test_a_hook_may_stop_the_heartbeats(self) -> None:
        def give_up(error: Exception, count: int) -> None:
            manager.stop()

        self.refuse_heartbeats(refuse(500, "internal_error", retryable=True))
        manager = HeartbeatManager(self.client, "s", self.register(), on_failure=give_up)
        manager.start()
        self.registry.await_count("DELETE", 1)
        manager._thread.join(PATIENCE_SECONDS)  # type: ignore[union-attr]
        self.assertFalse(manager.is_running)

    def test_an_answer_that_is_no_registry_s_is_a_failure_like_any_other(self) -> None:
        self.refuse_heartbeats(Respond(200, raw=b"<html>" + b"[" * 100_000))
        manager = self.start(self.register())
        self.registry.await_that(lambda: manager.failures >= 2)
        self.assertTrue(manager.is_running)

    def test_leaves_the_instance_to_the_process_that_registered_it_last(self) -> None:
        errors: list[Exception] = []
        manager = self.start(self.register(instance_id="s-1"), on_failure=lambda error, _: errors.append(error))
        with self.assertLogs("chora_manifest_client") as logged:
            with ManifestClient(self.registry.url) as other:
                other.register("s", "2.0.0", {"CLI": "s"}, instance_id="s-1")
            self.registry.await_count("POST", self.registry.count("POST") + 3)
        self.assertEqual((manager.is_superseded, manager.is_running, manager.failures), (True, True, 1))
        self.assertIsInstance(errors.pop(), LeaseMismatchError)
        self.assertEqual((errors, len(logged.output)), ([], 1))
        manager.stop()
        self.assertEqual(self.registry.listed["s", "s-1"]["version"], "2.0.0")
        self.assertEqual(self.registry.count("DELETE"), 0)

    def test_registers_again_after_the_process_that_registered_the_same_instance_has_ended(self) -> None:
        recovered: list[int] = []
        manager = self.start(self.register(instance_id="s-1"), on_recovered=recovered.append)
        for takeover in (1, 2):
            with ManifestClient(self.registry.url) as other:
                other.register("s", "2.0.0", {"CLI": "s"}, instance_id="s-1")
                self.registry.await_that(lambda: manager.is_superseded)
                other.deregister("s", "s-1")
            self.registry.await_that(lambda: manager.reregistrations == takeover and len(recovered) == takeover)
            self.assertFalse(manager.is_superseded)
            beats = manager.heartbeats
            self.registry.await_that(lambda: manager.heartbeats > beats + 1)
        self.assertEqual((self.registry.listed["s", "s-1"]["version"], manager.failures), ("1.0.0", 2))
        manager.stop()
        self.assertEqual(self.registry.listed, {})

    def test_an_outage_while_another_process_has_the_instance_is_no_failure(self) -> None:
        manager = self.start(self.register(instance_id="s-1"))
        with ManifestClient(self.registry.url) as other:
            other.register("s", "2.0.0", {"CLI": "s"}, instance_id="s-1")
        self.registry.await_that(lambda: manager.is_superseded)
        self.registry.instead = lambda _: refuse(503, "service_unavailable", retryable=True)
        attempts = self.registry.count("POST")
        self.registry.await_count("POST", attempts + 3)
        self.registry.instead = None
        self.registry.remove_instance("s", "s-1")
        self.registry.await_that(lambda: manager.reregistrations == 1)
        self.assertEqual(manager.failures, 1)

    def test_does_not_deregister_what_was_registered_by_somebody_else_since_the_last_heartbeat(self) -> None:
        self.registry.heartbeat_interval = 10.0
        manager = self.start(self.register(instance_id="s-1"))
        with ManifestClient(self.registry.url) as other:
            other.register("s", "2.0.0", {"CLI": "s"}, instance_id="s-1")
        manager.stop()
        self.assertIn(("s", "s-1"), self.registry.listed)

    def test_goes_on_with_the_lease_of_a_registration_that_the_program_made_anew(self) -> None:
        manager = self.start(self.register(instance_id="s-1"))
        for _ in range(20):
            self.client.register("s", "2.0.0", {"CLI": "s"}, instance_id="s-1")
        beats = manager.heartbeats
        self.registry.await_that(lambda: manager.heartbeats > beats + 2)
        self.assertFalse(manager.is_superseded)

    def lose_the_response_to_a_registration(self) -> HeartbeatManager:
        """The registry loses its data and the instance is registered again, but the heartbeats do not learn the lease."""
        manager = self.start(self.register(instance_id="s-1"))

        def lose_responses(request: Received) -> Behaviour | None:
            if request.method != "POST":
                return None
            self.registry.api.respond(request.method, request.path, request.headers, request.body)
            return refuse(504, "outcome_unknown", retryable=True)

        self.registry.instead = lose_responses
        self.registry.lose_everything()
        self.registry.await_that(lambda: isinstance(manager.last_error, OutcomeUnknownError))
        return manager

    def test_learns_the_lease_of_a_registration_whose_response_was_lost(self) -> None:
        manager = self.lose_the_response_to_a_registration()
        lease_id = self.registry.listed["s", "s-1"]["lease_id"]
        self.registry.instead = None
        self.registry.await_that(lambda: manager.reregistrations == 1 and manager.heartbeats >= 3)
        self.assertEqual(self.registry.listed["s", "s-1"]["lease_id"], lease_id)
        manager.stop()
        self.assertEqual(self.registry.listed, {})

    def test_deregisters_when_it_stops_after_a_response_was_lost(self) -> None:
        manager = self.lose_the_response_to_a_registration()
        self.respond_when_it_deregisters()
        manager.stop()
        self.assertEqual(self.registry.listed, {})

    def respond_when_it_deregisters(self) -> None:
        """Not earlier: a heartbeat would learn the lease."""
        assert self.registry.instead is not None
        before: Callable[[Received], Behaviour | None] = self.registry.instead
        self.registry.instead = lambda request: None if self.registry.count("DELETE") else before(request)

    def test_stop_leaves_the_instance_to_whoever_registered_it_after_a_response_was_lost(self) -> None:
        manager = self.lose_the_response_to_a_registration()
        self.registry.list_instance("s", "s-1", version="2.0.0")
        self.respond_when_it_deregisters()
        with self.assertRaises(LeaseMismatchError):
            self.client.update("s", "s-1", version="1.0.1")
        manager.stop()
        self.assertEqual(self.registry.listed["s", "s-1"]["version"], "2.0.0")

    def test_a_first_registration_that_never_arrived_removes_no_other_instance(self) -> None:
        self.registry.list_instance("s", "s-1", version="2.0.0", lease_id=7)
        self.registry.instead = lambda _: HangUp()
        with self.assertRaises(OutcomeUnknownError):
            self.register(instance_id="s-1")
        self.registry.instead = None
        with self.assertRaises(LeaseMismatchError):
            self.client.deregister("s", "s-1")
        self.assertEqual(self.registry.listed["s", "s-1"]["lease_id"], 7)

    def test_registers_again_when_that_lease_has_expired_if_the_registry_has_forgotten_the_request(self) -> None:
        manager = self.lose_the_response_to_a_registration()
        self.registry.api._carried_out.clear()
        self.registry.instead = None
        self.registry.await_that(lambda: manager.is_superseded)
        self.registry.state.advance(61)
        self.registry.await_that(lambda: manager.reregistrations == 1 and manager.heartbeats >= 3)

    def test_leaves_the_instance_to_whoever_registered_it_after_a_response_was_lost(self) -> None:
        manager = self.lose_the_response_to_a_registration()
        self.registry.list_instance("s", "s-1", version="2.0.0")
        self.registry.instead = None
        self.registry.await_that(lambda: manager.is_superseded)
        manager.stop()
        self.assertEqual(self.registry.listed["s", "s-1"]["version"], "2.0.0")

    def test_keeps_its_lease_if_an_earlier_attempt_at_the_registration_arrives_late(self) -> None:
        late: list[Received] = []

        def hold_the_first(request: Received) -> Behaviour | None:
            if request.method != "POST" or late:
                return None
            late.append(request)
            return refuse(504, "outcome_unknown", retryable=True)

        self.registry.instead = hold_the_first
        with ManifestClient(self.registry.url, retries=1) as client:
            manager = HeartbeatManager(client, "s", client.register("s", "1.0.0", {"CLI": "s"}, instance_id="s-1"))
            self.registry.api.respond("POST", late[0].path, late[0].headers, late[0].body)
            manager.start()
            self.registry.await_that(lambda: manager.heartbeats >= 3)
            self.assertEqual(manager.reregistrations, 0)
            manager.stop()
            self.assertEqual(self.registry.listed, {})

    def test_ends_when_the_program_deregisters_the_instance_itself(self) -> None:
        instance_id = self.register()
        manager = self.start(instance_id)
        self.client.deregister("s", instance_id)
        manager._thread.join(PATIENCE_SECONDS)  # type: ignore[union-attr]
        self.assertEqual((manager.is_running, self.registry.listed, manager.failures), (False, {}, 0))

    def test_does_not_register_again_what_the_program_tried_to_deregister(self) -> None:
        def lose_the_response(request: Received) -> Behaviour | None:
            if request.method != "DELETE":
                return None
            self.registry.lose_everything()
            return HangUp()

        cases = [(lose_the_response, OutcomeUnknownError), (lambda _: None, ServiceNotFoundError)]
        for behaviour, kind in cases:
            with self.subTest(kind):
                self.registry.heartbeat_interval = 1.0
                instance_id = self.register()
                manager = self.start(instance_id)
                self.registry.instead = behaviour
                if kind is ServiceNotFoundError:
                    self.registry.lose_everything()
                with self.assertRaises(kind):
                    self.client.deregister("s", instance_id)
                self.registry.instead = None
                manager._thread.join(PATIENCE_SECONDS)  # type: ignore[union-attr]
                self.assertEqual((manager.is_running, self.registry.listed, manager.reregistrations), (False, {}, 0))

    def test_neither_changes_nor_removes_an_instance_that_another_process_has_registered(self) -> None:
        instance_id = self.register()
        manager = self.start(instance_id)
        with ManifestClient(self.registry.url) as successor:
            successor.register("s", "2.0.0", {"CLI": "s"}, instance_id=instance_id)
            with self.assertRaises(LeaseMismatchError):
                self.client.update("s", instance_id, version="1.0.1")
            with self.assertRaises(LeaseMismatchError):
                self.client.deregister("s", instance_id)
            manager._thread.join(PATIENCE_SECONDS)  # type: ignore[union-attr]
            self.assertFalse(manager.is_running)
            self.assertEqual(successor.get_service("s")["version"], "2.0.0")

    def test_deregisters_a_registration_whose_response_was_lost(self) -> None:
        instance_id = self.register()

        def lose_the_response(request: Received) -> Behaviour | None:
            if request.method == "POST":
                self.registry.api.respond("POST", request.path, request.headers, request.body)
                return HangUp()
            return None

        self.registry.instead = lose_the_response
        with self.assertRaises(OutcomeUnknownError):
            self.client.register("s", "2.0.0", {"CLI": "s"}, instance_id=instance_id)
        self.registry.instead = None
        self.client.deregister("s", instance_id)
        self.assertEqual(self.registry.listed, {})

    def test_a_registration_that_arrives_after_the_deregistration_has_no_effect(self) -> None:
        for instance_id in ["never-listed", self.register()]:
            with self.subTest(instance_id):
                held: list[Received] = []

                def hold(request: Received, held: list[Received] = held) -> Behaviour | None:
                    if request.method != "POST":
                        return None
                    held.append(request)
                    return HangUp()

                self.registry.instead = hold
                with self.assertRaises(OutcomeUnknownError):
                    self.client.register("s", "2.0.0", {"CLI": "s"}, instance_id=instance_id)
                self.registry.instead = None
                self.client.deregister("s", instance_id)
                self.registry.api.respond("POST", held[0].path, held[0].headers, held[0].body)
                self.assertNotIn(instance_id, str(self.registry.listed))

    def hold_the_next_registration(self) -> tuple[threading.Event, threading.Event]:
        """Returns an event that says that the registration has arrived, and one that lets it continue."""
        asked, go_on = threading.Event(), threading.Event()

        def hold(request: Received) -> Behaviour | None:
            if request.method == "POST":
                asked.set()
                go_on.wait(PATIENCE_SECONDS)
            return None

        self.registry.instead = hold
        return asked, go_on

    def test_updates_and_deregisters_after_a_registration_in_progress(self) -> None:
        self.registry.heartbeat_interval = 1.0
        instance_id = self.register()
        manager = self.start(instance_id)
        asked, go_on = self.hold_the_next_registration()
        self.registry.lose_everything()
        asked.wait(PATIENCE_SECONDS)
        threading.Timer(0.1, go_on.set).start()
        self.assertEqual(self.client.update("s", instance_id, version="1.0.1")["version"], "1.0.1")
        go_on.clear()
        asked.clear()
        self.registry.lose_everything()
        asked.wait(PATIENCE_SECONDS)
        threading.Timer(0.1, go_on.set).start()
        self.client.deregister("s", instance_id)
        manager._thread.join(PATIENCE_SECONDS)  # type: ignore[union-attr]
        self.assertEqual((manager.is_running, self.registry.listed), (False, {}))
        self.assertEqual([body["version"] for body in self.registry.bodies], ["1.0.0", "1.0.0", "1.0.1"])

    def test_does_not_register_again_what_is_being_stopped(self) -> None:
        manager = self.start(self.register())
        asked, go_on = self.hold_the_next_registration()
        self.registry.lose_everything()
        asked.wait(PATIENCE_SECONDS)
        stopper = threading.Thread(target=manager.stop)
        stopper.start()
        go_on.set()
        stopper.join(PATIENCE_SECONDS)
        self.assertEqual(self.registry.listed, {})
        self.assertEqual(self.registry.log[-1][0], "DELETE")

    def test_a_heartbeat_that_is_answered_after_the_stop_does_not_bring_the_instance_back(self) -> None:
        asked, go_on = threading.Event(), threading.Event()

        def hold_heartbeats(request: Received) -> Behaviour | None:
            if request.method == "PUT":
                asked.set()
                go_on.wait(PATIENCE_SECONDS)
            return None

        self.registry.heartbeat_interval = 5.0  # the limit of a heartbeat, which is held here
        instance_id = self.register()
        self.registry.instead = hold_heartbeats
        manager = self.start(instance_id)
        manager._bell.put(None)
        manager._thread.join(PATIENCE_SECONDS)  # type: ignore[union-attr]
        late = threading.Thread(target=manager._kept.beat, args=(20.0,))
        late.start()
        asked.wait(PATIENCE_SECONDS)
        manager.stop()
        self.client._leases._deregistered.clear()  # as if so many others had been deregistered since
        go_on.set()
        late.join(PATIENCE_SECONDS)
        self.assertEqual((self.registry.listed, self.registry.count("POST")), ({}, 1))

    def test_runs_once(self) -> None:
        manager = self.start(self.register())
        with self.assertRaises(ManifestError) as caught:
            manager.start()
        self.assertEqual(caught.exception.error_code, "already_started")
        manager.stop()
        self.assertRaisesRegex(ManifestError, "Create another", manager.start)

    def test_ends_when_its_client_is_closed(self) -> None:
        manager = self.start(self.register())
        self.client.close()
        manager._thread.join(PATIENCE_SECONDS)  # type: ignore[union-attr]
        self.assertFalse(manager.is_running)
        manager.stop()

    @unittest.skipUnless(hasattr(os, "fork"), "this system cannot fork")
    def test_a_forked_child_leaves_the_instance_to_its_parent_unless_it_starts_anew(self) -> None:
        instance_id = self.register()
        manager = self.start(instance_id)

        def in_child() -> None:
            assert not manager.is_running
            manager.stop()
            assert self.client.get_instances("s"), "the child deregistered its parent's instance"

        def take_over() -> None:
            manager.start()
            assert manager.is_running
            await_that(lambda: manager.heartbeats != beats)
            manager.stop()

        self.assertEqual(in_forked_child(in_child), 0)
        self.assertTrue(manager.is_running)
        manager.stop(deregister=False)
        beats = manager.heartbeats
        self.assertEqual(in_forked_child(take_over), 0)
        self.assertEqual(self.registry.listed, {})


class Asynchronous(Base):
    def run_with(self, use: Callable[[AsyncHeartbeatManager], Awaitable[None]], **options: Any) -> None:
        async def main() -> None:
            instance_id = await self.client.register_async("s", "1.0.0", {"CLI": "s"})
            manager = AsyncHeartbeatManager(self.client, "s", instance_id, **options)
            await manager.start()
            try:
                await asyncio.wait_for(use(manager), PATIENCE_SECONDS)
            finally:
                await manager.stop()

        asyncio.run(main())

    async def until(self, condition: Callable[[], bool]) -> None:
        await asyncio.get_running_loop().run_in_executor(None, self.registry.await_that, condition)

    def test_renews_until_it_is_stopped_and_then_deregisters(self) -> None:
        async def use(manager: AsyncHeartbeatManager) -> None:
            await self.until(lambda: manager.heartbeats >= 3)
            self.assertTrue(manager.is_running)
            await manager.stop()
            self.assertFalse(manager.is_running)
            self.assertEqual(self.registry.listed, {})

        self.run_with(use)
        self.assertEqual(self.registry.count("DELETE"), 1)

    def test_follows_a_shorter_interval_as_soon_as_it_is_registered_with_one(self) -> None:
        async def use(manager: AsyncHeartbeatManager) -> None:
            self.registry.heartbeat_interval = 0.02
            await self.client.register_async("s", "1.0.0", {"CLI": "s"}, instance_id=manager.instance_id)
            await self.until(lambda: manager.heartbeats >= 2)

        self.registry.state.ttl.update(heartbeat_interval=600, unhealthy_after=1_800, remove_after=3_600)
        self.run_with(use)

    def test_registers_again_and_tells_coroutine_functions(self) -> None:
        again: list[str] = []

        async def told(instance_id: str) -> None:
            await asyncio.sleep(0)
            again.append(instance_id)
            raise ValueError("the program's mistake")

        async def use(manager: AsyncHeartbeatManager) -> None:
            self.registry.lose_everything()
            await self.until(lambda: bool(again))
            beats = manager.heartbeats
            await self.until(lambda: manager.heartbeats > beats + 1)
            self.assertEqual(again, [manager.instance_id])

        self.run_with(use, on_reregistered=told)

    def test_registers_again_after_the_process_that_registered_the_same_instance_has_ended(self) -> None:
        async def use(manager: AsyncHeartbeatManager) -> None:
            with ManifestClient(self.registry.url) as other:
                other.register("s", "2.0.0", {"CLI": "s"}, instance_id=manager.instance_id)
                await self.until(lambda: manager.is_superseded)
                other.deregister("s", manager.instance_id)
            await self.until(lambda: manager.reregistrations == 1)
            self.assertEqual((manager.is_superseded, manager.failures), (False, 1))

        self.run_with(use)
        self.assertEqual(self.registry.listed, {})

    def test_a_hook_that_raises_cancelled_error_does_not_end_the_heartbeats(self) -> None:
        async def explode(*_: Any) -> None:
            raise asyncio.CancelledError()

        async def use(manager: AsyncHeartbeatManager) -> None:
            self.refuse_heartbeats(refuse(500, "internal_error", retryable=True))
            await self.until(lambda: manager.failures >= 3)

        self.run_with(use, on_failure=explode)

    def test_continues_after_a_time_in_which_no_thread_could_start(self) -> None:
        async def use(manager: AsyncHeartbeatManager) -> None:
            with mock.patch.object(threading.Thread, "start", side_effect=RuntimeError("can't start new thread")):
                while manager.failures < 2:
                    await asyncio.sleep(0.01)
            await self.until(lambda: manager.heartbeats >= 1)
            self.assertIn("can't start new thread", str(manager.last_error))

        self.run_with(use)

    def test_deregisters_although_no_thread_can_start(self) -> None:
        async def use(manager: AsyncHeartbeatManager) -> None:
            with mock.patch.object(threading.Thread, "start", side_effect=RuntimeError("can't start new thread")):
                await manager.stop()
            self.assertEqual(self.registry.listed, {})

        self.registry.heartbeat_interval = 10.0
        self.run_with(use)

    def test_stops_at_once_though_the_registry_is_silent(self) -> None:
        async def use(manager: AsyncHeartbeatManager) -> None:
            self.refuse_heartbeats(StaySilent())
            beats = self.registry.count("PUT")
            await self.until(lambda: len([1 for method, _ in self.registry.log if method == "PUT"]) > beats)
            await manager.stop()
            self.assertEqual(manager.failures, 0, "the stop has waited for the heartbeat")
            self.assertEqual(self.registry.listed, {})

        self.run_with(use)

    def test_a_crowd_of_lookups_does_not_hold_up_heartbeats(self) -> None:
        answers_may_come = threading.Event()

        def hold_lookups(request: Received) -> Behaviour | None:
            if request.method == "GET":
                answers_may_come.wait(PATIENCE_SECONDS)
            return None

        async def use(manager: AsyncHeartbeatManager) -> None:
            self.registry.instead = hold_lookups
            lookups = [asyncio.ensure_future(self.client.get_instances_async("s")) for _ in range(40)]
            beats = manager.heartbeats
            await self.until(lambda: manager.heartbeats > beats + 2)
            self.assertFalse(any(each.done() for each in lookups))
            answers_may_come.set()
            await asyncio.gather(*lookups)

        self.run_with(use)

    def test_a_hook_may_stop_the_heartbeats(self) -> None:
        stopped = threading.Event()

        async def use(manager: AsyncHeartbeatManager) -> None:
            async def give_up(error: Exception, count: int) -> None:
                await manager.stop()
                stopped.set()

            manager._schedule._hooks = type(manager._schedule._hooks)(on_failure=give_up)
            self.refuse_heartbeats(refuse(500, "internal_error", retryable=True))
            await self.until(stopped.is_set)
            self.assertEqual(self.registry.listed, {})

        self.run_with(use)


if __name__ == "__main__":
    unittest.main()
