"""The events of a watch."""

import json
from dataclasses import dataclass
from typing import Any, cast

from .errors import ManifestError, error_in
from .event_stream import SentEvent
from .records import ClusterEvent, WatchedRecord
from .status_groups import parts_in

#: Changes of an instance. Each has a revision of its own, the same on every member.
CHANGES = frozenset(["registered", "updated", "status", "deregistered", "expired"])

#: Nothing else happened through its revision.
PROGRESS = "progress"

#: One change out of a group, with a partial record. Only the watch of a cache asks for groups.
GROUPED = "statuses"


@dataclass(frozen=True)
class WatchEvent:
    """One event of a watch.

    Attributes:
        type:
            ``registered``, ``updated``, ``status``, ``deregistered`` or ``expired``: a change;
            ``current``: an instance of the current state;
            ``synced``: the end of the current state;
            ``compacted``: the registry does not have the changes that were missed. The whole current state follows and
            replaces everything that was known; see ``new_cluster``;
            ``cluster``: an event of the registry itself, if the watch asked for ``cluster_events``.
        record: the instance after the change, or in the current state. Otherwise ``None``.
        revision: of the change, or of the state that is ``synced``; ``None`` for ``current``.
        new_cluster: only in ``compacted``: the registry lost its data and started again. Running services may not have
            registered again yet.
        cluster_event: only in ``cluster``: what happened to the registry.
        copy_ages: only in ``synced``: the name of each other region that the watch covers, with the seconds since its copy
            was last known to equal that region.
        visibility: only in ``synced``: stands for what the token sees. It is empty if the token neither limits reading nor
            names a further environment, and the client's host is in no environment outside production.
    """

    type: str
    record: WatchedRecord | None = None
    revision: int | None = None
    new_cluster: bool = False
    cluster_event: ClusterEvent | None = None
    copy_ages: tuple[tuple[str, float], ...] = ()
    visibility: str = ""

    @property
    def name(self) -> str | None:
        """Name of the service, if the event has a record."""
        return None if self.record is None else self.record["name"]

    @property
    def id(self) -> str | None:
        """Id of the instance, if the event has a record."""
        return None if self.record is None else self.record["id"]

    @property
    def is_change(self) -> bool:
        """Whether an instance changed. Otherwise the event belongs to the current state, or is about the registry."""
        return self.type in CHANGES

    @property
    def matches(self) -> bool:
        """Whether the instance is now listed and meets the filter of the watch."""
        record = self.record
        return record is not None and record["status"] != "down" and record.get("matches", True)


class EventOrder:
    """Reads the events of one stream. It delivers a state when it is complete, so that none comes in part or twice."""

    def __init__(self) -> None:
        self._state: list[WatchEvent] = []

    @property
    def is_holding_back(self) -> bool:
        """Whether a state has begun that is not complete yet."""
        return bool(self._state)

    def take(self, sent: SentEvent, delivered: int | None) -> list[WatchEvent]:
        """Returns the events to deliver now: none, one, the changes of a group, or a state with its end.

        Args:
            delivered: everything through this revision was delivered.

        Raises:
            ManifestError: the member ended the watch.
            ValueError: this is not the stream of a registry.
        """
        if sent.event == "closed":
            raise _reason_of_end(sent)
        data = json.loads(sent.data)
        if not isinstance(data, dict):
            raise ValueError(f"an event that is not an object: {sent.event}")
        if sent.event == "compacted":
            is_new = data.get("new_cluster") is True
            self._state = [WatchEvent("compacted", None, _revision(data.get("revision")), is_new)]
            return []
        if sent.event == "current":
            self._state.append(WatchEvent("current", _record(data)))
            return []
        if sent.event == "synced":
            state = self._state + [_position("synced", _revision(sent.id), data)]
            self._state = []
            return state
        if sent.event == "cluster":
            return [WatchEvent("cluster", None, max(_revision(sent.id), delivered or 0), cluster_event=_cluster_event(data))]
        if sent.event == GROUPED:
            parts = [part for part in parts_in(data) if part["revision"] > (delivered or 0)]
            return [WatchEvent(GROUPED, part, part["revision"]) for part in parts]
        if sent.event == PROGRESS or sent.event in CHANGES:
            revision = _revision(sent.id)
            if sent.event == PROGRESS:
                return [_position(PROGRESS, max(revision, delivered or 0), data)]
            if delivered is not None and revision <= delivered:
                return []
            return [WatchEvent(sent.event, _record(data), revision)]
        return []  # an event of a later version


class KnownVisibility:
    """Makes a watch start over with the current state if it resumes with a token that sees other instances."""

    def __init__(self, visibility: str | None) -> None:
        #: The visibility of the delivered events; ``None`` while it is unknown.
        self._visibility = visibility
        #: Whether the next stream must begin with the current state.
        self.needs_state = False
        #: Whether the current stream has not shown its visibility yet.
        self.is_unchecked = True

    def take(self, events: list[WatchEvent], delivered: int | None) -> list[WatchEvent] | None:
        """Takes a result of ``EventOrder.take``. Returns the events to deliver, or ``None`` if the stream is of no use."""
        if events and events[-1].type == "synced":
            if self.needs_state:
                events = [WatchEvent("compacted", None, delivered), *events]
            self.needs_state = False
        elif not (events and self.is_unchecked):
            return events
        elif self._visibility not in (None, events[-1].visibility):
            self.needs_state = True
            return None
        self._visibility, self.is_unchecked = events[-1].visibility, False
        return events


class RepeatedClusterEvents:
    """Events of the registry itself take no revision, so a member sends the latest ones again when a watch resumes."""

    def __init__(self) -> None:
        self._last: ClusterEvent | None = None

    def is_new(self, event: WatchEvent) -> bool:
        """Notes the event, and returns whether the watch should deliver it."""
        latest, last = event.cluster_event, self._last
        if latest is None:
            return True
        # After a restore or a loss of data, new events have numbers that were used before.
        if last is not None and latest["number"] <= last["number"] and latest["at"] <= last["at"]:
            return False
        self._last = latest
        return True


def _cluster_event(data: Any) -> ClusterEvent:
    if isinstance(data.get("number"), int) and isinstance(data.get("at"), str):
        return cast(ClusterEvent, data)
    raise ValueError("an event of the registry without a number or a time")


def _position(kind: str, revision: int, data: Any) -> WatchEvent:
    return WatchEvent(kind, None, revision, copy_ages=_copy_ages(data), visibility=str(data.get("visibility", "")))


def _copy_ages(data: Any) -> tuple[tuple[str, float], ...]:
    try:
        return tuple((str(each["datacenter"]), float(each["age"])) for each in data.get("copy_ages", ()))
    except (KeyError, TypeError):
        raise ValueError("an age of a copy without a region or a number") from None


def _revision(value: Any) -> int:
    if isinstance(value, int) or (isinstance(value, str) and value.isascii() and value.isdigit()):
        return int(value)
    raise ValueError(f"{value!r} is not a revision")


def _record(data: Any) -> WatchedRecord:
    if isinstance(data.get("name"), str) and isinstance(data.get("id"), str):
        return cast(WatchedRecord, data)
    raise ValueError("an event without a record")


def _reason_of_end(sent: SentEvent) -> ManifestError:
    try:
        body = json.loads(sent.data)
    except ValueError:
        body = {}
    reason = body if isinstance(body, dict) and isinstance(body.get("error"), str) else {"error": "service_unavailable"}
    return error_in(503, {"retryable": True, **reason}, "", None, "")
