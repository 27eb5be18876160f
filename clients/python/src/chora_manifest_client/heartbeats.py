"""Heartbeats in the background, from a thread."""

import json
import os
import queue
import threading
from collections.abc import Callable
from typing import Any

from . import arguments, fork_safety
from .client_parts import ClientParts
from .end_reasons import reason_of_exception
from .errors import ManifestError, ValidationError
from .heartbeat_schedule import HeartbeatHooks, HeartbeatSchedule, HookResult
from .kept_registration import KeptRegistration
from .locks.term import Lead, LeadRunner, check_lead

#: The shortest limit of one heartbeat; otherwise it is the interval or the client's timeout, whichever is less.
_MIN_LIMIT_SECONDS = 1.0


class HeartbeatManagerBase:
    """The common part of both managers."""

    _awaits_lead = False

    def __init__(
        self,
        client: ClientParts,
        service_name: str,
        instance_id: str,
        interval: float | None = None,
        *,
        on_failure: Callable[[Exception, int], HookResult] | None = None,
        on_recovered: Callable[[int], HookResult] | None = None,
        on_reregistered: Callable[[str], HookResult] | None = None,
        lead: Lead | None = None,
    ) -> None:
        """Prepares heartbeats for an instance that ``client`` has registered; ``start`` begins them.

        Args:
            client: the client that registered the instance. It remembers the record, so that the manager can register it
                again. For an instance of another client, the manager can only report that it was lost.
            service_name: the service.
            instance_id: what ``register`` returned.
            interval: seconds between heartbeats. At most what the registry asks for, which is the default. Each wait is up to
                a tenth shorter. After failures it is 1, 2 and 4 seconds, then the interval.
            on_failure: called with the error and the number of failures in a row.
            on_recovered: called with the number of failures before this success.
            on_reregistered: called with the id after the registry had lost the instance and it was registered again.
            lead: for an instance that was registered with ``candidate=True``. See ``ManifestClient.registered``.

        Hooks delay the next heartbeat while they run. Their exceptions are logged.

        Raises:
            ValidationError: ``field`` names the wrong argument.
        """
        arguments.service_name(service_name, "service_name")
        arguments.instance_id(instance_id)
        self._asked_interval = None if interval is None else arguments.positive_seconds(interval, "interval")
        self._lead = arguments.function(lead, "lead")
        check_lead(lead, self._awaits_lead)
        self._client = client
        self._kept = KeptRegistration(client._leases, service_name, instance_id)
        hooks = HeartbeatHooks(on_failure, on_recovered, on_reregistered)
        self._schedule = HeartbeatSchedule(str(self._kept), instance_id, hooks)
        #: Of a first registration that is repeated.
        self.first_attempts = HeartbeatSchedule(str(self._kept), instance_id, hooks, action="registration")
        self._owner_pid: int | None = None

    @property
    def service_name(self) -> str:
        return self._kept.name

    @property
    def instance_id(self) -> str:
        return self._kept.instance_id

    @property
    def interval_seconds(self) -> float:
        """Seconds between heartbeats."""
        requested = self._kept.interval_seconds
        return min(requested, self._asked_interval or requested)

    @property
    def heartbeats(self) -> int:
        """Heartbeats that succeeded."""
        return self._schedule.heartbeats

    @property
    def failures(self) -> int:
        """Heartbeats that failed."""
        return self._schedule.failures

    @property
    def consecutive_failures(self) -> int:
        """Heartbeats that failed since the last one that succeeded."""
        return self._schedule.consecutive_failures

    @property
    def reregistrations(self) -> int:
        """How often the registry had lost the instance, and it was registered again."""
        return self._schedule.reregistrations

    @property
    def last_error(self) -> Exception | None:
        """The error of the latest heartbeat that failed."""
        return self._schedule.last_error

    @property
    def is_superseded(self) -> bool:
        """Another process registered the same instance. This manager registers it again when that one has ended."""
        return self._kept.is_superseded

    @property
    def is_leader(self) -> bool:
        """Whether the instance leads now. It reads the clock, so it is right even just after the process was paused."""
        return self.leader_token is not None

    @property
    def leader_token(self) -> int | None:
        """The fencing token of the current term, or ``None`` if the instance does not lead now."""
        grant = self._kept.held_grant
        return None if grant is None else grant.fencing_token

    def _resign(self) -> bool:
        return self._kept.candidacy is not None and self._kept.candidacy.resign()

    def note_reason(self, reason: str | None) -> None:
        """Sets the reason that the history will show for the deregistration, unless an earlier call has set one.

        Raises:
            ValidationError: the reason is not a text of at most 200 characters.
        """
        self._kept.note_reason(arguments.reason(reason))

    def release(self) -> bool:
        """Deregisters in a signal handler or at exit. Returns false if there was nothing to deregister."""
        return (self.is_owner or self.is_unconfirmed) and self._kept.release()

    @property
    def is_unconfirmed(self) -> bool:
        """Whether the first registration got no response, so that the instance may be listed without heartbeats."""
        return self._owner_pid is None and self._client._leases.is_unconfirmed(self.service_name, self.instance_id)

    def give_back(self) -> None:
        """Deregisters an instance whose heartbeats have not started."""
        self._kept.release()

    @property
    def is_owner(self) -> bool:
        """Whether this process has started the heartbeats. In a forked child, the instance belongs to the parent."""
        return self._owner_pid == os.getpid()

    def _begin(self, runner: LeadRunner | None) -> None:
        if self.is_owner:
            message = f"The heartbeats of {self._kept} can start only once. Create another manager, or call registered() again."
            raise ManifestError("already_started", message)
        registration = self._client._leases.registration_of(self.service_name, self.instance_id) or self._kept.registration
        if runner is not None and not (registration and registration.term_seconds):
            message = "lead would never be called. Register the instance with candidate=True, through the same client."
            raise ValidationError("validation_error", message, field="lead")
        if runner is not None and registration and "confirms_handover" not in json.loads(registration.body):
            message = "The next leader would not wait for lead. Register the instance with confirms_handover=True."
            raise ValidationError("validation_error", message, field="lead")
        self._owner_pid = os.getpid()
        self._kept.begin(runner)
        self._client._calls.discover()

    def _limit_seconds(self) -> float:
        return min(self._client._calls.timeout_seconds, max(_MIN_LIMIT_SECONDS, self.interval_seconds))

    def __repr__(self) -> str:
        return f"{type(self).__name__}({self.service_name!r}, {self.instance_id!r})"


class HeartbeatManager(HeartbeatManagerBase):
    """Sends the heartbeats of a registered instance from a daemon thread, until ``stop``.

    >>> instance_id = client.register("my-service", "1.0.0", {"CLI": "my-service"})
    >>> manager = HeartbeatManager(client, "my-service", instance_id)
    >>> manager.start()
    >>> manager.stop()  # deregisters, too

    In a forked child, ``stop`` does nothing, because the instance belongs to the parent. ``start`` in the child takes the
    instance over, for programs that fork to become daemons.
    """

    _thread: threading.Thread | None = None

    def start(self) -> None:
        """Starts the heartbeats. The registration counts as the first one.

        Raises:
            ManifestError: it has already been started in this process.
        """
        self._begin(None if self._lead is None else LeadRunner(self._lead))
        # A queue and not an event, because a signal handler may interrupt any line.
        # ``None`` stops the thread, and ``True`` asks for a heartbeat at once.
        self._bell: queue.SimpleQueue[bool | None] = queue.SimpleQueue()
        self._thread = fork_safety.daemon_thread(self._run, f"heartbeat-{self._kept}")
        try:
            self._thread.start()
        except BaseException:
            self._owner_pid = None
            raise

    def stop(self, deregister: bool = True) -> None:
        """Ends the heartbeats at once and deregisters. May be called from any thread, and more than once.

        A leader first ends its term, and waits until ``lead`` has returned. Inside ``lead``, this method returns at once,
        and the instance is deregistered when ``lead`` has returned.
        If the instance is being registered again at this moment, it waits for that, at most as long as one call may take.
        It raises nothing: if the deregistration fails, that is logged, and the instance stays until it expires.
        """
        if not self.is_owner:
            return
        self._kept.end()
        self._bell.put(None)
        if deregister:
            self._kept.release()
        else:
            self._kept.withdraw()

    def resign(self) -> bool:
        """Ends the term, waits until ``lead`` has returned, and lets another candidate lead. The instance stays a candidate.

        Returns false if the instance did not lead. If no member can be reached, the client keeps trying in the background.
        """
        return self._resign()

    @property
    def is_running(self) -> bool:
        """Whether this process is sending heartbeats."""
        return self.is_owner and self._thread is not None and self._thread.is_alive()

    def __enter__(self) -> HeartbeatManager:
        self.start()
        return self

    def __exit__(self, kind: object = None, error: BaseException | None = None, *_: Any) -> None:
        self.note_reason(reason_of_exception(error))
        self.stop()

    def _run(self) -> None:
        delay_seconds = self._schedule.first_delay_seconds(self.interval_seconds)
        while not self._is_stopped_within(delay_seconds):
            beat = self._kept.beat(self._limit_seconds())
            for call in self._schedule.note(beat):
                try:
                    call()
                except BaseException as problem:  # also SystemExit, which would end only this thread
                    self._schedule.hook_failed(problem)
            if beat.is_last:
                break
            delay_seconds = self._schedule.next_delay_seconds(self.interval_seconds)

    def _is_stopped_within(self, seconds: float) -> bool:
        bell, seconds = self._bell, self._kept.delay_seconds(seconds)
        self._kept.plan(seconds, lambda: bell.put(True))
        try:
            # One heartbeat serves all who have asked for one.
            rings = [bell.get(timeout=seconds)]
            while not bell.empty():
                rings.append(bell.get())
            return None in rings
        except queue.Empty:
            return False
