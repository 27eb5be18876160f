"""Finds the service for a URL that has the address of an instance, such as the link to the next page of a list."""

from collections.abc import Callable
from typing import NamedTuple

from ..cached_registry import _Question
from ..recent_map import RecentMap
from .target import Target, normalize_origin

#: At least half of this many origins are remembered. A link outlives its instance, as in a rolling restart.
_MAX_ORIGINS = 40_000

#: Another service may redirect to an instance for this long after the caller has last seen that instance listed.
_LATE_SECONDS = 60.0


class Link(NamedTuple):
    """``path`` and ``query`` are those of the URL of the target's service."""

    target: Target
    path: str
    query: str


class Sighting(NamedTuple):
    target: Target
    #: The read that has listed the instance.
    question: _Question
    at: float


class Addresses:
    """The addresses of the services that a caller has called."""

    def __init__(self, monotonic: Callable[[], float]) -> None:
        self._monotonic = monotonic
        self._sightings: RecentMap[dict[tuple[str, str], Sighting]] = RecentMap(_MAX_ORIGINS)

    def add(self, question: _Question, target: Target) -> None:
        self._at_origin_of(target)[target.record["name"], target.prefix] = Sighting(target, question, self._monotonic())

    def question_of(self, target: Target) -> _Question | None:
        sighting = self._at_origin_of(target).get((target.record["name"], target.prefix))
        return sighting.question if sighting else None

    def confirm(self, target: Target, is_listed: bool) -> bool:
        """Returns whether a redirect of another service to this address means this instance. If not, forgets the address.

        That service may have learned of a stop a little late. After that, any service may have taken over the address.
        """
        sightings, key, now = self._at_origin_of(target), (target.record["name"], target.prefix), self._monotonic()
        sighting = sightings.get(key)
        if sighting and is_listed:
            sightings[key] = sighting._replace(at=now)
        elif sighting and now - sighting.at > _LATE_SECONDS:
            sightings.pop(key, None)
        return key in sightings

    def find(self, scheme: str, authority: str, path: str, query: str) -> list[Link]:
        """Returns a link for each service that has the longest base path above ``path`` at this origin."""
        targets = [each.target for each in list((self._sightings.get(normalize_origin(scheme, authority)) or {}).values())]
        links = [Link(target, *named) for target in targets if (named := target.named_path_and_query(path, query))]
        longest = max((len(link.target.prefix) for link in links), default=0)
        return [link for link in links if len(link.target.prefix) == longest]

    def _at_origin_of(self, target: Target) -> dict[tuple[str, str], Sighting]:
        return self._sightings.setdefault(normalize_origin(target.scheme, target.authority), {})
