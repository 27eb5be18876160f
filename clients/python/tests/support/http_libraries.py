"""Gives all HTTP libraries one signature, for tests and benchmarks of calls by name."""

import asyncio
import functools
import importlib
import ssl
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from concurrent.futures import Executor
from contextlib import asynccontextmanager
from typing import Any

#: Takes a method, a URL, a body and headers. It reads the response and returns its status. A list is sent as a stream,
#: which raises an error that is in the list.
Send = Callable[[str, str, Any, Any], Awaitable[int]]


def adapter_of(library: str) -> Any:
    return importlib.import_module(f"chora_manifest_client.for_{library.removesuffix('-async')}")


@asynccontextmanager
async def sender(
    library: str,
    registry: Any,
    timeout: float = 30,
    threads: Executor | None = None,
    trust_env: bool = False,
    ca_file: str | None = None,
    server_name: str | None = None,
    proxy: str | None = None,
    filters: Any = None,
) -> AsyncIterator[Send]:
    """Without a registry, the calls are direct. Without threads, a synchronous library blocks the event loop."""
    module, adapter = importlib.import_module(library.removesuffix("-async")), adapter_of(library)
    context = _tls_context(ca_file)
    if library == "aiohttp":
        limits = module.ClientTimeout(sock_connect=timeout, sock_read=timeout)
        middlewares = [adapter.ServiceMiddleware(registry, filters=filters)] if registry else []
        async with module.ClientSession(middlewares=middlewares, timeout=limits, trust_env=trust_env) as http:
            request = functools.partial(http.request, ssl=context, server_hostname=server_name, proxy=proxy)
            yield functools.partial(_with_aiohttp, request)
        return
    if library == "requests":
        with module.Session() as http:
            http.trust_env = trust_env
            if registry:
                http.mount("http://", adapter.ServiceAdapter(registry, filters=filters))
            if server_name:
                http.adapters["http://"].init_poolmanager(100, 10, server_hostname=server_name)
            proxies = {"http": proxy} if proxy else None
            request = functools.partial(http.request, timeout=timeout, verify=ca_file or True, proxies=proxies)
            yield functools.partial(_blocking, request, "data", threads)
        return
    options: dict[str, Any] = {"timeout": timeout, "follow_redirects": True, "trust_env": trust_env}
    extensions = {"sni_hostname": server_name} if server_name else None
    if library.endswith("-async"):
        inner = module.AsyncHTTPTransport(verify=context, proxy=proxy)
        transport = registry and adapter.AsyncServiceTransport(registry, filters=filters, transport=inner)
        async with module.AsyncClient(transport=transport, **options) as http:
            yield functools.partial(_with_async_httpx, functools.partial(http.request, extensions=extensions))
    else:
        inner = module.HTTPTransport(verify=context, proxy=proxy)
        transport = registry and adapter.ServiceTransport(registry, filters=filters, transport=inner)
        with module.Client(transport=transport, **options) as http:
            yield functools.partial(_blocking, functools.partial(http.request, extensions=extensions), "content", threads)


@functools.cache
def _tls_context(ca_file: str | None) -> ssl.SSLContext:
    """Loading the system's certificates would be the largest cost of a test."""
    return ssl.create_default_context(cafile=ca_file)


def connection_error_of(library: str) -> Any:
    name = {"aiohttp": "ClientConnectionError", "requests": "ConnectionError"}.get(library, "ConnectError")
    return getattr(importlib.import_module(library.removesuffix("-async")), name)


async def _blocking(request: Any, field: str, threads: Any, method: str, url: str, body: Any, headers: Any) -> int:
    send = functools.partial(request, method, url, headers=headers, **{field: _stream(body) if type(body) is list else body})
    return int((await asyncio.wrap_future(threads.submit(send)) if threads else send()).status_code)


async def _with_async_httpx(request: Any, method: str, url: str, body: Any, headers: Any) -> int:
    response = await request(method, url, content=_async_stream(body) if type(body) is list else body, headers=headers)
    return int(response.status_code)


async def _with_aiohttp(request: Any, method: str, url: str, body: Any, headers: Any) -> int:
    async with request(method, url, data=_async_stream(body) if type(body) is list else body, headers=headers) as response:
        await response.read()
        return int(response.status)


def _stream(chunks: Any) -> Iterator[bytes]:
    for chunk in chunks:
        if isinstance(chunk, Exception):
            raise chunk
        yield chunk


async def _async_stream(chunks: Any) -> AsyncIterator[bytes]:
    for chunk in _stream(chunks):
        yield chunk
