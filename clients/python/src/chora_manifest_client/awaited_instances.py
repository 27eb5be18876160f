"""The silent instances that a view keeps after its own cut."""

from __future__ import annotations

from typing import Dict, List, NamedTuple, Optional

from .own_cut import OwnCut, can_expire, is_silent, stand_in
from .records import ServiceRecord
from .rotation import is_taken_as_up


class Loss(NamedTuple):
    """A change that a view has put off."""

    record: ServiceRecord
    #: Whether the view has the instance after the change.
    matches: bool
    #: When the registry last confirmed the instance.
    since: float


class AwaitedInstances:
    """Puts off the losses of one service (see ``own_cut.py``). The caller holds the lock of the view."""

    def __init__(self, cut: OwnCut) -> None:
        self._cut = cut
        self.losses: Dict[str, Loss] = {}
        #: No loss is due before this time.
        self.due_at = float("inf")

    def stand_in(
        self, before: ServiceRecord, latest: Optional[ServiceRecord], matches: bool, now: float
    ) -> Optional[ServiceRecord]:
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
        if not (can_expire(before, now - since) if latest is None else is_silent(latest)):
            return None
        self.losses[before["id"]] = Loss(record, matches, since)
        self.due_at = min(self.due_at, until)
        return stand_in(before, record)

    def take_due(self, now: float) -> List[Loss]:
        # A view that is cut off again cannot know whether the instances have returned.
        if self._cut.is_failing:
            return []
        times = {key: self._cut.awaited_until(loss.record, loss.since) for key, loss in self.losses.items()}
        self.due_at = min((until for until in times.values() if until > now), default=float("inf"))
        return [self.losses.pop(key) for key, until in times.items() if until <= now]
