"""The locks of a registry for tests. The lock of the state protects them."""

import math
from collections.abc import Callable
from dataclasses import dataclass

from .record_types import Record

#: The name of a lock and its environment, which is empty if the lock has none.
type LockKey = tuple[str, str]

_SHOWN_OWNERS = 10


@dataclass(eq=False)
class Claim:
    lock: LockKey
    id: str
    owner: str
    ttl: float
    renewed_at: float
    #: The token and the time of the grant are set when the claim gets the lock.
    token: int | None = None
    since: str = ""
    is_revoked: bool = False


class Claims:
    """A lock is a queue of claims, and the first claim of each queue holds its lock."""

    def __init__(
        self, now: Callable[[], float], on_grant: Callable[[], tuple[int, str]], on_change: Callable[[], None]
    ) -> None:
        """``on_grant`` returns a new fencing token and the time as text."""
        self.queues: dict[LockKey, list[Claim]] = {}
        self._now = now
        self._on_grant = on_grant
        self._on_change = on_change

    def all(self) -> list[Claim]:
        return [claim for queue in self.queues.values() for claim in queue]

    def find(self, name: str, claim_id: str) -> Claim | None:
        return next((claim for claim in self.all() if (claim.lock[0], claim.id) == (name, claim_id)), None)

    def add(self, lock: LockKey, claim_id: str, owner: str, ttl: float, may_wait: bool) -> Record:
        if lock in self.queues and not may_wait:
            queue = self.queues[lock]
            return {**_key_of(lock), "state": "refused", "ahead": len(queue), "holder": queue[0].owner, "ttl": ttl}
        claim = Claim(lock, claim_id, owner, ttl, self._now())
        self.queues.setdefault(lock, []).append(claim)
        self._grant(lock)
        return self.record_of(claim)

    def renew(self, claim: Claim) -> Record:
        if not claim.is_revoked:
            claim.renewed_at = self._now()
        return self.record_of(claim)

    def revoke(self, lock: LockKey) -> Record:
        """The holder keeps its place until it releases the claim or its lease ends, because it may still be working."""
        self.queues[lock][0].is_revoked = True
        self._on_change()
        return self.lock_record(lock)

    def end(self, claim: Claim) -> None:
        self.queues[claim.lock].remove(claim)
        self._grant(claim.lock)

    def expire(self) -> float:
        """Ends the claims that are due. Returns the seconds until the next one is."""
        now = self._now()
        for claim in self.all():
            if claim.renewed_at + claim.ttl <= now:
                self.end(claim)
        return min((claim.renewed_at + claim.ttl - now for claim in self.all()), default=math.inf)

    def postpone(self, seconds: float) -> None:
        """Gives the claims back the time in which no renewal could arrive."""
        for claim in self.all():
            claim.renewed_at = min(self._now(), claim.renewed_at + seconds)

    def _grant(self, lock: LockKey) -> None:
        queue = self.queues[lock]
        if not queue:
            del self.queues[lock]
        elif queue[0].token is None:
            queue[0].token, queue[0].since = self._on_grant()
        self._on_change()

    def record_of(self, claim: Claim) -> Record:
        queue = self.queues[claim.lock]
        state = "revoked" if claim.is_revoked else "waiting" if claim.token is None else "held"
        token = {"fencing_token": claim.token} if state == "held" else {}
        revoker = {"revoked_by": "127.0.0.1"} if claim.is_revoked else {}
        place = {"ahead": queue.index(claim), "holder": queue[0].owner}
        return {**_key_of(claim.lock), "state": state, **token, **revoker, **place, "ttl": claim.ttl}

    def lock_record(self, lock: LockKey) -> Record:
        first, *waiting = self.queues[lock]
        holder: Record = {"owner": first.owner, "fencing_token": first.token, "since": first.since, "ttl": first.ttl}
        if first.is_revoked:
            holder["revoked"] = True
        following = [claim.owner for claim in waiting[:_SHOWN_OWNERS]]
        return {**_key_of(lock), "holder": holder, "waiting": len(waiting), "next": following}


def _key_of(lock: LockKey) -> Record:
    name, environment = lock
    return {"name": name, "environment": environment} if environment else {"name": name}
