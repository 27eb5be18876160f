"""``with client.registered(...)``: an instance that is registered while a block of the program runs."""

import asyncio
import logging
from collections.abc import Callable, Iterator
from types import TracebackType
from typing import Any

from .client_parts import AsyncClientParts, ClientParts
from .end_reasons import reason_of_exception
from .errors import ManifestError
from .exit_handlers import AsyncExitHandlers, ExitHandlers
from .heartbeats import HeartbeatManager, HeartbeatManagerBase
from .heartbeats_async import AsyncHeartbeatManager
from .kept_registration import Beat
from .leases import Leases
from .members import MAX_ASKED_SECONDS

_logger = logging.getLogger("chora_manifest_client")

#: Between two attempts at a first registration.
_MAX_PAUSE_SECONDS = 10.0
_PART_SECONDS = 0.25


class _Block:
    """Logs a warning if the program never enters the block: without ``with``, nothing is registered."""

    name: str
    manager: HeartbeatManagerBase
    _leases: Leases
    _exit_handlers: ExitHandlers
    _keep_trying: bool
    _is_unused = False

    @property
    def is_leader(self) -> bool:
        """Whether this candidate leads now."""
        return self.manager.is_leader

    @property
    def leader_token(self) -> int | None:
        """The fencing token of the current term, or ``None`` if this instance does not lead now."""
        return self.manager.leader_token

    def _stop_trying(self) -> None:
        """Ends the attempts at a first registration, for a caller that handles the signals itself."""
        self._exit_handlers.is_signalled = True

    def _note_failure(self, error: ManifestError) -> list[Callable[[], Any]]:
        """Returns the calls of the hooks, or raises the error if the registration should not be repeated."""
        if not (self._keep_trying and error.retryable):
            raise error
        return self.manager.first_attempts.note(Beat(error))

    def _pauses(self, error: ManifestError) -> Iterator[float]:
        """The time until the next attempt, in short parts: ``client.close()`` ends it.

        Raises the error if a signal asked the program to end. Uvicorn only notes a signal until the application has started.
        """
        asked_seconds = min(MAX_ASKED_SECONDS, error.retry_after_seconds or 0.0)
        seconds = asked_seconds + self.manager.first_attempts.next_delay_seconds(_MAX_PAUSE_SECONDS)
        handlers = self._exit_handlers
        handlers.install()
        try:
            while seconds > 0 and not (self._leases.calls.is_closed or handlers.is_signalled):
                yield min(seconds, _PART_SECONDS)
                seconds -= _PART_SECONDS
        finally:
            handlers.remove()
        if handlers.is_signalled:
            raise error

    def __del__(self) -> None:
        if self._is_unused:
            _logger.warning("service %r is not registered: write 'with client.registered(...)'", self.name)


class RegisteredInstance(_Block):
    """A context manager that registers an instance, sends its heartbeats, and deregisters it at the end of the block.

    Attributes:
        name, id: the instance.
        manager: sends the heartbeats and counts failures.
    """

    manager: HeartbeatManager

    def __init__(
        self,
        client: ClientParts,
        manager: HeartbeatManager,
        body: bytes,
        handle_signals: bool,
        keep_trying: bool,
    ) -> None:
        self._keep_trying = keep_trying
        self._leases = client._leases
        self._body = body
        self._exit_handlers = ExitHandlers(manager.release, manager.give_back, handle_signals, manager.note_reason)
        self.manager = manager
        self.name = manager.service_name
        self.id = manager.instance_id
        self._is_unused = True

    def resign(self) -> bool:
        """See ``HeartbeatManager.resign``."""
        return self.manager.resign()

    def __enter__(self) -> RegisteredInstance:
        self._is_unused = False
        while True:
            try:
                self._begin()
                return self
            except ManifestError as error:
                failure = error
            for hook in self._note_failure(failure):
                try:
                    hook()
                except Exception as problem:
                    self.manager.first_attempts.hook_failed(problem)
            try:
                for seconds in self._pauses(failure):
                    self._leases.calls.environment.sleep(seconds)
            except BaseException:  # such as KeyboardInterrupt
                self.manager.release()
                raise

    def _begin(self) -> None:
        with self._exit_handlers.while_registering():
            try:
                self._leases.register(self.name, self.id, self._body)
            except Exception:
                raise
            except BaseException:  # such as KeyboardInterrupt: the registration may have been sent
                self.manager.give_back()
                raise
            try:
                self.manager.start()
            except BaseException:
                self.manager.give_back()
                raise

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        # In this order, so that a signal during the deregistration is still handled.
        try:
            self.manager.note_reason(reason_of_exception(error))
            self.manager.stop()
        finally:
            self._exit_handlers.remove()

    def __repr__(self) -> str:
        return f"{type(self).__name__}({self.name!r}, {self.id!r})"


class AsyncRegisteredInstance(_Block):
    """The same for ``async with``."""

    manager: AsyncHeartbeatManager

    def __init__(
        self,
        client: AsyncClientParts,
        manager: AsyncHeartbeatManager,
        body: bytes,
        handle_signals: bool,
        keep_trying: bool,
    ) -> None:
        self._keep_trying = keep_trying
        self._leases = client._leases
        self._threads = client._heartbeat_threads
        self._body = body
        self._exit_handlers = AsyncExitHandlers(manager, handle_signals)
        self._is_abandoned = False
        self._is_registered = False
        self.manager = manager
        self.name = manager.service_name
        self.id = manager.instance_id
        self._is_unused = True

    async def resign(self) -> bool:
        """See ``HeartbeatManager.resign``."""
        return await self.manager.resign()

    async def __aenter__(self) -> AsyncRegisteredInstance:
        self._is_unused = False
        while True:
            try:
                await self._begin()
                return self
            except ManifestError as error:
                failure = error
            try:
                await self.manager.first_attempts.run(self._note_failure(failure))
                for seconds in self._pauses(failure):
                    await asyncio.sleep(seconds)
            except asyncio.CancelledError:
                if self.manager.is_unconfirmed:
                    self.manager.release_in_thread()
                raise

    async def _begin(self) -> None:
        with self._exit_handlers.while_registering():
            try:
                await self._threads.run(self._register)
            except asyncio.CancelledError:
                # The thread continues. Of the two, the one that comes second deregisters the instance.
                self._is_abandoned = True
                if self._is_registered:
                    self.manager.release_in_thread()
                raise
            try:
                await self.manager.start()
            except BaseException:
                self.manager.release_in_thread()
                raise

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        try:
            self.manager.note_reason(reason_of_exception(error))
            await self.manager.stop()
        finally:
            self._exit_handlers.remove()

    def _register(self) -> None:
        self._leases.register(self.name, self.id, self._body)
        self._is_registered = True
        if self._is_abandoned:
            self.manager.give_back()

    def __repr__(self) -> str:
        return f"{type(self).__name__}({self.name!r}, {self.id!r})"
