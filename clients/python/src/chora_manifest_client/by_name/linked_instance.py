"""When a call leaves the instance that its URL means, and when it goes back.

A redirect or a link with the address of an instance can mean two things, and the caller cannot know which: a result that
only this instance has, or a page that all instances serve. So the instance is a preference. A call that is safe to repeat
leaves it when it is in trouble, and goes back to it if the other instances cannot help.
"""

from typing import Literal
from urllib.parse import urlsplit

from .balancer import Balancer
from .outcomes import REDIRECTS, UNSEEN, UNSERVED, Outcome, is_rejection
from .target import Target, normalize_origin

#: - ``preferred``: the call has begun at the instance, and may leave it
#: - ``skipped``: the call has begun elsewhere, because the instance is paused and has failed the same request
#: - ``failed``: the instance could not serve the call, which goes on elsewhere
#: - ``final``: the instance's response is the result of the call, and the call never goes back to it
type _Stage = Literal["preferred", "skipped", "failed", "final"]


class LinkedInstance:
    """The instance that the URL of one call means."""

    def __init__(self, target: Target, balancer: Balancer, may_leave: bool) -> None:
        """``may_leave`` says whether the call may continue by name after the instance has seen it."""
        self.target = target
        #: The balancer that lists the instance, and must learn the outcome of an attempt there.
        self.balancer = balancer
        self._stage: _Stage = "preferred" if may_leave else "final"

    def is_same(self, target: Target) -> bool:
        """Compares the breakers, because a change of an instance replaces its target."""
        return target.breaker is self.target.breaker

    def choose_reader(self, balancer: Balancer, request: str) -> Target:
        """Returns the instance for the first attempt of a request that only reads. A substitute comes from ``balancer``."""
        if self._stage == "final" or self.target.breaker.is_available() or not self.target.responses.has_failed_link(request):
            return self.target
        substitute = balancer.choose_another(lambda each: each.address == self.target.address)
        if substitute is None or not _takes_calls(substitute):
            return self.target
        self._stage = "skipped"
        return substitute

    @property
    def may_leave(self) -> bool:
        """Whether the call may go on by name after this instance has seen it."""
        return self._stage != "final"

    def leaves_after(self, outcome: Outcome) -> bool:
        """Notes that an attempt at this instance has failed, and returns whether the call may go on by name."""
        may_leave = outcome in UNSEEN or self.may_leave
        self._stage = "failed" if may_leave and outcome in UNSERVED else "final"
        return may_leave

    def returns_after(self, outcome: Outcome, location: str | None) -> bool:
        """Returns whether a call that would end at another instance goes back to this one. It does so only once.

        Args:
            location: the header ``Location``, if the response is a redirect.
        """
        stage, self._stage = self._stage, "final"
        if stage in ("preferred", "final"):
            return False
        if outcome in UNSEEN or outcome in UNSERVED:
            return stage != "failed"
        if outcome in REDIRECTS:
            return self._is_target_of(location or "")
        return is_rejection(outcome)

    def _is_target_of(self, location: str) -> bool:
        """The replicas of a shard redirect to its owner, so a call that stayed with them would go round in a circle."""
        target = self.target
        try:
            url = urlsplit(location)
        except ValueError:
            return False
        is_own = normalize_origin(url.scheme or target.scheme, url.netloc) == normalize_origin(target.scheme, target.authority)
        return is_own and target.named_path_and_query(url.path or "/", url.query) is not None


def _takes_calls(target: Target) -> bool:
    return not target.record.get("draining") and target.record["status"] != "unhealthy" and target.breaker.is_available()
