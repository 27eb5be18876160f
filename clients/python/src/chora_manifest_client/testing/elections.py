"""The elections of a registry for tests. The lock of the state protects them."""

import math
from collections.abc import Callable, Iterable
from dataclasses import dataclass

from .record_types import Record

#: The name of a service and the environment of an election.
type Group = tuple[str, str]

LEADER_FIELDS = ("leader", "leader_token")


@dataclass
class _Vacancy:
    """A group whose leader has lost its place."""

    former: Record
    #: It completes the sentence "elected because".
    cause: str
    #: Nobody is elected before this time, unless the former leader confirms that it has stopped.
    waits_until: float | None
    has_resigned: bool


class Elections:
    """Decides who leads. The state records the changes."""

    def __init__(self, now: Callable[[], float]) -> None:
        self._now = now
        self._vacancies: dict[Group, _Vacancy] = {}

    def vacate(self, leader: Record, loss: str, last_heartbeat_at: float | None) -> None:
        """Notes that a leader has lost its place. With a time, the leader may still be at work."""
        is_awaited = last_heartbeat_at is not None and "confirms_handover" in leader
        until = (last_heartbeat_at or 0) + leader["ttl"]["unhealthy_after"]
        waits_until = until if is_awaited and until > self._now() else None
        self._vacancies[_group_of(leader)] = _Vacancy(leader, f"{leader['id']} {loss}", waits_until, loss == "resigned")

    def confirm(self, name: str, instance_id: str, field: str, value: int) -> bool:
        """Ends the handover of the former leader that had this value in ``field``: ``leader_token`` or ``lease_id``."""
        for vacancy in self._vacancies.values():
            former = (vacancy.former["name"], vacancy.former["id"], vacancy.former[field])
            if vacancy.waits_until is not None and former == (name, instance_id, value):
                vacancy.waits_until = None
                return True
        return False

    def postpone(self, seconds: float) -> None:
        """Gives the handovers back the time in which no confirmation could arrive."""
        for vacancy in self._vacancies.values():
            if vacancy.waits_until is not None:
                longest = self._now() + vacancy.former["ttl"]["unhealthy_after"]
                vacancy.waits_until = min(longest, vacancy.waits_until + seconds)

    def seconds_to_next_handover(self) -> float:
        ends = [vacancy.waits_until for vacancy in self._vacancies.values() if vacancy.waits_until is not None]
        return min(ends, default=math.inf) - self._now()

    def winners(self, instances: Iterable[Record]) -> list[tuple[Record, str]]:
        """The candidates that become leaders now, each with the reason for the history."""
        for vacancy in self._vacancies.values():
            if vacancy.waits_until is not None and vacancy.waits_until <= self._now():
                vacancy.cause, vacancy.waits_until = f"{vacancy.cause} and did not confirm the handover in time", None
        groups: dict[Group, list[Record]] = {}
        for record in instances:
            if "leader" in record or ("candidate" in record and record["status"] == "up" and "draining" not in record):
                groups.setdefault(_group_of(record), []).append(record)
        vacancies = self._vacancies
        self._vacancies = {group: vacancy for group, vacancy in vacancies.items() if vacancy.waits_until is not None}
        elected = []
        for group, candidates in sorted(groups.items()):
            if group in self._vacancies or any("leader" in record for record in candidates):
                continue
            last = vacancies.get(group)
            resigned = last.former["id"] if last and last.has_resigned else None
            winner = min(candidates, key=lambda record: (record["id"] == resigned, record["lease_id"]))
            elected.append((winner, f"elected because {last.cause if last else 'no other instance was the leader'}"))
        return elected


def loss_of(kind: str, record: Record, previous: Record) -> str | None:
    """Why a change ends the leadership of ``previous``, or ``None`` if the instance stays the leader."""
    losses = {
        "was deregistered": kind == "deregistered",
        "expired": kind == "expired",
        "was registered again": record["lease_id"] != previous["lease_id"],
        "was drained": "draining" in record,
        "moved to another environment": _group_of(record) != _group_of(previous),
        "became unhealthy": record["status"] == "unhealthy",
        "sent no heartbeat after the registry restarted": record.get("presumed") == "unhealthy",
    }
    return next((loss for loss, applies in losses.items() if applies), None)


def without_leadership(record: Record) -> Record:
    return {name: value for name, value in record.items() if name not in LEADER_FIELDS}


def election_of(record: Record) -> str:
    """A candidate without an environment takes part in the election of production."""
    return str(record["metadata"].get("environment", "production"))


def _group_of(record: Record) -> Group:
    return record["name"], election_of(record)
