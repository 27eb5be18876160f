"""Calls services by their names with requests.

>>> http = requests.Session()
>>> http.mount("http://", ServiceAdapter(client))
>>> http.get("http://billing/invoices/7", timeout=2)
"""

import traceback
from collections.abc import Iterator
from typing import Any
from urllib.parse import urlsplit

import requests
from requests.adapters import DEFAULT_POOLSIZE, HTTPAdapter
from urllib3.exceptions import ConnectTimeoutError, NewConnectionError

from .by_name.call import Call
from .by_name.called_services import CalledServices, Registry, ServiceFilters
from .by_name.failures import (
    NoInstanceError,
    classify_broken_connection,
    classify_failed_connect,
    classify_response,
    describe_refusal,
    list_causes,
)
from .by_name.outcomes import SHORTAGES, Outcome
from .by_name.shortages import describe_shortage
from .by_name.target import Target, has_location
from .by_name.upload import PIECE_BYTES, Upload
from .by_name.waits import ThreadWait
from .by_name.witness import ReportAs
from .served_as import SERVICE_HEADER

__all__ = ["ServiceAdapter"]


class _NoInstanceError(NoInstanceError, requests.ConnectionError):
    pass


class ServiceAdapter(HTTPAdapter):
    """Takes the host of each URL as a service. If an instance fails, a call that is safe to repeat continues at another."""

    def __init__(
        self,
        registry: Registry,
        *,
        interface: str = "REST",
        zone: str | None = None,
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
        self._services = CalledServices(registry, interface, zone, filters, report_as, _NoInstanceError)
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
        headers = request.headers
        call = self._services.begin(named.scheme, named.netloc, named.path or "/", named.query, request.method or "", headers)
        try:
            attempt = requests.PreparedRequest()
            vars(attempt).update(vars(request))
            if request.body is not None:
                attempt.body = _prepare_body(call, request)
            # After a redirect, the session adds the password of its proxy, which the instance must not get.
            if SERVICE_HEADER in headers or (proxies and "Proxy-Authorization" in headers):
                headers = headers.copy()
                for name in (SERVICE_HEADER, "Proxy-Authorization") if proxies else (SERVICE_HEADER,):
                    headers.pop(name, None)
            outcome: Outcome
            while True:
                target = call.target
                attempt.url = url = target.url(call.path, call.query)
                attempt.headers = headers.copy() if target.mark else headers
                if target.mark:
                    attempt.headers[SERVICE_HEADER] = target.mark
                try:
                    with self._services.watch(call, ThreadWait, requests.ReadTimeout):
                        response = super().send(attempt, stream, timeout, verify, cert, {})
                except requests.RequestException as error:
                    outcome = "cancelled" if getattr(attempt.body, "has_failed", False) else _classify(error, target)
                    if call.repeats_after(outcome) or self._services.resumes(call):
                        continue
                    if outcome in SHORTAGES:
                        raise requests.ConnectionError(describe_shortage(outcome, target, error), request=request) from error
                    # A program that sends the error's request again must get the name and the body that it has passed.
                    error.request = request
                    raise
                outcome = classify_response(target, response.status_code, response.headers)
                repeats = call.repeats_after(outcome, response.headers)
                if not repeats and outcome != "misdirected":
                    break
                response.close()
                if not (repeats or self._services.resumes(call)):
                    raise requests.ConnectionError(describe_refusal(target), request=request)
        finally:
            call.end()
        # The session drops the credentials at a redirect whose host differs from that of the response's request.
        response.request, response.url = request, request.url or ""
        if has_location(response.status_code) and "location" in response.headers:
            host, location = headers.get("host", ""), response.headers["location"]
            response.headers["Location"] = self._services.named_location(target, host, url, response.status_code, location)
        return response


def _prepare_body(call: Call, request: requests.PreparedRequest) -> Any:
    body: Any = request.body
    if isinstance(body, (bytes, bytearray, str)):
        if len(body) <= PIECE_BYTES:
            return body
        content = body.encode() if isinstance(body, str) else body
        # urllib3 1 encodes text as Latin-1, which gives another length.
        is_same = str(len(content)) == request.headers.get("content-length")
        return Upload(call, [content], is_stream=False) if is_same else body
    if not hasattr(body, "read"):
        try:
            return Upload(call, [memoryview(body).cast("B")], is_stream=False)
        except TypeError:
            pass  # the body is no buffer
    return Upload(call, _read_chunks(body), is_stream=True)


def _read_chunks(stream: Any) -> Iterator[bytes]:
    for chunk in iter(lambda: stream.read(PIECE_BYTES) or None, None) if hasattr(stream, "read") else stream:
        yield chunk.encode() if isinstance(chunk, str) else chunk


def _classify(error: Exception, target: Target) -> Outcome:
    causes = list_causes(error)
    if any(isinstance(each, (NewConnectionError, ConnectTimeoutError)) or _arose_in_connect(each) for each in causes):
        return classify_failed_connect(error, target)
    # The library reports a timeout during the upload as a broken connection.
    if any(isinstance(each, (requests.Timeout, TimeoutError)) for each in causes):
        return "timeout"
    return classify_broken_connection(error, target) if isinstance(error, requests.ConnectionError) else "cancelled"


def _arose_in_connect(error: BaseException) -> bool:
    """urllib3 raises the same classes during the TLS handshake as after the request, so only the place tells them apart."""
    frames = (frame for frame, _ in traceback.walk_tb(error.__traceback__))
    return any(each.f_code.co_name == "connect" and each.f_globals.get("__name__") == "urllib3.connection" for each in frames)
