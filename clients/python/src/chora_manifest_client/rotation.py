"""Which of several instances a caller gets."""

from __future__ import annotations

from typing import Callable, Sequence, Tuple

from .environment import system_random
from .recent_map import RecentMap
from .records import ServiceRecord

# An "unknown" instance may well be running, so it comes before an unhealthy one.
_HEALTH_ORDER = {"up": 0, "unknown": 1, "unhealthy": 2}
_DEFAULT_WEIGHT = 100

#: A rotation remembers at most this many services. A service that it has forgotten begins again at a random instance.
_MAX_SERVICES = 10_000

#: The instances with the best health, and their weights if these differ.
_Usable = Tuple[Sequence[ServiceRecord], Sequence[int]]


class Rotation:
    """Chooses instances in turn, for each service separately, or at random if they have different weights.

    Thread safe, also in signal handlers.
    """

    def __init__(self, chance: Callable[[], float] = system_random) -> None:
        self._chance = chance
        self._turns: RecentMap[int] = RecentMap(_MAX_SERVICES)
        #: The latest records of each service, with those that are usable. A cache passes the same tuple until they change.
        self._usable: RecentMap[Tuple[Sequence[ServiceRecord], _Usable]] = RecentMap(_MAX_SERVICES)

    def choose(self, records: Sequence[ServiceRecord]) -> ServiceRecord:
        """One of the instances with the best health, one after another. Draining ones are the last of each kind.

        ``records`` of one service must not be empty.
        """
        name = records[0]["name"]
        latest, found = self._usable.get(name) or (None, None)
        if found is None or latest is not records:
            found = _usable_of(records)
            if isinstance(records, tuple):
                self._usable.set(name, (records, found))
        usable, weights = found
        if weights:
            return self._by_weight(usable, weights)
        turn = self._turns.get(name)
        if turn is None:
            turn = int(self._chance() * len(usable))
        self._turns.set(name, turn + 1)
        return usable[turn % len(usable)]

    def _by_weight(self, records: Sequence[ServiceRecord], weights: Sequence[int]) -> ServiceRecord:
        left = self._chance() * sum(weights)
        for record, weight in zip(records, weights):
            left -= weight
            if left < 0:
                return record
        return records[0]


def _usable_of(records: Sequence[ServiceRecord]) -> _Usable:
    best = min(map(_rank, records))
    usable = [record for record in records if _rank(record) == best]
    weights = [record.get("weight", _DEFAULT_WEIGHT) for record in usable]
    return usable, weights if len(set(weights)) > 1 else []


def _rank(record: ServiceRecord) -> Tuple[int, bool]:
    return _HEALTH_ORDER.get(traffic_status(record), len(_HEALTH_ORDER)), record.get("draining", False)


def traffic_status(record: ServiceRecord) -> str:
    """Returns the status whose traffic an instance gets. After a restart of the registry, that is the presumed status."""
    status = record.get("presumed", "unknown") if record["status"] == "unknown" else record["status"]
    return "up" if status == "warning" else status


def is_taken_as_up(record: ServiceRecord) -> bool:
    """Returns whether an instance is ``up``, or keeps the traffic that it had before a restart of the registry."""
    return traffic_status(record) == "up"


def is_serving(record: ServiceRecord) -> bool:
    """Returns whether an instance meets the filter ``status="serving"``."""
    return is_taken_as_up(record) and not record.get("draining", False)


def list_order(record: ServiceRecord) -> Tuple[bool, int, str]:
    """The order of the instances of a service: healthy ones first, draining ones last, then by id."""
    return record.get("draining", False), health_rank(record), record["id"]


def health_rank(record: ServiceRecord) -> int:
    """Zero for the best health."""
    return _HEALTH_ORDER.get(record["status"], len(_HEALTH_ORDER))
