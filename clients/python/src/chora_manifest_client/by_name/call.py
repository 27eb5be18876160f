"""Which requests are repeated."""

from __future__ import annotations

from typing import Optional, Tuple

from ..errors import ServiceNotFoundError
from .balancer import Balancer
from .experience import Outcome, outcome_of_status

_MOST_ATTEMPTS = 3
_SAFE_METHODS = ("GET", "HEAD", "OPTIONS")


class Call:
    """The attempts of one call. The first attempt begins at once. An adapter must call ``end`` in a ``finally`` block."""

    def __init__(
        self, balancer: Balancer, method: str, has_idempotency_key: bool, is_streamed: bool, session: Optional[str]
    ) -> None:
        """Raises ``ServiceNotFoundError`` if the service has no instance that can be called.

        Args:
            is_streamed: whether the body can be read only once.
            session: the value of the header ``Mcp-Session-Id``.
        """
        with balancer.lock:
            owner = balancer.owner_of(session) if session else None
            target = owner or balancer.choose(())
            if target is None:
                raise _no_instance(balancer.name, balancer.settings.interface)
            target.experience.open_calls += 1
        #: The instance of the latest attempt.
        self.target = target
        self._balancer = balancer
        # Another instance would not know the session, and its 404 would make the caller give the session up.
        self._is_repeatable = owner is None and (method in _SAFE_METHODS or has_idempotency_key)
        self._most_attempts = 1 if is_streamed else _MOST_ATTEMPTS
        self._tried: Tuple[str, ...] = ()
        self._is_open = True
        #: Whether the current attempt costs a retry of the budget if it fails.
        self._is_on_budget = False

    def repeats_after(self, outcome: Outcome, session: Optional[str] = None, failure: str = "connection") -> bool:
        """Ends the current attempt, and returns whether another attempt has begun.

        Args:
            session: the value of the response's header ``Mcp-Session-Id``.
            failure: ``connection``, ``timeout`` or the status. It counts only if the outcome is ``failed``.
        """
        if outcome == "unreached" or (outcome == "failed" and self._is_repeatable):
            with self._balancer.lock:
                return self._moves_after(outcome, failure)
        self.end(outcome, session, failure)
        return False

    def repeats_after_status(self, status: int, session: Optional[str]) -> bool:
        """Works like ``repeats_after`` for an attempt that has got a response."""
        return self.repeats_after(outcome_of_status(status), session, str(status))

    def end(self, outcome: Outcome = "cancelled", session: Optional[str] = None, failure: str = "connection") -> None:
        """Ends the current attempt, unless it has ended already."""
        if not self._is_open:
            return
        self._is_open = False
        balancer = self._balancer
        with balancer.lock:
            self.target.experience.end(outcome)
            if balancer.settings.reporter and outcome != "cancelled":
                kind = None if outcome == "worked" else failure if outcome == "failed" else "connection"
                balancer.settings.reporter.note(balancer, self.target, kind)
            if outcome == "worked":
                balancer.budget.succeeded()
                if session:
                    balancer.issued(session, self.target)
            # Only a retry that fails is paid for. Otherwise the crash of a busy instance would use up the budget.
            elif outcome == "failed" and self._is_on_budget:
                balancer.budget.take()

    def _moves_after(self, outcome: Outcome, failure: str) -> bool:
        was_doubted = self.target.experience.is_doubted
        self.end(outcome, None, failure)
        self._tried += (self.target.address,)
        target = self._balancer.choose(self._tried) if len(self._tried) < self._most_attempts else None
        if target is None:
            return False
        # A failed connection has caused no load. Tests of a doubted instance are rare, and must not cost the caller a call.
        self._is_on_budget = outcome == "failed" and not (was_doubted and not target.experience.is_doubted)
        if self._is_on_budget and self._balancer.budget.is_empty:
            return False
        self.target, self._is_open = target, True
        target.experience.open_calls += 1
        return True


def _no_instance(name: str, interface: str) -> ServiceNotFoundError:
    message = (
        f"This caller finds no instance of the service '{name}' with an HTTP address in the interface {interface}. "
        "Check the name, the caller's environment and its filters. \"chora-manifest why\" explains a service that is down."
    )
    return ServiceNotFoundError("service_not_found", message, value=name)
