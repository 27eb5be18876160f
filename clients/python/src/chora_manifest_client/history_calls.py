"""The blocking calls that ask about the past."""

from collections.abc import Iterable
from typing import Unpack, cast

from . import arguments
from .filters import Filters, filter_query, matches_nothing, query_of
from .member import Request
from .records import Explanation, HistoryPage
from .registry_calls import RegistryCalls


class HistoryCalls:
    """A part of ``ManifestClient``."""

    _calls: RegistryCalls

    def history(
        self,
        *,
        type: str | Iterable[str] | None = None,
        since: str | None = None,
        until: str | None = None,
        before: int | None = None,
        grouped: bool = False,
        limit: int = 100,
        cluster_events: bool = False,
        consistency: str | None = None,
        **filters: Unpack[Filters],
    ) -> HistoryPage:
        """Returns past changes, latest first, and how many there were over time.

        Args:
            type: ``registered``, ``updated``, ``status``, ``deregistered`` or ``expired``, or several of them.
            since: only changes from this time on, such as ``"2026-01-01T12:00:00Z"``.
            until: only changes before this time.
            before: only changes before this revision. For the next page, use ``next`` of the previous one.
            grouped: combine equal changes of one service that are at most 60 seconds apart.
            limit: at most this many, up to 1000.
            cluster_events: also return the events of the registry itself, such as a change of the leader.
            filters: see ``Filters``. They apply to the instance before or after the change.

        Raises:
            ValidationError: ``field`` names the wrong argument.
            UnavailableError: no member could be reached.
        """
        query = filter_query(filters)
        types = tuple(("type", kind) for kind in arguments.one_or_many(type, "type"))
        arguments.whole_number(limit, "limit", 1)
        if before is not None:
            arguments.whole_number(before, "before", 0)
        if matches_nothing(query):
            empty: HistoryPage = {
                "changes": [], "total": 0, "failures": 0, "begins_after": 0, "begins_at": "1970-01-01T00:00:00.000Z",
                "next": None, "searched_back_to": "1970-01-01T00:00:00.000Z", "intervals": [], "interval_seconds": 1,
            }  # fmt: skip
            if cluster_events:
                empty["cluster_events"] = []
            return empty
        page = query_of(
            since=since,
            until=until,
            before=None if before is None else str(before),
            grouped="true" if grouped else None,
            limit=str(limit),
            cluster_events="true" if cluster_events else None,
            consistency=consistency,
        )
        returns = ("changes", "intervals")
        request = Request("GET", "/v1/history", query + types + page, returns=returns)
        return cast(HistoryPage, self._calls.call(request).content)

    def why(
        self, name: str, *, at: str | None = None, environment: str | None = None, consistency: str | None = None
    ) -> Explanation:
        """Explains the current or latest outage of a service from the history.

        >>> print(client.why("billing")["summary"])

        Args:
            at: explain the outage at this time instead, such as ``"2026-01-01T03:00:00Z"``.
            environment: consider only the instances of this environment.

        Raises:
            ValidationError: ``field`` names the wrong argument.
            UnavailableError: no member could be reached.
        """
        path = f"/v1/why/{arguments.service_name(name)}"
        query = query_of(at=at, environment=environment, consistency=consistency)
        return cast(Explanation, self._calls.call(Request("GET", path, query, returns=("summary", "facts"))).content)
