"""The calls for asyncio, which run the blocking calls in threads of the client."""

import functools
from collections.abc import Callable, Iterable, Mapping
from typing import Any, Unpack, overload

from .call_threads import CallThreads
from .drain_records import RestartRun
from .filters import ChoiceFilters, Filters, InstanceFilters
from .heartbeat_schedule import HookResult
from .heartbeats_async import AsyncHeartbeatManager
from .instance_calls import UNSTATED_VERSION, kept_election, registration_body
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
from .request_types import OptionalFields
from .sync_client import SyncManifestClient
from .waiting import WaitProgress
from .watch_async import AsyncWatch


class AsyncCalls(SyncManifestClient):
    """A part of ``ManifestClient``."""

    _threads: CallThreads
    _heartbeat_threads: CallThreads

    @lists_optional_fields
    async def register_async(
        self,
        name: str,
        version: str = UNSTATED_VERSION,
        interfaces: Mapping[str, str] | None = None,
        metadata: Mapping[str, Any] | None = None,
        *,
        instance_id: str | None = None,
        ttl: Mapping[str, float] | None = None,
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
        interfaces: Mapping[str, str] | None = None,
        metadata: Mapping[str, Any] | None = None,
        *,
        instance_id: str | None = None,
        ttl: Mapping[str, float] | None = None,
        lead: AsyncLead | None = None,
        interval: float | None = None,
        on_failure: Callable[[Exception, int], HookResult] | None = None,
        on_recovered: Callable[[int], HookResult] | None = None,
        on_reregistered: Callable[[str], HookResult] | None = None,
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

    async def heartbeat_async(self, name: str, instance_id: str, lease_id: int | None = None) -> int | None:
        """See ``heartbeat``."""
        return await self._in_thread(functools.partial(self.heartbeat, name, instance_id, lease_id))

    async def update_async(
        self,
        name: str,
        instance_id: str,
        *,
        version: str | None = None,
        interfaces: Mapping[str, str | None] | None = None,
        metadata: Mapping[str, Any] | None = None,
        lease_id: int | None = None,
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
        draining: bool | None = None,
        weight: int | None = None,
        reason: str | None = None,
        min_up: int | None = None,
        force: bool = False,
    ) -> Maintenance:
        """See ``set_maintenance``."""
        return await self._in_thread(
            lambda: self.set_maintenance(
                name, instance_id, draining=draining, weight=weight, reason=reason, min_up=min_up, force=force
            )
        )

    async def expect_async(self, name: str, count: int, *, environment: str | None = None) -> Expectation:
        """See ``expect``."""
        return await self._in_thread(lambda: self.expect(name, count, environment=environment))

    async def set_node_maintenance_async(
        self,
        node: str,
        *,
        draining: bool,
        reason: str | None = None,
        min_up: int | None = None,
        force: bool = False,
        restart: bool = False,
        run: RestartRun | None = None,
    ) -> NodeMaintenance:
        """See ``set_node_maintenance``."""
        return await self._in_thread(
            lambda: self.set_node_maintenance(
                node, draining=draining, reason=reason, min_up=min_up, force=force, restart=restart, run=run
            )
        )

    async def deregister_async(
        self, name: str, instance_id: str, lease_id: int | None = None, *, reason: str | None = None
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
        ttl: float | None = None,
        wait: float | None = None,
        environment: str | None = None,
        owner: str | None = None,
        on_lost: OnLost = None,
    ) -> AsyncLock:
        """See ``lock``; for ``async with``. A loss calls ``on_lost`` in the event loop, and cancels the body of the block."""
        self._own.notice_shared_lock(environment)
        return AsyncLock(self._calls, name, ttl, wait, environment, owner, on_lost)

    async def list_locks_async(
        self, *, name: str | None = None, environment: str | None = None, consistency: str | None = None
    ) -> list[LockRecord]:
        """See ``list_locks``."""
        return await self._in_thread(lambda: self.list_locks(name=name, environment=environment, consistency=consistency))

    async def revoke_lock_async(
        self, name: str, *, environment: str | None = None, fencing_token: int | None = None
    ) -> LockRecord:
        """See ``revoke_lock``."""
        return await self._in_thread(lambda: self.revoke_lock(name, environment=environment, fencing_token=fencing_token))

    async def get_service_async(
        self,
        name: str,
        *,
        consistency: str | None = None,
        datacenter: str | None = None,
        environment: str | None = None,
        **filters: Unpack[ChoiceFilters],
    ) -> ServiceRecord:
        """See ``get_service``."""
        return await self._in_thread(
            lambda: self.get_service(name, consistency=consistency, datacenter=datacenter, environment=environment, **filters)
        )

    async def get_instances_async(
        self, name: str, *, consistency: str | None = None, **filters: Unpack[InstanceFilters]
    ) -> list[ServiceRecord]:
        """See ``get_instances``."""
        return await self._in_thread(functools.partial(self.get_instances, name, consistency=consistency, **filters))

    async def lookup_async(self, name: str, *, consistency: str | None = None, **filters: Unpack[InstanceFilters]) -> Lookup:
        """See ``lookup``."""
        return await self._in_thread(functools.partial(self.lookup, name, consistency=consistency, **filters))

    async def list_services_async(
        self,
        *,
        limit: int | None = None,
        offset: int = 0,
        consistency: str | None = None,
        **filters: Unpack[Filters],
    ) -> list[ServiceRecord]:
        """See ``list_services``."""
        return await self._in_thread(
            functools.partial(self.list_services, limit=limit, offset=offset, consistency=consistency, **filters)
        )

    async def get_catalog_async(
        self,
        *,
        name: str | None = None,
        service: str | Iterable[str] | None = None,
        consistency: str | None = None,
        datacenter: str | None = None,
    ) -> list[ServiceSummary]:
        """See ``get_catalog``."""
        return await self._in_thread(
            functools.partial(self.get_catalog, name=name, service=service, consistency=consistency, datacenter=datacenter)
        )

    async def history_async(
        self,
        *,
        type: str | Iterable[str] | None = None,
        since: str | None = None,
        until: str | None = None,
        before: int | None = None,
        grouped: bool = False,
        limit: int = 100,
        cluster_events: bool = False,
        consistency: str | None = None,
        **filters: Unpack[Filters],
    ) -> HistoryPage:
        """See ``history``."""
        page = functools.partial(
            self.history, type=type, before=before, grouped=grouped, limit=limit, cluster_events=cluster_events
        )
        return await self._in_thread(functools.partial(page, since=since, until=until, consistency=consistency, **filters))

    async def why_async(
        self, name: str, *, at: str | None = None, environment: str | None = None, consistency: str | None = None
    ) -> Explanation:
        """See ``why``."""
        return await self._in_thread(lambda: self.why(name, at=at, environment=environment, consistency=consistency))

    async def search_async(self, text: str, limit: int = 10, *, consistency: str | None = None) -> list[SearchHit]:
        """See ``search``."""
        return await self._in_thread(functools.partial(self.search, text, limit, consistency=consistency))

    @overload
    async def get_dependencies_async(
        self, *, environment: str | None = None, consistency: str | None = None
    ) -> DependencyGraph: ...

    @overload
    async def get_dependencies_async(
        self, name: str, *, transitive: bool = False, environment: str | None = None, consistency: str | None = None
    ) -> ServiceDependencies: ...

    async def get_dependencies_async(
        self,
        name: str | None = None,
        *,
        transitive: bool = False,
        environment: str | None = None,
        consistency: str | None = None,
    ) -> DependencyGraph | ServiceDependencies:
        """See ``get_dependencies``."""
        if name is None:
            return await self._in_thread(lambda: self.get_dependencies(environment=environment, consistency=consistency))
        call = functools.partial(
            self.get_dependencies, name, transitive=transitive, environment=environment, consistency=consistency
        )
        return await self._in_thread(call)

    async def get_dependents_async(
        self, name: str, *, transitive: bool = False, environment: str | None = None, consistency: str | None = None
    ) -> ServiceDependents:
        """See ``get_dependents``."""
        return await self._in_thread(
            lambda: self.get_dependents(name, transitive=transitive, environment=environment, consistency=consistency)
        )

    async def resolve_async(
        self, names: Iterable[str], *, datacenter: str | None = None, environment: str | None = None
    ) -> dict[str, ServiceRecord]:
        """See ``resolve``."""
        return await self._in_thread(functools.partial(self.resolve, names, datacenter=datacenter, environment=environment))

    async def wait_for_async(
        self,
        names: Iterable[str],
        timeout: float | None = 30.0,
        *,
        on_progress: Callable[[WaitProgress], None] | None = None,
        handle_signals: bool = False,
        datacenter: str | None = None,
        environment: str | None = None,
    ) -> dict[str, ServiceRecord]:
        """See ``wait_for``."""
        return await self._wait(names, timeout, on_progress, handle_signals, datacenter, environment).run_async()

    def watch_async(
        self,
        *,
        initial: bool = False,
        from_revision: int | None = None,
        patience: float | None = None,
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

    async def get_overview_async(self, *, environment: str | None = None, consistency: str | None = None) -> Overview:
        """See ``get_overview``."""
        return await self._in_thread(lambda: self.get_overview(environment=environment, consistency=consistency))

    async def get_watchers_async(self, name: str) -> list[WatcherRecord]:
        """See ``get_watchers``."""
        return await self._in_thread(lambda: self.get_watchers(name))

    async def get_figures_async(self) -> FigureHistory:
        """See ``get_figures``."""
        return await self._in_thread(self.get_figures)

    async def _in_thread[T](self, call: Callable[[], T]) -> T:
        return await self._threads.run(self._calls.queued(call))
