"""Finding the services that a program needs, and waiting for them."""

import asyncio
import os
import pickle
import signal
import threading
import unittest
from collections.abc import Callable
from typing import Any

import support  # noqa: F401
from patience import PATIENCE_SECONDS, in_time
from support.fake_registry import FakeRegistry
from support.scripted_server import ScriptedServer, StaySilent, refuse, unused_url
from support.virtual_time import VirtualTime

from chora_manifest_client import (
    DependenciesNotReadyError,
    ManifestClient,
    UnauthorizedError,
    UnavailableError,
    ValidationError,
    WaitProgress,
)

UNAVAILABLE = refuse(503, "service_unavailable", retryable=True)


class Base(unittest.TestCase):
    def setUp(self) -> None:
        self.registry = FakeRegistry()
        self.addCleanup(self.registry.stop)
        self.client = ManifestClient(self.registry.url, retries=0)
        self.addCleanup(self.client.close)
        for name, status in [("a", "up"), ("b", "up"), ("ill", "unhealthy"), ("new", "unknown")]:
            self.registry.list_instance(name, f"{name}-1", status)

    def both(self, name: str, *arguments: Any, **named: Any) -> Any:
        """Makes the call and its asynchronous form, compares the results or errors, and returns one of them."""
        outcomes: list[Any] = []
        calls: list[Callable[[], Any]] = [
            lambda: getattr(self.client, name)(*arguments, **named),
            lambda: asyncio.run(getattr(self.client, f"{name}_async")(*arguments, **named)),
        ]
        for call in calls:
            try:
                outcomes.append(call())
            except Exception as error:
                outcomes.append(error)
        one, two = outcomes
        if isinstance(one, Exception):
            self.assertEqual((type(one), getattr(one, "details", {})), (type(two), getattr(two, "details", {})))
        else:
            self.assertEqual(one, two)
        return one


class TotalLoss(Base):
    def test_a_wait_does_not_count_instances_that_the_registry_lost(self) -> None:
        def on_progress(progress: WaitProgress) -> None:
            if progress.waiting == {"late": "missing"}:
                self.registry.lose_everything()
                self.registry.list_instance("late", "late-1")
            elif progress.waiting == {"a": "missing"}:
                self.registry.list_instance("a", "a-2")

        self.assertEqual(self.client.wait_for(["a", "late"], on_progress=on_progress)["a"]["id"], "a-2")


class Resolve(Base):
    def test_returns_a_record_of_each_service_with_one_request(self) -> None:
        found: dict[str, Any] = self.client.resolve(["b", "a", "b"])
        self.assertEqual({name: each["id"] for name, each in found.items()}, {"b": "b-1", "a": "a-1"})
        self.assertEqual(list(found), ["b", "a"])
        self.assertEqual(self.registry.requests, ["/v1/services?service=b&service=a&limit=1000&cursor="])
        self.assertEqual(self.both("resolve", []), {})

    def test_returns_the_instance_that_is_up_although_most_are_unknown(self) -> None:
        self.registry.list_instance("new", "new-2", "unknown")
        self.registry.list_instance("new", "new-3")
        for _ in range(3):
            self.assertEqual(self.client.resolve(["new"])["new"]["id"], "new-3")

    def test_more_names_than_one_request_can_have(self) -> None:
        names = [f"service-{n}" for n in range(300)]
        for name in names:
            self.registry.list_instance(name, "one")
        self.assertEqual(list(self.client.resolve(names)), names)
        self.assertLessEqual(max(path.count("service=") for path in self.registry.requests), 256)
        self.assertEqual(list(self.client.wait_for(names)), names)

    def test_one_error_names_all_services_that_are_not_up(self) -> None:
        error = self.both("resolve", ["a", "gone", "ill", "new", "lost"])
        self.assertIsInstance(error, DependenciesNotReadyError)
        self.assertEqual(error.error_code, "dependencies_not_ready")
        self.assertEqual((error.missing, error.unhealthy), (["gone", "lost"], ["ill", "new"]))
        self.assertEqual(error.waiting["new"], "unknown")
        for part in ["gone is not registered", "ill is unhealthy", "new is unknown", "lost is not registered"]:
            self.assertIn(part, error.message)
        duplicate = pickle.loads(pickle.dumps(error))
        self.assertEqual((duplicate.missing, duplicate.unhealthy), (error.missing, error.unhealthy))

    def test_one_instance_that_is_up_is_enough(self) -> None:
        self.registry.list_instance("ill", "ill-2")
        self.assertEqual(self.both("resolve", ["ill"])["ill"]["id"], "ill-2")

    def test_an_outage_is_raised(self) -> None:
        self.registry.instead = lambda _: UNAVAILABLE
        self.assertIsInstance(self.both("resolve", ["a", "b", "ill"]), UnavailableError)

    def test_wrong_names_are_rejected_by_position(self) -> None:
        cases: list[Any] = [("a", "names"), (None, "names"), (["a", "B"], "names[1]"), ([None], "names[0]")]
        for names, field in cases:
            with self.subTest(names):
                self.assertEqual(self.both("resolve", names).field, field)
        self.assertEqual(self.registry.log, [])


class Wait(Base):
    def test_the_timeout_may_be_infinite(self) -> None:
        self.assertEqual(self.both("wait_for", ["a"], float("inf"))["a"]["id"], "a-1")

    def test_a_signal_ends_the_wait_even_if_the_handler_before_only_notes_it(self) -> None:
        noted: list[int] = []
        before = signal.signal(signal.SIGTERM, lambda number, _: noted.append(number))
        self.addCleanup(signal.signal, signal.SIGTERM, before)

        def end(_: WaitProgress) -> None:
            threading.Timer(0.1, os.kill, (os.getpid(), signal.SIGTERM)).start()

        error = self.both("wait_for", ["a", "gone"], None, on_progress=end, handle_signals=True)
        self.assertIsInstance(error, DependenciesNotReadyError)
        self.assertEqual((error.missing, noted), (["gone"], [signal.SIGTERM] * 2))

    def test_returns_at_once_if_all_are_up(self) -> None:
        found = self.both("wait_for", ["a", "b"])
        self.assertEqual(list(found), ["a", "b"])
        found["a"]["metadata"]["own"] = True  # the record belongs to the caller
        self.assertEqual(self.registry.watches, ["/v1/watch?service=a&service=b&grouped=true&initial=true"] * 2)

    def test_waits_until_all_are_up_and_reports_progress(self) -> None:
        for is_async in (False, True):
            self.registry.list_instance("ill", "ill-1", "unhealthy")
            reported: list[WaitProgress] = []

            def progress(now: WaitProgress) -> None:
                reported.append(now)
                if now.waiting.get("late") == "missing":
                    self.registry.list_instance("late", "late-1")
                elif now.waiting:
                    self.registry.list_instance("ill", "ill-1")

            names = ["a", "late", "ill"]
            with self.assertLogs("chora_manifest_client", "INFO") as logged:
                if is_async:
                    found = asyncio.run(self.client.wait_for_async(names, on_progress=progress))
                else:
                    found = self.client.wait_for(names, on_progress=progress)
            self.assertEqual(list(found), names)
            waiting = [dict(each.waiting) for each in reported]
            self.assertEqual(waiting, [{"late": "missing", "ill": "unhealthy"}, {"ill": "unhealthy"}])
            self.assertEqual([each.ready for each in reported], [["a"], ["a", "late"]])
            self.assertEqual(sum("waiting for" in each for each in logged.output), 2)
            self.registry.remove_instance("late", "late-1")

    def test_one_watch_is_enough_however_long_it_takes(self) -> None:
        found: list[Any] = []
        thread = threading.Thread(target=lambda: found.append(self.client.wait_for(["a", "late"], timeout=None)))
        thread.start()
        self.registry.await_that(lambda: bool(self.registry.watches))
        for n in range(20):
            self.registry.list_instance("other", f"other-{n}")
        self.registry.list_instance("late", "late-1")
        thread.join(PATIENCE_SECONDS)
        self.assertEqual([each["late"]["id"] for each in found], ["late-1"])
        self.assertEqual(len(self.registry.log), 1)

    def test_ends_with_one_error_about_all_services_when_the_time_is_over(self) -> None:
        time = VirtualTime(self)
        self.client = self.enterContext(ManifestClient(self.registry.url, environment=time.environment))
        with in_time():
            error = self.both("wait_for", ["gone", "a", "ill"], 0.5, on_progress=lambda _: time.advance(0.5))
        self.assertEqual((error.missing, error.unhealthy), (["gone"], ["ill"]))
        self.assertIn("after 0.", error.message)
        self.assertEqual(time.now, 1, "each of the two calls waits once")

    def test_a_timeout_of_zero_gives_the_registry_time_for_one_response(self) -> None:
        self.assertEqual(self.both("wait_for", ["gone"], 0).missing, ["gone"])
        self.assertEqual(list(self.both("wait_for", ["a"], 0)), ["a"])

    def test_waits_for_the_registry(self) -> None:
        attempts: list[Any] = []

        def respond(_: Any) -> Any:
            attempts.append(None)
            return UNAVAILABLE if len(attempts) < 3 else None

        self.registry.instead = respond
        self.assertEqual(self.client.wait_for(["a"])["a"]["id"], "a-1")

    def test_tries_at_once_although_an_earlier_call_was_asked_to_wait(self) -> None:
        self.registry.instead = lambda _: refuse(503, "service_unavailable", retryable=True, retry_after="60")
        with self.assertRaises(UnavailableError):
            self.client.list_services()
        self.registry.instead = None
        self.assertEqual(self.client.wait_for(["a"], timeout=PATIENCE_SECONDS)["a"]["id"], "a-1")

    def test_an_outage_is_the_cause_of_the_error(self) -> None:
        time = VirtualTime(self)
        time.skip_waits_of(lambda thread: thread is not threading.main_thread())
        hung = ScriptedServer(StaySilent())
        self.addCleanup(hung.stop)
        for url in (unused_url(), hung.url):
            with ManifestClient(url, retries=0, timeout=0.5, environment=time.environment) as client:
                with self.assertRaises(DependenciesNotReadyError) as caught:
                    client.wait_for(["a", "b"], timeout=1)
            self.assertEqual(dict(caught.exception.waiting), {"a": "unchecked", "b": "unchecked"})
            self.assertEqual((caught.exception.missing, caught.exception.unhealthy), ([], []))
            self.assertTrue(caught.exception.message.endswith("Check the registry and its address."))
            self.assertIsInstance(caught.exception.__cause__, UnavailableError)

    def test_a_rejection_ends_the_wait(self) -> None:
        self.registry.instead = lambda _: refuse(401, "unauthorized")
        self.assertIsInstance(self.both("wait_for", ["a"]), UnauthorizedError)

    def test_closing_the_client_ends_the_wait(self) -> None:
        # The second form begins when the client is closed already.
        error = self.both("wait_for", ["gone"], 5, on_progress=lambda _: self.client.close())
        self.assertEqual((error.error_code, error.retryable), ("client_closed", False))

    def test_an_exception_of_the_hook_ends_the_wait(self) -> None:
        def enough(_: WaitProgress) -> None:
            raise KeyError("enough")

        self.assertIsInstance(self.both("wait_for", ["gone"], on_progress=enough), KeyError)

    def test_a_wrong_timeout_is_named(self) -> None:
        for timeout in ["5", -1, True, float("nan")]:
            with self.subTest(timeout):
                error = self.both("wait_for", ["a"], timeout)
                self.assertIsInstance(error, ValidationError)
                self.assertEqual(error.field, "timeout")

    def test_the_asynchronous_form_can_be_cancelled(self) -> None:
        async def main() -> None:
            waiting = asyncio.Event()
            task = asyncio.ensure_future(
                self.client.wait_for_async(["gone"], timeout=None, on_progress=lambda _: waiting.set())
            )
            await asyncio.wait_for(waiting.wait(), PATIENCE_SECONDS)
            task.cancel()
            with self.assertRaises(asyncio.CancelledError):
                await task

        threads = threading.active_count()
        asyncio.run(main())
        self.registry.end_watches()
        self.registry.await_that(lambda: threading.active_count() <= threads)


class HangingMember(Base):
    def test_it_gets_only_half_of_a_short_wait(self) -> None:
        hanging = ScriptedServer(StaySilent())
        self.addCleanup(hanging.stop)
        time = VirtualTime(self)
        with ManifestClient([hanging.url, self.registry.url], timeout=60, environment=time.environment) as client:
            self.assertEqual(list(client.wait_for(["a"], timeout=3)), ["a"])
        self.assertEqual((len(hanging.received), time.now), (1, 1.5))


if __name__ == "__main__":
    unittest.main()
