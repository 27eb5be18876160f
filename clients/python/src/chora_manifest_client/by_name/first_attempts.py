"""The numbers of a report in which each call counts once."""

from typing import Any

#: The counts of one instance, as a report has them.
type Fields = dict[str, Any]


class FirstAttempts:
    """Counts the calls whose first attempt went to one instance.

    These are the numbers that people read, and no alarm depends on them. Failures in a row carry over as those of all
    attempts do, but only while they are of one kind.
    """

    def __init__(self) -> None:
        self._attempts = self._failures = self._failures_in_a_row = self._carried = 0
        self._is_mixed = False

    def count(self, has_failed: bool) -> None:
        self._attempts += 1
        if has_failed:
            self._failures += 1
            self._failures_in_a_row += 1

    def end_row(self) -> None:
        self._failures_in_a_row = self._carried = 0

    def change_kind(self) -> None:
        """Notes that the instance now fails in another way than before."""
        self._is_mixed = self._failures > 0
        self.end_row()

    def take(self, includes_carried: bool) -> Fields:
        """Returns the counts for a report, and begins those of the next report."""
        carried = self._carried if includes_carried else 0
        counts: Fields = {"first_attempts": self._attempts + carried, "first_failures": self._failures + carried}
        if self._is_mixed:
            counts["mixed_failures"] = True
        self._carried = self._failures_in_a_row
        self._attempts = self._failures = 0
        self._is_mixed = False
        return counts
