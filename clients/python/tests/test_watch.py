"""Watching over nodes that end, break off, hang, refuse and forget."""

import os
import queue
import signal
import socket
import sys
import threading
import time
import unittest
from typing import Any
from unittest import mock

import support  # noqa: F401
from patience import PATIENCE_SECONDS, await_that
from support.events import COMMENT, change, closed, current, event_text, marker
from support.fake_clock import FakeClock
from support.forking import in_forked_child
from support.scripted_server import HangUp, Respond, ScriptedServer, StaySilent, Stream, refuse, unused_url
from support.virtual_time import VirtualTime

from chora_manifest_client import (
    ManifestClient,
    ManifestError,
    UnauthorizedError,
    UnavailableError,
    ValidationError,
    Watch,
    clock,
)

Told = tuple[str, str | None, int | None]


def take(watch: Watch, count: int) -> list[Told]:
    return [(event.type, event.id, event.revision) for _, event in zip(range(count), watch)]


class Base(unittest.TestCase):
    def serve(self, *behaviours: Any) -> ScriptedServer:
        server = ScriptedServer(*behaviours)
        self.addCleanup(server.stop)
        self.addCleanup(lambda: [each.end() for each in behaviours if isinstance(each, Stream)])
        return server

    def client(self, *urls: str, **settings: Any) -> ManifestClient:
        client = ManifestClient(urls, **settings)
        self.addCleanup(client.close)
        return client

    def virtual_time(self) -> VirtualTime:
        """A watch waits in the thread that reads it, so the clock can skip all waits."""
        virtual = VirtualTime(self)
        virtual.skip_waits_of()
        return virtual

    def signal_the_next_read(self) -> None:
        """Sends SIGUSR1 to the main thread when it waits for a socket."""
        main = threading.main_thread().ident or 0

        def send() -> None:
            await_that(lambda: sys._current_frames()[main].f_code is socket.SocketIO.readinto.__code__)
            signal.pthread_kill(main, signal.SIGUSR1)

        threading.Thread(target=send, daemon=True).start()

    def asked(self, server: ScriptedServer) -> list[str]:
        return [each.path.partition("?")[2] for each in server.received]


class Events(Base):
    def test_tells_changes_with_their_records_and_revisions(self) -> None:
        server = self.serve(
            Stream(marker("progress", 4), COMMENT, change(5), change(6, "status", status="unhealthy", changed=["status"]))
            .send(change(8, "deregistered"))
        )  # fmt: skip
        with self.client(server.url).watch() as watch:
            self.assertEqual(watch.revision, 4)
            events = [event for _, event in zip(range(3), watch)]
            self.assertEqual([each.type for each in events], ["registered", "status", "deregistered"])
            self.assertEqual([each.revision for each in events], [5, 6, 8])
            self.assertEqual((events[0].name, events[0].id), ("s", "s-1"))
            assert events[1].record is not None and events[2].record is not None
            self.assertEqual((events[1].record["status"], events[1].record["changed"]), ("unhealthy", ["status"]))
            self.assertEqual(events[2].record["status"], "down")
            self.assertTrue(all(each.is_change for each in events))
            self.assertEqual((watch.revision, watch.is_connected), (8, True))
        self.assertFalse(watch.is_connected)
        self.assertEqual(server.received[0].headers["accept"], "text/event-stream")

    def test_sends_filters(self) -> None:
        server = self.serve(Stream(marker("progress", 1)))
        client = self.client(server.url, auth_token="t0ken")
        with client.watch(
            service=["s", "t"], tag=["a", "b"], metadata={"zone": 3}, initial=True
        ):
            pass
        self.assertEqual(
            self.asked(server),
            ["tag=a&tag=b&service=s&service=t&metadata.zone=3&initial=true"],
        )
        self.assertEqual(server.received[0].headers["authorization"], "Bearer t0ken")

    def test_a_block_begins_when_the_watch_has(self) -> None:
        stream = Stream()
        client = self.client(self.serve(stream).url)
        entered = threading.Event()

        def enter() -> None:
            with client.watch():
                entered.set()

        thread = threading.Thread(target=enter)
        thread.start()
        self.assertTrue(stream.is_open.wait(PATIENCE_SECONDS))
        self.assertFalse(entered.is_set())
        stream.send(marker("progress", 9))
        thread.join(PATIENCE_SECONDS)
        self.assertTrue(entered.is_set())

    def test_kinds_of_events_that_a_later_registry_may_send_are_passed_over(self) -> None:
        stream = Stream(marker("progress", 4), event_text("promoted", {"x": 1}, 5), change(6))
        with self.client(self.serve(stream).url).watch() as watch:
            self.assertEqual(take(watch, 1), [("registered", "s-1", 6)])

    def test_wrong_arguments_are_named(self) -> None:
        client = self.client(unused_url())
        cases: list[tuple[str, Any]] = [
            ("from_revision", -1), ("patience", "5"), ("metadata", ["a"]), ("metadata.a", {"a": [1]}),
        ]  # fmt: skip
        for field, value in cases:
            with self.subTest(field), self.assertRaises(ValidationError) as caught:
                client.watch(**{field.partition(".")[0]: value})
            self.assertEqual(caught.exception.field, field)


class Resuming(Base):
    def test_goes_on_after_the_last_event_however_a_stream_ends(self) -> None:
        ends = {
            "its end": Stream().end(),
            "torn off": Stream(change(7)[:-5]).tear(),
            "a farewell": Stream(closed()),
            "a farewell of a broken node": Stream(closed("internal_error")),
            "what is no event": Stream("data: x\nevent: registered\n\n"),
            "a refusal for now": refuse(503, "service_unavailable", retryable=True),
            "too many watchers": refuse(429, "rate_limit_exceeded", retryable=True),
            "a proxy's page": Respond(200, raw=b"<html>"),
            "an expired token": refuse(401, "unauthorized"),
            "no answer": HangUp(),
        }
        for case, end in ends.items():
            with self.subTest(case):
                first = Stream(marker("progress", 4), change(5)).end()
                # What was heard before is not told again, should a node send it.
                server = self.serve(
                    first, end, Stream(change(5), change(6, id="s-2"), marker("progress", 9), change(10))
                )
                with self.client(server.url).watch() as watch:
                    told = take(watch, 3)
                self.assertEqual(told, [("registered", "s-1", 5), ("registered", "s-2", 6), ("registered", "s-1", 10)])
                self.assertEqual(self.asked(server), ["", "from=5", "from=5"])

    def test_a_quiet_watch_goes_on_where_progress_said(self) -> None:
        server = self.serve(Stream(marker("progress", 4), marker("progress", 40)).end(), Stream(change(41)))
        with self.client(server.url).watch() as watch:
            self.assertEqual(take(watch, 1), [("registered", "s-1", 41)])
        self.assertEqual(self.asked(server), ["", "from=40"])

    def test_goes_on_at_another_node(self) -> None:
        """Whichever node is asked tells the next change, and then ends."""

        def tell(request: Any) -> Stream:
            return Stream(change(int(request.path.partition("from=")[2]) + 1)).end()

        nodes = [self.serve(tell) for _ in range(3)]
        with self.client(*(node.url for node in nodes)).watch(from_revision=4) as watch:
            self.assertEqual([told[2] for told in take(watch, 6)], list(range(5, 11)))
        asked = [set(self.asked(node)) for node in nodes]
        self.assertLessEqual({f"from={revision}" for revision in range(4, 10)}, set().union(*asked))
        self.assertGreater(sum(map(bool, asked)), 1)

    def test_a_state_is_told_whole_and_begins_anew_where_it_was_cut_short(self) -> None:
        server = self.serve(
            Stream(current("s-1"), current("s-2")).tear(),
            Stream(current("s-2"), current("s-3"), marker("synced", 9), change(10)).end(),
            Stream(change(11)),
        )
        with self.client(server.url).watch(initial=True) as watch:
            self.assertEqual(
                take(watch, 5),
                [
                    ("current", "s-2", None),
                    ("current", "s-3", None),
                    ("synced", None, 9),
                    ("registered", "s-1", 10),
                    ("registered", "s-1", 11),
                ],
            )
        self.assertEqual(self.asked(server), ["initial=true", "initial=true", "from=10"])

    def test_what_is_no_longer_known_is_told_as_compacted_with_the_whole_state(self) -> None:
        server = self.serve(
            Stream(marker("compacted", 50), current("s-1")).tear(),
            # Of another life of the registry, whose revisions are lower.
            Stream(marker("compacted", 3), current("s-2"), marker("synced", 3), change(4)).end(),
            Stream(change(5)),
        )
        with self.client(server.url).watch(from_revision=40) as watch:
            self.assertEqual(take(watch, 1), [("compacted", None, 3)])
            self.assertEqual(watch.revision, 40, "whoever begins again here needs the state again")
            self.assertEqual(take(watch, 2), [("current", "s-2", None), ("synced", None, 3)])
            self.assertEqual(watch.revision, 3)
            self.assertEqual(take(watch, 2), [("registered", "s-1", 4), ("registered", "s-1", 5)])
        self.assertEqual(self.asked(server), ["from=40", "from=40", "from=4"])

    def test_a_token_function_that_fails_once_does_not_end_the_watch(self) -> None:
        tokens = iter(["t"])  # afterwards `next` raises StopIteration
        server = self.serve(Stream(change(5)).end(), Stream(change(6)))
        with self.assertLogs("chora_manifest_client", "WARNING"):
            with self.client(server.url, auth_token=lambda: next(tokens)).watch() as watch:
                self.assertEqual([told[2] for told in take(watch, 2)], [5, 6])

    def test_a_watch_begins_when_the_token_function_works_again(self) -> None:
        tokens = iter([0, 1])  # the first call fails
        gateway = self.serve(lambda each: Stream(change(5)) if "authorization" in each.headers else refuse(401, "unauthorized"))
        with self.assertLogs("chora_manifest_client", "WARNING"):
            with self.client(gateway.url, auth_token=lambda: "t" * (1 // next(tokens))).watch() as watch:
                self.assertEqual([told[2] for told in take(watch, 1)], [5])

    def test_a_node_that_falls_silent_is_left(self) -> None:
        virtual = self.virtual_time()
        server = self.serve(Stream(marker("progress", 4), change(5)).fall_silent(), Stream(change(6)))
        with self.client(server.url, environment=virtual.environment).watch() as watch:
            self.assertEqual([told[2] for told in take(watch, 2)], [5, 6])
        self.assertAlmostEqual(virtual.now, 20, delta=0.5)

    def test_a_program_may_need_any_time_for_an_event(self) -> None:
        first = Stream(marker("progress", 4), change(5))
        server = self.serve(first, Stream(change(7)))
        minutes = [0]
        with mock.patch.object(clock, "monotonic", lambda: time.monotonic() + 60 * minutes[0]):
            with self.client(server.url, discover=False).watch(patience=30) as watch:
                self.assertEqual([told[2] for told in take(watch, 1)], [5])
                minutes[0] = 1
                first.send(change(6))
                self.assertEqual([told[2] for told in take(watch, 1)], [6])
                self.assertEqual(len(server.received), 1, "the stream had not been silent")
                # Patience begins when the watch breaks.
                minutes[0] = 2
                first.tear()
                self.assertEqual([told[2] for told in take(watch, 1)], [7])

    def test_a_node_that_does_not_answer_is_left(self) -> None:
        virtual = self.virtual_time()
        server = self.serve(StaySilent(), Stream(change(6)))
        with self.client(server.url, timeout=4, environment=virtual.environment).watch(from_revision=5) as watch:
            self.assertEqual(take(watch, 1), [("registered", "s-1", 6)])
        self.assertAlmostEqual(virtual.now, 2, delta=0.5)

    def test_a_member_that_sends_only_headers_is_left_as_soon_as_one_that_does_not_respond(self) -> None:
        virtual = self.virtual_time()
        server = self.serve(Stream().fall_silent(), Stream(change(6)))
        with self.client(server.url, timeout=4, environment=virtual.environment).watch(from_revision=5) as watch:
            self.assertEqual(take(watch, 1), [("registered", "s-1", 6)])
        self.assertAlmostEqual(virtual.now, 2, delta=0.5)

    def test_patience_ends_only_when_every_node_was_tried(self) -> None:
        urls = [unused_url(), unused_url()]
        with self.assertRaises(UnavailableError) as caught:
            next(self.client(*urls).watch(patience=0))
        self.assertIn("cannot connect", caught.exception.message)
        server = self.serve(Stream(change(6)))
        for _ in range(4):
            watch = self.client(unused_url(), server.url).watch(from_revision=5, patience=0)
            self.assertEqual(next(watch).revision, 6)
            watch.close()
            server._behaviours = [Stream(change(6))]

    def test_looks_for_members_once_a_minute(self) -> None:
        fake = FakeClock()
        server = self.serve(Stream(change(6)))
        watch = self.client(server.url, discover=True, environment=fake.environment).watch(from_revision=5)
        with mock.patch.object(watch._calls.members, "_discover") as discover:
            next(watch)
            fake.run_background()
            fake.now += 61
            watch._note_event()
            fake.run_background()
        self.assertEqual(discover.call_count, 2)

    def test_patience_ends_however_long_the_member_asks_to_wait(self) -> None:
        virtual = self.virtual_time()
        busy = self.serve(refuse(503, "service_unavailable", retryable=True, retry_after="20"))
        with self.assertRaises(UnavailableError):
            next(self.client(busy.url, environment=virtual.environment).watch(patience=0.2))
        self.assertAlmostEqual(virtual.now, 0.2)

    def test_a_path_that_a_proxy_does_not_know_is_watched_at_another_member(self) -> None:
        proxy = self.serve(Respond(404, raw=b"404 page not found"))
        # Clients begin with any member.
        while not proxy.received:
            watch = self.client(proxy.url, self.serve(Stream(change(6))).url, discover=False).watch(from_revision=5)
            self.assertEqual(next(watch).revision, 6)
            watch.close()
        with self.assertRaises(ManifestError) as caught:
            next(self.client(proxy.url, proxy.url + "/x", discover=False).watch())
        self.assertEqual(caught.exception.error_code, "not_found")

    def test_a_refusal_is_raised_and_ends_the_watch(self) -> None:
        page = Respond(200, raw=b"<html>")
        cases: list[tuple[Any, Any]] = [
            (refuse(400, "invalid_parameter", field="status"), ValidationError),
            (refuse(401, "unauthorized"), UnauthorizedError),
            (refuse(404, "not_found"), ManifestError),
            (page, ManifestError),
        ]
        for answer, kind in cases:
            with self.subTest(kind):
                watch = self.client(self.serve(answer).url).watch()
                with self.assertRaises(kind):
                    next(watch)
                self.assertEqual(list(watch), [])


class Ending(Base):
    def test_closing_wakes_whoever_waits_for_an_event(self) -> None:
        for what in ("the watch", "the client"):
            with self.subTest(what):
                stream = Stream(marker("progress", 4))
                client = self.client(self.serve(stream).url)
                watch = client.watch()
                ended: queue.SimpleQueue[list[Any]] = queue.SimpleQueue()
                thread = threading.Thread(target=lambda: ended.put(list(watch)))
                thread.start()
                self.assertTrue(stream.is_open.wait(PATIENCE_SECONDS))
                watch.close() if what == "the watch" else client.close()
                self.assertEqual(ended.get(timeout=PATIENCE_SECONDS), [])
                thread.join(PATIENCE_SECONDS)

    def test_closing_works_if_a_library_has_replaced_the_class_of_sockets(self) -> None:
        watch = self.client(self.serve(Stream(change(5))).url).watch()
        next(watch)
        # As eventlet does: its sockets have the method, and their class does not.
        with mock.patch("socket.socket", object):
            watch.close()
        self.assertEqual(list(watch), [])

    def test_an_outage_causes_one_warning(self) -> None:
        attempts: queue.SimpleQueue[Exception] = queue.SimpleQueue()
        client = self.client(unused_url())
        watch = Watch(client._calls, (), on_interrupted=attempts.put)
        with self.assertLogs("chora_manifest_client", "INFO") as logged:
            thread = threading.Thread(target=lambda: list(watch))
            thread.start()
            for _ in range(4):
                attempts.get(timeout=PATIENCE_SECONDS)
            watch.close()
            thread.join(PATIENCE_SECONDS)
        self.assertEqual([record.levelname for record in logged.records][:4], ["INFO", "WARNING", "INFO", "INFO"])

    def test_closing_wakes_whoever_waits_for_a_node(self) -> None:
        client = self.client(unused_url())
        watch = client.watch()
        ended: queue.SimpleQueue[list[Any]] = queue.SimpleQueue()
        with self.assertLogs("chora_manifest_client", "INFO"):
            thread = threading.Thread(target=lambda: ended.put(list(watch)))
            thread.start()
            await_that(lambda: client._calls.members.choose().failures)
        watch.close()
        self.assertEqual(ended.get(timeout=PATIENCE_SECONDS), [])

    def test_leaving_the_block_and_dropping_the_watch_close_the_connection(self) -> None:
        for drop in (False, True):
            with self.subTest(drop):
                stream = Stream(marker("progress", 4), change(5))
                server = self.serve(stream)
                watch: Any = self.client(server.url).watch()
                next(watch)
                if drop:
                    del watch
                else:
                    with watch:
                        pass
                stream.end()
                self.assertTrue(server.ended.wait(PATIENCE_SECONDS))

    @unittest.skipUnless(hasattr(signal, "pthread_kill"), "this system sends no signals to threads")
    def test_a_signal_that_raises_loses_no_event(self) -> None:
        streams = [Stream(marker("progress", 4), change(5)), Stream(change(6))]
        server = self.serve(*streams)

        def interrupt(*_: Any) -> None:
            raise KeyboardInterrupt

        before = signal.signal(signal.SIGUSR1, interrupt)
        self.addCleanup(signal.signal, signal.SIGUSR1, before)
        with self.client(server.url).watch() as watch:
            self.assertEqual(take(watch, 1), [("registered", "s-1", 5)])
            self.signal_the_next_read()
            with self.assertRaises(KeyboardInterrupt):
                next(watch)
            self.assertEqual(take(watch, 1), [("registered", "s-1", 6)])
        self.assertEqual(self.asked(server), ["", "from=5"])

    @unittest.skipUnless(hasattr(signal, "pthread_kill"), "this system sends no signals to threads")
    def test_a_handler_may_end_the_watch_that_it_interrupts(self) -> None:
        stream = Stream(marker("progress", 4), change(5))
        client = self.client(self.serve(stream).url)
        watch = client.watch()
        before = signal.signal(signal.SIGUSR1, lambda *_: watch.close())
        self.addCleanup(signal.signal, signal.SIGUSR1, before)
        self.assertEqual(next(watch).revision, 5)
        self.signal_the_next_read()
        self.assertEqual(list(watch), [])

    @unittest.skipUnless(hasattr(os, "fork"), "this system cannot fork")
    def test_a_forked_child_goes_on_with_a_connection_of_its_own_and_leaves_the_parents_alone(self) -> None:
        parents, childs = Stream(marker("progress", 4), change(5)), Stream(change(6, id="child"))
        server = self.serve(parents, childs)
        with self.client(server.url).watch() as watch:
            self.assertEqual(take(watch, 1), [("registered", "s-1", 5)])

            def child() -> None:
                self.assertEqual(take(watch, 1), [("registered", "child", 6)])
                watch.close()

            self.assertEqual(in_forked_child(child), 0)
            parents.send(change(6, id="parent"))
            self.assertEqual(take(watch, 1), [("registered", "parent", 6)])
        self.assertEqual(self.asked(server), ["", "from=5"])


if __name__ == "__main__":
    unittest.main()
