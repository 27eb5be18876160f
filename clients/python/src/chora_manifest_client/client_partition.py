"""A cache that could not reach the registry must assume that its services could not either.

So when the cache returns, it keeps the instances that were lost only through silence, until those have had time to return
too. ``src/shared/model/client-partition.ts`` has the same rule for TypeScript, and both pass
``test/client-cases/client-partition-cases.json``.
"""

from collections.abc import Mapping
from typing import Any

from .read_only import read_only
from .records import ServiceRecord
from .rotation import is_taken_as_up

#: A shorter interruption is an election or a move to another member, and must not delay the news of a failure.
_SHORTEST_SECONDS = 5.0

#: A resumed watch does not mark the end of the missed changes. For this time after a cut, an instance that seems to serve may
#: be one whose failure has not arrived yet.
_CATCH_UP_SECONDS = 1.0

#: These outputs of checks never change. ``silenceOutputs`` in ``src/shared/replicated/checks/checks.ts`` defines them.
_TTL_EXPIRED = "TTL expired"
_UNREACHED = ("No connection within", "No route to the host", "No route to the network")

_HEALTH = ("status", "presumed", "checks")
_LEADERSHIP = ("leader", "leader_token")


class ClientPartition:
    """The latest time in which a view did not reach the registry."""

    def __init__(self, keep_seconds: float) -> None:
        self._keep_seconds = keep_seconds
        self._failing_since: float | None = None
        self.began_at = self._ended_at = float("-inf")

    @property
    def is_failing(self) -> bool:
        return self._failing_since is not None

    @property
    def caught_up_at(self) -> float:
        return self._ended_at + _CATCH_UP_SECONDS

    def note_failure(self, since: float) -> None:
        if self._failing_since is None:
            self._failing_since = since

    def note_contact(self, now: float) -> None:
        since, self._failing_since = self._failing_since, None
        if since is not None and now - since >= _SHORTEST_SECONDS:
            self.began_at, self._ended_at = since, now

    def forget(self) -> None:
        """Awaits no instance that the next state lacks, because a state with another visibility may be hiding it."""
        self.began_at = self._ended_at = float("-inf")

    def awaited_until(self, record: ServiceRecord, since: float) -> float:
        """Returns until when the view waits for a silent instance that the registry last confirmed at ``since``."""
        return min(self._ended_at + _ttl(record, "unhealthy_after"), since + self._keep_seconds)


def is_silent(record: ServiceRecord) -> bool:
    """Returns whether an instance is out of traffic, although nothing has shown that it has failed."""
    # A source reports the failures of its instances. Its own silence makes them ``unknown``.
    if "source" in record and record["status"] == "unhealthy":
        return False
    return not is_taken_as_up(record) and not any(_shows_failure(check, record) for check in record.get("checks", ()))


def is_last_resort(record: ServiceRecord) -> bool:
    """Returns whether the view keeps this instance only while no other instance serves.

    A source does not say why an instance is unhealthy, and Kubernetes also calls the pods of a cut-off node not ready. Another
    region does not share the view's cut, and a pod that drains is being deleted.
    """
    return "source" in record and "datacenter" not in record and record["status"] == "unhealthy" and not record.get("draining")


def can_expire(record: ServiceRecord, silent_seconds: float) -> bool:
    return not record.get("permanent") and silent_seconds >= _ttl(record, "remove_after") - _ttl(record, "heartbeat_interval")


def stand_in(before: ServiceRecord, latest: ServiceRecord) -> ServiceRecord:
    """Only the health is from before the cut. A silent instance has lost its leadership for certain."""
    fields = {name: value for name, value in latest.items() if name not in _HEALTH + _LEADERSHIP}
    fields.update((name, value) for name, value in before.items() if name in _HEALTH)
    record: ServiceRecord = read_only(fields)
    return record


def _shows_failure(check: Mapping[str, Any], record: ServiceRecord) -> bool:
    # After a restart of the registry, a failed check is ``unknown`` since the registration, and still has its output.
    is_presumed = record.get("presumed") == "unhealthy" and check["status"] == "unknown"
    if check["status"] != "critical" and not (is_presumed and check["since"] <= record["registered_at"]):
        return False
    output = str(check["output"])
    if check["type"] == "ttl":
        return output != _TTL_EXPIRED
    return check["type"] == "reported" or not output.startswith(_UNREACHED)


def _ttl(record: Mapping[str, Any], name: str) -> float:
    return float(record.get("ttl", {}).get(name, 0))
