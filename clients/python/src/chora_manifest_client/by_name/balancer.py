"""Which instance gets a call."""

import threading
from collections.abc import Callable, Sequence
from typing import NamedTuple

from ..filters import text_of
from ..recent_map import RecentMap
from ..records import ServiceRecord
from ..registry_calls import RetryBudget
from ..rotation import Rotation, best_records, meant_by_name
from ..viewed_service import Records
from .circuit_breaker import CircuitBreaker
from .outcomes import SHORTAGES, UNSEEN, Outcome, failure_of
from .outlier_detector import OutlierDetector, RecentResponses
from .reporter import Reporter
from .target import Target

#: An instance with this many calls in flight is skipped while another has fewer, because it may hang or be full.
_BUSY_IN_FLIGHT = 2

#: In a larger service, a substitute is chosen among this many random instances, so that a call takes constant time.
_SAMPLE_SIZE = 16

#: A balancer remembers at least half of this many MCP sessions, and forgets those that were not used for longest.
_MAX_SESSIONS = 20_000

type Targets = Sequence[Target]
type Condition = Callable[[Target], bool]


class Settings(NamedTuple):
    interface: str
    zone: str | None
    monotonic: Callable[[], float]
    random: Callable[[], float]
    reporter: Reporter | None = None
    #: This is called for each new registration.
    on_new_target: Callable[[Target], None] | None = None


class Balancer:
    """Chooses among the instances of one service, and avoids those that have just failed the calls of this process."""

    def __init__(self, name: str, settings: Settings) -> None:
        self.name = name
        self.settings = settings
        #: Guards the balancer and its targets. It is reentrant, because a signal handler may make a call.
        self.lock = threading.RLock()
        self.budget = RetryBudget()
        #: All instances with an HTTP address by their ids, also those that get no calls.
        self.targets: dict[str, Target] = {}
        #: The id of the instance that has issued each ``Mcp-Session-Id``.
        self._sessions: RecentMap[str] = RecentMap(_MAX_SESSIONS)
        self._outliers = OutlierDetector()
        self._rotation = Rotation(settings.random)
        #: A second rotation spreads the turns of avoided instances. With only one, the same neighbour would get them all.
        self._substitutes = Rotation(settings.random)
        self._records: Records = ()
        #: The instances that the traffic table allows.
        self._candidates: Targets = ()
        #: The candidates that get the calls while none of them fails or is busy.
        self._usual: Targets = ()
        self._usual_records: Records = ()
        #: A new suspect gets the next call out of turn. If bad requests keep step with the round-robin, that call works and
        #: shifts the turns. A broken instance only fails sooner.
        self._suspect: Target | None = None

    @property
    def records(self) -> Records:
        """The instances of the latest ``update``."""
        return self._records

    def update(self, records: Records) -> None:
        """Takes the current instances. This costs nothing if they are the same tuple as before, as those of a cache are."""
        if records is self._records:
            return
        with self.lock:
            targets = {target.record["id"]: target for target in map(self._updated_target, meant_by_name(records)) if target}
            allowed = best_records([target.record for target in targets.values()])
            candidates = [targets[record["id"]] for record in allowed]
            usual = self._in_own_zone(candidates)
            usual_records = tuple([target.record for target in usual])
            self.targets, self._candidates, self._usual, self._usual_records = targets, candidates, usual, usual_records
            self._outliers.update([target.responses for target in candidates])
            self._records = records

    def choose(self) -> Target | None:
        """Returns the instance for the first attempt of a call, if there is one."""
        if self._suspect:
            suspect, self._suspect = self._suspect, None
            if not suspect.breaker.is_tripped and suspect in self._usual:
                return suspect
        if not self._usual:
            return None
        in_turn = self.targets[self._rotation.choose(self._usual_records)["id"]]
        is_available = in_turn.breaker.is_available()
        # Usually the next instance in turn meets all preferences.
        if is_available and in_turn.breaker.in_flight < _BUSY_IN_FLIGHT:
            return in_turn
        shortlist = self._shortlist(self._usual if is_available else self._candidates, _is_available, in_turn)
        best = _least_busy(self._in_own_zone(_preferred(shortlist, _is_available)))
        return in_turn if in_turn in best else self._substitute_among(best)

    def has_another(self, was_tried: Condition) -> bool:
        """Returns whether a call could continue at an instance that has no pause, and is not unhealthy in the registry."""
        working = (each for each in self._candidates if each.record["status"] != "unhealthy" and not each.breaker.is_paused())
        return not all(map(was_tried, working))

    def choose_another(self, was_tried: Condition) -> Target | None:
        """Returns the instance for a further attempt of a call, or ``None`` if the call has tried all of them."""
        shortlist = self._shortlist(self._candidates, lambda each: not was_tried(each) and not each.breaker.is_tripped)
        left = [each for each in shortlist if not was_tried(each)]
        # A call that has failed once has few attempts left, so it does not spend them on testing a paused instance.
        closed = _preferred(left, lambda each: not each.breaker.is_tripped)
        available = _preferred(closed, _is_available)
        return self._substitute_among(_least_busy(self._in_own_zone(available))) if left else None

    def note(self, target: Target, request: str, outcome: Outcome, is_first: bool, is_linked: bool = False) -> None:
        """Notes how an attempt has ended. Only ``Call`` calls this."""
        if is_linked:
            target.responses.note_link(request, outcome)
        if not target.responses.counts(outcome, is_linked):
            return
        if outcome not in SHORTAGES and self._outliers.note(target.breaker, target.responses, request, outcome):
            self._suspect = target
        if self.settings.reporter:
            self.settings.reporter.note(self, target, failure_of(outcome), is_first)

    def lists(self, target: Target) -> bool:
        """Returns whether the same registration is still among the instances."""
        listed = self.targets.get(target.record["id"])
        return listed is not None and listed.breaker is target.breaker

    def has(self, address: str) -> bool:
        return any(each.address == address for each in self.targets.values())

    def owner_of(self, session: str) -> Target | None:
        """Returns the instance that has issued a session, even if it drains."""
        return self.targets.get(self._sessions.get(session) or "")

    def listed_at(self, address: str) -> Target | None:
        """Returns the instance at an address, even if it drains, unless it is paused because it accepts no connections."""
        listed = [each for each in self.targets.values() if each.address == address]
        reachable = [each for each in listed if each.breaker.is_available() or each.responses.latest not in UNSEEN]
        return min(reachable, key=lambda each: each.breaker.is_tripped) if reachable else None

    def issued(self, session: str, target: Target) -> None:
        self._sessions.set(session, target.record["id"])

    def _updated_target(self, record: ServiceRecord) -> Target | None:
        known = self.targets.get(record["id"])
        if known and known.record is record:
            return known
        address = record["interfaces"].get(self.settings.interface, "")
        if not address.lower().startswith(("http://", "https://")):
            return None
        # A process that registers again under the same id begins without a past.
        if known and known.address == address and known.record.get("lease_id") == record.get("lease_id"):
            return Target(record, address, known.breaker, known.responses)
        target = Target(record, address, CircuitBreaker(self.settings.monotonic), RecentResponses())
        if self.settings.on_new_target:
            self.settings.on_new_target(target)
        return target

    def _shortlist(self, targets: Targets, is_usable: Condition, *in_turn: Target) -> Targets:
        """Returns a random sample of a long list, unless no instance in the sample is usable."""
        if len(targets) <= 2 * _SAMPLE_SIZE:
            return targets
        sources = [targets] if targets is self._usual else [self._usual, targets]
        drawn = [each[int(self.settings.random() * len(each))] for each in sources for _ in range(_SAMPLE_SIZE)]
        sample = list(dict.fromkeys([*in_turn, *drawn]))
        return sample if any(map(is_usable, sample)) else targets

    def _substitute_among(self, targets: Targets) -> Target:
        """An instance that has just answered with an error gets its own turns, but not those of others."""
        return self.targets[self._substitutes.choose([each.record for each in _working(targets)])["id"]]

    def _in_own_zone(self, targets: Targets) -> Targets:
        zone = self.settings.zone
        if not zone:
            return targets
        # A file of services can give a zone such as 1 as a number.
        return _preferred(targets, lambda each: text_of(each.record.get("metadata", {}).get("zone", "")) == zone)


def _least_busy(targets: Targets) -> Targets:
    """An instance that answers with errors at once has the fewest calls in flight, so it is no measure for the others."""
    # Comparing the calls of instances with different weights would give a canary more than its share.
    if len({each.record.get("weight") for each in targets}) != 1:
        return targets
    limit = max(_BUSY_IN_FLIGHT, min(each.breaker.in_flight for each in _working(targets)) + 1)
    return [each for each in targets if each.breaker.in_flight < limit]


def _is_available(target: Target) -> bool:
    return target.breaker.is_available()


def _working(targets: Targets) -> Targets:
    return _preferred(targets, lambda each: not each.responses.has_just_failed)


def _preferred(targets: Targets, is_better: Condition) -> Targets:
    """A preference applies only if it leaves an instance. So pauses never take a whole service away."""
    return list(filter(is_better, targets)) or targets
