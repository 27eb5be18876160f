"""Calls services by their names with httpx.

>>> http = httpx.Client(transport=ServiceTransport(client), timeout=2)
>>> http.get("http://billing/invoices/7")
"""

import httpx

from .by_name.failures import NoInstanceError
from .by_name.httpx_transports import AsyncTransport, SyncTransport

__all__ = ["AsyncServiceTransport", "ServiceTransport"]


class _NoInstanceError(NoInstanceError, httpx.ConnectError):
    pass


class ServiceTransport(SyncTransport, httpx.BaseTransport):
    """Takes the host of each URL as a service. If an instance fails, a call that is safe to repeat continues at another."""

    _library = httpx
    _not_found = _NoInstanceError


class AsyncServiceTransport(AsyncTransport, httpx.AsyncBaseTransport):
    """Works like ``ServiceTransport``, for an ``AsyncClient`` under asyncio."""

    _library = httpx
    _not_found = _NoInstanceError
