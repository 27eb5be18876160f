"""The client that programs use: every call twice, blocking and for asyncio."""

from __future__ import annotations

import functools
import ssl
import sys
from types import TracebackType
from typing import (
    TYPE_CHECKING,
    Any,
    AsyncContextManager,
    Callable,
    Dict,
    Iterable,
    List,
    Mapping,
    Optional,
    Type,
    TypeVar,
    Union,
    overload,
)

from . import arguments
from .ca_file import FilePath
from .call_threads import CallThreads
from .drain_records import RestartRun
from .environment import Environment
from .filters import ChoiceFilters, Filters, InstanceFilters
from .heartbeat_schedule import HookResult
from .heartbeats_async import AsyncHeartbeatManager
from .locks.lock import AsyncLock, OnLost
from .locks.term import AsyncLead
from .lookups import Lookup
from .optional_fields import check_keywords, lists_optional_fields
from .records import (
    DependencyGraph,
    Expectation,
    Explanation,
    FigureHistory,
    HealthReport,
    HistoryPage,
    LockRecord,
    Maintenance,
    NodeMaintenance,
    Overview,
    SearchHit,
    ServiceDependencies,
    ServiceDependents,
    ServiceRecord,
    ServiceSummary,
    WatcherRecord,
)
from .registered import AsyncRegisteredInstance
from .registry_calls import AuthToken
from .request_types import OptionalFields
from .serve.definition import Definition, ServeOptions
from .serve.port_block import port_block
from .serve.server_run import ServerRun
from .serve.servers import Server
from .sync_client import UNSTATED_VERSION, SyncManifestClient, kept_election, registration_body
from .waiting import WaitProgress
from .watch_async import AsyncWatch

# At run time, too: frameworks read the types of functions.
if sys.version_info >= (3, 11):
    from typing import Unpack
elif TYPE_CHECKING:
    from typing_extensions import Unpack

_T = TypeVar("_T")

#: Asynchronous calls of one client that run at the same time. The others wait.
_ASYNC_CALLS_AT_ONCE = 16

#: Heartbeats have threads of their own, because they must not wait for other calls.
_ASYNC_HEARTBEATS_AT_ONCE = 4


class ManifestClient(SyncManifestClient):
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
        manifest_url: Union[str, Iterable[str], None] = None,
        auth_token: AuthToken = None,
        timeout: float = 5.0,
        retries: int = 3,
        *,
        discover: bool = True,
        ca_file: Optional[FilePath] = None,
        ssl_context: Optional[ssl.SSLContext] = None,
        environment: Union[str, Environment, None] = None,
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

    def serving_async(self, name: str, version: str, port: int, **options: Unpack[ServeOptions]) -> AsyncContextManager[None]:
        """Works like ``serve`` for a server that something else runs. Use it with ``async with`` in a lifespan function.

        It registers in the background when the port accepts connections, so ``keep_trying`` is true by default. If the
        registry rejects the registration, the error is logged at once, and raised at the end of the block.
        """
        given: Dict[str, Any] = {"keep_trying": True, **options}
        service = Definition(name, version, given, self._addresses, self._own.name, self._read_status)
        return port_block(self.registered_async, service, port)

    def _read_status(self) -> Any:
        return self._get("/v1/cluster", returns=("members",))

    @lists_optional_fields
    async def register_async(
        self,
        name: str,
        version: str = UNSTATED_VERSION,
        interfaces: Optional[Mapping[str, str]] = None,
        metadata: Optional[Mapping[str, Any]] = None,
        *,
        instance_id: Optional[str] = None,
        ttl: Optional[Mapping[str, float]] = None,
        **fields: Unpack[OptionalFields],
    ) -> str:
        """See ``register``."""
        return await self._in_thread(
            lambda: self.register(name, version, interfaces, metadata, instance_id=instance_id, ttl=ttl, **fields)
        )

    @lists_optional_fields
    def registered_async(
        self,
        name: str,
        version: str = UNSTATED_VERSION,
        interfaces: Optional[Mapping[str, str]] = None,
        metadata: Optional[Mapping[str, Any]] = None,
        *,
        instance_id: Optional[str] = None,
        ttl: Optional[Mapping[str, float]] = None,
        lead: Optional[AsyncLead] = None,
        interval: Optional[float] = None,
        on_failure: Optional[Callable[[Exception, int], HookResult]] = None,
        on_recovered: Optional[Callable[[int], HookResult]] = None,
        on_reregistered: Optional[Callable[[str], HookResult]] = None,
        handle_signals: bool = False,
        keep_trying: bool = False,
        **fields: Unpack[OptionalFields],
    ) -> AsyncRegisteredInstance:
        """See ``registered``; for ``async with``. Hooks may be coroutine functions.

        ``lead`` is a coroutine function. It runs as a task, which is cancelled when the term ends.
        """
        check_keywords("registered_async", fields)
        own_id, body = registration_body(name, version, interfaces, metadata, instance_id, ttl, kept_election(fields, lead))
        manager = AsyncHeartbeatManager(
            self,
            name,
            own_id,
            interval,
            on_failure=on_failure,
            on_recovered=on_recovered,
            on_reregistered=on_reregistered,
            lead=lead,
        )
        return AsyncRegisteredInstance(self, manager, body, handle_signals, keep_trying)

    async def heartbeat_async(self, name: str, instance_id: str, lease_id: Optional[int] = None) -> Optional[int]:
        """See ``heartbeat``."""
        return await self._in_thread(functools.partial(self.heartbeat, name, instance_id, lease_id))

    async def update_async(
        self,
        name: str,
        instance_id: str,
        *,
        version: Optional[str] = None,
        interfaces: Optional[Mapping[str, Optional[str]]] = None,
        metadata: Optional[Mapping[str, Any]] = None,
        lease_id: Optional[int] = None,
    ) -> ServiceRecord:
        """See ``update``."""
        return await self._in_thread(
            functools.partial(
                self.update,
                name,
                instance_id,
                version=version,
                interfaces=interfaces,
                metadata=metadata,
                lease_id=lease_id,
            )
        )

    async def set_maintenance_async(
        self,
        name: str,
        instance_id: str,
        *,
        draining: Optional[bool] = None,
        weight: Optional[int] = None,
        reason: Optional[str] = None,
        min_up: Optional[int] = None,
        force: bool = False,
    ) -> Maintenance:
        """See ``set_maintenance``."""
        return await self._in_thread(
            lambda: self.set_maintenance(
                name, instance_id, draining=draining, weight=weight, reason=reason, min_up=min_up, force=force
            )
        )

    async def expect_async(self, name: str, count: int, *, environment: Optional[str] = None) -> Expectation:
        """See ``expect``."""
        return await self._in_thread(lambda: self.expect(name, count, environment=environment))

    async def set_node_maintenance_async(
        self,
        node: str,
        *,
        draining: bool,
        reason: Optional[str] = None,
        min_up: Optional[int] = None,
        force: bool = False,
        restart: bool = False,
        run: Optional[RestartRun] = None,
    ) -> NodeMaintenance:
        """See ``set_node_maintenance``."""
        return await self._in_thread(
            lambda: self.set_node_maintenance(
                node, draining=draining, reason=reason, min_up=min_up, force=force, restart=restart, run=run
            )
        )

    async def deregister_async(
        self, name: str, instance_id: str, lease_id: Optional[int] = None, *, reason: Optional[str] = None
    ) -> None:
        """See ``deregister``."""
        await self._in_thread(functools.partial(self.deregister, name, instance_id, lease_id, reason=reason))

    async def resign_async(self, name: str, instance_id: str, leader_token: int, *, stopped: bool = False) -> bool:
        """See ``resign``."""
        return await self._in_thread(functools.partial(self.resign, name, instance_id, leader_token, stopped=stopped))

    def lock_async(
        self,
        name: str,
        *,
        ttl: Optional[float] = None,
        wait: Optional[float] = None,
        environment: Optional[str] = None,
        owner: Optional[str] = None,
        on_lost: OnLost = None,
    ) -> AsyncLock:
        """See ``lock``; for ``async with``. A loss calls ``on_lost`` in the event loop, and cancels the body of the block."""
        self._own.notice_shared_lock(environment)
        return AsyncLock(self._calls, name, ttl, wait, environment, owner, on_lost)

    async def list_locks_async(
        self, *, name: Optional[str] = None, environment: Optional[str] = None, consistency: Optional[str] = None
    ) -> List[LockRecord]:
        """See ``list_locks``."""
        return await self._in_thread(lambda: self.list_locks(name=name, environment=environment, consistency=consistency))

    async def revoke_lock_async(
        self, name: str, *, environment: Optional[str] = None, fencing_token: Optional[int] = None
    ) -> LockRecord:
        """See ``revoke_lock``."""
        return await self._in_thread(lambda: self.revoke_lock(name, environment=environment, fencing_token=fencing_token))

    async def get_service_async(
        self,
        name: str,
        *,
        consistency: Optional[str] = None,
        datacenter: Optional[str] = None,
        environment: Optional[str] = None,
        **filters: Unpack[ChoiceFilters],
    ) -> ServiceRecord:
        """See ``get_service``."""
        return await self._in_thread(
            lambda: self.get_service(name, consistency=consistency, datacenter=datacenter, environment=environment, **filters)
        )

    async def get_instances_async(
        self, name: str, *, consistency: Optional[str] = None, **filters: Unpack[InstanceFilters]
    ) -> List[ServiceRecord]:
        """See ``get_instances``."""
        return await self._in_thread(functools.partial(self.get_instances, name, consistency=consistency, **filters))

    async def lookup_async(self, name: str, *, consistency: Optional[str] = None, **filters: Unpack[InstanceFilters]) -> Lookup:
        """See ``lookup``."""
        return await self._in_thread(functools.partial(self.lookup, name, consistency=consistency, **filters))

    async def list_services_async(
        self,
        *,
        limit: Optional[int] = None,
        offset: int = 0,
        consistency: Optional[str] = None,
        **filters: Unpack[Filters],
    ) -> List[ServiceRecord]:
        """See ``list_services``."""
        return await self._in_thread(
            functools.partial(self.list_services, limit=limit, offset=offset, consistency=consistency, **filters)
        )

    async def get_catalog_async(
        self,
        *,
        name: Optional[str] = None,
        service: Union[str, Iterable[str], None] = None,
        consistency: Optional[str] = None,
        datacenter: Optional[str] = None,
    ) -> List[ServiceSummary]:
        """See ``get_catalog``."""
        return await self._in_thread(
            functools.partial(self.get_catalog, name=name, service=service, consistency=consistency, datacenter=datacenter)
        )

    async def history_async(
        self,
        *,
        type: Union[str, Iterable[str], None] = None,
        since: Optional[str] = None,
        until: Optional[str] = None,
        before: Optional[int] = None,
        grouped: bool = False,
        limit: int = 100,
        cluster_events: bool = False,
        consistency: Optional[str] = None,
        **filters: Unpack[Filters],
    ) -> HistoryPage:
        """See ``history``."""
        page = functools.partial(
            self.history, type=type, before=before, grouped=grouped, limit=limit, cluster_events=cluster_events
        )
        return await self._in_thread(functools.partial(page, since=since, until=until, consistency=consistency, **filters))

    async def why_async(
        self, name: str, *, at: Optional[str] = None, environment: Optional[str] = None, consistency: Optional[str] = None
    ) -> Explanation:
        """See ``why``."""
        return await self._in_thread(lambda: self.why(name, at=at, environment=environment, consistency=consistency))

    async def search_async(self, text: str, limit: int = 10, *, consistency: Optional[str] = None) -> List[SearchHit]:
        """See ``search``."""
        return await self._in_thread(functools.partial(self.search, text, limit, consistency=consistency))

    @overload
    async def get_dependencies_async(
        self, *, environment: Optional[str] = None, consistency: Optional[str] = None
    ) -> DependencyGraph: ...

    @overload
    async def get_dependencies_async(
        self, name: str, *, transitive: bool = False, environment: Optional[str] = None, consistency: Optional[str] = None
    ) -> ServiceDependencies: ...

    async def get_dependencies_async(
        self,
        name: Optional[str] = None,
        *,
        transitive: bool = False,
        environment: Optional[str] = None,
        consistency: Optional[str] = None,
    ) -> Union[DependencyGraph, ServiceDependencies]:
        """See ``get_dependencies``."""
        if name is None:
            return await self._in_thread(lambda: self.get_dependencies(environment=environment, consistency=consistency))
        call = functools.partial(
            self.get_dependencies, name, transitive=transitive, environment=environment, consistency=consistency
        )
        return await self._in_thread(call)

    async def get_dependents_async(
        self, name: str, *, transitive: bool = False, environment: Optional[str] = None, consistency: Optional[str] = None
    ) -> ServiceDependents:
        """See ``get_dependents``."""
        return await self._in_thread(
            lambda: self.get_dependents(name, transitive=transitive, environment=environment, consistency=consistency)
        )

    async def resolve_async(
        self, names: Iterable[str], *, datacenter: Optional[str] = None, environment: Optional[str] = None
    ) -> Dict[str, ServiceRecord]:
        """See ``resolve``."""
        return await self._in_thread(functools.partial(self.resolve, names, datacenter=datacenter, environment=environment))

    async def wait_for_async(
        self,
        names: Iterable[str],
        timeout: Optional[float] = 30.0,
        *,
        on_progress: Optional[Callable[[WaitProgress], None]] = None,
        handle_signals: bool = False,
        datacenter: Optional[str] = None,
        environment: Optional[str] = None,
    ) -> Dict[str, ServiceRecord]:
        """See ``wait_for``."""
        return await self._wait(names, timeout, on_progress, handle_signals, datacenter, environment).run_async()

    def watch_async(
        self,
        *,
        initial: bool = False,
        from_revision: Optional[int] = None,
        patience: Optional[float] = None,
        cluster_events: bool = False,
        **filters: Unpack[Filters],
    ) -> AsyncWatch:
        """See ``watch``; for ``async with`` and ``async for``."""
        return AsyncWatch(
            self.watch(
                initial=initial, from_revision=from_revision, patience=patience, cluster_events=cluster_events, **filters
            )
        )

    async def health_async(self) -> HealthReport:
        """See ``health``."""
        return await self._in_thread(self.health)

    async def get_overview_async(self, *, environment: Optional[str] = None, consistency: Optional[str] = None) -> Overview:
        """See ``get_overview``."""
        return await self._in_thread(lambda: self.get_overview(environment=environment, consistency=consistency))

    async def get_watchers_async(self, name: str) -> List[WatcherRecord]:
        """See ``get_watchers``."""
        return await self._in_thread(lambda: self.get_watchers(name))

    async def get_figures_async(self) -> FigureHistory:
        """See ``get_figures``."""
        return await self._in_thread(self.get_figures)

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

    async def _in_thread(self, call: Callable[[], _T]) -> _T:
        return await self._threads.run(self._calls.queued(call))

    def __enter__(self) -> "ManifestClient":
        return self

    def __exit__(
        self,
        kind: Optional[Type[BaseException]],
        error: Optional[BaseException],
        traceback: Optional[TracebackType],
    ) -> None:
        self.close()

    async def __aenter__(self) -> "ManifestClient":
        return self

    async def __aexit__(
        self,
        kind: Optional[Type[BaseException]],
        error: Optional[BaseException],
        traceback: Optional[TracebackType],
    ) -> None:
        self.close()
