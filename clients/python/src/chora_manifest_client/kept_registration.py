"""One instance that stays registered. The managers decide when and where heartbeats are sent."""

import json
import logging
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from dataclasses import dataclass

from .errors import LeaseMismatchError, ManifestError, ServiceNotFoundError
from .leases import Leases, Registration
from .locks.candidacy import Candidacy
from .locks.grant import Grant
from .locks.term import LeadRunner

_logger = logging.getLogger("chora_manifest_client")

#: The default of the registry, for instances that another client registered.
DEFAULT_INTERVAL_SECONDS = 10.0

#: Programs that end have little time, and the lease of the instance ends by itself.
_MAX_END_SECONDS = 3.0


@dataclass(frozen=True)
class Beat:
    """The result of one heartbeat."""

    error: Exception | None = None
    #: The registry no longer listed the instance, and it is registered again.
    is_reregistered: bool = False
    #: Another process has registered the instance. Only the first of these results has an error.
    is_superseded: bool = False
    #: No more heartbeats are needed.
    is_last: bool = False


class KeptRegistration:
    """Renews one instance. Its methods block, and raise nothing."""

    def __init__(self, leases: Leases, name: str, instance_id: str) -> None:
        self._leases = leases
        self.name = name
        self.instance_id = instance_id
        # The client remembers a limited number of registrations. This one is needed to register again.
        self.registration = leases.registration_of(name, instance_id)
        self._is_ending = False
        self._reason: str | None = None
        self._superseded_lease_id: int | None = None
        self._planned_seconds = 0.0
        self._wake: Callable[[], object] = lambda: None
        self._is_urgent = False
        self._runner: LeadRunner | None = None
        #: The value of ``confirms_handover`` when the heartbeats began, or ``None`` if the instance was no candidate then.
        self._confirms_handover: bool | None = None
        #: It exists from the first moment at which the instance is both kept and registered as a candidate.
        self.candidacy: Candidacy | None = None

    @property
    def interval_seconds(self) -> float:
        """Seconds between heartbeats, as the registry asked for."""
        registration = self._latest()
        return (registration and registration.heartbeat_interval_seconds) or DEFAULT_INTERVAL_SECONDS

    @property
    def is_superseded(self) -> bool:
        """Another process registered the same instance, which belongs to that process now."""
        registration = self._latest()
        return registration is not None and registration.lease_id == self._superseded_lease_id

    @property
    def held_grant(self) -> Grant | None:
        """The grant of the current term, or ``None`` if the instance does not lead now."""
        return None if self.candidacy is None else self.candidacy.held_grant

    def beat(self, limit_seconds: float) -> Beat:
        """Renews the lease, or registers again if the registry does not list the instance."""
        self._is_urgent = False
        if grant := self.held_grant:
            # The call divides its time among the members, so a member that hangs cannot use up the leader's time.
            limit_seconds = max(0.001, min(limit_seconds, grant.left_seconds))
        try:
            return self._beat(limit_seconds)
        except Exception as error:
            if isinstance(error, ManifestError) and error.error_code == "client_closed":
                return Beat(error, is_last=True)
            return Beat(is_superseded=True) if self.is_superseded else Beat(error)

    def _beat(self, limit_seconds: float) -> Beat:
        if self._is_over():
            return Beat(is_last=True)
        registration = self._latest()
        lease_id = None if registration is None else registration.lease_id
        if not self.is_superseded:
            try:
                self._renew(registration, limit_seconds)
                # A restored backup can have this lease, but not its updates.
                if registration is None or registration.updated_in in (None, self._leases.calls.members.cluster_changes):
                    return Beat()
            except (ServiceNotFoundError, LeaseMismatchError):
                if self._latest() is None:
                    raise  # another client registered it, and only that one knows its record
        with self._leases.turn(self.name, self.instance_id):
            # It may have been deregistered before this turn.
            if self._is_over():
                return Beat(is_last=True)
            return self._register_again(lease_id, limit_seconds)

    def _renew(self, registration: Registration | None, limit_seconds: float) -> None:
        lease_id = None if registration is None else registration.lease_id
        sent_at = self._leases.calls.environment.monotonic()
        try:
            token = self._leases.renew(self.name, self.instance_id, lease_id, limit_seconds)
        except (ServiceNotFoundError, LeaseMismatchError):
            self._note_heartbeat(registration, sent_at, None)
            raise
        self._note_heartbeat(registration, sent_at, token)

    def _note_heartbeat(self, registration: Registration | None, sent_at: float, token: int | None) -> None:
        if self.candidacy is not None:
            self.candidacy.note_heartbeat(sent_at, token, registration and registration.term_seconds or None)

    def _register_again(self, lease_id: int | None, limit_seconds: float) -> Beat:
        last = self._latest()
        if last is None or last.lease_id != lease_id:
            return Beat()  # the program has just registered it again, with another lease
        try:
            self.registration = self._leases.register_again(self.name, self.instance_id, last, limit_seconds)
            return Beat(is_reregistered=True)
        except LeaseMismatchError as error:
            beat = Beat(None if self.is_superseded else error, is_superseded=True)
            self._superseded_lease_id = lease_id
            return beat

    def end(self) -> None:
        """Prevents that the instance is registered again."""
        self._is_ending = True

    def note_reason(self, reason: str | None) -> None:
        """Sets the reason of the deregistration. The first reason stays: an exception after a signal is only its effect."""
        self._reason = self._reason or reason

    def begin(self, runner: LeadRunner | None = None) -> None:
        """Takes over the instance from an earlier manager or, in a forked child, from the parent."""
        self._is_ending = False
        self._runner, self.candidacy = runner, None
        fields = json.loads(registration.body) if (registration := self._latest()) else {}
        self._confirms_handover = bool(fields.get("confirms_handover")) if fields.get("candidate") else None
        self._leases.set_keeper(self.name, self.instance_id, self)
        self._stand_for_election()

    def _stand_for_election(self) -> None:
        term_seconds = self.registration and self.registration.term_seconds
        if not term_seconds or self._is_ending:
            return
        if self.candidacy is None:
            calls = self._leases.calls
            self.candidacy = Candidacy(calls, self.name, self.instance_id, self._runner, self._lease_id, self._hurry)
            self.candidacy.start(term_seconds)
        self._hurry()

    def _lease_id(self) -> int | None:
        return None if self.registration is None else self.registration.lease_id

    def _hurry(self) -> None:
        self._is_urgent = True
        self._wake()

    def needs_handover(self, asked: bool | None) -> bool:
        """Whether a new registration as a candidate must get ``confirms_handover``. ``asked`` is the program's own value."""
        if self._is_ending or self._confirms_handover is False:
            return False
        return asked is None or self._runner is not None

    def postpone(self, request: Callable[[], object], reason: str) -> bool:
        """See ``Candidacy.postpone``."""
        return self.candidacy is not None and self.candidacy.postpone(request, reason)

    def stepping_down(self, reason: str) -> AbstractContextManager[None]:
        """Stops the work of a leader before the block sends a request that hands the leadership on."""
        return nullcontext() if self.candidacy is None else self.candidacy.paused(reason)

    @contextmanager
    def leaving(self) -> Iterator[None]:
        """Stops the work of a leader before the block deregisters it, and confirms the handover if the block succeeds."""
        with self.stepping_down("it was deregistered"):
            try:
                yield
            except (ServiceNotFoundError, LeaseMismatchError):
                self._confirm_by_lease()
                raise
            self.withdraw()
            self._confirm_by_lease()

    def _confirm_by_lease(self) -> None:
        if self.candidacy is not None:
            self.candidacy.confirm_by_lease()

    def delay_seconds(self, planned_seconds: float) -> float:
        """The time until the next heartbeat, which a candidate may need earlier than planned."""
        return planned_seconds if self.candidacy is None else max(0.0, self.candidacy.delay_seconds(planned_seconds))

    def withdraw(self) -> None:
        """Stops the work of a leader, and hands the leadership on. The instance stays registered."""
        if self.candidacy is not None:
            self.candidacy.withdraw("its heartbeats were stopped")
            self.candidacy.finish()

    def accept(self, registration: Registration) -> None:
        """The instance was registered again or updated."""
        self.registration = registration
        self._stand_for_election()
        if registration.heartbeat_interval_seconds < self._planned_seconds:
            self._wake()

    def plan(self, delay_seconds: float, wake: Callable[[], object]) -> None:
        """Calls ``wake``, in any thread, if the instance gets a lease that needs a heartbeat before this delay ends."""
        self._wake, self._planned_seconds = wake, delay_seconds
        if self._is_urgent or self.interval_seconds < delay_seconds:
            wake()

    def release(self) -> bool:
        """Deregisters the instance, unless it was registered again since, by another process or for another manager.

        Returns whether it did, or will do so when ``lead`` has ended. A failure is logged.
        """
        self._is_ending = True
        if self.candidacy is not None:
            self.candidacy.withdraw("it was deregistered")
        if self.postpone(self.release, "it was deregistered"):
            return True
        try:
            with self._leases.turn(self.name, self.instance_id):
                return self._release()
        finally:
            # An operator may have taken the leadership away just before. Then the registry still waits for a confirmation.
            self.withdraw()

    def _release(self) -> bool:
        if self._is_taken() or (self.is_superseded and not self._leases.is_unconfirmed(self.name, self.instance_id)):
            return False
        registration = self._latest()
        fence = None if registration is None else registration.lease_id
        try:
            self._leases.remove(self.name, self.instance_id, fence, _MAX_END_SECONDS, self._reason)
            return True
        except LeaseMismatchError:
            _logger.info("%s belongs to a later registration and stays listed", self)
        except ServiceNotFoundError:
            pass
        except Exception as error:
            _logger.warning("%s could not be deregistered and may still be listed: %s", self, error)
        return False

    def _is_over(self) -> bool:
        return self._is_ending or self._is_taken()

    def _is_taken(self) -> bool:
        leases, key = self._leases, (self.name, self.instance_id)
        return leases.was_deregistered(*key) or leases.is_replaced(*key, self)

    def _latest(self) -> Registration | None:
        self.registration = self._leases.registration_of(self.name, self.instance_id) or self.registration
        return self.registration

    def __str__(self) -> str:
        return f"{self.name}/{self.instance_id}"
