"""The rules of environments in a registry for tests: which have a service or keep its name, and which may take an id."""

import math
import re
from collections import Counter
from collections.abc import Callable

from ..environment_names import ENVIRONMENTS, base_of
from .record_types import Key, Record

_HOUR_SECONDS = 3_600
_WEEK_SECONDS = 7 * 24 * _HOUR_SECONDS

_CRASH = re.compile(r"exit code -?[1-9]\d*|signal [A-Z0-9]+|exception \S+|out of memory")
_ADDRESS = re.compile(r"(?:[\w+.-]+:/*)??(\[[0-9a-fA-F:.]+\]|[\w.-]+)(:\d+)?(?:[/?#]|$)")


class ServiceEnvironments:
    """Follows the changes of all instances. The caller holds the lock of the state."""

    def __init__(self, now: Callable[[], float]) -> None:
        self._now = now
        #: For each service, the number of its instances in each environment. Those without a label are production's.
        self._listed: dict[str, Counter[str]] = {}
        self._listed_since: dict[Key, float] = {}
        #: For each service, the environments that keep its name, and until when.
        self._kept_until: dict[str, dict[str, float]] = {}
        #: The services that have ever run outside production. Only their environments can change a choice.
        self.contested: set[str] = set()

    def of(self, service: str) -> list[str]:
        """Returns the environments that have a service or keep its name. Production and the other standard ones come first."""
        kept = (environment for environment, until in self._kept_until.get(service, {}).items() if self._now() < until)
        found = {*kept, *+self._listed.get(service, Counter())}
        return [*(each for each in reversed(ENVIRONMENTS) if each in found), *sorted(found.difference(ENVIRONMENTS))]

    def take(self, kind: str, record: Record, previous: Record | None, reason: str | None, at: float) -> None:
        """``at`` is the time of the change. An expiry can be earlier than now, because a test can skip hours."""
        service, environment = record["name"], _environment_of(record)
        listed, kept = self._listed.setdefault(service, Counter()), self._kept_until.setdefault(service, {})
        if previous:
            listed[_environment_of(previous)] -= 1
        if record["status"] != "down":
            listed[environment] += 1
            self._listed_since.setdefault((service, record["id"]), at)
            if environment != "production":
                kept.pop(environment, None)
                self.contested.add(service)
        else:
            has_lasted = at - self._listed_since.pop((service, record["id"]), at) >= _HOUR_SECONDS
            is_labelled_beside_others = "environment" in record["metadata"] and (listed["staging"] or listed["development"])
            is_lost = kind == "expired" or _CRASH.fullmatch(reason or "") is not None
            if environment == "production" and (has_lasted or is_labelled_beside_others):
                kept[environment] = math.inf
            elif base_of(environment) and is_lost and not listed[environment]:
                kept[environment] = at + _HOUR_SECONDS
        # Production's seven days run only while no environment has the service.
        if kept.get("production", at) > at:
            kept["production"] = math.inf if listed.total() else at + _WEEK_SECONDS


def _environment_of(record: Record) -> str:
    return str(record["metadata"].get("environment", "production"))


def with_claims(record: Record, claims: list[str]) -> Record:
    """A record shows the claims only if they name another environment than its own."""
    own = _environment_of(record)
    return {**record, "claims": claims} if any(each != own for each in claims) else record


def problem_of_taken_id(wanted: Record, listed: Record) -> str | None:
    """Returns the refusal if a registration outside production would replace the instance of another environment."""
    own, other = wanted["metadata"].get("environment", "production"), listed["metadata"].get("environment")
    if own in ("production", other) or _is_same_instance(wanted, listed):
        return None
    place = other or "production (it has no environment)"
    return (
        f"Instance '{wanted['id']}' of service '{wanted['name']}' is listed in {place}. "
        f"A registration in {own} can replace it only from the same address, which must not be a wildcard. "
        "Give your instance another id, or deregister the listed one first."
    )


def takes_id_back(wanted: Record, listed: Record) -> bool:
    """Returns whether production meets an instance of staging or development, which got the id while it was free."""
    own, other = (each["metadata"].get("environment", "production") for each in (wanted, listed))
    return own == "production" and other in ("staging", "development") and not _is_same_instance(wanted, listed)


def _is_same_instance(wanted: Record, listed: Record) -> bool:
    """A wildcard or a missing address is the same on all machines, so it identifies only a permanent instance."""
    address = _address_of(wanted)
    if address is not None and address[0] not in ("0.0.0.0", "[::]"):
        return address == _address_of(listed)
    return "permanent" in listed and wanted["interfaces"] == listed["interfaces"]


def _address_of(record: Record) -> tuple[str, str | None] | None:
    """Returns the host and the port of the first interface that has a port or is a URL."""
    matches = (_ADDRESS.match(address) for address in record["interfaces"].values())
    return next(((found[1], found[2]) for found in matches if found and (found[2] or "://" in found[0])), None)
