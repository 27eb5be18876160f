"""``client.serving_async``: a task registers the instance as soon as its port accepts connections."""

import asyncio
import logging
import os
import socket
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, suppress

from ..errors import ValidationError
from ..registered import AsyncRegisteredInstance
from .definition import POLL_SECONDS, ROUTE_SECONDS, Definition
from .moving import following_address
from .own_host import is_loopback

_logger = logging.getLogger("chora_manifest_client")

_WARN_AFTER_SECONDS = 10.0

type _Registered = Callable[..., AsyncRegisteredInstance]


@asynccontextmanager
async def port_block(registered: _Registered, service: Definition, port: int) -> AsyncIterator[None]:
    """The block begins at once, because Uvicorn opens its port only after the lifespan function has begun it."""
    if not (isinstance(port, int) and 1 <= port <= 65_535):
        raise ValidationError("validation_error", f"port must be a number from 1 to 65535; got {port!r}.", field="port")
    task = asyncio.create_task(_keep(registered, service, port))
    try:
        yield
    finally:
        task.cancel()
        await asyncio.wait([task])
    if not task.cancelled():
        task.result()


async def _keep(registered: _Registered, service: Definition, port: int) -> None:
    try:
        host = await _find_host(service, is_outward=False)
        await _wait_for_port(service.name, host, port)
        if is_loopback(host) and (outward := await _find_host(service, is_outward=True)) != host:
            # Only a connection shows whether the server is bound to loopback.
            host = outward if await asyncio.to_thread(_accepts, outward, port) else host
        async with registered(**service.at(host, port), handle_signals=True) as instance:
            with following_address(service, instance, None, host, port):
                await asyncio.Event().wait()
    except Exception as error:
        _logger.error("service %r is not registered: %s", service.name, error)
        raise


async def _find_host(service: Definition, is_outward: bool) -> str:
    while not (host := await asyncio.to_thread(service.host, None, is_outward)):
        await asyncio.sleep(ROUTE_SECONDS)
    return host


async def _wait_for_port(name: str, host: str, port: int) -> None:
    text = "service %r is not registered yet: port %d of %s accepts no connections. Let the server listen on all interfaces"
    warning = asyncio.get_running_loop().call_later(_WARN_AFTER_SECONDS, _logger.warning, text, name, port, host)
    try:
        while not await asyncio.to_thread(_accepts, host, port):
            await asyncio.sleep(POLL_SECONDS)
    finally:
        warning.cancel()


def _accepts(host: str, port: int) -> bool:
    # Behind NAT, a machine may be unable to reach its own public address.
    for each in ["127.0.0.1", host] if os.environ.get("MANIFEST_ADDRESS") else [host]:
        with suppress(OSError), socket.create_connection((each, port), timeout=1):
            return True
    return False
