"""Reasons of writes, the events of the registry itself, and explanations."""

import asyncio
import contextlib
import itertools
import signal
import subprocess
import sys
import unittest
from typing import Any

import support
from patience import PATIENCE_SECONDS
from support.events import change, event_text
from support.fake_registry import FakeRegistry
from support.scripted_server import Respond, ScriptedServer, Stream

from chora_manifest_client import AsyncHeartbeatManager, HeartbeatManager, ManifestClient, ManifestError, ValidationError

REST = {"REST": "http://localhost:9000"}


class Base(unittest.TestCase):
    def setUp(self) -> None:
        self.registry = FakeRegistry(heartbeat_interval=10)
        self.addCleanup(self.registry.stop)
        self.client = self.client_of(self.registry.url)

    def client_of(self, url: str) -> ManifestClient:
        client = ManifestClient(url)
        self.addCleanup(client.close)
        return client

    def register(self) -> None:
        self.client.register("s", "1.0.0", REST, instance_id="a")

    def last_change(self) -> tuple[str, str | None]:
        latest = self.client.history(limit=1)["changes"][0]
        return latest["type"], latest.get("reason")


class Reasons(Base):
    def test_the_history_has_the_reasons_of_a_drain_and_a_deregistration(self) -> None:
        self.register()
        self.client.set_maintenance("s", "a", draining=True, reason="kernel update")
        self.assertEqual(self.last_change(), ("updated", "kernel update"))
        self.client.deregister("s", "a", reason="a&b=c #1 " + "🙂" * 191)
        self.assertEqual(self.last_change(), ("deregistered", "a&b=c #1 " + "🙂" * 191))

    def test_the_asynchronous_calls_send_reasons(self) -> None:
        self.register()
        asyncio.run(self.client.set_maintenance_async("s", "a", draining=True, reason="one"))
        self.assertEqual(self.last_change(), ("updated", "one"))
        asyncio.run(self.client.deregister_async("s", "a", reason="two"))
        self.assertEqual(self.last_change(), ("deregistered", "two"))

    def test_an_invalid_reason_is_rejected_before_anything_is_sent(self) -> None:
        reasons: list[Any] = ["x" * 201, 7, "\ud800"]
        for reason in reasons:
            with self.assertRaisesRegex(ValidationError, "reason must"):
                self.client.deregister("s", "a", reason=reason)
            with self.assertRaisesRegex(ValidationError, "reason must"):
                self.client.set_maintenance("s", "a", draining=True, reason=reason)
        self.assertEqual(self.registry.log, [])

    def test_the_test_registry_derives_the_reasons_of_changes_that_nobody_requested(self) -> None:
        self.register()
        self.assertEqual(self.last_change(), ("registered", None))
        self.registry.state.advance(31)
        self.assertEqual(self.last_change(), ("status", "no heartbeat"))
        self.registry.state.restart()
        self.assertEqual(self.last_change(), ("status", "the registry restarted"))
        self.registry.state.advance(61)
        self.assertEqual(self.last_change(), ("expired", "no heartbeat"))


class EndsOfBlocks(Base):
    CASES: list[tuple[BaseException, str | None]] = [
        (KeyError("a secret"), "exception KeyError"),
        (type("E" * 300, (Exception,), {})(), "exception " + "E" * 190),
        (SystemExit(3), "exit code 3"),
        (SystemExit(), "exit code 0"),
        (SystemExit("a secret"), "exit code 1"),
        (KeyboardInterrupt(), "stopped by SIGINT"),
        (asyncio.CancelledError(), None),
        (GeneratorExit(), None),
    ]

    def test_a_block_reports_what_ended_it(self) -> None:
        async def end_async(error: BaseException) -> None:
            with self.assertRaises(type(error)):
                async with self.client.registered_async("s", "1.0.0", REST):
                    raise error

        for error, reason in self.CASES:
            with self.subTest(reason):
                with self.assertRaises(type(error)), self.client.registered("s", "1.0.0", REST):
                    raise error
                self.assertEqual(self.last_change(), ("deregistered", reason))
                asyncio.run(end_async(error))
                self.assertEqual(self.last_change(), ("deregistered", reason))

    def test_a_block_that_simply_ends_has_only_the_reason_that_the_program_notes(self) -> None:
        for reason in (None, "the job is done"):
            with self.client.registered("s", "1.0.0", REST) as instance:
                instance.manager.note_reason(reason)
            self.assertEqual(self.last_change(), ("deregistered", reason))

    def test_the_block_of_a_manager_reports_its_exception(self) -> None:
        async def fail() -> None:
            async with AsyncHeartbeatManager(self.client, "s", "a"):
                raise OSError()

        self.register()
        with contextlib.suppress(KeyError), HeartbeatManager(self.client, "s", "a"):
            raise KeyError()
        self.assertEqual(self.last_change(), ("deregistered", "exception KeyError"))
        self.register()
        with contextlib.suppress(OSError):
            asyncio.run(fail())
        self.assertEqual(self.last_change(), ("deregistered", "exception OSError"))


class EndsOfPrograms(Base):
    PRELUDE = """
import asyncio, signal, sys, time
sys.path.insert(0, sys.argv[1])
from chora_manifest_client import ManifestClient
client = ManifestClient(sys.argv[2])
arguments = dict(name="s", interfaces={"CLI": "s"}, handle_signals=True)
async def serve():
    async with client.registered_async(**arguments):
        signal.raise_signal(signal.SIGTERM)
        await asyncio.sleep(30)
"""

    def test_a_program_reports_what_ended_it(self) -> None:
        enter = "client.registered(**arguments).__enter__()"
        terminate = "with client.registered(**arguments): signal.raise_signal(signal.SIGTERM); time.sleep(600)"
        cases = [
            (terminate, -signal.SIGTERM, "stopped by SIGTERM"),
            (f"signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))\n{terminate}", 143, "stopped by SIGTERM"),
            ("asyncio.run(serve())", -signal.SIGTERM, "stopped by SIGTERM"),
            (f"{enter}; 1 / 0", 1, "exception ZeroDivisionError"),
            (f"sys.last_exc = KeyError(); {enter}", 0, None),
        ]
        for program, code, reason in cases:
            with self.subTest(program):
                command = [sys.executable, "-B", "-c", self.PRELUDE + program, str(support.PROJECT / "src"), self.registry.url]
                self.assertEqual(subprocess.run(command, capture_output=True, timeout=PATIENCE_SECONDS).returncode, code)
                self.assertEqual(self.last_change(), ("deregistered", reason))


class ClusterEvents(Base):
    def test_only_a_history_that_asks_has_the_events_of_the_registry_each_on_one_page(self) -> None:
        self.register()
        with self.registry.state.outage():
            pass
        self.client.update("s", "a", version="2.0.0")
        self.registry.state.restart()
        self.assertNotIn("cluster_events", self.client.history())
        page = asyncio.run(self.client.history_async(cluster_events=True))
        self.assertEqual([event["type"] for event in page["cluster_events"]], ["restarted", "no_leader"])
        first = self.client.history(cluster_events=True, limit=2)
        second = self.client.history(cluster_events=True, before=first["next"])
        self.assertEqual(first["cluster_events"] + second["cluster_events"], page["cluster_events"])
        self.assertEqual(self.client.history(cluster_events=True, service=[])["cluster_events"], [])

    def test_only_a_watch_that_asks_gets_the_events_of_the_registry(self) -> None:
        async def first_type(revision: int | None) -> str:
            async with self.client.watch_async(from_revision=revision, cluster_events=True) as events:
                return (await anext(events)).type

        self.register()
        with self.client.watch(cluster_events=True) as asking, self.client.watch() as other:
            begin = other.revision
            self.registry.state.restart()
            self.assertEqual([event.type for event in itertools.islice(asking, 2)], ["cluster", "status"])
            self.assertEqual(next(other).type, "status")
        self.assertEqual(asyncio.run(first_type(begin)), "cluster")

    def test_a_watch_that_resumes_delivers_no_event_twice_but_the_new_ones_of_a_restored_cluster(self) -> None:
        def own(number: int, second: int) -> str:
            return event_text("cluster", {"number": number, "at": f"2026-01-01T00:00:0{second}.000Z", "revision": 5}, 5)

        streams = [Stream(own(7, 1)).end(), Stream(own(7, 1), own(8, 1), own(2, 3), change(6)).end()]
        with ScriptedServer(*streams) as server, self.client_of(server.url).watch(cluster_events=True) as events:
            seen = list(itertools.islice(events, 4))
        numbers = [(event.revision, event.cluster_event and event.cluster_event["number"]) for event in seen]
        self.assertEqual(numbers, [(5, 7), (5, 8), (5, 2), (6, None)])


class Explanations(Base):
    def test_why_asks_for_a_service_at_a_time(self) -> None:
        explanation = {"service": "s", "summary": "s had no outage.", "facts": [], "affected": []}
        with ScriptedServer(Respond(200, explanation)) as server:
            client = self.client_of(server.url)
            self.assertEqual(client.why("s"), explanation)
            asyncio.run(client.why_async("s", at="2026-01-01T00:00:00Z", environment="staging", consistency="stale"))
        asked = "/v1/why/s?at=2026-01-01T00%3A00%3A00Z&environment=staging&consistency=stale"
        self.assertEqual([request.path for request in server.received], ["/v1/why/s", asked])

    def test_the_test_registry_refuses_to_explain(self) -> None:
        with self.assertRaisesRegex(ManifestError, "not_implemented: .* use a real member"):
            self.client.why("s")


if __name__ == "__main__":
    unittest.main()
