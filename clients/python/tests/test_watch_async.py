"""Watching from asyncio."""

import asyncio
import unittest
from typing import Any
from unittest import mock

import support  # noqa: F401
from patience import PATIENCE_SECONDS
from support.events import change, current, marker
from support.scripted_server import ScriptedServer, Stream, refuse

from chora_manifest_client import AsyncWatch, ManifestClient, UnauthorizedError, watch_async


class Async(unittest.TestCase):
    def client(self, *behaviours: Any) -> ManifestClient:
        server = ScriptedServer(*behaviours)
        self.addCleanup(server.stop)
        self.addCleanup(lambda: [each.end() for each in behaviours if isinstance(each, Stream)])
        client = ManifestClient(server.url)
        self.addCleanup(client.close)
        return client

    def test_tells_the_same_events_over_broken_streams(self) -> None:
        client = self.client(
            Stream(current("s-1"), marker("synced", 4), change(5, id="s-2")).tear(), Stream(change(6, "expired"))
        )

        async def main() -> None:
            told: list[Any] = []
            async with client.watch_async(initial=True) as events:
                async for event in events:
                    told.append((event.type, event.id))
                    if event.type == "expired":
                        break
                self.assertEqual(events.revision, 6)
            self.assertEqual(
                told, [("current", "s-1"), ("synced", None), ("registered", "s-2"), ("expired", "s-1")]
            )  # fmt: skip
            self.assertEqual([event async for event in events], [])

        asyncio.run(main())

    def test_the_revision_is_known_and_advances_without_changes(self) -> None:
        stream = Stream(marker("progress", 4))
        client = self.client(stream)

        async def main() -> None:
            async with client.watch_async() as events:
                self.assertEqual(events.revision, 4)
                waiting = asyncio.ensure_future(anext(events))
                stream.send(marker("progress", 9))
                while events.revision != 9:
                    await asyncio.sleep(0.002)
                self.assertFalse(waiting.done())
                waiting.cancel()

        asyncio.run(asyncio.wait_for(main(), PATIENCE_SECONDS))

    def test_a_wait_that_was_cancelled_loses_no_event(self) -> None:
        stream = Stream(marker("progress", 4))
        client = self.client(stream)

        async def main() -> None:
            async with client.watch_async() as events:
                for revision in (5, 6, 7):
                    waiting = asyncio.ensure_future(anext(events))
                    await asyncio.sleep(0)
                    waiting.cancel()
                    with self.assertRaises(asyncio.CancelledError):
                        await waiting
                    stream.send(change(revision))
                    self.assertEqual((await anext(events)).revision, revision)

        asyncio.run(main())

    def test_closing_the_watch_or_its_client_ends_the_loop_that_waits(self) -> None:
        async def main(what: str) -> None:
            client = self.client(Stream(marker("progress", 4)))
            async with client.watch_async() as events:
                waiting = asyncio.ensure_future(anext(events))
                await asyncio.sleep(0)
                events.close() if what == "watch" else client.close()
                with self.assertRaises(StopAsyncIteration):
                    await waiting

        for what in ("watch", "client"):
            with self.subTest(what):
                asyncio.run(main(what))

    def test_a_refusal_is_raised(self) -> None:
        async def main() -> None:
            with self.assertRaises(UnauthorizedError):
                async with self.client(refuse(401, "unauthorized")).watch_async():
                    pass
            with self.assertRaises(UnauthorizedError):
                await self.client(refuse(401, "unauthorized")).watch_async().__anext__()

        asyncio.run(main())

    def test_a_task_that_does_not_take_its_events_stops_the_thread_and_loses_none(self) -> None:
        stream = Stream(marker("progress", 0), *(change(revision) for revision in range(1, 41)))
        client = self.client(stream)

        async def main() -> None:
            async with client.watch_async() as events:
                reader = events._reader
                while not reader._is_full:
                    await asyncio.sleep(0)
                self.assertEqual(len(reader.ready), 5)
                self.assertEqual([(await anext(events)).revision for _ in range(40)], list(range(1, 41)))

        with mock.patch.object(watch_async, "_READY_AT_MOST", 5):
            asyncio.run(main())

    def test_a_watch_that_nobody_holds_any_more_ends_its_thread(self) -> None:
        client = self.client(Stream(marker("progress", 4), change(5)))

        async def main() -> Any:
            events: AsyncWatch = client.watch_async()
            await anext(events)
            return events._reader._thread

        thread = asyncio.run(main())
        thread.join(PATIENCE_SECONDS)
        self.assertFalse(thread.is_alive())


if __name__ == "__main__":
    unittest.main()
