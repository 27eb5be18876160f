"""Gives all HTTP libraries one signature, for tests and benchmarks of calls by name."""

from __future__ import annotations

import asyncio
import functools
import importlib
from concurrent.futures import Executor
from contextlib import asynccontextmanager
from typing import Any, AsyncIterator, Awaitable, Callable, Iterator, Optional

#: Takes a method, a URL, a body and headers. It reads the response and returns its status. A list is sent as a stream.
Send = Callable[[str, str, Any, Any], Awaitable[int]]


def adapter_of(library: str) -> Any:
    return importlib.import_module(f"chora_manifest_client.for_{library.removesuffix('-async')}")


@asynccontextmanager
async def sender(
    library: str, registry: Any, timeout: float = 30, threads: Optional[Executor] = None, trust_env: bool = False
) -> AsyncIterator[Send]:
    """Without a registry, the calls are direct. Without threads, a synchronous library blocks the event loop."""
    module, adapter = importlib.import_module(library.removesuffix("-async")), adapter_of(library)
    if library == "aiohttp":
        limits = module.ClientTimeout(sock_connect=timeout, sock_read=timeout)
        middlewares = [adapter.ServiceMiddleware(registry)] if registry else []
        async with module.ClientSession(middlewares=middlewares, timeout=limits, trust_env=trust_env) as http:
            yield functools.partial(_with_aiohttp, http)
    elif library == "requests":
        with module.Session() as http:
            http.trust_env = trust_env
            if registry:
                http.mount("http://", adapter.ServiceAdapter(registry))
            yield functools.partial(_blocking, functools.partial(http.request, timeout=timeout), "data", threads)
    elif library.endswith("-async"):
        transport = registry and adapter.AsyncServiceTransport(registry)
        async with module.AsyncClient(transport=transport, timeout=timeout, follow_redirects=True, trust_env=trust_env) as http:
            yield functools.partial(_with_async_httpx, http)
    else:
        transport = registry and adapter.ServiceTransport(registry)
        with module.Client(transport=transport, timeout=timeout, follow_redirects=True, trust_env=trust_env) as http:
            yield functools.partial(_blocking, http.request, "content", threads)


async def _blocking(request: Any, field: str, threads: Any, method: str, url: str, body: Any, headers: Any) -> int:
    send = functools.partial(request, method, url, headers=headers, **{field: _stream(body) if type(body) is list else body})
    return int((await asyncio.wrap_future(threads.submit(send)) if threads else send()).status_code)


async def _with_async_httpx(http: Any, method: str, url: str, body: Any, headers: Any) -> int:
    response = await http.request(method, url, content=_async_stream(body) if type(body) is list else body, headers=headers)
    return int(response.status_code)


async def _with_aiohttp(http: Any, method: str, url: str, body: Any, headers: Any) -> int:
    async with http.request(method, url, data=_async_stream(body) if type(body) is list else body, headers=headers) as response:
        await response.read()
        return int(response.status)


def _stream(chunks: Any) -> Iterator[bytes]:
    yield from chunks


async def _async_stream(chunks: Any) -> AsyncIterator[bytes]:
    for chunk in chunks:
        yield chunk
