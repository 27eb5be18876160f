"""The past changes of a registry for tests, as ``GET /v1/history`` returns them."""

import json
import math
from collections.abc import Sequence
from datetime import datetime
from typing import Any

from .record_types import Record, time_text
from .selection import Event, Filter, concerns, shown
from .state import State

_MAX_GAP_SECONDS = 60
_MAX_INTERVALS = 240
_INTERVAL_SECONDS = (
    1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1_800, 3_600, 7_200, 10_800, 21_600, 43_200, 86_400,
)  # fmt: skip


def history_page(
    state: State,
    conditions: Filter,
    types: Sequence[str],
    times: tuple[float, float],
    before: int | None,
    grouped: bool,
    limit: int,
    cluster_events: bool,
) -> Record:
    # Times are shown in whole milliseconds.
    in_time = [event for event in state.history if times[0] <= _seconds_of(time_text(event.seconds)) < times[1]]
    matching = [event for event in in_time if concerns(event, conditions) and (not types or event.type in types)]
    earlier = [event for event in reversed(matching) if before is None or event.revision < before]
    groups = _grouped(earlier, grouped, limit)
    taken = sum(map(len, groups))
    last = earlier[taken - 1] if taken < len(earlier) else None
    # An event follows the change that has its revision.
    revisions = (last.revision if last else 0, math.inf if before is None else before)
    own = [
        event
        for event in reversed(state.journal.events)
        if revisions[0] <= event["revision"] < revisions[1] and times[0] <= _seconds_of(event["at"]) < times[1]
    ]
    return {
        "changes": [_change(state, group, conditions) for group in groups],
        **({"cluster_events": own} if cluster_events else {}),
        "total": len(matching),
        "failures": len(_failures(matching)),
        "begins_after": state.first_revision,
        "begins_at": time_text(state.first_seconds),
        "next": last and last.revision,
        "searched_back_to": time_text(last.seconds if last else state.first_seconds),
        **_intervals(matching, state.now() - state.first_seconds),
    }


def _seconds_of(time: str) -> float:
    return datetime.strptime(time, "%Y-%m-%dT%H:%M:%S.%f%z").timestamp()


def _grouped(events: Sequence[Event], combines: bool, limit: int) -> list[list[Event]]:
    """Equal changes that are close together, latest first, up to the first change that would begin one group too many."""
    groups: list[list[Event]] = []
    by_kind: dict[str, list[Event]] = {}
    for event in events:
        group = by_kind.get(_kind(event)) if combines else None
        if group and group[-1].seconds - event.seconds <= _MAX_GAP_SECONDS:
            group.append(event)
            continue
        if len(groups) == limit:
            break
        by_kind[_kind(event)] = [event]
        groups.append(by_kind[_kind(event)])
    return groups


def _kind(event: Event) -> str:
    """The same for equal changes of one service."""
    record, previous = event.record, event.previous
    if previous is None:
        return json.dumps([event.type, record["name"], record["version"]])
    fields = ("status", "version", "metadata", "ttl", "draining", "weight", "leader")
    pairs = [[name, previous.get(name), record.get(name)] for name in fields]
    values = [[name, before, after] for name, before, after in pairs if before != after]
    return json.dumps([event.type, record["name"], event.reason, values], sort_keys=True)


def _size_after(state: State, latest: Event) -> int:
    """Number of instances that the service had after an event."""
    name: str = latest.record["name"]
    later = [event.type for event in state.history if event.revision > latest.revision and event.record["name"] == name]
    added = later.count("registered") - later.count("deregistered") - later.count("expired")
    return sum(service == name for service, _ in state.instances) - added


def _change(state: State, group: Sequence[Event], conditions: Filter) -> Record:
    latest, first = group[0], group[-1]
    kind, revision, record = shown(latest, conditions)
    previous = latest.previous
    return {
        "type": kind, "revision": revision, "at": time_text(latest.seconds), "record": record,
        # This registry has only clients on loopback.
        "actor": None if latest.type in ("status", "expired") or _is_election(latest) else "127.0.0.1",
        **({"reason": latest.reason} if latest.reason else {}),
        "before": previous and {name: previous[name] for name in record["changed"] if name in previous},
        "count": len(group), "instances": len({event.record["id"] for event in group}),
        "service_instances": _size_after(state, latest),
        "first_revision": first.revision, "first_at": time_text(first.seconds),
    }  # fmt: skip


def _is_election(event: Event) -> bool:
    return "leader" in event.record and "leader" not in (event.previous or {})


def _failures(events: Sequence[Event]) -> set[int]:
    """Their revisions. An instance that becomes unhealthy and then expires has failed once."""
    revisions: set[int] = set()
    unhealthy: set[int] = set()
    for event in events:
        lease = event.record["lease_id"]
        if event.type == "status" and event.record["status"] == "unhealthy":
            unhealthy.add(lease)
            revisions.add(event.revision)
        elif event.type == "expired" and lease not in unhealthy:
            revisions.add(event.revision)
    return revisions


def _intervals(events: Sequence[Event], seconds: float) -> dict[str, Any]:
    length = next((each for each in _INTERVAL_SECONDS if each * (_MAX_INTERVALS - 1) >= seconds), 7 * 86_400)
    intervals: dict[int, Record] = {}
    failures = _failures(events)
    for event in events:
        begin = int(event.seconds // length) * length
        counts = intervals.setdefault(begin, {"at": time_text(begin), "changes": 0, "failures": 0})
        counts["changes"] += 1
        counts["failures"] += event.revision in failures
    return {"intervals": list(intervals.values()), "interval_seconds": length}
