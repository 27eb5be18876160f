"""Types of the results and refusals of drains. They are plain dictionaries at run time."""

from __future__ import annotations

from typing import List

from .typed_dict import TypedDict


class InstanceKey(TypedDict):
    name: str
    id: str


class NodeMaintenance(TypedDict):
    """The result of the drain of a node. ``instances`` includes the instance that stands for the node itself."""

    node: str
    draining: bool
    instances: List[InstanceKey]
    revision: int


class _OptionalOfUncountedInstance(TypedDict, total=False):
    #: When the instance got into this state. It is absent if the registry does not know that.
    since: str


class UncountedInstance(_OptionalOfUncountedInstance):
    """An instance that does not count towards a minimum. ``why`` is ``draining``, ``warning``, ``unhealthy`` or ``unknown``."""

    id: str
    why: str


class Shortfall(TypedDict):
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
