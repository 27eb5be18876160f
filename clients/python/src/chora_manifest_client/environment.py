"""Time, randomness and background work, as a client sees them. Tests pass their own."""

import random as _random
import time
from collections.abc import Callable
from dataclasses import dataclass

from . import clock, fork_safety

#: From 0 up to 1. Programs seed the module ``random``: their sequence must not change, and their clients must still differ.
system_random = _random.SystemRandom().random


def _start_thread(task: Callable[[], None]) -> None:
    fork_safety.daemon_thread(task, "manifest-background").start()


@dataclass(frozen=True)
class Environment:
    """All times are in seconds."""

    monotonic: Callable[[], float] = clock.monotonic
    sleep: Callable[[float], None] = time.sleep
    #: From 0 up to 1.
    random: Callable[[], float] = system_random
    #: Runs a task that nobody waits for. Raises ``RuntimeError`` if no thread can start.
    in_background: Callable[[Callable[[], None]], None] = _start_thread
