"""The instances of a registry for tests, and their history."""

from __future__ import annotations

import json
import math
import re
import secrets
import threading
import time
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Any, Dict, Iterator, List, Mapping, NamedTuple, Optional, Tuple, cast
from urllib.parse import unquote, urlsplit

from .. import clock
from ..arguments import MAX_REASON_LENGTH
from ..environment_names import base_of, environment_problem, is_environment, is_further, with_long_names
from ..filters import text_of
from ..records import ServiceRecord
from ..rotation import is_serving
from ..suggestions import question_for
from .causes import Journal, observed_reason
from .claims import Claims
from .drains import MAX_MIN_UP, refusal_text, shortfall_of
from .elections import LEADER_FIELDS, Elections, loss_of, without_leadership
from .environments import EnvironmentClaims, problem_of_taken_id, takes_id_back, with_claims
from .versions import is_version, is_within

Record = Dict[str, Any]
Key = Tuple[str, str]

_NAME = re.compile(r"[a-z0-9-]{1,64}")
_ID = re.compile(r"[a-zA-Z0-9-]{1,128}")
_TAG = re.compile(r"[a-z0-9-]+")
_HOST_AND_PORT = re.compile(r"(\[[0-9a-fA-F:.]+\]|[a-zA-Z0-9._-]+):(\d{1,5})")
_HTTP_URL = re.compile(r"https?://[^/\s]\S*", re.IGNORECASE)
_GRPC_URI = re.compile(r"(grpcs?|https?|dns|ipv4|ipv6|unix|tcp):\S+", re.IGNORECASE)
READ_ONLY = (
    "status", "last_heartbeat", "registered_at", "revision", "lease_id", "heartbeat_interval", "heartbeat_timeout",
    "warnings", "draining", "weight", "presumed", "claims", "shared_with", "caller", *LEADER_FIELDS,
)  # fmt: skip
#: The keys of ``OptionalFields``, in the order in which the registry lists them.
OPTIONAL_FIELDS = ("permanent", "checks", "candidate", "confirms_handover")
#: A record has these fields of a registration only if they are true.
_FLAGS = tuple(name for name in OPTIONAL_FIELDS if name != "checks")
_MAX_RECORD_BYTES = 10 * 1024
#: Of interfaces, tags and dependencies.
_MAX_ITEMS = 256
_MAX_CHECKS = 8
_CHECK_TYPES = ("http", "tcp", "grpc", "h2ping", "mcp", "ttl")
_THRESHOLDS = ("failures_before_critical", "failures_before_warning", "success_before_passing")
_MAX_THRESHOLD = 65_535
_CHECK_FIELDS = (
    "id", "type", "target", "interval", "timeout", "method", "tls", "tls_skip_verify", "tls_server_name", "remove_after",
    "disable_redirects", *_THRESHOLDS,
)  # fmt: skip
#: Reads do not return the first two, and registrations do not set the others.
_IGNORED_CHECK_FIELDS = ("headers", "body", "status", "output", "since")
_NOT_PROBED = ("passing", "Not probed: this is a registry for tests.")
#: Status and output of a check of the type ``ttl``, by the status of its instance.
_TTL_RESULTS = {"up": ("passing", ""), "unhealthy": ("critical", "TTL expired"), "unknown": ("unknown", "")}

#: Members send an event at least this often.
PROGRESS_SECONDS = 15.0

#: After a longer outage, the status of all instances is unknown.
_MAX_KNOWN_OUTAGE_SECONDS = 60.0


class Rejection(Exception):
    """An error response."""

    def __init__(self, status: int, code: str, message: str, **more: Any) -> None:
        super().__init__(message)
        self.status = status
        self.body = {"error": code, "message": message, **more}


def invalid(field_name: str, problem: str, value: Any = None, code: str = "validation_error") -> Rejection:
    more = {} if value is None else {"value": value}
    question = "" if code == "invalid_parameter" else question_for(field_name, value)
    message = f"{field_name} {problem}.{question}"
    return Rejection(422 if code == "invalid_version" else 400, code, message, field=field_name, **more)


def valid_name(value: Any, field_name: str = "name", code: str = "validation_error") -> str:
    if isinstance(value, str) and _NAME.fullmatch(value):
        return value
    raise invalid(field_name, "must be 1 to 64 lowercase letters, digits and hyphens", value, code)


def valid_id(value: Any, field_name: str = "id", code: str = "validation_error") -> str:
    if isinstance(value, str) and _ID.fullmatch(value):
        return value
    raise invalid(field_name, "must be 1 to 128 letters, digits and hyphens", value, code)


@dataclass(frozen=True)
class Filter:
    """Conditions that an instance must meet, all of them."""

    status: Optional[str] = None
    tags: Tuple[str, ...] = ()
    environment: Optional[str] = None
    #: Reports show all environments. A lookup omits the further ones that it does not name.
    include_environment: Optional[str] = "*"
    dependency: Optional[str] = None
    interface: Optional[str] = None
    instance_id: Optional[str] = None
    version: Optional[str] = None
    metadata: Mapping[str, str] = field(default_factory=dict)
    name: str = ""
    services: Optional[Tuple[str, ...]] = None
    leader: Optional[bool] = None
    source: Optional[str] = None
    #: The name of another region, of which the test registry has no instances.
    datacenter: Optional[str] = None

    def matches(self, record: Record) -> bool:
        metadata = record["metadata"]
        assumed = "production" if self.include_environment == "production" else None
        is_selected_as_serving = self.status == "serving" and is_serving(cast(ServiceRecord, record))
        return (
            (self.services is None or record["name"] in self.services)
            and record["name"].startswith(self.name)
            and (is_selected_as_serving or self.status in (None, record["status"]))
            and self.leader in (None, "leader" in record)
            and self.source in (None, record.get("source"))
            and self.datacenter is None
            and self.instance_id in (None, record["id"])
            and self.environment in (None, metadata.get("environment", assumed))
            and self.shows(metadata.get("environment"))
            and (self.interface is None or self.interface in record["interfaces"])
            and (self.dependency is None or self.dependency in metadata.get("dependencies", ()))
            and all(tag in metadata.get("tags", ()) for tag in self.tags)
            and (self.version is None or is_within(record["version"], self.version))
            and all(key in metadata and _is_equal(metadata[key], text) for key, text in self.metadata.items())
        )

    def shows(self, environment: Optional[str]) -> bool:
        if self.include_environment == "*" or self.instance_id or self.source or not is_further(environment):
            return True
        return environment in (self.environment, self.include_environment, base_of(self.include_environment))


def _check_move(previous: Record, record: Record) -> None:
    """Otherwise a preview that is deployed from the files of staging would replace the instance of staging."""
    before, after = previous["metadata"].get("environment"), record["metadata"].get("environment")
    if before == after or not (is_further(before) or is_further(after)) or (before is None and base_of(after) is None):
        return
    alternative = "" if base_of(after) else ", or deregister the instance first"
    rule = f"cannot change from {before or 'none'} to {after or 'none'}. Use another id{alternative}"
    raise invalid("metadata.environment", rule)


def _is_equal(value: Any, text: str) -> bool:
    return any(text_of(each) == text for each in (value if isinstance(value, list) else [value]))


class Event(NamedTuple):
    revision: int
    type: str
    record: Record
    previous: Optional[Record]
    #: When it happened, in seconds since the Unix epoch.
    seconds: float
    reason: Optional[str] = None


class State:
    """Thread safe. ``changed`` is its lock, and wakes those who wait for an event."""

    def __init__(self, ttl: Optional[Mapping[str, float]] = None, revision: int = 0) -> None:
        self.ttl: Dict[str, float] = {"heartbeat_interval": 10, "unhealthy_after": 30, "remove_after": 60, **(ttl or {})}
        self.changed = threading.Condition(threading.RLock())
        self.identity = secrets.token_hex(16)
        self.revision = revision
        self.instances: Dict[Key, Record] = {}
        self.history: List[Event] = []
        self.journal = Journal()
        #: Time of the last change of each service.
        self.changed_at: Dict[str, str] = {}
        #: Only of the instances that need heartbeats.
        self._beats: Dict[Key, float] = {}
        #: When each draining instance was drained.
        self._drained_at: Dict[Key, float] = {}
        #: The last records of expired instances, whose processes get their drains and weights back.
        self._expired: Dict[Key, Record] = {}
        self._tombstones: Dict[Key, Tuple[str, str]] = {}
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
        self.environments = EnvironmentClaims(self.now)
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
            # A claim of an environment can end without an event.
            self.changed.notify_all()

    def expire(self) -> float:
        """Carries out what is due. Returns the seconds until the next lease changes."""
        next_seconds = PROGRESS_SECONDS
        if not self.is_available:
            return next_seconds
        for key, beat_at in sorted(self._beats.items(), key=lambda item: item[1]):
            record = self.instances[key]
            silence_seconds = self.now() - beat_at
            if silence_seconds >= _seconds_to_unhealthy(record):
                record = self._fail(record)
            if silence_seconds >= _seconds_to_removal(record):
                self._remove(key, "expired")
                continue
            limit_seconds = min(_seconds_to_unhealthy(record), _seconds_to_removal(record))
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
            _check_lease_value(lease_id)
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

    def register(self, body: Any) -> Tuple[Record, bool]:
        """Returns the record, and whether the instance is new."""
        fields = _validated(body, self.ttl)
        with self._writing():
            key = (fields["name"], fields["id"])
            previous = self.instances.get(key)
            if "lease_id" in body:
                _check_lease_value(body["lease_id"])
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
                **{name: value for name, value in (previous or kept).items() if name in _MAINTENANCE},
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
        if _ttl_check(record) or not ("checks" in record or "permanent" in record):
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
            updated = {**record, **_validated(_merged(own, changes), self.ttl), "ttl": record["ttl"]}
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
        key, reason = (valid_name(name), valid_id(instance_id)), _valid_reason(reason)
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
        _check_guard(min_up, force)
        with self._writing():
            record = self.instances.get(key)
            if record is None:
                message = f"No instance '{key[1]}' of service '{key[0]}' is registered."
                raise Rejection(404, "service_not_found", message)
            if draining and not record.get("draining"):
                reason = self._admit_drain(record, min_up or 0, bool(force), reason)
            before = {name: record.get(name, default) for name, default in _MAINTENANCE.items()}
            after = {**before, **{name: value for name, value in changes.items() if value is not None}}
            if after != before:
                others = {name: value for name, value in record.items() if name not in _MAINTENANCE}
                shown = {name: value for name, value in after.items() if value != _MAINTENANCE[name]}
                record = self._change("updated", {**others, **shown}, reason)
            return {"name": key[0], "id": key[1], **after, "revision": record["revision"]}

    def _admit_drain(self, record: Record, min_up: int, force: bool, reason: Optional[str]) -> Optional[str]:
        """Refuses a drain that would leave too few instances. Returns the reason for the history."""
        records = [each for each in self.instances.values() if each["name"] == record["name"]]
        shortfall = shortfall_of(records, record, min_up, self._not_counted_since)
        if shortfall and not force:
            raise Rejection(409, "too_few_instances", refusal_text(shortfall), details=shortfall)
        self._drained_at[record["name"], record["id"]] = self.now()
        return f"forced below min_up {shortfall['min_up']}{f': {reason}' if reason else ''}" if shortfall else reason

    def _not_counted_since(self, record: Record, why: str) -> Optional[str]:
        key = (record["name"], record["id"])
        if why == "draining":
            return time_text(self._drained_at[key])
        if "checks" in record:
            return _ttl_check(record).get("since")
        return time_text(self._beats[key] + record["ttl"]["unhealthy_after"]) if record["status"] == "unhealthy" else None

    def deregister(self, name: Any, instance_id: Any, lease_id: Any = None, reason: Any = None) -> str:
        """Returns the time."""
        key, reason = (valid_name(name), valid_id(instance_id)), _valid_reason(reason)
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
                is_presumed = record["status"] == "up" or (record["status"] == "unhealthy" and "checks" not in record)
                presumption = {"presumed": record["status"]} if is_presumed else {}
                self._change("status", {**record, "status": "unknown", **presumption})
                self._beats[key] = self.now()
            self.claims.postpone(math.inf)
            self.end_streams()

    def lose_data(self) -> None:
        """Starts again without data. As in a registry, revisions continue far above all earlier ones. Streams end."""
        with self.changed:
            self.identity = secrets.token_hex(16)
            self.instances, self._beats, self._tombstones, self.journal = {}, {}, {}, Journal()
            self.environments = EnvironmentClaims(self.now)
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

    def _remove(self, key: Key, cause: str, reason: Optional[str] = None) -> None:
        record = self.instances[key]
        self._tombstones[key] = (time_text(self.now()), cause)
        if cause == "expired":
            self._expired[key] = record
        self._change(cause, {**record, "status": "down"}, reason)
        self._beats.pop(key, None)
        self._drained_at.pop(key, None)
        del self.instances[key]

    def _change(self, kind: str, record: Record, reason: Optional[str] = None) -> Record:
        key = (record["name"], record["id"])
        previous = self.instances.get(key)
        if previous is not None and "leader" in previous and (loss := loss_of(kind, record, previous)):
            self._elections.vacate(previous, loss, self._beats.get(key))
            record = without_leadership(record)
        self.revision += 1
        changed = {name: record[name] for name in _FIELDS if name in record}
        if "checks" in record and record["status"] != "down":
            changed["checks"] = [_with_result(check, record["status"], self.now()) for check in record["checks"]]
        changed["revision"] = self.revision
        changed["lease_id"] = record["lease_id"]
        changed.update({name: record[name] for name in _MAINTENANCE if name in record})
        if "presumed" in record and record["status"] in ("unknown", "down"):
            changed["presumed"] = record["presumed"]
        self.instances[key] = changed
        reason = reason or observed_reason(kind, record["status"])
        self.environments.take(kind, changed, previous, reason)
        self.history.append(Event(self.revision, kind, changed, previous, self.now(), reason))
        self.changed_at[record["name"]] = time_text(self.now())
        self.changed.notify_all()
        return changed

    def find(self, conditions: Filter) -> List[Record]:
        """Matching instances by name and id."""
        with self.changed:
            self.expire()
            return [record for _, record in sorted(self.instances.items()) if conditions.matches(record)]

    def claims_on(self, service: str, conditions: Filter) -> List[str]:
        """Returns the claims on a service, except those of the further environments that the lookup omits."""
        return list(filter(conditions.shows, self.environments.on(service)))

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

    def events_after(self, revision: int) -> List[Event]:
        return self.history[max(0, revision - self.first_revision) :]


_FIELDS = (
    "name", "id", "version", "interfaces", "metadata", "ttl", "status", "last_heartbeat", "registered_at",
    *_FLAGS, "checks", *LEADER_FIELDS,
)  # fmt: skip

#: What an operator sets, with its default.
_MAINTENANCE: Record = {"draining": False, "weight": 100}


def _ttl_check(record: Record) -> Record:
    """Empty if the instance has none."""
    return next((check for check in record.get("checks", ()) if check["type"] == "ttl"), {})


def _seconds_to_unhealthy(record: Record) -> float:
    """From the last heartbeat."""
    can_fail = "up" in (record["status"], record.get("presumed")) or (record["status"] == "unknown" and "checks" in record)
    return float(record["ttl"]["unhealthy_after"]) if can_fail else math.inf


def _seconds_to_removal(record: Record) -> float:
    """From the last heartbeat."""
    by_check = record["ttl"]["unhealthy_after"] + _ttl_check(record).get("remove_after", math.inf)
    return float(min(by_check, math.inf if "permanent" in record else record["ttl"]["remove_after"]))


def _with_result(check: Record, instance_status: str, seconds: float) -> Record:
    status, output = _TTL_RESULTS[instance_status] if check["type"] == "ttl" else _NOT_PROBED
    if check.get("status") == status:
        return check
    return {**check, "status": status, "output": output, "since": time_text(seconds)}


def _registration_of(record: Record) -> Record:
    """The fields that ``_validated`` returned for it."""
    fields = {name: value for name, value in record.items() if name not in READ_ONLY}
    if "checks" in record:
        fields["checks"] = [{name: check[name] for name in _CHECK_FIELDS if name in check} for check in record["checks"]]
    return fields


def concerns(event: Event, conditions: Filter) -> bool:
    return conditions.matches(event.record) or (event.previous is not None and conditions.matches(event.previous))


def shown(event: Event, conditions: Filter) -> Tuple[str, int, Record]:
    record, previous = dict(event.record), event.previous
    if previous is not None:
        names = ("status", "lease_id", "version", "interfaces", "metadata", "ttl", *_MAINTENANCE, *OPTIONAL_FIELDS, "leader")
        record["changed"] = [name for name in names if record.get(name) != previous.get(name)]
        if record["status"] == previous["status"] and record.get("presumed") != previous.get("presumed"):
            record["changed"].append("presumed")
    if record["status"] != "down" and not conditions.matches(event.record):
        record["matches"] = False
    return event.type, event.revision, record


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


def _valid_reason(value: Any) -> Optional[str]:
    if value is None or (isinstance(value, str) and len(value) <= MAX_REASON_LENGTH):
        return value
    raise invalid("reason", f"must be a text of at most {MAX_REASON_LENGTH} characters")


def _check_guard(min_up: Any, force: Any) -> None:
    if min_up is not None and (isinstance(min_up, bool) or not isinstance(min_up, int)):
        raise invalid("min_up", "must be a whole number", min_up)
    if min_up is not None and not 0 <= min_up <= MAX_MIN_UP:
        raise invalid("min_up", "must not be negative" if min_up < 0 else f"must be at most {MAX_MIN_UP}", min_up)
    if force is not None and not isinstance(force, bool):
        raise invalid("force", "must be true or false", force)


def _check_lease_value(lease_id: Any) -> None:
    if isinstance(lease_id, bool) or not isinstance(lease_id, int) or lease_id < 1:
        raise invalid("lease_id", "must be the integer that the registration returned", lease_id)


def _check_lease(record: Record, lease_id: Any) -> None:
    if lease_id is None or lease_id == record["lease_id"]:
        return
    _check_lease_value(lease_id)
    message = (
        f"Instance '{record['id']}' of service '{record['name']}' was registered again and has another lease now. "
        "Leave it to the process that registered it last."
    )
    details = {"current_lease_id": record["lease_id"]}
    raise Rejection(409, "lease_mismatch", message, field="lease_id", value=lease_id, details=details)


def time_text(seconds: float) -> str:
    """RFC 3339 in UTC, with milliseconds."""
    ms = int(seconds * 1_000)
    return f"{time.strftime('%Y-%m-%dT%H:%M:%S', time.gmtime(ms // 1_000))}.{ms % 1_000:03}Z"


def _validated(body: Any, default_ttl: Mapping[str, float]) -> Record:
    """A complete registration. The rules are those of the registry."""
    if not isinstance(body, dict):
        raise Rejection(400, "validation_error", "The request body must be a JSON object.")
    for name in body:
        if name not in ("name", "id", "version", "interfaces", "metadata", "ttl", *OPTIONAL_FIELDS, *READ_ONLY):
            raise invalid(name, "is not a known field; omit it, or put it under metadata")
    service = valid_name(body.get("name"))
    version = body.get("version")
    if not isinstance(version, str) or not is_version(version):
        code = "invalid_version" if isinstance(version, str) else "validation_error"
        raise invalid("version", 'must be a semantic version such as "1.0.0"', version, code)
    fields: Record = {
        "name": service,
        "id": valid_id(body["id"]) if "id" in body else f"{service}-{secrets.token_hex(4)}",
        "version": version,
        "interfaces": _valid_interfaces(body.get("interfaces")),
        "metadata": _valid_metadata(body.get("metadata", {})),
        "ttl": _valid_ttl(body.get("ttl", {}), default_ttl),
    }
    for flag in _FLAGS:
        if not isinstance(body.get(flag, False), bool):
            raise invalid(flag, "must be true or false", body[flag])
        if body.get(flag):
            fields[flag] = True
    if checks := _valid_checks(body.get("checks", []), fields["ttl"]):
        fields["checks"] = checks
    if "confirms_handover" in fields:
        _check_handover(fields)
    size_bytes = len(json.dumps(fields, separators=(",", ":"), ensure_ascii=False).encode())
    if size_bytes > _MAX_RECORD_BYTES:
        message = f"The record has {size_bytes} bytes as JSON; at most {_MAX_RECORD_BYTES} are allowed. Shorten its metadata."
        details = {"size_bytes": size_bytes, "limit_bytes": _MAX_RECORD_BYTES}
        raise Rejection(413, "payload_too_large", message, field="metadata", details=details)
    return fields


def _check_handover(fields: Record) -> None:
    problems = {
        "applies only to a candidate. Set candidate to true": "candidate" not in fields,
        "needs heartbeats, which a permanent instance does not send. Omit permanent": "permanent" in fields,
        "needs heartbeats. Add a check of the type ttl to the other checks": "checks" in fields and not _ttl_check(fields),
    }
    for problem, applies in problems.items():
        if applies:
            raise invalid("confirms_handover", f"{problem}, or omit confirms_handover")


def _valid_interfaces(value: Any) -> Record:
    if not isinstance(value, dict) or not value:
        raise invalid("interfaces", 'must have at least one interface, such as {"REST": "http://10.0.0.1:9000"}', value)
    if len(value) > _MAX_ITEMS:
        raise invalid("interfaces", f"must have at most {_MAX_ITEMS} interfaces")
    for kind, address in value.items():
        if not kind:
            raise invalid("interfaces", "must not have an empty interface type", value)
        if not isinstance(address, str) or not address:
            raise invalid(f"interfaces.{kind}", "must be a string that is not empty", address)
        if kind == "REST" and not _is_http(address):
            raise invalid("interfaces.REST", 'must be an http or https URL such as "http://10.0.0.1:9000"', address)
        if kind == "gRPC" and not _is_grpc(address):
            raise invalid("interfaces.gRPC", 'must be host:port such as "10.0.0.1:9001", or a URI', address)
    return dict(sorted(value.items()))


def _is_http(address: str) -> bool:
    if _HTTP_URL.fullmatch(address) is None or not _has_target(address):
        return False
    host = unquote(urlsplit(address).hostname or "")
    if re.fullmatch(r"[0-9]+(\.[0-9]+){3,}", host):
        return host.count(".") == 3 and all(int(part) < 256 for part in host.split("."))
    return not re.search(r"[<>^|%]", host)


def _is_grpc(address: str) -> bool:
    found = _HOST_AND_PORT.fullmatch(address)
    if found:
        return 1 <= int(found[2]) <= 65_535
    return _GRPC_URI.fullmatch(address) is not None and _has_target(address)


def _has_target(uri: str) -> bool:
    """Whether it has a host, or only a path, and the port is valid."""
    try:
        parts = urlsplit(uri)
        _ = parts.port  # raises an error if it is invalid
    except ValueError:
        return False
    return bool(parts.hostname) or (not parts.netloc and len(parts.path) > 1)


def _valid_metadata(value: Any) -> Record:
    if not isinstance(value, dict):
        raise invalid("metadata", "must be a JSON object", value)
    metadata = with_long_names(value)
    for key in ("description", "region", "owner"):
        if not isinstance(metadata.get(key, ""), str):
            raise invalid(f"metadata.{key}", "must be a string", metadata[key])
    if len(metadata.get("description", "")) > 500:
        raise invalid("metadata.description", "must have at most 500 characters")
    if not is_environment(metadata.get("environment", "staging")):
        raise invalid("metadata.environment", environment_problem(metadata["environment"]), metadata["environment"])
    for key, pattern in (("dependencies", _NAME), ("tags", _TAG)):
        items = metadata.get(key, [])
        if not isinstance(items, list):
            raise invalid(f"metadata.{key}", "must be an array", items)
        if len(items) > _MAX_ITEMS:
            raise invalid(f"metadata.{key}", f"must have at most {_MAX_ITEMS} items")
        for number, item in enumerate(items):
            if not isinstance(item, str) or not pattern.fullmatch(item):
                raise invalid(f"metadata.{key}.{number}", "may contain only lowercase letters, digits and hyphens", item)
        if key in metadata:
            metadata[key] = list(dict.fromkeys(items))
    return metadata


def _valid_checks(value: Any, ttl: Record) -> List[Record]:
    """With their ids and times. Targets and options stay as they are: nothing uses them."""
    if not isinstance(value, list) or len(value) > _MAX_CHECKS:
        raise invalid("checks", f'must be an array of at most {_MAX_CHECKS} checks, such as [{{"type": "tcp"}}]')
    checks: List[Record] = []
    for number, body in enumerate(value):
        path = f"checks.{number}"
        if not isinstance(body, dict):
            raise invalid(path, 'must be an object such as {"type": "tcp"}')
        kind = body.get("type")
        if kind not in _CHECK_TYPES:
            raise invalid(f"{path}.type", f"must be one of {', '.join(_CHECK_TYPES)}", kind)
        for name, given in body.items():
            if name not in (*_CHECK_FIELDS, *_IGNORED_CHECK_FIELDS):
                raise invalid(f"{path}.{name}", "is not a known field")
            if name in ("interval", "timeout", "remove_after") and not (type(given) in (int, float) and 0 < given <= 86_400):
                raise invalid(f"{path}.{name}", "must be more than 0 and at most 86400 seconds", given)
        _check_thresholds(body, path)
        earlier = sum(check["type"] == kind for check in checks)
        if earlier and kind == "ttl":
            raise invalid(f"{path}.type", "can be ttl only once, because an instance has only one lease")
        check: Record = {"id": f"{kind}-{earlier + 1}" if earlier else kind, "target": "", "interval": 10}
        check.update({name: body[name] for name in _CHECK_FIELDS if name in body})
        check.setdefault("timeout", min(body.get("interval", 10), 5))
        if kind == "ttl":
            check.update(target="", interval=ttl["heartbeat_interval"], timeout=ttl["unhealthy_after"])
        elif check["interval"] < 1:
            raise invalid(f"{path}.interval", "must be at least 1 second")
        if any(each["id"] == check["id"] for each in checks):
            raise invalid(f"{path}.id", "is already the id of another check. Give each check its own id")
        checks.append(check)
    return checks


def _check_thresholds(check: Record, path: str) -> None:
    for name in _THRESHOLDS:
        if name not in check:
            continue
        given = check[name]
        if type(given) not in (int, float) or not 1 <= given <= _MAX_THRESHOLD or given % 1:
            raise invalid(f"{path}.{name}", f"must be a whole number from 1 to {_MAX_THRESHOLD}", given)
        if check["type"] == "ttl":
            raise invalid(f"{path}.{name}", "does not apply to checks of the type ttl. Omit it")
    critical = check.get("failures_before_critical", 1)
    if check.get("failures_before_warning", 1) > critical:
        raise invalid(f"{path}.failures_before_warning", f"must be at most failures_before_critical, which is {critical}")


def _valid_ttl(value: Any, defaults: Mapping[str, float]) -> Record:
    if not isinstance(value, dict):
        raise invalid("ttl", 'must be an object such as {"heartbeat_interval": 10}', value)
    for key, seconds in value.items():
        if key not in defaults:
            raise invalid(f"ttl.{key}", "is not a known field")
        if isinstance(seconds, bool) or not isinstance(seconds, (int, float)) or not 1 <= seconds <= 86_400:
            raise invalid(f"ttl.{key}", "must be between 1 and 86400 seconds", seconds)
    ttl = {key: value.get(key, seconds) for key, seconds in defaults.items()}
    if not ttl["heartbeat_interval"] < ttl["unhealthy_after"] < ttl["remove_after"]:
        raise invalid("ttl", "must satisfy heartbeat_interval < unhealthy_after < remove_after", ttl)
    return ttl
