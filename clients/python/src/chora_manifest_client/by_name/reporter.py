"""Counts attempts while calls fail, and decides when to report them (docs/calls-reference.md).

It does no I/O. The TypeScript client has the same rules, and both clients pass ``test/client-cases/report-cases.json``.
"""

import logging
import threading
import weakref
from collections.abc import Callable
from typing import TYPE_CHECKING

from ..errors import ManifestError
from .circuit_breaker import CircuitBreaker
from .first_attempts import Fields, FirstAttempts
from .outcomes import SHORTAGES
from .target import Target

if TYPE_CHECKING:
    from .balancer import Balancer

_logger = logging.getLogger("chora_manifest_client")

_EVERY_SECONDS = 10.0
_MAX_INSTANCES = 50

#: An alarm needs this many failures in one report.
_MIN_FAILURES = 5

#: A token without the right would be refused at the next report too.
_QUIET_AFTER_REFUSAL_SECONDS = 300.0

#: An avoided instance that gets no more tests, such as one in another zone, may have recovered after this time.
_CARRY_SECONDS = 60.0

#: Failures that are further apart are not in a row.
_MAX_GAP_SECONDS = 300.0


class _Tally:
    """The attempts at one instance."""

    def __init__(self, target: Target) -> None:
        self._target = target
        self._first = FirstAttempts()
        self._calls = self._failures = self._failures_in_a_row = 0
        #: The failures in a row that earlier reports have had. Carrying successes too would hide an outage.
        self.carried = 0
        self._failure, self._failed_at = "", 0.0
        #: The time of the first failure since the previous report.
        self._first_failed_at = 0.0
        self._unsent, self._shortage = 0, ""
        #: The time of the latest failure that an earlier report has had.
        self._reported_at = 0.0
        #: A caller that calls seldom repeats its report until this time, so that the alarm lasts until its next call.
        self._repeats_until = 0.0

    def worked(self, is_first: bool) -> None:
        self._calls += 1
        self._end_row()
        if is_first:
            self._first.count(has_failed=False)

    def failed(self, failure: str, is_first: bool, now: float) -> None:
        if now - self._failed_at > _MAX_GAP_SECONDS:
            self._end_row()
        if failure != self._failure:
            self._first.change_kind()
        if is_first:
            self._first.count(has_failed=True)
        if not self._failures:
            self._first_failed_at = now
        self._calls += 1
        self._failures += 1
        self._failures_in_a_row += 1
        self._failure, self._failed_at = failure, now

    def _end_row(self) -> None:
        self._failures_in_a_row = self.carried = 0
        self._first.end_row()

    def lacked(self, shortage: str) -> None:
        self._unsent += 1
        self._shortage = shortage

    def repeats(self, now: float) -> bool:
        return self.carried >= _MIN_FAILURES and now < self._repeats_until

    def take(self, balancer: Balancer, now: float) -> Fields:
        """Returns the counts for a report, and begins those of the next report."""
        record, breaker = self._target.record, self._target.breaker
        if self._failures:
            idle = self._failed_at - self._reported_at - _EVERY_SECONDS if self.carried else 0
            self._repeats_until = self._failed_at + min(2 * idle, _MAX_GAP_SECONDS)
            self._reported_at = self._failed_at
        is_listed = balancer.lists(self._target)
        is_avoided = breaker.is_tripped and (now - self._failed_at < _CARRY_SECONDS or breaker.in_flight > 0)
        carried = self.carried if is_listed and (is_avoided or self._failures or self.repeats(now)) else 0
        counts: Fields = {"name": record["name"], "id": record["id"], "lease_id": record.get("lease_id")}
        counts.update(calls=self._calls + carried, failures=self._failures + carried, **self._first.take(carried > 0))
        self.carried = self._failures_in_a_row if is_listed and now - self._failed_at <= _MAX_GAP_SECONDS else 0
        if self._failures:
            counts.update(first_failure_age_ms=int((now - self._first_failed_at) * 1000))
        if self._unsent:
            counts.update(unsent=self._unsent, shortage=self._shortage)
        self._calls = self._failures = self._unsent = 0
        return {**counts, "failure": self._failure} if counts["failures"] else counts


type _Tallies = dict[CircuitBreaker, _Tally]


class Reporter:
    """The balancers of a client share one reporter through their settings."""

    def __init__(
        self,
        monotonic: Callable[[], float],
        after: Callable[[float, Callable[[], None]], None],
        caller: Callable[[], Fields | None],
        send: Callable[[Fields], object],
    ) -> None:
        """Nothing is counted or sent while ``caller`` returns ``None``. ``after`` may raise ``RuntimeError``."""
        self._monotonic, self._after, self._caller = monotonic, after, caller
        self._send = send
        self._quiet_until = float("-inf")
        self.forget_after_fork()

    def forget_after_fork(self) -> None:
        """A child has neither the calls nor the timer of its parent."""
        self._lock = threading.RLock()
        #: A service is counted only from a failure on.
        self._counted: weakref.WeakKeyDictionary[Balancer, _Tallies] = weakref.WeakKeyDictionary()
        #: The counted services that were called since the last report, or whose report is repeated. Only they need a timer.
        self._due: dict[Balancer, _Tallies] = {}

    def note(self, balancer: Balancer, target: Target, failure: str | None, is_first: bool) -> None:
        """Counts an attempt. ``failure`` is ``None`` if the attempt has worked. ``is_first`` is false for a retry."""
        # Only its own region can judge a copy. A call to a copy still shows that the service is called.
        is_copy = bool(target.record.get("datacenter"))
        if ((is_copy or not failure) and balancer not in self._counted) or not self._caller():
            return
        with self._lock:
            if not self._schedule(balancer) or is_copy:
                return
            tallies = self._due[balancer]
            tally = tallies[target.breaker] = tallies.get(target.breaker) or _Tally(target)
            if failure and failure in SHORTAGES:
                tally.lacked(failure)
            elif failure:
                tally.failed(failure, is_first, self._monotonic())
            else:
                tally.worked(is_first)

    def _schedule(self, balancer: Balancer) -> bool:
        """Returns false if no thread can start, which must not fail the call."""
        if not self._due:
            try:
                self._after(_EVERY_SECONDS, self._report)
            except RuntimeError:
                return False
        self._due[balancer] = self._counted.setdefault(balancer, {})
        return True

    def _report(self) -> None:
        now = self._monotonic()
        with self._lock:
            due, self._due = self._due, {}
            counts = [each for balancer, tallies in due.items() for each in self._take(balancer, tallies, now)]
        caller = self._caller()
        if not caller or not counts or now < self._quiet_until:
            return
        try:
            self._send({"caller": caller, "instances": _worst_of(counts)})
        except Exception as error:
            _logger.debug("The report of failed calls was not accepted: %s", error)
            if isinstance(error, ManifestError) and not error.retryable:
                self._quiet_until = now + _QUIET_AFTER_REFUSAL_SECONDS

    def _take(self, balancer: Balancer, tallies: _Tallies, now: float) -> list[Fields]:
        counts = [tally.take(balancer, now) for tally in tallies.values()]
        self._counted[balancer] = {breaker: tally for breaker, tally in tallies.items() if tally.carried}
        if not self._counted[balancer]:
            del self._counted[balancer]
        if any(tally.repeats(now) for tally in tallies.values()):
            self._schedule(balancer)
        return [each for each in counts if each["calls"] or "unsent" in each] if any(map(_trouble_of, counts)) else []


def _trouble_of(counts: Fields) -> int:
    return int(counts["failures"] + counts.get("unsent", 0))


def _add_counts(one: Fields, other: Fields) -> Fields:
    numbers = ("calls", "failures", "first_attempts", "first_failures", "unsent")
    sums = {field: one[field] + other[field] for field in numbers if field in one and field in other}
    if one["failures"] and other["failures"] and one["failure"] != other["failure"]:
        sums["mixed_failures"] = True
    if "first_failure_age_ms" in one and "first_failure_age_ms" in other:
        sums["first_failure_age_ms"] = max(one["first_failure_age_ms"], other["first_failure_age_ms"])
    return {**one, **other, **sums}


def _worst_of(counts: list[Fields]) -> list[Fields]:
    """Names each instance once. Several balancers can have called the same instance."""
    merged: dict[tuple[str, str], Fields] = {}
    for each in counts:
        key = (each["name"], each["id"])
        known = merged.get(key)
        if known and known["lease_id"] == each["lease_id"]:
            merged[key] = _add_counts(known, each)
        # A report exists only because of failures, so a registration without any does not replace one that has some.
        elif not known or _trouble_of(each):
            merged[key] = each
    return sorted(merged.values(), key=lambda each: -_trouble_of(each))[:_MAX_INSTANCES]
