"""Calls services by their names with aiohttp 3.12 or newer.

>>> timeout = aiohttp.ClientTimeout(sock_connect=2, sock_read=2)
>>> http = aiohttp.ClientSession(middlewares=[ServiceMiddleware(client)], timeout=timeout)
>>> await http.get("http://billing/invoices/7")
"""

from __future__ import annotations

import asyncio
from typing import Optional

import aiohttp
from yarl import URL

from .by_name.call import Call
from .by_name.called_services import CalledServices, Registry, ServiceFilters, begin_call
from .by_name.target import has_location
from .by_name.witness import ReportAs

__all__ = ["ServiceMiddleware"]

if not hasattr(aiohttp, "ClientHandlerType"):
    raise ImportError(f"aiohttp {aiohttp.__version__} has no middlewares for clients. Install aiohttp 3.12 or newer.")


class ServiceMiddleware:
    """Takes the host of each URL as a service. If an instance fails, a call that is safe to repeat continues at another.

    List it as the last middleware of a session, so that each attempt is exactly one request.
    """

    def __init__(
        self,
        registry: Registry,
        *,
        interface: str = "REST",
        zone: Optional[str] = None,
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
        self._services = CalledServices(registry, interface, zone, filters, report_as)

    async def __call__(self, request: aiohttp.ClientRequest, handler: aiohttp.ClientHandlerType) -> aiohttp.ClientResponse:
        named, headers, body = request.url, request.headers, request.body
        host = headers["Host"]
        balancer = await self._services.balancer_async(named.scheme, named.host_port_subcomponent or "")
        # The session has chosen its proxy for the name of the service, and not for an instance.
        request.proxy = None
        is_streamed = not isinstance(body, (bytes, aiohttp.BytesPayload))
        call = begin_call(balancer, request.method, named.raw_path, named.raw_query_string, headers, is_streamed)
        try:
            while True:
                target = call.target
                path, query = target.path_and_query(named.raw_path, named.raw_query_string)
                url = URL.build(scheme=target.scheme, authority=target.authority, path=path, query_string=query, encoded=True)
                # The response gets the request's ``original_url``, so cookies belong to the service.
                request.url = url
                if host == balancer.name:
                    headers["Host"] = target.host
                try:
                    response = await handler(request)
                except Exception as error:
                    if _repeats_after(call, error):
                        continue
                    raise
                if not call.repeats_after(response.status, response.headers.get("mcp-session-id")):
                    break
                response.release()
        finally:
            call.end()
            # An earlier middleware may send this request again.
            request.url, headers["Host"] = named, host
        if has_location(response.status) and "location" in response.headers:
            _set_location(response, call.target.named_location(str(url), response.headers["location"]))
        return response


def _repeats_after(call: Call, error: Exception) -> bool:
    if isinstance(error, (aiohttp.ClientConnectorError, aiohttp.ConnectionTimeoutError)):
        return call.repeats_after("connection")
    if not isinstance(error, (aiohttp.ClientConnectionError, aiohttp.ClientResponseError)):
        # The timeout ``total`` covers all attempts.
        call.end("timeout" if isinstance(error, asyncio.TimeoutError) else "cancelled")
        return False
    if call.repeats_after("timeout" if isinstance(error, asyncio.TimeoutError) else "reset"):
        return True
    # After these errors, the session would repeat the whole call, even a PUT or a DELETE. It lets their base class pass.
    if isinstance(error, (aiohttp.ClientOSError, aiohttp.ServerDisconnectedError)):
        raise aiohttp.ClientConnectionError(str(error)) from error
    return False


def _set_location(response: aiohttp.ClientResponse, location: str) -> None:
    """aiohttp has no public way to change a header of a response."""
    headers = response.headers.copy()
    headers["Location"] = location
    response._headers = response._cache["headers"] = type(response.headers)(headers)
