"""The client that programs use: every call twice, blocking and for asyncio."""

import ssl
from collections.abc import Iterable
from contextlib import AbstractAsyncContextManager
from types import TracebackType
from typing import Any, Unpack

from . import arguments
from .async_calls import AsyncCalls
from .ca_file import FilePath
from .call_threads import CallThreads
from .environment import Environment
from .registry_calls import AuthToken
from .serve.definition import Definition, ServeOptions
from .serve.port_block import port_block
from .serve.server_run import ServerRun
from .serve.servers import Server
from .sync_client import SyncManifestClient

#: Asynchronous calls of one client that run at the same time. The others wait.
_ASYNC_CALLS_AT_ONCE = 16
#: Heartbeats have threads of their own, because they must not wait for other calls.
_ASYNC_HEARTBEATS_AT_ONCE = 4


class ManifestClient(AsyncCalls):
    """A client of the registry.

    >>> with ManifestClient("http://localhost:8500") as client:
    ...     url = client.get_service("orchestrator")["interfaces"]["REST"]

    Name one member or several. The client finds the others, and repeats a call at another member if one does not respond. This
    is safe for all calls.

    Threads, event loops and forked children can share one client. Methods that end in ``_async`` do the same as those without.
    They run in threads of the client, so they block neither the event loop nor its default executor. If you cancel one, a
    request that was sent is not undone.
    """

    def __init__(
        self,
        manifest_url: str | Iterable[str] | None = None,
        auth_token: AuthToken = None,
        timeout: float = 5.0,
        retries: int = 3,
        *,
        discover: bool = True,
        ca_file: FilePath | None = None,
        ssl_context: ssl.SSLContext | None = None,
        environment: str | Environment | None = None,
    ) -> None:
        super().__init__(
            manifest_url,
            auth_token,
            timeout,
            retries,
            discover=discover,
            ca_file=ca_file,
            ssl_context=ssl_context,
            environment=environment,
        )
        self._threads = CallThreads("manifest-client", _ASYNC_CALLS_AT_ONCE)
        self._heartbeat_threads = CallThreads("manifest-heartbeats", _ASYNC_HEARTBEATS_AT_ONCE)

    __init__.__doc__ = SyncManifestClient.__init__.__doc__

    def serve(self, name: str, version: str, server: Server, *, grace: float = 25.0, **options: Unpack[ServeOptions]) -> None:
        """Runs a server of Uvicorn, Werkzeug or ``http.server`` as a service, until SIGTERM or SIGINT.

        It registers the server's address when the server listens, in the client's environment and in ``MANIFEST_ZONE``. At
        a signal, it deregisters the instance, works until requests stop arriving, finishes the open requests, ends the
        streams, and returns. If a request is still open ``grace`` seconds after the deregistration, the process ends. If the
        registration fails, it stops the server and raises the error.

        It refuses a call by name that is meant for another service or environment, which ``serving_async`` cannot do.
        """
        service = Definition(name, version, options, self._addresses, self._own.name, self._read_status)
        ServerRun(self.registered, service, server, arguments.positive_seconds(grace, "grace")).run()

    def serving_async(
        self, name: str, version: str, port: int, **options: Unpack[ServeOptions]
    ) -> AbstractAsyncContextManager[None]:
        """Works like ``serve`` for a server that something else runs. Use it with ``async with`` in a lifespan function.

        It registers in the background when the port accepts connections, so ``keep_trying`` is true by default. If the
        registry rejects the registration, the error is logged at once, and raised at the end of the block.
        """
        given: dict[str, Any] = {"keep_trying": True, **options}
        service = Definition(name, version, given, self._addresses, self._own.name, self._read_status)
        return port_block(self.registered_async, service, port)

    def _read_status(self) -> Any:
        return self._get("/v1/cluster", returns=("members",))

    def close(self) -> None:
        """Ends the connections, watches, locks and leaderships. Instances stay registered.

        Later calls raise ``ManifestError``.
        """
        super().close()
        self._threads.close()
        self._heartbeat_threads.close()

    def forget_after_fork(self) -> None:
        """Called in a forked child, which has none of the parent's threads."""
        super().forget_after_fork()
        self._threads.forget_after_fork()
        self._heartbeat_threads.forget_after_fork()

    def __enter__(self) -> ManifestClient:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self.close()

    async def __aenter__(self) -> ManifestClient:
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self.close()
