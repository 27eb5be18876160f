"""Translates between the URLs of a service and those of one instance."""

from __future__ import annotations

from typing import Tuple
from urllib.parse import urljoin, urlsplit, urlunsplit

from ..records import ServiceRecord
from ..served_as import mark_of
from .circuit_breaker import CircuitBreaker
from .outlier_detector import RecentResponses


class Target:
    """An instance that has an HTTP address."""

    def __init__(self, record: ServiceRecord, address: str, breaker: CircuitBreaker, responses: RecentResponses) -> None:
        self.record = record
        self.address = address
        #: The value of the header ``Manifest-Service``, if the instance's server checks that header.
        self.mark = mark_of(record.get("metadata", {}))
        self.breaker = breaker
        self.responses = responses
        self._base, _, self._query = address.partition("?")
        scheme, _, rest = self._base.partition("://")
        self.scheme = scheme.lower()
        self.authority, slash, path = rest.partition("/")
        #: The value of the header ``Host``.
        self.host = self.authority.rpartition("@")[2]
        self._path = slash + path
        self._prefix = self._path.removesuffix("/")

    def path_and_query(self, path: str, query: str) -> Tuple[str, str]:
        """Returns these parts of the URL at this instance. The path ``/`` means the registered address itself."""
        if self._query:
            query = f"{self._query}&{query}" if query else self._query
        return self._path if path == "/" else self._prefix + path, query

    def url(self, path: str, query: str) -> str:
        path, query = self.path_and_query(path, query)
        return f"{self.scheme}://{self.authority}{path}{'?' if query else ''}{query}"

    def named_location(self, requested: str, location: str) -> str:
        """Returns a ``Location`` header as a URL of the service, or as an absolute URL if it leads out of the service.

        A library follows a redirect through the same adapter, and keeps its credentials only while the host stays the same.
        """
        try:
            found, own = urlsplit(urljoin(requested, location)), urlsplit(self._base)
            default_port = 443 if own.scheme == "https" else 80
            origins = {(each.scheme, each.hostname, each.port or default_port) for each in (found, own)}
        except ValueError:
            return location  # the library reports an invalid URL
        prefix = own.path.removesuffix("/")
        is_itself = (found.path or "/") == (own.path or "/")
        is_below = found.path.startswith(f"{prefix}/") and found.path != f"{prefix}/"
        if len(origins) > 1 or not (is_itself or is_below):
            return found.geturl()
        path = "/" if is_itself else found.path.removeprefix(prefix)
        query = "" if found.query == self._query else found.query.removeprefix(f"{self._query}&")
        return urlunsplit(("http", self.record["name"], path, query, found.fragment))


def has_location(status: int) -> bool:
    """Returns whether a ``Location`` header has a meaning with this status."""
    return status == 201 or 300 <= status < 400
