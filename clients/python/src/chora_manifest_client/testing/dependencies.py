"""The dependency graph of a registry for tests."""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from .record_types import Record


def needs_of(records: Iterable[Record]) -> dict[str, list[str]]:
    """Returns the sorted dependencies of each service that has one of the records."""
    needs: dict[str, set[str]] = {}
    for record in records:
        needs.setdefault(record["name"], set()).update(record["metadata"].get("dependencies", []))
    return {name: sorted(needed) for name, needed in needs.items()}


def dependents_of(name: str, needs: Mapping[str, Sequence[str]]) -> list[str]:
    return sorted(other for other, names in needs.items() if name in names and other != name)


def levels_of(needs: Mapping[str, Sequence[str]]) -> tuple[list[list[str]], list[list[str]]]:
    """The start-up order, and one cycle for each group of services that depend on each other."""
    reach = {name: reachable_from(set(needs[name]), needs) & set(needs) for name in needs}
    level: dict[str, int] = {}
    for name in sorted(needs, key=lambda each: len(reach[each])):
        # Services of one cycle reach the same services, so they have the same level.
        below = [level[each] + 1 for each in reach[name] if name not in reach[each] and each in level]
        level[name] = max(below, default=0)
    firsts = {min(each for each in reach[name] if name in reach[each]) for name in needs if name in reach[name]}
    cycles = [shortest_cycle(name, needs) for name in sorted(firsts)]
    count = max(level.values(), default=-1) + 1
    return [sorted(name for name in level if level[name] == n) for n in range(count)], cycles


def reachable_from(begin: Any, following: Mapping[str, Sequence[str]]) -> Any:
    found, pending = set(begin), list(begin)
    while pending:
        for each in following.get(pending.pop(), ()):
            if each not in found:
                found.add(each)
                pending.append(each)
    return found


def shortest_cycle(name: str, needs: Mapping[str, Sequence[str]]) -> list[str]:
    ways = [[name]]
    seen = {name}
    for way in ways:
        for each in needs.get(way[-1], ()):
            if each == name:
                return way
            if each not in seen:
                seen.add(each)
                ways.append([*way, each])
    return []
