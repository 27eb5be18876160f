"""``with client.lock(...)``: a lock that is held while a block of the program runs."""

import asyncio
import atexit
import inspect
import logging
import os
import weakref
from collections.abc import Callable
from typing import Any

from .. import arguments, fork_safety
from ..call_threads import in_own_thread
from ..errors import LockLostError, ManifestError, ValidationError
from ..registry_calls import RegistryCalls
from .claim import Claim
from .grant import Grant

_logger = logging.getLogger("chora_manifest_client")

type OnLost = Callable[[LockLostError], object] | None


class _LockBase:
    """The common part of both locks."""

    def __init__(
        self,
        calls: RegistryCalls,
        name: str,
        ttl: float | None,
        wait: float | None,
        environment: str | None,
        owner: str | None,
        on_lost: OnLost,
    ) -> None:
        self.name = arguments.service_name(name)
        given = {"ttl": ttl, "environment": environment, "owner": owner}
        self._fields = {field: value for field, value in given.items() if value is not None}
        self._wait_seconds = arguments.optional_seconds(wait, "wait")
        self._on_lost = arguments.function(on_lost, "on_lost")
        if inspect.iscoroutinefunction(on_lost):
            message = "on_lost must not be a coroutine function. Await lock.wait_lost() in a task instead."
            raise ValidationError("validation_error", message, field="on_lost")
        self._calls = calls
        self._claim: Claim | None = None
        #: The process that waits for the lock or has it. It is ``None`` before ``acquire`` and after ``release``.
        self._owner_pid: int | None = None
        self._is_in_block = False

    @property
    def fencing_token(self) -> int:
        """A number that is greater than that of every earlier holder. Send it with each write that the lock protects."""
        return self._grant.fencing_token

    @property
    def held(self) -> bool:
        """Whether this process has the lock now. A lock that was lost stays lost until you acquire it again."""
        return self._claim is not None and self._claim.grant is not None and self._claim.grant.held

    def check(self) -> None:
        """Raises ``LockLostError`` unless this process has the lock now."""
        self._grant.check()

    @property
    def _grant(self) -> Grant:
        if self._claim is None or self._claim.grant is None:
            raise ManifestError("lock_not_acquired", f"The lock {self.name!r} was not acquired. Use it in a 'with' block.")
        return self._claim.grant

    def _begin(self, is_in_block: bool) -> Claim:
        if self._owner_pid == os.getpid():
            message = f"This object for the lock {self.name!r} is in use. Call lock() once for each thread or task."
            raise ManifestError("already_started", message)
        self._calls.check_open()
        claim = self._claim = Claim(self._calls, self.name, self._fields, self._wait_seconds)
        self._owner_pid, self._is_in_block = os.getpid(), is_in_block
        self._calls.closables[id(self)] = weakref.ref(self)
        atexit.register(self.close)
        return claim

    def _end(self) -> Claim | None:
        """Stops holding. Returns the claim to release, or ``None`` if this process has none."""
        claim = self._claim
        if claim is None or self._owner_pid != os.getpid():
            return None
        self._owner_pid, self._is_in_block = None, False
        self._calls.closables.pop(id(self), None)
        atexit.unregister(self.close)
        claim.is_given_up = self.held
        claim.stop("it was released")
        return claim

    def _loss(self) -> LockLostError | None:
        """A forked child leaves the block without an error, because the lock was never its own."""
        return self._grant.error if self._owner_pid == os.getpid() else None

    def _report_loss(self, claim: Claim, grant: Grant) -> bool:
        """Calls the hook for a grant that has ended. Returns false if the program has released the lock itself."""
        error = grant.error
        if error is None or claim.is_given_up:
            return False
        _logger.warning("%s", error.message)
        try:
            if self._on_lost is not None:
                self._on_lost(error)
        except Exception:
            _logger.exception("on_lost of the lock %r failed", self.name)
        return True

    def close(self) -> None:
        """The client calls this when it is closed, and at exit. A running block gets a loss, and releases when it ends."""
        claim = self._claim
        if claim is None or self._owner_pid != os.getpid():
            return
        closed = ManifestError("client_closed", "This ManifestClient is closed: create another one.")
        claim.stop("its client was closed", closed)
        if not (self._is_in_block and claim.grant is not None):
            self._end()
            claim.release()

    def __repr__(self) -> str:
        return f"{type(self).__name__}({self.name!r})"


class Lock(_LockBase):
    """A context manager that waits for a lock, renews it in the background, and releases it at the end of the block.

    ``ManifestClient.lock`` creates it. One object serves one thread at a time, and can be used again after the block.
    """

    def acquire(self) -> Lock:
        """Waits for the lock, for programs that cannot use a ``with`` block. Call ``release`` afterwards, even after a loss."""
        return self._acquire(is_in_block=False)

    def _acquire(self, is_in_block: bool) -> Lock:
        claim = self._begin(is_in_block)
        try:
            claim.start()
            claim.settled.wait()
            if claim.error is not None:
                raise claim.error
            grant = self._grant
            fork_safety.daemon_thread(lambda: self._guard(claim, grant), f"lock-guard-{self.name}").start()
        except BaseException:  # also KeyboardInterrupt
            self.release()
            raise
        return self

    def release(self) -> None:
        """Gives the lock to the next client. Stop the work first. It raises nothing, and may be called more than once."""
        if claim := self._end():
            claim.release()

    def wait_lost(self, timeout: float | None = None) -> bool:
        """Waits until the lock is lost or released, but at most ``timeout`` seconds. Returns false if it is still held."""
        return self._grant.wait_lost(timeout)

    def _guard(self, claim: Claim, grant: Grant) -> None:
        grant.wait_lost()
        fork_safety.check()
        self._report_loss(claim, grant)

    def __enter__(self) -> Lock:
        return self._acquire(is_in_block=True)

    def __exit__(self, kind: object = None, error: BaseException | None = None, *_: Any) -> None:
        loss = self._loss()
        self.release()
        if loss is not None and error is None:
            raise loss


class AsyncLock(_LockBase):
    """The same for ``async with``. If the lock is lost, the body is cancelled, and the block raises ``LockLostError``.

    A thread sends the renewals, so the lock stays held while the body blocks the event loop.
    """

    _guard_task: asyncio.Task[None] | None = None
    _body: asyncio.Task[Any] | None = None
    _has_cancelled = False

    async def acquire(self) -> AsyncLock:
        """See ``Lock.acquire``. Without a block, a loss cancels nothing."""
        return await self._acquire(is_in_block=False)

    async def _acquire(self, is_in_block: bool) -> AsyncLock:
        claim = self._begin(is_in_block)
        self._body, self._has_cancelled = None, False
        try:
            claim.start()
            await claim.settled.wait_async()
            if claim.error is not None:
                raise claim.error
        except BaseException:  # also CancelledError
            await self.release()
            raise
        self._guard_task = asyncio.ensure_future(self._guard(claim, self._grant))
        return self

    async def release(self) -> None:
        """See ``Lock.release``. The release continues if the task is cancelled."""
        if claim := self._end():
            if self._guard_task is not None:
                self._guard_task.cancel()
            await asyncio.wait([asyncio.wrap_future(in_own_thread(claim.release, f"lock-release-{self.name}"))])

    async def wait_lost(self, timeout: float | None = None) -> bool:
        """See ``Lock.wait_lost``."""
        return await self._grant.wait_lost_async(timeout)

    async def _guard(self, claim: Claim, grant: Grant) -> None:
        await grant.wait_lost_async()
        if self._report_loss(claim, grant) and self._body is not None:
            self._has_cancelled = self._body.cancel()

    async def __aenter__(self) -> AsyncLock:
        await self._acquire(is_in_block=True)
        self._body = asyncio.current_task()
        if self._body is not None:
            self._earlier_cancellations = self._body.cancelling()
        return self

    async def __aexit__(self, kind: object = None, error: BaseException | None = None, *_: Any) -> None:
        loss = self._loss()
        is_own_cancellation = self._has_cancelled
        if self._has_cancelled and self._body is not None:
            # If the program has cancelled the task too, its cancellation must go on.
            is_own_cancellation = self._body.uncancel() <= self._earlier_cancellations
        await self.release()
        if loss is not None and (error is None or (is_own_cancellation and isinstance(error, asyncio.CancelledError))):
            raise loss
