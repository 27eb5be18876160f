"""Blocks during which an instance is listed, and all the ways in which such a block ends."""

import asyncio
import contextlib
import enum
import inspect
import os
import random
import signal
import subprocess
import sys
import threading
import time
import unittest
import warnings
from collections.abc import Callable
from types import SimpleNamespace
from typing import Any
from unittest import mock

import support
from patience import PATIENCE_SECONDS, await_that
from support.fake_registry import FakeRegistry
from support.scripted_server import Behaviour, Received, refuse

from chora_manifest_client import (
    ManifestClient,
    ManifestError,
    OutcomeUnknownError,
    UnavailableError,
    ValidationError,
    exit_handlers,
)
from chora_manifest_client.environment import Environment
from chora_manifest_client.exit_handlers import ExitHandlers
from chora_manifest_client.locks.term import AsyncLead, Lead

PRELUDE = """
import asyncio, atexit, os, signal, sys, time
sys.path.insert(0, sys.argv[1])
from chora_manifest_client import ManifestClient
client = ManifestClient(sys.argv[2].replace("127.0.0.1", "localhost"), timeout=60)  # a name, to be looked up
def say(text):
    os.write(1, (text + "\\n").encode())
def idle():
    # Python runs the handler of a signal that arrives just before a sleep only after that sleep.
    for _ in range(2_400):
        time.sleep(0.05)
async def serve_async():
    async with client.registered_async("s", "1.0.0", {"CLI": "s"}, handle_signals=True):
        say("ready")
        await asyncio.Event().wait()
"""


class Base(unittest.TestCase):
    def setUp(self) -> None:
        self.registry = FakeRegistry()
        self.addCleanup(self.registry.stop)
        self.client = ManifestClient(self.registry.url, retries=0)
        self.addCleanup(self.client.close)

    def lose_next_response(self) -> None:
        def lose(request: Received) -> Behaviour:
            self.registry.instead = None
            self.registry.api.respond(request.method, request.path, request.headers, request.body)
            return refuse(504, "outcome_unknown", retryable=True)

        self.registry.instead = lose


class Blocks(Base):
    def test_the_instance_is_listed_and_renewed_while_the_block_runs(self) -> None:
        with self.client.registered("s", "1.0.0", {"CLI": "s"}, {"tags": ["a"]}) as instance:
            self.assertEqual(list(self.registry.listed), [(instance.name, instance.id)])
            self.assertEqual(self.registry.bodies[0]["metadata"], {"tags": ["a"]})
            self.registry.await_that(lambda: instance.manager.heartbeats >= 2)
        self.assertEqual(self.registry.listed, {})

    def test_a_later_block_for_the_same_instance_keeps_it_when_the_earlier_one_ends(self) -> None:
        earlier = self.client.registered("s", "1.0.0", {"CLI": "s"}, instance_id="s-1")
        later = self.client.registered("s", "2.0.0", {"CLI": "s"}, instance_id="s-1")
        earlier.__enter__()
        with later:
            earlier.__exit__(None, None, None)
            beats = later.manager.heartbeats
            self.registry.await_that(lambda: later.manager.heartbeats > beats)
            self.assertEqual(list(self.registry.listed), [("s", "s-1")])
        self.assertEqual(self.registry.listed, {})

    def test_members_of_an_enum_count_as_their_values(self) -> None:
        class Word(str, enum.Enum):
            NAME = "s"
            KEY = "zone"

        with self.client.registered(Word.NAME, "1.0.0", {"CLI": "s"}, {Word.KEY: Word.NAME}) as instance:
            self.registry.await_that(lambda: instance.manager.heartbeats >= 1)
            self.assertEqual(self.client.get_service(Word.NAME)["id"], instance.id)
            self.assertEqual(len(self.client.list_services(service=Word.NAME, metadata={Word.KEY: Word.NAME})), 1)
        self.assertEqual(self.registry.listed, {})

    def test_the_random_sequence_of_the_program_stays_the_same(self) -> None:
        before = random.getstate()
        with ManifestClient(self.registry.url) as client, client.registered("s", "1.0.0", {"CLI": "s"}) as instance:
            self.registry.await_that(lambda: instance.manager.heartbeats >= 1)
            client.wait_for(["s"])
        self.assertTrue(random.getstate() == before)

    def test_an_exception_goes_through_and_the_instance_is_deregistered(self) -> None:
        with self.assertRaises(KeyError):
            with self.client.registered("s", "1.0.0", {"CLI": "s"}):
                raise KeyError("x")
        self.assertEqual(self.registry.listed, {})

    def test_an_interrupted_registration_is_deregistered_only_if_it_has_arrived(self) -> None:
        send = self.client._calls.call
        for has_arrived in (False, True):
            with self.subTest(has_arrived=has_arrived):
                self.registry.list_instance("s", "s-1", lease_id=7)

                def interrupt(*arguments: Any) -> None:
                    patch.stop()
                    if has_arrived:
                        send(*arguments)
                    raise KeyboardInterrupt

                patch = mock.patch.object(self.client._calls, "call", interrupt)
                patch.start()
                with self.assertRaises(KeyboardInterrupt):
                    self.client.registered("s", "1.0.0", {"CLI": "s"}, instance_id="s-1").__enter__()
                self.assertEqual(list(self.registry.listed), [] if has_arrived else [("s", "s-1")])

    def test_a_deregistration_that_fails_does_not_hide_what_happened_in_the_block(self) -> None:
        with self.assertRaises(KeyError):
            with self.client.registered("s", "1.0.0", {"CLI": "s"}):
                self.registry.instead = lambda _: refuse(503, "service_unavailable", retryable=True)
                raise KeyError("x")

    def test_deregisters_although_each_await_is_cancelled_as_by_anyio(self) -> None:
        async def serve(entered: asyncio.Future[None]) -> None:
            async with ManifestClient(self.registry.url) as client:
                async with client.registered_async("s", "1.0.0", {"CLI": "s"}):
                    entered.set_result(None)
                    await asyncio.sleep(PATIENCE_SECONDS)

        async def main() -> None:
            entered: asyncio.Future[None] = asyncio.get_running_loop().create_future()
            task = asyncio.ensure_future(serve(entered))
            await entered
            while not task.done():
                task.cancel()
                await asyncio.sleep(0)
            self.assertEqual(self.registry.listed, {})

        asyncio.run(main())

    def test_an_instance_that_cannot_be_registered_never_enters_the_block(self) -> None:
        self.registry.instead = lambda _: refuse(504, "outcome_unknown", retryable=True)
        with self.assertRaises(OutcomeUnknownError):
            with self.client.registered("s", "1.0.0", {"CLI": "s"}):
                self.fail("the block ran")

    def test_it_keeps_trying_until_a_member_takes_the_registration(self) -> None:
        failures: list[int] = []

        def refuse_first(_: Received) -> Behaviour | None:
            return None if self.registry.log else refuse(503, "service_unavailable", retryable=True)

        def note(_: Exception, count: int) -> None:
            failures.append(count)
            raise KeyError("a hook that fails changes nothing")

        async def main() -> None:
            async with self.client.registered_async("s", "1.0.0", {"CLI": "s"}, keep_trying=True, on_failure=note):
                self.assertEqual(len(self.registry.listed), 1)

        self.registry.instead = refuse_first
        with self.client.registered("s", "1.0.0", {"CLI": "s"}, keep_trying=True, on_failure=note) as instance:
            self.assertEqual(list(self.registry.listed), [("s", instance.id)])
            self.assertEqual(instance.manager.failures, 0)
        self.registry.log.clear()
        asyncio.run(main())
        self.assertEqual(failures, [1, 1])

    def test_a_task_that_is_cancelled_between_attempts_deregisters_a_registration_without_response(self) -> None:
        async def main() -> None:
            task: Any = asyncio.current_task()
            settings: Any = {"keep_trying": True, "on_failure": lambda *_: task.cancel()}
            async with self.client.registered_async("s", "1.0.0", {"CLI": "s"}, **settings):
                self.fail("the block ran")

        self.lose_next_response()
        with self.assertRaises(asyncio.CancelledError):
            asyncio.run(main())
        self.registry.await_that(lambda: self.registry.count("DELETE") > 0 and not self.registry.listed)

    def test_closing_the_client_ends_the_attempts(self) -> None:
        self.registry.instead = lambda _: refuse(503, "service_unavailable", retryable=True)
        with self.assertRaises(ManifestError) as caught:
            with self.client.registered(
                "s", "1.0.0", {"CLI": "s"}, keep_trying=True, on_failure=lambda *_: self.client.close()
            ):
                self.fail("the block ran")
        self.assertEqual(caught.exception.error_code, "client_closed")

    def test_wrong_arguments_are_refused_before_anything_is_sent(self) -> None:
        with self.assertRaises(ValidationError):
            self.client.registered("s", "1.0.0", {})
        with self.assertRaises(ValidationError):
            self.client.registered("s", "1.0.0", {"CLI": "s"}, interval=-1)
        self.assertEqual(self.registry.log, [])

    def test_a_program_that_forgets_the_with_gets_a_warning(self) -> None:
        for registered in (self.client.registered, self.client.registered_async):
            with self.assertLogs("chora_manifest_client", "WARNING") as logs:
                registered("s", "1.0.0", {"CLI": "s"})
            self.assertIn("'s' is not registered: write 'with", logs.output[0])

    def test_an_instance_whose_heartbeats_cannot_start_is_deregistered(self) -> None:
        really = threading.Thread.start

        def refuse_heartbeats(thread: threading.Thread) -> None:
            if thread.name.startswith("heartbeat"):
                raise RuntimeError("can't start new thread")
            really(thread)

        with mock.patch.object(threading.Thread, "start", refuse_heartbeats), self.assertRaises(RuntimeError):
            self.client.registered("s", "1.0.0", {"CLI": "s"}).__enter__()
        self.assertEqual((self.registry.listed, self.registry.count("DELETE")), ({}, 1))

    def test_both_forms_take_the_same_arguments(self) -> None:
        for name in ("registered", "register", "lock"):
            blocking, other = (inspect.signature(getattr(ManifestClient, form)) for form in (name, f"{name}_async"))
            # The asynchronous form takes a coroutine function as `lead`.
            expected = [str(each).replace(str(Lead), str(AsyncLead)) for each in blocking.parameters.values()]
            self.assertEqual([str(each) for each in other.parameters.values()], expected)

    def test_an_unknown_keyword_is_a_type_error(self) -> None:
        for name in ("register", "registered", "register_async", "registered_async"):
            with self.subTest(name), self.assertRaisesRegex(TypeError, "unexpected keyword argument 'permanant'"):
                result = getattr(self.client, name)("s", "1.0.0", {"CLI": "s"}, permanant=True)
                if name == "register_async":
                    asyncio.run(result)
        self.assertEqual(self.registry.listed, {})

    def test_the_asynchronous_form_does_the_same(self) -> None:
        async def main() -> None:
            async with self.client.registered_async("s", "1.0.0", {"CLI": "s"}) as instance:
                self.assertEqual(list(self.registry.listed), [("s", instance.id)])
                loop = asyncio.get_running_loop()
                await loop.run_in_executor(None, self.registry.await_count, "PUT", 2)
            self.assertEqual(self.registry.listed, {})
            with self.assertRaises(KeyError):
                async with self.client.registered_async("s", "1.0.0", {"CLI": "s"}):
                    raise KeyError("x")
            self.assertEqual(self.registry.listed, {})

        asyncio.run(main())

    def test_a_task_that_is_cancelled_in_the_block_deregisters(self) -> None:
        async def main() -> None:
            entered = asyncio.Event()

            async def serve() -> None:
                async with self.client.registered_async("s", "1.0.0", {"CLI": "s"}):
                    entered.set()
                    await asyncio.sleep(PATIENCE_SECONDS)

            task = asyncio.ensure_future(serve())
            await asyncio.wait_for(entered.wait(), PATIENCE_SECONDS)
            task.cancel()
            with self.assertRaises(asyncio.CancelledError):
                await task
            self.assertEqual((self.registry.listed, self.registry.count("DELETE")), ({}, 1))

        asyncio.run(main())

    def test_a_task_that_is_cancelled_while_it_registers_leaves_nothing_behind(self) -> None:
        asked, go_on = threading.Event(), threading.Event()

        def hold(request: Received) -> Behaviour | None:
            if request.method == "POST":
                asked.set()
                go_on.wait(PATIENCE_SECONDS)
            return None

        self.registry.instead = hold

        async def main() -> None:
            instance = self.client.registered_async("s", "1.0.0", {"CLI": "s"})
            task = asyncio.ensure_future(instance.__aenter__())
            await asyncio.get_running_loop().run_in_executor(None, asked.wait, 10)
            task.cancel()
            with self.assertRaises(asyncio.CancelledError):
                await task
            go_on.set()
            await asyncio.get_running_loop().run_in_executor(None, self.registry.await_count, "DELETE", 1)

        asyncio.run(main())
        self.assertEqual(self.registry.listed, {})


class Signals(Base):
    def setUp(self) -> None:
        super().setUp()
        for number in (signal.SIGTERM, signal.SIGINT):
            self.addCleanup(signal.signal, number, signal.getsignal(number))

    def replace_the_pause(self, action: Callable[[], object]) -> list[float]:
        """Runs the action in place of each pause before a signal is passed on. Returns the lengths of these pauses."""
        pauses: list[float] = []

        def sleep(seconds: float) -> None:
            pauses.append(seconds)
            action()

        self.enterContext(mock.patch.object(exit_handlers, "time", SimpleNamespace(sleep=sleep)))
        return pauses

    def test_a_program_continues_for_a_moment_between_the_deregistration_and_the_signal(self) -> None:
        received: list[int] = []
        signal.signal(signal.SIGTERM, lambda number, _: received.append(number))
        is_over = threading.Event()
        pauses = self.replace_the_pause(lambda: is_over.wait(PATIENCE_SECONDS))
        with self.client.registered("s", "1.0.0", {"CLI": "s"}, handle_signals=True):
            with self.client.registered("t", "1.0.0", {"CLI": "t"}, handle_signals=True):
                signal.raise_signal(signal.SIGTERM)
                await_that(lambda: pauses)
                self.assertEqual((self.registry.listed, received), ({}, []))
                is_over.set()
                await_that(lambda: received)
        self.assertEqual((pauses, len(received), self.registry.count("DELETE")), ([0.2], 1, 2))

    def test_an_event_loop_continues_while_a_signal_deregisters_and_a_moment_after_that(self) -> None:
        received: list[int] = []
        signal.signal(signal.SIGTERM, lambda *_: received.append(len(self.registry.listed)))
        requested, may_respond = threading.Event(), threading.Event()

        def hold(request: Received) -> Behaviour | None:
            if request.method == "DELETE":
                requested.set()
                may_respond.wait(PATIENCE_SECONDS)
            return None

        async def main() -> None:
            self.registry.instead = hold
            async with self.client.registered_async("s", "1.0.0", {"CLI": "s"}, handle_signals=True):
                signal.raise_signal(signal.SIGTERM)
                while not requested.is_set():
                    await asyncio.sleep(0.01)
                await asyncio.sleep(0.3)
                self.assertEqual(received, [])
                deregistered = time.monotonic()
                may_respond.set()
                while not received:
                    await asyncio.sleep(0.01)
                self.assertGreaterEqual(time.monotonic() - deregistered, 0.2)

        asyncio.run(main())
        self.assertEqual(received, [0])

    def test_an_event_loop_continues_if_a_signal_arrives_while_the_block_ends(self) -> None:
        received: list[int] = []
        signal.signal(signal.SIGTERM, lambda *_: received.append(len(self.registry.listed)))
        requested, may_respond = threading.Event(), threading.Event()
        self.addCleanup(may_respond.set)

        def hold(request: Received) -> Behaviour | None:
            if request.method == "DELETE":
                requested.set()
                may_respond.wait(PATIENCE_SECONDS)
            return None

        async def serve() -> None:
            async with self.client.registered_async("s", "1.0.0", {"CLI": "s"}, handle_signals=True):
                self.registry.instead = hold

        async def main() -> None:
            task = asyncio.ensure_future(serve())
            # Until the task of the heartbeats has ended.
            while not requested.is_set() or len(asyncio.all_tasks()) > 2:
                await asyncio.sleep(0.01)
            signal.raise_signal(signal.SIGTERM)
            await asyncio.sleep(0)
            may_respond.set()
            await task

        asyncio.run(main())
        self.assertEqual(received, [0])

    def test_a_signal_deregisters_before_it_reaches_the_handler_of_an_event_loop(self) -> None:
        events: list[Any] = []

        async def main() -> None:
            loop, received = asyncio.get_running_loop(), asyncio.Event()

            def stop() -> None:
                events.append(len(self.registry.listed))
                received.set()

            loop.add_signal_handler(signal.SIGTERM, stop)
            loop.add_signal_handler(signal.SIGHUP, events.append, "SIGHUP")
            async with self.client.registered_async("s", "1.0.0", {"CLI": "s"}, handle_signals=True):
                async with self.client.registered_async("t", "1.0.0", {"CLI": "t"}, handle_signals=True):
                    pass
                signal.raise_signal(signal.SIGTERM)
                signal.raise_signal(signal.SIGHUP)
                await asyncio.wait_for(received.wait(), PATIENCE_SECONDS)
            received.clear()
            signal.raise_signal(signal.SIGTERM)
            await asyncio.wait_for(received.wait(), PATIENCE_SECONDS)

        asyncio.run(main())
        self.assertEqual(events, ["SIGHUP", 0, 0])

    @unittest.skipUnless(hasattr(os, "fork"), "this system cannot fork")
    def test_a_signal_for_a_forked_child_does_not_reach_the_event_loop_of_its_parent(self) -> None:
        received: list[str] = []

        async def main() -> None:
            asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, received.append, "SIGTERM")
            async with self.client.registered_async("s", "1.0.0", {"CLI": "s"}, handle_signals=True):
                with warnings.catch_warnings():
                    warnings.simplefilter("ignore")
                    child = os.fork()
                if child == 0:
                    signal.raise_signal(signal.SIGTERM)
                    os._exit(0)
                os.waitpid(child, 0)
                await asyncio.sleep(0.05)
                self.assertEqual(len(self.registry.listed), 1)

        asyncio.run(main())
        self.assertEqual(received, [])

    def test_warns_if_the_program_sets_a_handler_of_the_event_loop_in_the_block(self) -> None:
        async def main() -> None:
            async with self.client.registered_async("s", "1.0.0", {"CLI": "s"}, handle_signals=True):
                asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, lambda: None)

        with self.assertLogs("chora_manifest_client", "WARNING") as logs:
            asyncio.run(main())
        self.assertIn("loop.add_signal_handler was called in the block", logs.output[0])

    def test_an_event_loop_that_ended_within_a_block_does_not_disturb_the_next_one(self) -> None:
        instances: list[Any] = []

        async def enter() -> None:
            instances.append(self.client.registered_async("s", "1.0.0", {"CLI": "s"}, handle_signals=True))
            await instances[-1].__aenter__()

        async def main() -> None:
            async with self.client.registered_async("t", "1.0.0", {"CLI": "t"}, handle_signals=True):
                pass

        asyncio.run(enter())
        instances.clear()
        asyncio.run(main())
        self.assertEqual(signal.set_wakeup_fd(-1), -1)

    def test_many_registrations_end_together(self) -> None:
        received: list[int] = []
        signal.signal(signal.SIGTERM, lambda number, _: received.append(number))
        blocks = [ExitHandlers(lambda: False, lambda: None, True) for _ in range(2_000)]
        for block in blocks:
            block.install()
        signal.raise_signal(signal.SIGTERM)
        for block in blocks:
            block.remove()
        self.assertEqual(received, [signal.SIGTERM])

        async def main() -> None:
            async with contextlib.AsyncExitStack() as stack:
                for _ in range(10):
                    block = self.client.registered_async("s", "1.0.0", {"CLI": "s"}, handle_signals=True)
                    await stack.enter_async_context(block)
                pauses = self.replace_the_pause(lambda: None)
                signal.raise_signal(signal.SIGTERM)
                while len(received) < 2:
                    await asyncio.sleep(0.01)
                self.assertEqual(pauses, [0.2])

        asyncio.run(main())

    def test_a_program_receives_a_signal_at_once_if_it_is_repeated_or_the_block_ends(self) -> None:
        received: list[int] = []
        signal.signal(signal.SIGTERM, lambda number, _: received.append(number))

        async def main(repeats: int) -> None:
            async with self.client.registered_async("s", "1.0.0", {"CLI": "s"}, handle_signals=True):
                for _ in range(1 + repeats):
                    signal.raise_signal(signal.SIGTERM)
                self.assertEqual(len(received), repeats)

        for repeats in (0, 1):
            asyncio.run(main(repeats))
            self.assertEqual(len(received), 1 + repeats)
            received.clear()

    def test_a_signal_between_attempts_first_deregisters_a_registration_without_response(self) -> None:
        listed: list[int] = []
        signal.signal(signal.SIGTERM, lambda *_: listed.append(len(self.registry.listed)))
        environment = Environment(sleep=lambda _: os.kill(os.getpid(), signal.SIGTERM))
        self.lose_next_response()
        with ManifestClient(self.registry.url, retries=0, environment=environment) as client:
            with self.assertRaises(OutcomeUnknownError):
                client.registered("s", "1.0.0", {"CLI": "s"}, keep_trying=True, handle_signals=True).__enter__()
        self.assertEqual(listed, [0])

    def test_a_signal_ends_the_attempts_even_if_the_handler_before_only_notes_it(self) -> None:
        signal.signal(signal.SIGTERM, lambda *_: None)
        self.registry.instead = lambda _: refuse(503, "service_unavailable", retryable=True)
        settings: Any = {"keep_trying": True, "handle_signals": True}

        def end(*_: Any) -> None:
            timer = threading.Timer(0.1, os.kill, (os.getpid(), signal.SIGTERM))
            self.addCleanup(timer.join)
            timer.start()

        async def main() -> None:
            async with self.client.registered_async("s", "1.0.0", {"CLI": "s"}, on_failure=end, **settings):
                self.fail("the block ran")

        with self.assertRaises(UnavailableError):
            asyncio.run(main())
        with self.assertRaises(UnavailableError):
            with self.client.registered("s", "1.0.0", {"CLI": "s"}, on_failure=end, **settings):
                self.fail("the block ran")

    def test_handlers_are_put_back_unless_the_program_set_others_meanwhile(self) -> None:
        calls: list[str] = []

        def before(*_: Any) -> None:
            calls.append("before")

        signal.signal(signal.SIGTERM, before)
        with self.client.registered("s", "1.0.0", {"CLI": "s"}, handle_signals=True):
            ours: Any = signal.getsignal(signal.SIGTERM)

            def later(number: int, frame: Any) -> None:
                calls.append("later")
                ours(number, frame)

            signal.signal(signal.SIGTERM, later)
        self.assertIs(signal.getsignal(signal.SIGTERM), later)
        signal.raise_signal(signal.SIGTERM)
        self.assertEqual(calls, ["later", "before"])
        signal.signal(signal.SIGTERM, before)
        with self.client.registered("s", "1.0.0", {"CLI": "s"}, handle_signals=True):
            self.assertIsNot(signal.getsignal(signal.SIGTERM), before)
        self.assertIs(signal.getsignal(signal.SIGTERM), before)

    def test_a_client_that_is_closed_in_the_block_hides_no_exception_and_leaves_no_handler(self) -> None:
        before = signal.getsignal(signal.SIGTERM)

        async def main() -> None:
            async with self.client.registered_async("s", "1.0.0", {"CLI": "s"}, handle_signals=True):
                self.client.close()
                raise KeyError("x")

        with self.assertLogs("chora_manifest_client", "WARNING"), self.assertRaises(KeyError):
            asyncio.run(main())
        self.assertIs(signal.getsignal(signal.SIGTERM), before)

    def test_a_task_that_is_cancelled_while_it_deregisters_leaves_no_handler(self) -> None:
        before = signal.getsignal(signal.SIGTERM)
        requested, may_respond = threading.Event(), threading.Event()

        def hold(request: Received) -> Behaviour | None:
            if request.method == "DELETE":
                requested.set()
                may_respond.wait(PATIENCE_SECONDS)
            return None

        async def serve() -> None:
            async with self.client.registered_async("s", "1.0.0", {"CLI": "s"}, handle_signals=True):
                self.registry.instead = hold

        async def main() -> None:
            task = asyncio.ensure_future(serve())
            await asyncio.get_running_loop().run_in_executor(None, requested.wait, 10)
            task.cancel()
            with self.assertRaises(asyncio.CancelledError):
                await task
            may_respond.set()

        asyncio.run(main())
        self.assertIs(signal.getsignal(signal.SIGTERM), before)

    def test_ends_the_first_process_of_a_container_itself_because_the_default_action_does_not(self) -> None:
        signal.signal(signal.SIGTERM, signal.SIG_DFL)
        block = ExitHandlers(lambda: False, lambda: None, True)
        block.install()
        with mock.patch("os.getpid", return_value=1), mock.patch("os.kill"), mock.patch("os._exit") as leave:
            signal.raise_signal(signal.SIGTERM)
        block.remove()
        leave.assert_called_once_with(128 + signal.SIGTERM)

    def test_an_ignored_signal_stays_ignored(self) -> None:
        signal.signal(signal.SIGTERM, signal.SIG_IGN)
        with self.client.registered("s", "1.0.0", {"CLI": "s"}, handle_signals=True):
            signal.raise_signal(signal.SIGTERM)
            self.assertEqual(len(self.registry.listed), 1)

    def test_signals_are_left_alone_unless_asked_for(self) -> None:
        before = signal.getsignal(signal.SIGTERM)
        with self.client.registered("s", "1.0.0", {"CLI": "s"}):
            self.assertIs(signal.getsignal(signal.SIGTERM), before)

    def test_another_thread_registers_without_handling_signals(self) -> None:
        def enter() -> None:
            with self.client.registered("s", "1.0.0", {"CLI": "s"}, handle_signals=True):
                handlers.append(signal.getsignal(signal.SIGTERM))
                self.assertEqual(len(self.registry.listed), 1)

        handlers: list[Any] = []
        thread = threading.Thread(target=enter)
        with self.assertLogs("chora_manifest_client", "WARNING") as logs:
            thread.start()
            thread.join()
        self.assertEqual((handlers, self.registry.listed), ([signal.getsignal(signal.SIGTERM)], {}))
        self.assertIn("no effect outside the main thread", logs.output[0])


class Programs(Base):
    def start(self, program: str) -> subprocess.Popen[str]:
        arguments = [sys.executable, "-B", "-c", PRELUDE + program, str(support.PROJECT / "src"), self.registry.url]
        process = subprocess.Popen(arguments, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        return process

    def outcome(self, process: subprocess.Popen[str]) -> int:
        _, complaints = process.communicate(timeout=PATIENCE_SECONDS)
        self.complaints = complaints
        return process.returncode

    def signalled(self, program: str, number: int) -> int:
        process = self.start(program)
        assert process.stdout is not None
        self.assertEqual(process.stdout.readline(), "ready\n")
        self.assertEqual(len(self.registry.listed), 1)
        process.send_signal(number)
        return self.outcome(process)

    def test_a_program_that_is_terminated_deregisters_and_dies_by_the_signal(self) -> None:
        program = """
with client.registered("s", "1.0.0", {"CLI": "s"}, handle_signals=True):
    say("ready")
    idle()
"""
        self.assertEqual(self.signalled(program, signal.SIGTERM), -signal.SIGTERM)
        self.assertEqual((self.registry.listed, self.complaints), ({}, ""))

    def test_a_program_that_is_interrupted_deregisters_and_sees_the_interrupt(self) -> None:
        program = """
try:
    with client.registered("s", "1.0.0", {"CLI": "s"}, handle_signals=True):
        say("ready")
        idle()
except KeyboardInterrupt:
    sys.exit(7)
"""
        self.assertEqual(self.signalled(program, signal.SIGINT), 7)
        self.assertEqual(self.registry.listed, {})

    def test_a_signal_during_the_first_registration_deregisters_after_the_response(self) -> None:
        program = """
with client.registered("s", "1.0.0", {"CLI": "s"}, handle_signals=%s):
    idle()
"""
        cases = [
            (program % True, signal.SIGTERM),
            (program % True, signal.SIGINT),
            (program % False, signal.SIGINT),
            ("asyncio.run(serve_async())", signal.SIGTERM),
        ]
        for source, number in cases:
            with self.subTest(source, number=number):
                requested, may_respond = threading.Event(), threading.Event()
                self.addCleanup(may_respond.set)

                def hold(request: Received) -> Behaviour | None:
                    if request.method == "POST":
                        body = self.registry.api.respond("POST", request.path, request.headers, request.body)
                        requested.set()
                        may_respond.wait(PATIENCE_SECONDS)
                        return body
                    return None

                self.registry.instead = hold
                process = self.start(source)
                self.assertTrue(requested.wait(PATIENCE_SECONDS))
                process.send_signal(number)
                threading.Timer(0.2, may_respond.set).start()
                self.assertEqual(self.outcome(process), -number)
                self.assertEqual(self.registry.listed, {})

    def test_an_event_loop_is_ended_by_signals_as_ever_and_deregisters(self) -> None:
        self.assertEqual(self.signalled("asyncio.run(serve_async())", signal.SIGTERM), -signal.SIGTERM)
        self.assertEqual(self.registry.listed, {})
        program = """
try:
    asyncio.run(serve_async())
except KeyboardInterrupt:
    sys.exit(7)
"""
        self.assertEqual(self.signalled(program, signal.SIGINT), 7)
        self.assertEqual(self.registry.listed, {})

    def test_a_program_that_ends_within_the_block_of_another_thread_deregisters(self) -> None:
        program = """
import threading
entered = threading.Event()
def serve():
    with client.registered("s", "1.0.0", {"CLI": "s"}):
        entered.set()
        idle()
threading.Thread(target=serve, daemon=True).start()
entered.wait()
client._calls.forget_after_fork()  # the connections are gone: one must be opened while the interpreter ends
"""
        process = self.start(program)
        self.assertEqual(self.outcome(process), 0, self.complaints)
        self.assertEqual((self.registry.listed, self.complaints), ({}, ""))
        self.assertEqual(self.registry.count("DELETE"), 1)

    @unittest.skipUnless(hasattr(os, "fork"), "this system cannot fork")
    def test_a_forked_child_that_leaves_the_block_or_is_terminated_deregisters_nothing(self) -> None:
        program = """
import warnings
warnings.simplefilter("ignore")
with client.registered("s", "1.0.0", {"CLI": "s"}, handle_signals=True) as instance:
    if os.fork() == 0:
        sys.exit(0)
    os.wait()
    reading, writing = os.pipe()
    child = os.fork()
    if child == 0:
        os.write(writing, b"x")  # Python forgets signals that come before this
        idle()
        os._exit(1)
    os.read(reading, 1)
    os.kill(child, signal.SIGTERM)
    _, status = os.waitpid(child, 0)
    assert os.WTERMSIG(status) == signal.SIGTERM, status
    assert [each["id"] for each in client.get_instances("s")] == [instance.id]
    say("ready")
"""
        process = self.start(program)
        self.assertEqual(self.outcome(process), 0, self.complaints)
        self.assertEqual((self.registry.count("DELETE"), self.registry.listed), (1, {}))


if __name__ == "__main__":
    unittest.main()
