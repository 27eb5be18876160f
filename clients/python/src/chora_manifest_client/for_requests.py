"""Calls services by their names with requests.

>>> http = requests.Session()
>>> http.mount("http://", ServiceAdapter(client))
>>> http.get("http://billing/invoices/7", timeout=2)
"""

from __future__ import annotations

import ssl
from typing import Any, Optional
from urllib.parse import urlsplit

import requests
from requests.adapters import DEFAULT_POOLSIZE, HTTPAdapter
from urllib3.exceptions import ConnectTimeoutError, NewConnectionError

from .by_name.called_services import CalledServices, Registry, ServiceFilters, begin_call
from .by_name.outcomes import Outcome
from .by_name.target import has_location
from .by_name.witness import ReportAs

__all__ = ["ServiceAdapter"]


class ServiceAdapter(HTTPAdapter):
    """Takes the host of each URL as a service. If an instance fails, a call that is safe to repeat continues at another."""

    def __init__(
        self,
        registry: Registry,
        *,
        interface: str = "REST",
        zone: Optional[str] = None,
        filters: ServiceFilters = None,
        report_as: ReportAs = None,
        pool_connections: int = 100,
        pool_maxsize: int = DEFAULT_POOLSIZE,
    ) -> None:
        """Sends nothing before the first call.

        Args:
            registry: a ``ManifestClient`` or a ``CachedRegistry``. The caller closes it.
            interface: the interface whose address is called.
            zone: instances with this ``metadata.zone`` are preferred. The default is the variable ``MANIFEST_ZONE``.
            filters: the filters of single services, as in ``{"billing": {"version": "^2"}}``.
            report_as: the service in whose name failed calls are reported, or ``False`` to report nothing. The default is
                the instance that the client has registered.
            pool_connections: the number of instances to which connections stay open.
            pool_maxsize: the number of connections that stay open to each instance.
        """
        self._services = CalledServices(registry, interface, zone, filters, report_as)
        super().__init__(pool_connections, pool_maxsize)

    def send(
        self,
        request: requests.PreparedRequest,
        stream: bool = False,
        timeout: Any = None,
        verify: Any = True,
        cert: Any = None,
        proxies: Any = None,
    ) -> requests.Response:
        """Ignores ``proxies``, because the session has chosen them for the name of the service and not for an instance."""
        named = urlsplit(request.url or "")
        attempt = requests.PreparedRequest()
        vars(attempt).update(vars(request))
        # After a redirect, the session adds the password of its proxy, which the instance must not get.
        if proxies and "Proxy-Authorization" in request.headers:
            attempt.headers = request.headers.copy()
            del attempt.headers["Proxy-Authorization"]
        is_streamed = request.body is not None and not isinstance(request.body, (bytes, bytearray, str))
        balancer = self._services.balancer(named.scheme, named.netloc)
        call = begin_call(balancer, request.method or "", named.path, named.query, request.headers, is_streamed)
        try:
            while True:
                attempt.url = url = call.target.url(named.path or "/", named.query)
                try:
                    response = super().send(attempt, stream, timeout, verify, cert, {})
                except requests.RequestException as error:
                    if call.repeats_after(_outcome_of(error)):
                        continue
                    raise
                if not call.repeats_after(response.status_code, response.headers.get("mcp-session-id")):
                    break
                response.close()
        finally:
            call.end()
        # The session drops the credentials at a redirect whose host differs from that of the response's request.
        response.request, response.url = request, request.url or ""
        if has_location(response.status_code) and "location" in response.headers:
            response.headers["Location"] = call.target.named_location(url, response.headers["location"])
        return response


def _outcome_of(error: Exception) -> Outcome:
    reason = getattr(error.args[0], "reason", None) if error.args else None
    is_untrusted = any(isinstance(each, ssl.SSLCertVerificationError) for each in getattr(reason, "args", ()))
    if is_untrusted or isinstance(reason, (NewConnectionError, ConnectTimeoutError)):
        return "connection"
    if isinstance(error, requests.Timeout):
        return "timeout"
    return "reset" if isinstance(error, requests.ConnectionError) else "cancelled"
