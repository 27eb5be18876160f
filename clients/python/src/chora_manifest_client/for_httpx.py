"""Calls services by their names with httpx.

>>> http = httpx.Client(transport=ServiceTransport(client), timeout=2)
>>> http.get("http://billing/invoices/7")
"""

import httpx

from .by_name.httpx_transports import AsyncTransport, SyncTransport

__all__ = ["AsyncServiceTransport", "ServiceTransport"]


class ServiceTransport(SyncTransport, httpx.BaseTransport):
    """Takes the host of each URL as a service. If an instance fails, a call that is safe to repeat continues at another."""

    _library = httpx


class AsyncServiceTransport(AsyncTransport, httpx.AsyncBaseTransport):
    """Works like ``ServiceTransport``, for an ``AsyncClient`` under asyncio."""

    _library = httpx
