"""Types of the responses that say why something happened. They are plain dictionaries at run time."""

from __future__ import annotations

from typing import Any, Dict, List

from .typed_dict import TypedDict


class _VerdictBase(TypedDict):
    #: Such as ``up``, ``degraded`` or ``down``. ``docs/verdicts.md`` has all states, and a later release can add more.
    state: str
    needs_attention: bool
    #: The local instances that are up and do not drain.
    serving: int
    #: The local instances that are unhealthy, or that were lost and whose places are still vacant.
    failed: int


class EnvironmentVerdict(_VerdictBase, total=False):
    """Whether a service is up in one environment."""

    environment: str
    #: Number of serving instances that have neither heartbeats nor a check of their own.
    not_checked: int
    #: The minimum of serving instances, if the service declares one.
    min_up: int
    #: True if the instances name no environment, and only count as production.
    environment_assumed: bool
    #: The verdict also holds for these callers if their environment lacks the service: ``all``, or ``development``.
    shared_with: str
    #: True if production does not claim the service, so that callers without an environment get the others too.
    unclaimed: bool
    #: Number of instances that count towards min_up, if it differs from serving.
    counting: int
    #: Number of new or restarted instances that are not ready yet.
    starting: int
    #: Version of the newest instance that has not become ready.
    starting_version: str
    #: Number of instances that usually serve, if fewer serve now.
    served_before: int
    #: What became of the instances that lack. Each group has a ``kind``, a ``fate``, a ``count`` and ``since``.
    vacancies: List[Dict[str, Any]]
    #: The latest crash or expiry that has cost nothing, because an additional instance served.
    spare_failure: Dict[str, str]
    #: True if the service had served for an hour or more, and now has no instance.
    vanished: bool
    #: True if ``expect`` with the number ``serving`` would end the alarm.
    ends_with_expect: bool
    #: Present while the reports of callers raise an alarm. Its ``text`` says who saw what.
    failing_calls: Dict[str, Any]
    #: At most 10 drained instances, with restarts first.
    drained: List[Dict[str, Any]]
    #: The ``kind`` of a failure and its ``instance``, and possibly its ``label``, ``reason``, ``refused_from`` or ``node``.
    failure: Dict[str, str]
    #: The peer region that serves instead, or that has this state.
    region: str
    #: The ``interfaces`` that return no instance, and the ``states`` of the instances.
    unserved: Dict[str, List[str]]


class Verdict(EnvironmentVerdict, total=False):
    """Whether a service is up in the environment that matters most."""

    others: List[EnvironmentVerdict]


class Judged(TypedDict, total=False):
    """Copies from other regions have no verdict.

    The registry for tests gives one only to the problems of its overview.
    """

    verdict: Verdict


class _ServiceFactBase(TypedDict):
    #: Such as ``loss``, ``node`` or ``calls``. ``docs/verdicts.md`` has all kinds, and a later release can add more.
    kind: str
    #: The instance, the node or the service that the fact is about.
    subject: str
    #: The fact in sentences. It can contain text from clients, such as the output of a check.
    text: str


class ServiceFact(_ServiceFactBase, total=False):
    """One thing that the registry knows about the present of a service."""

    #: When the fact began or last happened. The key is absent if that was not recorded.
    at: str
    #: The environment of the verdict to which the fact belongs.
    environment: str
    #: What the fact rests on, such as ``crash`` or ``calls``. A later release can add values.
    seen: str
    #: The service that the fact is about, if that is another one than the service of the report.
    service: str
    #: The ids of at most 20 instances that the fact is about, and the number of all.
    instances: List[str]
    instances_total: int
    #: At most 20 services that have reported the calls.
    callers: List[str]
    #: The attempts at those instances in the latest reports, and how many of them have failed.
    calls: int
    failures: int
    #: The node or the address that the failing instances share.
    host: str
    #: When an outage ended.
    until: str
    #: The text in pieces with a ``kind``, such as ``words`` or ``time``, and a ``text``. Absent if it has only words.
    parts: List[Dict[str, str]]


class Expectation(TypedDict):
    """How many instances of a service should serve in an environment, and how many do."""

    name: str
    environment: str
    count: int
    serving: int


class _ClusterEventBase(TypedDict):
    #: The position among the cluster's events. It grows by one with each event, and is the same on all members.
    number: int
    type: str
    #: The time of the event, or the end of the period that it describes.
    at: str
    #: The revision of the registry at the event. The changes that the event caused have greater revisions.
    revision: int
    #: One sentence that describes the event for people.
    text: str


class ClusterEvent(_ClusterEventBase, total=False):
    """An event of the registry itself.

    ``type`` is ``leader_changed``, ``no_leader``, ``restarted``, ``restored``, ``member_added``, ``member_removed``,
    ``member_changed``, ``lease_clock_slow``, ``drain_dropped``, ``mass_silence``, ``mass_silence_ended`` or ``expected``.
    A later release can add types.
    """

    #: The start of the period that the event describes. It is absent for an event without a duration.
    since: str
    #: The member that the event is about, such as the new leader.
    member: str
    #: Only an ``expected`` event has a service, an environment, a count, and the caller who stated that count.
    service: str
    environment: str
    count: int
    actor: str


class _FactBase(TypedDict):
    kind: str
    at: str
    #: One sentence, without the time. It can contain text from clients, such as the output of a check.
    text: str


class Fact(_FactBase, total=False):
    """One recorded fact of an explanation.

    ``kind`` is ``evidence`` for the first sign of the outage, ``change`` for what happened shortly before it, and ``effect``
    for what followed from it.
    """

    #: The service that the fact is about. It is absent for an event of the registry itself.
    service: str
    #: Who requested the change. It is absent if nobody did.
    actor: str


class _RecordedChangeBase(TypedDict):
    #: When the first of the equal changes happened.
    at: str
    #: Such as ``release``, ``restart`` or ``stop``. A later release can add kinds.
    kind: str
    #: What has changed, for people: a service, a node or the registry.
    subject: str
    #: The change in a few words. It can contain text from clients, such as the output of a check.
    text: str


class RecordedChange(_RecordedChangeBase, total=False):
    """One row in the table of changes. It stands for all equal changes of one subject, and claims no cause."""

    #: When the last of the changes happened. The key is absent if that is ``at`` too.
    until: str
    #: The service, or at most 20 nodes, that have changed. Both keys are absent for the registry itself.
    service: str
    nodes: List[str]
    #: The ids of at most 20 instances that have changed, and the number of all.
    instances: List[str]
    instances_total: int
    #: The version, the environment or the address before and after the change, if all the instances share it.
    before: str
    after: str
    #: At most 20 of those who requested the changes.
    actors: List[str]


class _StatementBase(TypedDict):
    #: ``verdict``, ``fact``, ``history`` or ``advice``. A later release can add kinds.
    kind: str
    text: str


class Statement(_StatementBase, total=False):
    """One part of the summary of an explanation."""

    #: The text in pieces with a ``kind``, such as ``words`` or ``time``, and a ``text``. Absent if it has only words.
    parts: List[Dict[str, str]]


class _LeadershipBase(TypedDict):
    #: The same facts in sentences, with the reason of the last change.
    text: str


class Leadership(_LeadershipBase, total=False):
    """Says which instance leads a service in one environment, or why none does."""

    #: The environment is absent for the candidates that have none.
    environment: str
    #: The id of the instance that leads. It is absent if no instance leads.
    instance: str
    #: The fencing token of that instance.
    leader_token: int
    #: When the instance was elected, or when the last leader lost its place. It is absent if the history lacks that change.
    since: str
    #: The text in pieces with a ``kind``, such as ``words`` or ``time``, and a ``text``. Absent if it has only words.
    parts: List[Dict[str, str]]


class _ExplanationBase(TypedDict):
    service: str
    #: The answer in sentences. It also says so if there was no outage, or if the history has no cause.
    summary: str
    #: The oldest fact comes first.
    facts: List[Fact]
    #: The services that depend on this service, directly or not, and that failed during its outage.
    affected: List[str]


class Explanation(_ExplanationBase, total=False):
    """Explains an outage of a service from the history.

    ``cause`` is ``crash``, ``release``, ``check``, ``dependency``, ``drain``, ``deregistration``, ``heartbeats``,
    ``source``, ``node`` or ``registry``. A later release can add causes.
    """

    #: The cause is absent if there was no outage, or if the history has no cause.
    cause: str
    #: The guesses that no fact speaks against. The first one is the cause. The key is absent without any.
    likely_causes: List[str]
    #: If a dependency is a likely cause, these are the services from this one to that dependency.
    cause_path: List[str]
    #: This time is absent if there was no outage, or if the outage began before the history.
    began_at: str
    #: This time is absent while the outage lasts.
    ended_at: str
    #: The service's leader in each environment that has candidates. The key is absent without candidates.
    leaders: List[Leadership]
    #: The present verdict. The key is absent for a question about an earlier time.
    verdict: Verdict
    #: The current facts, which the summary states too. The key is absent without any, and for an earlier time.
    current_facts: List[ServiceFact]
    #: At most ten changes from shortly before and during the problem, oldest first. The key is absent without any.
    changes: List[RecordedChange]
    #: If ``changes`` may lack some changes, the history has all of them from this time on.
    more_changes_since: str
    #: The environment that the explanation is about.
    environment: str
    #: The parts of the summary in their order.
    statements: List[Statement]
