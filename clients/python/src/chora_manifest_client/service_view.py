"""Instances that are kept in memory by one watch."""

import logging
import threading
import time
from collections.abc import Callable, Iterable, Sequence
from typing import Any

from . import fork_safety
from .caller import Caller
from .choosing import NEAREST, in_all_regions
from .client_partition import ClientPartition
from .keep_times import KeepTimes
from .member import Query
from .nearest import LOCAL, region_of
from .reach import told_in
from .read_only import read_only
from .records import ServiceRecord
from .registry_calls import RegistryCalls
from .rotation import is_serving, traffic_status
from .status_groups import ReportedRecords
from .viewed_service import Records, ViewedService
from .watch import Watch
from .watch_events import GROUPED, WatchEvent

_logger = logging.getLogger("chora_manifest_client")

#: Members send an event at least this often.
_PROGRESS_SECONDS = 15.0

#: The instances count as up to date for a little longer.
LIVE_SECONDS = 20.0

#: Services that one request names. Their names must fit into a URL.
MAX_SERVICES = 100

#: Between two requests, one cluster makes fewer changes than this. Another cluster continues with a revision that differs by
#: 100 for each millisecond between their foundings.
_MAX_CHANGES = 10_000_000

#: A program that starts looks up several services in a row. The watch includes all of them after this pause.
_GROWTH_SECONDS = 0.05

_SEVERAL_REGIONS = ("*", "all")

#: No stream has this visibility, so the next watch starts over with the current state.
_SEVERAL_VISIBILITIES = "several"


class ServiceView:
    """The instances of some services, or of all, that meet a filter. Reads cost no request.

    A daemon thread takes the events of one watch for all services. The watch is linearizable. So a member without a leader,
    whose state can be older than the view, never changes it.

    The view has the instances of all environments that its filter finds. A read with a caller gets those that it reaches.
    """

    def __init__(
        self,
        calls: RegistryCalls,
        filters: Query = (),
        services: Iterable[str] | None = None,
        keep: KeepTimes = KeepTimes(),
        on_change: Callable[[], None] = lambda: None,
        max_seconds: float = float("inf"),
        on_told: Callable[[str], None] = lambda caller: None,
    ) -> None:
        """Prepares a view; ``start`` begins the watch.

        Args:
            services: names; more can be added by ``load``. ``None`` for all services.
            keep: how long instances stay that the registry does not confirm, or that nobody reads.
            on_change: called by the thread after each event and interruption.
            max_seconds: limit for the client's timeout.
            on_told: called with the field ``caller`` of new records.
        """
        self._max_seconds = max_seconds
        self._calls = calls
        statuses = [value for name, value in filters if name == "status"]
        #: The value of the filter ``status``, if the view applies that filter itself.
        self._own_status = statuses[0] if statuses in (["up"], ["serving"]) else None
        self._is_nearest = NEAREST in filters
        #: What the registry filters by. It would not report the end of an instance that is ``unknown`` to a watch of those
        #: that are ``up``. For the nearest region, the view needs all regions and chooses among them when it is read.
        self.query: Query = tuple(each for each in in_all_regions(filters) if not self._own_status or each[0] != "status")
        self._has_all = services is None
        self._keep = keep
        self._cut = ClientPartition(keep.outage)
        #: Whether the watch has delivered an event since it was last interrupted.
        self._has_delivered = False
        self._on_change = on_change
        self._on_told = on_told
        self._monotonic = calls.environment.monotonic
        self._services: dict[str, ViewedService] = {name: self._new_service() for name in services or ()}
        self._lock = threading.RLock()
        self._watch: Watch | None = None
        #: The watch does not cover all services, or is that of another cluster.
        self._needs_new_watch = False
        self._reported = ReportedRecords()
        #: Whether the next watch asks for groups. It does not if a group has named an unknown instance.
        self._wants_groups = True
        #: The revision after which the view asks for groups again, because only such a watch gets each change of claims.
        self._ungrouped_through = float("inf")
        #: Of the latest response or event; -1 before the first one.
        self._latest_revision = -1
        #: The services may be from different clusters, so no revision is a position for all of them.
        self._is_mixed = False
        #: The visibility with which the instances were read; ``None`` before the first response or state.
        self._visibility: str | None = None
        #: The services that the watch has covered since its latest event.
        self._watched: frozenset[str] = frozenset()
        self._event_at = float("-inf")
        #: When all services were requested. Only for a view of all.
        self._listed_at = float("-inf")
        #: When the copy of each region last equalled that region, according to the watch or to a list of all services.
        self._copied_at: dict[str, float] = {}
        #: The watch has delivered everything through this revision; -1 before the first event.
        self._position = -1
        self._arriving: list[ServiceRecord] = []
        #: The arriving state is that of a new cluster.
        self._is_new_cluster = False
        #: The result of ``all`` for each caller, with its version and the time until which it is valid if nothing changes.
        self._everything: dict[Caller | None, tuple[int, float, Records]] = {}
        self._version = 0
        self._is_closed = False
        self.read_at = self._monotonic()
        #: False before the start, after ``close``, and if the registry rejected the watch.
        self.is_watching = False
        #: Why the watch was interrupted or ended most recently.
        self.problem: Exception | None = None

    def _new_service(self, read_at: float = float("-inf")) -> ViewedService:
        return ViewedService(self._is_nearest, self._own_status == "serving", self._cut, read_at)

    def start(self) -> None:
        """Begins the watch, unless it is running or there are no services. Raises ``RuntimeError`` if no thread can start."""
        has_services = self._has_all or bool(self._services)
        if self.is_watching or self._is_closed or not has_services:
            return
        self.is_watching = True
        try:
            fork_safety.daemon_thread(self._run, "manifest-view").start()
        except BaseException:
            self.is_watching = False
            raise

    def close(self) -> None:
        """Ends the watch; does not wait."""
        self._is_closed = True
        watch = self._watch
        if watch is not None:
            watch.close()

    @property
    def is_live(self) -> bool:
        """Whether a member is sending changes."""
        watch = self._watch
        return watch is not None and watch.is_connected and self._monotonic() - self._event_at < LIVE_SECONDS

    def is_up_to_date(self, name: str | None) -> bool:
        """Whether the watch covers this service, or all of them, and a member is sending changes."""
        return self.is_live and (self._has_all or name in self._watched)

    def confirmed_at(self, name: str | None) -> float:
        """When a member last confirmed the instances of this service, or of all. Negative infinity if they are unknown."""
        if self._has_all:
            return max(self._listed_at, self._event_at)
        service = self._services.get(name or "")
        if service is None:
            return float("-inf")
        return max(service.confirmed_at, self._event_at if name in self._watched else float("-inf"))

    def age(self, name: str | None, caller: Caller | None = None) -> float | None:
        """See ``CachedRegistry.age``."""
        with self._lock:
            now, confirmed_at = self._monotonic(), self.confirmed_at(name)
            if confirmed_at == float("-inf"):
                return None
            times = [now if self.is_up_to_date(name) else confirmed_at]
            reported = self._copied_at if self._has_all or name in self._watched else {}
            # A region that the filter names counts even without an instance.
            named = dict(self.query).get("datacenter", LOCAL)
            if self._has_all and named in reported:
                times.append(reported[named])
            for each in self._services if name is None else (name,):
                service = self._services[each]
                regions = set(map(region_of, self.get(each, caller)))
                times += map(service.listed_at, regions)
                for region in {*regions, named} - {LOCAL}:
                    known = [source[region] for source in (reported, service.copied_at) if region in source]
                    if known:
                        times.append(max(known))
                    elif region in regions:
                        return None
            return now - min(times)

    def note_read(self, name: str | None, now: float) -> None:
        """Protects the view and the service from being dropped as unused. A read that fails counts too."""
        self.read_at = now
        service = self._services.get(name or "")
        if service is not None:
            service.read_at = now

    def note_outage(self, name: str | None) -> None:
        """Notes that no member has responded to a request for this service, or for all."""
        with self._lock:
            if not self.is_live and self.confirmed_at(name) > float("-inf"):
                self._cut.note_failure(self.confirmed_at(name))

    def get(self, name: str, caller: Caller | None = None) -> Records:
        """The instances of one service: healthy ones first, then by id."""
        service = self._services.get(name)
        if service is None:
            return ()
        now = self._monotonic()
        if now >= service.drop_at:
            with self._lock:
                service.drop_missing(now)
        return service.records(caller)

    def refusal(self, name: str, caller: Caller | None) -> str:
        """See ``refusal_of``."""
        service = self._services.get(name)
        return "" if service is None else service.refusal(caller)

    def all(self, caller: Caller | None = None) -> Records:
        """The instances of all services by name, then as ``get``."""
        version, now = self._version, self._monotonic()
        known_version, valid_until, records = self._everything.get(caller, (-1, 0.0, ()))
        if known_version == version and now < valid_until:
            return records
        services = sorted(list(self._services.items()), key=lambda item: item[0])
        records = tuple(record for name, _ in services for record in self.get(name, caller))
        self._everything[caller] = (version, min((service.drop_at for _, service in services), default=float("inf")), records)
        return records

    def load(
        self,
        name: str | None,
        records: Sequence[Any],
        revision: int,
        requested_at: float,
        copy_age: float | None = None,
        visibility: str = "",
    ) -> None:
        """Takes the response to a request for one service, or for all. The watch continues from there."""
        with self._lock:
            self._cut.note_contact(self._monotonic())
            if name is not None and name not in self._services:
                self._services[name] = self._new_service(requested_at)
                self._grow(requested_at)
            if self._latest_revision >= 0 and abs(revision - self._latest_revision) > _MAX_CHANGES:
                self._is_mixed = True
                self._renew_watch()
            if self._visibility is None:
                self._visibility = visibility
            elif self._visibility != visibility:
                self._visibility = _SEVERAL_VISIBILITIES
                self._cut.forget()
                self._renew_watch()
            self._latest_revision = revision
            found = _by_service(map(read_only, records))
            for each in {*self._services, *self._reported.names, *found} if name is None else (name,):
                is_new_cluster = abs(revision - self._revision_of(each)) > _MAX_CHANGES
                self._replace(each, found.get(each, ()), revision, is_new_cluster)
            if name is None:
                self._listed_at = max(self._listed_at, requested_at)
                self._position = revision if self._position < 0 else self._position
            else:
                service = self._services[name]
                service.confirmed_at = max(service.confirmed_at, requested_at)
            if copy_age is not None:
                self._note_copies(name, records, requested_at - copy_age)
            self._version += 1

    def _note_copies(self, name: str | None, records: Sequence[ServiceRecord], copied_at: float) -> None:
        """A response has only the age of its oldest copy, so that age stands for each of its regions."""
        times = self._copied_at if name is None else self._services[name].copied_at
        named = dict(self.query).get("datacenter", LOCAL)
        for region in {*map(region_of, records), named} - {LOCAL, *_SEVERAL_REGIONS}:
            times[region] = max(copied_at, times.get(region, copied_at))

    def _revision_of(self, name: str) -> int:
        """All changes of the service through this revision are included; -1 if it is unknown."""
        service = self._services.get(name)
        revision = -1 if service is None else service.revision
        return max(revision, self._position) if self._has_all or name in self._watched else revision

    def _replace(self, name: str, found: Sequence[ServiceRecord], revision: int, is_new_cluster: bool) -> None:
        """Takes the whole state of one service."""
        # A view of all forgets a service without instances, and with it the revision of its end.
        known = self._revision_of(name) if self._has_all else self._services[name].revision
        if revision < known and not is_new_cluster:
            return  # a later response or event has arrived
        self._reported.replace(name, found)
        service = self._services.setdefault(name, self._new_service())
        # A service that registers again is up, so a view of another status would not notice.
        is_lost = is_new_cluster and "status" not in dict(self.query)
        told = told_in(found) if found else None
        if told and told.caller:
            self._on_told(told.caller)
        if known >= 0 and is_lost:
            # Instances that a restored backup lists and the view does not have ended since. The others are soon `up` again.
            found = [record for record in found if record["status"] != "unknown" or record in service]
        included = [record for record in found if self._includes(record, service)]
        found = included if is_new_cluster else service.with_awaited(found, included, self._monotonic())
        kept = self._keep.after_loss(self.confirmed_at(name), self._monotonic())
        service.note_state(told, is_lost)
        service.replace(found, revision, kept if is_lost else None)
        if self._has_all and not service:
            del self._services[name]

    def _includes(self, record: ServiceRecord, service: ViewedService) -> bool:
        """Whether an instance meets a filter by ``up`` or ``serving``.

        After a restart of the whole registry, each instance is ``unknown`` until its next heartbeat. The presumed
        statuses count, and a view of ``up`` also keeps the other instances that it already has.
        """
        if self._own_status == "serving":
            return is_serving(record)
        status = traffic_status(record)
        return not self._own_status or status == "up" or (status == "unknown" and record in service)

    def _grow(self, now: float) -> None:
        """Includes a new service in the watch, and drops those that nobody reads any more."""
        idle_seconds = self._keep.idle_limit(is_full=len(self._services) > MAX_SERVICES)
        for name, service in list(self._services.items()):
            if now - service.read_at >= idle_seconds:
                del self._services[name]
                self._reported.replace(name, ())
        self._renew_watch()

    def _renew_watch(self) -> None:
        self._needs_new_watch = True
        # The thread begins another watch. One that has not begun goes on until its first event: if services are added all the
        # time, none would ever begin.
        if self._watch is not None and self._watch.is_connected:
            self._watch.close()

    def _next_watch(self) -> tuple[Watch, frozenset[str]]:
        """A watch of all services that are known now, from where the least known one needs it."""
        self._arriving, self._is_new_cluster, self._needs_new_watch = [], self._is_mixed, False
        names = [] if self._has_all else sorted(self._services)
        begin = self._position if self._has_all else min(map(self._revision_of, names), default=-1)
        # A watch that cannot name all services is one of the whole registry. The view ignores the others.
        named = names if len(names) <= MAX_SERVICES else []
        query = (*self.query, *(("service", name) for name in named), *([("grouped", "true")] if self._wants_groups else []))
        self._wants_groups = True
        initial, from_revision = (True, None) if begin < 0 or self._is_mixed else (False, begin)
        watch = Watch(self._calls, query, initial, from_revision, None, self._interrupted, self._max_seconds, self._visibility)
        return watch, frozenset(names)

    def _run(self) -> None:
        try:
            while not (self._is_closed or self._calls.is_closed):
                with self._lock:
                    watch, names = self._next_watch()
                    self._watch = watch
                if self._is_closed:
                    break
                with watch:
                    for event in iter(watch.next_of_any_type, None):
                        self._take(event, names)
                        if not self._wants_groups or (self._needs_new_watch and not watch.has_ready):
                            break
                time.sleep(_GROWTH_SECONDS)
        except Exception as problem:
            self.problem = problem
            _logger.info("instances are not watched, but requested again: %s", problem)
        finally:
            self.is_watching = False
            self._on_change()

    def _interrupted(self, problem: Exception) -> None:
        self.problem = problem
        with self._lock:
            # Further failures of the watch prove no cut, because requests may work meanwhile.
            if self._has_delivered:
                now = self._monotonic()
                self._cut.note_failure(self._event_at if now - self._event_at > _PROGRESS_SECONDS else now)
            self._has_delivered = False
        self._on_change()

    def _take(self, event: WatchEvent, names: frozenset[str]) -> None:
        is_covered = self._has_all or event.name in names
        with self._lock:
            self._has_delivered = True
            self._cut.note_contact(self._monotonic())
            if event.type == "current":
                if is_covered:
                    self._arriving.append(_listed(event))
                return
            if event.type == "compacted":
                self._is_new_cluster = event.new_cluster
                return
            revision = event.revision or 0
            if event.type == "synced":
                found = _by_service(self._arriving)
                self._arriving = []
                if self._visibility not in (None, event.visibility):
                    self._cut.forget()
                self._visibility = event.visibility
                self._is_mixed = self._is_mixed and self._needs_new_watch
                # The state says nothing about services that the watch does not cover.
                known = {*self._services, *self._reported.names, *found}
                for name in known if self._has_all else names.intersection(self._services):
                    self._replace(name, found.get(name, ()), revision, self._is_new_cluster)
            elif event.record is not None and is_covered:
                self._change(event, revision)
                if not self._wants_groups:
                    return  # the next watch repeats this change with its whole record
            if revision >= self._ungrouped_through:
                self._ungrouped_through, self._needs_new_watch = float("inf"), True
            self._position = self._latest_revision = revision
            self._version += 1
            self._watched = names
            self._event_at = self._monotonic()
            self._copied_at.update((region, self._event_at - age) for region, age in event.copy_ages)
        self._on_change()

    def _change(self, event: WatchEvent, revision: int) -> None:
        name = event.name or ""
        service = self._services.get(name)
        if service is None:
            if not self._has_all:
                return  # not read any more
            service = self._services[name] = self._new_service()
        # A watch that began before the latest request repeats what that showed.
        if revision > service.revision:
            is_grouped = event.type == GROUPED
            if is_grouped and event.record is not None:
                event = WatchEvent("status", self._reported.complete(event.record), revision)
                if event.record is None:
                    self._wants_groups, self._ungrouped_through = False, revision
                    return
            record = _listed(event)
            # A group has no claims, and those in the record that completes it may be outdated.
            if not is_grouped:
                service.note_event(record)
                if "caller" in record:
                    self._on_told(record["caller"])
            self._reported.note(record, event.matches)
            matches = event.matches and self._includes(record, service)
            has_left = event.type == "deregistered" or (event.record is not None and event.record.get("matches") is False)
            if has_left or not service.put_off(record, matches, revision, self._monotonic()):
                service.change(record, matches, revision)
        elif event.type == "deregistered":
            service.stop_awaiting(_listed(event))
        if self._has_all and not service:
            del self._services[name]


def _by_service(records: Iterable[ServiceRecord]) -> dict[str, list[ServiceRecord]]:
    services: dict[str, list[ServiceRecord]] = {}
    for record in records:
        services.setdefault(record["name"], []).append(record)
    return services


def _listed(event: WatchEvent) -> ServiceRecord:
    """The record as a list shows it."""
    record: dict[str, Any] = dict(event.record or {})
    record.pop("changed", None)
    record.pop("matches", None)
    listed: ServiceRecord = read_only(record)
    return listed
