"""The silent instances that a view keeps after a client partition."""

from typing import NamedTuple

from .client_partition import ClientPartition, can_expire, is_last_resort, is_silent, stand_in
from .records import ServiceRecord
from .rotation import is_serving, is_taken_as_up


class Loss(NamedTuple):
    """A change that a view has put off."""

    record: ServiceRecord
    #: Whether the view has the instance after the change.
    matches: bool
    #: When the registry last confirmed the instance.
    since: float


class AwaitedInstances:
    """Puts off the losses of one service (see ``client_partition.py``). The caller holds the lock of the view."""

    def __init__(self, cut: ClientPartition) -> None:
        self._cut = cut
        self.losses: dict[str, Loss] = {}
        #: The ids of the instances that stay only while no other instance serves.
        self._last_resorts: set[str] = set()
        #: No loss is due before this time.
        self.due_at = float("inf")

    def stand_in(
        self, before: ServiceRecord, latest: ServiceRecord | None, matches: bool, now: float
    ) -> ServiceRecord | None:
        """Returns the record that the view shows in place of the latest one, or ``None`` if the change applies at once.

        Args:
            latest: ``None`` if a whole state lacks the instance. It then counts as expired if the cut was long enough.
        """
        earlier = self.losses.pop(before["id"], None)
        since = self._cut.began_at if earlier is None else earlier.since
        record = latest or before
        until = self._cut.awaited_until(record, since)
        if now >= until or not is_taken_as_up(before):
            return None
        if latest is not None and is_last_resort(latest) and not before.get("draining"):
            self._last_resorts.add(before["id"])
        elif not (can_expire(before, now - since) if latest is None else is_silent(latest)):
            return None
        self.losses[before["id"]] = Loss(record, matches, since)
        self.due_at = min(self.due_at, until)
        return stand_in(before, record)

    def wait_for_missed_changes(self, now: float) -> bool:
        """Returns whether further changes from the time of the cut may arrive, and makes the end of that time due."""
        is_waiting = now < self._cut.caught_up_at and bool(self._last_resorts)
        if is_waiting:
            self.due_at = min(self.due_at, self._cut.caught_up_at)
        return is_waiting

    def take_replaced(self, instances: dict[str, ServiceRecord]) -> list[Loss]:
        """Returns the losses of the last resorts in whose environment another of these instances serves."""
        if not self._last_resorts:
            return []
        kept = {key: _environment_of(self.losses[key].record) for key in self._last_resorts if key in self.losses}
        served = {environment for environment in set(kept.values()) if self._is_served(environment, instances)}
        self._last_resorts = {key for key, environment in kept.items() if environment not in served}
        return [self.losses.pop(key) for key, environment in kept.items() if environment in served]

    def _is_served(self, environment: str, instances: dict[str, ServiceRecord]) -> bool:
        # Many failures usually arrive in the order of the instances, so a search from the end finds a serving one sooner.
        confirmed = (instances[key] for key in reversed(instances) if key not in self.losses)
        return any(is_serving(record) and _environment_of(record) == environment for record in confirmed)

    def take_due(self, now: float) -> list[Loss]:
        # A view that is cut off again cannot know whether the instances have returned.
        if self._cut.is_failing:
            return []
        times = {key: self._cut.awaited_until(loss.record, loss.since) for key, loss in self.losses.items()}
        self.due_at = min((until for until in times.values() if until > now), default=float("inf"))
        return [self.losses.pop(key) for key, until in times.items() if until <= now]


def _environment_of(record: ServiceRecord) -> str:
    return str(record.get("metadata", {}).get("environment", "production"))
