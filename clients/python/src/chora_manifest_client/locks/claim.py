"""One request for a lock, from the wait in the queue to the release.

One thread claims the lock and renews the claim. A second thread long-polls the claim, so that the client learns of a grant or
a revocation at once. The renewals report both too, so a long poll at a member that hangs delays nothing by more than a renewal.
"""

import logging
import math
import queue
import secrets
import threading
from collections.abc import Mapping
from typing import Any

from .. import arguments, fork_safety
from ..errors import LockBusyError, ManifestError, RateLimitError, UnavailableError
from ..member import Request
from ..registry_calls import MIN_ATTEMPT_SECONDS, RegistryCalls
from .grant import MAX_RELEASE_SECONDS, RENEWAL_SHARE, RETRY_SECONDS, Grant
from .latch import Latch

_logger = logging.getLogger("chora_manifest_client")

#: Proxies commonly end a request that is silent for longer than 15 s.
_POLL_SECONDS = 10

_MAX_PAUSE_SECONDS = 2.0

_RETURNS = ("state", "ttl")


class Claim:
    """Waits for a lock and keeps it. ``settled`` is set when there is a ``grant``, or an ``error`` that ends the wait."""

    def __init__(self, calls: RegistryCalls, name: str, fields: Mapping[str, Any], wait_seconds: float | None) -> None:
        self.grant: Grant | None = None
        self.error: Exception | None = None
        self.settled = Latch()
        #: The program has released the lock while it held it, so the end of the grant is no loss.
        self.is_given_up = False
        self._calls = calls
        self._name = name
        self._body = arguments.json_body({**fields, "queue": wait_seconds != 0})
        self._now = calls.environment.monotonic
        self._wait_seconds = wait_seconds
        self._gives_up_at = math.inf if wait_seconds is None else self._now() + wait_seconds
        self._path = self._new_path()
        #: The latest response about the claim at ``_path``, or ``None`` if the registry has not confirmed that claim.
        self._record: dict[str, Any] | None = None
        self._sent_at = -math.inf
        self._may_exist = False
        self._failures = 0
        self._last_failure: ManifestError | None = None
        self._stopped = Latch()
        #: A release waits for a request that creates the claim, which it could otherwise overtake.
        self._turn = threading.RLock()
        #: The long poll puts the path of a claim and its record here, or ``None`` as the record if the claim has ended.
        self._news: queue.SimpleQueue[Any] = queue.SimpleQueue()

    def start(self) -> None:
        """Claims the lock in the background."""
        self._calls.check_open()
        fork_safety.daemon_thread(self._run, f"lock-{self._name}").start()

    def stop(self, reason: str, error: Exception | None = None) -> None:
        """Ends the wait or the grant, and the renewals. It sends nothing, because the holder may still have to stop."""
        self._stopped.set()
        self._news.put(None)
        if self.grant is not None:
            self.grant.end(reason)
        if not self.settled.is_set:
            self.error = error or ManifestError("lock_released", f"The wait for the lock {self._name!r} ended: {reason}.")
            self.settled.set()

    def release(self) -> None:
        """Stops, and ends the claim in the registry. A failure is only logged, because the claim expires anyway."""
        self.stop("it was released")
        self._delete()

    def _delete(self) -> None:
        with self._turn:
            if not self._may_exist:
                return
            self._may_exist = False
            try:
                self._calls.call_at_end(Request("DELETE", self._path, returns=("released",)), MAX_RELEASE_SECONDS)
            except Exception as error:
                _logger.warning("the release of the lock %r failed, so the claim ends with its ttl: %s", self._name, error)

    def _new_path(self) -> str:
        return f"/v1/locks/{self._name}/claims/{secrets.token_hex(16)}"

    def _run(self) -> None:
        try:
            grant = self._wait_for_grant()
        except Exception as error:
            self._delete()
            self.stop("the claim failed", error)
            return
        if grant is None:
            return
        self.grant = grant
        # ``stop`` may have run just before the assignment.
        if self._stopped.is_set:
            grant.end("it was released")
        self.settled.set()
        self._calls.discover()
        self._keep(grant)

    def _wait_for_grant(self) -> Grant | None:
        """Returns ``None`` if the claim was stopped."""
        delay_seconds = self._ask_while_waiting(self._calls.timeout_seconds)
        # The first request fails like any other call, so that a wrong address is noticed. Later outages are outlasted.
        if self._last_failure is not None:
            raise self._last_failure
        while not self._stopped.is_set:
            record = self._record or {}
            if record.get("state") == "held":
                label = f"the lock {self._name!r}"
                grant = Grant(label, record["fencing_token"], record["ttl"], self._sent_at, self._now)
                # After a long silence, a renewal comes first. Otherwise the program would lose the lock as soon as it begins.
                if grant.seconds_to_renewal > -record["ttl"] * RENEWAL_SHARE / 2:
                    return grant
            if record.get("state") == "refused" or self._now() >= self._gives_up_at:
                raise self._last_failure or self._busy(record)
            if record.get("state") == "revoked":
                self._delete()
                self._begin_again()
            elif self._take_news(min(delay_seconds, self._gives_up_at - self._now())):
                delay_seconds = 0
            elif self._now() < self._gives_up_at:
                delay_seconds = self._ask_while_waiting(self._gives_up_at - self._now())
        return None

    def _ask_while_waiting(self, left_seconds: float) -> float:
        """Creates or renews the claim. Returns the seconds until the next request."""
        ttl_seconds = self._record["ttl"] if self._record else math.inf
        # The limit makes the call try another member before the claim loses its place in the queue.
        limit_seconds = min(self._calls.timeout_seconds, max(MIN_ATTEMPT_SECONDS, min(left_seconds, ttl_seconds / 2)))
        try:
            if self._record is None:
                self._create(limit_seconds)
            else:
                self._renew(limit_seconds)
        except (UnavailableError, RateLimitError) as error:
            self._last_failure = error
            return self._pause_after(error)
        self._last_failure, self._failures = None, 0
        if self._record is None:
            _logger.warning("the claim on the lock %r ended while it waited, and joins the queue again", self._name)
            self._begin_again()
            return 0
        return float(self._sent_at + self._record["ttl"] * RENEWAL_SHARE - self._now())

    def _begin_again(self) -> None:
        """A new id keeps late requests and responses of the old claim away from the new one."""
        with self._turn:
            self._path, self._record, self._may_exist = self._new_path(), None, False

    def _create(self, limit_seconds: float) -> None:
        with self._turn:
            if self._stopped.is_set:
                raise ManifestError("lock_released", "The claim was released before it was sent.")
            sent_at, existed, self._may_exist = self._now(), self._may_exist, True
            try:
                record = self._calls.call(Request("PUT", self._path, body=self._body, returns=_RETURNS), limit_seconds).content
            except ManifestError as error:
                self._may_exist = existed or error.error_code in ("outcome_unknown", "client_closed")
                raise
            self._record, self._sent_at = record, sent_at
            self._may_exist = record["state"] != "refused"
        if self._may_exist:
            known = (self._path, record["state"])
            fork_safety.daemon_thread(lambda: self._poll(*known), f"lock-poll-{self._name}").start()
        if record["state"] == "waiting":
            self._calls.discover()

    def _renew(self, limit_seconds: float) -> None:
        sent_at = self._now()
        request = Request("PUT", f"{self._path}/heartbeat", returns=_RETURNS, may_miss=True)
        self._record = self._record_at(request, limit_seconds)
        self._sent_at = sent_at

    def _record_at(self, request: Request, limit_seconds: float | None = None) -> dict[str, Any] | None:
        """Returns ``None`` if the claim has ended."""
        try:
            return dict(self._calls.call(request, limit_seconds).content)
        except ManifestError as error:
            if request.is_missed(error):
                return None
            raise

    def _take_news(self, seconds: float) -> bool:
        """Waits for the long poll. Returns false if the time passed without news."""
        try:
            news = self._news.get(timeout=max(0.0, seconds))
        except queue.Empty:
            return False
        if news is not None and news[0] == self._path:
            self._record = news[1]
            if self._record is None and self.grant is None:
                self._begin_again()
        return True

    def _keep(self, grant: Grant) -> None:
        not_before = -math.inf
        while grant.held:
            if not self._take_news(min(grant.left_seconds, max(grant.seconds_to_renewal, not_before - self._now()))):
                if not grant.held:
                    return
                try:
                    self._renew(max(0.001, min(self._calls.timeout_seconds, grant.left_seconds)))
                except Exception as error:
                    # Even a refused token may be corrected in time, so every failure is repeated until the deadline.
                    not_before = self._now() + min(self._pause_after(error), max(RETRY_SECONDS, grant.left_seconds / 4))
                    continue
                self._failures = 0
            if reason := _reason_of_loss(self._record):
                grant.end(reason)
            grant.extend(self._sent_at)

    def _pause_after(self, error: Exception) -> float:
        self._failures += 1
        level = logging.WARNING if self._failures == 1 else logging.DEBUG
        _logger.log(level, "a request for the lock %r failed, and is repeated: %s", self._name, error)
        seconds = min(_MAX_PAUSE_SECONDS, RETRY_SECONDS * 2.0 ** min(10, self._failures - 1))
        return seconds * (0.5 + self._calls.environment.random() / 2)

    def _poll(self, path: str, state: str) -> None:
        while state in ("waiting", "held") and path == self._path and not self._stopped.is_set:
            query = (("wait", str(_POLL_SECONDS)), ("state", state))
            request = Request("GET", path, query, returns=_RETURNS, may_miss=True, wait_seconds=_POLL_SECONDS)
            asked_at = self._now()
            try:
                record = self._record_at(request)
            except Exception:
                self._stopped.wait(_MAX_PAUSE_SECONDS / 4)  # The renewals report the failure.
                continue
            if record is not None and record["state"] == state:
                # A member that is shutting down responds at once.
                self._stopped.wait(asked_at + RETRY_SECONDS - self._now())
                continue
            # The renewing thread may be waiting for a member that hangs, so this thread ends the grant itself.
            if self.grant is not None and path == self._path and (reason := _reason_of_loss(record)):
                self.grant.end(reason)
            self._news.put((path, record))
            state = record["state"] if record else "ended"

    def _busy(self, record: Mapping[str, Any]) -> LockBusyError:
        holder = record.get("holder")
        after = f" after {self._wait_seconds:g} s" if self._wait_seconds else ""
        who = "" if holder is None else f": {holder!r} holds it"
        message = f"The lock {self._name!r} is not free{after}{who}. Try again later, or pass a longer wait."
        return LockBusyError("lock_busy", message, retryable=True, details={"holder": holder, "ahead": record.get("ahead")})


def _reason_of_loss(record: Mapping[str, Any] | None) -> str | None:
    if record is None:
        return "its lease has ended in the registry"
    if record["state"] != "revoked":
        return None
    return f"it was revoked by {record['revoked_by']}" if "revoked_by" in record else "an operator revoked it"
