"""Which instance gets a call."""

from __future__ import annotations

import threading
from typing import Callable, Dict, NamedTuple, Optional, Sequence

from ..filters import text_of
from ..recent_map import RecentMap
from ..records import ServiceRecord
from ..registry_calls import RetryBudget
from ..rotation import Rotation, best_records
from ..viewed_service import Records
from .experience import Experience
from .reporter import Reporter
from .target import Target

#: An instance that has this many more open calls than another instance is skipped, because it may hang.
_MOST_LEAD = 2

#: A balancer remembers at least half of this many MCP sessions, and forgets those that were not used for longest.
_MAX_SESSIONS = 20_000


class Settings(NamedTuple):
    interface: str
    zone: Optional[str]
    monotonic: Callable[[], float]
    random: Callable[[], float]
    reporter: Optional[Reporter] = None


class Balancer:
    """Chooses among the instances of one service, and avoids those that have just failed the calls of this process."""

    def __init__(self, name: str, settings: Settings) -> None:
        self.name = name
        self.settings = settings
        #: Guards the balancer and its experiences. It is reentrant, because a signal handler may make a call.
        self.lock = threading.RLock()
        self.budget = RetryBudget()
        #: The id of the instance that has issued each ``Mcp-Session-Id``.
        self._sessions: RecentMap[str] = RecentMap(_MAX_SESSIONS)
        self._rotation = Rotation(settings.random)
        #: A second rotation spreads the turns of avoided instances. With only one, the same neighbour would get them all.
        self._substitutes = Rotation(settings.random)
        self._records: Records = ()
        self._targets: Dict[str, Target] = {}
        #: The instances that the traffic table allows.
        self._candidates: Records = ()
        #: The candidates that get the calls while none of them fails or is busy.
        self._usual: Records = ()

    def update(self, records: Records) -> None:
        """Takes the current instances. This costs nothing if they are the same tuple as before, as those of a cache are."""
        if records is self._records:
            return
        with self.lock:
            targets = {target.record["id"]: target for target in map(self._updated_target, records) if target}
            candidates = best_records([target.record for target in targets.values()])
            self._targets, self._candidates, self._usual = targets, candidates, self._in_own_zone(candidates)
            self._records = records

    def choose(self, tried: Sequence[str]) -> Optional[Target]:
        """Returns the best instance whose address is not in ``tried``, or ``None`` if there is none."""
        # Usually the next instance in turn meets all preferences, so the cost does not grow with the number of instances.
        in_turn = self._targets[self._rotation.choose(self._usual)["id"]] if self._usual and not tried else None
        if in_turn and in_turn.experience.is_available():
            if in_turn.experience.open_calls < _MOST_LEAD:
                return in_turn
            best = self._best(self._usual, tried)
        else:
            best = self._best(self._candidates, tried)
        if in_turn and any(record is in_turn.record for record in best):
            return in_turn
        return self._targets[self._substitutes.choose(best)["id"]] if best else None

    def lists(self, target: Target) -> bool:
        """Returns whether the same registration is still among the instances."""
        listed = self._targets.get(target.record["id"])
        return listed is not None and listed.experience is target.experience

    def owner_of(self, session: str) -> Optional[Target]:
        """Returns the instance that has issued a session, even if it drains."""
        return self._targets.get(self._sessions.get(session) or "")

    def issued(self, session: str, target: Target) -> None:
        self._sessions.set(session, target.record["id"])

    def _updated_target(self, record: ServiceRecord) -> Optional[Target]:
        known = self._targets.get(record["id"])
        if known and known.record is record:
            return known
        address = record["interfaces"].get(self.settings.interface, "")
        if not address.lower().startswith(("http://", "https://")):
            return None
        # A process that registers again under the same id begins without a past.
        if known and known.address == address and known.record.get("lease_id") == record.get("lease_id"):
            return Target(record, address, known.experience)
        return Target(record, address, Experience(self.settings.monotonic))

    def _best(self, records: Records, tried: Sequence[str]) -> Records:
        """Each preference applies only if it leaves an instance. So pauses never take a whole service away."""
        left = [each for each in (self._targets[record["id"]] for record in records) if each.address not in tried]
        # A call that has failed once has few attempts left, so it does not spend them on testing a doubted instance.
        if tried:
            left = [each for each in left if not each.experience.is_doubted] or left
        left = [each for each in left if each.experience.is_available()] or left
        near = self._in_own_zone(tuple([each.record for each in left]))
        # Comparing the open calls of instances with different weights would give a canary more than its share.
        if len({record.get("weight") for record in near}) != 1:
            return near
        open_calls = [self._targets[record["id"]].experience.open_calls for record in near]
        limit = min(open_calls) + _MOST_LEAD
        return tuple([record for record, count in zip(near, open_calls) if count < limit])

    def _in_own_zone(self, records: Records) -> Records:
        zone = self.settings.zone
        if not zone:
            return records
        # A file of services can give a zone such as 1 as a number.
        return tuple([each for each in records if text_of(each.get("metadata", {}).get("zone", "")) == zone]) or records
