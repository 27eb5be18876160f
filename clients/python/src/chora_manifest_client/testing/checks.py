"""The results of checks in a registry for tests, and the times after which its instances expire."""

import math

from .record_types import Record, time_text

_NOT_PROBED = ("passing", "Not probed: this is a registry for tests.")
#: Status and output of a check of the type ``ttl``, by the status of its instance.
_TTL_RESULTS = {"up": ("passing", ""), "unhealthy": ("critical", "TTL expired"), "unknown": ("unknown", "")}


def ttl_check_of(record: Record) -> Record:
    """Empty if the instance has none."""
    return next((check for check in record.get("checks", ()) if check["type"] == "ttl"), {})


def seconds_to_unhealthy(record: Record) -> float:
    """From the last heartbeat."""
    can_fail = "up" in (record["status"], record.get("presumed")) or (record["status"] == "unknown" and "checks" in record)
    return float(record["ttl"]["unhealthy_after"]) if can_fail else math.inf


def seconds_to_removal(record: Record) -> float:
    """From the last heartbeat."""
    by_check = record["ttl"]["unhealthy_after"] + ttl_check_of(record).get("remove_after", math.inf)
    return float(min(by_check, math.inf if "permanent" in record else record["ttl"]["remove_after"]))


def with_result(check: Record, instance_status: str, seconds: float) -> Record:
    status, output = _TTL_RESULTS[instance_status] if check["type"] == "ttl" else _NOT_PROBED
    if check.get("status") == status:
        return check
    return {**check, "status": status, "output": output, "since": time_text(seconds)}
