"""Which of several instances a caller gets."""

import bisect
import itertools
from collections.abc import Callable, Hashable, Iterator, Sequence

from .environment import system_random
from .errors import ServiceNotFoundError
from .recent_map import RecentMap
from .records import ServiceRecord

# An "unknown" instance may well be running, so it comes before an unhealthy one.
_HEALTH_ORDER = {"up": 0, "unknown": 1, "unhealthy": 2}
_DEFAULT_WEIGHT = 100

#: A rotation remembers at most this many services. A service that it has forgotten begins again at a random instance.
_MAX_SERVICES = 10_000

#: The instances with the best health, and the running sums of their weights if these differ.
type _Usable = tuple[Sequence[ServiceRecord], Sequence[int]]


class Rotation:
    """Chooses instances in turn, for each service separately, or at random if they have different weights.

    Thread safe, even in signal handlers.
    """

    def __init__(self, chance: Callable[[], float] = system_random) -> None:
        self._chance = chance
        self._turns: RecentMap[Iterator[int]] = RecentMap(_MAX_SERVICES)
        #: The latest records of each service, with those that are usable. A cache passes the same tuple until they change.
        self._usable: RecentMap[tuple[Sequence[ServiceRecord], _Usable]] = RecentMap(_MAX_SERVICES)

    def choose(self, records: Sequence[ServiceRecord], filters: Hashable = ()) -> ServiceRecord:
        """One of the instances with the best health, one after another. Draining ones are the last of each kind.

        ``records`` of one service must not be empty. Each value of ``filters`` has its own turns, because two lookups that
        alternate would otherwise always skip the same instances. Raises ``ServiceNotFoundError`` if ``meant_by_name`` is empty.
        """
        key = (records[0]["name"], filters) if filters else records[0]["name"]
        latest, found = self._usable.get(key) or (None, None)
        if found is None or latest is not records:
            found = _usable_of(records)
            if isinstance(records, tuple):
                self._usable.set(key, (records, found))
        usable, sums = found
        if not usable:
            name = records[0]["name"]
            message = f"No instance of {name} is registered.{describe_clash(name, records)}"
            raise ServiceNotFoundError("service_not_found", message, value=name)
        if sums:
            return usable[bisect.bisect_right(sums, self._chance() * sums[-1]) % len(usable)]
        turns = self._turns.get(key) or self._turns.setdefault(key, itertools.count(int(self._chance() * len(usable))))
        return usable[next(turns) % len(usable)]


def meant_by_name(records: Sequence[ServiceRecord]) -> Sequence[ServiceRecord]:
    """If services such as ``pay_api`` and ``pay-api`` share a native name, it means the one that is spelled like it."""
    if len({record.get("consul_name") for record in records}) <= 1:
        return records
    return tuple(record for record in records if "consul_name" not in record)


def describe_clash(name: str, records: Sequence[ServiceRecord]) -> str:
    """Returns a sentence with a space before it if the instances have several names in Consul's API, and otherwise nothing."""
    spellings = sorted({record.get("consul_name", name) for record in records})
    if len(spellings) <= 1:
        return ""
    reached = f"only '{name}'" if name in spellings else "none of them"
    names = ", ".join(map(repr, spellings[:5]))
    return f" The services {names} have the same native name, and calls by that name reach {reached}."


def best_records(records: Sequence[ServiceRecord]) -> tuple[ServiceRecord, ...]:
    """Returns the instances of one service that the traffic table allows."""
    ranks = list(map(_rank, records))
    best = min(ranks, default=None)
    return tuple([record for record, rank in zip(records, ranks) if rank == best])


def _usable_of(records: Sequence[ServiceRecord]) -> _Usable:
    usable = best_records(meant_by_name(records))
    weights = [record.get("weight", _DEFAULT_WEIGHT) for record in usable]
    return usable, list(itertools.accumulate(weights)) if len(set(weights)) > 1 else []


def _rank(record: ServiceRecord) -> tuple[int, bool]:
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


def list_order(record: ServiceRecord) -> tuple[bool, int, str]:
    """The order of the instances of a service: healthy ones first, draining ones last, then by id."""
    return record.get("draining", False), health_rank(record), record["id"]


def health_rank(record: ServiceRecord) -> int:
    """Zero for the best health."""
    return _HEALTH_ORDER.get(record["status"], len(_HEALTH_ORDER))
