"""The calls for asyncio, which run the blocking calls in threads of the client."""

from __future__ import annotations

import functools
import sys
from typing import TYPE_CHECKING, Any, Callable, Dict, Iterable, List, Mapping, Optional, TypeVar, Union, overload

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

# At run time, too: frameworks read the types of functions.
if sys.version_info >= (3, 11):
    from typing import Unpack
elif TYPE_CHECKING:
    from typing_extensions import Unpack

_T = TypeVar("_T")


class AsyncCalls(SyncManifestClient):
    """A part of ``ManifestClient``."""

    _threads: CallThreads
    _heartbeat_threads: CallThreads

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

    async def _in_thread(self, call: Callable[[], _T]) -> _T:
        return await self._threads.run(self._calls.queued(call))
