"""Connects the balancers of an adapter with the registry."""

from __future__ import annotations

import os
from typing import Any, Mapping, Optional, Tuple, Union

from .. import arguments, fork_safety
from ..cached_registry import CachedRegistry, _Question
from ..client import ManifestClient
from ..errors import ServiceNotFoundError, ValidationError
from ..filters import InstanceFilters
from ..recent_map import RecentMap
from .balancer import Balancer, Settings
from .call import Call
from .witness import ReportAs, reporter_of

Registry = Union[CachedRegistry, ManifestClient]
ServiceFilters = Optional[Mapping[str, InstanceFilters]]

#: The pauses and sessions of at least half of this many services are remembered.
_MAX_BALANCERS = 2_000


class CalledServices:
    """Has a balancer for each service from its first call on. Threads and forked children can share this object."""

    def __init__(
        self, registry: Registry, interface: str, zone: Optional[str], filters: ServiceFilters, report_as: ReportAs = None
    ) -> None:
        if not isinstance(registry, (CachedRegistry, ManifestClient)):
            raise _invalid("registry", f"Pass a ManifestClient or a CachedRegistry; got {type(registry).__name__}.")
        zone = os.environ.get("MANIFEST_ZONE", "") if zone is None else zone
        for field, value in (("interface", interface), ("zone", zone)):
            if not isinstance(value, str):
                raise _invalid(field, f"{field} must be a string; got {type(value).__name__}.")
        filters = filters or {}
        if not isinstance(filters, Mapping) or not all(isinstance(each, Mapping) for each in filters.values()):
            raise _invalid("filters", 'filters must map services to their filters, as in {"billing": {"version": "^2"}}.')
        # A cache ends its watches when it is collected, or when its client is closed.
        self._cache = registry if isinstance(registry, CachedRegistry) else CachedRegistry(registry)
        self._filtered = {name: self._cache._instances_of(name, each) for name, each in filters.items()}
        environment = self._cache._client._calls.environment
        reporter = reporter_of(self._cache._client, report_as)
        self._settings = Settings(interface, zone, environment.monotonic, environment.random, reporter)
        self.forget_after_fork()
        fork_safety.watch(self)

    def forget_after_fork(self) -> None:
        """A child has none of its parent's open calls, and a thread of the parent may have held the lock of a balancer."""
        self._services: RecentMap[Tuple[_Question, Balancer]] = RecentMap(_MAX_BALANCERS)

    def balancer(self, scheme: str, authority: str) -> Balancer:
        """Returns the balancer for a URL, with the current instances."""
        question, balancer = self._service(scheme, authority)
        balancer.update(self._cache._read(question))
        return balancer

    async def balancer_async(self, scheme: str, authority: str) -> Balancer:
        question, balancer = self._service(scheme, authority)
        balancer.update(await self._cache._read_async(question))
        return balancer

    def _service(self, scheme: str, authority: str) -> Tuple[_Question, Balancer]:
        fork_safety.check()
        known = self._services.get(authority)
        if known and scheme == "http":
            return known
        name = _service_in(scheme, authority)
        question = self._filtered.get(name) or self._cache._instances_of(name, {})
        return self._services.setdefault(name, (question, Balancer(name, self._settings)))


def begin_call(balancer: Balancer, method: str, path: str, query: str, headers: Mapping[str, Any], is_streamed: bool) -> Call:
    """``headers`` must find names in lower case."""
    call = Call(balancer, method, path, query, bool(headers.get("idempotency-key")), headers.get("mcp-session-id"))
    call.is_body_used = is_streamed
    return call


def _service_in(scheme: str, authority: str) -> str:
    """The host never goes to DNS, where a search domain could send the caller's credentials to a stranger."""
    address = authority.rpartition("@")[2]
    host, _, port = address.partition(":")
    try:
        name = arguments.service_name(host)
    except ValidationError:
        advice = "Use a separate HTTP client for other hosts and redirects to them."
        message = f"'{address}' is not the name of a service. {advice}"
        raise ServiceNotFoundError("service_not_found", message, value=address) from None
    if scheme == "http" and port in ("", "80"):
        return name
    reason = "The address that an instance has registered decides the port, and whether the call uses TLS."
    raise _invalid("url", f"Begin the URL with http://{name}/. {reason}")


def _invalid(field: str, message: str) -> ValidationError:
    return ValidationError("validation_error", message, field=field)
