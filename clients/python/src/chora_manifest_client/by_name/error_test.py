"""Decides whether an instance answers with errors while its siblings work."""

from __future__ import annotations

from typing import Sequence

from .cusum import CusumTest, Evidence

_WINDOW_SIZE = 5
_ERRORS_OF_OUTLIER = 3


class ErrorHistory:
    """What one ``ErrorTest`` knows about one registration."""

    def __init__(self) -> None:
        self.evidence = Evidence()
        #: One bit for each of the last five responses. It is set for an error.
        self._bits = 0
        self.errors = 0

    def add(self, is_error: bool) -> None:
        self._bits = (2 * self._bits + is_error) % (1 << _WINDOW_SIZE)
        self.errors = bin(self._bits).count("1")


class ErrorTest:
    def __init__(self) -> None:
        self._cusum = CusumTest()
        self._siblings = 0
        #: How many of the siblings have a recent error.
        self._with_errors = 0

    def update(self, siblings: Sequence[ErrorHistory]) -> None:
        """Takes the instances that may get calls."""
        self._siblings = len(siblings)
        self._with_errors = sum(each.errors > 0 for each in siblings)
        self._cusum.update([each.evidence for each in siblings])

    def note(self, own: ErrorHistory, is_error: bool) -> bool:
        """Notes a response of one of the siblings. Returns whether one more error could make the evidence enough."""
        had_errors = own.errors > 0
        if is_error or had_errors:
            own.add(is_error)
            self._with_errors += (own.errors > 0) - had_errors
        return self._cusum.note(own.evidence, is_error)

    def stands_out(self, own: ErrorHistory) -> bool:
        is_improbable = own.errors >= _ERRORS_OF_OUTLIER and own.evidence.is_enough
        others, working = self._siblings - 1, self._siblings - self._with_errors
        return is_improbable and others > 0 and 2 * working >= others
