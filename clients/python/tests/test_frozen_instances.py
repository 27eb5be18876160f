"""Calls by name without a time limit meet an instance that does not respond, with each HTTP library that is installed."""

import asyncio
import queue
import threading
from collections.abc import Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any
from unittest import mock

from patience import PATIENCE_SECONDS
from support.http_libraries import Send, sender
from support.library_case import LibraryCase, with_other_libraries

from chora_manifest_client.by_name import waits
from chora_manifest_client.by_name.called_services import CalledServices

FROM_HOLDING, FROM_OTHER = 200, 203


class Instance(BaseHTTPRequestHandler):
    """The instance with the base path ``/holding`` responds only when the test lets it, except to ``/warm``."""

    protocol_version = "HTTP/1.1"
    server: Any

    def respond(self) -> None:
        if self.path == "/holding/slow":
            self.server.held.put(self.command)
            self.server.thawed.wait()
        self.send_response_only(FROM_HOLDING if self.path.startswith("/holding") else FROM_OTHER)
        self.send_header("Content-Length", "0")
        self.end_headers()

    do_GET = do_POST = respond


class Server(ThreadingHTTPServer):
    held: queue.Queue[str]
    thawed: threading.Event

    def handle_error(self, *_: Any) -> None:
        """The callers break connections on purpose."""


class Httpx(LibraryCase):
    def setUp(self) -> None:
        super().setUp()
        self.server = Server(("127.0.0.1", 0), Instance)
        self.server.held, self.server.thawed = queue.Queue(), threading.Event()
        threading.Thread(target=self.server.serve_forever, args=(0.005,), daemon=True).start()
        for clean_up in (self.server.server_close, self.server.shutdown, self.server.thawed.set):
            self.addCleanup(clean_up)
        self.questions = threading.Semaphore(0)
        self.watch_questions()
        self.register("holding")

    def watch_questions(self) -> None:
        """Lets a waiting attempt ask more often whether it must move on, and counts the questions."""
        ask = CalledServices._must_move_on

        def counting(*arguments: Any) -> bool:
            self.questions.release()
            return ask(*arguments)

        for owner, name, value in ((CalledServices, "_must_move_on", counting), (waits, "_ASK_EVERY_SECONDS", 0.02)):
            patch = mock.patch.object(owner, name, value)
            patch.start()
            self.addCleanup(patch.stop)

    def register(self, instance_id: str) -> None:
        address = f"http://127.0.0.1:{self.server.server_port}/{instance_id}"
        self.client.register("billing", "1.0.0", {"REST": address}, instance_id=instance_id)

    async def thaw_after_questions(self) -> None:
        while self.questions.acquire(blocking=False):
            pass
        for _ in range(10):
            self.assertTrue(await asyncio.to_thread(self.questions.acquire, timeout=PATIENCE_SECONDS))
        self.server.thawed.set()

    def call(self, methods: list[str], disturb: Callable[[list[Any]], Awaitable[Any]]) -> list[int]:
        """Sends requests to ``holding``, and disturbs them when they have arrived. Returns the statuses."""

        async def hold(send: Send, method: str) -> Any:
            call = asyncio.ensure_future(send(method, "http://billing/slow", None, {}))
            await asyncio.to_thread(self.server.held.get, timeout=PATIENCE_SECONDS)
            return call

        async def run(threads: ThreadPoolExecutor) -> list[int]:
            async with sender(self.library, self.client, timeout=3600, threads=threads) as send:
                # The first request then gets a connection from the pool, and the others get new ones.
                await send("GET", "http://billing/warm", None, {})
                calls = [await hold(send, method) for method in methods]
                try:
                    await asyncio.wait_for(disturb(calls), PATIENCE_SECONDS)
                finally:
                    self.server.thawed.set()
                return list(await asyncio.gather(*calls))

        with ThreadPoolExecutor(len(methods)) as threads:
            return asyncio.run(run(threads))

    def test_reads_leave_an_unhealthy_instance_and_a_post_stays_there(self) -> None:
        async def disturb(calls: list[Any]) -> None:
            self.registry.advance(31)
            self.register("other")
            await asyncio.wait(calls[:2])

        self.assertEqual(self.call(["GET", "GET", "POST"], disturb), [FROM_OTHER, FROM_OTHER, FROM_HOLDING])

    def test_a_read_leaves_an_expired_instance(self) -> None:
        async def disturb(calls: list[Any]) -> None:
            self.registry.advance(61)
            self.register("other")
            await asyncio.wait(calls)

        self.assertEqual(self.call(["GET"], disturb), [FROM_OTHER])

    def test_a_slow_response_arrives_from_the_only_instance_although_it_is_unhealthy(self) -> None:
        async def disturb(_: list[Any]) -> None:
            self.registry.advance(31)
            await self.thaw_after_questions()

        self.assertEqual(self.call(["GET"], disturb), [FROM_HOLDING])

    def test_a_slow_response_arrives_from_an_instance_that_has_deregistered_for_its_stop(self) -> None:
        async def disturb(_: list[Any]) -> None:
            self.register("other")
            self.client.deregister("billing", "holding")
            await self.thaw_after_questions()

        self.assertEqual(self.call(["GET"], disturb), [FROM_HOLDING])

    def test_a_slow_response_arrives_while_the_registry_is_down(self) -> None:
        async def disturb(_: list[Any]) -> None:
            self.register("other")
            with self.registry.outage():
                await self.thaw_after_questions()

        self.assertEqual(self.call(["GET"], disturb), [FROM_HOLDING])


globals().update(with_other_libraries(Httpx))
