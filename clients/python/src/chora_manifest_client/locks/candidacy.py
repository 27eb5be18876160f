"""A kept registration's part in the election of a leader.

Only the response to a heartbeat begins or extends a term. A watch of the instance makes the client send a heartbeat at once
when the instance is elected, and ends the term when the instance loses its place. One thread runs the terms one after another,
and confirms a handover to the registry only after the program's ``lead`` function has ended.
"""

import asyncio
import logging
import math
import os
import queue
import threading
import weakref
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from typing import Any

from .. import arguments, fork_safety
from ..errors import LockLostError, ManifestError
from ..member import Request
from ..registry_calls import RegistryCalls
from ..watch import Watch
from .grant import MAX_RELEASE_SECONDS, RENEWAL_SHARE, RETRY_SECONDS, Grant
from .latch import Latch
from .term import LeadRunner

_logger = logging.getLogger("chora_manifest_client")

#: A ``lead`` function, a confirmation or a watch that fails is repeated after this time at the earliest.
_PAUSE_SECONDS = 1.0

_REPLACED = "the registry has taken the leadership away"


def resignation(name: str, instance_id: str, leader_token: int, stopped: bool = True) -> Request:
    """The request that steps down. With ``stopped``, it also confirms the handover."""
    token = arguments.whole_number(leader_token, "leader_token", 1)
    return _resignation(name, instance_id, leader_token=token, stopped=stopped)


def _resignation(name: str, instance_id: str, **fields: object) -> Request:
    path = f"/v1/services/{arguments.service_name(name)}/{arguments.instance_id(instance_id)}/resign"
    return Request("POST", path, body=arguments.json_body(fields), returns=("resigned",))


class Candidacy:
    """It is thread safe, even in signal handlers. In a forked child it does nothing, and never leads."""

    def __init__(
        self,
        calls: RegistryCalls,
        name: str,
        instance_id: str,
        runner: LeadRunner | None,
        lease_id: Callable[[], int | None],
        hurry: Callable[[], None],
    ) -> None:
        """``lease_id`` returns the instance's current lease, and ``hurry`` asks for a heartbeat at once."""
        self._calls = calls
        self._name, self._instance_id = name, instance_id
        self._runner = runner
        self._lease_id = lease_id
        self._hurry = hurry
        self._now = calls.environment.monotonic
        self._pid = os.getpid()
        self._lock = threading.RLock()
        self._bell: queue.SimpleQueue[None] = queue.SimpleQueue()
        #: The grant of the latest term, until its ``lead`` function has ended. ``_idle`` is set then.
        self._grant: Grant | None = None
        self._idle = Latch()
        self._ttl_seconds = math.inf
        #: The token that the registry gave this instance last, until the instance has to give it back.
        self._token: int | None = None
        #: The tokens to give back, each with the time after which the registry no longer waits for that.
        self._owed: dict[int, float] = {}
        #: Tokens up to this one were taken away, so a late response with such a token begins no term.
        self._lost_token = 0
        #: Heartbeats that were sent before this time begin no term, because the instance has stepped down since.
        self._not_before = -math.inf
        self._pauses = 0
        #: These requests are sent when the ``lead`` function has ended. Each of them counts as a pause until then.
        self._postponed: list[Callable[[], object]] = []
        self._over = Latch()
        self._is_finished = False
        #: A ``lead`` function that did not return in time is not awaited a second time.
        self._overdue: Grant | None = None
        self._watch: Watch | None = None
        self._thread = fork_safety.daemon_thread(self._run, f"lead-{self}")

    def start(self, ttl_seconds: float) -> None:
        """Begins to take part. ``ttl_seconds`` is the instance's ``unhealthy_after``."""
        self._ttl_seconds = ttl_seconds
        self._calls.closables[id(self)] = weakref.ref(self)
        self._thread.start()
        fork_safety.daemon_thread(self._follow, f"candidate-{self}").start()

    @property
    def held_grant(self) -> Grant | None:
        """The grant of the current term, or ``None`` if the instance does not lead now."""
        grant = self._grant
        return grant if grant is not None and grant.held else None

    def delay_seconds(self, planned_seconds: float) -> float:
        """The time until the next heartbeat. A leader renews in time, and repeats a failed heartbeat before its deadline."""
        grant = self.held_grant
        if grant is None:
            return min(planned_seconds, self._ttl_seconds * RENEWAL_SHARE)
        due_seconds = grant.seconds_to_renewal
        return min(planned_seconds, due_seconds if due_seconds > 0 else min(RETRY_SECONDS * 2, grant.left_seconds / 4))

    def note_heartbeat(self, sent_at: float, token: int | None, ttl_seconds: float | None) -> None:
        """Takes the result of a heartbeat. ``token`` is ``None`` if the instance is not the leader, or is not listed."""
        with self._lock:
            self._ttl_seconds = ttl_seconds or self._ttl_seconds
            if self._token not in (None, token):
                self._lose(self._token)
            if token is None or token <= self._lost_token:
                return
            if self._grant is not None and self._grant.fencing_token == token:
                self._grant.extend(sent_at)
            if sent_at < self._not_before or token in self._owed:
                return
            self._token = token
            if self._grant is None and not (self._pauses or self._over.is_set):
                grant = Grant(f"the leadership of {self._name!r}", token, self._ttl_seconds, sent_at, self._now)
                if grant.held:
                    self._idle, self._grant = Latch(), grant
                    self._bell.put(None)

    def _lose(self, token: int | None) -> None:
        if token is not None and token > self._lost_token:
            self._lost_token = token
            self._give_back(token, _REPLACED)

    def _give_back(self, token: int, reason: str) -> None:
        with self._lock:
            if self._grant is not None and self._grant.fencing_token == token:
                self._grant.end(reason)
            if self._token == token:
                self._token = None
            self._owed[token] = self._now() + self._ttl_seconds
            self._bell.put(None)

    def resign(self) -> bool:
        """Ends the term, waits for the ``lead`` function, and steps down. Returns false if the instance did not lead."""
        grant = self.held_grant
        if grant is None:
            return False
        with self.paused("it resigned"):
            self._give_back(grant.fencing_token, "it resigned")
            self._confirm()
        return True

    def postpone(self, request: Callable[[], object], reason: str) -> bool:
        """If the caller cannot wait for the ``lead`` function, ends the term and sends the request after that function.

        Returns false if it did nothing. The caller then sends the request itself, inside ``paused``.
        """
        if self._pid != os.getpid():
            return False
        with self._lock:
            if self._grant is None or self._can_await_lead():
                return False
            self._pauses += 1
            self._postponed.append(request)
            self._grant.end(reason)
            return True

    def _can_await_lead(self) -> bool:
        return threading.current_thread() is not self._thread and (self._runner is None or self._runner.can_be_awaited())

    def _send_postponed(self) -> None:
        while self._postponed:
            try:
                self._postponed.pop(0)()
            except Exception as error:
                _logger.warning("a request for %s that had to wait for lead failed: %s", self, error)
            with self._lock:
                self._pauses -= 1

    @contextmanager
    def paused(self, reason: str) -> Iterator[None]:
        """Stops the work of a leader before a request that hands the leadership on. No term begins during the block.

        Try ``postpone`` first, because this method does not wait where waiting would block the ``lead`` function.
        """
        if self._pid != os.getpid():
            yield
            return
        with self._lock:
            self._pauses += 1
        try:
            self._stop_leading(reason)
            yield
        except BaseException:
            # The request may still arrive and hand the leadership on, so its token must not begin another term.
            if self._token is not None:
                self._give_back(self._token, reason)
            raise
        finally:
            with self._lock:
                self._pauses -= 1
                self._not_before = self._now()
            self._hurry()

    def _stop_leading(self, reason: str) -> None:
        with self._lock:
            grant, idle = self._grant, self._idle
        if grant is None or grant is self._overdue:
            return
        grant.end(reason)
        if not self._can_await_lead():
            return
        # The lease protects a leader for no longer than this, and a program that ends must not hang.
        if not idle.wait(self._ttl_seconds):
            self._overdue = grant
            _logger.error("lead of %s has not returned %g s after its term ended: check term.held", self, self._ttl_seconds)

    def withdraw(self, reason: str) -> None:
        """Ends the term and waits for the ``lead`` function. No further term begins. ``finish`` informs the registry."""
        if self._pid != os.getpid():
            return
        with self._lock:
            self._over.set()
        if self._watch is not None:
            self._watch.close()
        self._stop_leading(reason)

    def finish(self) -> None:
        """Gives back all tokens after ``withdraw``, so that the next leader need not wait for this instance's lease."""
        if self._pid != os.getpid():
            return
        with self._lock:
            if self._token is not None:
                self._give_back(self._token, "it stopped")
            self._calls.closables.pop(id(self), None)
            self._is_finished = True
            self._bell.put(None)
        self._confirm()

    def confirm_by_lease(self) -> None:
        """Confirms a handover after the deregistration, unless the ``lead`` function is still running.

        The instance may have been elected just before it was deregistered, with a token that this client never saw.
        """
        lease_id = self._lease_id()
        if self._pid != os.getpid() or self._grant is not None or lease_id is None:
            return
        request = _resignation(self._name, self._instance_id, lease_id=lease_id, stopped=True)
        try:
            self._calls.call_at_end(request, MAX_RELEASE_SECONDS)
        except ManifestError as error:
            _logger.warning("%s could not resign, so the next leader may have to wait for its lease: %s", self, error)

    def close(self) -> None:
        """The client calls this when it is closed."""
        self.withdraw("its client was closed")
        self.finish()

    def _run(self) -> None:
        while not (self._is_finished and self._grant is None and not self._owed):
            try:
                self._bell.get(timeout=_PAUSE_SECONDS if self._owed else None)
            except queue.Empty:
                pass
            if grant := self._grant:
                self._serve(grant)
                self._send_postponed()
            self._confirm()
            # After a term that ended for lack of heartbeats, the instance may still be the leader.
            if grant:
                self._hurry()

    def _serve(self, grant: Grant) -> None:
        _logger.info("%s is the leader, with the token %d", self, grant.fencing_token)
        began = self._now()
        try:
            if self._runner is not None and grant.held:
                self._runner.run(grant)
            grant.wait_lost()
        except asyncio.CancelledError:
            pass  # The term has ended, or the program has cancelled all of its tasks.
        except BaseException as problem:  # also SystemExit, which would end only this thread
            if grant.held or not isinstance(problem, LockLostError):
                _logger.error("lead of %s failed", self, exc_info=problem)
        has_failed = grant.held
        if has_failed:
            # A leader that does no work must make room for another candidate.
            grant.end("its lead function failed")
            self._over.wait(began + _PAUSE_SECONDS - self._now())
        with self._lock:
            if has_failed:
                self._give_back(grant.fencing_token, "its lead function failed")
            self._grant = None
            self._idle.set()
        _logger.info("%s: %s", self, grant.error and grant.error.message)

    def _confirm(self) -> None:
        """Gives back the owed tokens, except that of a ``lead`` function that is still running."""
        for token, useless_at in list(self._owed.items()):
            grant = self._grant
            if token not in self._owed or (grant is not None and grant.fencing_token == token):
                continue
            try:
                self._calls.call_at_end(resignation(self._name, self._instance_id, token), MAX_RELEASE_SECONDS)
            except Exception as error:
                if getattr(error, "retryable", True) and self._now() < useless_at and not self._over.is_set:
                    continue
                _logger.warning("%s could not resign, so the next leader may have to wait for its lease: %s", self, error)
            with self._lock:
                self._owed.pop(token, None)
                self._not_before = self._now()
            self._hurry()

    def _follow(self) -> None:
        query = (("service", self._name), ("instance_id", self._instance_id))
        shown: int | None = None
        while not (self._over.is_set or self._calls.is_closed):
            try:
                watch = self._watch = Watch(self._calls, query, initial=True)
                if self._over.is_set:
                    return
                with watch:
                    for event in watch:
                        if event.record is not None:
                            shown = self._note_record(event.record, shown)
            except ManifestError as error:
                _logger.info("%s cannot watch itself, and learns of elections only from heartbeats: %s", self, error)
            self._over.wait(max(_PAUSE_SECONDS, self._ttl_seconds * RENEWAL_SHARE))

    def _note_record(self, record: Mapping[str, Any], shown: int | None) -> int | None:
        """Returns the record's token if it is that of this process. ``shown`` is the result for the previous record.

        A watch can be behind the heartbeats, so a record without a token ends only a term that the same watch has shown.
        """
        token: int | None = None if record["status"] == "down" else record.get("leader_token")
        with self._lock:
            if shown != token:
                self._lose(shown)
            if token != self._token:
                self._hurry()
        return token if record.get("lease_id") == self._lease_id() else None

    def __str__(self) -> str:
        return f"{self._name}/{self._instance_id}"
