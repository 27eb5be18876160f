"""Finds the service for a URL that has the address of an instance, such as the link to the next page of a list."""

from __future__ import annotations

from typing import Dict, List, NamedTuple, Tuple

from ..recent_map import RecentMap
from .target import Target, normalize_origin

#: At least half of this many origins are remembered. A link outlives its instance, as in a rolling restart.
_MAX_ORIGINS = 40_000


class Link(NamedTuple):
    """``path`` and ``query`` are those of the URL of the target's service."""

    target: Target
    path: str
    query: str


class Addresses:
    """The addresses of the services that a caller has called."""

    def __init__(self) -> None:
        self._targets: RecentMap[Dict[Tuple[str, str], Target]] = RecentMap(_MAX_ORIGINS)

    def add(self, target: Target) -> None:
        origin = normalize_origin(target.scheme, target.authority)
        self._targets.setdefault(origin, {})[target.record["name"], target.prefix] = target

    def find(self, scheme: str, authority: str, path: str, query: str) -> List[Link]:
        """Returns a link for each service that has the longest base path above ``path`` at this origin."""
        targets = list((self._targets.get(normalize_origin(scheme, authority)) or {}).values())
        links = [Link(target, *named) for target in targets if (named := target.named_path_and_query(path, query))]
        longest = max((len(link.target.prefix) for link in links), default=0)
        return [link for link in links if len(link.target.prefix) == longest]
