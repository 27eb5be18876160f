"""The twins for asyncio."""

import asyncio
import contextvars
import inspect
import os
import subprocess
import sys
import threading
import unittest
from collections.abc import Callable
from typing import Any
from unittest import mock

import support  # noqa: F401
from patience import PATIENCE_SECONDS
from support.fake_clock import FakeClock
from support.records import record
from support.scripted_server import INDEX, REGISTERED, Respond, ScriptedServer, refuse
from support.virtual_time import VirtualTime

from chora_manifest_client import ManifestClient, ServiceNotFoundError, UnavailableError
from chora_manifest_client.member import Member

CALLS = ["register", "heartbeat", "deregister", "get_service", "get_instances", "list_services", "health"]


class Twins(unittest.TestCase):
    def run_with(self, use: Callable[[ManifestClient], Any], *behaviours: Any) -> ScriptedServer:
        server = ScriptedServer(*behaviours)
        self.addCleanup(server.stop)

        async def main() -> None:
            async with ManifestClient(server.url) as client:
                await use(client)

        asyncio.run(main())
        return server

    def test_calls_work_in_a_thread_that_outlives_the_main_thread(self) -> None:
        server = ScriptedServer(Respond(200, record("s", "s-1")))
        self.addCleanup(server.stop)
        program = f"""
import asyncio, threading
from chora_manifest_client import ManifestClient
def serve():
    threading.main_thread().join()
    print(asyncio.run(ManifestClient({server.url!r}).get_service_async("s"))["id"])
threading.Thread(target=serve).start()
"""
        variables = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}
        command = [sys.executable, "-c", program]
        ended = subprocess.run(command, env=variables, capture_output=True, text=True, timeout=PATIENCE_SECONDS)
        if "can't create new thread" in ended.stderr:
            self.skipTest("this version of Python starts no threads after the end of the main thread")
        self.assertEqual(ended.stdout, "s-1\n", ended.stderr)

    def test_every_call_has_a_twin_with_the_same_arguments(self) -> None:
        for name in CALLS:
            with self.subTest(name):
                call, twin = getattr(ManifestClient, name), getattr(ManifestClient, f"{name}_async")
                self.assertTrue(inspect.iscoroutinefunction(twin))
                self.assertEqual(inspect.signature(call), inspect.signature(twin))

    def test_a_twin_sends_what_its_call_sends(self) -> None:
        arguments: dict[str, tuple[tuple[Any, ...], dict[str, Any]]] = {
            "register": (
                ("s", "1.0.0", {"CLI": "s"}, {"tags": ["a"]}),
                {"instance_id": "s-1", "ttl": {"remove_after": 9}},
            ),
            "heartbeat": (("s", "s-1", 3), {}),
            "deregister": (("s", "s-1"), {}),
            "get_service": (("s",), {"consistency": "stale"}),
            "get_instances": (
                ("s",),
                dict(
                    status="up",
                    tag="t",
                    environment="production",
                    dependency="d",
                    interface="REST",
                    consistency="stale",
                ),
            ),
            "list_services": (
                (),
                dict(
                    status="up",
                    tag=["t", "u"],
                    dependency="d",
                    environment="production",
                    interface="REST",
                    name="n",
                    limit=3,
                    offset=2,
                    consistency="stale",
                ),
            ),
            "health": ((), {}),
        }
        self.assertEqual(sorted(arguments), sorted(CALLS))

        def answer(request: Any) -> Respond:
            if request.method == "GET":
                return Respond(200, {"status": "healthy"} if request.path == "/v1/health" else [record()], INDEX)
            return REGISTERED if request.method == "POST" else Respond(204)

        for name, (positional, named) in arguments.items():
            with self.subTest(name):

                async def both(client: ManifestClient) -> None:
                    plain = getattr(client, name)(*positional, **named)
                    self.assertEqual(await getattr(client, f"{name}_async")(*positional, **named), plain)

                one, two = self.run_with(both, answer).received
                self.assertEqual((one.method, one.path, one.body), (two.method, two.path, two.body))

    def test_errors_come_through(self) -> None:
        async def use(client: ManifestClient) -> None:
            with self.assertRaises(ServiceNotFoundError):
                await client.get_service_async("s")

        self.run_with(use, refuse(404, "service_not_found"))

    def test_neither_the_event_loop_nor_its_executor_waits_for_the_registry(self) -> None:
        answers_may_come = threading.Event()

        def answer_later(_: Any) -> Respond:
            answers_may_come.wait(PATIENCE_SECONDS)
            return Respond(204)

        async def use(client: ManifestClient) -> None:
            loop = asyncio.get_running_loop()
            calls = [asyncio.ensure_future(client.heartbeat_async("s", f"s-{n}")) for n in range(40)]
            await asyncio.sleep(0)
            await asyncio.wait_for(loop.run_in_executor(None, lambda: None), PATIENCE_SECONDS)
            self.assertFalse(any(call.done() for call in calls))
            answers_may_come.set()
            await asyncio.gather(*calls)

        self.assertEqual(len(self.run_with(use, answer_later).received), 40)

    def test_the_wait_for_a_thread_counts_for_the_timeout(self) -> None:
        VirtualTime(self)
        waited, all_sent, may_respond = FakeClock(), threading.Event(), threading.Event()

        def respond(_: Any) -> Respond:
            if len(server.received) == 16:
                all_sent.set()
            may_respond.wait(PATIENCE_SECONDS)
            return Respond(204)

        async def main() -> None:
            with ManifestClient(server.url, timeout=5.0, environment=waited.environment) as client:
                calls = [asyncio.ensure_future(client.heartbeat_async("s", f"s-{n}")) for n in range(18)]
                await asyncio.get_running_loop().run_in_executor(None, all_sent.wait, PATIENCE_SECONDS)
                waited.now += 5
                may_respond.set()
                results = await asyncio.gather(*calls, return_exceptions=True)
                self.assertEqual([type(result) for result in results[16:]], [UnavailableError] * 2)
                await client.heartbeat_async("s", "s-1")

        with ScriptedServer(respond) as server:
            asyncio.run(main())
            self.assertEqual(len(server.received), 17)

    def test_the_wait_for_a_thread_counts_for_the_first_page_only(self) -> None:
        clock = FakeClock()
        VirtualTime(self)

        def respond(_: Any) -> Respond:
            clock.now += 1.5
            page = len(server.received)
            return Respond(200, [record()], INDEX if page == 3 else {**INDEX, "X-Manifest-Cursor": f"page-{page}"})

        with ScriptedServer(respond) as server:
            with ManifestClient(server.url, timeout=5.0, discover=False, environment=clock.environment) as client:
                read_all = client._calls.queued(client.list_services)
                clock.now += 4
                with mock.patch.object(Member, "send", autospec=True, side_effect=Member.send) as send:
                    self.assertEqual(len(contextvars.copy_context().run(read_all)), 3)
        self.assertEqual([call.args[3] for call in send.call_args_list], [0.5, 2.5, 2.5])

    def test_context_variables_go_along(self) -> None:
        trace: contextvars.ContextVar[str] = contextvars.ContextVar("trace")

        async def use(client: ManifestClient) -> None:
            trace.set("t-1")
            self.assertEqual(await client._in_thread(trace.get), "t-1")

        self.run_with(use)

    def test_a_client_serves_one_event_loop_after_another(self) -> None:
        with ScriptedServer(Respond(204)) as server, ManifestClient(server.url) as client:
            for _ in range(2):
                asyncio.run(client.heartbeat_async("s", "s-1"))
            self.assertEqual(len(server.received), 2)


if __name__ == "__main__":
    unittest.main()
