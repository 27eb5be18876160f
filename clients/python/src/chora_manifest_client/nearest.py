"""Chooses the nearest region that has a usable instance of a service. The registry uses the same rule."""

from collections.abc import Sequence

from .records import ServiceRecord
from .rotation import traffic_status

#: The name that ``region_of`` gives to the local region.
LOCAL = ""


def region_of(record: ServiceRecord) -> str:
    """Returns the region from which an instance was copied, or ``LOCAL``."""
    return record.get("datacenter", LOCAL)


def place_of(datacenter: str | None) -> str:
    """Names the regions that a lookup covers, for a message, with a space before them. It is empty for the local region."""
    if datacenter is None or datacenter == "local":
        return ""
    if datacenter == "nearest":
        return " in the nearest usable region"
    return " in any region" if datacenter in ("*", "all") else f" in the region {datacenter}"


def nearest_records(records: Sequence[ServiceRecord]) -> tuple[ServiceRecord, ...]:
    """Returns the instances of the nearest region, in their given order. They must belong to one service.

    If no region has a usable instance, the local region is chosen.
    """
    preferences = [preference for preference in map(_preference, records) if preference is not None]
    chosen = min(preferences)[2] if preferences else LOCAL
    return tuple(record for record in records if region_of(record) == chosen)


def _preference(record: ServiceRecord) -> tuple[int, int, str] | None:
    """Returns a key by which the preferred instance sorts first, or ``None`` if the instance is not usable.

    The order is: local ``up``, local ``unknown``, remote ``up``, remote ``unknown``, local draining, remote draining.
    Within each step the lower distance wins, and then the name of the region. Local ``unknown`` comes before remote
    ``up``, because a restart of the registry must not send all traffic abroad. A presumed status counts like an observed one.
    """
    if record.get("maintenance"):
        return None
    status = traffic_status(record)
    is_unknown = status == "unknown"
    if status != "up" and (not is_unknown or _is_unchecked(record)):
        return None
    region = region_of(record)
    step = 4 if record.get("draining") else (0 if region == LOCAL else 2) + int(is_unknown)
    return step, record.get("distance", 0), region


def _is_unchecked(record: ServiceRecord) -> bool:
    """Returns whether a check has been without a result since the instance first registered."""
    checks = record.get("checks", ())
    return any(check["status"] == "unknown" and check["since"] <= record["registered_at"] for check in checks)
