"""A lookup that also returns the revision and the age of its result."""

from __future__ import annotations

import sys
from dataclasses import dataclass
from typing import TYPE_CHECKING, List, Optional

from . import arguments
from .filters import InstanceFilters, filter_query, query_of
from .member import Request, Response, not_a_registry
from .records import ServiceRecord
from .registry_calls import RegistryCalls

# Frameworks read the types of functions at run time.
if sys.version_info >= (3, 11):
    from typing import Unpack
elif TYPE_CHECKING:
    from typing_extensions import Unpack


@dataclass(frozen=True)
class Lookup:
    """The result of ``ManifestClient.lookup``.

    Attributes:
        instances: the same list that ``get_instances`` returns.
        revision: the revision of the local registry that the list shows.
        copy_age: the seconds since the copies in the list were last known to equal their region. With several regions, it
            is the greatest such age. It is ``None`` if the lookup used no copy.
    """

    instances: List[ServiceRecord]
    revision: int
    copy_age: Optional[float]


class LookupCalls:
    """A part of ``ManifestClient``."""

    _calls: RegistryCalls

    def lookup(self, name: str, *, consistency: Optional[str] = None, **filters: Unpack[InstanceFilters]) -> Lookup:
        """Works like ``get_instances``, but also returns how old the copies from other regions are."""
        query = filter_query(filters, InstanceFilters) + query_of(consistency=consistency)
        return lookup_in(self._calls.call(Request("GET", f"/v1/services/{arguments.service_name(name)}/instances", query)))


def lookup_in(response: Response) -> Lookup:
    """Reads the response to a request for a list."""
    age_ms = response.headers.get("x-manifest-copy-age-ms", "")
    revision = response.headers.get("x-manifest-index", "")
    if isinstance(response.content, list) and revision.isascii() and revision.isdigit():
        return Lookup(response.content, int(revision), int(age_ms) / 1_000 if age_ms.isascii() and age_ms.isdigit() else None)
    raise not_a_registry("The server")
