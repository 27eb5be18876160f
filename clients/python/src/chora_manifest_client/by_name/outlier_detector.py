"""Finds the instances that answer 500 or 429 while their siblings work.

Each response takes constant time, however many instances the service has.
"""

from __future__ import annotations

from typing import Dict, FrozenSet, Iterable, Optional

_WINDOW_SIZE = 5
_ERRORS_OF_OUTLIER = 3
_MAX_FAILING_REQUESTS = 100


class RecentResponses:
    """The latest responses of one registration."""

    def __init__(self) -> None:
        #: One bit for each of the last five responses that count. It is set for an error.
        self._bits = 0
        self.errors = 0
        #: Whether the latest response was an error, even one that does not count.
        self.has_just_failed = False
        self.is_outlier = False

    def add(self, is_error: bool) -> None:
        self._bits = (2 * self._bits + is_error) % (1 << _WINDOW_SIZE)
        self.errors = bin(self._bits).count("1")


class OutlierDetector:
    def __init__(self) -> None:
        self._siblings: FrozenSet[RecentResponses] = frozenset()
        #: How many of the siblings have a recent error, and how many are outliers.
        self._with_errors = self._outliers = 0
        #: Where each request has got an error since it last worked, with the oldest request first. ``None`` means that the
        #: request has failed at several instances.
        self._failing_at: Dict[str, Optional[RecentResponses]] = {}

    def update(self, siblings: Iterable[RecentResponses]) -> None:
        """Takes the instances that may get calls."""
        self._siblings = frozenset(siblings)
        self._with_errors = self._outliers = 0
        for each in self._siblings:
            self._count(each, 1)

    def is_only_suspect(self, request: str, responses: RecentResponses) -> bool:
        """Returns whether a request has failed only at this instance. Another one then shows which of the two is at fault."""
        return self._failing_at.get(request) is responses

    def note(self, responses: RecentResponses, request: str, is_error: bool) -> None:
        """Notes a response, and decides whether its instance is an outlier. ``request`` has the method, path and query."""
        responses.has_just_failed = is_error
        if not (is_error or responses.errors or self._failing_at):
            return
        is_bad_request = self._note_request(responses, request, is_error)
        if is_bad_request or responses not in self._siblings:
            return
        self._count(responses, -1)
        responses.add(is_error)
        others = len(self._siblings) - 1
        do_others_work = others > 0 and 2 * (others - self._with_errors) >= others
        has_room = 2 * (self._outliers + 1) <= len(self._siblings)
        responses.is_outlier = responses.errors >= _ERRORS_OF_OUTLIER and do_others_work and has_room
        self._count(responses, 1)

    def _note_request(self, responses: RecentResponses, request: str, is_error: bool) -> bool:
        """Returns whether the request fails at several instances, so that its error says nothing about one of them."""
        is_common = self._failing_at.pop(request, responses) is not responses
        if not is_error:
            return False
        self._failing_at[request] = None if is_common else responses
        if len(self._failing_at) > _MAX_FAILING_REQUESTS:
            del self._failing_at[next(iter(self._failing_at))]
        return is_common

    def _count(self, responses: RecentResponses, sign: int) -> None:
        if responses.errors:
            self._with_errors += sign
        if responses.is_outlier:
            self._outliers += sign
