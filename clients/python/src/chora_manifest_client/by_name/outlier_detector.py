"""Decides from the outcomes of attempts which instances of a service are paused.

Each outcome takes constant time, however many instances the service has.
"""

from collections.abc import Sequence

from ..recent_map import RecentMap
from .circuit_breaker import CircuitBreaker
from .cusum import CusumTest, Evidence
from .error_test import ErrorHistory, ErrorTest
from .failing_requests import FailingRequests
from .outcomes import ERROR_STATUSES, REDIRECTS, UNSEEN, UNSERVED, Outcome

_ATTEMPTS_OF_STEADY = 3

#: An instance that has failed all its requests after this many early ends of a pause is really broken.
_MAX_EARLY_ENDS = 3

#: If this many redirects follow a failure without another one, the caller no longer follows them, and they count again.
_MAX_DOUBTED_REDIRECTS = 10

_FAILURES = UNSERVED.union(ERROR_STATUSES)

#: The latest failed links of one registration are remembered: at most this many, and at least half as many.
_MAX_FAILED_LINKS = 64


class RecentResponses:
    """The latest responses of one registration."""

    def __init__(self) -> None:
        #: Whether the latest request that was served has got the status 500 or 429.
        self.has_just_failed = False
        self.is_outlier = False
        self.latest: Outcome | None = None
        #: How many attempts must be served before the instance counts as working again.
        self.until_steady = 0
        #: How often a pause has ended early since a request last worked.
        self.early_ends = 0
        self.of_errors = ErrorHistory()
        #: These two kinds of failure are also judged apart, so that a user's 429 does not hide a broken instance.
        self.of_server_errors, self.of_unserved = ErrorHistory(), Evidence()
        self._doubted_redirects = 0
        self._failed_links: RecentMap[bool] = RecentMap(_MAX_FAILED_LINKS)

    def note_link(self, request: str, outcome: Outcome) -> None:
        """Notes the outcome of a request that a redirect or a link has led to this instance."""
        if outcome in _FAILURES or self.has_failed_link(request):
            self._failed_links.set(request, outcome in _FAILURES)

    def has_failed_link(self, request: str) -> bool:
        return bool(self._failed_links.get(request))

    def counts(self, outcome: Outcome, is_linked: bool) -> bool:
        """Returns whether an outcome says anything about the instance.

        A broken program's router still redirects to its own pages, and those redirects would hide that each page fails. So
        they are no successes after such a page has failed.

        Args:
            is_linked: whether a redirect or a link has led the attempt to this instance.
        """
        if self._doubted_redirects and outcome in REDIRECTS:
            self._doubted_redirects -= 1
            return False
        if outcome not in _FAILURES:
            self._doubted_redirects = 0
        elif is_linked:
            self._doubted_redirects = _MAX_DOUBTED_REDIRECTS
        return True


class OutlierDetector:
    def __init__(self) -> None:
        self._siblings: frozenset[RecentResponses] = frozenset()
        #: How many of the siblings are outliers.
        self._outliers = 0
        #: How many of the siblings have served their last three attempts.
        self._steady = 0
        self._failing_requests = FailingRequests()
        self._error_test, self._server_error_test, self._unserved_test = ErrorTest(), ErrorTest(), CusumTest()
        #: The paused instances that accept connections. Bad requests may have caused their failures.
        self._doubted: dict[RecentResponses, CircuitBreaker] = {}

    def update(self, siblings: Sequence[RecentResponses]) -> None:
        """Takes the instances that may get calls."""
        self._siblings = frozenset(siblings)
        self._outliers = sum(each.is_outlier for each in siblings)
        self._steady = sum(not each.until_steady for each in siblings)
        errors = [each.of_errors for each in siblings]
        self._error_test.update(errors, [each for each in errors if not each.errors])
        serving = [each.of_server_errors for each in siblings if _serves_most_calls(each)]
        self._server_error_test.update([each.of_server_errors for each in siblings], serving)
        self._unserved_test.update([each.of_unserved for each in siblings])
        self._doubted = {each: breaker for each, breaker in self._doubted.items() if each in self._siblings}

    def note(self, breaker: CircuitBreaker, responses: RecentResponses, request: str, outcome: Outcome) -> bool:
        """Returns whether the instance is a suspect, whose next failure could be enough for a pause.

        Args:
            request: the method, the path and the query.
        """
        # Usually an instance works as it did before.
        has_past = responses.of_errors.evidence.rate or responses.of_unserved.rate or self._failing_requests.failing_at
        if outcome == 200 == responses.latest and not (has_past or responses.until_steady):
            return False
        # An instance that is full answers 503 between its other outcomes, whereas a broken one answers nothing else.
        if outcome == 503 and responses.latest not in (None, 503):
            self._end_doubtful_pauses()
        responses.latest = outcome
        self._note_steadiness(responses, isinstance(outcome, int) and outcome not in UNSERVED)
        is_suspect = False
        if outcome in UNSEEN:
            breaker.trip()
        elif outcome in UNSERVED:
            is_suspect = self._note_unserved(breaker, responses)
        # An outlier fails at once and succeeds slowly, so the responses to its earlier calls must not end its pause.
        elif not (responses.is_outlier and breaker.is_paused()):
            is_suspect = self._note_served(breaker, responses, request, outcome)
        if breaker.is_tripped and outcome not in UNSEEN and responses in self._siblings:
            self._doubted[responses] = breaker
        else:
            self._doubted.pop(responses, None)
        return is_suspect

    def _note_steadiness(self, responses: RecentResponses, has_served: bool) -> None:
        was_steady = not responses.until_steady
        responses.until_steady = max(0, responses.until_steady - 1) if has_served else _ATTEMPTS_OF_STEADY
        if responses in self._siblings:
            self._steady += (not responses.until_steady) - was_steady

    def _note_unserved(self, breaker: CircuitBreaker, responses: RecentResponses) -> bool:
        # The failures of a paused instance would raise the rate at which its siblings are judged.
        is_suspect = not breaker.is_tripped and self._unserved_test.note(responses.of_unserved, True)
        # The rates lag behind a burst that all instances fail. Pausing them one by one would overload the last ones.
        may_pause = self._steady > 0 or len(self._siblings) == 1
        breaker.failed(responses.of_unserved.is_enough, may_pause)
        return is_suspect

    def _note_served(self, breaker: CircuitBreaker, responses: RecentResponses, request: str, outcome: Outcome) -> bool:
        is_error = responses.has_just_failed = outcome in ERROR_STATUSES
        if not is_error:
            responses.early_ends = 0
        self._unserved_test.note(responses.of_unserved, False)
        is_bad_request = self._failing_requests.note(responses, request, is_error)
        is_suspect = not is_bad_request and responses in self._siblings and self._judge(responses, outcome)
        if not responses.is_outlier:
            breaker.reset()
        elif is_error or not breaker.is_tripped:
            breaker.trip()
        return is_suspect

    def _judge(self, responses: RecentResponses, outcome: Outcome) -> bool:
        errors, server_errors = responses.of_errors, responses.of_server_errors
        is_suspect = self._error_test.note(errors, outcome in ERROR_STATUSES)
        is_suspect_by_server_errors = outcome != 429 and self._server_error_test.note(server_errors, outcome == 500)
        self._error_test.set_working(errors, not errors.errors)
        self._server_error_test.set_working(server_errors, _serves_most_calls(responses))
        # Siblings that give 429 may have no room for more calls, so only an instance that serves none is worth a pause.
        is_broken = server_errors.has_only_errors and self._server_error_test.stands_out(server_errors)
        stands_out = is_broken or self._error_test.stands_out(errors)
        self._outliers -= responses.is_outlier
        has_room = 2 * (self._outliers + 1) <= len(self._siblings)
        responses.is_outlier = stands_out and has_room
        self._outliers += responses.is_outlier
        return is_suspect or is_suspect_by_server_errors

    def _end_doubtful_pauses(self) -> None:
        """A burst of bad requests can pause a healthy instance. That costs calls only when the others cannot carry its load."""
        doubted, self._doubted = self._doubted, {}
        for responses, breaker in doubted.items():
            if responses.early_ends >= _MAX_EARLY_ENDS:
                continue
            responses.early_ends += 1
            breaker.reset()
            self._outliers -= responses.is_outlier
            responses.is_outlier = responses.has_just_failed = False
            responses.of_errors.evidence.sum = responses.of_server_errors.evidence.sum = responses.of_unserved.sum = 0


def _serves_most_calls(responses: RecentResponses) -> bool:
    """An instance whose quota is used up gives no 500 either, but it cannot take over the calls of another one."""
    return not responses.of_server_errors.errors and not responses.of_errors.has_mostly_errors
