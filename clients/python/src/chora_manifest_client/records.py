"""Types of the responses. They are plain dictionaries at run time."""

from __future__ import annotations

from typing import Any, Dict, Iterable, List, Optional

from .causes import ClusterEvent, Judged, ServiceFact
from .typed_dict import TypedDict


class _CheckBase(TypedDict):
    #: ``http``, ``tcp``, ``grpc``, ``mcp`` or ``ttl``. The last one is not probed: it passes while heartbeats arrive.
    #: Reads also show the type ``reported``, for a check that the host agent of the instance runs.
    type: str


class _CheckOptions(TypedDict, total=False):
    #: For ``http``.
    method: str
    #: For ``grpc``. A URL has its scheme.
    tls: bool
    tls_skip_verify: bool
    tls_server_name: str
    #: Removes the instance when the check has been critical for so many seconds, also a permanent one.
    remove_after: float
    #: An ``http`` check with this option treats a redirect as a failure.
    disable_redirects: bool
    #: Failed probes in a row that make the check critical. Default: 1.
    failures_before_critical: int
    #: Failed probes in a row that make the check a warning. By default, failures cause no warning.
    failures_before_warning: int
    #: Successful probes in a row that make the check pass again. Default: 1.
    success_before_passing: int


class CheckSettings(_CheckOptions, total=False):
    #: Unique in the instance. Default: the type.
    id: str
    #: A URL or a path for ``http`` and ``mcp``, ``host:port`` for ``tcp`` and ``grpc``. Default: the interface of its type.
    target: str
    interval: float
    timeout: float
    #: No read returns these two.
    headers: Dict[str, str]
    body: str


class Check(_CheckBase, CheckSettings, total=False):
    """A health check of a registration, such as ``{"type": "http", "target": "/health"}``. Times are in seconds."""


class _OptionalOfCheckRecord(TypedDict, total=False):
    #: The check was defined for the node of the instance. Absent otherwise.
    of_node: bool


class CheckRecord(_CheckBase, _CheckOptions, _OptionalOfCheckRecord):
    """A health check and its result. ``status`` is ``passing``, ``warning``, ``critical`` or ``unknown``."""

    id: str
    target: str
    interval: float
    timeout: float
    status: str
    #: The status or error that the probe got.
    output: str
    #: When it got its status.
    since: str


class OptionalFields(TypedDict, total=False):
    """The fields of a registration that ``register`` and ``registered`` take as keywords, and that most instances lack."""

    checks: Optional[Iterable[Check]]
    permanent: bool
    candidate: bool
    confirms_handover: Optional[bool]


class _ServiceRecordBase(TypedDict):
    name: str
    id: str
    version: str
    interfaces: Dict[str, str]
    metadata: Dict[str, Any]
    status: str
    last_heartbeat: str
    registered_at: str
    revision: int


class ServiceRecord(_ServiceRecordBase, total=False):
    """One instance of a service. ``status`` is ``up``, ``unhealthy`` or ``unknown``; times are RFC 3339 in UTC."""

    lease_id: int
    ttl: Dict[str, float]
    #: An operator drains the instance: use another one while one is up. Absent otherwise.
    draining: bool
    #: Share of the requests, relative to the other instances of the service. Absent if it is 100.
    weight: int
    #: The drain is Consul's maintenance mode, so the instance is no reason to choose its region. Absent otherwise.
    maintenance: bool
    #: They decide the status. Absent if it has none.
    checks: List[CheckRecord]
    #: It stays until it is deregistered. Absent otherwise.
    permanent: bool
    #: The instance takes part in the election of a leader. Absent otherwise.
    candidate: bool
    #: The next leader waits until this candidate has confirmed that it has stopped. Absent otherwise.
    confirms_handover: bool
    #: The instance is the leader of its service and environment. Absent otherwise.
    leader: bool
    #: The fencing token of the leader. Other instances have none.
    leader_token: int
    #: The name of the source that owns the instance, such as a Kubernetes cluster. Absent for other instances.
    source: str
    #: The region from which the instance was copied. Absent for a local instance.
    datacenter: str
    #: How far that region is; ``datacenter="nearest"`` prefers the lowest distance. Absent for a local instance.
    distance: int
    #: The source of the instance reports that a check has a warning. Absent otherwise.
    warning: bool
    #: ``up``, ``warning`` or ``unhealthy``. After a restart of the registry, an ``unknown`` instance gets the traffic of this
    #: state: the state from before, or ``unhealthy`` if its heartbeats are overdue. Absent once there is a new observation.
    presumed: str
    #: True if only the grace of a mass silence keeps the instance in traffic. Otherwise absent.
    in_grace: bool
    #: The name in Consul's API in lower case, such as ``pay_api``. Absent unless that differs from ``name``.
    consul_name: str
    #: The environments that claim the service. Absent unless another environment than the instance's does. This field and
    #: the next two can change without a new revision, so in a cache they are as old as the record.
    claims: List[str]
    #: ``all`` or ``development``, if the members share this instance without an environment with those callers.
    shared_with: str
    #: Who has asked, as the member knows from the caller's host agent or token. Absent if that changes no choice.
    caller: str


class Maintenance(TypedDict):
    """What an operator has set for an instance."""

    name: str
    id: str
    draining: bool
    weight: int
    revision: int


class ServiceSummary(Judged):
    """One service of the catalog. It is ``up`` if one of its instances is. ``versions`` begin with the newest."""

    name: str
    status: str
    versions: List[str]
    instances: int
    instances_up: int
    instances_unhealthy: int
    instances_unknown: int
    #: Instances that an operator has drained, in any status.
    instances_draining: int
    #: Number of instances of each version.
    version_counts: Dict[str, int]
    #: Interface types. At most 20, as ``owners`` and ``tags``.
    interfaces: List[str]
    owners: List[str]
    tags: List[str]
    dependencies: List[str]
    #: Number of other services that depend on it directly.
    dependents: int
    #: Time of its last change, heartbeats excluded. ``None`` if it is not known.
    changed_at: Optional[str]


class _LastInstanceBase(TypedDict):
    id: str
    version: str
    #: When it was removed.
    at: str


class LastInstance(_LastInstanceBase, total=False):
    #: For the instance of a host agent, a name such as "web on h1".
    label: str


class UpCount(TypedDict):
    at: str
    up: int


class EnvironmentCounts(TypedDict):
    environment: str
    instances: int
    instances_up: int
    instances_expired: int


class Unserved(TypedDict):
    """The interfaces that have no instance of a service to return, and the states of its instances."""

    interfaces: List[str]
    states: List[str]


class _OptionalOfProblem(Judged, total=False):
    #: Present if the service has instances that are not unhealthy, and some interface still has none to return.
    unserved: Unserved
    #: The current facts about the service. Only the 100 worst problems have them.
    facts: List[ServiceFact]


class Problem(_OptionalOfProblem):
    """A service that needs attention.

    ``kind`` is ``missing``, ``down``, ``unhealthy``, ``expired``, ``flapping``, ``unserved``,
    ``below_minimum`` or ``failing_calls``.
    """

    service: str
    kind: str
    instances: int
    instances_up: int
    #: Crashed or expired in the last hour, and not replaced.
    instances_expired: int
    #: The same numbers for each environment, production first.
    environments: List[EnvironmentCounts]
    #: Ids of the instances with the problem. At most 10.
    affected: List[str]
    affected_total: int
    #: When it began. ``None`` if it is not known.
    since: Optional[str]
    #: When the next unhealthy instance will be removed unless it sends a heartbeat. Removals by probes are not foreseen.
    removal_at: Optional[str]
    #: Services that depend on it directly. At most 10.
    dependents: List[str]
    dependents_total: int
    #: The last instance of a service that has none.
    last_seen: Optional[LastInstance]
    #: Number of instances that were up in the last 30 minutes: the first value, and each change.
    up_history: List[UpCount]


class FailedRegion(TypedDict):
    """A region of which most instances failed, those of at least three services, while the other regions are better."""

    region: str
    #: Unhealthy, or removed in the last hour for missing heartbeats or a failing check, and not replaced.
    instances: int
    #: Instances that have not failed.
    instances_left: int
    #: Number of services that the failed instances belong to.
    services: int
    #: When half of the failed instances had become unhealthy.
    since: Optional[str]


class EnvironmentState(TypedDict):
    """An environment or a preview that has an instance or a problem."""

    environment: str
    #: The number of its own services that are in trouble.
    problems: int


class _OptionalOfOverview(TypedDict, total=False):
    #: The environment that the query has named.
    environment: str
    #: All environments, whatever the query has named, with production first.
    environments: List[EnvironmentState]
    #: At most 10 nodes that need attention, each with its ``node``, ``address``, ``kind``, ``services`` and ``since``.
    node_problems: List[Dict[str, Any]]
    node_problems_total: int
    #: At most 10 nodes that are drained or in maintenance, each with its ``node`` and ``text``.
    drained_nodes: List[Dict[str, Any]]
    drained_nodes_total: int
    #: At most 10 notes on a ``min_up`` that is not met or blocks every drain, each with its ``service`` and ``text``.
    minimum_notes: List[Dict[str, Any]]
    minimum_notes_total: int
    #: Number of instances that are up or presumed up, and do not drain.
    instances_serving: int
    #: At most 10 drained instances, without those that only drain with their node.
    drained_instances: List[Dict[str, Any]]
    #: Number of all such instances. Absent if there is none.
    drained_instances_total: int
    #: Groups of instances that fell silent together, at most 10.
    silences: List[Dict[str, Any]]
    #: The starting or failed instances of at most 10 services that need no attention.
    service_notes: List[Dict[str, Any]]
    #: Number of all such notes. Absent if there is none.
    service_notes_total: int
    #: At most 10 long-running services whose instances have all stopped cleanly.
    vanished_services: List[Dict[str, Any]]
    #: Number of all such services. Absent if there is none.
    vanished_services_total: int
    #: Number of instances that the problems and the vanished services lack, and that are no longer registered.
    instances_lost: int
    #: The number of serving ``instances`` that nothing checks, at most 10 of their ``services``, and ``services_total``.
    not_checked: Dict[str, Any]
    #: Number of previews that have an instance. Absent if there is none.
    previews_total: int


class Overview(_OptionalOfOverview):
    """What is registered, and what needs attention."""

    at: str
    services: int
    #: Services that have no instance, and that others depend on or did until they expired.
    services_missing: int
    instances: int
    instances_up: int
    instances_unhealthy: int
    instances_unknown: int
    #: At most 10, those with the most failed instances first.
    failed_regions: List[FailedRegion]
    #: The worst 100 first, worst first. The others, at most 10,000 in all, have only their kind and their numbers.
    problems: List[Problem]
    problems_total: int
    #: Instances removed before this time are missing in ``problems``; None if the member knows the whole last hour.
    failures_known_since: Optional[str]


class Finding(TypedDict):
    """Something that is wrong with a member or its cluster. The ``code`` stays the same across releases."""

    code: str
    members: List[str]
    message: str


class HealthReport(TypedDict, total=False):
    """Health of one member and its cluster. ``status`` is ``healthy`` or ``unhealthy``, the latter with a ``reason``."""

    status: str
    reason: str
    findings: List[Finding]
    version: str
    uptime_seconds: float
    services_registered: int
    services_healthy: int
    services_unhealthy: int
    services_unknown: int
    storage_backend: str
    storage_healthy: bool
    node: str
    #: ``None`` while the member knows no leader, although the declared type does not say so.
    leader: str
    term: int


class _OptionalOfWatcherRecord(TypedDict, total=False):
    #: ``xds`` for a gRPC client that follows the service through xDS. Absent for a watch or a long poll.
    kind: str
    #: The node id and the gRPC library that an xDS client reports.
    agent: str


class WatcherRecord(_OptionalOfWatcherRecord):
    """A watch or long poll that includes a service."""

    #: The member that serves it.
    member: str
    #: IPv4 address, or the first 64 bits of the IPv6 address.
    client: str
    since: str


class FigureValues(TypedDict):
    """Load of one member, oldest value first. ``None`` means unknown, or nothing to measure. Times are the 99th percentile."""

    heartbeats_per_second: List[Optional[float]]
    writes_per_second: List[Optional[float]]
    commit_ms: List[Optional[float]]
    sync_ms: List[Optional[float]]
    event_loop_delay_ms: List[Optional[float]]
    watchers: List[Optional[float]]
    memory_bytes: List[Optional[float]]
    log_entries: List[Optional[float]]


class FigureHistory(TypedDict):
    """Load of all members over the last two minutes. ``to`` is the time of the last values."""

    interval_seconds: float
    to: str
    #: Sum of all members. null if most of them are unknown.
    heartbeats_per_second: List[Optional[float]]
    #: Sum of all members. null if most of them are unknown.
    writes_per_second: List[Optional[float]]
    #: By the id of the member.
    members: Dict[str, FigureValues]


class WatchedRecord(ServiceRecord, total=False):
    """A record in an event of a watch. ``status`` is ``down`` if the instance is no longer registered."""

    #: Which parts differ from before: ``status``, ``lease_id``, ``version``, ``interfaces``, ``metadata``, ``ttl``,
    #: ``draining``, ``weight``, ``permanent``, ``checks``, ``maintenance``, ``warning``, and ``presumed`` if the status
    #: stays the same.
    changed: List[str]
    #: ``False`` if the instance no longer meets the filter of the watch.
    matches: bool


class _OptionalOfPastChange(TypedDict, total=False):
    #: Why the change happened, as its requester said or as the registry observed. It is absent if nothing says why.
    reason: str


class PastChange(_OptionalOfPastChange):
    """One change, or several equal ones of a service. ``type`` is as in the events of a watch."""

    type: str
    revision: int
    at: str
    #: Who asked for the change: the address of the client, or ``member NAME``. ``None`` for changes of the status, for
    #: expiry, and if the changes of a group have different ones.
    actor: Optional[str]
    #: The instance after the change.
    record: WatchedRecord
    #: Earlier values of the fields in ``record["changed"]``. ``None`` for a new instance.
    before: Optional[Dict[str, Any]]
    #: Number of changes. The other fields are those of the latest.
    count: int
    #: Number of instances that changed.
    instances: int
    #: Number of instances that the service had afterwards. ``None`` if it is not known.
    service_instances: Optional[int]
    first_revision: int
    first_at: str


class ChangesInInterval(TypedDict):
    """Number of changes after a time. ``failures`` are instances that became unhealthy, expired or crashed."""

    at: str
    changes: int
    failures: int


class _OptionalOfHistoryPage(TypedDict, total=False):
    #: The events of the registry itself in the time span of this page, latest first, if the call asked for them.
    cluster_events: List[ClusterEvent]


class HistoryPage(_OptionalOfHistoryPage):
    """Past changes, latest first. ``total``, ``failures`` and ``intervals`` count those on all pages."""

    changes: List[PastChange]
    total: int
    failures: int
    #: The registry remembers all changes after this revision and time.
    begins_after: int
    begins_at: str
    #: For ``before``: gets the next page. ``None`` on the last one.
    next: Optional[int]
    #: All matching changes that the member has after this time are on this page or an earlier one.
    searched_back_to: str
    #: Oldest first. Intervals without changes are omitted.
    intervals: List[ChangesInInterval]
    interval_seconds: float


class _SearchHitBase(TypedDict):
    kind: str
    match: str


class SearchHit(_SearchHitBase, total=False):
    """Something that contains a text. ``kind`` is ``service``, ``instance``, ``tag``, ``owner`` or ``region``.

    ``match`` is the value with the text, such as an address.
    """

    service: str
    instance: str
    status: str
    #: Number of services with this tag, owner or region.
    services: int


class ServiceNode(Judged):
    """A service is ``up`` while one of its instances is. ``dependencies`` are those of all its instances."""

    name: str
    status: str
    instances: int
    instances_up: int
    instances_unhealthy: int
    dependencies: List[str]


# Written as a call, because "from" is a keyword.
DependencyEdge = TypedDict("DependencyEdge", {"from": str, "to": str})


class MissingService(Judged):
    """A dependency that is not registered."""

    name: str
    required_by: List[str]


class _OptionalOfGraph(TypedDict, total=False):
    #: Each preview by itself, with ``environment``, ``base``, ``since``, ``services`` and ``missing``.
    previews: List[Dict[str, Any]]
    #: The services that run both in a preview and elsewhere, with their counts and dependencies outside the previews.
    outside_previews: List[ServiceNode]


class DependencyGraph(_OptionalOfGraph):
    """Dependencies between services. All lists are sorted by name.

    ``cycles`` has one cycle for each group of services that depend on each other. ``startup_order`` has levels: the services
    of a level can start together, after those of the levels before.
    """

    services: List[ServiceNode]
    edges: List[DependencyEdge]
    missing: List[MissingService]
    cycles: List[List[str]]
    startup_order: List[List[str]]


class _OptionalOfRelated(Judged, total=False):
    #: Present if only previews need this dependency, so ``ready`` ignores it.
    only_for_previews: bool


class RelatedService(_OptionalOfRelated):
    """A dependency or a dependent. ``status`` may be ``missing``. ``direct`` is false if it is related only through others."""

    name: str
    status: str
    instances: int
    instances_up: int
    instances_unhealthy: int
    direct: bool


class ServiceDependencies(Judged):
    """The dependencies of a service. ``ready`` is true while all of them serve."""

    name: str
    status: str
    transitive: bool
    dependencies: List[RelatedService]
    ready: bool


class ServiceDependents(Judged):
    """The services that depend on a service."""

    name: str
    status: str
    transitive: bool
    dependents: List[RelatedService]
