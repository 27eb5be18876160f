"""An older member or gateway refuses a whole report for one thing that it does not know. So it gets an older form."""

from __future__ import annotations

from typing import Any, Callable, Dict, List

from ..errors import ManifestError

Fields = Dict[str, Any]

#: What 0.5.0 has reported in place of the kinds that it lacks. The status 500 was no failure.
_OLDER_KINDS = {"certificate": "connection", "reset": "connection", "500": None}


def _without_first_attempts(counts: Fields) -> Fields:
    newer = ("first_attempts", "first_failures", "mixed_failures")
    return {field: value for field, value in counts.items() if field not in newer}


def _without_shortage(counts: Fields) -> Fields:
    return {field: value for field, value in counts.items() if field not in ("unsent", "shortage")}


def _with_older_kind(counts: Fields) -> Fields:
    older = dict(counts)
    failure = older.pop("failure", None)
    kind = _OLDER_KINDS.get(failure, failure)
    return {**older, "failure": kind} if kind else {**older, "failures": 0}


#: The steps leave what 0.7.0, 0.6.0 and 0.5.0 know.
_DOWNGRADES = (_without_first_attempts, _without_shortage, _with_older_kind)


class CompatibleSender:
    def __init__(self, send: Callable[[Fields], object], retry_seconds: float) -> None:
        """A refused form is tried again after ``retry_seconds``, because the members may have been upgraded."""
        self._send, self._retry_seconds = send, retry_seconds
        #: Each downgrade applies from the start until its time.
        self._until = [float("-inf")] * len(_DOWNGRADES)

    def send(self, caller: Fields, instances: List[Fields], now: float) -> None:
        for step, downgrade in enumerate(_DOWNGRADES):
            older = list(map(downgrade, instances))
            if older == instances:
                continue
            if now >= self._until[step]:
                if self._is_accepted({"caller": caller, "instances": instances}):
                    return
                self._until[step] = now + self._retry_seconds
            instances = [each for each in older if each["calls"] or "unsent" in each]
            if not any(each["failures"] or "unsent" in each for each in instances):
                return
        self._send({"caller": caller, "instances": instances})

    def _is_accepted(self, report: Fields) -> bool:
        try:
            self._send(report)
        except ManifestError as error:
            if error.error_code != "validation_error":
                raise
            return False
        return True
