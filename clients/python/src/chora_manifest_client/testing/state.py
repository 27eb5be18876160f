"""The instances of a registry for tests, and their history."""

import math
import secrets
import threading
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import Any

from .. import clock
from ..environment_names import base_of, is_further
from .causes import Journal, observed_reason
from .checks import seconds_to_removal, seconds_to_unhealthy, ttl_check_of, with_result
from .claims import Claims
from .drains import refusal_text, shortfall_of
from .elections import Elections, loss_of, without_leadership
from .environments import ServiceEnvironments, problem_of_taken_id, takes_id_back, with_claims
from .record_types import DEFAULT_MAINTENANCE, Key, Record, time_text
from .rejections import Rejection, invalid
from .selection import Event, Filter, concerns
from .validation import (
    CHECK_FIELDS,
    READ_ONLY,
    RECORD_FIELDS,
    check_guard,
    check_lease_value,
    valid_id,
    valid_name,
    valid_reason,
    valid_registration,
)

#: Members send an event at least this often.
PROGRESS_SECONDS = 15.0
#: After a longer outage, the status of all instances is unknown.
_MAX_KNOWN_OUTAGE_SECONDS = 60.0


def _check_move(previous: Record, record: Record) -> None:
    """Otherwise a preview that is deployed from the files of staging would replace the instance of staging."""
    before, after = previous["metadata"].get("environment"), record["metadata"].get("environment")
    if before == after or not (is_further(before) or is_further(after)) or (before is None and base_of(after) is None):
        return
    alternative = "" if base_of(after) else ", or deregister the instance first"
    rule = f"cannot change from {before or 'none'} to {after or 'none'}. Use another id{alternative}"
    raise invalid("metadata.environment", rule)


class State:
    """Thread safe. ``changed`` is its lock, and wakes those who wait for an event."""

    def __init__(self, ttl: Mapping[str, float] | None = None, revision: int = 0) -> None:
        self.ttl: dict[str, float] = {"heartbeat_interval": 10, "unhealthy_after": 30, "remove_after": 60, **(ttl or {})}
        self.changed = threading.Condition(threading.RLock())
        self.identity = secrets.token_hex(16)
        self.revision = revision
        self.instances: dict[Key, Record] = {}
        self.history: list[Event] = []
        self.journal = Journal()
        #: Time of the last change of each service.
        self.changed_at: dict[str, str] = {}
        #: Only of the instances that need heartbeats.
        self._beats: dict[Key, float] = {}
        #: When each draining instance was drained.
        self._drained_at: dict[Key, float] = {}
        #: The last records of expired instances, whose processes get their drains and weights back.
        self._expired: dict[Key, Record] = {}
        self._tombstones: dict[Key, tuple[str, str]] = {}
        self.founding_revision = revision
        #: ``history`` has all changes after this revision.
        self.first_revision = revision
        self._skipped_seconds = 0.0
        #: When ``first_revision`` was made.
        self.first_seconds = self.now()
        #: Streams end when this grows.
        self.generation = 0
        self.is_available = True
        self._last_token = 0
        self.environments = ServiceEnvironments(self.now)
        self._forget_locks()

    def _forget_locks(self) -> None:
        self.claims = Claims(self.now, lambda: (self._next_token(), time_text(self.now())), self.changed.notify_all)
        self._elections = Elections(self.now)

    def _next_token(self) -> int:
        self._last_token = max(self._last_token, self.revision) + 1
        return self._last_token

    def now(self) -> float:
        return clock.now() + self._skipped_seconds

    def advance(self, seconds: float) -> None:
        """Lets time pass for all leases."""
        with self.changed:
            self._skipped_seconds += seconds
            self.expire()
            # A kept name can end without an event.
            self.changed.notify_all()

    def expire(self) -> float:
        """Carries out what is due. Returns the seconds until the next lease changes."""
        next_seconds = PROGRESS_SECONDS
        if not self.is_available:
            return next_seconds
        for key, beat_at in sorted(self._beats.items(), key=lambda item: item[1]):
            record = self.instances[key]
            silence_seconds = self.now() - beat_at
            if silence_seconds >= seconds_to_unhealthy(record):
                record = self._fail(record)
            if silence_seconds >= seconds_to_removal(record):
                self._remove(key, "expired")
                continue
            limit_seconds = min(seconds_to_unhealthy(record), seconds_to_removal(record))
            next_seconds = min(next_seconds, max(0.01, limit_seconds - silence_seconds))
        self._elect()
        return min(next_seconds, max(0.01, min(self.claims.expire(), self._elections.seconds_to_next_handover())))

    def _fail(self, record: Record) -> Record:
        """Notes that the heartbeats are overdue. An ``unknown`` instance without checks keeps its status."""
        if record["status"] == "up" or "checks" in record:
            return self._change("status", {**record, "status": "unhealthy"})
        return self._change("updated", {**record, "presumed": "unhealthy"}, "no heartbeat")

    def _elect(self) -> None:
        for record, reason in self._elections.winners(self.instances.values()):
            self._change("updated", {**record, "leader": True, "leader_token": self._next_token()}, reason)

    @contextmanager
    def _writing(self) -> Iterator[None]:
        """A write sees the leases as they are now, and ends with the elections that it has made necessary."""
        with self.changed:
            self.expire()
            yield
            self._elect()

    def resign(self, name: Any, instance_id: Any, token: Any, stopped: Any = False, lease_id: Any = None) -> bool:
        """Returns false if the token is neither that of the leader, nor that of a handover in progress.

        A lease that has ended can name its handover in place of the token.
        """
        key = (valid_name(name), valid_id(instance_id))
        if lease_id is not None:
            check_lease_value(lease_id)
        elif type(token) is not int or token < 1:
            raise invalid("leader_token", "must be the leader_token from the response to a heartbeat", token)
        if type(stopped) is not bool:
            raise invalid("stopped", "must be true or false", stopped)
        if lease_id is not None and (token is not None or not stopped):
            raise invalid("lease_id", "needs stopped: true, and replaces leader_token. Send only one of the two", lease_id)
        with self._writing():
            record = self.instances.get(key, {})
            if lease_id is not None:
                return record.get("lease_id") != lease_id and self._elections.confirm(*key, "lease_id", lease_id)
            if record.get("leader_token") != token:
                return stopped and self._elections.confirm(*key, "leader_token", token)
            self._elections.vacate(record, "resigned", None if stopped else self._beats.get(key))
            self._change("updated", without_leadership(record), "resigned")
            return True

    def register(self, body: Any) -> tuple[Record, bool]:
        """Returns the record, and whether the instance is new."""
        fields = valid_registration(body, self.ttl)
        with self._writing():
            key = (fields["name"], fields["id"])
            previous = self.instances.get(key)
            if "lease_id" in body:
                check_lease_value(body["lease_id"])
                if previous and body["lease_id"] < previous["lease_id"] and not takes_id_back(fields, previous):
                    _check_lease(previous, body["lease_id"])
            if previous:
                _check_move(previous, fields)
                if problem := problem_of_taken_id(fields, previous):
                    raise Rejection(400, "validation_error", problem, field="id")
            if previous and "permanent" in fields and _registration_of(previous) == fields:
                return self.renew(*key), False
            expired = self._expired.pop(key, {})
            kept = expired if key in self._tombstones and expired.get("lease_id") == body.get("lease_id") else {}
            now = time_text(self.now())
            record = {
                **fields,
                "status": "up",
                "last_heartbeat": now,
                "registered_at": previous["registered_at"] if previous else now,
                "lease_id": self.revision + 1,
                **{name: value for name, value in (previous or kept).items() if name in DEFAULT_MAINTENANCE},
            }
            self._tombstones.pop(key, None)
            record = self._change("updated" if previous else "registered", record)
            self._note_heartbeat(key, record)
            return record, previous is None

    def renew(self, name: Any, instance_id: Any, lease_id: Any = None) -> Record:
        key = (valid_name(name), valid_id(instance_id))
        with self._writing():
            record = self._listed(key, lease_id)
            if lease_id is None and "confirms_handover" in record:
                raise invalid("lease_id", "is required, because the instance has confirms_handover")
            self._note_heartbeat(key, record)
            renewed = {**record, "last_heartbeat": time_text(self.now())}
            if record["status"] == "up":
                self.instances[key] = renewed
                return renewed
            return self._change("status", {**renewed, "status": "up"})

    def _note_heartbeat(self, key: Key, record: Record) -> None:
        if ttl_check_of(record) or not ("checks" in record or "permanent" in record):
            self._beats[key] = self.now()
        else:
            self._beats.pop(key, None)

    def _listed(self, key: Key, lease_id: Any) -> Record:
        """The instance, if it is listed and has this lease."""
        record = self.instances.get(key)
        label = f"Instance '{key[1]}' of service '{key[0]}'"
        if record is None and key in self._tombstones:
            at, cause = self._tombstones[key]
            ended = "expired" if cause == "expired" else "was deregistered"
            message = f"{label} is no longer registered: it {ended} at {at}. Register it again."
            details = {"deregistered_at": at, "cause": cause}
            raise Rejection(410, "service_gone", message, details=details, deregistered_at=at)
        if record is None:
            raise Rejection(404, "service_not_found", f"{label} is not registered. Register it first.")
        _check_lease(record, lease_id)
        return record

    def update(self, name: Any, instance_id: Any, changes: Record, lease_id: Any = None) -> Record:
        """Changes a listed instance, which keeps its lease. ``changes`` is a JSON merge patch (RFC 7396)."""
        key = (valid_name(name), valid_id(instance_id))
        for field_name, value in changes.items():
            if value is None and field_name != "metadata":
                raise invalid(field_name, "must not be null")
        with self._writing():
            record = self._listed(key, lease_id)
            own = {field: record[field] for field in ("name", "id", "version", "interfaces", "metadata")}
            updated = {**record, **valid_registration(_merged(own, changes), self.ttl), "ttl": record["ttl"]}
            _check_move(record, updated)
            if updated != record:
                self._change("updated", updated)
                # An instance that moves to another environment can become the leader there.
                self._elect()
            return self.instances[key]

    def set_maintenance(
        self, name: Any, instance_id: Any, changes: Record, reason: Any = None, min_up: Any = None, force: Any = None
    ) -> Record:
        """Sets ``draining``, ``weight`` or both. Fields with their default are not in the record."""
        key, reason = (valid_name(name), valid_id(instance_id)), valid_reason(reason)
        draining, weight = changes.get("draining"), changes.get("weight")
        if draining is None and weight is None:
            raise Rejection(400, "validation_error", "Set draining, weight or both.", field="draining")
        if draining is not None and not isinstance(draining, bool):
            raise invalid("draining", "must be true or false", draining)
        if weight is not None and (isinstance(weight, bool) or not isinstance(weight, int)):
            raise invalid("weight", "must be a whole number", weight)
        if weight is not None and weight < 1:
            raise invalid("weight", "must be at least 1. To send no requests to the instance, drain it", weight)
        if weight is not None and weight > 65_535:
            raise invalid("weight", "must be at most 65535", weight)
        check_guard(min_up, force)
        with self._writing():
            record = self.instances.get(key)
            if record is None:
                message = f"No instance '{key[1]}' of service '{key[0]}' is registered."
                raise Rejection(404, "service_not_found", message)
            if draining and not record.get("draining"):
                reason = self._admit_drain(record, min_up or 0, bool(force), reason)
            before = {name: record.get(name, default) for name, default in DEFAULT_MAINTENANCE.items()}
            after = {**before, **{name: value for name, value in changes.items() if value is not None}}
            if after != before:
                others = {name: value for name, value in record.items() if name not in DEFAULT_MAINTENANCE}
                shown = {name: value for name, value in after.items() if value != DEFAULT_MAINTENANCE[name]}
                record = self._change("updated", {**others, **shown}, reason)
            return {"name": key[0], "id": key[1], **after, "revision": record["revision"]}

    def _admit_drain(self, record: Record, min_up: int, force: bool, reason: str | None) -> str | None:
        """Refuses a drain that would leave too few instances. Returns the reason for the history."""
        records = [each for each in self.instances.values() if each["name"] == record["name"]]
        shortfall = shortfall_of(records, record, min_up, self._not_counted_since)
        if shortfall and not force:
            raise Rejection(409, "too_few_instances", refusal_text(shortfall), details=shortfall)
        self._drained_at[record["name"], record["id"]] = self.now()
        return f"forced below min_up {shortfall['min_up']}{f': {reason}' if reason else ''}" if shortfall else reason

    def _not_counted_since(self, record: Record, why: str) -> str | None:
        key = (record["name"], record["id"])
        if why == "draining":
            return time_text(self._drained_at[key])
        if "checks" in record:
            return ttl_check_of(record).get("since")
        return time_text(self._beats[key] + record["ttl"]["unhealthy_after"]) if record["status"] == "unhealthy" else None

    def deregister(self, name: Any, instance_id: Any, lease_id: Any = None, reason: Any = None) -> str:
        """Returns the time."""
        key, reason = (valid_name(name), valid_id(instance_id)), valid_reason(reason)
        with self._writing():
            record = self.instances.get(key)
            if record is None:
                message = f"Instance '{instance_id}' of service '{name}' is not registered."
                raise Rejection(404, "service_not_found", message)
            _check_lease(record, lease_id)
            self._remove(key, "deregistered", reason)
            return self._tombstones[key][0]

    @contextmanager
    def outage(self) -> Iterator[None]:
        """Streams end. This time does not count for any lease, because nobody could receive heartbeats."""
        with self.changed:
            self.expire()
            self.is_available = False
            self.end_streams()
            began = self.now()
        try:
            yield
        finally:
            with self.changed:
                now = self.now()
                self._beats = {key: min(now, beat_at + now - began) for key, beat_at in self._beats.items()}
                self.claims.postpone(now - began)
                self._elections.postpone(now - began)
                self.is_available = True
                self.journal.add("no_leader", time_text(now), self.revision, since=time_text(began))
                if now - began > _MAX_KNOWN_OUTAGE_SECONDS:
                    self.restart()

    def restart(self) -> None:
        """As if all members had been down: instances are ``unknown`` until their next heartbeat. Streams end."""
        with self.changed:
            self.journal.add("restarted", time_text(self.now()), self.revision)
            for key in list(self._beats):
                record = self.instances[key]
                presumption = {} if record["status"] == "unknown" else {"presumed": record["status"]}
                self._change("status", {**record, "status": "unknown", **presumption})
                self._beats[key] = self.now()
            self.claims.postpone(math.inf)
            self.end_streams()

    def lose_data(self) -> None:
        """Starts again without data. As in a registry, revisions continue far above all earlier ones. Streams end."""
        with self.changed:
            self.identity = secrets.token_hex(16)
            self.instances, self._beats, self._tombstones, self.journal = {}, {}, {}, Journal()
            self.environments = ServiceEnvironments(self.now)
            self._forget_locks()
            self.revision += 1_000_000_000
            self.founding_revision = self.revision
            self._forget_history()
            self.end_streams()

    def compact(self) -> None:
        """Forgets the history, as a busy registry does. Streams end."""
        with self.changed:
            self._forget_history()
            self.end_streams()

    def _forget_history(self) -> None:
        self.history, self.first_revision, self.first_seconds = [], self.revision, self.now()

    def end_streams(self) -> None:
        """Ends all watches and long polls."""
        with self.changed:
            self.generation += 1
            self.changed.notify_all()

    def _remove(self, key: Key, cause: str, reason: str | None = None) -> None:
        record = self.instances[key]
        self._tombstones[key] = (time_text(self.now()), cause)
        if cause == "expired":
            self._expired[key] = record
        self._change(cause, {**record, "status": "down"}, reason)
        self._beats.pop(key, None)
        self._drained_at.pop(key, None)
        del self.instances[key]

    def _change(self, kind: str, record: Record, reason: str | None = None) -> Record:
        key = (record["name"], record["id"])
        previous = self.instances.get(key)
        if previous is not None and "leader" in previous and (loss := loss_of(kind, record, previous)):
            self._elections.vacate(previous, loss, self._beats.get(key))
            record = without_leadership(record)
        self.revision += 1
        changed = {name: record[name] for name in RECORD_FIELDS if name in record}
        if "checks" in record and record["status"] != "down":
            changed["checks"] = [with_result(check, record["status"], self.now()) for check in record["checks"]]
        changed["revision"] = self.revision
        changed["lease_id"] = record["lease_id"]
        changed.update({name: record[name] for name in DEFAULT_MAINTENANCE if name in record})
        if "presumed" in record and record["status"] in ("unknown", "down"):
            changed["presumed"] = record["presumed"]
        self.instances[key] = changed
        reason = reason or observed_reason(kind, record["status"])
        due_at = self._beats.get(key, math.inf) + seconds_to_removal(record) if kind == "expired" else math.inf
        self.environments.take(kind, changed, previous, reason, min(due_at, self.now()))
        self.history.append(Event(self.revision, kind, changed, previous, self.now(), reason))
        self.changed_at[record["name"]] = time_text(self.now())
        self.changed.notify_all()
        return changed

    def find(self, conditions: Filter) -> list[Record]:
        """Matching instances by name and id."""
        with self.changed:
            self.expire()
            return [record for _, record in sorted(self.instances.items()) if conditions.matches(record)]

    def claims_on(self, service: str, conditions: Filter) -> list[str]:
        """Returns the claims on a service, except those of the further environments that the lookup omits."""
        return list(filter(conditions.shows, self.environments.of(service)))

    def with_claims(self, record: Record, conditions: Filter) -> Record:
        """Returns the record as a lookup or a watch shows it."""
        is_contested = record["name"] in self.environments.contested
        return with_claims(record, self.claims_on(record["name"], conditions)) if is_contested else record

    def wait_for_change(self, conditions: Filter, after: int, seconds: float) -> None:
        """Waits until something that matches changes after a revision."""
        deadline = clock.monotonic() + seconds
        with self.changed:
            generation = self.generation
            while self.first_revision <= after <= self.revision and generation == self.generation:
                if any(concerns(event, conditions) for event in self.events_after(after)):
                    return
                left_seconds = deadline - clock.monotonic()
                if left_seconds <= 0:
                    return
                self.changed.wait(min(left_seconds, self.expire()))

    def events_after(self, revision: int) -> list[Event]:
        return self.history[max(0, revision - self.first_revision) :]


def _registration_of(record: Record) -> Record:
    """The fields that ``valid_registration`` returned for it."""
    fields = {name: value for name, value in record.items() if name not in READ_ONLY}
    if "checks" in record:
        fields["checks"] = [{name: check[name] for name in CHECK_FIELDS if name in check} for check in record["checks"]]
    return fields


def _merged(target: Any, patch: Any) -> Any:
    if not isinstance(patch, dict):
        return patch
    merged = dict(target) if isinstance(target, dict) else {}
    for key, value in patch.items():
        if value is None:
            merged.pop(key, None)
        else:
            merged[key] = _merged(merged.get(key), value)
    return merged


def _check_lease(record: Record, lease_id: Any) -> None:
    if lease_id is None or lease_id == record["lease_id"]:
        return
    check_lease_value(lease_id)
    message = (
        f"Instance '{record['id']}' of service '{record['name']}' was registered again and has another lease now. "
        "Leave it to the process that registered it last."
    )
    details = {"current_lease_id": record["lease_id"]}
    raise Rejection(409, "lease_mismatch", message, field="lease_id", value=lease_id, details=details)
