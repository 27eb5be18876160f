"""One term of a leader, and the ways to run the program's ``lead`` function during it."""

import asyncio
import inspect
import threading
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Any

from ..errors import ValidationError
from .grant import Grant
from .latch import Latch

#: The thread of a candidate checks this often whether the event loop of its ``lead`` function still exists.
_LOOP_CHECK_SECONDS = 0.25


class _TermBase:
    """The common part of both terms."""

    def __init__(self, grant: Grant) -> None:
        self._grant = grant

    @property
    def fencing_token(self) -> int:
        """The ``leader_token`` of the instance. It is greater than that of every earlier leader."""
        return self._grant.fencing_token

    @property
    def held(self) -> bool:
        """Whether the instance still leads. When this is false, stop the work and return."""
        return self._grant.held

    def check(self) -> None:
        """Raises ``LockLostError`` if the term has ended. The ``lead`` function need not catch it."""
        self._grant.check()

    def __repr__(self) -> str:
        return f"{type(self).__name__}({self.fencing_token})"


class Term(_TermBase):
    """One uninterrupted time for which an instance is the leader. The ``lead`` function gets it as its argument."""

    def wait_lost(self, timeout: float | None = None) -> bool:
        """Waits until the term ends, but at most ``timeout`` seconds. Returns whether it has ended."""
        return self._grant.wait_lost(timeout)


class AsyncTerm(_TermBase):
    """The same for a ``lead`` function that is a coroutine function."""

    async def wait_lost(self, timeout: float | None = None) -> bool:
        """See ``Term.wait_lost``."""
        return await self._grant.wait_lost_async(timeout)


type Lead = Callable[[Term], object]
type AsyncLead = Callable[[AsyncTerm], Awaitable[object]]


def check_lead(lead: object, is_awaited: bool) -> None:
    """Raises ``ValidationError`` if ``lead`` would block the event loop, or would never be awaited."""
    is_async = inspect.iscoroutinefunction(lead) or inspect.iscoroutinefunction(getattr(lead, "__call__", None))
    if lead is None or is_async == is_awaited:
        return
    if is_async:
        message = "lead is a coroutine function. Use registered_async, or pass a function that blocks."
    else:
        message = "lead would block the event loop. Define it with 'async def', or use registered for a function that blocks."
    raise ValidationError("validation_error", message, field="lead")


class LeadRunner:
    """Runs a blocking ``lead`` function in the thread of the candidate."""

    def __init__(self, lead: Callable[[Any], Any]) -> None:
        self._lead = lead

    def run(self, grant: Grant) -> None:
        """Returns when the function has ended, and raises its exception."""
        self._lead(Term(grant))

    def can_be_awaited(self) -> bool:
        """Whether the function can end while the calling thread waits for that."""
        return True


class AsyncLeadRunner(LeadRunner):
    """Runs a coroutine function as a task of the event loop that creates this object, and cancels it when the term ends."""

    def __init__(self, lead: AsyncLead) -> None:
        super().__init__(lead)
        self._loop = asyncio.get_running_loop()
        self._loop_thread = threading.current_thread()

    def run(self, grant: Grant) -> None:
        ended = Latch()
        problems: list[BaseException] = []

        def note_end(task: asyncio.Task[None]) -> None:
            if problem := asyncio.CancelledError() if task.cancelled() else task.exception():
                problems.append(problem)
            ended.set()

        def begin() -> None:
            # The event loop has only weak references to its tasks.
            work = self._work = self._loop.create_task(self._work_in(AsyncTerm(grant)))
            guard = self._guard = self._loop.create_task(grant.wait_lost_async())
            guard.add_done_callback(lambda _: guard.cancelled() or work.cancel())
            work.add_done_callback(lambda _: guard.cancel())
            work.add_done_callback(note_end)

        with suppress(RuntimeError):  # the loop is closed
            self._loop.call_soon_threadsafe(begin)
        while not ended.wait(_LOOP_CHECK_SECONDS) and not self._is_abandoned():
            pass
        if problems:
            raise problems[0]

    async def _work_in(self, term: AsyncTerm) -> None:
        # The term can end while the event loop is blocked, before this task begins.
        if term.held:
            await self._lead(term)

    def can_be_awaited(self) -> bool:
        return threading.current_thread() is not self._loop_thread or self._is_abandoned()

    def _is_abandoned(self) -> bool:
        """Whether the event loop will not run again. At the exit of the interpreter, the main thread counts as ended."""
        return self._loop.is_closed() or not (self._loop.is_running() or self._loop_thread.is_alive())
