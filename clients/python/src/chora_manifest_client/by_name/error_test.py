"""Decides whether an instance answers with errors while its siblings work."""

from collections.abc import Sequence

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

    @property
    def has_mostly_errors(self) -> bool:
        return self.errors >= _ERRORS_OF_OUTLIER

    @property
    def has_only_errors(self) -> bool:
        return self.errors == _WINDOW_SIZE

    def add(self, is_error: bool) -> None:
        self._bits = (2 * self._bits + is_error) % (1 << _WINDOW_SIZE)
        self.errors = bin(self._bits).count("1")


class ErrorTest:
    def __init__(self) -> None:
        self._cusum = CusumTest()
        self._siblings = 0
        self._working: set[ErrorHistory] = set()

    def update(self, siblings: Sequence[ErrorHistory], working: Sequence[ErrorHistory]) -> None:
        """Takes the instances that may get calls, and those of them that could take over the calls of a paused instance."""
        self._siblings, self._working = len(siblings), set(working)
        self._cusum.update([each.evidence for each in siblings])

    def note(self, own: ErrorHistory, is_error: bool) -> bool:
        """Notes a response of one of the siblings. Returns whether one more error could make the evidence enough."""
        if is_error or own.errors:
            own.add(is_error)
        return self._cusum.note(own.evidence, is_error)

    def set_working(self, own: ErrorHistory, is_working: bool) -> None:
        if is_working:
            self._working.add(own)
        else:
            self._working.discard(own)

    def stands_out(self, own: ErrorHistory) -> bool:
        is_improbable = own.has_mostly_errors and own.evidence.is_enough
        others = self._siblings - 1
        return is_improbable and others > 0 and 2 * len(self._working) >= others
