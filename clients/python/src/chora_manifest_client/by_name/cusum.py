"""A CUSUM test (cumulative sum) of whether an instance fails more often than its siblings.

It adds up the log-likelihood ratio between two explanations of each response: the instance is broken, or it fails at its
siblings' rate.
"""

import math
from collections.abc import Sequence

#: A rate is a moving average over about this many responses.
_RESPONSES_IN_RATE = 30

#: The rate of a broken instance. No response can tell it from siblings that fail more often.
_BROKEN_RATE = 0.8

#: Working siblings count as failing at this rate, so a single failure proves nothing.
_MIN_RATE = 0.01

#: If the siblings work, three failures in a row reach this evidence.
_ENOUGH_EVIDENCE = 11
_MAX_EVIDENCE = 16

#: A smaller rate becomes 0, so that the responses of a recovered instance need no arithmetic.
_NEGLIGIBLE_RATE = 0.0001


class Evidence:
    """What the test knows about one registration."""

    def __init__(self) -> None:
        self.rate = self.sum = 0.0

    @property
    def is_enough(self) -> bool:
        return self.sum >= _ENOUGH_EVIDENCE


class CusumTest:
    def __init__(self) -> None:
        self._siblings: frozenset[Evidence] = frozenset()
        self._sum_of_rates = 0.0

    def update(self, siblings: Sequence[Evidence]) -> None:
        """Takes the instances that may get calls."""
        self._siblings = frozenset(siblings)
        self._sum_of_rates = sum(each.rate for each in siblings)

    def note(self, own: Evidence, has_failed: bool) -> bool:
        """Returns whether the instance has failed, and one more failure could make the evidence enough."""
        if not has_failed and not own.rate:
            return False
        counted = own in self._siblings
        beside = (self._sum_of_rates - counted * own.rate) / max(1, len(self._siblings) - counted)
        usual = min(_BROKEN_RATE, max(_MIN_RATE, beside))
        step = math.log(_BROKEN_RATE / usual if has_failed else (1 - _BROKEN_RATE) / (1 - usual))
        own.sum = min(_MAX_EVIDENCE, max(0, own.sum + step))
        moved = own.rate + (has_failed - own.rate) / _RESPONSES_IN_RATE
        rate = 0 if moved < _NEGLIGIBLE_RATE else moved
        if counted:
            self._sum_of_rates += rate - own.rate
        own.rate = rate
        # The next step can be a little larger, because the siblings' rate falls meanwhile.
        return has_failed and not own.is_enough and own.sum + 1.25 * step >= _ENOUGH_EVIDENCE
