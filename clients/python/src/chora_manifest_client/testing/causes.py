"""What a registry for tests knows about causes: the reasons of changes, and its own events."""

from typing import Any

#: The reasons of changes that nobody requested, by the new status of the instance.
_OBSERVED = {"unhealthy": "no heartbeat", "down": "no heartbeat", "unknown": "the registry restarted"}

_TEXTS = {"no_leader": "The cluster had no leader.", "restarted": "The whole cluster restarted."}


def observed_reason(kind: str, status: str) -> str | None:
    """This registry probes nothing, so an instance can fail only for lack of heartbeats."""
    return _OBSERVED.get(status) if kind in ("status", "expired") else None


class Journal:
    """The events of the registry itself. The lock of the state protects them."""

    def __init__(self) -> None:
        #: The oldest event comes first.
        self.events: list[dict[str, Any]] = []

    def add(self, kind: str, at: str, revision: int, since: str | None = None) -> None:
        period = {} if since is None else {"since": since}
        number = len(self.events) + 1
        self.events.append({"number": number, "type": kind, "at": at, **period, "revision": revision, "text": _TEXTS[kind]})
