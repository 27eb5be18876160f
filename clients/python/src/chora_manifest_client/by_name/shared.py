"""What all adapters of one client share: the cache with its watches, and the balancers with their memory of failures."""

import functools
import weakref
from typing import cast

from .. import fork_safety
from ..cached_registry import CachedRegistry, _Question
from ..client import ManifestClient
from ..recent_map import RecentMap
from .addresses import Addresses
from .balancer import Balancer, Settings
from .reporter import Reporter
from .rereading import Rereading
from .waits import Watchdog

#: The pauses and sessions of at least half of this many services are remembered. An open call keeps its balancer.
_MAX_BALANCERS = 2_000

#: A cache remembers at least half of this many groups.
_MAX_GROUPS = 64


class CalledService:
    """One service with one filter."""

    def __init__(self, question: _Question, balancer: Balancer) -> None:
        self.question = question
        self.balancer = balancer
        self.rereading = Rereading(question, balancer)


class Group:
    """The services of the adapters that have the same interface, zone and reporter. It refers to no cache and no client."""

    def __init__(self, client: ManifestClient, interface: str, zone: str, reporter: Reporter | None) -> None:
        clock = client._calls.environment
        self.addresses = Addresses(clock.monotonic)
        self._settings = Settings(interface, zone, clock.monotonic, clock.random, reporter)
        self.forget_after_fork()
        fork_safety.watch(self)

    def forget_after_fork(self) -> None:
        """A child has none of its parent's open calls, and a thread of the parent may have held the lock of a balancer."""
        #: The key is the name of the service, or the question if that has filters.
        self.services: RecentMap[CalledService] = RecentMap(_MAX_BALANCERS)
        self.watchdog = Watchdog()

    def add(self, name: str, question: _Question) -> CalledService:
        key = question if question.filters else name
        return self.services.get(key) or self.services.setdefault(key, self._new_service(name, question))

    def outsiders(self, name: str, question: _Question) -> CalledService:
        """Returns instances for callers with other filters, who reach them only through their addresses."""
        key = ("outsiders", question)
        return self.services.get(key) or self.services.setdefault(key, self._new_service(name, question))

    def _new_service(self, name: str, question: _Question) -> CalledService:
        on_new_target = functools.partial(self.addresses.add, question)
        return CalledService(question, Balancer(name, self._settings._replace(on_new_target=on_new_target)))


_caches: weakref.WeakKeyDictionary[ManifestClient, CachedRegistry] = weakref.WeakKeyDictionary()
_groups: weakref.WeakKeyDictionary[CachedRegistry, RecentMap[Group]] = weakref.WeakKeyDictionary()


def cache_of(client: ManifestClient) -> CachedRegistry:
    """The cache ends its watches when its client is closed or collected. So it must not keep the client alive."""
    return _caches.get(client) or _caches.setdefault(client, CachedRegistry(cast(ManifestClient, weakref.proxy(client))))


def group_of(cache: CachedRegistry, interface: str, zone: str, reporter: Reporter | None) -> Group:
    groups, key = _groups.setdefault(cache, RecentMap(_MAX_GROUPS)), (interface, zone, reporter)
    return groups.get(key) or groups.setdefault(key, Group(cache._client, interface, zone, reporter))
