"""Types of the runs and refusals of drains. They are plain dictionaries at run time."""

from typing import NotRequired, TypedDict


class UncountedInstance(TypedDict):
    """An instance that does not count towards a minimum. ``why`` is ``draining``, ``warning``, ``unhealthy`` or ``unknown``."""

    id: str
    why: str
    #: When the instance got into this state. It is absent if the registry does not know that.
    since: NotRequired[str]


class RestartRun(TypedDict):
    """One execution of a safe restart, with a random id. While it lives, other restarts of the node are refused."""

    id: str
    #: ``begin`` (the default), ``renew`` (at least every 30 s), ``abandon`` or ``cancel``.
    step: NotRequired[str]
    #: Seconds until the restart is overdue.
    due_in: NotRequired[int]
    #: Seconds for which the instances must at least stay up after the boot.
    hold: NotRequired[int]


class Shortfall(TypedDict):
    """Why a drain was refused. Each list has at most 10 instances, sorted by id."""

    service: str
    environment: str
    min_up: int
    #: Number of the service's instances in the environment, including those that were to be drained.
    instances: int
    #: Ids of the instances that would remain up.
    counting: list[str]
    counting_total: int
    not_counting: list[UncountedInstance]
    not_counting_total: int
    #: The drain would be refused even if all other instances were up.
    impossible: bool
    #: Names such as ``web on h1`` for the ids of host agents' instances.
    labels: NotRequired[dict[str, str]]
    #: The ``id`` of an instance that another run restarts, and ``since`` when. The minimum is then not the cause.
    running: NotRequired[dict[str, str]]
    #: The ``id`` of the instance to restart, and ``since`` when it is down, if it may still recover.
    failing: NotRequired[dict[str, str]]
    #: After so many seconds, the drain may succeed although no instance has changed.
    retry_in: NotRequired[int]
