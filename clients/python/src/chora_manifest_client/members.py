"""The members that a client knows, and which one it uses."""

import functools
import logging
from collections.abc import Callable, Container, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from .address import Address, parse_addresses
from .environment import Environment
from .errors import ManifestError, UnauthorizedError, error_of
from .member import Member

_logger = logging.getLogger("chora_manifest_client")

#: How long a member that failed is avoided: doubled with each failure, up to the second value.
_FIRST_REST_SECONDS = 0.1
_MAX_REST_SECONDS = 5.0

#: The longest time that a member can ask to be left alone.
MAX_ASKED_SECONDS = 60.0

#: Clients wait longer than a member asked, by a random part of up to this share.
_ASKED_SPREAD = 0.1

#: Time between two requests for the cluster's list of members.
_DISCOVERY_INTERVAL_SECONDS = 60.0

#: The same, if the member that was asked did not respond.
_DISCOVERY_RETRY_SECONDS = 1.0

#: Time after which others are asked for a member that failed: it may restart at another address.
_SEARCH_AFTER_SECONDS = 3.0

#: Most programs that are asked to end are killed after this time.
_OUTAGE_SECONDS = 30.0


@dataclass(eq=False)
class KnownMember:
    """A member as one client sees it."""

    member: Member
    #: Named by the user, and not found through another member.
    is_given: bool
    #: The member's name in the cluster, if known.
    node: str | None = None
    #: False for a discovered address after a failure: another registry may have it by now. See ``prove``.
    is_proven: bool = True
    #: Failures in a row.
    failures: int = 0
    #: Its last failure was a response that need not hold for other requests.
    has_rejected: bool = False
    failed_at: float = float("-inf")
    rests_until: float = 0.0
    is_checked: bool = False

    @property
    def address(self) -> Address:
        return self.member.address


class Members:
    """The members that a client knows, in an order of its own. It uses the first one that works. The orders are random, so
    clients spread over all members, and return to their own when an outage is over.

    Thread safe without a lock, even in signal handlers: each change is a single assignment. If two threads change the list
    at the same moment, the next discovery repairs it.
    """

    def __init__(
        self,
        connect: Callable[[Address], Member],
        addresses: Iterable[Address],
        discover: bool,
        headers: Callable[[], Mapping[str, str]],
        environment: Environment,
    ) -> None:
        """``headers`` contain the token. Given addresses get them: a gateway may require the token for all requests."""
        self._connect = connect
        self._headers = headers
        self._environment = environment
        self._may_discover = discover
        self._members: Sequence[KnownMember] = ()
        self._discover_at = float("-inf")
        self._is_discovering = False
        self._identity: str | None = None  #: of the cluster that the given addresses belong to
        #: How often the given addresses led to another cluster, as after a restore.
        self.cluster_changes = 0
        #: The environment that the client has at any address, by its own setting.
        self.own_environment: str | None = None
        self._is_closed = False
        self._outage_ends_at = float("-inf")
        for address in addresses:
            self._add(KnownMember(connect(address), is_given=True))

    @property
    def count(self) -> int:
        return len(self._members)

    def all_failed(self) -> bool:
        """Whether no member works."""
        return all(known.failures > 0 for known in self._members)

    def choose(self, asked: Container[KnownMember] = ()) -> KnownMember:
        """The first member that works; if none does, the one that may work again first.

        Those in ``asked`` come last: a member can pass its check and still fail this call again.
        """
        members = self._members
        working = min((known for known in members if known.failures == 0), key=asked.__contains__, default=None)
        if working is None:
            # One that has failed for longer may still respond. But one that has rejected a request is the better chance.
            is_silent = not any(known.has_rejected for known in members)
            return min(members, key=lambda known: (is_silent and known in asked, known.rests_until))
        self._check_rested(members)
        return working

    def choose_first(self) -> KnownMember:
        """For the first attempt of a call. If no member works, one that rejected a request comes before those that did not
        respond: rejected watches would otherwise send all heartbeats to a member that is down.
        """
        responding = [known for known in self._members if known.has_rejected]
        if not responding or not self.all_failed():
            return self.choose()
        self._check_rested(known for known in self._members if not known.has_rejected)
        return min(responding, key=lambda known: known.rests_until)

    def _check_rested(self, members: Iterable[KnownMember]) -> None:
        for known in members:
            if known.failures > 0 and not known.is_checked and self.rest_seconds(known) == 0:
                self._start_check(known)

    def rest_seconds(self, known: KnownMember) -> float:
        """How long this member should be left alone."""
        return max(0.0, known.rests_until - self._environment.monotonic())

    def worked(self, known: KnownMember) -> None:
        known.failures = 0
        known.rests_until = 0.0
        self._outage_ends_at = float("-inf")

    @property
    def is_outage(self) -> bool:
        """Whether a deregistration found no member that works a short time ago, and none has responded since."""
        return self._environment.monotonic() < self._outage_ends_at

    def note_outage(self) -> None:
        """The short attempts of an outage do not extend it: a distant member may never respond to them in time."""
        if not self.is_outage:
            self._outage_ends_at = self._environment.monotonic() + _OUTAGE_SECONDS

    def failed(self, known: KnownMember, sent_at: float, error: ManifestError | None = None) -> None:
        """The member could not serve a request.

        Args:
            sent_at: when the attempt began: many calls that fail together are one failure.
            error: may name the time that the member asked for.
        """
        retry_after_seconds = None if error is None else error.retry_after_seconds
        known.has_rejected = retry_after_seconds is not None or isinstance(error, UnauthorizedError)
        now = self._environment.monotonic()
        # Members that were not in use may have moved unnoticed.
        for each in self._members if known.failures == 0 else (known,):
            each.is_proven = each.is_given
        if sent_at >= known.failed_at:
            known.failed_at = now
            known.failures += 1
            self._discover_at = min(self._discover_at, now + _SEARCH_AFTER_SECONDS)
        rest_seconds = min(_MAX_REST_SECONDS, _FIRST_REST_SECONDS * 2.0 ** min(10, known.failures - 1))
        asked_seconds = min(MAX_ASKED_SECONDS, retry_after_seconds or 0.0)
        # Random, so that the clients of a member do not return to it all at once.
        spread_seconds = max(rest_seconds, asked_seconds * _ASKED_SPREAD) * (0.5 + self._environment.random() / 2)
        known.rests_until = max(known.rests_until, now + asked_seconds + spread_seconds)

    def prove(self, known: KnownMember, limit_seconds: float) -> float:
        """Asks an address that is not proven who it is. It gets no token for that. Returns the seconds that are left.

        Raises:
            UnavailableError: unless it is still the same member of the same cluster.
        """
        if known.is_proven:
            return limit_seconds
        deadline = self._environment.monotonic() + limit_seconds
        try:
            status = known.member.introduction(limit_seconds)
        except ManifestError as error:
            raise error_of("service_unavailable", error.message) from error
        if self._is_foreign(known, status):
            raise error_of("service_unavailable", f"{known.address} is no longer a member of this cluster.")
        known.is_proven = True
        return max(0.001, deadline - self._environment.monotonic())

    def _is_foreign(self, known: KnownMember, status: Mapping[str, Any]) -> bool:
        return not known.is_given and (status.get("cluster_identity"), status.get("node")) != (self._identity, known.node)

    def _start_check(self, known: KnownMember) -> None:
        """Asks a member that failed whether it works again. Calls do not wait for that."""
        known.is_checked = True
        try:
            self._environment.in_background(lambda: self._check(known))
        except RuntimeError:
            known.is_checked = False  # no thread can start: the next call tries again

    def _check(self, known: KnownMember) -> None:
        sent_at = self._environment.monotonic()
        try:
            if self._is_foreign(known, self._status_of(known)):
                self._remove(known)
            # It can know the leader although it cannot reach it. Then each call would wait in vain.
            elif known.member.is_healthy(self._headers()):
                self.worked(known)
            else:
                self.failed(known, sent_at)
        except ManifestError as error:
            # A gateway that does not serve this path may serve all others.
            if known.is_given and not error.retryable:
                self.worked(known)
            else:
                self.failed(known, sent_at)
        finally:
            known.is_checked = False

    def _status_of(self, known: KnownMember) -> Mapping[str, Any]:
        """Of an address that is no longer this member, only the introduction."""
        # An address that was found through another member may belong to somebody else now, who must not get the token.
        if not known.is_given:
            introduction = known.member.introduction()
            if "members" in introduction or self._is_foreign(known, introduction):
                return introduction
        return known.member.status(self._headers())

    def discover(self, through: KnownMember) -> None:
        """Finds the other members of the cluster, at most once a minute, in the background."""
        now = self._environment.monotonic()
        if not self._may_discover or self._is_discovering or now < self._discover_at:
            return
        self._is_discovering = True
        self._discover_at = now + _DISCOVERY_INTERVAL_SECONDS
        try:
            self._environment.in_background(lambda: self._try_to_discover(through))
        except RuntimeError:
            self._is_discovering = False

    def _try_to_discover(self, through: KnownMember) -> None:
        try:
            self._discover(through)
        except ManifestError as error:
            if error.retryable:
                self._discover_at = self._environment.monotonic() + _DISCOVERY_RETRY_SECONDS
        finally:
            self._is_discovering = False

    def _discover(self, through: KnownMember) -> None:
        status = self._status_of(through)
        # Only a given address can lead to another cluster.
        if self._is_foreign(through, status):
            self.failed(through, self._environment.monotonic())
            return
        identity = status.get("cluster_identity")
        if identity is None or self._is_closed:
            return
        if self._identity not in (None, identity):
            self.cluster_changes += 1
        self._identity = identity
        through.node = status.get("node")
        for known in self._members:
            self._name(known)
        # A host agent outside production gives its environment to this client, which would lose it at a member.
        needs_agent = status.get("agent_environment") not in (None, self.own_environment)
        members = [] if needs_agent else status["members"]
        addresses = {member.get("id"): _address_of(member) for member in members}
        for known in self._members:
            # A member that restarted can have another address. The cluster knows none for one that is away.
            is_listed = known.node in addresses and addresses[known.node] in (None, known.address)
            if not known.is_given and not is_listed:
                self._remove(known)
        for node, address in addresses.items():
            is_known = any(known.node == node and known.failures == 0 for known in self._members)
            if address is not None and not is_known:
                self._try_address(address, node, through)
        others = [address for node, address in addresses.items() if node != through.node]
        if len(self._members) == 1 and any(_is_elsewhere(address, through) for address in others):
            _warn_of_localhost(through.address)

    def _name(self, known: KnownMember) -> None:
        """Finds out which member a given address belongs to."""
        if known.node is not None or known.failures > 0:
            return
        try:
            known.node = self._status_of(known).get("node")
        except ManifestError:
            pass  # repeated with the next discovery

    def _try_address(self, address: Address, node: str | None, through: KnownMember) -> None:
        """Members often advertise an address such as ``localhost``, which can be another registry here."""
        is_as_safe = address.scheme == "https" or through.address.scheme != "https"
        if not is_as_safe or _is_elsewhere(address, through) or any(known.address == address for known in self._members):
            return
        member = self._connect(address)
        try:
            status = member.introduction()
        except ManifestError:
            status = {}  # not reachable from here
        if status.get("cluster_identity") == self._identity and status.get("node") == node and not self._is_closed:
            self._add(KnownMember(member, is_given=False, node=node))
        else:
            member.connections.close()

    def _add(self, known: KnownMember) -> None:
        position = int(self._environment.random() * (len(self._members) + 1))
        self._members = (*self._members[:position], known, *self._members[position:])

    def _remove(self, known: KnownMember) -> None:
        self._members = tuple(other for other in self._members if other is not known)
        known.member.connections.close()

    def close(self) -> None:
        """Ends the connections."""
        self._is_closed = True
        for known in self._members:
            known.member.connections.close()

    def forget_after_fork(self) -> None:
        """Called in a forked child, which has none of the parent's threads."""
        if self._is_discovering:
            self._discover_at = float("-inf")
        self._is_discovering = False
        for known in self._members:
            known.is_checked = False
            known.member.connections.forget_after_fork()


def _is_elsewhere(address: Address | None, through: KnownMember) -> bool:
    """Members in containers advertise localhost. On another machine this is a different program, which could copy the public
    identity of the cluster and collect tokens."""
    return address is not None and address.is_loopback and not through.address.is_loopback


@functools.cache
def _warn_of_localhost(used: Address) -> None:
    """Once in the life of the process."""
    advice = "Name all members in MANIFEST_URL."
    _logger.warning("Only %s is used: the other members give localhost as their address. %s", used, advice)


def _address_of(member: Mapping[str, Any]) -> Address | None:
    try:
        [address] = parse_addresses(str(member.get("rest_address") or ""))
    except (ManifestError, ValueError):
        return None  # not known, or of a later version
    return address
