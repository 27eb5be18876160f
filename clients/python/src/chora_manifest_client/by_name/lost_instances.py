"""Tells a frozen instance from a slow one.

A frozen process accepts connections and never responds, and a slow one looks the same to its caller. Only the registry knows
the difference.
"""

import math
import weakref
from collections.abc import Mapping
from typing import Any

from .. import clock
from ..client import ManifestClient
from .balancer import Balancer
from .circuit_breaker import CircuitBreaker
from .target import Target

#: The history is read at most this often for one instance.
_READ_EVERY_SECONDS = 5.0

#: Later registrations with the same id come first in the history, so a read has room for their changes.
_MAX_CHANGES = 20


class _Fate:
    """What the history has said about an instance that the caller no longer lists."""

    is_lost = False
    reads_at = -math.inf


#: The key is the breaker, because a change of an instance replaces its target.
_fates: weakref.WeakKeyDictionary[CircuitBreaker, _Fate] = weakref.WeakKeyDictionary()


def is_lost(target: Target, balancer: Balancer, client: ManifestClient) -> bool:
    """Returns whether the registry has found the instance unhealthy or expired. Raises ``ManifestError`` in an outage."""
    listed = balancer.targets.get(target.record["id"])
    if listed and listed.address == target.address:
        return _has_failed(listed.record)
    # An instance that stops in order has gone too, but still finishes its calls. A filter can also hide an instance.
    fate = _fates.setdefault(target.breaker, _Fate())
    if clock.monotonic() >= fate.reads_at:
        _read_fate(fate, target.record, client)
    return fate.is_lost


def _has_failed(record: Mapping[str, Any]) -> bool:
    """A program may fail its check on purpose while it drains, and still finish its calls."""
    fails_check = any(check["status"] == "critical" for check in record.get("checks") or ())
    return record["status"] == "unhealthy" and not (record.get("draining") and fails_check)


def _read_fate(fate: _Fate, instance: Mapping[str, Any], client: ManifestClient) -> None:
    fate.reads_at = clock.monotonic() + _READ_EVERY_SECONDS
    filters: Any = {"service": instance["name"], "instance_id": instance["id"], "datacenter": instance.get("datacenter")}
    changes = client.history(include_environment="*", limit=_MAX_CHANGES, **filters)["changes"]
    latest = next((each for each in changes if each["record"].get("lease_id") == instance.get("lease_id")), None)
    if latest is None:
        return
    before = latest["before"] if latest["type"] == "deregistered" else None
    fate.is_lost = latest["type"] == "expired" or _has_failed({**latest["record"], **(before or {})})
    if latest["type"] in ("expired", "deregistered"):
        fate.reads_at = math.inf
