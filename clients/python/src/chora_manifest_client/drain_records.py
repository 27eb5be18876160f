"""Types of the runs and refusals of drains. They are plain dictionaries at run time."""

from __future__ import annotations

from typing import Dict, List

from .typed_dict import TypedDict


class _OptionalOfUncountedInstance(TypedDict, total=False):
    #: When the instance got into this state. It is absent if the registry does not know that.
    since: str


class UncountedInstance(_OptionalOfUncountedInstance):
    """An instance that does not count towards a minimum. ``why`` is ``draining``, ``warning``, ``unhealthy`` or ``unknown``."""

    id: str
    why: str


class _OptionalOfRestartRun(TypedDict, total=False):
    #: ``begin`` (the default), ``renew`` (at least every 30 s), ``abandon`` or ``cancel``.
    step: str
    #: Seconds until the restart is overdue.
    due_in: int
    #: Seconds for which the instances must at least stay up after the boot.
    hold: int


class RestartRun(_OptionalOfRestartRun):
    """One execution of a safe restart, with a random id. While it lives, other restarts of the node are refused."""

    id: str


class _OptionalOfShortfall(TypedDict, total=False):
    #: Names such as ``web on h1`` for the ids of host agents' instances.
    labels: Dict[str, str]
    #: The ``id`` of an instance that another run restarts, and ``since`` when. The minimum is then not the cause.
    running: Dict[str, str]
    #: The ``id`` of the instance to restart, and ``since`` when it is down, if it may still recover.
    failing: Dict[str, str]
    #: After so many seconds, the drain may succeed although no instance has changed.
    retry_in: int


class Shortfall(_OptionalOfShortfall):
    """Why a drain was refused. Each list has at most 10 instances, sorted by id."""

    service: str
    environment: str
    min_up: int
    #: Number of the service's instances in the environment, including those that were to be drained.
    instances: int
    #: Ids of the instances that would remain up.
    counting: List[str]
    counting_total: int
    not_counting: List[UncountedInstance]
    not_counting_total: int
    #: The drain would be refused even if all other instances were up.
    impossible: bool
