"""How an attempt can end."""

from typing import Literal

type Shortage = Literal["descriptors", "ports", "memory"]

#: A number is the status of the instance's response. Otherwise:
#:
#: - ``connection``: no connection was made
#: - ``certificate``: the TLS handshake has failed
#: - ``misdirected``: another service has the address now, and its ``serve`` has refused the request
#: - ``reset``: an open connection has ended before the response
#: - ``timeout``: the instance has not responded in time on an open connection
#: - ``descriptors``, ``ports`` and ``memory``: no connection was made, because the caller itself lacks these
#: - ``cancelled``: the caller has given up or made a mistake, which says nothing about the instance
type Outcome = int | Shortage | Literal["connection", "certificate", "misdirected", "reset", "timeout", "cancelled"]

SHORTAGES: frozenset[Outcome] = frozenset(["descriptors", "ports", "memory"])

#: No program has seen the request, so any request may be sent again.
UNSEEN: frozenset[Outcome] = SHORTAGES.union(["connection", "certificate", "misdirected"])

#: The instance may have seen the request, but could not serve it. A request that is safe to repeat continues.
UNSERVED: frozenset[Outcome] = frozenset(["reset", "timeout", 502, 503, 504])

#: The program has answered with an error, which can be the fault of the instance or of the request.
ERROR_STATUSES: frozenset[Outcome] = frozenset([500, 429])

REDIRECTS: frozenset[Outcome] = frozenset([301, 302, 303, 307, 308])

_FAILURES: dict[Outcome, str] = {each: str(each) for each in UNSEEN.union(UNSERVED, [500])}
_FAILURES["misdirected"] = "connection"


def is_rejection(outcome: Outcome) -> bool:
    """Returns whether the response can mean that the instance does not know the resource, cursor or credential of a request."""
    return isinstance(outcome, int) and 400 <= outcome <= 500 and outcome != 429


def failure_of(outcome: Outcome) -> str | None:
    """Returns the kind of failure for a report. The status 429 is no failure, because it can be meant for this caller."""
    return _FAILURES.get(outcome)
