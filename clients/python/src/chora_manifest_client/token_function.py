"""The function of a program that provides the bearer token."""

import contextvars
import queue
from collections.abc import Callable
from dataclasses import dataclass, field

from . import clock, fork_safety
from .errors import error_of

#: A token that arrived too late for its call is used by the next one within this.
_USABLE_SECONDS = 60.0

#: A function that has not returned is called again after this time. Each call can cost a thread for good, so the time doubles.
_FIRST_PATIENCE_SECONDS = 5.0
_MAX_PATIENCE_SECONDS = 300.0


@dataclass(frozen=True)
class _Outcome:
    token: str = ""
    problem: BaseException | None = None
    at: float = field(default_factory=clock.monotonic)


class TokenFunction:
    """Calls the function in a thread of its own, because a function that hangs cannot be ended.

    While it runs, other calls wait for the same result. If it hangs, it is called again, and the first result counts.
    """

    def __init__(self, function: Callable[[], str]) -> None:
        self._function = function
        # A queue and not an event, because a signal handler may interrupt any line.
        self._running: queue.SimpleQueue[_Outcome] | None = None
        self._started_at = 0.0
        self._patience_seconds = _FIRST_PATIENCE_SECONDS

    def token(self, limit_seconds: float) -> str:
        """Raises what the function raises, and ``UnavailableError`` if it does not return in time."""
        began_at = clock.monotonic()
        running = self._running
        if running is None:
            running = self._start(queue.SimpleQueue(), _FIRST_PATIENCE_SECONDS)
        elif running.empty() and began_at - self._started_at >= self._patience_seconds:
            self._start(running, min(_MAX_PATIENCE_SECONDS, 2 * self._patience_seconds))
        try:
            outcome = running.get(timeout=max(0.0, limit_seconds))
        except queue.Empty:
            message = f"The function auth_token did not return within {limit_seconds:.1f} s. Give it a time limit of its own."
            raise error_of("service_unavailable", message) from None
        running.put(outcome)  # for other calls that wait
        if self._running is running:
            self._running = None
        if outcome.at < began_at - _USABLE_SECONDS:
            return self.token(limit_seconds)
        if outcome.problem is not None:
            raise outcome.problem
        return outcome.token

    def forget_after_fork(self) -> None:
        """Called in a forked child, which has none of the parent's threads."""
        self._running = None

    def _start(self, running: queue.SimpleQueue[_Outcome], patience_seconds: float) -> queue.SimpleQueue[_Outcome]:
        self._started_at, self._patience_seconds = clock.monotonic(), patience_seconds
        self._running = running
        context = contextvars.copy_context()

        def run() -> None:
            try:
                outcome = _Outcome(context.run(self._function))
            except BaseException as problem:
                outcome = _Outcome(problem=problem)
            running.put(outcome)

        try:
            fork_safety.daemon_thread(run, "manifest-auth-token").start()
        except RuntimeError:  # no thread can start, for example while the interpreter ends
            run()
        return running
