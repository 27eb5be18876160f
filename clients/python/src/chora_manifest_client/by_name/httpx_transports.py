"""The transports for httpx and httpx2. These libraries have the same API, but accept only their own classes."""

from __future__ import annotations

import functools
from typing import Any, Optional, Tuple

from ..errors import ValidationError
from .balancer import Balancer
from .call import Call
from .called_services import CalledServices, Registry, ServiceFilters, begin_call
from .outcomes import Outcome
from .target import has_location
from .witness import ReportAs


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


class _Transport:
    #: The module ``httpx`` or ``httpx2``.
    _library: Any

    def __init__(
        self,
        registry: Registry,
        *,
        interface: str = "REST",
        zone: Optional[str] = None,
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
        self._services = CalledServices(registry, interface, zone, filters, report_as)
        default = self._library.HTTPTransport if isinstance(self, SyncTransport) else self._library.AsyncHTTPTransport
        self._transport = transport or default()

    def _origin_of(self, request: Any) -> Tuple[str, str]:
        if not isinstance(request, self._library.Request):
            other = type(request).__module__.partition(".")[0]
            message = f"This transport is for {self._library.__name__}. Import it from chora_manifest_client.for_{other}."
            raise ValidationError("validation_error", message, field="transport")
        return request.url.scheme, request.url.netloc.decode("ascii")

    def _begin(self, balancer: Balancer, request: Any) -> Call:
        is_streamed = not isinstance(request.stream, self._library.ByteStream)
        return begin_call(balancer, request.method, request.url.path, request.url.query.decode(), request.headers, is_streamed)

    def _attempt(self, call: Call, request: Any) -> Any:
        """Returns a copy. The client keeps the request with the name, so cookies belong to the service."""
        path, _, query = request.url.raw_path.decode("ascii").partition("?")
        address = _address_of(self._library, call.target.address)
        url = address.parse(call.target.url(path, query))
        attempt = self._library.Request(
            request.method, url, headers=request.headers, stream=request.stream, extensions=request.extensions
        )
        if request.headers.get("host") == call.target.record["name"]:
            attempt.headers["Host"] = address.host
        return attempt

    def _outcome_of(self, error: Exception) -> Outcome:
        library = self._library
        if isinstance(error, (library.ConnectError, library.ConnectTimeout, library.InvalidURL)):
            return "connection"
        is_own_fault = isinstance(error, (library.PoolTimeout, library.LocalProtocolError))
        if is_own_fault or not isinstance(error, library.TransportError):
            return "cancelled"
        return "timeout" if isinstance(error, library.TimeoutException) else "reset"


class SyncTransport(_Transport):
    def handle_request(self, request: Any) -> Any:
        call = self._begin(self._services.balancer(*self._origin_of(request)), request)
        try:
            while True:
                try:
                    attempt = self._attempt(call, request)
                    response = self._transport.handle_request(attempt)
                except Exception as error:
                    if call.repeats_after(self._outcome_of(error)):
                        continue
                    raise
                if not call.repeats_after(response.status_code, response.headers.get("mcp-session-id")):
                    return _named(response, call, attempt)
                response.close()
        finally:
            call.end()

    def close(self) -> None:
        self._transport.close()


class AsyncTransport(_Transport):
    async def handle_async_request(self, request: Any) -> Any:
        call = self._begin(await self._services.balancer_async(*self._origin_of(request)), request)
        try:
            while True:
                try:
                    attempt = self._attempt(call, request)
                    response = await self._transport.handle_async_request(attempt)
                except Exception as error:
                    if call.repeats_after(self._outcome_of(error)):
                        continue
                    raise
                if not call.repeats_after(response.status_code, response.headers.get("mcp-session-id")):
                    return _named(response, call, attempt)
                await response.aclose()
        finally:
            call.end()

    async def aclose(self) -> None:
        await self._transport.aclose()


def _named(response: Any, call: Call, attempt: Any) -> Any:
    if has_location(response.status_code) and "location" in response.headers:
        response.headers["location"] = call.target.named_location(str(attempt.url), response.headers["location"])
    return response
