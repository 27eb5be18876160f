"""The rule that refuses a drain which would leave a service too few instances, with the words of a real registry."""

import re
from collections.abc import Callable, Mapping, Sequence
from operator import itemgetter
from typing import Any

from .record_types import Record

MAX_MIN_UP = 1_000_000_000
_MAX_IN_DETAILS = 10
_MAX_IN_SENTENCE = 3


def min_up_of(metadata: Mapping[str, Any]) -> int | None:
    """The minimum that metadata declares: a whole number, which may be a string. Any other value guards nothing."""
    declared = metadata.get("min_up")
    if isinstance(declared, str):
        return int(min(float(declared), MAX_MIN_UP)) if re.fullmatch("[0-9]+", declared) else None
    if isinstance(declared, bool) or not isinstance(declared, (int, float)):
        return None
    return int(min(declared, MAX_MIN_UP)) if declared >= 0 and declared % 1 == 0 else None


def shortfall_of(
    records: Sequence[Record], drained: Record, requested: int, since_of: Callable[[Record, str], str | None]
) -> Record | None:
    """The details of the refusal, or ``None`` if the instance may be drained.

    Args:
        records: all instances of the service.
        since_of: tells when an instance got into the state in which it does not count.
    """
    # An instance that is unknown or has a warning does not count, but it still gets traffic. So its own drain is guarded.
    if _why_not_counted(drained) in ("draining", "unhealthy"):
        return None
    environment = _environment_of(drained)
    peers = sorted((each for each in records if _environment_of(each) == environment), key=itemgetter("id"))
    minimum = max(requested, *(min_up_of(each["metadata"]) or 0 for each in peers))
    others = [(each, _why_not_counted(each)) for each in peers if each["id"] != drained["id"]]
    counting = [each["id"] for each, why in others if why is None]
    if len(counting) >= minimum:
        return None
    uncounted: list[Record] = []
    for each, why in others:
        if why is not None:
            since = since_of(each, why)
            uncounted.append({"id": each["id"], "why": why, **({"since": since} if since else {})})
    return {
        "service": drained["name"],
        "environment": environment,
        "min_up": minimum,
        "instances": len(peers),
        "counting": counting[:_MAX_IN_DETAILS],
        "counting_total": len(counting),
        "not_counting": uncounted[:_MAX_IN_DETAILS],
        "not_counting_total": len(uncounted),
        "impossible": len(others) < minimum,
    }


def refusal_text(shortfall: Record) -> str:
    """The message of the error ``too_few_instances``."""
    service, minimum, instances = shortfall["service"], shortfall["min_up"], shortfall["instances"]
    needed = "1 instance that is up" if minimum == 1 else f"{minimum} instances that are up"
    place = "" if shortfall["environment"] == "production" else f" in {shortfall['environment']}"
    named = shortfall["not_counting"][:_MAX_IN_SENTENCE]
    sentences = [f"{service} needs {needed}{place}, and {_remaining(shortfall)} would remain.", *map(_uncounted_text, named)]
    more = shortfall["not_counting_total"] - len(named)
    if more > 0:
        sentences.append(f"{more} more {'instance does' if more == 1 else 'instances do'} not count.")
    if shortfall["impossible"]:
        has = f"{service} has only {instances} registered {'instance' if instances == 1 else 'instances'}"
        sentences.append(f"{has} at the moment.")
        sentences.append("If another instance is restarting, try again when it is back.")
        sentences.append("Otherwise start one first.")
    else:
        sentences.append("Try again when more instances are up.")
    return " ".join(sentences)


def _environment_of(record: Record) -> str:
    return str(record["metadata"].get("environment", "production"))


def _why_not_counted(record: Record) -> str | None:
    if record.get("draining"):
        return "draining"
    if record["status"] == "up":
        has_warning = any(check["status"] == "warning" for check in record.get("checks", ()))
        return "warning" if has_warning else None
    return "unhealthy" if "unhealthy" in (record["status"], record.get("presumed")) else "unknown"


def _remaining(shortfall: Record) -> str:
    ids, total = shortfall["counting"], shortfall["counting_total"]
    if total == 0:
        return "none"
    if total > _MAX_IN_SENTENCE:
        return f"only {total}"
    return f"only {', '.join(ids[:-1])} and {ids[-1]}" if total > 1 else f"only {ids[0]}"


def _uncounted_text(instance: Record) -> str:
    since = f" since {instance['since'].partition('.')[0]}Z" if "since" in instance else ""
    state = "has a warning" if instance["why"] == "warning" else f"is {instance['why']}"
    return f"{instance['id']} {state}{since}."
