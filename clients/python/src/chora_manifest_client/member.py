"""One member of the registry over REST. Each call is a single attempt; ``RegistryCalls`` repeats it at another member."""

import json
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from typing import Any, cast
from urllib.parse import urlencode

from . import clock
from ._version import __version__
from .address import Address
from .arguments import plain
from .ca_file import Trust
from .connections import Connections, HttpResponse, NoResponseError, NotHttpError, NotSentError, StaleConnectionError
from .errors import ManifestError, UnauthorizedError, error_in, error_of
from .event_stream import EventStream
from .plaintext import PlaintextGuard

#: Names and values of a query string.
type Query = tuple[tuple[str, str], ...]

_STATUS_LIMIT_SECONDS = 2.0


@dataclass(frozen=True)
class Request:
    """Every request of this client may be repeated, because registrations contain their id."""

    method: str
    path: str
    query: Query = ()
    body: bytes | None = None
    #: An error status whose body is a result all the same.
    expects: int | None = None
    #: Fields that the object in the response of a registry has. Other servers can respond to anything with status 200.
    returns: tuple[str, ...] = ()
    #: The registry carries out requests with the same key and body once.
    idempotency_key: str | None = None
    #: The registry responds with ``not_found`` if the subject of the request does not exist.
    may_miss: bool = False
    #: A long poll gets this much more time for each attempt.
    wait_seconds: float = 0.0
    #: The response has no body, and a member that does not take the notice does not count as failed.
    is_notice: bool = False

    def is_missed(self, error: ManifestError) -> bool:
        """Whether a member says that the subject does not exist. A proxy does not know the path instead."""
        if self.is_notice:
            return error.http_status == 404
        is_members = error.http_status == 404 and "url" not in error.details and error.field != "path"
        return self.may_miss and error.error_code == "not_found" and is_members

    @property
    def target(self) -> str:
        query = urlencode([(name, plain(value)) for name, value in self.query])
        return self.path + (f"?{query}" if query else "")


@dataclass(frozen=True)
class Response:
    """A successful response."""

    headers: Mapping[str, str]
    #: Parsed JSON; ``None`` for an empty body.
    content: Any


class Member:
    """Thread safe. A call fails with a ``ManifestError``:

    - the member's own error
    - ``service_unavailable`` if the request cannot have been carried out
    - ``outcome_unknown`` if the request was sent and no response came back
    """

    def __init__(self, address: Address, trust: Trust = None) -> None:
        self.address = address
        self.connections = Connections(address, trust)
        self._guard = PlaintextGuard(address, self.connections)

    def send(self, request: Request, headers: Mapping[str, str], limit_seconds: float) -> Response:
        """Raises ``ManifestError``, and ``StaleConnectionError`` if the same member should get the request once more."""
        request_id = headers.get("X-Request-Id", "")
        sent = {"Accept": "application/json", "Accept-Encoding": "gzip", **headers}
        if request.body is not None:
            sent["Content-Type"] = "application/json"
        if request.idempotency_key is not None:
            sent["Idempotency-Key"] = request.idempotency_key
        with self._translating_failures(request_id):
            limit_seconds = self._clear_token(request, headers, limit_seconds) + request.wait_seconds
            response = self.connections.exchange(request.method, request.target, sent, request.body, limit_seconds)
        return self._read(request, response, request_id)

    def _clear_token(self, request: Request, headers: Mapping[str, str], limit_seconds: float) -> float:
        """Raises the error of the member if the token must not be sent without TLS. Returns the seconds that are left."""
        deadline = clock.monotonic() + limit_seconds
        while True:
            with suppress(StaleConnectionError):
                if refusal := self._guard.find_refusal(headers, _seconds_until(deadline)):
                    self._read(request, refusal, headers.get("X-Request-Id", ""))
                    raise not_a_registry(str(self.address))
                return _seconds_until(deadline)

    @contextmanager
    def _translating_failures(self, request_id: str) -> Iterator[None]:
        try:
            yield
        except StaleConnectionError:
            self._guard.forget()
            raise
        except (NotSentError, NoResponseError) as problem:
            self._guard.forget()
            code = "service_unavailable" if isinstance(problem, NotSentError) else "outcome_unknown"
            raise error_of(code, f"{problem}.", request_id=request_id) from problem
        except NotHttpError as problem:
            raise error_of("not_found", f"{problem}.", request_id=request_id, retryable=False) from problem

    def status(self, headers: Mapping[str, str], limit_seconds: float = _STATUS_LIMIT_SECONDS) -> dict[str, Any]:
        """The members of the cluster, as this one knows them."""
        return self._ask(Request("GET", "/v1/cluster", returns=("members",)), headers, limit_seconds)

    def introduction(self, limit_seconds: float = _STATUS_LIMIT_SECONDS) -> Mapping[str, Any]:
        """Asks without a token for ``node`` and ``cluster_identity``. A member that needs one has them in its refusal."""
        try:
            return self.status(user_agent(), limit_seconds)
        except UnauthorizedError as error:
            if not isinstance(error.details.get("node"), str):
                raise
            return error.details

    def is_healthy(self, headers: Mapping[str, str]) -> bool:
        """Whether this member can serve clients."""
        return bool(self._ask(Request("GET", "/v1/health", expects=503, returns=("status",)), headers)["status"] == "healthy")

    def _ask(
        self, request: Request, headers: Mapping[str, str], limit_seconds: float = _STATUS_LIMIT_SECONDS
    ) -> dict[str, Any]:
        while True:
            try:
                return cast(dict[str, Any], self.send(request, headers, limit_seconds).content)
            except StaleConnectionError:
                continue

    def watch(
        self, request: Request, headers: Mapping[str, str], limit_seconds: float, on_open: Callable[[EventStream], None]
    ) -> None:
        """Begins a stream of events.

        Args:
            limit_seconds: for the beginning of the response.
            on_open: gets the stream before the request is sent, and closes it at the end.
        """
        request_id = headers.get("X-Request-Id", "")
        with self._translating_failures(request_id):
            limit_seconds = self._clear_token(request, headers, limit_seconds)
            connection = self.connections.open(limit_seconds)
        stream = EventStream(self.address, connection)
        on_open(stream)
        try:
            response = stream.begin(request.target, headers, limit_seconds)
        except ManifestError:
            self.connections.avoid(connection)
            raise
        if response is not None:
            self._read(request, response, request_id)
            raise not_a_registry(str(self.address))

    def _read(self, request: Request, response: HttpResponse, request_id: str) -> Response:
        status = response.status
        if status == 403:
            self._guard.forget()
        try:
            content = json.loads(response.body) if response.body else None
        except (ValueError, RecursionError):
            content = None
        is_error = isinstance(content, dict) and isinstance(content.get("error"), str)
        if not is_error and (200 <= status < 300 or status == request.expects) and _is_whole(request, status, content):
            return Response(response.headers, content)
        retry_after = response.headers.get("retry-after", "")
        is_number = retry_after.isascii() and retry_after.isdigit()
        # Only proxies send a date. It counts as one second.
        seconds = float(retry_after[:9]) if is_number else 1.0 if retry_after else None
        raise error_in(status, content, request_id, seconds, str(self.address))


def _seconds_until(deadline: float) -> float:
    return max(0.001, deadline - clock.monotonic())


def _is_whole(request: Request, status: int, content: Any) -> bool:
    """Whether a registry can have sent this response to the request."""
    if content is None:
        return status == 204 and (request.method in ("PUT", "DELETE") or request.is_notice)
    return not request.returns or (isinstance(content, dict) and all(field in content for field in request.returns))


def user_agent() -> dict[str, str]:
    """The headers of every request."""
    return {"User-Agent": f"chora-manifest-client/{__version__}"}


def not_a_registry(url: str) -> ManifestError:
    """The error if something else responded."""
    return error_of("not_found", f"{url} is not a registry. Use the REST address of a member.", retryable=False)
