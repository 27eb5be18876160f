"""Finding all services that a program needs, and waiting until they are up."""

import asyncio
import copy
import logging
import queue
import threading
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass

from . import arguments
from .caller import Caller
from .choosing import included_for, including, where_of
from .errors import DependenciesNotReadyError, ValidationError
from .exit_handlers import ExitHandlers
from .keep_times import KeepTimes
from .member import Query
from .records import ServiceRecord
from .registry_calls import RegistryCalls
from .rotation import Rotation, is_taken_as_up, meant_by_name
from .service_view import ServiceView

_logger = logging.getLogger("chora_manifest_client")

#: Status of a service without instances, and of one that no member could be asked about.
MISSING = "missing"
UNCHECKED = "unchecked"

#: Time for the first response, even if the caller's timeout is shorter.
_MIN_SECONDS = 1.0


@dataclass(frozen=True)
class WaitProgress:
    """The state of a wait.

    Attributes:
        ready: services with an instance that is ``up``.
        waiting: the other services, each with the reason: ``missing``, ``unhealthy``, ``unknown``, or ``unchecked`` if no
            member could be reached.
        elapsed_seconds: time since the wait began.
    """

    ready: list[str]
    waiting: Mapping[str, str]
    elapsed_seconds: float


def checked_names(names: Iterable[str]) -> list[str]:
    """The names in their order, each once. Raises ``ValidationError`` for one that cannot be a service."""
    if isinstance(names, str) or not isinstance(names, Iterable):
        message = f"names must be a list of service names, such as ['billing']; got {names!r}."
        raise ValidationError("validation_error", message, field="names", value=names)
    return list(dict.fromkeys(arguments.service_name(name, f"names[{n}]") for n, name in enumerate(names)))


class Resolution:
    """Which services are up."""

    def __init__(self, found: Mapping[str, Sequence[ServiceRecord] | None], rotation: Rotation) -> None:
        """``found`` has the instances of each service, or ``None`` if they are not known."""
        self.records: dict[str, ServiceRecord] = {}
        self.waiting: dict[str, str] = {}
        self._presumed: list[ServiceRecord] = []
        for name, instances in found.items():
            meant = meant_by_name(instances or ())
            if up := [record for record in meant if record["status"] == "up"]:
                self.records[name] = copy.deepcopy(rotation.choose(up))
            elif meant:
                best = rotation.choose(meant)
                self.waiting[name] = best["status"]
                if is_taken_as_up(best):
                    self._presumed.append(best)
            else:
                self.waiting[name] = UNCHECKED if instances is None else MISSING

    def not_ready(self, suffix: str, refusals: Iterable[str], problem: Exception | None = None) -> DependenciesNotReadyError:
        """One error for all services that are not up. ``refusals`` has a result of ``refusal_of`` for each of them."""
        reasons = "; ".join(f"{name} {_REASONS.get(status, f'is {status}')}" for name, status in self.waiting.items())
        cause = f" ({problem})" if problem is not None else ""
        is_outage = all(status == UNCHECKED for status in self.waiting.values())
        advice = "Check the registry and its address" if is_outage else "Start these services, or check the names"
        if len(self._presumed) == len(self.waiting):
            advice = "Try again"
        notes = "".join([*map(_presumption_note, self._presumed), *refusals])
        error = DependenciesNotReadyError(
            "dependencies_not_ready",
            f"Not ready{suffix}: {reasons}{cause}. {advice}.{notes}",
            field="names",
            value=list(self.waiting),
            details={"waiting": dict(self.waiting), "ready": list(self.records)},
            retryable=True,
        )
        error.__cause__ = problem
        return error


_REASONS = {MISSING: "is not registered", UNCHECKED: "could not be looked up"}


def _presumption_note(record: ServiceRecord) -> str:
    """Says when an instance that only keeps its traffic will be up. The text begins with a space."""
    state = f" The instance {record['name']}/{record['id']} is unknown since the registry restarted, and keeps its traffic."
    if "source" in record:
        return f"{state} It is up again when the source {record['source']} confirms it."
    awaited = [check for check in record.get("checks", ()) if check["status"] == "unknown"]
    seconds = max((check["interval"] for check in awaited), default=record["ttl"]["heartbeat_interval"])
    observation = "heartbeat" if all(check["type"] == "ttl" for check in awaited) else "check"
    return f"{state} If it still runs, its next {observation} is due within {seconds:g} s."


class Wait:
    """One wait for services. One watch follows all of them."""

    def __init__(
        self,
        calls: RegistryCalls,
        names: list[str],
        timeout_seconds: float | None,
        on_progress: Callable[[WaitProgress], None] | None,
        handle_signals: bool,
        filters: Query = (),
        caller: Caller | None = None,
    ) -> None:
        self._calls = calls
        self._names = names
        self._caller = caller
        self._place = where_of(caller, dict(filters).get("datacenter"))
        self._timeout_seconds = timeout_seconds
        self._on_progress = on_progress
        self._monotonic = calls.environment.monotonic
        self._began = self._monotonic()
        self._rotation = Rotation()
        self._waiting: Mapping[str, str] | None = None
        self._on_change: Callable[[], None] = lambda: None
        # A member that hangs gets half of this, so that it does not take the whole wait.
        max_seconds = float("inf") if timeout_seconds is None else max(2 * _MIN_SECONDS, timeout_seconds)
        # Instances of a registry that lost its data do not count.
        keep = KeepTimes.all_of(0.0)
        watched = including(filters, included_for(caller))
        self._view = ServiceView(calls, watched, names, keep, lambda: self._on_change(), max_seconds)
        self._exit_handlers = ExitHandlers(self._end, self._end, handle_signals) if handle_signals else None
        self._is_ending = False

    def run(self) -> dict[str, ServiceRecord]:
        """Blocks until all services are up."""
        bell: queue.SimpleQueue[None] = queue.SimpleQueue()
        self._on_change = lambda: bell.put(None)
        self._start()
        try:
            while True:
                records = self._check()
                if records is not None:
                    return records
                try:
                    bell.get(timeout=self._left_seconds())
                except queue.Empty:
                    pass
        finally:
            self._stop()

    async def run_async(self) -> dict[str, ServiceRecord]:
        """Waits until all services are up."""
        loop, changed = asyncio.get_running_loop(), asyncio.Event()

        def notify() -> None:
            try:
                loop.call_soon_threadsafe(changed.set)
            except RuntimeError:
                pass  # the loop is closed

        self._on_change = notify
        self._start()
        try:
            while True:
                changed.clear()
                records = self._check()
                if records is not None:
                    return records
                try:
                    await asyncio.wait_for(changed.wait(), self._left_seconds())
                except TimeoutError:
                    pass
        finally:
            self._stop()

    def _start(self) -> None:
        if self._exit_handlers is not None:
            self._exit_handlers.install()
        self._view.start()

    def _stop(self) -> None:
        if self._exit_handlers is not None:
            self._exit_handlers.remove()
        self._view.close()

    def _end(self) -> bool:
        self._is_ending = True
        self._on_change()
        return False

    def _left_seconds(self) -> float | None:
        if self._is_ending:
            return 0.0
        if self._timeout_seconds is None:
            return None
        timeout_seconds = self._timeout_seconds if self._view.is_live else max(_MIN_SECONDS, self._timeout_seconds)
        left_seconds = max(0.0, self._began + timeout_seconds - self._monotonic())
        return min(left_seconds, threading.TIMEOUT_MAX)  # also for an infinite timeout

    def _check(self) -> dict[str, ServiceRecord] | None:
        """The records, if all services are up.

        Raises:
            DependenciesNotReadyError: the time is over.
            ManifestError: the client was closed.
        """
        view = self._view
        is_live = view.is_live
        found = {name: view.get(name, self._caller) if is_live else None for name in self._names}
        resolution = Resolution(found, self._rotation)
        if not resolution.waiting:
            return resolution.records
        self._calls.check_open()
        if view.problem is not None and not view.is_watching:
            raise view.problem
        elapsed_seconds = self._monotonic() - self._began
        if resolution.waiting != self._waiting and (is_live or view.problem is not None):
            self._waiting = resolution.waiting
            reasons = ", ".join(f"{name} ({status})" for name, status in resolution.waiting.items())
            _logger.info("waiting for %s since %.1f s", reasons, elapsed_seconds)
            if self._on_progress is not None:
                self._on_progress(WaitProgress(list(resolution.records), dict(resolution.waiting), elapsed_seconds))
        if self._left_seconds() == 0:
            refusals = (view.refusal(name, self._caller) for name in resolution.waiting if is_live)
            suffix = f"{self._place} after {elapsed_seconds:.1f} s"
            raise resolution.not_ready(suffix, refusals, None if is_live else view.problem)
        return None
