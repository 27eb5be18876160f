"""The registry as a whole: each call is repeated at one member after another until one responds.

``docs/internals/writing-a-client.md`` of the project has the rules.
"""

import logging
import uuid
import weakref
from collections.abc import Callable, Iterable, Mapping
from contextvars import ContextVar
from dataclasses import replace
from typing import Any

from . import arguments, fork_safety
from .address import Address
from .ca_file import Trust
from .connections import StaleConnectionError
from .environment import Environment
from .errors import (
    ManifestError,
    OutcomeUnknownError,
    ServiceNotFoundError,
    UnauthorizedError,
    UnavailableError,
    error_of,
    is_foreign,
)
from .event_stream import EventStream
from .member import Member, Request, Response, user_agent
from .members import KnownMember, Members
from .token_file import TokenFile
from .token_function import TokenFunction

_logger = logging.getLogger("chora_manifest_client")

#: A member that does not respond gets at most this share of the time that is left. If only one is known, a new connection
#: may still help: load balancers forget idle connections, and can lead to another member.
_ATTEMPT_SHARE = 0.5
MIN_ATTEMPT_SECONDS = 0.25

#: A bearer token, or a function that is called for each request, so that the token can change.
type AuthToken = str | Callable[[], str] | None


#: How long the task of this thread waited for it. Its first call sets this to zero.
_queued_seconds: ContextVar[float] = ContextVar("queued_seconds", default=0.0)


class RetryBudget:
    """Limits how much load retries add to an overloaded registry: a tenth of the client's requests, and ten at once. gRPC's
    clients do the same (proposal A6, "retry throttling")."""

    _MOST = 10.0
    _PER_SUCCESS = 0.1

    def __init__(self) -> None:
        self._retries = self._MOST

    def succeeded(self) -> None:
        self._retries = min(self._MOST, self._retries + self._PER_SUCCESS)

    @property
    def is_empty(self) -> bool:
        return self._retries < 1

    def take(self) -> bool:
        """Whether the client may retry a request that an overloaded member rejected."""
        if self.is_empty:
            return False
        self._retries -= 1
        return True


class RegistryCalls:
    """Thread safe without a lock, even in signal handlers."""

    def __init__(
        self,
        addresses: Iterable[Address],
        auth_token: AuthToken | TokenFile = None,
        timeout_seconds: float = 5.0,
        retries: int = 3,
        discover: bool = True,
        trust: Trust = None,
        environment: Environment = Environment(),
    ) -> None:
        addresses = list(addresses)
        self._reopen: Callable[[], RegistryCalls] = lambda: RegistryCalls(
            addresses, auth_token, timeout_seconds, retries, False, trust, environment
        )
        self.timeout_seconds = timeout_seconds
        self.environment = environment
        self.members = Members(
            lambda address: Member(address, trust),
            addresses,
            discover,
            lambda: self._headers("GET", timeout_seconds),
            environment,
        )
        self.is_closed = False
        #: Watches, locks and candidates that end with the client, by their `id`.
        #: Operations of `dict` are atomic, and those of `WeakSet` are not.
        self.closables: dict[int, weakref.ref[Any]] = {}
        self._auth_token = TokenFunction(auth_token) if callable(auth_token) else auth_token
        self._has_token_failed = False
        self._retries = retries
        self._budget = RetryBudget()
        self._has_worked = False

    def close(self) -> None:
        """Ends the connections, the watches, the locks and the leaderships. Later calls fail."""
        self.is_closed = True
        self.members.close()
        for reference in list(self.closables.values()):
            closable = reference()
            if closable is not None:
                closable.close()

    def __getstate__(self) -> object:
        raise TypeError(
            "A ManifestClient cannot be copied or passed to another process, because it has connections and threads. "
            "Create a client in each process."
        )

    def forget_after_fork(self) -> None:
        """Called in a forked child."""
        self.members.forget_after_fork()
        if isinstance(self._auth_token, TokenFunction):
            self._auth_token.forget_after_fork()

    def call(self, request: Request, timeout_seconds: float | None = None) -> Response:
        """Sends the request until a member responds.

        Args:
            timeout_seconds: limit for the whole call, if it is not that of the client.

        Raises:
            ManifestError: the registry's own; ``UnavailableError`` or, for a write that was sent, ``OutcomeUnknownError``
                if no member responded.
        """
        fork_safety.check()
        now = self.environment.monotonic
        queued_seconds = _queued_seconds.get()
        _queued_seconds.set(0.0)
        deadline = now() + (timeout_seconds or self.timeout_seconds) - queued_seconds
        if now() >= deadline:
            message = f"All threads of this client were busy for {queued_seconds:.1f} s. Make fewer calls at the same time."
            raise error_of("service_unavailable", message)
        headers = self._headers(request.method, deadline - now())
        if request.method in ("PATCH", "DELETE"):
            # An attempt that arrives late must not undo a newer write.
            request = replace(request, idempotency_key=uuid.uuid4().hex)
        may_have_happened = False
        # Not after an idle connection that was closed: that is too common to hide the reason of a rejection.
        is_unconfirmed_write = False
        last: ManifestError | None = None
        refusal: ManifestError | None = None
        asked: list[KnownMember] = []
        while (attempts_left := (self._retries + 1) * self.members.count - len(asked)) > 0:
            if last is not None and not self._may_retry_at(self.members.choose(), last, deadline):
                break
            known = self.members.choose(asked) if asked else self.members.choose_first()
            self.check_open()
            sent_at = now()
            left_seconds = max(0.001, deadline - sent_at)
            limit_seconds = left_seconds if attempts_left == 1 else _share_of(left_seconds)
            try:
                response = known.member.send(request, headers, self.members.prove(known, limit_seconds))
            except StaleConnectionError:
                may_have_happened = True
                continue
            except ManifestError as error:
                last = error
            else:
                self._worked(known)
                return response
            _logger.debug("%s %s at %s: %s", request.method, request.path, known.address, last)
            if may_have_happened and request.method == "DELETE" and isinstance(last, ServiceNotFoundError):
                return Response({}, None)
            if isinstance(last, UnauthorizedError) and isinstance(self._auth_token, TokenFile) and now() < deadline:
                # The token may have been rotated since the call began.
                latest = self._headers(request.method, deadline - now()).get("Authorization")
                if latest is not None and latest != headers.get("Authorization"):
                    headers, last = {**headers, "Authorization": latest}, None
                    continue
            # A proxy may not know this member, or only this member has an old token.
            is_members_fault = (is_foreign(last) and not request.is_missed(last)) or last.error_code == "unauthorized"
            if not isinstance(last, UnavailableError) and not (is_members_fault and len(asked) + 1 < self.members.count):
                self.members.worked(known)
                # These rejections say nothing about an earlier attempt.
                if is_unconfirmed_write and (is_members_fault or last.error_code == "rate_limit_exceeded"):
                    break
                raise self._explained(last, headers)
            if isinstance(last, UnauthorizedError) and not is_foreign(last):
                refusal = last
            if isinstance(last, OutcomeUnknownError):
                may_have_happened, is_unconfirmed_write = True, request.method != "GET"
            self.members.failed(known, sent_at, last)
            asked.append(known)
        if refusal is not None and not is_unconfirmed_write:
            # The members that were asked later can be down, or the time over.
            raise self._explained(refusal, headers)
        raise _verdict(last, may_have_happened and request.method != "GET")

    def call_at_end(self, request: Request, max_seconds: float) -> Response:
        """Sends a request that gives something back. It also works after ``close``, because a holder stops its work first.

        After such a request has found no member, the next ones are tried only briefly, so that a program can end.
        """
        limit_seconds = MIN_ATTEMPT_SECONDS if self.members.is_outage else min(self.timeout_seconds, max_seconds)
        try:
            return self.call(request, limit_seconds)
        except ManifestError as error:
            if not self.is_closed:
                if isinstance(error, UnavailableError):
                    self.members.note_outage()
                raise
        reopened = self._reopen()
        try:
            return reopened.call(request, limit_seconds)
        except UnavailableError:
            self.members.note_outage()
            raise
        finally:
            reopened.close()

    def queued[T](self, task: Callable[[], T]) -> Callable[[], T]:
        """The same task for a thread that may be busy. The time until it begins counts for the timeout of its first call."""
        queued_at = self.environment.monotonic()

        def run() -> T:
            _queued_seconds.set(self.environment.monotonic() - queued_at)
            return task()

        return run

    def _may_retry_at(self, known: KnownMember, last: ManifestError, deadline: float) -> bool:
        """Waits until the member may get another attempt. Returns false if the call should fail instead."""
        # No member works. One that names a time to wait is overloaded or has no leader: retries must not add to its load.
        if known.failures > 0 and last.retry_after_seconds is not None and not self._budget.take():
            return False
        rest_seconds = 0.0 if known.failures == 0 else self.members.rest_seconds(known)
        if self.environment.monotonic() + rest_seconds >= deadline:
            return False
        if rest_seconds > 0:
            self.environment.sleep(rest_seconds)
        return True

    def _worked(self, known: KnownMember) -> None:
        self.members.worked(known)
        self._budget.succeeded()
        # A program that makes one call needs no other members.
        if self._has_worked:
            self.members.discover(known)
        self._has_worked = True

    def discover(self) -> None:
        """Finds the other members in the background, for programs that need the registry for longer."""
        self.members.discover(self.members.choose())

    def watch(self, known: KnownMember, request: Request, on_open: Callable[[EventStream], None], max_seconds: float) -> None:
        """Begins a stream of events at one member. ``Watch`` continues it at others."""
        self.check_open()
        timeout_seconds = min(self.timeout_seconds, max_seconds)
        headers = self._headers(request.method, timeout_seconds)
        limit_seconds = self.members.prove(known, _share_of(timeout_seconds))
        try:
            known.member.watch(request, headers, limit_seconds, on_open)
        except UnauthorizedError as error:
            raise self._explained(error, headers)

    def _explained(self, error: ManifestError, headers: Mapping[str, str]) -> ManifestError:
        """The error of a read. If its token was missing because ``auth_token`` failed, the next one may succeed."""
        if not (isinstance(error, UnauthorizedError) and self._has_token_failed and "Authorization" not in headers):
            return error
        message = "auth_token failed, and this server requires a token for reads, too."
        return error_of("service_unavailable", message, request_id=error.request_id)

    def _headers(self, method: str, left_seconds: float) -> dict[str, str]:
        headers = {**user_agent(), "X-Request-Id": uuid.uuid4().hex}
        # A read can be sent without a token, and needs time for that.
        limit_seconds = _share_of(left_seconds) if method == "GET" else left_seconds
        try:
            token = self._auth_token
            if isinstance(token, TokenFunction):
                token = arguments.auth_token(token.token(limit_seconds))
            elif isinstance(token, TokenFile):
                token = arguments.auth_token(token.token())
        except Exception as problem:
            if method != "GET":
                raise
            # The registry may need no token for reads.
            if not self._has_token_failed:
                _logger.warning("reads are sent without a token, because auth_token failed: %r", problem)
            self._has_token_failed = True
            return headers
        self._has_token_failed = False
        if token is not None:
            headers["Authorization"] = f"Bearer {token}"
        return headers

    def check_open(self) -> None:
        """Raises ``ManifestError`` if the client was closed."""
        if self.is_closed:
            raise ManifestError("client_closed", "This ManifestClient is closed: create another one.")


def _share_of(left_seconds: float) -> float:
    """How long one member may take if a call has ``left_seconds`` left."""
    return min(left_seconds, max(MIN_ATTEMPT_SECONDS, left_seconds * _ATTEMPT_SHARE))


def _verdict(last: ManifestError | None, may_have_happened: bool) -> ManifestError:
    """The error of a call that no member responded to."""
    reason = f" Last error: {last.message}" if last is not None else ""
    if may_have_happened:
        message = "No member confirmed the write in time; it may have been carried out. Sending it again is safe."
        return error_of("outcome_unknown", message + reason, request_id=last.request_id if last else None)
    if last is not None and last.error_code == "service_unavailable" and last.retry_after_seconds is not None:
        return last
    message = "No member of the registry responded."
    return error_of("service_unavailable", message + reason, request_id=last.request_id if last else None)
