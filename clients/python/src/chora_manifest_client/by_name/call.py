"""Which requests are repeated."""

from collections.abc import Mapping

from ..errors import ServiceNotFoundError
from ..rotation import describe_clash
from .balancer import Balancer
from .linked_instance import LinkedInstance
from .outcomes import REDIRECTS, SHORTAGES, UNSEEN, UNSERVED, Outcome
from .target import Target

_MAX_ATTEMPTS = 3

#: An attempt that no program has seen causes no load. So the call goes on beyond ``_MAX_ATTEMPTS``, up to this limit.
_MAX_ATTEMPTS_WITH_UNSEEN = 10

_SAFE_METHODS = ("GET", "HEAD", "OPTIONS")
_REPEATABLE = UNSEEN.union(UNSERVED)

_ADVICE = " Check the name, the caller's environment and its filters. \"chora-manifest why\" explains a service that is down."


class Call:
    """The attempts of one call. The first attempt begins at once. An adapter must call ``end`` in a ``finally`` block."""

    #: An adapter sets this if no attempt can follow the current one, as when the reading of a stream has begun.
    is_final = False

    _linked: LinkedInstance | None = None
    _attempts: tuple[tuple[Target, Outcome], ...] = ()
    #: Whether the current attempt costs a retry of the budget if it fails.
    _is_on_budget = False
    _has_reconnected = False
    _has_stalled = False
    _may_resume = False
    _has_resumed = False
    #: Reports count a call at the instance of its first attempt. An attempt that the caller could not send is not the first.
    _is_first_attempt = True

    def __init__(
        self,
        balancer: Balancer,
        method: str,
        path: str,
        query: str,
        has_idempotency_key: bool,
        session: str | None,
        address: str | None = None,
        outsiders: Balancer | None = None,
    ) -> None:
        """Raises ``ServiceNotFoundError`` if the service has no instance that can be called.

        Args:
            query: the query without its question mark.
            session: the value of the header ``Mcp-Session-Id``.
            address: the registered address of the instance that the URL means, as after a redirect.
            outsiders: has the instance at ``address`` if the caller's filter leaves that instance out.
        """
        self._request = f"{method} {path}?{query}"
        #: Whether the request may be sent again although an instance may have seen it.
        self.is_safe = method in _SAFE_METHODS or has_idempotency_key
        with balancer.lock:
            #: The instance that has issued the session. Another instance's 404 would make the caller give the session up.
            self._owner = balancer.owner_of(session) if session else None
            target = (outsiders or balancer).listed_at(address) if address else None
            if target:
                self._linked = LinkedInstance(target, outsiders or balancer, may_leave=not self._owner)
                # Another instance could accept a write that belongs to the linked one, such as the next part of an upload.
                if method in _SAFE_METHODS:
                    target = self._linked.choose_reader(balancer, self._request)
            target = target or self._owner or balancer.choose()
            if target is None:
                raise no_instance(balancer)
            target.breaker.in_flight += 1
        #: The instance of the latest attempt.
        self.target = target
        self.path = path
        self.query = query
        self.balancer = balancer
        self._is_open = True

    def repeats_after(self, outcome: Outcome, headers: Mapping[str, str] | None = None) -> bool:
        """Ends the current attempt, and returns whether another attempt has begun.

        Args:
            headers: those of the response, if there is one. They must find names in lower case.
        """
        self._may_resume = False
        if outcome in _REPEATABLE and self._may_repeat(outcome):
            with self.balancer.lock:
                if self._continues_after(outcome):
                    return True
        else:
            self.end(outcome, None if headers is None else headers.get("mcp-session-id"))
        return self._linked is not None and self._returns_after(self._linked, outcome, headers or {})

    def repeats_after_stall(self, outcome: Outcome) -> bool:
        """Works like ``repeats_after`` if the caller's own stall explains the outcome. The instance keeps its turn."""
        self._may_resume = False
        if self._has_stalled or not self._may_repeat(outcome):
            self.end()
            return False
        self._has_stalled = True
        return True

    def may_move_on(self) -> bool:
        """Returns whether the call would continue at a working instance if its current attempt timed out now."""
        target, linked = self.target, self._linked
        if not self._may_repeat("timeout") or target is self._owner or self.balancer.budget.is_empty:
            return False
        if linked and linked.is_same(target) and not linked.may_leave:
            return False
        seen = sum(each not in UNSEEN for _, each in self._attempts)
        if seen + 1 >= _MAX_ATTEMPTS or len(self._attempts) + 1 >= _MAX_ATTEMPTS_WITH_UNSEEN:
            return False
        return self.balancer.has_another(lambda other: other.address == target.address or self._was_tried(other))

    @property
    def may_resume(self) -> bool:
        """Whether the call has ended only for want of an instance, so that a newer list of instances could save it."""
        return self._may_resume and not self._has_resumed

    def resumes(self) -> bool:
        """Begins another attempt of a call that ``may_resume``, if its instances have been replaced. Returns whether it has."""
        balancer = self.balancer
        with balancer.lock:
            # More attempts than usual are justified only if some went to instances that had gone already.
            has_gone = not all(balancer.lists(target) for target, _ in self._attempts)
            has_room = len(self._attempts) < _MAX_ATTEMPTS_WITH_UNSEEN or has_gone
            target = balancer.choose_another(self._was_tried) if self.may_resume and has_room else None
            if target is None or target.breaker.is_tripped:
                return False
            self._attempts = tuple(each for each in self._attempts if each[1] not in UNSEEN or balancer.lists(each[0]))
            self.target, self._is_open, self._has_resumed, self._is_on_budget = target, True, True, False
            target.breaker.in_flight += 1
            return True

    def end(self, outcome: Outcome = "cancelled", session: str | None = None) -> None:
        """Ends the current attempt, unless it has ended already."""
        if not self._is_open:
            return
        self._is_open = False
        balancer = self.balancer
        with balancer.lock:
            self.target.breaker.in_flight -= 1
            if outcome == "cancelled":
                return
            if self._linked and self._linked.is_same(self.target):
                with self._linked.balancer.lock:
                    self._linked.balancer.note(self.target, self._request, outcome, self._is_first_attempt, is_linked=True)
            else:
                balancer.note(self.target, self._request, outcome, self._is_first_attempt)
            self._is_first_attempt = self._is_first_attempt and outcome in SHORTAGES
            if outcome not in _REPEATABLE:
                balancer.budget.succeeded()
                if session:
                    balancer.issued(session, self.target)
            # Only a retry that fails is paid for. Otherwise the crash of a busy instance would use up the budget.
            elif outcome in UNSERVED and self._is_on_budget:
                balancer.budget.take()

    def _may_repeat(self, outcome: Outcome) -> bool:
        return (outcome in UNSEEN or (outcome in UNSERVED and self.is_safe)) and not self.is_final

    def _continues_after(self, outcome: Outcome) -> bool:
        target = self._next_after(outcome)
        if target is None and self._reconnects_after(outcome):
            return True
        was_test = self.target.breaker.is_tripped
        self.end(outcome)
        if target is None:
            return False
        # An unseen request has caused no load. Tests of a paused instance are rare, and must not cost the caller a call.
        self._is_on_budget = outcome in UNSERVED and not (was_test and not target.breaker.is_tripped)
        if self._is_on_budget and self.balancer.budget.is_empty:
            return False
        self.target, self._is_open = target, True
        target.breaker.in_flight += 1
        return True

    def _returns_after(self, linked: LinkedInstance, outcome: Outcome, headers: Mapping[str, str]) -> bool:
        location = headers.get("location") if outcome in REDIRECTS else None
        if self.is_final or linked.is_same(self.target) or not linked.returns_after(outcome, location):
            return False
        with self.balancer.lock:
            # The way back ignores the budget, because the caller would otherwise get a 404 for a result that exists.
            self.target, self._is_open, self._is_on_budget = linked.target, True, False
            linked.target.breaker.in_flight += 1
        return True

    def _next_after(self, outcome: Outcome) -> Target | None:
        if self.target is self._owner and outcome in UNSERVED:
            return None
        if self._linked and self._linked.is_same(self.target) and not self._linked.leaves_after(outcome):
            return None
        self._attempts += ((self.target, outcome),)
        seen = sum(each not in UNSEEN for _, each in self._attempts)
        if seen >= _MAX_ATTEMPTS:
            return None
        target = self.balancer.choose_another(self._was_tried) if len(self._attempts) < _MAX_ATTEMPTS_WITH_UNSEEN else None
        if target and (len(self._attempts) < _MAX_ATTEMPTS or not target.breaker.is_tripped):
            return target
        self._may_resume = outcome not in SHORTAGES
        return None

    def _was_tried(self, target: Target) -> bool:
        """A process that restarts with a new id leaves its old registrations at the same address, so each is tried once.

        A refusal shows only that no registration with the refused mark is at the address.
        """
        return any(
            tried.address == target.address and (outcome != "misdirected" or tried.mark == target.mark)
            for tried, outcome in self._attempts
        )

    def _reconnects_after(self, outcome: Outcome) -> bool:
        """A server may close an idle connection while a request is on its way (RFC 9112, section 9.3.1).

        So if no other instance is left, a safe request goes once more to the same one, and the first attempt does not count
        against it.
        """
        if outcome != "reset" or self._has_reconnected or self.target.breaker.is_tripped or self.balancer.budget.is_empty:
            return False
        self._has_reconnected = self._is_on_budget = True
        return True


def no_instance(balancer: Balancer, refusal: str = "") -> ServiceNotFoundError:
    """``refusal`` is a result of ``refusal_of``, and replaces the general advice."""
    name, interface = balancer.name, balancer.settings.interface
    message = (
        f"This caller finds no instance of the service '{name}' with an HTTP address in the interface {interface}."
        f"{refusal or _ADVICE}{describe_clash(name, balancer.records)}"
    )
    return ServiceNotFoundError("service_not_found", message, value=name)
