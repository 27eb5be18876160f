"""Heartbeats in the background, from an event loop."""

import asyncio
import functools
from collections.abc import Callable
from concurrent.futures import Future, wait
from contextlib import suppress
from typing import Any, cast

from .call_threads import in_own_thread
from .client_parts import AsyncClientParts
from .end_reasons import reason_of_exception
from .errors import ManifestError
from .heartbeat_schedule import HookResult
from .heartbeats import HeartbeatManagerBase
from .kept_registration import Beat
from .locks.term import AsyncLead, AsyncLeadRunner

#: If a task is cancelled while it deregisters, it blocks the event loop for at most this long.
_MAX_BLOCK_SECONDS = 1.0


class AsyncHeartbeatManager(HeartbeatManagerBase):
    """Sends the heartbeats of a registered instance from a task of the running event loop, until ``stop``.

    If the event loop is blocked, the instance becomes unhealthy, as it should. Heartbeats are sent in threads of their own, so
    they do not wait for other calls. Hooks may be coroutine functions.

    >>> manager = AsyncHeartbeatManager(client, "my-service", instance_id)
    >>> await manager.start()
    >>> await manager.stop()  # deregisters, too
    """

    _awaits_lead = True

    def __init__(
        self,
        client: AsyncClientParts,
        service_name: str,
        instance_id: str,
        interval: float | None = None,
        *,
        on_failure: Callable[[Exception, int], HookResult] | None = None,
        on_recovered: Callable[[int], HookResult] | None = None,
        on_reregistered: Callable[[str], HookResult] | None = None,
        lead: AsyncLead | None = None,
    ) -> None:
        super().__init__(
            client,
            service_name,
            instance_id,
            interval,
            on_failure=on_failure,
            on_recovered=on_recovered,
            on_reregistered=on_reregistered,
            lead=cast(Any, lead),
        )
        self._async_lead = lead
        self._threads = client._heartbeat_threads
        self._task: asyncio.Task[None] | None = None

    __init__.__doc__ = HeartbeatManagerBase.__init__.__doc__

    async def start(self) -> None:
        """Starts the heartbeats. The registration counts as the first one.

        Raises:
            ManifestError: it has already been started in this process.
        """
        self._begin(None if self._async_lead is None else AsyncLeadRunner(self._async_lead))
        loop = asyncio.get_running_loop()
        self._bell: asyncio.Future[None] = loop.create_future()
        self._task = loop.create_task(self._run())

    async def stop(self, deregister: bool = True) -> None:
        """Ends the heartbeats at once and deregisters. May be called more than once, in the loop that called ``start``.

        A leader first cancels ``lead``, and waits until it has ended.
        If the instance is being registered again at this moment, it waits for that, at most as long as one call may take.
        It raises nothing: if the deregistration fails, that is logged, and the instance stays until it expires.
        """
        task = self._task
        if not self.is_owner or task is None:
            return
        self._kept.end()
        if not self._bell.done():
            self._bell.set_result(None)
        released: list[Future[Any]] = [self.release_in_thread()] if deregister else []
        if not deregister and self._kept.candidacy is not None:
            released.append(in_own_thread(self._kept.withdraw, "manifest-handover"))
        task.cancel()
        ending: list[asyncio.Future[Any]] = [task, *(asyncio.wrap_future(each) for each in released)]
        try:
            await asyncio.wait(ending)
        except asyncio.CancelledError:
            # AnyIO cancels each `await` of a cancelled task. The program may close the client next.
            wait(released, timeout=_MAX_BLOCK_SECONDS)
            raise

    async def resign(self) -> bool:
        """See ``HeartbeatManager.resign``."""
        return await asyncio.wrap_future(in_own_thread(self._resign, "manifest-handover"))

    def release_in_thread(self) -> Future[bool]:
        """Deregisters without blocking the event loop. Raises nothing."""
        try:
            if self._kept.candidacy is not None:
                # The wait for ``lead`` must not occupy a thread that the heartbeats of other instances need.
                return in_own_thread(self._kept.release, "manifest-handover")
            return self._threads.submit(self._kept.release)
        except (ManifestError, RuntimeError):
            # No thread can start, or the client is closed. Then this sends nothing, and logs that.
            released: Future[bool] = Future()
            released.set_result(self._kept.release())
            return released

    @property
    def is_running(self) -> bool:
        """Whether this process is sending heartbeats."""
        return self.is_owner and self._task is not None and not self._task.done()

    async def __aenter__(self) -> AsyncHeartbeatManager:
        await self.start()
        return self

    async def __aexit__(self, kind: object = None, error: BaseException | None = None, *_: Any) -> None:
        self.note_reason(reason_of_exception(error))
        await self.stop()

    async def _run(self) -> None:
        delay_seconds = self._schedule.first_delay_seconds(self.interval_seconds)
        while not await self._is_stopped_within(delay_seconds) and self.is_owner:
            try:
                beat = await self._threads.run(functools.partial(self._kept.beat, self._limit_seconds()))
            except ManifestError as error:
                beat = Beat(error, is_last=True)  # the client is closed
            except RuntimeError as error:
                beat = Beat(error)  # no thread can start
            await self._schedule.run(self._schedule.note(beat))
            if beat.is_last:
                return
            delay_seconds = self._schedule.next_delay_seconds(self.interval_seconds)

    async def _is_stopped_within(self, seconds: float) -> bool:
        loop = asyncio.get_running_loop()
        woken: asyncio.Future[None] = loop.create_future()

        def wake() -> None:
            with suppress(RuntimeError):  # the loop is closed
                loop.call_soon_threadsafe(woken.cancel)

        seconds = self._kept.delay_seconds(seconds)
        self._kept.plan(seconds, wake)
        await asyncio.wait([self._bell, woken], timeout=seconds, return_when=asyncio.FIRST_COMPLETED)
        return self._bell.done()
