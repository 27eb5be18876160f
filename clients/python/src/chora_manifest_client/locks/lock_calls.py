"""The blocking calls for locks."""

import uuid
from typing import cast

from .. import arguments
from ..filters import query_of
from ..member import Request, not_a_registry
from ..own_environment import OwnEnvironment
from ..records import LockRecord
from ..registry_calls import RegistryCalls
from .lock import Lock, OnLost

#: The largest page that the registry returns.
_PAGE_SIZE = 1_000


class LockCalls:
    """A part of ``ManifestClient``."""

    _calls: RegistryCalls
    _own: OwnEnvironment

    def lock(
        self,
        name: str,
        *,
        ttl: float | None = None,
        wait: float | None = None,
        environment: str | None = None,
        owner: str | None = None,
        on_lost: OnLost = None,
    ) -> Lock:
        """Holds a lock for a ``with`` block. Clients get the lock in the order in which they asked for it.

        >>> with client.lock("nightly-report") as lock:
        ...     write_report(lock.fencing_token)

        Python cannot interrupt the block when the lock is lost. Call ``lock.check()`` between steps, or pass ``on_lost``.

        Args:
            name: lowercase letters, digits and hyphens, at most 64.
            ttl: seconds after which the registry gives the lock to the next client if this process dies, from 2 to 3600. The
                default is 15. The lock is lost if no renewal is confirmed for 80 % of this time.
            wait: seconds to wait for the lock. By default there is no limit.
            environment: locks with the same name in different environments are different locks.
            owner: tells people who claims the lock. The default is the name of the token and the address of this client.
            on_lost: called with the error when the lock is lost, in another thread.

        Raises:
            LockBusyError: the lock was not free within ``wait`` seconds.
            LockLostError: at the end of the block, if the lock was lost and the block has raised nothing else.
            ValidationError, UnauthorizedError, ForbiddenError: the registry rejected the claim.
            UnavailableError: no member could be reached for the first request, or when ``wait`` was over.
        """
        self._own.notice_shared_lock(environment)
        return Lock(self._calls, name, ttl, wait, environment, owner, on_lost)

    def list_locks(
        self, *, name: str | None = None, environment: str | None = None, consistency: str | None = None
    ) -> list[LockRecord]:
        """Returns the locks that a client holds or waits for, by name and environment.

        Args:
            name: only the locks with exactly this name.

        Raises:
            ValidationError: ``field`` names the wrong argument.
            UnavailableError: no member could be reached.
        """
        locks: list[LockRecord] = []
        cursor: str | None = None
        while True:
            query = query_of(name=name, environment=environment, consistency=consistency, limit=str(_PAGE_SIZE), cursor=cursor)
            page = self._calls.call(Request("GET", "/v1/locks", query, returns=("locks", "next"))).content
            locks += page["locks"]
            if page["next"] is None:
                return locks
            if page["next"] == cursor:
                raise not_a_registry("The server")
            cursor = page["next"]

    def revoke_lock(self, name: str, *, environment: str | None = None, fencing_token: int | None = None) -> LockRecord:
        """Takes a lock from its holder. The next client gets the lock when the holder has stopped, or when its ttl ends.

        Returns:
            The lock as it is afterwards.

        Raises:
            ManifestError: with the code ``not_found``, if nobody holds the lock, or if its holder does not have
                the given ``fencing_token``.
            UnavailableError: no member could be reached.
        """
        fields = {"environment": environment, "fencing_token": fencing_token}
        body = arguments.json_body({field: value for field, value in fields.items() if value is not None})
        path = f"/v1/locks/{arguments.service_name(name)}/revoke"
        # Without the key, a repeated attempt could revoke the next holder too.
        request = Request("POST", path, body=body, returns=("waiting",), idempotency_key=uuid.uuid4().hex, may_miss=True)
        return cast(LockRecord, self._calls.call(request).content)
