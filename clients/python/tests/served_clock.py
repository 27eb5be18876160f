"""Lets a test move the clocks of ``serve`` in another process. A file holds their state, so a change needs no confirmation."""

import json
import threading
import time
from pathlib import Path
from types import SimpleNamespace
from typing import Any, TypedDict


from patience import PATIENCE_SECONDS

from chora_manifest_client.serve import arrivals, feeds, open_work, server_run

_LOOK_SECONDS = 0.02


class Times(TypedDict, total=False):
    """All values are seconds."""

    #: This is added to the clock of the streams and of the grace.
    skipped: float
    #: This is added too, as soon as the server has stopped waiting for further requests.
    skipped_in_stop: float
    #: With this value, the clock that times the arrivals of requests stands still.
    arrivals_now: float


def set_times(file: Path, times: Times) -> None:
    file.with_suffix(".new").write_text(json.dumps(times))
    file.with_suffix(".new").replace(file)


def follow_times(file: Path) -> None:
    """The served program calls this before it serves."""
    is_quiet = threading.Event()
    wait_for_quiet, run = arrivals.Arrivals.wait_for_quiet, server_run.ServerRun.run

    def times() -> Times:
        found: Times = json.loads(file.read_bytes())
        return found

    def now() -> float:
        skips = times()
        return time.monotonic() + skips.get("skipped", 0) + (skips.get("skipped_in_stop", 0) if is_quiet.is_set() else 0)

    def wait_and_note(*arguments: Any) -> None:
        wait_for_quiet(*arguments)
        is_quiet.set()

    class Stopped(threading.Event):
        """Its waits follow one another from the beginning of the grace."""

        def __init__(self, grace: open_work.Grace) -> None:
            super().__init__()
            self._grace, self._waited_seconds = grace, 0.0

        def wait(self, timeout: float | None = None) -> bool:
            self._waited_seconds += timeout or 0
            while not super().wait(_LOOK_SECONDS):
                if now() >= self._grace._began_at + self._waited_seconds:
                    return False
            return True

    def run_on_this_clock(server: server_run.ServerRun) -> None:
        server._stopped = Stopped(server._grace)
        run(server)

    arrivals_time = SimpleNamespace(
        monotonic=lambda: times().get("arrivals_now", time.monotonic()), sleep=lambda _: time.sleep(_LOOK_SECONDS)
    )
    for owner, name, value in [
        (open_work, "time", SimpleNamespace(monotonic=now)),
        (feeds, "time", SimpleNamespace(monotonic=now)),
        (arrivals, "time", arrivals_time),
        (arrivals.Arrivals, "wait_for_quiet", wait_and_note),
        (server_run.ServerRun, "run", run_on_this_clock),
        (server_run, "_CLEAN_UP_SECONDS", PATIENCE_SECONDS),
    ]:
        setattr(owner, name, value)
