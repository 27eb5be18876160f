"""The time between heartbeats, their counts, and the hooks of the program."""

import asyncio
import inspect
import logging
from collections.abc import Awaitable, Callable, Iterable
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from .environment import system_random
from .kept_registration import Beat

_logger = logging.getLogger("chora_manifest_client")

#: Waits after the first, second and third failure in a row; then the interval again.
_BACKOFF_SECONDS = (1.0, 2.0, 4.0)

#: After this many failures in a row, the instance may soon be unhealthy.
_ALARMING_FAILURES = 3

_SUPERSEDED = (
    "another process registered %s. This process registers it again when that one has ended. "
    "Give each process an id of its own"
)

#: The asynchronous manager awaits coroutines. The other one ignores the result.
type HookResult = Awaitable[None] | None


@dataclass(frozen=True)
class HeartbeatHooks:
    """Functions of the program."""

    on_failure: Callable[[Exception, int], HookResult] | None = None
    on_recovered: Callable[[int], HookResult] | None = None
    on_reregistered: Callable[[str], HookResult] | None = None


class HeartbeatSchedule:
    """Counts heartbeats and decides on the time between them."""

    def __init__(
        self,
        label: str,
        instance_id: str,
        hooks: HeartbeatHooks,
        chance: Callable[[], float] = system_random,
        *,
        action: str = "heartbeat",
    ) -> None:
        self._action = action
        self._label = label
        self._instance_id = instance_id
        self._hooks = hooks
        self._chance = chance
        self.heartbeats = 0
        self.failures = 0
        self.consecutive_failures = 0
        self.reregistrations = 0
        self.last_error: Exception | None = None
        self._is_superseded = False

    def first_delay_seconds(self, interval_seconds: float) -> float:
        """Seconds from the registration to the first heartbeat. Random, so that a fleet does not send them all at once."""
        return interval_seconds * (0.5 + self._chance() / 2)

    def next_delay_seconds(self, interval_seconds: float) -> float:
        """Seconds to the next heartbeat: up to a tenth less than the interval; after a failure 1, 2 and 4 seconds."""
        failures = 0 if self._is_superseded else self.consecutive_failures
        if 0 < failures <= len(_BACKOFF_SECONDS):
            backoff_seconds = min(_BACKOFF_SECONDS[failures - 1], interval_seconds)
            return backoff_seconds * (0.75 + self._chance() / 4)
        return interval_seconds * (0.9 + self._chance() / 10)

    def note(self, beat: Beat) -> list[Callable[[], Any]]:
        """Counts and logs a heartbeat. Returns the calls of the hooks."""
        calls: list[Callable[[], Any]] = []
        on_failure, on_recovered, on_reregistered = (
            self._hooks.on_failure,
            self._hooks.on_recovered,
            self._hooks.on_reregistered,
        )
        error = beat.error
        self._is_superseded = beat.is_superseded
        if error is not None:
            self.failures += 1
            self.consecutive_failures += 1
            self.last_error = error
            count = self.consecutive_failures
            if beat.is_superseded:
                _log(logging.WARNING, _SUPERSEDED, self._label)
            else:
                level = logging.ERROR if count >= _ALARMING_FAILURES or beat.is_last else logging.WARNING
                consequence = "; no more will be sent" if beat.is_last else ""
                message = "%s of %s failed (%d in a row): %s%s"
                _log(level, message, self._action, self._label, count, error, consequence)
            if on_failure is not None:
                calls.append(_ready(on_failure, error, count))
            return calls
        if beat.is_last or beat.is_superseded:
            return calls
        self.heartbeats += 1
        if beat.is_reregistered:
            self.reregistrations += 1
            _log(logging.WARNING, "the registry no longer listed %s; it is registered again", self._label)
            if on_reregistered is not None:
                calls.append(_ready(on_reregistered, self._instance_id))
        if self.consecutive_failures > 0:
            failed, self.consecutive_failures = self.consecutive_failures, 0
            # As visible as the failures.
            _log(logging.WARNING, "heartbeat of %s succeeded again (%d failed in a row)", self._label, failed)
            if on_recovered is not None:
                calls.append(_ready(on_recovered, failed))
        return calls

    def hook_failed(self, problem: BaseException) -> None:
        """Logs the exception of a hook. The heartbeats continue."""
        _log(logging.ERROR, "a heartbeat hook of %s failed", self._label, problem=problem)

    async def run(self, hooks: Iterable[Callable[[], Any]]) -> None:
        """Runs hooks, which may be coroutine functions, and logs their exceptions."""
        # In a task of their own: a hook that raises CancelledError does not cancel the caller.
        await asyncio.wait([asyncio.ensure_future(self._run(hooks))])

    async def _run(self, hooks: Iterable[Callable[[], Any]]) -> None:
        for hook in hooks:
            try:
                result = hook()
                if inspect.isawaitable(result):
                    await result
            except (Exception, asyncio.CancelledError) as problem:
                self.hook_failed(problem)


def _log(level: int, message: str, *details: Any, problem: BaseException | None = None) -> None:
    """The heartbeats continue if a logging handler of the program raises an exception."""
    with suppress(Exception):
        _logger.log(level, message, *details, exc_info=problem)


def _ready(hook: Callable[..., Any], *arguments: Any) -> Callable[[], Any]:
    return lambda: hook(*arguments)
