"""What needs attention in a registry for tests, as ``GET /v1/overview`` returns it."""

import re
from collections.abc import Mapping, Sequence

from ..environment_names import base_of
from .elections import election_of
from .record_types import Record

#: An address that has a host and a port, or a scheme that implies the port.
_ENDPOINT = re.compile(
    r"((https?|wss?)://[^/?#]+|(dns:///|[a-z][a-z\d+.-]*://([^/?#@]*@)?)?(\[[\da-f:.]+\]|[\w.-]+):\d{1,5})([/?#]|$)",
    re.IGNORECASE,
)


def problems_of(by_name: Mapping[str, Sequence[Record]], dependents: Mapping[str, Sequence[str]]) -> list[Record]:
    """The worst problems come first.

    Args:
        dependents: has a key for each service that is registered, or on which a registered service depends.
    """
    problems = [_problem(name, by_name.get(name, ()), dependents[name]) for name in sorted(dependents)]
    return [each for kind in ("missing", "down", "unhealthy", "unserved") for each in problems if each["kind"] == kind]


def _problem(name: str, records: Sequence[Record], dependents: Sequence[str]) -> Record:
    """A real registry also gives the start of the problem, its history, and a verdict and numbers for each environment."""
    affected = [record["id"] for record in records if record["status"] == "unhealthy"]
    is_down = len(affected) == len(records)
    unserved = None if is_down else _unserved_anywhere(records)
    is_served = not unserved and any(_state_of(record) in ("up", "presumed") for record in records)
    kind = "missing" if not records else "down" if is_down else "unhealthy" if affected else None if is_served else "unserved"
    presumed = sum(_state_of(record) == "presumed" for record in records)
    verdict = {
        "state": "degraded" if kind == "unhealthy" else kind, "needs_attention": True,
        "serving": sum(_state_of(record) in ("up", "presumed") for record in records), "failed": len(affected),
        **({"presumed": presumed} if presumed else {}),
    }  # fmt: skip
    return {
        "service": name, "kind": kind, "verdict": verdict, "instances": len(records),
        "instances_up": sum(record["status"] == "up" for record in records), "instances_expired": 0,
        "environments": [], "affected": affected[:10], "affected_total": len(affected), "since": None, "removal_at": None,
        "dependents": dependents[:10], "dependents_total": len(dependents), "last_seen": None, "up_history": [],
        **({"unserved": unserved} if unserved else {}),
    }  # fmt: skip


def _unserved_anywhere(records: Sequence[Record]) -> Record | None:
    """Examines each environment by itself. An instance without an environment counts as production."""
    groups: dict[str, list[Record]] = {"production": [], "staging": [], "development": []}
    for record in records:
        environment = record["metadata"].get("environment", "production")
        # A preview never needs attention.
        if base_of(environment) is None:
            groups.setdefault(environment, []).append(record)
    alive = [group for group in groups.values() if any(_health_of(record) != "unhealthy" for record in group)]
    found = [each for each in map(_unserved, alive) if each]
    interfaces = list(dict.fromkeys(name for each in found for name in each["interfaces"]))
    states = sorted({state for each in found for state in each["states"]})
    return {"interfaces": interfaces, "states": states} if found else None


def _unserved(records: Sequence[Record]) -> Record | None:
    """The interfaces of a real registry that would have no instance to return (``docs/failures-reference.md``)."""
    with_port = [record for record in records if _has_port(record)]
    is_served = {
        "dns": not with_port or any(_health_of(record) != "unhealthy" for record in with_port),
        "consul": not with_port or any(_state_of(record) in ("up", "presumed") for record in with_port),
        "mcp": any(_health_of(record) in ("up", "presumed") for record in records),
    }
    interfaces = [name for name in is_served if not is_served[name]]
    candidates = [record for record in records if "candidate" in record]
    led = {election_of(record) for record in candidates if "leader" in record or _state_of(record) == "up"}
    unled = [record for record in candidates if election_of(record) not in led]
    states = sorted(set(map(_state_of, records if interfaces else unled)))
    interfaces += sorted(set(map(_leader_lookup_of, unled)))
    return {"interfaces": interfaces, "states": states} if interfaces else None


def _leader_lookup_of(record: Record) -> str:
    environment = record["metadata"].get("environment")
    return f"leader.{environment}" if environment else "leader"


def _state_of(record: Record) -> str:
    return "draining" if "draining" in record else _health_of(record)


def _health_of(record: Record) -> str:
    return "presumed" if record.get("presumed") == "up" else str(record.get("presumed", record["status"]))


def _has_port(record: Record) -> bool:
    return any(kind != "CLI" and _ENDPOINT.match(address) for kind, address in record["interfaces"].items())


def failed_regions(records: Sequence[Record]) -> list[Record]:
    by_region: dict[str, list[Record]] = {}
    for record in records:
        if "region" in record["metadata"]:
            by_region.setdefault(record["metadata"]["region"], []).append(record)
    total = sum(map(len, by_region.values()))
    total_left = sum(record["status"] != "unhealthy" for found in by_region.values() for record in found)
    failed: list[Record] = []
    for region, found in by_region.items():
        names = [record["name"] for record in found if record["status"] == "unhealthy"]
        left = len(found) - len(names)
        elsewhere, left_elsewhere = total - len(found), total_left - left
        if len(set(names)) > 2 and left_elsewhere and left / len(found) <= left_elsewhere / elsewhere / 2:
            counts = {"instances": len(names), "instances_left": left, "services": len(set(names))}
            failed.append({"region": region, **counts, "since": None})
    return sorted(failed, key=lambda each: -int(each["instances"]))[:10]
