"""The rules of environments in a registry for tests: which of them claim a service, and which may take an id."""

import re
from collections import Counter
from collections.abc import Callable
from typing import cast

from ..environment_names import ENVIRONMENTS, base_of
from ..reach import placed_of
from ..records import ServiceRecord
from .record_types import Record

_HOUR_SECONDS = 3_600
_WEEK_SECONDS = 7 * 24 * _HOUR_SECONDS

#: Production keeps its claim once it has run for this long beside staging or development.
_BESIDE_SECONDS = 600

_CRASH = re.compile(r"exit code -?[1-9]\d*|signal [A-Z0-9]+|exception \S+|out of memory")
_ADDRESS = re.compile(r"(?:[\w+.-]+:/*)??(\[[0-9a-fA-F:.]+\]|[\w.-]+)(:\d+)?(?:[/?#]|$)")


class EnvironmentClaims:
    """Follows the changes of all instances. The caller holds the lock of the state."""

    def __init__(self, now: Callable[[], float]) -> None:
        self._now = now
        #: For each service, the number of listed instances through which each environment claims it.
        self._listed: dict[str, Counter[str]] = {}
        #: When each claim of a listed instance began, by service and environment.
        self._since: dict[tuple[str, str], float] = {}
        #: For each service, the ends of the claims that outlast their instances.
        self._kept_until: dict[str, dict[str, float]] = {}
        #: The services that an environment other than production has ever claimed. Only their claims can change a choice.
        self.contested: set[str] = set()

    def on(self, service: str) -> list[str]:
        """Returns the environments that claim a service: the standard ones first, beginning with production."""
        kept = (environment for environment, until in self._kept_until.get(service, {}).items() if self._now() < until)
        claims = {*kept, *+self._listed.get(service, Counter())}
        return [*(each for each in reversed(ENVIRONMENTS) if each in claims), *sorted(claims.difference(ENVIRONMENTS))]

    def take(self, kind: str, record: Record, previous: Record | None, reason: str | None) -> None:
        service, has_left = record["name"], record["status"] == "down"
        before, after = _claimant_of(previous), None if has_left else _claimant_of(record)
        listed, kept = self._listed.setdefault(service, Counter()), self._kept_until.setdefault(service, {})
        is_lost = kind == "expired" or (has_left and _CRASH.fullmatch(reason or "") is not None)
        if before == "production" != after:
            self._keep_production(service, has_left and "environment" in record["metadata"], is_lost)
        elif before and base_of(before) and is_lost and listed[before] == 1:
            kept[before] = self._now() + _HOUR_SECONDS
        if after:
            if not listed[after]:
                self._since[service, after] = self._now()
            listed[after] += 1
            if after != "production":
                kept.pop(after, None)
                self.contested.add(service)
        if before:
            listed[before] -= 1

    def _keep_production(self, service: str, has_labelled_left: bool, is_lost: bool) -> None:
        """Decides whether production's claim outlasts an instance that has stopped claiming."""
        now, kept = self._now(), self._kept_until[service]
        ran_seconds = now - self._since[service, "production"]
        rivals = [now - self._since[service, each] for each in ("staging", "development") if self._listed[service][each]]
        has_run_beside = any(min(ran_seconds, seconds) >= _BESIDE_SECONDS for seconds in rivals)
        has_run_long = ran_seconds >= _HOUR_SECONDS
        until = kept.get("production", now)
        if until > now or has_run_beside or (has_labelled_left and (is_lost or has_run_long or rivals)):
            kept["production"] = max(until, now + (_WEEK_SECONDS if has_run_long else _HOUR_SECONDS))


def _claimant_of(record: Record | None) -> str | None:
    if record is None:
        return None
    environment, _, claims_production = placed_of(cast(ServiceRecord, record))
    return "production" if claims_production else environment


def with_claims(record: Record, claims: list[str]) -> Record:
    """A record shows the claims only if another environment than its own has one."""
    own = record["metadata"].get("environment", "production")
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
