"""Calls services by their names with aiohttp 3.12 or newer.

>>> timeout = aiohttp.ClientTimeout(sock_connect=2, sock_read=2)
>>> http = aiohttp.ClientSession(middlewares=[ServiceMiddleware(client)], timeout=timeout)
>>> await http.get("http://billing/invoices/7")
"""


import aiohttp
from yarl import URL

from .by_name.called_services import CalledServices, Registry, ServiceFilters
from .by_name.failures import (
    NoInstanceError,
    classify_broken_connection,
    classify_failed_connect,
    classify_response,
    describe_refusal,
)
from .by_name.outcomes import SHORTAGES, UNSEEN, Outcome
from .by_name.shortages import describe_shortage
from .by_name.stalls import get_stall_detector
from .by_name.target import Target, has_location
from .by_name.waits import TaskWait
from .by_name.witness import ReportAs
from .served_as import SERVICE_HEADER

__all__ = ["ServiceMiddleware"]

if not hasattr(aiohttp, "ClientHandlerType"):
    raise ImportError(f"aiohttp {aiohttp.__version__} has no middlewares for clients. Install aiohttp 3.12 or newer.")

_REPEATED_BY_SESSION = (aiohttp.ClientOSError, aiohttp.ServerDisconnectedError)


class _NoInstanceError(NoInstanceError, aiohttp.ClientConnectionError):
    pass


class ServiceMiddleware:
    """Takes the host of each URL as a service. If an instance fails, a call that is safe to repeat continues at another.

    List it as the last middleware of a session, so that each attempt is exactly one request.
    """

    def __init__(
        self,
        registry: Registry,
        *,
        interface: str = "REST",
        zone: str | None = None,
        filters: ServiceFilters = None,
        report_as: ReportAs = None,
    ) -> None:
        """Sends nothing before the first call.

        Args:
            registry: a ``ManifestClient`` or a ``CachedRegistry``. The caller closes it.
            interface: the interface whose address is called.
            zone: instances with this ``metadata.zone`` are preferred. The default is the variable ``MANIFEST_ZONE``.
            filters: the filters of single services, as in ``{"billing": {"version": "^2"}}``.
            report_as: the service in whose name failed calls are reported, or ``False`` to report nothing. The default is
                the instance that the client has registered.
        """
        self._services = CalledServices(registry, interface, zone, filters, report_as, _NoInstanceError)

    async def __call__(self, request: aiohttp.ClientRequest, handler: aiohttp.ClientHandlerType) -> aiohttp.ClientResponse:
        named, headers = request.url, request.headers
        host, authority = headers["Host"], named.host_port_subcomponent or ""
        # The library's own header is the very string of the URL. An equal string comes from the program, and is kept.
        is_default_host = host is authority
        is_stream = not isinstance(request.body, (bytes, aiohttp.BytesPayload))
        # The session has chosen its proxy for the name of the service, and not for an instance.
        request.proxy = None
        stalls = get_stall_detector()
        call = await self._services.begin_async(
            named.scheme, authority, named.raw_path, named.raw_query_string, request.method, headers
        )
        stalls.enter()
        try:
            while True:
                target = call.target
                path, query = target.path_and_query(call.path, call.query)
                url = URL.build(scheme=target.scheme, authority=target.authority, path=path, query_string=query, encoded=True)
                # The response gets the request's ``original_url``, so cookies belong to the service.
                request.url = url
                if is_default_host:
                    headers["Host"] = target.host
                if target.mark:
                    headers[SERVICE_HEADER] = target.mark
                else:
                    headers.popall(SERVICE_HEADER, None)
                began_at = stalls.loop.time()
                call.is_final = is_stream
                try:
                    with self._services.watch(call, TaskWait, aiohttp.SocketTimeoutError):
                        response = await handler(request)
                except Exception as error:
                    outcome = _classify(error, target)
                    # The library reads the body as soon as it has a connection.
                    is_stream_used = is_stream and outcome not in UNSEEN
                    # Any other error, such as the timeout ``total``, ends all attempts.
                    call.is_final = is_stream_used or not isinstance(error, aiohttp.ClientError)
                    if stalls.repeats_after(call, outcome, began_at) or await self._services.resumes_async(call):
                        continue
                    # The text of this error ends with ``strerror``.
                    if outcome in SHORTAGES and isinstance(error, aiohttp.ClientConnectorError):
                        error.strerror = describe_shortage(outcome, target, error.os_error)
                    # After these errors, the session would repeat the whole call, even a PUT. It lets their base class pass.
                    if isinstance(error, _REPEATED_BY_SESSION) and not isinstance(error, aiohttp.ClientConnectorError):
                        raise aiohttp.ClientConnectionError(str(error)) from error
                    raise
                outcome = classify_response(target, response.status, response.headers)
                repeats = call.repeats_after(outcome, response.headers)
                if not repeats and outcome != "misdirected":
                    break
                response.release()
                if not (repeats or await self._services.resumes_async(call)):
                    raise aiohttp.ClientConnectionError(describe_refusal(target))
        finally:
            stalls.leave()
            call.end()
            # An earlier middleware may send this request again.
            request.url, headers["Host"] = named, host
            if call.target.mark:
                headers.popall(SERVICE_HEADER, None)
        if has_location(response.status) and "location" in response.headers:
            location = response.headers["location"]
            location = await self._services.named_location_async(target, host, str(url), response.status, location)
            _set_location(response, location)
        return response


def _classify(error: Exception, target: Target) -> Outcome:
    if isinstance(error, (aiohttp.ClientSSLError, aiohttp.ServerFingerprintMismatch)):
        return "certificate"
    if isinstance(error, (aiohttp.ClientConnectorError, aiohttp.ConnectionTimeoutError)):
        return classify_failed_connect(error, target)
    if isinstance(error, TimeoutError):
        return "timeout"
    # In this way the library wraps an error of the program's own stream.
    if type(error) is aiohttp.ClientConnectionError and not isinstance(error.__cause__, (OSError, type(None))):
        return "cancelled"
    is_broken = isinstance(error, (aiohttp.ClientConnectionError, aiohttp.ClientResponseError))
    return classify_broken_connection(error, target) if is_broken else "cancelled"


def _set_location(response: aiohttp.ClientResponse, location: str) -> None:
    """aiohttp has no public way to change a header of a response, so its private fields must have the known form.

    Otherwise the header stays, and an instance's address in it still works as a URL of the service.
    """
    known, cache = response.headers, getattr(response, "_cache", None)
    if getattr(response, "_headers", None) is known and isinstance(cache, dict) and cache.get("headers") is known:
        headers = response.headers.copy()
        headers["Location"] = location
        response._headers = cache["headers"] = type(response.headers)(headers)
