"""Simulates the traffic to a healthy service. ``test/client-cases/healthy-traffic.ts`` explains the fields of a case."""

import heapq
import itertools
import math
from collections.abc import Callable
from typing import Any, NamedTuple

from chora_manifest_client.by_name.balancer import Balancer, Settings
from chora_manifest_client.by_name.call import Call

_MEAN_WORK_MS = 40
_ERROR_MS = 1
_GOOD_REQUESTS = 4_000


class _Request(NamedTuple):
    at_ms: float
    work_ms: float
    is_bad: bool
    path: str


def _random_from(seed: int) -> Callable[[], float]:
    """This is the generator MINSTD, without its first two numbers."""
    states = itertools.accumulate(itertools.repeat(48_271), lambda state, factor: state * factor % 2_147_483_647, initial=seed)
    later = itertools.islice(states, 3, None)
    return lambda: next(later) / 2_147_483_647


def _requests_of(case: Any) -> list[_Request]:
    random, rate, urls = _random_from(case["seed"]), case["rate"], case["urls"]
    gap_ms = _MEAN_WORK_MS / (case["instances"] * case["capacity"] * case["load"])
    requests: list[_Request] = []
    good, at_ms = 0, 0.0
    while good < _GOOD_REQUESTS:
        number = len(requests)
        at_ms += gap_ms if case["steady"] else -gap_ms * math.log(random())
        work_ms = _MEAN_WORK_MS if case["steady"] else _MEAN_WORK_MS * (0.5 + random())
        is_chosen = math.floor((number + 1) * rate) > math.floor(number * rate) if case["in_step"] else random() < rate
        is_bad = is_chosen and number % (case["calm"] + case["burst"]) >= case["calm"]
        requests.append(_Request(at_ms, work_ms, is_bad, "/bad" if is_bad and not urls else f"/{number % (urls or 10**9)}"))
        good += not is_bad
    return requests


class Simulation:
    """Sends the requests of one case, either by name or with plain round-robin."""

    def __init__(self, case: Any, by_name: bool) -> None:
        self._case, self._by_name = case, by_name
        self._now_ms = 0.0
        self._open = [0] * case["instances"]
        self._turns, self._serials = itertools.cycle(range(case["instances"])), itertools.count()
        #: The responses that are on their way.
        self._due: list[tuple[float, int, Any, _Request, int, Any]] = []
        self._failed = 0
        self._balancer = Balancer("api", Settings("REST", None, lambda: self._now_ms / 1_000, _random_from(case["seed"] + 1)))
        usual = {"name": "api", "status": "up", "lease_id": 1}
        records: Any = tuple({**usual, "id": str(at), "interfaces": {"REST": f"http://i{at}"}} for at in range(len(self._open)))
        self._balancer.update(records)

    def failed_share(self) -> float:
        """Returns the share of the good requests that have failed."""
        for request in _requests_of(self._case):
            self._pass_until(request.at_ms)
            call = Call(self._balancer, self._case["method"], request.path, "", False, None) if self._by_name else None
            self._attempt(call, request)
        self._pass_until(math.inf)
        return self._failed / _GOOD_REQUESTS

    def _attempt(self, call: Any, request: _Request) -> None:
        at = int(call.target.record["id"]) if call else next(self._turns)
        outcome = self._case["error"] if request.is_bad else 200 if self._open[at] < self._case["capacity"] else 503
        self._open[at] += outcome == 200
        at_ms = self._now_ms + (request.work_ms if outcome == 200 else _ERROR_MS)
        heapq.heappush(self._due, (at_ms, next(self._serials), call, request, at, outcome))

    def _pass_until(self, until_ms: float) -> None:
        while self._due and self._due[0][0] <= until_ms:
            self._now_ms, _, call, request, at, outcome = heapq.heappop(self._due)
            self._open[at] -= outcome == 200
            if call and call.repeats_after(outcome):
                self._attempt(call, request)
            else:
                self._failed += outcome != 200 and not request.is_bad
        self._now_ms = until_ms
