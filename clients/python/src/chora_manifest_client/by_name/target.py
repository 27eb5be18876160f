"""Translates between the URLs of a service and those of one instance."""


from ..hidden_secrets import without_hidden_parts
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
        base, _, self._query = without_hidden_parts(address).partition("?")
        scheme, _, rest = base.partition("://")
        self.scheme = scheme.lower()
        self.authority, slash, path = rest.partition("/")
        #: The value of the header ``Host``.
        self.host = self.authority.rpartition("@")[2]
        self._path = slash + path
        #: The base path, without a slash at its end.
        self.prefix = self._path.removesuffix("/")

    def path_and_query(self, path: str, query: str) -> tuple[str, str]:
        """Returns these parts of the URL at this instance. The path ``/`` means the registered address itself."""
        if self._query:
            query = f"{self._query}&{query}" if query else self._query
        return self._path if path == "/" else self.prefix + path, query

    def url(self, path: str, query: str) -> str:
        path, query = self.path_and_query(path, query)
        return f"{self.scheme}://{self.authority}{path}{'?' if query else ''}{query}"

    def named_path_and_query(self, path: str, query: str) -> tuple[str, str] | None:
        """Reverses ``path_and_query``. Returns ``None`` if no URL of the service leads to the path."""
        is_itself = path == (self._path or "/")
        if not is_itself and (not path.startswith(f"{self.prefix}/") or path == f"{self.prefix}/"):
            return None
        query = "" if query == self._query else query.removeprefix(f"{self._query}&")
        return "/" if is_itself else path.removeprefix(self.prefix), query


def normalize_origin(scheme: str, authority: str) -> str:
    return f"{scheme}://{authority.rpartition('@')[2].lower()}".removesuffix(":443" if scheme == "https" else ":80")


def has_location(status: int) -> bool:
    """Returns whether a ``Location`` header has a meaning with this status."""
    return status in (201, 202) or 300 <= status < 400
