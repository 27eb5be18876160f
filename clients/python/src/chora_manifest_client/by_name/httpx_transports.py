"""The transports for httpx and httpx2. These libraries have the same API, but accept only their own classes."""

import functools
import ssl
from typing import Any

from ..errors import ValidationError
from ..served_as import SERVICE_HEADER
from .call import Call
from .called_services import CalledServices, Registry, ServiceFilters
from .failures import NoInstanceError, classify_broken_connection, classify_failed_connect, classify_response, describe_refusal
from .outcomes import SHORTAGES, Outcome
from .shortages import describe_shortage
from .stalls import get_stall_detector
from .target import Target, has_location
from .upload import PIECE_BYTES, Upload
from .waits import TaskWait, ThreadWait
from .witness import ReportAs

_SERVICE_HEADER = SERVICE_HEADER.encode("ascii")


class _Address:
    """A registered address, which is parsed once. Parsing each URL again would be the largest cost of a call by name."""

    def __init__(self, library: Any, address: str) -> None:
        self._url = library.URL(address)
        self.host: str = self._url.netloc.decode("ascii")
        self._origin = f"{self._url.scheme}://{self.host}"
        parts: Any = getattr(self._url, "_uri_reference", None)
        # The parts are private to the library, so they are used only if they have the known form.
        is_known = getattr(parts, "_fields", ()) == ("scheme", "userinfo", "host", "port", "path", "query", "fragment")
        self._parts = parts if is_known and address in (self._origin, self._origin + parts.path) else None

    def parse(self, text: str) -> Any:
        """``text`` must consist of the address, and of a path and a query that the library has already encoded."""
        if self._parts is None:
            return type(self._url)(text)
        path, _, query = text.removeprefix(self._origin).partition("?")
        url = type(self._url)(self._url)
        url._uri_reference = self._parts._replace(path=path, query=query or None)
        return url


_address_of = functools.lru_cache(maxsize=10_000)(_Address)


@functools.cache
def _upload_class(library: Any) -> type[Upload]:
    return type("Upload", (Upload, library.SyncByteStream, library.AsyncByteStream), {})


class _Transport:
    #: The module ``httpx`` or ``httpx2``.
    _library: Any
    _not_found: type[NoInstanceError]

    def __init__(
        self,
        registry: Registry,
        *,
        interface: str = "REST",
        zone: str | None = None,
        filters: ServiceFilters = None,
        report_as: ReportAs = None,
        transport: Any = None,
    ) -> None:
        """Sends nothing before the first call.

        Args:
            registry: a ``ManifestClient`` or a ``CachedRegistry``. The caller closes it.
            interface: the interface whose address is called.
            zone: instances with this ``metadata.zone`` are preferred. The default is the variable ``MANIFEST_ZONE``.
            filters: the filters of single services, as in ``{"billing": {"version": "^2"}}``.
            report_as: the service in whose name failed calls are reported, or ``False`` to report nothing. The default is
                the instance that the client has registered.
            transport: sends the attempts. It has the settings for TLS and for the pool, as in ``HTTPTransport(verify=...)``.
        """
        self._services = CalledServices(registry, interface, zone, filters, report_as, self._not_found)
        default = self._library.HTTPTransport if isinstance(self, SyncTransport) else self._library.AsyncHTTPTransport
        self._transport = transport or default()

    def _split_url(self, request: Any) -> tuple[str, str, str, str]:
        """Returns the scheme, the authority, the path and the query."""
        if not isinstance(request, self._library.Request):
            other = type(request).__module__.partition(".")[0]
            message = f"This transport is for {self._library.__name__}. Import it from chora_manifest_client.for_{other}."
            raise ValidationError("validation_error", message, field="transport")
        url = request.url
        path, _, query = url.raw_path.decode("ascii").partition("?")
        return url.scheme, url.netloc.decode("ascii"), path, query

    def _body(self, call: Call, request: Any) -> Any:
        stream = request.stream
        is_stream = not isinstance(stream, self._library.ByteStream)
        if is_stream or sum(map(len, stream)) > PIECE_BYTES:
            return _upload_class(self._library)(call, stream, is_stream)
        return stream

    def _attempt(self, call: Call, request: Any, authority: str, body: Any) -> Any:
        """Returns a copy. The client keeps the request with the name, so cookies belong to the service."""
        target = call.target
        address = _address_of(self._library, target.address)
        headers = [each for each in request.headers.raw if each[0].lower() != _SERVICE_HEADER]
        # The library puts the header that it derives from the URL first. The program's headers follow the client's own.
        if headers and headers[0] == (b"Host", authority.encode("ascii")):
            headers[0] = (b"Host", address.host.encode("ascii"))
        if target.mark:
            headers.append((_SERVICE_HEADER, target.mark.encode("ascii")))
        url = address.parse(target.url(call.path, call.query))
        return self._library.Request(request.method, url, headers=headers, stream=body, extensions=request.extensions)

    def _classify(self, error: Exception, call: Call, body: Any) -> Outcome:
        library = self._library
        if isinstance(error, (library.PoolTimeout, library.LocalProtocolError)) or getattr(body, "has_failed", False):
            return "cancelled"
        if isinstance(error, library.ConnectError):
            return classify_failed_connect(error, call.target)
        if isinstance(error, (library.ConnectTimeout, library.InvalidURL)):
            return "connection"
        if isinstance(error, library.TimeoutException):
            return "timeout"
        # Under asyncio, the library does not wrap a TLS error on an open connection.
        is_broken = isinstance(error, (library.TransportError, ssl.SSLError))
        return classify_broken_connection(error, call.target) if is_broken else "cancelled"

    def _explain_shortage(self, outcome: Outcome, call: Call, error: Exception) -> None:
        if outcome in SHORTAGES:
            raise self._library.ConnectError(describe_shortage(outcome, call.target, error)) from error


def _location_of(response: Any, call: Call, attempt: Any) -> tuple[Target, str, str, int, str] | None:
    """Returns the arguments of ``named_location`` if the response has a location."""
    if not (has_location(response.status_code) and "location" in response.headers):
        return None
    return call.target, attempt.headers.get("host", ""), str(attempt.url), response.status_code, response.headers["location"]


class SyncTransport(_Transport):
    def handle_request(self, request: Any) -> Any:
        scheme, authority, path, query = self._split_url(request)
        call = self._services.begin(scheme, authority, path, query, request.method, request.headers)
        try:
            body = self._body(call, request)
            while True:
                try:
                    attempt = self._attempt(call, request, authority, body)
                    with self._services.watch(call, ThreadWait, self._library.ReadTimeout):
                        response = self._transport.handle_request(attempt)
                except Exception as error:
                    outcome = self._classify(error, call, body)
                    if call.repeats_after(outcome) or self._services.resumes(call):
                        continue
                    self._explain_shortage(outcome, call, error)
                    raise
                outcome = classify_response(call.target, response.status_code, response.headers)
                repeats = call.repeats_after(outcome, response.headers)
                if not repeats and outcome != "misdirected":
                    if location := _location_of(response, call, attempt):
                        response.headers["location"] = self._services.named_location(*location)
                    return response
                response.close()
                if not (repeats or self._services.resumes(call)):
                    raise self._library.ConnectError(describe_refusal(call.target))
        finally:
            call.end()

    def close(self) -> None:
        self._transport.close()


class AsyncTransport(_Transport):
    async def handle_async_request(self, request: Any) -> Any:
        scheme, authority, path, query = self._split_url(request)
        stalls = get_stall_detector()
        call = await self._services.begin_async(scheme, authority, path, query, request.method, request.headers)
        stalls.enter()
        try:
            body = self._body(call, request)
            while True:
                began_at = stalls.loop.time()
                try:
                    attempt = self._attempt(call, request, authority, body)
                    with self._services.watch(call, TaskWait, self._library.ReadTimeout):
                        response = await self._transport.handle_async_request(attempt)
                except Exception as error:
                    outcome = self._classify(error, call, body)
                    if stalls.repeats_after(call, outcome, began_at) or await self._services.resumes_async(call):
                        continue
                    self._explain_shortage(outcome, call, error)
                    raise
                outcome = classify_response(call.target, response.status_code, response.headers)
                repeats = call.repeats_after(outcome, response.headers)
                if not repeats and outcome != "misdirected":
                    if location := _location_of(response, call, attempt):
                        response.headers["location"] = await self._services.named_location_async(*location)
                    return response
                await response.aclose()
                if not (repeats or await self._services.resumes_async(call)):
                    raise self._library.ConnectError(describe_refusal(call.target))
        finally:
            stalls.leave()
            call.end()

    async def aclose(self) -> None:
        await self._transport.aclose()
