"""Connects the balancers of an adapter with the registry."""

import asyncio
import concurrent.futures
import functools
import os
from collections.abc import Iterable, Mapping, Sequence
from contextlib import AbstractContextManager, nullcontext, suppress
from typing import Any, NoReturn
from urllib.parse import urljoin, urlsplit, urlunsplit

from .. import arguments, fork_safety
from ..cached_registry import CachedRegistry, _Question
from ..client import ManifestClient
from ..errors import ManifestError, ServiceNotFoundError, ValidationError
from ..filters import InstanceFilters
from ..suggestions import question_for
from ..viewed_service import Records
from .addresses import Link
from .balancer import Balancer
from .call import Call, no_instance
from .lost_instances import is_lost
from .paths import resolve_dots
from .redirects import end_redirect, followed_redirect, note_redirect
from .shared import CalledService, cache_of, group_of
from .target import Target, normalize_origin
from .waits import Wait
from .witness import ReportAs, reporter_of

type Registry = CachedRegistry | ManifestClient

#: If the watch is behind, a call waits this long for the registry, and then uses the last known instances. A longer wait
#: would exceed the time limit of the call's own caller.
_REFRESH_SECONDS = 0.25
type ServiceFilters = Mapping[str, InstanceFilters] | None


class CalledServices:
    """Begins the calls of one adapter. Threads and forked children can share this object."""

    def __init__(
        self,
        registry: Registry,
        interface: str,
        zone: str | None,
        filters: ServiceFilters,
        report_as: ReportAs = None,
        not_found: type[ServiceNotFoundError] = ServiceNotFoundError,
    ) -> None:
        """``not_found`` is the class of the error for a URL that leads to no instance."""
        if not isinstance(registry, (CachedRegistry, ManifestClient)):
            raise _invalid("registry", f"Pass a ManifestClient or a CachedRegistry; got {type(registry).__name__}.")
        zone = os.environ.get("MANIFEST_ZONE", "") if zone is None else zone
        for field, value in (("interface", interface), ("zone", zone)):
            if not isinstance(value, str):
                raise _invalid(field, f"{field} must be a string; got {type(value).__name__}.")
        filters = filters or {}
        if not isinstance(filters, Mapping) or not all(isinstance(each, Mapping) for each in filters.values()):
            raise _invalid("filters", 'filters must map services to their filters, as in {"billing": {"version": "^2"}}.')
        #: The shared cache does not keep its client alive.
        self._client = registry._client if isinstance(registry, CachedRegistry) else registry
        self._cache = registry if isinstance(registry, CachedRegistry) else cache_of(registry)
        self._filtered = {name: self._cache._instances_of(name, each) for name, each in filters.items() if each}
        self._group = group_of(self._cache, interface, zone, reporter_of(self._client, report_as))
        self._not_found = not_found

    def begin(self, scheme: str, authority: str, path: str, query: str, method: str, headers: Mapping[str, Any]) -> Call:
        """Begins a call with the current instances. ``headers`` must find names in lower case."""
        path, link = resolve_dots(path), None
        service = self._current(scheme, authority)
        if service is None or not service.balancer.targets:
            for each in self._unread(() if service else self._filtered):
                each.rereading.read(self._cache)
            link = self._find_link(scheme, authority, path, query)
            service = self._current("http", link.target.record["name"]) if link else service
            if service and not service.balancer.targets:
                service.rereading.read(self._cache)
        return self._begin(service or _refuse(self._not_found, authority), link, method, path, query, headers)

    async def begin_async(
        self, scheme: str, authority: str, path: str, query: str, method: str, headers: Mapping[str, Any]
    ) -> Call:
        path, link = resolve_dots(path), None
        service = await self._current_async(scheme, authority)
        if service is None or not service.balancer.targets:
            for each in self._unread(() if service else self._filtered):
                await each.rereading.read_async(self._cache)
            link = self._find_link(scheme, authority, path, query)
            service = await self._current_async("http", link.target.record["name"]) if link else service
            if service and not service.balancer.targets:
                await service.rereading.read_async(self._cache)
        return self._begin(service or _refuse(self._not_found, authority), link, method, path, query, headers)

    def watch(self, call: Call, kind: type[Wait], timeout_error: type[Exception]) -> AbstractContextManager[None]:
        """Surrounds an attempt. The block raises ``timeout_error`` if the call must leave a frozen instance."""
        if not call.is_safe:
            return nullcontext()
        return kind(self._group.watchdog, functools.partial(self._must_move_on, call), timeout_error)

    def _must_move_on(self, call: Call) -> bool:
        try:
            call.balancer.update(self._cache._read(self._named(call.balancer.name).question))
            return call.may_move_on() and is_lost(call.target, call.balancer, self._client)
        except ManifestError:
            return False  # An outage of the registry says nothing about the instance.

    def resumes(self, call: Call) -> bool:
        """Reads the instances again if a call has run out of them. Returns whether another attempt has begun."""
        if not call.may_resume:
            return False
        self._named(call.target.record["name"]).rereading.read(self._cache)
        return call.resumes()

    async def resumes_async(self, call: Call) -> bool:
        if not call.may_resume:
            return False
        await self._named(call.target.record["name"]).rereading.read_async(self._cache)
        return call.resumes()

    def named_location(self, target: Target, host: str, requested: str, status: int, location: str) -> str:
        """Returns a ``Location`` header as a URL of a service, or as an absolute URL if it leads to no known instance.

        A library follows a redirect through the same adapter, and keeps its credentials only while the host stays the same.
        If the location has the address of an instance, the call that follows it goes to that instance.

        Args:
            host: the header ``Host`` of the attempt, from which a server builds its own URLs.
            requested: the URL of the attempt.
        """
        for each in self._unread_for_location(target, location):
            each.rereading.read(self._cache)
        return self._named_location(target, host, requested, status, location)

    async def named_location_async(self, target: Target, host: str, requested: str, status: int, location: str) -> str:
        for each in self._unread_for_location(target, location):
            await each.rereading.read_async(self._cache)
        return self._named_location(target, host, requested, status, location)

    def _named_location(self, target: Target, host: str, requested: str, status: int, location: str) -> str:
        try:
            found = urlsplit(urljoin(requested, location))
        except ValueError:
            return location  # the library reports an invalid URL
        path, origin = resolve_dots(found.path or "/"), normalize_origin(found.scheme, found.netloc)
        is_own = any(origin == normalize_origin(target.scheme, each) for each in (target.authority, host))
        named = target.named_path_and_query(path, found.query) if is_own else None
        link = Link(target, *named) if named else None
        if link is None and _parse_name(found.scheme, found.netloc) is None:
            links = self._find_links(found.scheme, found.netloc, path, found.query)
            link = links[0] if len(links) == 1 and self._is_meant(links[0].target, target) else None
        if link is None:
            return location if status == 202 else found.geturl()
        # A server that was called with another ``Host`` may mean the whole service by that host.
        if origin == normalize_origin(link.target.scheme, link.target.authority):
            note_redirect(link, status)
        # No library follows a 202, so its location changes only if the program would repeat the base path.
        if status == 202 and not (target.prefix and location.startswith(target.prefix)):
            return location
        return urlunsplit(("http", link.target.record["name"], link.path, link.query, found.fragment))

    def _current(self, scheme: str, authority: str) -> CalledService | None:
        """Returns the service with its current instances, or ``None`` if the URL does not begin with a service's name."""
        service = self._service(scheme, authority)
        if service:
            if refresh := self._cache._refresh_in_background(service.question):
                concurrent.futures.wait([refresh], _REFRESH_SECONDS)
            service.balancer.update(self._cache._read(service.question))
        return service

    async def _current_async(self, scheme: str, authority: str) -> CalledService | None:
        service = self._service(scheme, authority)
        if service:
            if refresh := self._cache._refresh_in_background(service.question):
                with suppress(TimeoutError):
                    await asyncio.wait_for(asyncio.wrap_future(refresh), _REFRESH_SECONDS)
            service.balancer.update(await self._cache._read_async(service.question))
        return service

    def _service(self, scheme: str, authority: str) -> CalledService | None:
        fork_safety.check()
        known = self._group.services.get(self._filtered.get(authority) or authority)
        if known and scheme == "http":
            return known
        name = _parse_name(scheme, authority)
        return None if name is None else self._named(name)

    def _named(self, name: str) -> CalledService:
        return self._group.add(name, self._filtered.get(name) or self._cache._instances_of(name, {}))

    def _begin(
        self, service: CalledService, link: Link | None, method: str, path: str, query: str, headers: Mapping[str, Any]
    ) -> Call:
        redirect = followed_redirect(method, service.balancer.name, path, query)
        meant = link.target if link else redirect.target if redirect else None
        address, outsiders = (meant.address, self._outsiders_for(service, meant)) if meant else (None, None)
        if link:
            path, query = link.path, link.query
        elif redirect and not (outsiders or service.balancer).has(redirect.target.address):
            end_redirect()
        has_key, session = bool(headers.get("idempotency-key")), headers.get("mcp-session-id")
        try:
            return Call(service.balancer, method, path, query, has_key, session, address, outsiders)
        except ServiceNotFoundError as error:
            message = no_instance(service.balancer, self._cache._refusal_of(service.question)).message
            raise self._not_found(error.error_code, message, value=error.value) from None

    def _find_link(self, scheme: str, authority: str, path: str, query: str) -> Link | None:
        """A guess between services could send the call, and its credentials, to the wrong one."""
        links = self._find_links(scheme, authority, path, query)
        if len(links) > 1:
            address = authority.rpartition("@")[2]
            names = " and ".join(sorted(link.target.record["name"] for link in links))
            message = f"'{address}' is an address of the services {names}. Begin the URL with the name of one of them."
            raise self._not_found("service_not_found", message, value=address)
        return links[0] if links else None

    def _find_links(self, scheme: str, authority: str, path: str, query: str) -> Sequence[Link]:
        """An address can pass from one service to another. The service whose instance works there comes first."""
        links = self._group.addresses.find(scheme, authority, path, query)
        return [link for link in links if self._works_at(link.target)] or links

    def _works_at(self, target: Target) -> bool:
        known = self._named(target.record["name"]).balancer.targets.values()
        pauses = [each.breaker.is_tripped for each in known if each.address == target.address]
        return self._is_listed(target) and not (pauses and all(pauses))

    def _is_meant(self, found: Target, redirecting: Target) -> bool:
        is_sibling = found.record["name"] == redirecting.record["name"]
        return is_sibling or self._group.addresses.confirm(found, self._is_listed(found))

    def _is_listed(self, target: Target) -> bool:
        """The balancer of a service is as old as the latest call to it, so this asks the cache."""
        service = self._named(target.record["name"])
        records = self._cached(self._group.addresses.question_of(target) or service.question)
        if records is None:
            return service.balancer.has(target.address)
        return any(each["interfaces"].get(service.balancer.settings.interface) == target.address for each in records)

    def _outsiders_for(self, service: CalledService, meant: Target) -> Balancer | None:
        """Returns the balancer of an instance that is listed, but not within the filter of the service."""
        name = service.balancer.name
        if service.balancer.has(meant.address):
            return None
        for question in (self._group.addresses.question_of(meant), self._cache._instances_of(name, {})):
            if question and question != service.question:
                outsiders = self._group.outsiders(name, question)
                if self._refresh(outsiders) and outsiders.balancer.has(meant.address):
                    return outsiders.balancer
        return None

    def _unread_for_location(self, target: Target, location: str) -> list[CalledService]:
        name = target.record["name"]
        may_be_sibling = name in self._filtered and "//" in location and f"//{target.host}{target.prefix}/" not in location
        return self._unread([name] if may_be_sibling else ())

    def _unread(self, filtered: Iterable[str]) -> list[CalledService]:
        """Learns the addresses that the filters of these services hide. Returns the services that need a read for that."""
        unfiltered = (self._group.outsiders(name, self._cache._instances_of(name, {})) for name in filtered)
        return [each for each in unfiltered if not self._refresh(each)]

    def _refresh(self, service: CalledService) -> bool:
        """Gives the balancer the instances if the cache has them, and returns whether it has."""
        records = self._cached(service.question)
        if records is not None:
            service.balancer.update(records)
        return records is not None

    def _cached(self, question: _Question) -> Records | None:
        try:
            return self._cache._known(question)
        except ManifestError:
            return None


def _parse_name(scheme: str, authority: str) -> str | None:
    host, _, port = authority.rpartition("@")[2].partition(":")
    try:
        return arguments.service_name(host) if scheme == "http" and port in ("", "80") else None
    except ValidationError:
        return None


def _refuse(not_found: type[ServiceNotFoundError], authority: str) -> NoReturn:
    """The host never goes to DNS, where a search domain could send the caller's credentials to a stranger."""
    address = authority.rpartition("@")[2]
    name = _parse_name("http", address.partition(":")[0])
    if name is None:
        # A host with a dot or a colon is more likely an ordinary address than the name of a service.
        question = "" if "." in address or ":" in address else question_for("name", address)
        advice = "Use a separate HTTP client for other hosts and redirects to them."
        raise not_found("service_not_found", f"'{address}' is not the name of a service.{question} {advice}", value=address)
    reason = "The address that an instance has registered decides the port, and whether the call uses TLS."
    raise _invalid("url", f"Begin the URL with http://{name}/. {reason}")


def _invalid(field: str, message: str) -> ValidationError:
    return ValidationError("validation_error", message, field=field)
